"""Generates random scripts of faults, and translates them for raftfast and for the drivers."""

import random
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import combinations, permutations
from typing import Any, NamedTuple

from raftfast import Scenario

Fault = dict[str, Any]
"""A [[scenario.event]] table."""

FAULTS = ("crash", "crash", "crash-all", "pause", "isolate", "block", "partition", "transfer")
"""The kinds of faults. Crashes are listed twice, so that they are twice as likely."""

# These times suit election timeouts of about a second.
DURATION_MS = 8000
_LATEST_FAULT_MS = 3000
_FAULT_DURATIONS_MS = ((5, 100), (100, 1000), (500, 2000), (1000, 3000), (2000, 5000))
_PERMANENT_SHARE = 0.15
_FIRST_LEADER_SHARE = 0.25  # The extra fraction of faults that hit server 0.
_LATENCIES_MS = ((1, 5), (1, 5), (20, 45), (60, 150))


class Action(NamedTuple):
    """A step for a driver. "cut" and "reconnect" affect the link from `server` to `peer`."""

    at_ms: float
    do: str
    server: int
    peer: int = 0


@dataclass(frozen=True)
class Script:
    """A cluster, its network and its faults. Unless it starts cold, server 0 leads at first."""

    seed: int
    preset: str
    nodes: int
    kind: str
    latency_ms: tuple[int, int]
    loss: float
    faults: tuple[Fault, ...]
    until_commit: bool = False

    def scenario(self) -> Scenario:
        """Return the scenario. It has no connections, because the drivers replace the transport."""
        leader = {} if self.kind == "cold-start" else {"leader": 0}
        network = {"latency_ms": {"uniform": [*self.latency_ms]}, "loss": self.loss}
        stop = {"on": "duration", "duration_ms": DURATION_MS}
        if self.until_commit:
            stop = {"on": "committed", "limit_ms": DURATION_MS}
        return Scenario.from_dict(
            {
                "preset": self.preset,
                "cluster": {"nodes": self.nodes, **leader},
                "network": {"transport": "datagram", "idle_timeout_ms": 0, **network},
                "scenario": {"kind": self.kind, "event": [*self.faults]},
                "stop": stop,
            }
        )

    def actions(self) -> list[Action]:
        """Return the beginnings and ends of the faults, in the order in which they happen."""
        actions = [Action(0, "crash", 0)] if self.kind == "leader-crash" else []
        for fault in self.faults:
            actions += _actions(fault, self.nodes)
        return sorted((x for x in actions if x.at_ms < DURATION_MS), key=lambda x: x.at_ms)


def generate(seed: int, presets: Sequence[str], kinds: Sequence[str] = FAULTS) -> Script:
    """Return a script with one to four faults of the given kinds."""
    rng = random.Random(seed)
    script = Script(
        seed=seed,
        preset=rng.choice(presets),
        nodes=rng.choice([2, 3, 3, 3, 3, 4, 4, 5, 5, 6]),
        kind=rng.choice(["steady", "steady", "steady", "cold-start", "leader-crash"]),
        latency_ms=rng.choice(_LATENCIES_MS),
        loss=rng.choice([0, 0, 0, 0.2]),
        faults=(),
    )
    count = rng.randint(1, 4)
    while len(script.faults) < count:
        longer = replace(script, faults=(*script.faults, _fault(rng, kinds, script.nodes)))
        if _stops_only_running_servers(longer):
            script = longer
    return script


def generate_commit(seed: int, presets: Sequence[str]) -> Script:
    """Return a cold start or a leader crash that ends with the first commit."""
    rng = random.Random(seed)
    low_ms = rng.choice([1, 5, 20, 40, 60])
    return Script(
        seed=seed,
        preset=rng.choice(presets),
        nodes=rng.choice([3, 3, 4, 5, 5, 7]),
        kind=rng.choice(["cold-start", "leader-crash"]),
        latency_ms=(low_ms, rng.randint(low_ms + 1, 3 * low_ms)),
        loss=rng.choice([0, 0, 0.05, 0.2]),
        faults=(),
        until_commit=True,
    )


def shrink(script: Script, differs: Callable[[Script], bool]) -> Script:
    """Return the script with the fewest of its faults that still differs."""
    for count in range(len(script.faults)):
        for faults in combinations(script.faults, count):
            if differs(shorter := replace(script, faults=faults)):
                return shorter
    return script


def _fault(rng: random.Random, kinds: Sequence[str], nodes: int) -> Fault:
    kind = rng.choice(kinds)
    servers = rng.sample(range(nodes), nodes)
    fault: Fault = {"do": kind, "at_ms": rng.randrange(100, _LATEST_FAULT_MS)}
    if kind == "transfer":
        return fault | {"to": servers[0]}
    fault["for_ms"] = rng.randrange(*rng.choice(_FAULT_DURATIONS_MS))
    if kind == "crash-all":
        return fault | {"do": "crash", "who": sorted(servers)}
    if rng.random() < _PERMANENT_SHARE:
        fault["for_ms"] = DURATION_MS
    if rng.random() < _FIRST_LEADER_SHARE:
        servers.sort(key=lambda server: server != 0)
    if kind == "block":
        return fault | {"from": servers[0], "to": servers[1], "one_way": rng.random() < 0.5}
    if kind == "partition":
        return fault | {"groups": [sorted(servers[: nodes // 2]), sorted(servers[nodes // 2 :])]}
    return fault | {"who": [servers[0]]}


def _stops_only_running_servers(script: Script) -> bool:
    stopped: set[int] = set()
    for action in script.actions():
        if action.do in ("crash", "pause"):
            if action.server in stopped:
                return False
            stopped.add(action.server)
        elif action.do in ("restart", "resume"):
            stopped.remove(action.server)
    return True


def _actions(fault: Fault, nodes: int) -> Iterator[Action]:
    kind, at_ms = fault["do"], fault["at_ms"]
    if kind == "transfer":
        yield Action(at_ms, kind, fault["to"])
    elif kind in ("crash", "pause"):
        for server in fault["who"]:
            yield Action(at_ms, kind, server)
            yield Action(
                at_ms + fault["for_ms"], "restart" if kind == "crash" else "resume", server
            )
    else:
        for link in _links(fault, nodes):
            yield Action(at_ms, "cut", *link)
            yield Action(at_ms + fault["for_ms"], "reconnect", *link)


def _links(fault: Fault, nodes: int) -> list[tuple[int, int]]:
    if fault["do"] == "block":
        a, b = fault["from"], fault["to"]
        return [(a, b)] if fault["one_way"] else [(a, b), (b, a)]
    side = fault["who"] if fault["do"] == "isolate" else fault["groups"][0]
    return [(a, b) for a, b in permutations(range(nodes), 2) if (a in side) != (b in side)]
