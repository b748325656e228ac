"""Building blocks for error messages about invalid values and unknown names."""

import json
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from itertools import accumulate
from typing import Any, NamedTuple
lazy from difflib import get_close_matches

from raftfast._secrets import public_value
from raftfast.errors import InputError
from .wording import shorten

NAMES_WIDTH = 600


class Origin(NamedTuple):
    """The place where the user specified a value: a dotted key in a file or option."""

    key: str | None
    source: str | None = None

    def part(self, name: object) -> Origin:
        return Origin(f"{self.key}.{name}", self.source)

    def item(self, index: int) -> Origin:
        return Origin(f"{self.key}[{index}]", self.source)

    def error(self, problem: str) -> InputError:
        return InputError(problem, key=self.key, source=self.source)

    def wrong(self, value: object, problem: str) -> InputError:
        """Return an error that names the source and the key, and shows the invalid value."""
        return self.error(f"value {show(value)}: {problem}")

    def mismatch(self, value: object, expected: str, choices: Sequence[str] = ()) -> InputError:
        """Return an error that shows the invalid value and states what was expected."""
        return self.error(mismatch(value, expected, choices))

    @contextmanager
    def blamed(self) -> Iterator[None]:
        """Attach this origin's key and source to any InputError raised in the `with` block."""
        try:
            yield
        except InputError as error:
            raise type(error)(error.problem, key=self.key, source=self.source) from None

    def table(self, value: object, header: str = "", keys: Sequence[str] = ()) -> Mapping[str, Any]:
        """Return `value` if it is a TOML table. If `keys` is not empty, no other key is allowed.

        `header` is the table's header line in a file, such as "[base]".
        """
        if not isinstance(value, Mapping):
            raise self.mismatch(value, f"a table, {header}" if header else "a table")
        for name in value:
            if keys and name not in keys:
                raise self.part(name).error(unknown_key(name, keys, header or "the table"))
        return value


def reject_arguments(problem: str, **arguments: object) -> None:
    """Raise InputError for the first of these arguments that has a value."""
    for name, value in arguments.items():
        if value not in (None, (), []):
            raise InputError(problem, key=name)


def missing_item(name: object, remedy: str) -> KeyError:
    """Return a KeyError whose traceback also shows the remedy."""
    error = KeyError(name)
    error.add_note(remedy)
    return error


def show(value: object, width: int = 60) -> str:
    """Format a value as one-line JSON for an error message, truncated to `width` characters."""
    try:
        text = public_value(json.dumps(value, ensure_ascii=False, default=str))
    except TypeError, ValueError:  # Python does not print integers of over 4300 digits.
        text = (
            "of thousands of digits" if isinstance(value, int) else f"({type_description(value)})"
        )
    return text if len(text) <= width else text[: width - 3] + "..."


def listed(names: Iterable[str], separator: str = ", ") -> str:
    """Join names that the user may have to type. A long list ends with a count of the rest."""
    names = [shorten(name, NAMES_WIDTH) for name in names]
    widths = accumulate(len(name) + len(separator) for name in names)
    count = sum(width <= NAMES_WIDTH + len(separator) for width in widths)
    more = f" and {len(names) - count:,} more" if names[count:] else ""
    return separator.join(names[:count]) + more


def type_description(value: object) -> str:
    """Return the name of a value's type for error messages, such as "string" or "list"."""
    if value is None:
        return "null"
    if isinstance(value, bool):
        return "true or false"
    type_names = {int: "number", float: "number", str: "string", list: "list", tuple: "list"}
    if isinstance(value, Mapping):
        return "table"
    return type_names.get(type(value), "date or time" if hasattr(value, "isoformat") else "object")


def suggestion(word: object, valid_names: Iterable[str], cutoff: float = 0.6) -> str:
    """Return the known name closest to a mistyped one, or "" if none is close."""
    near = get_close_matches(str(word), list(valid_names), n=1, cutoff=cutoff)
    return near[0] if near else ""


def closest_match(word: str, valid_names: Sequence[str]) -> str:
    """Like `suggestion`, but stricter: match only a typo or a substring of a name."""
    longer = (name for name in valid_names if len(word) > 2 and word in name)
    return suggestion(word, valid_names, 0.72) or next(longer, "")


def hint(word: object, valid_names: Iterable[str], fallback: str = "") -> str:
    """Return "did you mean NAME?" for a mistyped name, or `fallback` if no name is similar."""
    near = suggestion(word, valid_names)
    return f"did you mean {near}?" if near else fallback


def unknown_key(name: object, valid_names: Collection[str], where: str) -> str:
    """Return the error text for an unknown key.

    The text suggests a similar key if there is one, and otherwise lists the keys in `valid_names`.
    `where` names the table that they belong to.
    """
    return "unknown key; " + hint(name, valid_names, f"{where} has {', '.join(valid_names)}")


def suggestions(word: str, valid_names: Sequence[str]) -> list[str]:
    """Return the known names that begin with `word`, followed by similar names, closest first."""
    starting = [name for name in valid_names if word and name.startswith(word)]
    return list(dict.fromkeys([*starting, *get_close_matches(word, valid_names)]))


def mismatch(value: object, expected: str, choices: Sequence[str] = ()) -> str:
    """Return the error text for an invalid value, suggesting a similar choice if there is one."""
    actual_type = type_description(value)
    article = {"null": "", "true or false": "", "object": "an "}.get(actual_type, "a ")
    has_expected_type = actual_type in expected or (actual_type == "string" and '"' in expected)
    type_note = "" if has_expected_type else f", not {article}{actual_type}"
    near = suggestion(value, choices) if isinstance(value, str) else ""
    hint_text = f'; did you mean "{near}"?' if near and near != value else ""
    return f"value {show(value)}: must be {expected}{type_note}{hint_text}"
