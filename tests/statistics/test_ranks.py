"""The rank test agrees with SciPy for samples of any size."""

import numpy as np
import pytest
from scipy.stats import mannwhitneyu

from raftfast.statistics.ranks import chance_of_ranks


@pytest.mark.parametrize("shift", [-0.2, 0, 0.1, 1])
@pytest.mark.parametrize(
    ("sizes", "method"),
    [
        ((100, 100), "exact"),
        ((400, 3), "exact"),
        ((101, 101), "asymptotic"),
        ((700, 700), "asymptotic"),
        ((20_000, 150), "asymptotic"),
    ],
)
def test_p_values_without_ties(sizes, method, shift):
    random = np.random.default_rng(1)
    old = random.normal(size=sizes[0])
    new = random.normal(shift, size=sizes[1])
    expected = mannwhitneyu(new, old, alternative="greater", method=method).pvalue
    assert chance_of_ranks(old, new) == pytest.approx(expected, rel=1e-6, abs=0)


def test_ties_count_against_a_change_in_large_samples():
    old = np.repeat([1.0, 2.0], [400, 300])
    new = np.repeat([1.0, 2.0], [300, 400])
    assert chance_of_ranks(old, new) > 0.5
    assert chance_of_ranks(new, old) > 0.5
