"""The statistics in a point's row: their names and order."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from ..statistics import intervals, summary
from ..statistics.complete import ENDS, WITH_INTERVAL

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


def cells(metrics: Mapping[str, Any], rates: Mapping[str, Any]) -> list[float | int | None]:
    """Return a summary in the order of `statistics`; missing values are None."""
    out: list[float | int | None] = []
    for metric in METRICS:
        entry = metrics[metric]
        out += map(entry.get, STATISTICS)
        for name in WITH_INTERVAL:
            out += entry["ci95"][name] or (None, None)
    for name in RATES:
        out += rate_cells(rates.get(name))
    return out


def rate_cells(rate: Mapping[str, Any] | None) -> tuple[float | None, ...]:
    """Return the cells of a rate: its value and the ends of its interval, or None three times."""
    return (None, None, None) if rate is None else (rate["value"], *rate["ci95"])
