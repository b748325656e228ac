"""Builds workloads from Python calls and from whole commands.

Earlier versions of raftfast run this module too, so each function imports only what it needs.
"""

import os
import tempfile
from collections.abc import Callable, Mapping, Sequence
from contextlib import closing
from functools import partial
from pathlib import Path
from typing import Any

import raftfast
from bench.processes import PYTHON, output_of
from bench.timing import CpuTime, variables
from bench.workloads import Workload, with_kind

Tables = Mapping[str, Any]
Run = Callable[[int], object]

MEAN_MS = 180.8
"""The mean time to a first leader. All programs share one model, so each must reproduce it."""

ROUNDS = 3
"""The number of calls in a process, of which the fastest counts. The first call also waits for new
memory pages. On a virtual machine, that wait varies widely, and can double the time."""

_SWEEP = """
import contextlib, importlib, multiprocessing, os, sys, time
import raftfast.sweeps.runner
for name in "cli.commands.sweep cli.sweep output.reports.sweep.report output.reports.sweep".split():
    with contextlib.suppress(ImportError):  # Earlier commits have the shorter paths.
        importlib.import_module(f"raftfast.{name}")
from raftfast.__main__ import main
multiprocessing.set_start_method("fork")  # The time of a fork server's children would not count.
began_s = time.process_time()
code = main()
main_s = time.process_time() - began_s
print(main_s + sum(os.times()[2:4]), main_s)
sys.exit(code)
"""
SWEEP = (*PYTHON, "-c", _SWEEP, "sweep", "input.toml", "-q", "--jobs=1", "--out=results.db")


class Slots:
    def timeout_ms(self, draw: Any) -> float:
        return draw.low_ms + (draw.high_ms - draw.low_ms) * (draw.server + draw.u / 4) / draw.nodes


def slots(low_ms: float, high_ms: float, server: int, u: float, nodes: int) -> float:
    return low_ms + (high_ms - low_ms) * (server + u / 4) / nodes


def trials(size: int, tables: Tables, rounds: int = ROUNDS, **options: str) -> Workload:
    """`raftfast.run` on one worker. The tables may have "under", and a strategy's "code".

    The options are `engine` and environment variables.
    """
    return Workload("trial", size, prepare=partial(_trials, tables, **options), rounds=rounds)


def _trials(tables: Tables, engine: str = "compiled", **environment: str) -> Run:
    os.environ.update(environment)
    keys = with_kind(tables)
    fault, code = keys.pop("under", None), keys.pop("code", None)
    scenario = raftfast.Scenario.from_dict(keys)
    scenario = scenario.under(fault) if fault else scenario
    scenario = scenario.with_strategy(code) if code else scenario
    raftfast.run(scenario, 1, engine=engine)
    return partial(raftfast.run, scenario, jobs=1, engine=engine)


def comparison() -> Run:
    """The statistics of a comparison, without its trials."""
    sides = [raftfast.run({"network.loss": loss}, 50_000, jobs=1) for loss in (0.0, 0.01)]
    return lambda _: raftfast.compare(*sides, jobs=1)


def storing(tables: Tables) -> Run:
    """Encoding finished points, and writing them to a new results file."""
    from raftfast.sweeps.points import Runner, Wholes
    from raftfast.sweeps.storage.batch import encode
    from raftfast.sweeps.storage.opening import open_to_write

    spec = raftfast.Spec.from_dict(tables)
    with closing(open_to_write(spec, None)) as store:
        store.add(Runner(spec).run(Wholes(range(spec.size), spec.keys)).batch, 1.0)
        blocks = [(x, [store.whole(head[0]) for head in x.heads]) for x in store.blocks()]

    def run(_: int) -> None:
        with (
            tempfile.TemporaryDirectory() as folder,
            closing(open_to_write(spec, Path(folder, "results.db"))) as store,
        ):
            for block, wholes in blocks:
                store.add(encode(spec.keys, block.heads, block.statistics, wholes), 1.0)

    return run


def merging(tables: Tables) -> Workload:
    """The command `merge` on two shards of a sweep."""
    return Workload("start", 1, prepare=partial(_merging, tables), rounds=1)


def _merging(tables: Tables) -> Run:
    folder = tempfile.TemporaryDirectory()
    paths = [os.path.join(folder.name, f"{k}.db") for k in (1, 2)]
    for k, path in enumerate(paths, 1):
        raftfast.sweep(tables, path, shard=(k, 2), jobs=1).close()
    run = _program((*PYTHON, "-m", "raftfast", "merge", "merged.db", *paths), "", str)
    return lambda size, _kept=folder: run(size)


def command(line: str, tables: Tables | None = None) -> Workload:
    """A whole command of raftfast, which finds the tables in input.toml."""
    return program((*PYTHON, "-m", "raftfast", *line.split()), tables)


def program(
    arguments: Sequence[str], tables: Tables | None = None, read: Callable[[str], object] = str
) -> Workload:
    """A whole process in an empty folder. `read` may parse a CpuTime from its output."""
    from raftfast._util import toml

    text = "\n".join(toml.pairs(tables or {}))
    return Workload("start", 1, prepare=partial(_program, arguments, text, read), rounds=1)


def _program(arguments: Sequence[str], text: str, read: Callable[[str], object]) -> Run:
    environment = variables(Path(raftfast.__file__).parents[1])
    return lambda _: read(output_of(arguments, environment, text))


def time_of_sweep(output: str) -> CpuTime:
    return CpuTime(*map(float, output.split()[-2:]))


def time_of_model(output: str) -> CpuTime:
    """Read the output of election.c or election.py."""
    used_s, mean_ms = map(float, output.split())
    assert abs(mean_ms / MEAN_MS - 1) < 0.03, f"the mean election takes {mean_ms} ms"
    return CpuTime(used_s)
