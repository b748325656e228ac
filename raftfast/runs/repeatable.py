"""Finds out whether a strategy class gives other timeouts when it gets the same draws again."""

from __future__ import annotations

import io
import random
import warnings
from contextlib import redirect_stdout, suppress
from functools import cache
from typing import Any, NamedTuple
from weakref import WeakSet

import numpy as np
from msgspec.structs import replace

from .. import engine
from ..errors import Notice, RaftfastError
from ..scenarios.simulated import Simulated
from .engine_config import engine_config
from .worker import Worker

_TRIALS = 20
_CALLS = 2000
_HEARTBEATS = 200
_checked: WeakSet[object] = WeakSet()


class _Recorder:
    """Calls the strategy of a `Callback` as the simulator does, and keeps the calls."""

    def __init__(self, callback: Any, fixes_randomness: bool) -> None:
        self.trial = 0
        self._fixes_randomness = fixes_randomness
        self.calls: list[tuple[int, tuple[Any, ...], float]] = []
        self._callback = callback
        self._instance = cache(lambda trial, server: callback.makers[server]())

    def timeout_ms(self, *fields: Any) -> float:
        callback = self._callback
        arguments = callback.select(fields) if callback.select else [callback.draw_type(*fields)]
        try:
            if self._fixes_randomness:
                _seed_generators(None)  # The constructor may draw, too.
                _seed_generators(self._instance(self.trial, fields[0]))
            result = self._instance(self.trial, fields[0]).timeout_ms(*arguments)
        except BaseException as error:
            result = callback.fail(error, fields)
        wait_ms: float = callback.as_float(result)
        self.calls.append((self.trial, fields, wait_ms))
        return wait_ms


def _seed_generators(instance: Any) -> None:
    """Seed the global random generators, and those that an instance can reach by a name."""
    random.seed(0)
    np.random.seed(0)
    method = getattr(instance, "timeout_ms", None)
    namespaces = (
        getattr(instance, "__dict__", {}),
        vars(type(instance)),
        getattr(method, "__globals__", {}),
    )
    for namespace in namespaces:
        for value in namespace.values():
            if isinstance(value, random.Random | np.random.RandomState):
                value.seed(0)
            elif isinstance(value, np.random.Generator):
                value.bit_generator.state = type(value.bit_generator)(0).state


class _Difference(NamedTuple):
    server: int
    first_ms: float
    second_ms: float


def warn_if_unrepeatable(scenario: Simulated) -> None:
    """Warn if a replay of the draws gives other timeouts. Code is checked only once."""
    code = scenario.timeouts.code
    if code is None or not code.is_class_or_function or code in _checked:
        return
    _checked.add(code)
    difference = _replay(scenario, fixes_randomness=False)
    if difference:
        server, first_ms, second_ms = difference
        problem = f"gave server {server} {first_ms:g} ms and then {second_ms:g} ms for one draw"
        remedy = "take random numbers from draw.u, and share no state between the servers"
        message = f"{code.name} {problem}, so its results cannot be repeated; {remedy}"
        warnings.warn(message, Notice, stacklevel=3)


def shares_state(scenario: Simulated) -> bool:
    """Return whether a replay gives other timeouts, and random generators do not explain that."""
    code = scenario.timeouts.code
    if code is None or not code.is_class_or_function:
        return False
    if _replay(scenario, fixes_randomness=False) is None:
        return False
    python_state = random.getstate()
    numpy_state = np.random.get_state()
    try:
        return _replay(scenario, fixes_randomness=True) is not None
    finally:
        random.setstate(python_state)
        np.random.set_state(numpy_state)


def _replay(scenario: Simulated, *, fixes_randomness: bool) -> _Difference | None:
    """Begin the first trials, replay their draws, and return the first difference."""
    config = engine_config(scenario)
    limit_ns = min(config.limit_ns, _HEARTBEATS * config.heartbeat_ns)
    # Without a crash, a running cluster would never ask for a candidate's timeout.
    config = replace(config, limit_ns=limit_ns, steady=0, crash=config.crash or config.steady)

    recorder = _Recorder(config.strategy.function(), fixes_randomness)
    replayer = _Recorder(config.strategy.function(), fixes_randomness)
    callback = config.strategy.function()
    callback.makers = [lambda: recorder] * config.nodes
    callback.select = tuple
    strategy = replace(config.strategy, function=lambda: callback)
    worker = Worker(replace(config, strategy=strategy), engine.name())
    # The real run shows the prints and reports the errors.
    with redirect_stdout(io.StringIO()):
        with suppress(RaftfastError):
            for trial in range(_TRIALS):
                if len(recorder.calls) < _CALLS:
                    recorder.trial = trial
                    worker.run(scenario.seed, trial, 1)
        # Replaying one server after another also reveals state that the servers share.
        by_server = sorted(recorder.calls, key=lambda call: call[1][0])
        for trial, fields, first_ms in by_server:
            replayer.trial = trial
            second_ms = replayer.timeout_ms(*fields)
            if repr(second_ms) != repr(first_ms):  # Unlike the numbers, two texts "nan" are equal.
                return _Difference(fields[0], first_ms, second_ms)
    return None
