"""Corrects the stored statistics of a sweep in memory, without changing the file.

Releases before 0.7.0 took some values of censored trials as exact, and 0.7.0 did so for rates.
Their rows are computed again from the histograms. No release stores a restricted mean that equals
the mean.
"""

from collections.abc import Callable, Sequence
from typing import Any

import numpy as np

from raftfast._util.type_aliases import Floats
from raftfast.statistics.censoring import OPEN_RATES
from raftfast.statistics.histograms.histograms import to_block
from raftfast.statistics.histograms.rows import METRICS, SAMPLE_SIZES, statistics
from raftfast.statistics.rates import bounds_behind
from raftfast.sweeps.point_rows import block_rows
from raftfast.sweeps.specs.spec import Spec
from raftfast.sweeps.storage.store import RowBlock, Store

_MEAN_OF = {f"{name}.restricted_mean": f"{name}.mean" for name in METRICS}
_INDICATORS = ("point", "censored", "election_ms.max", "election_ms.p99.9.low")
_RATE_ENDS = [f"rate.{name}.{end}" for name in OPEN_RATES for end in ("low", "high")]
_RATE_INDICATORS = ("point", "censored", "trials", *_RATE_ENDS)
_OPEN_RATE_COLUMNS = {*_RATE_ENDS, *(f"rate.{name}" for name in OPEN_RATES)}
_BLOCK = 200


def _outdated_rows(*indicators: Sequence[Any]) -> dict[int, int]:
    """Return the place and the point of each row with a censored trial from an earlier release.

    Such a row has a maximum or, if no trial ended, lacks the lower end of an interval.
    """
    return {
        place: point
        for place, (point, censored, max_ms, low_ms) in enumerate(zip(*indicators, strict=True))
        if censored and (max_ms is not None or low_ms is None)
    }


def _closed_rate_rows(points: Sequence[int], *indicators: Sequence[Any]) -> dict[int, int]:
    """Return the place and the point of each row whose rates ignore its censored trials.

    Such a row may be from an earlier release.
    """
    censored, trials, *ends = np.array(indicators, dtype=np.float64)
    lower, upper = bounds_behind(np.array(ends[::2]), np.array(ends[1::2]), trials)
    is_closed = (censored > 0) & (lower == upper).all(axis=0)
    return {place: points[place] for place in np.flatnonzero(is_closed).tolist()}


class CorrectedRows:
    """Reads columns and rows as `Store` does, with the values that this release would store."""

    def __init__(self, store: Store, spec: Callable[[], Spec]) -> None:
        self._store = store
        self._spec = spec
        self._header = store.header()
        self._places = {name: place for place, name in enumerate(statistics())}
        self._rows: dict[int, Floats] = {}
        self._revision: object = None

    def columns(self, names: Sequence[str]) -> list[Sequence[Any]]:
        if self._places.keys().isdisjoint(names):  # Only statistics can need a correction.
            return self._store.columns(names)
        has_rates = not _OPEN_RATE_COLUMNS.isdisjoint(names)
        indicators = (*_INDICATORS, *_RATE_INDICATORS) if has_rates else _INDICATORS
        if not self._store.meta.is_outdated():
            indicators = ()
        means = [_MEAN_OF[name] for name in names if name in _MEAN_OF]
        wanted = list(dict.fromkeys([*names, *means, *indicators]))
        read = dict(zip(wanted, self._store.columns(wanted), strict=True))
        outdated = {}
        if indicators and any(read["censored"]):
            outdated = _outdated_rows(*(read[name] for name in _INDICATORS))
            if has_rates:
                outdated |= _closed_rate_rows(*(read[name] for name in _RATE_INDICATORS))
        for name in self._places.keys() & names:
            cells = list(read[name])
            if name in _MEAN_OF:
                pairs = zip(cells, read[_MEAN_OF[name]], strict=True)
                cells = [mean if restricted is None else restricted for restricted, mean in pairs]
            for place, row in self._computed(outdated).items():
                cells[place] = _cell(name, row[self._places[name]])
            read[name] = cells
        return [read[name] for name in names]

    def block(self, stored: RowBlock) -> RowBlock:
        names = self._header[-stored.statistics.shape[1] :]
        numbers = stored.statistics.copy()
        cells = [list(row) for row in stored.cells]
        for restricted_name, mean_name in _MEAN_OF.items():
            restricted = names.index(restricted_name)
            mean = names.index(mean_name)
            (places,) = np.isnan(numbers[:, restricted]).nonzero()
            numbers[places, restricted] = numbers[places, mean]
            for place in places.tolist():
                cells[place][restricted] = cells[place][mean]

        def column(name: str) -> list[Any]:
            if name in names:
                place = names.index(name)
                return [row[place] for row in cells]
            place = self._header.index(name)
            return [head[place] for head in stored.heads]

        outdated = {}
        if any(column("censored")):
            outdated = _outdated_rows(*map(column, _INDICATORS))
            outdated |= _closed_rate_rows(*map(column, _RATE_INDICATORS))
        for place, row in self._computed(outdated).items():
            numbers[place] = row
            cells[place] = list(map(_cell, names, row))
        return RowBlock(stored.heads, cells, numbers)

    def _computed(self, outdated: dict[int, int]) -> dict[int, Floats]:
        """Return the statistics for each place, and keep them until the file changes."""
        if not outdated:
            return {}
        revision = self._store.file.revision()
        if revision != self._revision:
            self._revision = revision
            self._rows = {}
        missing = [point for point in outdated.values() if point not in self._rows]
        for start in range(0, len(missing), _BLOCK):
            wholes = list(self._store.wholes(missing[start : start + _BLOCK]))
            points = [whole.point for whole in wholes]
            block = to_block([whole.histograms() for whole in wholes])
            digests = [whole.blocks for whole in wholes]
            spec = self._spec()
            rows = block_rows(block, digests, [spec.simulated(point) for point in points])
            self._rows.update(zip(points, rows.statistics, strict=True))
        return {place: self._rows[point] for place, point in outdated.items()}


def _cell(name: str, number: float) -> float | None:
    if np.isnan(number):
        return None
    return int(number) if name in SAMPLE_SIZES else float(number)
