"""Distributions with a max, or with more than two percentiles."""

import math
import pickle
import random
from pathlib import Path

import pytest

from raftfast import Scenario, engine, sweep
from raftfast._util.error_messages import Origin
from raftfast.scenarios.keys.notation import as_typed
from raftfast.scenarios.values.distributions import fraction_above, is_valid, parse
from tests.core.world.test_distributions import sampled
from tests.support import shortcuts

KEY = "node.persist_ms"
TABLES = [
    {"p50": 2, "p99": 30, "max": 40},
    {"p50": 2, "p99": 30, "max": 5000},
    {"p50": 0.5, "p99": 3.7, "p99.9": 117, "p99.99": 632},
    {"p0.1": 1, "p10": 4, "p90": 5, "p99.9": 80, "max": 90},
]


def parsed(table):
    return parse(table, Origin(KEY), Path())


def fractions_above(table):
    return {ms: 1 - float(name[1:]) / 100 for name, ms in table.items() if name != "max"}


def random_table(rng):
    names = ["p0.01", "p10", "p50", "p90", "p99", "p99.9", "p99.999", "p99.9999999"]
    table = {}
    time_ms = 10 ** rng.uniform(-2, 1)
    for place in sorted(rng.sample(range(len(names)), rng.randint(3, 5))):
        time_ms *= 10 ** rng.uniform(0.01, 1)
        table[names[place]] = time_ms
    if rng.random() < 0.6:
        table["max"] = time_ms * 10 ** rng.uniform(0.01, 3)
    return table


def test_the_curve_passes_through_every_percentile_and_reaches_its_max():
    rng = random.Random(1)
    for table in [*TABLES, *(random_table(rng) for _ in range(40))]:
        curve = parsed(table)
        assert is_valid(curve)
        assert curve == parsed(dict(reversed(table.items())))
        for time_ms, fraction in fractions_above(table).items():
            assert fraction_above(curve, time_ms) == pytest.approx(fraction, rel=1e-5)
        if "max" in table:
            assert fraction_above(curve, table["max"]) == 0
            least = 1e-10 if "p99.9999999" in table else 1e-8
            assert fraction_above(curve, 0.999999 * table["max"]) > least


def test_a_max_that_the_lognormal_reaches_only_cuts_it_off():
    lognormal = parsed({"p50": 5, "p99": 50})
    capped = parsed({"p50": 5, "p99": 50, "max": 700})
    for time_ms in (3, 20, 100, 400, 699.9):
        expected = fraction_above(lognormal, time_ms)
        assert fraction_above(capped, time_ms) == pytest.approx(expected, rel=0.25)


def test_equal_values_are_no_contradiction():
    assert fraction_above(parsed({"p50": 2, "p99": 9, "max": 9}), 8.9999) > 0.01
    assert fraction_above(parsed({"p50": 2, "p99": 2, "max": 2}), 1.9999) == pytest.approx(1)
    assert fraction_above(parsed({"p50": 2, "p99": 2, "max": 50}), 49) > 1e-8
    assert fraction_above(parsed({"p50": 2, "p90": 5, "p99": 5}), 5.1) < 1e-12


@pytest.mark.parametrize("table", TABLES, ids=str)
def test_samples_match_the_percentiles_and_never_exceed_the_max(table):
    count = 100_000 if engine.name() == engine.COMPILED else 5000
    values_ms = sampled(engine.name(), parsed(table), count)
    assert values_ms.max() <= table.get("max", math.inf)
    for time_ms, fraction in fractions_above(table).items():
        error = math.sqrt(count * fraction * (1 - fraction))
        assert abs((values_ms > time_ms).sum() - count * fraction) < 4 * error


@pytest.mark.slow
@pytest.mark.parametrize("key", ["latency_ms", "persist_ms"])
@pytest.mark.parametrize("table", TABLES, ids=str)
def test_the_shortcuts_agree_with_the_event_loop(key, table):
    shortcuts.compare(Scenario.of("etcd", **{key: table}))


@pytest.mark.parametrize(
    "text",
    ["{p50=2,p99=30,p99.9=80,max=700}", "{p50=2,p99.9=80,p99.99=200}", "{p50=2,p99.9=80,max=90}"],
)
def test_the_form_survives_files_and_commands(text, tmp_path):
    scenario = Scenario.of("etcd").overridden([f"persist_ms={text}"])
    copies = [scenario, pickle.loads(pickle.dumps(scenario))]
    for content in (scenario.to_toml(), scenario.to_short_toml()):
        (tmp_path / "saved.toml").write_text(content)
        copies.append(Scenario.load(tmp_path / "saved.toml"))
    with sweep(scenario, vary={"nodes": [3]}, trials=2) as points:
        copies.append(points.spec.scenario(0))
    for copy in copies:
        assert as_typed(KEY, copy.value(KEY)) == text
        assert copy.node.persist_ms == scenario.node.persist_ms
