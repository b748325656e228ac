"""The benchmarks of `pytest bench`, and the rows of speed.py."""

import tomllib
from collections.abc import Iterable
from functools import partial
from typing import Any

from bench import calls
from bench.calls import command, program, trials
from bench.processes import PYTHON
from bench.workloads import (
    DAY,
    HOURS,
    LATER_TERMS,
    REALISTIC,
    REALISTIC_DAY,
    RUNNING_CLUSTERS,
    SITE_LOSS,
    TEN_MINUTES,
    WORKLOADS,
    YEAR,
    Workload,
    sweeps,
)
from raftfast.scenarios import preset
from raftfast.scenarios.faults import builtin
from raftfast.scenarios.strategies import strategy_catalog

ETCD = {"preset": "etcd-3.5"}
_CRASH = {"scenario.kind": "leader-crash"}
_ROUGH = {**_CRASH, "network.loss": 0.05, "stop.on": "followed"}
_VARIANTS = {
    "etcd with a learner": ETCD | {"cluster.learners": [1]},
    "etcd until all follow": ETCD | {"stop.on": "followed"},
}
_STRATEGIES = ("slots", "exponential-backoff", "adaptive", "escape", "priority")

# Run many short trials, so that the start of the run does not dominate.
_FAULTS = {name: 3000 for name in builtin.names() if name != "leader-crash"}
_FAULTS |= {"flaky-link": 500, "slow-member": 1000, "slow-disk": 50_000, "site-loss": 20_000}

# The slow cases that performance.md lists: a preset, a fault, and the number of trials to time.
_SLOW_PAIRS = [
    ("figure16", "member-down", 10),
    ("consul", "flaky-link", 50),
    ("rabbitmq-ra", "flaky-link", 50),
    ("gist-2015", "member-down", 50),
    ("ratis", "member-down", 50),
]
_MEMBER_DOWN = {"under": "member-down"}
_SLOW_KEYS = {
    "etcd under member-down, 0.1 % loss": trials(20, ETCD | _MEMBER_DOWN | {"network.loss": 0.001}),
    "etcd under member-down, latency p50 = 2, p99 = 20": trials(
        5, ETCD | _MEMBER_DOWN | {"network.latency_ms": {"p50": 2, "p99": 20}}
    ),
    "consul under member-down, process_ms = 0.05": trials(
        10, {"preset": "consul", "node.process_ms": 0.05} | _MEMBER_DOWN
    ),
}

_FIRST_RESULT = """
import os, raftfast
def end(progress):
    if progress.done:
        os._exit(0)
raftfast.sweep("input.toml", jobs=1, executor="threads", progress=end)
"""


def sampled_sweep(points: int) -> dict[str, Any]:
    """The tables of a sweep for 3 to 7 servers. `points` must be a multiple of ten."""
    return {
        "trials": 100,
        "sweep": {
            "cluster.nodes": [3, 4, 5, 6, 7],
            "timeouts.election_ms": [[150, 300], [200, 400]],
        },
        "sample": {
            "method": "latin-hypercube",
            "points": points // 10,
            "keys": {
                "network.loss": {"low": 0.0, "high": 0.05},
                "network.latency_ms": {"low": 1.0, "high": 10.0},
            },
        },
    }


def mixed_sweep(steps: int, size: int) -> Workload:
    """An ordinary sweep of etcd, with 20 * steps**2 points of `size` trials."""
    axes = {
        "cluster.nodes": [3, 5, 7, 9],
        "timeouts.election_ms.low": {"start": 500, "stop": 2300, "num": steps},
        "network.latency_ms": {"start": 1, "stop": 46, "num": steps},
        "network.loss": [0, 0.001, 0.01, 0.02, 0.05],
    }
    return program(calls.SWEEP, {"trials": size, "base": ETCD, "sweep": axes})


def stall_sweep(timeouts_ms: str, losses: str) -> Workload:
    """A sweep with stalls and a measured disk. Timeouts up to about 300 ms are unstable."""
    library = {
        "timeouts": {"election_ms": [300, 450], "heartbeat_ms": 50},
        "protocol": {"pre_vote": "on", "check_quorum": True},
        "network": {"latency_ms": {"uniform": [5, 10]}},
        "node": {"persist_ms": {"p50": 2, "p99": 15, "max": 250}},
        "scenario": {"kind": "leader-crash", "writes_per_s": 200},
    }
    axes = f"-p election.ratio=1.5 -L election.low={timeouts_ms} -L loss={losses}"
    stalls = "--stalls 10/day --stall-ms {p50=40,p99=300,max=900}"
    return command(f"sweep input.toml -n 2000 {axes} {stalls} --jobs=1", library)


MIXED_SWEEP = "`raftfast sweep` of etcd, 2,000 points of 10,000 trials"
_GRID = sweeps(1000)["grid with latencies"]

DEFAULT: dict[str, Workload] = {
    **{name: x if x.prepare else command(" ".join(x.arguments)) for name, x in WORKLOADS.items()},
    "run in Python": trials(100_000, {}, rounds=5),
    "a strategy class": trials(1000, {"code": calls.Slots}, rounds=5),
    "a strategy function": trials(2000, {"code": calls.slots}, rounds=5),
    **{name: trials(50_000, x, rounds=5) for name, x in _VARIANTS.items()},
    "etcd with 17 servers": trials(10_000, ETCD | {"cluster.nodes": 17}, rounds=5),
    "etcd under bridge": trials(300, ETCD | {"under": "bridge"}, rounds=5),
    "consul under flaky-link": trials(4, {"preset": "consul", "under": "flaky-link"}, rounds=5),
    "braft under member-down": trials(2, {"preset": "braft", "under": "member-down"}, rounds=5),
    "ratis under member-down": trials(4, {"preset": "ratis", "under": "member-down"}, rounds=5),
    "rabbitmq-ra under partition-heal": trials(
        20, {"preset": "rabbitmq-ra", "under": "partition-heal"}, rounds=5
    ),
    "pysyncobj under member-down": trials(1, {"preset": "pysyncobj", "under": "member-down"}, 5),
    "a mixed sweep": mixed_sweep(2, 5000),
    "a sweep with stalls": stall_sweep("300,1200", "0.001"),
    "statistics of a comparison": Workload("call", 1, prepare=calls.comparison, rounds=3),
    "storing a sweep": Workload("point", 1000, prepare=partial(calls.storing, _GRID)),
    "raftfast sweep": program(calls.SWEEP, _GRID),
    "raftfast compare": command("compare paper --strategy uniform --strategy slots --jobs=1"),
    "raftfast rank": command("rank paper --strategy uniform --fixed-parameters --servers 3 -j1"),
    "raftfast check": command("check etcd-3.5 --threshold p99<=5s --save baseline.json --jobs=1"),
}
"""Short workloads that differ in kind."""


def full_sizes(presets: Iterable[str]) -> dict[str, Workload]:
    """The workloads of speed.py, with leader crashes of these presets."""
    crashes = {**{name: {"preset": name, **_CRASH} for name in presets}, **REALISTIC, **_VARIANTS}
    return {
        "first election of five servers": trials(10**6, {}),
        **{f"strategy {name}": trials(10**6, {"strategy": name}) for name in _STRATEGIES},
        "strategy slots as a class": trials(20_000, {"code": calls.Slots}),
        "strategy slots as a function": trials(20_000, {"code": calls.slots}),
        **{name: trials(200_000, x) for name, x in LATER_TERMS.items() if name not in crashes},
        **{f"leader crash, {name}": trials(10**6, x) for name, x in crashes.items()},
        "leader crash, etcd with 17 servers": trials(20_000, ETCD | {"cluster.nodes": 17}),
        "leader crash, etcd with 51 servers": trials(3000, ETCD | {"cluster.nodes": 51}),
        "leader crash, etcd with 101 servers": trials(1000, ETCD | {"cluster.nodes": 101}),
        "leader crash, consul with 51 servers": trials(
            3000, {"preset": "consul", "cluster.nodes": 51}
        ),
        **{f"etcd under {name}": trials(n, ETCD | {"under": name}) for name, n in _FAULTS.items()},
        **{
            f"{name} under {fault}": trials(n, {"preset": name, "under": fault})
            for name, fault, n in _SLOW_PAIRS
        },
        "etcd under site-loss, measured disk": trials(2000, SITE_LOSS),
        **_SLOW_KEYS,
        **{f"ten minutes, {name}": trials(4000, x) for name, x in TEN_MINUTES.items()},
        **{name: trials(200, x) for name, x in HOURS.items()},
        REALISTIC_DAY: trials(20, DAY),
        **{
            f"year with a stall a day, {name}": trials(50, {"preset": name, **YEAR})
            for name in ("etcd-3.5", "tikv", "consul")
        },
        **RUNNING_CLUSTERS,
        "`raftfast --help`": command("--help"),
        "`raftfast run`": command("run"),
        "`raftfast run -n 1e7`, etcd with a disk": command(
            "run input.toml -n 1e7 -q --jobs=1", REALISTIC["etcd with a disk"]
        ),
        "`raftfast sweep`, 10,000 points of 100 trials": program(calls.SWEEP, sampled_sweep(10**4)),
        "`raftfast merge`, two shards of those points": calls.merging(sampled_sweep(10**4)),
        MIXED_SWEEP: mixed_sweep(10, 10_000),
        "`raftfast sweep --stalls`, 18 points with a measured disk": stall_sweep(
            "200,300,400,600,800,1200", "0,0.001,0.01"
        ),
        "first result of 100,000 points": program(
            (*PYTHON, "-c", _FIRST_RESULT), sampled_sweep(10**5)
        ),
    }


SLOW: dict[str, Workload] = {
    **{
        f"strategy {entry.name}, 5 % loss": trials(5000, tomllib.loads(entry.toml) | _ROUGH)
        for entry in strategy_catalog.entries()
    },
    **{f"full size: {name}": x for name, x in full_sizes(preset.names()).items()},
    "full size: compare": command("compare etcd -L election-timeout=1000,1100 -n 1e7 --jobs=1"),
    "full size: check": command("check etcd -n 1e7 --save baseline.json --jobs=1"),
    "full size: rank": command("rank paper -q --jobs=1"),
}
"""The workloads that --slow adds."""

ALL = DEFAULT | SLOW
