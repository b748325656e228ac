"""The summary from histograms and two passes equals the reference from sorted columns."""

import pickle

import numpy as np
import pytest
from hypothesis import given, settings, strategies as st

import raftfast
from raftfast._util import cores
from raftfast.statistics import summary
from raftfast.statistics.columns import BLOCK, COLUMNS, Columns
from raftfast.statistics.histograms import exact
from raftfast.statistics.histograms.exact import ExactSummary
from raftfast.statistics.metric import Metric
from tests.support.columns import columns as blocks, plain_digest
from tests.support.examples import examples
from tests.support.plain_summary import TimeLimit, plain_summary, summarise

ROUNDED = ("mean", "sd", "restricted_mean")
CRASH = {"scenario": {"kind": "leader-crash"}}
STALLS = [{"do": "pause", "who": "leader", "every_ms": 3000, "for_ms": {"lognormal": [200, 1]}}]
SCENARIOS = {
    "cold start": {},
    "few distinct times": {"preset": "etcd-3.5", "timeouts": {"tick_phase": "aligned"}},
    "all times in one bin": {"cluster": {"nodes": 1}, "timeouts": {"election_ms": [150, 150.01]}},
    "times of 32 bits without a sign": {
        "timeouts": {"election_ms": [2200, 2400]},
        "network": {"latency_ms": 0.01},
    },
    "times of 64 bits": {"preset": "consul"},
    "a few censored": {"stop": {"limit_ms": 260}},
    "most censored": {**CRASH, "stop": {"limit_ms": 140}},
    "all censored": {"stop": {"limit_ms": 10}},
    "censored between the others": {"stop": {"on": "stable", "limit_ms": 800}},
    "censored while followed": {"stop": {"on": "followed", "limit_ms": 200}},
    "a fixed duration": {
        "scenario": {"kind": "steady", "event": STALLS},
        "stop": {"on": "duration", "duration_ms": 1000},
    },
    "a fixed duration, censored": {"stop": {"on": "duration", "duration_ms": 180}},
}


def assert_same(columns, jobs=1, **limits):
    fast = ExactSummary(columns, jobs)
    metrics, rates = fast.summary(**limits)
    expected, expected_rates = plain_summary(columns, **limits)
    expected |= {name: summarise(columns[name]) for name in summary.FLAGS}
    assert rates == expected_rates
    assert {k: [*v] for k, v in metrics.items()} == {k: [*v] for k, v in expected.items()}
    for name, entry in expected.items():
        # The reference rounds each value to ms first, which a tiny deviation would show.
        slack = 1e-14 * (entry["max"] or 0)
        pairs = [(metrics[name].pop(key), entry.pop(key)) for key in entry.keys() & ROUNDED]
        pairs.append((metrics[name]["ci95"].pop("mean"), entry["ci95"].pop("mean")))
        pairs.append([x.get("at_least", {}).pop("mean", None) for x in (metrics[name], entry)])
        for value, reference in pairs:
            close = None if reference is None else pytest.approx(reference, rel=1e-12, abs=slack)
            assert value == close, name
        assert metrics[name] == entry, name
    assert fast.digest == plain_digest(columns)
    times = columns["election_ms"][columns["censored"] == 0]
    edges, counts = fast.time_histogram("election_ms", 10)
    expected_edges, expected_counts = summary.histogram(times, 10)
    assert (edges.tolist(), counts.tolist()) == (expected_edges.tolist(), expected_counts.tolist())


@pytest.mark.sampled
@pytest.mark.parametrize("name", SCENARIOS)
def test_the_exact_summary_of_a_run_equals_the_reference(name, monkeypatch, both):
    monkeypatch.setattr(exact, "_TASK_TRIALS", exact.CHUNK_MAX)
    for trials in (1, 2, 37, 5 * BLOCK + 123):
        result = raftfast.run(SCENARIOS[name], trials, jobs=2)
        limits = {"stop": result.scenario.stop}
        assert_same(result.samples, 3, **limits, outage_ms=result.scenario.outage_ms)


@pytest.mark.sampled
@pytest.mark.parametrize("name", SCENARIOS)
def test_counting_trials_as_they_arrive_changes_nothing(name, monkeypatch, both):
    later = raftfast.run(SCENARIOS[name], BLOCK + 123)
    monkeypatch.setattr("raftfast.runs.api._COUNTED_MIN", 1)
    at_once = raftfast.run(SCENARIOS[name], later.trials, jobs=3)
    assert at_once.digest == plain_digest(at_once.samples) == later.digest
    assert at_once.histograms() == later.histograms()
    assert at_once.summary()["metrics"] == later.summary()["metrics"]


@pytest.mark.slow
@settings(max_examples=examples(20))
@given(
    blocks(),
    st.sampled_from(["leader", "followed", "stable", "duration"]),
    st.sampled_from([None, 100.0]),
)
def test_the_exact_summary_of_arbitrary_columns_equals_the_reference(values, rule, outage_ms):
    values[COLUMNS.index("split_first_term")] &= 1  # A flag is never missing.
    columns = Columns()
    columns.add(0, values)
    assert_same(columns, stop=TimeLimit(2e12, rule, 600), outage_ms=outage_ms)


def test_equal_columns_are_stored_once_and_survive_pickling():
    values = np.zeros((len(COLUMNS), 3), dtype=np.int64)
    for name, times in {
        "election_ms": [1, 2, 3],
        "unavailable_ms": [1, 2, 3],
        "longest_outage_ms": [3, 2, 1],
    }.items():
        values[COLUMNS.index(name)] = times
    columns = Columns()
    columns.add(0, values)
    for stored in (columns, pickle.loads(pickle.dumps(columns))):
        assert stored.first_equal("unavailable_ms") == "election_ms"
        assert stored.first_equal("longest_outage_ms") == "longest_outage_ms"
        assert (stored.cut(0, 3) == values).all()


def test_the_reported_time_includes_the_summary():
    result = raftfast.run(trials=100)
    reported = result.summary()
    assert reported["elapsed_s"] > result.elapsed_s
    assert reported["trials_per_s"] == 100 / reported["elapsed_s"]
    assert result.summary() == reported
    reported["metrics"]["election_ms"].clear()
    assert result.summary()["metrics"]["election_ms"]


def test_work_on_several_cores_keeps_its_order_and_passes_on_errors():
    assert cores.map_on_cores(abs, range(0, -50, -1), 3) == [*range(50)]
    with pytest.raises(ZeroDivisionError):
        cores.map_on_cores(lambda x: 1 // x, range(-20, 20), 3)


@pytest.mark.parametrize("value", [0, 5])
@pytest.mark.parametrize("censored", [0, 1])
@pytest.mark.parametrize("outage_ms", [None, 300.0])
def test_equal_columns_keep_their_own_units_intervals_and_censoring(value, censored, outage_ms):
    block = np.full((len(COLUMNS), 10), value)
    block[COLUMNS.index("censored")] = censored
    columns = Columns()
    columns.add(0, block)
    statistics = ExactSummary(columns)
    stop = TimeLimit(1000)
    entries, _ = statistics.summary(stop, outage_ms)
    for name in summary.METRICS:
        expected = statistics.observed(Metric.of(name), stop, outage_ms).entry()
        assert expected.items() <= entries[name].items(), name
    assert len({id(entry["ci95"]) for entry in entries.values()}) == len(entries)
