"""The values that a sweep has tried for those of its choices that are numbers or ranges."""

from collections.abc import Mapping, Sequence
from typing import Any

from raftfast.scenarios.keys.range_parts import RANGES
from raftfast.sweeps.specs.axes import are_numbers
from raftfast.sweeps.specs.spec import Spec


class TriedValues:
    """`by_key` has the values of each such choice, in which a range is a tuple."""

    def __init__(self, spec: Spec, choices: Sequence[str]) -> None:
        # One of two values is always at an edge, which says little if other choices vary.
        self._values_min = 2 if len(choices) == 1 else 3
        self.by_key: dict[str, set[Any]] = {}
        for key, values in _swept_values(spec, choices).items():
            if are_numbers(values):
                self.by_key[key] = set(values)
            elif key in RANGES and all(isinstance(value, list | tuple) for value in values):
                self.by_key[key] = set(map(tuple, values))

    def includes(self, key: str, value: Any) -> bool:
        return as_tried(value) in self.by_key[key]

    def edges(self, configuration: Mapping[str, Any]) -> dict[str, str]:
        """Return the choices in which a configuration has the "smallest" or "largest" value."""
        edges = {}
        for key, values in self.by_key.items():
            if len(values) < self._values_min:
                continue
            chosen = as_tried(configuration[key])
            if chosen == min(values) and chosen != 0:  # There is nothing to try below 0.
                edges[key] = "smallest"
            elif chosen == max(values):
                edges[key] = "largest"
        return edges


def as_tried(value: Any) -> Any:
    """Return a value in the form in which `TriedValues` holds it."""
    return tuple(value) if isinstance(value, list) else value


def _swept_values(spec: Spec, keys: Sequence[str]) -> dict[str, list[Any]]:
    """Return the values of these keys on the axes, and in the points that are listed singly."""
    values: dict[str, list[Any]] = {key: [] for key in keys}
    for axis in spec.parts.axes:
        for key, column in zip(axis.keys, axis.columns, strict=True):
            if key in values:
                values[key].extend(column)
    grid_size = spec.size - len(spec.parts.points)
    for point in range(grid_size, spec.size):
        for key, value in spec.effective_values(point).items():
            if key in values:
                values[key].append(value)
    return values
