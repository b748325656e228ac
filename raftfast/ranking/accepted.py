"""Turns a fitted factor into values that the real system accepts, and measures these values.

A factor scales the timeouts alone. A real setting may come in steps, have limits, or change the
heartbeats as well.
"""

import math
from bisect import bisect_left

from msgspec import structs

from raftfast.errors import InputError
from raftfast.runs.long_run.judge import ClusterJudge
from raftfast.runs.long_run.lengthening import lengthened
from raftfast.scenarios.keys.scaling import scaled
from raftfast.scenarios.scenario import Scenario
from raftfast.scenarios.schema import Protocol, Timeouts
from raftfast.scenarios.strategies.formulas import names_in
from raftfast.scenarios.strategies.named_strategies import all_strategies, has_custom_timeouts
from raftfast.scenarios.systems.problems import LEASE
from raftfast.scenarios.systems.settings import ELECTION, election_setting
from raftfast.scenarios.variations.timeout_setting import (
    SettingValues,
    TimeoutSetting,
    lease_setting,
)
from .fit import SCALE, Fitted

_TIMES_OF_RANGE = {"low_ms", "high_ms", "uniform_ms"}
_ATTEMPTS = 6


def follows_range(scenario: Scenario) -> bool:
    """Return whether a longer range does what a factor does. A user's own rule may ignore it."""
    if not has_custom_timeouts(scenario.timeouts):
        return True
    times = {name for name in names_in(scenario.timeouts.formula or "0") if name.endswith("_ms")}
    return scenario.strategy in all_strategies() and times <= _TIMES_OF_RANGE


def has_fixed_ratio(scenario: Scenario) -> bool:
    """Return whether a real system derives both ends of its range from one setting."""
    declared = scenario.declared_settings
    has_second_end = any(setting.part for setting in declared.values())
    return election_setting(declared) is not None and not has_second_end


def needs_code(entrant: Scenario, environment: Scenario) -> bool:
    """Return whether a strategy, or a searched ratio, is more than a real system's settings."""
    # A named strategy unsets first_ms, which applies only to a server that has just started.
    unnamed = {"strategy": None, "parameters": None, "first_ms": None}
    if not has_fixed_ratio(environment):
        unnamed["election_ms"] = None
    own, native = (structs.replace(one.timeouts, **unnamed) for one in (entrant, environment))
    has_own_rule = has_custom_timeouts(entrant.timeouts) or entrant.timeouts.code is not None
    return has_own_rule or own != native or entrant.protocol != environment.protocol


def with_accepted_values(
    scenario: Scenario, fitted: Fitted, limit: float, crashes: float, size: int
) -> Fitted:
    """Add the first values from the factor upwards that meet the limit, or else the closest."""
    has_setting = election_setting(scenario.declared_settings) is not None
    if fitted.problem or not (has_setting and follows_range(scenario)):
        return fitted
    setting = TimeoutSetting(scenario)
    at_factor = scenario.replace(**{SCALE: fitted.saved_scale})
    values = setting.accepted_from(at_factor.timeouts.scaled_ms[0])
    tried: list[Fitted] = []
    wanted = float(values[0])
    for _ in range(_ATTEMPTS):
        value = values[min(bisect_left(values, _rounded_up(wanted)), len(values) - 1)]
        settings = _settings(scenario, setting, value)
        try:
            accepted = scenario.replace(**{SCALE: 1, **settings})
        except InputError:  # Another setting limits this one.
            break
        if is_same_cluster(accepted, at_factor):
            figures = fitted.shown
        else:
            figures = ClusterJudge(accepted, crashes).measure(size=size).figures
        tried.append(fitted._replace(settings=settings, saved_expectation=figures))
        if figures.needless_per_month <= limit or value == values[-1]:
            break
        wanted = lengthened(value, figures.needless_per_month, limit)
    return min(tried, key=lambda one: one.shown.needless_per_month, default=fitted)


def _rounded_up(value: float) -> int:
    """Keep three digits, as a person would."""
    step: int = 10 ** max(math.floor(math.log10(value)) - 2, 0)
    return step * math.ceil(value / step)


def _settings(scenario: Scenario, setting: TimeoutSetting, value: int) -> SettingValues:
    """Return the values for a timeout, with a leader's lease that grows as it does by a factor."""
    settings = setting.with_value(value)
    growth = value / setting.current
    lease = lease_setting(scenario)
    if lease is not None and lease in scenario.settings:
        settings[lease] = round(scenario.settings[lease] * growth)
    elif setting.name == ELECTION and _has_derived_lease(scenario):
        # The key stands in for a setting that would have changed the lease as well.
        settings[LEASE] = round(scenario.protocol.check_quorum_ms * growth)
    return settings


def _has_derived_lease(scenario: Scenario) -> bool:
    """Return whether the system's setting for its timeout also determines the leader's lease."""
    return any(
        ELECTION in setting.sets and LEASE in (*setting.sets, *setting.defaults)
        for setting in scenario.declared_settings.values()
    )


def is_same_cluster(first: Scenario, other: Scenario) -> bool:
    """Return whether two scenarios have the same times once their factors are applied."""
    if has_custom_timeouts(first.timeouts):  # A factor also scales a formula's own constants.
        return False
    return _scaled_tables(first) == _scaled_tables(other)


def _scaled_tables(scenario: Scenario) -> tuple[Timeouts, Protocol]:
    timeouts, protocol = scaled(scenario.timeouts, scenario.protocol)
    if timeouts.backoff == "none":  # The factor has also scaled these unused times.
        timeouts = structs.replace(timeouts, backoff_ms=0, backoff_max_ms=0)
    range_ms = tuple(round(end_ms, 6) for end_ms in timeouts.election_ms)
    return structs.replace(timeouts, scale=None, election_ms=range_ms), protocol
