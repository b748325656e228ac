"""Warns about the points of a sweep before they run."""

from __future__ import annotations

from collections.abc import Iterator

from ..scenarios.caveats import late_events
from ..scenarios.scenario import Scenario
from ..sweeps.heartbeats import rounding_notes
from ..sweeps.specs.spec import Spec
from .messages import advise, advise_once
from .run import equal_timeouts

_CAVEAT_POINTS = 20


def warn(spec: Spec) -> None:
    advise_once(spec.scenario(point).strategy_note for point in spec.strategy_points())
    _warn_equal_timeouts(spec)
    _warn_late_events(spec)
    caveats = (text for point in _telling(spec) for text in spec.scenario(point).caveats)
    advise_once([*rounding_notes(spec), *caveats])


def _warn_equal_timeouts(spec: Spec) -> None:
    """Warn once if some points have timeouts without any randomness."""
    for point in spec.distinct_points("timeouts"):
        if warning := equal_timeouts(spec.table("timeouts", point)):
            remedy = "to move the whole range, vary timeouts.election_ms.low"
            advise(f"point {point}: {warning}; {remedy}")
            return


def _warn_late_events(spec: Spec) -> None:
    """Warn once if the trials of some points end before one of their events."""
    for point in sorted({*spec.distinct_points("scenario"), *spec.distinct_points("stop")}):
        for warning in late_events(spec.table("scenario", point), spec.table("stop", point)):
            advise(f"point {point}: {warning}")
            return


def _telling(spec: Spec) -> list[int]:
    """Return the points to check for caveats: the first, the last, and a few with different
    clusters or events."""
    others = (spec.distinct_points(table)[:_CAVEAT_POINTS] for table in ("cluster", "scenario"))
    return sorted({0, spec.size - 1}.union(*others))


def varied(spec: Spec) -> Iterator[Scenario]:
    """Yield the scenarios of a few points that differ in the tables on which shortcuts depend."""
    tables = ("timeouts", "protocol", "network", "node")
    others = (spec.distinct_points(table)[:_CAVEAT_POINTS] for table in tables)
    yield from map(spec.scenario, sorted({*_telling(spec)}.union(*others)))
