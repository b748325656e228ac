"""The built-in scenarios: faults to simulate with any cluster.

Times are multiples of the longest election timeout, so that the scenarios suit every preset. The
docstrings of the functions are shown to users.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from ..errors import InputError
from ..units import DAY_MS
from .messages import join_or, show, suggestions
from .values import TIME_MS_MAX

Tables = Mapping[str, Any]


def names() -> list[str]:
    """Return the names of all built-in scenarios, sorted."""
    return sorted(_BUILTIN)


def describe(name: str) -> str:
    """Return a sentence that describes a scenario."""
    return (_BUILTIN[name].__doc__ or "").strip()


def tables(name: str, nodes: int, election_ms: float) -> Tables:
    """Return the tables of a scenario for `nodes` servers; `election_ms` is the longest timeout.

    Raises InputError for an unknown name, and for too few servers.
    """
    if name not in _BUILTIN:
        near = suggestions(str(name), names())
        meant = f"did you mean {join_or(near)}? " if near else ""
        problem = f"value {show(name)}: unknown scenario; {meant}scenarios: {', '.join(names())}"
        raise InputError(problem, key="scenario")
    if nodes < 3 and name != "leader-crash":
        problem = f"value {show(name)}: needs cluster.nodes of 3 or more, not {nodes}"
        raise InputError(problem, key="scenario")
    return _BUILTIN[name](nodes, min(election_ms, TIME_MS_MAX / 1000.0))


def _steady(duration_ms: float, *events: Tables) -> Tables:
    return {
        "scenario": {"kind": "steady", "event": list(events)},
        # With a lower limit, of the preset, a longer duration would be refused.
        "stop": {"on": "duration", "duration_ms": duration_ms, "limit_ms": TIME_MS_MAX},
    }


def _leader_crash(nodes: int, timeout_ms: float) -> Tables:
    """The leader crashes within one heartbeat interval."""
    return {"scenario": {"kind": "leader-crash"}}


def _rolling_restart(nodes: int, timeout_ms: float) -> Tables:
    """Every ten timeouts the next server is down for three timeouts."""
    # With many servers the spacing shrinks, so that the last restart is before TIME_MS_MAX.
    spacing_ms = min(10 * timeout_ms, TIME_MS_MAX / (nodes + 2))
    return _steady(
        (nodes + 1) * spacing_ms,
        *(
            {"do": "crash", "who": i, "at_ms": (i + 1) * spacing_ms, "for_ms": 0.3 * spacing_ms}
            for i in range(nodes)
        ),
    )


def _partition_heal(nodes: int, timeout_ms: float) -> Tables:
    """A partition separates a majority from the other servers for ten timeouts."""
    majority = list(range(nodes // 2 + 1))
    return _steady(
        40 * timeout_ms,
        {
            "do": "partition",
            "groups": [majority],
            "at_ms": 10 * timeout_ms,
            "for_ms": 10 * timeout_ms,
        },
    )


def _bridge(nodes: int, timeout_ms: float) -> Tables:
    """Two halves of the cluster lose contact; one server still reaches both."""
    middle = nodes // 2
    left, right = list(range(middle)), list(range(middle + 1, nodes))
    return _steady(
        60 * timeout_ms, {"do": "block", "from": left, "to": right, "at_ms": 10 * timeout_ms}
    )


def _deaf(nodes: int, timeout_ms: float) -> Tables:
    """Server 0 stops receiving messages, but can still send them."""
    others = list(range(1, nodes))
    return _steady(
        60 * timeout_ms,
        {"do": "block", "from": others, "to": 0, "one_way": True, "at_ms": 10 * timeout_ms},
    )


def _slow_disk(nodes: int, timeout_ms: float) -> Tables:
    """The leader crashes, and persisting a term or vote takes a fifth of a timeout on average."""
    return {
        "scenario": {"kind": "leader-crash"},
        "node": {"persist_ms": {"exponential": timeout_ms / 5}},
    }


def _flaky_link(nodes: int, timeout_ms: float) -> Tables:
    """Half of all messages from and to server 0 are lost."""
    link = {"from": 0, "to": list(range(1, nodes)), "loss": 0.5}
    return {**_steady(60 * timeout_ms), "network": {"link": [link]}}


def _rejoin(nodes: int, timeout_ms: float) -> Tables:
    """The last server is isolated for twenty timeouts, then reconnects."""
    alone = [[nodes - 1]]
    return _steady(
        60 * timeout_ms,
        {"do": "partition", "groups": alone, "at_ms": 5 * timeout_ms, "for_ms": 20 * timeout_ms},
    )


def _rolling_upgrade(nodes: int, timeout_ms: float) -> Tables:
    """Like rolling-restart, but the leader is last, and hands over its leadership before."""
    spacing_ms = min(10 * timeout_ms, TIME_MS_MAX / (nodes + 2))
    last = nodes - 1
    return _steady(
        (nodes + 1) * spacing_ms,
        {"do": "transfer", "who": "leader", "to": last, "at_ms": 0.5 * spacing_ms},
        {"do": "transfer", "who": "leader", "to": 0, "at_ms": (nodes - 0.1) * spacing_ms},
        *(
            {"do": "crash", "who": i, "at_ms": (i + 1) * spacing_ms, "for_ms": 0.3 * spacing_ms}
            for i in range(nodes)
        ),
    )


def _site_loss(nodes: int, timeout_ms: float) -> Tables:
    """The largest minority, which has the leader, crashes for ten timeouts."""
    return _steady(
        40 * timeout_ms,
        {"do": "transfer", "who": "leader", "to": 0, "at_ms": 5 * timeout_ms},
        {
            "do": "crash",
            "who": list(range((nodes - 1) // 2)),
            "at_ms": 10 * timeout_ms,
            "for_ms": 10 * timeout_ms,
        },
    )


def _member_down(nodes: int, timeout_ms: float) -> Tables:
    """One server is down for a day, and the leader stalls once an hour for up to two timeouts."""
    stall = {"uniform": [0, 2 * timeout_ms]}
    return _steady(
        DAY_MS,
        {"do": "crash", "who": nodes - 1, "at_ms": 0, "for_ms": DAY_MS},
        {"do": "pause", "who": "leader", "every_ms": DAY_MS / 24, "for_ms": stall},
    )


def _slow_member(nodes: int, timeout_ms: float) -> Tables:
    """Every ten timeouts, the disk of the last server stalls, for a fifth of one on average."""
    tables = _steady(
        400 * timeout_ms,
        {
            "do": "disk-stall",
            "who": nodes - 1,
            "every_ms": 10 * timeout_ms,
            "for_ms": {"exponential": timeout_ms / 5},
        },
    )
    return {**tables, "scenario": {**tables["scenario"], "writes_per_s": 10}}


_BUILTIN: Mapping[str, Callable[[int, float], Tables]] = {
    function.__name__[1:].replace("_", "-"): function
    for function in (
        _leader_crash, _rolling_restart, _partition_heal, _bridge, _deaf, _slow_disk, _flaky_link,
        _rejoin, _rolling_upgrade, _site_loss, _member_down, _slow_member,
    )
}  # fmt: skip
