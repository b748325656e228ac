"""The method that judges the runs of a benchmark, at the edge of each of its decisions."""

import math

import pytest

from raftfast.benchmarks.run_times import RunTimes, judge, judge_change, values_ms
from raftfast.readers.run_summary import NO_SUMMARY, RunSummary
from raftfast.statistics.breaches import RelativeLimit

UPPER, LOWER = RelativeLimit(0.0, 1.25), RelativeLimit(0.0, 0.75, is_upper=False)


def runs(*times_ms, iterations=0):
    return [RunSummary(1, {"min": ms, "mean": ms}, iterations=iterations) for ms in times_ms]


@pytest.mark.parametrize(
    ("limit", "new_ms", "bound_ms", "is_breached", "may_be_breached"),
    [
        (UPPER, (15.1, 16, 17), 15, True, True),
        (UPPER, (15, 16, 17), 15, False, True),
        (UPPER, (10.1, 11, 12), 15, False, True),
        (UPPER, (10, 12.6, 13), 15, False, True),
        (UPPER, (10, 12.5, 99), 15, False, False),
        (LOWER, (4, 5, 5.9), 6, True, True),
        (LOWER, (4, 5, 6), 6, False, True),
        (LOWER, (6, 7.5, 8), 6, False, False),
    ],
)
def test_the_best_run_must_pass_the_third(limit, new_ms, bound_ms, is_breached, may_be_breached):
    found = judge(runs(8, 10, 12), runs(*new_ms), "min", limit)
    assert found[2:] == (bound_ms, is_breached, may_be_breached, False)


def test_a_run_without_a_value_counts_as_the_slowest_of_its_side():
    failed, partly = RunSummary.of([math.inf]), RunSummary.of([1, math.inf])
    side = [*runs(5, 7), NO_SUMMARY, failed, partly]
    assert values_ms(side, "min") == [5, 7, 7, 7, 1]
    assert values_ms(side, "mean") == [5, 7, 7, 7, 7]
    assert values_ms([NO_SUMMARY, failed], "min") == [math.inf, math.inf]


@pytest.mark.parametrize(
    ("iterations", "timer_us"), [(1, 1.5 * 3 / 4), (2, 1.5 / 4), (4, 0), (8, 0), (0, 0)]
)
def test_the_timer_explains_a_fraction_of_each_iteration(iterations, timer_us):
    old = runs(0.001, 0.001, 0.001, iterations=4)
    for excess_us in -0.001, 0.001:
        new_ms = (1.25 + timer_us + excess_us) / 1000
        found = judge(old, runs(*[new_ms] * 3, iterations=iterations), "min", UPPER)
        assert found.is_breached == (excess_us > 0)
        if timer_us:
            assert found.depends_on_timer == (excess_us < 0)


@pytest.mark.parametrize(("old_us", "is_breached"), [(59, False), (61, True)])
def test_the_timer_is_ignored_if_it_explains_a_hundredth_at_most(old_us, is_breached):
    old = runs(*[old_us / 1000] * 3, iterations=2)
    new = runs(*[(1.25 * old_us + 0.1) / 1000] * 3, iterations=1)
    assert judge(old, new, "min", UPPER).is_breached == is_breached


@pytest.mark.parametrize(("like", "is_breached"), [(1, False), (2, True)])
def test_two_runs_with_like_iterations_suffice(like, is_breached):
    new = runs(*[0.002] * like, iterations=20) + runs(*[0.002] * (3 - like), iterations=1)
    assert judge(runs(0.001, 0.001, 0.001, iterations=20), new, "min", UPPER)[3] == is_breached


@pytest.mark.parametrize(
    ("new_ms", "verdict"),
    [
        ((13.9, 14, 14), "slower"),
        ((13.7, 14, 14), "undecided"),
        ((11.4, 12, 13), "same"),
        ((8.8, 9, 13), "same"),
        ((8.6, 9, 13), "undecided"),
        ((8, 8, 8.6), "faster"),
    ],
)
def test_a_change_is_judged_in_both_directions(new_ms, verdict):
    assert judge_change(runs(10, 11, 12), runs(*new_ms), "min").verdict == verdict


@pytest.mark.parametrize(
    ("size", "other_size", "ranks"),
    [(7, 0, (1, 3)), (8, 0, (2, 4)), (16, 0, (3, 5)), (7, 3, (2, 6))],
)
def test_one_run_in_eight_is_set_aside_as_too_fast(size, other_size, ranks):
    assert RunTimes.of(range(size, 0, -1), other_size)[:2] == ranks
