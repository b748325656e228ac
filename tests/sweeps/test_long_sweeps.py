"""Large, sampled and slow sweeps: bins, environments, damage, and the time that is left."""

import json
import sqlite3
import threading
from collections import namedtuple

import numpy as np
import pytest

import raftfast
from raftfast.runs.worker import Worker
from raftfast.sweeps import estimate
from raftfast.sweeps.analysis.bins import Bins, is_sampled
from raftfast.sweeps.analysis.regions import safest
from raftfast.sweeps.specs.spec import Spec

from ..conftest import HAS_COMPILED
from ..support.command import raftfast as command
from ..support.sweeps import contents
from ..support.time_limits import PATIENCE_S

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
    (tmp_path / "s.toml").write_text(SAMPLED)
    report = command("sweep", "s.toml", "-j", "1", cwd=tmp_path).stdout
    assert "the best range of election_ms.low for each" in report and " 150 to 200 " in report
    words = ["top", "s.db", "--per", "network.latency_ms", "--where", "election_ms.over_1s<1%"]
    text = command(*words, cwd=tmp_path).stdout
    assert len(text.splitlines()) < 25 and "needs at least 368 trials" in text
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


def test_a_lucky_run_of_points_is_no_safe_range():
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


@pytest.mark.sampled
@pytest.mark.parametrize(
    "column", ["election_ms.p99", "election_ms.p99.high", "network.latency_ms"]
)
def test_a_damaged_number_changes_no_answer(column, tmp_path):
    spec = {"trials": 400, "sweep": {"network.latency_ms": {"start": 1, "stop": 4, "step": 0.01}}}
    raftfast.sweep(spec, tmp_path / "s.db", jobs=1).close()
    with sqlite3.connect(tmp_path / "s.db") as db:
        db.execute(f'UPDATE result SET "{column}" = 65536 * "{column}" WHERE point = 150')
    for words in ("top s.db -n 1", "top s.db --importance"):
        done = command(*words.split(), "--where", "network.latency_ms<9", cwd=tmp_path)
        assert (done.returncode, done.stdout) == (2, "") and "is damaged" in done.stderr


def test_the_time_left_allows_for_a_slow_last_point(monkeypatch):
    spec = Spec.from_dict({"trials": 100, "sweep": {"cluster.nodes": [3, 5, 7, 1001]}})
    monkeypatch.setattr(estimate, "_measure", lambda x, trials: (trials, trials * x.cluster.nodes))
    left = estimate.TimeLeft(spec, range(4))
    left.measure(1)
    assert left.seconds(300, 1) == pytest.approx(100 * (5 + 7 + 1001))
    assert left.seconds(50, 2) == pytest.approx(50 * 1001)


def test_estimates_scale_with_the_trials_the_points_and_the_workers(monkeypatch):
    spec = Spec.from_dict({"trials": 10**5, "sweep": {"cluster.nodes": [*range(3, 12)]}})
    monkeypatch.setattr(estimate, "_measure", lambda x, _: (4, 4e-6 * x.cluster.nodes))
    seconds = pytest.approx(9 * (0.7 + estimate.POINT_S))
    assert estimate.estimate(spec, range(9)) == (seconds, True, [0, 2, 4, 6, 8])
    left = estimate.TimeLeft(spec, range(9))
    assert left.seconds(150_000, 3) == 0
    left.measure(6)
    assert left.seconds(150_000, 3) == pytest.approx((1.0 / 2 + 1.1) / 3)
    assert left.seconds(150_000, 999) == pytest.approx(estimate.BLOCK * 11e-6)
    monkeypatch.setattr(estimate, "_measure", lambda x, _: (x.cluster.nodes - 3, 1.0))
    assert not estimate.estimate(spec, range(9)).is_known


@pytest.mark.skipif(not HAS_COMPILED, reason="takes minutes with the interpreted engine")
@pytest.mark.parametrize("has_events", [True, False], ids=["current", "stored by cb37d80"])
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
            patch.setattr("raftfast.sweeps.points.Begun", lambda *fields: released(*fields[:4]))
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
