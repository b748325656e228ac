"""`raftfast compare` for measured elections, which are compared with each other or with simulated
elections."""

from __future__ import annotations

import tomllib
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

import click
import numpy as np

from .._util.files import is_special
from ..comparisons.measured import (
    Elections,
    compare_benchmarks,
    compare_measured,
    joined_elections,
    read_files,
    single_times,
)
from ..errors import InputError
from ..output.reports.benchmarks import BenchmarksReport
from ..output.reports.measured import FilesReport, Fit, FitReport
from ..readers.elections import ElectionTimes, default_name
from ..scenarios.preset import names
from ..sweeps.storage.database import is_database
from .options import RunOptions, ScenarioSource, advise, asked
from .output import show
from .run import report_violations, simulate
from .variants import Variant, sides_of, variants

if TYPE_CHECKING:
    from .._util.array_types import Floats
    from ..runs.result import Result
    from ..sweeps.specs.axes import Axis

_TABLES = (".csv", ".tsv", ".json", ".jsonl", ".ndjson")


def is_measured(word: str) -> bool:
    """Return whether an argument is a file of measured times, rather than a preset, a scenario file
    or a results file."""
    if word in names() or word.endswith(".toml"):
        return False
    try:
        if is_database(word) or is_special(word):
            return False
        if word.endswith(_TABLES):
            return True
        # A scenario file may have any name, so check whether the content is TOML.
        tomllib.loads(Path(word).read_text(encoding="utf-8"))
    except (tomllib.TOMLDecodeError, UnicodeDecodeError, RecursionError):
        return True
    except (OSError, ValueError):
        pass
    return False


def read_series(paths: Sequence[str], key: str) -> dict[str, dict[str, ElectionTimes]]:
    """Read the times in each file by benchmark, using --column, --unit and --per. Raises
    InputError."""
    return read_files(paths, key, asked("column"), asked("unit"), asked("per"))


def read(paths: Sequence[str], key: str) -> dict[str, dict[str, Elections]]:
    """Read the files as `read_series` does, but return the times as `Elections`."""
    return {
        path: joined_elections([elections]) for path, elections in read_series(paths, key).items()
    }


def compare_files(paths: Sequence[str], band: float) -> None:
    """Compare the elections in the first file with those in every other file, and write the result.

    Benchmarks are matched by name. Raises InputError if a file cannot be read, or if the first file
    shares no benchmark with any other file.
    """
    every = read_series(paths, "compare")
    files = {
        path: joined_elections(
            [{name: elections for name, elections in series.items() if elections.has_times}]
        )
        for path, series in every.items()
    }
    first, *others = paths
    common = [name for name in files[first] if any(name in files[path] for path in others)]
    if not common or all(len(series) == 1 for series in every.values()):
        mains = {path: default_name([*series]) for path, series in every.items()}
        if several := [path for path, name in mains.items() if name is None]:
            names = ", ".join(files[several[0]])[:200]
            problem = f"no benchmark is in another file too; choose one with --column: {names}"
            raise InputError(f"{several[0]}: {problem}", key="compare")
        sides = {
            path: joined_elections([{name: every[path][name]}])[name]
            for path, name in mains.items()
            if name is not None
        }
        show(_reports([sides], first, band)[0])
        return
    benchmarks = [{path: x[name] for path, x in files.items() if name in x} for name in common]
    reports = dict(zip(common, _reports(benchmarks, first, band), strict=True))
    unmatched = {
        path: [
            name if elections.has_times else f"{name} (every run failed)"
            for name, elections in series.items()
            if name not in common or not elections.has_times
        ]
        for path, series in every.items()
    }
    show(BenchmarksReport(reports, {path: names for path, names in unmatched.items() if names}))


def _reports(
    benchmarks: Sequence[dict[str, Elections]], reference: str, band: float
) -> list[FilesReport]:
    """Compare the files of each benchmark with the reference file."""
    comparisons = compare_benchmarks(benchmarks, [reference] * len(benchmarks), band)
    are_means = (any(side.are_means for side in sides.values()) for sides in benchmarks)
    return [*map(FilesReport, comparisons, are_means)]


def compare_with_measured(
    words: Sequence[str],
    common: ScenarioSource,
    axes: Sequence[Axis],
    paths: Sequence[str],
    settings: RunOptions,
) -> None:
    """Simulate scenarios, and report which scenario fits each file of measured times best.

    `words`, `common` and `axes` have the same meaning as in `variants.variants`, except that one
    scenario is enough. A safety violation ends the command with exit code 1. Raises InputError if a
    scenario has no failover or a file cannot be read.
    """
    sides = variants(words, common, axes) if axes else sides_of(words, common)
    measured = {path: _with_time(path) for path in paths}
    results = [(side, _simulate(side, settings)) for side in sides]
    fits = []
    for path, times in measured.items():
        by_scenario = [
            (side.name, result, compare_measured(
                times, result.samples["election_ms"], limit_ms=result.scenario.stop.limit_ms
            ))
            for side, result in results
        ]  # fmt: skip
        fits.append(Fit(path, sorted(by_scenario, key=lambda fit: fit[2].statistic)))
    best = fits[0].fits[0][1]
    show(FitReport(fits), best.trials, best.seed)
    unsafe = [(side, result) for side, result in results if result.violations]
    for side, result in unsafe:
        report_violations(result, side.source)
    if unsafe:
        raise click.exceptions.Exit(1)


def _with_time(path: str) -> Floats:
    """Return the times in a file. Empty cells are skipped, and a note on stderr says how many there
    were."""
    times = single_times(path, "--measured", read_series([path], "--measured")[path])
    empty = np.isnan(times)
    if empty.any():
        count = f"{empty.sum():,} of {times.size:,} elections"
        words = 'have no time and are left out; write "timeout" if no leader was elected'
        advise(f"{path}: {count} {words}")
    return times[~empty]


def _simulate(side: Variant, settings: RunOptions) -> Result:
    scenario = side.load()
    if scenario.stop.on == "duration":
        problem = "needs a scenario that ends with a failover, such as --scenario leader-crash"
        raise InputError(problem, key="--measured")
    if scenario.scenario.kind == "cold-start":
        cure = "to simulate a failover, add --scenario leader-crash"
        advise(f"{side.name} is a cold start; {cure}")
    return simulate(scenario, settings)
