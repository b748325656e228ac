"""The figures of a long-running cluster, with their confidence intervals."""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np

from ..._util.array_types import Floats

TAIL = 0.1
"""The share of the failovers, from the slowest on, whose mean is `failover_tail_ms`."""
FAILOVERS = ("failover_ms", "failover_tail_ms", "failover_p99_ms")


@dataclass(frozen=True)
class Expectation:
    """The expected failover times and election rates of a cluster that stalls and crashes.

    Each of the first two figures, `needless_per_month` and `failover_tail_ms` has a 95 % confidence
    interval, in attributes such as `failover_ms_ci95_low` and `failover_ms_ci95_high`.

    Attributes:
        failover_ms: The mean time from the crash of a leader until the election of a leader that
            lasts.
        failover_p99_ms: The 99th percentile of the failover time.
        needless_per_month: The number of leader changes per month without a crash.
        outage_ms_per_month: The time per month without a working leader, due to stalls and crashes.
        lost_leases_per_month: The number of times per month that a client loses its lease because
            of a stall or a crash. It is None if no client holds a lease.
        leaseless_ms_per_month: The time per month for which the client's service is unavailable
            because of lost leases. It is None if no client holds a lease.
        leaderless: The share of crashes after which no leader is elected within 100 election
            timeouts. Each of these crashes counts as a failover of 100 election timeouts.
        failover_tail_ms: The mean of the slowest tenth of the failover times.
    """

    failover_ms: float
    failover_p99_ms: float
    needless_per_month: float
    outage_ms_per_month: float
    lost_leases_per_month: float | None = None
    leaseless_ms_per_month: float | None = None
    leaderless: float = 0.0
    failover_tail_ms: float = 0.0
    failover_ms_ci95_low: float = 0.0
    failover_ms_ci95_high: float = 0.0
    failover_tail_ms_ci95_low: float = 0.0
    failover_tail_ms_ci95_high: float = 0.0
    failover_p99_ms_ci95_low: float = 0.0
    failover_p99_ms_ci95_high: float = 0.0
    needless_per_month_ci95_low: float = 0.0
    needless_per_month_ci95_high: float = 0.0

    def interval(self, figure: str) -> tuple[float, float]:
        """Return the 95 % confidence interval of one of FAILOVERS, or of "needless_per_month"."""
        return getattr(self, f"{figure}_ci95_low"), getattr(self, f"{figure}_ci95_high")


def with_interval(name: str, value: float, low: float, high: float) -> dict[str, float]:
    """Return the three fields of an `Expectation` for a figure, none of them below 0."""
    return {name: value, f"{name}_ci95_low": max(low, 0.0), f"{name}_ci95_high": high}


def margin(values: Floats) -> float:
    """Return half the width of the 95 % confidence interval for the mean of the values."""
    freedom = values.size - 1
    # This is Student's t to within 1 % from four values on, without the time to import scipy.
    t = 1.96 + 2.37 / freedom + 3.6 / freedom**2
    return t * float(values.std(ddof=1)) / math.sqrt(values.size)


def failover_figures(of_trials: Sequence[Floats]) -> dict[str, float]:
    """Return the fields of an `Expectation` that describe the failover times of several trials.

    The failovers of one trial depend on each other, because the cluster remembers its leader and
    its timeouts. The intervals therefore come from the differences between trials.
    """
    times_ms = np.concatenate(of_trials)
    trial = np.repeat(np.arange(len(of_trials)), [len(times) for times in of_trials])

    def mean_and_margin(values: Floats) -> tuple[float, float]:
        mean = float(values.mean())
        sums = np.bincount(trial, values - mean, len(of_trials))
        return mean, margin(sums.astype(np.float64)) * len(of_trials) / values.size

    start_ms, p99_ms = np.quantile(times_ms, (1 - TAIL, 0.99)).tolist()
    mean_ms, margin_ms = mean_and_margin(times_ms)
    tail_ms, tail_margin_ms = mean_and_margin(start_ms + np.maximum(times_ms - start_ms, 0) / TAIL)
    _, share_margin = mean_and_margin(1.0 * (times_ms > p99_ms))
    shares = max(0.99 - share_margin, 0), min(0.99 + share_margin, 1)
    ends_ms = np.quantile(times_ms, shares).tolist()
    tail_ends_ms = tail_ms - tail_margin_ms, tail_ms + tail_margin_ms
    return {
        **with_interval("failover_ms", mean_ms, mean_ms - margin_ms, mean_ms + margin_ms),
        **with_interval("failover_tail_ms", tail_ms, *tail_ends_ms),
        **with_interval("failover_p99_ms", p99_ms, *ends_ms),
    }
