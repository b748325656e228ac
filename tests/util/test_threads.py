"""No thread is at work during a fork, and the program's own threads change no result."""

import io
import os
import random
import subprocess
import sys
import threading
import time
import traceback
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

import raftfast
from raftfast._util import processes
from raftfast.cli import progress
from raftfast.cli.commands import sweep_progress
from raftfast.sweeps import cluster_runs
from tests.conftest import HAS_COMPILED
from tests.support.command import environment, raftfast as command
from tests.support.time_limits import PATIENCE_S

pytestmark = [
    pytest.mark.skipif(not HAS_COMPILED, reason="takes minutes with the interpreted engine"),
    pytest.mark.usefixtures("in_tmp_path"),
]
linux = pytest.mark.skipif(sys.platform != "linux", reason="only Linux forks")

STALLS = "--stalls 1/day --stall-ms 200..400"
MINE = "class Mine:\n    def timeout_ms(self, draw):\n        return draw.uniform_ms\n"
SWEEP = "sweep paper -L election.low=150,600 -L latency=1,5 -n 50"
CODE = {"strategy": "mine.py:Mine", "jobs": 2}
VARY = {"election.low": [150, 600]}


def merge_shards():
    for shard in (1, 2):
        raftfast.sweep(
            "paper", f"{shard}.db", vary=VARY, trials=5, shard=(shard, 2), jobs=2
        ).close()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("raftfast.sweeps.storage.shard_copy._PROCESS_MIN_POINTS", 1)
        patch.setattr("raftfast._util.cores.usable", lambda: 2)
        raftfast.merge("all.db", ["1.db", "2.db"]).close()


def recommend():
    with raftfast.sweep("paper", vary=VARY, trials=50, stalls=(1, (200, 400)), **CODE) as points:
        points.recommend()


ROUTES = {
    "raftfast.run": lambda: raftfast.run("paper", 2000, stalls=(1, (200, 400)), **CODE),
    "raftfast.compare": lambda: raftfast.compare(
        "paper", "etcd", trials=50, stalls=(1, (200, 400)), jobs=2
    ),
    "raftfast.check": lambda: raftfast.check("paper", trials=2000, save="b.json", **CODE),
    "raftfast.rank": lambda: raftfast.rank(
        "paper", ["uniform"], trials=50, fixed_parameters=True, jobs=2
    ),
    "raftfast.tune": lambda: raftfast.tune(
        preset="etcd", stalls_per_day=1, stall_ms=(200, 2000), jobs=2
    ),
    "raftfast.sweep": recommend,
    "raftfast.merge": merge_shards,
}
COMMANDS = [
    "run -n 2000 --strategy mine.py:Mine",
    f"compare paper --strategy uniform --strategy mine.py:Mine -n 2000 {STALLS}",
    "rank paper --strategy uniform --strategy mine.py:Mine -n 50 --fixed-parameters --servers 3",
    "tune --demo",
    f"{SWEEP} --strategy mine.py:Mine",
    f"{SWEEP} {STALLS} -o a.db --refine",
    f"{SWEEP} {STALLS} --executor threads",
    f"sweep paper -P election.low=200..700:100 -P latency=1..9 -n 20 {STALLS}",
]


@pytest.fixture
def stacks_at_forks(monkeypatch):
    """Slow down the end of every new thread, and record the other threads' stacks at each fork."""
    earlier = set(sys._current_frames())
    real_fork = os.fork
    forks = []

    def fork():
        frames = sys._current_frames()
        others = frames.keys() - earlier - {threading.get_ident()}
        forks.append(["".join(traceback.format_stack(frames[other])) for other in others])
        return real_fork()

    def delay(frame, event, _):
        if event == "return" and frame.f_code.co_name == "run":
            time.sleep(0.02)

    def show_bar(reporter):
        begin(reporter)
        reporter.is_bar = reporter.short = True

    reporter_class = progress.Reporter.func
    begin = reporter_class.__post_init__
    monkeypatch.setattr(reporter_class, "__post_init__", show_bar)
    monkeypatch.setattr(sweep_progress._Forecast, "_elapsed_s", property(lambda _: time.time()))
    monkeypatch.setattr(cluster_runs, "_IN_PROCESS_S", 0.01)
    monkeypatch.setattr(processes, "_for_spawning", lambda _: pytest.fail("a thread was left"))
    monkeypatch.setattr(os, "fork", fork)
    monkeypatch.setattr(threading, "_profile_hook", delay)
    return forks


@linux
@pytest.mark.slow
@pytest.mark.filterwarnings("ignore::raftfast.Notice")
@pytest.mark.parametrize("route", [*COMMANDS, *ROUTES])
def test_no_thread_is_at_work_during_a_fork(route, rough_rates, short_runs, stacks_at_forks):
    Path("mine.py").write_text(MINE, "utf-8")
    if route in ROUTES:
        ROUTES[route]()
    else:
        done = command(*route.split(), "-j", "2", cwd=Path())
        assert done.returncode == 0, done.stderr
    assert stacks_at_forks
    assert not any(stacks_at_forks), stacks_at_forks


def run_script(text):
    Path("script.py").write_text(text, "utf-8")
    done = subprocess.run(
        [sys.executable, "script.py"],
        env=environment(),
        capture_output=True,
        text=True,
        timeout=PATIENCE_S,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    return done


THREAD = 'threading.Thread(target=threading.Event().wait, name="idle", daemon=True).start()'
SPAWN = 'multiprocessing.set_start_method("spawn")'
SCRIPT = """
import multiprocessing, pathlib, random, threading, raftfast

with open("imports.txt", "a") as imports:
    imports.write("imported ")

def scale():
    return scale.factor

scale.factor = 1
base_ms = 150
counter = iter(range(10**9))

class Assigned:
    base_ms = 150
    def timeout_ms(self, draw):
        self.base_ms += draw.lost
        return self.base_ms * (1 + draw.u)

class Private:
    _base_ms = 150
    def timeout_ms(self, draw):
        return self._base_ms * (1 + draw.u)

class OfFunction:
    def timeout_ms(self, draw):
        return scale() * draw.uniform_ms

class Global:
    def timeout_ms(self, draw):
        self.base_ms = base_ms
        return self.base_ms * (1 + draw.u)

class Imported:
    def timeout_ms(self, draw):
        import settings
        return getattr(settings, "base" + "_ms") * (1 + draw.u)

class ThirdCampaign:
    wait_ms = 150
    def timeout_ms(self, draw):
        return self.wait_ms * (1 + draw.u) if draw.lost >= 2 else draw.uniform_ms

class Counts:
    def timeout_ms(self, draw):
        return draw.uniform_ms + next(counter) % 7 + random.random()

def change():
    global base_ms
    import settings
    Assigned.base_ms = Private._base_ms = base_ms = settings.base_ms = 400
    ThirdCampaign.wait_ms = 400
    scale.factor = 2
    raftfast.run("paper", 1, strategy="data.py:Data")
    pathlib.Path("data.txt").write_text("400")

def results(strategy, jobs):
    global counter
    counter = iter(range(10**9))
    random.seed(1)
    stalls = 0, 0
    return {call}

if __name__ == "__main__":
    {start}
    change()
    for strategy in [{strategies}]:
        assert results(strategy, 2) == results(strategy, 1), strategy
    print(multiprocessing.get_start_method(allow_none=True))
"""
DATA = """
import pathlib
BASE_MS = int(pathlib.Path("data.txt").read_text())

class Data:
    def timeout_ms(self, draw):
        return BASE_MS * (1 + draw.u)
"""
FORMS = "Assigned, Private, OfFunction, Global, Imported, ThirdCampaign, Counts(), 'data.py:Data'"
RUN = "raftfast.run('paper', 2000, jobs=jobs, strategy=strategy, latency=40).digest"
OTHER_CALLS = [
    "raftfast.sweep('paper', vary=dict(nodes=[3, 5]), trials=50, jobs=jobs, strategy=strategy, "
    "stalls=stalls)['failover_ms'].tolist()",
    "repr(raftfast.compare('paper', raftfast.Scenario.of('paper', strategy=strategy), trials=50, "
    "jobs=jobs, stalls=stalls).prices)",
    "repr(raftfast.rank('paper', [strategy], trials=50, fixed_parameters=True, nodes=3, "
    "jobs=jobs).standings)",
]


def run_with_changed_values(start, call, strategies):
    Path("settings.py").write_text("base_ms = 150", "utf-8")
    Path("data.txt").write_text("150", "utf-8")
    Path("data.py").write_text(DATA, "utf-8")
    return run_script(SCRIPT.format(start=start, call=call, strategies=strategies))


@linux
@pytest.mark.slow
@pytest.mark.parametrize(
    "earlier",
    [
        pytest.param("multiprocessing.RLock()", id="the lock of a progress bar"),
        pytest.param("with ProcessPoolExecutor(1) as pool: pool.submit(abs, 1)", id="a pool"),
    ],
)
def test_an_earlier_use_of_multiprocessing_takes_no_workers_away(earlier):
    done = run_script(f"""
import multiprocessing, resource, raftfast
from concurrent.futures import ProcessPoolExecutor

if __name__ == "__main__":
    {earlier}
    before = resource.getrusage(resource.RUSAGE_CHILDREN).ru_minflt
    raftfast.run("paper", 2000, jobs=2, strategy=lambda u: 150 + 150 * u)
    print(resource.getrusage(resource.RUSAGE_CHILDREN).ru_minflt > before)
""")
    assert done.stdout == "True\n"


@linux
@pytest.mark.slow
def test_a_thread_never_makes_workers_import_the_script():
    done = run_with_changed_values(THREAD, RUN, FORMS)
    assert Path("imports.txt").read_text("utf-8") == "imported "
    assert "beside the thread 'idle'" in done.stderr
    assert 'set_start_method("spawn")' in done.stderr


@pytest.mark.slow
@pytest.mark.parametrize(
    ("call", "strategies"),
    [(RUN, FORMS), *((call, "Private") for call in OTHER_CALLS)],
    ids=["run", "sweep", "compare", "rank"],
)
def test_spawned_workers_never_use_a_copy_that_behaves_differently(call, strategies):
    done = run_with_changed_values(f"{SPAWN}; {THREAD}", call, strategies)
    assert "imported imported" in Path("imports.txt").read_text("utf-8")
    assert "beside the thread" not in done.stderr


@linux
@pytest.mark.slow
def test_spawning_beside_a_thread_leaves_the_start_method_unset():
    call = "raftfast.sweep('paper', vary=dict(nodes=[3, 5]), trials=5, jobs=jobs)['mean'].tolist()"
    done = run_with_changed_values(THREAD, call, "None")
    assert (done.stdout, done.stderr) == ("None\n", "")


class Counting:
    def __init__(self):
        self.calls = 0

    def timeout_ms(self, draw):
        self.calls += 1
        return draw.uniform_ms


@pytest.mark.slow
def test_judging_the_copy_of_an_instance_leaves_the_instance_unchanged(monkeypatch):
    monkeypatch.setattr(processes, "_program_forks", lambda: False)
    strategy = Counting()
    raftfast.run("paper", 2000, jobs=2, strategy=strategy)
    assert strategy.calls == 0


@pytest.mark.slow
def test_a_run_in_a_thread_never_replaces_stdout(monkeypatch):
    stdout = io.StringIO()
    monkeypatch.setattr(sys, "stdout", stdout)
    seen = set()

    class Watching:
        def timeout_ms(self, draw):
            seen.add(sys.stdout)
            return draw.uniform_ms

    def report():
        options = {"trials": 20, "strategy": Watching, "executor": "threads"}
        raftfast.sweep("paper", "a.db", vary={"nodes": [3]}, **options).close()
        return str(raftfast.run("paper", 20, strategy=Watching))

    with ThreadPoolExecutor(1) as pool:
        pool.submit(report).result()
    assert seen == {stdout}


@pytest.fixture
def waiting_thread(request):
    done = threading.Event()
    thread = threading.Thread(target=done.wait, name=request.param)
    thread.start()
    yield
    done.set()
    thread.join()


@pytest.mark.filterwarnings("ignore::raftfast.Notice")
@pytest.mark.parametrize("waiting_thread", ["other"], indirect=True)
def test_short_random_timeouts_are_found_beside_a_thread(waiting_thread):
    result = raftfast.run({}, 20, strategy=lambda draw: random.uniform(20, 45), jobs=1)
    assert "no leader would last" in " ".join(str(result).split())


@pytest.mark.parametrize("waiting_thread", ["Dask-Offload_0"], indirect=True)
def test_the_idle_thread_of_dask_does_not_prevent_forks(waiting_thread):
    assert "Dask-Offload_0" not in [thread.name for thread in processes._other_threads()]


@linux
def test_a_command_whose_strategy_starts_a_thread_is_told_to_start_none():
    waiting = "threading.Thread(target=threading.Event().wait, daemon=True).start()"
    Path("mine.py").write_text(f"import threading\n{waiting}\n{MINE}", encoding="utf-8")
    words = f"{SWEEP} --strategy mine.py:Mine -j 2".split()
    done = subprocess.run(
        [sys.executable, "-m", "raftfast", *words],
        env=environment(),
        capture_output=True,
        text=True,
        check=True,
    )
    assert "let the strategy's file start no thread" in done.stderr
