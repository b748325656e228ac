"""Writes a scenario as the options of a command."""

from typing import Any

from raftfast._util.toml import inline
from .scenario import Scenario


def strategy_argument(scenario: Scenario) -> str:
    """Return the value of --strategy that selects a scenario's strategy."""
    origin = scenario.timeouts.code.origin if scenario.timeouts.code else None
    return f"{origin[0]}:{origin[2]}" if origin else scenario.timeouts.strategy or ""


def differing_keys(scenario: Scenario, defaults: dict[str, Any]) -> list[str]:
    """Return a -p option for each key of a scenario that differs from the `defaults` tables."""
    options = []
    for table, values in scenario.to_dict().items():
        if not isinstance(values, dict):
            continue
        for key, value in values.items():
            if defaults.get(table, {}).get(key) != value:
                options += ["-p", f"{table}.{key}={inline(value).replace(' = ', '=')}"]
    return options
