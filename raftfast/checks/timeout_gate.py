"""Writes a check file that guards a scenario against other timeouts and the loss of pre-vote."""

from __future__ import annotations

import math
import warnings
from collections.abc import Mapping
from typing import Any

from .._util.toml import dotted_pairs, file_text, inline
from ..errors import InputError, Notice
from ..runs.timeout_samples import follower_timeouts
from ..scenarios.named_strategies import needs_timeout_sample
from ..scenarios.scenario import Scenario
from ..scenarios.schema import EVENTS

_INTRODUCTION = (
    "# `raftfast init --check example.toml` writes a longer example, which explains all thresholds."
)
_SLOWER_COMMENT = "# Guards against slower elections, which a longer timeout causes."
_PAUSE_COMMENT = "# Guards against needless elections, which a shorter timeout causes."
_REJOIN_COMMENT = (
    "# Guards against turning pre-vote off, which lets a rejoining follower depose the leader.\n"
    "# The crash gives each trial one leader change, to which the threshold is relative."
)
_OUTAGE_COMMENT = "# Guards against longer outages in your scenario."
_SLOWER_THRESHOLDS = {"mean": "<= +5%", "p99": "<= +10%"}
_DEPOSED_THRESHOLDS = {"leader_changes.mean": "<= +10%"}
_CRASH_KEYS = {"scenario.kind": "leader-crash", "scenario.event": [], "stop.on": "leader"}
# These times are multiples of the longest election timeout.
_PAUSE_TRIAL_TIMEOUTS = 10
_ISOLATED_TIMEOUTS = 4
_CRASH_AT_TIMEOUTS = 11
_REJOIN_TRIAL_TIMEOUTS = 16


def gate_text(name: str, keys: dict[str, object], scenario: Scenario) -> str:
    """Return the check file for a scenario, which `keys` describe."""
    name = str(keys.get("name", name))
    sections = [[_INTRODUCTION]]
    times_election = scenario.stop.lasting_ms is None
    comment = _SLOWER_COMMENT if times_election else _OUTAGE_COMMENT
    sections.append([comment, *_check_table(name, keys, _SLOWER_THRESHOLDS)])
    # The added scenarios have other events, to which a key such as event[0].for_ms must not apply.
    keys = {key: value for key, value in keys.items() if not key.startswith(EVENTS)}
    if not times_election and _can_guard(scenario, _CRASH_KEYS, "longer timeouts"):
        crashed = _check_table(f"{name}, leader crash", keys | _CRASH_KEYS, _SLOWER_THRESHOLDS)
        sections.append([_SLOWER_COMMENT, *crashed])
    pause_keys = _pause_keys(scenario)
    if _can_guard(scenario, pause_keys, "shorter timeouts"):
        paused = _check_table(f"{name}, leader pause", keys | pause_keys, _DEPOSED_THRESHOLDS)
        sections.append([_PAUSE_COMMENT, *paused])
    rejoin_keys = _rejoin_keys(scenario)
    has_pre_vote = scenario.protocol.pre_vote != "off"
    if has_pre_vote and _can_guard(scenario, rejoin_keys, "turning pre-vote off"):
        rejoined = _check_table(f"{name}, rejoin", keys | rejoin_keys, _DEPOSED_THRESHOLDS)
        sections.append([_REJOIN_COMMENT, *rejoined])
    return file_text(sections)


def _can_guard(scenario: Scenario, keys: Mapping[str, Any], change: str) -> bool:
    """Return whether the scenario is valid with these keys, and warn if it is not."""
    try:
        scenario.replace(**keys)
    except InputError:
        cause = f"this scenario cannot run with kind = {inline(keys['scenario.kind'])}"
        problem = f"the check does not guard against {change}, because {cause}"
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
    return _steady_keys(scenario, [pause], _PAUSE_TRIAL_TIMEOUTS * longest_ms)


def _rejoin_keys(scenario: Scenario) -> dict[str, Any]:
    _, longest_ms = map(math.ceil, _timeouts_ms(scenario))
    isolated_ms = _ISOLATED_TIMEOUTS * longest_ms
    isolation = {"do": "isolate", "who": "follower", "at_ms": longest_ms, "for_ms": isolated_ms}
    crash = {"do": "crash", "who": "leader", "at_ms": _CRASH_AT_TIMEOUTS * longest_ms}
    return _steady_keys(scenario, [isolation, crash], _REJOIN_TRIAL_TIMEOUTS * longest_ms)


def _steady_keys(scenario: Scenario, events: list[Any], duration_ms: int) -> dict[str, Any]:
    keys = {"scenario.kind": "steady", "scenario.event": events, "stop.duration_ms": duration_ms}
    overruled = {"stop.on": "duration", "stop.limit_ms": duration_ms}
    return keys | {key: value for key, value in overruled.items() if scenario.is_given(key)}


def _check_table(name: str, keys: dict[str, object], thresholds: dict[str, str]) -> list[str]:
    others = {key: value for key, value in keys.items() if key != "name"}
    return ["[[scenario]]", *dotted_pairs({"name": name, **others, "thresholds": thresholds})]
