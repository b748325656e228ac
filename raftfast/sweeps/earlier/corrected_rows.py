"""Corrects the stored statistics of a sweep in memory, without changing the file.

Releases before 0.7.0 took some values of censored trials as exact, and 0.7.0 did so for rates.
Their rows are computed again from the histograms. No release stores a restricted mean that equals
the mean.
"""

from collections.abc import Callable, Mapping, Sequence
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
_RATE_INDICATORS = ("trials", *_RATE_ENDS)
_OPEN_RATE_COLUMNS = {*_RATE_ENDS, *(f"rate.{name}" for name in OPEN_RATES)}
_BLOCK = 200


def _rows_to_correct(indicators: Mapping[str, Sequence[Any]]) -> dict[int, int]:
    """Return the place and the point of each row with a censored trial from an earlier release."""
    if not indicators or not any(indicators["censored"]):
        return {}
    numbers = {name: np.array(cells, dtype=np.float64) for name, cells in indicators.items()}
    # Such a row has a maximum or, if no trial ended, lacks the lower end of an interval.
    has_maximum = ~np.isnan(numbers["election_ms.max"])
    is_earlier = has_maximum | np.isnan(numbers["election_ms.p99.9.low"])
    if numbers.keys() >= set(_RATE_INDICATORS):
        ends = np.array([numbers[name] for name in _RATE_ENDS])
        lower, upper = bounds_behind(ends[::2], ends[1::2], numbers["trials"])
        is_earlier |= (lower == upper).all(axis=0)  # The rates ignore the censored trials.
    places = np.flatnonzero((numbers["censored"] > 0) & is_earlier).tolist()
    return {place: indicators["point"][place] for place in places}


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
        indicators = self._indicators(names)
        means = [_MEAN_OF[name] for name in names if name in _MEAN_OF]
        wanted = list(dict.fromkeys([*names, *means, *indicators]))
        read = dict(zip(wanted, self._store.columns(wanted), strict=True))
        outdated = _rows_to_correct({name: read[name] for name in indicators})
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
        names = list(self._places)
        numbers = stored.statistics.copy()
        cells = [list(row) for row in stored.cells]
        for restricted_name, mean_name in _MEAN_OF.items():
            restricted = self._places[restricted_name]
            mean = self._places[mean_name]
            (places,) = np.isnan(numbers[:, restricted]).nonzero()
            numbers[places, restricted] = numbers[places, mean]
            for place in places.tolist():
                cells[place][restricted] = cells[place][mean]

        def column(name: str) -> list[Any]:
            if name in self._places:
                return [row[self._places[name]] for row in cells]
            place = self._header.index(name)
            return [head[place] for head in stored.heads]

        outdated = _rows_to_correct({name: column(name) for name in self._indicators(names)})
        for place, row in self._computed(outdated).items():
            numbers[place] = row
            cells[place] = list(map(_cell, names, row))
        return RowBlock(stored.heads, cells, numbers)

    def _indicators(self, names: Sequence[str]) -> Sequence[str]:
        """Return the columns that show in which rows these columns need a correction."""
        if not self._store.meta.is_outdated():
            return ()
        has_rates = not _OPEN_RATE_COLUMNS.isdisjoint(names)
        return _INDICATORS + _RATE_INDICATORS if has_rates else _INDICATORS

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
