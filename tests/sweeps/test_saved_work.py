"""Large sweeps leave out work that would repeat itself, and their results stay the same."""

import io
import math

import pytest

import raftfast
from raftfast.sweeps import cluster_runs
from raftfast.sweeps.export import export
from raftfast.sweeps.point_judge import PointJudge
from raftfast.sweeps.points import Runner
from raftfast.sweeps.specs.point_scenarios import PointScenarios
from raftfast.sweeps.stalling_clusters import EqualClusters
from raftfast.sweeps.storage.store import Store

ONE = {"executor": "threads", "jobs": 1}
STALLS = (2, {"uniform": [300, 1800]})


def etcd(timeouts_ms, **axes):
    sweep = {"election-timeout": [*timeouts_ms], **axes}
    return raftfast.Spec.from_dict({"trials": 100, "base": {"preset": "etcd"}, "sweep": sweep})


def recorded(monkeypatch, owner, name):
    """Return a list that receives the arguments of each call of a function."""
    calls = []
    function = getattr(owner, name)

    def recording(*arguments, **options):
        calls.append(arguments)
        return function(*arguments, **options)

    monkeypatch.setattr(owner, name, recording)
    return calls


def test_timeouts_that_are_rounded_alike_have_one_cluster():
    groups = EqualClusters(etcd([1000, 1050, 1100, 1190], nodes=[3, 5])).groups(range(8))
    assert groups == [[0, 2], [1, 3], [4, 6], [5, 7]]


def test_equal_trials_under_a_fault_do_not_prove_equal_clusters():
    spec = etcd([1000, 1050], under=["leader-crash", "rejoin"])
    assert EqualClusters(spec).groups(range(4)) == [[0], [1], [2], [3]]


def test_equal_clusters_share_the_stall_metrics_that_each_has_alone(monkeypatch, rough_rates):
    def rates(timeouts_ms):
        with raftfast.sweep(etcd(timeouts_ms), stalls=STALLS, **ONE) as points:
            return [*points.rows(["needless_per_month", "failover_ms"])]

    alone = rates([1000]) + rates([1050]) + rates([1500])
    measured = recorded(monkeypatch, PointJudge, "_measure")
    assert rates([1000, 1050, 1500]) == alone
    assert len({scenario for _, scenario, *_ in measured}) == 2


@pytest.mark.slow
@pytest.mark.parametrize("stalls", [None, STALLS])
def test_a_recommendation_checks_no_cluster_twice(monkeypatch, stalls):
    monkeypatch.setattr(cluster_runs, "_BATCH_S", math.inf)  # No task is handed out twice.
    calls = recorded(monkeypatch, cluster_runs, "_run")
    spec = etcd(range(500, 1100, 10), latency=[1, 150])
    with raftfast.sweep(spec, stalls=stalls, **ONE) as points:
        points.recommend()
    tasks = [
        task for *_, batch in calls for task in batch.tasks if task.function is PointJudge.measure
    ]
    distinct = {(task.function, spec.simulated(task.point), task.arguments) for task in tasks}
    assert len(tasks) == len(distinct) > 2


def test_an_invalid_corner_does_not_build_every_scenario(monkeypatch):
    axes = {"election.low": [*range(50, 550, 10)], "heartbeat": [20, 60], "latency": [*range(20)]}
    spec = raftfast.Spec.from_dict({"base": {"preset": "paper"}, "sweep": axes})
    invalid = 0
    for point in range(spec.size):
        try:
            spec.scenario(point)
        except raftfast.InputError:
            invalid += 1
    built = recorded(monkeypatch, PointScenarios, "build_and_check")
    valid, _ = spec.without_conflicts()
    assert spec.size - valid.size == invalid > 0
    assert len(built) < spec.size / 4


def test_more_trials_replay_many_points_at_once(tmp_path, monkeypatch):
    spec = etcd(range(1000, 5000, 100), nodes=[3, 5])
    raftfast.sweep(spec, tmp_path / "a.db", **ONE).close()
    monkeypatch.setattr("raftfast.sweeps.plan._LEAST_S", 1000)
    replays = recorded(monkeypatch, Runner, "digests")
    with (
        raftfast.sweep(spec, tmp_path / "a.db", trials=200, **ONE) as extended,
        raftfast.sweep(spec, trials=200, **ONE) as fresh,
    ):
        assert [*extended.rows()] == [*fresh.rows()]
    assert sum(len(pieces) for _, pieces in replays) == spec.size
    assert len(replays) < spec.size / 4


@pytest.mark.parametrize("form", ["csv", "json", "jsonl", "md"])
@pytest.mark.parametrize("where", [(), ("nodes=5",), ("election_ms.mean>1e9",)])
def test_a_few_columns_are_read_alone_and_equal_those_of_whole_rows(monkeypatch, form, where):
    columns = ["election_ms.p99", "point", "election-timeout", "timeouts.election_ms.low"]

    def exported(points):
        file = io.BytesIO()
        export(points, form, file, columns, where)
        return file.getvalue()

    with raftfast.sweep(etcd([1000, 2000], nodes=[3, 5]), **ONE) as points:
        whole_rows = recorded(monkeypatch, Store, "blocks")
        narrow = exported(points)
        assert not whole_rows
        monkeypatch.setattr("raftfast.sweeps.export._FEW_COLUMNS", 0)
        assert exported(points) == narrow
