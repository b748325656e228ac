"""Gives each benchmark the same name in all files.

A benchmark keeps its short name unless another benchmark shares it, for example in another Go
package.
"""

from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from typing import Protocol

from raftfast.readers.method import Method


class Measured(Protocol):
    @property
    def method(self) -> Method: ...


def disambiguate_names[Times: Measured](
    files: Sequence[Mapping[str, Times]],
) -> list[dict[str, Times]]:
    """Rename the benchmarks in one side's files, so that distinct benchmarks are never pooled."""
    meanings: dict[str, set[str]] = defaultdict(set)
    for benchmarks in files:
        for name, times in benchmarks.items():
            if times.method.full_name:
                meanings[name].add(times.method.full_name)
    ambiguous = [full_names for full_names in meanings.values() if len(full_names) > 1]
    return _apply_full_names(files, set(meanings).union(*ambiguous))


def match_names[Times: Measured](sides: Sequence[Mapping[str, Times]]) -> list[dict[str, Times]]:
    """Give a benchmark its full name on all sides if any side needs that name.

    Otherwise the short names are matched, because two versions of a package or of a program often
    have different names.
    """
    return _apply_full_names(sides, {name for side in sides for name in side if name})


def _apply_full_names[Times: Measured](
    groups: Sequence[Mapping[str, Times]], needed: Collection[str]
) -> list[dict[str, Times]]:
    def renamed(name: str, times: Times) -> str:
        full_name = times.method.full_name
        return full_name if full_name and full_name in needed else name

    return [{renamed(name, times): times for name, times in group.items()} for group in groups]
