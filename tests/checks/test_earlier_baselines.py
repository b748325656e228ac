"""A baseline of an earlier release is judged with that release's presets."""

import json
from pathlib import Path

import pytest

from raftfast import Scenario, check
from raftfast.scenarios.corrections import behaviour_corrections

from ..support.checks import Folder

CUT = """
trials = 40
[[scenario]]
name = "cut"
preset = "etcd-3.5"
cluster.nodes = 3
scenario.kind = "steady"
scenario.event = [{ do = "partition", groups = [[0], [1]], at_ms = 1000, for_ms = 16000 }]
"""


@pytest.fixture
def here(tmp_path, monkeypatch, capsys):
    return Folder(tmp_path, monkeypatch, capsys)


def saved_by(version):
    baseline = json.loads(Path("b.json").read_text("utf-8"))
    baseline["raftfast"]["version"] = version
    Path("b.json").write_text(json.dumps(baseline), "utf-8")


@pytest.mark.slow
def test_the_earlier_preset_is_judged_and_the_current_one_is_saved(here):
    mongodb = CUT.replace("etcd-3.5", "mongodb")
    here.save(f"{mongodb}protocol.check_quorum = false")
    saved_by("0.4.1")
    here.write(mongodb)
    done = here.check("--against", "b.json", "--save", "new.json")
    assert done.code == 0 and "Nothing changed" in done.out
    assert "save the baseline again" in " ".join(done.out.split())
    assert "save the baseline again" in repr(check("raftfast.toml", against="b.json"))
    done = here.check("--against", "new.json")
    assert "Nothing changed" in done.out and "evaluated with" not in done.out
    saved_by("0.6.0")  # That release had the corrected preset, so the user made the change.
    assert here.check("--against", "b.json", "--allow-changed").code == 3


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("version", "metric", "is_named"),
    [
        ("0.4.1", "unavailable_ms", True),
        ("0.4.1", "lost", False),
        ("0.6.0", "unavailable_ms", False),
    ],
)
def test_a_breach_names_a_corrected_rule_that_can_have_caused_it(here, version, metric, is_named):
    text = f'{CUT}[thresholds]\n"{metric}.mean" = "<= +1%"'
    here.save(text)
    saved_by(version)
    here.write(text.replace("16000", "32000"))
    done = here.check("--against", "b.json", "--allow-changed")
    assert done.code == 3
    assert ("availability, which now needs" in " ".join(done.out.split())) == is_named


@pytest.mark.parametrize(
    ("version", "preset", "is_named"),
    [("0.5.0", "etcd-3.5", True), ("0.5.0", "etcd-3.4", False), ("0.6.0", "etcd-3.5", False)],
)
def test_the_corrected_pre_votes_are_named_only_for_scenarios_with_them(version, preset, is_named):
    rules = behaviour_corrections(Scenario.preset(preset), version)
    assert any(rule.startswith("pre-votes") for rule in rules) == is_named


def test_the_corrected_count_of_messages_is_named_only_where_it_changed():
    keys = ["scenario.kind=cold-start", "protocol.pre_vote=off", "node.persist_ms=100"]
    changed = Scenario.preset("tikv", keys)
    assert any(behaviour_corrections(changed, "0.6.0", "messages.mean"))
    assert not any(behaviour_corrections(changed, "0.6.0", "election_ms.p99"))
    assert not any(behaviour_corrections(changed, "0.7.0"))
    for other in (Scenario.preset("etcd-3.5", keys), Scenario.preset("tikv", keys[1:])):
        assert not any(behaviour_corrections(other, "0.6.0"))
