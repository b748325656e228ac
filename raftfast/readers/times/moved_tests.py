"""Recognises a pytest-benchmark test whose file has moved or whose root folder has changed."""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import Protocol, Self

from msgspec.structs import replace

from raftfast.readers.benchmarks.formats import PYTEST
from raftfast.readers.method import Method
from .benchmark_names import Measured


class _Replaceable(Measured, Protocol):
    def _replace(self, *, method: Method) -> Self: ...


def with_latest_paths[Times: _Replaceable](
    sides: Sequence[Mapping[str, Times]],
) -> list[dict[str, Times]]:
    """Give a test the path that it has on later sides, if the match is unambiguous."""
    later_names: set[str] = set()
    nearest: dict[str, list[str]] = {}
    renamed = []
    for side in reversed(sides):
        moved_to = {}
        for test, names in _names_by_test(side).items():
            matches = nearest.get(test, [])
            if len(names) == len(matches) == 1 and names[0] not in later_names:
                moved_to[names[0]] = matches[0]
        renamed_side = {}
        for name, times in side.items():
            if name in moved_to:
                paths = _test_path(name), _test_path(moved_to[name])
                renamed_side[moved_to[name]] = times._replace(
                    method=replace(times.method, move=paths)
                )
            else:
                renamed_side[name] = times
        later_names.update(renamed_side)
        nearest.update(_names_by_test(renamed_side))
        renamed.append(renamed_side)
    return renamed[::-1]


def _names_by_test(side: Mapping[str, Measured]) -> dict[str, list[str]]:
    """Group the full names (path::test) by test name."""
    names = defaultdict(list)
    for name, times in side.items():
        _, _, test = name.partition("::")
        if test and times.method.tool == PYTEST:
            names[test].append(name)
    return names


def _test_path(name: str) -> str:
    return name.partition("::")[0]
