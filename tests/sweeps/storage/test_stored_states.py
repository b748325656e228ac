"""A sweep finishes from every state that it can store, as if it had never been killed.

The results file is copied after each commit, and each copy is resumed. Some resumed sweeps are
copied in turn, because parts that two sessions have left can meet in ways that one session cannot
produce. Seeds decide the sizes of tasks and the order in which they arrive, so no clock matters.
"""

import random
import sqlite3
from concurrent.futures import wait
from contextlib import closing, contextmanager

import pytest

import raftfast
from raftfast import RunError, SweepResult
from raftfast.statistics.columns import BLOCK
from raftfast.sweeps import executors, plan, session
from raftfast.sweeps.storage.results_file import ResultsFile
from tests.support.command import raftfast as command
from tests.support.examples import seeds, some

pytestmark = pytest.mark.usefixtures("both", "rough_rates")

LONG = {
    "trials": 3 * BLOCK + 5,
    "base": {"cluster": {"nodes": 3}},
    "sweep": {"network.latency_ms": [1, 2]},
}
SHORT = {"trials": 20, "base": {"preset": "paper"}, "sweep": {"network.latency_ms": [1, 2, 3, 4]}}
ADAPTIVE = {"metric": "election_ms.mean", "precision": 0.0001, "max_trials": 3 * BLOCK}
SAMPLE = {"points": 7, "keys": {"network.latency_ms": {"low": 1, "high": 9}}}
STALLS = {"stalls": (1.0, (50, 400))}
KINDS = {
    "long points": (LONG, {}),
    "short points": (SHORT, {"samples": True}),
    "sampled": ({"trials": 20, "sample": SAMPLE}, {}),
    "adaptive": ({**LONG, "trials": BLOCK + 5, "adaptive": ADAPTIVE}, {}),
    "samples": (LONG, {"samples": True, "shard": (1, 2)}),
    "shard": (SHORT, {"shard": (2, 2)}),
    "stalls": (SHORT, STALLS),
}


def stored_states(spec, path, options, rng):
    """Run a sweep, and return the different files that its commits have left."""
    states = {}
    writing, take = ResultsFile.writing, plan.Plan.take

    @contextmanager
    def copying(store, *arguments, **keywords):
        with writing(store, *arguments, **keywords):
            yield
        if (key := contents(path)) not in states:
            states[key] = path.with_stem(f"{path.stem}-{len(states)}")
            with closing(sqlite3.connect(states[key])) as copy:
                store.db.backup(copy)

    def one_at_random(futures, **_):
        wait(futures)
        return [rng.choice([*futures])], []

    def take_some(self, seconds, workers):
        self.rate = BLOCK  # Each piece then has one block.
        patch.setattr(plan, "PIECES_MAX", rng.choice([1, 1, 2]))
        return take(self, seconds, workers)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(ResultsFile, "writing", copying)
        patch.setattr(session, "wait", one_at_random)
        patch.setattr(session, "_COMMIT_S", -1)
        patch.setattr(executors, "OVERDUE_S", float("inf"))
        patch.setattr(plan.Plan, "take", take_some)
        jobs = 1 if "stalls" in options else 2
        raftfast.sweep(spec, path, executor="threads", jobs=jobs, **options).close()
    return [*states.values()]


def contents(path):
    queries = (
        "SELECT * FROM result",
        "SELECT point, record, blocks FROM distribution",
        "SELECT point, first, trials FROM part",
        "SELECT * FROM sample",
        "SELECT * FROM failure",
        "SELECT * FROM meta",
    )
    with closing(sqlite3.connect(path)) as db:
        return tuple(tuple(sorted(db.execute(query))) for query in queries)


@pytest.mark.slow
@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("seed", seeds(1))
def test_every_stored_state_is_resumed_to_the_same_results(tmp_path, kind, seed):
    spec, options = KINDS[kind]
    raftfast.sweep(spec, tmp_path / "undisturbed.db", jobs=1, **options).close()
    expected = contents(tmp_path / "undisturbed.db")
    rng, seen = random.Random(seed), set()
    waiting = stored_states(spec, tmp_path / "state.db", options, rng)
    assert len(waiting) > 1
    for state in waiting:
        if (key := contents(state)) not in seen:
            seen.add(key)
            later = stored_states(spec, state, options, rng)
            if state.stem.count("-") == 1:
                waiting += some(later, 1, state.name)
            assert contents(state) == expected, state.name


@pytest.mark.slow
def test_a_results_file_can_be_resumed_without_its_sweep_file(tmp_path):
    options = {**STALLS, "samples": True}
    *states, whole = stored_states(SHORT, tmp_path / "state.db", options, random.Random(0))
    with SweepResult.open(states[0]) as result:
        assert result.status()["left"] > 0
    assert command("top", str(whole)).stderr == ""
    assert command("sweep", str(states[0])).returncode == 0
    assert command("export", str(states[0])).stdout == command("export", str(whole)).stdout


@pytest.mark.slow
def test_interrupted_stalls_say_how_to_resume(tmp_path):
    def interrupt(progress):
        if progress.stalled and progress.stalled[0]:
            stored.append(progress.stalled[0])
            raise KeyboardInterrupt

    stored = []  # The first batch has one or two points, depending on their speed.
    with pytest.raises(KeyboardInterrupt, match=r"metrics of [12] of 4 .* to resume") as raised:
        raftfast.sweep(SHORT, tmp_path / "a.db", progress=interrupt, shard=(1, 1), **STALLS)
    assert f"metrics of {stored[0]} of 4 points" in str(raised.value)


def test_a_sweep_that_leaves_points_unfinished_fails(monkeypatch):
    monkeypatch.setattr(plan.Plan, "take", lambda *_: [])
    with pytest.raises(RunError, match="4 of 4 points unfinished"):
        raftfast.sweep(SHORT, executor="threads")
