"""The statistics in a point's row: their names and order."""

from __future__ import annotations

from collections.abc import Sequence

from .. import intervals, summary
from ..uncensored import ENDS

METRICS = summary.METRICS

PERCENTILES = {**intervals.PERCENTILES, "p99.99": 0.9999}
"""The quantiles of every metric of a point: one more than of a run, as a point may have many more
trials."""

STATISTICS = ("count", "mean", "sd", "min", *PERCENTILES, "max", "restricted_mean")
"""The statistics of a metric, one cell each, such as "election_ms.p99"."""

RATES = (*summary.RATES, "availability")
"""The rates, three cells each: "rate.multi_term" and the ends of its interval."""

COUNTS = ("trials", "censored", "violations", "digest")
"""The cells between a point's swept values and its statistics."""


def statistics(metrics: Sequence[str] = METRICS) -> list[str]:
    """Return the names of a row's statistics, in order."""
    names = [f"{metric}.{name}" for metric in metrics for name in (*STATISTICS, *ENDS)]
    return names + [f"rate.{rate}{end}" for rate in RATES for end in ("", ".low", ".high")]


def header(keys: Sequence[str], metrics: Sequence[str] = METRICS) -> list[str]:
    """Return the columns of a row, for a sweep over `keys`."""
    return ["point", *keys, *COUNTS, *statistics(metrics)]
