"""The small inputs for the pinned outputs. Python's `random` keeps their values stable."""

import math
import random
from functools import partial
from pathlib import Path

import numpy as np

from .benchmark_files import autosave, go, write_run
from .gate_inputs import MEASURE_HEADER


def chances(count, seed):
    generator = random.Random(seed)
    return np.array([generator.random() for _ in range(count)])


def elections_ms(count, seed, factor=1.0):
    """Return the earlier of two timeouts from 1 to 2 s, for each election."""
    return np.round(factor * (2000 - 1000 * np.sqrt(chances(count, seed))), 1)


def polled_ms(count, seed, factor=1.0):
    return 100 * np.ceil(elections_ms(count, seed, factor) / 100)


def two_humps_ms(count, seed, share):
    return elections_ms(count, seed) + 3000 * (chances(count, seed + 100) < share)


def failing_ms(count, seed, share, factor=1.0):
    return np.where(chances(count, seed + 100) < share, math.inf, elections_ms(count, seed, factor))


def first_timeouts_ms(count, seed, servers, limit_ms=math.inf):
    """Return the first of several timeouts from 150 to 300 ms, plus a round trip of 2 ms."""
    times_ms = np.round(302 - 150 * chances(count, seed) ** (1 / servers), 1)
    return np.where(times_ms > limit_ms, math.inf, times_ms)


def time_step(factor):
    return [elections_ms(30, 20 + i, 1.0 if i < 4 else factor) for i in range(7)]


def slow_elections(count, slow_ms):
    """Return four versions, in which the number of slow elections rises from 20 to `count`."""
    versions = [elections_ms(400, 70 + i) for i in range(4)]
    for times_ms, slow in zip(versions, (20, 20, count, count), strict=True):
        times_ms[times_ms.argsort()[-slow:]] += slow_ms
    return versions


TIMES_MS = {
    "old-80.txt": elections_ms(80, 1),
    "same-80.txt": elections_ms(80, 2),
    "slow-80.txt": elections_ms(80, 3, 1.15),
    "slow-30.txt": elections_ms(30, 4, 1.06),
    "fast-30.txt": elections_ms(30, 5, 0.8),
    "old-400.txt": elections_ms(400, 6),
    "slow-400.txt": elections_ms(400, 7, 1.03),
    "old-5.txt": elections_ms(5, 8),
    "slow-6.txt": elections_ms(6, 9, 1.6),
    "old-2.txt": [1000, 1010],
    "old-1.txt": [1000],
    "steady-4.txt": [1500, 1510, 1520, 1530],
    "constant-6.txt": [1000] * 6,
    "constant-slow-6.txt": [1100] * 6,
    "outlier-30.txt": [*elections_ms(29, 10, 1.3), 90_000],
    "polled-60.txt": polled_ms(60, 11),
    "polled-slow-40.txt": polled_ms(40, 12, 1.1),
    "humps-100.txt": two_humps_ms(100, 13, 0.1),
    "more-humps-100.txt": two_humps_ms(100, 14, 0.3),
    "failing-60.txt": failing_ms(60, 15, 0.1),
    "more-failing-50.txt": failing_ms(50, 16, 0.4),
    "mostly-failing-40.txt": failing_ms(40, 17, 0.8),
    "once-failing-10.txt": [*elections_ms(9, 18), math.inf],
    "all-failing-5.txt": [math.inf] * 5,
    "constant-5.txt": [2000] * 5,
    "equal-mean-3.txt": [990, 1005, 1020],
    "delayed-100.txt": first_timeouts_ms(100, 19, servers=4) + 38,
    "delayed-failing-300.txt": first_timeouts_ms(300, 19, servers=4, limit_ms=190) + 8,
    "three-servers-200.txt": first_timeouts_ms(200, 21, servers=2),
}

SERIES_MS = {
    "step": [elections_ms(40 + 5 * i, i, 1.0 if i < 4 else 1.2) for i in range(8)],
    "time-step-missed": time_step(1.27),
    "time-step-found": time_step(1.272),
    "up-and-down": [elections_ms(40, 30 + i, 1.3 if 3 <= i < 6 else 1.0) for i in range(9)],
    "drift": [elections_ms(60, 40 + i, 1 + 0.05 * i) for i in range(10)],
    "two-steps": [elections_ms(60, 50 + i, 1 + 0.2 * (i // 3)) for i in range(9)],
    "noise": [
        elections_ms(60, 60 + i, x) for i, x in enumerate((1, 1.1, 0.95, 1.08, 0.97, 1.1, 1))
    ],
    "tail-step-missed": slow_elections(47, 5000),
    "tail-step-found": slow_elections(48, 5000),
    "failures": [failing_ms(40, 80 + i, x) for i, x in enumerate((0, 0, 0.05, 0.6, 0.6, 1))],
    "failure-step-missed": slow_elections(38, math.inf),
    "failure-step-found": slow_elections(39, math.inf),
    "repeated": [polled_ms(30, 1), polled_ms(30, 1), polled_ms(30, 2, 1.3), polled_ms(30, 2, 1.3)],
}
"""The pattern `step/*` stands for the files of a series, oldest first."""

ROUNDS = np.array([1, 1.01, 1.02, 1.04, 1.3, 1.03])
RUN_LEVELS = {
    "old": (10, 10.4, 11, 13),
    "slow": (13, 13.1, 15),
    "fast": (8, 8.1, 8.2, 8.3, 9),
    "noisy": (10.2, 15, 20),
    "long": (8, *np.linspace(10, 11, 8)),
    "crashing": (10, math.inf, 10.5),
    "broken": (math.inf,) * 3,
}
"""For each folder, such as `go/old`, the fastest round of BenchmarkB in each run."""


def write_times(name, times_ms):
    Path(name).parent.mkdir(exist_ok=True)
    np.savetxt(name, times_ms, "%.1f")


def write_runs(name, tool, levels):
    for run, level in enumerate(levels):
        rounds_ms = {"BenchmarkA": 0.002 * ROUNDS[run % 2 :], "BenchmarkB": level * ROUNDS}
        write_run(f"{name}/{run}.out", tool(rounds_ms))


def write_stalls(name, seed, timeout_ms):
    lengths_ms, timeouts_ms = 100 + 300 * chances(60, seed), timeout_ms * (1 + chances(60, -seed))
    pairs = zip(lengths_ms, timeouts_ms, strict=True)
    rows = "".join(f"{length:.1f},{int(length > timeout)}\n" for length, timeout in pairs)
    facts = "# fault: pause\n# stall_ms: 100..400\n"
    Path(name).write_text(f"{MEASURE_HEADER}{facts}stall_ms,leader_changed\n{rows}", "utf-8")


def write_failovers(name, seed, later_ms, burst):
    """Write a `measure` file with a burst of unplanned elections at the start of every 20 rows."""
    lines = ["election_ms,failover_ms,followed_ms,unplanned"]
    for row, time_ms in enumerate(elections_ms(60, seed)):
        lines.append(f"{time_ms},{time_ms},{time_ms + later_ms:.1f},{int(row % 20 < burst)}")
    Path(name).write_text(f"{MEASURE_HEADER}# fault: kill\n" + "\n".join(lines), "utf-8")


def write_text(name, text):
    Path(name).write_text(text, "utf-8")


SWEEP = 'trials = 60\n[base]\npreset = "paper"\n'
SPECS = {
    "gaps.toml": f"""{SWEEP}
        [sweep]
        "cluster.nodes" = [3, 5, 7]
        "network.latency_ms" = [1, 10, 30]
        "network.loss" = [0, 0.2]
        [[exclude]]
        "cluster.nodes" = 3
        "network.latency_ms" = 30
        [[exclude]]
        "cluster.nodes" = 7
        "network.latency_ms" = 1
        "network.loss" = 0
        [[point]]
        "cluster.nodes" = 9
    """,
    "confounded.toml": f"""{SWEEP}
        [sweep]
        "cluster.nodes" = [3, 5]
        "network.latency_ms" = [1, 10]
        [[exclude]]
        "cluster.nodes" = 3
        "network.latency_ms" = 10
        [[exclude]]
        "cluster.nodes" = 5
        "network.latency_ms" = 1
    """,
    "sample.toml": f"""{SWEEP}
        [sample]
        points = 120
        [sample.keys]
        "network.latency_ms" = {{ log = [1, 30] }}
        "timeouts.election_ms.low" = {{ low = 100, high = 1000 }}
        "network.loss" = {{ low = 0, high = 0.01 }}
    """,
    "interacting.toml": f"""{SWEEP}
        [sample]
        points = 240
        [sample.keys]
        "network.loss" = {{ low = 0, high = 0.3 }}
        "cluster.nodes" = {{ int = [3, 9] }}
        "timeouts.election_ms.low" = {{ low = 100, high = 200 }}
        "timeouts.timer" = {{ choice = ["redraw", "keep"] }}
    """,
}

WRITERS = {
    **{name: partial(write_times, times_ms=times_ms) for name, times_ms in TIMES_MS.items()},
    **{name: partial(write_text, text=text) for name, text in SPECS.items()},
    **{
        f"{tool.__name__}/{name}": partial(write_runs, tool=tool, levels=levels)
        for tool in (go, autosave)
        for name, levels in RUN_LEVELS.items()
    },
    "stalls.csv": partial(write_stalls, seed=1, timeout_ms=200),
    "more-stalls.csv": partial(write_stalls, seed=2, timeout_ms=120),
    "failovers.csv": partial(write_failovers, seed=1, later_ms=50, burst=1),
    "worse-failovers.csv": partial(write_failovers, seed=2, later_ms=500, burst=9),
}


def prepared(arguments):
    """Write the inputs that a command line names, and return its expanded arguments."""
    expanded = []
    for argument in arguments:
        if (series := argument.removesuffix("/*")) in SERIES_MS:
            for version, times_ms in enumerate(SERIES_MS[series]):
                expanded.append(f"{series}/{version}.txt")
                write_times(expanded[-1], times_ms)
            continue
        name = Path(argument).parent.as_posix() if argument.endswith(".out") else argument
        if name in WRITERS:
            WRITERS[name](name)
        expanded.append(argument)
    return expanded
