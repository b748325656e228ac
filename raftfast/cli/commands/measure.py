"""`raftfast measure`: measure the failovers of a real Raft implementation."""

from collections.abc import Sequence
from typing import Any

import click

from raftfast._secrets import public_assignment
from raftfast._util.units import FRACTION_UNITS, TIMES_MS
from raftfast.cli.help import OUTPUT_SECTION, STATISTICS_SECTION, LongCommand, heading
from raftfast.cli.invocation import SecretOption, is_given
from raftfast.cli.messages import print_advice, print_message
from raftfast.cli.option_types import OUTPUT, integer_parser, lengths_ms, quantity
from raftfast.cli.options import band_option, examples, format_option, progress_option, quiet_option
from raftfast.cli.output import plot_options, show
from raftfast.cli.usage import MEASURE_THEN_CHECK
from raftfast.errors import InputError
from raftfast.output.formats import FORMATS
lazy from raftfast.api.check import check
lazy from raftfast.api.compare import compare
lazy from raftfast.cli.progress import progress_reporter
lazy from raftfast.comparisons.failovers import Failovers
lazy from raftfast.harness.api import MeasurementInterrupted, measure
lazy from raftfast.harness.report import FailoversReport, VariantsReport
lazy from raftfast.harness.suite_report import FaultSuiteReport
lazy from raftfast.harness.verdicts import SuiteResult

_FAULTS = (
    "kill",
    "freeze",
    "pause",
    "start",
    "restart",
    "overlap",
    "restart-all",
    "isolate",
    "cut",
    "rejoin",
    "outage",
)


def _duration_ms(text: str) -> float | tuple[float, float]:
    longest_ms = quantity(text.rpartition("..")[2], TIMES_MS, bare=None)
    if longest_ms and longest_ms > 0:
        return lengths_ms(text) if ".." in text else longest_ms
    raise click.BadParameter(f"{text!r} must be a time with a unit, such as 8s, 500ms or 5s..15s")


def _latency_ms(text: str) -> float | tuple[float, float]:
    if quantity(text, TIMES_MS) == 0:
        return 0.0
    return lengths_ms(text)


def _loss(text: str) -> float:
    fraction = quantity(text, FRACTION_UNITS)
    if fraction is None:
        raise click.BadParameter(f"{text!r} must be a fraction, such as 0.01 or 1%")
    return fraction


@click.command(
    "measure",
    cls=LongCommand,
    brief=("-n", "--fault", "--suite", "-p", "-L", "--latency-ms", "--check", "-o", "--logs"),
    short_help="Measure the failovers of a real Raft implementation.",
    epilog=examples(
        "raftfast measure etcd -n 200 --clusters 4 -o times.csv",
        "raftfast measure etcd -p election-timeout=500 --stall-ms 200..2000",
        "raftfast init --measure",
        "raftfast measure system.toml -L binary=./old,./new --suite --check",
    ),
)
@click.argument("systems", nargs=-1, required=True, metavar="SYSTEM ...")
@heading("Experiment")
@click.option(
    "-n",
    "--trials",
    "failovers",
    type=integer_parser(1, 10**6),
    metavar="N",
    help="Number of failovers of each variant, or of each round of --suite.  [default: 50, or 20 "
    "at first with --until]",
)
@click.option(
    "--servers",
    type=integer_parser(1, 99),
    default=3,
    show_default=True,
    metavar="N",
    help="Number of servers in a cluster.",
)
@click.option(
    "--clusters",
    type=integer_parser(1, 100),
    metavar="N",
    help="Number of clusters of each variant that run side by side.  [default: 1, or 8 with "
    "--suite]",
)
@click.option(
    "--suite",
    is_flag=True,
    help="Run kill, restart-all, overlap, restart, isolate and rejoin, and give one verdict.",
)
@click.option(
    "--fault",
    metavar="FAULT",
    type=click.Choice(_FAULTS),
    help=f"The fault: {', '.join(_FAULTS)}.  [default: kill]",
)
@click.option(
    "--who",
    type=click.Choice(("leader", "follower")),
    help="The server to kill, freeze or pause.  [default: leader]",
)
@click.option(
    "--for",
    "for_ms",
    type=_duration_ms,
    metavar="TIME",
    help="Length of the fault, or a range LOW..HIGH. A leader stays down at least until it is "
    "replaced.  [default: 0 for overlap and restart-all, and 10s for the other faults]",
)
@click.option(
    "--latency-ms",
    type=_latency_ms,
    default="0",
    metavar="MS",
    help="One-way delay between the servers, or a range LOW..HIGH.",
)
@click.option(
    "--loss",
    type=_loss,
    default="0",
    metavar="FRACTION",
    help="Fraction of the packets between the servers to drop, such as 1%.",
)
@click.option(
    "--stall-ms",
    type=lengths_ms,
    metavar="LOW..HIGH",
    help="Pause the leader for this long, and report which pauses cause a leader change.",
)
@click.option(
    "-p",
    "variables",
    cls=SecretOption,
    redact=public_assignment,
    metavar="NAME=VALUE",
    multiple=True,
    help="Set a variable of the system file, or settle_s, limit_s, hold_ms or probe_ms. "
    "Repeatable.",
)
@click.option(
    "-L",
    "vary",
    metavar="NAME=A,B,...",
    multiple=True,
    help="Measure a variant for each of these values, and compare the variants. Repeatable.",
)
@heading(STATISTICS_SECTION)
@click.option(
    "--until",
    type=click.Choice(("decided",)),
    help="Add failovers until the verdict is clear.",
)
@click.option(
    "--max-trials",
    type=integer_parser(1, 10**6),
    metavar="N",
    help="Maximum number of failovers of each variant with --until.  [default: 1000]",
)
@band_option
@heading("Thresholds")
@click.option(
    "--check",
    "is_gate",
    is_flag=True,
    help="Exit with 3 if a later variant is clearly worse than the first, by the criteria of "
    "`check`. The measurement stops early once a breach is certain.",
)
@click.option(
    "--threshold",
    "thresholds",
    metavar="'METRIC LIMIT'",
    multiple=True,
    help="A threshold for --check, such as 'rate.censored <= 0'. Repeatable.",
)
@click.option(
    "--strict",
    is_flag=True,
    help="Exit with 4 if a threshold is unchecked, or if a sample is too small to detect a "
    "doubling.",
)
@heading(OUTPUT_SECTION)
@click.option(
    "-o",
    "--out",
    "--output",
    "output",
    type=OUTPUT,
    metavar="FILE.csv",
    help="Write each failover to this file, for `compare`, `check` and `history`.",
)
@click.option(
    "--logs",
    type=click.Path(file_okay=False),
    metavar="FOLDER",
    help="Keep the servers' logs, and the history of each cluster.",
)
@plot_options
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
    thresholds: tuple[str, ...],
    strict: bool,
    **options: Any,
) -> None:
    """Start a real cluster on loopback, remove its leader repeatedly, and time the failovers.

    SYSTEM is etcd, nats, pysyncobj or a system file, which `raftfast init --measure` writes. The
    commands in a system file run with your privileges, so use only files that you trust.

    Several systems, or the values of -L, are measured at the same time in separate clusters, and
    are compared with the first. No server is left running, even if raftfast is killed. See
    docs/reference/measure.md for the faults.
    """
    if is_given("band") and len(systems) == 1 and not vary:
        raise InputError("needs two variants: add another system, or -L NAME=A,B", key="--band")
    if (thresholds or strict) and not is_gate:
        raise InputError(
            f"needs --check and two variants; otherwise, {MEASURE_THEN_CHECK}",
            key="--strict" if strict else "--threshold",
        )
    output = options["output"] or ""
    if output.lower().endswith((".json", ".md", ".db")):
        print_advice(f"{output} will be a CSV file; --format sets the format of the summary")
    lists = {name: values.split(",") for name, values in _pairs(vary, "-L").items()}
    options |= {
        "variables": _pairs(variables, "-p"),
        "vary": lists,
        "band": band / 100,
        "check": is_gate,
        "thresholds": thresholds,
        "strict": strict and options["suite"],
    }
    is_partial = False
    with progress_reporter(0, "stalls" if options["stall_ms"] else "faults") as progress:
        try:
            measured = measure(*systems, trials=failovers, progress=progress, **options)
        except MeasurementInterrupted as interrupt:
            measured = interrupt.measured
            is_partial = True
    if isinstance(measured, SuiteResult):
        _show_suite(measured, is_gate)
    else:
        variants = measured if isinstance(measured, tuple) else (measured,)
        check_options = None
        if is_gate and not is_partial:
            check_options = {"thresholds": thresholds, "strict": strict}
        _show_fault(variants, band / 100, is_partial, check_options)
    if is_partial:
        raise KeyboardInterrupt


def _show_suite(result: SuiteResult, is_gate: bool) -> None:
    show(FaultSuiteReport(result))
    if result.is_interrupted:
        return
    if is_gate:
        _exit_if_failed(result.exit_code, result.breached)
        return
    for fault in result.faults.values():
        if fault.error:
            raise fault.error


def _show_fault(
    variants: Sequence[Failovers],
    band: float,
    is_partial: bool,
    check_options: dict[str, Any] | None,
) -> None:
    if len(variants) == 1:
        show(FailoversReport(variants[0], is_partial))
        return
    verdict = None
    if check_options:
        verdict = check(measured=variants[1:], against=variants[0], **check_options)
    compared = compare(*variants, band=band)
    show(VariantsReport(compared, variants, is_partial, verdict))
    if verdict is not None:
        _exit_if_failed(verdict.exit_code, [result.metric for result in verdict.breaches])


def _exit_if_failed(exit_code: int, breached: Sequence[str]) -> None:
    if exit_code:
        names = ", ".join(dict.fromkeys(breached))
        print_message(f"breached: {names}" if names else "the check is incomplete")
        raise click.exceptions.Exit(exit_code)


def _pairs(texts: tuple[str, ...], option: str) -> dict[str, str]:
    pairs = {}
    for text in texts:
        name, equals, value = text.partition("=")
        if not equals or name.strip() in pairs:
            problem = "is given twice" if equals else "must be NAME=VALUE"
            raise InputError(f"{name}: {problem}", key=option)
        pairs[name.strip()] = value
    return pairs
