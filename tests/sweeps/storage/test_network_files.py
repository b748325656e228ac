"""On a network file system, a reader locks the results file. No reader may end a sweep."""

import sqlite3
import warnings
from contextlib import ExitStack, closing

import pytest

from raftfast import SweepResult, sweep
from raftfast.errors import Notice
from raftfast.sweeps.storage import database

SPEC = {"trials": 2, "sweep": {"cluster.nodes": [3, 5, 7]}}


@pytest.fixture
def path(tmp_path, monkeypatch):
    """A finished sweep on a network file system."""
    monkeypatch.setattr(database, "is_on_network", lambda _: True)
    monkeypatch.setattr(database, "BUSY_S", 0.01)
    monkeypatch.setattr("raftfast.sweeps.session._LOCK_TIMEOUT_S", 0.01)
    monkeypatch.setattr("raftfast.sweeps.session._LAST_S", 0)
    monkeypatch.setattr("raftfast.sweeps.session.TASK_S", 1e-9)
    monkeypatch.setattr("raftfast.sweeps.plan._LEAST_S", 1e-9)
    sweep(SPEC, tmp_path / "a.db", executor="threads", jobs=1).close()
    return tmp_path / "a.db"


def extend(path, begin_to_read):
    """Add trials in small steps, and call a function once while the sweep runs."""
    calls = [begin_to_read]

    def report(progress):
        if calls:
            calls.pop()()

    with sweep(SPEC, path, executor="threads", trials=4, progress=report) as result:
        assert not result.status()["left"]


@pytest.mark.filterwarnings("error::raftfast.Notice")
def test_a_snapshot_does_not_block_the_sweep_and_ends_with_its_context(path):
    with SweepResult.open(path) as result:
        before = result["trials"].tolist()
        snapshots = []
        with ExitStack() as stack:

            def begin():
                stack.enter_context(result.unchanging())
                snapshots.append(result["trials"].tolist())

            extend(path, begin)
            assert [row["trials"] for row in result.rows()] == snapshots[0] != [4, 4, 4]
        assert before == [2, 2, 2]
        assert result["trials"].tolist() == [4, 4, 4]


@pytest.mark.filterwarnings("error::raftfast.Notice")
def test_an_unfinished_iteration_does_not_block_the_sweep(path, monkeypatch):
    for module in ("store", "results_file"):
        monkeypatch.setattr(f"raftfast.sweeps.storage.{module}.READ_BLOCK", 1)
    with SweepResult.open(path) as result:
        rows = result.rows()
        assert next(rows)["point"] == 0
        extend(path, lambda: None)
        assert [row["point"] for row in rows] == [1, 2]


@pytest.mark.parametrize(
    "options",
    [{}, pytest.param({"stalls": (1, (100, 200)), "shard": (1, 1)}, marks=pytest.mark.slow)],
    ids=["trials", "stalls"],
)
def test_a_sweep_waits_for_the_reader_of_another_program(path, monkeypatch, options):
    notices = []
    with closing(sqlite3.connect(path, isolation_level=None)) as other, warnings.catch_warnings():

        def finish(message, *_):
            notices.append(str(message))
            other.rollback()

        def report(progress):
            is_due = progress.stalled if options else True
            if is_due and not notices and not other.in_transaction:
                other.execute("BEGIN")
                other.execute("SELECT * FROM meta").fetchall()

        warnings.simplefilter("always", Notice)
        warnings.showwarning = finish
        with sweep(SPEC, path, executor="threads", trials=4, progress=report, **options) as result:
            assert not result.status()["left"]
    assert notices == [f"{path}: is locked by another program; waiting until it has finished"]
