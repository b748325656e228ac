"""Finds the *current setting* in a sweep: the values that a preset, a file or -p has stated."""

from collections.abc import Sequence
from typing import Any

import numpy as np

from raftfast._util.type_aliases import Bools, Ints
from raftfast.errors import InputError
from raftfast.scenarios.keys.range_parts import PART_KEYS
from raftfast.scenarios.scenario import Scenario
from raftfast.scenarios.schema import STRATEGY
from raftfast.scenarios.systems.settings import is_setting, whole_key
from raftfast.sweeps.specs.spec import Spec, scenario_with_only
from .configurations import combination_numbers

_BASES = ("preset", "file")


def kept_values(
    spec: Spec, points: Ints, choices: Sequence[str], conditions: Sequence[str]
) -> Ints:
    """Return how many of its choices each row of `points` leaves at their current values."""
    examples = points.max(axis=1)  # The maximum avoids ABSENT.
    none_kept = np.zeros(len(examples), dtype=np.int64)
    if len(examples) < 2 or any(key in (*choices, *conditions) for key in _BASES):
        return none_kept  # Each preset or file would have its own current setting.
    try:
        current = scenario_with_only(spec, int(examples[0]), conditions)
        if not any(_is_stated(current, key) for key in choices):
            return none_kept
        are_kept = [_is_kept(spec, examples, key, current.value(key)) for key in choices]
        return np.asarray(np.sum(are_kept, axis=0))
    except InputError:  # The scenario is valid only with the swept values.
        return none_kept


def current_row(kept: Ints, choices: Sequence[str]) -> int | None:
    """Return the row that has the current value of every choice, or None."""
    is_current = kept == len(choices)
    return int(is_current.argmax()) if choices and is_current.any() else None


def _is_kept(spec: Spec, points: Ints, key: str, current: Any) -> Bools:
    numbers = combination_numbers(spec, [key], points)
    distinct, firsts = np.unique(numbers, return_index=True)
    is_equal = [_has_value(spec, point, key, current) for point in points[firsts].tolist()]
    return np.isin(numbers, distinct[is_equal])


def _is_stated(scenario: Scenario, key: str) -> bool:
    whole = whole_key(key)
    if whole in PART_KEYS:  # A stated range states all its parts.
        whole, _ = PART_KEYS[whole]
    return is_setting(whole) or any(name.startswith(whole) for name in scenario.stated_keys)


def _has_value(spec: Spec, point: int, key: str, current: Any) -> bool:
    value = spec.effective_values(point)[key]
    if key == STRATEGY:
        return bool((value or "uniform") == (current or "uniform"))
    if isinstance(value, bool | str | dict):  # Only a scenario knows that true means "on".
        value = spec.scenario(point).value(key)
    return bool(np.array_equal(value, current))
