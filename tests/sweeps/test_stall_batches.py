"""Rough stall metrics are computed and stored in batches, which change no result."""

from types import SimpleNamespace

import pytest

import raftfast
from raftfast.sweeps import cluster_runs
from raftfast.sweeps.storage.meta_table import MetaTable
from tests.conftest import HAS_COMPILED
from tests.support.invented_sweeps import script_stall_metrics

POINTS = 60  # A sweep of this size has rough stall metrics.
TABLES = {"trials": 1, "sweep": {"network.latency_ms": [1 + k / 10 for k in range(POINTS)]}}
STALLS = (1, 100)


@pytest.fixture(autouse=True)
def _without_contenders(monkeypatch):
    """Keep the rough values of all points."""
    monkeypatch.setattr("raftfast.sweeps.results.measure_contenders", lambda *_: None)


@pytest.fixture
def clock(monkeypatch):
    """The time of the batches, which passes only by `point_s` for each scripted point."""
    clock = SimpleNamespace(now_s=0.0, point_s=0.0)
    monkeypatch.setattr(cluster_runs, "time", SimpleNamespace(monotonic=lambda: clock.now_s))
    return clock


@pytest.fixture
def transactions(monkeypatch):
    """The points whose stall metrics each transaction has stored."""
    keep = MetaTable.keep_stall_outcomes
    stored = []

    def recording_keep(self, records):
        keep(self, records)
        stored.append(list(records))

    monkeypatch.setattr(MetaTable, "keep_stall_outcomes", recording_keep)
    return stored


@pytest.fixture
def failures(monkeypatch, clock):
    """The error or the message with which a point fails. Other points measure their own number."""
    failures = {}

    def value_of(point):
        clock.now_s += clock.point_s
        failure = failures.get(point)
        if isinstance(failure, BaseException):
            raise failure
        return failure or float(point)

    script_stall_metrics(monkeypatch, value_of)
    # As on Dask, the sweep itself measures all points.
    monkeypatch.setattr("raftfast.sweeps.session.measures_all_points", lambda *_, **__: True)
    monkeypatch.setattr("raftfast.sweeps.results.measure_contenders", lambda *_: None)
    return failures


def failover_ms(tables=TABLES, path=None, **options):
    with raftfast.sweep(
        tables, path, stalls=STALLS, jobs=1, executor="threads", **options
    ) as swept:
        return [row["failover_ms"] for row in swept.rows()]


@pytest.mark.slow
@pytest.mark.parametrize("point_s", [0.001, 0.04, 0.3, 0.49, 0.9, 30])
def test_a_batch_takes_at_most_a_second_or_one_point(failures, clock, transactions, point_s):
    clock.point_s = point_s
    assert failover_ms() == list(range(POINTS))
    assert [point for points in transactions for point in points] == list(range(POINTS))
    assert all(len(points) * point_s <= 1 or len(points) == 1 for points in transactions)


@pytest.mark.slow
def test_a_batch_is_one_transaction_and_one_step_of_progress(failures, transactions):
    reports = []
    assert failover_ms(progress=reports.append) == list(range(POINTS))
    assert [len(points) for points in transactions] == [30, 15, 8, 4, 2, 1]
    done = [report.stalled[0] for report in reports if report.stalled]
    assert done == [0, 30, 45, 53, 57, 59, 60]


@pytest.mark.slow
def test_slow_precise_points_are_stored_one_by_one(failures, clock, transactions):
    clock.point_s = 0.6
    failover_ms({**TABLES, "trials": 10_001})
    assert transactions == [[point] for point in range(POINTS)]


def timeout_ms(low_ms, high_ms, u):
    return low_ms + (high_ms - low_ms) * u


@pytest.mark.slow
def test_slow_points_with_code_are_stored_one_by_one(failures, clock, transactions):
    clock.point_s = 0.6
    vary = {**TABLES["sweep"], "strategy": [timeout_ms, "slots"]}
    with raftfast.sweep(vary=vary, trials=1, stalls=STALLS, jobs=1, executor="threads") as swept:
        assert swept["rough"].all()
    assert transactions == [[point] for point in range(2 * POINTS)]


@pytest.mark.slow
def test_a_point_that_cannot_be_simulated_leaves_the_others_of_its_batch(failures):
    failures.update({15: "too fast", 20: "too slow", 29: "too late"})
    with pytest.warns(raftfast.Notice, match="^3 of the points .* point 15: too fast"):
        found = failover_ms()
    assert found == [None if point in failures else point for point in range(POINTS)]


@pytest.mark.slow
def test_an_unexpected_error_loses_no_point_before_it(failures, transactions, tmp_path):
    failures[20] = MemoryError()
    with pytest.raises(MemoryError):
        failover_ms(path=tmp_path / "s.db")
    assert transactions == [list(range(20))]
    failures.clear()
    assert failover_ms(path=tmp_path / "s.db") == list(range(POINTS))
    assert [point for points in transactions for point in points] == list(range(POINTS))


@pytest.mark.slow
def test_ctrl_c_ends_a_batch_at_once_and_keeps_the_earlier_batches(failures, tmp_path):
    failures[40] = KeyboardInterrupt()
    with pytest.raises(KeyboardInterrupt, match="the stall metrics of 30 of 60 points are stored"):
        failover_ms(path=tmp_path / "s.db")


@pytest.mark.slow
@pytest.mark.skipif(not HAS_COMPILED, reason="simulates thousands of years")
@pytest.mark.usefixtures("rough_rates")
@pytest.mark.parametrize("executor", ["processes", "dask"])
def test_all_executors_finish_the_batches_that_run_out_of_time(monkeypatch, executor):
    if executor == "dask":
        pytest.importorskip("distributed")

    def rough_metrics(**options):
        with raftfast.sweep(TABLES, stalls=STALLS, shard=(1, 1), **options) as swept:
            records = swept._store.meta.stall_records()
        return {point: record.values for point, record in records.items() if record.is_rough}

    expected = rough_metrics(jobs=1, executor="threads")
    assert len(expected) == POINTS
    monkeypatch.setattr(cluster_runs, "_SWEEP_BATCH_S", 0)
    assert rough_metrics(jobs=2, executor=executor) == expected
