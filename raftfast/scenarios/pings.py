"""Reads saved output of `ping` and programs like it, in any language."""

from __future__ import annotations

import re
from dataclasses import dataclass, field

from ..units import MS_MAX
from .tables import TextFile

_SEQUENCES = 2**16
_SHARE = 1 / 8
"""Of replies among lines, at least; logs of other programs can have a few."""
_PING_FORM = "'64 bytes from 10.0.0.2: icmp_seq=1 ttl=64 time=0.43 ms'"

# The output of ping on Linux (iputils), macOS and BSD, busybox and Windows. Other languages, and
# programs such as hping, have the same numbers.
_HEADER = re.compile(r"(?:^|\s)(?:[Pp](?:ING|ing) \S+ ?\(|PING6\(|PING \S+: \d+ data|Pinging \S)")
_FROM_ZERO = re.compile(r"\): \d+ data bytes|PING6\(|PING \S+: \d+ data")
_SUMMARY = re.compile(
    r"\b(\d{1,9}) packets? transmitted, (\d{1,9}) (?:packets? )?received"
    r"|^(\d{1,9}) [^\d,]+, (\d{1,9}) [^\d,]+,.*%"
    r"|: xmt/rcv/%loss = (\d{1,9})/(\d{1,9})/"
)
_WINDOWS_SUMMARY = re.compile(r": \D+ = (\d{1,9}), \D+ = (\d{1,9}), \D+ = \d")
# In Russian, "ms" has two letters, too, whatever an old encoding made of them.
_TIME = re.compile(r"([=<:\]]) *(\d+(?:[.,]\d+)?)(?: ?(?:ms|мс|毫秒)(?!\w)|[^\x00-\x7f]{2}(?= ))")
_FPING = re.compile(r"^\S+ +: \[(\d{1,9})\], (?:\d+ bytes, (\d+(?:\.\d+)?) ms|timed out)")
_FPING_ROW = re.compile(r"^\S+ +:((?: +(?:\d+(?:\.\d+)?|-))+)$")
_REPLY = re.compile(
    r"bytes from|\b(?:ttl|hlim)[ =]\d|\b(?:time|rtt) ?[=<]"
    r"|cast reply from|^Connecting to \S+: from",
    re.IGNORECASE,
)
_SEQUENCE = re.compile(r"\b(?:icmp_)?(?:seq|req)[= ](\d{1,9})\b")
_WINDOWS_FAILURES = ("Request timed out", "Destination ", "General failure", "PING: transmit")
_MTR = re.compile(r"Loss% +Snt +Last +Avg")
_MTR_HOP = re.compile(r"^ *\d+\.\S* +\S+ +[\d.]+% +\d+ +[\d.]+ +([\d.]+)")


@dataclass
class _Run:
    """The requests and answers of one run of `ping`.

    Sequence numbers wrap at 65536; here they continue. Windows prints none, so its requests are
    counted by lines.
    """

    first: int | None = None
    highest: int | None = None
    lowest: int = 0
    answered: set[int] = field(default_factory=set)
    unnumbered: int = 0
    unnumbered_answered: int = 0
    not_replies: int = 0
    summary: tuple[int, int] | None = None
    closed: bool = False

    def index(self, sequence: int) -> int:
        """Return the number of the request nearest to the latest one that carries `sequence`."""
        if self.highest is None:
            return sequence
        half = _SEQUENCES // 2
        return self.highest + (sequence - self.highest + half) % _SEQUENCES - half

    def mention(self, sequence: int) -> int:
        """Record that a request was sent, and return its number."""
        index = self.index(sequence)
        self.lowest = index if self.highest is None else min(self.lowest, index)
        self.highest = index if self.highest is None else max(self.highest, index)
        return index

    def counts(self) -> tuple[int, int]:
        """Return (requests sent, requests answered) from the summary, or else from the lines."""
        if self.summary is not None:
            sent, received = self.summary
            # Windows counts a router's "Destination host unreachable" as received.
            replied = max(received - self.not_replies, min(received, self.unnumbered_answered))
            return sent, min(sent, replied)
        sent = self.unnumbered
        if self.highest is not None:
            # Without the opening line, the output may have been cut at the start.
            first = self.lowest if self.first is None else min(self.first, self.lowest)
            sent += self.highest - first + 1
        return sent, len(self.answered) + self.unnumbered_answered


def is_ping(start: str) -> bool:
    """Return whether a text has the heading of such output, or many replies."""
    lines = [line for line in start.splitlines() if line.strip()]
    if any(map(_HEADER.match, lines)):
        return True
    replies = sum(_note([_Run()], _parts(line)[0]) is not None for line in lines)
    return replies > _SHARE * len(lines)


def read_ping(file: TextFile) -> tuple[tuple[float, ...], float]:
    """Return (one-way latencies in ms, share of requests answered) from saved output of ping.

    A latency is half a round trip; `time<1ms` counts as a round trip of half a millisecond.
    Duplicates (DUP!) are ignored. The share, in (0, 1], is received / transmitted in the summary.
    Without a summary (a killed ping) it is computed from the sequence numbers, up to the last one
    printed. Several runs in one file are added up.

    Raises InputError if the file has no reply, or contradicts its own summary.
    """
    runs = [_Run()]
    one_way_ms: list[float] = []
    lines = ((number, part) for number, line in enumerate(file.lines, 1) for part in _parts(line))
    for number, line in lines:
        if not _opens_or_closes(runs, line):
            round_trip_ms = _note(runs, line)
            if round_trip_ms is not None:
                if round_trip_ms > 2 * MS_MAX:
                    raise file.fail(f"a round trip of {round_trip_ms:g} ms is too long", number)
                one_way_ms.append(round_trip_ms / 2)
    counts = [run.counts() for run in runs]
    sent = sum(count[0] for count in counts)
    answered = sum(count[1] for count in counts)
    if not one_way_ms:
        raise file.fail(_mtr_problem(file) or _no_reply_problem(sent, answered))
    if not answered:
        raise file.fail(f"has {len(one_way_ms)} replies, but its summary says 0 received")
    return tuple(one_way_ms), answered / sent


def _parts(line: str) -> list[str]:
    """Return a line for each ping: `fping -C` has all of a host in one, "10.0.0.2 : 0.4 - 0.5"."""
    if not (found := _FPING_ROW.match(line.rstrip())):
        return [line]
    times = enumerate(found[1].split())
    return [
        f"a : [{i}], " + ("timed out" if ms == "-" else f"64 bytes, {ms} ms") for i, ms in times
    ]


def _opens_or_closes(runs: list[_Run], line: str) -> bool:
    """Record the opening line of a run of ping, or its summary; return whether it was either."""
    if _HEADER.search(line):
        runs.append(_Run(first=0 if _FROM_ZERO.search(line) else 1))
    elif found := _SUMMARY.search(line):
        sent, received = filter(None, found.groups())
        runs[-1].summary = (int(sent), int(received))
        runs[-1].closed = True
    elif found := _WINDOWS_SUMMARY.search(line):
        # The run may continue: Windows also prints a summary at Control-Break.
        runs[-1].summary = (int(found[1]), int(found[2]))
    else:
        return False
    return True


def _note(runs: list[_Run], line: str) -> float | None:
    """Record the request in a line; return the round trip in milliseconds if it is a reply.

    A new run begins after a summary, and at a second reply to one request that is not marked as a
    duplicate: then the file has several outputs without their opening lines.
    """
    if found := _FPING.match(line):
        answer = f"ttl=0 time={found[2]} ms" if found[2] else "no answer"
        line = f"icmp_seq={found[1]} {answer}"
    reply_from = "Reply from" in line
    heard = reply_from or _REPLY.search(line) is not None
    time = _TIME.search(line) if heard else None
    number = _SEQUENCE.search(line)
    failed = number is not None or reply_from or line.strip().startswith(_WINDOWS_FAILURES)
    # Ignore duplicates and replies that were cut short (a killed ping, "truncated").
    if "DUP!" in line or (heard and time is None and not reply_from) or not (heard or failed):
        return None
    replied = time is not None and "BAD CHECKSUM" not in line
    if runs[-1].closed:
        runs.append(_Run())
    run = runs[-1]
    if number is None:
        run.unnumbered += 1
        run.unnumbered_answered += replied
        run.not_replies += reply_from and not replied
    else:
        sequence = int(number[1])
        if replied and run.index(sequence) in run.answered:
            run = _Run()
            runs.append(run)
        index = run.mention(sequence)
        if replied:
            run.answered.add(index)
    if time is None or not replied:
        return None
    round_trip_ms = float(time[2].replace(",", "."))
    return round_trip_ms / 2 if time[1] == "<" else round_trip_ms


def _mtr_problem(file: TextFile) -> str | None:
    """Return the problem of a report of mtr, which has no single round trips."""
    hops = [found for line in file.lines if (found := _MTR_HOP.match(line))]
    if not hops or not any(map(_MTR.search, file.lines)):
        return None
    half_ms = float(hops[-1][1]) / 2
    return f"is a report of mtr, with averages only; save the output of ping, or write {half_ms:g}"


def _no_reply_problem(sent: int, answered: int) -> str:
    if answered:
        return f"has a summary but no replies (ping -q?); must have lines such as {_PING_FORM}"
    if sent:
        return f"none of its {sent} pings was answered; must have lines such as {_PING_FORM}"
    return f"has no ping replies; must have lines such as {_PING_FORM}"
