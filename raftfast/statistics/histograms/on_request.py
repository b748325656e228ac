"""Computes the metrics that no summary holds: any percentile, deadlines, and wins by server."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, NamedTuple

import numpy as np

from .. import uncensored
from ..columns import FINAL, FINAL_IF_LASTING, TIMES
from ..intervals import quantile_ranks
from ..metric import Metric
from ..summary import Ordered, censored_quantile, summarise, wilson
from .bins import BinnedSeries, bin_edges
from .histograms import Histograms

if TYPE_CHECKING:
    from ..quantiles import Sample

Refine = Callable[[str, BinnedSeries, Iterable[int] | None, int | None], Ordered]
"""A function that returns a series with exact values at some ranks: see `ExactSummary.ordered`."""

_FEW_HITS = (0.0, 0.0512, 0.355, 0.817)
"""The one-sided 95 % lower limit of a Poisson mean after this many events. Wilson's lower limit is
too high for them (Brown, Cai and DasGupta, Statist. Sci. 16 (2001) 101-133, section 4.1.1)."""


class Estimate(NamedTuple):
    """A metric's value and its 95 % interval. An unknown number is None."""

    value: float | None
    low: float | None = None
    high: float | None = None

    @property
    def ends(self) -> tuple[float | None, float | None]:
        """The lower and the upper end of the interval."""
        return self.low, self.high


def of_sample(metric: Metric, sample: Sample) -> Estimate:
    """Return a quantile or the mean of a sample. For the mean, a censored value is the limit."""
    if metric.quantile:
        return Estimate(sample.quantile(metric.quantile), *sample.interval(metric.quantile))
    if not sample.seen:
        return Estimate(None)
    entry = summarise(np.minimum(sample.by_trial, sample.limit))
    return Estimate(entry["mean"], *entry["ci95"]["mean"] or ())


def share(hits: int, trials: int, unknown: int = 0) -> Estimate:
    """Return the share of hits. If `unknown` further trials may be hits, only its range is
    known."""
    low, high = float(wilson(hits, trials)[1]), float(wilson(hits + unknown, trials)[2])
    if hits < len(_FEW_HITS):
        low = min(low, _FEW_HITS[hits] / trials)
    return Estimate(None if unknown else hits / trials, low, high)


def _share_of_wins(server: int, histograms: Histograms) -> Estimate:
    """Return the share of the trials that a server won. The initial leader has won nothing."""

    def trials_with(column: str, value: int) -> int:
        return int(sum(x.counts[x.bins == value + 1].sum() for x in histograms.both(column)))

    trials = histograms.trials
    if trials_with("election_ms", 0) < trials:
        return share(trials_with("leader", server), trials)
    with_winner = sum(series.size for series in histograms.both("last_winner"))
    if with_winner + trials_with("leader_changes", 0) < trials:
        return Estimate(None)  # Releases before 0.6.0 did not record the winners.
    return share(trials_with("last_winner", server), trials)


def estimate(
    metric: Metric,
    histograms: Histograms,
    limit_ms: float,
    *,
    is_lasting: bool,
    refine: Refine | None = None,
) -> Estimate:
    """Return a metric that `is_computable`. Without `refine`, large values are within 0.05 %."""
    if metric.winner is not None:
        return _share_of_wins(metric.winner, histograms)
    name = metric.column
    is_final = name in (FINAL_IF_LASTING if is_lasting else FINAL)
    if is_final and histograms.censored:
        histograms = histograms.as_ended([name])
    ended, cut = histograms.both(name)
    if not ended.size and ended.missing:  # The measurement does not apply, or is not in the file.
        return Estimate(None)

    def ordered(series: BinnedSeries, ranks: Iterable[int] | None) -> Ordered:
        if refine is None:
            return series.ordered()
        return refine(name, series, ranks, 1 if series is cut else None if is_final else 0)

    if metric.over_ms is not None:
        above = []
        for series in (ended, cut):
            near = (
                bin_edges(series.bins)[0].searchsorted(metric.over_ms * series.unit + _AROUND) - 1
            )
            sample = ordered(series, series.counts.cumsum()[near[near >= 0]].tolist())
            # The value of a censored trial is a lower bound, so a value at the deadline is beyond
            # it.
            mark = metric.over_ms if series is cut else math.nextafter(metric.over_ms, math.inf)
            above.append(sample.size - int(sample.below(np.array([mark]))[0]))
        hits = sum(above) + (cut.missing if limit_ms >= metric.over_ms else 0)
        return share(hits, histograms.trials, cut.size + cut.missing - (hits - above[0]))
    largest = ended.ordered().at(ended.size) if ended.size else None
    if metric.quantile is None or largest is None:
        return Estimate(None if cut.size + cut.missing else largest)
    bounds = cut.with_missing(ordered(cut, None), limit_ms if name in TIMES else None)
    size = ended.size + bounds.size
    ends = quantile_ranks(size, metric.quantile)
    if bounds.size and bounds.at(1) < largest:  # Order statistics give no interval then.
        return Estimate(censored_quantile(ordered(ended, None), bounds, metric.quantile))
    middle = round(size * metric.quantile)
    seen = ordered(ended, [*range(middle - 2, middle + 3), *filter(None, ends)])
    if bounds.size:
        value = censored_quantile(seen, bounds, metric.quantile)
    else:
        value = float(uncensored.quantiles(size, [metric.quantile], seen.pick)[0])
    return Estimate(value, *(seen.at(k) if k and k <= seen.size else None for k in ends))


_AROUND = np.array([-1, 1])
"""The margin in ns that allows for the rounding of a deadline."""
