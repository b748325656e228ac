"""`raftfast measure`: measure the failovers of a real Raft implementation."""

from __future__ import annotations

from typing import Any

import click

from .._util.units import SHARES, TIMES_MS
from ..errors import InputError
from ..output.formats import FORMATS
from .invocation import is_given
from .messages import advise, tell
from .option_types import OUTPUT, lengths_ms, quantity, whole
from .options import band_option, examples, format_option, progress_option, quiet_option
from .output import picture_options, show
from .usage import MEASURE_THEN_CHECK

_BREACHED = 3


def _duration_ms(text: str) -> float:
    if (length_ms := quantity(text, TIMES_MS, bare=None)) and length_ms > 0:
        return length_ms
    raise click.BadParameter(f"{text!r} must be a time with a unit, such as 8s or 500ms")


def _latency_ms(text: str) -> float | tuple[float, float]:
    return 0.0 if quantity(text, TIMES_MS) == 0 else lengths_ms(text)


def _loss(text: str) -> float:
    if (share := quantity(text, SHARES)) is None:
        raise click.BadParameter(f"{text!r} must be a share, such as 0.01 or 1%")
    return share


@click.command(
    "measure",
    short_help="Measure the failovers of a real Raft implementation.",
    epilog=examples(
        "raftfast measure etcd -n 200 --clusters 4 -o times.csv",
        "raftfast measure etcd -p election-timeout=500 --stall-ms 200..2000",
        "raftfast init --measure",
        "raftfast measure system.toml -L binary=./old,./new --check",
        "raftfast measure etcd -L pre-vote=true,false --fault rejoin -n 12",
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
    "--fault", metavar="FAULT",
    type=click.Choice(("kill", "freeze", "pause", "start", "isolate", "cut", "rejoin", "outage")),
    help="One of the faults above.  [default: kill]",
)  # fmt: skip
@click.option(
    "--who", type=click.Choice(("leader", "follower")),
    help="The server to kill, freeze or pause.  [default: leader]",
)  # fmt: skip
@click.option(
    "--for", "for_ms", type=_duration_ms, metavar="TIME",
    help="Length of the fault. A leader stays away at least until it is replaced.  [default: 10s "
    "for the other faults]",
)  # fmt: skip
@click.option(
    "--latency-ms", type=_latency_ms, default="0", metavar="MS",
    help="One-way delay between the servers, or a range LOW..HIGH.",
)  # fmt: skip
@click.option(
    "--loss", type=_loss, default="0", metavar="SHARE",
    help="Share of the packets between the servers to drop, such as 1%.",
)  # fmt: skip
@click.option(
    "--stall-ms", type=lengths_ms, metavar="LOW..HIGH",
    help="Pause the leader for this long, and report which pauses cost it the leadership.",
)  # fmt: skip
@click.option(
    "-p", "variables", metavar="NAME=VALUE", multiple=True,
    help="Set a variable of the system file, or settle_s, limit_s, hold_ms or probe_ms. "
    "Repeatable.",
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
    "--check", "is_gate", is_flag=True,
    help="Exit with 3 if a later variant is clearly worse than the first, as `check` decides.",
)  # fmt: skip
@click.option(
    "--threshold", "limits", metavar="'METRIC LIMIT'", multiple=True,
    help="A threshold for --check, such as 'rate.censored <= 0'. Repeatable.",
)  # fmt: skip
@click.option(
    "--strict", is_flag=True,
    help="Exit with 4 if a threshold is unchecked, or if a sample could not have shown a doubling.",
)  # fmt: skip
@click.option(
    "-o", "--out", "--output", "output", type=OUTPUT, metavar="FILE.csv",
    help="Write each failover to this file, for `compare`, `check` and `history`.",
)  # fmt: skip
@click.option(
    "--logs", type=click.Path(file_okay=False), metavar="FOLDER",
    help="Keep the servers' logs, and the history of each cluster.",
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
    is_gate: bool,
    limits: tuple[str, ...],
    strict: bool,
    **options: Any,
) -> None:
    """Start a real cluster on loopback, remove its leader repeatedly, and time the failovers.

    SYSTEM is etcd, nats, pysyncobj or a system file, which `raftfast init --measure` writes. The
    commands in a system file run with your rights, so use only files that you trust.

    Several systems, or the values of -L, are measured at the same time in clusters of their own,
    and are compared with the first. No server is left running, even if raftfast is killed.

    \b
    kill     kill the leader, and restart it later
    freeze   stop the leader, and restart it later
    pause    stop the leader, and resume it later
    start    start all servers with empty folders
    isolate  cut off the leader
    outage   cut all links, and time the election after the repair
    cut      cut the link between the leader and a follower
    rejoin   cut off a follower, and let it return

    For cut, rejoin and --who follower, the result is whether the leader changed. Latency, loss and
    cut links need Linux with user namespaces, but no root.
    """
    from ..checks.api import check
    from ..checks.thresholds import table_of
    from ..comparisons.api import compare
    from ..harness.api import MeasurementInterrupted, measure
    from ..harness.session import WorseVariantError
    from ..output.reports.elections import VariantsReport
    from ..output.reports.failovers import FailoversReport
    from .progress import reporting

    if (is_gate or is_given("band")) and len(systems) == 1 and not vary:
        key = "--check" if is_gate else "--band"
        raise InputError("needs two variants: add another system, or -L NAME=A,B", key=key)
    if (limits or strict) and not is_gate:
        raise InputError(
            f"needs --check and two variants; otherwise, {MEASURE_THEN_CHECK}",
            key="--strict" if strict else "--threshold",
        )
    if (options["output"] or "").lower().endswith((".json", ".md", ".db")):
        advise(f"{options['output']} will be a CSV file; --format sets the format of the summary")
    rules: dict[str, Any] = {"thresholds": table_of(limits), "strict": strict}
    lists = {name: values.split(",") for name, values in _pairs(vary, "-L").items()}
    options |= {"variables": _pairs(variables, "-p"), "vary": lists, "band": band / 100}
    is_partial = False
    with reporting(0, "stalls" if options["stall_ms"] else "faults") as progress:
        try:
            measured = measure(*systems, trials=failovers, progress=progress, **options)
        except MeasurementInterrupted as interrupt:
            measured, is_partial = interrupt.measured, True
        except WorseVariantError as error:
            if is_gate:
                error.exit_code = _BREACHED
            raise
    variants = measured if isinstance(measured, tuple) else (measured,)
    if len(variants) == 1:
        show(FailoversReport(variants[0], is_partial))
    else:
        is_gate &= not is_partial
        verdict = check(measured=variants[1:], against=variants[0], **rules) if is_gate else None
        show(VariantsReport(compare(*variants, band=band / 100), variants, is_partial, verdict))
        if verdict is not None and not verdict.passed:
            breached = ", ".join(dict.fromkeys(x.metric for x in verdict.breaches))
            tell(f"breached: {breached}" if breached else "--strict: the check is incomplete")
            raise click.exceptions.Exit(verdict.exit_code)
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
