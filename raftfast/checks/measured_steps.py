"""Finds the versions at which measured elections change. Runs are keyed by their version."""

from __future__ import annotations

import math
from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple

import numpy as np

from .._util.array_types import Floats
from ..comparisons.elections import Elections
from ..statistics.means import SampleMoments
from ..statistics.metric import Metric
from ..statistics.steps import find_steps, fits_a_drift, with_noise

_ALPHA_BODY, _ALPHA_OTHERS = 0.025, 0.005
"""The false-alarm probabilities allowed when searching measured elections for steps.

The first probability applies to the test on the fastest elections (see _BODY). The second applies
to the tests on the mean, the tail and the failure rate.
"""
_MEANS_SD = 0.1
"""The least relative noise, if each version has only one mean, as Go writes by default."""
_BODY = 0.7
"""The fraction of elections that count as the fastest. These best reveal a changed timeout."""


def outliers_of(runs: Mapping[int, Elections], repeated: Collection[int]) -> list[int]:
    """Return the single runs that have a step on either side, although their neighbours agree.

    The `repeated` runs stand for several versions, and so have lasted.
    """
    lasting = {version: run for version, run in runs.items() if run.sample.seen}
    timed = set(lasting)
    steps, _ = steps_of_times(lasting)
    # Judge the slowest runs first, because a normal run between two slow runs stands out, too.
    for version in sorted(
        timed.difference(repeated), key=lambda version: -_typical_ms(runs[version])
    ):
        following = min((other for other in lasting if other > version), default=None)
        if version not in steps or following not in steps:
            continue
        others = {other: run for other, run in lasting.items() if other != version}
        other_steps, _ = steps_of_times(others)
        if following not in other_steps:
            lasting = others
            steps = other_steps
    return sorted(timed - lasting.keys())


def _typical_ms(run: Elections) -> float:
    return float(run.sample.ascending[run.sample.seen // 2])


def steps_of_times(runs: Mapping[int, Elections]) -> tuple[list[int], bool]:
    """Return the steps that all time metrics share, and whether a drift fits better.

    Steps show most clearly in the fastest elections, so those are searched before the whole mean.
    """
    timed = [i for i, run in runs.items() if run.sample.seen]
    if not timed:
        return [], False
    places: list[int] = []
    for share, alpha in ((_BODY, _ALPHA_BODY), (1.0, _ALPHA_OTHERS)):
        values, variances, degrees_within = _log_means([runs[i] for i in timed], share)
        noisy, degrees_between = with_noise(values, variances)
        degrees = min(degrees_between, degrees_within)
        places = find_steps(values, noisy, _level(alpha, len(runs)), degrees, places)
    return [timed[i] for i in places], fits_a_drift(values, variances, places)


def steps_of_metric(metric: str, runs: Mapping[int, Elections], known: list[int]) -> list[int]:
    """Return the `known` steps, and those that show only in a rate, the failures or the tail."""
    if Metric.of(metric).is_time:  # A run without any leader has no time that could step.
        runs = {i: run for i, run in runs.items() if run.sample.seen}
    versions = list(runs)
    shares = _rare_shares(metric, list(runs.values()))
    if shares is None or not any(shares):
        return known
    sizes = np.array([run.size for run in runs.values()])
    # The arcsine transform makes the variance of a share independent of the share.
    values = np.arcsin(np.sqrt((sizes * np.array(shares) + 3 / 8) / (sizes + 3 / 4)))
    variances, degrees = with_noise(values, 1 / (4 * sizes + 2))
    alpha = _level(_ALPHA_OTHERS, len(runs))
    places = [versions.index(version) for version in known]
    return [versions[i] for i in find_steps(values, variances, alpha, degrees, places)]


def _level(alpha: float, runs: int) -> float:
    # With few runs, the correction for the possible places of a step has no slack.
    return alpha * min(1.0, max(0.25, runs / 30))


def _rare_shares(metric: str, runs: Sequence[Elections]) -> list[float] | None:
    """Return the share of each run that can move a metric while the typical times stay the same.

    Returns None if the metric itself describes the typical times.
    """
    named = Metric.of(metric)
    samples = [run.sample for run in runs]
    if named.is_share:
        return [run.estimate(metric).value or 0.0 for run in runs]
    if named.quantile is None:
        return [run.failures / run.size for run in runs]
    if named.quantile <= _BODY:
        return None
    every = np.concatenate([sample.by_trial for sample in samples])
    mark_ms = np.quantile(every, named.quantile, method="lower")
    return [float(np.mean(sample.by_trial > mark_ms)) for sample in samples]


class _LogMeans(NamedTuple):
    values: Floats
    variances: Floats
    degrees: float


def _log_means(runs: Sequence[Elections], share: float) -> _LogMeans:
    """Return the mean logarithm of each run's times, its variance, and the degrees of freedom.

    The times are first capped at the quantile `share` of all runs together. With polled times, a
    cap for each run would jump by a whole polling interval.
    """
    if any(run.method.is_summary for run in runs):
        moments = [_of_logarithms(run) for run in runs]
    else:
        times = [run.sample.ascending[: run.sample.seen] for run in runs]
        cap_ms = float(np.quantile(np.concatenate(times), share)) + 1e-9
        capped = (np.clip(times_ms, 1e-3 * cap_ms, cap_ms) for times_ms in times)
        moments = [SampleMoments.of(np.log(times_ms)) for times_ms in capped]
    sizes = np.array([part.size for part in moments])
    squares = np.array([part.squares for part in moments])
    degrees = int(sizes.sum()) - sizes.size
    assumed = _MEANS_SD**2 if all(run.are_means for run in runs) else 1.0
    pooled = squares.sum() / degrees if degrees else assumed
    # A run that has not seen the rare times would seem more precise than it is.
    variances = np.maximum(squares / np.maximum(sizes - 1, 1), pooled) / sizes
    means = np.array([part.mean for part in moments])
    return _LogMeans(means, variances, degrees or math.inf)


def _of_logarithms(run: Elections) -> SampleMoments:
    """Use the tangent at the mean (the delta method), which needs only the mean and variance."""
    moments = run.moments or SampleMoments(1, float(run.sample.ascending[0]), 0.0)
    mean_ms = moments.mean + 1e-12
    return SampleMoments(moments.size, math.log(mean_ms), moments.squares / mean_ms**2)
