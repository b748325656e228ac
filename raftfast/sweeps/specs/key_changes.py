"""Lists the differences between two identities, for messages about sweeps and baselines."""

import sys
from array import array
from collections.abc import Mapping
from typing import Any, NamedTuple

from raftfast._util.error_messages import show
from raftfast._util.units import is_same_number
from raftfast._util.wording import common_prefix_length, time
from raftfast.scenarios.keys.notation import show_value
from raftfast.scenarios.schema import EVENTS, LINKS
from .axes import canonical
from .identity import SWEPT, Identity

_CONTEXT_CHARACTERS = 30
_FIELDS_MAX = 4
_HOUR_MS = 3_600_000
_NOTHING: Any = object()


class KeyChange(NamedTuple):
    """A key that differs between two identities, with its two values as they are shown.

    `places` label the two identities, and `position` is the first index at which two axes differ.
    `field` is the part of the key's value that differs, such as "[1].for_ms".
    """

    key: str
    before: str
    after: str
    places: tuple[str, str]
    position: int | None = None
    note: str = ""
    is_file: bool = False
    field: str = ""

    def __str__(self) -> str:
        at = "" if self.position is None else f"[{self.position}] is "
        text = f"{self.before} {self.places[0]}, {self.after} {self.places[1]}"
        text = f"{self.key}{self.field}: {at}{text}"
        return f"{text} ({self.note})" if self.note else text


def differences(first: Identity, other: Identity, places: tuple[str, str]) -> list[KeyChange]:
    changes = []
    for key in dict.fromkeys((*first, *other)):
        before = first.get(key, _NOTHING)
        after = other.get(key, _NOTHING)
        if _are_same(before, after):
            continue
        if isinstance(before, array):
            before = before.tolist()
        if isinstance(after, array):
            after = after.tolist()
        at = None
        are_lists = isinstance(before, list) and isinstance(after, list)
        if key.startswith(SWEPT) and are_lists and len(before) == len(after):
            at = next(j for j, value in enumerate(before) if not _are_same(value, after[j]))
            before, after = before[at], after[at]
        value_key = key.rpartition(": ")[2] if at is None else key.removeprefix(SWEPT)
        is_file = _is_file(before) and _is_file(after)
        for field, old, new in _differing_fields(before, after):
            name = field.rpartition(".")[2] or value_key
            shown = _shown(name, old), _shown(name, new)
            if _may_hide_difference(old, new, shown):
                shown = _around_difference(old, new)
            changes.append(KeyChange(key, *shown, places, at, is_file=is_file, field=field))
    return changes


def _are_same(before: Any, after: Any) -> bool:
    """Return whether two values are equal, apart from the rounding errors of their numbers."""
    if _NOTHING in (before, after):
        return False
    if canonical(before) == canonical(after):
        return True
    if isinstance(before, float) and isinstance(after, float):
        return is_same_number(before, after)
    if isinstance(before, Mapping) and isinstance(after, Mapping):
        has_same_names = before.keys() == after.keys()
        return has_same_names and all(_are_same(before[name], after[name]) for name in before)
    if isinstance(before, list | tuple | array) and isinstance(after, list | tuple | array):
        return len(before) == len(after) and all(map(_are_same, before, after))
    return False


def _differing_fields(before: Any, after: Any, field: str = "") -> list[tuple[str, Any, Any]]:
    """Return the fields in which two tables differ, or the whole values if that says more."""
    if _are_same(before, after):
        return []
    old, new = _fields(before), _fields(after)
    found = []
    if old.keys() & new.keys():
        for name in dict.fromkeys([*old, *new]):
            values = old.get(name, _NOTHING), new.get(name, _NOTHING)
            found += _differing_fields(*values, field + name)
    return found if 0 < len(found) <= _FIELDS_MAX else [(field, before, after)]


def _fields(value: Any) -> dict[str, Any]:
    """Return the parts of a table or of a list of tables, by the text that follows its key."""
    if isinstance(value, list) and all(isinstance(entry, Mapping) for entry in value):
        return {f"[{index}]": entry for index, entry in enumerate(value)}
    if isinstance(value, Mapping) and not _is_file(value) and "uniform" not in value:
        return {f".{name}": part for name, part in value.items()}
    return {}


def _may_hide_difference(before: Any, after: Any, shown: tuple[str, str]) -> bool:
    """Return whether rounding or cutting has left out the first difference of two values."""
    if shown[0] == shown[1]:
        return True
    are_cut = "..." in shown[0] and "..." in shown[1]
    first, second = (text.partition("...")[0] for text in shown)
    return are_cut and first == second and _NOTHING not in (before, after)


def _around_difference(before: Any, after: Any) -> tuple[str, str]:
    """Show two values from shortly before their first difference."""
    texts = [show(_in_order(value), width=sys.maxsize) for value in (before, after)]
    start = max(0, common_prefix_length(texts) - _CONTEXT_CHARACTERS)
    if max(map(len, texts)) <= 2 * _CONTEXT_CHARACTERS:
        start = 0
    end = start + 2 * _CONTEXT_CHARACTERS

    def excerpt(text: str) -> str:
        opening = "..." if start else ""
        closing = "..." if len(text) > end else ""
        return f"{opening}{text[start:end]}{closing}"

    return excerpt(texts[0]), excerpt(texts[1])


def _in_order(value: Any) -> Any:
    """Sort the fields of all tables, as a baseline does."""
    if isinstance(value, Mapping):
        return {name: _in_order(value[name]) for name in sorted(value)}
    return list(map(_in_order, value)) if isinstance(value, list) else value


def _is_file(value: Any) -> bool:
    return isinstance(value, Mapping) and set(value) == {"sha256"}


def _shown(key: str, value: Any) -> str:
    if value is _NOTHING:
        return "unset"
    if _is_file(value):
        is_list = key.endswith((EVENTS, LINKS))
        kind = "values and files with the hash" if is_list else "a file with contents"
        return f"{kind} {value['sha256'][:12]}"
    if key.endswith("_ms") and isinstance(value, int | float) and value >= _HOUR_MS:
        return time(value)
    shown = show_value(key, _in_order(value) if isinstance(value, list) else value)
    if isinstance(value, list) and shown.endswith("..."):
        shown += f" ({len(value)} values)"
    return shown
