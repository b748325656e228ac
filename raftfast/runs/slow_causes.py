"""Finds out why a run is slow, by timing its scenarios with and without each suspected key."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from raftfast.errors import RaftfastError
from raftfast.scenarios.scenario import Scenario
from raftfast.scenarios.values.distributions import median_ms
from raftfast.statistics.columns import BLOCK
from .engine_config import engine_config
from .shortcut_obstacles import Obstacle, Suspect, find_obstacle, skips_heartbeats, strategy_suspect
from .trial_time import time_trials

TIMED_MAX = 12
"""The largest number of scenarios that are timed."""

_LIMIT_S = 0.05
_SLOW_FRACTION = 0.1  # A scenario is slow if it takes this fraction of the longest time.
_FACTOR_MIN = 2.0  # Timings this short cannot show a smaller effect.
_CUTS = ("partition", "block", "isolate", "pause")
_OFF_AT_ZERO = ("network.loss", "network.duplicate", "node.process_ms", "scenario.writes_per_s")

_FREE_RUNNING = Suspect(
    "timeouts.timer", "free-running", "timeouts.timer, with a new timeout at each expiry,"
)
_LONG_TAIL = Suspect("network.latency_ms", "tail", "network.latency_ms, with its long tail,")
_OVERHEAD_TAIL = Suspect("network.overhead_ms", "tail", "network.overhead_ms, with its long tail,")
_JITTER = Suspect("timeouts.timer", "jitter", "timeouts.timer, with its jitter windows,")
_RANDOM_POLLS = Suspect(
    "timeouts.poll_ms", "random", "timeouts.poll_ms, with a random time for each poll,"
)
_LINK_LOSS = Suspect("network.link", "loss", "the loss of network.link")
_CUT_EVENTS = Suspect(
    "scenario.event", "cuts", "scenario.event, which pauses or cuts off a server,"
)


class Cause(NamedTuple):
    """A suspect whose removal made the timed scenarios `factor` times as fast."""

    suspect: Suspect
    factor: float

    @property
    def is_off_at_zero(self) -> bool:
        return self.suspect.key in _OFF_AT_ZERO


class Diagnosis(NamedTuple):
    """Why some scenarios are slow.

    Attributes:
        obstacles: The suspects that turn a shortcut off in a slow scenario.
        causes: The suspects that proved to cost time, the costliest first.
        trials: The mean number of trials per scenario, weighted by the time that a trial takes.
        is_complete: Whether every scenario was timed.
    """

    obstacles: list[Obstacle]
    causes: list[Cause]
    trials: float
    is_complete: bool


def diagnose(scenarios: Sequence[Scenario]) -> Diagnosis:
    """Time some of the scenarios, which must not be empty. This takes about a second at most."""
    # The run may be calling a user's strategy at this moment.
    if not any(scenario.timeouts.code for scenario in scenarios):
        with suppress(RaftfastError):  # The run itself reports a trial that fails.
            return _diagnose_by_timing(scenarios)
    return Diagnosis(_obstacles(scenarios), [], scenarios[0].trials, is_complete=False)


def _diagnose_by_timing(scenarios: Sequence[Scenario]) -> Diagnosis:
    timings = [(scenario, _seconds(scenario)) for scenario in _most_varied(scenarios)]
    slow_s = _SLOW_FRACTION * max(seconds for _, seconds in timings)
    slow = [scenario for scenario, seconds in timings if seconds >= slow_s]
    suspects = [suspect for scenario in slow for suspect, _ in _suspects(scenario)]
    total_s = sum(seconds for _, seconds in timings)
    causes = []
    for suspect in dict.fromkeys(suspects):
        without_s = sum(_seconds_without(*timing, suspect) for timing in timings)
        if total_s >= _FACTOR_MIN * without_s:
            causes.append(Cause(suspect, total_s / without_s))
    causes.sort(key=lambda cause: -cause.factor)
    one_each_s = sum(seconds / scenario.trials for scenario, seconds in timings)
    is_complete = len(timings) == len(scenarios)
    return Diagnosis(_obstacles(slow), causes, total_s / one_each_s, is_complete)


def _most_varied(scenarios: Sequence[Scenario]) -> list[Scenario]:
    """Return up to TIMED_MAX scenarios, and prefer those that could be slow for other reasons."""
    if len(scenarios) <= TIMED_MAX:
        return list(scenarios)
    by_reasons = {}
    for scenario in scenarios:
        suspects = tuple(suspect for suspect, _ in _suspects(scenario))
        by_reasons[find_obstacle(scenario), suspects] = scenario
    return list(by_reasons.values())[:TIMED_MAX]


def _obstacles(scenarios: Sequence[Scenario]) -> list[Obstacle]:
    return list(dict.fromkeys(filter(None, map(find_obstacle, scenarios))))


def _seconds(scenario: Scenario) -> float:
    """Return how long one worker needs for all trials of a scenario."""
    return scenario.trials * time_trials(scenario, min(scenario.trials, BLOCK), _LIMIT_S).trial_s


def _seconds_without(scenario: Scenario, seconds: float, suspect: Suspect) -> float:
    """Return `_seconds` without a suspect, or `seconds` if it cannot be removed."""
    keys = dict(_suspects(scenario)).get(suspect)
    if keys is None:
        return seconds
    try:
        return _seconds(scenario.replace(**keys))
    except RaftfastError:
        return seconds


def _suspects(scenario: Scenario) -> Iterator[tuple[Suspect, Mapping[str, Any]]]:
    """Yield each suspect that can slow down heartbeat skipping, with the keys that remove it."""
    config = engine_config(scenario)
    if not skips_heartbeats(config):
        return
    for key in _OFF_AT_ZERO:
        if scenario.value(key):
            yield Suspect(key), {key: 0}
    if config.timers.free_running:
        yield _FREE_RUNNING, {"timeouts.timer": "redraw"}
    if config.timers.jitter_window:
        yield _JITTER, {"timeouts.timer": "redraw"}
    if len(set(config.poll_range)) > 1:
        yield _RANDOM_POLLS, {"timeouts.poll_ms": 0}
    if scenario.timeouts.formula:
        yield strategy_suspect(scenario), {"timeouts.strategy": "uniform"}
    latency = scenario.network.latency_ms
    if latency is not None and latency.kind not in ("constant", "uniform"):
        yield _LONG_TAIL, {"network.latency_ms": median_ms(latency)}
    overhead = scenario.network.overhead_ms
    if overhead is not None and overhead.kind not in ("constant", "uniform"):
        yield _OVERHEAD_TAIL, {"network.overhead_ms": median_ms(overhead)}
    tables = scenario.to_dict()
    links = tables["network"].get("link", [])
    if any(link.get("loss") for link in links):
        yield _LINK_LOSS, {"network.link": [{**link, "loss": 0} for link in links]}
    events = tables["scenario"].get("event", [])
    others = [event for event in events if event["do"] not in _CUTS]
    if len(others) < len(events):
        yield _CUT_EVENTS, {"scenario.event": others}
