"""`raftfast.measure`: measures the failovers of real Raft clusters on this machine."""

from __future__ import annotations

import itertools
import math
import os
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path
from typing import Any, Literal, overload

from .._util.aliases import FilePath, Progress
from .._util.error_messages import Origin
from .._util.outputs import declared_output
from ..comparisons.api import looks
from ..comparisons.elections import compare_benchmarks, is_clear
from ..comparisons.failovers import Failover, Failovers
from ..comparisons.metric_rows import BAND
from ..comparisons.result import check_options
from ..errors import InputError, Interrupted
from ..readers.method import FAULTS, Method
from .cluster import RealCluster
from .session import Session
from .system import System
from .times_file import writing

TRIALS, FIRST_LOOK, MAX_TRIALS = 50, 20, 1000
_PROCESSES_MAX = 300


class MeasurementInterrupted(Interrupted):
    """The exception that `measure` raises on Ctrl-C. `measured` holds the rows of each variant."""

    def __init__(self, measured: tuple[Failovers, ...]) -> None:
        super().__init__()
        self.measured = measured


@overload
def measure(system: FilePath, /, *, vary: None = None, **options: Any) -> Failovers: ...
@overload
def measure(*systems: FilePath, **options: Any) -> tuple[Failovers, ...]: ...
def measure(  # type: ignore[misc]
    *systems: FilePath,
    trials: int | None = None,
    servers: int = 3,
    clusters: int = 1,
    fault: Literal["kill", "freeze", "pause", "start"] | None = None,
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
        stall_ms: The shortest and the longest time for which to pause the leader. The result then
            shows which pauses cost it the leadership.
        variables: Values for the variables of the system files, or for settle_s, limit_s and
            probe_ms.
        vary: Several values for some variables. Each combination is a variant.
        until: If "decided", the number of failovers is doubled until the difference between the
            first variant and each other variant is clear. `compare` and `check` allow for the
            repeated tests.
        max_trials: The largest number of failovers of each variant with `until`. The default is
            1,000.
        band: The largest difference that counts as no difference for `until`, as a fraction.
        output: The path of a CSV file, to which each row is written as it arrives. An existing
            file is replaced only when the first row arrives.
        logs: A folder in which to keep the servers' logs.
        progress: A function that is called periodically with the number of finished failovers and
            their total number.

    Returns:
        The failovers of one system, or a tuple with the failovers of each variant if there are
        several systems or `vary` is given. `compare` and `check` accept them.

    Raises:
        InputError: An argument or a system file is invalid, or a program is not installed.
        RunError: A server ended, or did not print what its system file says. The notes of the
            exception show the end of the server's log.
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
    method = _method(servers, fault, stall_ms, len(sizes))
    clusters = min(_whole(clusters, "--clusters", 1), sizes[-1])
    if (count := servers * clusters * len(named)) > _PROCESSES_MAX:
        problem = f"would start {count:,} servers; must be at most {_PROCESSES_MAX}"
        raise InputError(problem, key="--clusters")
    if logs is not None:
        os.makedirs(logs, exist_ok=True)

    def trial(cluster: RealCluster) -> Failover:
        if method.stall_ms is not None:
            return cluster.stall(method.stall_ms)
        return cluster.cold_start() if method.fault == "start" else cluster.crash(method.fault)

    variants: list[Failovers] = []
    session = Session([*named.values()], clusters)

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
            session.start(servers, trial, record, None if logs is None else Path(logs).absolute())
            for size in sizes:
                session.collect(size, progress)
                if size < sizes[-1] and is_decided(so_far(), band):
                    break
    except KeyboardInterrupt:
        if not all(any(clusters) for clusters in session.rows):
            raise
        raise MeasurementInterrupted(so_far()) from None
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
    servers: int, fault: str | None, stall_ms: tuple[float, float] | None, rounds: int
) -> Method:
    fault = fault or ("kill" if stall_ms is None else "pause")
    if fault not in FAULTS:
        raise Origin("--fault").mismatch(fault, " or ".join(FAULTS), FAULTS)
    if stall_ms is not None:
        if fault != "pause":
            raise InputError(f"needs --fault pause, not {fault}", key="--stall-ms")
        is_pair = isinstance(stall_ms, tuple | list) and len(stall_ms) == 2
        if not is_pair or not 0 <= stall_ms[0] <= stall_ms[1] < math.inf or not stall_ms[1]:
            raise Origin("stall_ms").wrong(stall_ms, "must be the shortest and the longest pause")
        stall_ms = float(stall_ms[0]), float(stall_ms[1])
    # Two servers have no majority after a crash.
    servers = _whole(servers, "--servers", 1 if fault == "start" else 3)
    return Method(servers=servers, fault=fault, stall_ms=stall_ms, looks=rounds)


def _whole(value: Any, key: str, least: int) -> int:
    if not hasattr(value, "__index__") or value < least:
        raise Origin(key).wrong(value, f"must be a whole number, at least {least}")
    return int(value)
