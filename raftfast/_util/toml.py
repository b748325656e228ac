"""Writes keys and values as TOML, with each value on one line."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Mapping
from typing import Any

_BARE_KEY = re.compile(r"[A-Za-z0-9_-]+")


def file_text(sections: Iterable[list[str]]) -> str:
    """Join sections of lines into a file, with a blank line between the non-empty sections."""
    return "\n\n".join("\n".join(lines) for lines in sections if lines) + "\n"


def pairs(table: Mapping[str, Any]) -> list[str]:
    """Return a `key = value` line for each key in a table. Keys are quoted if necessary."""
    return [
        f"{key if _BARE_KEY.fullmatch(key) else inline(key)} = {inline(value)}"
        for key, value in table.items()
    ]


def inline(value: Any) -> str:
    """Return a string, number, boolean, list or table as a TOML value on one line."""
    if isinstance(value, Mapping):
        inner = ", ".join(pairs(value))
        return f"{{ {inner} }}" if inner else "{}"
    if isinstance(value, list):
        return f"[{', '.join(map(inline, value))}]"
    # TOML escapes strings as JSON does, except for DEL, which JSON leaves unescaped.
    return json.dumps(value, ensure_ascii=False).replace("\x7f", "\\u007f")
