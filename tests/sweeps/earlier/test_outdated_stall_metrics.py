"""Which stall metrics of earlier releases count as outdated, and how they are corrected."""

import shutil
from pathlib import Path

import pytest

import raftfast
from raftfast.sweeps import stall_metrics
from raftfast.sweeps.earlier.outdated_stalls import has_outdated_points

pytestmark = pytest.mark.usefixtures("in_tmp_path")

OLD, NEW = 0.5, 0.25
FREQUENT = (200, (100, 1200))
RARE = (1, (100, 1200))
MARKS_OF_0_15 = ("faultless figures of point ", "figures with the entries of point ")
MARKS_OF_0_16 = (*MARKS_OF_0_15, "figures of aged clusters of point ")
MARKS_OF_0_17 = (*MARKS_OF_0_16, "figures with fitted rests of point ")
MARKS_OF_0_18 = (*MARKS_OF_0_17, "figures with the leader's share of point ")


class Backoff:
    extra_ms = 0.0

    def timeout_ms(self, draw):
        self.extra_ms = self.extra_ms + 150 if draw.campaigning else max(self.extra_ms - 2, 0)
        return draw.uniform_ms + self.extra_ms


@pytest.fixture
def old_sweep(monkeypatch):
    def write(preset, stalls, **keys):
        with monkeypatch.context() as earlier:
            earlier.setattr(stall_metrics, "STALL_MARKS", MARKS_OF_0_15)
            earlier.setattr(stall_metrics, "file_contents", lambda _: {})
            earlier.setattr(stall_metrics, "measure_stalls", lambda *_, **__: [OLD] * 12)
            raftfast.sweep(
                preset, "old.db", vary={"nodes": [3]}, trials=5, stalls=stalls, **keys
            ).close()

    monkeypatch.setattr(stall_metrics, "measure_stalls", lambda *_, **__: [NEW] * 12)
    return write


def state(result):
    with result:
        is_outdated = has_outdated_points(result._store, result.table)
        return result["failover_ms"][0], is_outdated


def disk(longest_ms):
    return {"persist_ms": {"p50": 10, "p99": 200, "max": longest_ms}, "writes_per_s": 500}


@pytest.mark.parametrize(
    ("preset", "stalls", "keys", "is_outdated"),
    [
        pytest.param("etcd", FREQUENT, {}, True, marks=pytest.mark.slow),
        pytest.param("etcd", RARE, {}, False, marks=pytest.mark.slow),
        pytest.param("etcd", (200, (100, 500)), {}, False, marks=pytest.mark.slow),
        pytest.param("etcd", (0, 0), disk(1200), True, marks=pytest.mark.slow),
        pytest.param("etcd", (0, 0), disk(500), False, marks=pytest.mark.slow),
        ("etcd", RARE, {"strategy": "rotating-followers"}, True),
        pytest.param("paper", (20, (100, 1200)), {}, False, marks=pytest.mark.slow),
        ("paper", (0, 0), disk(500), True),
        ("paper", RARE, {"detector": "phi"}, True),
        pytest.param("paper", RARE, {"detector": "ewma"}, False, marks=pytest.mark.slow),
        ("paper", RARE, {"detector": "ewma", "writes_per_s": 100}, True),
    ],
)
def test_resuming_replaces_only_metrics_that_can_be_wrong(
    old_sweep, preset, stalls, keys, is_outdated
):
    old_sweep(preset, stalls, **keys)
    assert state(raftfast.SweepResult.open("old.db")) == (OLD, is_outdated)
    shutil.copy("old.db", "new.db")
    corrected = (NEW if is_outdated else OLD, False)
    assert state(raftfast.sweep("new.db")) == corrected
    assert state(raftfast.merge("all.db", ["new.db", "old.db"])) == corrected


def test_outdated_metrics_stay_if_their_file_of_stalls_is_gone(old_sweep):
    lengths = Path("stalls.csv")
    lengths.write_text("latency_ms\n900\n300\n1500\n")
    old_sweep("etcd", (200, {"samples": str(lengths)}))
    lengths.unlink()
    with pytest.warns(raftfast.Notice, match="outdated stall metrics are kept.*no such file"):
        assert state(raftfast.sweep("old.db", trials=10)) == (OLD, True)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("formula", "is_outdated"),
    [("max(uniform_ms, 0.99 * previous_ms)", True), ("3 * gap_ms + 50 * u", False)],
)
def test_metrics_of_0_16_are_outdated_if_the_strategy_forgets_slowly(
    formula, is_outdated, monkeypatch
):
    with monkeypatch.context() as earlier:
        earlier.setattr(stall_metrics, "STALL_MARKS", MARKS_OF_0_16)
        earlier.setattr(stall_metrics, "measure_stalls", lambda *_, **__: [OLD] * 12)
        vary = {"nodes": [3]}
        raftfast.sweep("paper", "a.db", vary=vary, trials=5, stalls=RARE, strategy=formula).close()
    monkeypatch.setattr(stall_metrics, "measure_stalls", lambda *_, **__: [NEW] * 12)
    assert state(raftfast.SweepResult.open("a.db")) == (OLD, is_outdated)
    assert state(raftfast.sweep("a.db")) == (NEW if is_outdated else OLD, False)


@pytest.mark.sampled
@pytest.mark.parametrize("files", [["old.db", "rough.db"], ["rough.db", "old.db"]])
@pytest.mark.parametrize(("stalls", "expected"), [(FREQUENT, NEW), (RARE, OLD)])
def test_a_merge_prefers_a_precise_value_unless_it_is_outdated(
    old_sweep, monkeypatch, files, stalls, expected
):
    old_sweep("etcd", stalls)
    monkeypatch.setattr(stall_metrics, "_PRECISE_POINTS_MAX", 0)
    raftfast.sweep("etcd", "rough.db", vary={"nodes": [3]}, trials=5, stalls=stalls).close()
    with raftfast.merge("all.db", files) as merged:
        assert merged._store.meta.stall_metrics()[0][0] == expected


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("marks", "strategy", "is_outdated"),
    [
        pytest.param(MARKS_OF_0_17, Backoff, True, id="0.17, class"),
        pytest.param(MARKS_OF_0_17, "dynatune", True, id="0.17, dynatune"),
        pytest.param(MARKS_OF_0_17, "slots", False, id="0.17, no learning"),
        pytest.param(MARKS_OF_0_18, Backoff, False, id="0.18, class"),
    ],
)
def test_resuming_corrects_a_strategy_that_learns(marks, strategy, is_outdated, monkeypatch):
    with monkeypatch.context() as earlier:
        earlier.setattr(stall_metrics, "STALL_MARKS", marks)
        earlier.setattr(stall_metrics, "measure_stalls", lambda *_, **__: [OLD] * 12)
        vary = {"nodes": [3]}
        raftfast.sweep("paper", "a.db", vary=vary, trials=5, stalls=RARE, strategy=strategy).close()
    monkeypatch.setattr(stall_metrics, "measure_stalls", lambda *_, **__: [NEW] * 12)
    assert state(raftfast.SweepResult.open("a.db")) == (OLD, is_outdated)
    code = {"strategy": strategy} if strategy is Backoff else {}
    assert state(raftfast.sweep("a.db", **code)) == (NEW if is_outdated else OLD, False)


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("pre_vote", "loss", "is_outdated"),
    [("dry-run", 0.3, True), ("dry-run", 0, False), ("on", 0.3, False), ("log", 0.3, False)],
)
def test_resuming_corrects_a_leader_that_pre_vote_does_not_protect(
    pre_vote, loss, is_outdated, monkeypatch
):
    keys = {"pre_vote": pre_vote, "network.link": [{"from": 0, "to": 1, "loss": loss}]}
    with monkeypatch.context() as earlier:
        earlier.setattr(stall_metrics, "STALL_MARKS", MARKS_OF_0_18)
        earlier.setattr(stall_metrics, "measure_stalls", lambda *_, **__: [OLD] * 12)
        raftfast.sweep("paper", "a.db", vary={"nodes": [3]}, trials=5, stalls=RARE, **keys).close()
    monkeypatch.setattr(stall_metrics, "measure_stalls", lambda *_, **__: [NEW] * 12)
    assert state(raftfast.SweepResult.open("a.db")) == (OLD, is_outdated)
    assert state(raftfast.sweep("a.db")) == (NEW if is_outdated else OLD, False)
