"""Computes the exact summary and the digest of a run, in linear time and on all cores.

The first pass counts the trials into histograms. These give exact counts, means and standard
deviations, but they round large values. The second pass collects the exact values in the few bins
that contain a quantile or an end of its confidence interval. A column is collected and sorted in
full only if its censored values lie among its observed values.
"""

from __future__ import annotations

import math
from collections.abc import Iterable
from functools import cached_property, partial
from itertools import pairwise
from typing import Any

import numpy as np

from ..._util.array_types import Floats, Ints
from ..._util.cores import map_on_cores
from ...core.constants import EXACT_END
from .. import summary
from ..columns import CHUNK_MAX, FINAL, FINAL_IF_LASTING, TIMES, Columns, event_size, smallest
from ..intervals import INTERVALS, PERCENTILES, quantile_ranks
from ..summary import Ordered
from .bins import BinnedSeries, bin_edges, merged_bins
from .counted import CountedTrials
from .histograms import Histograms

_TASK_TRIALS = 25 * CHUNK_MAX
"""The number of trials in each worker task. A task takes a few hundredths of a second."""

_TAIL = 0.999
"""The values beyond this quantile are always collected, or each far quantile would need a pass."""

_SIEVE_BITS = 16
"""The index width, in bits, of the lookup table that quickly rejects most unwanted values."""


class ExactSummary:
    """The statistics of the trials in `columns`, computed by `jobs` workers when first needed.

    If the same trials were `counted` as they arrived, the first pass is already done.
    """

    def __init__(
        self, columns: Columns, jobs: int | None = None, counted: CountedTrials | None = None
    ) -> None:
        self._columns = columns
        self._jobs = jobs
        self._collected: dict[object, tuple[Ints, Ints, Ints]] = {}
        if counted is not None:
            self._first_pass = counted.histograms, counted.digest

    @property
    def histograms(self) -> Histograms:
        return self._first_pass[0]

    @property
    def digest(self) -> str:
        """The digest of the trials: see `columns.digest_of`."""
        return self._first_pass[1]

    def summary(
        self, *, limit_ms: float, outage_ms: float | None = None
    ) -> tuple[dict[str, Any], dict[str, Any]]:
        """Return the "metrics" (see `summary.summarise`) and the "rates" of `run --format json`.

        A value in a column of FINAL, or of FINAL_IF_LASTING, does not count as censored. Rates
        include censored trials. `outage_ms` is as for `Histograms.summary`.
        """
        final = FINAL if outage_ms is None else FINAL_IF_LASTING
        histograms = self.histograms.as_ended((*final, *summary.FLAGS))
        metrics = {}
        for name in (*summary.METRICS, *summary.FLAGS):
            is_flag = name in summary.FLAGS
            ended, cut = histograms.both(name)
            is_final = is_flag or name in final
            if cut.size + cut.missing:
                limit = limit_ms if name in TIMES else None
                metrics[name] = self._censored_entry(name, ended, cut, limit, is_final=is_final)
                continue
            seen = self.ordered(name, ended, _wanted_ranks(ended.size), None if is_final else 0)
            event = event_size(name, None if is_flag else outage_ms)
            metrics[name] = summary.summarise_complete(seen, event, ended.moments())
            if self.histograms.censored and not is_flag:
                metrics[name]["restricted_mean"] = metrics[name]["mean"]
        return metrics, self.histograms.rates()

    def election_histogram(self, bars: int) -> tuple[Floats, Ints]:
        """Return the `summary.histogram` of election_ms over the trials that ended."""
        ended, _ = self.histograms.both("election_ms")
        sample = self.ordered("election_ms", ended, _wanted_ranks(ended.size), 0)
        edges = summary.histogram_edges(sample, bars)
        # Collect the exact values in the bins around each edge. The margin of 1 ns allows for
        # rounding of the edge.
        lows, _ = bin_edges(ended.bins)
        places = lows.searchsorted(np.add.outer(edges[1:-1] * ended.unit, [-1, 1]).ravel()) - 1
        ranks = ended.counts.cumsum()[places[places >= 0]].tolist()
        return edges, summary.histogram_counts(self.ordered("election_ms", ended, ranks, 0), edges)

    def _censored_entry(
        self,
        name: str,
        ended: BinnedSeries,
        cut: BinnedSeries,
        limit: float | None,
        *,
        is_final: bool,
    ) -> dict[str, Any]:
        """Return the summary entry of a metric whose value is unknown in some censored trials."""
        if not ended.size and ended.missing:
            # If trials ended and none of them has a value, the censored trials give no information
            # about the metric.
            return summary.summarise_censored(ended.ordered(), ended.ordered(), limit)
        bounds = cut.with_missing(self.ordered(name, cut, None, 1), limit)
        largest = ended.ordered().at(ended.size) if ended.size else 0.0
        is_below_bounds = not bounds.size or largest <= bounds.at(1)
        are_apart = is_below_bounds and (limit is None or largest <= limit)
        ranks = [*_wanted_ranks(ended.size), *_wanted_ranks(ended.size + bounds.size)]
        seen = self.ordered(name, ended, ranks if are_apart else None, None if is_final else 0)
        entry = summary.summarise_censored(seen, bounds, limit)
        if are_apart and ended.size:
            # The area under the survival curve is then a plain mean, which needs no exact values.
            horizon = max([largest, *bounds.values[-1:].tolist()]) if limit is None else limit
            total = ended.total() / ended.unit + bounds.size * horizon
            entry["restricted_mean"] = total / (ended.size + bounds.size)
        return entry

    def ordered(
        self, name: str, series: BinnedSeries, ranks: Iterable[int] | None, censored: int | None
    ) -> Ordered:
        """Return a series as a sorted sample that is exact at the given ranks, or at all ranks.

        `censored` is 0 for the trials that ended, 1 for the censored trials, or None for both.
        """
        is_wanted = np.full(series.bins.size, ranks is None)
        if ranks is not None and series.size:
            places = series.counts.cumsum().searchsorted([1, *ranks, series.size])
            is_wanted[np.minimum(places, series.bins.size - 1)] = True
            is_wanted[series.counts.cumsum().searchsorted(_TAIL * series.size) :] = True
        is_wanted &= series.bins > EXACT_END
        values, counts = bin_edges(series.bins[~is_wanted])[0], series.counts[~is_wanted]
        if is_wanted.any():
            exact = self._values_in(name, series.bins[is_wanted], censored)
            values, counts = _joined(exact, (values, counts))
        return Ordered(values / series.unit, counts.cumsum()) if series.size else series.ordered()

    @cached_property
    def _first_pass(self) -> tuple[Histograms, str]:
        counted, trials = CountedTrials(), self._columns.trials

        def count(first: int) -> None:
            counted.add(first, self._columns.cut(first, min(first + CHUNK_MAX, trials)))

        map_on_cores(count, range(0, trials, CHUNK_MAX), self._jobs)
        return counted.histograms, counted.digest

    def _values_in(self, name: str, bins: Ints, censored: int | None) -> tuple[Ints, Ints]:
        """Return a column's distinct values in some bins, and how often each occurs."""
        censored = censored if self.histograms.censored else None
        key = self._columns.first_equal(name), censored
        known, values, counts = self._collected.get(key, (bins[:0],) * 3)
        if (new := bins[~np.isin(bins, known, kind="table")]).size:
            values, counts = _joined(self._collect(name, new, censored), (values, counts))
            self._collected[key] = np.concatenate([known, new]), values, counts
        return _within(bins, values, counts)

    def _collect(self, name: str, bins: Ints, censored: int | None) -> tuple[Ints, Ints]:
        edges = np.column_stack(bin_edges(bins))
        shift = max(0, int(edges.max()).bit_length() - _SIEVE_BITS)
        sieve = np.zeros((int(edges.max()) >> shift) + 2, dtype=np.bool_)
        for low, end in (edges >> shift).tolist():
            sieve[low : end + 1] = True
        dtype = smallest(0, max(x.large.maximum for x in self.histograms.both(name) if x.large))
        trials = self._columns.trials

        def collect(first: int) -> tuple[Ints, Ints]:
            kept = []
            for start in range(first, min(first + _TASK_TRIALS, trials), CHUNK_MAX):
                end = min(start + CHUNK_MAX, trials)
                values = self._columns.integers(name, start, end, dtype)
                is_near = sieve.take(values >> shift, mode="clip")
                if censored is not None:
                    is_near &= self._columns.integers("censored", start, end, "i1") == censored
                kept.append(values.compress(is_near))
            return _within(bins, *np.unique(np.concatenate(kept), return_counts=True))

        parts = map_on_cores(collect, range(0, trials, _TASK_TRIALS), self._jobs)
        # Each worker then merges the values that lie between two adjacent borders.
        some = max((values for values, _ in parts), key=len)
        borders = [0, *some[:: math.ceil(some.size / len(parts))][1:], edges.max()]
        joined = map_on_cores(partial(_tally, parts), [*pairwise(borders)], self._jobs)
        values, counts = map(np.concatenate, zip(*joined, strict=True))
        return values, counts


def _within(bins: Ints, values: Ints, counts: Ints) -> tuple[Ints, Ints]:
    """Return those of some ascending values, with their counts, that are in one of the bins."""
    places = values.searchsorted(np.column_stack(bin_edges(bins)).ravel())
    lengths = np.diff(places, prepend=0, append=values.size)
    is_inside = (np.arange(lengths.size) % 2 == 1).repeat(lengths)
    return values[is_inside].astype(np.int64, copy=False), counts[is_inside]


def _wanted_ranks(size: int) -> list[int]:
    """Return the ranks that the quantiles of a sample and their intervals can depend on."""
    ranks = [round(size * share) + step for share in PERCENTILES.values() for step in range(-2, 3)]
    for name in INTERVALS if size else ():
        ranks += filter(None, quantile_ranks(size, PERCENTILES[name]))
    return ranks


def _joined(many: tuple[Ints, Ints], few: tuple[Ints, Ints]) -> tuple[Ints, Ints]:
    """Merge two pairs of ascending values and their counts, which have no value in common."""
    places = many[0].searchsorted(few[0])
    return np.insert(many[0], places, few[0]), np.insert(many[1], places, few[1])


def _tally(parts: list[tuple[Ints, Ints]], ends: tuple[int, int]) -> tuple[Ints, Ints]:
    """Merge pairs of ascending values and their counts, from ends[0] to just below ends[1]."""
    cuts = [slice(*values.searchsorted(ends)) for values, _ in parts]
    parts = [(x[cut], counts[cut]) for (x, counts), cut in zip(parts, cuts, strict=True)]
    return merged_bins(*map(np.concatenate, zip(*parts, strict=True)))
