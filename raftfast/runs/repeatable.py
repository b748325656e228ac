"""Warns if a strategy class gives other timeouts when it gets the same draws again."""

from __future__ import annotations

import io
import warnings
from contextlib import redirect_stdout, suppress
from typing import Any
from weakref import WeakSet

from msgspec.structs import replace

from .. import engine
from ..errors import Notice, RaftfastError
from ..scenarios.simulated import Simulated
from .engine_config import engine_config
from .worker import Worker

_TRIALS, _CALLS, _HEARTBEATS = 20, 2000, 200
_checked: WeakSet[object] = WeakSet()


class _Recorder:
    """A `Callback` that keeps its arguments and results."""

    def __init__(self, callback: Any, calls: list[tuple[Any, ...]]) -> None:
        self._callback, self._calls, self.error = callback, calls, None

    def call(self, first: tuple[Any, ...], later: tuple[Any, ...], trial: int) -> float:
        timeout_ms = self._callback.call(first, later, trial)
        self._calls.append((first, later, trial, timeout_ms))
        return timeout_ms  # type: ignore[no-any-return]


def warn_if_unrepeatable(scenario: Simulated) -> None:
    """Begin the first trials, and replay their draws. Code is checked only once."""
    code = scenario.timeouts.code
    if code is None or not code.is_class_or_function or code in _checked:
        return
    _checked.add(code)
    config = engine_config(scenario)
    limit_ns = min(config.limit_ns, _HEARTBEATS * config.heartbeat_ns)
    # Without a crash, a running cluster would never ask for a candidate's timeout.
    config = replace(config, limit_ns=limit_ns, steady=0, crash=config.crash or config.steady)

    calls: list[tuple[Any, ...]] = []
    recorder = _Recorder(config.strategy.function(), calls)
    strategy = replace(config.strategy, function=lambda: recorder)
    worker = Worker(replace(config, strategy=strategy), engine.name())
    # The real run shows the prints and reports the errors.
    with redirect_stdout(io.StringIO()):
        with suppress(RaftfastError):
            for trial in range(_TRIALS):
                if len(calls) < _CALLS:
                    worker.run(scenario.seed, trial, 1)
        # Replaying one server after another also reveals state that the servers share.
        callback = config.strategy.function()
        for first, later, trial, first_ms in sorted(calls, key=lambda call: call[0][0]):
            if repr(second_ms := callback.call(first, later, trial)) != repr(first_ms):
                break
        else:
            return
    problem = f"gave server {first[0]} {first_ms:g} ms and then {second_ms:g} ms for one draw"
    remedy = "take random numbers from draw.u, and share no state between the servers"
    message = f"{code.name} {problem}, so its results cannot be repeated; {remedy}"
    warnings.warn(message, Notice, stacklevel=3)
