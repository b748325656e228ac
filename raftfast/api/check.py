"""`raftfast.check`, the Python equivalent of the `raftfast check` command, for use in tests.

Measured times come from files, lists or `Failovers`, which is the result of `measure`. A series of
times is a *benchmark*, and its `method` says how it was measured and read. It is matched with the
baseline by its name (UNNAMED if it has none), or by `method.fallback_name` if no name matches.
"""

import os
import re
import warnings
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

import msgspec

from raftfast._util.arguments import add_argument_hint, naming_arguments, reject_unused, warn_unused
from raftfast._util.command_lines import quoted
from raftfast._util.outputs import declared_output, deferring_failure
from raftfast._util.type_aliases import FilePath, Progress
from raftfast._util.units import unit_length_ms
from raftfast.checks import runner
from raftfast.checks.baselines.baseline import UNNAMED, Baseline, is_baseline
from raftfast.checks.check_run import CheckRun
from raftfast.checks.checklist import DEFAULT_FILE, Changes, Checklist
from raftfast.checks.thresholds import parse_threshold_table, read_measured
from raftfast.checks.times_gate import TimesGate
from raftfast.checks.verdict import Verdict
from raftfast.comparisons.elections import Elections, to_elections
from raftfast.comparisons.failovers import Failovers
from raftfast.comparisons.measurements.election_files import joined_elections, read_files
from raftfast.comparisons.measurements.files import is_times_file
from raftfast.errors import InputError, Notice
from raftfast.readers.times.file_names import TimesByFile, name_after_files
from raftfast.scenarios.loading.layers import read_toml
lazy from raftfast.benchmarks.check.gate import BenchmarkGate

_NUMBER = re.compile(r"[\s\d.eE+-]+|inf")


@naming_arguments(trials="-n")
def check(
    checks: FilePath | Checklist | None = None,
    *,
    against: FilePath | Failovers | None = None,
    measured: FilePath
    | Failovers
    | Sequence[float | Failovers | FilePath]
    | Mapping[str, Sequence[float]]
    | None = None,
    thresholds: Mapping[str, Any] | str | Sequence[str] | None = None,
    save: FilePath | None = None,
    allow_changed: bool = False,
    trials: int | None = None,
    jobs: int | None = None,
    allow_missing: bool = False,
    failed_if: str | Sequence[str] | None = None,
    strict: bool = False,
    seed: int | None = None,
    strategy: object = None,
    column: str | Sequence[str] | None = None,
    unit: str | None = None,
    per: str | None = None,
    overrides: Sequence[str] = (),
    progress: Progress | None = None,
    under: str | Sequence[str] | None = None,
    **keys: Any,
) -> Verdict:
    """Check scenarios, measured elections or both against thresholds, as `raftfast check` does.

    Args:
        checks: The path of a TOML file with scenarios and their thresholds. A preset, a scenario
            file or a file of measured times can take its place. The default is raftfast.toml,
            unless `measured` is given.
        against: The path of a baseline, or "REVISION:PATH" for a baseline in git. A result of
            `measure`, or any file of measured elections, can serve as the baseline, too. Without
            `save` and `measured`, the default is the file that `against` names in the check file,
            if it exists.
        measured: The path of a file of measured elections, a result of `measure`, a list of
            election times in ms, or a dict of such lists keyed by benchmark name. Use inf for an
            election that produced no leader. Each of several results of `measure` is compared with
            the result in `against`. Files are pooled by benchmark. A folder, here or in `against`,
            holds one file per run of a benchmark tool and is evaluated run by run.
        thresholds: The thresholds for the measured elections, as strings such as "p99 <= 5s" or as
            a table like [measured.thresholds]. Without `measured`, they apply to every scenario.
        save: The path to which the results are written as a new baseline. A failed check does not
            replace the baseline that it was compared with.
        allow_changed: Whether to compare a scenario even if it has changed since the baseline was
            saved, or to accept a measured folder that mixes commits or processors.
        trials: The number of trials for every scenario. This overrides the numbers in the file.
        jobs: The number of workers. The default is one for each core.
        allow_missing: Whether the check may pass even if `measured` lacks one of the baseline's
            benchmarks.
        failed_if: One or more criteria that mark failed elections in the file `measured`, such as
            "status!=ok", or "none". The default is the criteria that the baseline was saved with.
        strict: Whether the check fails, with exit code 4, if a threshold was not checked, a sample
            is too small to detect a doubling, or the comparison relies on a guess.
        seed: The random seed for every scenario. This overrides the seeds in the file.
        strategy: The strategy for every scenario, as for `run`, or a list of them to check each.
        column: The column, sheet or benchmark that holds the times in measured files, or a list
            of them to check each.
        unit: The unit of measured times if their files do not specify one, such as "us".
        per: The columns by which to group the rows of measured files, or "none" to pool them.
        overrides: "KEY=VALUE" strings for every scenario, as accepted by the -p option.
        progress: A function that is called periodically, as for `run`.
        under: A built-in scenario to apply to every scenario, such as "rolling-restart", or a list
            of them to check each. Its time unit comes from the baseline.
        **keys: Keys to change in every scenario, as for `run`.

    Returns:
        A verdict, which is truthy if the check passed.

    Raises:
        InputError: An argument or a file is invalid, or the check could never fail.
        BaselineError: The baseline is missing or cannot be compared with the results.
        RunError: The simulation of a scenario failed.

    Example:
        >>> check(measured=[410, 380, 450, 395], thresholds={"election_ms.mean": "<= 800"}).passed
        True
    """
    checks = keys.pop("preset", None) if checks is None else checks
    changes = Changes(
        overrides=_distinct_values(overrides),
        faults=_distinct_values(under),
        strategies=_distinct_values(strategy),
        keys=keys,
    )
    if checks is None and measured is None and not os.path.isfile(DEFAULT_FILE):
        # `_sources` would fail for lack of a scenario. Prefer an error that names the argument.
        changes.reject_if_any()
    checks, measured = _sources(checks, measured, against)
    paths = _paths(measured)
    if not paths:
        problem = "applies only to a file of measured times"
        reject_unused(problem, column=column, unit=unit, per=per, failed_if=failed_if)
    is_measured = measured is not None
    if not isinstance(thresholds, Mapping | None):
        expressions = [thresholds] if isinstance(thresholds, str) else thresholds
        thresholds = parse_threshold_table(expressions, is_measured=is_measured)

    # Within this block, reading the file that `save` would overwrite is an error.
    with declared_output("--save", save):
        if isinstance(checks, Checklist | None):
            changes.reject_if_any()
            checklist = checks or Checklist(source="", entries=())
        else:
            checklist = Checklist.load(
                checks,
                trials=trials,
                seed=seed,
                is_measured=is_measured,
                limits=thresholds,
                changes=changes,
            )
    uses_default_baseline = against is None and save is None
    baseline_source = checklist.against if uses_default_baseline else against
    _warn_of_unused_allow_options(baseline_source, measured, allow_changed, allow_missing)
    if not checklist.entries:
        warn_unused("needs a scenario to simulate", trials=trials, seed=seed)
    if thresholds is not None and is_measured:
        measured_thresholds = read_measured(thresholds, source=None)
        checklist = Checklist(checklist.source, checklist.entries, measured_thresholds)

    columns = _distinct_values(column)
    reader = _TimesReader(columns=columns, unit=unit, per=per, failed_if=failed_if, save=save)
    if uses_default_baseline:
        baseline = _default_baseline(checklist, is_measured)
    else:
        baseline = _baseline(against, measured, partial(reader.read, "--against"))
    if paths:
        elections = reader.read("--measured", *paths, baseline=baseline)
    else:
        elections = _elections(measured)

    report = runner.check(
        _drop_incomparable_scenarios(checklist, baseline, strict),
        baseline,
        elections=elections,
        allow_changed=allow_changed,
        allow_missing=allow_missing,
        strict=strict,
        saves=save is not None,
        gate=_gate(elections, baseline, columns),
        jobs=jobs,
        progress=progress,
    )
    if save is None:
        report.check_not_empty()
        return Verdict(report)
    return Verdict(report, is_saved=_save_or_warn(report, os.fspath(save)))


def _gate(
    elections: Mapping[str, Elections], baseline: Baseline | None, columns: Sequence[str]
) -> TimesGate:
    """Decide whether the check is about the output of a benchmark tool."""
    methods = [times.method for times in elections.values()]
    if methods and baseline:
        methods += baseline.methods
    if not any(method.tool for method in methods):
        return TimesGate()
    return BenchmarkGate(columns)


def _save_or_warn(report: CheckRun, path: str) -> bool:
    with deferring_failure():
        if report.save(path):
            return True
        notice = runner.NOT_REPLACED.format(path=path)
        warnings.warn(add_argument_hint(notice), Notice, stacklevel=4)
    return False


@dataclass(frozen=True)
class _TimesReader:
    """Reads files of measured times, with the arguments of `check` that select their values."""

    columns: Sequence[str]
    unit: str | None
    per: str | None
    failed_if: str | Sequence[str] | None
    save: FilePath | None

    def read(
        self, option: str, *paths: str, baseline: Baseline | None = None
    ) -> dict[str, Elections]:
        """Errors name `option` as the source of the paths."""
        unit_ms = unit_length_ms(self.unit)
        # The baseline records how its own files were read, which supplies the defaults.
        baseline_methods = baseline.methods if baseline else ()
        elections: dict[str, Elections] = {}
        columns: Sequence[str | None] = self.columns or (None,)
        for column in columns:
            with declared_output("--save", self.save):
                files = read_files(
                    paths, option, column, unit_ms, self.per, self.failed_if, baseline_methods
                )
            files = name_after_files(files)
            if baseline and set(baseline.benchmarks) <= {UNNAMED}:
                files = _poolable(files)
            benchmarks = joined_elections(files.values())
            if len(columns) > 1:
                benchmarks = _qualified_by_column(benchmarks, str(column))
            elections |= benchmarks
        return elections


def _default_baseline(checklist: Checklist, is_measured: bool) -> Baseline | None:
    """Return the baseline of the check file, if any. Raises InputError if one is needed."""
    if checklist.default_baseline is not None:
        baseline = Baseline.load(checklist.default_baseline)
        return msgspec.structs.replace(baseline, is_default=True)
    # If the check file names a baseline that is missing, the check runs, and is incomplete.
    if not checklist.against and checklist.needs_baseline(is_measured=is_measured):
        problem = "all thresholds are relative to a baseline; pass `against`, or `save` a baseline"
        raise InputError(problem, key="against")
    return None


def _baseline(
    against: FilePath | Failovers | None,
    measured: object,
    read_times: Callable[[str], Mapping[str, Elections]],
) -> Baseline | None:
    if against is None:
        return None
    if isinstance(against, Failovers):
        names = [variant.name for variant in _variants(measured)] or [against.benchmark]
        return Baseline.of(dict.fromkeys(names, against.elections), against.name)
    # Only measured times can be compared with a plain file of times instead of a saved baseline.
    return Baseline.load(against, None if measured is None else read_times)


def _warn_of_unused_allow_options(
    against: object, measured: object, allow_changed: bool, allow_missing: bool
) -> None:
    if allow_changed and against is None and not any(map(os.path.isdir, _paths(measured))):
        warn_unused("needs --against", allow_changed=True)
    if allow_missing and (against is None or measured is None):
        warn_unused("needs --measured and --against", allow_missing=True)


def _distinct_values(value: Any) -> list[Any]:
    """Return the distinct values of an argument that takes one value or several."""
    if value is None:
        return []
    if not isinstance(value, list | tuple):
        return [value]
    return [item for index, item in enumerate(value) if item not in value[index + 1 :]]


def _qualified_by_column(elections: Mapping[str, Elections], column: str) -> dict[str, Elections]:
    renamed = {}
    for name, times in elections.items():
        method = times.method
        if method.fallback_name is not None:
            fallback_name = _qualified_name(method.fallback_name, column)
            method = msgspec.structs.replace(method, fallback_name=fallback_name)
        renamed[_qualified_name(name, column)] = times._replace(method=method)
    return renamed


def _qualified_name(benchmark: str, column: str) -> str:
    """Return a benchmark name that is unique across the requested columns."""
    if column.lower() in benchmark.lower():
        return benchmark
    return f"{benchmark}.{column}".lstrip(".")


def _sources(checks: Any, measured: Any, against: object) -> tuple[Any, Any]:
    """Return the source of the scenarios and the source of the measured times."""
    if checks is None and measured is None:
        if not os.path.isfile(DEFAULT_FILE):
            raise InputError("pass a file of scenarios, measured times, or both", key="check")
        checks = DEFAULT_FILE
    if not isinstance(checks, str | bytes | os.PathLike | Checklist | None):
        raise InputError("must be a preset or a path; pass times as measured", key="checks")
    if measured is None and holds_times(checks, against):
        return None, str(checks)
    return checks, measured


def _drop_incomparable_scenarios(
    checklist: Checklist, baseline: Baseline | None, is_strict: bool
) -> Checklist:
    """Skip the scenarios, with a warning, if the baseline holds only measured times.

    The scenarios are kept if the user named the check file, and either the baseline was saved by
    `check` or the check is strict.
    """
    if baseline is None or baseline.scenarios or not checklist.entries:
        return checklist
    if checklist.is_named and (baseline.is_saved or is_strict):
        return checklist
    notice = (
        f"the scenarios of {checklist.source} are not checked, because {baseline.source} holds "
        "only measured times"
    )
    warnings.warn(notice, Notice, stacklevel=4)
    return replace(checklist, entries=())


def _poolable(files: TimesByFile) -> TimesByFile:
    """Let files with one benchmark each be pooled, to match a baseline without benchmark names."""
    if len(files) < 2 or any(len(series) > 1 for series in files.values()):
        return files
    poolable = {}
    for path, series in files.items():
        ((name, times),) = series.items()
        method = msgspec.structs.replace(times.method, fallback_name=UNNAMED)
        poolable[path] = {name: times._replace(method=method)}
    return poolable


def holds_times(checks: object, against: object = None) -> bool:
    """Return whether measured times were passed in place of the check file."""
    path = str(checks)
    if os.path.isdir(path) and os.path.isdir(str(against)):
        return True  # The folder may have the name of a preset.
    if not is_times_file(checks):
        return False
    if os.path.isdir(path):
        return True
    # A name without a suffix is more likely a check file with a syntax error.
    if not os.path.splitext(path)[1]:
        return False
    with suppress(InputError):
        read_toml(path)  # A check file may have any name and encoding.
        return False
    if is_baseline(path):
        raise InputError(f"is a baseline; use --against {quoted(path)}", source=path)
    return True


def _variants(measured: object) -> list[Failovers]:
    """Return the items of a list if all are `measure` results with distinct names."""
    items = measured if isinstance(measured, list | tuple) else ()
    names = {item.name for item in items if isinstance(item, Failovers)}
    return list(items) if len(names) == len(items) else []


def _paths(measured: Any) -> list[str]:
    """Return the files in `measured`. A list of strings such as "410.5" holds times instead."""
    if isinstance(measured, str | os.PathLike):
        return [os.fspath(measured)]
    items = measured if isinstance(measured, list | tuple) else ()
    if not all(isinstance(item, str | os.PathLike) for item in items):
        return []
    paths = [os.fspath(item) for item in items]
    are_times = all(_NUMBER.fullmatch(path) and not os.path.exists(path) for path in paths)
    return [] if are_times else paths


def _elections(measured: Any) -> dict[str, Elections]:
    if measured is None:
        return {}
    if isinstance(measured, Failovers):
        return {measured.benchmark: measured.elections}
    if variants := _variants(measured):
        return {variant.name: variant.elections for variant in variants}
    named = measured if isinstance(measured, Mapping) else {"": measured}
    return {name: to_elections(times, name or "times", "measured") for name, times in named.items()}
