"""Warns about the points of a sweep before they run."""

from __future__ import annotations

from collections.abc import Iterator

from raftfast.cli.messages import advise_once, print_advice
from raftfast.runs.problems import Claim
from raftfast.scenarios.diagnostics.event_warnings import cumulative_partition_warnings
from raftfast.scenarios.scenario import Scenario
from raftfast.scenarios.systems.caveats import late_events
from raftfast.sweeps.analysis.decision.problems import sweep_caveats
from raftfast.sweeps.heartbeats import first_rounded
from raftfast.sweeps.specs.spec import Spec
from .run import equal_timeouts

_CAVEAT_POINTS = 20


def warn(spec: Spec, *, has_report: bool, has_stalls: bool) -> None:
    """Print the warnings. A report states the notes on stability beside its recommendation."""
    claim: Claim = "outages" if has_stalls else "trials"
    points = _caveat_points(spec)
    caveats = sweep_caveats(spec, [*points, *spec.strategy_points()], claim)
    _warn_equal_timeouts(spec)
    _warn_late_events(spec)
    advise_once(caveats.model)
    on_partitions: list[str] = []
    for point in points:
        on_partitions += cumulative_partition_warnings(spec.scenario(point))
    advise_once(on_partitions)
    if not has_report:
        advise_once([*caveats.flaws, *caveats.stability])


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
    """Return the first point, the last point, and a few points that differ in each table."""
    points = {0, spec.size - 1, *first_rounded(spec)}
    for table in ("cluster", "scenario", "timeouts", "protocol", "network", "node"):
        points.update(spec.distinct_points(table)[:_CAVEAT_POINTS])
    return sorted(points)


def distinct_scenarios(spec: Spec) -> Iterator[Scenario]:
    return (spec.scenario(point) for point in _caveat_points(spec))
