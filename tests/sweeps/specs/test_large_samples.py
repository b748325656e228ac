"""A large sweep is checked in part before it starts, and a sample may be stored as a recipe."""

import json
import math
import sqlite3
from contextlib import closing

import numpy as np
import pytest

from raftfast import InputError, Spec, SweepResult, sweep
from raftfast.sweeps.points import Piece, Runner
from raftfast.sweeps.specs import sampling, stored
from raftfast.sweeps.specs.axes import canonical, round_to_12_digits
from raftfast.sweeps.specs.shared_tables import SharedTables
from raftfast.sweeps.storage.sql_schema import FORMAT

KEYS = {
    "network.latency_ms": {"log": [1, 30]},
    "timeouts.election_ms.low": {"low": 300, "high": 2000},
    "cluster.nodes": {"choice": [3, 5]},
}


def sample(points, keys=KEYS, **tables):
    return Spec.from_dict({"trials": 2, "sample": {"points": points, "keys": keys}, **tables})


def test_many_numbers_are_rounded_and_hashed_as_single_numbers_are():
    random = np.random.default_rng(1)
    ties = (random.integers(10**11, 10**12, 2000) + 0.5) / 1e9
    powers = np.outer(10.0 ** np.arange(-20, 20), [1, -1, 1 - 1e-16, 1 - 7e-13, 1 + 4e-12]).ravel()
    numbers = np.concatenate([[0.0], ties, powers, 10 ** random.uniform(-20, 20, 5000)])
    rounded = sampling._rounded(numbers)[0]
    assert [*rounded] == [*map(round_to_12_digits, numbers)]
    mixed = [*rounded, 7, 2**70]
    assert canonical(mixed) == f"[{','.join(map(canonical, mixed))}]"


@pytest.mark.slow
def test_only_a_sample_that_does_not_fit_is_stored_as_a_recipe(monkeypatch, tmp_path):
    spec = sample(2000, sweep={"network.loss": [0, 0.1]})
    assert spec.to_dict()["format"] == 1
    monkeypatch.setattr(stored, "BYTES_MAX", 50_000)
    for shard in (1, 2):
        sweep(spec, tmp_path / "out.db", shard=(shard, 2000), executor="threads", jobs=1).close()
    with SweepResult.open(tmp_path / "out.db") as result:
        assert result.status()["done"] == 4
        assert result.spec.to_dict()["format"] == 2
        assert result.spec.fingerprint() == spec.fingerprint()
    with closing(sqlite3.connect(tmp_path / "out.db")) as db:
        assert db.execute("PRAGMA user_version").fetchone()[0] > FORMAT


@pytest.mark.slow
def test_a_recipe_gives_the_same_values_with_another_math_library(monkeypatch):
    monkeypatch.setattr(stored, "BYTES_MAX", 50_000)
    spec, exp = sample(50_000), math.exp
    text = json.dumps(spec.to_dict())
    monkeypatch.setattr(math, "exp", lambda x: exp(x) * (1 + 1e-15))
    assert sample(50_000).parts.axes != spec.parts.axes
    assert Spec.from_resolved(stored.parse(text)).parts.axes == spec.parts.axes


def test_too_many_values_are_rejected(monkeypatch):
    with pytest.raises(InputError, match="with 3 keys, use at most 6,666,666 points"):
        sample(7_000_000)
    monkeypatch.setattr(stored, "BYTES_MAX", 100)
    stored.check_size(sample(100).parts)
    with pytest.raises(InputError, match="as long as a results file can hold"):
        stored.check_size(sample(2, sweep={"seed": range(100)}).parts)


def test_an_invalid_extreme_is_found_before_the_start():
    spec = sample(100_000, {"network.loss": {"low": 0, "high": 1.00005}})
    assert max(spec.parts.axes[0].columns[0][:1000]) < 1
    with pytest.raises(InputError, match=r"point \d+: network.loss = 1.000"):
        spec.validate_to_start()


@pytest.mark.slow
def test_a_rare_conflict_fails_with_its_values():
    keys = {**KEYS, "timeouts.heartbeat_ms": {"low": 1, "high": 315}}
    spec = sample(20_000, keys, base={"under": "leader-crash"})
    spec.validate_to_start()
    _, lows, _, heartbeats = spec.parts.axes[0].columns
    point = int(np.argmax(np.greater(heartbeats, lows)))
    with pytest.raises(InputError, match=f"point {point}: network.latency_ms = ") as caught:
        spec.validate()
    outcome = Runner(spec).run([Piece(0, 0, 2), Piece(point, 0, 2)])
    assert [problem for _, problem in outcome.failures] == [str(caught.value)]


def large_grid(lows, heartbeats, **tables):
    axes = {"timeouts.election_ms.low": lows, "timeouts.heartbeat_ms": heartbeats}
    return Spec.from_dict({"base": {"under": "leader-crash"}, "sweep": axes, **tables})


@pytest.mark.slow
def test_a_shard_of_a_large_grid_checks_few_other_points(monkeypatch):
    seen, checked = set(), SharedTables.checked
    monkeypatch.setattr(SharedTables, "checked", lambda x, i: seen.add(i) or checked(x, i))
    spec = large_grid(range(400, 700), range(1, 301), trials=2)
    sweep(spec, shard=(7, 9001), executor="threads", jobs=1).close()
    assert seen >= {*range(6, spec.size, 9001)}
    assert len(seen) < spec.size / 30


@pytest.mark.parametrize(
    ("lows", "heartbeats", "tables"),
    [
        (range(300, 600), range(1, 301), {}),
        ([400, 300, *range(401, 600)], range(1, 301), {}),
        (
            [400, 300, *range(401, 600)],
            [1, 300, *range(2, 200)],
            {"exclude": [{"timeouts.heartbeat_ms": 5}]},
        ),
    ],
    ids=["corner", "edge", "with exclusions"],
)
def test_a_single_conflict_in_a_large_grid_is_found_before_the_start(lows, heartbeats, tables):
    with pytest.raises(InputError, match=r"low = 300, timeouts\.heartbeat_ms = 300"):
        large_grid(lows, heartbeats, **tables).validate_to_start()


def test_a_conflict_inside_a_large_grid_fails_with_its_values():
    spec = large_grid([400, 300, *range(401, 600)], [1, 300, *range(2, 200)])
    ((_, problem),) = Runner(spec).run([Piece(200, 0, 2), Piece(201, 0, 2)]).failures
    assert "low = 300, timeouts.heartbeat_ms = 300" in problem
