"""`raftfast measure`: measure the failovers of a real Raft implementation."""

from __future__ import annotations

from typing import Any

import click

from ..errors import InputError
from ..output.formats import FORMATS
from .option_types import OUTPUT, lengths_ms
from .options import (
    band_option,
    examples,
    format_option,
    is_given,
    progress_option,
    quiet_option,
    whole,
)
from .output import picture_options, show


@click.command(
    "measure",
    short_help="Measure the failovers of a real Raft implementation.",
    epilog=examples(
        "raftfast measure etcd -n 200 --clusters 4 -o times.csv",
        "raftfast measure etcd -p election-timeout=500 --stall-ms 200..2000",
        "raftfast init --measure",
        "raftfast measure system.toml -L binary=./old,./new --until decided",
    ),
)
@click.argument("systems", nargs=-1, required=True, metavar="SYSTEM ...")
@click.option(
    "-n", "--trials", "failovers", type=whole(1, 10**6), metavar="N",
    help="Number of failovers of each variant.  [default: 50, or 20 at first with --until]",
)  # fmt: skip
@click.option(
    "--servers", type=whole(1, 99), default=3, show_default=True, metavar="N",
    help="Number of servers in a cluster.",
)  # fmt: skip
@click.option(
    "--clusters", type=whole(1, 100), default=1, show_default=True, metavar="N",
    help="Number of clusters of each variant that run side by side.",
)  # fmt: skip
@click.option(
    "--fault", type=click.Choice(("kill", "freeze", "pause", "start")),
    help="Kill the leader; stop it until it is replaced, and then restart it (freeze) or resume it "
    "(pause); or measure cold starts.  [default: kill]",
)  # fmt: skip
@click.option(
    "--stall-ms", type=lengths_ms, metavar="LOW..HIGH",
    help="Pause the leader for this long, and report which pauses cost it the leadership.",
)  # fmt: skip
@click.option(
    "-p", "variables", metavar="NAME=VALUE", multiple=True,
    help="Set a variable of the system file, or settle_s, limit_s or probe_ms. Repeatable.",
)  # fmt: skip
@click.option(
    "-L", "vary", metavar="NAME=A,B,...", multiple=True,
    help="Measure a variant for each of these values, and compare the variants. Repeatable.",
)  # fmt: skip
@click.option(
    "--until", type=click.Choice(("decided",)), help="Add failovers until the verdict is clear.",
)  # fmt: skip
@click.option(
    "--max-trials", type=whole(1, 10**6), metavar="N",
    help="Maximum number of failovers of each variant with --until.  [default: 1000]",
)  # fmt: skip
@band_option
@click.option(
    "-o", "--output", type=OUTPUT, metavar="FILE.csv",
    help="Write each failover to this file, for `compare`, `check` and `history`.",
)  # fmt: skip
@click.option(
    "--logs", type=click.Path(file_okay=False), metavar="FOLDER", help="Keep the servers' logs.",
)  # fmt: skip
@picture_options
@format_option(*FORMATS)
@quiet_option
@progress_option
def command(
    systems: tuple[str, ...],
    failovers: int | None,
    variables: tuple[str, ...],
    vary: tuple[str, ...],
    band: float,
    **options: Any,
) -> None:
    """Start a real cluster on loopback, remove its leader repeatedly, and time the failovers.

    SYSTEM is etcd, nats, pysyncobj or a system file, which `raftfast init --measure` writes. The
    commands in a system file run with your rights, so use only files that you trust.

    Several systems, or the values of -L, are measured at the same time in clusters of their own,
    and are compared with the first. No server is left running, even if raftfast is killed.
    """
    from ..comparisons.api import compare
    from ..harness.api import MeasurementInterrupted, measure
    from ..output.reports.failovers import FailoversReport
    from ..output.reports.measured import VariantsReport
    from .progress import reporting

    if is_given("band") and len(systems) == 1 and not vary:
        raise InputError("needs two variants: add another system, or -L NAME=A,B", key="--band")
    lists = {name: values.split(",") for name, values in _pairs(vary, "-L").items()}
    options |= {"variables": _pairs(variables, "-p"), "vary": lists, "band": band / 100}
    is_partial = False
    with reporting(0, "stalls" if options["stall_ms"] else "failovers") as progress:
        try:
            measured = measure(*systems, trials=failovers, progress=progress, **options)
        except MeasurementInterrupted as interrupt:
            measured, is_partial = interrupt.measured, True
    variants = measured if isinstance(measured, tuple) else (measured,)
    if len(variants) == 1:
        show(FailoversReport(variants[0], is_partial))
    else:
        show(VariantsReport(compare(*variants, band=band / 100), variants, is_partial))
    if is_partial:
        raise KeyboardInterrupt


def _pairs(texts: tuple[str, ...], option: str) -> dict[str, str]:
    pairs = {}
    for text in texts:
        name, equals, value = text.partition("=")
        if not equals or name.strip() in pairs:
            problem = "is given twice" if equals else "must be NAME=VALUE"
            raise InputError(f"{name}: {problem}", key=option)
        pairs[name.strip()] = value
    return pairs
