"""`raftfast compare` for measured elections, which are compared with each other or with simulated
elections."""

from __future__ import annotations

import tomllib
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

import click
import numpy as np

from .._util.files import is_special
from .._util.toml import inline
from .._util.units import MS_MAX, TIMES_MS
from ..comparisons.elections import Elections, compare_benchmarks, joined_elections, read_files
from ..comparisons.fit import (
    compare_changes,
    compare_measured,
    experiment_keys,
    simulated_ms,
    single_times,
)
from ..comparisons.misfit import DELAY, explain
from ..comparisons.verdicts import SIGNIFICANT
from ..errors import InputError
from ..output.reports.benchmarks import BenchmarksReport
from ..output.reports.elections import FilesReport
from ..output.reports.fit import ChangesReport, Fit, FitReport
from ..readers.elections import ElectionTimes, default_name
from ..readers.method import Method
from ..runs.result import need_samples
from ..scenarios.preset import names
from ..sweeps.storage.database import is_database
from .invocation import asked
from .messages import advise
from .option_types import quantity
from .options import RunOptions
from .output import show
from .progress import reporting
from .run import report_violations, simulate
from .scenario_options import ScenarioSource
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


def read_series(
    paths: Sequence[str], key: str, earlier: Sequence[Method] = ()
) -> dict[str, dict[str, ElectionTimes]]:
    """Read the times in each file by benchmark, using `column_options`. Raises InputError."""
    options = asked("column"), TIMES_MS.get(asked("unit")), asked("per"), asked("failed_if")
    return read_files(paths, key, *options, earlier)


def has_variants(path: str) -> bool:
    """Return whether a file holds several variants that `raftfast measure` measured."""
    return _are_variants(read_series([path], "compare")[path])


def _are_variants(series: dict[str, ElectionTimes]) -> bool:
    return len(series) > 1 and all(part.method.fault for part in series.values())


def compare_files(paths: Sequence[str], band: float, metrics: Sequence[str]) -> None:
    """Compare the elections in the first file with those in every other file, and write the result.

    Benchmarks are matched by name. Raises InputError if a file cannot be read, or if the first file
    shares no benchmark with any other file.
    """
    every = read_series(paths, "compare")
    if len(paths) == 1:
        sides = joined_elections(every.values())
        show(_reports([sides], next(iter(sides)), band, metrics)[0])
        return
    files = {path: joined_elections([series]) for path, series in every.items()}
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
        show(_reports([sides], first, band, metrics)[0])
        return
    benchmarks = [{path: x[name] for path, x in files.items() if name in x} for name in common]
    reports = dict(zip(common, _reports(benchmarks, first, band, metrics), strict=True))
    unmatched = {path: [x for x in series if x not in common] for path, series in every.items()}
    show(BenchmarksReport(reports, {path: names for path, names in unmatched.items() if names}))


def _reports(
    benchmarks: Sequence[dict[str, Elections]], reference: str, band: float, metrics: Sequence[str]
) -> list[FilesReport]:
    comparisons = compare_benchmarks(benchmarks, [reference] * len(benchmarks), band, metrics)
    return [*map(FilesReport, comparisons)]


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
    common, delay_ms = _without_delay(common)
    sides = variants(words, common, axes) if axes else sides_of(words, common)
    measured = [part for path in paths for part in _with_time(path)]
    results: dict[Variant, Result] = {}
    fits, shares = [], []
    if len({method.stall_ms is None for *_, method in measured}) > 1:
        raise InputError("only some files have stalls; compare them separately", key="--measured")
    for path, times, method in measured:
        by_scenario = []
        for side in (_as_measured(side, method) for side in sides):
            if side not in results:
                results[side] = _simulate(side, method, settings)
            if method.stall_ms:
                shares.append((path, side.name, compare_changes(times, results[side])))
                continue
            result, limit_ms = results[side], results[side].scenario.stop.limit_ms
            fit = compare_measured(times, simulated_ms(result, method, delay_ms), limit_ms=limit_ms)
            by_scenario.append((side.name, result, fit))
        if method.stall_ms:
            continue
        by_scenario.sort(key=lambda fit: fit[2].statistic)
        _, result, fit = by_scenario[0]
        medians = fit.quantiles[1].measured, fit.quantiles[1].simulated
        if fit.p >= SIGNIFICANT or None in medians or result.scenario.stop.on == "duration":
            fits.append(Fit(path, by_scenario))
            continue
        with reporting(0, "kinds of change") as progress:
            explanation = explain(
                times, result, delay_ms=delay_ms, is_size_known=method.servers is not None,
                jobs=settings.jobs, progress=progress,
            )  # fmt: skip
        fits.append(Fit(path, by_scenario, explanation, was_searched=True))
    best = fits[0].fits[0][1] if fits else next(iter(results.values()))
    show(FitReport(fits) if fits else ChangesReport(shares), best.trials, best.seed)
    unsafe = [(side, result) for side, result in results.items() if result.violations]
    for side, result in unsafe:
        report_violations(result, side.source)
    if unsafe:
        raise click.exceptions.Exit(1)


def _without_delay(common: ScenarioSource) -> tuple[ScenarioSource, float]:
    """Take the constant delay out of the values of -p, because it is no key of a scenario."""
    delay_ms, others = 0.0, []
    for override in common.overrides:
        key, _, text = override.partition("=")
        if key.strip() != DELAY:
            others.append(override)
        elif (value := quantity(text, TIMES_MS)) is not None and abs(value) <= MS_MAX:
            delay_ms = value
        else:
            raise InputError(f"{text}: must be a time, such as 120", key=DELAY, source="-p")
    return replace(common, overrides=tuple(others)), delay_ms


def _as_measured(side: Variant, method: Method) -> Variant:
    """Give a scenario the experiment that a file states, except for the keys that the user set."""
    scenario, source = side.load(), side.source
    if method.servers not in (None, scenario.cluster.nodes):
        if scenario.is_given("cluster.nodes"):
            advise(
                f"{side.name} has {scenario.cluster.nodes} servers, but {method.servers} were "
                "measured"
            )
        else:
            source = replace(
                source, overrides=(f"cluster.nodes={method.servers}", *source.overrides)
            )
    has_own_fault = source.builtin is not None or scenario.is_given("scenario.kind")
    keys = experiment_keys(method)
    if has_own_fault and "scenario.event" in keys:
        problem = f"has a scenario of its own; remove it to simulate the fault {method.fault}"
        raise InputError(f"{side.name} {problem}", key="--measured")
    if has_own_fault or keys.get("scenario.kind") == scenario.scenario.kind:
        keys.pop("scenario.kind", None)
    for key, value in keys.items():
        if scenario.is_given(key):
            advise(f"{side.name} sets {key}, so the value of the measurement is not used")
        else:
            source = replace(source, overrides=(f"{key}={inline(value)}", *source.overrides))
    if method.fault != "start" and source.load(warns=False).scenario.kind == "cold-start":
        advise(f"{side.name} is a cold start; to simulate a failover, add --scenario leader-crash")
    return replace(side, source=source)


def _with_time(path: str) -> list[tuple[str, Floats, Method]]:
    """Return the name, the times and the method of a file, or of each of its variants.

    Empty cells are skipped, and a note on stderr says how many there were.
    """
    series = read_series([path], "--measured")[path]
    parts = {path: series}
    if _are_variants(series):
        parts = {f"{path} ({name})": {name: part} for name, part in series.items()}
    measured = []
    for name, part in parts.items():
        times = single_times(name, "--measured", part)
        if (empty := np.isnan(times)).any():
            count = f"{empty.sum():,} of {times.size:,} elections"
            words = 'have no time and are left out; write "timeout" if no leader was elected'
            advise(f"{name}: {count} {words}")
        measured.append((name, times[~empty], next(iter(part.values())).method))
    return measured


def _simulate(side: Variant, method: Method, settings: RunOptions) -> Result:
    scenario = side.load()
    if scenario.stop.on == "duration" and "scenario.event" not in experiment_keys(method):
        problem = "needs a scenario that ends with a failover, such as --scenario leader-crash"
        raise InputError(problem, key="--measured")
    need_samples(settings.trials or scenario.trials, settings.jobs)
    return simulate(scenario, settings)
