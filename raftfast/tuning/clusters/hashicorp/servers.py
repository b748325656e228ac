"""Groups the events in hashicorp/raft logs by server.

A server can have several files, and a file can have several servers. A server names its own address
only when it changes its role, and only in logs in text format.
"""

import math
from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import pairwise
from operator import attrgetter

from raftfast.tuning.clusters.cluster_data import Unreachable
from raftfast.tuning.clusters.file_labels import file_labels
from raftfast.tuning.clusters.unreachable import PeerReport, still_unreachable
from .log import SAME_CHECK_S, HashicorpLog, ServerEvent

_at_s = attrgetter("at_s")
_LEADING = (
    "leader",
    "contact",
    "quorum",
    "newer",
    "unreachable",
    "reached",
    "removed",
    "transferring",
    "transferred",
    "resigning",
    "failed commit",
)
"""The kinds of events that only a leader logs."""


@dataclass
class ServerHistory:
    """The events of one server in order, and the period that its logs cover."""

    name: str
    events: list[ServerEvent]
    addresses: set[str]
    first_s: float
    last_s: float
    has_info: bool

    @property
    def last_led_s(self) -> float:
        """The Unix time of the server's last line as leader, or -inf if there is no such line."""
        times_s = (event.at_s for event in self.events if event.kind in _LEADING)
        return max(times_s, default=-math.inf)

    def between(self, start_s: float, end_s: float) -> list[ServerEvent]:
        first = bisect_left(self.events, start_s, key=_at_s)
        return self.events[first : bisect_right(self.events, end_s, key=_at_s)]

    def before(self, end_s: float) -> Iterator[ServerEvent]:
        """Yield the events up to a Unix time, the latest first."""
        count = bisect_right(self.events, end_s, key=_at_s)
        return (self.events[index] for index in reversed(range(count)))

    def unreachable_followers(self, size: int) -> list[Unreachable]:
        # Lease checks name a follower by its id, and heartbeats by its address. Use only one kind
        # of line, so that no follower is named twice.
        by_id = still_unreachable(self._peer_reports("contact"), self.last_s, size)
        return by_id or still_unreachable(self._peer_reports("unreachable"), self.last_s, size)

    def _peer_reports(self, failure: str) -> list[PeerReport]:
        reports = []
        for event in self.events:
            if event.kind == failure and event.peer:
                reports.append(PeerReport(event.at_s, event.peer, silent_s=event.silent_ms / 1000))
            elif event.kind == "reached":
                reports.append(PeerReport(event.at_s, event.peer, is_reached=True))
                reports.append(PeerReport(event.at_s, event.peer_address, is_reached=True))
            elif event.kind == "removed":
                reports.clear()  # The line has no address, but other failures will be repeated.
        return reports

    def is_continued_by(self, later: ServerHistory) -> bool:
        """Return whether another file is a rotated log of this server, or repeats its lines."""
        if later.first_s >= self.last_s and self.addresses & later.addresses:
            return True
        leader_events = {
            event for event in self.events if event.kind in ("leader", "quorum", "newer")
        }
        return not leader_events.isdisjoint(later.events)

    def extend(self, later: ServerHistory) -> None:
        self.events = sorted(dict.fromkeys([*self.events, *later.events]), key=_at_s)
        self.addresses |= later.addresses
        self.last_s = max(self.last_s, later.last_s)
        self.has_info = self.has_info and later.has_info


def server_histories(logs: Sequence[HashicorpLog]) -> list[ServerHistory]:
    labels = file_labels(log.source for log in logs)
    timed = [log for log in logs if log.times_s]
    parts = [part for log in timed for part in _servers_in_file(log, labels[log.source])]
    servers: list[ServerHistory] = []
    for part in sorted(parts, key=attrgetter("first_s")):
        if same_server := next(
            (server for server in servers if server.is_continued_by(part)), None
        ):
            same_server.extend(part)
        else:
            servers.append(part)
    return servers


def count_simultaneous(servers: Sequence[ServerHistory]) -> int:
    """Return the highest number of logs at one time. Consecutive logs may be from one server."""
    return max(
        sum(other.first_s <= server.first_s < other.last_s for other in servers)
        for server in servers
    )


def _servers_in_file(log: HashicorpLog, file_label: str) -> Iterator[ServerHistory]:
    by_writer = defaultdict(list)
    for event in log.events:
        by_writer[event.host, event.part].append(event._replace(host="", part=0))
    first_s, last_s = min(log.times_s), max(log.times_s)
    is_joined = any(part for _, part in by_writer)
    for (host, _), events in (by_writer or {("", 0): []}).items():
        if is_joined:
            first_s, last_s = events[0].at_s, events[-1].at_s
        for address, server_events in _split_by_address(events).items():
            name = address or host or file_label
            yield ServerHistory(
                name=name,
                events=server_events,
                addresses={event.address for event in server_events} - {""},
                first_s=first_s,
                last_s=last_s,
                has_info=log.has_info,
            )


def _split_by_address(events: list[ServerEvent]) -> dict[str, list[ServerEvent]]:
    """Separate the servers whose lines were joined. The key is "" if there is only one server."""
    # A single server can get a new address when it restarts, as a pod does.
    marks = pairwise(event.address for event in events if event.address or event.kind == "start")
    if not any(a and b and a != b for a, b in marks):
        return {"": events}
    # Keep only the lines that accompany a change of role, because any server may have written the
    # others.
    roles = [event for event in events if event.address]
    by_address = defaultdict(list)
    for event in events:
        first = bisect_left(roles, event.at_s - SAME_CHECK_S, key=_at_s)
        near = roles[first : bisect_right(roles, event.at_s + SAME_CHECK_S, key=_at_s)]
        addresses = {event.address} if event.address else {role.address for role in near}
        if len(addresses) == 1:
            by_address[addresses.pop()].append(event)
    return by_address
