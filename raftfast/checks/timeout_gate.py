"""Writes a check file that guards a scenario against both longer and shorter election timeouts."""

from __future__ import annotations

import math
import warnings
from collections.abc import Mapping
from typing import Any

from .._util.toml import file_text, inline
from ..errors import InputError, Notice
from ..runs.timeout_samples import follower_timeouts
from ..scenarios.named_strategies import needs_timeout_sample
from ..scenarios.scenario import Scenario

_INTRODUCTION = (
    "# `raftfast init --check example.toml` writes a longer example, which explains all thresholds."
)
_SLOWER_COMMENT = "# Guards against slower elections, which a longer timeout causes."
_PAUSE_COMMENT = "# Guards against needless elections, which a shorter timeout causes."
_OUTAGE_COMMENT = "# Guards against longer outages in your scenario."
_SLOWER_THRESHOLDS = {"mean": "<= +5%", "p99": "<= +10%"}
_PAUSE_THRESHOLDS = {"leader_changes.mean": "<= +10%"}
_CRASH_KEYS = {"scenario.kind": "leader-crash", "scenario.event": [], "stop.on": "leader"}
_PAUSE_TRIAL_TIMEOUTS = 10
"""The length of a trial with a pause, in longest election timeouts."""


def gate_text(name: str, keys: dict[str, object], scenario: Scenario) -> str:
    """Return the check file for a scenario, which `keys` describe."""
    sections = [[_INTRODUCTION]]
    times_election = scenario.stop.lasting_ms is None
    comment = _SLOWER_COMMENT if times_election else _OUTAGE_COMMENT
    sections.append([comment, *_check_table(name, keys, _SLOWER_THRESHOLDS)])
    if not times_election and _can_guard(scenario, _CRASH_KEYS, "longer"):
        crashed = _check_table(f"{name}, leader crash", keys | _CRASH_KEYS, _SLOWER_THRESHOLDS)
        sections.append([_SLOWER_COMMENT, *crashed])
    pause_keys = _pause_keys(scenario)
    if _can_guard(scenario, pause_keys, "shorter"):
        paused = _check_table(f"{name}, leader pause", keys | pause_keys, _PAUSE_THRESHOLDS)
        sections.append([_PAUSE_COMMENT, *paused])
    return file_text(sections)


def _can_guard(scenario: Scenario, keys: Mapping[str, Any], direction: str) -> bool:
    """Return whether the scenario is valid with these keys, and warn if it is not."""
    try:
        scenario.replace(**keys)
    except InputError:
        cause = f"this scenario cannot run with kind = {inline(keys['scenario.kind'])}"
        problem = f"the check does not guard against {direction} timeouts, because {cause}"
        warnings.warn(problem, Notice, stacklevel=3)
        return False
    return True


def _timeouts_ms(scenario: Scenario) -> tuple[float, float]:
    """Return the range of the timeouts, which a formula or code may choose beyond the keys."""
    if not needs_timeout_sample(scenario.timeouts):
        return scenario.timeouts.scaled_ms
    drawn = follower_timeouts(scenario)
    return drawn.shortest_ms, 2 * drawn.median_ms


def _pause_keys(scenario: Scenario) -> dict[str, Any]:
    """Return the keys that pause the leader once, for up to twice the shortest timeout."""
    shortest_ms, longest_ms = map(math.ceil, _timeouts_ms(scenario))
    length = {"uniform": [0, 2 * shortest_ms]}
    pause = {
        "do": "pause",
        "who": "leader",
        "at_ms": [longest_ms, 2 * longest_ms],
        "for_ms": length,
    }
    duration_ms = _PAUSE_TRIAL_TIMEOUTS * longest_ms
    keys = {"scenario.kind": "steady", "scenario.event": [pause], "stop.duration_ms": duration_ms}
    overruled = {"stop.on": "duration", "stop.limit_ms": duration_ms}
    return keys | {key: value for key, value in overruled.items() if scenario.is_given(key)}


def _check_table(name: str, keys: dict[str, object], thresholds: dict[str, str]) -> list[str]:
    values = {"name": name, **keys, "thresholds": thresholds}
    return ["[[scenario]]", *(f"{key} = {inline(value)}" for key, value in values.items())]
