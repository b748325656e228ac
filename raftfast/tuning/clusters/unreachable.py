"""Finds the members that a leader still cannot reach when its log ends."""

from collections.abc import Iterable
from typing import NamedTuple

from .cluster_data import Unreachable
from .outages import GAP_S

_SHORTEST_S = 300.0
"""A member that has been unreachable for less time than this may merely be restarting."""
_REPEATED_S = 45.0
"""A leader reports an unreachable member at least this often. Old etcd versions take 30 s."""


class PeerReport(NamedTuple):
    """A log line on whether its writer could reach a peer."""

    at_s: float
    peer: str
    is_reached: bool = False
    silent_s: float = 0.0
    """The time since the last contact, if the line states it."""


def still_unreachable(
    reports: Iterable[PeerReport], end_s: float, size: int, gap_s: float = GAP_S
) -> list[Unreachable]:
    """Return the long failures that last until `end_s`, from the reports of one member.

    A peer counts as having been reachable if it is not reported for `gap_s`.
    """
    failures: dict[str, Unreachable] = {}
    for report in sorted(reports):
        earlier = failures.pop(report.peer, None)
        if report.is_reached:
            continue
        start_s = report.at_s - report.silent_s
        if earlier and start_s - earlier.end_s <= gap_s and not report.silent_s:
            start_s = earlier.start_s
        failures[report.peer] = Unreachable(report.peer, start_s, report.at_s)
    ongoing = [failure for failure in failures.values() if end_s - failure.end_s <= _REPEATED_S]
    if len(ongoing) > size // 2:
        return []  # The writer itself is cut off, and cannot be the leader.
    return [failure for failure in ongoing if failure.end_s - failure.start_s >= _SHORTEST_S]
