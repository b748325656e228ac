"""`raftfast.measure`: measures the failovers of real Raft clusters on this machine."""

from __future__ import annotations

import errno
import itertools
import math
import os
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path
from typing import Any, Literal, overload

import msgspec

from .._util.aliases import FilePath, Progress
from .._util.arguments import naming_arguments
from .._util.error_messages import Origin
from .._util.outputs import declared_output
from .._util.units import MS_MAX
from ..comparisons.api import looks
from ..comparisons.elections import compare_benchmarks, is_clear
from ..comparisons.failovers import Failovers
from ..comparisons.metric_rows import BAND
from ..comparisons.result import check_options
from ..errors import InputError, Interrupted, RunError
from ..readers.method import CUTS, FAULTS, Method
from .network import SERVERS_MAX
from .session import Session
from .system import System
from .times_file import writing

TRIALS, FIRST_LOOK, MAX_TRIALS = 50, 20, 1000
_PROCESSES_MAX = 300
_FOR_MS = 10_000.0
"""The default length of a fault that no election ends. It exceeds most election timeouts."""


class MeasurementInterrupted(Interrupted):
    """The exception that `measure` raises on Ctrl-C. `measured` holds the rows of each variant."""

    def __init__(self, measured: tuple[Failovers, ...]) -> None:
        super().__init__()
        self.measured = measured


@overload
def measure(system: FilePath, /, *, vary: None = None, **options: Any) -> Failovers: ...
@overload
def measure(*systems: FilePath, **options: Any) -> tuple[Failovers, ...]: ...
@naming_arguments(for_ms="--for", vary="-L")  # type: ignore[misc]
def measure(
    *systems: FilePath,
    trials: int | None = None,
    servers: int = 3,
    clusters: int = 1,
    fault: str | None = None,
    who: Literal["leader", "follower"] | None = None,
    for_ms: float | None = None,
    latency_ms: float | tuple[float, float] = 0.0,
    loss: float = 0.0,
    stall_ms: tuple[float, float] | None = None,
    variables: Mapping[str, object] | None = None,
    vary: Mapping[str, Sequence[object]] | None = None,
    until: Literal["decided"] | None = None,
    max_trials: int | None = None,
    band: float = BAND,
    output: FilePath | None = None,
    logs: FilePath | None = None,
    progress: Progress | None = None,
) -> Failovers | tuple[Failovers, ...]:
    """Start real clusters on loopback, remove their leaders repeatedly, and time the failovers.

    This function runs the commands in the system files, so pass only files that you trust. No
    process is left when it returns or raises, or when Python is killed.

    Args:
        *systems: Paths of system files, or "etcd", "nats" or "pysyncobj". Several systems are
            measured at the same time, each in clusters of its own.
        trials: The number of failovers of each variant. The default is 50, or 20 for the first
            round of `until`.
        servers: The number of servers in a cluster.
        clusters: The number of clusters of each variant that run side by side.
        fault: "kill" (the default) kills the leader. "freeze" stops it, and restarts it once there
            is a new leader. "pause" stops it, and resumes it then. "start" measures cold starts.
            "isolate" cuts off the leader. "outage" cuts all links, and times the election after the
            repair. "cut" drops the link between the leader and a follower, and "rejoin" cuts off a
            follower; their result is whether the leader changed.
        who: If "follower", then "kill", "freeze" and "pause" hit a follower, and the result is
            whether the leader changed.
        for_ms: How long the fault lasts. A leader stays away at least until it is replaced. For the
            other faults, the default is 10 s.
        latency_ms: The one-way delay between the servers, or its range. Latency, loss and cut links
            need Linux with user namespaces.
        loss: The fraction of the packets between the servers that is dropped.
        stall_ms: The shortest and the longest time for which to pause the leader. The result then
            shows which pauses cost it the leadership.
        variables: Values for the variables of the system files, or for settle_s, limit_s,
            hold_ms and probe_ms.
        vary: Several values for some variables. Each combination is a variant.
        until: If "decided", the number of failovers is doubled until the difference between the
            first variant and each other variant is clear. `compare` and `check` allow for the
            repeated tests.
        max_trials: The largest number of failovers of each variant with `until`. The default is
            1,000.
        band: The largest difference that counts as no difference for `until`, as a fraction.
        output: The path of a CSV file, to which each row is written as it arrives. An existing
            file is replaced only when the first row arrives.
        logs: A folder in which to keep the servers' logs and the history of each cluster.
        progress: A function that is called periodically with the number of finished failovers and
            their total number.

    Returns:
        The failovers of one system, or a tuple with the failovers of each variant if there are
        several systems or `vary` is given. `compare` and `check` accept them.

    Raises:
        InputError: An argument or a system file is invalid, or a program is not installed.
        RunError: A server ended or did not print what its system file says, two servers led in one
            term, the leader outlasted an outage, or namespaces are refused. The notes of the
            exception show the servers' lines.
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
        named = _variants(systems, variables or {}, vary or {})
    sizes = _sizes(trials, until, max_trials, len(named))
    hold_ms, *other_holds = {system.hold_ms for system in named.values()}
    if other_holds:
        raise InputError("must be the same for all variants", key="hold_ms")
    method = _with_network(_method(servers, fault, who, for_ms, stall_ms), latency_ms, loss)
    method = msgspec.structs.replace(method, looks=len(sizes), hold_ms=hold_ms)
    clusters = min(_whole(clusters, "--clusters", 1), sizes[-1])
    if (count := servers * clusters * len(named)) > _PROCESSES_MAX:
        problem = f"would start {count:,} servers; must be at most {_PROCESSES_MAX}"
        raise InputError(problem, key="--clusters")
    if logs is not None:
        os.makedirs(logs, exist_ok=True)

    variants: list[Failovers] = []
    session = Session(named, clusters)

    def so_far() -> tuple[Failovers, ...]:
        each = (sorted(itertools.chain(*rows), key=lambda x: x.at_s) for rows in session.rows)
        return tuple(replace(x, failovers=(*rows,)) for x, rows in zip(variants, each, strict=True))

    try:
        with ExitStack() as files, session:  # The file outlasts the threads that write to it.
            for name, system in named.items():
                title = f"{system.name} {session.version(system)}".strip()
                probe_ms = system.probe_ms if system.probe else None
                variants.append(Failovers(name, title, method, system.limit_s, probe_ms))
            record = files.enter_context(writing(output, variants))
            session.start(method, record, None if logs is None else Path(logs).absolute())
            for size in sizes:
                session.collect(size, progress)
                if size < sizes[-1] and is_decided(so_far(), band):
                    break
    except KeyboardInterrupt:
        if not all(any(clusters) for clusters in session.rows):
            raise
        raise MeasurementInterrupted(so_far()) from None
    except OSError as error:
        if error.errno != errno.EMFILE:
            raise
        remedy = "raise the limit with `ulimit -n`, or use fewer --clusters"
        raise RunError(f"{count:,} servers need too many open files; {remedy}") from None
    return so_far() if vary or len(systems) > 1 else so_far()[0]


def is_decided(variants: Sequence[Failovers], band: float) -> bool:
    """Return whether the verdict on each variant, compared with the first, is clear."""
    sides = {variant.name: variant.elections for variant in variants}
    return is_clear(compare_benchmarks([sides], [variants[0].name], band)[0])


def _variants(
    systems: Sequence[FilePath], variables: Mapping[str, object], vary: Mapping[str, Any]
) -> dict[str, System]:
    if not systems:
        raise InputError("needs a system file, or the name of a built-in system", key="measure")
    for name, values in vary.items():
        if name in variables:
            raise InputError("is both set and varied; remove one of the two", key=name)
        if isinstance(values, str) or not hasattr(values, "__len__") or len(values) < 2:
            raise InputError("must have at least two values, such as A,B", key=name)
    if math.prod(map(len, vary.values())) > _PROCESSES_MAX:
        raise InputError("gives too many variants to run them at the same time", key="-L")
    names, loaded = [], []
    for system, *values in itertools.product(systems, *vary.values()):
        own = dict(zip(vary, values, strict=True))
        parts = [os.fspath(system)] if len(systems) > 1 or not own else []
        names.append(" ".join([*parts, *(f"{name}={value}" for name, value in own.items())]))
        loaded.append(System.load(system, {**variables, **own}))
    if len({*names}) < len(names):
        names = [f"{name} ({number})" for number, name in enumerate(names, 1)]
    return dict(zip(names, loaded, strict=True))


def _sizes(trials: int | None, until: str | None, most: int | None, variants: int) -> list[int]:
    if until is None:
        if most is not None:
            raise InputError("needs --until decided", key="--max-trials")
        return [_whole(TRIALS if trials is None else trials, "--trials", 1)]
    if variants < 2:
        raise InputError("needs two variants: add another system, or -L NAME=A,B", key="--until")
    if trials is None:
        trials = FIRST_LOOK if most is None else min(FIRST_LOOK, most)
    first = _whole(trials, "--trials", 1)
    return looks(first, max(MAX_TRIALS, first) if most is None else most)


def _method(
    servers: int, fault: str | None, who: str | None, for_ms: float | None, stall_ms: Any
) -> Method:
    fault = fault or ("kill" if stall_ms is None else "pause")
    if fault not in FAULTS:
        raise Origin("--fault").mismatch(fault, " or ".join(FAULTS), FAULTS)
    if who not in (None, "leader", "follower"):
        raise Origin("--who").mismatch(who, "leader or follower")
    if who and fault in (*CUTS, "start"):
        raise InputError(f"needs --fault kill, freeze or pause, not {fault}", key="--who")
    if for_ms is not None and (fault == "start" or stall_ms is not None):
        raise InputError("cannot be combined with --fault start or --stall-ms", key="--for")
    for_ms = 0.0 if for_ms is None else _range_ms((for_ms, for_ms), "--for")[0]
    if stall_ms is not None:
        if fault != "pause":
            raise InputError(f"needs --fault pause, not {fault}", key="--stall-ms")
        stall_ms = _range_ms(stall_ms, "stall_ms")
    elif who == "follower" or fault in ("cut", "rejoin"):
        for_ms = for_ms or _FOR_MS
        stall_ms = for_ms, for_ms
    elif fault == "outage":
        for_ms = for_ms or _FOR_MS
    # Two servers have no majority after a crash.
    servers = _whole(servers, "--servers", 1 if fault == "start" else 3)
    return Method(
        servers=servers, fault=fault, who=who or "leader", for_ms=for_ms, stall_ms=stall_ms
    )


def _with_network(method: Method, latency_ms: object, loss: object) -> Method:
    if not isinstance(loss, int | float) or not 0 <= loss < 1:
        raise Origin("--loss").wrong(loss, "must be a fraction from 0 to below 1, such as 0.01")
    ends_ms = _range_ms(latency_ms, "--latency-ms") if latency_ms else None
    method = msgspec.structs.replace(method, latency_ms=ends_ms, loss=float(loss))
    if method.needs_switch and not 1 < (method.servers or 0) <= SERVERS_MAX:
        problem = f"must be from 2 to {SERVERS_MAX} with latency, loss or cut links"
        raise Origin("--servers").wrong(method.servers, problem)
    return method


def _range_ms(value: Any, key: str) -> tuple[float, float]:
    ends = value if isinstance(value, tuple | list) else (value, value)
    is_pair = len(ends) == 2 and all(hasattr(end, "__float__") for end in ends)
    if not is_pair or not 0 <= ends[0] <= ends[1] <= MS_MAX or not ends[1]:
        raise Origin(key).wrong(value, "must be above 0 ms, with the shortest time first")
    return float(ends[0]), float(ends[1])


def _whole(value: Any, key: str, least: int) -> int:
    if not hasattr(value, "__index__") or value < least:
        raise Origin(key).wrong(value, f"must be a whole number, at least {least}")
    return int(value)
