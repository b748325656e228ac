"""Changes *independent keys*: the times and probabilities from which no other key is derived.

Only the new value is parsed, which is more than ten times as fast as merging the layers again.
"""

from collections.abc import Sequence
from functools import cached_property
from typing import Any, NamedTuple

from msgspec.structs import replace

from raftfast.scenarios.keys import heartbeat_share, range_parts
from raftfast.scenarios.loading.layers import merge_layers
from raftfast.scenarios.loading.resolve import names_file, parse_value
from raftfast.scenarios.scenario import Scenario
from raftfast.scenarios.schema import DISTRIBUTIONS, PARAMETERS, STRATEGY, check_value
from raftfast.scenarios.strategies.named_strategies import (
    NamedStrategy,
    all_strategies,
    underlying_strategy,
)
from raftfast.scenarios.systems import settings
from raftfast.scenarios.values.user_values import Given, Layer

_ELECTION = "timeouts.election_ms"
_INDEPENDENT = {
    _ELECTION,
    "timeouts.heartbeat_ms",
    "timeouts.scale",
    "network.latency_ms",
    "network.loss",
    "network.duplicate",
    "node.persist_ms",
    "node.process_ms",
    "node.drift_ppm",
}


def is_independent(whole: str, key: str, values: Sequence[Any]) -> bool:
    """Return whether `key`, which is the key `whole` or a part of it, can be set to `values`."""
    kinds = set(map(type, values)) - {int, float}
    if whole == PARAMETERS:
        return not kinds and all(abs(number) < 1e300 for number in values)
    if whole not in _INDEPENDENT:
        return False
    if not kinds:
        return True
    if key in DISTRIBUTIONS:
        # A file is not independent, because a ping file also sets the loss.
        return kinds <= {dict, str} and not any(names_file(key, value) for value in values)
    return key == _ELECTION and kinds == {list}


class _Election(NamedTuple):
    """The inputs that determine the election timeout range.

    Attributes:
        merged: The merged values.
        parts: The keys of the parts that determine the range.
        base_range: The range before these parts are applied.
    """

    merged: Given
    parts: list[str]
    base_range: tuple[float, float]


class Template:
    """One table of a scenario whose highest layer sets the independent keys."""

    def __init__(self, scenario: Scenario, name: str) -> None:
        self.table = getattr(scenario, name)
        self._name = name
        self._layers = scenario._resolved.given.above_defaults

    def changed(self, layer: Layer) -> Any:
        """Return the table with the layer's values, or None if other keys depend on them.

        Raises InputError if a value is invalid. The caller must check combinations of keys.
        """
        values = layer.values
        fields = {
            key.partition(".")[2]: parse_value(key, value, layer, {})
            for key, value in values.items()
            if key in _INDEPENDENT
        }
        if self._name != "timeouts":
            return replace(self.table, **fields)
        if self._election is None:
            return None
        merged, parts, base_range = self._election
        if parts and not values.keys().isdisjoint((_ELECTION, *parts)):
            given = Given(merged.layers, {**merged.values, **values}, merged.rank)
            changed = range_parts.changed_range(fields.get("election_ms", base_range), parts, given)
            fields["election_ms"] = check_value(_ELECTION, changed)
        if parameters := self.table.parameters:
            pairs = [(name, values.get(f"{PARAMETERS}.{name}", old)) for name, old in parameters]
            fields["parameters"] = check_value(PARAMETERS, pairs)
        table = replace(self.table, **fields)
        # A named strategy widens a fixed timeout.
        low_ms, high_ms = table.election_ms
        if self._named and low_ms == high_ms:
            return None
        return table

    @cached_property
    def _named(self) -> NamedStrategy | None:
        kept = underlying_strategy(merge_layers(self._layers))
        return all_strategies().get(str(kept.values[STRATEGY]) if kept else self.table.strategy)

    @cached_property
    def _election(self) -> _Election | None:
        """The inputs of the election timeout, or None if anything else is derived from it."""
        merged = merge_layers(self._layers)
        if any(map(settings.is_setting, merged.values)) or heartbeat_share.is_used(merged):
            return None
        if self._named and self._named.widths:
            return None
        for key in range_parts.RANGES:
            if key != _ELECTION and range_parts.determining_parts(merged, key):
                return None
        base_range = range_parts.base_ranges(merged.values, merged).election_ms
        return _Election(merged, range_parts.determining_parts(merged, _ELECTION), base_range)
