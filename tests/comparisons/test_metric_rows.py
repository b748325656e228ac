"""Comparisons of whole runs: which metrics, up to which horizon, with which verdicts."""

import json
import sys
from dataclasses import replace
from functools import cache

import numpy as np
import pytest

from raftfast import Scenario, run
from raftfast.comparisons.metric_rows import Differences, find, judge
from raftfast.comparisons.metrics import COUNTED_MEASUREMENTS, OPT_IN_COLUMNS, select_metrics
from raftfast.comparisons.sides import HistogramColumns, SideColumn, Trials
from raftfast.statistics.columns import COLUMNS, Columns
from raftfast.statistics.differences import Difference
from validation.cases.known_pairs import compare

CENSORED = {"timeouts": {"election_ms": [150, 160]}, "stop": {"limit_ms": 400}}
LASTING = {
    "scenario": {"kind": "steady"},
    "network": {"loss": 0.25},
    "stop": {"on": "duration", "duration_ms": 2000},
}
FOLLOWED = {"scenario": {"kind": "leader-crash"}, "stop": {"on": "followed"}}
SLOWER = {"network": {"latency_ms": {"uniform": [1, 5], "plus": 1.0}}}


@cache
def result(text, trials, seed):
    return run(Scenario.from_dict(json.loads(text)), trials=trials, seed=seed)


def trials(scenario=None, count=2000, seed=1):
    return Trials.of(result(json.dumps(scenario or {}), count, seed))


def by_metric(*sides, **options):
    return {row.metric: row for row in compare(*sides, **options)}


def merged(scenario, **tables):
    return {**scenario, **tables}


def times(name, mean="mean"):
    return [f"{name}.{x}" for x in (mean, "p50", "p99", "p99.9")]


RATES = [
    f"rate.{x}" for x in ("split_first_term", "contested_first_term", "multi_term", "censored")
]


def test_a_cold_start_is_compared_in_the_expected_metrics():
    assert list(by_metric(trials(), trials(seed=2))) == [
        *times("election_ms"),
        "election_ms.faster",
        *times("detect_ms"),
        *(f"{name}.mean" for name in COUNTED_MEASUREMENTS if name not in OPT_IN_COLUMNS),
        *RATES,
    ]


@pytest.mark.slow
def test_the_compared_metrics_depend_on_the_stop_rule():
    assert set(times("followed_ms")) <= set(by_metric(trials(FOLLOWED), trials(FOLLOWED, seed=2)))
    assert "followed_ms.p50" not in by_metric(trials(FOLLOWED), trials())
    lasting = by_metric(trials(LASTING), trials(merged(LASTING, network={"loss": 0.3})))
    assert {*times("unavailable_ms"), "rate.availability", "detect_ms.p50"} <= set(lasting)
    assert "rate.availability" not in by_metric(trials(LASTING), trials())


@pytest.mark.slow
def test_compared_availability_equals_the_summary():
    rows = by_metric(trials(LASTING), trials(LASTING, seed=2))
    for seed, value in (
        (1, rows["rate.availability"].reference),
        (2, rows["rate.availability"].value),
    ):
        summary = result(json.dumps(LASTING), 2000, seed).summary()
        assert value == pytest.approx(summary["rates"]["availability"]["value"], rel=1e-12)


@pytest.mark.sampled
@pytest.mark.parametrize("scenario", [{}, CENSORED, FOLLOWED])
def test_compared_values_equal_the_summaries(scenario):
    rows = by_metric(trials(scenario), trials(scenario, seed=2))
    summaries = [result(json.dumps(scenario), 2000, seed).summary() for seed in (1, 2)]
    checked = 0
    for metric, row in rows.items():
        column, _, name = metric.partition(".")
        for summary, value in zip(summaries, (row.reference, row.value), strict=True):
            if column == "rate":
                assert value == summary["rates"][name]["value"]
            elif column in ("election_ms", "followed_ms") and name in summary["metrics"][column]:
                # Sums of millions of milliseconds, in another order.
                assert value == pytest.approx(summary["metrics"][column][name], rel=1e-9)
                checked += 1
    assert checked >= 4


def test_censored_trials_are_restricted_and_tested_by_their_ranks():
    other = merged(CENSORED, timeouts={"election_ms": [150, 162]})
    rows = by_metric(trials(CENSORED), trials(other))
    assert list(rows)[:5] == [
        "election_ms.restricted_mean",
        "election_ms.p50",
        "election_ms.faster",
        "election_ms.hazard_ratio",
        "detect_ms.mean",
    ]
    assert "messages.restricted_mean" in rows
    assert "messages.mean" not in rows
    samples = trials(CENSORED).samples
    messages = rows["messages.restricted_mean"].reference
    assert messages == pytest.approx(samples["messages"].mean())
    mean = np.where(np.isnan(samples["election_ms"]), 400, samples["election_ms"]).mean()
    assert rows["election_ms.restricted_mean"].reference == pytest.approx(mean)
    assert rows["election_ms.hazard_ratio"].verdict == "higher"
    assert rows["rate.censored"].verdict == "lower"


def test_the_smaller_of_two_limits_applies():
    """With equal random numbers the sides are equal up to the smaller limit."""
    longer = merged(CENSORED, stop={"limit_ms": 900})
    rows = by_metric(trials(CENSORED), trials(longer))
    for metric in ("election_ms.restricted_mean", "election_ms.p50", "detect_ms.mean"):
        assert (rows[metric].difference, rows[metric].verdict) == (0.0, "same")
    assert rows["rate.censored"].reference == rows["rate.censored"].value > 0
    assert not any(metric.startswith(("messages", "unavailable_ms")) for metric in rows)
    assert [metric for metric in rows if metric.startswith("rate.")] == ["rate.censored"]


def test_two_limits_that_nobody_reaches_change_nothing():
    rows = by_metric(trials(), trials({"stop": {"limit_ms": 30_000}}))
    assert {row.verdict for metric, row in rows.items() if metric != "rate.censored"} <= {
        "same",
        "undecided",
    }
    assert all(row.difference == 0 for row in rows.values())
    assert "messages.mean" in rows


def test_a_cluster_that_never_elects_can_still_be_compared():
    dead = {"cluster": {"down": [0, 1, 2]}, "stop": {"limit_ms": 2000}}
    alive = {"stop": {"limit_ms": 2000}}
    rows = by_metric(trials(dead, 400), trials(alive, 400))
    assert rows["election_ms.restricted_mean"].reference == 2000
    assert rows["election_ms.p50"].reference is None
    assert rows["election_ms.p50"].verdict == "lower"
    assert rows["election_ms.p50"].words.startswith("at least 18")
    assert rows["election_ms.faster"].words == "faster in 100 % of cases"
    both = by_metric(trials(dead, 400), trials(dead, 400, seed=2))
    assert both["election_ms.restricted_mean"].verdict == "same"
    assert "election_ms.p50" not in both


def test_the_same_trials_do_not_differ():
    rows = by_metric(trials(), trials())
    assert {row.p_corrected for row in rows.values()} == {1.0}
    assert all(
        row.ci95 == (0, 0)
        for metric, row in rows.items()
        if "rate" not in metric and metric != "election_ms.faster"
    )
    assert rows["rate.censored"].words.startswith("undecided: none on either side")


def test_pairing_detects_a_slower_network_more_precisely(capsys):
    """At 20,000 trials, with the factor by which pairing narrows each interval."""
    cold = {"scenario.kind": "cold-start"}
    reference, other = trials(cold, 20_000), trials(SLOWER | cold, 20_000)
    rows = by_metric(reference, other, band=0.0)
    assert rows["election_ms.mean"].words == "1.2 % slower"
    assert rows["election_ms.mean"].verdict == "higher"
    assert rows["election_ms.p99"].verdict == "higher"
    assert rows["detect_ms.mean"].verdict == "same"
    unpaired = by_metric(reference, other, band=0.0, paired=False)
    with capsys.disabled():
        for metric, least in (
            ("election_ms.mean", 4),
            ("election_ms.p50", 8),
            ("election_ms.p99", 2),
        ):
            factor = np.ptp(unpaired[metric].ci95) / np.ptp(rows[metric].ci95)
            sys.stdout.write(f"\n{metric}: pairing narrows the interval {factor:.1f} times ")
            assert factor > least


def test_other_seeds_are_not_paired():
    wide = by_metric(trials(), trials(SLOWER, seed=2))["election_ms.mean"]
    narrow = by_metric(trials(), trials(SLOWER))["election_ms.mean"]
    assert np.ptp(wide.ci95) > 5 * np.ptp(narrow.ci95)
    unknown = replace(trials(), seed=None)
    assert np.ptp(
        by_metric(unknown, replace(trials(SLOWER), seed=None))["election_ms.mean"].ci95
    ) > 5 * np.ptp(narrow.ci95)


def test_pairing_ignores_the_extra_trials_of_the_longer_side():
    longer = by_metric(trials(), trials(SLOWER, 3000))
    assert longer == by_metric(trials(), trials(SLOWER, 2000))
    unpaired = by_metric(trials(), trials(SLOWER, 3000), paired=False)["election_ms.mean"]
    assert unpaired.value == pytest.approx(trials(SLOWER, 3000).samples["election_ms"].mean())


def test_metrics_that_cannot_differ_do_not_count_in_the_correction():
    rows = by_metric(trials(), trials(seed=2))
    untestable = [row for row in rows.values() if row.p == 1 and row.p_corrected == 1]
    assert len(untestable) >= 5
    smallest = min(rows.values(), key=lambda row: row.p)
    assert smallest.p_corrected == pytest.approx(min(1, smallest.p * (len(rows) - len(untestable))))


@pytest.mark.parametrize("scenario", [{}, CENSORED, LASTING])
@pytest.mark.parametrize("seed", [1, 2])
def test_rows_are_strict_json(scenario, seed):
    tables = merged(scenario, network={"loss": 0.02})
    for row in compare(trials(scenario, 300), trials(tables, 300, seed)):
        entry = row.to_dict()
        assert json.loads(json.dumps(entry, allow_nan=False)) == entry
        assert list(entry)[:5] == ["metric", "reference", "value", "difference", "ci95"]


@pytest.mark.sampled
@pytest.mark.parametrize("scenario", [{}, CENSORED, LASTING])
@pytest.mark.parametrize("count", [1, 2, 3, 10])
@pytest.mark.parametrize("seed", [1, 2])
def test_tiny_samples_can_be_compared(scenario, count, seed):
    for row in compare(trials(scenario, count), trials(merged(scenario, **SLOWER), count, seed)):
        assert 0 <= row.p <= row.p_corrected <= 1
        assert row.words


ANY = [
    {},
    CENSORED,
    LASTING,
    FOLLOWED,
    {"stop": {"on": "duration", "duration_ms": 200}},
    {"stop": {"on": "stable", "stable_ms": 600}, "network": {"loss": 0.2}},
    {"stop": {"limit_ms": 180}},
    {"cluster": {"down": [0, 1, 2]}, "stop": {"limit_ms": 1000}},
    {"timeouts": {"election_ms": [10, 20], "heartbeat_ms": 5, "tick_ms": 1}},
]


@pytest.mark.sampled
@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize("seed", [1, 2])
@pytest.mark.parametrize("scenario", ANY)
def test_any_two_scenarios_can_be_compared(scenario, seed):
    # Each two are compared paired in one order, and unpaired in the other.
    at = ANY.index(scenario)
    for other in ANY[at:] if seed == 1 else ANY[: at + 1]:
        for row in compare(trials(scenario, 60), trials(other, 60, seed)):
            assert json.dumps(row.to_dict(), allow_nan=False)
            (low, high), (ratio_low, ratio_high) = row.ci95, row.ratio_ci95
            outside = (low is not None and low > 0) or (high is not None and high < 0)
            assert (row.p < 0.05) == outside
            assert row.difference is None or low is None or low <= row.difference + 1e-6
            assert row.difference is None or high is None or row.difference <= high + 1e-6
            if None not in (low, high, ratio_low, ratio_high):
                assert (ratio_low <= 1 <= ratio_high) == (not outside)


@pytest.mark.parametrize(
    "options", [{"correction": "bonferroni"}, {"band": -0.1}, {"band": float("nan")}]
)
def test_invalid_options_are_rejected(options):
    with pytest.raises(ValueError, match="correction"):
        compare(trials(), trials(), **options)


def test_sides_without_trials_are_rejected():
    nothing = replace(trials(), samples={name: x[:0] for name, x in trials().samples.items()})
    with pytest.raises(ValueError, match="no trials"):
        compare(trials(), nothing)


def by_hand(stop, **columns):
    size = len(next(iter(columns.values())))
    samples = {name: np.array(columns.get(name, [0] * size), float) for name in COLUMNS}
    return Trials(samples, Scenario.from_dict({"stop": stop}).stop)


def values(sides, *metrics):
    differences = find(*sides, chosen=select_metrics(metrics) if metrics else None).metrics
    return {metric: (x.reference, x.value) for metric, x in differences}


def test_deadlines_and_maxima_are_known_only_up_to_the_limit_of_their_side():
    short = by_hand({"limit_ms": 100}, election_ms=[20, 50, 100, np.nan], censored=[0, 0, 0, 1])
    long = by_hand({"limit_ms": 900}, election_ms=[10, 60, 70, 300, 400])
    asked = [f"election_ms.{x}" for x in ("mean", "over_50", "over_100", "over_101", "max")]
    assert values((short, long), *asked, "rate", "rate.won_by_0") == {
        "election_ms.restricted_mean": (67.5, 68),
        "rate.censored": (0.25, 0.4),
        "election_ms.over_50": (0.5, 0.8),
        "election_ms.over_100": (0.25, 0.4),
        "election_ms.over_101": (None, 0.4),
        "election_ms.max": (None, 400),
    }
    never = by_hand({"limit_ms": 100}, election_ms=[np.nan], censored=[1])
    assert find(short, never).have_leaders == (True, False)


def test_each_side_has_its_own_duration_winners_and_leases():
    short, long = ({"on": "duration", "duration_ms": ms} for ms in (100, 400))
    first = by_hand(short, unavailable_ms=[0, 50], last_winner=[2, 2])
    second = by_hand(long, unavailable_ms=[0, 100], last_winner=[2, 3], lost_leases=[0, 3])
    assert values((first, second), "rate.availability", "rate.won_by_2") == {
        "rate.availability": (0.75, 0.875),
        "rate.won_by_2": (1, 0.5),
    }
    assert values((first, second))["lost_leases.mean"] == (0, 1.5)
    assert "lost_leases.mean" not in values((first, first))


def test_further_trials_allow_for_the_looks_and_need_twenty_trials_in_the_tail():
    seen = Difference(100, 110, 10, (-1, 21), 0.0278)  # 2.2 standard errors
    metrics = (("election_ms.p50", seen), ("election_ms.p99", seen))
    ((median, tail),) = judge([Differences(1900, False, metrics)], looks=5)
    # Two tests at five looks need p < 0.005, which is 2.807 standard errors.
    assert median.more_trials == pytest.approx(1900 * (3.6486 / 2.2) ** 2 - 1900, rel=2e-3)
    assert (tail.more_trials, tail.p_corrected) == (None, pytest.approx(0.278))
    assert [median.cells()[f"ci95_{end}"] for end in ("low", "high")] == [-1, 21]


@pytest.mark.parametrize(("absent", "is_empty"), [(0, False), (1, False), (2, True)])
def test_a_column_is_empty_only_if_no_trial_has_a_value(absent, is_empty):
    values = np.where(np.arange(2) < absent, np.nan, 5.0)
    assert SideColumn(values, np.zeros(2, bool)).is_empty == is_empty


def test_asking_for_a_measurement_by_name_builds_no_column(monkeypatch):
    result = run("paper", 5)
    for columns in (Columns(), HistogramColumns(result.histograms())):
        monkeypatch.delattr(type(columns), "__getitem__")
        assert "election_ms" in columns
        assert "failover_ms" not in columns
