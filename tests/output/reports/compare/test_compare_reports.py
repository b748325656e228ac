"""The reports of `raftfast compare`, for results in which all numbers differ."""

from dataclasses import replace

import numpy as np
import pytest

import raftfast
from raftfast.benchmarks.output.compare_report import MeansReport
from raftfast.comparisons.elections import CENSORED, CHANGED_RATE, Elections
from raftfast.comparisons.measurements.best_fit import Fit, FittedScenario
from raftfast.comparisons.measurements.fit import MeasuredComparison, MeasuredQuantile
from raftfast.comparisons.measurements.misfit import Explanation
from raftfast.comparisons.pairs import PairwiseResult
from raftfast.comparisons.parts import PointGroups, RunningSides
from raftfast.comparisons.prices import Price
from raftfast.comparisons.result import Compared, Side, with_groups, with_running
from raftfast.output.reports.compare.elections import FilesReport
from raftfast.output.reports.compare.fit import FitReport
from raftfast.output.reports.compare.report import ComparisonReport
from raftfast.output.reports.compare.series import SeriesReport
from raftfast.output.reports.compare.summary import ComparisonSummary
from raftfast.output.reports.compare.trade_offs import RunningSection
from raftfast.output.reports.document import Medium
from raftfast.readers.method import Method
from raftfast.runs.long_run.expectation import Expectation
from raftfast.runs.long_run.faults import Faults
from raftfast.statistics.quantiles import Sample
from tests.output.content import assert_says
from .test_compare_cells import row

P50, P99 = "election_ms.p50", "election_ms.p99"
OPEN = {"verdict": "undecided"}
STALLS = Method(stall_ms=(10, 90))


def files(*rows, sizes=(400, 500), failed=(0, 0), report=FilesReport, **how):
    sides = []
    for name, size, count in zip("ab", sizes, failed, strict=True):
        times = Sample.of(np.array([100.0, 200.0] * ((size - count) // 2) + [np.nan] * count))
        sides.append(
            Side(name, size, None, count, 0, times=times, measured=Elections(times, **how))
        )
    pair = PairwiseResult("b", {}, min(sizes), False, rows)
    return report(Compared("a", (*sides,), (pair,), 0.01, "holm", 1))


def test_measured_times_are_faster_or_slower_by_their_ratio():
    median = row(P50, ratio_ci95=(0.85, 1.012))
    tail = row(P99, 2.0, 3.0, ratio_ci95=(1.2, None), verdict="higher")
    failures = row(CENSORED, 0.01, 0.06, (0.02, 0.07), verdict="higher")
    expected = """a: 400 elections, 4 without ... b fails to elect a leader more often than a: 30 of
        500 against 4 of 400.
        ... p50 | 100.0 | 90.0 | -10.0 % | -15.0 to +1.2 % / p99 | 2.00 | 3.00 |
        +50.0 % | at least +20.0 % / no leader | 1.0 % | 6.0 % | +5.0 points | +2.0 to +7.0 / ...
        198, 4], ... 235, 30]]"""
    assert_says(files(failures, tail, median, failed=(4, 30)), expected, ["faster"])
    faster = "b is 10 % faster than a (95 % interval: -1.2 to 15 %). At p99, b is 50 % slower."
    assert_says(files(tail, median), faster)
    few = files(median, tail, sizes=(366, 500))
    assert_says(few, "10 % faster", ["At p99", "p99 |"])
    assert_says(files(replace(median, verdict="same")), "b is as fast as a: -10.0 %")
    assert_says(files(row(P50, value=None), failed=(0, 300)), "half of the elections in b produced")


def test_an_undecided_result_says_what_would_decide_it():
    median, mean = row(P50, 200.0, 190.0, (-24.0, 9.0), **OPEN), row(value=120.0, verdict="higher")
    assert_says(files(median), "between b and a is undecided", ["would"])
    assert_says(files(median, mean), "On average, b is 20 % slower", ["slowdown"])
    assert_says(files(replace(median, more_trials=1234)), "About 1,300 more elections")
    assert_says(files(replace(median, more_trials=1)), "About 1 more election in")
    means = files(median, mean, report=MeansReport, are_means=True)
    assert_says(means, "b is 20 % slower", ["undecided", "[["])


def test_benchmarks_are_counted_by_their_verdicts():
    slower = files(row(P50, value=130.0, verdict="higher"), row(CENSORED, 0.2, 0.1))
    stalls = files(row(CHANGED_RATE, 0.2, 0.5, (0.1, 0.4), verdict="higher"), method=STALLS)
    assert_says(stalls, "more often in b than in a: 50.0 % against 20.0 % ... +10.0 to +40.0")
    reports = {"w": slower, "x": files(row(P50)), "y": files(row(P50)), "z": stalls}
    expected = """Compared with a, b is slower in 1, is faster in 2, fails to elect a leader less
        often in 1 and loses its leader in more stalls in 1 of 4 benchmarks. ... | a | b | ... w, no
        leader | fewer failures | ... w | slower | 100.0 | 130.0 | +30.0 % | too few | 0.002 / ...
        z | less stable | ... Not compared: m, n, o, p, q and 2 more of a."""
    assert_says(SeriesReport(reports, {"a": "mnopqrs"}), expected)


def test_a_fit_names_the_percentiles_that_differ():
    quantiles = tuple(
        MeasuredQuantile(name, 200 + by, (1, 2), 200, (3, 4), by, (by - 5, by + 3))
        for name, by in {"p10": -20, "p50": -2, "p90": 30, "p99": 1}.items()
    )
    fit = MeasuredComparison(300, 900, 0.25, 0.003, quantiles, 0, 0, 0)
    result, delay = raftfast.run({}, trials=1), Explanation("delay", -7, "x=1", 0.04, 0.5)
    report = FitReport([Fit("f", [FittedScenario("s", result, fit)], delay)])
    expected = """p10 is 20 ms shorter and p90 is 30 ms longer. ... 7 ms earlier (distance 0.04,
        ... p90 | 230.0 | 200.0 | 30.0 | 25.0 to 33.0 / The ... 300 measured and 900
        simulated times is 0.2500 (p-value 0.003)"""
    assert_says(report, expected)
    first, *_, last = report.csv()[1]
    assert first == ["p10", 180, 1, 2, 200, 3, 4, -20, -25, -17, None]
    assert last[7:] == [0.25, None, None, 0.003]
    alike = replace(fit, p=0.06, measured_without_leader=2, simulated_without_leader=5)
    expected = "2 of 300 measured elections had no leader, against 5 of 900 ... at most 7 ms"
    assert_says(FitReport([Fit("f", [FittedScenario("s", result, alike)])]), expected)


def points(*rows, **more):
    """A sweep over k, with a group of points for each row."""
    pairs = tuple(PairwiseResult("5", {"g": i}, 100, False, (x,)) for i, x in enumerate(rows))
    sides = Side("3", 100, 1, 0, 0), Side("5", 2000, 1, 0, 0)
    return ComparisonReport(
        with_groups(Compared("3", sides, pairs, 0.02, "bh", 7, by="k"), PointGroups(**more))
    )


def test_groups_of_points_are_counted_by_their_verdicts():
    rows = [row(verdict="higher")] * 3 + [row(more_trials=x, **OPEN) for x in (50, 1234)] + [row()]
    expected = """100 to 2,000 trials each, unpaired ... averages over 6 groups ...
        k=5 | election_ms.mean | 1 | 3 | 0 | 2 | 0.90 / ... Left out: 4 groups"""
    assert_says(points(*rows, skipped=4), expected, ["g = 0"], is_verbose=True)
    assert_says(points(*[row()] * 12), "g = 11", ["too many"], medium=Medium.MARKUP)
    assert_says(
        points(*[row()] * 13), "The 13 groups are too many", ["g = 0"], medium=Medium.MARKUP
    )


def test_trade_offs_are_listed_from_the_fastest_failover():
    ends = {"failover_ms_ci95_low": 299, "failover_ms_ci95_high": 311, "failover_tail_ms": 450}
    ends |= {"needless_per_month_ci95_low": 3.9, "needless_per_month_ci95_high": 4.5}
    trade_offs = (
        Price("c", Expectation(9e4, 9e4, 0, 9e9, leaderless=1), "a"),
        Price("b", Expectation(305, 700, 4, 8000, leaderless=0.02, **ends), None),
        Price("a", Expectation(300, 600, 4.2, 9000, **ends), None),
    )
    expected = """No difference was found ... With b, 2 % of crashes ... crashes 3.0 times a month
        ... a | 300 ms | 450 ms | 600 ms | 4.2 a month | 9 s/month | ... b | 305 ms | ...
        c | never | | | | | beaten / margin of error | 4 % | ... | 13 % | | / ...
        rates above 0.1 a month"""
    running = RunningSides(trade_offs, Faults(crashes_per_month=3))
    compared = with_running(replace(points(row()).compared, by=None), running)
    items = RunningSection(ComparisonSummary(compared)).items()
    assert_says([items], expected, ["With a,", "With c,"], is_verbose=True)


@pytest.mark.parametrize(
    ("metric", "value", "expected"),
    [
        ("rate.censored", 0, "there are no censored trials ... never observed"),
        ("lost_leases.mean", 0, "there are no lost leases ... never observed"),
        ("unavailable_ms.mean", 0, "there is no unavailable time ... never observed"),
        ("lost_leases.mean", 0.1, "there are some words lost leases ... some words"),
    ],
)
def test_a_fall_to_zero_is_put_into_words(metric, value, expected):
    fallen = replace(row(), metric=metric, value=value, verdict="lower", words="some words")
    assert_says(points(fallen), expected)
