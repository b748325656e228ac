"""Points that set parts of a value, few keys, or none."""

from pathlib import Path

import pytest

import raftfast
from raftfast.errors import InputError
from raftfast.scenarios.scenario import Scenario
from raftfast.sweeps.specs.axes import parse_list, parse_range
from raftfast.sweeps.specs.spec import Point, Spec
from .test_spec import file


def test_parts_of_a_distribution_can_vary(tmp_path: Path) -> None:
    """As `run -p network.latency_ms.uniform=[2,3]` sets them."""
    uniform = "network.latency_ms.uniform"
    axes = [parse_list("node.persist_ms.constant=1,2"), parse_range("node.persist.vote=1..2")]
    for axis in axes:
        tables = {"sweep": {uniform: [[1, 2], [2, 3]]}, "exclude": [{uniform: [1, 2]}]}
        spec = Spec.from_dict(tables, axes=[axis])
        spec.validate()
        assert spec.keys == (uniform, *axis.keys)
        for point in spec.points():
            assert spec.scenario(point.index) == Scenario.from_dict({}).replace(**point.values)
    file(tmp_path, "7\n9\n", "slow.csv")
    samples, plus = "network.latency_ms.samples", "network.latency_ms.plus"
    parts = {samples: ["slow.csv", "slow.csv"], plus: [0, 5]}
    spec = Spec.from_dict({"zip": [parts], "point": [{samples: "slow.csv"}]}, folder=tmp_path)
    before = spec.fingerprint()
    (tmp_path / "slow.csv").unlink()
    again = Spec.from_resolved(spec.to_dict())
    again.validate()
    assert again.fingerprint() == before
    distributions = [again.scenario(i).network.latency_ms for i in range(3)]
    assert [
        (distribution.values_ms, distribution.plus_ms)
        for distribution in distributions
        if distribution
    ] == [((7, 9), 0), ((7, 9), 5), ((7, 9), 0)]


def test_a_point_with_only_a_name_is_the_base(tmp_path: Path) -> None:
    named = {"name": "as it is"}
    spec = Spec.from_dict({"base": {"cluster": {"nodes": 7}}, "point": [named, {"seed": 3}]})
    spec.validate()
    assert spec.point(0) == Point(0, "as it is", {})
    assert spec.scenario(0) == Scenario.from_dict({"cluster": {"nodes": 7}})
    assert Spec.from_resolved(spec.to_dict()).scenario(0) == spec.scenario(0)
    with pytest.raises(InputError, match="sweep: nothing varies"):
        Spec.from_dict({"point": [named, named]})
    bad = Spec.from_dict(
        {"base": {"cluster": {"nodes": 0}}, "point": [{"cluster.nodes": 3}, named]}
    )
    with pytest.raises(InputError, match=r'\(point 1 "as it is": \[base\] unchanged\)'):
        bad.validate()


def test_a_point_has_effective_values_for_keys_that_it_does_not_set(tmp_path: Path) -> None:
    file(tmp_path, "network.latency_ms = { samples = 'slow.csv' }\nstop.on = 'stable'", "slow.toml")
    file(tmp_path, "7\n9\n", "slow.csv")
    latency, plus = "network.latency_ms", "network.latency_ms.plus"
    points = [
        {"name": "as it is"},
        {"seed": 3, "under": "deaf", "timeouts.candidate_ms": 200},
        {latency: {"exponential": 2, "plus": 1}, "node.persist.vote": 2, "stop.on": "leader"},
        {"preset": "paper", "network.matrix_ms": "three.csv", "cluster.nodes": 3},
    ]
    file(tmp_path, "0,10,20\n10,0,30\n20,30,0\n", "three.csv")
    tables = {
        "seed": 4,
        "common_random_numbers": False,
        "base": {"file": "slow.toml", "cluster": {"nodes": 7}},
        "sweep": {"cluster.nodes": [5, 3]},
        "point": points,
    }
    spec = Spec.from_dict(tables, folder=tmp_path)
    spec.validate()
    slow = {"samples": "slow.csv"}
    assert [list(spec.effective_values(i).values()) for i in range(spec.size)] == [
        # nodes, seed, under, candidate_ms, latency_ms, persist.vote, stop.on, preset, matrix_ms
        [5, 4, None, None, slow, None, "stable", None, None],
        [3, 4, None, None, slow, None, "stable", None, None],
        [7, 4, None, None, slow, None, "stable", None, None],
        [7, 3, "deaf", 200, slow, None, "duration", None, None],
        [7, 4, None, None, points[2][latency], 2, "leader", None, None],
        [3, 4, None, None, None, None, "stable", "paper", "three.csv"],
    ]
    parts = Spec.from_dict(
        {**tables, "point": [{plus: 1, "network.latency_ms.constant": 5}]}, folder=tmp_path
    )
    assert parts.effective_values(0) == {
        "cluster.nodes": 5,
        plus: None,
        "network.latency_ms.constant": None,
    }


def test_default_seed_and_trials_are_those_of_the_base_file(tmp_path: Path) -> None:
    run = file(tmp_path, "preset = 'paper'\nseed = 4\ntrials = 30", "run.toml")
    tables = {"base": {"file": "run.toml"}, "sweep": {"cluster.nodes": [3, 5]}}
    spec = Spec.from_dict(tables, folder=tmp_path)
    assert raftfast.run(spec.scenario(1)).digest == raftfast.run(Scenario.load(run)).digest
    stored = Spec.from_resolved(spec.to_dict())
    assert (stored.seed, stored.trials) == (4, 30)
    assert Spec.from_dict({**tables, "seed": 4}, folder=tmp_path).differences(spec) == []
    overridden = Spec.from_dict({**tables, "seed": 1}, folder=tmp_path, overrides=["trials=7"])
    assert (overridden.seed, overridden.trials, overridden.name) == (1, 7, "")
    file(tmp_path, "seed = -1", "run.toml")
    with pytest.raises(InputError, match=r"run\.toml: seed: value -1: must be a whole number"):
        Spec.from_dict(tables, folder=tmp_path)
