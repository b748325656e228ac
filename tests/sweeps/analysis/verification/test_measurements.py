"""A results file keeps its measurements, as a cache that never changes an answer."""

import json
import shutil
import sqlite3
from contextlib import closing

import pytest

import raftfast
from raftfast.sweeps import cluster_runs
from raftfast.sweeps.columns import running_clusters
from raftfast.sweeps.storage.lock import Lock
from raftfast.sweeps.storage.sql_schema import text_checksum
from tests.conftest import HAS_COMPILED
from tests.support.command import raftfast as run_command

pytestmark = pytest.mark.skipif(not HAS_COMPILED, reason="needs millions of heartbeats")

SWEEP = "sweep paper -L heartbeat=30,50,140 -L latency=1,2,3,4 -p nodes=3 -n 200"
KEY = "stability checks"


@pytest.fixture
def tasks(monkeypatch):
    """The names of the tasks that have been simulated."""
    names = []
    run = cluster_runs._run

    def recorded(faults, spec, batch):
        results = run(faults, spec, batch)
        names.extend(task.name for task in batch.tasks[: len(results)])
        return results

    monkeypatch.setattr(cluster_runs, "_run", recorded)
    return names


@pytest.fixture(scope="module")
def swept(tmp_path_factory):
    folder = tmp_path_factory.mktemp("swept")
    run_command(*SWEEP.split(), "-o", "a.db", cwd=folder)
    return folder / "a.db", top(folder)


@pytest.fixture
def path(swept, tmp_path):
    return shutil.copy(swept[0], tmp_path / "a.db")


def top(folder):
    done = run_command("top", "a.db", cwd=folder)
    assert (done.returncode, done.stderr) == (0, "")
    return done.stdout


def execute(path, *statement):
    with closing(sqlite3.connect(path)) as db, db:
        return db.execute(*statement).fetchall()


def store(path, text):
    statement = "INSERT OR REPLACE INTO meta VALUES (?, ?, ?)"
    execute(path, statement, (KEY, text, text_checksum(KEY, text)))


@pytest.mark.slow
def test_only_the_winner_is_checked_between_the_extremes(tasks, tmp_path):
    run_command(*SWEEP.split(), cwd=tmp_path)
    assert len(tasks) == len(set(tasks))
    checked = {int(name.split()[1]) for name in tasks if name.startswith("measure")}
    assert len({point // 4 for point in checked if point % 4 in (1, 2)}) == 1


@pytest.mark.slow
def test_no_query_repeats_a_check(tasks, path):
    before = path.read_bytes()
    run_command("top", "a.db", "--report", "a.html", cwd=path.parent)
    with raftfast.SweepResult.open(path) as result:
        assert result.recommend().setting
    assert path.read_bytes() == before
    run_command("sweep", "a.db", cwd=path.parent)
    assert tasks == []


@pytest.mark.slow
def test_top_stores_the_checks_of_a_merged_file(tasks, swept, tmp_path):
    run_command("merge", "a.db", str(swept[0]), cwd=tmp_path)
    assert top(tmp_path) == swept[1] and tasks
    tasks.clear()
    assert top(tmp_path) == swept[1] and not tasks
    assert [file.name for file in tmp_path.iterdir()] == ["a.db"]


@pytest.mark.slow
@pytest.mark.parametrize("damage", ["checksum", "type", "syntax", "fields", "release", "sweep"])
def test_unusable_checks_are_run_again(tasks, swept, path, damage):
    ((text,),) = execute(path, "SELECT value FROM meta WHERE key = ?", (KEY,))
    stored = json.loads(text)
    # If these results were used, nothing would be stable.
    stored["results"] = dict.fromkeys(stored["results"], (50.0, 0.0))
    if damage == "checksum":
        execute(path, "UPDATE meta SET value = ? WHERE key = ?", (json.dumps(stored), KEY))
    elif damage == "type":
        execute(path, "UPDATE meta SET value = x'00' WHERE key = ?", (KEY,))
    elif damage == "syntax":
        store(path, text[:-5])
    elif damage == "fields":
        store(path, json.dumps(stored).replace("50.0", '"50"'))
    else:
        stored["origin"][("release", "sweep").index(damage)] = "other"
        store(path, json.dumps(stored))
    assert top(path.parent) == swept[1] and tasks


@pytest.mark.sampled
@pytest.mark.parametrize("obstacle", ["read-only", "sweep", "reader"])
def test_top_leaves_a_file_alone_if_it_is_read_only_or_in_use(swept, path, obstacle):
    execute(path, "DELETE FROM meta WHERE key = ?", (KEY,))
    before = path.read_bytes()
    with closing(sqlite3.connect(path)) as reader:
        lock = Lock(path if obstacle == "sweep" else path.with_name("other.db"))
        if obstacle == "read-only":
            path.chmod(0o444)
        if obstacle == "reader":
            reader.execute("BEGIN")
            reader.execute("SELECT * FROM meta").fetchall()
        assert top(path.parent) == swept[1]
        lock.release()
    assert path.read_bytes() == before


@pytest.mark.slow
def test_an_interrupt_keeps_the_finished_checks(tasks, swept, path, monkeypatch):
    execute(path, "DELETE FROM meta WHERE key = ?", (KEY,))

    def report(runs):
        if runs._finished >= 3:
            raise KeyboardInterrupt

    with monkeypatch.context() as patch, raftfast.SweepResult.open(path) as result:
        patch.setattr(cluster_runs.ClusterRuns, "_report", report)
        with pytest.raises(KeyboardInterrupt):
            result.recommend()
    assert top(path.parent) == swept[1]
    assert len(tasks) == len(set(tasks))


@pytest.mark.slow
def test_the_checks_of_another_strategy_are_not_used(tmp_path):
    def patient(draw):
        return 150 + 150 * draw.u

    def hasty(draw):
        return 100 + 150 * draw.u

    with raftfast.sweep("paper", strategy=patient, heartbeat=[30, 50], trials=20) as result:
        result.recommend()
        for strategy, is_known in (patient, True), (hasty, False):
            codes = {"any": raftfast.Scenario.of("paper", strategy=strategy).timeouts.code}
            reopened = raftfast.SweepResult(result._store, codes)
            assert bool(running_clusters(reopened).measurements._known) == is_known


@pytest.mark.parametrize(
    ("options", "includes"),
    [
        ("-L heartbeat=30,50", True),
        ("-L nodes=3,5", False),
        ("-L heartbeat=30,50 --format csv", False),
    ],
)
def test_a_dry_run_includes_the_search_if_there_will_be_one(tmp_path, options, includes):
    done = run_command("sweep", "paper", *options.split(), "-n", "10", "--dry-run", cwd=tmp_path)
    assert ("including the running clusters" in " ".join(done.stdout.split())) == includes
