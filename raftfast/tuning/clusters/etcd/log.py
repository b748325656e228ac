"""Reads etcd logs in text format (2.3 to 3.4), and in JSON or console format (3.4 to 3.7)."""

import math
import re
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Any, Literal

from raftfast._util.units import DAY_MS, compound_ms
from raftfast.tuning.clusters.cluster_data import HEARTBEAT_MS, Stall
from raftfast.tuning.clusters.logs.lines import LogEntry, entries, line_at, line_starts
from raftfast.tuning.clusters.logs.process_log import ProcessLog
from raftfast.tuning.clusters.logs.timestamps import LogClock, Time

_HEX = rb"([0-9a-f]{1,16})"
_LOST_LEASE = b"eaderelection lost"  # The scheduler writes a capital L.
"""A Kubernetes controller logs this before it exits. k3s and RKE2 share their log with etcd."""
# Every relevant line contains one of these strings. Searching for them is much faster than parsing
# every line.
_MARKS = (
    b"raft.node: ",
    b" became leader at term ",
    b"candidate at term ",
    b" is starting a new election",
    b" message with higher term",
    b"] ignored Msg",
    b"newRaft ",
    b"restarting local member",
    b"restarting member ",
    b" became follower at term ",
    b"received MsgTimeoutNow",
    b"to transfer leadership to",
    b"failed to send out",
    b"exceeded-duration",
    b"exceeded the ",
    b"slow fdatasync",
    b"sync duration of ",
    b"starting an etcd server",
    b"starting etcd server",
    b"starting server... [",
    b"etcd Version: ",
    b"heartbeat = ",
    b"election = ",
    b"etcdserver: name = ",
    b"fast-forwarding ",
    b"{Name:",
    b"switched to configuration voters=",
    b"removed member",
    b"removed peer ",
    b"removed remote peer",
    b"added peer ",
    b"added remote peer",
    b" became active",
    b"since quorum is not active",
    b"because lease has expired",
    _LOST_LEASE,
    b" shutting down",
    # The journal stores a message with control characters as a list of byte values.
    b'"MESSAGE":[',
    b'"MESSAGE": [',
    b'"MESSAGE" : [',
)
_PROBE_MARKS = (b"prober detected unhealthy", b"health check for peer")
_EDGE_PROBES = 200
"""Failed probes are frequent. Info lines show each recovery, so if a log has them, only this many
probes are read at each end of a block."""
_LINE_MAX = 8192
"""The number of bytes that are read from each line. The longest line that etcd logs is its startup
message, at about 3 kB."""
_SAMPLE_BYTES = 32 * _LINE_MAX
"""The distance in bytes between the lines whose timestamps are sampled. The samples show which
period a log covers, even if the log has no relevant lines."""

# The component names that appear in etcd's log lines, except for names that other programs also
# use.
_COMPONENT = (
    rb"(?:embed|etcdmain|etcdserver|etcdhttp|raft|rafthttp|membership|mvcc|wal|lessor|v3compactor|"
    rb"v3rpc|v3_server|osutil|netutil)"
)
_ETCD = re.compile(
    rb"\bcaller\W{1,16}(?:(?:[\w.@-]+/)*%(one)s/|v3@v[\w.-]+/)"
    rb"|[0-9] (?:\[\S+\] )?[A-Z] \| %(one)s[/:]|[\t (]%(one)s/\w+\.go:\d+[\t )]"
    rb"|\betcd[\w.@-]*\[\d+\]: |\d \S+ etcd[\w.@-]*: |>1 \S+ \S+ etcd|_IDENTIFIER\W+etcd"
    rb"|\braft[\d/]{10} [\d:]{8} INFO: |etcd Version: |send out heartbeat on time"
    rb"|starting an etcd server|local-member-id\W" % {b"one": _COMPONENT}
)
_WITHOUT_CALLER = re.compile(rb'\{"level"|' + _ETCD.pattern)
"""Matches the lines of a JSON log from which a collector has removed the field "caller"."""
_OWN_ID = re.compile(rb"local-member-id\W{3,16}" + _HEX + rb"\b")

_RAFT = re.compile(
    rb"raft\.node: %(id)s (?:elected leader %(id)s|lost leader %(id)s"
    rb"|changed leader from %(id)s to %(id)s) at term (\d{1,19})"
    rb"|\b%(id)s became leader at term (\d{1,19})"
    rb"|newRaft %(id)s \[.*term: (\d{1,19}), commit"
    rb"|\b%(id)s \[term (\d{1,19})\] (?:received MsgTimeoutNow|starts to transfer)" % {b"id": _HEX}
)
_RESTARTING = re.compile(rb"restarting (?:local member|member \w+ in cluster)")
_RESTART_S = 10.0
"""A member that restarts becomes a follower within this many seconds."""
_FOLLOWS = re.compile(rb"\b" + _HEX + rb" became follower at term (\d{1,19})")
_CAMPAIGN = re.compile(rb"\b" + _HEX + rb" became (pre-)?candidate at term (\d{1,19})")
_HIGHER_TERM = re.compile(
    rb"\b%(id)s \[term: (\d{1,19})\] received a (\w+) message with higher term "
    rb"from %(id)s \[term: (\d{1,19})\]" % {b"id": _HEX}
)
_IGNORED_VOTE = re.compile(
    rb"\b%(id)s \[[^\]]*\] ignored Msg(Pre)?Vote from %(id)s \[[^\]]*\] at term (\d{1,19})"
    % {b"id": _HEX}
)
# Patterns that identify programs that embed etcd, by their name in the journal or by their own log
# lines.
_SYSTEMS = {
    "rke2": re.compile(rb" rke2\[\d+\]: |/rancher/rke2/|_IDENTIFIER\W+rke2"),
    "k3s": re.compile(rb" k3s\[\d+\]: |/rancher/k3s/|_IDENTIFIER\W+k3s"),
    "pd": re.compile(rb"Welcome to Placement Driver|\[\w+\.go:\d+\] \[\"[^\]\n]{0,200}\"\]"),
}
_PLATFORMS = {
    "openshift": (b"openshift-etcd", b"/etc/kubernetes/static-pod-certs/"),
    "kubernetes": (b"/registry/", b"/etc/kubernetes/"),
}
_OLD_FORMAT = re.compile(rb"\d [A-Z] \| " + _COMPONENT + rb"[/:]")
"""Matches lines from the old logger, which was removed in etcd 3.5."""
_HOST = re.compile(rb"\d (\w[\w.-]*) [\w.@-]+\[\d+\]: ")
_OWN_NAME = re.compile(rb'etcdserver: name = (\S+)|"name":"([^"]+)"|\[name=([^\]]+)\]')
# The patterns below accept underscores in field names, because BigQuery writes them that way. The
# micro sign is the only character of a duration that encoding or escaping can change.
_ESCAPED = rb"[\x80-\xff?]|\\+(?:u[\da-fA-F]{4}|x[\da-fA-F]{2}|[0-7]{3})|&#?\w{1,6};|%[\dA-F]{2}"
_VALUE = rb"\W{1,8}([\d.]+(?:(?:" + _ESCAPED + rb"){1,8}s|[a-z][\w.]*))"
_EXCEEDED = re.compile(rb"exceeded[-_]duration" + _VALUE + rb"|(?:timeout|exceeded) for ([^,)]+)")
_PEER = re.compile(rb'\bto"?[:=] ?"?' + _HEX + rb"\b|, to " + _HEX + rb"\)")
_INTERVAL = re.compile(
    rb"heartbeat[-_]interval" + _VALUE + rb"|(?:heartbeat = |exceeded the )(\w+)"
)
_TIMEOUT = re.compile(rb"election[-_]timeout" + _VALUE + rb"|election = (\w+)")
_SLOW_SYNC = re.compile(rb"slow fdatasync|sync duration of ")
_SYNC = re.compile(rb"\btook" + _VALUE + rb"|sync duration of ([^,]+),")
_FAILED_PROBE = re.compile(
    rb"unhealthy status.*remote-peer-id\W{1,8}%(id)s\b|for peer %(id)s could not connect"
    % {b"id": _HEX}
)
_ACTIVE_PEER = re.compile(
    rb"%(id)s became active|became active.*peer[-_]id\W{1,8}%(id)s\b" % {b"id": _HEX}
)
_NEW_ELECTION = re.compile(_HEX + rb" is starting a new election")
_VERSION = re.compile(
    rb"(?:(?:etcd|local-server)-version\W{1,8}|etcd Version: |\[version: )"
    rb"(\d{1,3}\.\d{1,3}\.\d+[\w.+-]*)"
)
_PRE_VOTE = re.compile(rb"pre-vote\W{1,8}(true|false)")
_VOTERS = re.compile(rb"(?:\b" + _HEX + rb" )?switched to configuration voters=\(([0-9a-f ]*)\)")
_PEER_CHANGE = re.compile(rb"removed member|(?:added|removed) (?:remote )?peer")
_CHANGED_PEER = re.compile(
    rb"(?:added|removed) (?:member|peer) %(id)s\b|remote[-_]peer[-_]id\W{1,8}%(id)s\b"
    % {b"id": _HEX}
)
_STEP_DOWN = re.compile(_HEX + rb" stepped down to follower since quorum is not active")
_INFO = (b'"info', b"INFO", b" I | ", b" N | ", b"\tinfo\t", b" info ", b",info,", b";info;")
"""The spellings of the info level, at which etcd logs its elections."""
_ROUTINE_INFO = (b"finished scheduled compaction", b"store.index: compact", b"saved snapshot")
"""Messages that show the info level in a log without level tags, such as syslog."""
_NAME = re.compile(rb"\{Name:(\S+) ClientURLs")
# Matches the messages that must not be skipped silently: late heartbeats, slow disk writes and
# elections.
_ESSENTIAL_MESSAGE = re.compile(
    rb"heartbeat on time|slow fdatasync|sync duration of|"
    rb"(?:elected|lost|changed) leader [^\"]{,60}at term|became leader at term"
)
# Matches fragments of a late-heartbeat message whose line was wrapped, for example by a mail
# program.
_HEARTBEAT_FRAGMENT = re.compile(rb"failed to send out|exceeded-duration|exceeded the \w+ timeout")
# Matches lines that a pager truncated at the terminal width and marked with ">". The missing part
# could be about a stall or an election.
_CUT_OFF = re.compile(rb"^[^<>\n]*\betcd[^<>\n]*>$", re.MULTILINE)

_ETCD_2_S = datetime(2015, 1, 1, tzinfo=UTC).timestamp()
"""The earliest plausible Unix time in a log. An earlier time comes from a clock that was not yet
set."""
_MICRO = re.compile(rb"(?<=\d)(?:" + _ESCAPED + rb")+(?=s)")


@dataclass(frozen=True)
class RaftEvent:
    """A log line in which a member reports its term or its leader."""

    kind: Literal["elected", "lost", "led", "started", "transfer", "request", "response", "asked"]
    """The type of the event. "led" means that the member itself became leader. "request" and
    "response" are messages from `peer` with a higher term. "asked" means that the member ignored a
    vote request from `peer`, because it had a leader."""
    at_s: float
    member: str
    term: int
    leader: str | None = None
    """The id of the current leader or, if the kind is "lost", of the leader that was lost."""
    old_leader: str | None = None
    peer: str | None = None
    peer_term: int = 0


@dataclass(frozen=True)
class LoggedCampaign:
    """A member's campaign for a term, or its request for pre-votes in a term."""

    kind: Literal["pre-vote", "vote"]
    member: str
    term: int


@dataclass(frozen=True)
class Pause(Stall):
    """A member's late heartbeat or slow disk write, which is a stall if the member was leader."""

    exact: bool = True
    """Whether the end time of the pause includes fractions of a second."""

    def overlaps(self, other: Pause) -> bool:
        """Return whether two pauses are the same stall: they share over half of the shorter one."""
        shared_ms = 1000 * (min(self.end_s, other.end_s) - max(self.start_s, other.start_s))
        if self.exact != other.exact or (self.known_from != other.known_from and not self.exact):
            # Allow for timestamps in whole seconds. The write that delayed the heartbeats, or the
            # journal's copy of the same line, can be dated one second earlier.
            shared_ms += 1000
        return shared_ms > min(self.length_ms, other.length_ms) / 2


@dataclass
class EtcdLog:
    """The facts in one etcd log file. Pass the lines of the file to `add` in order."""

    source: str
    _clock: LogClock
    is_etcd: bool = False
    span: tuple[float, float] | None = None
    own_ids: set[str] = field(default_factory=set)
    """The ids of the members that wrote the file."""
    other_ids: set[str] = field(default_factory=set)
    raft: list[RaftEvent] = field(default_factory=list)
    campaigns: set[LoggedCampaign] = field(default_factory=set)
    campaigns_s: list[tuple[float, str]] = field(default_factory=list)
    """The Unix time and the candidate's id for each campaign."""
    pauses: list[Pause] = field(default_factory=list)
    failed_probes: list[tuple[float, str]] = field(default_factory=list)
    """The Unix time and the peer's id for each report that a peer is unreachable."""
    skips_probes: bool = False
    reconnections: list[tuple[float, str]] = field(default_factory=list)
    """The Unix time and the peer's id for each report that a peer is reachable again."""
    voters: tuple[float, frozenset[str]] | None = None
    """The Unix time of the latest membership configuration, and the ids of its voting members."""
    all_voters: set[str] = field(default_factory=set)
    removed_s: dict[str, float] = field(default_factory=dict)
    """The Unix time at which each former member was removed from the cluster."""
    connections: list[tuple[float, bool, str]] = field(default_factory=list)
    """The Unix time at which a connection changed, whether it was opened, and the peer's id."""
    is_alone: bool = False
    """Whether the member had no peers when it last started."""
    step_downs: list[tuple[float, str]] = field(default_factory=list)
    """The Unix time and the leader's id for each loss of the quorum."""
    expiries_s: list[float] = field(default_factory=list)
    lost_leases_s: list[float] = field(default_factory=list)
    has_info: bool = False
    names: dict[str, str] = field(default_factory=dict)
    settings: dict[str, list[tuple[float, Any]]] = field(default_factory=dict)
    """The logged values of "version", "pre_vote", "heartbeat_ms" and "election_ms". Each value is
    paired with the Unix time of its log line."""
    system: str | None = None
    """The preset of the program that wrote this log, if that program embeds etcd."""
    platform: str | None = None
    has_old_format: bool = False
    host: str | None = None
    """The host that wrote the file, if the lines of the file name exactly one host."""
    own_name: str | None = None
    unread: int = 0
    """The number of unreadable lines that are, or might be, about stalls or elections."""
    read: int = 0
    example: str = ""
    _writers: dict[bytes, str] = field(default_factory=dict)
    _restarting_s: dict[bytes, float] = field(default_factory=dict)
    _configurations: list[tuple[float, frozenset[str]]] = field(default_factory=list)
    _previous_s: float = 0.0
    _direction: int = 0
    """The number of lines that are later than the previous line, minus the earlier ones."""
    _samples: list[Time] = field(default_factory=list)
    _postponed: list[LogEntry] = field(default_factory=list)
    """The relevant messages that wait for `finish`, starting with the first incomplete date."""

    def __post_init__(self) -> None:
        self.process = ProcessLog("etcd", self._clock)

    @property
    def is_from_leader(self) -> bool:
        """Whether the log reports late heartbeats, which proves that its member was once leader."""
        return any(pause.known_from == "heartbeats" for pause in self.pauses)

    @property
    def unreachable(self) -> set[str]:
        """The peers of failed probes, which identify the members if there are no info lines."""
        if self.has_info:
            return set()
        return {peer for _, peer in self.failed_probes}

    def add(self, block: bytes) -> None:
        self._clock.look_at(block)
        self._recognise(block[:_SAMPLE_BYTES])
        self.has_info = self.has_info or any(mark in block for mark in _INFO + _ROUTINE_INFO)
        # PD logs the messages of its embedded etcd in its own format, without a component name.
        etcd_line = _SYSTEMS["pd"] if self.system == "pd" else _ETCD
        if block.startswith(b'{"level"') and b"caller" not in block[:_SAMPLE_BYTES]:
            self.is_etcd = self.is_etcd or bool(_ETCD.search(block, 0, _SAMPLE_BYTES))
            etcd_line = _WITHOUT_CALLER
        for at in range(0, len(block), _SAMPLE_BYTES):
            self._add_sample(block, etcd_line.search(block, at, at + _LINE_MAX))
        for match in etcd_line.finditer(block, max(0, len(block) - _LINE_MAX)):
            self._add_sample(block, match)
        if not self.own_ids and (id_match := _OWN_ID.search(block)):
            for entry in entries(line_at(block, id_match.start())[:_SAMPLE_BYTES], self._clock):
                if id_match := _OWN_ID.search(entry.text):
                    self._writers.setdefault(entry.writer, id_match[1].decode())
                    self.own_ids.add(id_match[1].decode())
        self._add_marked_lines(block)
        if b">\n" in block:
            for match in _CUT_OFF.finditer(block):
                if not any(mark in match[0] for mark in _MARKS):
                    self._leave_out(match[0])

    def finish(self) -> None:
        """Add missing years and correct the order of events. Call this after the last block."""
        for time in self._samples:
            self._cover(self._clock.settled(time))
        for entry in self._postponed:
            self._add_entry(entry)
        self._postponed.clear()
        if self.raft and self.raft[0].term > self.raft[-1].term:
            self.raft.reverse()  # Log collectors export the latest line first.
        # A starting member repeats old configurations, often with one timestamp. Put the latest
        # line first, because `max` returns the first of equal items.
        if self._direction >= 0:
            self._configurations.reverse()
        self.voters = max(self._configurations, default=None, key=lambda pair: pair[0])

    def _add_marked_lines(self, block: bytes) -> None:
        """Read the lines in one pass, because the clock infers missing years from their order."""
        probe_starts = sorted(line_starts(block, _PROBE_MARKS))
        if self.has_info and len(probe_starts) > 2 * _EDGE_PROBES:
            del probe_starts[_EDGE_PROBES:-_EDGE_PROBES]
            self.skips_probes = True
        marked_starts = line_starts(block, _MARKS).union(probe_starts)
        process_starts = self.process.relevant_offsets(block)
        for at in sorted(marked_starts | process_starts):
            if at in marked_starts:
                for entry in entries(line_at(block, at), self._clock):
                    self._add_or_postpone(entry)
            if at in process_starts:
                self.process.add(block, at)

    def _add_or_postpone(self, entry: LogEntry) -> None:
        if self._postponed or (entry.time and entry.time.scale != "unix"):
            self._postponed.append(entry)
            self.has_info = self.has_info or bool(_RAFT.search(entry.text))
        else:
            self._add_entry(entry)

    def _recognise(self, start: bytes) -> None:
        """Use the start of a block to detect the program, platform and host that wrote the log."""
        systems = (name for name, pattern in _SYSTEMS.items() if pattern.search(start))
        self.system = self.system or next(systems, None)
        platforms = (
            name for name, marks in _PLATFORMS.items() if any(mark in start for mark in marks)
        )
        self.platform = self.platform or next(platforms, None)
        self.has_old_format = self.has_old_format or _OLD_FORMAT.search(start) is not None
        if self.host is None:
            hosts = set(_HOST.findall(start))
            if len(hosts) == 1:
                self.host = hosts.pop().decode()

    def _add_sample(self, block: bytes, match: re.Match[bytes] | None) -> None:
        """Extend the period that the log covers to include the time of the matched line."""
        if match:
            self.is_etcd = self.is_etcd or match.re is _ETCD
            line = line_at(block, match.start())
            if (
                len(line) < _SAMPLE_BYTES
            ):  # A longer line holds many messages, which `add` reads anyway.
                for entry in entries(line, self._clock):
                    if entry.time:
                        self._samples.append(entry.time)

    def _cover(self, at_s: float) -> None:
        if at_s > _ETCD_2_S:
            first_s, last_s = self.span or (at_s, at_s)
            self.span = (min(first_s, at_s), max(last_s, at_s))

    def _add_entry(self, entry: LogEntry) -> None:
        understood = False
        # Controllers use another time format, so fall back on the time of etcd's previous line.
        at_s = self._clock.settled(entry.time) if entry.time else self._previous_s
        if _LOST_LEASE in entry.text:
            self.lost_leases_s.append(at_s)
        elif entry.time:
            self._direction += (at_s > self._previous_s) - (at_s < self._previous_s)
            self._previous_s = at_s
            self._cover(at_s)
            self.is_etcd = self.is_etcd or self.system == "pd" or bool(_ETCD.search(entry.text))
            understood = self._add_line(entry, entry.text[:_LINE_MAX], at_s)
        if (
            messages := _ESSENTIAL_MESSAGE.findall(entry.text)
            or _HEARTBEAT_FRAGMENT.findall(entry.text)[:1]
        ):
            self.read += understood
            # A line in an unknown format can contain several messages.
            if unread := len(messages) - understood:
                self._leave_out(entry.text, unread)

    def _leave_out(self, line: bytes, messages: int = 1) -> None:
        self.unread += messages
        self.example = line[:_LINE_MAX].decode(errors="replace")

    def _add_line(self, entry: LogEntry, line: bytes, at_s: float) -> bool:
        if b"heartbeat on time" in line:
            return self._add_late_heartbeat(entry, line, at_s)
        event = _raft_event(line, at_s) or _higher_term(line, at_s)
        event = event or self._restart(entry, line, at_s)
        if event:
            self.own_ids.add(event.member)
            self.other_ids |= {id_ for id_ in (event.leader, event.old_leader) if id_}
            self._writers[entry.writer] = event.member
            self.raft.append(event)
            self.has_info = True
            if event.kind == "started":
                self.is_alone = f"[peers: [{event.member}]".encode() in line
        elif match := _STEP_DOWN.search(line):
            self.own_ids.add(_id(match))
            self.step_downs.append((at_s, _id(match)))
        elif (change := _PEER_CHANGE.search(line)) and (match := _CHANGED_PEER.search(line)):
            self._add_peer_change(change[0], _id(match), at_s)
        elif b"no longer a leader because lease has expired" in line:
            self.expiries_s.append(at_s)
        elif _SLOW_SYNC.search(line) and (took_ms := _duration_ms(_SYNC, line)):
            self._add_pause("fsync", entry, at_s, took_ms)
        elif match := _VOTERS.search(line):
            voters = _voters(match)
            self._configurations.append((at_s, voters))
            self.all_voters |= voters
        else:
            self._add_campaign(line, at_s)
            self._add_peer_status(line, at_s)
            self._add_settings(entry, line, at_s)
            return False
        return True

    def _add_peer_change(self, change: bytes, peer: str, at_s: float) -> None:
        if change == b"removed member":
            # Keep the earliest time, because a member repeats old removals when it starts.
            self.removed_s[peer] = min(at_s, self.removed_s.get(peer, math.inf))
        else:
            self.connections.append((at_s, change.startswith(b"added"), peer))

    def _restart(self, entry: LogEntry, line: bytes, at_s: float) -> RaftEvent | None:
        """Infer a start from a pair of lines, because an excerpt may lack the "newRaft" line."""
        if _RESTARTING.search(line):
            self._restarting_s[entry.writer] = at_s
        elif match := _FOLLOWS.search(line):
            since_s = at_s - self._restarting_s.pop(entry.writer, math.inf)
            if 0 <= since_s <= _RESTART_S:
                return RaftEvent("started", at_s, match[1].decode(), int(match[2]))
        return None

    def _add_late_heartbeat(self, entry: LogEntry, line: bytes, at_s: float) -> bool:
        heartbeat_ms = _duration_ms(_INTERVAL, line)
        exceeded_ms = _duration_ms(_EXCEEDED, line)
        if not exceeded_ms:
            return False
        if heartbeat_ms:
            self._set("heartbeat_ms", at_s, heartbeat_ms)
        elif logged_intervals := self.settings.get(
            "heartbeat_ms"
        ):  # etcd 2 logs it only at startup.
            heartbeat_ms = logged_intervals[-1][1]
        if peer := _PEER.search(line):
            self.other_ids.add(_id(peer))
        # etcd warns if two heartbeats are more than two intervals apart, and logs only the excess.
        length_ms = 2 * (heartbeat_ms or HEARTBEAT_MS) + exceeded_ms
        self._add_pause("heartbeats", entry, at_s, length_ms)
        return True

    def _add_pause(
        self, kind: Literal["heartbeats", "fsync"], entry: LogEntry, at_s: float, length_ms: float
    ) -> None:
        """Add a pause unless it repeats the previous one. etcd logs a stall once for each peer."""
        exact = entry.time is None or entry.time.exact
        pause = Pause(
            end_s=at_s,
            length_ms=length_ms,
            leader=self._writers.get(entry.writer),
            known_from=kind,
            exact=exact,
        )
        if self.pauses:
            last = self.pauses[-1]
            if (last.known_from, last.leader) == (kind, pause.leader) and last.overlaps(pause):
                return
        self.pauses.append(pause)

    def _add_campaign(self, line: bytes, at_s: float) -> None:
        if match := _NEW_ELECTION.search(line):
            self.campaigns_s.append((at_s, _id(match)))
            self.own_ids.add(_id(match))
        if match := _IGNORED_VOTE.search(line):
            member = match[1].decode()
            peer = match[3].decode()
            term = int(match[4])
            if match[2]:
                self.campaigns.add(LoggedCampaign("pre-vote", peer, term))
            else:
                self.raft.append(RaftEvent("asked", at_s, member, term, peer=peer))
        elif match := _CAMPAIGN.search(line):
            kind: Literal["pre-vote", "vote"] = "pre-vote" if match[2] else "vote"
            self.campaigns.add(LoggedCampaign(kind, match[1].decode(), int(match[3])))
            self.campaigns_s.append((at_s, match[1].decode()))
            self.own_ids.add(match[1].decode())

    def _add_peer_status(self, line: bytes, at_s: float) -> None:
        if peer := _FAILED_PROBE.search(line):
            self.failed_probes.append((at_s, _id(peer)))
        elif peer := _ACTIVE_PEER.search(line):
            self.reconnections.append((at_s, _id(peer)))

    def _add_settings(self, entry: LogEntry, line: bytes, at_s: float) -> None:
        if match := _VERSION.search(line):
            self._set("version", at_s, match[1].decode())
        if match := _PRE_VOTE.search(line):
            self._set("pre_vote", at_s, match[1] == b"true")
        if heartbeat_ms := _duration_ms(_INTERVAL, line):
            self._set("heartbeat_ms", at_s, heartbeat_ms)
        if election_ms := _duration_ms(_TIMEOUT, line):
            self._set("election_ms", at_s, election_ms)
        is_start = b"an etcd server" in line or b": name = " in line
        member = self._writers.get(entry.writer)
        if member and (match := _NAME.search(line)):
            self.names[member] = match[1].decode(errors="replace")
        elif is_start and (name_match := _OWN_NAME.search(line)):
            self.own_name = name_match[name_match.lastindex or 1].decode(errors="replace")

    def _set(self, name: str, at_s: float, value: str | float | bool) -> None:
        """Record the value of a setting unless it equals the previously recorded value."""
        values = self.settings.setdefault(name, [])
        if not values or values[-1][1] != value:
            values.append((at_s, value))


def _voters(match: re.Match[bytes]) -> frozenset[str]:
    """Return the voters' ids in hexadecimal. etcd logged them in decimal before version 3.7."""
    writer_id = match[1]
    ids = match[2].split()
    if writer_id in ids or any(re.search(rb"[a-f]", id_) for id_ in ids):
        return frozenset(id_.decode() for id_ in ids)
    return frozenset(f"{int(id_):x}" for id_ in ids)


def _higher_term(line: bytes, at_s: float) -> RaftEvent | None:
    if match := _HIGHER_TERM.search(line):
        kind: Literal["request", "response"] = "response" if b"Resp" in match[3] else "request"
        member = match[1].decode()
        peer = match[4].decode()
        return RaftEvent(kind, at_s, member, int(match[2]), peer=peer, peer_term=int(match[5]))
    return None


def _raft_event(line: bytes, at_s: float) -> RaftEvent | None:
    if not (match := _RAFT.search(line)):
        return None
    part = [None if group is None else group.decode() for group in match.groups()]
    if node := part[0]:
        term = int(part[5] or 0)
        if part[2]:
            return RaftEvent(kind="lost", at_s=at_s, member=node, term=term, leader=part[2])
        return RaftEvent(
            kind="elected",
            at_s=at_s,
            member=node,
            term=term,
            leader=part[1] or part[4],
            old_leader=part[3],
        )
    if node := part[6]:
        return RaftEvent(kind="led", at_s=at_s, member=node, term=int(part[7] or 0), leader=node)
    if node := part[8]:
        return RaftEvent("started", at_s, node, int(part[9] or 0))
    return RaftEvent("transfer", at_s, part[10] or "", int(part[11] or 0))


def _id(match: re.Match[bytes]) -> str:
    return (match[1] or match[2]).decode()


def _duration_ms(pattern: re.Pattern[bytes], line: bytes) -> float:
    """Return a Go duration such as "1m2.5s" in ms, or 0 if it is missing or a day or more."""
    if not (match := pattern.search(line)):
        return 0.0
    text = _MICRO.sub(b"u", match[1] or match[2]).decode(errors="replace")
    duration_ms = compound_ms(text) or 0.0
    return duration_ms if duration_ms < DAY_MS else 0.0
