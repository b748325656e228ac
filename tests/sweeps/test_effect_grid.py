"""Effects and interactions in grids whose values are known exactly."""

import math

import numpy as np
import pytest
from scipy.stats import norm

from raftfast.statistics.effects import Levels, levels_in_grid
from raftfast.sweeps.analysis.effect_grid import EffectGrid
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
