"""`raftfast check`: compare scenarios with a baseline and thresholds."""

from __future__ import annotations

import os
import shlex
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from typing import TYPE_CHECKING

import click

from .._util.files import whole_file
from ..errors import InputError, RaftfastError
from .options import (
    FILE,
    RunOptions,
    advise,
    advise_once,
    asked,
    column_options,
    examples,
    is_given,
    refuse_column_options,
    run_options,
    strategy_option,
    tell,
)
from .output import picture_options, show

if TYPE_CHECKING:
    from ..checks.checklist import Checklist
    from ..checks.runner import CheckRun
    from ..comparisons.measured import Elections
    from ..output.reports.check import CheckReport

_DEFAULT = "raftfast.toml"
_BASELINE = "baseline.json"
_SUMMARY = "GITHUB_STEP_SUMMARY"
_SHOWN = 3


@click.command(
    "check",
    short_help="Compare scenarios with a baseline and thresholds.",
    epilog=examples(
        "raftfast init --check",
        "raftfast check --save baseline.json",
        "raftfast check --against baseline.json",
        "raftfast check --measured before.csv --save baseline.json",
        "raftfast check --measured after.csv --against baseline.json",
    ),
)
@click.argument("checklist", default=_DEFAULT, metavar=f"[{_DEFAULT}]")
@click.option("--save", metavar="FILE", help="Save the results as a baseline.")
@click.option(
    "--against", metavar="FILE",
    help="Compare with this baseline, or with one in git: v1.0:baseline.json.",
)  # fmt: skip
@click.option(
    "--measured", type=FILE, metavar="FILE.csv", multiple=True,
    help="Also check elections that you measured. If you repeat this, the files are pooled.",
)  # fmt: skip
@column_options
@click.option(
    "--allow-changed", is_flag=True,
    help="Also compare scenarios whose keys, seed or trials differ from the baseline.",
)  # fmt: skip
@strategy_option("It applies to all scenarios.")
@click.option(
    "--github", is_flag=True, help="Write a GitHub step summary, and an annotation for each cause.",
)  # fmt: skip
@click.option("--junit", metavar="FILE", help="Write JUnit XML with a test case per threshold.")
@click.option(
    "-v", "--verbose", is_flag=True,
    help="Also list the metrics that changed but have no threshold.",
)  # fmt: skip
@picture_options
@run_options
def command(
    checklist: str,
    save: str | None,
    against: str | None,
    measured: tuple[str, ...],
    allow_changed: bool,
    strategy: str | None,
    github: bool,
    junit: str | None,
    verbose: bool,
    settings: RunOptions,
) -> None:
    """Run the scenarios of a file and check their thresholds, most of them against a baseline.

    Equal digests mean that nothing changed. Otherwise a threshold is breached if the 95 % interval
    of the change, widened for the number of metrics, lies entirely beyond it. "undecided" is not a
    breach: it needs more trials.

    \b
    "election_ms.p99" = "<= +5%"    at most 5 % above the baseline
    "rate.multi_term" = "<= +0.01"  at most 0.01 above the baseline
    "election_ms.p99.9" = "<= 800"  at most 800 ms, without a baseline
    throughput = ">= -25%"          speed of the engine; without it, only shown
    digest = "equal"                no change at all
    "*" = "+-1%"                    all other metrics; "off" for none

    With --measured, the elections of your own Raft are compared with those of the baseline, too:
    they must not be slower or fail more often, unless [measured.thresholds] in the file says
    otherwise. Every benchmark is compared by its name. Without a file, nothing else is checked.

    Only the thresholds in the file can fail the check. A scenario without a threshold relative to
    the baseline also gets "*" = "+-1%".
    Throughput is in trials per run of a fixed zlib workload, so that machines can be compared.

    The csv format has a row for each threshold and each changed metric. The json format is the one
    that github-action-benchmark reads as customSmallerIsBetter.

    Exit codes: 0 success, 1 failure or a safety violation, 2 invalid usage or input,
    3 breached threshold, 4 no comparable baseline, 130 interrupted.
    """
    from ..checks import runner
    from ..checks.baseline import Baseline
    from ..output.reports.check import CheckReport
    from .progress import reporting

    with _annotating(github, checklist):
        if allow_changed and against is None:
            raise InputError("needs --against", key="--allow-changed")
        if not measured:
            refuse_column_options("needs --measured")
        _check_output("--save", save, {checklist: "the file of scenarios"})
        others = {checklist: "the file of scenarios", against: "the baseline"}
        _check_output("--junit", junit, {**others, save: "the file of --save"})
        elections = _elections(measured) if measured else {}
        wanted = _checklist(checklist, settings, is_measured=bool(measured))
        if strategy is not None:
            wanted = wanted.with_strategy(strategy)
        advise_once(entry.scenario.strategy_note for entry in wanted.entries)
        advise_once(
            f"{entry.name}: {text}"
            for entry in wanted.entries
            for text in (*entry.scenario.late_events, *entry.scenario.caveats)
        )
        if save is None and against is None:
            _suggest_baseline(wanted, bool(elections))
        baseline = None if against is None else Baseline.load(against)
        total = sum(entry.scenario.trials for entry in wanted.entries)
        with reporting(total) as progress:
            report = runner.check(
                wanted, baseline, elections=elections, allow_changed=allow_changed,
                jobs=settings.jobs, progress=progress,
            )  # fmt: skip
    if save is not None:
        report.save(save)
    if junit is not None:
        from ..checks.junit import document

        with whole_file(junit, "--junit") as file:
            file.write(document(report))
    shown = CheckReport(report, save, verbose)
    show(shown)
    if github:
        from ..output.reports import annotations

        _write_summary(shown)
        _annotate(annotations.of_report(report))
    _report_exit_code(report, against)
    if report.exit_code:
        raise click.exceptions.Exit(report.exit_code)


def _checklist(path: str, settings: RunOptions, *, is_measured: bool) -> Checklist:
    """The file of scenarios, which measured elections do not need. Raises InputError."""
    from ..checks.checklist import Checklist

    try:
        trials, seed = settings.trials, settings.seed
        return Checklist.load(path, trials=trials, seed=seed, is_measured=is_measured)
    except InputError as error:
        if error.problem != "no such file" or error.source != path:
            raise
    if is_measured and not is_given("checklist"):
        return Checklist(path, ())
    raise InputError("no such file; `raftfast init --check` writes an example", source=path)


@contextmanager
def _annotating(wanted: bool, checklist: str) -> Iterator[None]:
    """On GitHub, show an error where it is in a file, too."""
    try:
        yield
    except RaftfastError as error:
        if wanted:
            from ..output.reports import annotations

            _annotate([annotations.of_error(error, checklist)])
        raise


def _annotate(commands: Iterable[str]) -> None:
    """Write workflow commands: on stderr, which GitHub reads, too, if stdout is for a program."""
    for line in commands:
        click.echo(line, err=asked("form") in ("json", "csv"))


def _elections(paths: Sequence[str]) -> dict[str, Elections]:
    """The elections of all files together, by benchmark. Raises InputError."""
    from ..comparisons.measured import joined_elections
    from .measured import read_series

    return joined_elections(read_series(paths, "--measured").values())


def _check_output(option: str, path: str | None, others: dict[str | None, str]) -> None:
    """Raise InputError before the run for a file that could not be written after it.

    others: the files that the command reads or writes, which must not be overwritten.
    """
    if path is None:
        return
    if not os.path.isdir(os.path.dirname(os.path.abspath(path))):
        raise InputError("its directory does not exist", source=path, key=option)
    if os.path.isdir(path):
        raise InputError("is a directory", source=path, key=option)
    for other, what in others.items():
        if other is not None and os.path.realpath(path) == os.path.realpath(other):
            raise InputError(f"is {what}; must be another file", source=path, key=option)


def _suggest_baseline(wanted: Checklist, is_measured: bool) -> None:
    """Mention a baseline beside the file of scenarios that this check does not use.

    Raises InputError if all thresholds need a baseline, as the check could not fail.
    """
    path = os.path.join(os.path.dirname(wanted.source), _BASELINE)
    beside, against = os.path.isfile(path), f"--against {shlex.quote(path)}"
    if wanted.needs_baseline(is_measured=is_measured):
        options = against if beside else f"--save {_BASELINE}, later --against it"
        problem = f"all thresholds are relative to a baseline; use {options}"
        raise InputError(problem, source=wanted.source)
    if beside:
        advise(f"{path} is not used; to use it, add {against}")


def _write_summary(shown: CheckReport) -> None:
    """Append the report to the step summary."""
    from ..output.formats import md

    path = os.environ.get(_SUMMARY)
    problem = "" if path else " is not set"
    if path:
        try:
            with open(path, "a", encoding="utf-8") as file:
                file.write(f"{md.text(shown)}\n")
        except OSError as error:
            # Without its summary, a breach must still have exit code 3.
            problem = f": {path}: cannot be written ({error.strerror})"
    if problem:
        tell(f"{_SUMMARY}{problem}, so there is no step summary")


def _report_exit_code(report: CheckRun, against: str | None) -> None:
    """Write on stderr the reason for the exit code, and which scenarios were not checked."""
    from ..checks.thresholds import MEASURED

    for checked in report.checked:
        where = f"scenario {checked.name}"
        if checked.record.violations:
            tell(
                f"{where}: safety violated: {checked.broken}; "
                f"violations: {checked.record.violations:,}"
            )
        metrics = list(dict.fromkeys(result.metric for result in checked.breaches))
        if metrics:
            more = f" and {len(metrics) - _SHOWN} more" if metrics[_SHOWN:] else ""
            tell(f"{where}: breached: {', '.join(metrics[:_SHOWN])}{more}")
    for part in (part for part in report.measured if part.breaches):
        tell(f"{part.name}: breached: {', '.join(breach.metric for breach in part.breaches)}")
    if report.baseline is not None:
        names = {checked.name for checked in report.checked}
        left = [name for name in report.baseline.scenarios if name not in names]
        if report.baseline.elections() and not report.measured:
            advise(f"{against} has {MEASURED}; to check some, add --measured")
        if left:
            listed = ", ".join(left[:_SHOWN]) + (", ..." if left[_SHOWN:] else "")
            advise(f"in {against}, but not in the file of scenarios: {listed}")
