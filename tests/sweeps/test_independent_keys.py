"""Points that share their set-up equal points that are built from nothing."""

import random

import pytest

from raftfast import InputError, Scenario, Spec, run
from raftfast.runs.config_groups import config_groups
from raftfast.runs.engine_config import engine_config
from raftfast.scenarios import preset
from raftfast.scenarios.faults import builtin
from raftfast.scenarios.strategies import named_strategies
from raftfast.statistics.columns import run_digest
from raftfast.sweeps.points import Piece, Runner
from raftfast.sweeps.specs.shared_tables import TABLES
from tests.support.examples import seeds

FORMULA = "uniform_ms + k*server + rtt_ms"
KEYS = {
    "timeouts.election_ms": [[150, 300], 2500, [1000, 1010], [3000, 9000]],
    "timeouts.election_ms.low": [90, 700.5, 2000, 4000],
    "timeouts.election_ms.ratio": [1, 1.5, 3],
    "timeouts.election_ms.width": [0, 30, 1000],
    "timeouts.heartbeat_ms": [10, 75.5, 400],
    "timeouts.candidate_ms.ratio": [1.5, 2],
    "timeouts.scale": [1, 1.5],
    "timeouts.parameters.k": [0, 1, 7.5],
    "network.latency_ms": [0, 2.5, "3ms", {"uniform": [1, 9]}],
    "network.latency_ms.exponential": [1, 5],
    "network.loss": [0, 0.05, 2],
    "network.duplicate": [0, 0.1],
    "node.persist_ms": [0, 2.5, 4],
    "node.process_ms": [0, 0.1],
    "node.drift_ppm": [0, 500],
    "cluster.nodes": [3, 5],
    "protocol.check_quorum_ms": [800, 3000],
    "protocol.sticky": ["off", "min", 100, 900],
    "raft_multiplier": [1, 3],
    "strategy": [*named_strategies.all_strategies()],
}


def random_sweep(rng):
    *swept, fixed = keys = rng.sample([*KEYS], 4)
    base = {"preset": "consul" if "raft_multiplier" in keys else rng.choice(preset.names())}
    if rng.random() < 0.5:
        base["under"] = rng.choice(["leader-crash", rng.choice(builtin.names())])
    if "timeouts.parameters.k" in keys:
        base["strategy"] = FORMULA
    elif rng.random() < 0.5:
        base["strategy"] = rng.choice(KEYS["strategy"])
    base[fixed] = rng.choice(KEYS[fixed])
    return {"base": base, "sweep": {key: rng.sample(KEYS[key], 2) for key in swept}}


@pytest.mark.slow
def test_independent_keys_give_the_same_tables_errors_and_configurations_as_whole_scenarios():
    compared = 0
    for rng in map(random.Random, seeds(60)):
        try:
            spec, valid = Spec.from_dict(tables := random_sweep(rng)), []
        except InputError:
            continue
        for point in rng.sample(range(spec.size), spec.size):
            try:
                scenario = spec.scenario(point)
            except InputError:
                with pytest.raises(InputError, match=f"point {point}: "):
                    spec._caches.scenarios.shared.checked(point)
            else:
                assert spec._caches.scenarios.shared.checked(point) == [
                    getattr(scenario, x) for x in TABLES
                ], tables
                valid.append((point, scenario))
        for group in config_groups(valid):
            for _, scenario, config in group:
                assert repr(config) == repr(engine_config(scenario)), tables
                compared += 1
    assert compared > 3 * len(seeds(60))


@pytest.mark.slow
def test_numeric_axes_share_one_scenario_and_one_group(monkeypatch):
    axes = {
        "timeouts.parameters.k": [0, 40],
        "timeouts.election_ms.low": [200, 900],
        "network.duplicate": [0, 0.1],
        "network.latency_ms": [1, 20],
    }
    base = {"under": "leader-crash", "strategy": FORMULA}
    spec = Spec.from_dict({"trials": 20, "base": base, "sweep": axes})
    expected = {point: run(spec.scenario(point), jobs=1).digest for point in range(spec.size)}
    spec.simulated(0)
    monkeypatch.setattr(Scenario, "from_layers", None)
    assert len([*config_groups((point, spec.simulated(point)) for point in expected)]) == 1
    parts = Runner(spec).run([Piece(point, 0, 20) for point in expected]).parts
    assert {part.point: run_digest(20, [part.blocks]) for part in parts} == expected
