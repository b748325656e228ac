"""`raftfast history`: how the results of a baseline or of measured runs changed over time."""

import click

from raftfast.cli.help import LongCommand, heading
from raftfast.cli.options import column_arguments, column_options, examples, format_option
from raftfast.cli.output import plot_options, show
from raftfast.output import formats
lazy from raftfast.api.history import history
lazy from raftfast.output.reports.document import named_report

_CHECKS = "raftfast.toml"


@click.command(
    "history",
    cls=LongCommand,
    brief=(
        "--checks",
        "--metrics",
        "--column",
        "--unit",
        "--per",
        "--plot",
        "--report",
        "--format",
    ),
    short_help="Show how the results in a baseline changed over time.",
    epilog=examples(
        "raftfast history baseline.json --plot drift.svg", "raftfast history runs/*.csv"
    ),
)
@click.argument("paths", nargs=-1, metavar="[FILE]...")
@heading("Metrics")
@click.option(
    "--checks",
    metavar="FILE",
    help=(
        "Show the metrics that have a threshold in this check file. For a code benchmark, a step "
        f"change counts only if it breaches that threshold.  [default: {_CHECKS}]"
    ),
)
@click.option(
    "--metrics",
    metavar="A,B,...",
    help="Show these metrics instead, such as election_ms.p99.",
)
@column_options
@plot_options
@format_option(*formats.FORMATS)
def command(paths: tuple[str, ...], checks: str | None, metrics: str | None) -> None:
    """Show how each metric with a threshold changed over time, and where step changes occurred.

    If you give one baseline (by default baseline.json) or file of measured times, all its versions
    are read from git. Several files are read in the order in which you list them. Each folder of
    benchmark runs counts as one version, and so do consecutive runs of one commit.

    A step change is a lasting shift that is too large to be sampling error or noise between runs.
    See docs/reference/check-files.md for the details.
    """
    names = [name.strip() for name in (metrics or "").split(",") if name.strip()]
    result = history(*paths, metrics=names, checks=checks, **column_arguments())
    show(named_report(result))
