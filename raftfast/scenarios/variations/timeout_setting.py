"""The setting that determines a real system's election timeout, and the values that it accepts.

A *value* is in the setting's own unit, or in ms if the scenario gives the key and not the setting.
A *refusal* is the text of a rule that a value breaks. The *candidates' range* holds the timeouts
that servers use while they campaign.
"""

import math
from bisect import bisect_left
from typing import Any

from raftfast.errors import InputError
from raftfast.scenarios.scenario import Scenario
from raftfast.scenarios.systems import setting_values, settings
from raftfast.scenarios.systems.problems import LEASE, WHOLE_NUMBER, Severity
from raftfast.scenarios.systems.settings import CANDIDATE, ELECTION, HEARTBEAT
from raftfast.scenarios.systems.system_limits import heartbeats_to_exceed
from raftfast.scenarios.values.value_types import rounded

_PROBE_FACTOR = 1.05
"""The search for the shortest timeout that the system accepts grows by this factor at each step."""
_PROBE_MAX_MS = 1_000_000
EPSILON = 1e-6
"""Keeps a floating-point error from moving a value that is rounded up or down by a whole step."""
_INVALID = "the scenario is invalid"

SettingValues = dict[str, Any]
"""The values of settings, keyed by name. A cluster without settings uses scenario keys instead."""


def _added_ms(setting: settings.Setting) -> float:
    """Return the time that the system adds to the shortest timeout that a setting gives."""
    # `plus` holds, for each key, one constant or a constant for each end of the range.
    return settings.as_tuple(setting.plus.get(ELECTION, 0.0))[0]


def _refusals(scenario: Scenario) -> set[str]:
    """Return a clause for each value that the system refuses, or that its manual rules out."""
    return {
        problem.clause
        for problem in scenario._objections  # These also include values that are only discouraged.
        # A rule that is named after a declared setting concerns that setting's permitted values.
        if problem.severity == Severity.REFUSED or problem.rule in scenario.declared_settings
    }


def lease_setting(scenario: Scenario) -> str | None:
    """Return the name of the system's setting for the leader's lease alone, if it has one."""
    declared = scenario.declared_settings
    return next((name for name in declared if declared[name].sets.keys() == {LEASE}), None)


class TimeoutSetting:
    """The setting of one scenario.

    Attributes:
        name: The name of the setting, or else of the key.
        current: Its value in the scenario.
        changes: Other settings that change with it, whichever value is chosen.
    """

    def __init__(self, scenario: Scenario) -> None:
        self._scenario = scenario
        self.changes: SettingValues = {}
        self._scales_candidates = False
        self._identify_setting()

    def accepted_from(self, timeout_ms: float) -> range:
        """Return the values that give at least this shortest timeout, or else the largest one."""
        self._find_unrelated_refusals()
        accepted = self._accepted_values(self.changes)
        accepted = accepted[accepted.index(self._first_within_bounds(accepted)) :]
        if self._is_out_of_bounds(accepted[-1]):
            accepted = accepted[: max(bisect_left(accepted, True, key=self._is_out_of_bounds), 1)]
        first = bisect_left(accepted, self._as_value(timeout_ms) - EPSILON)
        return accepted[min(first, len(accepted) - 1) :]

    def with_value(self, value: int) -> SettingValues:
        """Return a value of the setting, and those of the others that keep their ratio to it."""
        if self._has_setting:
            dependent = {other: round(ratio * value) for other, ratio in self._ratios.items()}
            return {**self.changes, **dependent, self.name: value}
        low_ms, high_ms = self._scenario.timeouts.election_ms
        new_high_ms: float = round(value * high_ms / low_ms)
        if tick_ms := self._scenario.timeouts.tick_ms:
            new_high_ms = rounded(tick_ms * math.ceil(new_high_ms / tick_ms - EPSILON))
        keys = {**self.changes, ELECTION: [value, new_high_ms]}
        if self._scales_candidates:
            candidate_ms = self._scenario.timeouts.candidate_range_ms
            keys[CANDIDATE] = [round(value * end_ms / low_ms) for end_ms in candidate_ms]
        return keys

    def _identify_setting(self) -> None:
        scenario = self._scenario
        declared = scenario.declared_settings
        current_ms = scenario.timeouts.election_ms[0]
        name = settings.election_setting(declared)
        self._ratios: dict[str, float] = {}
        if name is None or name not in scenario.settings:
            self._has_setting = False
            self.name = ELECTION
            self.current = round(current_ms)
            self._added_ms = 0.0
            self._unit_ms = 1.0
            return

        self._has_setting = True
        self.name = name
        value = scenario.settings[name]
        self.current = round(value)
        self._added_ms = _added_ms(declared[name])
        # If `whole` is set, the system rounds the value down to a multiple of another setting, so
        # the current timeout does not show the unit. The value is then taken to be in ms.
        self._unit_ms = 1.0 if declared[name].whole else (current_ms - self._added_ms) / value
        # If the system requires another setting to be in proportion to this setting, keep the ratio
        # between the two. An example is the ElectionTimeout of hashicorp/raft.
        for other, setting in declared.items():
            limiting = [limited_by for _comparison, _factor, limited_by in setting.limits]
            if other in scenario.settings and name in limiting:
                self._ratios[other] = scenario.settings[other] / value

    def _find_unrelated_refusals(self) -> None:
        unrelated = self._lasting_refusals()
        if unrelated and not self._has_setting and self._scenario.timeouts.candidate_ms:
            # The limit may apply to the candidates' range, as openraft's minimum does. Try scaling
            # that range with the timeout, and keep doing so only if it removes a refusal.
            self._scales_candidates = True
            remaining = self._lasting_refusals()
            self._scales_candidates = remaining < unrelated
            unrelated &= remaining
        self._unrelated_refusals = unrelated

    def _lasting_refusals(self) -> set[str]:
        """Return the refusals that persist at a much longer timeout, suggesting another cause."""
        return _refusals(self._scenario) & self._all_refusals(4 * self.current)

    def _all_refusals(self, value: int) -> set[str]:
        try:
            return _refusals(self._with_timeout(value))
        except InputError:
            return {_INVALID}

    def _refusals_of(self, value: int) -> set[str]:
        """Return the refusals that a value causes. `_accepted_values` misses some limits."""
        return self._all_refusals(value) - self._unrelated_refusals

    def _is_out_of_bounds(self, value: int) -> bool:
        """Return whether a value is refused as too short or too long, rather than as not whole."""
        return any(not clause.endswith(WHOLE_NUMBER) for clause in self._refusals_of(value))

    def _first_within_bounds(self, values: range) -> int:
        """Return the first value that is long enough for the system, or else the very first."""
        # Very long timeouts can be refused too, so find an accepted value before bisecting.
        low = high = 0
        while self._is_out_of_bounds(values[high]):
            if high == len(values) - 1 or self._in_ms(values[high]) > _PROBE_MAX_MS:
                return values[0]
            low = high + 1
            high = min(bisect_left(values, _PROBE_FACTOR * values[high]), len(values) - 1)
        at = bisect_left(values, True, low, high, key=lambda v: not self._is_out_of_bounds(v))
        return values[at]

    def _accepted_values(self, changes: SettingValues) -> range:
        if not self._has_setting:
            return self._accepted_times_ms()
        # Another setting limits the timeout even if the user has set its scenario keys directly.
        # `settings_of` then omits it, so begin with the given or default value of every setting.
        given_keys = self._scenario._resolved.given
        others = setting_values.all_values(given_keys)
        others |= {**self.settings_of(self._scenario), **changes}
        declared = self._scenario.declared_settings
        values = settings.permitted_values(declared, self.name, others)
        if heartbeats := heartbeats_to_exceed(self.name):
            values = range(int(heartbeats * self._scenario.timeouts.heartbeat_ms) + 1, values.stop)
        for other, ratio in self._ratios.items():
            if isinstance(limit := declared[other].max, int):
                # This maximum can be the default of an option that the preset does not model. If
                # the current value is beyond it, the user must have raised that option.
                stop = max(int(limit / ratio), self.current) + 1
                values = range(values.start, min(values.stop, stop), values.step)
        return values

    def _accepted_times_ms(self) -> range:
        """Return the timeouts that are whole ticks, or that the system's setting can give."""
        declared = self._scenario.declared_settings
        name = settings.election_setting(declared)
        unit_ms = 1.0
        added_ms = 0.0
        if name is not None:
            unit_ms = declared[name].unit_ms
            added_ms = _added_ms(declared[name])
        step_ms = math.ceil(self._scenario.timeouts.tick_ms or unit_ms)
        return range(step_ms * (int(added_ms // step_ms) + 1), 10**8, step_ms)

    def _in_ms(self, value: float) -> float:
        return value * self._unit_ms + self._added_ms

    def _as_value(self, timeout_ms: float) -> float:
        return (timeout_ms - self._added_ms) / self._unit_ms

    def _with_timeout(self, value: int) -> Scenario:
        """Return the scenario for any value, even if a subclass restricts `scenario`."""
        return self._scenario.replace(**self.with_value(value))

    def settings_of(self, scenario: Scenario) -> SettingValues:
        """Return the settings of a scenario, rounded as the system requires."""
        if self._has_setting:
            return {name: round(value) for name, value in scenario.settings.items()}
        keys = [HEARTBEAT, ELECTION]
        if self._scales_candidates:
            keys.append(CANDIDATE)
        return {key: scenario.value(key) for key in keys}
