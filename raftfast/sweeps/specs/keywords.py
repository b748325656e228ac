"""Builds a sweep from a scenario and the keyword arguments of `raftfast.sweep`."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ..._util.plain_data import plain_data
from ...errors import InputError
from ...scenarios import builtin, preset
from ...scenarios.notation import is_one_value
from ...scenarios.scenario import Scenario
from ...scenarios.settings import as_parameter, keyword_keys, keyword_value
from .spec import Spec


def around(
    scenario: Any,
    vary: Mapping[str, Any],
    under: str | None,
    keys: Mapping[str, Any],
    strategy: object,
) -> Spec:
    """Return the sweep that varies a scenario. `sweep` describes the arguments."""
    keys = plain_data(keyword_keys(keys, [strategy]))
    lists = {x: keys.pop(x) for x in [*keys] if not is_one_value(x, keys[x])}
    if under is None and builtin.is_name(scenario):
        scenario, under = None, scenario
    if not vary and not lists:
        Scenario.of(None, **keys)  # A mistyped argument gets its own error.
        raise InputError("is missing; pass a scenario and vary={'nodes': [3, 5]}", key="vary")
    base: Any = keys
    if isinstance(scenario, str) and not preset.is_file(scenario):
        base = {"preset": scenario, **keys}
    elif scenario is not None:
        base = Scenario.of(scenario, **keys)
    axes = {as_parameter(key, [strategy]): values for key, values in vary.items()} | lists
    for key, values in axes.items():
        if isinstance(values, list | tuple):
            axes[key] = [keyword_value(key, value) for value in values]
    return Spec.from_dict({"base": base, "sweep": axes}, under=under)
