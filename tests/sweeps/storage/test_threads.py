"""Threads that share a result read the same values as a single thread."""

import sys
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import pytest

import raftfast
from raftfast import SweepResult
from raftfast.sweeps.storage import database
from tests.support.time_limits import PATIENCE_S

POINTS = 12
VARY = {"latency": list(range(1, POINTS + 1))}


@pytest.fixture
def frequent_switches():
    interval_s = sys.getswitchinterval()
    sys.setswitchinterval(1e-6)
    yield
    sys.setswitchinterval(interval_s)


def queries(points):
    """Return calls that read samples, histograms, rows and more columns than the cache holds."""
    calls = [partial(points.summary, point) for point in range(POINTS)]
    for point in range(POINTS):
        calls.append(lambda point=point: points.samples(point)["election_ms"].tolist())
    for name in [*points.columns[:80], "election_ms.over_200ms"]:
        calls.append(lambda name=name: points[name].tolist())
    calls += [
        lambda: list(points.rows()),
        lambda: points.top("p99"),
        lambda: points.ranked("messages.mean"),
        lambda: points.status()["done"],
    ]
    return calls


def in_threads(calls):
    with ThreadPoolExecutor(8) as pool:
        return list(pool.map(lambda call: repr(call()), calls, timeout=PATIENCE_S))


@pytest.mark.slow
@pytest.mark.parametrize("place", ["file", "memory", "network"])
def test_threads_read_a_sweep_correctly(place, tmp_path, monkeypatch, frequent_switches):
    path = None if place == "memory" else tmp_path / "a.db"
    points = raftfast.sweep("paper", path, vary=VARY, trials=20, samples=True)
    if place == "network":  # Beside a running sweep, long queries then switch to a copy.
        monkeypatch.setattr(database, "is_on_network", lambda _: True)
        (tmp_path / "a.db.lock").touch()
        points.close()
        points = SweepResult.open(path)
    with points:
        calls = queries(points)
        expected = [repr(call()) for call in calls]
        assert in_threads(calls * 3) == expected * 3


def test_a_kept_iterator_does_not_block_other_threads(tmp_path):
    with raftfast.sweep("paper", tmp_path / "a.db", vary=VARY, trials=5) as points:
        rows = points.rows()
        blocks = points.table.blocks([0, 1])
        next(rows), next(blocks)
        assert in_threads([lambda: points.status()["done"]]) == [str(POINTS)]


@pytest.mark.slow
def test_threads_read_a_run_correctly(frequent_switches):
    names = [f"{time}.{name}" for time in ("election_ms", "followed_ms") for name in ("p80", "p97")]

    def estimates(result):
        calls = [partial(result.estimate, name) for name in names]
        return [lambda: result.summary()["metrics"], lambda: result.digest, *calls]

    expected = [repr(call()) for call in estimates(raftfast.run("paper", 20_000))]
    for _ in range(3):
        assert in_threads(estimates(raftfast.run("paper", 20_000)) * 4) == expected * 4


def test_a_run_never_returns_the_sample_that_another_thread_has_cached():
    expected = raftfast.run("paper", 500).estimate("election_ms.p80")
    result = raftfast.run("paper", 500)
    result.estimate("followed_ms.p80")
    other = result._exact._last_ordered
    result.estimate("election_ms.p80")

    class Replacing(tuple):
        def __getitem__(self, index):
            result._exact._last_ordered = other
            return super().__getitem__(index)

    result._exact._last_ordered = Replacing(result._exact._last_ordered)
    assert result.estimate("election_ms.p80") == expected
