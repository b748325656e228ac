"""Setting the field of an event by its key equals writing the value into the file."""

import json
import shutil
from pathlib import Path

import pytest

import raftfast
from raftfast import InputError, Scenario, Spec, SweepResult
from raftfast._util.toml import inline
from raftfast.scenarios.faults import builtin
from raftfast.scenarios.keys.event_fields import FIELDS
from tests.support.command import raftfast as command

PAUSE = {"do": "pause", "who": "leader", "at_ms": 1000, "for_ms": 500}
SLOW = {"do": "slow", "from": 0, "to": 1, "every_ms": 2000, "add_ms": 50}
SPLIT = {"do": "partition", "groups": [[0]], "at_ms": 3000}
CHANGES = {
    "do": (0, "crash", "crash"),
    "who": (0, "[1,2]", [1, 2]),
    "at_ms": (0, "1..2s", [1000, 2000]),
    "for_ms": (0, "1..2s", {"uniform": [1000, 2000]}),
    "from": (1, "leader", "leader"),
    "to": (1, "3", 3),
    "every_ms": (1, "1min", 60_000),
    "add_ms": (1, "0.5s", 500),
    "one_way": (1, "on", True),
    "groups": (2, "[[0,1]]", [[0, 1]]),
}


@pytest.fixture(autouse=True)
def _in_own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def file_with(*events, name="faults.toml"):
    lines = ['preset = "etcd-3.5"', "[scenario]", 'kind = "steady"', f"event = {inline([*events])}"]
    Path(name).write_text("\n".join([*lines, "[stop]", "duration_ms = 6000"]), encoding="utf-8")
    return name


def written(*events):
    return Scenario.load(file_with(*events, name="written.toml"))


def shell(*words):
    done = command(*words, cwd=Path.cwd())
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.mark.sampled
@pytest.mark.parametrize("name", FIELDS)
def test_each_field_is_a_key(name):
    (index, text, value), events = CHANGES[name], [PAUSE, SLOW, SPLIT]
    key, path = f"scenario.event[{index}].{name}", file_with(*events)
    events[index] = {**events[index], name: value}
    changed = Scenario.load(path, [f"{key}={text}"])
    assert changed == written(*events) != Scenario.load(path)
    assert changed.value(key) == value
    Path("short.toml").write_text(changed.to_short_toml(), encoding="utf-8")
    assert Scenario.load("short.toml") == Scenario.from_dict(changed.to_dict()) == changed
    with raftfast.sweep(path, vary={key: [value]}, trials=2, executor="threads") as points:
        assert points.scenario(0).scenario == changed.scenario
        assert points.ranked("mean", where=f"event[{index}].{name}={text}") == [0]


@pytest.mark.parametrize(
    "keys",
    [
        {"for_ms": (1000, 2000)},
        {"event.for": "1..2s"},
        {"event[0].for_ms.uniform": ["1s", "2s"]},
        {"scenario": {"event": {"for_ms": {"uniform": [1000, 2000]}}}},
    ],
)
def test_a_single_event_needs_no_index(keys):
    earlier = written(PAUSE).overridden(["event[0].for_ms=7"]).overridden(["for_ms=8"])
    assert earlier.replace(**keys) == written({**PAUSE, "for_ms": {"uniform": [1000, 2000]}})


def test_new_events_replace_the_fields_of_the_old_events():
    assert written(PAUSE).replace(for_ms=7).replace(event=[SPLIT]) == written(SPLIT)


@pytest.mark.parametrize(
    ("events", "options", "message"),
    [
        ([PAUSE, SLOW], "event[2].for=1", "[0] pause leader at 1000 ms and [1] slow every 2000"),
        ([PAUSE], "event[-1].for=1", "no such event"),
        ([PAUSE, SLOW], "event.for=1", "needs an index, as in scenario.event[0].for_ms"),
        ([], "for=1", "has no events"),
        ([PAUSE], "event.0.for_ms=1", "like scenario.event[0].for_ms"),
        ([PAUSE], "event.fro_ms=1", "did you mean for_ms?"),
        ([PAUSE], "at.low=1", "has no parts"),
        ([PAUSE], "for=-1", "-p: scenario.event[0].for_ms: value -1"),
        ([PAUSE], "for=1 event[0].for=2", "is given twice"),
        ([PAUSE], "add=1", "cannot have add_ms"),
    ],
)
def test_invalid_event_fields_are_rejected(events, options, message):
    with pytest.raises(InputError) as caught:
        Scenario.load(file_with(*events), options.split())
    assert message in str(caught.value)


@pytest.mark.parametrize("fault", [*filter(builtin.uses_time_unit, builtin.names())])
def test_a_built_in_scenario_has_no_event_field_keys(fault):
    with pytest.raises(InputError, match=r"set time_unit|has no events"):
        Scenario.of("etcd", under=fault, **{"event[0].at_ms": 5})


def test_both_spellings_are_one_key_of_a_sweep():
    done = command("sweep", file_with(PAUSE), "-Lfor=1,2", "-Levent[0].for=3,4", cwd=Path.cwd())
    assert done.returncode == InputError.exit_code


@pytest.mark.slow
def test_points_equal_runs_after_sharding_and_resuming():
    axes = "-Pevent[0].for=1s..2s", "-Lelection-timeout=500,1500", "--executor=threads"
    for k in (1, 2):
        shell("sweep", file_with(PAUSE), *axes, "-n5", f"--shard={k}/2", f"-o{k}.db")
    shell("merge", "all.db", "1.db", "2.db")
    shell("sweep", "all.db", "-n9", "--executor=threads")
    with SweepResult.open("all.db") as points:
        rows = [tuple(x.values()) for x in points.rows(["for", "election-timeout", "digest"])]
    assert len(rows) == 4
    for for_ms, timeout, digest in rows:
        path = file_with({**PAUSE, "for_ms": for_ms})
        run = shell("run", path, f"-pelection-timeout={timeout}", "-n9", "--json")
        assert json.loads(run)["digest"] == digest


def test_fields_can_be_sampled():
    keys = {"event[0].for_ms": {"log": [100, 3000]}, "event[1].to": {"int": [1, 4]}}
    base = {"file": file_with(PAUSE, SLOW), "event[1].add_ms": 9}
    spec = Spec.from_dict({"base": base, "sample": {"points": 5, "keys": keys}})
    stored = Spec.from_resolved(spec.to_dict())
    for point in spec.points():
        for_ms, to = point.values.values()
        expected = written({**PAUSE, "for_ms": for_ms}, {**SLOW, "to": to, "add_ms": 9})
        assert stored.simulated(point.index).scenario == expected.scenario


def test_a_file_in_a_field_is_found_from_its_own_source_and_stored():
    for folder in ("cluster", "data"):
        Path(folder).mkdir()
    Path("data/stalls.txt").write_text("700\n1900\n2500\n", encoding="utf-8")
    path, value = file_with(PAUSE, name="cluster/faults.toml"), {"samples": "data/stalls.txt"}
    expected = written({**PAUSE, "for_ms": value})
    assert Scenario.from_dict(Scenario.of(path, for_ms=value).to_dict()) == expected
    stored = Spec.from_dict({"base": {"file": path}, "sweep": {"for_ms": [value]}}).to_dict()
    shutil.rmtree("data")
    assert Spec.from_resolved(stored).scenario(0).scenario == expected.scenario
