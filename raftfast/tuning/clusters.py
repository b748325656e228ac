"""What `raftfast tune` starts from: a cluster, how often its leaders stall, and what is known of
needless elections."""

from __future__ import annotations

import math
import os
import tomllib
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from ..clusters.cluster_data import ClusterData
from ..clusters.reading import SINCE_DAYS, logging_system, read_cluster
from ..clusters.scenario_file import to_scenario
from ..errors import InputError
from ..messages import Origin
from ..readers import pings
from ..readers.text_files import load, locate
from ..scenarios.scenario import Scenario
from ..units import DAY_MS, MONTH_DAYS
from .choices import election_setting
from .decision import Evidence
from .expectation import TRIAL_MS, steady
from .stall_rates import SHORTEST, StallRate, Stalls, is_stall, of_cluster, of_scenario

_ROUND_TRIPS = 10
"""The shortest election timeout in round trips, as etcd's documentation advises. It also advises a
heartbeat interval of one round trip."""
_HEARTBEAT = "heartbeat-interval"
_STEP_MS = 10
_SYSTEM = "etcd-"
_ETCD = "etcd-3.5"
_START = 2**16
_EVENTS = "scenario.event"
_GROUPS = 100
_LONGEST_MS = 60_000.0
"""Longer stalls of the logs are simulated as if they were so long."""
_TRIALS_MIN, _TRIALS_MAX = 100, 10_000
_STALLS = 100_000
"""About so many are simulated to check an answer."""


@dataclass(frozen=True)
class Cluster:
    """A cluster to tune.

    scenario: what `raftfast run` simulates: its settings, network and disks, and the stalls.
    stalls: how often a leader stalls, for each kind of stall.
    evidence: what the logs tell of needless elections.
    shortest_ms: election timeouts below this are not considered.
    changes: other settings to change.
    knows_present: False if the election timeout of the scenario is only assumed.
    data: what the logs say; None if there are none.
    """

    scenario: Scenario
    stalls: Sequence[StallRate]
    evidence: Evidence = field(default_factory=Evidence)
    shortest_ms: float = 0.0
    changes: Mapping[str, int] = field(default_factory=dict)
    knows_present: bool = True
    data: ClusterData | None = None

    @property
    def logs(self) -> ClusterData | None:
        """The data, if their logs tell how often a leader stalls."""
        return self.data if self.evidence.days < math.inf else None

    def __post_init__(self) -> None:
        voters = set(self.scenario.cluster.voters) & set(self.scenario.cluster.running)
        if len(voters) <= self.scenario.cluster.votes_needed:
            problem = f"{len(voters)} servers can vote, too few to replace a crashed leader"
            raise InputError(problem, key="cluster")


def read(
    files: Sequence[str | os.PathLike[str]],
    preset: str | None = None,
    overrides: Sequence[str] = (),
    stalls: Stalls | None = None,
    prometheus: str | None = None,
    since_days: float = SINCE_DAYS,
) -> Cluster:
    """Read a cluster.

    files: logs, metrics and pings of an etcd cluster (see `read_cluster`); or a scenario file, or
        none with a `preset`, and output of ping, which replaces the latency of the network.
    preset: replaces that of the files.
    overrides: "KEY=VALUE" as for -p.
    stalls: replace those in the files.
    prometheus, since_days: see `read_cluster`.

    Raises InputError for files that cannot be read or tell too little.
    """
    paths = [os.fspath(path) for path in files]
    scenarios = [path for path in paths if path.endswith(".toml")]
    others = [path for path in paths if not path.endswith(".toml")]
    if len(scenarios) > 1:
        raise InputError("a scenario must be the only one", source=scenarios[1])
    only_pings = bool(others) and bool(scenarios or preset) and all(map(_is_ping, others))
    if (prometheus or others) and not only_pings:
        if scenarios or not (preset or _ETCD).startswith(_SYSTEM):
            other = next((path for path in others if not _is_ping(path)), "a Prometheus")
            problem = f"can only be combined with output of ping, which {other} is not"
            problem += f" (it is a log of {system})" if (system := logging_system(other)) else ""
            raise InputError(problem, source=scenarios[0] if scenarios else f"--preset {preset}")
        present = Scenario.preset(preset or _ETCD, overrides).given_settings
        data = read_cluster(others, prometheus, since_days, present)
        return of_data(replace(data, preset=preset or data.preset), overrides, stalls)
    if scenarios:
        scenario = Scenario.load(scenarios[0], (), preset)
    else:
        scenario = Scenario.preset(preset or "")
    if others:
        links = [link for path in others for link in _links(os.path.abspath(path))]
        parts = [[1 / len(links), link] for link in links]
        latency = parts[0][1] if len(parts) == 1 else {"mixture": parts}
        scenario = scenario.replace(**{"network.latency_ms": latency})
    scenario = scenario.overridden(overrides)
    election_setting(scenario, scenarios[0] if scenarios else preset or "")
    return of_steady(scenario, stalls)


def _links(path: str) -> list[dict[str, str]]:
    """Return a distribution for each host that answers in a file of pings."""
    links, _ = pings.read_links(load(locate(path, Origin(None), Path())))
    if len(links) == 1:
        return [{"ping": path}]
    return [{"ping": path, "host": link.host} for link in links if link.replies]


def _is_ping(path: str) -> bool:
    """Whether a file is output of ping."""
    if not os.path.isfile(path):
        return False
    with open(path, "rb") as file:
        start = file.read(_START)
    is_wide = start.startswith((b"\xff\xfe", b"\xfe\xff"))
    return pings.is_ping(start.decode("utf-16" if is_wide else "utf-8-sig", errors="replace"))


def of_steady(scenario: Scenario, stalls: Stalls | None = None) -> Cluster:
    """The cluster of a scenario: its repeated stalls of the leader, or those that are given.

    Raises InputError if there are none, and if the system cannot be tuned.
    """
    election_setting(scenario)
    if stalls:
        per_day, (low_ms, high_ms) = stalls
        length = {"uniform": [low_ms, high_ms]}
        event = {"do": "pause", "who": "leader", "every_ms": DAY_MS / per_day, "for_ms": length}
        scenario = scenario.replace(**{_EVENTS: [event]})
    rates = of_scenario(scenario)
    # All others are left out, also when the answer is checked.
    events = [
        event
        for event, one in zip(scenario.value(_EVENTS), scenario.scenario.event, strict=True)
        if is_stall(one)
    ]
    return Cluster(for_long(scenario, events, sum(rate.per_day(0.0) for rate in rates)), rates)


def for_long(scenario: Scenario, events: list[dict[str, Any]], per_day: float) -> Scenario:
    """The scenario with only these events, so often a day, and so long that something happens."""
    trials = round(_STALLS / per_day / MONTH_DAYS)
    long = steady(scenario, events, TRIAL_MS)
    return long.replace(trials=max(_TRIALS_MIN, min(_TRIALS_MAX, trials)))


def of_data(
    data: ClusterData, overrides: Sequence[str] = (), stalls: Stalls | None = None
) -> Cluster:
    """The cluster that logs, metrics and pings describe.

    Raises InputError as `cluster_scenario` does, and if nothing tells how often leaders stall.
    """
    scenario = cluster_scenario(data).overridden(overrides)
    if stalls:
        cluster = of_steady(scenario, stalls)
    else:
        rate = of_cluster(data)
        event = rate.event(SHORTEST * data.interval_ms, _LONGEST_MS, _GROUPS)
        long = for_long(scenario, [event], rate.per_day(0.0))
        cluster = Cluster(long, [rate], evidence_of(data))
    longest_ms = max((ms or 0.0 for row in data.rtt_ms for ms in row), default=0.0)
    # In steps, as round trips are not known to the millisecond.
    heartbeat_ms = _STEP_MS * math.ceil(longest_ms / _STEP_MS)
    is_short = heartbeat_ms > scenario.settings.get(_HEARTBEAT, math.inf)
    return replace(
        cluster,
        shortest_ms=_ROUND_TRIPS * longest_ms,
        changes={_HEARTBEAT: heartbeat_ms} if is_short else {},
        knows_present=data.election_ms is not None,
        data=data,
    )


def cluster_scenario(data: ClusterData) -> Scenario:
    """The scenario of a cluster as it is now.

    Raises InputError for fewer than three members, which cannot replace a crashed leader.
    """
    if len(data.members) < 3:
        problem = "fewer than 3 members are known, too few to replace a crashed leader; "
        raise InputError(f"{problem}if there are more, give their logs and /metrics pages")
    return Scenario.from_dict(tomllib.loads(to_scenario(data)), source="the cluster's data")


def evidence_of(data: ClusterData) -> Evidence:
    """What the logs of a cluster tell of needless elections."""
    explained, unexplained = data.needless
    # As many as were explained may be stalls, too, that left no line.
    by_stalls = explained + min(explained, unexplained)
    longest_ms = max(data.paused_ms, default=0.0)
    return Evidence(
        days=data.leader_days or math.inf,
        by_stalls=by_stalls,
        others=explained + unexplained - by_stalls,
        shows_trouble=bool(explained) or longest_ms > (data.election_ms or math.inf),
    )
