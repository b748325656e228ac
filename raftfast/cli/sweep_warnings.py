"""Warns about the points of a sweep before they run."""

from __future__ import annotations

from collections.abc import Iterator

from ..scenarios.caveats import late_events, stall_notes
from ..scenarios.event_warnings import cumulative_partition_warnings
from ..scenarios.scenario import Scenario
from ..sweeps.heartbeats import rounding_notes
from ..sweeps.specs.spec import Spec
from .messages import advise_once, print_advice
from .run import equal_timeouts

_CAVEAT_POINTS = 20


def warn(spec: Spec, *, dry_run: bool, has_stalls: bool) -> list[str]:
    """Print the warnings, except for the notes that the report may state. Return those notes."""
    advise_once(spec.scenario(point).strategy_note for point in spec.strategy_points())
    _warn_equal_timeouts(spec)
    _warn_late_events(spec)
    caveat_points = _caveat_points(spec)
    notes = list(rounding_notes(spec))
    for point in caveat_points:
        scenario = spec.scenario(point)
        notes += cumulative_partition_warnings(scenario)
        notes += scenario._model_caveats  # The report states the problems of its own points.
    on_stalls = stall_notes(spec._real_system(point).preset for point in caveat_points)
    advise_once(note for note in notes if dry_run or note not in on_stalls)
    return [note for note in on_stalls if has_stalls or note in notes]


def _warn_equal_timeouts(spec: Spec) -> None:
    """Warn once if some points have timeouts without any randomness."""
    for point in spec.distinct_points("timeouts"):
        if warning := equal_timeouts(spec.table("timeouts", point)):
            remedy = "to move the whole range, vary timeouts.election_ms.low"
            print_advice(f"point {point}: {warning}; {remedy}")
            return


def _warn_late_events(spec: Spec) -> None:
    """Warn once if the trials of some points end before one of their events."""
    for point in sorted({*spec.distinct_points("scenario"), *spec.distinct_points("stop")}):
        for warning in late_events(spec.table("scenario", point), spec.table("stop", point)):
            print_advice(f"point {point}: {warning}")
            return


def _caveat_points(spec: Spec) -> list[int]:
    """Return the points to check for caveats: the first, the last, and a few with different
    clusters or events."""
    points = {0, spec.size - 1}
    for table in ("cluster", "scenario"):
        points.update(spec.distinct_points(table)[:_CAVEAT_POINTS])
    return sorted(points)


def distinct_scenarios(spec: Spec) -> Iterator[Scenario]:
    """Yield the scenarios of a few points that differ in the tables on which shortcuts depend."""
    points = set(_caveat_points(spec))
    for table in ("timeouts", "protocol", "network", "node"):
        points.update(spec.distinct_points(table)[:_CAVEAT_POINTS])
    for point in sorted(points):
        yield spec.scenario(point)
