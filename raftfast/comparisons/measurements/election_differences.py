"""The difference in one metric between two sets of measured elections."""

from dataclasses import replace

import numpy as np
lazy from scipy import stats

from raftfast.comparisons.elections import (
    CENSORED,
    INCIDENT_RATES,
    Elections,
    election_estimate,
    metric_hits,
)
from raftfast.statistics.differences import (
    ALPHA,
    Difference,
    bursty_rate_difference,
    count_difference,
    without_interval,
    zero_difference,
)
from raftfast.statistics.means import mean_difference, moment_difference
from raftfast.statistics.metric import Metric
from raftfast.statistics.quantiles import Sample, quantile_difference


def difference_between(
    metric: str, before: Elections, after: Elections, alpha: float = ALPHA
) -> Difference | None:
    """Return `election_difference`, also for files with only summary statistics."""
    if before.lists_times and after.lists_times:
        return election_difference(metric, before.sample_of(metric), after.sample_of(metric), alpha)
    if metric == CENSORED:
        hits = before.failures, after.failures
        sizes = before.size, after.size
        return _confirm_with_fisher(count_difference(hits, sizes, alpha), hits, sizes, alpha)
    if not before.sample.seen or not after.sample.seen:
        return None
    old, new = before.moments, after.moments
    if old is None or new is None:
        return without_interval(before.estimate(metric), after.estimate(metric))
    if old.mean == new.mean and old.squares == new.squares == 0:
        return zero_difference(old.mean)
    return moment_difference(old, new, alpha=alpha, also_pooled=True)


def election_difference(
    metric: str, before: Sample, after: Sample, alpha: float = ALPHA
) -> Difference | None:
    """Return the difference in a metric between two samples of measured elections.

    A failed election takes at least the longest time in either sample, and a mean counts it as that
    time. Return None for the mean if all elections of a sample have failed.
    """
    named = Metric.of(metric).like_election
    longest = max(before.limit, after.limit)
    before = replace(before, limit=longest)
    after = replace(after, limit=longest)
    if named.quantile:
        return quantile_difference(before, after, named.quantile, paired=False, alpha=alpha)
    if named.statistic == "max":
        return without_interval(election_estimate(metric, before), election_estimate(metric, after))
    if named.statistic == "mean":
        if not before.seen or not after.seen:
            return None
        old_ms = np.minimum(before.by_trial, longest)
        new_ms = np.minimum(after.by_trial, longest)
        return mean_difference(old_ms, new_ms, paired=False, alpha=alpha, also_pooled=True)
    old, new = metric_hits(metric, before), metric_hits(metric, after)
    hits = int(old.sum()), int(new.sum())
    sizes = old.size, new.size
    if metric in INCIDENT_RATES:
        difference = bursty_rate_difference(old, new, alpha)
    else:
        difference = count_difference(hits, sizes, alpha)
    return _confirm_with_fisher(difference, hits, sizes, alpha)


def _confirm_with_fisher(
    difference: Difference, hits: tuple[int, int], sizes: tuple[int, int], alpha: float
) -> Difference:
    """Return a difference of rates that is significant only if Fisher's exact test agrees.

    Newcombe's interval alone gives too much weight to a single failure in the smaller sample.
    """
    if difference.p >= alpha:
        return difference
    distribution = stats.hypergeom(sum(sizes), sum(hits), sizes[1])
    smaller_tail = float(min(distribution.cdf(hits[1]), distribution.sf(hits[1] - 1)))
    p = min(1.0, 2 * smaller_tail)
    low, high = difference.ci95
    with_zero = min(low or 0.0, 0.0), max(high or 0.0, 0.0)
    interval = difference.ci95 if p < alpha else with_zero
    return replace(difference, ci95=interval, p=max(p, difference.p))
