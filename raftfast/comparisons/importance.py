"""Which keys of a sweep matter: how much each changes a column of the results."""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace

import numpy as np

from .._util.array_types import Floats
from ..statistics.columns import TIMES
from ..statistics.intervals import PERCENTILES, Z
from ..sweeps.results import SweepResult
from .effect_grid import ONE_VALUE, Effect, EffectGrid, Interaction, Ratio, unknown_effect
from .selection import GridColumn

_LITTLE = 0.1
"""A negligible effect is below this share of good points' values and of the largest effect."""

_EXPONENT_MAX = 700.0  # of a double


@dataclass(frozen=True, slots=True)
class Importance:
    """The effect of each swept key on the column `by`, the largest first, and the interactions that
    are no chance, the strongest first.

    limited: how many points have no value, as too many of their trials reached the limit. There, a
    quantile counts as the limit, and a mean as the restricted mean: effects may be larger. single:
    how many points were left out as they are not in the grid. relative_interactions: for a time,
    the interactions of its ratios; `least`, `most` and `ci95` are ratios there.
    """

    by: str
    effects: Sequence[Effect]
    interactions: Sequence[Interaction]
    limited: int
    single: int
    relative_interactions: Sequence[Interaction] = ()


def importance(
    result: SweepResult, by: str, *, largest: bool = False, where: Sequence[str] = ()
) -> Importance:
    """Find out how much each swept key matters for a column.

    A difference is the mean over all points that differ in this key alone. Keys that vary at once,
    as in [sample], are told apart by a model in which each adds its part. Intervals are known if
    the column has intervals; as points may share their random numbers, they are rather too wide.
    Times are also compared by their ratios, so that hopeless points do not dominate the effects.

    The arguments are those of `selection.ranked`. Raises InputError as that does, and for a
    column without numbers.
    """
    column = GridColumn.read(result, by, largest=largest, where=where)
    axes = result.spec.parts.axes
    total = math.prod(map(len, axes)) if axes else 0
    limited = int(np.sum((column.point >= 0) & np.isnan(column.value)))
    value, low, high = _up_to_limit(result, by, column)
    single = int(np.sum(column.point[total:] >= 0))
    if not np.isfinite(value[:total]).any():
        return Importance(by, [], [], limited, single)
    # An array has no place for dozens of axes with one value.
    varying = [axis for axis in axes if len(axis) > 1]
    value, low, high = (x[:total].reshape([*map(len, varying)]) for x in (value, low, high))
    sign = -1.0 if largest else 1.0
    unknown = 0.0 if result.interval_of(by) else np.nan
    grid = EffectGrid(varying, sign * value, (high - low) / (2 * Z) + unknown)
    effects, interactions = [*grid.effects()], grid.interactions
    ratio_interactions: list[Interaction] = []
    if _is_time(by) and not (value <= 0).any():
        with np.errstate(invalid="ignore", divide="ignore"):
            # The interval of a mean of few trials can begin below 0.
            spans = np.where(low > 0, np.log(high / low), (high - low) / value)
        logs = EffectGrid(varying, sign * np.log(value), spans / (2 * Z) + unknown)
        ratios = {(*effect.keys,): effect for effect in _judged(logs, math.log1p(_LITTLE))}
        effects = [_with_ratio(effect, ratios.get((*effect.keys,)), logs) for effect in effects]
        ratio_interactions = [*map(_as_ratios, logs.interactions)]
    else:
        # What matters of an availability is how far it is from 1.
        scale = np.abs(1 - value if by == "rate.availability" else value)[grid.is_good].mean()
        effects = _judged(grid, _LITTLE * float(scale), _LITTLE)
    effects.sort(
        key=lambda x: (x.relative.ratio if x.relative else 0, x.difference or 0), reverse=True
    )
    effects += [unknown_effect(axis.keys, ONE_VALUE) for axis in axes if len(axis) == 1]
    return Importance(by, effects, interactions, limited, single, ratio_interactions)


def _is_time(column: str) -> bool:
    name, _, statistic = column.partition(".")
    return name in TIMES and statistic != "count"


def _judged(grid: EffectGrid, limit: float, share: float | None = None) -> list[Effect]:
    """Return the effects of a grid, with those marked that are negligible.

    Such an effect takes part in no interaction, and is within `limit` among the good points. Its
    interval ends within this `share` of the largest effect, or without a share within `limit`.
    """
    effects = [*grid.effects()]
    largest = max((effect.difference or 0.0 for effect in effects), default=0.0)
    end_max = limit if share is None else share * largest
    involved = {key for x in grid.interactions for key in (*x.best, *x.at_most)}

    def is_negligible(effect: Effect) -> bool:
        is_small = effect.ci95[1] is not None and effect.ci95[1] <= end_max
        return is_small and involved.isdisjoint(effect.keys) and grid.among_good(effect) <= limit

    return [replace(effect, negligible=is_negligible(effect)) for effect in effects]


def _with_ratio(effect: Effect, of_logs: Effect | None, logs: EffectGrid) -> Effect:
    """Add to an effect the effect of the same keys on the logarithms."""
    if of_logs is None or of_logs.difference is None:
        return effect
    ratio, most = math.exp(of_logs.difference), _exp(logs.largest_effect(of_logs))
    ends = _exp(of_logs.ci95[0]), _exp(of_logs.ci95[1])
    relative = Ratio(of_logs.best, of_logs.worst, ratio, ends, most)
    return replace(effect, relative=relative, negligible=of_logs.negligible)


def _as_ratios(of_logs: Interaction) -> Interaction:
    ends = _exp(of_logs.ci95[0]), _exp(of_logs.ci95[1])
    return replace(of_logs, least=math.exp(of_logs.least), most=math.exp(of_logs.most), ci95=ends)


def _exp(number: float | None) -> float | None:
    return None if number is None or number > _EXPONENT_MAX else math.exp(number)


def _up_to_limit(result: SweepResult, by: str, column: GridColumn) -> tuple[Floats, Floats, Floats]:
    """The values of a column and the ends of their intervals. What is not known of a time, as
    trials reached their limit, is that of the times cut at the limit."""
    value, low, high = column.value, column.low, column.high
    name, _, statistic = by.partition(".")
    if name in TIMES and statistic == "mean" and np.isnan(value[column.point >= 0]).any():
        restricted = GridColumn.read(result, f"{name}.restricted_mean").value
        value = np.where(np.isnan(value), restricted, value)
    if name in TIMES and statistic in PERCENTILES:
        unknown = (column.point >= 0) & (np.isnan(high) | np.isnan(value))
        if unknown.any():
            unknown &= np.isin(column.point, result["point"][result["censored"] > 0])
        places = np.flatnonzero(unknown)
        points = column.point[places].tolist()
        high[places] = [result.spec.table("stop", point).horizon_ms for point in points]
        value = np.where(unknown & np.isnan(value), high, value)
        low = np.where(unknown & np.isnan(low), value, low)
    return value, low, high
