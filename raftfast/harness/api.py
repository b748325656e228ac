"""`raftfast.measure`: measures the failovers of real Raft clusters on this machine."""

import errno
import os
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Literal, overload

import msgspec

from raftfast._secrets import public_assignment, public_value
from raftfast._util.arguments import naming_arguments
from raftfast._util.error_messages import reject_arguments
from raftfast._util.outputs import declared_output
from raftfast._util.printable import as_argument
from raftfast._util.type_aliases import FilePath, Progress
from raftfast.checks.thresholds import parse_threshold_table, read_measured, reject_minimum
from raftfast.comparisons.failovers import Failovers
from raftfast.comparisons.measurements.election_rows import compare_series, has_overall_verdicts
from raftfast.comparisons.metric_rows import DEFAULT_BAND
from raftfast.comparisons.result import check_options
from raftfast.errors import InputError, Interrupted, RunError
from .arguments import (
    PROCESSES_MAX,
    build_method,
    check_integer,
    load_variants,
    round_sizes,
    with_network,
)
from .cluster import SafetyError
from .session import Session, WorseVariantError, unmeasured_variants
from .suite import SUITE_CLUSTERS, SuiteRun
from .times_file import writing
from .verdicts import EXIT_BREACHED, GateRules, SuiteResult


class MeasurementInterrupted(Interrupted):
    """The exception that `measure` raises on Ctrl-C. `measured` holds the rows of each variant, or
    the result of the suite so far."""

    def __init__(self, measured: tuple[Failovers, ...] | SuiteResult) -> None:
        super().__init__()
        self.measured = measured


@overload
def measure(*systems: FilePath, suite: Literal[True], **options: Any) -> SuiteResult: ...
@overload
def measure(system: FilePath, /, *, vary: None = None, **options: Any) -> Failovers: ...
@overload
def measure(*systems: FilePath, **options: Any) -> tuple[Failovers, ...]: ...
@naming_arguments(for_ms="--for", vary="-L")  # type: ignore[misc]
def measure(
    *systems: FilePath,
    trials: int | None = None,
    servers: int = 3,
    clusters: int | None = None,
    fault: str | None = None,
    who: Literal["leader", "follower"] | None = None,
    for_ms: float | tuple[float, float] | None = None,
    latency_ms: float | tuple[float, float] = 0.0,
    loss: float = 0.0,
    stall_ms: tuple[float, float] | None = None,
    variables: Mapping[str, object] | None = None,
    vary: Mapping[str, Sequence[object]] | None = None,
    until: Literal["decided"] | None = None,
    max_trials: int | None = None,
    band: float = DEFAULT_BAND,
    suite: bool = False,
    check: bool = False,
    thresholds: Mapping[str, Any] | str | Sequence[str] | None = None,
    strict: bool = False,
    output: FilePath | None = None,
    logs: FilePath | None = None,
    progress: Progress | None = None,
) -> Failovers | tuple[Failovers, ...] | SuiteResult:
    """Start real clusters on loopback, remove their leaders repeatedly, and time the failovers.

    This function runs the commands in the system files, so pass only files that you trust. No
    process is left when it returns or raises, or when Python is killed.

    Args:
        *systems: Paths of system files, or "etcd", "nats" or "pysyncobj". Several systems are
            measured at the same time, each in separate clusters.
        trials: The number of failovers of each variant. The default is 50, or 20 for the first
            round of `until`. With `suite`, it is the size of each fault's rounds.
        servers: The number of servers in a cluster.
        clusters: The number of clusters of each variant that run side by side. The default is 1, or
            8 with `suite`.
        fault: "kill" (the default) kills the leader. "freeze" suspends it, and restarts it once
            there is a new leader. "pause" is similar, but resumes the leader instead. "start"
            measures cold starts. "isolate" cuts off the leader. "outage" cuts all links, and times
            the election after the repair. "overlap" kills the next leader before the previous one
            is back. "restart-all" restarts all servers with their data. "cut" drops the link
            between the leader and a follower, "rejoin" cuts off a follower, and "restart" restarts
            a follower behind slow links; their result is whether the leader changed.
        who: If "follower", then "kill", "freeze" and "pause" hit a follower, and the result is
            whether the leader changed.
        for_ms: How long the fault lasts, or a range from which each fault draws its length. A
            leader stays down at least until it is replaced. The default is 0 for "overlap" and
            "restart-all", and 10 s for the other faults.
        latency_ms: The one-way delay between the servers, or its range. For "restart", each fault
            draws one delay for the links of its follower. Latency, loss and cut links need Linux
            with user namespaces.
        loss: The fraction of the packets between the servers that is dropped.
        stall_ms: The shortest and the longest time for which to pause the leader. The result then
            shows which pauses cause a leader change.
        variables: Values for the variables of the system files, or for settle_s, limit_s,
            hold_ms and probe_ms.
        vary: Several values for some variables. Each combination is a variant.
        until: If "decided", the number of failovers is doubled until the difference between the
            first variant and each other variant is clear. `compare` and `check` allow for the
            repeated tests.
        max_trials: The largest number of failovers of each variant with `until`. The default is
            1,000.
        band: The largest difference that counts as no difference for `until`, as a fraction.
        suite: Whether to run the fixed set of faults in place of one fault, and judge each variant
            against the first. The chance of a false alarm is at most 5 % for the whole set.
        check: Whether to stop as soon as a later variant is certain to fail the function `check`,
            or has breached a fault of the suite.
        thresholds: The thresholds of that check or of the suite, as for the function `check`.
        strict: Whether the suite fails, with exit code 4, if it left anything unchecked.
        output: The path of a CSV file, to which each row is written as it arrives. An existing
            file is replaced only when the first row arrives. The suite writes a file for each
            fault, such as times-kill.csv for times.csv.
        logs: A folder in which to keep the servers' logs and the history of each cluster.
        progress: A function that is called periodically with the number of finished failovers and
            their total number.

    Returns:
        The failovers of one system, or a tuple with the failovers of each variant if there are
        several systems or `vary` is given. `compare` and `check` accept them. With `suite`, the
        result is a `SuiteResult`.

    Raises:
        InputError: An argument or a system file is invalid, or a program is not installed.
        RunError: A server exited or did not print the lines that its system file describes, two
            servers led in one term, the leader outlasted an outage, or namespaces are not
            permitted. The exception's notes show the servers' log lines.
        Interrupted: Ctrl-C was pressed. The attribute `measured` holds the finished rows.

    Example:
        >>> old, new = measure("etcd", vary={"election-timeout": [1000, 1200]})  # doctest: +SKIP
        >>> check(measured=new, against=old).passed  # doctest: +SKIP
        False
    """
    if os.name != "posix":
        raise InputError("needs Linux or macOS; Windows is not supported", key="measure")
    check_options(band, "holm", until)
    with declared_output("--output", output):
        systems_by_name = load_variants(systems, variables or {}, vary or {})
    rules = _gate_rules(len(systems_by_name), suite, check, thresholds, strict)
    if suite:
        other_band = None if band == DEFAULT_BAND else band
        options = {
            "--fault": fault,
            "--who": who,
            "--for": for_ms,
            "--latency-ms": latency_ms or None,
            "--loss": loss or None,
            "--stall-ms": stall_ms,
            "--until": until,
            "--max-trials": max_trials,
            "--band": other_band,
        }
        reject_arguments(
            "does not apply to --suite, which has its own faults and rounds", **options
        )
    sizes = round_sizes(trials, until, max_trials, len(systems_by_name))
    method = with_network(build_method(servers, fault, who, for_ms, stall_ms), latency_ms, loss)
    hold_ms = next(iter(systems_by_name.values())).hold_ms
    write_ms = max(system.write_ms for system in systems_by_name.values())
    method = msgspec.structs.replace(method, looks=len(sizes), hold_ms=hold_ms, write_ms=write_ms)
    if clusters is None:
        clusters_max = PROCESSES_MAX // (servers * len(systems_by_name))
        clusters = max(1, min(SUITE_CLUSTERS, clusters_max)) if suite else 1
    clusters = min(check_integer(clusters, "--clusters", 1), sizes[-1])
    if (count := servers * clusters * len(systems_by_name)) > PROCESSES_MAX:
        problem = f"would start {count:,} servers; must be at most {PROCESSES_MAX}"
        raise InputError(problem, key="--clusters")
    folder = None if logs is None else Path(logs).absolute()
    try:
        variants = unmeasured_variants(systems_by_name, method)
        if suite:
            words = _command(systems, variables or {}, vary or {}, servers, clusters)
            result = SuiteResult(variants, rules, words)
            return _run_suite(
                SuiteRun(
                    result=result,
                    systems=systems_by_name,
                    clusters=clusters,
                    trials=trials,
                    output=output,
                    logs=folder,
                    progress=progress,
                )
            )
        session = Session(systems_by_name, variants, clusters)
        _run_fault(session, sizes, band, rules, output, folder, progress)
    except OSError as error:
        if error.errno != errno.EMFILE:
            raise
        remedy = "raise the limit with `ulimit -n`, or use fewer --clusters"
        raise RunError(f"{count:,} servers need too many open files; {remedy}") from None
    return session.measured if vary or len(systems) > 1 else session.measured[0]


def _gate_rules(
    variants: int, suite: bool, check: bool, thresholds: Any, strict: bool
) -> GateRules:
    if (check or thresholds) and variants < 2:
        raise InputError("needs two variants: add another system, or -L NAME=A,B", key="--check")
    if thresholds and not (check or suite):
        raise InputError("needs check=True or suite=True", key="thresholds")
    if strict and not suite:
        raise InputError("needs suite=True; otherwise, pass it to raftfast.check", key="strict")
    if not isinstance(thresholds, Mapping):
        thresholds = parse_threshold_table(
            [thresholds] if isinstance(thresholds, str) else thresholds or ()
        )
    return GateRules(reject_minimum(read_measured(thresholds, None)), check, strict)


def _command(
    systems: Sequence[FilePath],
    variables: Mapping[str, object],
    vary: Mapping[str, Sequence[object]],
    servers: int,
    clusters: int,
) -> list[str]:
    """Return the command that measures the same clusters, without the options of a fault."""

    def text(value: object) -> str:
        if isinstance(value, tuple | list):
            return "..".join(map(str, value))
        return str(value).lower() if isinstance(value, bool) else str(value)

    words = ["raftfast", "measure", *(as_argument(os.fspath(system)) for system in systems)]
    for name, value in variables.items():
        words += ["-p", public_assignment(f"{name}={text(value)}")]
    for name, values in vary.items():
        words += ["-L", public_value(f"{name}={','.join(map(text, values))}")]
    if servers != 3:
        words += ["--servers", str(servers)]
    return [*words, "--clusters", str(clusters)]


def _run_suite(run: SuiteRun) -> SuiteResult:
    try:
        run.finish()
    except KeyboardInterrupt:
        if not run.result.faults:
            raise
        run.result.is_interrupted = True
        raise MeasurementInterrupted(run.result) from None
    return run.result


def _run_fault(
    session: Session,
    sizes: Sequence[int],
    band: float,
    rules: GateRules,
    output: FilePath | None,
    logs: Path | None,
    progress: Progress | None,
) -> None:
    is_enough = rules.has_certain_breach if rules.stops else None
    try:
        # Open the file first, so that it outlives the threads that write to it.
        with writing(output, session.measured) as record, session:
            session.start(record, logs)
            for size in sizes:
                if not session.collect(size, progress, is_enough):
                    break
                if size < sizes[-1] and is_decided(session.measured, band):
                    break
    except KeyboardInterrupt:
        if not all(session.measured):
            raise
        raise MeasurementInterrupted(session.measured) from None
    except WorseVariantError as error:
        # A safety violation keeps its own exit code, unless the fault is designed to provoke one.
        tests_safety = session.measured[0].method.fault == "restart-all"
        if rules.stops and (tests_safety or not isinstance(error.cause, SafetyError)):
            error.exit_code = EXIT_BREACHED
        raise


def is_decided(variants: Sequence[Failovers], band: float) -> bool:
    """Return whether the verdict on each variant, compared with the first, is clear."""
    sides = {variant.name: variant.elections for variant in variants}
    return has_overall_verdicts(compare_series([sides], variants[0].name, band)[0])
