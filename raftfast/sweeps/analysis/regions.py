"""Finds the ranges of sampled keys that are best within a group of points.

The single best point of a sample says little, because it may owe its result to the other keys.
"""

import math
from collections.abc import Mapping
from typing import Any, NamedTuple

import numpy as np

from raftfast._util.type_aliases import Bools, Floats, Ints
from .bins import Bins, Span

RELIABLE = 0.9
"""The minimum fraction of qualifying points in a range that is shown."""
_NEARLY_ALL = 0.95
_GAIN_MIN = 0.05
_POINTS_MIN = 10
_PARTS = 9


class Region(NamedTuple):
    """Some of a group's points.

    Attributes:
        values: A `Span` or a value for each key that restricts the region.
        points: The number of points in the region.
        outcome: The fraction of those points that qualify, or their median in the ranked column.
    """

    values: Mapping[str, Any]
    points: int
    outcome: float

    @property
    def is_reliable(self) -> bool:
        """Whether nearly all points qualify, if `outcome` is the fraction that qualifies."""
        return self.outcome >= RELIABLE


def safest(
    keys: Mapping[str, Bins], first: Floats, places: Ints, qualifies: Bools
) -> Region | None:
    """Return a wide range of the first key in which the largest fraction of `places` qualifies.

    `first` holds that key's values. Further keys are restricted only until nearly all qualify.
    """
    name, *others = keys
    best = _widest_range(name, first[places], qualifies[places])
    fixed: dict[str, Any] = {}
    for key in others:
        if best is None or best.outcome >= _NEARLY_ALL:
            break
        parts = _rows_by_bin(keys[key], places)
        if len(parts) < 2:
            continue
        i = max(parts, key=lambda i: qualifies[parts[i]].mean())
        candidate = _widest_range(name, first[parts[i]], qualifies[parts[i]])
        if candidate and candidate.outcome >= best.outcome + _GAIN_MIN:
            best = candidate
            places = parts[i]
            fixed[key] = keys[key].values[i]
    if best is None:
        return None
    return best._replace(values={**best.values, **fixed})


def _widest_range(name: str, key: Floats, qualifies: Bools) -> Region | None:
    in_order = key.argsort()[: np.isfinite(key).sum()]
    marks = qualifies[in_order]
    if marks.size < _POINTS_MIN or not marks.any():
        return None
    # Take the level from wide parts, so that a chance run of a few good points is not chosen.
    parts = np.array_split(marks, min(_PARTS, marks.size // _POINTS_MIN))
    level = _NEARLY_ALL * max(part.mean() for part in parts)
    # The stretch with the largest sum cannot gain by dropping an end, so its ends are good, too.
    sums = np.append(0, (marks - level).cumsum())
    end = int((sums - np.minimum.accumulate(sums)).argmax())
    start = int(sums[: end + 1].argmin())
    if end - start < min(part.size for part in parts):
        best = max(range(len(parts)), key=lambda i: parts[i].mean())
        start = sum(part.size for part in parts[:best])
        end = start + parts[best].size
    span = Span(*key[in_order[[start, end - 1]]].tolist())
    # The ends are random points, so more than two digits would be false precision.
    rough = Span(float(f"{span.low:.2g}"), float(f"{span.high:.2g}"))
    if rough.high - rough.low > (span.high - span.low) / 2:
        span = rough
    return Region({name: span}, end - start, float(marks[start:end].mean()))


def best_bins(
    keys: Mapping[str, Bins], places: Ints, values: Floats, largest: bool
) -> Region | None:
    """Choose the bin with the best median for each key in turn, while all bins have enough points.

    If only some bins of the first key have enough points, the region has no values.
    """
    sign = -1 if largest else 1
    costs = np.nan_to_num(sign * values, nan=np.inf)
    chosen: dict[str, Any] = {}
    for key, bins in keys.items():
        parts = _rows_by_bin(bins, places)
        if len(parts) < 2:
            break
        if any(i not in parts for i, value in enumerate(bins.values) if value is not None):
            if not chosen:
                return Region({}, 0, math.nan)
            break
        # The mean breaks ties between rates whose median is 0.
        *_, best = min((np.median(costs[part]), costs[part].mean(), i) for i, part in parts.items())
        places = parts[best]
        chosen[key] = bins.values[best]
    if not chosen:
        return None
    median = float(np.median(costs[places]))
    if np.isinf(median):
        return None
    return Region(chosen, places.size, sign * median)


def _rows_by_bin(bins: Bins, places: Ints) -> dict[int, Ints]:
    index = bins.index[places]
    filled = np.flatnonzero(np.bincount(index) >= _POINTS_MIN).tolist()
    return {i: places[index == i] for i in filled}
