"""Percentiles can be equal or close, and can be given one at a time."""

import random
from itertools import permutations

import pytest

import raftfast
from raftfast import Scenario
from raftfast.scenarios.values.distributions import fraction_above
from tests.support.examples import seeds

NAMES = ["p0.001", "p1", "p50", "p50.001", "p90", "p99", "p99.9", "p99.999999"]
RATIOS = [1, 1, 1 + 1e-15, 1 + 1e-9, 1.001, 1.5]
KEYS = ["latency_ms", "persist_ms", "process_ms"]


def close_percentiles(rng):
    names = sorted(rng.sample(NAMES, rng.randint(2, 5)), key=NAMES.index)
    if rng.random() < 0.3:
        names.append("max")
    time_ms = rng.choice([1e-6, 0.3, 2, 68.1])
    table = {}
    for name in names:
        table[name] = time_ms
        time_ms *= rng.choice(RATIOS)
    return table


@pytest.mark.filterwarnings("ignore::raftfast.Notice")
@pytest.mark.parametrize("seed", seeds(30))
def test_close_percentiles_are_simulated_and_reported(seed):
    rng = random.Random(seed)
    table = close_percentiles(rng)
    result = raftfast.run("etcd", 10, writes_per_s=20, **{rng.choice(KEYS): table})
    assert "10 trials" in str(result)
    latency = Scenario.of("etcd", latency=table).network.latency_ms
    for name in table.keys() - {"max"}:
        stated = 1 - float(name[1:]) / 100
        assert fraction_above(latency, table[name] * 0.999999) >= stated - 1e-9
        assert fraction_above(latency, table[name] * 1.000001) <= stated + 1e-9


@pytest.mark.parametrize("key", KEYS)
def test_percentiles_combine_in_any_order(key):
    parts = ["p50=2", "p99=20", "p99.9=100", "p99.99=200"]
    table = f"{key}={{{','.join(parts)}}}"
    whole = Scenario.preset("paper", [table])
    for order in permutations(parts):
        assert Scenario.preset("paper", [f"{key}.{part}" for part in order]) == whole
    replaced = Scenario.preset("paper", [table.replace("100", "50"), f"{key}.p99.9=100"])
    assert replaced.to_toml() == whole.to_toml()
