"""Breaks a text into lines, but never between a number and its unit or its noun."""

import re
import textwrap
from typing import Any

_UNIT = r"(?:%|(?:[nuµm]?s|min|h|ppm|[kKMG]i?B|(?:second|minute|hour|day|week|month|year)s?)\b)"
_NO_BREAK = "\N{NO-BREAK SPACE}"
_NUMBERED = r"(?:(?<=\bseed)|(?<=\bpoint)|(?<=\bserver)|(?<=\btrial))"
_UNBROKEN = re.compile(rf"(?:(?<=\d)[ {_NO_BREAK}](?={_UNIT})|{_NUMBERED}[ {_NO_BREAK}](?=\d))")


def wrap(text: str, width: int, **options: Any) -> list[str]:
    """Return the lines, with ordinary spaces. The options are passed to `textwrap.wrap`."""
    lines = textwrap.wrap(_UNBROKEN.sub(_NO_BREAK, text), width, **options)
    return [_UNBROKEN.sub(" ", line) for line in lines]


def fill(text: str, width: int, **options: Any) -> str:
    return "\n".join(wrap(text, width, **options))


def split_at_breaks(text: str) -> list[str]:
    """Split a text at the spaces where a line may end."""
    return re.split(rf"(?!{_UNBROKEN.pattern}) ", text)
