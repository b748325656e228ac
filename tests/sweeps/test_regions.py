"""The bins of sampled keys, and the ranges of them that are best."""

import numpy as np
import pytest

from raftfast.sweeps.analysis.bins import Bins, is_logarithmic, is_sampled
from raftfast.sweeps.analysis.regions import best_bins, safest


def test_a_bin_includes_its_lower_edge_and_points_without_the_key_come_last():
    values = [37 * i % 101 for i in range(500)]
    bins = Bins.of([*values, None], bins_max=5)
    assert bins.values == [(0, 20), (20, 40), (40, 60), (60, 80), (80, 100), None]
    assert [*bins.index] == [*(min(x // 20, 4) for x in values), 5]
    assert is_sampled(values[:21]) and not is_sampled(values[:20])


@pytest.mark.parametrize(
    ("largest", "expected"), [(False, ({"a": 1, "b": 0}, 10, 4.5)), (True, ({"a": 2}, 10, 104.5))]
)
def test_the_best_median_is_chosen_key_by_key_among_bins_of_ten_points(largest, expected):
    keys = {"a": [1] * 20 + [2] * 10 + [3] * 9, "b": [0] * 10 + [1] * 29}
    values = np.array([*range(19), 1e6, *range(100, 110), *[-5] * 9])
    bins = {key: Bins.of(column[:30]) for key, column in keys.items()}
    assert best_bins(bins, np.arange(30), values, largest) == expected
    assert best_bins(bins, np.arange(30), values * np.nan, largest) is None

    # The third bin has too few points to be compared, or none, so no bin is the best.
    bins = {key: Bins.of(column) for key, column in keys.items()}
    for size in (30, 39):
        assert best_bins(bins, np.arange(size), values, largest).values == {}


@pytest.mark.parametrize(("start", "span"), [(101, (120, 160)), (4981, (5001, 5040))])
def test_a_safe_range_has_two_digits_unless_that_would_shrink_it(start, span):
    key = start + np.arange(90.0)[::-1]
    qualifies = (key >= start + 20) & (key < start + 60)
    found = safest({"key": Bins.of([*key])}, key, np.arange(90), qualifies)
    assert found == ({"key": span}, 40, 1) and found.is_reliable


@pytest.mark.parametrize(
    ("values", "expected"),
    [
        # The limit for the median is the geometric mean of both middles, 10 and 50.5.
        ([1, 22.4, 100], True),
        ([1, 22.5, 100], False),
        ([1, 1, 5.1], True),
        ([1, 1, 5], False),
        ([0, 1, 100], False),
    ],
)
def test_a_wide_range_is_logarithmic_if_its_median_is_nearer_the_geometric_middle(values, expected):
    assert is_logarithmic(np.array(values)) is expected


@pytest.mark.parametrize(("more", "is_restricted"), [(0, False), (2, True)])
def test_a_second_key_is_restricted_only_if_more_points_then_qualify(more, is_restricted):
    places = np.arange(400)
    key, other = places + 1.0, places % 2
    qualifies = places // 2 % 10 < 7 + more * other
    bins = {"key": Bins.of([*key]), "other": Bins.of(other.tolist())}
    assert ("other" in safest(bins, key, places, qualifies).values) == is_restricted
