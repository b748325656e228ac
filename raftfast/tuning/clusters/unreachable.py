"""Finds the members that a leader still cannot reach when its log ends."""

from collections.abc import Iterable
from dataclasses import replace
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

    A peer counts as having been reachable if it is not reported for `gap_s`, or for a while after
    a contact. A member that crashes at every start has a brief contact each time.
    """
    failures: dict[str, Unreachable] = {}
    contacts_s: dict[str, float] = {}  # the first contact since each peer's last failure
    for report in sorted(reports):
        if report.is_reached:
            contacts_s.setdefault(report.peer, report.at_s)
            continue
        failure = Unreachable(report.peer, report.at_s - report.silent_s, report.at_s)
        earlier = failures.get(report.peer)
        contact_s = contacts_s.pop(report.peer, None)
        has_recovered = contact_s is not None and report.at_s - contact_s > _REPEATED_S
        is_near = earlier and report.at_s - earlier.end_s <= gap_s
        if earlier and is_near and not has_recovered and not report.silent_s:
            contacts = earlier.contacts + (contact_s is not None)
            failure = replace(earlier, end_s=report.at_s, contacts=contacts)
        failures[report.peer] = failure
    ongoing = []
    for peer, failure in failures.items():
        # If earlier contacts did not last, a last contact proves nothing either.
        is_back = peer in contacts_s and not failure.keeps_crashing
        if not is_back and end_s - failure.end_s <= _REPEATED_S:
            ongoing.append(failure)
    if len(ongoing) > size // 2:
        return []  # The writer itself is cut off, and cannot be the leader.
    return [failure for failure in ongoing if failure.end_s - failure.start_s >= _SHORTEST_S]
