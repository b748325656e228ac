"""The sizes of a run's chunks, which grow with many threads but change no result."""

import threading
from itertools import islice
from types import SimpleNamespace

import pytest

import raftfast
from raftfast._util import memory
from raftfast.core.constants import LONG_TRIALS_MAX
from raftfast.runs import batch, capacity
from raftfast.runs.batch import Chunks
from raftfast.runs.engine_config import engine_config
from raftfast.statistics.columns import BLOCK, CHUNK_MAX, LARGE_CHUNK_MAX
from raftfast.statistics.histograms import counted
from tests.conftest import HAS_COMPILED

compiled = pytest.mark.skipif(not HAS_COMPILED, reason="only the compiled engine runs in threads")


@pytest.fixture(autouse=True)
def _large_machine(monkeypatch):
    monkeypatch.setattr(memory, "usable_bytes", lambda *_: 256e9)


@pytest.fixture
def sizes(monkeypatch):
    """The sizes of all chunks, in a run whose chunks become large at once."""
    monkeypatch.setattr(batch, "_chunk_size_max", lambda *_: LARGE_CHUNK_MAX)
    monkeypatch.setattr(batch, "_FINISH_S", 1000.0)
    take = Chunks.take
    taken = []

    def recording_take(self, size):
        first, trials = take(self, LARGE_CHUNK_MAX if self.next else size)
        taken.append(trials)
        return first, trials

    monkeypatch.setattr(Chunks, "take", recording_take)
    return taken


@pytest.mark.parametrize(
    ("trials", "threads", "size"),
    [
        (10**9, 1, CHUNK_MAX),
        (10**9, 2, CHUNK_MAX),
        (10**9, 5, CHUNK_MAX),
        (10**9, 6, LARGE_CHUNK_MAX),
        (10**8, 16, LARGE_CHUNK_MAX),
        (10**8, 128, 2 * CHUNK_MAX),
        (10**7, 64, CHUNK_MAX),
        (10**5, 64, BLOCK),
    ],
)
def test_chunks_are_large_only_if_many_threads_get_several_each(trials, threads, size):
    assert Chunks(trials, threads=threads).take(trials) == (0, size)


@pytest.mark.parametrize(
    ("memory_bytes", "size"), [(1e9, CHUNK_MAX), (3e9, 2 * CHUNK_MAX), (5e9, LARGE_CHUNK_MAX)]
)
def test_large_chunks_need_spare_memory(monkeypatch, memory_bytes, size):
    monkeypatch.setattr(memory, "usable_bytes", lambda *_: memory_bytes)
    assert Chunks(10**9, threads=16).size_max == size


@pytest.mark.parametrize("threads", [1, 16, 128])
@pytest.mark.parametrize("wanted", [33_333, 99_999, 10**6])
def test_chunks_cover_the_trials_and_stay_within_their_windows(threads, wanted):
    trials, expected_first = 10**8 + 3, 7
    chunks = Chunks(trials, expected_first, threads)
    while expected_first < trials:
        first, size = chunks.take(wanted)
        assert first == expected_first
        assert first // LARGE_CHUNK_MAX == (first + size - 1) // LARGE_CHUNK_MAX
        expected_first += size
    assert chunks.take(wanted) == (trials, 0)


@pytest.mark.parametrize(
    ("first_chunk_s", "trial_s", "sizes"),
    [
        (0.1, 1 / 1600, [160, 160, 160, 160]),
        (1e-5, 1e-5, [160, CHUNK_MAX, 10_000, 10_000]),
        (1e-5, 1e-7, [160, CHUNK_MAX, LARGE_CHUNK_MAX - CHUNK_MAX - 160, LARGE_CHUNK_MAX]),
    ],
    ids=["slow", "slower than the first trials", "fast"],
)
def test_chunks_become_large_only_after_a_quick_ordinary_chunk(
    monkeypatch, first_chunk_s, trial_s, sizes
):
    clock = SimpleNamespace(now_s=0.0)

    def run(seed, first, trials):
        clock.now_s += trials * trial_s if first else first_chunk_s
        return SimpleNamespace(shape=(0, trials)), 0

    monkeypatch.setattr(batch, "time", SimpleNamespace(perf_counter=lambda: clock.now_s))
    config = engine_config(raftfast.Scenario.from_dict({}))
    worker = SimpleNamespace(config=config, stopped=False, run=run)
    chunks = Chunks(10**9, threads=64)
    results = islice(batch._run_chunks(chunks, worker, seed=1), len(sizes))
    found = [values.shape[1] for _, values, _ in results]
    assert found == pytest.approx(sizes, abs=3)  # Each size is rounded down.
    assert chunks.has_large_chunks == (max(sizes) > CHUNK_MAX)


def test_a_builder_is_emptied_before_a_large_chunk_could_overflow_it():
    assert counted._BUILDER_TRIALS + LARGE_CHUNK_MAX <= LONG_TRIALS_MAX


@compiled
@pytest.mark.slow
@pytest.mark.parametrize("keeps_samples", [True, False])
@pytest.mark.parametrize("preset", ["paper", "kafka"])
def test_large_chunks_change_no_result(monkeypatch, request, preset, keeps_samples):
    if not keeps_samples:
        monkeypatch.setattr(capacity, "_memory_bytes", lambda *_: 600)
    trials = 3 * LARGE_CHUNK_MAX + 17
    expected = raftfast.run(preset, trials, jobs=1)
    sizes = request.getfixturevalue("sizes")
    monkeypatch.setattr(counted, "_BUILDER_TRIALS", LARGE_CHUNK_MAX)
    result = raftfast.run(preset, trials, jobs=3)
    assert max(sizes) == LARGE_CHUNK_MAX
    assert (result.digest, result.events) == (expected.digest, expected.events)
    assert result.slowest_trials == expected.slowest_trials
    assert result["election_ms.p99"] == expected["election_ms.p99"]


@compiled
@pytest.mark.slow
def test_threads_finish_their_large_chunks_after_ctrl_c_but_take_no_others(monkeypatch, sizes):
    threads = 3
    all_have_chunks = threading.Barrier(threads + 1)
    closed = threading.Event()
    run, close = batch.Worker.run, Chunks.close

    def run_when_closed(self, *chunk):
        if not closed.is_set():
            all_have_chunks.wait()
            closed.wait()
        return run(self, *chunk)

    def interrupt(*_):
        all_have_chunks.wait()
        raise KeyboardInterrupt

    def close_and_signal(self):
        close(self)
        closed.set()

    monkeypatch.setattr(batch.Worker, "run", run_when_closed)
    monkeypatch.setattr(Chunks, "close", close_and_signal)
    with pytest.raises(raftfast.RunInterrupted) as caught:
        raftfast.run(trials=10**7, jobs=threads, progress=interrupt)
    result = caught.value.result
    assert result.trials == sum(sizes[:threads]) > LARGE_CHUNK_MAX
    monkeypatch.undo()
    assert result.digest == raftfast.run(trials=result.trials).digest


def test_another_thread_can_add_its_chunk_while_a_window_is_hashed(monkeypatch):
    trials = counted.CountedTrials()
    was_locked = []

    def window_digest(builder, sums):
        was_locked.append(trials._lock.locked())
        return bytes(counted._WINDOW_BYTES)

    monkeypatch.setattr(counted, "_WINDOW_TRIALS", 10)
    monkeypatch.setattr(counted, "_window_digest", window_digest)
    trials.add(0, raftfast.run(trials=10).samples.cut(0, 10))
    assert was_locked == [False]
