"""Ctrl-C always ends the work, and a run keeps its trials unless a second Ctrl-C follows."""

import itertools
import signal
import sys
import threading
import time
from contextlib import suppress

import pytest

import raftfast
from raftfast._util.interrupts import run_in_threads
from raftfast.runs.batch import run_batch
from raftfast.runs.long_run.judge import ClusterJudge
from tests.support.command import raftfast as command
from tests.support.time_limits import PATIENCE_S


@pytest.mark.parametrize("is_repeated", [False, True])
def test_trials_are_kept_only_if_the_workers_were_awaited(monkeypatch, is_repeated):
    def interrupted(*arguments, **options):
        run_batch(*arguments, **options)
        try:
            raise KeyboardInterrupt
        finally:
            if is_repeated:
                raise KeyboardInterrupt

    monkeypatch.setattr("raftfast.runs.api.run_batch", interrupted)
    with pytest.raises(KeyboardInterrupt) as caught:
        raftfast.run(trials=10)
    assert isinstance(caught.value, raftfast.RunInterrupted) != is_repeated


@pytest.mark.slow
def test_threads_have_ended_when_ctrl_c_reaches_the_caller():
    polled, stopped, ended = threading.Event(), threading.Event(), threading.Event()

    def work():
        polled.wait()
        time.sleep(0.02)  # The caller is waiting again by now.
        signal.pthread_kill(threading.main_thread().ident, signal.SIGINT)
        stopped.wait()
        time.sleep(0.05)
        ended.set()

    with pytest.raises(KeyboardInterrupt):
        run_in_threads([work], stopped.set, polled.set)
    assert ended.is_set()


def test_a_sweep_ends_although_other_code_has_swallowed_ctrl_c():
    def swallow(progress):
        with suppress(KeyboardInterrupt):
            signal.raise_signal(signal.SIGINT)

    with pytest.raises(KeyboardInterrupt):
        raftfast.sweep(nodes=[3, 5], trials=10, executor="threads", progress=swallow)
    assert signal.getsignal(signal.SIGINT) is signal.default_int_handler


def test_the_last_progress_follows_the_end_of_the_work():
    polled, seen, results = threading.Event(), [], []

    def work():
        polled.wait()
        results.append(threading.current_thread())

    def poll():
        seen.append(len(results))
        polled.set()
        while not results:
            time.sleep(0.001)
        results[0].join()

    run_in_threads([work], lambda: None, poll)
    assert seen == [0, 1]


@pytest.mark.slow
@pytest.mark.parametrize("step", range(16))
def test_an_interrupt_at_any_step_of_a_wait_lets_the_threads_end(step):
    stopped = threading.Event()
    steps = itertools.count()

    def interrupt(frame, event, argument):
        if next(steps) == step:
            raise KeyboardInterrupt

    def wait_for_a_task():
        with suppress(KeyboardInterrupt):
            run_in_threads([stopped.wait], stopped.set, poll=lambda: sys.setprofile(interrupt))

    caller = threading.Thread(target=wait_for_a_task, daemon=True)
    caller.start()
    caller.join(PATIENCE_S)
    assert not caller.is_alive()


STALLING = "--stalls 1/day --stall-ms 100..2000"
SWEEP = f"sweep etcd -L election-timeout=500,1000,2000 -L nodes=3,5 -n 100 {STALLING}"


@pytest.mark.slow
@pytest.mark.parametrize("output", ["--plot plot.png", "--report report.html", "--format md"])
@pytest.mark.parametrize(
    "line",
    [
        f"run etcd -n 100 {STALLING}",
        f"compare etcd consul -n 100 {STALLING}",
        f"tune --preset etcd {STALLING}",
        SWEEP,
        "top sweep.db --frontier needless_per_month",
        "top sweep.db --per nodes",
    ],
)
def test_no_running_cluster_is_measured_after_ctrl_c(
    in_tmp_path, rough_rates, monkeypatch, line, output
):
    calls = []

    def interrupted(*arguments, **options):
        calls.append(arguments)
        raise KeyboardInterrupt

    monkeypatch.setattr(ClusterJudge, "measure", interrupted)
    if line.startswith("top"):
        command(*SWEEP.split(), "-o", "sweep.db", cwd=".")
        calls.clear()
    done = command(*line.split(), *output.split(), cwd=".")
    assert (done.returncode, len(calls)) == (130, 1), done.stderr
