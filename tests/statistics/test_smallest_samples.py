"""Statistics at the smallest sizes and at the edges of their ranges, against exact values."""

import math
import zlib

import numpy as np
import pytest
from scipy import stats

from raftfast.statistics import breaches, means
from raftfast.statistics.breaches import RelativeLimit
from raftfast.statistics.differences import UNKNOWN, balance
from raftfast.statistics.earlier import format_2
from raftfast.statistics.histograms import packing
from raftfast.statistics.histograms.bins import LargeValues
from raftfast.statistics.intervals import quantile_ranks
from raftfast.statistics.means import SampleMoments
from raftfast.statistics.metric import Metric
from raftfast.statistics.quantiles import Sample, _confidence_bounds
from raftfast.statistics.summary import Ordered, ascending, histogram, repeated


def test_a_restricted_mean_has_an_interval_from_two_trials_on():
    metric = Metric.of("election_ms.restricted_mean")
    one, two = (Sample.of(np.array(x), 99.0).observed for x in ([math.nan], [10.0, math.nan]))
    assert one.estimate(metric).ends == UNKNOWN
    censored = stats.binomtest(1, 2).proportion_ci(0.95, "wilson")
    assert two.estimate(metric).high == pytest.approx(10 + (99 - 10) * censored.high)


@pytest.mark.parametrize(("size", "old_size"), [(2, 2), (3, 2), (3, 4), (5, 5)])
def test_two_constants_are_as_far_apart_as_their_ranks(size, old_size):
    new, old = SampleMoments(size, 20.0, 0.0), SampleMoments(old_size, 10.0, 0.0)
    p = breaches.stated_mean_p_value(new, old, RelativeLimit(0.0, 1.0), repeated(20.0, size))
    assert p == pytest.approx(1 / math.comb(size + old_size, size))


def test_superiority_has_the_p_value_of_brunner_and_munzel():
    old, new = np.random.default_rng(3).normal([[0], [0.4]], [[1], [2]], (2, 40))
    found = means.superiority(old, new, paired=False)
    assert found.value == pytest.approx(np.mean(new[:, None] < old))
    assert found.p == pytest.approx(stats.brunnermunzel(old, new).pvalue)


def test_three_pairs_without_any_variance_give_a_hazard_ratio_no_interval():
    ended = np.ones(3, bool)
    found = means.log_rank(np.array([2.0, 1, 1]), ended, np.array([3.0, 2, 2]), ended, paired=True)
    assert (found.value, found.p) == pytest.approx((1 / 3, 2 / 2**3))
    assert found.ci95 == UNKNOWN


def test_the_last_finite_bin_of_a_histogram_includes_its_upper_edge():
    values = np.array([*np.repeat([0.0, 1, 2, 3, 4], 400), 1000])
    edges, counts = histogram(values, 5)
    assert edges.tolist() == [0, 1, 2, 3, 4, math.inf]
    assert counts.tolist() == [400, 400, 400, 800, 1]


@pytest.mark.parametrize(("bins", "last_edge"), [(1, 1000), (2, math.inf)])
def test_a_histogram_needs_two_bins_to_set_its_tail_apart(bins, last_edge):
    edges, _ = histogram(np.array([*np.repeat([0.0, 1, 2, 3, 4], 400), 1000]), bins)
    assert edges[-1] == last_edge


def test_the_centre_of_a_bin_is_clamped_to_the_values():
    large = LargeValues(10, 20, 30, 500)
    assert [large.clip(x) for x in (5, 15, 25)] == [10, 15, 20]


@pytest.mark.parametrize("trials", [1, 2])
def test_a_block_of_format_2_may_hold_a_single_trial(trials):
    columns = [b"i1" + bytes([number] * trials) for number in range(17)]
    packed = format_2.samples_to_format_3(zlib.compress(b"".join(columns)), trials)
    assert packing.unpack_samples(packed, trials)[:17, -1].tolist() == list(range(17))


@pytest.mark.parametrize("size", [100, 10**4, 10**7])
@pytest.mark.parametrize("share", [0.001, 0.5, 0.9])
def test_the_ranks_of_a_quantile_are_those_of_the_binomial_distribution(size, share):
    low, high = quantile_ranks(size, share)
    expected = stats.binom.ppf([0.025, 0.975], size, share)
    assert [low or 0, high - 1] == pytest.approx(expected, abs=1)


def test_a_quantile_far_beyond_the_sample_has_only_a_lower_end():
    low, high = quantile_ranks(100, 1 - 1e-9)
    assert low >= 99
    assert high is None


@pytest.mark.parametrize(("ups", "downs"), [(9, 2), (2, 9), (4, 4), (0, 0)])
def test_a_balance_has_the_p_value_of_mcnemar(ups, downs):
    chi_squared = (ups - downs) ** 2 / (ups + downs or 1)
    assert balance(ups, downs, 50).p == pytest.approx(stats.chi2.sf(chi_squared, 1))


def test_samples_that_do_not_overlap_are_as_sure_as_tosses_of_a_coin():
    found = means.superiority(np.arange(10.0) + 99, np.arange(10.0), paired=False)
    assert found.ci95 == pytest.approx((0.025 ** (1 / 10) - 0.5, 0.5))


def test_a_constant_sample_equals_only_the_same_constant():
    found = means.mean_difference(np.full(3, 5.0), np.array([5.0, 8, 11]), paired=False)
    assert found.difference == pytest.approx(3)


def test_the_correlation_of_unpaired_parts_is_that_of_their_means():
    rng = np.random.default_rng(1)
    kept = [rng.normal(size=size) for size in (5, 50)]
    cut = [x + rng.normal(size=x.size) > 0 for x in kept]
    (a, c), (_, b) = sum(np.cov(x, y, ddof=0) / x.size for x, y in zip(kept, cut, strict=True))
    assert means._correlation(kept, cut, paired=False) == pytest.approx(c / math.sqrt(a * b))


def test_the_bounds_of_a_median_are_symmetric_in_their_ranks():
    sample = Sample.of(np.arange(1.0, 102), 999.0).observed
    least, _ = _confidence_bounds(sample, 0.5, np.array([-1.0, 0, 1]))
    assert least == pytest.approx([46, 51, 56], abs=0.1)


def test_the_bounds_of_a_quantile_reach_the_largest_value():
    sample = Sample.of(np.arange(1.0, 6), 999.0).observed
    _, most = _confidence_bounds(sample, 0.5, stats.norm.ppf([31 / 32 - 1e-9, 31 / 32 + 1e-9]))
    assert most == pytest.approx([5, math.inf])


@pytest.mark.parametrize("values", [[], [1], [1, 1, 2], [2, 1, 1], [3, 2, 1], [1, 3, 2, 3, 2]])
def test_any_order_of_values_is_sorted_and_counted(values):
    found = Ordered(ascending(np.array(values, dtype=float))).value_counts()
    np.testing.assert_array_equal(found, np.unique(values, return_counts=True))


def test_two_values_suffice_for_a_breach_of_the_mean():
    new, old = Ordered(np.array([200.0, 210])), Ordered(np.linspace(90, 110, 30))
    assert breaches.mean_p_value(new, old, RelativeLimit(0.0, 1.0)) < 0.05
    assert breaches.mean_p_value(Ordered(new.values[:1]), old, RelativeLimit(0.0, 1.0)) == 1


def test_a_fraction_of_faster_trials_stays_between_0_and_1():
    slow, fast = np.arange(10.0) + 99, np.arange(10.0)
    slow[0] = 8.5
    assert means.superiority(slow, fast, paired=False).ci95[1] == 0.5
    assert means.superiority(fast, slow, paired=False).ci95[0] == -0.5
