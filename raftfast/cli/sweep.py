"""`raftfast sweep`: run every point of a spec and save the results."""

from __future__ import annotations

import json
import os
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from itertools import islice
from typing import TYPE_CHECKING, Any

import click

from .. import cores, formats
from ..errors import InputError
from ..printable import counted
from ..reports.words import duration
from ..sweeps.export import export
from .options import (
    Settings,
    advise,
    asked,
    examples,
    keys_option,
    option,
    preset_option,
    repeat,
    run_options,
    tell,
)
from .output import axes_options, check_safety, draw, layout, picture_options

if TYPE_CHECKING:
    from ..reports.ranking import SweepReport
    from ..specs.spec import Spec
    from ..sweeps.results import SweepResult

_SAMPLE_POINTS = 5
_SAMPLE_TRIALS = 300
_POINT_S = 5e-4
_SHOWN = 5


def _shard(text: str) -> tuple[int, int]:
    """The type of --shard."""
    k, slash, n = text.partition("/")
    if not (slash and k.isdigit() and n.isdigit() and 1 <= int(k) <= int(n)):
        raise click.BadParameter(f"{text!r} must be K/N with K from 1 to N, such as 2/8")
    return int(k), int(n)


@click.command(
    "sweep",
    short_help="Run every combination of keys and save the results.",
    epilog=examples(
        "raftfast init && raftfast sweep sweep.toml",
        "raftfast sweep cluster.toml -P cluster.nodes=3..9:2 -L network.loss=0,0.1 -o results.db",
        "raftfast sweep results.db",
        "raftfast top results.db",
    ),
)
@click.argument("file", required=False, metavar="[FILE]")
@option(
    "-o, --out FILE", "Results file.  [default: the one to continue, or a spec's name with .db; "
    "otherwise none]",
)  # fmt: skip
@preset_option("Start from a preset, without a spec.")
@keys_option("Set a key of every point. Repeatable.")
@option(
    "-P KEY=START..STOP[:STEP]", "Vary a key over a range that includes STOP. Repeatable.",
    to="ranges", multiple=True,
)  # fmt: skip
@option("-L KEY=A,B,...", "Vary a key over these values. Repeatable.", to="lists", multiple=True)
@option(
    "--executor processes|threads|dask", "Where to run the points; does not change the results.",
    default="processes",
)  # fmt: skip
@option("--scheduler ADDRESS", "Dask scheduler, such as tcp://host:8786.")
@option("--shard K/N", "Run part K of N; see `raftfast merge`.", _shard)
@option("--samples", "Also save the measurements of every trial.")
@option("--fail-fast", "Stop at the first point that fails.")
@option("--dry-run", "Show some points and the estimated duration.")
@picture_options
@axes_options
@run_options
def command(
    file: str | None,
    out: str | None,
    preset: str | None,
    overrides: tuple[str, ...],
    ranges: tuple[str, ...],
    lists: tuple[str, ...],
    shard: tuple[int, int] | None,
    samples: bool,
    dry_run: bool,
    settings: Settings,
    **how: Any,
) -> None:
    """Run every point of a spec, or every combination of the keys that -P and -L vary.

    FILE is a spec, which `raftfast init` writes to start from; a scenario as for `raftfast run`, to
    vary with -P and -L; or the results file of an interrupted sweep, to continue it. With a larger
    -n, its points get more trials. `raftfast top`, `compare --by` and `export` read results files.

    Format table shows the best three points and how much each key matters; csv and md are those of
    `raftfast export`, json that of `raftfast status`.
    """
    from ..reports.ranking import SweepReport
    from ..specs.spec import Spec, parse_list, parse_range
    from ..sweeps.database import is_database
    from ..sweeps.results import SweepResult
    from ..sweeps.sweeping import shard_of, sweep
    from .progress import reporting

    axes = [*map(parse_range, ranges), *map(parse_list, lists)]
    path = out
    if file is not None and is_database(file):
        if preset is not None or overrides or axes:
            problem = "holds the results of a sweep, whose keys cannot be changed: remove "
            raise InputError(f"{problem}--preset, -p, -P and -L", source=file)
        with SweepResult.open(file) as begun:
            resolved = begun.spec
            samples = samples or begun.has_samples
        path = out or file
    elif file is not None:
        resolved = Spec.load(file, overrides, axes, preset)
        if out is None and not resolved.is_scenario:
            path = f"{os.path.splitext(file)[0]}.db"
    elif axes:
        base = {} if preset is None else {"base": {"preset": preset}}
        resolved = Spec.from_dict(base, overrides=overrides, axes=axes)
    else:
        problem = "give a spec (`raftfast init` writes one), or vary keys with -P or -L"
        raise InputError(problem, key="sweep")
    resolved = resolved.replace(trials=settings.trials, seed=settings.seed)
    resolved = _checked(resolved, leave_out=bool(axes))
    points = shard_of(resolved.size, shard)
    if dry_run:
        _estimate_duration(resolved, points, settings.jobs)
        return
    places = layout(resolved)
    if out == "":
        raise InputError("must be the name of a file", key="--out")
    with _warned(path), reporting(len(points), "points") as progress:
        counting = (lambda at: progress(at.done + at.failed, at.points)) if progress else None
        how |= {"jobs": settings.jobs, "shard": shard, "samples": samples}
        result = sweep(resolved, path, progress=counting, **how)
    with result:
        seed = None if "seed" in resolved.keys else resolved.seed
        report = SweepReport.of(result, path, places)
        report.command = repeat(resolved.trials, seed)
        try:
            draw(report)
        finally:
            _write(report, asked("form"))
        _report_failures(result)


@contextmanager
def _warned(path: str | None) -> Iterator[None]:
    """Say before a sweep without a file, and after Ctrl-C, that its results are not kept."""
    if path is None:
        advise("the results of this sweep are not kept; add -o results.db to keep them")
    try:
        yield
    except KeyboardInterrupt as error:
        if path is not None:
            raise
        kept = "nothing is kept; with -o results.db, the same command goes on where it ended"
        raise KeyboardInterrupt(*error.args, kept) from None


def _checked(spec: Spec, *, leave_out: bool) -> Spec:
    """The spec after a check of every point.

    leave_out: leave out combinations that are refused, as options cannot exclude them, and say so
        on stderr.
    """
    from .progress import reporting

    with reporting(spec.size, "points checked", "auto") as report:
        if not leave_out:
            spec.validate(report)
            return spec
        valid, refused = spec.without_conflicts(report)
    if refused:
        count = f"{len(refused):,} of {spec.size:,} points"
        tell(f"left out {count}; the first: {refused[0]}")
    return valid


def _estimate_duration(spec: Spec, points: Sequence[int], jobs: int | None) -> None:
    """Run some trials of a few points and write how long the whole sweep would take."""
    from .. import engine
    from ..runs.result import run

    if not points:
        formats.say(["This shard has no points."])
        return
    chosen = sorted(
        {points[i * (len(points) - 1) // (_SAMPLE_POINTS - 1)] for i in range(_SAMPLE_POINTS)}
    )
    trials = min(spec.trials, _SAMPLE_TRIALS)
    seconds = 0.0
    for index in chosen:
        scenario = spec.scenario(index)
        run(scenario, trials=min(trials, 20), jobs=1)  # The first run is slower.
        seconds += run(scenario, trials=trials, jobs=1).elapsed_s
    workers = cores.workers(jobs)
    estimate = len(points) * (seconds / len(chosen) * spec.trials / trials + _POINT_S) / workers
    lines = [
        f"{len(points):,} points of {spec.trials:,} trials, {len(points) * spec.trials:,} in total",
        f"about {duration(estimate)} with {counted(workers, 'worker')} ({engine.name()}), "
        f"estimated from {len(chosen)} points:",
    ]
    if spec.adaptive is not None:
        most = spec.adaptive.max_trials
        lines.insert(1, f"up to {most:,} trials per point until {spec.adaptive.metric} is precise")
    for index in chosen:
        values = spec.effective_values(index).items()
        shown = ", ".join(f"{key} = {json.dumps(value)}" for key, value in values)
        lines.append(f"point {index}: {shown}")
    formats.say(lines)


def _write(report: SweepReport, form: str) -> None:
    """Write the result on stdout; csv and md are those of `raftfast export`."""
    if form in ("csv", "md"):
        sys.stdout.flush()
        export(report.result, form, sys.stdout.buffer)
    else:
        formats.write(report, form)


def _report_failures(result: SweepResult) -> None:
    """Write on stderr which points failed or violated safety; if any did, end with exit code 1."""
    failures = result.failures
    for point, error in islice(failures.items(), _SHOWN):
        tell(f"point {point}: {error}")
    check_safety((row["point"], row["violations"]) for row in result.rows(["point", "violations"]))
    if failures:
        raise click.exceptions.Exit(1)
