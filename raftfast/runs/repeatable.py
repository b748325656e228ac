"""Finds out whether a strategy class acts differently when it gets the same calls again."""

from __future__ import annotations

import random
import warnings
from weakref import WeakSet

import numpy as np

from ..errors import Notice
from ..scenarios.simulated import Simulated

_checked: WeakSet[object] = WeakSet()


def warn_if_unrepeatable(scenario: Simulated) -> None:
    """Warn if a replay of the calls gives other timeouts or actions. Code is checked only once."""
    code = scenario.timeouts.code
    if code is None or not code.is_class_or_function or code in _checked:
        return
    from .replayed_calls import first_difference  # Most runs do not need its imports.

    _checked.add(code)
    difference = first_difference(scenario, fixes_randomness=False)
    if difference is None:
        return
    server, method, first, second = difference
    outcomes = f"{first} and then {second}"
    problem = f"gave server {server} {outcomes} for one draw"
    source = "draw.u"
    if method != "timeout_ms":
        problem = f"chose {outcomes} for one call of {method} at server {server}"
        source = "me.u"
    remedy = f"take random numbers from {source}, and share no state between the servers"
    message = f"{code.name} {problem}, so its results cannot be repeated; {remedy}"
    warnings.warn(message, Notice, stacklevel=3)


def shares_state(scenario: Simulated) -> bool:
    """Return whether a replay has other outcomes, and random generators do not explain that."""
    code = scenario.timeouts.code
    if code is None or not code.is_class_or_function:
        return False
    from .replayed_calls import first_difference

    if first_difference(scenario, fixes_randomness=False) is None:
        return False
    python_state = random.getstate()
    numpy_state = np.random.get_state()
    try:
        return first_difference(scenario, fixes_randomness=True) is not None
    finally:
        random.setstate(python_state)
        np.random.set_state(numpy_state)
