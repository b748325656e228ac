"""A long run of the command drops most of its values, and still reports exact statistics."""

import numpy as np
import pytest

import raftfast
from raftfast import Notice, RunInterrupted, Scenario, engine
from raftfast.runs import api
from raftfast.statistics.histograms import reported_values
from tests.conftest import HAS_COMPILED

pytestmark = pytest.mark.skipif(not HAS_COMPILED, reason="needs hundreds of thousands of trials")

TRIALS = 400_000
SCENARIOS = {
    "default": {},
    "etcd": {"preset": "etcd-3.5"},
    "ties": {"timeouts.tick_ms": 50, "timeouts.tick_phase": "aligned", "network.latency_ms": 1},
    "two humps": {"timeouts.election_ms": [150, 170], "network.latency_ms": 4, "cluster.nodes": 3},
    "few censored": {"stop.limit_ms": 700},
    "many censored": {"stop.limit_ms": 200},
    "committed": {"stop.on": "committed"},
}


@pytest.fixture(autouse=True)
def short_runs_drop_values(monkeypatch):
    monkeypatch.setattr(api, "_REPORTED_MIN", 0)
    monkeypatch.setattr(reported_values, "_FIRST_FRACTION", 1 / 4)


def statistics_of(result):
    summary = result.summary()
    del summary["elapsed_s"], summary["trials_per_s"]
    bars = [part.tolist() for part in result.election_histogram(reported_values.BARS)]
    return summary, bars, result.estimate("p99.99")


def reported(scenario, jobs=1, progress=None):
    return api.simulate(scenario, jobs, progress, engine.name(), needs_samples=False)


def scenario_of(name):
    return Scenario.from_dict({**SCENARIOS[name], "trials": TRIALS})


@pytest.mark.slow
@pytest.mark.parametrize("name", SCENARIOS)
@pytest.mark.parametrize("is_wrong", [False, True], ids=["predicted", "mispredicted"])
@pytest.mark.filterwarnings("ignore:a percentile lies outside")
def test_the_statistics_match_those_of_all_samples(name, is_wrong, monkeypatch):
    if is_wrong:
        predict = reported_values._cells_for
        monkeypatch.setattr(
            reported_values, "_cells_for", lambda values, **x: predict(values // 10 * 9, **x)
        )
    scenario = scenario_of(name)
    assert statistics_of(reported(scenario, jobs=2)) == statistics_of(raftfast.run(scenario))


@pytest.mark.filterwarnings("error")
@pytest.mark.usefixtures("cold_start")
def test_most_values_are_dropped_and_nothing_runs_twice():
    result = reported(scenario_of("default"))
    statistics_of(result)
    kept = result._columns.kept.values_of("election_ms", TRIALS // 2, TRIALS, None)
    assert 0 < np.concatenate(list(kept)).size < 0.7 * TRIALS / 2  # Longer runs keep less.


@pytest.mark.usefixtures("cold_start")
def test_a_value_that_was_dropped_is_simulated_again():
    scenario = scenario_of("default")
    with pytest.warns(Notice, match="run again"):
        assert reported(scenario).estimate("p30") == raftfast.run(scenario).estimate("p30")


def test_ctrl_c_reports_the_finished_trials(monkeypatch):
    def interrupted_batch(config, seed, trials, run_batch=api.run_batch, **options):
        run_batch(config, seed, trials // 2, **options)
        raise KeyboardInterrupt

    with monkeypatch.context() as patch, pytest.raises(RunInterrupted) as caught:
        patch.setattr(api, "run_batch", interrupted_batch)
        reported(scenario_of("default"))
    found = statistics_of(caught.value.result)[0]
    expected = statistics_of(raftfast.run({}, TRIALS // 2))[0]
    assert (found["digest"], found["metrics"]) == (expected["digest"], expected["metrics"])


@pytest.mark.slow
def test_violations_are_found():
    restarts = [{"do": "crash", "who": "random", "every_ms": 20, "for_ms": 1}]
    keys = {"node.persistence": "none", "scenario.event": restarts, "timeouts.election_ms": [9, 30]}
    scenario = Scenario.from_dict({**keys, "timeouts.heartbeat_ms": 2, "trials": 20_000})
    result, whole = reported(scenario), raftfast.run(scenario)
    assert result.violations == whole.violations > 0
    assert (result.first_violation, result.broken) == (whole.first_violation, whole.broken)


@pytest.mark.parametrize("keys", [{"strategy": lambda u: 150 + 99 * u}, {"stop.on": "stable"}])
def test_code_and_stable_leaders_keep_their_samples(keys):
    assert reported(Scenario.of({}, trials=100, **keys)).has_samples
