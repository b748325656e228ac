"""Separates the lines of a file that may mix metrics, ping output and log messages."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from itertools import chain

from ..readers import pings

_START = 2**16
_NULS = re.compile(rb"\0+")
_NULS_MAX = 8
"""A text file may have up to this many runs of NUL bytes in its first 64 KiB. A crash or logrotate
can leave such runs."""
_JOURNAL = b"__CURSOR="
_METRIC_MARKS = (b"\netcd_", b"\nprocess_", b"\n# HELP ", b"\n# TYPE ")
_METRIC = re.compile(
    rb"(?:# (?:HELP|TYPE|UNIT|EOF)\b|(?:etcd|process)_\w+[ {]"
    rb"|[a-zA-Z_:][\w:]*+(?:\{.*\})? +(?:[\d.eE+-]+|[+-]?Inf|NaN)(?: [\d.]+)?\s*(?:# .*)?$)"
)
_PING_MARKS = (b" ttl=", b" TTL=", b" hlim=", b" avg, ")


class MixedFile:
    """The contents of a file in blocks, with NUL bytes removed.

    The counts and `ping_lines` are complete only after `log_blocks` has been consumed.

    Attributes:
        start: The first 64 KiB of text in the file.
        nuls: The number of runs of NUL bytes that were removed.
        is_ping: Whether the file begins like the output of ping.
    """

    def __init__(self, blocks: Iterator[bytes]) -> None:
        self.nuls = self.log_lines = self.metric_lines = 0
        self.ping_lines: list[str] = []
        self.is_binary = False
        cleaned = self._without_nuls(blocks)
        first = next((block for block in cleaned if block.strip()), b"")
        self.start = first.lstrip(b"\n")[:_START]
        self.blocks = chain([first], cleaned)
        self.is_ping = pings.is_ping(self.start.decode(errors="replace"))

    def _without_nuls(self, blocks: Iterator[bytes]) -> Iterator[bytes]:
        first = next(blocks, b"").removeprefix(b"\xef\xbb\xbf")
        is_journal = first.startswith(_JOURNAL)  # A journal export has binary length fields.
        self.is_binary = not is_journal and len(_NULS.findall(first, 0, _START)) > _NULS_MAX
        for block in chain([first], blocks):
            has_nuls = b"\0" in block and not is_journal
            text, count = _NULS.subn(b"", block) if has_nuls else (block, 0)
            self.nuls += count
            yield text

    def log_blocks(self, add_metrics: Callable[[list[bytes]], None]) -> Iterator[bytes]:
        """Yield non-empty blocks of the lines that are neither metrics nor ping output."""
        for block in self.blocks:
            rest = block
            if any(mark in rest or rest.startswith(mark[1:]) for mark in _METRIC_MARKS):
                metrics, rest = _divided(rest, _METRIC.match)
                self.metric_lines += len(metrics)
                add_metrics(metrics)
            if self.is_ping or any(mark in rest for mark in _PING_MARKS):
                lines, rest = _divided(rest, _is_of_ping)
                self.ping_lines += [line.decode(errors="replace") for line in lines]
            if rest.strip():
                self.log_lines += rest.strip().count(b"\n") + 1
                yield rest


def _is_of_ping(line: bytes) -> bool:
    return len(line) < 1000 and pings.is_ping_line(line.decode(errors="replace"))


def _divided(block: bytes, is_wanted: Callable[[bytes], object]) -> tuple[list[bytes], bytes]:
    """Return the wanted lines of a block, and a block that contains the remaining lines."""
    wanted: list[bytes] = []
    others: list[bytes] = []
    for line in block.splitlines():
        (wanted if is_wanted(line) else others).append(line)
    return wanted, b"".join(line + b"\n" for line in others if line.strip()) if wanted else block
