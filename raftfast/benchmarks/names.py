"""Shortens the names of benchmarks for reports."""

import re
from collections.abc import Sequence

from raftfast._util.wording import counted, joined

_NAMED_MAX = 2


def short_names(names: Sequence[str]) -> list[str]:
    """Strip the file from each pytest name, unless two benchmarks differ only in their files."""
    short = [re.sub(r"^\S+?\.py::", "", name) or "(unnamed)" for name in names]
    if len(set(short)) == len(set(names)):
        return short
    return list(names)


def few_names(names: Sequence[str]) -> str:
    """Name one or two benchmarks for a headline, or count them. The table has all names."""
    return (
        joined(short_names(names)) if len(names) <= _NAMED_MAX else counted(len(names), "benchmark")
    )
