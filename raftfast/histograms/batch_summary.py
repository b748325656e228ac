"""Computes the statistics of many points at once.

For each point on its own it would take eight times as long, mostly for calls of numpy.
"""

from __future__ import annotations

import functools
from collections.abc import Sequence
from typing import TYPE_CHECKING

import numpy as np
from numpy.typing import NDArray

from ..core import constants
from ..limits import NS_PER_MS
from ..statistics import complete
from ..statistics.columns import COLUMNS, TIMES, event_size
from ..statistics.summary import RATES, Floats, Ints, wilson
from .bins import LargeValues, bin_centers, exact_moments
from .rows import METRICS, PERCENTILES

if TYPE_CHECKING:
    from .histograms import Histograms


_SPAN = 2 * len(COLUMNS) * constants.HISTOGRAM_BINS
_COLUMN = np.array([COLUMNS.index(name) for name in METRICS])
_METRIC = {2 * COLUMNS.index(name): m for m, name in enumerate(METRICS)}
_SERIES = tuple(_METRIC)
_UNITS = [NS_PER_MS if name in TIMES else 1 for name in METRICS]
_UNIT = np.array(_UNITS)
_RATED = np.array([COLUMNS.index(column) for column, _ in RATES.values()])
_MOST = np.array([most for _, most in RATES.values()])
_EXACT = 2.0**53
_NONE = LargeValues(0, 0, 0, 0)


class BatchSummary:
    """The histograms of points without censored trials."""

    def __init__(self, records: Sequence[Histograms], outages_ms: Sequence[float | None]) -> None:
        """outages_ms: for each point `outage_ms` of `summary.summary`."""
        self.records = records
        self._events = np.array([_event_sizes(outage_ms) for outage_ms in outages_ms])
        points = np.arange(len(records))
        sizes = [record.keys.size for record in records]
        self._keys = np.concatenate([record.keys for record in records])
        self._keys += (points * _SPAN).repeat(sizes)
        self._counts = np.concatenate([record.counts for record in records])
        self._cumulative = _running(self._counts)
        # The first key of each column, and the indices of its first bin of exact values (after the
        # bin of missing ones), its first shared bin, and its end.
        columns = np.arange(len(COLUMNS)) * (2 * constants.HISTOGRAM_BINS)
        self._edges = points[:, np.newaxis] * _SPAN + columns
        self._first, self._large, self._end = (
            self._keys.searchsorted(self._edges + place)
            for place in (1, constants.EXACT_END + 1, constants.HISTOGRAM_BINS)
        )
        # The least and the most of each metric's values that share bins; 0 if there are none.
        self._ranges = np.zeros((2, len(records), len(METRICS)))
        for i, record in enumerate(records):
            for series in record.large.keys() & _METRIC.keys():
                self._ranges[:, i, _METRIC[series]] = record.large[series][:2]

    def rates(self) -> Floats:
        """Return points x RATES x 3: value and ends of the interval; nan without trials."""
        hits = self._cumulative[self._end[:, _RATED]]
        hits -= self._cumulative[self._keys.searchsorted(self._edges[:, _RATED] + _MOST + 2)]
        trials = np.array([record.trials for record in self.records])[:, np.newaxis]
        return np.stack(wilson(hits, trials), axis=-1)

    def statistics(self) -> Floats:
        """Return points x METRICS x `complete.names(PERCENTILES)`; nan if there is no value."""
        sizes = (self._cumulative[self._end] - self._cumulative[self._first])[:, _COLUMN]
        out = np.tile(complete.nothing(PERCENTILES), (*sizes.shape, 1))
        present = sizes > 0
        if present.any():
            means, sds = (found[present] for found in self._moments(sizes))
            pick, events = self._picks(sizes, present), self._events[present]
            out[present] = complete.statistics(
                sizes[present], means, sds, pick, events, PERCENTILES
            )
        return out

    def _powers(self) -> tuple[Ints, Ints]:
        """The sums of each column's exact values, and of their squares, points x COLUMNS.

        Cumulative sums may overflow; their differences are correct all the same.
        """
        first, last = self._first.ravel(), self._large.ravel()
        sizes = last - first
        ends = sizes.cumsum()
        bins = np.arange(sizes.sum()) + (last - ends).repeat(sizes)
        values = self._keys[bins] - self._edges.ravel().repeat(sizes) - 1
        weighted = values * self._counts[bins]
        cuts = ends.reshape(self._first.shape), (ends - sizes).reshape(self._first.shape)
        sums, squares = (
            cumulative[cuts[0]] - cumulative[cuts[1]]
            for cumulative in map(_running, (weighted, weighted * values))
        )
        return sums, squares

    def _moments(self, counts: Ints) -> tuple[Floats, Floats]:
        """Return mean and standard deviation of every metric, points x METRICS as its `counts`."""
        totals, squares = (found[:, _COLUMN] for found in self._powers())
        with np.errstate(invalid="ignore", divide="ignore"):
            spread = counts * squares - totals * totals
            means, sds = totals / counts, np.sqrt(spread / (counts * (counts - 1)))
        # Large integers are not exact as floats, and times must be divided by their unit.
        odd = counts * np.maximum(squares, counts).astype(np.float64) >= _EXACT
        odd |= (_UNIT > 1) & (counts > 0)
        odd |= self._ranges[1] > 0
        exact = []
        numbers = np.stack([*odd.nonzero(), counts[odd], totals[odd], squares[odd]], axis=1)
        for i, m, count, total, square in numbers.tolist():
            large = self.records[i].large.get(_SERIES[m], _NONE)
            exact.append(
                exact_moments(count, total + large.total, square + large.squares, _UNITS[m])
            )
        means[odd], sds[odd] = np.array(exact, dtype=np.float64).reshape(-1, 2).T
        return means, sds

    def _picks(self, sizes: Ints, present: NDArray[np.bool_]) -> complete.Pick:
        """Return a function that picks values by rank, for the metrics that have values."""
        begin = self._cumulative[self._first[:, _COLUMN][present], np.newaxis]
        last = sizes[present, np.newaxis]
        units = np.broadcast_to(_UNIT, sizes.shape)[present, np.newaxis]
        least, most = self._ranges[:, present, np.newaxis]

        def pick(ranks: Ints) -> Floats:
            """Exact below EXACT_END and for minimum and maximum, else within 0.05 %."""
            keys = self._keys[self._cumulative[1:].searchsorted(begin + ranks)]
            places = keys % constants.HISTOGRAM_BINS
            values = bin_centers()[places]
            # The center of a bin may lie beyond the minimum or the maximum.
            large = np.clip(values, least, most)
            large = np.where(ranks == 1, least, np.where(ranks == last, most, large))
            found: Floats = np.where(places > constants.EXACT_END, large, values) / units
            return found

        return pick


@functools.lru_cache(maxsize=1024)
def _event_sizes(outage_ms: float | None) -> list[float]:
    """The `event_size` of each metric."""
    return [event_size(name, outage_ms) for name in METRICS]


def _running(amounts: Ints) -> Ints:
    """Return the sum of the amounts before each bin, and at the end that of all."""
    cumulative = np.zeros(amounts.size + 1, dtype=np.int64)
    np.cumsum(amounts, out=cumulative[1:])
    return cumulative
