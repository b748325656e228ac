"""Finds the leader changes that only followers show, because the winner's log is missing.

A follower names its leader only now and then, so the number of these changes is a lower bound.
"""

from collections.abc import Iterable, Iterator, Sequence
from itertools import pairwise
from operator import attrgetter
from typing import NamedTuple

from raftfast.tuning.clusters.cluster_data import OPENING_S, Election
from raftfast.tuning.clusters.outages import GAP_S
from .log import ServerEvent
from .servers import ServerHistory


class SeenChange(NamedTuple):
    """A leader change that happened between two Unix times."""

    earliest_s: float
    latest_s: float
    at_s: float | None
    """The time at which a server began to follow the new leader, or None if no line shows it."""
    old_leader: str | None
    new_leader: str

    def may_equal(self, other: SeenChange) -> bool:
        # Allow for clocks that differ, and for a follower that learns of a change late.
        return max(self.earliest_s, other.earliest_s) <= min(self.latest_s, other.latest_s) + GAP_S


def further_changes(
    servers: Sequence[ServerHistory], elections: Iterable[Election]
) -> list[SeenChange]:
    """Return the changes that followers show in addition to the elections, each of them once."""
    known = []
    for election in elections:
        at_s = election.at_s
        known.append(
            SeenChange(
                earliest_s=at_s,
                latest_s=at_s,
                at_s=at_s,
                old_leader=election.old_leader,
                new_leader=election.new_leader,
            )
        )
    further: list[SeenChange] = []
    for changes_of in (_changed_addresses, _announced_changes):
        for server in servers:
            further += _unmatched(changes_of(server), known + further)
    return further


def _unmatched(changes: Iterable[SeenChange], known: Sequence[SeenChange]) -> list[SeenChange]:
    """Pair one server's changes with known changes, and return the server's remaining changes."""
    unpaired = sorted(known, key=attrgetter("latest_s"))
    remaining = []
    for change in changes:
        if same := next(filter(change.may_equal, unpaired), None):
            unpaired.remove(same)
        elif any(map(change.may_equal, known)):
            # Several changes are close together, and any of them can be the additional one.
            remaining.append(change._replace(at_s=None))
        else:
            remaining.append(change)
    return remaining


def _changed_addresses(server: ServerHistory) -> Iterator[SeenChange]:
    """Yield a change whenever a server names another leader than before."""
    kinds = ("lost", "follower", "denied")
    sightings = (event for event in server.events if event.kind in kinds and event.peer)
    for old, new in pairwise(sightings):
        if old.peer != new.peer:
            at_s = new.at_s if new.kind == "follower" else None
            yield SeenChange(
                earliest_s=old.at_s,
                latest_s=new.at_s,
                at_s=at_s,
                old_leader=old.peer,
                new_leader=new.peer,
            )


def _announced_changes(server: ServerHistory) -> Iterator[SeenChange]:
    """Yield the elections that Consul announced through gossip.

    Gossip can arrive late, and a new process also receives old events. An announcement early in a
    log or a process therefore counts only if the server has lost a leader before.
    """
    counts_from_s = server.first_s + OPENING_S
    previous = ServerEvent(server.first_s, "announced")
    for event in server.events:
        if event.kind == "start":
            counts_from_s = event.at_s + OPENING_S
        elif event.kind == "lost" and event.peer:
            counts_from_s = event.at_s
        elif event.kind == "announced":
            is_repeated = event.peer == previous.peer and event.at_s < previous.at_s + GAP_S
            if event.at_s >= counts_from_s and not is_repeated:
                yield SeenChange(
                    earliest_s=previous.at_s,
                    latest_s=event.at_s,
                    at_s=None,
                    old_leader=None,
                    new_leader=event.peer,
                )
            previous = event
