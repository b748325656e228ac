"""Reads the logs of Consul, Nomad, Vault and OpenBao, which all use hashicorp/raft.

At least once per leader lease, a leader checks how long ago it last heard from each follower. It
logs the elapsed time if this exceeds the lease. At the default log level, it logs only times of up
to three leases (see `checkLeaderLease` in raft.go).

A leader that has stalled runs the check late, so the logged time is the length of the stall. A
leader that is cut off from the network runs the check on time, so the logged time is about one
lease, no matter how long the outage lasts.
"""

import json
import math
import re
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from itertools import accumulate, pairwise
from typing import NamedTuple

from raftfast._util.units import compound_ms
from raftfast.tuning.clusters.cluster_data import Stall
from raftfast.tuning.clusters.logs.process_log import ProcessLog, parse_host, quote
from raftfast.tuning.clusters.logs.timestamps import LogClock, Time
from raftfast.tuning.clusters.metrics.member_series import Spans
from raftfast.tuning.clusters.outages import Sign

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
    rb"|(?P<lost>heartbeat timeout (?:from \S+ )?reached)|(?P<unreachable>failed to heartbeat to)"
    rb"|(?P<reached>pipelining replication)|(?P<removed>removed peer)"
    rb"|(?P<denied>since we have a leader)|(?P<announced>new leader elected)"
    rb"|(?P<transferred>transferred leadership)"
    rb"|(?P<transferring>transferring leadership|starting leadership transfer)"
    rb"|(?P<resigning>stepping down from active operation|removed ourself)"
    rb"|(?P<leaving>server starting leave|marked as sealed)"
    rb"|(?P<initialised>security barrier initialized)",
    re.IGNORECASE,
)
_MARKS = re.compile(
    rb"raft|transferr|from active operation|starting leave|as sealed|barrier init|New leader"
)
"""Every line that matches `_EVENT` contains one of these strings, which are faster to find."""
_OPTIONAL = ("campaign", "lost", "unreachable", "reached", "removed", "denied", "announced")
"""The kinds of lines that do not count as `unread` if they have no timestamp."""
_INFO = (
    b"INFO",
    b'"info',
    b"Node at ",
    b"nitial configuration",
    b"lection won",
    b"New leader elected",
    b"cluster leadership acquired",
    b"pipelining replication",
    b"tarting snapshot up to",
    b"snapshot complete up to",
    b"raft: Snapshot to ",
    b"ompacting logs",
    b"serf: EventMember",
)
"""The tags of the info level, and messages of that level, because syslog can omit the tags."""
_CONTACT = re.compile(
    rb"server-id=(\S+) time=\W?([\d.]+[^\s\"\\]+)|ailed to contact (\S+) in ([\d.]+[^\s\"\\]+)"
)
_ADDRESS = rb"([\w.:\[\]-]+:\d+)"
_LEADER = re.compile(rb'\b[Ll]eader(?:-address)?[\\":=]+ ?[\\"]*' + _ADDRESS)
# These patterns match text, JSON, and the text of versions without server ids. In text, a server
# appears as "{Voter ID ADDRESS}", and "oter" also matches "Nonvoter".
_PEERS = {
    "newer": re.compile(rb'oter ([^\s}]+) [^\s}]+\}|\bID\W+([^\s"\\]+)|peer (\S+) has newer'),
    "reached": re.compile(rb'oter ([^\s}]+) [^\s}]+\}|\bID\W+([^\s"\\]+)|to peer ' + _ADDRESS),
    "follower": _LEADER,
    "denied": _LEADER,
    "announced": re.compile(rb'(?:\bpayload[\\":= ]+|elected: (?!payload=))([^\s"\\]+)'),
    "lost": re.compile(rb'(?:last-leader(?:-addr)?|timeout from )[\\":=]+ ?"?' + _ADDRESS),
    "unreachable": re.compile(rb'(?:\bpeer[\\":= ]+|heartbeat to )' + _ADDRESS),
}
_PEER_ADDRESS = re.compile(rb'(?:oter \S+ |\bAddress[\\": ]+)' + _ADDRESS)
_OWN_ADDRESS = re.compile(rb"Node at " + _ADDRESS)
_PRE_VOTE = re.compile(rb"pre-vote (?:successful|campaign|request)")
_TERM = re.compile(rb'\bterm[\\":= ]+(\d{1,19})')
_ERROR = re.compile(rb"\[ERR(?:OR)?\] +(?:[\w.]+: )*|@level\W+error")
_ABOUT_PEER = re.compile(
    rb"heartbeat to|appendentries|request(?:pre)?vote|pipeline|decode incoming|flush response"
    rb"|accept connection|(?:send|install) snapshot|retry join|raft challenge",
    re.IGNORECASE,
)
"""Matches errors on the connection to a peer. A leader never steps down because of them."""
_UNFIT = re.compile(
    rb"establish leadership|error restoring leases|error performing key upgrades"
    rb"|(?:post-unseal|cluster|leader advertisement) setup failed"
)
"""Matches the errors after which a new leader gives up its role in an orderly way. Consul and Nomad
transfer the leadership, and Vault does so or seals itself."""
_BUILD_DATE = re.compile(rb"Version: .*\bbuilt |Build Date: ")
"""Matches the line of a server's banner whose date is not the time of the line."""
_EDGE_LINES = 50
"""This many lines at each end of a block are searched for a timestamp. A banner has fewer."""
_ERROR_S = 1.0
"""An error is quoted if the leader steps down within this many seconds."""
FOLLOWER_TIMEOUTS = 4
"""A follower without a leader campaigns within this many election timeouts."""
_REWIND_S = 2.0
"""If the time goes back by more than this many seconds, another log begins in the same file."""
_FIRST_RELEASE_S = datetime(2014, 1, 1, tzinfo=UTC).timestamp()
"""An earlier time comes from a clock that was not yet set, and does not extend the log."""
_NS_PER_MS = 1e6
SAME_CHECK_S = 0.05
"""The longest time in seconds between log lines that belong to the same lease check."""
_STEP_DOWN_LEASES = 3
"""Even a slow leader logs its step-down within this many leases of a failed lease check."""
LATE_FACTOR = 1.05
"""A lease check counts as late if it reports more than this many leases without contact."""


class ServerEvent(NamedTuple):
    """A log line. Its kind is a group of `_EVENT`, or "exit", or a kind of error.

    The kinds of errors are "failed commit", "unfit" (see `_UNFIT`) and "error".
    """

    at_s: float
    kind: str
    peer: str = ""
    """The id or the address of the server that the line is about."""
    silent_ms: float = 0.0
    peer_address: str = ""
    term: int = 0
    """The term that the writer campaigns for or has won, or 0 if it is unknown."""
    address: str = ""
    """The writer's own address, if the line states it."""
    host: str = ""
    error: str = ""
    part: int = 0
    """The number of the line's log within a file to which several logs were appended."""


@dataclass
class HashicorpLog:
    """The facts in one member's log. Pass blocks of whole lines to `add` in order."""

    source: str
    _clock: LogClock
    system: str | None = None
    events: list[ServerEvent] = field(default_factory=list)
    times_s: list[float] = field(default_factory=list)
    """The Unix times of a sample of the lines, including the first and last lines."""
    has_info: bool = False
    unread: int = 0
    """The number of lines about contacts or leaders whose timestamp or duration is unreadable."""
    process: ProcessLog | None = None
    """The starts and exits of the server's process. It is None until the system is identified."""
    voters: int = 0
    """The number of voters when the member last started, or 0 if it is unknown."""
    has_pre_vote: bool = False
    hosts: set[str] = field(default_factory=set)
    """The hosts that wrote Raft lines, if the file names them."""
    _unsettled: list[tuple[Time, ServerEvent]] = field(default_factory=list)
    """The events so far, with timestamps that may lack their year until `finish`."""
    _samples: list[Time] = field(default_factory=list)
    _error_line: bytes = b""
    """The latest line with a local error, which is kept because a step-down may follow it."""

    @property
    def failed_contacts(self) -> list[ServerEvent]:
        return [event for event in self.events if event.kind == "contact"]

    def add(self, block: bytes) -> None:
        if self.system is None and (system_match := _SYSTEM.search(block)):
            self.system = str(system_match.lastgroup)
            self.process = ProcessLog(self.system, self._clock)
        if self.process is None:
            return
        self.has_info = self.has_info or any(mark in block for mark in _INFO)
        self.has_pre_vote = self.has_pre_vote or bool(_PRE_VOTE.search(block))
        lines = block.strip().splitlines()
        self._sample_first_time(lines[:_EDGE_LINES])
        self._sample_first_time(lines[:-_EDGE_LINES:-1])
        for line in lines:
            if _MARKS.search(line) and (match := _EVENT.search(line)):
                self._add_event(match.lastgroup or "", line)
            elif _is_local_error(line):
                self._error_line = line
                self._add_late_error()
            elif b"raft" in line:
                self.hosts.add(parse_host(line))
        for offset in sorted(self.process.relevant_offsets(block)):
            self.process.add(block, offset)

    def _sample_first_time(self, lines: Sequence[bytes]) -> None:
        for line in lines:
            if not _BUILD_DATE.search(line) and (time := self._clock.read(line)):
                self._samples.append(time)
                return

    def finish(self) -> None:
        unix_time_s = self._clock.settled
        events = [event._replace(at_s=unix_time_s(time)) for time, event in self._unsettled]
        self._unsettled.clear()
        self.hosts.update(event.host for event in events)
        self.hosts.discard("")
        steps_s = [b.at_s - a.at_s for a, b in pairwise(events)]
        if any(steps_s) and max(steps_s) <= 0:
            events.reverse()  # Log collectors export the latest line first.
        self.times_s = [unix_time_s(time) for time in self._samples]
        self.times_s += [event.at_s for event in events]
        if max(self.times_s, default=0.0) > _FIRST_RELEASE_S:
            self.times_s = [at_s for at_s in self.times_s if at_s > _FIRST_RELEASE_S]

        rewinds = (b.at_s < a.at_s - _REWIND_S for a, b in pairwise(events))
        parts = list(accumulate(rewinds, initial=0))
        has_several_logs = parts[-1] > 0
        if has_several_logs and not events[0].host:
            # Without hosts, only `part` tells the servers apart. Exits lack it, so omit them.
            events = [event._replace(part=part) for event, part in zip(events, parts, strict=True)]
        elif self.process:
            exits = (event for event in self.process.events() if event.kind == "exit")
            events += (ServerEvent(event.at_s, "exit", host=event.host) for event in exits)
        self.events = sorted(dict.fromkeys(events), key=lambda event: event.at_s)

    def _add_event(self, kind: str, line: bytes) -> None:
        time = self._clock.read(line)
        peer, silent_ms = _contact(line) if kind == "contact" else ("", 0.0)
        if time is None and kind in _OPTIONAL:
            return
        if time is None or (kind == "contact" and not silent_ms):
            self.unread += 1
            return
        if kind == "start":
            self.voters = line.count(b"Suffrage:Voter")
            self._error_line = b""  # Becoming a follower at startup is not a step-down.
        elif kind == "follower" or (kind == "leaving" and _UNFIT.search(self._error_line)):
            self._add_error(time)
            self._error_line = b""
        if kind in _PEERS:
            peer = _field(_PEERS[kind], line)
        event = ServerEvent(
            time.at_s,
            kind,
            peer=peer,
            silent_ms=silent_ms,
            peer_address=_field(_PEER_ADDRESS, line) if kind in ("newer", "reached") else "",
            term=int(_field(_TERM, line) or 0),
            address=_field(_OWN_ADDRESS, line),
            host=parse_host(line),
        )
        self._unsettled.append((time, event))

    def _add_late_error(self) -> None:
        """Add an error that Vault logged only after its new leader had already handed over."""
        if not _UNFIT.search(self._error_line):
            return
        if [event.kind for _, event in self._unsettled[-2:]] == ["leader", "follower"]:
            step_down, _ = self._unsettled[-1]
            self._add_error(step_down)

    def _add_error(self, step_down: Time) -> None:
        line = self._error_line
        time = self._clock.read(line)
        level = _ERROR.search(line)
        if time and level and abs(step_down.at_s - time.at_s) <= _ERROR_S:
            error = quote(line, level.end())
            event = ServerEvent(
                step_down.at_s, _error_kind(line), host=parse_host(line), error=error
            )
            self._unsettled.append((step_down, event))

    def signs(self, campaigning: Spans, brief_s: Collection[float]) -> Iterator[Sign]:
        """Yield the signs of an outage, which say what state the member was in.

        It "lacks" a leader, has "found" one, was a "brief" leader that did not last, has made a
        "start", or is merely "alive".

        `campaigning` holds the times shortly before any campaign, and `brief_s` the times at which
        brief leaders were elected.
        """
        has_campaigned = False
        for at_s, kind, *_ in self.events:
            # A candidate also becomes a follower to vote for a competitor, which may also fail.
            follows_leader = kind == "follower" and not (has_campaigned and campaigning.has(at_s))
            if kind == "campaign":
                has_campaigned = True
                yield Sign(at_s, self.source, "lacks")
            elif kind == "start":
                yield Sign(at_s, self.source, "start")
            elif kind == "leader" and at_s in brief_s:
                yield Sign(at_s, self.source, "brief")
            elif kind == "leader" or follows_leader:
                has_campaigned = False
                yield Sign(at_s, self.source, "found")
            elif kind == "follower":
                yield Sign(at_s, self.source, "alive")

    def step_downs(self, lease_ms: float) -> tuple[list[Stall], list[float]]:
        """Return the stalls of known length, and the times of step-downs for lack of a quorum."""
        by_writer: dict[tuple[str, int], list[Stall]] = {}
        warned_s: dict[str, float] = {}
        before_step_down = _final_contacts(self.events, lease_ms)
        for check in _lease_checks(self.failed_contacts):
            # Use only the first line since a follower fell silent. A follower that is down is
            # logged repeatedly, and its later lines do not show how late the check ran.
            first_warnings = [
                event
                for event in check
                if event.at_s - warned_s.get(event.peer, -math.inf) > event.silent_ms / 1000
            ]
            warned_s |= {event.peer: event.at_s for event in check}
            length_ms = min((event.silent_ms for event in first_warnings), default=0.0)
            is_late = length_ms > LATE_FACTOR * lease_ms
            has_stepped_down = not before_step_down.isdisjoint(first_warnings)
            if is_late and has_stepped_down:
                earlier = by_writer.setdefault((check[0].host, check[0].part), [])
                end_s = check[0].at_s
                start_s = end_s - length_ms / 1000
                # Merge overlaps, because a slow leader logs one stall in lines that are far apart.
                while earlier and start_s < earlier[-1].end_s:
                    length_ms = max(length_ms, earlier.pop().length_ms)
                earlier.append(Stall(end_s, length_ms, self.source, "lease"))
        stalls = [stall for own_stalls in by_writer.values() for stall in own_stalls]
        return stalls, [event.at_s for event in self.events if event.kind == "quorum"]


def _field(pattern: re.Pattern[bytes], line: bytes) -> str:
    """Return the group of whichever alternative matches. Each alternative has one group."""
    match = pattern.search(line)
    return match[match.lastindex or 1].decode(errors="replace") if match else ""


def _is_local_error(line: bytes) -> bool:
    is_relevant = b"raft" in line or bool(_UNFIT.search(line))
    return is_relevant and bool(_ERROR.search(line)) and not _ABOUT_PEER.search(line)


def _error_kind(line: bytes) -> str:
    if _UNFIT.search(line):
        return "unfit"
    return "failed commit" if b"failed to commit" in line.lower() else "error"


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
    except ValueError, LookupError, TypeError, OverflowError, RecursionError:
        return "", 0.0


def _final_contacts(events: Sequence[ServerEvent], lease_ms: float) -> set[ServerEvent]:
    """Return the last line about each silent follower that a leader logged as it stepped down.

    A stall counts only with such a line, because a leader that stays has merely lost a minority.
    """
    delay_s = _STEP_DOWN_LEASES * lease_ms / 1000
    latest: dict[tuple[str, int], dict[str, ServerEvent]] = {}
    final: set[ServerEvent] = set()
    for event in events:
        writer = event.host, event.part
        if event.kind == "contact":
            latest.setdefault(writer, {})[event.peer] = event
        elif event.kind in ("quorum", "follower", "newer"):
            contacts = latest.pop(writer, {}).values()
            final.update(contact for contact in contacts if event.at_s - contact.at_s <= delay_s)
    return final


def _lease_checks(contacts: Sequence[ServerEvent]) -> list[list[ServerEvent]]:
    """Group "failed to contact" events by the lease check that logged them."""
    checks: list[list[ServerEvent]] = []
    for event in contacts:
        if checks and event.at_s - checks[-1][0].at_s <= SAME_CHECK_S:
            checks[-1].append(event)
        else:
            checks.append([event])
    return checks
