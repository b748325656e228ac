"""`check` times the simulator only if something uses the time."""

import json
import math
import weakref
from types import SimpleNamespace

import pytest

import raftfast
from raftfast.checks import runner
from raftfast.checks.baselines import throughput
from raftfast.checks.baselines.throughput import Throughput
from tests.support.checks import LAN, Folder

SPEED = 12.5


@pytest.mark.slow
@pytest.mark.parametrize(
    ("arguments", "rounds"),
    [
        ([], 0),
        (["--format", "md"], 0),
        (["--verbose"], 1),
        (["--format", "csv"], 1),
        (["--format", "json"], 1),
        (["--threshold", "throughput >= -25%"], 2),
        (["--save", "new.json"], 1),
    ],
)
def test_the_simulator_is_timed_on_demand(tmp_path, monkeypatch, capsys, arguments, rounds):
    measurements = []

    def measure(**_):
        measurements.append(Throughput(SPEED, SPEED, SPEED, 1))
        return measurements[-1]

    monkeypatch.setattr(runner, "Meter", lambda *_: SimpleNamespace(measure=measure))
    here = Folder(tmp_path, monkeypatch, capsys)
    here.save(LAN, "-n", 50)
    stored = json.loads((tmp_path / "b.json").read_text("utf-8"))
    assert [one["throughput"]["value"] for one in stored["scenarios"].values()] == [SPEED]

    measurements.clear()
    code, out, _ = here.check("--against", "b.json", "-n", 50, *arguments)
    assert (code, len(measurements)) == (0, rounds)
    assert "nan" not in out


def test_saving_keeps_one_worker_at_a_time(tmp_path, monkeypatch):
    alive = weakref.WeakSet()
    counts = []

    class CountedWorker(throughput.Worker):
        def __init__(self, *arguments):
            super().__init__(*arguments)
            alive.add(self)
            counts.append(len(alive))

    monkeypatch.setattr(throughput, "Worker", CountedWorker)
    monkeypatch.setattr(throughput, "_timed", lambda _: throughput.TURN_S)
    raftfast.check("paper", under=["leader-crash", "slow-disk"], trials=5, save=tmp_path / "b.json")
    assert max(counts) == 1


@pytest.mark.parametrize(("thresholds", "timings"), [([], 1), (["throughput >= -25%"], 6)])
def test_only_a_threshold_times_the_yardstick_for_each_scenario(
    tmp_path, monkeypatch, thresholds, timings
):
    calls = []
    monkeypatch.setattr(throughput, "_reference_work", lambda: calls.append(1) or (lambda: None))
    monkeypatch.setattr(throughput, "_timed", lambda _: throughput.TURN_S)
    monkeypatch.setattr(throughput, "_SHARED_S", math.inf)
    throughput._shared_turns.cache_clear()
    faults = ["leader-crash", "slow-disk", "rejoin"]
    raftfast.check("paper", under=faults, trials=5, thresholds=thresholds, save=tmp_path / "b.json")
    assert len(calls) == timings
