"""Large, sampled and slow sweeps: bins, environments, damage, and interruptions."""

import json
import sqlite3
import threading
import time
from collections import namedtuple
from functools import partial

import numpy as np
import pytest

import raftfast
from raftfast.runs.worker import Worker
from raftfast.statistics.columns import BLOCK
from raftfast.sweeps.analysis.bins import Bins, is_sampled
from raftfast.sweeps.analysis.regions import safest
from raftfast.sweeps.points import Piece, Runner
from raftfast.sweeps.specs.spec import Spec
from tests.conftest import HAS_COMPILED
from tests.support.command import raftfast as command
from tests.support.sweeps import contents
from tests.support.time_limits import PATIENCE_S

SAMPLED = """trials = 20
[base]
preset = "paper"
[sample]
points = 600
[sample.keys]
"network.latency_ms" = { log = [0.5, 30] }
"timeouts.election_ms.low" = { log = [150, 2000] }
"""


@pytest.mark.slow
def test_sampled_keys_are_put_into_bins(tmp_path):
    (tmp_path / "s.toml").write_text(SAMPLED, "utf-8")
    report = command("sweep", "s.toml", "-j", "1", cwd=tmp_path).stdout
    assert "smallest election_ms.p99 for each latency_ms" in report and " 2 to 5 " in report
    words = ["top", "s.db", "--per", "network.latency_ms", "--where", "election_ms.over_1s<1%"]
    text = command(*words, cwd=tmp_path).stdout
    assert len(text.splitlines()) < 25 and "needs at least 368 trials" in text
    assert "the best range of election_ms.low" in text
    rows = json.loads(command(*words, "--format", "json", cwd=tmp_path).stdout)
    assert [row["network.latency_ms.bin"][1] for row in rows] == [1, 2, 5, 10, 20, 30]
    for row in rows:
        low, high = row["network.latency_ms.bin"]
        assert low <= row["network.latency_ms"] <= high
        assert 350 < row["timeouts.election_ms.low.range"][1] < 900


@pytest.mark.parametrize(
    "draw",
    [
        pytest.param(lambda u: 10 ** (4 * u - 3), id="logarithmic"),
        pytest.param(lambda u: u - 0.5, id="around-zero"),
        pytest.param(lambda u: 1000 + u / 7, id="narrow"),
    ],
)
def test_bins_are_few_and_hold_their_values(draw):
    values = draw(np.random.default_rng(1).random(2000))
    bins = Bins.of(values.tolist())
    low, high = np.array(bins.values)[bins.index].T
    assert 4 <= len(bins.values) <= 9 and np.bincount(bins.index).min() > 30
    assert (abs(values - (low + high) / 2) <= 0.56 * (high - low)).all()
    assert not is_sampled(sorted(values.tolist())) and not is_sampled([*range(50)] * 4)


def test_a_chance_run_of_good_points_is_not_a_safe_range():
    rng = np.random.default_rng(1)
    key, other = rng.random(3000), rng.integers(2, size=3000)
    bins = {"key": Bins.of(key.tolist()), "other": Bins.of(other.tolist())}
    by_chance = safest(bins, key, np.arange(3000), rng.random(3000) < 0.7)
    assert by_chance.outcome < 0.8 and by_chance.points > 150
    real = safest(bins, key, np.arange(3000), (abs(key - 0.4) < 0.2) & (other == 1))
    assert real.values == {"key": pytest.approx((0.2, 0.6), abs=0.01), "other": 1}


def test_exports_have_the_names_of_points(tmp_path):
    spec = {"trials": 5, "point": [{"name": "alpha", "strategy": "slots"}, {"name": "beta"}]}
    with raftfast.sweep(spec, tmp_path / "s.db", jobs=1) as result:
        assert result.to_pandas()["name"].tolist() == ["alpha", "beta"]
    for form in ("csv", "json", "jsonl", "md"):
        assert "alpha" in command("export", "s.db", "--format", form, cwd=tmp_path).stdout


@pytest.mark.slow
@pytest.mark.parametrize(
    "column", ["election_ms.p99", "election_ms.p99.high", "network.latency_ms"]
)
def test_a_damaged_number_changes_no_result(column, tmp_path):
    spec = {"trials": 400, "sweep": {"network.latency_ms": {"start": 1, "stop": 4, "step": 0.01}}}
    raftfast.sweep(spec, tmp_path / "s.db", jobs=1).close()
    with sqlite3.connect(tmp_path / "s.db") as db:
        db.execute(f'UPDATE result SET "{column}" = 65536 * "{column}" WHERE point = 150')
    for words in ("top s.db -n 1", "top s.db --importance"):
        done = command(*words.split(), "--where", "network.latency_ms<9", cwd=tmp_path)
        assert (done.returncode, done.stdout) == (2, "") and "is damaged" in done.stderr


def stopped_halfway(monkeypatch, is_slow):
    """Make the slow blocks wait halfway until their worker is stopped, the first time they run.

    Returns the first trials of these blocks, and the number of trials that each call has run.
    """
    run, halted, counts = Worker.run, [], []

    def halfway(self, seed, first, count):
        if not is_slow(self.config) or first % BLOCK or first in halted:
            counts.append(count)
            return run(self, seed, first, count)
        done = run(self, seed, first, count // 2)
        counts.append(count // 2)
        halted.append(first)
        until = time.monotonic() + PATIENCE_S
        while not self.stopped and time.monotonic() < until:
            time.sleep(0.001)
        return done

    monkeypatch.setattr(Worker, "run", halfway)
    return halted, counts


def test_a_slow_point_does_not_hold_back_finished_points(monkeypatch):
    spec = {"trials": 20, "sweep": {"cluster.nodes": [3, 4, 5]}}
    with raftfast.sweep(spec, jobs=1, executor="threads") as reference:
        digests = reference["digest"].tolist()
    runner = Runner(Spec.from_dict(spec))
    with monkeypatch.context() as patch:
        # The timer fires once the last point has begun.
        halted, _ = stopped_halfway(patch, lambda config: config.nodes == 5)
        patch.setattr("raftfast.sweeps.points.threading.Timer", partial(TimerAfter, halted))
        outcome = runner.run([Piece(point, 0, 20) for point in range(3)], PATIENCE_S)
    assert [part.point for part in outcome.parts] == [0, 1]
    assert outcome.begun[2].trials == 10

    halted, counts = stopped_halfway(monkeypatch, lambda config: config.nodes == 5)
    monkeypatch.setattr("raftfast.sweeps.points.threading.Timer", partial(TimerAfter, halted))
    with raftfast.sweep(spec, jobs=1, executor="threads") as result:
        assert result["digest"].tolist() == digests
    assert sum(counts) == 60 + 2  # Only the last trial before the stop is run again, twice.


class TimerAfter(threading.Timer):
    """A timer that fires as soon as a list is not empty."""

    def __init__(self, items, _, function):
        super().__init__(0, function)
        self.items = items

    def run(self):
        while not self.finished.wait(0.001):
            if self.items:
                self.function()
                return


@pytest.mark.skipif(not HAS_COMPILED, reason="takes minutes with the interpreted engine")
def test_the_unfinished_block_of_every_worker_is_stored_and_counted(tmp_path, monkeypatch):
    spec, path = {"trials": 2 * BLOCK, "sweep": {"cluster.nodes": [5]}}, tmp_path / "s.db"
    monkeypatch.setattr("raftfast.sweeps.session._COMMIT_S", 0.01)
    halted, counts = stopped_halfway(monkeypatch, lambda _: True)

    def interrupt(_):
        if len(halted) == 2 and sum(counts) == BLOCK:
            counts.append(-1)
            raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt, match=r"s\.db, and 5,000 trials of the others; run"):
        raftfast.sweep(spec, path, jobs=2, executor="threads", progress=interrupt)
    with raftfast.SweepResult.open(path) as begun:
        assert begun.status()["trials"] == BLOCK
    counts.clear()
    with raftfast.sweep(spec, path, jobs=2, executor="threads") as resumed:
        assert sum(counts) == BLOCK + 4
        assert resumed.status()["trials"] == 2 * BLOCK
        assert resumed["digest"][0] == raftfast.run(resumed.scenario(0)).digest


@pytest.mark.slow
@pytest.mark.skipif(not HAS_COMPILED, reason="takes minutes with the interpreted engine")
@pytest.mark.parametrize("has_events", [True, False], ids=["current", "stored by 0.5.0"])
def test_an_interrupted_block_is_continued(tmp_path, monkeypatch, has_events):
    spec, path = {"trials": 60, "sweep": {"cluster.nodes": [5]}}, tmp_path / "s.db"
    run, stopped, counts = Worker.run, threading.Event(), []
    has_run = threading.Event()

    def cut_short(self, seed, first, count):
        done = run(self, seed, first, 40)
        has_run.set()
        assert stopped.wait(PATIENCE_S)
        return done

    def interrupt(_):
        if Worker.run is cut_short and len(counts) > 1:
            assert has_run.wait(PATIENCE_S)
            raise KeyboardInterrupt
        counts.append(0)

    with monkeypatch.context() as patch, pytest.raises(KeyboardInterrupt):
        if not has_events:
            released = namedtuple("Begun", "version first trials samples")
            patch.setattr("raftfast.sweeps.points.Begun", lambda events, **old: released(**old))
        patch.setattr(Worker, "run", cut_short)
        patch.setattr(Worker, "stop", lambda _: stopped.set())
        raftfast.sweep(spec, path, jobs=1, executor="threads", progress=interrupt)
    monkeypatch.setattr(Worker, "run", lambda *args: counts.append(args[3]) or run(*args))
    with raftfast.sweep(spec, path, jobs=1, executor="threads") as resumed:
        assert sum(counts) < 25
        assert resumed["digest"][0] == raftfast.run(resumed.scenario(0)).digest
    raftfast.sweep(spec, tmp_path / "whole.db", jobs=1, executor="threads").close()
    *stored, events = contents(path)[0]
    *expected, all_events = contents(tmp_path / "whole.db")[0]
    assert stored == expected
    assert events == all_events if has_events else 0 < events < all_events
