"""`raftfast compare` with elections that were measured: in files, or against simulated ones."""

from __future__ import annotations

import tomllib
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

import click
import numpy as np

from ..comparisons.measured import (
    compare_measured,
    compare_samples,
    elections,
    read_files,
)
from ..errors import InputError
from ..files import is_special
from ..scenarios.preset import names
from ..sweeps.database import is_database
from .options import Settings, Source, advise, asked
from .output import show
from .variants import sides_of, variants

if TYPE_CHECKING:
    from ..runs.result import Result
    from ..specs.axes import Axis
    from ..statistics.summary import Floats
    from .variants import Variant

_TABLES = (".csv", ".tsv", ".json", ".jsonl", ".ndjson")


def is_measured(word: str) -> bool:
    """Whether a word is a file of measured times, not a preset, a scenario or the results of a
    sweep."""
    if word in names() or word.endswith(".toml"):
        return False
    try:
        if is_database(word) or is_special(word):
            return False
        if word.endswith(_TABLES):
            return True
        # A scenario may have any name.
        tomllib.loads(Path(word).read_text(encoding="utf-8"))
    except (tomllib.TOMLDecodeError, UnicodeDecodeError, RecursionError):
        return True
    except (OSError, ValueError):
        pass
    return False


def read(paths: Sequence[str], key: str) -> dict[str, Floats]:
    """The times of elections in each file, with --column and --unit. Raises InputError."""
    return read_files(paths, key, asked("column"), asked("unit"))


def compare_files(paths: Sequence[str], band: float) -> None:
    """Write how the elections in the other files differ from those in the first one.

    Raises InputError for a file that cannot be read.
    """
    from ..reports.measured import FilesReport

    samples = {path: elections(x) for path, x in read(paths, "compare").items()}
    show(FilesReport(compare_samples(samples, paths[0], band)))


def compare_with_measured(
    words: Sequence[str],
    common: Source,
    axes: Sequence[Axis],
    paths: Sequence[str],
    settings: Settings,
) -> None:
    """Simulate scenarios, write which of them fits the times in each file best and how it differs,
    and end with exit code 1 if safety was violated.

    words, common, axes: as for `variants.variants`, but one scenario is enough. Raises InputError
    for a scenario without a failover, and for a file that cannot be read.
    """
    from ..reports.measured import Fit, FitReport
    from .run import report_violations

    sides = variants(words, common, axes) if axes else sides_of(words, common)
    measured = {path: _with_time(path) for path in paths}
    results = [(side, _simulate(side, settings)) for side in sides]
    fits = []
    for path, times in measured.items():
        found = [
            (side.name, result, compare_measured(
                times, result.samples["election_ms"], limit_ms=result.scenario.stop.limit_ms
            ))
            for side, result in results
        ]  # fmt: skip
        fits.append(Fit(path, sorted(found, key=lambda one: one[2].statistic)))
    best = fits[0].found[0][1]
    show(FitReport(fits), best.trials, best.seed)
    unsafe = [(side, result) for side, result in results if result.violations]
    for side, result in unsafe:
        report_violations(result, side.source)
    if unsafe:
        raise click.exceptions.Exit(1)


def _with_time(path: str) -> Floats:
    """The times in a file without those whose cells are empty, and how many there are on stderr."""
    times = read([path], "--measured")[path]
    empty = np.isnan(times)
    if empty.any():
        count = f"{empty.sum():,} of {times.size:,} elections"
        words = 'have no time and are left out; write "timeout" where nobody was elected'
        advise(f"{path}: {count} {words}")
    return times[~empty]


def _simulate(side: Variant, settings: Settings) -> Result:
    from .run import simulate

    scenario = side.load()
    if scenario.stop.on == "duration":
        problem = "needs a scenario that ends with a failover, such as --scenario leader-crash"
        raise InputError(problem, key="--measured")
    if scenario.scenario.kind == "cold-start":
        cure = "to simulate a failover, add --scenario leader-crash"
        advise(f"{side.name} is a cold start; {cure}")
    return simulate(scenario, settings)
