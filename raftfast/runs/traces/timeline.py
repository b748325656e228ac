"""One election as lanes, bars, arrows and captions over time, for the plot of a trace."""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import groupby

from .campaigns import Answer, campaigns
from .events import TraceEvent
from .term_summary import Term, caption, faults, finding
from .trace import Transcript

_BEGINS = {"pause": "paused", "partition": "cut off", "block": "cut off", "isolate": "cut off"}
_ENDS = {
    "resume": "paused",
    "crash": "paused",
    "partition end": "cut off",
    "block end": "cut off",
    "unblock": "cut off",
    "isolate end": "cut off",
    "heal": "cut off",
}


@dataclass(frozen=True)
class Stretch:
    """A period in which a server has one state: a role, "down", "paused", "writing" or "cut off".

    `to_ms` is infinite if that lasts until the trial ends.
    """

    server: int
    state: str
    from_ms: float
    to_ms: float


@dataclass(frozen=True)
class RunningTimer:
    """An election timer until it expires or, before `expires_ms`, is set again or stopped."""

    server: int
    from_ms: float
    to_ms: float
    expires_ms: float


@dataclass(frozen=True)
class Arrow:
    """A message to a server that is up.

    kind: "vote request", "vote granted", "vote refused", the same with "pre-vote", or "heartbeat".
    fate: "arrived", "lost" or "ignored". `to_ms` of a lost message is `from_ms`.
    """

    sender: int
    receiver: int
    kind: str
    fate: str
    from_ms: float
    to_ms: float


@dataclass(frozen=True)
class Caption:
    """A fault, or how a term went, in words."""

    at_ms: float
    heading: str
    text: str


@dataclass(frozen=True)
class Timeline:
    """A trial, and its longest election, which is between `from_ms` and `to_ms`.

    finding: how long the election took, and why.
    """

    finding: str
    servers: int
    from_ms: float
    to_ms: float
    roles: Sequence[Stretch]
    troubles: Sequence[Stretch]
    timers: Sequence[RunningTimer]
    messages: Sequence[Arrow]
    captions: Sequence[Caption]


def timeline(transcript: Transcript) -> Timeline:
    """The timeline of a trial. If it has no election, `from_ms` and `to_ms` are its ends."""
    terms = sorted(transcript.summary(), key=lambda term: term.number)
    failed_ms, to_ms = _longest_election(transcript, terms)
    shown = [term for term in terms if term.at_ms <= to_ms and term.end_ms >= failed_ms]
    # The campaign that deposed the leader began before.
    tried = [campaign for term in shown for campaign in (*term.pre_campaigns, *term.campaigns)]
    earlier_ms = [campaign.at_ms for campaign in tried if campaign.at_ms <= failed_ms]
    from_ms = max(earlier_ms, default=failed_ms)
    captions = [
        Caption(max(term.at_ms, from_ms), f"Term {term.number}", caption(term)) for term in shown
    ]
    captions += [Caption(at_ms, "", text) for at_ms, text in faults(transcript.events)]
    leader = None if transcript.final_leader is None else transcript.final_leader[0]
    return Timeline(
        finding(shown, leader, failed_ms, to_ms),
        transcript.scenario.cluster.nodes,
        from_ms,
        to_ms,
        list(_roles(transcript)),
        list(_troubles(transcript.events)),
        list(_timers(transcript)),
        list(_messages(transcript)),
        sorted(captions, key=lambda caption: caption.at_ms),
    )


def _longest_election(transcript: Transcript, terms: Iterable[Term]) -> tuple[float, float]:
    """When the last leader failed, and when the next one was elected or the trial ended."""
    stop = transcript.scenario.stop
    if stop.lasting_ms is None:
        last_ms = max((event.at_ms for event in transcript.events), default=0.0)
        return 0.0, stop.limit_ms if transcript.outcome["censored"] else last_ms
    campaigned_ms = {term.number: term.at_ms for term in terms}
    elections = []
    leader: TraceEvent | None = None
    failed_ms = won_ms = 0.0
    for event in transcript.events:
        if event.term is None or event.event not in ("lead", "become", "crash"):
            continue
        if event.event == "lead" or event.role == "leader":
            if leader is not None:  # It has not heard of the new one yet.
                failed_ms = _fault_ms(transcript, leader, campaigned_ms[event.term])
            elections.append((max(won_ms, failed_ms), event.at_ms))
            leader, won_ms = event, event.at_ms
        elif leader is not None and leader.server == event.server:
            resigned = event.event == "become" and event.term == leader.term
            failed_ms = _fault_ms(transcript, leader, event.at_ms) if resigned else event.at_ms
            leader = None
    if leader is None:
        elections.append((failed_ms, stop.lasting_ms))
    longest = max(elections, key=lambda span: span[1] - span[0])
    return longest if longest[1] > 0 else (0.0, stop.lasting_ms)


def _fault_ms(transcript: Transcript, leader: TraceEvent, noticed_ms: float) -> float:
    """When a fault or a slow write silenced a leader, or `noticed_ms` if nothing did."""
    longest_ms = max((timer.expires_ms - timer.at_ms for timer in transcript.timers), default=0.0)
    # Check-quorum may need a timeout to depose the leader; older faults have another effect.
    faults_ms = [
        event.at_ms
        for event in transcript.events
        if noticed_ms - 3 * longest_ms <= event.at_ms <= noticed_ms
        and (
            event.event in _BEGINS
            or (event.server == leader.server and (event.written_ms or 0.0) > noticed_ms)
        )
    ]
    return max(faults_ms, default=noticed_ms)


# Bars.


def _roles(transcript: Transcript) -> Iterator[Stretch]:
    """The role of each server, or "down"."""
    cluster = transcript.scenario.cluster
    roles = [("down" if i in cluster.down else "follower", 0.0) for i in range(cluster.nodes)]
    for event, states in server_states(transcript):
        if event.server is None or states[event.server].role == roles[event.server][0]:
            continue
        before, since_ms = roles[event.server]
        if event.at_ms > since_ms:
            yield Stretch(event.server, before, since_ms, event.at_ms)
        roles[event.server] = states[event.server].role, event.at_ms
    for server, (role, since_ms) in enumerate(roles):
        yield Stretch(server, role, since_ms, math.inf)


def _troubles(events: Iterable[TraceEvent]) -> Iterator[Stretch]:
    """When servers were paused, wrote slowly to their disks, or were cut off from others."""
    began: dict[tuple[int, str], float] = {}
    for (at_ms, name), group in groupby(events, lambda event: (event.at_ms, event.event)):
        troubles = list(group)
        if name in _BEGINS:
            for server in _affected(troubles):
                began.setdefault((server, _BEGINS[name]), at_ms)
        elif name in _ENDS:
            servers = {server for server, _ in began} if name == "heal" else _affected(troubles)
            for server, state in {(server, _ENDS[name]) for server in servers} & began.keys():
                yield Stretch(server, state, began.pop((server, state)), at_ms)
        elif name == "write":
            for event in troubles:
                assert event.server is not None and event.written_ms is not None
                yield Stretch(event.server, "writing", at_ms, event.written_ms)
    for (server, state), since_ms in began.items():
        yield Stretch(server, state, since_ms, math.inf)


def _affected(events: Sequence[TraceEvent]) -> set[int]:
    """The servers of these faults; if links fail, those on the smaller side."""
    if events[0].groups is not None:
        return set().union(*sorted(events[0].groups, key=len)[:-1])
    senders = {event.server for event in events if event.server is not None}
    receivers = {event.peer for event in events if event.peer is not None}
    return min(senders, receivers or senders, key=len)


def _timers(transcript: Transcript) -> Iterator[RunningTimer]:
    """The election timers, the last one first."""
    changes: list[tuple[float, int, float | None]] = [
        (event.at_ms, event.server, None)
        for event in transcript.events
        if event.server is not None and (event.event == "crash" or event.role == "leader")
    ]
    changes += [(timer.at_ms, timer.server, timer.expires_ms) for timer in transcript.timers]
    next_ms: dict[int, float] = {}
    for at_ms, server, expires_ms in sorted(changes, key=lambda change: -change[0]):
        if expires_ms is not None:
            to_ms = min(expires_ms, next_ms.get(server, math.inf))
            yield RunningTimer(server, at_ms, to_ms, expires_ms)
        next_ms[server] = at_ms


# Messages.


def _messages(transcript: Transcript) -> Iterator[Arrow]:
    """The requests for votes, their answers, and heartbeats."""
    # One for each event of a server that becomes a candidate or pre-candidate.
    campaigning = iter(campaigns(transcript.scenario, transcript.events))
    answers: dict[int, dict[int, Answer]] = {}
    # A message that arrives at a server that is down is lost then, too.
    arrivals = {(event.server, event.peer, event.arrives_ms) for event in transcript.events}
    for event, states in server_states(transcript):
        if event.event == "become" and event.role in ("candidate", "pre-candidate"):
            campaign = next(campaigning)
            answers[campaign.server] = campaign.answers
        kind = (event.message or "").replace("append request", "heartbeat")
        if event.event == "receive" or not ("vote" in kind or kind == "heartbeat"):
            continue
        assert event.server is not None and event.peer is not None
        if states[event.peer].role == "down":
            continue
        kind = kind.replace("response", "granted" if event.granted else "refused")
        if event.arrives_ms is None:
            if (event.server, event.peer, event.at_ms) not in arrivals:
                yield Arrow(event.server, event.peer, kind, "lost", event.at_ms, event.at_ms)
        else:
            answer = answers[event.server].get(event.peer) if "request" in kind else None
            fate = "ignored" if answer is not None and answer.state == "ignored" else "arrived"
            yield Arrow(event.server, event.peer, kind, fate, event.at_ms, event.arrives_ms)


_ROLES = {"lead": "leader", "crash": "down", "restart": "follower"}

STATE_HEADER = ["server", "role", "term", "voted for", "timer"]


@dataclass(frozen=True)
class ServerState:
    """The role, term, vote and timer of a server at one moment.

    role: also "down". vote: for which server it has voted in its term; None if for nobody.
    expires_ms: when its election timer expires; None if it is not running.
    """

    role: str
    term: int
    vote: int | None = None
    expires_ms: float | None = None

    def cells(self, server: int, at_ms: float) -> list[str]:
        """The state at a time as a row under `STATE_HEADER`."""
        vote = "" if self.vote is None else f"S{self.vote}"
        # A busy server handles its timer later.
        left = "" if self.expires_ms is None else f"{max(0, self.expires_ms - at_ms):,.0f} ms"
        return [f"S{server}", self.role, str(self.term), vote, left]

    def after(self, event: TraceEvent) -> ServerState:
        """The state after an event at this server."""
        kind = event.event
        role = event.role if kind == "become" else _ROLES.get(kind)
        role = role or self.role
        term = event.term if kind in ("adopt", "restart") and event.term is not None else self.term
        vote = event.peer if kind == "vote" else self.vote if term == self.term else None
        expires_ms = None if role in ("leader", "down") else self.expires_ms
        return ServerState(role, term, vote, expires_ms)


def server_states(transcript: Transcript) -> Iterator[tuple[TraceEvent, list[ServerState]]]:
    """Yield each event with the states of all servers after it."""
    cluster = transcript.scenario.cluster
    # By default, a leader from before the trial was elected in term 1.
    term = int(any(event.broadcast_ms is not None for event in transcript.events[:1]))
    terms = enumerate(cluster.terms or [term] * cluster.nodes)
    states = [ServerState("down" if i in cluster.down else "follower", own) for i, own in terms]
    timers = iter(sorted(transcript.timers, key=lambda timer: timer.at_ms))
    timer = next(timers, None)
    for event in transcript.events:
        if event.server is not None and not event.is_link_fault:
            states[event.server] = states[event.server].after(event)
        # A timer that expires is set again at the same time, but after the event.
        while timer and (timer.at_ms, event.event == "timeout") < (event.at_ms, True):
            states[timer.server] = replace(states[timer.server], expires_ms=timer.expires_ms)
            timer = next(timers, None)
        yield event, [*states]
