"""The events of a traced trial, built from the rows of `core/measurement/trace_buffer.py`."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from raftfast._util.limits import NS_PER_MS
from raftfast.core import constants
from raftfast.rules import ROLES
lazy from raftfast.runs.rule_caller import RuleCaller

_EVENTS = {
    constants.TRACE_SENT: "send",
    constants.TRACE_LOST: "lose",
    constants.TRACE_RECEIVED: "receive",
    constants.TRACE_TIMEOUT: "timeout",
    constants.TRACE_ROLE: "become",
    constants.TRACE_TERM: "adopt",
    constants.TRACE_VOTE: "vote",
    constants.TRACE_INITIAL_LEADER: "lead",
    constants.TRACE_INITIAL_CRASH: "crash",
    constants.TRACE_CRASH: "crash",
    constants.TRACE_RESTART: "restart",
    constants.TRACE_PAUSE: "pause",
    constants.TRACE_RESUME: "resume",
    constants.TRACE_WRITE: "write",
    constants.TRACE_COMMIT: "commit",
}
_LINK_FAULTS = {
    getattr(constants, f"FAULT_{name.upper()}"): name
    for name in ("partition", "heal", "block", "unblock", "slow", "isolate")
}
_LINK_FAULTS |= {-kind: f"{name} end" for kind, name in _LINK_FAULTS.items()}
_VERBS = {
    "lead": "leads",
    "adopt": "adopts",
    "commit": "commits the first entry of",
    "crash": "crashes in",
    "restart": "restarts in",
    "pause": "pauses in",
    "resume": "resumes in",
}
# The texts say only that a fault ends, because an overlapping fault may still affect the link.
_LINK_TEXTS = {
    "block": "{} blocked",
    "unblock": "{} unblocked",
    "slow": "{} slower by {}",
    "block end": "block of {} ends",
    "slow end": "delay of {} by {} ends",
    "isolate": "all links of {} blocked",
    "isolate end": "isolation of {} ends",
}
_REQUESTS = (constants.PACKET_VOTE_REQUEST, constants.PACKET_PRE_VOTE_REQUEST)
_RESPONSES = (constants.PACKET_VOTE_RESPONSE, constants.PACKET_PRE_VOTE_RESPONSE)

Sides = tuple[tuple[int, ...], ...]


@dataclass(frozen=True)
class TraceEvent:
    """One server event or link event. Fields that do not apply to the event are None.

    The fields are the columns of `trace --format csv`. Add new fields at the end, because programs
    read the columns by position.

    Attributes:
        at_ms: The time of the event.
        server: The server at which the event happens, or the sender on a link.
        event: The kind of event. Message events are send, receive and lose (sent, but lost in
            transit). Server events are timeout, become (a new role), adopt (a new term), vote, lead
            (the leader at the start), write (of entries), commit, crash, restart, pause and resume.
            The event rule is an action of a user's rule, for the preceding message or timeout.
            Link faults are partition, heal, block, unblock, slow, isolate, partition end,
            block end, slow end and isolate end.
        term: The term of the message or of the server.
        peer: The server at the other end of a message, the candidate that received a vote, or the
            receiver on a link.
        message: The kind of message, such as "vote request".
        role: The server's new role or, for a timeout, its current role.
        before: The server's previous role.
        arrives_ms: The time at which a sent message will arrive.
        granted: Whether a vote response or pre-vote response grants the vote.
        broadcast_ms: The time at which the initial leader sent its last heartbeat.
        repeated_ms: The time at which a lost message will be sent again.
        written_ms: The time at which a slow write finishes.
        groups: The servers in each group of the partition that begins or ends.
        add_ms: The extra latency of a slow link.
        longer_log: For a received vote request or pre-vote request, whether the receiver's log is
            longer than the candidate's.
        action: What a rule has called, such as "refuse()" or "set_timer(150)".
        sides: The sides that exist once a partition has begun or ended, given all cuts that are
            active. No message can pass between two sides.
        timeout_ms: With a user's formula or class, the length of the timer that has expired, or of
            the timer that a new candidate or pre-candidate has started.
        began_ms: The time at which that expired timer began.
    """

    at_ms: float
    server: int | None
    event: str
    term: int | None = None
    peer: int | None = None
    message: str | None = None
    role: str | None = None
    before: str | None = None
    arrives_ms: float | None = None
    granted: bool | None = None
    broadcast_ms: float | None = None
    repeated_ms: float | None = None
    written_ms: float | None = None
    groups: Sides | None = None
    add_ms: float | None = None
    longer_log: bool | None = None
    sides: Sides | None = None
    action: str | None = None
    timeout_ms: float | None = None
    began_ms: float | None = None

    def line(self) -> str:
        return f"{self.at_ms:12.6f}  {self.place():4} {self.words()}"

    def place(self) -> str:
        """Return the event's server, such as "S1", or "" for a link fault."""
        return "" if self.is_link_fault else f"S{self.server}"

    @property
    def is_link_fault(self) -> bool:
        return self.term is None

    def words(self) -> str:
        """Return a description of the event, without its time and server."""
        if self.is_link_fault:
            return link_fault_text([self])
        if self.event in ("send", "lose", "receive"):
            return self._message_text()
        if self.event == "timeout":
            what = "heartbeat is due" if self.role == "leader" else "timer expires"
            return f"{what} in term {self.term}{self._timeout_text()}"
        if self.event == "become":
            change = f"becomes {self.role} in term {self.term} (was {self.before})"
            return change + self._timeout_text()
        if self.event == "vote":
            whom = "itself" if self.peer == self.server else f"S{self.peer}"
            return f"votes for {whom} in term {self.term}"
        return self._state_text()

    def _timeout_text(self) -> str:
        if self.timeout_ms is None:
            return ""
        if self.began_ms is None:
            return f", new timeout {self.timeout_ms:.3f}"
        return f" (timeout {self.timeout_ms:.3f}, began at {self.began_ms:.6f})"

    def _state_text(self) -> str:
        if self.event == "rule":
            return f"calls {self.action}"
        if self.event == "write":
            return f"writes to its disk until {self.written_ms:.6f}"
        if self.broadcast_ms is None:
            return f"{_VERBS[self.event]} term {self.term}"
        verb = "crashes as the leader of" if self.event == "crash" else "leads"
        return f"{verb} term {self.term}; its last heartbeat was sent at {self.broadcast_ms:.6f}"

    def _message_text(self) -> str:
        verdict = {None: "", True: " (granted)", False: " (refused)"}[self.granted]
        text = f"{self.message}, term {self.term}{verdict}"
        if self.event == "receive":
            return f"<- S{self.peer:<3} {text}"
        if self.event == "lose":
            again = "" if self.repeated_ms is None else f", sent again at {self.repeated_ms:.6f}"
            return f"-> S{self.peer:<3} {text}: lost{again}"
        return f"-> S{self.peer:<3} {text}, arrives {self.arrives_ms:.6f}"


@dataclass(frozen=True)
class Timer:
    """An election timer that was set at `at_ms`.

    It expires at `expires_ms`, unless it is reset or stopped first.
    """

    at_ms: float
    server: int
    expires_ms: float


def servers_text(servers: Sequence[int]) -> str:
    """Format server ids as a string such as "S0 S1"."""
    return " ".join(f"S{server}" for server in servers)


def link_fault_text(events: Sequence[TraceEvent]) -> str:
    """Return one description for several link faults that differ only in their link."""
    event = events[0]
    if event.groups is not None:
        return _partition_text(event.event, event.groups, event.sides or event.groups)
    if event.event == "heal":
        return "all links healed"
    if event.peer is None:
        servers = " ".join(f"S{event.server}" for event in events)
        return _LINK_TEXTS[event.event].format(servers)
    links = ", ".join(f"S{event.server} -> S{event.peer}" for event in events)
    delay = "" if event.add_ms is None else f"{event.add_ms:g} ms"
    noun = "link" if len(events) == 1 else "links"
    return _LINK_TEXTS[event.event].format(f"{noun} {links}", delay)


def _partition_text(name: str, groups: Sides, sides: Sides) -> str:
    if name == "partition":
        note = "" if sides == groups else " (earlier cuts remain)"
        return f"partition: {_sides_text(sides)}{note}"
    if len(sides) == 1:
        return f"partition ends: {_sides_text(groups)}"
    return f"partition ends: {_sides_text(groups)} (other cuts leave {_sides_text(sides)})"


def _sides_text(sides: Sides) -> str:
    return " | ".join(servers_text(side) for side in sides)


def decode(
    rows: Sequence[int], rules: RuleCaller | None, *, shows_timeouts: bool
) -> tuple[list[TraceEvent], list[Timer]]:
    """Return the events and the election timers in the rows of a `TraceBuffer`, in their order."""
    decoded = list(_decoded(rows, rules))
    timers = [item.timer for item in decoded if isinstance(item, _ChosenTimeout)]
    if shows_timeouts:
        return _with_timeouts(decoded), timers
    return [item for item in decoded if isinstance(item, TraceEvent)], timers


class _ChosenTimeout(NamedTuple):
    timer: Timer
    began_ms: float
    timeout_ms: float


def _with_timeouts(decoded: Iterable[TraceEvent | _ChosenTimeout]) -> list[TraceEvent]:
    events: list[TraceEvent] = []
    running: dict[int | None, _ChosenTimeout] = {}
    campaigns: dict[int | None, int] = {}  # the place of each campaign that has no timer yet
    set_by_rule: set[int | None] = set()
    for item in decoded:
        if isinstance(item, _ChosenTimeout):
            timer = item.timer
            running[timer.server] = item
            if timer.server in set_by_rule:
                set_by_rule.remove(timer.server)
                running[timer.server] = _ChosenTimeout(
                    timer, timer.at_ms, timer.expires_ms - timer.at_ms
                )
            if (place := campaigns.pop(timer.server, None)) is not None:
                events[place] = replace(events[place], timeout_ms=running[timer.server].timeout_ms)
            continue

        event = item
        if event.event == "timeout" and event.role != "leader" and event.server in running:
            _, began_ms, timeout_ms = running[event.server]
            event = replace(event, timeout_ms=timeout_ms, began_ms=began_ms)
        elif event.event == "become":
            campaigns.pop(event.server, None)
            if event.role in ("candidate", "pre-candidate"):
                campaigns[event.server] = len(events)
            elif event.role == "leader":
                set_by_rule.discard(event.server)
        elif (event.action or "").startswith("set_timer"):
            set_by_rule.add(event.server)
        events.append(event)
    return events


def _decoded(
    rows: Sequence[int], rules: RuleCaller | None
) -> Iterator[TraceEvent | _ChosenTimeout]:
    rule_actions = iter(rules.traced if rules else ())
    group_of: dict[int, int] = {}
    side_of: dict[int, int] = {}
    for i in range(0, len(rows), 8):
        row = rows[i : i + 8]
        at_ns, event, server, peer, kind, term, payload, expiry_ns = row
        at_ms = at_ns / NS_PER_MS
        if event == constants.TRACE_TIMER:
            timer = Timer(at_ms, server, expiry_ns / NS_PER_MS)
            yield _ChosenTimeout(timer, term / NS_PER_MS, payload / NS_PER_MS)
        elif event == constants.TRACE_SIDE:
            group_of[server] = kind
            side_of[server] = peer
        elif event in (constants.TRACE_SENT, constants.TRACE_LOST, constants.TRACE_RECEIVED):
            yield _message_event(_EVENTS[event], row, rules)
        elif event == constants.TRACE_RULE:
            for action in next(rule_actions):
                yield TraceEvent(at_ms, server, "rule", term, action=action)
        elif event != constants.TRACE_LINKS:
            yield _server_event(row)
        elif abs(kind) == constants.FAULT_PARTITION:
            name = _LINK_FAULTS[kind]
            yield TraceEvent(at_ms, None, name, groups=_sides(group_of), sides=_sides(side_of))
        else:
            yield _link_fault(at_ms, _LINK_FAULTS[kind], server, peer, payload)


def _server_event(row: Sequence[int]) -> TraceEvent:
    at_ns, event, server, peer, kind, term, _, arrival_ns = row
    at_ms = at_ns / NS_PER_MS
    name = _EVENTS[event]
    if name == "become":
        return TraceEvent(at_ms, server, name, term, role=ROLES[kind], before=ROLES[peer])
    if name == "vote":
        return TraceEvent(at_ms, server, name, term, peer=peer)
    if name == "write":
        return TraceEvent(at_ms, server, name, term, written_ms=arrival_ns / NS_PER_MS)
    if name == "timeout":
        return TraceEvent(at_ms, server, name, term, role=ROLES[kind])
    if event in (constants.TRACE_INITIAL_CRASH, constants.TRACE_INITIAL_LEADER):
        return TraceEvent(at_ms, server, name, term, broadcast_ms=arrival_ns / NS_PER_MS)
    return TraceEvent(at_ms, server, name, term)


def _message_event(name: str, row: Sequence[int], rules: RuleCaller | None) -> TraceEvent:
    """Return the event for a row in which a message is sent, lost or received."""
    at_ns, _, server, peer, kind, term, payload, arrival_ns = row
    if rules and kind in (*_REQUESTS, *_RESPONSES):
        payload = rules.unpack(payload).payload
    arrives_ms = repeated_ms = longer_log = None
    if name == "send":
        arrives_ms = arrival_ns / NS_PER_MS
    elif name == "lose" and arrival_ns:
        repeated_ms = arrival_ns / NS_PER_MS
    elif name == "receive" and kind in _REQUESTS:
        receiver_log = arrival_ns  # In these rows, the last column holds the receiver's log.
        candidate_log = payload & ~constants.TRANSFER_FLAG
        longer_log = receiver_log > candidate_log
    return TraceEvent(
        at_ns / NS_PER_MS,
        server,
        name,
        term,
        peer=peer,
        message=constants.MESSAGES[kind],
        granted=bool(payload) if kind in _RESPONSES else None,
        arrives_ms=arrives_ms,
        repeated_ms=repeated_ms,
        longer_log=longer_log,
    )


def _sides(label_of: Mapping[int, int]) -> Sides:
    """Group the servers that have the same label."""
    sides: dict[int, list[int]] = {}
    for server, label in label_of.items():
        sides.setdefault(label, []).append(server)
    return tuple(tuple(side) for side in sides.values())


def _link_fault(at_ms: float, name: str, sender: int, to: int, amount: int) -> TraceEvent:
    if name == "heal":
        return TraceEvent(at_ms, None, name)
    if name in ("isolate", "isolate end"):
        return TraceEvent(at_ms, sender, name)
    add_ms = amount / NS_PER_MS if name in ("slow", "slow end") else None
    return TraceEvent(at_ms, sender, name, peer=to, add_ms=add_ms)
