"""Orders configurations by safety, so that one unstable configuration rules out many.

A *family* consists of the configurations that differ only in their timeouts and heartbeats. Within
it, a configuration is *safer* than another if neither end of its range of timeouts is lower, and
its heartbeats are no less frequent. This order may reject a configuration, but never accepts one.
"""

from collections.abc import Sequence
from functools import cached_property

import numpy as np

from raftfast._util.type_aliases import Bools, Floats, Ints
from raftfast.scenarios.strategies.named_strategies import is_code
from raftfast.scenarios.systems.settings import is_setting, whole_key
from raftfast.sweeps.analysis.decision.configurations import combination_numbers
from raftfast.sweeps.specs.spec import Spec

_TIMING_KEYS = ("timeouts.election_ms", "timeouts.heartbeat_ms", "timeouts.scale")


class Dominance:
    """The order of the rows of `points`, which differ in the keys `choices`."""

    def __init__(self, spec: Spec, points: Ints, choices: Sequence[str]) -> None:
        self._spec = spec
        self._examples = points.max(axis=1)  # The maximum avoids ABSENT.
        self._choices = set(choices)

    @cached_property
    def families(self) -> Ints:
        """The number of each row's family, from 0 without gaps."""
        timing_keys = set(filter(self._is_timing, self._choices))
        other_keys = self._choices - timing_keys
        for axis in self._spec.parts.axes:
            if not other_keys.isdisjoint(axis.keys):  # These keys vary together.
                other_keys.update(axis.keys)
        return np.unique(self._numbers(other_keys), return_inverse=True)[1]

    @property
    def longest_ms(self) -> float:
        """The longest timeout among all configurations."""
        _, longest_ms, _ = self._safety
        return float(longest_ms.max())

    def safer(self, row: int) -> Bools:
        """Return whether each configuration is at least as safe as this one."""
        return self._among(row, (self._safety >= self._safety[:, [row]]).all(axis=0))

    def riskier(self, row: int) -> Bools:
        """Return whether each configuration is at most as safe as this one."""
        return self._among(row, (self._safety <= self._safety[:, [row]]).all(axis=0))

    def median_of_safer(self, row: int, is_undecided: Bools) -> int:
        """Bisect: return the median of the undecided rows whose failure would reject `row`."""
        is_candidate = self.safer(row) & is_undecided
        rows = self._by_margin[is_candidate[self._by_margin]]
        return int(rows[(rows.size - 1) // 2]) if rows.size else row

    @cached_property
    def _by_margin(self) -> Ints:
        shortest_ms, _, negative_heartbeat_ms = self._safety
        return np.argsort(shortest_ms + negative_heartbeat_ms, kind="stable")

    def _among(self, row: int, is_related: Bools) -> Bools:
        # A strategy in Python may use the range of timeouts in any way.
        if is_code(self._spec.table("timeouts", int(self._examples[row])).strategy):
            return np.asarray(np.arange(self._examples.size) == row)
        return np.asarray(is_related & (self.families == self.families[row]))

    @cached_property
    def _safety(self) -> Floats:
        """Three rows of numbers that grow with the safety, with a column for each configuration."""
        tables = (self._spec.table("timeouts", point) for point in self._examples.tolist())
        numbers = [(*table.scaled_ms, -table.heartbeat_ms) for table in tables]
        return np.ascontiguousarray(np.transpose(numbers))

    def _numbers(self, keys: set[str]) -> Ints:
        return combination_numbers(self._spec, keys, self._examples)

    def _is_timing(self, key: str) -> bool:
        if not is_setting(whole_key(key)):
            return key.startswith(_TIMING_KEYS)
        # A real system's setting counts if it changes the timers while all other keys stay equal.
        others = self._numbers(self._choices - {key})
        variants = np.unique([others, *self._safety], axis=1).shape[1]
        return bool(variants > np.unique(others).size)
