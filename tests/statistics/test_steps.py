"""The change points of a series, and the noise between its runs."""

import math

import numpy as np
import pytest
import scipy.stats

from raftfast.statistics.steps import find_steps, with_noise


def test_noise_comes_from_the_usual_differences_of_six_runs_or_more():
    values, variances = np.array([0.0, 1, 3, 2, 13, 15]), np.array([0.1] * 5 + [1.0])
    # Without the step of 11, half the mean square is 1.25, of which 0.25 is the mean variance.
    noisy, degrees = with_noise(values, variances)
    assert [*noisy, degrees] == pytest.approx([1.25] * 5 + [2.0, 2 * 4 / 3 + 4])
    assert with_noise(values, 10 * variances)[0] == pytest.approx([2.5] * 5 + [10])
    few, degrees = with_noise(values[1:], variances[1:])
    assert ([*few], degrees) == ([*variances[1:]], math.inf)


@pytest.mark.parametrize("degrees", [math.inf, 7])
def test_a_step_must_be_significant_among_all_possible_splits(degrees):
    least = scipy.stats.t.isf(0.05 / 2 / 3, degrees) * math.sqrt(1 / 3 + 4)
    for factor, steps in ((0.99, []), (1.01, [3]), (-1.01, [3])):
        values = np.array([0, 0, 0, factor * least]) + 50
        assert find_steps(values, np.array([1.0, 1, 1, 4]), 0.05, degrees) == steps


def test_steps_are_found_on_both_sides_of_a_step_and_known_ones_stay():
    values = np.repeat([10.0, 20, 90, 80], [2, 3, 4, 1])
    assert find_steps(values, np.ones(10), 0.05) == [2, 5, 9]
    assert find_steps(values, np.zeros(10), 0.05, known=[7]) == [2, 5, 7, 9]
