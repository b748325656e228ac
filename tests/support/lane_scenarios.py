"""Random scenarios for lanes, and the comparison of lanes with the event loop.

    python -m tests.support.lane_scenarios SCENARIOS [SEED]

compares as many scenarios as you like; `test_lanes.py` compares a few dozen.
"""

from __future__ import annotations

import itertools
import random
import sys
import warnings
from collections.abc import Iterator

import msgspec
import pytest

from raftfast import InputError, Scenario, engine as engines
from raftfast.core.shortcuts.lane_config import lane_config, obstacle
from raftfast.runs.engine_config import engine_config
from raftfast.runs.worker import Worker
from raftfast.scenarios import preset
from raftfast.statistics.columns import COLUMNS

TRIALS = 1003
INTERPRETED_TRIALS = 12
EVENTS_MAX = 400
"""Scenarios with more events per trial take long, and lanes settle none of their trials."""


def distribution(rng: random.Random, scale_ms: float) -> object:
    """A distribution of times. Those with few values make events coincide."""
    return rng.choice([
        0.0, scale_ms, scale_ms, {"uniform": [0, scale_ms]}, {"uniform": [scale_ms / 5, scale_ms]},
        {"uniform": [0, 3e-6]}, {"uniform": [scale_ms, scale_ms + 3e-6]},
        {"lognormal": [scale_ms, rng.choice([0.1, 0.5, 1.5, 4])]}, {"lognormal": [scale_ms, 0.5]},
        {"exponential": scale_ms}, {"normal": [scale_ms, scale_ms / 2]},
        {"mixture": [[0.5, scale_ms], [0.3, 2 * scale_ms], [0.2, 0]]},
        {"mixture": [[0.4, scale_ms], [0.3, 2 * scale_ms], [0.3, 3 * scale_ms]]},
    ])  # fmt: skip


def tables(rng: random.Random) -> dict:
    """The tables of a scenario, which may be invalid or out of the reach of lanes."""
    choice = rng.choice
    nodes = choice([2, 3, 3, 4, 5, 5, 5, 6, 7, 9, 16])
    scale_ms = choice([1, 1, 5, 10, 20, 60, 300])
    links = [
        {"from": 0, "to": [*range(1, min(nodes, 3))], "latency_ms": distribution(rng, scale_ms),
         "one_way": choice([True, False])},
        {"from": 1, "to": nodes - 1, "latency_ms": distribution(rng, 2 * scale_ms),
         "loss": choice([0.0, 0.0, 0.2, 1.0])},
    ]  # fmt: skip
    matrix = [
        {"from": i, "to": j, "latency_ms": scale_ms * choice([0.5, 1, 2, 3])}
        for i, j in itertools.combinations(range(nodes), 2)
    ]
    quirks = ["restart-on-response", "deaf-to-responses", "pre-vote-own-term", "vote-for-leader"]
    quirks += ["pre-vote-any-log", "ignore-shorter-log"]
    ranges = [[150, 155], [150, 300], [500, 1000], [200, 3000], [3000, 9000], [200, 200.00001]]
    # The chance that a key is set, and its value.
    keys = {
        "cluster.nodes": (1, nodes),
        "cluster.quorum": (0.1, choice([nodes, nodes - 1, nodes // 2 + 1])),
        "cluster.down": (0.15, [rng.randrange(nodes)]),
        "scenario.kind": (1, choice(["cold-start", "leader-crash"])),
        "scenario.crash_phase": (0.2, "synchronised"),
        "network.latency_ms": (0.9, distribution(rng, scale_ms)),
        "network.loss": (0.35, choice([0.01, 0.1, 0.3])),
        "network.transport": (0.5, choice(["tcp", "datagram"])),
        "network.link": (0.25, choice([links, matrix])),
        "node.persist_ms": (0.4, distribution(rng, choice([1, 4, scale_ms]))),
        "node.writes_block": (0.3, choice(["everything", "sending", "nothing"])),
        "protocol.pre_vote": (0.5, choice(["off", "on", "log", "heartbeat-dead", "dry-run"])),
        "protocol.sticky": (0.3, choice(["off", "min", "max", "until-own-timer", 100])),
        "protocol.refusals": (0.3, choice(["explicit", "silent"])),
        "protocol.on_rejection": (0.3, choice(["wait", "follower"])),
        "protocol.step_down_timer": (0.3, choice(["keep", "redraw"])),
        "protocol.redraw_on_precandidate": (0.2, choice([True, False])),
        "protocol.quirks": (0.2, rng.sample(quirks, choice([1, 2]))),
        "protocol.repoll_ms": (0.1, choice([10, 40, 500])),
        "protocol.outdated_wait_ms": (0.05, 300),
        "protocol.catch_up_ms": (0.05, 2000),
        "timeouts.timer": (
            0.4,
            choice(["redraw", "keep", "poll", "poll-own-draw", "fixed", "boot", "jitter"]),
        ),
        "timeouts.tick_ms": (0.25, choice([0, 1, 10, 50])),
        "timeouts.tick_phase": (0.15, "aligned"),
        "timeouts.election_ms": (0.4, choice(ranges)),
        "timeouts.candidate_ms": (0.15, choice([[20, 40], [150, 300], [100, 2000]])),
        "timeouts.backoff": (0.1, choice(["rejections", "failures", "lost-elections"])),
        "timeouts.first_ms": (0.05, [10, 20]),
        "stop.limit_ms": (1, choice([170, 300, 1200, *[20_000] * 12])),
        "stop.on": (1, "leader"),
    }
    if rng.random() < 0.25:
        # All times are multiples of the tick, so that every kind of event coincides with others.
        steps = [[0.25, 10 * step] for step in rng.sample(range(6), 4)]
        keys |= {
            "timeouts.tick_ms": (1, 10),
            "timeouts.tick_phase": (1, "aligned"),
            "timeouts.election_ms": (1, choice([[300, 600], [500, 650]])),
            "network.latency_ms": (1, {"mixture": steps}),
            "node.persist_ms": (0.5, {"mixture": [[0.5, 10], [0.3, 20], [0.2, 0]]}),
        }
    drawn = {"preset": choice([choice(preset.names()), "default", "etcd-3.5", "consul"])}
    for key, (chance, value) in keys.items():
        if rng.random() < chance:
            table, name = key.split(".")
            drawn.setdefault(table, {})[name] = value
    return drawn


def scenarios(seed: int) -> Iterator[tuple[Scenario, int]]:
    """Endless scenarios to which lanes apply, each with the number of its first trial."""
    rng = random.Random(seed)
    while True:
        try:
            with warnings.catch_warnings(action="ignore"):
                scenario = Scenario.from_dict({**tables(rng), "seed": rng.getrandbits(64)})
        except InputError:
            continue
        config = engine_config(scenario)
        if obstacle(config) is None and _every_event(config).run(1, 0, 3)[1] < 3 * EVENTS_MAX:
            yield scenario, rng.choice([0, rng.getrandbits(40), 2**62 + rng.getrandbits(40)])


def _every_event(config) -> Worker:
    return Worker(msgspec.structs.replace(config, every_event=1), engines.name())


def compare(scenario: Scenario, first: int = 0, trials: int = TRIALS) -> int:
    """Assert that every path of both backends gives the columns and events of the event loop.

    Returns how many trials lanes settled.
    """
    config, settled = engine_config(scenario), 0
    reference = _every_event(config)
    for backend in dict.fromkeys((engines.name(), engines.PYTHON)):
        count = trials if backend == engines.COMPILED else min(trials, INTERPRETED_TRIALS)
        expected, expected_events = reference.run(scenario.seed, first, count)
        for path in engines.vector_paths(backend):
            with pytest.MonkeyPatch.context() as patch:
                patch.setenv("RAFTFAST_VECTORS", path)
                worker = Worker(config, backend)
                # The interpreted backend does not always use lanes by itself.
                worker.lanes = engines.load_vectorised(backend).Lanes(lane_config(config))
            values, events = worker.run(scenario.seed, first, count)
            wrong = [
                name for name, x, y in zip(COLUMNS, values, expected, strict=True) if (x != y).any()
            ]
            wrong += ["events"] * (events != expected_events)
            assert not wrong, f"{backend}, {path}: {wrong} from {first} of\n{scenario.to_toml()}"
            settled = max(settled, int((worker._settled > 0).sum()))
    return settled


if __name__ == "__main__":
    wanted, seed = int(sys.argv[1]), int(sys.argv[2]) if sys.argv[2:] else 1
    total = sum(compare(*case) for case in itertools.islice(scenarios(seed), wanted))
    sys.stdout.write(f"{wanted:,} scenarios agree; lanes settled {total:,} of their trials\n")
