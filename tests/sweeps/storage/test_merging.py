"""`merge` copies rows in batches, and still notices all that it would notice row by row."""

import shutil
import sqlite3
from contextlib import closing

import pytest

import raftfast
from raftfast import InputError, SweepResult
from raftfast.sweeps.storage import shard_copy, store
from tests.support.columns import plain_digest
from tests.support.command import raftfast as command

SWEEP = {"sweep": {"nodes": [3, 5], "latency_ms": list(range(1, 11))}}


@pytest.fixture(scope="module")
def shards(tmp_path_factory):
    folder = tmp_path_factory.mktemp("shards")
    options = {"trials": 20, "jobs": 1, "samples": True}
    raftfast.sweep(SWEEP, folder / "whole.db", **options).close()
    for k in (1, 2):
        raftfast.sweep(SWEEP, folder / f"{k}.db", shard=(k, 2), **options).close()
    return folder


@pytest.fixture(autouse=True, params=[1000, 1], ids=["here", "in workers"])
def small_batches(request, shards, tmp_path, monkeypatch):
    shutil.copytree(shards, tmp_path, dirs_exist_ok=True)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(shard_copy, "_TASK_POINTS", 3)
    monkeypatch.setattr(shard_copy, "_PROCESS_MIN_POINTS", request.param)
    monkeypatch.setattr(store, "_READ_MAX", 0)  # A large file is not verified when it is opened.


def exported(path, folder):
    return command("export", path, "--format", "csv", cwd=folder).stdout


@pytest.mark.slow
@pytest.mark.parametrize("parts", [["1.db", "2.db"], ["2.db", "whole.db", "1.db"]])
def test_the_merged_file_exports_the_same_bytes(parts, tmp_path):
    counts = []
    merged = raftfast.merge("out.db", parts, lambda *count: counts.append(count))
    with merged, SweepResult.open("whole.db") as whole:
        assert plain_digest(merged.samples(7)) == plain_digest(whole.samples(7))
    assert exported("out.db", tmp_path) == exported("whole.db", tmp_path)
    assert counts[-1][0] == counts[-1][1] >= 20
    with closing(store.Store.open("out.db")) as out, closing(store.Store.open("whole.db")) as whole:
        assert (out.meta.sums() == whole.meta.sums()).all()


@pytest.mark.sampled
@pytest.mark.parametrize(
    "damage",
    [
        'UPDATE result SET "election_ms.p90" = 1 WHERE point = 15',
        """UPDATE result SET "election_ms.p90" = 'x' WHERE point = 15""",
        "UPDATE result SET digest = 'x' WHERE point = 15",
        "UPDATE result SET checksum = checksum + 1 WHERE point = 15",
        "UPDATE distribution SET record = x'00' WHERE point = 15",
        "DELETE FROM distribution WHERE point = 15",
    ],
)
def test_a_damaged_shard_is_rejected_and_leaves_a_valid_file(damage):
    with closing(sqlite3.connect("2.db")) as db, db:
        db.execute(damage)
    with pytest.raises(InputError, match=r"2\.db: is damaged"):
        raftfast.merge("out.db", ["1.db", "2.db"])
    with raftfast.sweep("out.db", jobs=1) as resumed, SweepResult.open("whole.db") as whole:
        assert list(resumed["digest"]) == list(whole["digest"])


def test_a_batch_has_the_column_sums_of_its_rows():
    with closing(store.Store.open("1.db")) as shard:
        (points,) = shard.finished_points(100)
        assert (shard.read_batch(points).sums == shard.meta.sums()).all()


@pytest.mark.slow
def test_the_order_of_the_files_does_not_matter_if_one_has_more_trials():
    spec = {"sweep": {"nodes": [3, 5]}}
    for shard, trials in (1, 10), (2, 20):
        raftfast.sweep(spec, f"s{shard}.db", shard=(shard, 2), trials=trials, jobs=1).close()
    merges = {"a.db": ["s1.db", "s2.db"], "b.db": ["s2.db", "s1.db"], "s2.db": ["s1.db"]}
    for out, parts in merges.items():
        with raftfast.merge(out, parts) as merged:
            assert (merged.spec.trials, merged.status()["left"]) == (20, 1)
            assert list(merged["trials"]) == [10, 20]


@pytest.mark.slow
def test_an_interrupted_merge_can_be_repeated(tmp_path):
    def interrupt(done, total):
        if done > total / 2:
            raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        raftfast.merge("out.db", ["1.db", "2.db"], interrupt)
    with SweepResult.open("out.db") as part:
        assert 10 < part.status()["done"] < 20
    raftfast.merge("out.db", ["1.db", "2.db"]).close()
    assert exported("out.db", tmp_path) == exported("whole.db", tmp_path)
