"""Checks the arguments of `raftfast.measure`, and turns them into systems and a method."""

import itertools
import math
import os
from collections.abc import Mapping, Sequence
from typing import Any

import msgspec

from raftfast._secrets import public_value
from raftfast._util.error_messages import Origin
from raftfast._util.type_aliases import FilePath
from raftfast._util.units import MS_MAX
from raftfast.api.compare import looks
from raftfast.errors import InputError
from raftfast.readers.method import FAULTS, Method
from .network import SERVERS_MAX
from .system import System

TRIALS = 50
FIRST_LOOK = 20
MAX_TRIALS = 1000
PROCESSES_MAX = 300
_FOR_MS = 10_000.0
"""The default length of a fault that is not ended by an election. It exceeds most timeouts."""


def load_variants(
    systems: Sequence[FilePath], variables: Mapping[str, object], vary: Mapping[str, Any]
) -> dict[str, System]:
    if not systems:
        raise InputError("needs a system file, or the name of a built-in system", key="measure")
    for name, values in vary.items():
        if name in variables:
            raise InputError("is both set and varied; remove one of the two", key=name)
        if isinstance(values, str) or not hasattr(values, "__len__") or len(values) < 2:
            raise InputError("must have at least two values, such as A,B", key=name)
    if math.prod(map(len, vary.values())) > PROCESSES_MAX:
        raise InputError("gives too many variants to run them at the same time", key="-L")
    names = []
    loaded = []
    for system, *values in itertools.product(systems, *vary.values()):
        varied = dict(zip(vary, values, strict=True))
        parts = [os.fspath(system)] if len(systems) > 1 or not varied else []
        parts += (public_value(f"{name}={value}") for name, value in varied.items())
        names.append(" ".join(parts))
        loaded.append(System.load(system, {**variables, **varied}))
    if len(set(names)) < len(names):
        names = [f"{name} ({number})" for number, name in enumerate(names, 1)]
    if len({system.hold_ms for system in loaded}) > 1:
        raise InputError("must be the same for all variants", key="hold_ms")
    return dict(zip(names, loaded, strict=True))


def round_sizes(
    trials: int | None, until: str | None, max_trials: int | None, variants: int
) -> list[int]:
    if until is None:
        if max_trials is not None:
            raise InputError("needs --until decided", key="--max-trials")
        return [check_integer(TRIALS if trials is None else trials, "--trials", 1)]
    if variants < 2:
        raise InputError("needs two variants: add another system, or -L NAME=A,B", key="--until")
    if trials is None:
        trials = FIRST_LOOK if max_trials is None else min(FIRST_LOOK, max_trials)
    first = check_integer(trials, "--trials", 1)
    return looks(first, max(MAX_TRIALS, first) if max_trials is None else max_trials)


def build_method(
    servers: int, fault: str | None, who: str | None, for_ms: Any, stall_ms: Any
) -> Method:
    fault = fault or ("kill" if stall_ms is None else "pause")
    if fault not in FAULTS:
        raise Origin("--fault").mismatch(fault, " or ".join(FAULTS), FAULTS)
    if who not in (None, "leader", "follower"):
        raise Origin("--who").mismatch(who, "leader or follower")
    if who and fault not in ("kill", "freeze", "pause"):
        raise InputError(f"needs --fault kill, freeze or pause, not {fault}", key="--who")
    if for_ms is not None and (fault == "start" or stall_ms is not None):
        raise InputError("cannot be combined with --fault start or --stall-ms", key="--for")
    who = "follower" if fault == "restart" else who or "leader"
    is_survivable = stall_ms is None and (who == "follower" or fault in ("cut", "rejoin"))
    if for_ms is None and (is_survivable or fault == "outage"):
        for_ms = _FOR_MS
    low_ms, high_ms = (0.0, 0.0) if for_ms is None else _range_ms(for_ms, "--for")
    if stall_ms is not None:
        if fault != "pause":
            raise InputError(f"needs --fault pause, not {fault}", key="--stall-ms")
        stall_ms = _range_ms(stall_ms, "stall_ms")
    # Two servers have no majority after a crash.
    servers = check_integer(servers, "--servers", 1 if fault == "start" else 3)
    return Method(
        servers=servers,
        fault=fault,
        who=who,
        for_ms=high_ms,
        for_range_ms=(low_ms, high_ms) if low_ms < high_ms else None,
        stall_ms=(low_ms, high_ms) if is_survivable else stall_ms,
    )


def with_network(method: Method, latency_ms: object, loss: object) -> Method:
    if not isinstance(loss, int | float) or not 0 <= loss < 1:
        raise Origin("--loss").wrong(loss, "must be a fraction from 0 to below 1, such as 0.01")
    range_ms = _range_ms(latency_ms, "--latency-ms") if latency_ms else None
    method = msgspec.structs.replace(method, latency_ms=range_ms, loss=float(loss))
    if method.needs_switch and not 1 < (method.servers or 0) <= SERVERS_MAX:
        problem = f"must be from 2 to {SERVERS_MAX} with latency, loss or cut links"
        raise Origin("--servers").wrong(method.servers, problem)
    return method


def _range_ms(value: Any, key: str) -> tuple[float, float]:
    bounds = value if isinstance(value, tuple | list) else (value, value)
    is_pair = len(bounds) == 2 and all(hasattr(bound, "__float__") for bound in bounds)
    if not is_pair or not 0 <= bounds[0] <= bounds[1] <= MS_MAX or not bounds[1]:
        raise Origin(key).wrong(value, "must be above 0 ms, with the shortest time first")
    return float(bounds[0]), float(bounds[1])


def check_integer(value: Any, key: str, minimum: int) -> int:
    if not hasattr(value, "__index__") or value < minimum:
        raise Origin(key).wrong(value, f"must be a whole number, at least {minimum}")
    return int(value)
