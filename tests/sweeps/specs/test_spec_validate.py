"""`Spec.validate` checks every point before the first one runs."""

from dataclasses import fields
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given, settings, strategies as st

from raftfast.errors import InputError
from raftfast.scenarios.schema import KEYS
from raftfast.scenarios.simulated import Simulated
from raftfast.sweeps.specs.axes import scenario_key
from raftfast.sweeps.specs.spec import Spec
from tests.support.examples import examples

PING = """PING 10.0.0.2 (10.0.0.2) 56(84) bytes of data.
64 bytes from 10.0.0.2: icmp_seq=2 ttl=64 time=8.00 ms

--- 10.0.0.2 ping statistics ---
4 packets transmitted, 1 received, 75% packet loss, time 3004ms
"""
MATRIX = "0,10,20\n10,0,30\n20,30,0\n"

# Valid values, and some that fail the check of their key or a cross-key check.
POOL: dict[str, list[Any]] = {
    "preset": ["paper", "etcd-3.4", "kafka", "no-such-preset"],
    "file": ["three.toml", "ready.toml"],
    "under": ["leader-crash", "slow-disk", "bridge", "rolling-restart"],
    "seed": [1, 2, -1],
    "cluster.nodes": [1, 2, 3, 5, 0],
    "cluster.down": [[], [0], [4], [0, 1, 2]],
    "cluster.log": ["equal", [1, 2, 3]],
    "cluster.witnesses": [[], [2]],
    "cluster.quorum": ["majority", 2, 4],
    "protocol.priorities": [[], [1, 2, 3]],
    "timeouts.election_ms": [[150, 300], [40, 60], 200, [300, 150]],
    "timeouts.heartbeat_ms": [10, 50, 250],
    "timeouts.tick_ms": [0, 10, 1000],
    "election-timeout": [1000, 2000, 300],
    "heartbeat-interval": [100, 500],
    "timeouts.timer": ["redraw", "keep", "jitter", "redraw-each-tick"],
    "timeouts.server": [[], [{"id": 2, "election_ms": 100}], [{"id": 0}, {"id": 0}]],
    "network.latency_ms": [1, {"uniform": [1, 5]}, {"ping": "ping.txt"}, {"samples": "no.csv"}],
    "network.matrix_ms": ["three.csv", "no.csv"],
    "network.loss": [0, 0.1, 2],
    "network.link": [[], [{"from": 0, "to": 2, "loss": 0.1}], [{"from": 0, "to": 0, "loss": 1}]],
    "network.latency_ms.uniform": [[1, 5], [5, 1]],
    "network.latency_ms.plus": [1, -1],
    "network.latency_ms.ping": ["ping.txt", "no.txt"],
    "node.persist_ms": [0, {"exponential": 3}],
    "node.persist_ms.vote": [1],
    "node.persist.vote.exponential": [3, "3"],
    "node.persist.vote": [0, 1],
    "node.drift_ppm": [0, 500_000],
    "scenario.kind": ["cold-start", "leader-crash", "steady"],
    "scenario.event": [[], [{"do": "crash", "who": 2, "at_ms": 5}]],
    "stop.on": ["leader", "stable", "duration"],
    "stop.duration_ms": [1000, 70_000],
    "stop.limit_ms": [500, 60_000],
}


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Return a folder with the files that POOL names."""
    folder: Path = tmp_path_factory.mktemp("files")
    (folder / "ping.txt").write_text(PING, "utf-8")
    (folder / "three.csv").write_text(MATRIX, "utf-8")
    (folder / "three.toml").write_text(
        "cluster.nodes = 3\nnetwork.matrix_ms = 'three.csv'", "utf-8"
    )
    (folder / "ready.toml").write_text("preset = 'consul'\nstop.limit_ms = 9000", "utf-8")
    return folder


def keys_of(pool: dict[str, list[Any]], **sizes: int) -> st.SearchStrategy[list[str]]:
    """Draw different keys."""
    return st.lists(st.sampled_from([*pool]), unique=True, **sizes)


@st.composite
def specs(draw: st.DrawFn) -> dict[str, Any]:
    """Draw the tables of a spec, mostly with a few invalid points."""
    sweep = {
        key: draw(st.lists(st.sampled_from(POOL[key]), min_size=1, max_size=3, unique_by=repr))
        for key in draw(keys_of(POOL, max_size=3))
    }
    zips = []
    if left := {key: POOL[key] for key in POOL if key not in sweep and len(POOL[key]) > 1}:
        rows = draw(st.integers(1, 2))
        zips.append({key: left[key][:rows] for key in draw(keys_of(left, max_size=3))})
    points = [
        {
            key: draw(st.sampled_from(POOL[key]))
            for key in draw(keys_of(POOL, min_size=1, max_size=3))
        }
        for _ in range(draw(st.integers(0, 3)))
    ]
    whole = {key: values for key, values in POOL.items() if scenario_key(key) == key != "seed"}
    base = {key: whole[key][0] for key in draw(keys_of(whole, max_size=3))}
    nested: dict[str, Any] = {}
    for key, value in base.items():
        *tables, name = key.split(".")
        at = nested
        for table in tables:
            at = at.setdefault(table, {})
        at[name] = value
    spec: dict[str, Any] = {"base": nested, "sweep": sweep, "zip": [z for z in zips if z]}
    if draw(st.integers(0, 4)) == 0:
        spec["adaptive"] = {"metric": "rate.availability", "max_trials": 10_000}
    if draw(st.integers(0, 4)) == 0:
        spec["common_random_numbers"] = False
    return {**spec, "point": points}


@pytest.mark.slow
@settings(max_examples=examples(25))
@given(tables=specs())
def test_effective_values_give_the_same_scenario(folder: Path, tables: dict[str, Any]) -> None:
    try:
        spec = Spec.from_dict(tables, "wan.toml", folder)
    except InputError:
        return
    for point in spec.points():
        try:
            scenario = spec.scenario(point.index)
        except InputError:
            continue
        values = spec.effective_values(point.index)
        assert tuple(values) == spec.keys
        assert point.values.items() <= values.items()
        keys = {
            key: value
            for key, value in values.items()
            if scenario_key(key) == key in KEYS and key != "seed" and value is not None
        }
        assert scenario.layered(keys, source=None, folder=folder) == scenario


def outcome(spec: Spec, index: int) -> object:
    """Return all that a point's scenario consists of, or its error."""
    try:
        scenario = spec.scenario(index)
    except InputError as error:
        return str(error)
    return scenario, scenario.to_dict(), scenario.to_short_toml(), scenario.settings


@pytest.mark.slow
@settings(max_examples=examples(30))
@given(tables=specs())
def test_a_point_is_the_same_whichever_was_built_before(
    folder: Path, tables: dict[str, Any]
) -> None:
    try:
        spec = Spec.from_dict(tables, "wan.toml", folder)
    except InputError:
        return
    first_error = None
    for index in range(spec.size):
        alone = outcome(Spec.from_dict(tables, "wan.toml", folder), index)
        assert outcome(spec, index) == alone
        if first_error is None and isinstance(alone, str):
            first_error = alone
    # `validate` checks fewer points, and finds the same error.
    try:
        spec.validate()
    except InputError as error:
        assert str(error) == first_error
    else:
        assert first_error is None
        for index in range(spec.size):
            simulated, scenario = spec.simulated(index), spec.scenario(index)
            assert all(
                getattr(simulated, field.name) == getattr(scenario, field.name)
                for field in fields(Simulated)
            )


def test_the_error_names_the_first_invalid_point() -> None:
    sweep = {"cluster.down": [[0], [4]], "network.loss": [0, 0.1], "cluster.nodes": [7, 5, 3]}
    spec = Spec.from_dict({"sweep": sweep}, "wan.toml")
    with pytest.raises(
        InputError,
        match=r"down must have ids below cluster.nodes \(3\), not 4 "
        r"\(point 8: cluster.down = \[4\], network.loss = 0, cluster.nodes = 3\)",
    ):
        spec.validate()


def test_the_error_suggests_to_exclude_a_combination() -> None:
    hint = "; use [[exclude]] to leave out this combination"

    def refusal(**tables: Any) -> str:
        with pytest.raises(InputError) as caught:
            Spec.from_dict(tables, "wan.toml").validate()
        return str(caught.value)

    clash = {"cluster.nodes": [5, 3], "network.loss": [0, 0.1], "cluster.down": [[0], [4]]}
    assert refusal(sweep=clash).endswith(f"network.loss = 0, cluster.down = [4]){hint}")
    # Excluding a value that is never valid would be the wrong advice.
    assert hint not in refusal(sweep={"cluster.nodes": [5, 3], "cluster.down": [[0], [-1]]})
    assert hint not in refusal(sweep={"cluster.nodes": [5, 3], "network.loss": [0, 2]})
    assert hint not in refusal(point=[{"cluster.nodes": 3, "cluster.down": [4]}])


def test_rejected_combinations_can_be_left_out() -> None:
    sweep = {"cluster.nodes": [3, 5], "cluster.down": [[0], [4]], "network.loss": [0, 0.1]}
    spec, reasons = Spec.from_dict({"sweep": sweep}).without_conflicts()
    assert spec.size == 6
    assert [spec.point(i).values["cluster.nodes"] for i in range(6)] == [3, 3, 5, 5, 5, 5]
    assert len(reasons) == 2
    assert reasons[0].startswith("cluster.down: value [4]: ")
    spec.validate()
    # A value that is never valid is a mistake.
    with pytest.raises(InputError, match=r"network.loss: value 2"):
        Spec.from_dict({"sweep": {**sweep, "network.loss": [0, 2]}}).without_conflicts()


def test_excluded_points_may_be_invalid() -> None:
    tables: dict[str, Any] = {
        "sweep": {"cluster.nodes": [3, 5], "cluster.down": [[0], [4]], "network.loss": [0, 0.1]}
    }
    with pytest.raises(InputError, match="point 2"):
        Spec.from_dict(tables).validate()
    tables["exclude"] = [{"cluster.nodes": 3, "cluster.down": [4]}]
    Spec.from_dict(tables).validate()


def test_the_base_alone_may_be_invalid(folder: Path) -> None:
    base = {"network": {"matrix_ms": "three.csv"}, "protocol": {"priorities": [1, 2, 3]}}
    spec = Spec.from_dict({"base": base, "sweep": {"cluster.nodes": [3]}}, folder=folder)
    spec.validate()
    assert spec.scenario(0).network.matrix is not None
    assert spec.to_dict()["base"] is None


def test_validation_reports_its_progress(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("raftfast.sweeps.specs.validation._PROGRESS_EVERY", 2)
    sweep = {"network.loss": [0, 0.1, 0.2, 0.3]}
    spec = Spec.from_dict({"sweep": sweep, "point": [{"cluster.nodes": 3}]})
    seen: list[tuple[int, int]] = []
    spec.validate(lambda done, total: seen.append((done, total)))
    assert seen == [(0, 5), (2, 5), (4, 5), (5, 5)]
    # A valid spec is not checked again.
    seen.clear()
    spec.validate(lambda done, total: seen.append((done, total)))
    assert seen == [(5, 5)]


def test_a_ping_file_sets_the_loss_unless_the_point_does(tmp_path: Path) -> None:
    (tmp_path / "ping.txt").write_text(PING, "utf-8")
    base = {"network": {"loss": 0.2}}
    distributions = [5, {"ping": "ping.txt"}]
    spec = Spec.from_dict(
        {"base": base, "sweep": {"network.latency_ms": distributions}}, folder=tmp_path
    )
    assert spec.scenario(0).network.loss == 0.2
    assert spec.scenario(1).network.loss == 0.5
    tables = {
        "base": base,
        "sweep": {"network.latency_ms": distributions, "network.loss": [0, 0.3]},
    }
    spec = Spec.from_dict(tables, folder=tmp_path)
    assert [spec.scenario(i).network.loss for i in range(4)] == [0, 0.3, 0, 0.3]
