"""Lists the differences between two identities, for messages about sweeps and baselines."""

from __future__ import annotations

import sys
from array import array
from collections.abc import Mapping
from typing import Any, NamedTuple

from raftfast._util.error_messages import show
from raftfast._util.wording import common_prefix_length
from raftfast.scenarios.keys.notation import show_value
from .axes import canonical
from .identity import SWEPT, Identity

_CONTEXT_CHARACTERS = 30
_NOTHING: Any = object()


class KeyChange(NamedTuple):
    """A key that differs between two identities, with its two values as they are shown.

    `places` label the two identities, and `position` is the first index at which two axes differ.
    """

    key: str
    before: str
    after: str
    places: tuple[str, str]
    position: int | None = None
    note: str = ""
    is_file: bool = False

    def __str__(self) -> str:
        at = "" if self.position is None else f"[{self.position}] is "
        text = f"{self.key}: {at}{self.before} {self.places[0]}, {self.after} {self.places[1]}"
        return f"{text} ({self.note})" if self.note else text


def differences(first: Identity, other: Identity, places: tuple[str, str]) -> list[KeyChange]:
    changes = []
    for key in dict.fromkeys((*first, *other)):
        before = first.get(key, _NOTHING)
        after = other.get(key, _NOTHING)
        if _NOTHING not in (before, after) and canonical(before) == canonical(after):
            continue
        if isinstance(before, array):
            before = before.tolist()
        if isinstance(after, array):
            after = after.tolist()
        at = None
        are_lists = isinstance(before, list) and isinstance(after, list)
        if key.startswith(SWEPT) and are_lists and len(before) == len(after):
            at = next(
                j for j, value in enumerate(before) if canonical(value) != canonical(after[j])
            )
            before, after = before[at], after[at]
        value_key = key.rpartition(": ")[2] if at is None else key.removeprefix(SWEPT)
        shown = _shown(value_key, before), _shown(value_key, after)
        if _may_hide_difference(before, after, shown):
            shown = _around_difference(before, after)
        is_file = _is_file(before) and _is_file(after)
        changes.append(KeyChange(key, *shown, places, at, is_file=is_file))
    return changes


def _may_hide_difference(before: Any, after: Any, shown: tuple[str, str]) -> bool:
    """Return whether rounding or cutting has left out the first difference of two values."""
    if shown[0] == shown[1]:
        return True
    are_cut = "..." in shown[0] and "..." in shown[1]
    first, second = (text.partition("...")[0] for text in shown)
    return are_cut and first == second and _NOTHING not in (before, after)


def _around_difference(before: Any, after: Any) -> tuple[str, str]:
    """Show two values from shortly before their first difference."""
    texts = [show(value, width=sys.maxsize) for value in (before, after)]
    start = max(0, common_prefix_length(texts) - _CONTEXT_CHARACTERS)
    if max(map(len, texts)) <= 2 * _CONTEXT_CHARACTERS:
        start = 0
    end = start + 2 * _CONTEXT_CHARACTERS

    def excerpt(text: str) -> str:
        opening = "..." if start else ""
        closing = "..." if len(text) > end else ""
        return f"{opening}{text[start:end]}{closing}"

    return excerpt(texts[0]), excerpt(texts[1])


def _is_file(value: Any) -> bool:
    return isinstance(value, Mapping) and set(value) == {"sha256"}


def _shown(key: str, value: Any) -> str:
    if value is _NOTHING:
        return "unset"
    if _is_file(value):
        return f"a file with contents {value['sha256'][:12]}"
    shown = show_value(key, value)
    if isinstance(value, list) and shown.endswith("..."):
        shown += f" ({len(value)} values)"
    return shown
