"""Puts the files of a history in order."""

import re
from collections.abc import Sequence

from raftfast._util.wording import common_prefix_length


def in_numeric_order(paths: Sequence[str]) -> list[str]:
    """Return the paths, sorted by their numbers if a shell has sorted numbered names as text."""
    original = list(paths)
    if original != sorted(paths) and original != sorted(paths, key=_locale_key):
        return original
    prefix = min(paths, default="")[: common_prefix_length(paths)]
    start = len(prefix.rstrip("0123456789"))
    # A hash such as 3fa9 is not a number.
    are_numbered = all(re.match(r"\d+(?![\da-f])", path[start:]) for path in paths)
    return sorted(paths, key=_numeric_key) if are_numbered else original


def _locale_key(path: str) -> str:
    """Return a sort key that ignores punctuation and case, as most locales do."""
    return re.sub(r"[\W_]", "", path).casefold()


def _numeric_key(path: str) -> list[str]:
    """Pad the numbers in a path with zeros, so that they sort by their value."""
    parts = re.split(r"(\d+)", path)
    return [part.zfill(40) if part.isdecimal() else part for part in parts]
