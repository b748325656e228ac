"""The errors of invalid specs: one line with the file, the key, and what is valid."""

import os
from pathlib import Path
from typing import Any

import pytest

from raftfast import Scenario
from raftfast.errors import InputError
from raftfast.sweeps.specs.axes import POINTS_MAX, parse_list, parse_range
from raftfast.sweeps.specs.spec import Spec

NODES = "[sweep]\ncluster.nodes = [3, 5]\n"


def refusal(folder: Path, text: str, **options: Any) -> str:
    """Return the error of a spec with this text, without the folder's name."""
    path = folder / "wan.toml"
    path.write_text(text, encoding="utf-8")
    with pytest.raises(InputError) as caught:
        Spec.load(path, **options).validate()
    assert caught.value.exit_code == 2
    message = str(caught.value)
    assert "\n" not in message
    return message.replace(f"{folder}{os.sep}", "")


BAD_SPECS = {
    # The spec as a whole.
    "": "wan.toml: is empty; must be a TOML file with a scenario or a sweep file",
    "[sweep": "wan.toml: line 1, column 7: is not valid TOML",
    "seed = 1": "wan.toml: sweep: nothing varies; add [sweep], [[zip]], [[point]] or [sample]",
    "[sweep]": "wan.toml: sweep: nothing varies",
    f"[cluster]\nnodes = 3\n{NODES}": "wan.toml: cluster: unknown key; keys of a scenario belong",
    "preset = 'paper'\n[base]": "wan.toml: preset: unknown key; keys of a scenario belong in",
    "preset = 'paper'": "wan.toml: is a scenario, in which nothing varies; pass a dict",
    "preset = 'papier'": 'wan.toml: preset: value "papier": unknown preset; did you mean paper?',
    "[cluster]\nnode = 3": "wan.toml: cluster.node: unknown key; did you mean cluster.nodes?",
    "[swep]\ncluster.nodes = [3]": "wan.toml: swep: unknown key; did you mean sweep?",
    "trial = 3": "wan.toml: trial: unknown key; did you mean trials?",
    f"trials = 0\n{NODES}": "wan.toml: trials: value 0: must be a whole number from 1",
    f"seed = -1\n{NODES}": "wan.toml: seed: value -1: must be a whole number from 0",
    f"name = 3\n{NODES}": "wan.toml: name: value 3: must be a string",
    f"common_random_numbers = 1\n{NODES}": "wan.toml: common_random_numbers: value 1: must be true "
    "or false",
    # [base]
    f"base = 3\n{NODES}": "wan.toml: base: value 3: must be a table, [base]",
    f"[base]\nseed = 3\n{NODES}": "wan.toml: base.seed: is the same for all points; move it to the",
    f"[base]\npreset = 'etc'\n{NODES}": 'wan.toml: base.preset: value "etc": unknown preset',
    f"[base]\npreset = 3\n{NODES}": "wan.toml: base.preset: value 3: must be the name of a preset",
    f"[base]\nfile = 'no.toml'\n{NODES}": 'wan.toml: base.file: value "no.toml": no.toml: no such',
    f"[base]\nunder = 'crash'\n{NODES}": 'wan.toml: base.under: value "crash": unknown scenario',
    f"[base]\ncluster.node = 3\n{NODES}": "wan.toml: [base]: cluster.node: unknown key; did you "
    "mean cluster.nodes?",
    f"[base]\nnetwork.loss = 2\n{NODES}": "wan.toml: [base]: network.loss: value 2: must be a "
    "number between 0 and 1 (point 0: cluster.nodes = 3)",
    # [sweep] and [[zip]]
    "sweep = [3]": "wan.toml: sweep: value [3]: must be a table",
    "[sweep]\ncluster.node = [3]": "wan.toml: sweep.cluster.node: unknown key; did you mean "
    "cluster.nodes?",
    "[sweep]\ncluster = [3]": "wan.toml: sweep.cluster: is a table; name a key of it, such as "
    "cluster.nodes",
    "[sweep]\ntrials = [3, 5]": "wan.toml: sweep.trials: is the same for all points",
    "[sweep]\ncluster.nodes = 3": "wan.toml: sweep.cluster.nodes: value 3: must be a list of",
    "[sweep]\ncluster.nodes = []": "wan.toml: sweep.cluster.nodes: value []: must have at least",
    "[sweep]\ncluster.nodes = [3, 5, 3]": "wan.toml: sweep.cluster.nodes: value 3: is given twice",
    "[sweep]\ncluster.nodes = { log = [3, 5], num = 9 }": "wan.toml: sweep.cluster.nodes: value 3",
    "[sweep]\ncluster.nodes = { start = 3, stop = 9 }": "wan.toml: sweep.cluster.nodes: value",
    "[sweep]\nnetwork.loss = { start = 0, stop = 1, step = 0 }": "wan.toml: sweep.network.loss: "
    "value {",
    "[sweep]\ncluster.nodes = [3]\n'cluster.nodes' = [5]": "wan.toml: sweep.cluster.nodes: is "
    "given twice",
    f"{NODES}[[zip]]\ncluster.nodes = [3, 5]": "wan.toml: cluster.nodes: varies in two axes",
    f"{NODES}[zip]\nnetwork.loss = [0]": "wan.toml: zip: value",
    "[sweep]\n'network.latency_ms.plus' = [0, 1]\n[[zip]]\nnetwork.latency_ms = [5]": "wan.toml: "
    "network.latency_ms: sets a part of the same value as network.latency_ms.plus, which varies, "
    "too; put both into one [[zip]], or vary the whole value",
    "[sweep]\n'network.latency_ms.plus' = [0, 1]\nnetwork.latency_ms = [5]": "wan.toml: sweep."
    "network.latency_ms: network.latency_ms and a part of it are both given; give one of the two",
    "[[point]]\nnetwork.latency_ms = 5\n'network.latency_ms.plus' = 1": "wan.toml: point[0]."
    "network.latency_ms.plus: network.latency_ms and a part of it are both given",
    "[sweep]\n'network.latency_ms.plus' = [0, 1]": "wan.toml: network.latency_ms: has no distr",
    "[sweep]\n'network.latency_ms.uniform' = [[1, 2], [2, 1]]": "wan.toml: network.latency_ms."
    "uniform: value [2, 1]: must be [low, high] with low <= high (point 1: ",
    "[sweep]\n'cluster.nodes.most' = [3]": "wan.toml: sweep.cluster.nodes.most: unknown key; "
    "cluster.nodes has no parts",
    "[sweep]\n'trials.x' = [3]": "wan.toml: sweep.trials.x: unknown key; trials has no parts",
    f"{NODES}[[zip]]": "wan.toml: zip[0]: has no key",
    "[[zip]]\nnode.process_ms = [0, 1]\nnode.persist_ms = [0]": "wan.toml: zip[0]: all keys "
    "must have the same number of values, not node.process_ms 2, node.persist_ms 1",
    "[[zip]]\nnode.process_ms = [0, 1]\nnode.proces = [0, 1]": "wan.toml: zip[0].node.proces: "
    "unknown key",
    # [[exclude]]
    f"{NODES}[[exclude]]\nnetwork.loss = 0": "wan.toml: exclude[0].network.loss: does not vary; "
    "the keys that vary are cluster.nodes",
    f"{NODES}[[exclude]]\ncluster.nodes = 7": "wan.toml: exclude[0].cluster.nodes: value 7: no "
    "point has this value; the values are 3, 5",
    f"{NODES}[[exclude]]": "wan.toml: exclude[0]: has no key",
    f"{NODES}[[exclude]]\ncluster.nodes = 3\n[[exclude]]\ncluster.nodes = 5": "wan.toml: exclude: "
    "excludes every point of the grid",
    "[[zip]]\nnode.process_ms = [0, 1]\nnode.persist_ms = [0, 1]\n[[exclude]]\n"
    "node.process_ms = 0\nnode.persist_ms = 1": "wan.toml: exclude[0]: value {",
    "[sweep]\n'' = [1, 2]": "wan.toml: sweep.: unknown key",
    # [[point]] and [sample]
    "point = 3": "wan.toml: point: value 3: must be a list of tables, [[point]]",
    "[[point]]": "wan.toml: point[0]: has no key",
    "[[point]]\nname = 3\ncluster.nodes = 3": "wan.toml: point[0].name: value 3: must be a string",
    "[[point]]\ncluster.nods = 3": "wan.toml: point[0].cluster.nods: unknown key",
    "[sample]\npoints = 3": "wan.toml: sample.keys: is missing",
    # [adaptive]
    f"[adaptive]\nmetrics = 3\n{NODES}": "wan.toml: adaptive.metrics: unknown key; did you mean "
    "metric?",
    f"[adaptive]\nmetric = 'election_ms.p95'\n{NODES}": "wan.toml: adaptive.metric: value "
    '"election_ms.p95": must be COLUMN.mean',
    f"[adaptive]\nprecision = 0\n{NODES}": "wan.toml: adaptive.precision: value 0: must be a "
    "number above 0",
    f"[adaptive]\n{NODES}": "wan.toml: adaptive.max_trials: is missing",
    f"trials = 5\n[adaptive]\nmax_trials = 4\n{NODES}": "wan.toml: adaptive.max_trials: value 4: "
    "must be at least trials (5)",
    f"[adaptive]\nmetric = 'rate.availability'\nmax_trials = 20_000\n{NODES}": "wan.toml: "
    'adaptive.metric: value "rate.availability": needs stop.on = "duration"; otherwise, use '
    "unavailable_ms (point 0: cluster.nodes = 3)",
    # Values, and values together.
    "[sweep]\nnetwork.loss = [0, 0.5, 1.5]": "wan.toml: network.loss: value 1.5: must be a number "
    "between 0 and 1 (point 2: network.loss = 1.5)",
    "[sweep]\ncluster.nodes = { start = 3, stop = 4, step = 0.5 }": "wan.toml: cluster.nodes: "
    "value 3.5: must be a whole number from 1 to 1023 (point 1: cluster.nodes = 3.5)",
    "[sweep]\ncluster.nodes = [3, 5]\ncluster.down = [[4]]": "wan.toml: cluster.down: value [4]: "
    "down must have ids below cluster.nodes (3), not 4 (point 0: cluster.nodes = 3, cluster.down "
    "= [4])",
    "[sweep]\npreset = ['paper', 'papers']": 'wan.toml: preset: value "papers": unknown preset',
    "[sweep]\npreset = [1]": "wan.toml: preset: value 1: must be the name of a preset, a string",
    "[sweep]\nnetwork.latency_ms = [1, { samples = 'no.csv' }]": "wan.toml: "
    "network.latency_ms.samples: no.csv: no such file (point 1: ",
    "[sweep]\nnetwork.latency_ms = [1]\nnetwork.matrix_ms = ['a.csv']": "wan.toml: "
    'network.matrix_ms: value "a.csv": cannot be combined with network.latency_ms (poi',
    "[base]\nfile = '~nobody/a.toml'\n[sweep]\nseed = [1, 2]": "wan.toml: base.file: value "
    '"~nobody/a.toml": ',
    "[base]\nunder = 'bridge'\n[sweep]\ncluster.nodes = [3, 2]": 'wan.toml: under: value "bridge": '
    "needs cluster.nodes of 3 or more, not 2 (point 1: cluster.nodes = 2)",
    "[[point]]\ncluster.nodes = 3\n[[point]]\nname = 'none'\ncluster.nodes = 0": "wan.toml: "
    'cluster.nodes: value 0: must be a whole number from 1 to 1023 (point 1 "none": cluster.nodes '
    "= 0)",
    "[base]\nscenario.kind = 'leader-crash'\n[sweep]\ntimeouts.heartbeat_ms = [50, 150]": "wan.toml"
    ": timeouts.heartbeat_ms: value 150: heartbeat_ms (150) must be below the shortest election "
    "timeout (150) if a trial begins with a leader, or followers time out between two heartbeats "
    "and no leader lasts; heartbeat=election.low/3 ties the interval to the timeout "
    "(point 1: timeouts.heartbeat_ms = 150)",
    f"[sweep]\nseed = {{ start = 0, stop = {POINTS_MAX}, step = 1 }}": "wan.toml: sweep.seed: val",
    "[sweep]\nseed = { start = 1, stop = 4000, step = 1 }\nnetwork.loss = { start = 0, stop = 1, "
    "num = 4000 }": "wan.toml: sweep: 4,000 x 4,000 combinations are 16,000,000 points; "
    "a sweep can have at most 10,000,000",
}


@pytest.mark.parametrize(("text", "message"), BAD_SPECS.items(), ids=range(len(BAD_SPECS)))
def test_invalid_specs_are_rejected(tmp_path: Path, text: str, message: str) -> None:
    assert refusal(tmp_path, text).startswith(message)


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"overrides": ["cluster.node=7"]}, "-p: cluster.node: unknown key"),
        ({"overrides": ["network.loss=7"]}, "-p: network.loss: value 7: must be a number between"),
        ({"overrides": ["trials=0"]}, "-p: trials: value 0: must be a whole number"),
        (
            {"axes": [parse_list("node.process_ms=1,2")]},
            "-L: node.process_ms: varies together with other",
        ),
        (
            {"axes": [parse_list("node.process_ms.constant=1,2")]},
            "-L: node.process_ms.constant: sets a part of the same value as node.process_ms, which",
        ),
        (
            {"axes": [parse_list("network.latency_ms.plus=1,2")]},
            "-L: network.latency_ms: has no distribution",
        ),
        (
            {"axes": [parse_list("network.loss=1,2")]},
            "-L: network.loss: value 2: must be a number between 0 and 1 (point 1 of wan.toml: ",
        ),
        (
            {"axes": [parse_list("network.loss=0,1"), parse_range("network.loss=0..1")]},
            "-P: network.loss: is given twice",
        ),
        (
            {"axes": [parse_list("cluster.nodes=0,3")]},
            "-L: cluster.nodes: value 0: must be a whole number from 1 to 1023 (point 0 of wan.t",
        ),
    ],
)
def test_invalid_options_are_rejected(
    tmp_path: Path, options: dict[str, Any], message: str
) -> None:
    text = f"{NODES}[[zip]]\nnode.process_ms = [0, 1]\nnode.persist_ms = [0, 1]\n"
    if "overrides" not in options:
        text += "[[exclude]]\ncluster.nodes = 5\n"
    assert refusal(tmp_path, text, **options).startswith(message)


def test_a_preset_replaces_the_preset_that_a_file_names(tmp_path: Path) -> None:
    (tmp_path / "base.toml").write_text("preset = 'etcd'\nnodes = 3", "utf-8")
    tables = {"base": {"file": "base.toml"}, "sweep": {"preset": ["paper"]}}
    assert Spec.from_dict(tables, folder=tmp_path).scenario(0) == Scenario.of("paper", nodes=3)


def test_a_spec_must_be_a_table() -> None:
    with pytest.raises(InputError, match="value 3: must be a table"):
        Spec.from_dict(3)  # type: ignore[arg-type]


def test_long_errors_are_shortened() -> None:
    down = list(range(200))
    spec = Spec.from_dict({"sweep": {"cluster.down": [down], "cluster.log": [down]}})
    with pytest.raises(InputError) as caught:
        spec.validate()
    assert len(str(caught.value)) < 400
