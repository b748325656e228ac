"""Results from before the correction of overlapping events are never mixed with later ones."""

import gzip
from pathlib import Path

import pytest

import raftfast
from raftfast import InputError, Notice, Scenario
from raftfast.sweeps.earlier.corrections import Trials, corrections_of
from raftfast.sweeps.reproducer import Reproducer

FIRST_SHARD = Path(__file__).parents[2] / "data" / "0.9.0" / "overlaps.db.gz"
"""Points 0 and 2 of SWEEP, as 0.9.0 wrote them. It restarted server 0 at 11 s."""
EVENTS = [
    {"do": "crash", "who": 0, "at_ms": 1000, "for_ms": 10_000},
    {"do": "restart", "who": 0, "at_ms": 2000},
    {"do": "crash", "who": [0, 1], "at_ms": 6000},
]
BASE = {"preset": "paper", "cluster": {"leader": 2}, "stop": {"duration_ms": 20_000}}
BASE["scenario"] = {"kind": "steady", "event": EVENTS}
SWEEP = {"base": BASE, "sweep": {"nodes": [3, 4, 5]}}


@pytest.fixture
def old(in_tmp_path):
    Path("old.db").write_bytes(gzip.decompress(FIRST_SHARD.read_bytes()))
    return "old.db"


def digests(path=None, **options):
    with raftfast.sweep(SWEEP, path, trials=10, jobs=1, **options) as points:
        return list(points["digest"])


def test_a_resumed_sweep_runs_the_corrected_points_again(old):
    with pytest.warns(Notice, match="corrects results of point 0"):
        assert digests(old) == digests()


def test_a_merge_with_a_later_shard_warns(old):
    digests("new.db", shard=(2, 2))
    with pytest.warns(Notice, match="old.db: raftfast 0.9.0 wrote it before the correction"):
        raftfast.merge("all.db", ["new.db", old]).close()


@pytest.mark.parametrize("learners", [[3, 4], [0, 1], [1, 3], [0], [2, 3, 4, 5]])
def test_a_majority_and_a_minority_consist_of_voters(learners):
    keys = {"nodes": 7, "learners": learners}
    voters = set(range(7)) - set(learners)
    (partition,) = Scenario.of("etcd", "partition-heal", **keys).scenario.event
    assert len(voters & set(partition.groups[0])) == len(voters) // 2 + 1
    (outage,) = Scenario.of("etcd", "site-loss", **keys).scenario.event
    assert len(voters & set(outage.who)) == (len(voters) - 1) // 2


def test_two_voters_have_no_minority_that_could_be_lost():
    with pytest.raises(InputError, match="needs 3 or more voters, not 2"):
        Scenario.of("etcd", "site-loss", nodes=3, learners=[2])


def test_resuming_a_finished_shard_corrects_it(old):
    with pytest.warns(Notice, match="corrects results of point 0"):
        assert digests(old, shard=(1, 2)) == digests(shard=(1, 2))


@pytest.mark.sampled
@pytest.mark.parametrize("row", corrections_of(Trials), ids=lambda row: row.notice[:30])
def test_resuming_a_finished_sweep_replays_the_points_of_each_correction(
    row, in_tmp_path, monkeypatch
):
    """The row concerns only the last point, which differs from the others in its timeouts."""
    concerned = row._replace(concerns=lambda scenario: scenario.timeouts.heartbeat_ms == 30)
    monkeypatch.setattr("raftfast.sweeps.earlier.corrections.CORRECTIONS", [concerned])
    with monkeypatch.context() as patch:
        patch.setattr("raftfast.sweeps.storage.opening.VERSION", "0.4.0")
        raftfast.sweep("paper", "a.db", vary={"heartbeat_ms": [10, 20, 30]}, trials=5).close()
    monkeypatch.setattr(Reproducer, "_is_same", lambda _, part, block=0: part.point != 2)
    with pytest.warns(Notice, match="corrects results of point 2"):
        raftfast.sweep("a.db").close()

    # Once all trials have been reproduced, they are not replayed again.
    monkeypatch.setattr(Reproducer, "_is_same", lambda *_: True)
    raftfast.sweep("a.db").close()
    monkeypatch.setattr(Reproducer, "_is_same", lambda *_: pytest.fail("replayed again"))
    raftfast.sweep("a.db").close()


def write_shards_as(version, monkeypatch):
    arguments = {"vary": {"heartbeat_ms": [10, 20]}, "trials": 5}
    with monkeypatch.context() as patch:
        patch.setattr("raftfast.sweeps.storage.opening.VERSION", version)
        raftfast.sweep("paper", "old.db", shard=(1, 2), **arguments).close()
    raftfast.sweep("paper", "new.db", shard=(2, 2), **arguments).close()


@pytest.mark.sampled
@pytest.mark.parametrize("shards", [["old.db", "new.db"], ["new.db", "old.db"]])
def test_an_old_shard_that_replays_alike_merges_silently_and_keeps_its_version(
    shards, in_tmp_path, monkeypatch
):
    write_shards_as("0.9.0", monkeypatch)
    with raftfast.merge("all.db", shards) as merged:
        assert merged._store.meta.definition()["version"] == "0.9.0"
        assert merged._store.meta.trials_version() == "0.9.0"
