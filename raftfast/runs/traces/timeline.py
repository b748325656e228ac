"""Converts a trace to the bars, arrows and captions shown in an election plot."""

import math
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import groupby

from .campaigns import Answer, campaigns
from .events import TraceEvent
from .term_summary import Term, campaigns_in, caption, faults, finding
from .trace import Transcript

_BEGINS = {"pause": "paused", "partition": "cut off", "block": "cut off", "isolate": "cut off"}
_ENDS = {
    "resume": "paused",
    "crash": "paused",
    "block end": "cut off",
    "unblock": "cut off",
    "isolate end": "cut off",
    "heal": "cut off",
}


@dataclass(frozen=True)
class Stretch:
    """A period in which a server stays in one state.

    The state is a role, "down", "paused", "writing" or "cut off". `to_ms` is infinite if the state
    lasts until the trial ends.
    """

    server: int
    state: str
    from_ms: float
    to_ms: float


@dataclass(frozen=True)
class RunningTimer:
    """The period in which an election timer runs.

    `to_ms` is before `expires_ms` if the timer was reset or stopped early.
    """

    server: int
    from_ms: float
    to_ms: float
    expires_ms: float


@dataclass(frozen=True)
class Arrow:
    """A message to a server that is up.

    Attributes:
        kind: "vote request", "vote granted", "vote refused", their "pre-vote" counterparts, or
            "heartbeat".
        fate: "arrived", "lost" or "ignored". For a lost message, `to_ms` equals `from_ms`.
    """

    sender: int
    receiver: int
    kind: str
    fate: str
    from_ms: float
    to_ms: float


@dataclass(frozen=True)
class TimelineCaption:
    """A description of a fault or of the outcome of a term."""

    at_ms: float
    heading: str
    text: str


@dataclass(frozen=True)
class Timeline:
    """The contents of a trial's plot. The longest election runs from `from_ms` to `to_ms`.

    `finding` explains how long that election took, and why.
    """

    finding: str
    servers: int
    from_ms: float
    to_ms: float
    roles: Sequence[Stretch]
    troubles: Sequence[Stretch]
    timers: Sequence[RunningTimer]
    messages: Sequence[Arrow]
    captions: Sequence[TimelineCaption]


def timeline(transcript: Transcript) -> Timeline:
    """Return the timeline of a trial.

    If the trial has no election, `from_ms` and `to_ms` span the whole trial.
    """
    terms = sorted(transcript.summary(), key=lambda term: term.number)
    failed_ms, to_ms = _longest_election(transcript, terms)
    shown = [term for term in terms if term.at_ms <= to_ms and term.end_ms >= failed_ms]
    # If a campaign deposed the leader, start the plot where that campaign began.
    earlier_ms = [campaign.at_ms for campaign in campaigns_in(shown) if campaign.at_ms <= failed_ms]
    from_ms = max(earlier_ms, default=failed_ms)
    captions = [
        TimelineCaption(max(term.at_ms, from_ms), f"Term {term.number}", caption(term))
        for term in shown
    ]
    captions += [TimelineCaption(at_ms, "", text) for at_ms, text in faults(transcript.events)]
    # After a failure, a server that still believes it is the leader has not led throughout.
    leader = None
    if transcript.final_leader and not failed_ms:
        leader, _ = transcript.final_leader
    has_rules = any(event.action for event in transcript.events)
    return Timeline(
        finding=finding(shown, leader, failed_ms, to_ms, has_rules),
        servers=transcript.scenario.cluster.nodes,
        from_ms=from_ms,
        to_ms=to_ms,
        roles=list(_roles(transcript)),
        troubles=list(_fault_periods(transcript.events)),
        timers=list(_timers(transcript)),
        messages=list(_messages(transcript)),
        captions=sorted(captions, key=lambda caption: caption.at_ms),
    )


def _longest_election(transcript: Transcript, terms: Iterable[Term]) -> tuple[float, float]:
    """Return the start and the end of the trial's longest election, in ms.

    An election starts when a leader fails. It ends when the next leader is elected or the trial
    ends.
    """
    stop = transcript.scenario.stop
    if stop.lasting_ms is None:
        if transcript.outcome["censored"]:
            return 0.0, stop.limit_ms
        return 0.0, max((event.at_ms for event in transcript.events), default=0.0)
    campaigned_ms = {term.number: term.at_ms for term in terms}
    elections = []
    leader: TraceEvent | None = None
    failed_ms = won_ms = 0.0
    for event in transcript.events:
        if event.term is None or event.event not in ("lead", "become", "crash"):
            continue
        if event.event == "lead" or event.role == "leader":
            if leader is not None:  # The old leader has not heard of the new leader yet.
                failed_ms = _fault_ms(transcript, leader, campaigned_ms[event.term])
            elections.append((max(won_ms, failed_ms), event.at_ms))
            leader = event
            won_ms = event.at_ms
        elif leader is not None and leader.server == event.server:
            resigned = event.event == "become" and event.term == leader.term
            failed_ms = _fault_ms(transcript, leader, event.at_ms) if resigned else event.at_ms
            leader = None
    if leader is None:
        elections.append((failed_ms, stop.lasting_ms))
    longest = max(elections, key=lambda span: span[1] - span[0])
    return longest if longest[1] > 0 else (0.0, stop.lasting_ms)


def _fault_ms(transcript: Transcript, leader: TraceEvent, noticed_ms: float) -> float:
    """Return the time at which a fault or a slow write silenced a leader, or `noticed_ms` if
    nothing did."""
    longest_ms = max((timer.expires_ms - timer.at_ms for timer in transcript.timers), default=0.0)
    # Look back three timeouts, because check-quorum may need an extra timeout to depose the leader.
    # Older faults are not the cause.
    earliest_ms = noticed_ms - 3 * longest_ms
    faults_ms = []
    for event in transcript.events:
        if not earliest_ms <= event.at_ms <= noticed_ms:
            continue
        is_still_writing = (event.written_ms or 0.0) > noticed_ms
        if event.event in _BEGINS or (event.server == leader.server and is_still_writing):
            faults_ms.append(event.at_ms)
    return max(faults_ms, default=noticed_ms)


# Bars.


def _roles(transcript: Transcript) -> Iterator[Stretch]:
    """Yield the periods in which each server had each role or was down."""
    cluster = transcript.scenario.cluster
    roles = [("down" if i in cluster.down else "follower", 0.0) for i in range(cluster.nodes)]
    for event, states in server_states(transcript):
        if event.server is None:
            continue
        role = states[event.server].role
        before, since_ms = roles[event.server]
        if role == before:
            continue
        if event.at_ms > since_ms:
            yield Stretch(event.server, before, since_ms, event.at_ms)
        roles[event.server] = role, event.at_ms
    for server, (role, since_ms) in enumerate(roles):
        yield Stretch(server, role, since_ms, math.inf)


def _fault_periods(events: Iterable[TraceEvent]) -> Iterator[Stretch]:
    """Yield the periods in which servers were paused, cut off or busy with a slow write."""
    began: dict[tuple[int, str], float] = {}
    separated: set[int] = set()
    for (at_ms, name), group in groupby(events, lambda event: (event.at_ms, event.event)):
        fault_events = list(group)
        if sides := fault_events[-1].sides:
            before = separated
            separated = set().union(*sorted(sides, key=len)[:-1])
            for server in before - separated:
                if (server, "cut off") in began:
                    yield Stretch(server, "cut off", began.pop((server, "cut off")), at_ms)
            for server in separated:
                began.setdefault((server, "cut off"), at_ms)
        elif name in _BEGINS:
            for server in _affected(fault_events):
                began.setdefault((server, _BEGINS[name]), at_ms)
        elif name in _ENDS:
            servers = {server for server, _ in began} if name == "heal" else _affected(fault_events)
            ending = {(server, _ENDS[name]) for server in servers}
            for server, state in ending & began.keys():
                yield Stretch(server, state, began.pop((server, state)), at_ms)
        elif name == "write":
            for event in fault_events:
                assert event.server is not None and event.written_ms is not None
                yield Stretch(event.server, "writing", at_ms, event.written_ms)
    for (server, state), since_ms in began.items():
        yield Stretch(server, state, since_ms, math.inf)


def _affected(events: Sequence[TraceEvent]) -> set[int]:
    """Return the servers that these faults affect. For link faults, return the smaller side."""
    senders = {event.server for event in events if event.server is not None}
    receivers = {event.peer for event in events if event.peer is not None}
    return min(senders, receivers or senders, key=len)


def _timers(transcript: Transcript) -> Iterator[RunningTimer]:
    """Yield the periods in which election timers ran, latest first."""
    changes: list[tuple[float, int, float | None]] = []
    for event in transcript.events:
        stops_timer = event.event == "crash" or event.role == "leader"
        if stops_timer and event.server is not None:
            changes.append((event.at_ms, event.server, None))
    changes += [(timer.at_ms, timer.server, timer.expires_ms) for timer in transcript.timers]
    next_ms: dict[int, float] = {}
    for at_ms, server, expires_ms in sorted(changes, key=lambda change: -change[0]):
        if expires_ms is not None:
            to_ms = min(expires_ms, next_ms.get(server, math.inf))
            yield RunningTimer(server, at_ms, to_ms, expires_ms)
        next_ms[server] = at_ms


# Messages.


def _messages(transcript: Transcript) -> Iterator[Arrow]:
    """Yield an arrow for each vote request, vote response and heartbeat."""
    # There is one campaign for each event in which a server becomes a candidate or pre-candidate.
    campaigning = iter(campaigns(transcript.scenario, transcript.events))
    responses: dict[int, dict[int, Answer]] = {}
    # A message that reaches a crashed server also appears as a loss. Do not draw it twice.
    arrivals = {(event.server, event.peer, event.arrives_ms) for event in transcript.events}
    for event, states in server_states(transcript):
        if event.event == "become" and event.role in ("candidate", "pre-candidate"):
            campaign = next(campaigning)
            responses[campaign.server] = campaign.answers
        kind = (event.message or "").replace("append request", "heartbeat")
        is_drawn = "vote" in kind or kind == "heartbeat"
        if event.event == "receive" or not is_drawn:
            continue
        assert event.server is not None and event.peer is not None
        if states[event.peer].role == "down":
            continue
        kind = kind.replace("response", "granted" if event.granted else "refused")
        if event.arrives_ms is None:
            if (event.server, event.peer, event.at_ms) in arrivals:
                continue
            fate = "lost"
            to_ms = event.at_ms
        else:
            response = responses[event.server].get(event.peer) if "request" in kind else None
            is_ignored = response is not None and response.state == "ignored"
            fate = "ignored" if is_ignored else "arrived"
            to_ms = event.arrives_ms
        yield Arrow(
            sender=event.server,
            receiver=event.peer,
            kind=kind,
            fate=fate,
            from_ms=event.at_ms,
            to_ms=to_ms,
        )


_ROLES = {"lead": "leader", "crash": "down", "restart": "follower"}

STATE_HEADER = ["server", "role", "term", "voted for", "timer"]


@dataclass(frozen=True)
class ServerState:
    """The role, term, vote and timer of a server at one moment.

    Attributes:
        role: The server's role, or "down".
        vote: The server that received this server's vote in the current term, or None.
        expires_ms: The time at which the election timer expires, or None if it is not running.
    """

    role: str
    term: int
    vote: int | None = None
    expires_ms: float | None = None

    def cells(self, server: int, at_ms: float) -> list[str]:
        """Return the state at time `at_ms` as a table row that matches `STATE_HEADER`."""
        vote = "" if self.vote is None else f"S{self.vote}"
        # Show at least 0 ms, because a busy server handles its expired timer late.
        left = "" if self.expires_ms is None else f"{max(0, self.expires_ms - at_ms):,.0f} ms"
        return [f"S{server}", self.role, str(self.term), vote, left]

    def after(self, event: TraceEvent) -> ServerState:
        """Return the state that results from an event at this server."""
        kind = event.event
        new_role = event.role if kind == "become" else _ROLES.get(kind)
        role = new_role or self.role
        term = self.term
        if kind in ("adopt", "restart") and event.term is not None:
            term = event.term
        vote = self.vote
        if kind == "vote":
            vote = event.peer
        elif term != self.term:
            vote = None
        expires_ms = None if role in ("leader", "down") else self.expires_ms
        return ServerState(role, term, vote, expires_ms)


def server_states(transcript: Transcript) -> Iterator[tuple[TraceEvent, list[ServerState]]]:
    cluster = transcript.scenario.cluster
    # If the trial starts with a leader, assume by default that it was elected in term 1.
    starts_with_leader = any(event.broadcast_ms is not None for event in transcript.events[:1])
    default_term = 1 if starts_with_leader else 0
    states = []
    for server, term in enumerate(cluster.terms or [default_term] * cluster.nodes):
        role = "down" if server in cluster.down else "follower"
        states.append(ServerState(role, term))
    timers = iter(sorted(transcript.timers, key=lambda timer: timer.at_ms))
    timer = next(timers, None)
    for event in transcript.events:
        if event.server is not None and not event.is_link_fault:
            states[event.server] = states[event.server].after(event)
        # An expired timer is reset at the same instant, so apply the reset after the timeout event.
        while timer and timer.at_ms <= event.at_ms:
            if timer.at_ms == event.at_ms and event.event == "timeout":
                break
            states[timer.server] = replace(states[timer.server], expires_ms=timer.expires_ms)
            timer = next(timers, None)
        yield event, list(states)
