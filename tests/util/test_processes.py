"""Workers give the same results however they start, and whatever kind of program starts them."""

import ctypes
import importlib.util
import multiprocessing
import os
import signal
import subprocess
import sys
import threading
import warnings
from contextlib import closing, contextmanager
from functools import cache, partial

import pytest

import raftfast
from raftfast._util import arguments, interrupts, main_script, processes
from tests.conftest import HAS_COMPILED
from tests.support.command import environment, raftfast as command
from tests.support.time_limits import PATIENCE_S

compiled = pytest.mark.skipif(not HAS_COMPILED, reason="takes minutes with the interpreted engine")
STEP_MS = 20


class Steps:
    def timeout_ms(self, draw):
        return draw.low_ms + STEP_MS * draw.server + 9 * draw.u


OFFSETS_MS = {}


class FillsCache:
    def timeout_ms(self, draw):
        return draw.uniform_ms + OFFSETS_MS.setdefault(draw.server, draw.low_ms)


@cache
def offset_ms(server):
    return 3 * server


class CallsCache:
    def timeout_ms(self, draw):
        return draw.uniform_ms + offset_ms(draw.server)


def process_id(*_):
    return os.getpid()


def runs_here(load=None):
    results = dict(processes.each_result(partial(process_id, load), range(2), 2))
    return os.getpid() in results.values()


@pytest.fixture
def spawned(monkeypatch):
    monkeypatch.setattr(processes, "_program_forks", lambda: False)


def die_within_a_result(_):
    def send_half(connection, data):
        os.write(connection.fileno(), len(data).to_bytes(4, "big") + bytes(data[:2]))
        os._exit(1)

    multiprocessing.connection.Connection._send_bytes = send_half


@pytest.mark.slow
@pytest.mark.skipif(os.name != "posix", reason="Windows sends whole messages")
@pytest.mark.parametrize("forks", [True, False])
def test_a_worker_that_dies_within_a_result_breaks_the_pool(forks, monkeypatch):
    monkeypatch.setattr(processes, "_program_forks", lambda: forks)
    monkeypatch.setattr(processes, "_WATCH_S", 0.05)
    with (
        pytest.raises(raftfast.RunError, match="died"),
        processes.submitter(die_within_a_result, 2) as (submit, _),
    ):
        submit(0).result(PATIENCE_S)


class UntilStopped:
    def start(self):
        interrupts._GRACE_S = PATIENCE_S
        self.stopped = threading.Event()

    def stop(self):
        self.stopped.set()

    def __call__(self, _):
        return self.stopped.wait(PATIENCE_S)


@pytest.mark.slow
def test_a_stopped_worker_returns_its_result_even_if_terminating_kills(spawned, monkeypatch):
    monkeypatch.setattr(processes.BaseProcess, "terminate", processes.BaseProcess.kill)
    with closing(processes.Pool(UntilStopped(), 1)) as pool:
        future = pool.submit(0)
        pool.stop()
        assert future.result(PATIENCE_S)


@pytest.mark.slow
def test_results_can_keep_the_order_of_their_tasks():
    tasks = [range(3_000_000), *map(range, range(20))]
    results = processes.each_result(sum, iter(tasks), 2, in_order=True)
    assert [*results] == [(task, sum(task)) for task in tasks]


@pytest.mark.slow
def test_a_dead_worker_is_reported():
    with pytest.raises(raftfast.RunError, match="a worker process died"):
        dict(processes.each_result(os._exit, [1, 2], 2))


class Signalled(UntilStopped):
    def __call__(self, _):
        signal.signal(signal.SIGUSR1, lambda *_: None)
        signal.raise_signal(signal.SIGUSR1)
        return self.stopped.wait(0.2)


@pytest.mark.slow
@pytest.mark.skipif(os.name != "posix", reason="Windows has no such signal")
def test_a_signal_that_the_program_handles_does_not_stop_a_worker():
    with closing(processes.Pool(Signalled(), 1)) as pool:
        assert not pool.submit(0).result(PATIENCE_S)


def test_unpicklable_work_runs_in_the_calling_process(spawned):
    function = ctypes.CFUNCTYPE(ctypes.c_int64)(lambda: 1)
    address = ctypes.cast(function, ctypes.c_void_p).value
    bound = raftfast.Scenario.preset("paper").with_strategy(address)
    assert all(map(runs_here, [lambda: 0, threading.Lock(), bound]))


@pytest.mark.slow
@pytest.mark.parametrize("obstacle", ["daemon", "semaphores", "processes"])
def test_work_runs_in_the_calling_process_if_no_worker_can_start(monkeypatch, obstacle):
    def refuse(*_, **__):
        raise OSError

    if obstacle == "daemon":
        monkeypatch.setitem(multiprocessing.current_process()._config, "daemon", True)
    elif obstacle == "semaphores":
        monkeypatch.setattr("multiprocessing.synchronize.SemLock.__init__", refuse)
    else:
        monkeypatch.setattr("multiprocessing.process.BaseProcess.start", refuse)
    assert runs_here()
    with pytest.warns(raftfast.Notice, match="runs in one process"):
        points = raftfast.sweep({"trials": 5, "sweep": {"cluster.nodes": [3, 5]}}, jobs=2)
    with points:
        assert len(points["election_ms.mean"]) == 2


@pytest.mark.slow
def test_a_class_runs_in_the_calling_process_if_a_worker_would_see_other_values(
    spawned, monkeypatch
):
    paper = raftfast.Scenario.preset("paper")
    assert not runs_here(paper.with_strategy(Steps))
    monkeypatch.setitem(globals(), "STEP_MS", 30)
    assert runs_here(paper.with_strategy(Steps))


@pytest.mark.slow
def test_a_sweep_keeps_what_a_strategy_has_learnt_in_an_earlier_run(spawned, monkeypatch):
    monkeypatch.setitem(globals(), "OFFSETS_MS", {})
    options = {"strategy": FillsCache, "trials": 5}
    raftfast.run("paper", election=(1000, 2000), jobs=1, **options)
    with pytest.warns(raftfast.Notice, match="runs in one process.* its current values"):
        points = raftfast.sweep("paper", vary={"nodes": [3, 5]}, jobs=2, **options)
    with points:
        assert min(points["mean"]) > 1000


@pytest.mark.slow
def test_a_cached_function_keeps_the_workers(spawned):
    held = raftfast.Scenario.of("paper", strategy=CallsCache)
    raftfast.run(held, 2, jobs=1)
    assert not runs_here(held)


def test_the_script_is_hidden_until_the_last_block_ends():
    script, first = sys.modules["__main__"], main_script.hidden()
    first.__enter__()
    with main_script.hidden():
        first.__exit__(None, None, None)
        assert sys.modules["__main__"].__file__ is None
    assert sys.modules["__main__"] is script


PROGRAM = """
import multiprocessing, resource, raftfast

class Steps:
    def timeout_ms(self, draw):
        return draw.low_ms + 20 * draw.server + 9 * draw.u

paper = raftfast.Scenario.preset("paper")
spec = {{"trials": 50, "sweep": {{"cluster.nodes": [3, 5]}}}}
stalls = 1, (200, 400)

if {guard}:
    multiprocessing.set_start_method({method!r})
    print("started")
    results = [repr([{calls}]) for jobs in (2, 1)]
    assert results[0] == results[1], results
    print("workers" if resource.getrusage(resource.RUSAGE_CHILDREN).ru_minflt else "alone")
"""
RUN = "raftfast.run(paper, 2000, jobs=jobs, strategy=Steps).digest"
SWEEP = "raftfast.sweep(spec, jobs=jobs, {})['election_ms.mean']"
COMPARE = "raftfast.compare(paper, {}, stalls=stalls, trials=50, jobs=jobs).prices"
RANK = (
    "raftfast.rank(paper, ['uniform', {}], trials=50, fixed_parameters=True, verify=False, "
    "jobs=jobs).standings"
)
OF_CLASS = [
    RUN,
    SWEEP.format("strategy=Steps"),
    RANK.format("Steps"),
]
DASK = SWEEP.format("strategy=Steps, executor='dask' if jobs > 1 else 'threads'")
needs_dask = pytest.mark.skipif(not importlib.util.find_spec("distributed"), reason="needs Dask")


@compiled
@pytest.mark.slow
@pytest.mark.parametrize(
    ("start", "method", "is_guarded", "calls", "expected"),
    [
        ("script.py", "spawn", False, [COMPARE.format("'default'")], "workers"),
        ("-mscript", "forkserver", False, [SWEEP.format("")], "workers"),
        ("-", "spawn", True, [RANK.format("'slots'"), RUN], "workers"),
        ("-c", "spawn", True, OF_CLASS, "alone"),
        ("script.py", "spawn", False, [RUN], "alone"),
        ("script.py", "spawn", True, [RUN], "workers"),
        ("-c", "fork", False, [RUN], "workers"),
        pytest.param("script.py", "spawn", False, [DASK], "workers", marks=needs_dask),
    ],
)
def test_any_program_can_use_workers(tmp_path, start, method, is_guarded, calls, expected):
    guard = '__name__ == "__main__"' if is_guarded else "True"
    program = PROGRAM.format(guard=guard, method=method, calls=", ".join(calls))
    (tmp_path / "script.py").write_text(program, "utf-8")
    done = subprocess.run(
        [sys.executable, start, program],
        input=program,
        cwd=tmp_path,
        env=environment(),
        capture_output=True,
        text=True,
        timeout=PATIENCE_S,
        check=False,
    )
    assert done.stdout.split() == ["started", expected], done.stderr
    notices = [
        "the sweep runs in one process" in line
        for line in done.stderr.splitlines()
        if not line.startswith(" ")
    ]
    assert notices == ([True] if calls is OF_CLASS else [])


@compiled
@pytest.mark.slow
@pytest.mark.parametrize(
    "line",
    [
        "tune --demo",
        "tune --preset etcd-3.5 --stalls 1/day --stall-ms 200..2000",
        "run -n 2000 --strategy mine.py:Mine",
        "rank paper --strategy uniform --strategy mine.py:Mine -n 50 --fixed-parameters"
        " --servers 3",
        "compare paper default -n 50 --stalls 1/day --stall-ms 200..400",
        "sweep -L cluster.nodes=3,5 -n 50 --stalls 1/day --stall-ms 200..400",
    ],
)
def test_every_command_can_spawn_its_workers(spawned, rough_rates, monkeypatch, tmp_path, line):
    source = "class Mine:\n    def timeout_ms(self, draw):\n        return draw.uniform_ms\n"
    (tmp_path / "mine.py").write_text(source, "utf-8")
    monkeypatch.setattr(processes.NoProcessesError, "__init__", lambda _: pytest.fail("fell back"))
    before = os.times().children_user
    done = command(*line.split(), "-j", "2", cwd=tmp_path)
    assert done.returncode == 0, done.stderr
    assert os.times().children_user > before


@pytest.mark.posix("fork")
def test_the_warning_about_threads_is_ignored_only_for_our_own_forks(monkeypatch):
    real_fork = os.fork

    def warn():
        text = "This process (pid=1) is multi-threaded, use of fork() may lead to deadlocks."
        warnings.warn(text, DeprecationWarning, stacklevel=2)

    def fork():  # Since Python 3.15, the filter "error" turns the real warning into an exception.
        warn()
        return real_fork()

    monkeypatch.setattr(os, "fork", fork)
    monkeypatch.setattr(processes, "forks", lambda: True)
    with closing(processes.Pool(process_id, 2)) as pool:
        assert pool.submit(0).result() != os.getpid()
        with pytest.raises(DeprecationWarning):
            warn()


LOCK = threading.Lock()


@contextmanager
def thread_with_lock(module=__name__):
    """Run a thread that holds LOCK, and whose function belongs to the given module."""
    has_lock, is_done = threading.Event(), threading.Event()

    def hold():
        with LOCK:
            has_lock.set()
            is_done.wait()

    hold.__module__ = module
    thread = threading.Thread(target=hold)
    thread.start()
    has_lock.wait()
    try:
        yield
    finally:
        is_done.set()
        thread.join()


def sees_lock(_):
    return LOCK.locked()


@pytest.mark.slow
def test_a_worker_inherits_no_lock_from_another_thread():
    with thread_with_lock():
        assert dict(processes.each_result(sees_lock, range(2), 2)) == {0: False, 1: False}


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux forks")
def test_any_thread_that_may_hold_a_lock_prevents_a_fork(monkeypatch):
    monkeypatch.setattr(multiprocessing, "get_start_method", lambda allow_none: None)
    current = threading.current_thread()
    # Earlier tests may have left threads behind.
    earlier = set(threading.enumerate()) - {current}
    all_threads = threading.enumerate
    monkeypatch.setattr(threading, "enumerate", lambda: list(set(all_threads()) - earlier))
    with thread_with_lock():
        assert not processes.forks()
        with arguments.running_command():
            assert not processes.forks()
    with thread_with_lock("raftfast.sweeps.estimate"):
        assert not processes.forks()
    for module in ("ipykernel.iostream", "tqdm._monitor"):
        with thread_with_lock(module):
            assert processes.forks()
    dict(processes.each_result(process_id, range(2), 2))
    assert processes.forks()


BESIDE_A_READER = """
import resource, sqlite3, threading, raftfast

class Steps:
    def timeout_ms(self, draw):
        return draw.low_ms + 20 * draw.server + 9 * draw.u

def read():
    while not is_done.is_set():
        sqlite3.connect(":memory:").execute("SELECT 1").connection.close()

def digests(jobs):
    vary = dict(nodes=[3, 5])
    with raftfast.sweep("paper", vary=vary, trials=20, jobs=jobs, strategy={strategy}) as points:
        return points["digest"].tolist()

print("started")
is_done = threading.Event()
threading.Thread(target=read).start()
found = digests(2)
is_done.set()
print("workers" if resource.getrusage(resource.RUSAGE_CHILDREN).ru_minflt else "alone")
assert found == digests(1)
"""


@compiled
@pytest.mark.slow
@pytest.mark.posix("resource")
@pytest.mark.parametrize(("strategy", "expected"), [(None, "workers"), ("Steps", "alone")])
def test_an_unguarded_script_sweeps_beside_its_own_thread(tmp_path, strategy, expected):
    (tmp_path / "script.py").write_text(BESIDE_A_READER.format(strategy=strategy), "utf-8")
    done = subprocess.run(
        [sys.executable, "script.py"],
        cwd=tmp_path,
        env=environment(),
        capture_output=True,
        text=True,
        timeout=PATIENCE_S,
        check=True,
    )
    assert done.stdout.split() == ["started", expected], done.stderr
