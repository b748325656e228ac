"""Finds the time unit of a built-in scenario that was stored without it."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping
from typing import Any

from raftfast.scenarios.faults.builtin import BUILTIN, Tables
from raftfast.scenarios.schema import Cluster, check_value


def infer_unit_ms(name: str, values: Tables, default_ms: float) -> float:
    """Infer the time unit of a built-in scenario from its stored `values`.

    Releases before 0.6.0 did not store the unit. The result is `default_ms` if the values agree
    with it, or if they describe another fault.
    """
    stored = dict(_leaves(values))
    cluster = Cluster(nodes=check_value("cluster.nodes", values.get("cluster.nodes")))
    # Find a value that depends on the unit, by comparing the tables for two units.
    at_unit_1 = dict(_leaves(BUILTIN[name](cluster, 1)))
    at_unit_2 = dict(_leaves(BUILTIN[name](cluster, 2)))
    path = next(path for path in at_unit_1 if at_unit_1[path] != at_unit_2[path])
    time_ms = stored.get(path)
    if not isinstance(time_ms, int | float) or time_ms <= 0:
        return default_ms
    unit_ms: float = round(time_ms / at_unit_1[path], 6)
    return default_ms if math.isclose(unit_ms, default_ms, abs_tol=1e-6) else unit_ms


def _leaves(value: Any, path: str = "") -> Iterator[tuple[str, Any]]:
    if isinstance(value, Mapping):
        for name, part in value.items():
            yield from _leaves(part, f"{path}.{name}")
    elif isinstance(value, list):
        for index, part in enumerate(value):
            yield from _leaves(part, f"{path}.{index}")
    else:
        yield path, value
