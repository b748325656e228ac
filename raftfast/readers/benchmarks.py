"""Reads the single times in the output of benchmark tools. Each benchmark becomes a table."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Mapping
from typing import Any

from .tables import Row, Table
from .text_files import TextFile

# What a benchmark logs can stand between its name and its time.
_GO_NAME = re.compile(r"(Benchmark[^\s:]*?)(?:-\d+)?(?=\s|$)")
_GO_TIME = re.compile(r"(?:^|\s)\d+\s+([\d.]+) ns/op\b")
_GO_FAILED = re.compile(r"--- FAIL: (Benchmark\S*?)(?:-\d+)?(?:\s|$)")


class Benchmark(Table):
    """The times of one benchmark, each with its unit, or "failed"."""


def of_text(file: TextFile) -> list[Table]:
    """Return the benchmarks in the output of `go test -bench`; nothing for other files."""
    times: dict[str, list[str]] = defaultdict(list)
    name = ""
    for line in file.lines:
        if failed := _GO_FAILED.search(line):
            times[failed[1]].append("failed")
            continue
        if found := _GO_NAME.match(line):
            name = found[1]
        if name and (found := _GO_TIME.search(line)):
            times[name].append(f"{found[1]} ns")
    return _tables(file, times)


def of_json(file: TextFile, document: Any) -> list[Table]:
    """Return the benchmarks of pytest-benchmark or hyperfine; nothing for other documents.

    Raises InputError for a report that has only statistics.
    """
    try:
        if "benchmarks" in document:
            times = {part["name"]: part["stats"].get("data") for part in document["benchmarks"]}
        else:
            times = {part["command"]: part["times"] for part in document["results"]}
        if not all(times.values()):
            raise file.fail("has no single times; run pytest with --benchmark-save-data, too")
        return _tables(file, {name: [f"{x:.17e} s" for x in data] for name, data in times.items()})
    except (LookupError, TypeError, AttributeError, ValueError):
        return []


def _tables(file: TextFile, times: Mapping[str, list[str]]) -> list[Table]:
    return [
        Benchmark(file, [Row(i, [cell]) for i, cell in enumerate(cells, 1)], name)
        for name, cells in times.items()
    ]
