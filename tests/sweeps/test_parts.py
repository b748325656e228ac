"""Points that are run in pieces: how many there are, and what is stored of them in the meantime."""

import random

import pytest

from raftfast.statistics.columns import BLOCK
from raftfast.sweeps.plan import Plan, PointProgress, join
from raftfast.sweeps.points import Piece, Runner
from raftfast.sweeps.results import SweepResult
from raftfast.sweeps.runner import sweep
from raftfast.sweeps.specs.spec import Spec
from raftfast.sweeps.storage.opening import open_to_write
from tests.support.sweeps import SPEC, contents

ONE = {**SPEC, "sweep": {"cluster.nodes": [3]}}


def spec_of(trials):
    return Spec.from_dict({**ONE, "trials": trials})


@pytest.mark.slow
@pytest.mark.parametrize("begin", [0, 7])
def test_joining_parts_incrementally_equals_joining_them_at_once(begin):
    spec = spec_of(20 * BLOCK)
    starts = [begin, *range(BLOCK, 20 * BLOCK, BLOCK)]
    ends = [*starts[1:], 20 * BLOCK]
    pieces = [Piece(0, first, end - first) for first, end in zip(starts, ends, strict=True)]
    made = [part._replace(elapsed_s=0.0) for part in Runner(spec).run(pieces).parts]
    whole, _ = join(made)
    for seed in range(4):
        point = PointProgress(0, spec.trials)
        for part in random.Random(seed).sample(made, len(made)):
            joined = point.add(part)
            assert joined.first <= part.first < joined.first + joined.trials
        assert len(point.parts) <= 5
        assert join(point.parts)[0] == whole
    # Finished trials are not joined with others.
    point = PointProgress(0, spec.trials, finished=BLOCK)
    for part in made:
        point.add(part)
    assert point.parts[0] == made[0]


def test_the_last_point_is_not_split_into_tiny_parts():
    store = open_to_write(spec_of(60_000_000), None)
    plan = Plan(spec_of(60_000_000), [0], store)
    plan.rate = 1e6
    pieces = []
    while some := plan.take(0.5, 2):
        pieces += some
    assert sum(piece.trials for piece in pieces) == 60_000_000
    # A minute in tasks of half a second, and smaller ones for the last seconds.
    assert 120 <= len(pieces) < 160
    # At the end two workers are done at about the same time.
    assert pieces[-1].trials <= 100_000
    store.close()


@pytest.mark.slow
def test_a_split_point_resumes_from_its_stored_parts(tmp_path, monkeypatch):
    monkeypatch.setattr("raftfast.sweeps.session.TASK_S", 1e-9)
    monkeypatch.setattr("raftfast.sweeps.plan._LEAST_S", 1e-9)
    monkeypatch.setattr("raftfast.sweeps.plan._WHOLE_S", 0.0)
    path, trials = tmp_path / "parts.db", 20 * BLOCK
    # Some trials are finished before: new ones are stored separately until the point is complete.
    sweep(spec_of(7), path, jobs=1, executor="threads").close()

    def interrupt(progress):
        if 10 * BLOCK <= progress.trials < trials - 7:
            raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt, match=r"^0 of 1 points are stored in .*parts\.db, and "):
        sweep(spec_of(trials), path, jobs=1, executor="threads", progress=interrupt)
    with SweepResult.open(path) as result:
        before = result.status()["trials"]
        assert 10 * BLOCK <= before < trials
    ran = []
    with sweep(
        spec_of(trials),
        path,
        jobs=1,
        executor="threads",
        progress=lambda progress: ran.append(progress.trials),
    ) as result:
        assert ran[-1] == trials - before
        assert result.status()["trials"] == trials
    sweep(spec_of(trials), tmp_path / "whole.db", jobs=1).close()
    assert contents(path)[0][:-1] == contents(tmp_path / "whole.db")[0][:-1]


def test_fail_fast_keeps_the_finished_results(tmp_path, monkeypatch):
    from raftfast import RunError

    monkeypatch.setattr("raftfast.runs.worker.QUEUE_LIMIT", 1024)
    tables = {
        **SPEC,
        "trials": 3,
        "sweep": {"node.process_ms": [1_000, 0, 0.1]},
        "base": {"cluster": {"nodes": 51}, "stop": {"limit_ms": 3_000}},
    }
    path = tmp_path / "fails.db"
    with pytest.raises(RunError, match="point 0: trial 0: more than"):
        sweep(tables, path, jobs=1, fail_fast=True)
    assert sorted(contents(path)) == [1, 2]


def test_joined_parts_add_their_times_and_events():
    first, second = Runner(spec_of(9)).run([Piece(0, 0, 4), Piece(0, 4, 5)]).parts
    whole, _ = join(
        [first._replace(elapsed_s=1, events=10), second._replace(elapsed_s=2, events=5)]
    )
    assert (whole.trials, whole.elapsed_s, whole.events) == (9, 3, 15)


def test_a_plan_counts_stored_parts_as_done():
    spec = Spec.from_dict({"trials": 9, "sweep": {"cluster.nodes": [3, 5, 7]}})
    store = open_to_write(spec, None)
    with store.file.writing():
        store.keep_parts(Runner(spec).run([Piece(0, 0, 4), Piece(1, 0, 2)]).parts)
    plan = Plan(spec, [0, 2], store)
    assert plan.trials_left() == 5 + 9
    assert plan.take(1, 1) == [Piece(0, 4, 5), Piece(2, 0, 9)]
    assert plan.trials_left() == 5 + 9
    store.close()
