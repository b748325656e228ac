"""The built-in scenarios, which are sets of faults that can be simulated with any cluster.

Times are multiples of the longest election timeout, so that the scenarios suit every preset.
`raftfast run --help` and docs/reference/scenarios.md show the docstring of each scenario's function
as its description.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from .._util.arguments import is_command
from .._util.error_messages import Origin, suggestions
from .._util.units import DAY_MS, MS_MAX
from .._util.wording import joined

if TYPE_CHECKING:
    from .schema import Cluster  # `raftfast --help` imports this module, and must start quickly.

Tables = Mapping[str, Any]
DECIDING_KEYS = (
    *(f"cluster.{name}" for name in ("nodes", "down", "witnesses", "learners", "log", "leader")),
    "timeouts.election_ms",
    "timeouts.scale",
)
"""The scenario keys on which the result of `tables` depends."""


def names() -> list[str]:
    """Return the names of all built-in scenarios, sorted."""
    return sorted(_BUILTIN)


def describe(name: str) -> str:
    """Return the description of a built-in scenario."""
    return (_BUILTIN[name].__doc__ or "").strip()


def is_name(argument: object) -> bool:
    """Return whether an argument names a built-in scenario. A file takes precedence."""
    return isinstance(argument, str) and argument in names() and not os.path.isfile(argument)


def tables(name: str, cluster: Cluster, election_ms: float) -> Tables:
    """Return the TOML tables that apply a built-in scenario to a cluster.

    `election_ms` is the longest election timeout. Raises InputError if the name is unknown or the
    cluster has too few servers.
    """
    at = Origin("scenario")
    if name in ("cold-start", "steady"):
        remedy = f"-p scenario.kind={name}" if is_command() else f"kind={name!r}"
        raise at.wrong(name, f"is a kind of start; use {remedy}")
    if name not in _BUILTIN:
        near = suggestions(str(name), names())
        meant = f"did you mean {joined(near, 'or')}? " if near else ""
        raise at.wrong(name, f"unknown scenario; {meant}scenarios: {', '.join(names())}")
    if cluster.nodes < 3 and name != "leader-crash":
        raise at.wrong(name, f"needs cluster.nodes of 3 or more, not {cluster.nodes}")
    return _BUILTIN[name](cluster, min(election_ms, MS_MAX / 1000.0))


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
    return choose(cluster.possible_leaders, default=0) if cluster.leader is None else cluster.leader


def _leader_crash(cluster: Cluster, timeout_ms: float) -> Tables:
    """The leader crashes within one heartbeat interval."""
    return {"scenario": {"kind": "leader-crash"}}


def _rolling_restart(cluster: Cluster, timeout_ms: float) -> Tables:
    """The servers crash in turn, ten timeouts apart, and each is down for three timeouts."""
    return _in_turn(range(cluster.nodes), _spacing_ms(cluster, timeout_ms))


def _spacing_ms(cluster: Cluster, timeout_ms: float) -> float:
    # With many servers the spacing shrinks, so that the last restart happens before MS_MAX.
    return min(10 * timeout_ms, MS_MAX / (cluster.nodes + 2))


def _in_turn(order: Sequence[int], spacing_ms: float, *others: Tables) -> Tables:
    """Return a scenario that restarts the servers one by one, plus the events in `others`."""
    restarts = (
        {"do": "crash", "who": i, "at_ms": turn * spacing_ms, "for_ms": 0.3 * spacing_ms}
        for turn, i in enumerate(order, 1)
    )
    return _steady((len(order) + 1) * spacing_ms, *others, *restarts)


def _partition_heal(cluster: Cluster, timeout_ms: float) -> Tables:
    """A partition separates a majority from the other servers for ten timeouts."""
    majority = list(range(cluster.nodes // 2 + 1))
    return _steady(40 * timeout_ms, _partition(majority, 10 * timeout_ms, 10 * timeout_ms))


def _partition(side: list[int], at_ms: float, for_ms: float) -> Tables:
    return {"do": "partition", "groups": [side], "at_ms": at_ms, "for_ms": for_ms}


def _bridge(cluster: Cluster, timeout_ms: float) -> Tables:
    """Two halves of the cluster lose contact; one server still reaches both."""
    middle = cluster.nodes // 2
    left, right = list(range(middle)), list(range(middle + 1, cluster.nodes))
    block = {"do": "block", "from": left, "to": right, "at_ms": 10 * timeout_ms}
    return _steady(60 * timeout_ms, block)


def _deaf(cluster: Cluster, timeout_ms: float) -> Tables:
    """Server 0 stops receiving messages, but can still send them."""
    others = list(range(1, cluster.nodes))
    block = {"do": "block", "from": others, "to": 0, "one_way": True, "at_ms": 10 * timeout_ms}
    return _steady(60 * timeout_ms, block)


def _slow_disk(cluster: Cluster, timeout_ms: float) -> Tables:
    """The leader crashes, and writing a term or vote takes a fifth of a timeout on average."""
    write_ms = {"exponential": timeout_ms / 5}
    return {"scenario": {"kind": "leader-crash"}, "node": {"persist_ms": write_ms}}


def _flaky_link(cluster: Cluster, timeout_ms: float) -> Tables:
    """Half of all messages from and to server 0 are lost."""
    link = {"from": 0, "to": list(range(1, cluster.nodes)), "loss": 0.5}
    return {**_steady(60 * timeout_ms), "network": {"link": [link]}}


def _rejoin(cluster: Cluster, timeout_ms: float) -> Tables:
    """The last server is isolated for twenty timeouts, then reconnects."""
    alone = [cluster.nodes - 1]
    return _steady(60 * timeout_ms, _partition(alone, 5 * timeout_ms, 20 * timeout_ms))


def _rolling_upgrade(cluster: Cluster, timeout_ms: float) -> Tables:
    """Like rolling-restart, but the leader restarts last, after transferring its leadership."""
    spacing_ms = _spacing_ms(cluster, timeout_ms)
    leader = _leader(cluster, max)
    able = {*cluster.running} - {*cluster.witnesses, *cluster.learners}
    successor = min(able - {leader}, default=leader)
    at_ms = (cluster.nodes - 0.1) * spacing_ms
    transfer = {"do": "transfer", "who": "leader", "to": successor, "at_ms": at_ms}
    order = sorted(range(cluster.nodes), key=lambda i: i == leader)
    return {**_in_turn(order, spacing_ms, transfer), "cluster": {"leader": leader}}


def _site_loss(cluster: Cluster, timeout_ms: float) -> Tables:
    """The largest possible minority, including the leader, is down for ten timeouts."""
    leader = _leader(cluster, min)
    site = [(leader + i) % cluster.nodes for i in range((cluster.nodes - 1) // 2)]
    loss = {"do": "crash", "who": site, "at_ms": 10 * timeout_ms, "for_ms": 10 * timeout_ms}
    return {**_steady(40 * timeout_ms, loss), "cluster": {"leader": leader}}


def _member_down(cluster: Cluster, timeout_ms: float) -> Tables:
    """One server is down for a day, and the leader stalls once an hour for up to two timeouts."""
    stall = {"uniform": [0, 2 * timeout_ms]}
    return _steady(
        DAY_MS,
        {"do": "crash", "who": cluster.nodes - 1, "at_ms": 0, "for_ms": DAY_MS},
        {"do": "pause", "who": "leader", "every_ms": DAY_MS / 24, "for_ms": stall},
    )


def _slow_member(cluster: Cluster, timeout_ms: float) -> Tables:
    """One disk stalls about every ten timeouts, for a fifth of a timeout. No server crashes."""
    last, stall_ms = cluster.nodes - 1, {"exponential": timeout_ms / 5}
    stall = {"do": "disk-stall", "who": last, "every_ms": 10 * timeout_ms, "for_ms": stall_ms}
    tables = _steady(400 * timeout_ms, stall)
    return {**tables, "scenario": {**tables["scenario"], "writes_per_s": 10}}


_BUILTIN: Mapping[str, Callable[[Cluster, float], Tables]] = {
    function.__name__[1:].replace("_", "-"): function
    for function in (
        _leader_crash, _rolling_restart, _partition_heal, _bridge, _deaf, _slow_disk, _flaky_link,
        _rejoin, _rolling_upgrade, _site_loss, _member_down, _slow_member,
    )
}  # fmt: skip
