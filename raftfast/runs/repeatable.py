"""Warns if a strategy class gives other timeouts when it gets the same draws again."""

from __future__ import annotations

import io
import warnings
from contextlib import redirect_stdout, suppress
from functools import cache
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
    """Calls the strategy of a `Callback` as the simulator does, and keeps the calls."""

    def __init__(self, callback: Any) -> None:
        self.trial = 0
        self.calls: list[tuple[int, tuple[Any, ...], float]] = []
        self._callback = callback
        self._instance = cache(lambda trial, server: callback.makers[server]())

    def timeout_ms(self, *fields: Any) -> float:
        callback = self._callback
        arguments = callback.select(fields) if callback.select else [callback.draw_type(*fields)]
        try:
            result = self._instance(self.trial, fields[0]).timeout_ms(*arguments)
        except BaseException as error:
            result = callback.fail(error, fields)
        wait_ms: float = callback.as_float(result)
        self.calls.append((self.trial, fields, wait_ms))
        return wait_ms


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

    recorder, replayer = (_Recorder(config.strategy.function()) for _ in range(2))
    callback = config.strategy.function()
    callback.makers, callback.select = [lambda: recorder] * config.nodes, tuple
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
        for trial, fields, first_ms in sorted(recorder.calls, key=lambda call: call[1][0]):
            replayer.trial = trial
            if repr(second_ms := replayer.timeout_ms(*fields)) != repr(first_ms):
                break
        else:
            return
    problem = f"gave server {fields[0]} {first_ms:g} ms and then {second_ms:g} ms for one draw"
    remedy = "take random numbers from draw.u, and share no state between the servers"
    message = f"{code.name} {problem}, so its results cannot be repeated; {remedy}"
    warnings.warn(message, Notice, stacklevel=3)
