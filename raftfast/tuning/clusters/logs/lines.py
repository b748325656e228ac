"""Extracts etcd's messages from the log lines in which other programs have wrapped them.

Journals, container runtimes and log collectors add a timestamp and the name of the writer to each
message. They put these either in front of the message or in JSON fields around it. One line of JSON
can hold many messages.
"""

import json
import re
from collections.abc import Iterator
from typing import Any, NamedTuple

from .timestamps import LogClock, Time, unix_time, without_times

COLOUR_CODES = re.compile(rb"(?:\x1b|\\u001b)\[[\d;?]*[A-Za-z]")
_RFC5424 = re.compile(
    rb"^<\d{1,3}>1 (\S+) (\S+) (\S+) \S+ \S+ (?:-|(?:\[.*?\])+) ?(?:\xef\xbb\xbf)?"
)
_QUOTES = re.compile(rb"&quot;|\xe2\x80[\x9c-\x9f]")
"""Matches the forms of quotation mark that web pages and word processors use."""
_CALLER = re.compile(rb"\.go:\d+[)\s]")
"""Matches the source location that precedes the message in etcd's "console" format. In that format,
the fields follow the message as JSON."""
_PRIORITY = re.compile(rb"^<\d{1,3}>")
# Matches the boundary between two messages on one line. Pasting can join messages, and some tools
# separate them with something other than a line break.
_JOINED = re.compile(
    rb'(?<=\})[\s,]*(?=\{"level":)|(?<=[^\s\]])(?=\d{4}-\d\d-\d\d [\d:]{8}\.\d{6} [A-Z] \| )'
)
_MESSAGE = re.compile(
    rb'\{"|\{\\"|(?:raft)?\d{4}[-/]\d\d[-/]\d\d [\d:]{8}(?:\.\d+)? (?:\[\S+\] )?(?:[A-Z] \||INFO:)'
    rb"|(?<=[\]\w)]): (?=\S)|\| "
)
_NOISE = re.compile(rb"\[\d+\]|\bstd(?:err|out)(?: [FP]\b)?|\b(?:info|warn|error|debug)\b|\s+")
_TIME_KEY = re.compile(r"time|date|^@?ts?$", re.IGNORECASE)
_WRITER_KEY = re.compile(r"^_?(?:host.*|pod.*|instance|node.*|log_?stream.*|file.*|member)$", re.I)
# Matches the bare text of a message whose fields a log collector has moved into separate JSON keys.
_BARE = re.compile(r'heartbeat on time[^("]*|slow fdatasync|starting an etcd server')
_NESTED_MAX = 50


class LogEntry(NamedTuple):
    """One log message."""

    text: bytes
    time: Time | None
    writer: bytes
    """The writer of the message. It is empty unless the file has messages from several members."""


def entries(line: bytes, clock: LogClock) -> Iterator[LogEntry]:
    if b"\x1b" in line or b"u001b" in line:
        line = COLOUR_CODES.sub(b"", line)
    if line.startswith(b"<"):
        line = _PRIORITY.sub(b"", _RFC5424.sub(rb"\1 \2 \3: ", line))
    if b"&quot;" in line or b"\xe2\x80" in line:
        line = _QUOTES.sub(b'"', line)
    is_native = line.count(b'"msg":') == 1 and (b'"ts":' in line or b'"level":' in line)
    at = line.find(b"{")
    if not is_native and not _CALLER.search(line, 0, max(at, 0)):
        if line[:1] == b"[" and line[1:].lstrip()[:1] in (b"{", b"["):
            at = 0
        decoded = _decode_json(line[at:]) if at >= 0 else []
        if decoded:
            time = clock.read(line[:at])
            for value in decoded:
                yield from _entries_in_json(value, time, line[:at], clock)
            return
        # Restore the quotes. Spreadsheets double them, and truncated JSON still has its backslash
        # escapes.
        line = line.replace(b'\\"', b'"').replace(b'""', b'"')
    start = 0
    for joined in _JOINED.finditer(line):
        yield _entry(line[start : joined.start()], clock)
        start = joined.end()
    yield _entry(line[start:], clock)


def _entry(text: bytes, clock: LogClock) -> LogEntry:
    time = clock.read(text)
    # A message without a timestamp has no prefix that could name a writer.
    return LogEntry(text, time, _writer(text) if time else b"")


def _writer(text: bytes) -> bytes:
    """Return the prefix of a message without the timestamp. The prefix identifies the writer."""
    match = _MESSAGE.search(text)
    prefix = text[: match.start()] if match else b""
    return _NOISE.sub(b"", without_times(prefix + b" ")) if prefix else b""


def _decode_json(text: bytes) -> list[Any]:
    """Return the JSON values in a line, or an empty list if it is not JSON."""
    decoder = json.JSONDecoder(strict=False)
    rest = text.decode(errors="replace").strip()
    values = []
    try:
        at = 0
        while at < len(rest):
            value, at = decoder.raw_decode(rest, at)
            values.append(value)
            while at < len(rest) and rest[at] in " \t\r,;\"'":
                at += 1
    except ValueError, RecursionError:
        return []
    return [value for value in values if isinstance(value, dict | list)]


def _entries_in_json(
    value: Any, time: Time | None, writer: bytes, clock: LogClock, depth: int = 0
) -> Iterator[LogEntry]:
    """Yield the messages in a JSON value. `time` and `writer` come from the enclosing value."""
    if depth > _NESTED_MAX:
        return
    if isinstance(value, dict):
        time, writer = _context(value, time, writer)
        if isinstance(value.get("msg"), str) or any(map(_is_bare, value, value.values())):
            yield LogEntry(json.dumps(value, ensure_ascii=False).encode(), time, writer)
            return
        for part in value.values():
            yield from _entries_in_json(part, time, writer, clock, depth + 1)
    elif isinstance(value, list) and value:
        if _are_named_fields(value):
            # CloudWatch writes the fields of a message as a list.
            value = [{str(part["field"]): part.get("value") for part in value}]
        elif _are_bytes(value):
            # The journal stores a message with control characters as a list of byte values.
            value = [bytes(value).decode(errors="replace")]
        elif isinstance(value[0], str):  # Loki stores pairs of a time and a line.
            time = unix_time(value[0]) or time
        for part in value:
            yield from _entries_in_json(part, time, writer, clock, depth + 1)
    elif isinstance(value, str) and len(value) > 5:
        for line in value.splitlines():
            for entry in entries(line.encode(errors="replace"), clock):
                # Prefer the time that etcd wrote itself, unless it is only known to the second.
                is_better = entry.time and (entry.time.exact or time is None)
                yield LogEntry(
                    entry.text, entry.time if is_better else time, entry.writer or writer
                )


def _is_bare(name: str, value: Any) -> bool:
    """Return whether a JSON field is part of a message that is spread over several fields."""
    match = _BARE.search(value) if isinstance(value, str) else None
    is_whole = match is not None and match.end() == len(match.string)
    return is_whole or name.endswith(("exceeded-duration", "exceeded_duration"))


def _are_named_fields(parts: list[Any]) -> bool:
    return all(isinstance(part, dict) and "field" in part for part in parts)


def _are_bytes(parts: list[Any]) -> bool:
    return all(isinstance(part, int) and 0 <= part < 256 for part in parts)


def _unwrapped(value: Any) -> Any:
    """Return the first item of a list, because Elasticsearch wraps each value in a list."""
    if isinstance(value, list) and value:
        return value[0]
    return value


def _context(fields: dict[str, Any], time: Time | None, writer: bytes) -> tuple[Time | None, bytes]:
    """Return the time and the writer from JSON fields, falling back on the given values."""
    values = (value for key, value in fields.items() if _TIME_KEY.search(key))
    times = (unix_time(_unwrapped(value)) for value in values)
    for key, value in fields.items():
        if _WRITER_KEY.match(key):
            name = value.get("name") if isinstance(value, dict) else value
            writer += f"{name} ".encode() if isinstance(name, str) else b""
    return next(filter(None, times), time), writer


def line_starts(block: bytes, marks: tuple[bytes, ...]) -> set[int]:
    """Return the offsets of the lines that contain any of the marks."""
    starts = set()
    for mark in marks:
        at = block.find(mark)
        while at >= 0:
            starts.add(block.rfind(b"\n", 0, at) + 1)
            end = block.find(b"\n", at)
            at = block.find(mark, end) if end >= 0 else -1
    return starts


def line_at(block: bytes, at: int) -> bytes:
    end = block.find(b"\n", at)
    return block[block.rfind(b"\n", 0, at) + 1 : len(block) if end < 0 else end]
