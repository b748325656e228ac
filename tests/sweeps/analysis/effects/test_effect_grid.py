"""Effects and interactions in grids whose values are known exactly."""

import math

import numpy as np
import pytest
from scipy.stats import norm

from raftfast.output.reports.sweep.importance import _notes
from raftfast.statistics.effects import Levels, levels_in_grid
from raftfast.sweeps.analysis.effects.effect_grid import EffectGrid
from raftfast.sweeps.analysis.importance import Importance, _effects_marked_negligible
from raftfast.sweeps.specs.axes import Axis


@pytest.mark.parametrize("tests", [1, 4])
def test_a_noisy_level_in_the_middle_widens_the_upper_end_of_a_spread(tests):
    levels = Levels(np.array([5, np.nan, 1, 9]), np.array([3, np.nan, 0.4, 1.2]))
    z = norm.isf(0.05 / 2 / 3 / tests)
    *found, ends = levels.spread(tests)
    assert found == [2, 3, 8]
    assert ends == pytest.approx((8 - z * math.hypot(0.4, 1.2), 4 + z * math.hypot(3, 1.2)))


def test_a_gap_does_not_favour_the_value_that_lacks_a_slow_point():
    values = np.array([[1, 11, 101], [4, 14, np.nan]])
    levels = levels_in_grid(values, np.array([[1, 2, 6], [1, 3, np.nan]]), 0)
    assert np.diff(levels.means) == pytest.approx([3])
    assert levels.means @ [3, 2] == pytest.approx(np.nansum(values))
    assert [*levels.noise] == [3, 2]


def test_effects_are_means_and_interactions_are_their_extremes():
    axes = [Axis(("a",), ([1, 2, 3],), None), Axis(("b",), (["x", "y"],), None)]
    grid = EffectGrid(axes, np.array([[40.0, 20], [12, 10], [90, 30]]), np.full((3, 2), 0.5))
    a, b = grid.effects()
    assert (a.best, a.worst, a.difference) == ({"a": 2}, {"a": 3}, 49)
    assert (b.best, b.worst, b.difference) == ({"b": "y"}, {"b": "x"}, pytest.approx(82 / 3))
    assert [grid.among_good(x) for x in (a, b)] == [20, 2]
    assert [grid.largest_effect(x) for x in (a, b)] == [78, 60]
    (x,) = grid.interactions
    assert (x.best, x.at_least, x.least, x.at_most, x.most) == (a.best, b.best, 20, b.worst, 78)
    assert x.ci95 == pytest.approx((58 - 1.96, 58 + 1.96), abs=1e-3)


def test_the_interaction_of_sampled_keys_is_that_of_their_product():
    a, b = np.tile([[0, 0, 1, 1], [0, 1, 0, 1]], 10)
    axis = Axis(("a", "b"), (a.tolist(), b.tolist()), None)
    grid = EffectGrid([axis], 10.0 * a + 5 * b - 4 * a * b, np.full(40, 0.25))
    assert [x.difference for x in grid.effects()] == pytest.approx([8, 3])
    (x,) = grid.interactions
    assert (x.worst, x.at_least, x.at_most) == ({"a": 1}, {"b": 1}, {"b": 0})
    assert (x.least, x.most, *x.ci95) == pytest.approx((6, 10, 4 - 0.98, 4 + 0.98), abs=1e-3)


def grid_of(values, error=0.1):
    values = np.array(values, dtype=float)
    axes = [Axis(("abc"[i],), (list(range(size)),), None) for i, size in enumerate(values.shape)]
    return EffectGrid(axes, values, np.full(values.shape, error))


@pytest.mark.parametrize(("factor", "is_significant"), [(0.99, False), (1.01, True)])
def test_a_single_pair_counts_only_beyond_its_noise(factor, is_significant):
    noise = factor * math.hypot(0.1, 0.1)
    a, _ = grid_of([[0, 0], [9, -norm.isf(0.025 / 4) * noise]]).effects()
    assert a.best_varies == is_significant

    excess = norm.isf(0.025 / 2) * noise
    grid = grid_of([[0, 0], [9 - excess, 9 + excess]])
    a, _ = grid.effects()
    assert grid.largest_effect(a) == (9 + excess if is_significant else None)


def test_the_best_tenth_of_the_points_is_good():
    assert [grid_of(range(size)).is_good.sum() for size in (20, 21)] == [2, 3]


def test_ignoring_a_key_may_rule_out_the_best_value_of_another():
    grid = grid_of([[1, 20, 40], [np.nan, 20, 40]])
    a, b = grid.effects()
    assert [grid.cost_of_ignoring(effect) for effect in (a, b)] == [19, 39]
    assert grid.among_good(a) == math.inf


def test_the_strongest_interaction_comes_first():
    a, b, c = np.indices((2, 2, 2))
    found = grid_of(10 * a + 100 * b + 50 * c + 2 * a * b + 6 * a * c).interactions
    assert [(*x.best, *x.at_most, x.most - x.least) for x in found] == [
        ("c", "a", 6),
        ("b", "a", 2),
    ]


@pytest.mark.parametrize("repeats", [10, 40])
def test_a_sampled_key_is_judged_where_the_other_keys_are_best(repeats):
    # With 80 points, the best 40 count. With 320 points, the best quarter counts.
    a, b = np.tile([[0, 0, 1, 1, 2, 2, 3, 3], [0, 1] * 4], repeats)
    axis = Axis(("a", "b"), (a.tolist(), b.tolist()), None)
    grid = EffectGrid([axis], 100.0 * a + (5 + 2 * a) * b, np.full(a.size, 0.25))
    _, effect = grid.effects()
    assert grid.among_good(effect) == pytest.approx({10: 6, 40: 5}[repeats])
    assert (grid.cost_of_ignoring(effect), grid.largest_effect(effect)) == (0, None)


def marked_effects(deviations, error):
    """Return the effects in a grid where only the first key matters, apart from the deviations."""
    sizes = zip("abcd", deviations.shape, strict=True)
    axes = [Axis((key,), (list(range(size)),), None) for key, size in sizes]
    values = deviations + np.arange(len(deviations)).reshape(-1, 1, 1, 1)
    return _effects_marked_negligible(EffectGrid(axes, values, np.full(values.shape, error)), 0.1)


@pytest.mark.parametrize("place", range(3))
@pytest.mark.parametrize(
    ("change", "error", "matters"),
    [(0.11, 0.01, True), (-0.11, 0.01, True), (0.09, 0.01, False), (0.11, 0.025, False)],
)
def test_a_key_with_a_clear_large_effect_at_one_point_is_not_negligible(
    place, change, error, matters
):
    deviations = np.zeros((4, 4, 4, 3))
    deviations[3, 1, 2, place] = change
    deviations[3, 1, 2, place - 1] = np.nan
    effects = marked_effects(deviations, error)
    assert effects[-1].negligible != matters
    text = " ".join(_notes(Importance("messages.mean", effects, [], 0, 0), suggested=()))
    assert ("you can ignore" in text) != matters
    assert ("depends on the other keys" in text) == matters


def test_noise_alone_rarely_keeps_a_key():
    random = np.random.default_rng(1)
    grids = [random.normal(0, 0.03, (6, 6, 6, 2)) for _ in range(40)]
    assert sum(marked_effects(noise, 0.03)[-1].negligible for noise in grids) >= 36


@pytest.mark.filterwarnings("error")
def test_a_grid_without_values_has_unknown_levels():
    empty = np.full((2, 3), np.nan)
    assert np.isnan(levels_in_grid(empty, empty, 0).means).all()
