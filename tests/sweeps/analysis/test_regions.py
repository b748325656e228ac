"""The bins of sampled keys, and the ranges of them that are best."""

from itertools import pairwise

import numpy as np
import pytest

from raftfast.sweeps.analysis.bins import Bins, is_logarithmic, is_sampled
from raftfast.sweeps.analysis.regions import Region, best_bins, safest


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


@pytest.mark.parametrize(
    ("spacing", "bins_max", "edges"),
    [
        (np.geomspace, 12, [8, 10, 12.5, 16, 20, 25, 30, 40, 50, 60, 80, 100]),
        (np.geomspace, 9, [7, 10, 15, 20, 30, 50, 70, 100]),
        (np.geomspace, 9, [0.1, 0.2, 0.5, 1, 2, 5, 10]),
        (np.geomspace, 5, [1, 3, 10, 30, 100]),
        (np.geomspace, 2, [1, 10, 100, 1000]),
        (np.linspace, 4, [100, 110, 120, 130, 140]),
        (np.linspace, 4, [100, 125, 150, 175, 200]),
        (np.linspace, 4, [100, 150, 200, 250]),
        (np.linspace, 4, [133, 150, 200, 250, 267]),
        (np.linspace, 4, [0, 100, 200, 300]),
    ],
)
def test_bins_have_the_finest_round_edges_that_fit(spacing, bins_max, edges):
    values = np.random.default_rng(1).permutation(spacing(edges[0], edges[-1], 100))
    assert Bins.of(values.tolist(), bins_max).values == list(pairwise(edges))


@pytest.mark.parametrize(("falls", "expected"), [(5, False), (6, True), (19, True), (20, False)])
def test_a_sample_rises_and_falls_in_more_than_a_fifth_of_its_steps(falls, expected):
    values = np.cumsum([0, *[0.75] * (25 - falls), *[-0.01] * falls])
    assert is_sampled(values.tolist()) == expected


@pytest.mark.parametrize(
    ("marks", "expected"),
    [
        ("+++++++++", None),
        ("----------", None),
        ("++++-+++++", ((1, 10), 10, 0.9)),
        ("---++++++++++++-----", ((4, 15), 12, 1)),
        ("-----++++++++++-----", ((6, 15), 10, 1)),
        # A shorter stretch than a part may be due to chance, so the whole part is reported.
        ("------------+++++---", ((11, 20), 10, 0.5)),
    ],
)
def test_a_safe_range_has_at_least_ten_points(marks, expected):
    places = np.arange(len(marks))
    found = safest({"key": None}, places + 1.0, places, np.array(list(marks)) == "+")
    assert (found and (found.values["key"], found.points, found.outcome)) == expected


def test_a_range_is_reliable_if_nine_in_ten_points_qualify():
    assert Region({}, 100, 0.9).is_reliable and not Region({}, 100, 0.89).is_reliable
