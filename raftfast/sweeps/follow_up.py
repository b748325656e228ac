"""Runs the finer sweep of `sweep --refine`, which analysis/refinement.py plans."""

from __future__ import annotations

import os
from collections.abc import Callable, Mapping
from typing import Any

from ..errors import InputError
from .analysis.recommendation import NoSettingsError
from .analysis.recommender import recommend
from .analysis.refinement import NotRefinableError, plan_refinement
from .results import SweepResult
from .session import OnProgress, SweepProgress
from .specs.spec import Spec
from .storage.database import MEMORY


def refined(
    coarse: SweepResult, sweep: Callable[..., SweepResult], progress: OnProgress | None
) -> SweepResult:
    """Close the coarse results and return the finer ones, unless there is nothing to refine."""

    def report_checks(checks: int, _: int) -> None:
        if progress is not None:
            progress(SweepProgress(coarse.spec.size, len(coarse["point"]), 0, 0, checks=checks))

    report_checks(0, 0)
    try:
        refinement = plan_refinement(recommend(coarse, progress=report_checks))
    except (NoSettingsError, NotRefinableError) as reason:
        coarse._refinement = str(reason)
        return coarse
    spec = refinement.spec()
    stalls = coarse._store.meta.stalls()
    path = None
    if coarse._store.path != MEMORY:
        stem, suffix = os.path.splitext(coarse._store.path)
        path = f"{stem}.fine{suffix}"
        _reject_other_sweep(path, spec, stalls)
    coarse.close()
    fine = sweep(spec, path, progress=progress, **_stall_arguments(stalls))
    fine._refinement = refinement
    return fine


def _reject_other_sweep(path: str, spec: Spec, stalls: Mapping[str, Any] | None) -> None:
    try:
        stored = SweepResult.open(path)
    except InputError:  # `sweep` creates the file, or says what is wrong with it.
        return
    with stored:
        meta = stored._store.meta
        if meta.definition()["fingerprint"] != spec.fingerprint() or meta.stalls() != stalls:
            problem = "holds a different sweep, but refining needs this name"
            raise InputError(f"{problem}; move or delete the file", source=path)


def _stall_arguments(stalls: Mapping[str, Any] | None) -> dict[str, Any]:
    """Return the arguments of `sweep` that repeat the stalls and crashes of a results file."""
    if stalls is None:
        return {}
    given = (stalls["per_day"], stalls["for_ms"]) if stalls["for_ms"] else "own"
    return {"stalls": given, "crashes_per_month": stalls["crashes"]}
