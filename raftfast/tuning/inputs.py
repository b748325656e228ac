"""Converts each kind of `raftfast tune` input to a `TunedCluster`.

A `TunedCluster` consists of a scenario, the rates of its stalls, and the evidence about its
needless elections.
"""

from __future__ import annotations

import math
import os
import re
import tomllib
from collections.abc import Collection, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, Literal

from .._util.error_messages import Origin
from .._util.units import MONTH_DAYS
from ..clusters.cluster_data import ClusterData, Histogram, needless
from ..clusters.cluster_files import Files, read_files
from ..clusters.scenario_file import to_scenario
from ..errors import InputError
from ..readers import fio, pings
from ..readers.text_files import beginning, load, locate
from ..runs.distribution_table import share_above
from ..runs.long_run.stalls import (
    MONTH_MS,
    StallRate,
    Stalls,
    is_stall,
    of_scenario,
    own_stalls,
    stall_event,
    steady,
)
from ..scenarios import settings
from ..scenarios.distributions import Distribution
from ..scenarios.layers import from_overrides, split_override
from ..scenarios.scenario import Scenario
from . import places
from .choices import ELECTION, HEARTBEATS
from .decision import Evidence, Reason
from .findings import Finding, findings
from .stall_rates import SHORTEST, of_cluster

_ETCD = "etcd-3.5"
_EVENTS = "scenario.event"
_STALL_GROUPS = 100
_STALL_MAX_MS = 60_000.0
"""The longest simulated stall in ms. Longer stalls in the logs are shortened to this length."""
_TRIALS_MIN, _TRIALS_MAX = 100, 10_000
_CHECKED_STALLS = 100_000
"""The approximate number of stalls that are simulated when a user checks a recommendation."""
_INCIDENT_S = 3600
"""Logs that cover less than a day count as a single incident if all their long stalls and needless
elections fall within this many seconds."""
_OF_CLUSTER = re.compile(r'^etcd_\w+[ {]|"caller":| [A-Z] \| \w+: ')
"""Matches lines of metrics or logs, which a file may contain alongside the output of ping."""
_FILES_OF = {"consul": "consul", "nomad": "nomad", "vault": "vault", "openbao": "vault"}
"""The system whose logs can be used with a preset, keyed by the first word of the preset's name."""

SettingsSource = Literal["user", "logs", "default"]


@dataclass(frozen=True)
class TunedCluster:
    """A cluster to tune.

    Attributes:
        scenario: The cluster's settings, network, disks and stalls, as `raftfast run` simulates
            them.
        stalls: The rate of each kind of leader stall. It is empty if the rates are unknown.
        evidence: The needless elections that the logs show.
        source: The origin of the current election timeout: the user's option or scenario file, the
            logs, or the defaults of `distribution`.
        known: The names of the settings whose values are known rather than assumed.
        place: The place where etcd is configured, one of `places.PLACES`, or None if it is unknown.
        is_kubernetes: Whether the cluster is known to store Kubernetes leases.
        data: The facts from logs and metrics, or None if there are no logs or metrics.
        disk: The disk syncs that fio measured, if `data` is None.
    """

    scenario: Scenario
    stalls: Sequence[StallRate]
    evidence: Evidence = field(default_factory=Evidence)
    source: SettingsSource = "user"
    known: Collection[str] = ()
    place: str | None = None
    is_kubernetes: bool = False
    data: ClusterData | None = None
    disk: Histogram | None = None

    def __post_init__(self) -> None:
        voters = set(self.scenario.cluster.voters) & set(self.scenario.cluster.running)
        if len(voters) <= self.scenario.cluster.votes_needed:
            problem = f"{len(voters)} servers can vote, too few to replace a crashed leader"
            raise InputError(problem, key="cluster")

    @property
    def logs(self) -> ClusterData | None:
        """The cluster's data if they are the source of the stall rate, or None otherwise."""
        return self.data if 0 < self.evidence.days < math.inf else None

    @property
    def distribution(self) -> str:
        """The name of the system or distribution whose defaults apply."""
        has_defaults = self.place in (*places.WITH_PRESET, "openshift")
        return self.place if self.place and has_defaults else self.scenario.system

    @property
    def findings(self) -> tuple[Finding, ...]:
        """The causes of needless elections found in the data."""
        return findings(self.data, self.disk)

    @property
    def round_trip_ms(self) -> float:
        """The median round-trip time of the slowest link, in ms."""
        network = self.scenario.network
        links = (link.latency_ms for link in network.link)
        one_way_ms = [_slowest_ms(x) for x in (network.latency_ms, *links) if x is not None]
        matrix = network.matrix or ()
        trips_ms = [row[j] + matrix[j][i] for i, row in enumerate(matrix) for j in range(i)]
        # Include the measured round trips, because the latencies in a generated scenario are
        # rounded.
        trips_ms += [ms or 0.0 for row in (self.data.rtt_ms if self.data else ()) for ms in row]
        return max((*trips_ms, *(2 * ms for ms in one_way_ms)), default=0.0)


def _slowest_ms(latency: Distribution) -> float:
    """Return the median of a latency in ms. For pings to several hosts, use the slowest host."""
    if latency.components and all(part.answered is not None for part in latency.components):
        return max(map(_slowest_ms, latency.components))
    low_ms, high_ms = 0.0, 1e9
    for _ in range(50):
        middle_ms = (low_ms + high_ms) / 2
        is_above = share_above(latency, middle_ms) > 0.5
        low_ms, high_ms = (middle_ms, high_ms) if is_above else (low_ms, middle_ms)
    return round(high_ms, 4)


def read(
    files: Sequence[str | os.PathLike[str]],
    preset: str | None,
    overrides: Sequence[str],
    stalls: Stalls | None,
    place: str | None,
    prometheus: str | None,
    since_days: float,
) -> TunedCluster:
    """Read a cluster from files, from Prometheus or from a preset.

    Args:
        files: Either the logs and metrics of a cluster (see `read_cluster`) or at most one scenario
            file. The output of ping and fio can be added in both cases.
        preset: A preset to use instead of the system that the files describe.
        overrides: "KEY=VALUE" strings, as accepted by the -p option.
        stalls: Stalls to use instead of the stalls in the files.
        place: One of `places.PLACES`, or None.
        prometheus: The address of a Prometheus server that scrapes the members, or None.
        since_days: The number of days of history to read from Prometheus.

    Raises:
        InputError: The files cannot be read or do not fit together.
    """
    paths = [os.fspath(path) for path in files]
    scenarios = [path for path in paths if path.endswith(".toml")]
    others = [path for path in paths if not path.endswith(".toml")]
    if len(scenarios) > 1:
        raise InputError("is a second scenario file; give only one", source=scenarios[1])
    logs = [path for path in others if not _is_measurement(path)]
    if logs or prometheus:
        if scenarios:
            other = logs[0] if logs else "--prometheus"
            problem = f"can only be combined with the output of ping or fio, not with {other}"
            raise InputError(problem, source=scenarios[0])
        contents = read_files(others, prometheus, since_days)
        return _of_files(contents, preset, overrides, stalls, place)
    if scenarios:
        scenario = Scenario.load(scenarios[0], (), preset)
    else:
        scenario = Scenario.preset(preset or (place if place in places.WITH_PRESET else _ETCD))
    scenario, disk = _with_measurements(scenario, others)
    needs_stalls = bool(scenarios) and not others
    cluster = of_steady(scenario.overridden(overrides), stalls, place, needs_stalls=needs_stalls)
    return replace(cluster, disk=disk)


def _is_measurement(path: str) -> bool:
    """Return whether a file contains only the output of ping or fio."""
    start = beginning(path)
    is_ping = pings.is_ping(start) and not any(map(_OF_CLUSTER.search, start.splitlines()))
    return is_ping or fio.is_fio(start)


def _with_measurements(scenario: Scenario, paths: list[str]) -> tuple[Scenario, Histogram | None]:
    """Apply the latencies from ping and the slowest disk from fio to a scenario.

    Returns:
        The new scenario, and the sync durations of the slowest disk (None without fio output).
    """
    links, disks = [], []
    for path in map(os.path.abspath, paths):
        file = load(locate(path, Origin(None), Path()))
        if fio.is_fio(beginning(path)):
            disk = Histogram.of_percentiles(fio.sync_percentiles("\n".join(file.lines), path))
            disks.append((disk.quantile_ms(0.99), path, disk))
            continue
        hosts, _ = pings.read_links(file)
        named = [{"ping": path, "host": link.host} for link in hosts if link.replies]
        links += [{"ping": path}] if len(hosts) == 1 else named
    if links:
        mixture = {"mixture": [[1 / len(links), link] for link in links]}
        scenario = scenario.replace(**{"network.latency_ms": mixture if links[1:] else links[0]})
    if not disks:
        return scenario, None
    _, path, disk = max(disks, key=lambda entry: entry[:2])
    return scenario.replace(**{"node.persist_ms": {"samples": path}}), disk


def _of_files(
    files: Files, preset: str | None, overrides: Sequence[str], stalls: Stalls | None,
    place: str | None,
) -> TunedCluster:  # fmt: skip
    """Return the cluster that logs and metrics describe. See `read` for the other arguments."""
    system = preset or (place if place in places.WITH_PRESET and not files.hashicorp_logs else None)
    system = system or files.system
    declared = Scenario.preset(system or _ETCD).declared_settings
    needed = files.system if files.hashicorp_logs else None
    is_etcd = {places.TIMEOUT, "election-interval"} & declared.keys()
    if _FILES_OF.get((system or "").partition("-")[0]) != needed or not (needed or is_etcd):
        problem = f"does not match the files, which are from {files.system or 'etcd'}; "
        raise InputError(
            f"{problem}omit it, or give only the output of ping or fio", source=f"--preset {preset}"
        )
    heartbeat, timeout = settings.heartbeat_setting(declared), settings.election_setting(declared)
    names = {places.HEARTBEAT: heartbeat, places.TIMEOUT: timeout}
    if is_etcd:  # Accept etcd's setting names for PD too, although PD has its own names.
        overrides = [f"{names.get(key, key)}={x}" for key, x in map(split_override, overrides)]
    # Parse the overrides without validating them together, because a value may be valid only in
    # combination with a value from the logs.
    with settings.of_preset(system or _ETCD):
        typed = {key: x for layer in from_overrides(overrides) for key, x in layer.values.items()}
    present = {
        key: (value or declared[name].zero) * declared[name].unit_ms
        for key, name in names.items()
        if name is not None and isinstance(value := typed.get(f"settings.{name}"), int)
    }
    data = files.data(system, present)
    is_openshift = data.platform == "openshift" and system is None
    place = place or (system if system in places.WITH_PRESET else None)
    return of_data(data, overrides, stalls, place or ("openshift" if is_openshift else None))


def of_steady(
    scenario: Scenario, stalls: Stalls | None, place: str | None, *, needs_stalls: bool = True
) -> TunedCluster:
    """Return the cluster that a scenario describes.

    The cluster uses the stalls in `stalls` or, if that argument is None, the scenario's repeated
    leader stalls. Raises InputError if there are no stalls, unless `needs_stalls` is false or
    `stalls` has a rate of 0.
    """
    name = settings.election_setting(scenario.declared_settings)
    is_given = name in scenario.given_settings or scenario.is_given(ELECTION)
    source: SettingsSource = "user" if is_given else "default"
    known = scenario.given_settings
    place = place or (scenario.system if scenario.system in places.WITH_PRESET else None)
    scenario, is_kubernetes = _placed(scenario, place, has_leases=False)
    cluster = TunedCluster(scenario, (), Evidence(days=0.0), source, known, place, is_kubernetes)
    if stalls is not None and stalls[0]:
        scenario = scenario.replace(**{_EVENTS: [stall_event(stalls)]})
    elif stalls is not None or not (needs_stalls or any(map(is_stall, scenario.scenario.event))):
        return cluster
    rates = of_scenario(scenario)
    # Keep only the stalls, so that a user who checks the recommendation simulates the same events.
    scenario = for_long(scenario, own_stalls(scenario), sum(rate.per_day(0.0) for rate in rates))
    return replace(cluster, scenario=scenario, stalls=rates, evidence=Evidence())


def _placed(scenario: Scenario, place: str | None, *, has_leases: bool) -> tuple[Scenario, bool]:
    """Apply the default settings and the client leases of a place, such as k3s, to a scenario.

    Returns:
        The new scenario, and whether the cluster stores Kubernetes leases.

    Raises:
        InputError: The place needs etcd's settings, but the scenario describes another system.
    """
    if place not in (None, "flags") and places.TIMEOUT not in scenario.settings:
        problem = f"needs an etcd cluster, not {scenario.system or 'one without a preset'}"
        raise InputError(f"--for {place} {problem}")
    stated = scenario.given_settings
    defaults: dict[str, Any] = {}
    if place in places.WITH_PRESET:
        defaults = Scenario.preset(str(place)).settings
    elif place == "openshift":
        defaults = dict(places.PROFILES[places.profile_of(scenario.settings)])
    both = {**defaults, **stated}
    # Skip the defaults if etcd would reject them together with the given settings. In that case,
    # the user must have changed the other setting too.
    if defaults and both[places.TIMEOUT] >= HEARTBEATS * both[places.HEARTBEAT]:
        scenario = scenario.replace(**both) if both != scenario.settings else scenario
    is_distribution = place in places.KUBERNETES or scenario.system in places.WITH_PRESET
    is_kubernetes = has_leases or is_distribution
    if is_kubernetes and not scenario.is_given("clients.lease"):
        scenario = scenario.replace(**{"clients.lease": "kubernetes"})
    if place == "openshift" and scenario.clients.lease == "kubernetes":
        lease = places.OPENSHIFT_LEASE.items()
        scenario = scenario.replace(**{key: x for key, x in lease if not scenario.is_given(key)})
    return scenario, is_kubernetes and scenario.clients.lease == "kubernetes"


def for_long(scenario: Scenario, events: list[dict[str, Any]], per_day: float) -> Scenario:
    """Return a month-long scenario with only the given events, and a trial count to suit them."""
    trials = round(_CHECKED_STALLS / per_day / MONTH_DAYS)
    long = steady(scenario, events, MONTH_MS)
    return long.replace(trials=max(_TRIALS_MIN, min(_TRIALS_MAX, trials)))


def of_data(
    data: ClusterData, overrides: Sequence[str], stalls: Stalls | None, place: str | None
) -> TunedCluster:
    """Return the cluster that logs, metrics and pings describe.

    Raises InputError if the cluster has fewer than three members, or if the metrics lack a
    necessary series.
    """
    scenario = cluster_scenario(data, overrides)
    typed = {settings.whole_key(split_override(text)[0]) for text in overrides}
    name = settings.election_setting(scenario.declared_settings)
    source: SettingsSource = "logs" if data.election_ms is not None else "default"
    source = "user" if typed & {ELECTION, f"settings.{name}"} else source
    known = scenario.given_settings
    scenario, is_kubernetes = _placed(scenario, place, has_leases=data.platform is not None)
    if stalls is None and (data.leader_days or data.lack):
        rate = of_cluster(data)
        shortest_ms = SHORTEST * data.interval_ms
        event = rate.event(shortest_ms, _STALL_MAX_MS, _STALL_GROUPS)
        timeout_ms = scenario.timeouts.election_ms[0]
        scenario = for_long(scenario, [event], rate.per_day(0.0))
        cluster = TunedCluster(scenario, [rate], evidence_of(data, timeout_ms))
    else:
        cluster = of_steady(scenario.replace(**{_EVENTS: []}), stalls, None, needs_stalls=False)
    cluster = replace(
        cluster, source=source, known=known, place=place, is_kubernetes=is_kubernetes, data=data
    )
    # Do not shorten the timeout if either of these problems was found. The elections that they
    # cause are not simulated, and a shorter timeout would make them more frequent.
    if {finding.kind for finding in cluster.findings} & {"member loses leader", "no pre-vote"}:
        cluster = replace(cluster, evidence=replace(cluster.evidence, against_shorter="cause"))
    return cluster


def cluster_scenario(data: ClusterData, overrides: Sequence[str] = ()) -> Scenario:
    """Return the scenario for a cluster's current state, with the overrides applied.

    Raises InputError if the cluster has fewer than three members, because it then cannot replace a
    crashed leader.
    """
    has_size = any(split_override(text)[0] == "cluster.nodes" for text in overrides)
    if len(data.members) < 3 and not has_size:
        problem = "fewer than 3 members are known, too few to replace a crashed leader; if there "
        raise InputError(f"{problem}are more, give their logs, or their number: -p cluster.nodes=3")
    tables = tomllib.loads(to_scenario(data))
    return Scenario.from_dict(tables, source="the cluster's data", overrides=overrides)


def evidence_of(data: ClusterData, timeout_ms: float | None = None) -> Evidence:
    """Return the evidence about needless elections at the given or the current timeout."""
    timeout_ms = timeout_ms or data.election_ms or math.inf
    # Ignore elections that happened with a shorter timeout. For the current timeout, only the
    # lengths of their stalls matter.
    counted = [x for x in data.elections if x.timeout_ms >= timeout_ms or not data.timeout_changed]
    explained, unexplained = needless(counted)
    # Some stalls leave no log line. For each explained election, attribute one unexplained election
    # to a stall as well.
    by_stalls = explained + min(explained, unexplained)
    long_s = [x.end_s for x in data.stalls if x.paused_ms(data.interval_ms) > timeout_ms]
    troubles_s = long_s + [x.at_s for x in counted if x.cause == "stall" or x.is_unexplained]
    days = data.leader_days or math.inf
    is_brief = bool(troubles_s) and max(troubles_s) - min(troubles_s) < _INCIDENT_S
    against_shorter: Reason | None = None
    if data.lease_ms is not None:
        against_shorter = "unseen"
    elif data.timeout_changed and data.stalls_from == "metrics":
        against_shorter = "changed"  # The earlier stall lengths rest on an assumed timeout.
    return Evidence(
        days=days,
        by_stalls=by_stalls,
        others=explained + unexplained - by_stalls,
        shows_trouble=bool(explained or long_s or data.unmeasured_stalls),
        share=data.share_at_timeout,
        is_changed=data.timeout_changed,
        is_incident=days < 1 and is_brief,
        against_shorter=against_shorter,
    )
