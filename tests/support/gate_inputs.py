"""Inputs of `raftfast check` that depend on one number.

Each function writes its files into the current folder, and returns the arguments for the old side
and the arguments for the new side.
"""

import math
from pathlib import Path

import numpy as np

from .benchmark_files import autosave, go, write_run

PAPER = "paper -n 400"
MEASURE_HEADER = "# raftfast measure 0.7.0\n# servers: 3\n# hold_ms: 250\n"


def timeouts(factor):
    return PAPER, f"{PAPER} -p scale={factor}"


def many_trials(factor):
    return "paper -n 20000", f"paper -n 20000 --seed 2 -p scale={factor}"


def loss(share):
    return f"{PAPER} -p loss=0.3", f"{PAPER} -p loss={share}"


def censored(factor):
    """A few of the baseline's trials reach the time limit."""
    scenario = f"{PAPER} -p limit_ms=300"
    return scenario, f"{scenario} -p scale={factor}"


def time_limit(limit_ms):
    return PAPER, f"{PAPER} -p limit_ms={limit_ms}"


def site_loss(latency_ms):
    scenario = "paper -n 200 --scenario site-loss"
    return f"{scenario} -p latency=15", f"{scenario} -p latency={latency_ms}"


def longer_trial(duration_ms):
    """The same outage is a smaller fraction of a longer trial."""
    scenario = "paper -n 200 -p kind=leader-crash -p stop.on=duration"
    return f"{scenario} -p duration_ms=2000", f"{scenario} -p duration_ms={duration_ms}"


def false_alarms(share):
    """Lost heartbeats cause rare leader changes."""
    scenario = "paper -n 200 -p kind=steady -p duration_ms=1000"
    return f"{scenario} -p loss=0.05", f"{scenario} -p loss={share}"


def eventless(count):
    scenario = f"paper -n {count} -p kind=steady -p duration_ms=1000"
    return scenario, scenario


def seed(number):
    return PAPER, f"{PAPER} --seed {number}"


def trials(count):
    scenario = f"paper -n {count} -p loss=0.3"
    return scenario, f"{scenario} --seed 2"


def elections_ms(count):
    """Return evenly spread quantiles of the earlier of two timeouts from 1 to 2 s."""
    shares = (np.arange(count) + 0.5) / count
    return 2000 - 1000 * np.sqrt(1 - shares)


def _times_files(old_ms, new_ms):
    np.savetxt("old.txt", old_ms, "%.3f")
    np.savetxt("new.txt", new_ms, "%.3f")
    return "--measured old.txt", "--measured new.txt"


def times(factor):
    return _times_files(elections_ms(100), factor * elections_ms(120))


def tail(factor):
    """Only the slowest tenth changes."""
    new_ms = elections_ms(200)
    new_ms[-20:] *= factor
    return _times_files(elections_ms(200), new_ms)


def five_times(factor):
    return _times_files(elections_ms(5), factor * elections_ms(4))


def sample_size(count):
    return _times_files(elections_ms(count) ** 2 / 1000, elections_ms(count) ** 2 / 1000)


def _spread_evenly(count, size=100):
    """Return a mask in which `count` rows are set, without any bursts."""
    return np.diff(np.arange(size + 1) * count // size) > 0


def failures(count):
    """The baseline has 20 failures in 100 elections."""
    old_ms, new_ms = (np.where(_spread_evenly(x), math.inf, elections_ms(100)) for x in (20, count))
    return _times_files(old_ms, new_ms)


def stalls(count):
    """In the baseline, 30 of 100 stalls depose the leader."""
    for name, changes in ("old.csv", 30), ("new.csv", count):
        rows = "".join(f"500,{changed:d}\n" for changed in _spread_evenly(changes).tolist())
        facts = "# fault: pause\n# stall_ms: 500..500\n"
        Path(name).write_text(f"{MEASURE_HEADER}{facts}stall_ms,leader_changed\n{rows}", "utf-8")
    return "--measured old.csv", "--measured new.csv"


def unplanned(count):
    """In the baseline, 30 of 100 faults are followed by a burst of unplanned elections."""
    for name, incidents in ("old.csv", 30), ("new.csv", count):
        rows = "".join(f"1200,{int(row % 50 < incidents / 2)}\n" for row in range(100))
        Path(name).write_text(
            f"{MEASURE_HEADER}# fault: kill\nelection_ms,unplanned\n{rows}", "utf-8"
        )
    return "--measured old.csv", "--measured new.csv"


def _single_files(tool, factor):
    write_run("old.out", tool({"BenchmarkB": elections_ms(12) / 10}))
    write_run("new.out", tool({"BenchmarkB": factor * elections_ms(9) / 10}))
    return "--measured old.out", "--measured new.out"


def listed_rounds(factor):
    return _single_files(go, factor)


def stated_rounds(factor):
    return _single_files(autosave, factor)


def _folder(name, levels, failed_rounds=0):
    """Write a run of 20 rounds for each level. The rounds take 10 to 19 ms times that level."""
    for path in Path(name).glob("*"):
        path.unlink()
    fails = _spread_evenly(failed_rounds, 20 * len(levels)).reshape(len(levels), 20)
    for run, level in enumerate(levels):
        rounds_ms = np.where(fails[run], math.inf, level * elections_ms(20) / 100)
        write_run(f"{name}/{run}.txt", go({"BenchmarkB": rounds_ms}))
    return f"--measured {name}"


LEVELS = np.array([1.0, 1.02, 1.05, 1.1, 1.3])


def runs(factor):
    return _folder("old", LEVELS), _folder("new", factor * LEVELS)


def many_runs(factor):
    """The sides have different sizes, and the fastest run of each is an outlier."""
    return _folder("old", np.linspace(1, 1.3, 16)), _folder("new", factor * np.linspace(1, 1.3, 9))


def failed_rounds(count):
    """The baseline has 10 failures in 100 rounds."""
    return _folder("old", LEVELS, 10), _folder("new", LEVELS, count)


def run_count(count):
    return _folder("old", LEVELS), _folder("new", LEVELS[:count])


def run_spread(slowest):
    return _folder("old", [1, 1, slowest]), _folder("new", [1, 1, 1])
