"""`raftfast history`: how the results of a baseline or of measured runs changed over time."""

from __future__ import annotations

import os
from typing import TYPE_CHECKING

import click

from ..errors import InputError
from ..output import formats
from .options import column_options, examples, format_option, refuse_column_options
from .output import picture_options, show

if TYPE_CHECKING:
    from ..checks.checklist import Checklist
    from ..checks.history import Version

_CHECKS = "raftfast.toml"


@click.command(
    "history",
    short_help="Show how the results in a baseline changed over time.",
    epilog=examples(
        "raftfast history baseline.json --plot drift.svg", "raftfast history runs/*.csv"
    ),
)
@click.argument("paths", nargs=-1, metavar="[FILE]...")
@click.option(
    "--checks", metavar="FILE",
    help=f"Show the metrics that have a threshold in this check file.  [default: {_CHECKS}]",
)  # fmt: skip
@click.option(
    "--metrics", metavar="A,B,...", help="Show these metrics instead, such as election_ms.p99.",
)  # fmt: skip
@column_options
@picture_options
@format_option(*formats.FORMATS)
def command(paths: tuple[str, ...], checks: str | None, metrics: str | None) -> None:
    """Show how each metric with a threshold changed over time, and where step changes occurred.

    If you give one baseline (by default baseline.json), all its versions are read from git. If you
    give several baselines or files of measured elections, they are read in the order in which
    you list them. Numbered names that the shell has sorted as text are put in numeric order.

    A step change is a lasting shift that is too large to be sampling error or noise between
    runs.
    """
    from ..checks import history, thresholds
    from ..output.reports.history import HistoryReport

    paths = paths or ("baseline.json",)
    names = [name.strip() for name in (metrics or "").split(",") if name.strip()]
    for name in names:
        if name not in thresholds.metrics():
            raise InputError(f"{name}: {thresholds.unknown(name)}", key="--metrics")
    notes: list[str] = []
    if len(paths) > 1:
        if (ordered := (*history.in_numeric_order(paths),)) != paths:
            moved = next(x for x, y in zip(paths, ordered, strict=True) if x != y)
            notes.append(
                f"The files were sorted as text, which put {moved} too early, so they were "
                "put in numeric order."
            )
            paths = ordered
        versions = [*map(_version, paths, _short_names(paths))]
    elif os.path.isfile(paths[0]) and not _is_baseline(paths[0]):
        problem = (
            "is not a baseline; give a baseline that git tracks, or several files of measured times"
        )
        raise InputError(problem, source=paths[0])
    else:
        versions, notes = history.versions_in_git(paths[0])
    if all(version.whole for version in versions):
        refuse_column_options("needs files of measured times")
    checklist = _checklist(checks, paths[0]) if checks or versions[-1].whole else None
    trends = history.trends(versions, checklist, names)
    if not trends:
        raise InputError("no version has values for these metrics; choose others with --metrics")
    source = paths[0] if len(paths) == 1 else "Files"
    show(HistoryReport(history.History(source, versions, trends, notes)))


def _short_names(paths: tuple[str, ...]) -> list[str]:
    """Return the base names of the files, or their whole paths if two base names are equal."""
    names = [*map(os.path.basename, paths)]
    return names if len({*names}) == len(names) else [*paths]


def _is_baseline(path: str) -> bool:
    with open(path, "rb") as file:
        start = file.read(2**24).replace(b"\0", b"")
    return all(key in start for key in (b'"format"', b'"raftfast"', b'"scenarios"'))


def _version(path: str, name: str) -> Version:
    from ..checks import git, history
    from .measured import read

    if git.is_revision(path) or (os.path.isfile(path) and _is_baseline(path)):
        return history.of_file(path, name)
    return history.Version(name, measured=read([path], "history")[path])


def _checklist(path: str | None, baseline: str) -> Checklist | None:
    """Load the file given to --checks, or else raftfast.toml from the baseline's folder or the
    current folder."""
    from ..checks.checklist import Checklist

    usual = (os.path.join(folder, _CHECKS) for folder in (os.path.dirname(baseline), ""))
    path = path or next(filter(os.path.isfile, usual), None)
    return None if path is None else Checklist.load(path, is_measured=True)
