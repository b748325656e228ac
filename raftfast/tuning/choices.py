"""The values of a system's setting that decides the election timeout."""

from __future__ import annotations

import math
import shlex
from collections.abc import Mapping

from ..errors import InputError
from ..scenarios import preset, settings
from ..scenarios.scenario import Scenario

_ELECTION = "timeouts.election_ms"
_HEARTBEATS = 5
"""At least, in an election timeout, as etcd requires. With fewer ones, it could expire because one
of them is lost."""
_LONGEST_MS = 10_000
_LONGEST_DEFAULTS = 5
"""Election timeouts above both `_LONGEST_MS` and so many times the system's default are not
considered, unless the present one is longer: a cluster that is without a leader for half a minute
after each crash has no use of rare elections."""
_STEP_MS = 100
"""Between two election timeouts, if the system accepts both."""


class Choices:
    """`values` of the setting `name`, ascending, and the scenario with each of them.

    scenario: the cluster as it is now.
    shortest_ms: election timeouts below this are not considered.
    changes: other settings that all choices have.

    knows_present: whether the scenario may tell the present value.

    default: the value that the system has without any setting.
    present: the value now; None if neither a file nor an option tells it.

    Raises InputError if the system of the scenario declares no such setting.
    """

    def __init__(
        self,
        scenario: Scenario,
        shortest_ms: float,
        changes: Mapping[str, int],
        knows_present: bool = True,
    ) -> None:
        self._scenario = scenario
        self._changes = changes
        declared = scenario.declared_settings
        self.name = name = election_setting(scenario)
        now = scenario.settings[name]
        is_given = knows_present and name in scenario.given_settings
        self.present = round(now) if is_given else None
        # Those that the system compares with it, such as ElectionTimeout of hashicorp/raft, keep
        # their ratio.
        self._ratios = {
            other: scenario.settings[other] / now
            for other, setting in declared.items()
            if any(limit[2] == name for limit in setting.limits)
        }

        now_ms = scenario.timeouts.election_ms[0]
        added = declared[name].plus.get(_ELECTION, 0.0)
        added_ms = added if isinstance(added, int | float) else added[0]
        unit_ms = (now_ms - added_ms) / now
        accepted = settings.values_of(declared, name, {**settings_of(scenario), **changes})
        step = accepted.step * max(1, round(_STEP_MS / unit_ms / accepted.step))
        has_preset = scenario.system in preset.names()
        default = Scenario.preset(scenario.system) if has_preset else scenario
        default_ms = default.timeouts.election_ms[0]
        self.default = round((default_ms - added_ms) / unit_ms)
        heartbeats_ms = _HEARTBEATS * scenario.timeouts.heartbeat_ms
        shortest_ms = max(shortest_ms, min(heartbeats_ms, default_ms, now_ms))
        shortest_ms = max(shortest_ms, declared[name].advised_min_ms)
        longest_ms = max(_LONGEST_MS, _LONGEST_DEFAULTS * default_ms, now_ms if self.present else 0)
        shortest = max(accepted.start, (shortest_ms - added_ms) / unit_ms)
        longest = min(accepted.stop - 1, (longest_ms - added_ms) / unit_ms)
        first = math.ceil(shortest / step - 1e-9) * step
        self.values = range(first, max(first, math.floor(longest + 1e-9)) + 1, step)

    @property
    def varied(self) -> tuple[str, ...]:
        """The settings that tell the choices and the present scenario apart."""
        return (*self._changes, self.name)

    def scenario(self, value: int) -> Scenario:
        """Return the scenario with one of the values."""
        dependent = {other: round(ratio * value) for other, ratio in self._ratios.items()}
        return self._scenario.replace(**{**self._changes, **dependent, self.name: value})

    def nearest(self, value: float) -> int:
        """Return the choice that is nearest to a value."""
        return min(self.values, key=lambda choice: abs(choice - value))


def settings_of(scenario: Scenario) -> dict[str, int]:
    """Return the settings of a scenario, rounded as its system needs them."""
    return {name: round(value) for name, value in scenario.settings.items()}


def election_setting(scenario: Scenario, typed: str = "SCENARIO.toml") -> str:
    """Return the name of the setting that decides the election timeout.

    Raises InputError if the system has none; it has a command in which the scenario is `typed`.
    """
    for name, setting in scenario.declared_settings.items():
        if _ELECTION in setting.sets:
            if name in scenario.settings:
                return name
            raise InputError(f"is set directly; set {name} instead", key=_ELECTION)
    compare = f"raftfast compare {shlex.quote(typed)} -L '{_ELECTION}=[150, 300],[300, 600]'"
    problem = "must be a system with settings, such as etcd-3.5 or consul; for others, compare"
    raise InputError(f"{problem} timeouts: {compare}", key="preset")
