"""Reads the logs of Consul, Nomad, Vault and OpenBao, which all use hashicorp/raft.

At least once per leader lease, a leader checks how long ago it last heard from each follower. It
logs the elapsed time if this exceeds the lease. At the default log level, it logs only times of up
to three leases (see `checkLeaderLease` in raft.go).

A leader that has stalled runs the check late, so the logged time is the length of the stall. A
leader that is cut off from the network runs the check on time, so the logged time is about one
lease, no matter how long the outage lasts.
"""

from __future__ import annotations

import json
import math
import os
import re
from bisect import bisect_left, bisect_right
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from itertools import pairwise
from typing import NamedTuple

from ..._util.units import DAY_S, compound_ms
from ...errors import InputError
from ...scenarios.scenario import Scenario
from .cluster_data import (
    Cause,
    ClusterData,
    Election,
    Histogram,
    LoggedFailure,
    Member,
    Outage,
    Stall,
)
from .log_times import LogClock
from .member_series import Spans
from .outages import GAP_S, Sign, distinct, outages
from .process_log import ProcessLog, quote
from .shutdowns import Events, as_outages, crashes, shutdowns, with_files

# Identifies the system by the name of its logger or, in older versions, by its port.
_SYSTEM = re.compile(
    rb"\b(?:(?P<consul>server\.raft\b|raft: .{,200}:8300\b)|(?P<vault>storage\.raft\b)"
    rb"|(?P<nomad>nomad\.raft\b|raft: .{,200}:4647\b))"
)
_EVENT = re.compile(
    rb"(?P<quorum>failed to contact quorum)|(?P<contact>failed to contact\b)"
    rb"|(?P<leader>entering leader state)|(?P<start>initial configuration)"
    rb"|(?P<follower>entering follower state)|(?P<newer>has newer term)"
    rb"|(?P<campaign>entering candidate state|election timeout reached)"
    rb"|(?P<transfer>transferring leadership|leadership transfer)",
    re.IGNORECASE,
)
_CONTACT = re.compile(
    rb"server-id=(\S+) time=\W?([\d.]+[^\s\"\\]+)|ailed to contact (\S+) in ([\d.]+[^\s\"\\]+)"
)
# Matches the peer that has a newer term, in text, in JSON and in versions without server ids.
_NEWER = re.compile(rb'oter ([^\s}]+) [^\s}]+\}|\bID\W+([^\s"\\]+)|peer (\S+) has newer')
_ERROR = re.compile(rb"\[ERR(?:OR)?\] +(?:[\w.]+: )*|@level\W+error")
_ABOUT_PEER = re.compile(rb"heartbeat to|appendentries|requestvote|pipeline|decode incoming", re.I)
"""Matches errors that a leader repeats while a follower is down, and that do not depose it."""
_ERROR_S = 1.0
"""An error is quoted if the leader steps down within this many seconds."""
_FIRST_TIMEOUTS = {"consul": 3, "nomad": 3, "vault": 7}
"""A member that starts without a leader campaigns within this many election timeouts. Vault
triples its timeouts at first."""
_FOLLOWER_TIMEOUTS = 4
"""A follower without a leader campaigns within this many election timeouts."""
_NS_PER_MS = 1e6
_AT_ONCE_S = 0.05
"""The longest time in seconds between log lines that belong to the same lease check."""
_LATE = 1.05
"""A lease check counts as late if it reports more than this many leases without contact."""
_FOLLOWS_S = 120.0
"""An event must occur within this many seconds of an election to count as its cause."""
_DOWN_S = 3600.0
"""A leader that starts again within this many seconds of an election had stopped before it."""
_MEMBERS_MIN = 3


class _Event(NamedTuple):
    at_s: float
    kind: str
    peer: str = ""
    silent_ms: float = 0.0


@dataclass
class HashicorpLog:
    """The facts in one member's log. Pass blocks of whole lines to `add` in order."""

    source: str
    _clock: LogClock
    system: str | None = None
    events: list[_Event] = field(default_factory=list)
    times_s: list[float] = field(default_factory=list)
    """The Unix times of a sample of the lines, including the first and last lines."""
    has_info: bool = False
    unread: int = 0
    """The number of lines about contacts or leaders whose timestamp or duration is unreadable."""
    process: ProcessLog | None = None
    voters: int = 0
    """The number of voters when the member last started, or 0 if it is unknown."""
    errors: list[tuple[float, str]] = field(default_factory=list)
    """The Unix time and the text of each error just before the member became a follower."""
    _error_line: bytes = b""

    def add(self, block: bytes) -> None:
        if self.system is None and (named := _SYSTEM.search(block)):
            self.system = str(named.lastgroup)
            self.process = ProcessLog(self.system, self._clock)
        if self.process is None:
            return
        self.has_info = self.has_info or b"INFO" in block or b'"info' in block
        lines = block.strip().splitlines()
        for ends in (lines[:20], lines[:-20:-1]):
            if time := next(filter(None, map(self._clock.read, ends)), None):
                self.times_s.append(time.at_s)
        for line in lines:
            if b"raft" in line and (match := _EVENT.search(line)):
                self._add_event(match.lastgroup or "", line)
            elif _is_own_error(line):
                self._error_line = line
        for at in sorted(self.process.wanted(block)):
            self.process.add(block, at)

    def finish(self) -> None:
        """Add the year to timestamps that lack it. Call this after the last block."""
        settled = self._clock.settled
        self.events = sorted({x._replace(at_s=settled(x.at_s)) for x in self.events})
        self.errors = [(settled(at_s), error) for at_s, error in self.errors]
        self.times_s = [*map(settled, self.times_s), *(event.at_s for event in self.events)]

    def _add_event(self, kind: str, line: bytes) -> None:
        time = self._clock.read(line)
        peer, silent_ms = _contact(line) if kind == "contact" else ("", 0.0)
        if kind == "newer" and (match := _NEWER.search(line)):
            peer = match[match.lastindex or 1].decode(errors="replace")
        if time is None and kind == "campaign":
            return
        if time is None or (kind == "contact" and not silent_ms):
            self.unread += 1
        else:
            self.events.append(_Event(time.at_s, kind, peer, silent_ms))
            if kind == "start":
                self.voters = line.count(b"Suffrage:Voter")
            elif kind == "follower":
                self._add_error(time.at_s)

    def _add_error(self, at_s: float) -> None:
        line, self._error_line = self._error_line, b""
        time, level = self._clock.read(line), _ERROR.search(line)
        if time and level and abs(at_s - time.at_s) <= _ERROR_S:
            self.errors.append((at_s, quote(line, level.end())))

    def leader_errors(self) -> Iterator[LoggedFailure]:
        """Yield the errors that the member logged just before it stepped down."""
        ends_s = {end.at_s for _, end in self.reigns() if end.kind == "follower"}
        for at_s, error in self.errors:
            # Only a leader commits, so this error counts even if the log begins during its term.
            if at_s in ends_s or "failed to commit" in error.lower():
                yield LoggedFailure(at_s, os.path.basename(self.source), error)

    def reigns(self) -> Iterator[tuple[_Event, _Event]]:
        """Yield each event by which the member became leader, and the event that ended its term."""
        roles = [x for x in self.events if x.kind in ("leader", "follower", "newer", "start")]
        # Lines with the same time are in alphabetical order, but "follower" is the consequence.
        roles.sort(key=lambda event: (event.at_s, event.kind == "follower"))
        roles.append(_Event(max(self.times_s, default=0.0), "end"))
        return (pair for pair in pairwise(roles) if pair[0].kind == "leader")

    def signs(self, campaigning: Spans) -> Iterator[Sign]:
        """Yield the signs of an outage. `campaigning` has the times shortly before any campaign."""
        has_campaigned = False
        for at_s, kind, *_ in self.events:
            # A candidate also becomes a follower to vote for another, who may fail in turn.
            follows = kind == "follower" and not (has_campaigned and campaigning.has(at_s))
            if kind == "campaign":
                has_campaigned = True
                yield Sign(at_s, self.source, "lacks")
            elif kind == "start":
                yield Sign(at_s, self.source, "start")
            elif kind == "leader" or follows:
                has_campaigned = False
                yield Sign(at_s, self.source, "found")

    def step_downs(self, lease_ms: float) -> tuple[list[Stall], list[float]]:
        """Return the stalls of known length, and the times at which the member stepped down."""
        stalls = []
        warned_s: dict[str, float] = {}
        contacts = [event for event in self.events if event.kind == "contact"]
        for check in _checks(contacts):
            # Use only the first line about each follower. A follower that is down is logged at
            # every check, and its later lines do not show how late the check ran.
            first = [
                x for x in check if x.at_s - warned_s.get(x.peer, -math.inf) > x.silent_ms / 1000
            ]
            warned_s |= {event.peer: event.at_s for event in check}
            length_ms = min((event.silent_ms for event in first), default=0.0)
            if length_ms > _LATE * lease_ms:
                stalls.append(Stall(check[0].at_s, length_ms, self.source, "lease"))
        return stalls, [event.at_s for event in self.events if event.kind == "quorum"]


def _is_own_error(line: bytes) -> bool:
    is_relevant = b"raft" in line or b"establish leadership" in line
    return is_relevant and bool(_ERROR.search(line)) and not _ABOUT_PEER.search(line)


def _contact(line: bytes) -> tuple[str, float]:
    """Return the follower and its ms without contact from a line, or 0 ms if it is unreadable."""
    if match := _CONTACT.search(line):
        peer, text = (part.decode(errors="replace") for part in match.groups() if part)
        return peer, compound_ms(text) or 0.0
    try:
        fields = json.loads(line[line.index(b"{") :])
        time = fields["time"]
        silent_ms = (compound_ms(time) or 0.0) if isinstance(time, str) else time / _NS_PER_MS
        return str(fields["server-id"]), silent_ms if 0 < silent_ms < math.inf else 0.0
    except (ValueError, LookupError, TypeError, OverflowError, RecursionError):
        return "", 0.0


def _checks(contacts: Sequence[_Event]) -> list[list[_Event]]:
    """Group "failed to contact" events by the lease check that logged them."""
    checks: list[list[_Event]] = []
    for event in contacts:
        if checks and event.at_s - checks[-1][0].at_s <= _AT_ONCE_S:
            checks[-1].append(event)
        else:
            checks.append([event])
    return checks


def summarise(
    logs: Sequence[HashicorpLog],
    preset: str,
    election_ms: float | None,
    rtt_ms: float | None,
    disk: Histogram | None,
) -> ClusterData:
    """Return the facts in one cluster's logs. `election_ms` is the user's value, if any."""
    logged = Spans((min(log.times_s), max(log.times_s)) for log in logs if log.times_s)
    if not logged.spans:
        raise InputError("has no lines with timestamps", source=logs[0].source)
    defaults = Scenario.preset(preset)
    default_ms = defaults.timeouts.election_ms[0]
    leases_per_timeout = default_ms / defaults.protocol.check_quorum_ms
    current_ms = election_ms or default_ms
    silences_ms = [x.silent_ms for log in logs for x in log.events if x.kind == "contact"]
    logged_ms, notes = _logged_timeout_ms(silences_ms, current_ms, leases_per_timeout)
    if election_ms is None and logged_ms != current_ms:
        election_ms = current_ms = logged_ms
    lease_ms = logged_ms / leases_per_timeout
    stalls, downs_s = [], []
    for log in logs:
        own_stalls, own_downs_s = log.step_downs(lease_ms)
        stalls += own_stalls
        downs_s += own_downs_s
    stalls = sorted({stall.end_s: stall for stall in stalls}.values(), key=lambda x: x.end_s)
    errors = {error.at_s: error for log in logs for error in log.leader_errors()}
    elections = _elections(logs, stalls, sorted({*downs_s}), [*errors], logged_ms)
    peers = max(len({x.peer for x in log.events if x.kind == "contact"}) for log in logs)
    nodes = max(_MEMBERS_MIN, peers + 1) | 1
    if len(logs) < nodes:
        notes.append("A log shows only its own member's stalls; give the logs of all members.")
    days = logged.seconds / DAY_S
    measured = sum(election.cause == "stall" for election in elections)
    files = ((log.source, log.process.events()) for log in logs if log.process)
    events = with_files({}, {}, files)
    size = max(nodes, len(events), *(log.voters for log in logs))
    found = [*_outages(logs, nodes, logged_ms)]
    patience_s = _FIRST_TIMEOUTS[str(logs[0].system)] * logged_ms / 1000
    stopped = shutdowns(events, size, logged_ms, found, patience_s)
    return ClusterData(
        members=tuple(Member(f"server {i + 1}", None, None) for i in range(nodes)),
        leader=None, version=None, preset=preset, heartbeat_ms=None, election_ms=election_ms,
        rtt_ms=tuple(tuple(0.0 if a == b else rtt_ms for b in range(nodes)) for a in range(nodes)),
        fsyncs=disk, fsyncs_per_s=None, stalls=tuple(stalls), stall_threshold_ms=lease_ms,
        elections=elections, days=days, leader_days=days or None, notes=tuple(notes),
        share_at_timeout=float(logged_ms >= current_ms), timeout_changed=logged_ms != current_ms,
        lease_ms=lease_ms, unmeasured_stalls=len({*downs_s}) - measured,
        hides_elections=not any(log.has_info for log in logs),
        outages=(*distinct([*found, *as_outages(stopped, logged_ms)]),), shutdowns=stopped,
        leader_errors=(*errors.values(), *_leader_crashes(events)),
    )  # fmt: skip


def _leader_crashes(events: Events) -> Iterator[LoggedFailure]:
    """Yield the first crash of each elected member before the next election."""
    elected = sorted((x.at_s, name) for name in events for x in events[name] if x.kind == "found")
    leaders = {number: name for number, (_, name) in enumerate(elected, 1)}
    for crash in crashes(events):
        number = bisect_right(elected, (crash.start_s, crash.member))
        if leaders.get(number) == crash.member:
            del leaders[number]
            yield LoggedFailure(crash.start_s, crash.member, crash.error)


def _outages(logs: Sequence[HashicorpLog], nodes: int, timeout_ms: float) -> Iterator[Outage]:
    patience_s = _FOLLOWER_TIMEOUTS * timeout_ms / 1000
    campaigns_s = [x.at_s for log in logs for x in log.events if x.kind == "campaign"]
    # Another campaign may follow the end of the logs.
    campaigns_s.append(max(at_s for log in logs for at_s in log.times_s))
    campaigning = Spans((at_s - patience_s, at_s) for at_s in campaigns_s)
    signs = [sign for log in logs for sign in log.signs(campaigning)]
    covered = {x.source: Spans([(min(x.times_s), max(x.times_s))]) for x in logs if x.times_s}
    # Without info lines, only a pause in the campaigns shows that a leader was found.
    gap_s = GAP_S if all(log.has_info for log in logs) else patience_s
    for outage in outages(signs, covered, nodes, timeout_ms, gap_s):
        yield replace(outage, members=(*map(os.path.basename, outage.members),))


def _logged_timeout_ms(
    silences_ms: Sequence[float], current_ms: float, leases_per_timeout: float
) -> tuple[float, list[str]]:
    """Return the election timeout that applied when the logs were written, and a list of notes.

    A leader never logs a silence that is shorter than its lease, so the shortest logged silence
    gives an upper bound on the timeout multiplier. There is a note only if the result differs from
    the current timeout.
    """
    longest_ms = min(silences_ms, default=math.inf) * leases_per_timeout
    if longest_ms >= current_ms:
        return current_ms, []
    multiplier = max(1, math.floor(longest_ms / 1000))
    note = (
        f"A leader has logged {min(silences_ms):.0f} ms without contact, so the logs were written "
        f"with a multiplier of at most {multiplier}."
    )
    return 1000.0 * multiplier, [note]


def _elections(
    logs: Sequence[HashicorpLog],
    stalls: Sequence[Stall],
    downs_s: list[float],
    errors_s: list[float],
    timeout_ms: float,
) -> tuple[Election, ...]:
    """Return an election for each step-down, and for each new leader without a nearby step-down."""
    ends_s = Spans((stall.end_s - 1, stall.end_s + 1) for stall in stalls)
    causes: list[tuple[float, Cause, str]] = [
        (at_s, "stall" if ends_s.has(at_s) else "quorum", "") for at_s in downs_s
    ]
    events = sorted({event for log in logs for event in log.events})
    quorums, transfers = (
        Spans((x.at_s - _FOLLOWS_S, x.at_s + _FOLLOWS_S) for x in events if x.kind == kind)
        for kind in ("quorum", "transfer")
    )
    starts = sorted({(x.at_s, log.source) for log in logs for x in log.events if x.kind == "start"})
    reigns = {event: end for log in logs for event, end in log.reigns()}
    rejoins = [x for x in _rejoins(logs) if not (quorums.has(x.at_s) or transfers.has(x.at_s))]
    causes += ((x.at_s, "rejoin", x.peer or "a follower") for x in rejoins)
    errors_s = [at_s for at_s in errors_s if not (quorums.has(at_s) or transfers.has(at_s))]
    causes += ((at_s, "error", "") for at_s in errors_s)
    elected = sorted(reigns)
    deposed_s = {bisect_left(elected, (s,)): s for s in (*errors_s, *(x.at_s for x in rejoins))}
    # The leader at the beginning of the logs is the first member that is deposed or restarted.
    end = next((x for x in events if x.kind in ("start", "newer")), None)
    for index, event in enumerate(elected):
        first, last = (bisect_left(starts, (event.at_s + s, "")) for s in (-_FOLLOWS_S, 0))
        started = {source for _, source in starts[first:last]}
        cause: Cause = "unknown"
        if len(started) == len(logs) > 1 and index == 0:
            cause = "first"
        elif transfers.has(event.at_s):
            cause = "transfer"
        elif end and end.kind in ("start", "end") and -_FOLLOWS_S < end.at_s - event.at_s < _DOWN_S:
            cause = "restart"
        is_counted = event.at_s < deposed_s.get(index, -math.inf) + _FOLLOWS_S
        if not (quorums.has(event.at_s) or is_counted):
            causes.append((event.at_s, cause, ""))
        end = reigns[event]
    return tuple(
        Election(at_s, number, None, "", cause, timeout_ms, returned or None)
        for number, (at_s, cause, returned) in enumerate(sorted(causes), 1)
    )


def _rejoins(logs: Sequence[HashicorpLog]) -> Iterator[_Event]:
    """Yield each newer term that deposed a leader, unless that leader was already replaced."""
    events = sorted((x, log.source) for log in logs for x in log.events)
    latest_s, latest_kind, writer = -math.inf, "", ""
    for event, source in events:
        is_leader = (latest_kind, writer) == ("leader", source)
        if event.kind == "newer" and (is_leader or event.at_s > latest_s + _FOLLOWS_S):
            yield event
        elif event.kind != "leader":
            continue
        latest_s, latest_kind, writer = event.at_s, event.kind, source
