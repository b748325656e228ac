"""The log-rank test, against published values, scipy and simulated pairs."""

import numpy as np
import pytest
import scipy.stats
from scipy.special import ndtri

from raftfast.statistics.differences import UNKNOWN
from raftfast.statistics.means import log_rank

# Freireich et al., Blood 21 (1963) 699-716: weeks of remission in leukemia, 6-MP and placebo.
DRUG = [6, 6, 6, 6, 7, 9, 10, 10, 11, 13, 16, 17, 19, 20, 22, 23, 25, 32, 32, 34, 35]
RELAPSED = [1, 1, 1, 0, 1, 0, 1, 0, 0, 1, 1, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0]
PLACEBO = [1, 1, 2, 2, 3, 4, 4, 5, 5, 8, 8, 8, 8, 11, 11, 12, 12, 15, 17, 22, 23]


def freireich(*, paired):
    drug, ended = np.array(DRUG, dtype=float), np.array(RELAPSED, dtype=bool)
    return log_rank(drug, ended, np.array(PLACEBO, dtype=float), np.ones(21, bool), paired=paired)


def test_the_log_rank_test_matches_the_remission_data_of_freireich():
    # R: survdiff(Surv(time, status) ~ group): chisq = 16.79 on 1 degree of freedom
    assert ndtri(freireich(paired=False).p / 2) ** 2 == pytest.approx(16.79, abs=0.005)


def test_the_hazard_ratio_maximises_coxs_partial_likelihood():
    rng = np.random.default_rng(1)
    x, y = rng.exponential(1, 60), rng.exponential(1 / 20, 60)
    ratio = log_rank(x, x < 9, y, y < 9, paired=False).ratio

    def likelihood(ratio):
        risks = [(x >= time).sum() + ratio * (y >= time).sum() for time in (*x, *y)]
        return y.size * np.log(ratio) - np.log(risks).sum()

    assert likelihood(ratio) > max(likelihood(0.999 * ratio), likelihood(1.001 * ratio))


@pytest.mark.slow
@pytest.mark.parametrize("paired", [False, True])
@pytest.mark.parametrize("ratio", [0.01, 1.5, 100])
def test_the_interval_covers_a_hazard_ratio_of_any_size(ratio, paired):
    rng, covered = np.random.default_rng(1), 0
    for _ in range(200):
        x, other = rng.exponential(1, (2, 300))
        y = np.where(rng.random(300) < 0.7 * paired, x, other) / ratio
        found = log_rank(np.minimum(x, 3), x < 3, np.minimum(y, 3), y < 3, paired=paired)
        covered += found.ratio_ci95[0] <= ratio <= (found.ratio_ci95[1] or np.inf)
    assert 180 <= covered < 200


@pytest.mark.parametrize("paired", [False, True])
def test_a_side_that_never_ends_has_no_finite_hazard_ratio(paired):
    quick, never = (np.arange(50.0), np.ones(50, bool)), (np.full(50, 99.0), np.zeros(50, bool))
    down, up = log_rank(*quick, *never, paired=paired), log_rank(*never, *quick, paired=paired)
    assert (down.ratio, down.ratio_ci95[0], up.ratio, up.ratio_ci95[1]) == (0, 0, None, None)
    assert up.ratio_ci95[0] == pytest.approx(1 / down.ratio_ci95[1]) and up.p < 1e-9


@pytest.mark.parametrize("seed", range(5))
@pytest.mark.parametrize("tick", [0.0, 0.25])
def test_the_unpaired_log_rank_test_matches_scipy(seed, tick):
    rng = np.random.default_rng(seed)
    times = [rng.exponential(mean, size) for mean, size in ((1.0, 80), (1.4, 120))]
    cuts = [rng.exponential(2.0, x.size) for x in times]
    if tick:
        times, cuts = ([np.ceil(x / tick) for x in group] for group in (times, cuts))
    ended = [time <= cut for time, cut in zip(times, cuts, strict=True)]
    seen = [np.minimum(time, cut) for time, cut in zip(times, cuts, strict=True)]
    found = log_rank(seen[0], ended[0], seen[1], ended[1], paired=False)
    oracle = scipy.stats.logrank(
        *(
            scipy.stats.CensoredData(uncensored=x[end], right=x[~end])
            for x, end in zip(seen, ended, strict=True)
        )
    )
    assert found.p == pytest.approx(oracle.pvalue, rel=1e-9)


def test_without_ended_trials_nothing_is_known():
    found = log_rank(
        np.full(5, 9.0), np.zeros(5, bool), np.full(5, 9.0), np.zeros(5, bool), paired=True
    )
    assert (found.ratio, found.ci95, found.p, found.testable) == (None, UNKNOWN, 1.0, False)


def test_equal_pairs_do_not_differ():
    times = np.array([1.0, 2.0, 2.0, 5.0])
    ended = np.array([True, True, False, True])
    found = log_rank(times, ended, times, ended, paired=True)
    assert (found.ratio, found.p) == (pytest.approx(1.0), 1.0)


def test_swapping_the_sides_inverts_the_hazard_ratio():
    rng = np.random.default_rng(2)
    first, second = rng.exponential(1, (2, 300))
    ends = np.minimum(first, 2.0), first < 2.0, np.minimum(second, 2.0), second < 2.0
    for paired in (True, False):
        there = log_rank(*ends, paired=paired)
        back = log_rank(*ends[2:], *ends[:2], paired=paired)
        assert back.ratio == pytest.approx(1 / there.ratio)
        assert back.p == pytest.approx(there.p)


@pytest.mark.slow
def test_pairing_is_seen_only_by_the_paired_test():
    """5 % +- 4 standard errors of the tests find a difference between equal hazards, however
    strongly the pairs are correlated."""
    rng = np.random.default_rng(4)
    repetitions = 1000
    alarms = {True: 0, False: 0}
    for _ in range(repetitions):
        shared = rng.exponential(1, 200)
        pair = [shared * rng.lognormal(0, 0.3, 200) for _ in range(2)]
        for paired in alarms:
            (x, y) = (np.minimum(z, 1.5) for z in pair)
            alarms[paired] += log_rank(x, x < 1.5, y, y < 1.5, paired=paired).p < 0.05
    assert abs(alarms[True] / repetitions - 0.05) < 0.028
    assert alarms[False] < 0.005 * repetitions
