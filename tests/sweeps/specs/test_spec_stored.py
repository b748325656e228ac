"""Stored specs, their fingerprints, and the differences between two specs."""

import json
import pickle
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

import raftfast
from raftfast.errors import InputError
from raftfast.sweeps.specs.axes import parse_list
from raftfast.sweeps.specs.spec import Spec, template

PING = """PING 10.0.0.2 (10.0.0.2) 56(84) bytes of data.
64 bytes from 10.0.0.2: icmp_seq=2 ttl=64 time=8.00 ms

--- 10.0.0.2 ping statistics ---
4 packets transmitted, 1 received, 75% packet loss, time 3004ms
"""
MATRIX = "0,10,20\n10,0,30\n20,30,0\n"

SPEC = """
name = "all files there are"
trials = 20
[adaptive]
max_trials = 50
[base]
file = "base.toml"
node.process_ms = { samples = "costs.csv" }
[sweep]
network.latency_ms = [3, { ping = "ping.txt" }, { mixture = [[0.5, { samples = "slow.csv" }],
                      [0.5, 1]] }]
timeouts.timer = ["redraw", "keep"]
[[zip]]
cluster.nodes = [3, 5]
network.link = [[], [{ from = 0, to = [1, 2], latency_ms = { samples = "slow.csv", plus = 1 } }]]
[[exclude]]
cluster.nodes = 5
timeouts.timer = "keep"
[[point]]
name = "a matrix"
network.matrix_ms = "three.csv"
cluster.nodes = 3
[[point]]
scenario.kind = "steady"
scenario.event = [{ do = "crash", who = "leader", at_ms = 5, for_ms = { samples = "slow.csv" } }]
stop.duration_ms = 500
[[point]]
preset = "etcd-3.4"
file = "plain.toml"
under = "slow-disk"
"""
PLAIN = SPEC[: SPEC.index('[[point]]\npreset = "etcd-3.4"')]
"""Without the point that has another preset and file."""

FILES = {
    "wan.toml": SPEC,
    "base.toml": "preset = 'paper'\n[node]\npersist_ms = { samples = 'costs.csv' }\n",
    "plain.toml": "timeouts.heartbeat_ms = 60\n",
    "costs.csv": "one_way_ms\n0.5\n0.75\n",
    "slow.csv": "9\n12\n",
    "ping.txt": PING,
    "three.csv": MATRIX,
}


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    """A folder with FILES."""
    folder = tmp_path / "spec"
    folder.mkdir()
    for name, text in FILES.items():
        (folder / name).write_text(text, "utf-8")
    return folder


def load(folder: Path, **options: Any) -> Spec:
    """The spec of a folder."""
    return Spec.load(folder / "wan.toml", **options)


def stored(spec: Spec) -> dict[str, Any]:
    """Return the stored spec after a round trip through JSON."""
    tables: dict[str, Any] = json.loads(json.dumps(spec.to_dict(), allow_nan=False))
    return tables


def test_a_stored_spec_needs_no_files(folder: Path) -> None:
    spec = load(folder)
    spec.validate()
    expected = [spec.scenario(i) for i in range(spec.size)]
    tables = stored(spec)
    shutil.rmtree(folder)
    again = Spec.from_resolved(tables)
    again.validate()
    assert again.size == spec.size == 12
    assert again.keys == spec.keys
    assert list(again.points()) == list(spec.points())
    assert [again.scenario(i) for i in range(again.size)] == expected
    assert (again.name, again.seed, again.trials) == ("all files there are", 1, 20)
    assert again.adaptive == spec.adaptive
    assert again.source == spec.source
    assert again.fingerprint() == spec.fingerprint()
    assert again.differences(spec) == []
    assert stored(again) == tables


def test_a_spec_reads_its_files_once(folder: Path) -> None:
    spec = load(folder)
    shutil.rmtree(folder)
    spec.validate()
    assert spec.scenario(9).network.matrix == ((0, 10, 20), (10, 0, 30), (20, 30, 0))
    assert stored(spec)["base"]["node"]["process_ms"] == {"samples": str(folder / "costs.csv")}


@pytest.mark.slow
def test_a_stored_point_runs_as_before(folder: Path, engine: str) -> None:
    spec = load(folder)
    tables = stored(spec)
    digests = [raftfast.run(spec.scenario(i), engine=engine).digest for i in (2, 9, 10, 11)]
    shutil.rmtree(folder)
    again = pickle.loads(pickle.dumps(Spec.from_resolved(tables)))
    for i, digest in zip((2, 9, 10, 11), digests, strict=True):
        assert raftfast.run(again.scenario(i), engine=engine).digest == digest


def test_the_template_can_be_stored_with_options(tmp_path: Path) -> None:
    (tmp_path / "sweep.toml").write_text(template(), "utf-8")
    axes = [parse_list("network.loss=0,0.05"), parse_list("network.duplicate=0,0.1")]
    spec = Spec.load(tmp_path / "sweep.toml", ["cluster.log=distinct"], axes)
    again = Spec.from_resolved(stored(spec))
    assert list(again.points()) == list(spec.points())
    assert again.scenario(5) == spec.scenario(5)
    assert again.fingerprint() == spec.fingerprint()
    assert stored(spec)["base"]["cluster"]["log"] == "distinct"


def test_samples_are_stored_with_their_values() -> None:
    sample = {"method": "latin-hypercube", "points": 4, "keys": {"network.loss": {"log": [0.1, 1]}}}
    spec = Spec.from_dict({"sample": sample})
    tables = stored(spec)
    assert tables["sampling"] == {"method": "latin-hypercube", "points": 4}
    assert tables["axes"][0]["values"] == [[p.values["network.loss"] for p in spec.points()]]
    assert list(Spec.from_resolved(tables).points()) == list(spec.points())


@pytest.mark.parametrize(
    "change",
    [
        pytest.param(lambda tables: tables.pop("axes"), id="no-axes"),
        pytest.param(lambda tables: tables.update(format=0), id="format-zero"),
        pytest.param(lambda tables: tables.update(seed="one"), id="seed-as-string"),
        pytest.param(lambda tables: tables["contents"][0].pop("folder"), id="no-folder"),
        pytest.param(lambda tables: tables["contents"][0].update(law={"law": 3}), id="invalid-law"),
    ],
)
def test_invalid_stored_specs_are_rejected(
    folder: Path, change: Callable[[dict[str, Any]], None]
) -> None:
    tables = stored(load(folder))
    change(tables)
    with pytest.raises(InputError) as caught:
        Spec.from_resolved(tables)
    assert "\n" not in str(caught.value)


# Changes that keep the fingerprint, and others: the file, a text in it, and its replacement.
SAME = [
    ("wan.toml", 'name = "all files there are"', 'name = "other"'),
    ("wan.toml", "trials = 20", "trials = 30"),
    ("wan.toml", "max_trials = 50", "max_trials = 60\nmetric = 'messages.p50'"),
    ("wan.toml", '"a matrix"', '"the matrix"'),
    ("wan.toml", "[3, {", "[3.0, {"),
    ("wan.toml", "[base]", "# A comment.\n[base]\n"),
    ("wan.toml", 'cluster.nodes = 5\ntimeouts.timer = "keep"', 'timeouts.timer = "keep"\n'
     "cluster.nodes = 5.0"),
    ("base.toml", "[node]", "name = 'base'\ntrials = 7\n[node]"),
    ("costs.csv", "0.75", "0.750  # measured"),
    ("three.csv", MATRIX, MATRIX.replace(",", ";")),
]  # fmt: skip
OTHER = [
    ("wan.toml", "trials = 20", "trials = 20\nseed = 2", "seed: 2 here, 1 there"),
    ("wan.toml", "trials = 20", "trials = 20\ncommon_random_numbers = false",
     "common_random_numbers: false here, true there"),
    ("wan.toml", "[3, {", "[4, {", "sweep.network.latency_ms: [0] is 4 here, 3 there"),
    ("wan.toml", '["redraw", "keep"]', '["redraw", "keep", "fixed"]', "sweep.timeouts.timer: "),
    ("wan.toml", "cluster.nodes = 3\n", "cluster.nodes = 3\nnetwork.loss = 0.1\n", "point[0]."),
    ("wan.toml", '[[exclude]]\ncluster.nodes = 5\ntimeouts.timer = "keep"\n', "", "exclude: "),
    ("wan.toml", "[base]", "[base]\nnetwork.loss = 0.1", "base.network.loss: 0.1 here, unset "),
    ("wan.toml", 'under = "slow-disk"', 'under = "deaf"', "point[2].under: "),
    ("wan.toml", 'file = "base.toml"', 'file = "base.toml"\nunder = "deaf"', "base.under: "),
    ("base.toml", "paper", "etcd-3.4", "base.file: timeouts.election_ms: 1000..2000 here, "),
    ("base.toml", "[node]", "seed = 3\n[node]", "seed: 3 here, 1 there"),
    ("plain.toml", "60", "61", "file plain.toml: timeouts.heartbeat_ms: 61 here, 60 there"),
    ("costs.csv", "0.75", "0.76", "base.node.process_ms: a file with contents "),
    ("slow.csv", "12", "13", "sweep.network.latency_ms: [2] is a file with contents "),
    ("ping.txt", "4 packets", "5 packets", "sweep.network.latency_ms: [1] is a file with "),
    ("three.csv", "30", "31", "point[0]."),
]  # fmt: skip


@pytest.mark.sampled
@pytest.mark.parametrize(("name", "old", "new"), SAME)
def test_irrelevant_changes_keep_the_fingerprint(
    folder: Path, name: str, old: str, new: str
) -> None:
    before = load(folder)
    text = (folder / name).read_text("utf-8")
    assert old in text
    (folder / name).write_text(text.replace(old, new, 1), "utf-8")
    assert load(folder).differences(before) == []
    assert load(folder).fingerprint() == before.fingerprint()


@pytest.mark.slow
@pytest.mark.parametrize(("name", "old", "new", "line"), OTHER)
def test_relevant_changes_alter_the_fingerprint(
    folder: Path, name: str, old: str, new: str, line: str
) -> None:
    before = load(folder)
    text = (folder / name).read_text("utf-8")
    assert old in text
    (folder / name).write_text(text.replace(old, new, 1), "utf-8")
    after = load(folder)
    assert after.fingerprint() != before.fingerprint()
    lines = after.differences(before)
    assert any(one.startswith(line) for one in lines), lines
    assert all("\n" not in one and len(one) < 250 for one in lines)


def test_the_fingerprint_is_the_same_in_every_version() -> None:
    """Otherwise a new version could not continue the sweeps of an old one."""
    spec = Spec.from_dict(
        {
            "base": {"cluster": {"nodes": 3}, "under": "deaf"},
            "sweep": {"network.loss": {"start": 0, "stop": 1, "num": 3}},
        }
    )
    assert spec.fingerprint() == "979cc10ef081c594d3391e503f315314e60b326e592929652b294d77c6ce314d"


def test_moving_files_and_keys_keeps_the_fingerprint(folder: Path, tmp_path: Path) -> None:
    (folder / "wan.toml").write_text(PLAIN, "utf-8")
    before = load(folder)
    other = tmp_path / "elsewhere"
    shutil.copytree(folder, other)
    (other / "base.toml").write_text("preset = 'paper'\n", "utf-8")
    text = PLAIN.replace("[base]", "[base]\nnode.persist_ms = { samples = 'moved.csv' }")
    (other / "wan.toml").write_text(text, "utf-8")
    (other / "costs.csv").rename(other / "moved.csv")
    (other / "wan.toml").write_text(text.replace("costs.csv", "moved.csv"), "utf-8")
    assert load(other).differences(before) == []


def scenarios(spec: Spec) -> list[raftfast.Scenario]:
    """Return the scenarios of all points."""
    return [spec.scenario(i) for i in range(spec.size)]


NODES = {"cluster.nodes": [3, 5]}
SLOW = {"node": {"persist_ms": 30}}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("one", "other"),
    [
        # A built-in scenario is between the file and the keys of [base].
        pytest.param(
            {"base": {"file": "slow.toml", "under": "slow-disk"}, "sweep": NODES},
            {"base": {**SLOW, "under": "slow-disk"}, "sweep": NODES},
            id="scenario-in-base",
        ),
        pytest.param(
            {"base": {"file": "slow.toml"}, "sweep": {"under": ["slow-disk", "deaf"]}},
            {"base": SLOW, "sweep": {"under": ["slow-disk", "deaf"]}},
            id="swept-scenario",
        ),
        # The file or preset of a point replaces that of [base], but not its keys.
        pytest.param(
            {"base": {"file": "slow.toml"}, "sweep": NODES, "point": [{"file": "plain.toml"}]},
            {"base": SLOW, "sweep": NODES, "point": [{"file": "plain.toml"}]},
            id="file-in-point",
        ),
        pytest.param(
            {"base": {"preset": "etcd-3.4"}, "sweep": NODES, "point": [{"preset": "paper"}]},
            {"base": {"preset": "paper"}, "sweep": NODES, "point": [{"preset": "paper"}]},
            id="preset-in-point",
        ),
    ],
)
def test_the_layer_of_a_key_matters_if_points_have_layers_in_between(
    folder: Path, one: dict[str, Any], other: dict[str, Any]
) -> None:
    (folder / "slow.toml").write_text("node.persist_ms = 30\n", "utf-8")
    specs = [Spec.from_dict(tables, folder=folder) for tables in (one, other)]
    assert scenarios(specs[0]) != scenarios(specs[1])
    assert specs[0].fingerprint() != specs[1].fingerprint()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("one", "other"),
    [
        pytest.param(
            {"zip": [{"cluster.nodes": [3, 5], "network.loss": [0, 0.1]}]},
            {"zip": [{"network.loss": [0, 0.1], "cluster.nodes": [3, 5]}]},
            id="zip-order",
        ),
        pytest.param(
            {"sweep": {"timeouts.election_ms": [200, [150, 300]]}},
            {"sweep": {"timeouts.election_ms": [[200, 200], [150, 300]]}},
            id="constant-range-in-axis",
        ),
        pytest.param(
            {"base": {"timeouts": {"election_ms": 200}}, "sweep": NODES},
            {"base": {"timeouts": {"election_ms": [200, 200.0]}}, "sweep": NODES},
            id="constant-range-in-base",
        ),
        pytest.param(
            {"sweep": {"network.latency_ms": [{"samples": "slow.csv"}, 1]}},
            {"sweep": {"network.latency_ms": [{"samples": "again.csv"}, 1]}},
            id="copied-samples",
        ),
        pytest.param(
            {"sweep": {"network.latency_ms.samples": ["slow.csv", "costs.csv"]}},
            {"sweep": {"network.latency_ms.samples": ["again.csv", "costs.csv"]}},
            id="copied-samples-by-dotted-key",
        ),
        pytest.param(
            {"base": {"file": "plain.toml"}, "sweep": {"file": ["base.toml"]}},
            {"sweep": {"file": ["base.toml"]}},
            id="replaced-base-file",
        ),
    ],
)
@pytest.mark.parametrize("common", [True, False])
def test_equivalent_specs_have_the_same_fingerprint(
    folder: Path, one: dict[str, Any], other: dict[str, Any], common: bool
) -> None:
    """And the same seeds, also without common random numbers."""
    (folder / "again.csv").write_text(FILES["slow.csv"], "utf-8")
    specs = [
        Spec.from_dict({"common_random_numbers": common, **tables}, folder=folder)
        for tables in (one, other)
    ]
    assert scenarios(specs[0]) == scenarios(specs[1])
    assert specs[0].differences(specs[1]) == []


def test_files_in_options_do_not_change_the_fingerprint(
    folder: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """So that shards of two copies of a folder can be merged."""
    copy = tmp_path / "copy"
    shutil.copytree(folder, copy)
    specs = []
    for place in (folder, copy):
        monkeypatch.chdir(place)
        distributions = "network.latency_ms={samples=slow.csv},{mixture=[[1,{ping=ping.txt}]]}"
        axes = [parse_list("file=base.toml,plain.toml"), parse_list(distributions)]
        specs.append(Spec.from_dict({"common_random_numbers": False}, axes=axes))
    assert list(specs[0].points()) == list(specs[1].points())
    assert specs[0].point(0).values["file"] == "base.toml"
    assert specs[0].differences(specs[1]) == []
    assert scenarios(specs[0]) == scenarios(specs[1])


def test_a_loss_replaced_by_a_ping_file_changes_the_fingerprint(folder: Path) -> None:
    """It would take effect in a point with another latency."""
    (folder / "wan.toml").write_text(
        "[base]\nfile = 'base.toml'\nnetwork.latency_ms = { ping = 'ping.txt' }\n"
        "[sweep]\ncluster.nodes = [3]",
        "utf-8",
    )
    (folder / "base.toml").write_text("network.loss = 0.1", "utf-8")
    below = load(folder)
    (folder / "base.toml").write_text("", "utf-8")
    (folder / "wan.toml").write_text(
        "[base]\nnetwork = { loss = 0.1, latency_ms = { ping = 'ping.txt' } }\n"
        "[sweep]\ncluster.nodes = [3]",
        "utf-8",
    )
    beside = load(folder)
    assert below.scenario(0).network.loss == 0.5
    assert beside.scenario(0).network.loss == 0.1
    assert len(beside.differences(below)) == 1


def test_a_file_that_cannot_be_read_has_no_fingerprint(folder: Path) -> None:
    (folder / "slow.csv").unlink()
    with pytest.raises(InputError, match=r"slow.csv: no such file"):
        load(folder).fingerprint()


def test_keys_that_override_a_strategy_still_do_so_in_a_stored_sweep():
    keys = raftfast.Scenario.of("paper").description.with_keys(keys={"timer": "keep"})
    base = raftfast.Scenario.described(keys.with_keys(strategy="quick-retry"))
    spec = Spec.from_dict({"base": base, "sweep": {"nodes": [3, 5]}})
    stored = Spec.from_resolved(spec.to_dict())
    assert stored.scenario(0) == spec.scenario(0)
    assert stored.to_dict() == spec.to_dict()
