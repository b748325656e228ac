"""Sweeps on a Dask cluster: a scheduler and two workers in separate processes, over TCP."""

import itertools
import os
import signal
import socket
import subprocess
import sys
import time
from concurrent.futures import Future
from contextlib import ExitStack, suppress
from unittest.mock import Mock

import pytest

from raftfast import InputError, RunError
from raftfast.errors import Notice
from raftfast.sweeps.results import SweepResult
from raftfast.sweeps.runner import sweep
from raftfast.version import VERSION
from tests.support.command import raftfast as run_command, without_advice
from tests.support.sweeps import SPEC, TOML, contents, sweep_command, sweep_of_rules
from tests.support.time_limits import PATIENCE_S

BIG = {**SPEC, "trials": 10_000}


def free_port() -> int:
    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        return int(listener.getsockname()[1])


@pytest.fixture
def cluster():
    """The address of a scheduler, its two worker processes, and the scheduler's process."""
    address = f"tcp://127.0.0.1:{free_port()}"
    quiet = {"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
    scheduler = [
        sys.executable,
        "-m",
        "distributed.cli.dask_scheduler",
        "--host",
        "127.0.0.1",
        "--port",
        address.rpartition(":")[2],
        "--no-dashboard",
        "--no-show",
    ]
    worker = [
        sys.executable,
        "-m",
        "distributed.cli.dask_worker",
        address,
        "--nthreads",
        "1",
        "--nworkers",
        "1",
        "--no-dashboard",
        "--no-nanny",
    ]
    with ExitStack() as stack:
        processes = []
        for command in (scheduler, worker, worker):
            process = subprocess.Popen(command, **quiet)
            stack.callback(process.wait)
            stack.callback(process.kill)
            processes.append(process)
        _await_workers(address, 2)
        yield address, [*processes[1:], processes[0]]


def _await_workers(address: str, count: int) -> None:
    from distributed import Client

    until = time.monotonic() + PATIENCE_S
    while True:
        try:
            with Client(address, timeout=5) as client:
                client.wait_for_workers(count, timeout=PATIENCE_S)
            return
        except OSError:
            assert time.monotonic() < until
            time.sleep(0.05)


def set_version_of_workers(address: str, version: str) -> None:
    from distributed import Client

    def set_version():
        from raftfast.sweeps import executors

        executors.VERSION = version

    with Client(address) as client:
        client.run(set_version)


def refuses_a_worker_of_another_version_also_when_it_comes_later(address, tmp_path):
    def come_later(progress):
        set_version_of_workers(address, "0.0.1")

    says = "Dask workers run raftfast 0.0.1, but this is"
    path = tmp_path / "late.db"
    # So many trials that the sweep is not over before.
    late = {**SPEC, "trials": 10**9}
    with pytest.raises(RunError, match=says):
        sweep(late, path, executor="dask", scheduler=address, progress=come_later)
    with pytest.raises(RunError, match=says):
        sweep(late, path, executor="dask", scheduler=address)


@pytest.mark.slow
def test_lost_workers_wrong_versions_and_a_lost_scheduler_are_handled(
    cluster, tmp_path, monkeypatch
):
    """The steps share one cluster, because starting a cluster takes seconds."""
    monkeypatch.setattr("raftfast.sweeps.session._COMMIT_S", 0.05)
    monkeypatch.setattr("raftfast.sweeps.session._ALONE_S", 0)
    monkeypatch.setattr("raftfast.sweeps.executors._SCHEDULER_S", 5)
    address, (first, second, scheduler) = cluster
    gives_the_same_results_with_rules(address, tmp_path)
    continues_beside_a_frozen_worker(address, first, monkeypatch)
    gives_the_same_results_also_when_a_worker_is_killed(address, first, tmp_path)
    refuses_a_worker_of_another_version_also_when_it_comes_later(address, tmp_path)
    set_version_of_workers(address, VERSION)
    reports_lost_workers_and_a_lost_scheduler(address, second, scheduler, tmp_path)


def gives_the_same_results_with_rules(address, tmp_path):
    alone = sweep_of_rules(tmp_path, "alone.db", jobs=1)
    assert sweep_of_rules(tmp_path, "dask.db", executor="dask", scheduler=address) == alone


def continues_beside_a_frozen_worker(address, worker, monkeypatch):
    """The worker is frozen from the start, until nearly all points are done."""
    spec = {"trials": 10, "sweep": {"timeouts.heartbeat_ms": list(range(10, 50))}}
    until = time.monotonic() + PATIENCE_S

    def thaw(progress):
        assert time.monotonic() < until
        if progress.done >= 35:
            worker.send_signal(signal.SIGCONT)

    worker.send_signal(signal.SIGSTOP)
    with monkeypatch.context() as patch:
        patch.setattr("raftfast.sweeps.plan.PIECES_MAX", 1)
        patch.setattr("raftfast.sweeps.executors._CHECK_S", 0.1)
        patch.setattr("raftfast.sweeps.executors._PROGRESS_INTERVAL_S", 0)
        with sweep(spec, executor="dask", scheduler=address, progress=thaw) as result:
            assert result.status()["done"] == 40


def gives_the_same_results_also_when_a_worker_is_killed(address, worker, tmp_path):
    here, there, killed = (tmp_path / f"{name}.db" for name in ("here", "there", "killed"))
    sweep(BIG, here, jobs=2).close()
    sweep(BIG, there, executor="dask", scheduler=address).close()
    assert contents(there) == contents(here)

    def kill(progress):
        if progress.done >= 2:
            worker.kill()

    sweep(BIG, killed, executor="dask", scheduler=address, progress=kill).close()
    assert worker.wait(PATIENCE_S) == -signal.SIGKILL
    assert contents(killed) == contents(here)


def reports_lost_workers_and_a_lost_scheduler(address, last_worker, scheduler, tmp_path):
    since_warning = []

    def kill(progress):
        if progress.done:
            last_worker.kill()
        if len(seen):
            since_warning.append(progress)
        if len(since_warning) > 3:  # The sweep has had the chance to repeat its warning.
            scheduler.kill()

    spec = {"trials": 200_000, "sweep": {"timeouts.heartbeat_ms": [*range(10, 50)]}}
    with (
        pytest.warns(Notice, match="has no workers; waiting") as seen,
        pytest.raises(RunError, match=r"is gone; \d+ of 40 points are stored in .*kept\.db"),
    ):
        sweep(spec, tmp_path / "kept.db", executor="dask", scheduler=address, progress=kill)
    assert len(seen) == 1


@pytest.mark.slow
def test_a_local_cluster_is_interrupted_quietly(tmp_path):
    """As a terminal does it, which sends Ctrl-C to the workers, too."""
    spec, out = tmp_path / "small.toml", tmp_path / "out.db"
    spec.write_text(TOML, "utf-8")
    command = sweep_command(spec, out, "-n", "1e9", "-j", "2", "--executor", "dask")
    # A library in this process may have ignored or blocked SIGINT, which a child would inherit.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, {signal.SIGINT})
    process = subprocess.Popen(command, stderr=subprocess.PIPE, text=True, start_new_session=True)
    try:
        until = time.monotonic() + PATIENCE_S
        while not (out.exists() and out.stat().st_size and _trials(out)):
            assert time.monotonic() < until
            time.sleep(0.1)
        os.killpg(process.pid, signal.SIGINT)
        _, errors = process.communicate(timeout=PATIENCE_S)
    finally:
        # Whatever went wrong, a billion trials a point must not go on.
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
    assert process.returncode == 130
    kept = f"0 of 12 points are stored in {out}, and {_trials(out):,} trials of the others"
    resume = "run the same command again to resume"
    assert without_advice(errors) == f"raftfast: interrupted; {kept}; {resume}\n"


def _trials(path):
    with SweepResult.open(path) as result:
        return result.status()["trials"]


@pytest.mark.slow
def test_an_unresponsive_scheduler_is_reported(tmp_path, monkeypatch):
    monkeypatch.setattr("raftfast.sweeps.executors._SCHEDULER_S", 0.1)
    address = f"tcp://127.0.0.1:{free_port()}"
    with pytest.raises(InputError, match=r"^scheduler: .*no Dask scheduler responds"):
        sweep(SPEC, tmp_path / "x.db", executor="dask", scheduler=address)
    with pytest.raises(InputError, match=r"needs --executor dask .* argument executor"):
        sweep(SPEC, tmp_path / "y.db", scheduler=address)


@pytest.mark.slow
def test_the_threads_of_a_worker_do_not_mix_their_points():
    from distributed import LocalCluster

    points = [{"latency": 1 + i / 100} for i in range(300)]
    spec = {"trials": 20, "point": points, "adaptive": {"precision": 0.5, "max_trials": 20}}
    local = {"host": "127.0.0.1", "dashboard_address": "127.0.0.1:0"}
    with LocalCluster(n_workers=1, threads_per_worker=4, **local) as threads:
        with threads.get_client() as client:
            client.run(sys.setswitchinterval, 1e-6)
        with sweep(spec, executor="dask", scheduler=threads.scheduler_address) as result:
            digests = [*result["digest"]]
    with sweep(spec, executor="threads", jobs=1) as alone:
        assert digests == [*alone["digest"]]


@pytest.mark.slow
@pytest.mark.follows("needs --executor dask", "start some with `dask worker")
def test_the_advice_leads_from_a_bare_scheduler_to_a_sweep_on_all_cores():
    from dask.system import CPU_COUNT
    from distributed import LocalCluster

    with LocalCluster(n_workers=0, host="127.0.0.1", dashboard_address="127.0.0.1:0") as empty:
        words = ["sweep", "-L", "nodes=3,5", "-n", "5", "--scheduler", empty.scheduler_address]
        words += run_command(*words).stderr.partition("needs")[2].split()
        suggested = run_command(*words).stderr.split("`")[1].split()
        local = ["--host=127.0.0.1", "--dashboard-address=127.0.0.1:0"]
        with subprocess.Popen([sys.executable, "-m", *suggested, *local]) as worker:
            try:
                _await_workers(empty.scheduler_address, CPU_COUNT)
                assert set(empty.get_client().nthreads().values()) == {1}
                assert run_command(*words).returncode == 0
            finally:
                worker.terminate()  # Unlike killing, this also ends its child processes.


@pytest.mark.slow
@pytest.mark.parametrize("calls", range(7))
@pytest.mark.parametrize(("status", "error"), [("closed", RuntimeError), ("running", OSError)])
def test_losing_the_scheduler_at_any_call_says_how_to_resume(
    tmp_path, monkeypatch, calls, status, error
):
    client = Mock(status="running")
    counter = itertools.count()

    def responding(response):
        def call(*_, **__):
            if next(counter) < calls:
                return response()
            client.status = status
            raise error

        return call

    client.run = responding(lambda: {"worker": (VERSION, "compiled")})
    client.nthreads = responding(lambda: {"worker": 1})
    client.get_executor.return_value = Mock(submit=responding(Future), shutdown=responding(dict))
    monkeypatch.setattr("dask.distributed.Client", lambda *_, **__: client)
    monkeypatch.setattr("raftfast.sweeps.session._SHUTDOWN_S", 0)
    with pytest.raises(RunError, match=r"is gone; .*run the same command again to resume"):
        sweep(BIG, tmp_path / "r.db", executor="dask", scheduler="a mock")
