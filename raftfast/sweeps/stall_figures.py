"""Adds failover and needless elections to the finished points of a sweep (`sweep --stalls`).

Stalls are simulated over years, whereas a built-in fault lasts for one trial. The cluster that
stalls therefore lacks that fault, and points that differ only in the fault share their figures.
"""

from __future__ import annotations

import warnings
from collections.abc import Sequence
from contextlib import closing
from functools import partial
from typing import Any, Literal

from .._util.aliases import Progress
from ..errors import Notice, RaftfastError
from ..runs.long_run.stalls import Stalls, faultless_with_stalls, of_scenario, stall_event
from ..runs.long_run.trials import LongTrials, check_crashes
from ..scenarios.scenario import Scenario
from .executors import Executor
from .specs.spec import Spec
from .storage.meta_table import FIGURES
from .storage.point_table import PointTable
from .storage.store import Store


def settings_of(spec: Spec, stalls: Stalls | Literal["own"], crashes: float) -> dict[str, Any]:
    """Return the stalls and crashes as they are stored. Raises InputError if they are invalid."""
    check_crashes(crashes)
    if stalls == "own":
        faultless_with_stalls(spec.scenario(0), "own")
        return {"per_day": None, "for_ms": None, "crashes": crashes}
    lengths = stall_event(stalls)["for_ms"]
    return {"per_day": lengths and stalls[0], "for_ms": lengths, "crashes": crashes}


def complete(store: Store, settings: dict[str, Any], workers: Executor, report: Progress) -> None:
    """Measure the finished points that have no figures yet, with the stored `settings`."""
    table = PointTable(store)
    known = store.meta.figures()
    faultless = store.meta.faultless_figures()
    due = {point for point in store.columns(["point"])[0] if point not in known}
    # Old figures must not stand beside corrected figures, even after an interruption or a merge.
    if due or faultless:
        due |= table.outdated_figures()
    report(0, len(due))
    if not due:
        return
    problems = {}
    done = 0

    def keep(points: Sequence[int], figures: list[float] | str) -> None:
        nonlocal done
        store.meta.keep_figures(dict.fromkeys(points, figures), are_faultless=True)
        if isinstance(figures, str):
            problems.update(dict.fromkeys(points, figures))
        done += len(points)
        report(done, len(due))

    waiting = {}
    for group in _groups(settings, table.spec, sorted(due | faultless.keys())):
        points = [point for point in group if point in due]
        measured = [point for point in group if point in faultless]
        if points and measured:
            keep(points, faultless[measured[0]])
        elif points:
            waiting[points[0]] = points
    with closing(workers.each_point(partial(_figures, settings), list(waiting))) as results:
        for first, figures in results:
            keep(waiting[first], figures)
    if problems:
        point = min(problems)
        what = f"{len(problems):,} of the points cannot be simulated with stalls"
        warnings.warn(f"{what}; point {point}: {problems[point]}", Notice, stacklevel=2)


def _groups(settings: dict[str, Any], spec: Spec, points: Sequence[int]) -> list[list[int]]:
    """Divide points into groups that have the same stalling cluster."""
    groups: dict[Scenario | int, list[int]] = {}
    for point in points:
        try:
            groups.setdefault(_stalling(settings, spec, point), []).append(point)
        except RaftfastError:  # `_figures` gives the reason.
            groups[point] = [point]
    return list(groups.values())


def _stalling(settings: dict[str, Any], spec: Spec, point: int) -> Scenario:
    """Return a month of a point's cluster, whose only events are the stalls."""
    scenario = spec.scenario(point).replace(seed=spec._seed_without_fault(point))
    if not settings["for_ms"]:
        return faultless_with_stalls(scenario, "own")
    return faultless_with_stalls(scenario, (settings["per_day"], settings["for_ms"]))


def _figures(settings: dict[str, Any], spec: Spec, point: int) -> list[float] | str:
    """Return the values of FIGURES and the ends of their intervals, or an error message."""
    try:
        scenario = _stalling(settings, spec, point)
        found = LongTrials(scenario, of_scenario(scenario), settings["crashes"]).expectation()
    except RaftfastError as error:
        return str(error)
    figures: list[float] = []
    for name in FIGURES:
        figures += [getattr(found, name), *found.interval(name)]
    return figures
