"""Queries that measure running clusters disturb neither a sweep nor each other."""

import json
import sqlite3
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from functools import wraps

import pytest

import raftfast
from raftfast.sweeps import measurements
from raftfast.sweeps.point_judge import PointJudge
from tests.conftest import HAS_COMPILED
from tests.support.command import raftfast as command

pytestmark = [
    pytest.mark.skipif(not HAS_COMPILED, reason="needs years of stalls"),
    pytest.mark.filterwarnings("ignore::raftfast.Notice"),
    pytest.mark.usefixtures("rough_rates", "in_tmp_path"),
]

SWEEP = (
    "sweep etcd -P election-timeout=1000..4000:500 -L latency=1,5,10,25 -L nodes=3,5 "
    "--stalls 1/day --stall-ms 100..1500 -n 100 -j 1"
)
QUERIES = [
    "top s.db --per latency",
    "top s.db --frontier needless_per_month",
    "top s.db --where needless_per_month<=0.01",
    "top s.db --worst --by failover_ms --where needless_per_month<=0.5",
    "top s.db --importance --by failover_ms",
    "export s.db",
    "export s.db -c point,failover_ms --where latency=5",
    "compare s.db --by election-timeout",
]


def run(line):
    done = command(*line.split(), cwd=".")
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.fixture
def measured(monkeypatch):
    """The arguments of all measurements. Each first calls the functions in `measured.checks`."""

    class Calls(list):
        checks = ()

    calls = Calls()

    def record(method):
        @wraps(method)
        def recorded(judge, *arguments):
            for check in calls.checks:
                check()
            calls.append(arguments)
            return method(judge, *arguments)

        monkeypatch.setattr(PointJudge, method.__name__, recorded)

    record(PointJudge.measure)
    record(PointJudge.compared_cluster)
    return calls


@pytest.mark.slow
@pytest.mark.parametrize("query", QUERIES)
def test_a_query_holds_no_lock_while_it_measures_and_is_not_measured_twice(measured, query):
    def lock():
        with closing(sqlite3.connect("s.db", timeout=0)) as db:
            db.execute("BEGIN EXCLUSIVE")

    run(f"{SWEEP} -o s.db")
    measured.clear()
    measured.checks = [lock]
    first = run(f"{query} -j 1")
    assert measured
    measured.clear()
    assert run(f"{query} -j 1") == first
    assert measured == []


@pytest.mark.slow
@pytest.mark.parametrize("query", ["top s.db --per latency", "export s.db"])
def test_a_query_stores_its_measurements_as_it_goes(measured, monkeypatch, query):
    def note_size():
        with closing(sqlite3.connect("s.db")) as db:
            sizes.add(db.execute("SELECT sum(length(value)) FROM meta").fetchone())

    run(f"{SWEEP} -o s.db")
    sizes = set()
    measured.checks = [note_size]
    monkeypatch.setattr(measurements, "_STORING_INTERVAL_S", 0)
    run(f"{query} -j 1")
    assert len(sizes) > 2


@pytest.mark.slow
@pytest.mark.parametrize("was_done", [False, True])
def test_a_sweep_is_done_only_with_its_running_clusters(monkeypatch, was_done):
    def interrupt(*_):
        raise KeyboardInterrupt

    run(f"{SWEEP} -o whole.db")
    if was_done:  # Further trials need their own contenders.
        run(f"{SWEEP} -n 20 -o s.db")
    with monkeypatch.context() as patch:
        patch.setattr(measurements.Measurements, "results", interrupt)
        done = command(*f"{SWEEP} -o s.db".split(), cwd=".")
    assert done.returncode == 130 and "running clusters are left; run the same" in done.stderr
    assert json.loads(run("status s.db --json"))["left"] == 1
    assert "because running clusters are left" in run("status s.db")
    assert "raftfast sweep s.db" in run("top s.db -j 1")
    run("sweep s.db -j 1")
    assert json.loads(run("status s.db --json"))["left"] == 0
    assert run("export s.db -j 1") == run("export whole.db -j 1")


def test_compare_measures_nothing_that_the_sweep_has_stored(measured):
    axes = "-L election-timeout=1000,2000 -L latency=1,10"
    run(f"sweep etcd {axes} --stalls 1/day --stall-ms 100..1500 -n 100 -j 1 -o s.db")
    measured.clear()
    assert "needless" in run("compare s.db --by election-timeout -j 1")
    assert measured == []


@pytest.mark.slow
def test_threads_share_a_result():
    latencies_ms = [1, 5, 10, 25]
    vary = {"election-timeout": [1000, 1500, 2000], "latency": latencies_ms}

    def ask(latency_ms):
        where = f"latency={latency_ms}"
        rates = [row["needless_per_month"] for row in result.rows(["needless_per_month"], where)]
        return result.recommend(where=where).setting, result.top(where=where)[0]["point"], rates

    with raftfast.sweep("etcd", vary=vary, trials=200, jobs=1) as result:
        with ThreadPoolExecutor(4) as pool:
            answers = list(pool.map(ask, 5 * latencies_ms))
        assert answers == 5 * list(map(ask, latencies_ms))


def test_reading_the_table_measures_nothing(measured):
    with raftfast.sweep("etcd", vary={"latency": [1, 2]}, trials=10, jobs=1) as result:
        assert result.table.columns(["failover_ms"]) == [[None, None]] and measured == []
        assert result["failover_ms"].min() > 1000


@pytest.mark.slow
@pytest.mark.parametrize("query", ["top s.db --frontier needless_per_month", "export s.db"])
def test_the_workers_change_no_answer(query):
    answers = set()
    for jobs in 1, 3:
        run(f"{SWEEP} -o {jobs}.db -j {jobs}")
        answers.add(run(f"{query} -j {jobs}".replace("s.db", f"{jobs}.db")))
    assert len(answers) == 1
