"""`history` tells an edit of the cluster from another fault and from another seed."""

import random
from pathlib import Path

import pytest

import raftfast
from raftfast.output.reports.check.history import HistoryReport
from tests.support.examples import SEED
from validation import gate_edits

pytestmark = [
    pytest.mark.usefixtures("in_tmp_path", "untimed_checks"),
    pytest.mark.filterwarnings("ignore::raftfast.Notice"),
]


def history_of(edits, **keys):
    paths = [f"v{number}.json" for number in range(len(edits))]
    for path, edit in zip(paths, edits, strict=True):
        raftfast.check("paper", save=path, trials=300, **keys, **edit)
    return raftfast.history(*paths)


def headline(history):
    return HistoryReport(history).document().as_page()[0]


def scales(*factors):
    return [{"scale": factor} for factor in factors]


def pause(for_ms):
    event = {"do": "pause", "who": "leader", "at_ms": 0, "for_ms": for_ms}
    return {"kind": "steady", "event": [event], "duration_ms": 2000}


@pytest.mark.parametrize(
    ("edits", "keys"),
    [
        pytest.param(scales(3, 1), {"under": "slow-disk"}, id="time-unit"),
        pytest.param([pause(900), pause(50)], {}, id="events"),
        pytest.param([pause(900), pause(900) | {"duration_ms": 100}], {}, id="duration"),
    ],
)
def test_a_milder_fault_is_no_improvement_in_any_format(edits, keys):
    history = history_of(edits, **keys)
    assert "cannot be compared, because their faults differ" in headline(history)
    assert "The fault of paper changed at v1.json" in history.notes[0]
    assert "the faults differ" in str(history)
    entry = HistoryReport(history).json()["trends"][0]
    assert entry["last"] < entry["first"]
    assert (entry["change"], entry["steps"]) == (None, [])
    assert entry["fault_changes"] == [{"index": 1, "version": "v1.json"}]
    assert [row["is_fault_change"] for row in history.rows()[:2]] == [False, True]


@pytest.mark.parametrize(
    ("factors", "ending"),
    [
        ((1, 3), "at v1.json. The scenario's fault also changed, which may be the cause."),
        ((1, 3, 1), "at v1.json, but the last version does not clearly differ from the first."),
        ((2, 3, 1), "at v1.json, but the last version has a different fault from the first."),
    ],
)
def test_a_rise_with_another_fault_keeps_its_headline(factors, ending):
    assert headline(history_of(scales(*factors), under="slow-disk")).endswith(ending)


def test_a_milder_fault_does_not_hide_a_later_rise():
    edits = [*scales(9, 1), {"scale": 1, "latency_ms": 40}]
    assert "rose with a step at v2.json" in headline(history_of(edits, under="slow-disk"))


def test_an_improvement_with_the_same_fault_is_reported():
    history = history_of(scales(3, 1), under="slow-disk", time_unit_ms=10)
    assert " fell by " in headline(history)
    assert not history.notes


@pytest.mark.slow
def test_a_jump_among_small_rises_is_named_and_a_new_seed_is_no_step():
    edits = [*scales(1, 1.02, 1.04, 1.06, 1.4, 1.42), {"scale": 1.42, "seed": 2}]
    history = history_of(edits)
    assert "at v4.json" in headline(history)
    assert {step.version for trend in history.trends for step in trend.steps} == {4}
    assert not any(trend.is_drift for trend in history.trends)


@pytest.mark.slow
def test_no_seed_is_a_change():
    for seed in range(0, 80, 2):
        history = history_of([{"seed": seed}, {"seed": seed + 1}])
        assert headline(history) == "No metric shows a lasting change."


@pytest.mark.slow
def test_history_reports_no_improvement_of_a_metric_that_the_check_finds_breached():
    keys = {"timeouts.election_ms": [500, 1000], "cluster.nodes": 3, "protocol.pre_vote": "on"}
    rng = random.Random(str(SEED))
    old = gate_edits.write(keys)
    random_edits = [gate_edits.draw_edit(rng, keys, old) for _ in range(3)]
    edits = [{key: value} for key, value, _ in random_edits]
    edits.append({"timeouts.scale": rng.uniform(0.15, 0.25)})
    gate_edits.write(keys)
    assert gate_edits.command(f"init --check {gate_edits.FILE}") == 0
    raftfast.check(save="old.json", trials=200)
    compared = 0
    for edit in edits:
        gate_edits.write(keys | edit)
        verdict = raftfast.check(against="old.json", allow_changed=True, trials=200)
        breached = {(breach.scenario, breach.metric) for breach in verdict.breaches}
        raftfast.check(save="new.json", trials=200)
        for trend in raftfast.history("old.json", "new.json").trends:
            if (trend.name, trend.metric) in breached:
                compared += 1
                assert not trend.has_changed or trend.total.difference > 0, edit
                assert all(step.after > step.before for step in trend.steps), edit
    assert compared


def test_a_jump_within_a_drift_of_measured_times_is_named():
    levels_ms = [500, 540, 580, 760, 800]
    paths = [f"{level_ms}.json" for level_ms in levels_ms]
    for path, level_ms in zip(paths, levels_ms, strict=True):
        raftfast.check(measured=[level_ms * (1 + i / 24) for i in range(12)], save=path)
    assert "at 760.json" in headline(raftfast.history(*paths))


def test_a_regression_that_lasts_for_one_version_has_two_steps_and_names_its_edits():
    pauses = '[{ do = "pause", who = "leader", every_ms = 20000, for_ms = 1400 }]'
    for number, heartbeat_ms in enumerate([100, 300, 100]):
        Path("raftfast.toml").write_text(
            '[[scenario]]\nname = "own"\npreset = "etcd"\nkind = "steady"\ntrials = 300\n'
            f"stop.duration_ms = 100000\nscenario.event = {pauses}\n"
            f"settings = {{ election-timeout = 1500, heartbeat-interval = {heartbeat_ms} }}\n",
            "utf-8",
        )
        raftfast.check("raftfast.toml", save=f"v{number}.json")
    history = raftfast.history("v0.json", "v1.json", "v2.json", metrics="leader_changes.mean")
    assert [step.version for step in history.trends[0].steps] == [1, 2]
    report = " ".join(str(history).split())
    assert "heartbeat-interval 100 -> 300" in report and "heartbeat-interval 300 -> 100" in report

    Path("raftfast.toml").unlink()  # Only the check file knows the names of etcd's settings.
    edits = raftfast.history("v0.json", "v1.json").versions[1].edits["own"]
    assert "timeouts.heartbeat_ms 100 -> 300" in edits
