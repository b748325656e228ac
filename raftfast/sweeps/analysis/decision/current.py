"""Finds the *current setting* in a sweep: the values that a preset, a file or -p has stated."""

from collections.abc import Sequence
from typing import Any

import numpy as np

from raftfast._util.type_aliases import Ints
from raftfast.errors import InputError
from raftfast.scenarios.scenario import Scenario
from raftfast.scenarios.schema import STRATEGY
from raftfast.scenarios.systems.settings import is_setting, whole_key
from raftfast.sweeps.specs.spec import Spec
from .configurations import combination_numbers

_BASES = ("preset", "file")


def current_row(
    spec: Spec, points: Ints, choices: Sequence[str], conditions: Sequence[str]
) -> int | None:
    """Return the row of `points` that has the current value of every choice, or None."""
    examples = points.max(axis=1)  # The maximum avoids ABSENT.
    if len(examples) < 2 or any(key in (*choices, *conditions) for key in _BASES):
        return None  # Each preset or file would have its own current setting.
    try:
        current = spec._scenario_with_only(int(examples[0]), conditions)
        if not any(_is_stated(current, key) for key in choices):
            return None
        rows = np.arange(len(examples))
        for key in choices:
            numbers = combination_numbers(spec, [key], examples[rows])
            distinct, firsts = np.unique(numbers, return_index=True)
            first_points = examples[rows[firsts]].tolist()
            is_equal = [_has_value(spec, point, key, current.value(key)) for point in first_points]
            rows = rows[np.isin(numbers, distinct[is_equal])]
            if not rows.size:
                return None
    except InputError:  # The scenario is valid only with the swept values.
        return None
    return int(rows[0])


def _is_stated(scenario: Scenario, key: str) -> bool:
    whole = whole_key(key)
    return is_setting(whole) or any(name.startswith(whole) for name in scenario.stated_keys)


def _has_value(spec: Spec, point: int, key: str, current: Any) -> bool:
    value = spec.effective_values(point)[key]
    if key == STRATEGY:
        return bool((value or "uniform") == (current or "uniform"))
    if isinstance(value, bool | str | dict):  # Only a scenario knows that true means "on".
        value = spec.scenario(point).value(key)
    return bool(np.array_equal(value, current))
