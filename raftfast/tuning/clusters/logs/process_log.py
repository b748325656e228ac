"""Finds the log lines that show when a member's process started, ran and exited.

An exit can be logged by the member, by the Go runtime, by systemd or by the kernel.
"""

import re
from collections.abc import Iterator
from itertools import islice, pairwise
from typing import Literal, NamedTuple, cast

from raftfast._secrets import without_secrets
from raftfast._util.wording import shorten
from .lines import LogEntry, entries, line_at, line_starts
from .timestamps import LogClock, Time

Kind = Literal["start", "found", "campaign", "alive", "exit"]
EXIT_STATUS = "ain process exited"
"""Identifies the line in which systemd reports an exit status, but not the reason for it."""

_EXIT_MARKS = (b"fatal", b"panic", b".service", b"Killed process")
_CRASH = re.compile(
    rb"level\W{1,4}(?:fatal|panic)\b|\[(?:FATAL|PANIC)\]|[\dZ]\s(?:fatal|panic)\s+\S+\.go:\d+"
    rb'|\d C \| |(?:^|\]: |\| |\bF |\dZ |(?:MESSAGE|log)": ?")(?=panic: |fatal error: )'
)
_UNITS = {
    "etcd": rb"etcd(?:\d|-member)?|k3s|rke2|pd",
    "consul": rb"consul",
    "nomad": rb"nomad",
    "vault": rb"vault|openbao|bao",
}
_SUPERVISOR = (
    rb"(?P<failure>%(unit)s\.service: (?:[Mm]ain process exited, code=\w+, status=(?!0|15/)[\w/]+"
    rb"|Failed with result 'oom-kill')|(?:[Oo]ut of memory: )?Killed process \d+ \(%(unit)s\))"
    rb"|%(unit)s\.service: (?:[Mm]ain process exited|Succeeded|Deactivated successfully)"
    rb"|Stopp(?:ing|ed) (?:%(unit)s\.service|Lightweight Kubernetes)"
)
_JOURNAL = re.compile(rb"(.{6,40}?[\dZ\]] )(\w[\w.-]*) (kernel|[\w.@-]+(?=\[\d+\]))\S*: ")
_HOST = re.compile(rb'^([\w.-]+) +\| |^\[pod/([^/]+)/|"_HOSTNAME" ?: ?"([^"]+)')
_MEMBER = re.compile(rb"(?:raft\.node:|newRaft) ([0-9a-f]{1,16}) .*?\bterm:? (\d{1,19})")
_MESSAGE = re.compile(rb'(?:\bmsg|@message)"?[:=] ?"([^"]*)|\] \["([^"]*)')
_ERROR = re.compile(rb'\berror"?[:=] ?"([^"]*)')
_ESCAPED_QUOTE = re.compile(rb'\\+"')
_QUOTE_MAX = 200
_TEXT_MAX = 2048
_NEARBY_LINES = 200
"""The number of lines that are searched for a timestamp or for a sign of life."""
_STARTUP_S = 120.0
"""A process starts Raft within this many seconds of its first line."""


class _Dialect(NamedTuple):
    marks: tuple[bytes, ...]
    events: re.Pattern[bytes]
    """A pattern with a named group for each kind of event."""
    alive: re.Pattern[bytes]


_ETCD = _Dialect(
    (b"newRaft ", b"raft.node: ", b"signal", b"FATAL", b"PANIC", b" C | ", b"Lightweight"),
    re.compile(
        rb"(?P<start>newRaft )|(?P<found>raft\.node: \w+ (?:elected|changed))"
        rb"|(?P<campaign>raft\.node: \w+ lost)"
        rb"|(?P<exit>received (?:\w+ )?signal[;,] shutting down|[Gg]ot signal to exit)"
    ),
    re.compile(rb"level\W{3,6}(?:info|warn)|\t(?:info|warn)\t|\[(?:INFO|WARN)\] \[| [IW] \| "),
)
# Sealing a Vault server stops its Raft library, although the process goes on logging.
_HASHICORP = _Dialect(
    (b"nitial configuration", b"entering ", b"shutdown", b"shutting down", b"is sealed", b"FATAL"),
    re.compile(
        rb"(?P<start>[Ii]nitial configuration)|(?P<found>entering [Ll]eader state)"
        rb"|(?P<campaign>entering [Cc]andidate state)|(?P<exit>(?:Vault|OpenBao) shutdown triggered"
        rb'|(?:\b(?:agent|agent\.server|consul|nomad|core): |@message": ?")'
        rb"(?:[Rr]equesting shutdown|shutting down server|shutdown complete|vault is sealed))"
    ),
    re.compile(rb'[. ]raft\\?[:"]'),
)


class ProcessEvent(NamedTuple):
    """A member started, found a leader, campaigned, logged something else, or exited."""

    at_s: float
    kind: Kind
    host: str = ""
    program: str = ""
    member: str = ""
    """The etcd id that the same host logged most recently."""
    term: int | None = None
    error: str = ""
    is_timed: bool = True
    """Whether the line has a timestamp. Otherwise, `at_s` is the time of an earlier line."""
    silent_s: float = 0.0
    """For a start, the number of seconds since the log fell silent, or 0 if that is unknown."""


class ProcessLog:
    """The events in one file. `system` is "etcd", "consul", "nomad" or "vault"."""

    def __init__(self, system: str, clock: LogClock) -> None:
        self._clock = clock
        self._dialect = _ETCD if system == "etcd" else _HASHICORP
        unit = rb"(?<![\w-])(?:%s)(?:-server|-\d+|@[\w-]+)?" % _UNITS[system]
        self._supervisor = re.compile(_SUPERVISOR % {b"unit": unit})
        self._events: list[tuple[Time, ProcessEvent]] = []
        self._members: dict[str, str] = {}

    def relevant_offsets(self, block: bytes) -> set[int]:
        """Return the offsets of a block's relevant lines. Pass them to `add` in order."""
        starts = line_starts(block, self._dialect.marks + _EXIT_MARKS)
        alive = self._dialect.alive
        if first := alive.search(block, 0, _NEARBY_LINES * _TEXT_MAX):
            starts.add(block.rfind(b"\n", 0, first.start()) + 1)
        last = (
            at for at in _earlier_offsets(block, len(block)) if alive.search(line_at(block, at))
        )
        return starts.union(islice(last, 1))

    def add(self, block: bytes, at: int) -> None:
        line = line_at(block, at)
        for entry in self._entries(line):
            text = _ESCAPED_QUOTE.sub(b'"', entry.text[:_TEXT_MAX])
            event = self._event(text)
            if event is None:
                continue
            time = entry.time
            if event.kind == "exit":
                time = self._time_on_member_clock(block, at) or time
                event = event._replace(is_timed=time is not None)
                time = time or next(self._times_before(block, at), None)
            if time is None:
                continue
            if event.kind == "start":
                event = event._replace(silent_s=self._silent_s(block, at + len(line)))
                # A timestamp in whole seconds must not put a start before the preceding exit.
                previous, _ = self._events[-1] if self._events else (time, event)
                if previous.at_s // 1 == time.at_s:
                    time = time._replace(at_s=previous.at_s)
            host = parse_host(line)
            if member_match := _MEMBER.search(text):
                self._members[host] = member_match[1].decode()
                event = event._replace(term=int(member_match[2]))
            member = self._members.get(host, "")
            self._events.append((time, event._replace(host=host, member=member)))

    def events(self) -> list[ProcessEvent]:
        """Return the events with Unix times, without the exits of a journal's other programs."""
        member_programs = {
            "",
            *(event.program for _, event in self._events if event.kind != "exit"),
        }
        settled = self._clock.settled
        return [
            event._replace(at_s=settled(time))
            for time, event in self._events
            if event.program in member_programs
        ]

    def _event(self, text: bytes) -> ProcessEvent | None:
        """Return the undated event that a message reports, if any."""
        if match := self._supervisor.search(text):
            return ProcessEvent(0.0, "exit", error=quote(match["failure"] or b""))
        program = prefix[3].decode() if (prefix := _JOURNAL.match(text)) else ""
        if match := _CRASH.search(text):
            return ProcessEvent(0.0, "exit", program=program, error=quote(text, match.end()))
        if match := self._dialect.events.search(text):
            return ProcessEvent(0.0, cast(Kind, match.lastgroup), program=program)
        if self._dialect.alive.search(text):
            return ProcessEvent(0.0, "alive", program=program)
        return None

    def _entries(self, line: bytes) -> Iterator[LogEntry]:
        if self._dialect is _ETCD:
            return entries(line, self._clock)
        return iter([LogEntry(line, self._clock.read(line), b"")])

    def _times_before(self, block: bytes, at: int) -> Iterator[Time]:
        """Yield the times of the member's own lines before an offset, the nearest line first."""
        for start in _earlier_offsets(block, at):
            line = line_at(block, start)[:_TEXT_MAX]
            message = line[prefix.end() :] if (prefix := _JOURNAL.match(line)) else line
            yield from islice((entry.time for entry in self._entries(message) if entry.time), 1)

    def _silent_s(self, block: bytes, end: int) -> float:
        """Return the seconds between the start of the longest recent gap and the last line.

        The last line is the line before the offset `end`.
        """
        gaps = [(0.0, 0.0)]
        for later, earlier in pairwise(self._times_before(block, end)):
            gap_s = later.at_s - earlier.at_s
            gaps.append((gap_s, gaps[-1][1] + gap_s))
            if gaps[-1][1] > _STARTUP_S:
                break
        return max(gaps)[1]

    def _time_on_member_clock(self, block: bytes, at: int) -> Time | None:
        """Date a line that has only the journal's timestamp, which may lack the zone and the year.

        The nearest earlier line with both timestamps shows how the member's own clock differs.
        """
        read = self._clock.read
        line = line_at(block, at)
        prefix = _JOURNAL.match(line)
        if not prefix or read(line[prefix.end() :]):
            return None
        for start in _earlier_offsets(block, at):
            other = line_at(block, start)
            if (both := _JOURNAL.match(other)) and read(other[both.end() :]):
                member_time = read(other)
                journal_then = read(both[1])
                journal_now = read(prefix[1])
                if member_time and journal_then and journal_now:
                    then_s = member_time.at_s if journal_then.exact else member_time.at_s // 1
                    return Time(
                        max(member_time.at_s, then_s + journal_now.at_s - journal_then.at_s),
                        journal_now.exact,
                        member_time.scale,
                    )
        return None


def quote(line: bytes, start: int = 0) -> str:
    """Return a line's message and error. If the line has no fields, they begin at `start`."""
    text = line[start:]
    fields = _ESCAPED_QUOTE.sub(b'"', line[:_TEXT_MAX])
    if message := _MESSAGE.search(fields):
        text = b": ".join([message[1] or message[2] or b"", *_ERROR.findall(fields)[:1]])
    elif error := _ERROR.search(text):
        text = text[: error.start()].rstrip(b' \t:{"') + b": " + error[1]
    words = text[:_TEXT_MAX].decode(errors="replace").split()
    return shorten(without_secrets(" ".join(words)), _QUOTE_MAX)


def parse_host(line: bytes) -> str:
    if prefix := _JOURNAL.match(line):
        return prefix[2].decode()
    match = _HOST.search(line, 0, _TEXT_MAX)
    return match[match.lastindex or 1].decode(errors="replace") if match else ""


def _earlier_offsets(block: bytes, at: int) -> Iterator[int]:
    """Yield the offsets of the nearby lines before an offset, the nearest line first."""
    for _ in range(_NEARBY_LINES):
        if at == 0:
            return
        at = block.rfind(b"\n", 0, at - 1) + 1
        yield at
