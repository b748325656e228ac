"""The built-in scenarios, which are sets of faults that can be simulated with any cluster.

Times are multiples of a unit, scenario.time_unit_ms, so that the scenarios suit every preset.
The docstring of each scenario's function is its description, in which {10} stands for ten units.
"""

import os
import re
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from raftfast._util.arguments import spelled
from raftfast._util.error_messages import Origin, suggestions
from raftfast._util.units import DAY_MS, MS_MAX
from raftfast._util.wording import joined
lazy from raftfast.scenarios.schema import Cluster
from . import sites

Tables = Mapping[str, Any]
CLUSTER_KEYS = tuple(
    f"cluster.{name}" for name in ("nodes", "down", "witnesses", "learners", "log", "leader")
)
"""The cluster keys that the result of `tables` depends on."""
HANDS_OVER = "node.hands_over"
_UPGRADE = "rolling-upgrade"

_HANDOVERS = {
    True: "and hands over first",
    False: "and does not hand over",
    None: f"and hands over first if {HANDS_OVER} is true",
}
_UNITS = re.compile(r"\{([\d.]+)\}")


def names() -> list[str]:
    """Return the names of all built-in scenarios, sorted."""
    return sorted(BUILTIN)


def describe(
    name: str, unit_ms: float | None = None, place: str = "", hands_over: bool | None = None
) -> str:
    """Return the description of a built-in scenario, in seconds if the unit is known.

    `place` is the location that site-loss takes down, if network.places is set. `hands_over` is
    the value of that key, or None if the cluster is not known.
    """

    def time(units: re.Match[str]) -> str:
        if not unit_ms:
            return f"{units[1]} units"
        return f"{float(units[1]) * unit_ms / 1000:g} s"

    function = _place_loss if place else BUILTIN[name]
    template = " ".join((function.__doc__ or "").split())
    template = template.replace("{handover}", _HANDOVERS[hands_over])
    return _UNITS.sub(time, template).replace("{place}", place)


def uses_time_unit(name: str | None) -> bool:
    """Return whether a built-in scenario depends on the time unit."""
    return name not in (None, "leader-crash")


def is_builtin(argument: object) -> bool:
    """Return whether an argument names a built-in scenario. A file takes precedence."""
    return isinstance(argument, str) and argument in names() and not os.path.isfile(argument)


def check_name(name: str) -> None:
    origin = Origin("scenario")
    if name in ("cold-start", "steady"):
        remedy = spelled(f"kind={name!r}", f"-p scenario.kind={name}")
        raise origin.wrong(name, f"a value of scenario.kind, not a built-in scenario; use {remedy}")
    if name not in BUILTIN:
        near = suggestions(str(name), names())
        suggestion = f"did you mean {joined(near, 'or')}? " if near else ""
        raise origin.wrong(name, f"unknown scenario; {suggestion}scenarios: {', '.join(names())}")


def tables(
    name: str, cluster: Cluster, unit_ms: float, places: Sequence[str] = (), hands_over: bool = True
) -> Tables:
    """Return the TOML tables that apply a built-in scenario to a cluster in the given `places`.

    Raises InputError if the name is unknown or the cluster has too few servers.
    """
    check_name(name)
    if cluster.nodes < 3 and name != "leader-crash":
        raise Origin("scenario").wrong(
            name, f"needs cluster.nodes of 3 or more, not {cluster.nodes}"
        )
    unit_ms = min(unit_ms, MS_MAX / 1000.0)
    if name == sites.SITE_LOSS and places:
        return _place_loss(cluster, sites.server_places(places, cluster.nodes), unit_ms)
    if name == _UPGRADE:
        return _rolling_upgrade(cluster, unit_ms, hands_over)
    return BUILTIN[name](cluster, unit_ms)


def _steady(duration_ms: float, *events: Tables) -> Tables:
    return {
        "scenario": {"kind": "steady", "event": list(events)},
        # Raise the time limit, because a preset's lower limit would reject a long duration.
        "stop": {"on": "duration", "duration_ms": duration_ms, "limit_ms": MS_MAX},
    }


def _leader(cluster: Cluster, choose: Callable[..., int]) -> int:
    """Return the configured leader, or else the possible leader that `choose` selects.

    If no server can lead, the result is 0, and validation rejects the cluster later.
    """
    if cluster.leader is not None:
        return cluster.leader
    return choose(cluster.possible_leaders, default=0)


def _leader_crash(cluster: Cluster, unit_ms: float) -> Tables:
    """The leader crashes within one heartbeat interval."""
    return {"scenario": {"kind": "leader-crash"}}


def _rolling_restart(cluster: Cluster, unit_ms: float) -> Tables:
    """The servers crash in turn, {10} apart, and each is down for {3}."""
    return _restarts_in_turn(range(cluster.nodes), _spacing_ms(cluster, unit_ms))


def _spacing_ms(cluster: Cluster, unit_ms: float) -> float:
    # With many servers the spacing shrinks, so that the last restart happens before MS_MAX.
    return min(10 * unit_ms, MS_MAX / (cluster.nodes + 2))


def _restarts_in_turn(order: Sequence[int], spacing_ms: float, *others: Tables) -> Tables:
    """Return a scenario that restarts the servers one by one, plus the events in `others`."""
    restarts = (
        {"do": "crash", "who": server, "at_ms": turn * spacing_ms, "for_ms": 0.3 * spacing_ms}
        for turn, server in enumerate(order, 1)
    )
    return _steady((len(order) + 1) * spacing_ms, *others, *restarts)


def _partition_heal(cluster: Cluster, unit_ms: float) -> Tables:
    """A partition separates a majority from the other servers for {10}."""
    voters = cluster.voters
    majority = list(voters[: len(voters) // 2 + 1])
    return _steady(40 * unit_ms, _partition(majority, 10 * unit_ms, 10 * unit_ms))


def _partition(side: list[int], at_ms: float, for_ms: float) -> Tables:
    return {"do": "partition", "groups": [side], "at_ms": at_ms, "for_ms": for_ms}


def _bridge(cluster: Cluster, unit_ms: float) -> Tables:
    """Two halves lose contact for the last {50} of the trial; one server still reaches both."""
    middle = cluster.nodes // 2
    left = list(range(middle))
    right = list(range(middle + 1, cluster.nodes))
    block = {"do": "block", "from": left, "to": right, "at_ms": 10 * unit_ms}
    return _steady(60 * unit_ms, block)


def _deaf(cluster: Cluster, unit_ms: float) -> Tables:
    """Server 0 receives no messages for the last {50} of the trial, but can still send them."""
    others = list(range(1, cluster.nodes))
    block = {"do": "block", "from": others, "to": 0, "one_way": True, "at_ms": 10 * unit_ms}
    return _steady(60 * unit_ms, block)


def _slow_disk(cluster: Cluster, unit_ms: float) -> Tables:
    """The leader crashes, and writing a term or vote takes {0.2} on average."""
    write_ms = {"exponential": unit_ms / 5}
    return {"scenario": {"kind": "leader-crash"}, "node": {"persist_ms": write_ms}}


def _flaky_link(cluster: Cluster, unit_ms: float) -> Tables:
    """Half of all messages to and from server 0 are lost throughout the trial ({60})."""
    link = {"from": 0, "to": list(range(1, cluster.nodes)), "loss": 0.5}
    return {**_steady(60 * unit_ms), "network": {"link": [link]}}


def _rejoin(cluster: Cluster, unit_ms: float) -> Tables:
    """A follower is isolated for {20}, then reconnects."""
    cut = {"do": "isolate", "who": "follower", "at_ms": 5 * unit_ms, "for_ms": 20 * unit_ms}
    return _steady(60 * unit_ms, cut)


def _rolling_upgrade(cluster: Cluster, unit_ms: float, hands_over: bool = True) -> Tables:
    """Every {10}, one server goes down for {3}. The leader goes last, {handover}."""
    spacing_ms = _spacing_ms(cluster, unit_ms)
    leader = _leader(cluster, max)
    eligible = set(cluster.running) - set(cluster.witnesses) - set(cluster.learners)
    successor = min(eligible - {leader}, default=leader)
    at_ms = (cluster.nodes - 0.1) * spacing_ms
    transfer = {"do": "transfer", "who": "leader", "to": successor, "at_ms": at_ms}
    order = sorted(range(cluster.nodes), key=lambda server: server == leader)
    transfers = [transfer] if hands_over else []
    return {**_restarts_in_turn(order, spacing_ms, *transfers), "cluster": {"leader": leader}}


def _site_loss(cluster: Cluster, unit_ms: float) -> Tables:
    """The largest possible minority, including the leader, is down for {10}."""
    leader = _leader(cluster, min)
    voters = sorted(cluster.voters, key=lambda server: (server - leader) % cluster.nodes)
    if len(voters) < 3:
        raise Origin("scenario").wrong(
            sites.SITE_LOSS, f"needs 3 or more voters, not {len(voters)}"
        )
    site = voters[: (len(voters) - 1) // 2]
    return {**_site_outage(site, unit_ms), "cluster": {"leader": leader}}


def _place_loss(cluster: Cluster, places: Sequence[str], unit_ms: float) -> Tables:
    """All servers in {place} are down for {10}."""
    site = sites.servers_in(sites.lost_place(cluster, places), cluster, places)
    leaders = [server for server in cluster.possible_leaders if server in site]
    if cluster.leader is not None or not leaders:
        return _site_outage(site, unit_ms)
    return {**_site_outage(site, unit_ms), "cluster": {"leader": leaders[0]}}


def _site_outage(site: list[int], unit_ms: float) -> Tables:
    loss = {"do": "crash", "who": site, "at_ms": 10 * unit_ms, "for_ms": 10 * unit_ms}
    return _steady(40 * unit_ms, loss)


def _member_down(cluster: Cluster, unit_ms: float) -> Tables:
    """One server is down all day, and the leader stalls once an hour for up to {2}."""
    stall = {"uniform": [0, 2 * unit_ms]}
    return _steady(
        DAY_MS,
        {"do": "crash", "who": cluster.nodes - 1, "at_ms": 0, "for_ms": DAY_MS},
        {"do": "pause", "who": "leader", "every_ms": DAY_MS / 24, "for_ms": stall},
    )


def _slow_member(cluster: Cluster, unit_ms: float) -> Tables:
    """One disk stalls about every {10}, for {0.2} on average. No server crashes."""
    last = cluster.nodes - 1
    stall_ms = {"exponential": unit_ms / 5}
    stall = {"do": "disk-stall", "who": last, "every_ms": 10 * unit_ms, "for_ms": stall_ms}
    tables = _steady(400 * unit_ms, stall)
    return {**tables, "scenario": {**tables["scenario"], "writes_per_s": 10}}


BUILTIN: Mapping[str, Callable[[Cluster, float], Tables]] = {
    function.__name__[1:].replace("_", "-"): function
    for function in (
        _leader_crash,
        _rolling_restart,
        _partition_heal,
        _bridge,
        _deaf,
        _slow_disk,
        _flaky_link,
        _rejoin,
        _rolling_upgrade,
        _site_loss,
        _member_down,
        _slow_member,
    )
}
