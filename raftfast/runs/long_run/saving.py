"""Makes the months that `tune` saves affordable for a plain run.

A plain run simulates the clients' writes, which can take a thousand times as long as the stalls.
"""

import math
from collections.abc import Mapping
from typing import Any, NamedTuple

from raftfast._util.limits import ns
from raftfast._util.wording import counted, time
from raftfast.errors import RaftfastError
from raftfast.scenarios.scenario import Scenario
from .cluster import measure_cluster
from .faults import Faults
from .plain_run import SteadyTrials
from .stalls import has_slow_writes

_CHANGE_MAX = 0.1
EVENTS_MAX = 1e8
"""The budget of a saved scenario with writes, which takes the compiled engine about 15 s."""
_PILOT_EVENTS = 1e5  # This many events outweigh the start of a trial.
_FIRST_HEARTBEATS = 2000  # The length of the first trial that counts them.
_GROWTH = 4
_TRIALS_MIN = 10  # With fewer trials, an interval or a check would say almost nothing.


class SavedScenario(NamedTuple):
    """A scenario, and the lines of a TOML comment on how it differs from the original."""

    scenario: Scenario
    comment: list[str]


def for_saving(
    scenario: Scenario, crashes_per_month: float, advice: Mapping[str, Any] | None = None
) -> SavedScenario:
    """Leave out writes that hardly matter, or else shorten the run.

    `advice` holds the settings with which the user is told to run the file.
    """
    writes_per_s = scenario.scenario.writes_per_s
    if not writes_per_s:
        return SavedScenario(scenario, [])
    advised = scenario.replace(**(advice or {}))
    clusters = dict.fromkeys([scenario, advised])
    if any(_needs_writes(cluster, crashes_per_month) for cluster in clusters):
        return _shortened(scenario, advised)
    settings = "these settings" if len(clusters) == 1 else "these and the recommended settings"
    comment = [
        f"# The clients' writes (writes_per_s = {writes_per_s:g}) are left out, because they are "
        "slow to simulate.",
        f"# With {settings}, they change the failover and the needless elections by under "
        f"{100 * _CHANGE_MAX:g} %.",
    ]
    return SavedScenario(scenario.replace(writes_per_s=0), comment)


def is_affordable(scenario: Scenario) -> bool:
    """Return whether a steady scenario has no writes, or no more than `for_saving` would keep."""
    if not scenario.scenario.writes_per_s:
        return True
    events = scenario.trials * scenario.stop.horizon_ms * _events_per_ms(scenario)
    return events <= 2 * EVENTS_MAX  # The estimate of the events is rough.


def _needs_writes(cluster: Scenario, crashes_per_month: float) -> bool:
    """Return whether writes may depose the leader, or protect it by restarting the timers."""
    stalls_disks = any(event.do == "disk-stall" for event in cluster.scenario.event)
    if stalls_disks or has_slow_writes(cluster):
        return True
    faults = Faults.given("own", crashes_per_month)
    try:
        kept = measure_cluster(cluster, faults).expectation
        idle = cluster.replace(writes_per_s=0)
        dropped = measure_cluster(idle, faults).expectation
    except RaftfastError:  # The effect of the writes is unknown.
        return True
    if kept is None or dropped is None:  # The cluster cannot be measured.
        return True
    changes_rate = _differs(kept.needless_per_month, dropped.needless_per_month)
    return changes_rate or _differs(kept.failover_ms, dropped.failover_ms)


def _differs(original: float, changed: float) -> bool:
    return abs(changed - original) > _CHANGE_MAX * original


def _shortened(scenario: Scenario, advised: Scenario) -> SavedScenario:
    """Reduce the number of trials to fit the budget, and then their duration."""
    duration_ms = scenario.stop.horizon_ms
    affordable_ms = EVENTS_MAX / max(_events_per_ms(scenario), _events_per_ms(advised))
    trials = max(math.floor(affordable_ms / duration_ms), _TRIALS_MIN)
    if trials >= scenario.trials:
        return SavedScenario(scenario, [])
    duration_ms = min(duration_ms, math.ceil(affordable_ms / trials))
    keys = {"trials": trials, "stop.duration_ms": duration_ms, "stop.limit_ms": duration_ms}
    comment = [
        "# The clients' writes affect the results, but are slow to simulate.",
        f"# This file therefore has only {counted(trials, 'trial')} of {time(duration_ms)}, "
        "which can miss rare elections.",
    ]
    return SavedScenario(scenario.replace(**keys), comment)


def _events_per_ms(scenario: Scenario) -> float:
    duration_ms = _FIRST_HEARTBEATS * scenario.timeouts.heartbeat_ms
    while True:
        trials = SteadyTrials(scenario)
        trials.run(0, ns(duration_ms))
        events = trials.work * trials.event_weight
        if events >= _PILOT_EVENTS or duration_ms >= scenario.stop.horizon_ms:
            return events / duration_ms
        duration_ms = min(_GROWTH * duration_ms, scenario.stop.horizon_ms)
