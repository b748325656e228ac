"""Scenarios with what systems do besides elections: ticks, disks, clients' writes and connections.

As in scenarios.py. Most mix several options.
"""

from __future__ import annotations

from .fault_scenarios import _again, _event, _steady
from .rules import LOSING, LOSSY
from .scenarios import CONTESTED, CRASH, DISTINCT, SLOW, Tables, lasting

# The heartbeat interval is rounded up to two ticks.
TICKS = {"election_ms": [80, 160], "tick_ms": 20, "heartbeat_ms": 30}
TCP = {**SLOW, "transport": "tcp"}
ETCD = {"election_ms": [1000, 2000], "tick_ms": 100, "heartbeat_ms": 100}
PROTECTED = {"pre_vote": "on", "check_quorum": "periodic", "sticky": "min"}


def _writing(per_s: float, *events: Tables) -> Tables:
    return {"kind": "steady", "writes_per_s": per_s, "event": list(events)}


SYSTEMS: dict[str, tuple[int, Tables]] = {
    "ticks, pauses, lease, drift": _steady(
        250, _again("pause", 90, 60), timeouts=TICKS, node={"drift_ppm": 50_000},
        protocol={"sticky": "min", "pre_vote": "on"},
    ),
    "ticks, periodic check-quorum, an isolated leader": _steady(
        300, _event("isolate", at_ms=[50, 150], who="leader", for_ms=200), timeouts=TICKS,
        network=LOSSY, protocol={"check_quorum": "periodic"},
    ),
    "periodic check-quorum, shorter than a timeout": _steady(
        250, network=LOSING, protocol={"check_quorum": "periodic", "check_quorum_ms": 30}
    ),
    "connections that outlast a long cut": (
        60, {"cluster": {"nodes": 3}, "timeouts": {"election_ms": [600, 1200], "heartbeat_ms": 200},
             "network": {**TCP, "connection_timeout_ms": 11_000}, "stop": {"on": "duration",
             "duration_ms": 15_000}, "protocol": {"pre_vote": "on"},
             "scenario": _writing(0, _event("partition", at_ms=100, groups=[[0], [1]],
                                            for_ms={"uniform": [4000, 12_000]}))},
    ),
    "ranks follow the logs": (
        300, {"timeouts": {**CONTESTED, "rank_ms": 40}, "network": SLOW,
              "stop": {"on": "duration", "duration_ms": 500},
              "scenario": _writing(200, _event("block", at_ms=60, to=[0, 1], **{"from": "leader"}),
                                   _event("crash", at_ms=100, who="leader"))},
    ),
    "a leader that hears few responses": _steady(
        250, cluster={"nodes": 3},
        network={**SLOW, "link": [{"from": [1, 2], "to": 0, "one_way": True, "loss": 0.95}]},
    ),
    # Leaders append entries, so that a server that was away cannot win.
    "isolated and crashed servers, transfers": _steady(
        250, _again("isolate", 100, 60), _again("crash", 150, 60), _event("transfer", every_ms=80),
        network=LOSSY, cluster=DISTINCT,
    ),
    "silent refusals, pre-votes for the own term": _steady(
        250, _again("isolate", 100, 60), network=LOSING,
        protocol={"refusals": "silent", "on_rejection": "follower", "pre_vote": "heartbeat-dead",
                  "quirks": ["pre-vote-own-term"]},
    ),
    "links of the leader and of random servers": _steady(
        250, _event("slow", every_ms=150, **{"from": [0, 1, 2]}, to="leader", add_ms=60, for_ms=90),
        _event("block", every_ms=90, **{"from": "random"}, to=[0, 1, 2], one_way=True, for_ms=70),
        _event("block", every_ms=90, **{"from": 3}, to="random", for_ms=70),
        _event("partition", every_ms=150, groups=[["leader", 1], [2, 3]], for_ms=60),
    ),
    "TCP, loss, crashes": _steady(
        80, _again("crash", 300, 60), network={**TCP, "loss": 0.3}, ms=1500
    ),
    "TCP, clients write": (
        80, {"timeouts": CONTESTED, "network": {**TCP, "loss": 0.3}, "stop": lasting(1000),
             "scenario": _writing(50, _event("isolate", at_ms=100, who="leader", for_ms=300))},
    ),
    "TCP, loss, no thin streams": _steady(
        80, _again("crash", 300, 60), network={**TCP, "loss": 0.3, "thin_streams": False}, ms=1500
    ),
    "TCP, thin streams": _steady(
        200, timeouts=ETCD, protocol=PROTECTED, network={**TCP, "loss": 0.2}, ms=30_000,
        cluster={"nodes": 3},
    ),
    "TCP, thin streams, clients write, a disk hangs": (
        150, {"timeouts": ETCD, "protocol": PROTECTED, "cluster": {"nodes": 3},
              "network": {**TCP, "loss": 0.15}, "stop": lasting(20_000),
              "node": {"writes_block": "sending"},
              "scenario": _writing(5, _event("disk-stall", every_ms=4000, who="random",
                                             for_ms={"uniform": [200, 2000]}))},
    ),
    "TCP, idle heartbeats": _steady(
        300, _event("partition", at_ms=100, groups=[[0], [1]], for_ms={"uniform": [1000, 9000]}),
        timeouts=ETCD, protocol={**PROTECTED, "quirks": ["idle-heartbeats"]}, ms=20_000,
        network={**TCP, "connection_timeout_ms": 300_000}, cluster={"nodes": 3},
    ),
    "TCP, a quick start, and a restart": (
        400, {"timeouts": ETCD, "protocol": {"quirks": ["quick-start"]}, "network": TCP,
              "cluster": {"nodes": 3}, "stop": lasting(3000),
              "scenario": {"event": [_event("crash", at_ms=1000, who=[0, 1, 2], for_ms=100)]}},
    ),
    # Connections close after 5 s.
    "TCP, a long partition": _steady(
        40, _event("isolate", at_ms=[50, 150], who="leader", for_ms={"uniform": [4000, 7000]}),
        timeouts={"election_ms": [600, 900], "heartbeat_ms": 200}, network=TCP, ms=9000,
    ),
    "idle connections": (
        600, {"timeouts": CONTESTED, "network": {**SLOW, "idle_timeout_ms": 100},
              "scenario": CRASH, "stop": lasting(400)},
    ),
    "few writes, loss, leaders crash": (
        300, {"timeouts": CONTESTED, "network": LOSING, "stop": lasting(500),
              "scenario": _writing(5, _event("crash", every_ms=150, who="leader", for_ms=50))},
    ),
    "writes block everything, a disk stalls": (
        150, {"timeouts": CONTESTED, "network": LOSSY, "stop": lasting(500),
              "node": {"persist_ms": {"uniform": [0, 15]}},
              "scenario": _writing(50, _event("disk-stall", at_ms=100, who="leader", for_ms=120))},
    ),
    "no writes after the leader has crashed": (
        1000, {"node": {"persist_ms": {"uniform": [0, 30]}},
               "scenario": {**CRASH, "writes_per_s": 50}},
    ),
    "no writes while the leader is paused": (
        1000, {"node": {"persist_ms": {"uniform": [0, 30]}}, "stop": lasting(400),
               "scenario": _writing(50, _event("pause", at_ms=0, who="leader", for_ms=400))},
    ),
    "no writes without a link to the leader": (
        1000, {"node": {"persist_ms": {"uniform": [0, 30]}}, "stop": lasting(400),
               "scenario": _writing(50, _event("isolate", at_ms=0, who="leader", for_ms=400))},
    ),
    "writes stop ticks and messages": (
        250, {"timeouts": TICKS, "network": LOSSY, "stop": lasting(500),
              "node": {"persist_ms": {"uniform": [0, 15]}, "writes_block": "sending"},
              "scenario": _writing(50, _event("disk-stall", at_ms=100, who="leader", for_ms=150))},
    ),
    "writes block nothing but votes": (
        200, {"timeouts": CONTESTED, "network": LOSSY, "stop": lasting(500),
              "node": {"persist_ms": {"uniform": [0, 40]}, "writes_block": "nothing"},
              "scenario": _writing(20, _again("crash", 100, 60))},
    ),
}  # fmt: skip
