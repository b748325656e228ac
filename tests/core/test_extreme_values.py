"""No distribution makes the core fail, and a failure would end the run on both backends."""

import random

import pytest

import raftfast
from raftfast import InputError, RunError, Scenario
from raftfast.core.world.slow_writes import SlowWrites
from raftfast.runs.engine_config import engine_config
from raftfast.runs.worker import Worker
from raftfast.scenarios.values.distributions import Distribution
from tests.support import shortcuts
from tests.support.examples import seeds

pytestmark = pytest.mark.filterwarnings("ignore::raftfast.Notice")

KEYS = ("persist_ms", "process_ms", "latency")
ORDINARY_MS = (0.2, 1, 2, 5, 30)
EXTREME_MS = (0, 1e-100, 1e-9, 1e-6, 1e-3, 1e4, 1e9)
ORDINARY_SHAPES = (0.3, 1, 1.5, 3)
EXTREME_SHAPES = (0, 1e-300, 1e-9, 0.01, 30, 1e3, 1e9)
PRESETS = ("paper", "etcd", "dragonboat", "raft-rs", "consul", "tikv", "logcabin")
KINDS = {
    "constant": lambda ms, shape: ms(),
    "uniform": lambda ms, shape: {"uniform": sorted([ms(), ms()])},
    "normal": lambda ms, shape: {"normal": [ms(), ms()]},
    "clamped": lambda ms, shape: {"normal": [ms(), ms()], "below": "clamp"},
    "exponential": lambda ms, shape: {"exponential": ms()},
    "lognormal": lambda ms, shape: {"lognormal": [ms(), shape()]},
    "pareto": lambda ms, shape: {"pareto": [ms(), shape()], "plus": ms()},
    "samples": lambda ms, shape: Distribution("samples", (), values_ms=(ms(), ms(), ms())),
    "percentiles": lambda ms, shape: dict(
        zip(("p50", "p99", "max"), sorted([ms(), ms(), ms()]), strict=True)
    ),
    "mixture": lambda ms, shape: {
        "mixture": [[0.999, {"normal": [ms(), ms()]}], [0.001, {"lognormal": [ms(), shape()]}]]
    },
}


def valid_scenario(rng, key, kind, is_extreme):
    times_ms = ORDINARY_MS + EXTREME_MS * is_extreme
    shapes = ORDINARY_SHAPES + EXTREME_SHAPES * is_extreme
    for _ in range(100):
        value = KINDS[kind](lambda: rng.choice(times_ms), lambda: rng.choice(shapes))
        preset = rng.choice(PRESETS)
        duration_ms = 30 * Scenario.of(preset).timeouts.heartbeat_ms
        keys = {key: value, "writes_per_s": rng.choice([1, 200, 1000])}
        try:
            return Scenario.of(preset, kind="steady", duration=duration_ms, nodes=3, **keys)
        except InputError:
            continue
    raise AssertionError(f"no valid {kind} for {key}")


@pytest.mark.sampled
@pytest.mark.parametrize("is_extreme", [False, True], ids=["ordinary", "extreme"])
@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("key", KEYS)
def test_every_distribution_gives_the_same_trials_on_both_backends(both, key, kind, is_extreme):
    for seed in seeds(4):
        scenario = valid_scenario(random.Random(f"{seed} {key} {kind}"), key, kind, is_extreme)
        config = engine_config(scenario)
        # `results` raises a bug of the core, and returns any other error.
        compiled = shortcuts.results(Worker(config, "compiled"), seed, 0, 1)
        interpreted = shortcuts.results(Worker(config, "python"), seed, 0, 1)
        assert compiled == interpreted, scenario.to_short_toml()


@pytest.mark.parametrize("preset", ["dragonboat", "raft-rs"])
@pytest.mark.parametrize(
    "keys",
    [
        {"persist_ms": {"normal": [2, 1]}, "writes_per_s": 1000},
        {"persist_ms": {"pareto": [1e-300, 1], "plus": 1}, "writes_per_s": 200},
        {"persist_ms": 80, "writes_per_s": 1e-310},
    ],
)
def test_slow_writes_may_be_all_but_impossible(engine, preset, keys, monkeypatch):
    scenario = Scenario.of(preset, **keys, kind="steady", duration=10_000)
    digest = raftfast.run(scenario, 1, engine=engine).digest
    monkeypatch.setenv("RAFTFAST_EVERY_EVENT", "1")
    assert raftfast.run(scenario, 1, engine=engine).digest == digest


def test_a_division_by_zero_ends_the_run_with_a_message(monkeypatch):
    monkeypatch.setattr(SlowWrites, "divide", lambda self, heartbeat_ns: heartbeat_ns // 0)
    scenario = Scenario.of("etcd", persist_ms=200, writes_per_s=10, kind="steady")
    with pytest.raises(RunError, match=r"^trial 0: a calculation in .* by zero\); this is a bug"):
        raftfast.run(scenario, 1, engine="python")
