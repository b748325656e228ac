"""Measures a library's trials by the definitions of docs/reference/metrics.md.

A driver reports the *history* of a trial as a list of notes (time in ms, what, server, term):

what          the server ...
------------- ------------------------------------------------------------
pre-campaign  asks for pre-votes
campaign      asks for votes
lead          becomes leader
commit        first commits an entry of its term, if that ends the trial
follow        becomes a follower, or enters a new term as a follower
vote          grants a vote
heard         accepts a heartbeat, and its response is not lost
unheard       accepts a heartbeat, and its response is lost
transfer      rejects entries during a transfer, for at most one timeout
abandon       accepts entries again before that

A driver omits a repeated "heard" or "unheard". Notes before time 0 describe the initial state.
"""

import math
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence

import numpy as np
from numpy.typing import NDArray

from .judge import NO_WINNER, Columns
from .scripts import DURATION_MS, Script

Note = tuple[float, str, int, int]


class Cluster:
    """The state that decides whether a cluster has a working leader (docs/background/model.md)."""

    def __init__(self, nodes: int, election_ms: tuple[float, float]) -> None:
        self.nodes = nodes
        self.shortest_ms, self.longest_ms = election_ms
        self.terms = [0] * nodes
        self.supports_until = [math.inf] * nodes
        self.leads_from: dict[int, float] = {}  # when each leader accepts entries
        self.stopped: set[int] = set()
        self.cuts: Counter[frozenset[int]] = Counter()

    def apply(self, at_ms: float, what: str, server: int, term_or_peer: int) -> None:
        """Apply a note of the driver, or an action of the script."""
        if what in ("campaign", "lead", "follow"):
            self.terms[server] = term_or_peer
        if what in ("campaign", "follow", "crash"):
            self.leads_from.pop(server, None)
        if what == "crash" and self.supports_until[server] > at_ms:
            self.supports_until[server] = math.inf  # A server that is down loses no more responses.
        match what:
            case "pre-campaign" | "campaign":
                self.supports_until[server] = at_ms
            case "lead":
                self.leads_from[server] = at_ms
                self.supports_until[server] = math.inf
            case "vote" | "heard":
                self.supports_until[server] = math.inf
            case "unheard":
                until = at_ms + self.longest_ms
                self.supports_until[server] = min(self.supports_until[server], until)
            case "transfer" if self.leads_from[server] <= at_ms:
                self.leads_from[server] = at_ms + self.shortest_ms
            case "abandon":
                self.leads_from[server] = at_ms
            case "crash" | "pause":
                self.stopped.add(server)
            case "restart" | "resume":
                self.stopped.remove(server)
            case "cut" | "reconnect":
                self.cuts[frozenset((server, term_or_peer))] += 1 if what == "cut" else -1

    def working_times(self) -> Iterator[tuple[float, float]]:
        """Yield the period in which each leader works, if nothing else happens."""
        needed = self.nodes // 2
        for leader in self.leads_from.keys() - self.stopped:
            support_ends = sorted(
                self.supports_until[voter]
                for voter in range(self.nodes)
                if voter != leader
                and voter not in self.stopped
                and self.terms[voter] <= self.terms[leader]
                and not self.cuts[frozenset((leader, voter))]
            )
            if len(support_ends) >= needed:
                yield self.leads_from[leader], support_ends[-needed]


def measure(script: Script, histories: Iterable[Sequence[Note]]) -> Columns:
    """Return the columns that raftfast would report for trials with these histories."""
    if script.until_commit:
        return commit_columns(*np.array([*map(_first_commit, histories)], float).T)
    scenario = script.scenario()
    election_ms, forgets_terms = scenario.timeouts.election_ms, scenario.node.persistence == "none"
    # Only the driver knows which server leads at a transfer, so a note replaces that action.
    actions = [action for action in script.actions() if action.do != "transfer"]
    rows = []
    for history in histories:
        events = sorted([*actions, *history], key=lambda event: event[0])
        outages_ms = [*_outages_ms(Cluster(script.nodes, election_ms), events)]
        counts = Counter(what for at_ms, what, _, _ in history if at_ms >= 0)
        row = {
            "campaigns": counts["campaign"],
            "pre_campaigns": counts["pre-campaign"],
            "leader_changes": max(0, counts["lead"] - (script.kind == "cold-start")),
            "unavailable_ms": sum(outages_ms),
            "longest_outage_ms": max(outages_ms),
            "last_winner": _last_winner(events, forgets_terms),
        }
        rows.append(row)
    return {name: np.array([row[name] for row in rows], float) for name in rows[0]}


def commit_columns(
    election_ms: NDArray[np.float64], committed_ms: NDArray[np.float64], leader: NDArray[np.float64]
) -> Columns:
    """Return the columns that are compared. The arguments are nan in trials without a commit."""
    return {
        "committed_ms": np.nan_to_num(committed_ms, nan=DURATION_MS),
        # The tolerance of the whole time would hide a wrong number of round trips.
        "commit_gap_ms": np.nan_to_num(committed_ms - election_ms),
        "last_winner": np.nan_to_num(leader, nan=NO_WINNER),
    }


def _first_commit(history: Sequence[Note]) -> tuple[float, float, float]:
    elected_ms = {term: at_ms for at_ms, what, _, term in history if what == "lead"}
    for at_ms, what, server, term in history:
        if what == "commit":
            return elected_ms[term], at_ms, server
    return math.nan, math.nan, math.nan


def _last_winner(events: Sequence[Note], forgets_terms: bool) -> int:
    """Return the last server to win an election. A late win of an outdated term does not count."""
    winner = leader = NO_WINNER
    highest_term = 0
    for at_ms, what, server, term in events:
        if what == "lead" and term > highest_term:
            leader, highest_term = server, term
            winner = server if at_ms >= 0 else NO_WINNER
        elif forgets_terms and server == leader and what in ("follow", "crash"):
            highest_term = 0
    return winner


def _outages_ms(cluster: Cluster, events: Sequence[Note]) -> Iterator[float]:
    worked_until = 0.0
    ends_ms = [event[0] for event in events[1:]] + [DURATION_MS]
    for event, next_ms in zip(events, ends_ms, strict=True):
        cluster.apply(*event)
        for since, until in sorted(cluster.working_times()):
            begin, end = max(since, event[0], worked_until), min(until, next_ms)
            if begin < end:
                yield begin - worked_until
                worked_until = end
    yield DURATION_MS - worked_until
