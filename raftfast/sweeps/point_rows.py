"""Computes the rows of a sweep's points from their histograms, for many points at once."""

from collections.abc import Sequence
from typing import Any, NamedTuple

import numpy as np

from raftfast._util.type_aliases import Floats, Ints
from raftfast.scenarios.simulated import Simulated
from raftfast.statistics.columns import run_digest
from raftfast.statistics.histograms import rows
from raftfast.statistics.histograms.batch_summary import BatchSummary
from raftfast.statistics.histograms.block import HistogramBlock
from raftfast.statistics.histograms.histograms import Histograms
from raftfast.statistics.summary import availabilities, availability
from raftfast.statistics.uncensored import ENDS

_OUTAGE = rows.METRICS.index("unavailable_ms")
_MEAN = [[*rows.STATISTICS, *ENDS].index(name) for name in ("mean", "mean.low", "mean.high")]


class Rows(NamedTuple):
    """The result rows for a set of points, without their swept values.

    Metrics with equal statistics share them, so that workers have less data to return.

    Attributes:
        counts: For each point, the values of `rows.COUNTS`.
        metrics: The table that `BatchSummary.statistics` returns.
        numbers: For each point, the number of each metric's row in that table.
        rates: For each point, the columns of `rows.STORED_RATES`.
    """

    counts: list[tuple[int, int, int, str]]
    metrics: Floats
    numbers: Ints
    rates: Floats

    @property
    def statistics(self) -> Floats:
        """For each point, the values of `rows.statistics`, with nan for a missing value."""
        metrics = self.metrics.take(self.numbers, axis=0).reshape(len(self.counts), -1)
        return np.hstack([metrics, self.rates])


def block_rows(
    block: HistogramBlock, digests: Sequence[bytes], scenarios: Sequence[Simulated]
) -> Rows:
    """Compute a row for each point in a block. `digests` holds each point's `Part.blocks`."""
    outages_ms = [scenario.outage_ms for scenario in scenarios]
    summary = BatchSummary(block, outages_ms, [scenario.stop for scenario in scenarios])
    metrics, numbers = summary.statistics()
    durations_ms = np.array([scenario.stop.lasting_ms for scenario in scenarios], dtype=np.float64)
    mean_ms, low_ms, high_ms = metrics[:, _MEAN][numbers[:, _OUTAGE]].T
    available = availabilities(mean_ms, low_ms, high_ms, durations_ms)
    rates = np.column_stack([summary.rates.reshape(block.size, -1), *available])
    trials = summary.trials.tolist()
    names = (run_digest(count, [joined]) for count, joined in zip(trials, digests, strict=True))
    censored = summary.censored.tolist()
    violations = summary.totals("violations")
    counts = list(zip(trials, censored, violations, names, strict=True))
    return Rows(counts, metrics, numbers, rates)


def point_summary(
    histograms: Histograms, scenario: Simulated
) -> tuple[dict[str, Any], dict[str, Any]]:
    """Return the metrics and the rates of a point, as in `Result.summary`."""
    stop = scenario.stop
    metrics, rates = histograms.summary_under(stop, scenario.outage_ms)
    if stop.lasting_ms is not None:
        rates["availability"] = availability(metrics["unavailable_ms"], stop.lasting_ms)
    return metrics, rates
