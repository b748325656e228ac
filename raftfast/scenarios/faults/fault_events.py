"""Validates the [[scenario.event]] tables, and converts them to rows for the engine."""

from collections.abc import Callable, Mapping
from typing import Any

from raftfast._util.error_messages import show
from raftfast._util.limits import ns
from raftfast.core import constants
from raftfast.scenarios.schema import EVENTS, Cluster, Event, directed_links
from raftfast.scenarios.values.distributions import Distribution
from raftfast.scenarios.values.user_values import Given

_TARGETS = {
    "leader": constants.CURRENT_LEADER,
    "follower": constants.RANDOM_FOLLOWER,
    "random": constants.RANDOM_SERVER,
}
RANDOM_SIDES = "random"
"""The value of `groups` that draws two sides whenever the partition begins."""

_LINK = ("from", "to")
# The required keys (apart from the time) and the optional keys for each kind of event.
_KEYS: Mapping[str, tuple[tuple[str, ...], tuple[str, ...]]] = {
    "crash": (("who",), ("for_ms",)),
    "restart": (("who",), ()),
    "pause": (("who",), ("for_ms",)),
    "resume": (("who",), ()),
    "transfer": ((), ("to", "who")),
    "disk-stall": (("who", "for_ms"), ()),
    "isolate": (("who",), ("for_ms",)),
    "partition": (("groups",), ("for_ms",)),
    "heal": ((), ()),
    "block": (_LINK, ("for_ms", "one_way")),
    "unblock": (_LINK, ("one_way",)),
    "slow": ((*_LINK, "add_ms"), ("for_ms", "one_way")),
}

FaultRow = tuple[int, int, int, int, int, int, int, int, int]
"""One fault for the engine.

The fields are entry, do, at_low_ns, at_span_ns, every_ms, who or from, to, for_ms and amount.
`every_ms` and `for_ms` are row numbers in the table of distributions. `amount` is add_ms in
nanoseconds or, for a partition, the index at which its groups start.
"""


def check_events(merged: Given, structs: Mapping[str, Any]) -> None:
    """Raise InputError for an event with missing, unused or invalid keys."""
    cluster = structs["cluster"]
    for i, event in enumerate(structs["scenario"].event):
        problem = (
            _key_problem(event)
            or _target_problem(event)
            or _id_problem(event, cluster.nodes)
            or _transferee_problem(event, cluster)
        )
        if problem:
            raise merged.error(problem, EVENTS, part=(f"[{i}]", event.do))
    start = structs["scenario"]
    if start.writes_per_s == 0 and any(event.do == "disk-stall" for event in start.event):
        problem = "scenario.writes_per_s must be above 0 for a disk-stall, which delays a write"
        raise merged.error(problem, "scenario.writes_per_s", EVENTS)
    if start.kind == "steady" and structs["stop"].on != "duration":
        problem = f'kind "steady" needs stop.on = "duration", not {show(structs["stop"].on)}'
        raise merged.error(problem, "stop.on", "scenario.kind")


def _key_problem(event: Event) -> str:
    values = {name: getattr(event, name) for name in ("who", "to", "groups", "add_ms", "for_ms")}
    values |= {"from": event.from_, "one_way": event.one_way}
    needed, allowed = _KEYS[event.do]
    for name, value in values.items():
        if name in needed and not value:
            return f"needs {name}"
        if value and name not in needed and name not in allowed:
            return f"cannot have {name}"
    if (event.at_ms is None) == (event.every_ms is None):
        return "must have either at_ms or every_ms"
    return ""


def _target_problem(event: Event) -> str:
    """Return an error message if the event misuses one of _TARGETS, and otherwise ""."""
    if event.who in ("leader", "follower") and event.do in ("restart", "resume"):
        return 'who must be "random", an id or a list of ids'
    if event.who not in (None, "leader") and event.do == "transfer":
        return 'who must be "leader" or unset: only a leader can transfer its leadership'
    if event.do == "unblock" and min(_ids(event.from_) + _ids(event.to)) < 0:
        return "from and to must be ids"
    if sum(isinstance(server, str) for server in _grouped(event)) > 1:
        return 'groups can have one "leader", "follower" or "random"'
    if (event.from_, event.to) in (("follower", "random"), ("random", "follower")):
        return 'the other end of a link of a "follower" must be "leader" or ids'
    return ""


def _id_problem(event: Event, nodes: int) -> str:
    grouped = _grouped(event)
    if len(set(grouped)) < len(grouped):
        return "groups must have each id only once"
    ids = _ids(event.who) + _ids(event.from_) + _ids(event.to)
    for server in (*ids, *grouped):
        if not isinstance(server, str) and server >= nodes:
            return f"ids must be below cluster.nodes ({nodes}), not {server}"
    if event.from_ and not _pairs(event):
        return "from and to must be different servers"
    return ""


def _transferee_problem(event: Event, cluster: Cluster) -> str:
    if event.do != "transfer" or not event.to:
        return ""
    if isinstance(event.to, str) or len(event.to) > 1:
        return "to must be one id"
    if event.to[0] in cluster.down + cluster.witnesses + cluster.learners:
        return f"to must be a server that can lead; {event.to[0]} cannot"
    return ""


def rows(
    events: tuple[Event, ...], nodes: int, add_distribution: Callable[[Distribution], int]
) -> tuple[list[FaultRow], list[int]]:
    """Return the rows for `core.world.faults.Faults`, and each server's group in each partition.

    `add_distribution` adds a distribution to the engine's table and returns its row number.
    """
    fault_rows: list[FaultRow] = []
    groups: list[int] = []
    for entry, event in enumerate(events):
        low, high = event.at_ms or (0.0, 0.0)
        low_ns = ns(low)
        span_ns = ns(high) - low_ns
        every = constants.NONE
        if event.every_ms is not None:
            every = add_distribution(Distribution("exponential", (event.every_ms,)))
        duration = constants.NONE if event.for_ms is None else add_distribution(event.for_ms)
        amount = ns(event.add_ms or 0.0)
        if event.do == "partition":
            amount = len(groups)
            group_of = group_numbers(event)
            groups += [group_of.get(server, 0) for server in range(nodes)]
        do: int = getattr(constants, f"FAULT_{event.do.upper()}".replace("-", "_"))
        for who, to in _endpoints(event) or [(constants.NONE, 0)]:
            fault_rows.append((entry, do, low_ns, span_ns, every, who, to, duration, amount))
    return fault_rows, groups


def _endpoints(event: Event) -> list[tuple[int, int]]:
    """Return the fields "who or from" and "to" of each row. Some events name no server."""
    if event.groups == RANDOM_SIDES:
        return [(constants.NONE, constants.RANDOM_GROUPS)]
    if event.do == "partition":
        # If a group contains one of _TARGETS, record that target and its group. The engine
        # chooses the actual server when the partition begins.
        group_of = group_numbers(event)
        return [(who, group_of[name]) for name, who in _TARGETS.items() if name in group_of]
    if event.do == "transfer":
        (transferee,) = _ids(event.to) or (constants.RANDOM_SERVER,)
        return [(constants.CURRENT_LEADER, transferee)]
    if event.from_:
        return _pairs(event)
    return [(server, 0) for server in _ids(event.who)]


def group_numbers(event: Event) -> dict[int | str, int]:
    """Return the group of each listed server, from 1. All other servers are in group 0."""
    numbered = enumerate(_listed_groups(event), 1)
    return {server: number for number, group in numbered for server in group}


def _grouped(event: Event) -> list[int | str]:
    return [server for group in _listed_groups(event) for server in group]


def _listed_groups(event: Event) -> tuple[tuple[int | str, ...], ...]:
    return () if isinstance(event.groups, str) else event.groups


def _ids(servers: str | tuple[int, ...] | None) -> tuple[int, ...]:
    """Return server ids as a tuple. The _TARGETS become special negative ids."""
    if isinstance(servers, str):
        return (_TARGETS[servers],)
    return servers or ()


def _pairs(event: Event) -> list[tuple[int, int]]:
    to = (constants.RANDOM_PEER,) if event.from_ == event.to == "random" else _ids(event.to)
    return directed_links(_ids(event.from_), to, event.one_way)
