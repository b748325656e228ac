"""Converts a number of trials into elections, of which a trial has one for each of its groups."""

from collections.abc import Iterable, Sequence
from contextlib import suppress

lazy import numpy as np

from raftfast.errors import InputError
lazy from raftfast.scenarios.scenario import Scenario
lazy from raftfast.scenarios.schema import GROUPS
lazy from raftfast.sweeps.specs.spec import Spec


class ElectionCount:
    """Describes work that consists of several parts, each with its trials and their groups."""

    def __init__(self, trials: Sequence[int], groups: Sequence[int]) -> None:
        self._trials = np.cumsum([0, *reversed(trials)], dtype=float)
        self._elections = np.cumsum([0, *np.multiply(trials, groups, dtype=float)[::-1]])

    @classmethod
    def of_scenarios(
        cls, scenarios: Iterable[Scenario], trials: int | None = None
    ) -> ElectionCount | None:
        """Return None if each trial is one election. `trials` replaces the scenarios' own."""
        listed = list(scenarios)
        if all(scenario.led_groups == 1 for scenario in listed):
            return None
        return cls([trials or one.trials for one in listed], [one.led_groups for one in listed])

    @classmethod
    def of_sweep(cls, spec: Spec, points: Sequence[int]) -> ElectionCount | None:
        if GROUPS not in spec.keys and all(kind.cluster.groups == 1 for kind in spec.kinds):
            return None
        groups = [1] * len(points)
        for place, point in enumerate(points):
            with suppress(InputError):  # The sweep itself reports an invalid point.
                groups[place] = spec.simulated(point).led_groups
        return cls([spec.trials] * len(points), groups) if max(groups, default=1) > 1 else None

    def in_last(self, trials: float) -> int:
        """Return the elections in the last trials. A resumed sweep has only these left."""
        repetitions, rest = divmod(trials, self._trials[-1])  # Some commands add further trials.
        elections = repetitions * self._elections[-1]
        return round(float(elections + np.interp(rest, self._trials, self._elections)))
