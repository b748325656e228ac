"""Writes keys and values as TOML."""

import json
import re
from collections.abc import Iterable, Mapping
from typing import Any

_BARE_KEY = re.compile(r"[A-Za-z0-9_-]+")
_DOTTED_KEY = re.compile(r"[A-Za-z0-9_.-]+")


def file_text(sections: Iterable[list[str]]) -> str:
    """Join sections of lines into a file, with a blank line between the non-empty sections."""
    return "\n\n".join("\n".join(lines) for lines in sections if lines) + "\n"


def pairs(table: Mapping[str, Any]) -> list[str]:
    """Return a `key = value` line for each key in a table. Keys are quoted if necessary."""
    return [f"{_key(key)} = {inline(value)}" for key, value in table.items()]


def dotted_pairs(keys: Mapping[str, Any]) -> list[str]:
    """Like `pairs`, but leave dotted keys unquoted, and give each table of a list its own line."""
    lines = []
    for key, value in keys.items():
        # TOML does not let a dotted key extend a key that has a value, so quote such a key.
        extends_a_key = any(key.startswith(f"{other}.") for other in keys)
        unquoted = _BARE_KEY if extends_a_key else _DOTTED_KEY
        text = inline(value)
        if isinstance(value, list) and len(value) > 1 and isinstance(value[0], Mapping):
            text = "\n".join(["[", *(f"  {inline(table)}," for table in value), "]"])
        lines.append(f"{_key(key, unquoted)} = {text}")
    return lines


def _key(key: str, unquoted: re.Pattern[str] = _BARE_KEY) -> str:
    return key if unquoted.fullmatch(key) else inline(key)


def inline(value: Any) -> str:
    """Return a string, number, boolean, list or table as a TOML value on one line."""
    if isinstance(value, Mapping):
        inner = ", ".join(pairs(value))
        return f"{{ {inner} }}" if inner else "{}"
    if isinstance(value, list):
        return f"[{', '.join(map(inline, value))}]"
    # TOML escapes strings as JSON does, except for DEL, which JSON leaves unescaped.
    return json.dumps(value, ensure_ascii=False).replace("\x7f", "\\u007f")
