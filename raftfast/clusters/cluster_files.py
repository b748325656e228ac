"""Reads the files of a cluster, after finding out what each of them is."""

from __future__ import annotations

import csv
import json
import os
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import chain, islice
from statistics import median

from .._util.aliases import FilePath
from .._util.error_messages import Origin
from .._util.printable import in_line
from .._util.units import DAY_S
from .._util.wording import counted
from ..errors import InputError
from ..readers import fio, pings
from ..readers.reading import Reading, announce
from ..readers.text_files import TextFile
from .archives import LINE_MAX, InputFile, read_sources
from .cluster_data import ClusterData, Histogram
from .etcd_log import EtcdLog
from .etcd_metrics import FSYNC, Page, PageReader, pages_of, series_in
from .etcd_summary import EtcdSummary
from .hashicorp_log import HashicorpLog, summarise
from .log_lines import COLOURS
from .log_times import LogClock
from .mixed_files import MixedFile

_WANTED = "must be a log of etcd, Consul, Nomad or Vault, a /metrics page, or output of ping or fio"
_EMPTY = "is empty, or no text"
_ANSWER = re.compile(rb'"resultType"\s*:\s*"(?:vector|matrix)"')
_COUNTED_MAX = 10**6
_EXAMPLE = 120
SINCE_DAYS = 90
_SLASHES = re.compile(r"(?<!\d)\d{1,2}/\d{1,2}/\d{4},? \d{1,2}:\d\d:\d\d")
_FEW = 3
_FEW_SHARE = 0.05


class _OtherFileError(InputError):
    """A file that has nothing to do with a cluster."""


def read_cluster(
    paths: Iterable[FilePath] = (),
    prometheus: str | None = None,
    since_days: float = SINCE_DAYS,
    present: Mapping[str, float] | None = None,
) -> ClusterData:
    """Read the files of a cluster, and return the facts that they show.

    paths: in any order, and recognised by their content: logs of etcd 2.3 to 3.7, also rotated, and
        as journals, containers and log collectors keep or export them; answers of members to GET
        /metrics, several ones of a member if you like; output of ping between members, and of
        fio. Or logs of Consul, Nomad or Vault instead of those of etcd. They can be compressed, or
        in folders and archives, where files of other kinds are left out.
    prometheus: the address of a Prometheus that scrapes the members, such as
        "http://localhost:9090"; it is asked for the last `since_days`.
    present: the present heartbeat-interval and election-timeout in ms, if they are known. Metrics
        do not tell them, and they decide what is a long stall.

    Times without a time zone are taken as UTC. Raises InputError, with the file as source, for one
    that is of another kind or of another cluster, or has lines about stalls or elections that
    cannot be read. What the data do not tell is None or assumed, and `notes` say so.
    """
    return read_files(paths, prometheus, since_days).data(present=present)


def read_files(paths: Iterable[FilePath], prometheus: str | None, since_days: float) -> Files:
    """Read the files of a cluster. The arguments and errors are those of `read_cluster`."""
    files = Files()
    for path in dict.fromkeys(os.fspath(path) for path in paths):
        files.read(path)
    if prometheus is not None:
        from .prometheus import ask

        pages = ask(prometheus, since_days * DAY_S, files.notes)
        announce(Reading("Prometheus", files.add_pages("Prometheus", pages)))
    files.check()
    files.notes += [f"{path} is empty." for path in files.empty]
    return files


@dataclass
class Files:
    """The contents of all files."""

    hashicorp_logs: list[HashicorpLog] = field(default_factory=list)
    disks: list[Histogram] = field(default_factory=list)
    """The durations of syncs from each output of fio."""
    logs: list[EtcdLog] = field(default_factory=list)
    pages: list[Page] = field(default_factory=list)
    pings_ms: list[float] = field(default_factory=list)
    """The median round trip to each host of each file."""
    notes: list[str] = field(default_factory=list)
    _clusters: list[tuple[str, set[str]]] = field(default_factory=list)
    """Files that know all members of their cluster, with the ids of these."""
    empty: list[str] = field(default_factory=list)
    """The empty files that the user has named."""

    @property
    def system(self) -> str | None:
        """The preset of the program that has written the logs; None for etcd itself."""
        systems = [log.system for log in self.hashicorp_logs] + [log.system for log in self.logs]
        return next(filter(None, systems), None)

    def data(
        self, system: str | None = None, present: Mapping[str, float] | None = None
    ) -> ClusterData:
        """Return the facts in the files. `system` replaces the recognised one; see `read_cluster`
        for `present`."""
        system, present = system or self.system, present or {}
        disk = max(self.disks, key=lambda disk: disk.quantile_ms(0.99), default=None)
        if self.hashicorp_logs and system is not None:
            rtt_ms, election_ms = max(self.pings_ms, default=None), present.get("election-timeout")
            data = summarise(self.hashicorp_logs, system, election_ms, rtt_ms, disk)
        else:
            data = EtcdSummary(self.logs, self.pages, self.pings_ms, present, system, disk).data()
        return replace(data, notes=(*self.notes, *data.notes))

    def read(self, path: str) -> None:
        """Add a file, or all in a folder or an archive."""
        others = []
        used = 0
        for source in read_sources(path):
            try:
                used += self._read(source)
            except _OtherFileError:
                if source.is_named:
                    raise
                others.append(os.path.relpath(source.name, path))
        if not used and (others or os.path.isdir(path)):
            problem = f"has no log or /metrics page of etcd in it, but {len(others)} other file(s)"
            raise InputError(problem, source=path)
        if others:
            announce(Reading(path, {"file": used}, left_out={"other file": others}))

    def _read(self, source: InputFile) -> bool:
        """Add the content of a file; return whether it has any."""
        path, file = source.name, MixedFile(source.blocks)
        if not file.start and not file.nuls:  # logrotate leaves an empty file.
            self.empty += [path] if source.is_named else []
            return False
        if not file.start or (file.is_binary and not source.is_named):
            raise _OtherFileError(f"{_EMPTY}; {_WANTED}", source=path)
        if _ANSWER.search(file.start):
            try:
                pages = pages_of(series_in(b"".join(file.blocks), self.notes))
            except ValueError:
                problem = "is cut off or damaged; save the whole answer of Prometheus"
                raise InputError(problem, source=path) from None
            announce(Reading(path, self.add_pages(path, pages)))
            return True

        if fio.is_fio(file.start.decode(errors="replace")):
            text = next(file.blocks).decode(errors="replace")
            self.disks.append(Histogram.of_percentiles(fio.sync_percentiles(text, path)))
        else:
            self._read_lines(source, file)
        return True

    def _read_lines(self, source: InputFile, file: MixedFile) -> None:
        """Add the log, the metrics and the pings in a file."""
        path, metrics = source.name, PageReader()
        log = EtcdLog(path, LogClock(source.written_until_s))
        other = HashicorpLog(path, LogClock(source.written_until_s))
        for part in line_for_each(file.log_blocks(metrics.add), path):
            log.add(part)
            if not log.is_etcd:
                other.add(part)
        log.finish()
        if other.system is not None and not log.is_etcd:
            self._add_hashicorp_log(other, file.log_lines)
            return
        used: dict[str, int] = {}
        notes: tuple[str, ...] = ()
        left_out = {"run of NUL bytes": [""] * min(file.nuls, _COUNTED_MAX)}
        if file.metric_lines and (not log.is_etcd or any(x.fsyncs.counts for x in metrics.pages())):
            used |= self.add_pages(path, metrics.pages())
        if file.ping_lines and (file.is_ping or log.is_etcd or used):
            reading = self._add_pings(path, file.ping_lines)
            used, notes = {**used, **reading.used}, reading.notes
        if not used or (log.is_etcd and log.span):
            self._add_log(log, file.start)
            used = {"log line": file.log_lines, **used}
            notes = (f"{log.read:,} of the lines tell of stalls or elections", *notes)
            left_out["unreadable line"] = [""] * log.unread
        else:
            notes += (f"{counted(file.log_lines, 'other line')} left out",) * bool(file.log_lines)
        announce(Reading(path, used, notes=notes, left_out=left_out))

    def _add_hashicorp_log(self, log: HashicorpLog, lines: int) -> None:
        log.finish()
        if log.unread > max(_FEW, _FEW_SHARE * len(log.events)):
            problem = f"{log.unread} lines about contacts or leaders are cut off or lack the time"
            raise InputError(f"{problem}; give them as the server wrote them", source=log.source)
        self.hashicorp_logs.append(log)
        notes = (f"{len(log.events):,} of the lines tell of stalls or elections",)
        left_out = {"unreadable line": [""] * log.unread}
        announce(Reading(log.source, {"log line": lines}, notes=notes, left_out=left_out))

    def add_pages(self, source: str, pages: Sequence[Page]) -> dict[str, int]:
        """Add metrics of members; return how much they have, for a `Reading`."""
        useful = [page for page in pages if page.fsyncs.counts]
        if not useful and any(page.member or page.round_trips or page.leads for page in pages):
            problem = f"has metrics of etcd, but not {FSYNC}_bucket; keep its classic histograms"
            raise _OtherFileError(problem, source=source)
        if not useful:
            raise _OtherFileError(f"has metrics, but not those of etcd; {_WANTED}", source=source)
        self.pages += useful
        self._clusters += [(source, page.ids) for page in useful if page.ids]
        members = {page.member or page.name for page in useful}
        for page in useful if len(members) == 1 else ():
            page.file = source
        return {"metric value": sum(page.values for page in useful), "member": len(members)}

    def _add_pings(self, path: str, lines: Sequence[str]) -> Reading:
        links, reading = pings.read_links(TextFile(path, Origin("", None), tuple(lines)))
        self.pings_ms += [2 * median(ms for _, ms in x.replies) for x in links if x.replies]
        return reading

    def _add_log(self, log: EtcdLog, start: bytes) -> None:
        path = log.source
        if not log.is_etcd:
            raise _OtherFileError(_other(path, start), source=path)
        if log.unread > max(_FEW, _FEW_SHARE * log.read):
            raise InputError(_unread(log), source=path)
        if log.unread > 1:  # The first or last line may be cut off.
            self.notes.append(f"{path}: {_unread(log)}.")
        if not log.span:
            problem = "has no times; must be as etcd wrote it, with a line for each message"
            raise _OtherFileError(problem, source=path)
        self.logs.append(log)
        if log.all_voters:
            self._clusters.append((path, log.all_voters))

    def check(self) -> None:
        """Raise InputError if there is nothing to summarise, or if there are several clusters."""
        for log in self.hashicorp_logs:
            if self.logs or self.pages or log.system != self.system:
                problem = f"is a log of {str(log.system).title()}, and other files are not"
                raise InputError(f"{problem}; give the files of one cluster", source=log.source)
        if not self.logs and not self.pages and not self.hashicorp_logs:
            if self.empty:
                raise InputError(f"{_EMPTY}; {_WANTED}", source=self.empty[0])
            raise InputError("no logs and no metrics; give those of all members")
        if not self._clusters:
            return
        (first, ids), *others = self._clusters
        ids = set(ids)
        while joined := [file for file in others if file[1] & ids]:
            ids.update(*(file[1] for file in joined))
            others = [file for file in others if not file[1] & ids]
        # Other logs know some members only.
        others += [(log.source, log.own_ids | log.other_ids) for log in self.logs]
        for path, members in others:
            if members and not members & ids:
                problem = f"has no member in common with {first}; must be of the same cluster"
                raise InputError(problem, source=path)


def _unread(log: EtcdLog) -> str:
    """Say that lines could not be read, with an example and the way out."""
    example = in_line(log.example)
    shown = example if len(example) < _EXAMPLE else f"{example[:_EXAMPLE]}..."
    reason = "are cut off, lack the time or its seconds, or have another form than etcd's"
    if _SLASHES.search(example):
        reason = "have dates in which the day or the month could be first"
    return (
        f"{log.unread} lines about stalls or elections {reason}, such as {shown!r}; give them as "
        "etcd wrote them, or with times: journalctl -u etcd -o short-iso > etcd.log"
    )


def _other(path: str, block: bytes) -> str:
    """Return the problem of a file of another kind, and what to do."""
    if path.endswith(".toml"):
        return "a scenario must be the only file"
    if re.match(rb"\s*<[!a-zA-Z]", block):
        return f"is a web page, perhaps a login or an error; {_WANTED}"
    return f"has no lines of etcd; {_WANTED}"


_JSON = re.compile(rb'\s*(?:\{|\[\s*[\[{"])')
_END = re.compile(rb"^[\]}][ \t\r]*,?[ \t\r]*$", re.MULTILINE)

_HARD_SPACE = "\u00a0".encode()
"""Web pages and mail programs put it between words."""
_TOP = 2048
_HEADING = re.compile(rb"^[^{}=:\n]*exceeded[-_]duration[^{}=:\n]*$", re.MULTILINE)
"""Matches the heading of a table that has the fields of etcd's messages in columns."""
_ROWS = 10_000
_JOURNAL = re.compile(rb"\s*(?:__CURSOR=|\S+ \d{4}-\d\d-\d\d [\d:.]+ \S+ \[s=)")
# A field of the journal, or the line with which `journalctl -o verbose` begins a message. Text with
# control characters has its length in eight bytes before it.
_FIELD = re.compile(
    rb"^[ \t]*(?:(?P<next>__CURSOR)=[^\n]*"
    rb"|(?P<name>__REALTIME_TIMESTAMP|_HOSTNAME|SYSLOG_IDENTIFIER|MESSAGE)"
    rb"(?:=|\n(?s:.{8}))(?P<value>[^\n]*)"
    rb"|\S+ (?P<time>\d{4}-\d\d-\d\d [\d:.]+) \S+ \[s=[^\n]*)$",
    re.MULTILINE,
)


def line_for_each(blocks: Iterator[bytes], source: str) -> Iterator[bytes]:
    """Yield the same messages in blocks of whole lines.

    JSON over several lines becomes one line for each value, and so do messages of the journal in
    the formats "export" and "verbose". Raises InputError, with the source, for a value of over
    64 MiB.
    """
    first = next(blocks, b"")
    blocks = chain([first], blocks)
    if b"\x1b[" in first or _HARD_SPACE in first:
        blocks = map(_plain, blocks)
        first = _plain(first)
    if heading := _HEADING.search(first, 0, _TOP):
        next(blocks)
        return _rows(chain([first[heading.start() :]], blocks), heading[0], source)
    if _JOURNAL.match(first):
        return _journal(blocks)
    if _JSON.match(first) and not _is_json(first.lstrip().split(b"\n", 1)[0]):
        return _values(blocks, source)
    return blocks


def _plain(block: bytes) -> bytes:
    return COLOURS.sub(b"", block).replace(_HARD_SPACE, b" ")


def _rows(blocks: Iterator[bytes], heading: bytes, source: str) -> Iterator[bytes]:
    """Write each row of a table as JSON, with the headings as names."""
    separator = max(",;\t", key=lambda mark: heading.count(mark.encode()))
    lines = (line for block in blocks for line in block.decode(errors="replace").splitlines(True))
    rows = csv.DictReader(lines, delimiter=separator)
    try:
        while part := [*islice(rows, _ROWS)]:
            filled = ({name: cell for name, cell in row.items() if cell} for row in part)
            yield "\n".join([*map(json.dumps, filled), ""]).encode()
    except csv.Error:
        raise InputError("has a quote that is not closed", source=source) from None


def _is_json(line: bytes) -> bool:
    """Whether a line is a whole value; one that is cut off has fields, at least."""
    try:
        json.loads(line)
    except (ValueError, RecursionError):
        return line.count(b'":') > 1
    return True


def _values(blocks: Iterator[bytes], source: str) -> Iterator[bytes]:
    """Join the lines of each value: the last one has no indentation."""
    rest: list[bytes] = []
    for block in blocks:
        start = 0
        lines = []
        for end in _END.finditer(block):
            rest.append(block[start : end.end()])
            lines.append(b"".join(rest).replace(b"\n", b" "))
            rest, start = [], end.end()
        rest.append(block[start:])
        yield b"\n".join([*lines, b""])
        if sum(map(len, rest)) > LINE_MAX:
            problem = f"has a value of over {LINE_MAX >> 20} MiB; export a shorter time"
            raise InputError(problem, source=source)
    yield b"".join(rest).replace(b"\n", b" ")


def _journal(blocks: Iterator[bytes]) -> Iterator[bytes]:
    """Write each message as `journalctl -o json` does."""
    fields: dict[str, str] = {}
    for block in blocks:
        lines = []
        for match in _FIELD.finditer(block):
            if match["name"]:
                fields[match["name"].decode()] = match["value"].decode(errors="replace")
            else:
                lines.append(_line(fields))
                fields = {"time": match["time"].decode()} if match["time"] else {}
        yield b"".join(lines)
    yield _line(fields)


def _line(fields: dict[str, str]) -> bytes:
    return json.dumps(fields).encode() + b"\n" if "MESSAGE" in fields else b""
