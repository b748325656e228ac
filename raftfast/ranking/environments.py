"""The environments of a ranking: variants of one scenario, whose only events are stalls."""

from __future__ import annotations

import re
import tomllib
import warnings
from collections.abc import Iterable, Mapping
from importlib import resources
from typing import Any, Literal

from .._util.arguments import reworded
from .._util.wording import joined
from ..errors import Notice
from ..runs.long_run.stalls import Lengths, as_pair, is_stall, with_stalls
from ..scenarios.scenario import Scenario

GivenStalls = tuple[float, Lengths | None] | Literal["own"] | None
_MEDIAN, _SIGMA = 0.25, 0.8
"""The lognormal stalls that are assumed. The median is a share of the shortest timeout."""
_OF_STRATEGIES = ("timeouts.parameters.", "protocol.priorities", "timeouts.escape_ms")
"""These keys may have an effect once a strategy is applied."""


def suite() -> dict[str, dict[str, Any]]:
    """Return the keys of each built-in environment."""
    return tomllib.loads((resources.files(__package__) / "suite.toml").read_text("utf-8"))


def environments_of(
    base: Scenario,
    variants: Mapping[str, Scenario | Mapping[str, Any]],
    has_suite: bool,
    stalls: GivenStalls,
) -> dict[str, Scenario]:
    """Return the environments by name, and warn about the input that they do not use."""
    found = {k: x if isinstance(x, Scenario) else base.replace(**x) for k, x in variants.items()}
    found = found or {"" if has_suite else base.name or "default": base}
    errors = (error for scenario in found.values() for error in scenario.without_effect())
    notices = [str(x) for x in errors if not (x.key or "").startswith(_OF_STRATEGIES)]
    events = (event for scenario in found.values() for event in scenario.scenario.event)
    if stalls != "own" and any(map(is_stall, events)):
        notices.append("the scenario's stalls are ignored; to use them, add --stalls own")
    for notice in dict.fromkeys(notices):
        warnings.warn(reworded(notice), Notice, stacklevel=4)
    found = _with_suite(found) if has_suite else found
    return {name: _stalling(scenario, stalls) for name, scenario in found.items()}


def _with_suite(variants: Mapping[str, Scenario]) -> dict[str, Scenario]:
    found: dict[str, Scenario] = {}
    overridden: dict[str, dict[str, None]] = {}
    for label, variant in variants.items():
        for name, tables in suite().items():
            scenario = variant.layered(tables, source=f"environment {name}", folder=".")
            keys = [f"{table}.{key}" for table, values in tables.items() for key in values]
            for key in keys:
                if variant.is_given(key) and variant.value(key) != scenario.value(key):
                    overridden.setdefault(key, {})[name] = None
            full_name = ", ".join([*_parts_without(label, keys), name])
            if found.setdefault(full_name, scenario).to_dict() != scenario.to_dict():
                found[f"{full_name} ({len(found) + 1})"] = scenario
    for key, names in overridden.items():
        warnings.warn(f"{key}: the suite overrides it in {joined([*names])}", Notice, stacklevel=5)
    return found


def _parts_without(label: str, keys: Iterable[str]) -> list[str]:
    """Split a label such as "nodes=7, loss=0.1", and drop the parts that name one of the keys."""
    names = {key.rpartition(".")[2] for key in keys}
    parts = filter(None, re.split(r", (?=[\w.]+=)", label))
    return [x for x in parts if names.isdisjoint(x.partition("=")[0].split("."))]


def _stalling(scenario: Scenario, stalls: GivenStalls) -> Scenario:
    if stalls == "own":
        return with_stalls(scenario, "own")
    per_day, lengths = (1.0, None) if stalls is None else as_pair(stalls)
    assumed = {"lognormal": [_MEDIAN * scenario.timeouts.election_ms[0], _SIGMA]}
    return with_stalls(scenario, (per_day, assumed if lengths is None else lengths))
