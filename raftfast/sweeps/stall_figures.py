"""Adds failover and needless elections to the finished points of a sweep (`sweep --stalls`)."""

from __future__ import annotations

import warnings
from contextlib import closing
from functools import partial
from typing import Any, Literal

from .._util.aliases import Progress
from ..errors import Notice, RaftfastError
from ..runs.long_run.stalls import Stalls, of_scenario, stall_event, with_stalls
from ..runs.long_run.trials import LongTrials, check_crashes
from .executors import Executor
from .specs.spec import Spec
from .storage.meta_table import FIGURES
from .storage.store import Store


def settings_of(spec: Spec, stalls: Stalls | Literal["own"], crashes: float) -> dict[str, Any]:
    """Return the stalls and crashes as they are stored. Raises InputError if they are invalid."""
    check_crashes(crashes)
    if stalls == "own":
        of_scenario(spec.scenario(0))
        return {"per_day": None, "for_ms": None, "crashes": crashes}
    lengths = stall_event(stalls)["for_ms"]
    return {"per_day": lengths and stalls[0], "for_ms": lengths, "crashes": crashes}


def complete(store: Store, settings: dict[str, Any], workers: Executor, report: Progress) -> None:
    """Measure the finished points that have no figures yet, with the stored `settings`."""
    known = store.meta.figures()
    points = [point for point in store.columns(["point"])[0] if point not in known]
    problems = []
    report(0, len(points))
    with closing(workers.each_point(partial(_figures, settings), points)) as results:
        for done, (point, figures) in enumerate(results, 1):
            if isinstance(figures, str):
                problems.append((point, figures))
            store.meta.keep_figures({point: figures})
            report(done, len(points))
    if problems:
        point, problem = min(problems)
        what = f"{len(problems):,} of the points cannot be simulated with stalls"
        warnings.warn(f"{what}; point {point}: {problem}", Notice, stacklevel=2)


def _figures(settings: dict[str, Any], spec: Spec, point: int) -> list[float] | str:
    """Return the values of FIGURES and the ends of their intervals, or an error message."""
    stalls: Stalls | Literal["own"] = "own"
    if settings["for_ms"]:
        stalls = (settings["per_day"], settings["for_ms"])
    try:
        scenario = with_stalls(spec.scenario(point), stalls)
        found = LongTrials(scenario, of_scenario(scenario), settings["crashes"]).expectation()
    except RaftfastError as error:
        return str(error)
    figures: list[float] = []
    for name in FIGURES:
        figures += [getattr(found, name), *found.interval(name)]
    return figures
