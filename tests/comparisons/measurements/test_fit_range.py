"""Measured times far outside the simulated range are no fit."""

import numpy as np
import pytest

import raftfast
from raftfast.comparisons.measurements.fit import compare_measured
from raftfast.output.reports.compare.fit import findings


@pytest.fixture(scope="module")
def simulated_ms():
    return np.asarray(raftfast.run("etcd", 30_000, nodes=3, jobs=1).samples["election_ms"])


def typical(times_ms, count):
    return np.quantile(times_ms, np.linspace(0.03, 0.97, count))


@pytest.mark.parametrize(("far_ms", "way"), [(15_000, "longer"), (100, "shorter")])
def test_three_of_twenty_far_times_are_counted(simulated_ms, far_ms, way):
    fit = compare_measured([*typical(simulated_ms, 17), *[far_ms] * 3], simulated_ms[:10_000])
    assert fit.p > 0.05 and not fit.is_alike
    assert f"3 of 20 are far {way} than all 10,000 simulated times" in next(findings(fit, 1e9))


def test_a_small_simulation_may_lack_the_extremes(simulated_ms):
    assert compare_measured([*typical(simulated_ms, 19), 15_000], simulated_ms[:100]).is_alike


@pytest.mark.slow
def test_samples_from_the_simulation_rarely_misfit(simulated_ms):
    rng = np.random.default_rng(1)
    samples = (rng.choice(simulated_ms[10_000:], rng.integers(12, 101)) for _ in range(1000))
    misfits = sum(not compare_measured(one, simulated_ms[:10_000]).is_alike for one in samples)
    assert misfits <= 60
