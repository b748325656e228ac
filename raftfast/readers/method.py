"""How the times in a file were measured, as far as the file says."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence

import msgspec

from .._util.printable import in_line
from ..version import VERSION

FAULTS = ("kill", "freeze", "pause", "start")
VARIANT, STALL_MS, LEADER_CHANGED = "variant", "stall_ms", "leader_changed"
"""Headings in the file of `raftfast measure`."""
STALLS = "stalls"
"""The name of the benchmark in a file of stalls."""

UNSTATED = (0.0, 0.0)
"""The range of the stalls in a file that does not state it."""

_SIGNATURE = "raftfast measure"
_FACT = re.compile(r"[#\s]*(servers|fault|stall_ms|looks): *([\w.+-]+)[\s,;]*")
_RANGE = re.compile(r"(\d+(?:\.\d+)?)\.\.(\d+(?:\.\d+)?)")


class Method(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The facts that decide whether two sets of measured elections can be compared.

    A fact that is not known is None or an empty string.

    Attributes:
        column: The heading or the benchmark metric from which the times were read.
        unit: The unit in which the times were written.
        is_unit_given: Whether only --unit said what the unit is.
        failed_if: The values of --failed-if.
        tool: The benchmark tool that wrote the file.
        servers: The number of servers.
        fault: One of FAULTS.
        stall_ms: The shortest and the longest stall, if the rows are stalls and not failovers.
        looks: The number of times that a growing sample could be tested, for `--until decided`.
    """

    column: str = ""
    unit: str = ""
    is_unit_given: bool = False
    failed_if: tuple[str, ...] = ()
    tool: str = ""
    servers: int | None = None
    fault: str = ""
    stall_ms: tuple[float, float] | None = None
    looks: int = 1

    def conflict(self, other: Method) -> tuple[str, object, object] | None:
        """Return the first fact of the experiment that is known to differ, with both values."""
        # Two tables may have different headings, but two metrics of one tool are different things.
        if (
            self.tool
            and self.tool == other.tool
            and self.column
            and other.column not in ("", self.column)
        ):
            return "the metric", self.column, other.column
        for name in ("servers", "fault", "stall_ms"):
            values = getattr(self, name), getattr(other, name)
            if all(values) and UNSTATED not in values and values[0] != values[1]:
                return name, *map(_text, values)  # type: ignore[return-value]
        return None


def comments_of(system: str, method: Method, variants: Sequence[str] = ()) -> list[str]:
    """Return the comment lines that begin a file of `raftfast measure`."""
    lines = [f"{_SIGNATURE} {VERSION}", f"system: {system}"]
    lines += [f"servers: {method.servers}", f"fault: {method.fault}"]
    if method.stall_ms is not None:
        lines.append(f"stall_ms: {_text(method.stall_ms)}")
    if method.looks > 1:
        lines.append(f"looks: {method.looks}")
    if len(variants) > 1:
        lines.append(f"reference: {variants[0]}")
    return [*map(_plain, lines)]


def is_reference(variant: str, comments: str) -> bool:
    return bool(re.search(rf"reference: {re.escape(_plain(variant))}[ ,;]*\n", comments))


def _plain(comment: str) -> str:
    """Return a comment in which a spreadsheet cannot find a second cell, and so no formula."""
    return in_line(comment).translate(dict.fromkeys(map(ord, ',;"'), " "))


def methods_in(comments: Iterable[str]) -> list[Method]:
    """Return the method of each file of `raftfast measure` that the comments come from.

    There are several if such files were concatenated, and none for any other file.
    """
    files: list[dict[str, str]] = []
    for comment in comments:
        if comment.lstrip("# ").startswith(_SIGNATURE):
            files.append({})
        elif files and (match := _FACT.fullmatch(comment)):
            files[-1][match[1]] = match[2]
    return [*map(_method, files)]


def _method(facts: dict[str, str]) -> Method:
    servers, looks = (facts.get(name, "")[:3] for name in ("servers", "looks"))
    ends = _RANGE.fullmatch(facts.get("stall_ms", ""))
    return Method(
        servers=int(servers) if servers.isdecimal() else None,
        fault=facts.get("fault", ""),
        stall_ms=(float(ends[1]), float(ends[2])) if ends else None,
        looks=max(1, int(looks)) if looks.isdecimal() else 1,
    )


def _text(value: object) -> str:
    return "..".join(f"{end:.10g}" for end in value) if isinstance(value, tuple) else str(value)
