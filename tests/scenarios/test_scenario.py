"""Scenario files: defaults, layers, errors, and the conversion back to TOML."""

import subprocess
import sys
import tomllib
from pathlib import Path
from typing import Any

import pytest

from raftfast.errors import InputError
from raftfast.scenarios import preset
from raftfast.scenarios.loading.layers import read_toml
from raftfast.scenarios.scenario import Scenario
from raftfast.scenarios.schema import KEYS
from raftfast.scenarios.values.distributions import Distribution

# The default of every key that has one.
DEFAULTS: dict[str, Any] = {
    "name": "",
    "seed": 1,
    "trials": 10_000,
    "cluster": {"nodes": 5, "down": [], "log": "equal", "quorum": "majority"},
    "timeouts": {
        "election_ms": [150, 300],
        "heartbeat_ms": 50,
        "timer": "redraw",
        "backoff": "none",
        "tick_ms": 0,
        "tick_phase": "random",
        "poll_ms": 0,
    },
    "protocol": {
        "pre_vote": "off",
        "check_quorum": False,
        "sticky": "off",
        "repoll_ms": 0,
        "step_down_timer": "keep",
        "priority": "none",
    },
    "network": {"latency_ms": {"uniform": [1, 5]}, "loss": 0, "duplicate": 0, "ordered": False},
    "node": {"process_ms": 0, "persist_ms": 0, "drift_ppm": 0},
    "scenario": {"kind": "cold-start", "crash_phase": "uniform"},
    "stop": {"on": "leader", "stable_ms": 600, "duration_ms": 60_000, "limit_ms": 60_000},
    "clients": {"lease": "none"},
}


def file(folder: Path, text: str, name: str = "wan.toml") -> Path:
    path = folder / name
    path.write_text(text, encoding="utf-8")
    return path


def refusal(call: object, *args: object, **keywords: object) -> str:
    """The one line with which a call refuses its input."""
    with pytest.raises(InputError) as caught:
        call(*args, **keywords)  # type: ignore[operator]
    message = str(caught.value)
    assert message
    assert "\n" not in message
    assert caught.value.exit_code == 2
    return message


@pytest.mark.usefixtures("cold_start")
def test_an_empty_scenario_has_the_default_values() -> None:
    scenario = Scenario.from_dict({})
    tables = scenario.to_dict()
    assert {
        **tables,
        **{
            name: {key: tables[name][key] for key in table}
            for name, table in DEFAULTS.items()
            if isinstance(table, dict)
        },
    } == DEFAULTS
    assert scenario.network.latency_ms == Distribution("uniform", (1.0, 5.0))
    assert scenario.node.process_ms == scenario.node.persist_ms
    assert scenario.node.process_ms == Distribution("constant", (0.0,))
    assert scenario.timeouts.candidate_ms is None
    assert scenario.timeouts.candidate_range_ms == (150.0, 300.0)
    assert scenario.cluster.votes_needed == 3


def test_default_preset_equals_the_defaults() -> None:
    named = Scenario.preset("default")
    assert named.replace(name="") == Scenario.from_dict({})
    tables = Scenario.from_dict({}).to_dict()
    del tables["stop"]["limit_ms"]
    assert preset.load("default") == {**tables, "name": "default"}


def test_default_preset_mentions_every_key() -> None:
    words = preset.text("default")
    assert [key for key in KEYS if key.rpartition(".")[2] not in words] == []


def test_the_paper_preset_has_the_published_timeouts() -> None:
    scenario = Scenario.preset("paper")
    assert scenario.timeouts.election_ms == (150.0, 300.0)
    assert scenario.timeouts.heartbeat_ms == 75.0
    assert scenario.scenario.kind == "leader-crash"
    source = preset.describe("paper").source
    assert source is not None
    assert "Ongaro" in source
    assert "9.3" in source


def test_every_preset_loads() -> None:
    assert preset.names() == sorted(preset.names())
    assert {"default", "paper"} <= set(preset.names())
    for name in preset.names():
        assert Scenario.preset(name).name == name


@pytest.mark.parametrize(
    ("name", "hint"),
    [
        ("papr", "did you mean paper?"),
        (
            "etc",
            "did you mean etcd-2.3, etcd-3.4, etcd-3.5, etcd-3.6 or etcd-3.7? `raftfast presets`",
        ),
        ("etcd-3", "did you mean etcd-3.4, etcd-3.5, etcd-3.6 or etcd-3.7?"),
        ("raft", "did you mean raft-rs, "),
        ("../paper", "did you mean paper?"),
        ("", "unknown preset"),
        ("zzz", "unknown preset; presets: availsim, "),
    ],
)
def test_an_unknown_preset_is_rejected_with_a_hint(name: str, hint: str, tmp_path: Path) -> None:
    assert hint in refusal(Scenario.preset, name)
    path = file(tmp_path, f'preset = "{name}"')
    message = refusal(Scenario.load, path)
    assert message.startswith(f'{path}: preset: value "{name}"')
    # Without a similar name, the error lists all names.
    assert ("did you mean" in message) != (f"presets: {', '.join(preset.names())}" in message)


# Each is tried in a file, as -p and through `replace`: the key, its value in TOML, a part of what
# is said, and the key the message names where it is not the one given.
BAD = [
    ("cluster.nodes", "0", "value 0: must be a whole number from 1 to 1023"),
    ("cluster.nodes", "1024", "value 1024: must be a whole number from 1 to 1023"),
    ("cluster.nodes", "5.5", "whole number"),
    ("cluster.nodes", "true", "not true or false"),
    ("cluster.nodes", '"five"', "not a string"),
    ("cluster.nodes", "[5]", "not a list"),
    ("cluster.nodes", "1" * 400, "whole number"),
    ("cluster.down", "[5]", "below cluster.nodes (5), not 5"),
    ("cluster.down", "[1, 1]", "each id only once"),
    ("cluster.down", "[0, 1, 2, 3, 4]", "all 5 servers are down"),
    ("cluster.down", "[-1]", "a list of ids"),
    ("cluster.down", "1", "a list of ids"),
    ("cluster.down", "[1.0]", "a list of ids"),
    ("cluster.witnesses", "[7]", "below cluster.nodes (5), not 7"),
    ("cluster.witnesses", "[0, 1, 2, 3, 4]", "one must be able to lead"),
    ("cluster.witnesses", "[1, 1]", "each id only once"),
    ("cluster.learners", "[7]", "learners must have ids below cluster.nodes (5), not 7"),
    ("cluster.learners", "[1, 1]", "each id only once"),
    ("cluster.learners", "1", "a list of ids"),
    ("cluster.learners", "[0, 1, 2, 3, 4]", "all 5 servers are learners"),
    ("cluster.log", '"equals"', 'did you mean "equal"?'),
    ("cluster.log", "[1, 2]", "5 in all, not 2"),
    ("cluster.log", "[1, 2, 3, 4, -5]", "a list of lengths from 0"),
    ("cluster.quorum", "6", "at most cluster.nodes (5), not 6"),
    ("cluster.quorum", "0", "from 1 to cluster.nodes"),
    ("cluster.quorum", '"most"', '"majority", "gist" or a number'),
    ("timeouts.election_ms", "[300, 150]", "low <= high"),
    ("timeouts.election_ms", "[150]", "a list [low, high], such as [150, 300]"),
    ("timeouts.election_ms", "[1, 2, 3]", "a list [low, high], such as [150, 300]"),
    ("timeouts.election_ms", "0", "value 0: must be one number"),
    ("timeouts.election_ms", "[0, 300]", "from 1e-6 (one nanosecond)"),
    ("timeouts.election_ms", "[1, true]", "value [1, true]: must be one number"),
    ("timeouts.election_ms", "nan", "value NaN: must be one number"),
    ("timeouts.election_ms", "[1, nan]", "value [1, NaN]: must be one number"),
    ("timeouts.election_ms", "inf", "value Infinity"),
    ("timeouts.election_ms", "1_000_000_001", "to 1e9 milliseconds"),
    ("timeouts.election_ms", "{ uniform = [1, 2] }", "not a table"),
    ("timeouts.candidate_ms", "[300, 150]", "low <= high"),
    ("timeouts.candidate_ms", '"fast"', "not a string"),
    ("timeouts.heartbeat_ms", "0", "value 0: must be a number"),
    ("timeouts.heartbeat_ms", "1e-7", "one nanosecond"),
    ("timeouts.heartbeat_ms", "[1, 2]", "not a list"),
    ("timeouts.timer", '"redraw-each-tick"', "needs a tick_ms above 0"),
    ("timeouts.server", "5", "must be a list of tables"),
    ("timeouts.server", "[5]", "must be a table"),
    ("timeouts.server", "[{ election_ms = 5 }]", "timeouts.server[0].id: is missing"),
    ("timeouts.server", "[{ id = 5 }]", "below cluster.nodes (5), not 5"),
    ("timeouts.server", "[{ id = 1 }, { id = 1 }]", "has the same id"),
    ("timeouts.server", "[{ id = 1, elction_ms = 5 }]", "did you mean election_ms?"),
    ("timeouts.server", "[{ id = 1, election_ms = [9, 5] }]", "low <= high"),
    ("timeouts.detector", '"phy"', 'did you mean "phi"?'),
    ("timeouts.first_ms", "0", "must be one number or a list"),
    ("timeouts.rank_ms", "-1", "from 0 to 1e9"),
    ("timeouts.timer", '"redrw"', 'did you mean "redraw"?'),
    ("timeouts.timer", "5", "not a number"),
    ("timeouts.backoff", '"combo"', '"rejections"'),
    ("timeouts.backoff_factor", "0.5", "from 1 to 1000"),
    ("timeouts.backoff_ms", "0", "from 1e-6"),
    ("timeouts.tick_ms", "-1", "from 0 to 1e9"),
    ("timeouts.tick_ms", "1e-9", "0 (continuous)"),
    ("timeouts.tick_ms", "300", "election_ms [150, 300) must contain a multiple of tick_ms"),
    ("timeouts.tick_phase", '"alligned"', 'did you mean "aligned"?'),
    ("timeouts.poll_ms", "-5", "must be 0, a number"),
    ("timeouts.poll_ms", "[0, 5]", "begins above 0"),
    ("timeouts.elction_ms", "5", "unknown key; did you mean timeouts.election_ms?"),
    ("timeouts.nodes", "5", "it belongs in [cluster]"),
    # Like network.matrix_ms, but nobody means that.
    ("stop.max_ms", "5", "unknown key; [stop] has on, stable_ms, duration_ms, limit_ms"),
    ("timeouts.seed", "5", "it belongs before the first table"),
    ("timeouts.qqq", "5", "[timeouts] has election_ms, candidate_ms"),
    ("protocol.pre_vote", "1", '"heartbeat-dead" or "dry-run"'),
    ("protocol.pre_vote", '"dry_run"', 'did you mean "dry-run"?'),
    ("protocol.pre_vote", '"perhaps"', 'must be "off", "on"'),
    ("protocol.check_quorum_ms", "-1", "from 0"),
    ("protocol.check_quorum", "1", 'must be true, false or "periodic", not a number'),
    ("protocol.sticky", '"until-own"', 'did you mean "until-own-timer"?'),
    ("protocol.sticky", "0", "or a number of milliseconds"),
    ("protocol.refusals", '"none"', '"explicit" or "silent"'),
    ("protocol.repoll_ms", "-1", "from 0"),
    ("protocol.on_rejection", '"give-up"', '"wait" or "follower"'),
    ("protocol.wait_for", '"most"', '"all" or "higher"'),
    ("protocol.priorities", "[1, 2]", "one number per server, 5 in all, not 2"),
    ("protocol.priorities", "[1, 2, 3, 4, -1]", "from 0"),
    ("protocol.quirks", '["gist"]', "a list of"),
    ("protocol.step_down_timer", '"drop"', '"keep" or "redraw"'),
    ("protocol.priority", "[5, 4, 3, 2, 1]", '"decay-skip" or "escape"'),
    ("network.latency_ms", "-1", "value -1: must be a number"),
    ("network.latency_ms", '"fast"', "fast"),
    ("network.loss", "1.5", "value 1.5: must be a number between 0 and 1"),
    ("network.loss", '"lots"', "not a string"),
    ("network.duplicate", "-0.1", "between 0 and 1"),
    ("network.ordered", "1", "must be true or false"),
    ("network.matrix_ms", '"gone.csv"', "no such file"),
    ("network.matrix_ms", "5", "the name of a file"),
    ("network.link", "5", "must be a list of tables"),
    ("node.process_ms", "-1", "value -1: must be a number"),
    ("node.persist", "5", "must be a table, [node.persist]"),
    ("node.persist.voter", "5", "did you mean node.persist.vote?"),
    ("node.persist.vote", "-5", "value -5: must be a number"),
    ("node.persistence", '"off"', 'must be "durable" or "none"'),
    ("node.drift_ppm", "1e6", "below 1e6"),
    ("scenario.kind", '"steadily"', 'did you mean "steady"?'),
    ("scenario.crash_phase", '"synchronized"', 'did you mean "synchronised"?'),
    ("scenario.event", "[{ at_ms = 100 }]", "scenario.event[0].do: is missing"),
    ("scenario.event", '[{ do = "crash", at_ms = 100 }]', "needs who"),
    ("scenario.event", '[{ do = "transfer", at_ms = 1, who = 1 }]', 'who must be "leader"'),
    ("scenario.event", '[{ do = "transfer", at_ms = 1, to = [1, 2] }]', "to must be one id"),
    ("scenario.event", '[{ do = "transfer", at_ms = 1, to = 5 }]', "ids must be below"),
    ("scenario.event", '[{ do = "crash", who = 7, at_ms = 100 }]', "below cluster.nodes (5)"),
    ("scenario.event", '[{ do = "crash", who = "nobody", at_ms = 100 }]', '"follower"'),
    ("scenario.event", '[{ do = "crash", who = 1 }]', "either at_ms or every_ms"),
    ("scenario.event", '[{ do = "crsh", who = 1, at_ms = 1 }]', 'did you mean "crash"?'),
    ("scenario.event", '[{ do = "heal", who = 1, at_ms = 1 }]', "cannot have who"),
    ("scenario.event", '[{ do = "restart", who = "leader", at_ms = 1 }]', 'be "random", an id'),
    ("scenario.event", '[{ do = "block", from = 1, to = 1, at_ms = 1 }]', "different servers"),
    ("scenario.event", '[{ do = "partition", groups = [[1], [1]], at_ms = 1 }]', "id only once"),
    ("stop.on", '"never"', '"leader", "followed", "committed", "stable" or "duration"'),
    ("stop.stable_ms", "0", "must be a number"),
    ("stop.limit_ms", "2000-01-01", "not a date or time"),
    ("clients.contenders", "101", "must be a whole number from 0 to 100"),
    ("seed", "-1", "from 0 to 2^64-1"),
    ("seed", "18446744073709551616", "from 0 to 2^64-1"),
    ("trials", "0", "from 1"),
    ("trials", "1.5", "whole number"),
    ("name", "5", "must be a string, not a number"),
    ("name", r'"a\nb"', "one line"),
    ("cluster", "5", "must be a table, [cluster], not a number"),
    ("network.nodes", "5", "did you mean cluster.nodes?"),
    ("clutser", "{ nodes = 5 }", "did you mean [cluster]?"),
    ("timeout", "5", "did you mean timeouts.election_ms.low?"),
    ("qqq", "5", "`raftfast presets default` shows the keys"),
]  # fmt: skip


@pytest.mark.sampled
@pytest.mark.parametrize(("key", "value", "hint"), BAD, ids=[f"{k}={v[:20]}" for k, v, _ in BAD])
def test_invalid_values_are_rejected(key: str, value: str, hint: str, tmp_path: Path) -> None:
    path = file(tmp_path, f"{key} = {value}\n")
    written = tomllib.loads(f"value = {value}")["value"]
    for message, source in (
        (refusal(Scenario.load, path), str(path)),
        (refusal(Scenario.from_dict, {}, overrides=[f"{key}={value}"]), "-p"),
        (refusal(Scenario.from_dict({}).replace, **{key: written}), "replace"),
    ):
        assert message.startswith(f"{source}: {key}")
        assert hint in message


@pytest.mark.parametrize(
    ("entry", "key", "hint"),
    [
        ("from = 0, to = 1", "network.link[0]", "must have latency_ms, loss or duplicate"),
        ("from = 0, to = 0, loss = 0.1", "network.link[0].to", "different servers"),
        ("from = [1, 2], to = 5, loss = 0.1", "network.link[0].to", "below cluster.nodes (5)"),
        ("from = 9, to = 1, loss = 0.1", "network.link[0].from", "value 9"),
        ("from = 0, loss = 0.1", "network.link[0].to", "is missing"),
        ("from = 0, to = 1, loss = 2", "network.link[0].loss", "between 0 and 1"),
        ("from = 0, to = 1, los = 0.2", "network.link[0].los", "did you mean loss?"),
        ("from = [], to = 1, loss = 0.2", "network.link[0].from", "an id or a list of ids"),
        ("from = 0, to = true, loss = 0.2", "network.link[0].to", "an id or a list of ids"),
        ("from = 0, to = 1, latency_ms = -2", "network.link[0].latency_ms", "value -2: must be"),
        ("from = 0, to = 1, one_way = 1, loss = 1", "network.link[0].one_way", "true or false"),
    ],
)
def test_invalid_links_are_rejected(entry: str, key: str, hint: str, tmp_path: Path) -> None:
    path = file(tmp_path, f"network.link = [{{ {entry} }}]")
    message = refusal(Scenario.load, path)
    assert message.startswith(f"{path}: {key}: ")
    assert hint in message


@pytest.mark.parametrize(
    ("text", "overrides", "start", "hint"),
    [
        ("cluster.nodes = 3", ["cluster.down=[4]"], "-p: cluster.down: value [4]", "(3)"),
        ("cluster.down = [4]", ["cluster.nodes=3"], "-p: cluster.nodes: value 3", "not 4"),
        ("cluster.down = [4]\ncluster.nodes = 3", ["seed=2"], "FILE: cluster.down", "(3)"),
        ("cluster.log = [1, 2, 3, 4, 5]", ["cluster.nodes=3"], "-p: cluster.nodes", "3 in all"),
        ("cluster.quorum = 4", ["cluster.nodes=3"], "-p: cluster.nodes", "at most"),
        ("timeouts.heartbeat_ms = 200", ["scenario.kind=leader-crash"], "-p: scenario.kind",
         "heartbeat_ms (200) must be below the shortest election timeout (150)"),
        ("scenario.kind = 'leader-crash'", ["timeouts.heartbeat_ms=150"],
         "-p: timeouts.heartbeat_ms: value 150", "below the shortest"),
        ("scenario.kind = 'leader-crash'", ["timeouts.election_ms=[50, 100]"],
         "-p: timeouts.election_ms: value [50, 100]", "heartbeat_ms (50)"),
        ("timeouts = {election_ms=[100, 200], tick_ms=100}", ["scenario.kind=leader-crash"],
         "-p: scenario.kind", "a timeout of 100 ms can expire one tick early"),
        ("timeouts.tick_ms = 100", ["timeouts.candidate_ms=[110, 190]"],
         "-p: timeouts.candidate_ms", "must contain a multiple of tick_ms (100)"),
        ("timeouts.tick_ms = 0.1", ["timeouts.election_ms=0.25"], "-p: timeouts.election_ms",
         "election_ms 0.25 must contain"),
        ("network.link = [{from=0, to=4, loss=1}]", ["cluster.nodes=4"], "-p: cluster.nodes",
         "below cluster.nodes (4), not 4"),
        ("stop = {on='duration', limit_ms=100}", ["seed=2"], "FILE: stop.limit_ms: value 100",
         "at least duration_ms (60000)"),
        ("stop = {on='stable', limit_ms=900}", ["stop.stable_ms=900"], "-p: stop.stable_ms",
         "above stable_ms (900)"),
        ("network = {latency_ms=1, matrix_ms='m.csv'}", [], "FILE: network.matrix_ms",
         "cannot be combined with network.latency_ms"),
        ("network.matrix_ms='m.csv'\nnetwork.matrix_rtt_ms='m.csv'", [],
         "FILE: network.matrix_rtt_ms", "cannot be combined with network.matrix_ms"),
        ("node.persist_ms=1\nnode.persist.vote=1", [], "FILE: node.persist.vote",
         "cannot be combined with node.persist_ms"),
        ("", ["node.persist_ms=1", "node.persist={vote=1}"], "-p: node.persist.vote", "combined"),
        ("preset = 'pysyncobj'", ["node.persist_ms=4"], "-p: node.persist_ms: value 4",
         'must be 0 with persistence "none"'),
        ("node.persist.vote=4", ["node.persistence=none"], "-p: node.persistence: value",
         "persist.vote must be 0"),
        ("node={persistence='none', candidacy='overlapped'}", [], "FILE: node.candidacy",
         'needs persistence "durable"'),
        ("cluster.learners=[0, 1]", ["cluster.quorum=4"], "-p: cluster.quorum",
         "number of voters (3: cluster.nodes less the learners), not 4"),
        ("cluster.quorum=4", ["cluster.learners=[0, 1]"], "-p: cluster.learners", "not 4"),
        ("cluster.learners=[0, 1]", ["cluster.down=[2, 3, 4]"], "-p: cluster.down",
         "all running servers are learners"),
        ("cluster.learners=[0]", ["cluster.witnesses=[0, 1]"], "-p: cluster.witnesses",
         "0 cannot be both"),
        ("cluster.learners=[0, 1]", ["cluster.witnesses=[2, 3, 4]"], "-p: cluster.witnesses",
         "all running voters are witnesses"),
        ("cluster.learners=[3]", ["scenario.event=[{do='transfer', at_ms=1, to=3}]"],
         "-p: scenario.event[0]", "a server that can lead; 3 cannot"),
    ],
)  # fmt: skip
def test_errors_about_several_keys_name_the_highest_layer(
    text: str, overrides: list[str], start: str, hint: str, tmp_path: Path
) -> None:
    path = file(tmp_path, f"seed = 1\n{text}")
    message = refusal(Scenario.load, path, overrides)
    assert message.startswith(start.replace("FILE", str(path)))
    assert hint in message


def test_keys_without_an_effect_are_rejected(tmp_path: Path) -> None:
    crash = Scenario.preset("paper", ["stop.duration_ms=900"])
    (error,) = crash.without_effect()
    assert str(error) == (
        "-p: stop.duration_ms: value 900: "
        'has no effect with stop.on = "leader"; it needs "duration"'
    )
    assert not crash.under("rejoin").without_effect()
    # An option can turn off what a file describes.
    path = file(tmp_path, "timeouts = {backoff = 'failures', backoff_factor = 3}")
    assert not Scenario.load(path, ["timeouts.backoff=none"]).without_effect()
    (error,) = Scenario.load(path, ["timeouts.backoff_ms=9"]).without_effect()
    assert str(error) == (
        "-p: timeouts.backoff_ms: value 9: has no effect with timeouts.backoff = "
        '"failures"; it needs "lost-elections" or "kafka-2024"'
    )


@pytest.mark.parametrize(
    ("content", "hint"),
    [
        (b"", "is empty"),
        (b" \n# nothing\n", "is empty"),
        (b"\xff\xfe\x00\x00\x00", "is not a text file"),
        (b"a = \xe9", "line 1"),
        (b"seed = 1\nname = \n", "line 2, column 8: is not valid TOML"),
        (b"seed = [1,\n", "line 1, column 11: is not valid TOML"),
        (b"seed = 1\nseed = 2\n", "line 2, column 9: is not valid TOML"),
        (b"seed = " + b"1" * 5000, "is not valid TOML"),
        (b"seed = " + b"[" * 100_000, "nested too deeply"),
        (b"seed = " + (b"{" + b"a." * 29 + b"a = ") * 40 + b"1" + b"}" * 40, "nested too deeply"),
        (b"a." * 32 + b"a = 1", "has a key of over 32 parts"),
        (b"#" * (2 * 2**20 + 1), "is over 2 MiB"),
    ],
)
def test_unusable_files_are_rejected(content: bytes, hint: str, tmp_path: Path) -> None:
    path = tmp_path / "bad.toml"
    path.write_bytes(content)
    message = refusal(Scenario.load, path)
    assert message.startswith(f"{path}: ")
    assert hint in message


def test_missing_files_and_directories_are_rejected(tmp_path: Path) -> None:
    assert (
        refusal(Scenario.load, tmp_path / "gone.toml") == f"{tmp_path / 'gone.toml'}: no such file"
    )
    assert refusal(Scenario.load, tmp_path).startswith(f"{tmp_path}: is a directory")
    assert "cannot be read" in refusal(Scenario.load, "a\0b.toml")
    assert read_toml(file(tmp_path, "\ufeffseed = 3\r\n")) == {"seed": 3}
    path = file(tmp_path, "network.latency_ms = { ping = 'gone.txt' }")
    message = refusal(Scenario.load, path)
    assert message.startswith(f"{path}: network.latency_ms")
    assert "gone.txt: no such file" in message


@pytest.mark.parametrize(
    ("text", "key", "value"),
    [
        ("cluster.nodes=7", "nodes", 7),
        (" cluster . nodes = 7 ", "nodes", 7),
        ("cluster.log=distinct", "log", "distinct"),
        ('cluster.log="distinct"', "log", "distinct"),
        ("cluster.log='distinct'", "log", "distinct"),
        ("cluster.log=[1,2,3,4,5]", "log", (1, 2, 3, 4, 5)),
        ("cluster={log=distinct, nodes=7}", "log", "distinct"),
        ('cluster={"log"=distinct}', "log", "distinct"),
    ],
)
def test_override_values_are_parsed(text: str, key: str, value: object) -> None:
    assert getattr(Scenario.from_dict({}, overrides=[text]).cluster, key) == value


@pytest.mark.parametrize(
    "text",
    [
        "foo",
        "=5",
        "seed=",
        "cluster..nodes=5",
        "cluster.nodes=[1,",
        "preset=paper",
        "",
        "seed=1\ntrials=2",
        'cluster.log="equal',
    ],
)
def test_an_override_without_key_or_value_is_rejected(text: str) -> None:
    with pytest.raises(InputError) as caught:
        Scenario.from_dict({}, overrides=[text])
    assert str(caught.value).startswith("-p: ")
    assert "must be" in str(caught.value)


def test_overrides_can_be_one_string() -> None:
    assert Scenario.from_dict({}, overrides="seed=7").seed == 7


@pytest.mark.slow
def test_importing_scenarios_loads_no_heavy_library() -> None:
    code = "import sys; from raftfast import Scenario; "
    code += "print('numpy' in sys.modules, 'scipy' in sys.modules)"
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert done.stdout.split() == ["False", "False"]
