"""Measures the CPU time of raftfast, beside a C program, SimPy and an earlier commit.

    pip install simpy && python bench/speed.py --save

prints a table, and writes it into docs/background/performance.md, with its picture. It also renews
the README's figures. All programs take turns, as the speed of a machine drifts; the table has the
medians. It needs a C compiler.
"""

from __future__ import annotations

import argparse
import json
import os
import platform
import re
import resource
import subprocess
import sys
import tempfile
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from statistics import median
from typing import Any, NamedTuple

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from bench.commits import build_commit
from bench.workloads import HOURS, LATER_TERMS, REALISTIC, TEN_MINUTES, YEAR
from raftfast import engine
from raftfast._util import toml
from raftfast._util.wording import amount
from raftfast.output.plots.style import COLOURS, new_figure, style, write
from raftfast.scenarios import builtin, preset

BENCH = Path(__file__).resolve().parent
DOCUMENT = BENCH.parent / "docs/background/performance.md"
README = BENCH.parent / "README.md"
PICTURE = DOCUMENT.parents[1] / "images" / "speed.svg"
FIGURES = re.compile(r"(?<=<!-- by bench/speed.py -->\n).*?(?=<!-- end -->)", re.DOTALL)
HEADLINE = re.compile(r"(?:^\| Speed .*\n)+", re.MULTILINE)

MEAN_MS = 180.8
"""The mean time to a first leader, which every program must reproduce: all have the same model."""

COMMAND = "the same, whole command `raftfast run -n 1e7`"
IN_C, IN_SIMPY, INTERPRETED = "the same in C", "the same with SimPy", "the same, interpreted"

STRATEGIES = ("slots", "exponential-backoff", "adaptive", "escape", "priority")
"""The strategies that are measured in the first row's election."""

_TRIALS = """
import json, os, sys, time, raftfast
tables, trials, engine, path = json.loads(sys.argv[1])
os.environ["RAFTFAST_VECTORS"] = path or os.environ.get("RAFTFAST_VECTORS", "")
class Slots:
    def timeout_ms(self, draw):
        return draw.low_ms + (draw.high_ms - draw.low_ms) * (draw.server + draw.u / 4) / draw.nodes
if tables.get("strategy") == "class":
    tables = raftfast.Scenario.from_dict({}).with_strategy(Slots)
elif fault := tables.pop("under", None):
    tables = raftfast.Scenario.from_dict(tables).under(fault)
raftfast.run(tables, 1, engine=engine)
began = time.process_time()
result = raftfast.run(tables, trials, jobs=1, engine=engine)
print(time.process_time() - began, result.samples["election_ms"].mean())
"""
_FIRST_RESULT = """
import os, sys, time, raftfast
def end(progress):
    if progress.done:
        print(time.process_time(), flush=True)
        os._exit(0)
raftfast.sweep(sys.argv[1], jobs=1, executor="threads", progress=end)
"""


class Row(NamedTuple):
    """A row of the table: `command` does `units` times what `name` says, and prints the CPU time.

    kind: "whole" if the command's own CPU time counts, from start to end; "other" for a program
    that does the same as raftfast in the first row, and also prints the mean time to a leader.
    """

    name: str
    units: int
    command: tuple[str | Path, ...]
    kind: str = ""

    def seconds(self, path: Path) -> float:
        """The CPU time of a unit, with the raftfast in `path`."""
        variables = {**os.environ, "PYTHONPATH": str(path)}
        variables["OPENBLAS_NUM_THREADS"] = "1"  # Its idle threads would count as CPU time.
        variables.pop("PYTHONDONTWRITEBYTECODE", None)  # Only the first run compiles the modules.
        began_s = _children_s()
        with tempfile.TemporaryDirectory() as folder:
            done = subprocess.run(
                self.command, cwd=folder, env=variables, stdout=subprocess.PIPE, check=True
            )
        if self.kind == "whole":
            return (_children_s() - began_s) / self.units
        used_s, *mean_ms = map(float, done.stdout.split())
        if self.kind == "other":
            assert abs(mean_ms[0] / MEAN_MS - 1) < 0.03, f"{self.name}: {mean_ms[0]} ms"
        return used_s / self.units


def _children_s() -> float:
    """The CPU time of all processes that this one has started and that have ended."""
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    return used.ru_utime + used.ru_stime


def tables(points: int, trials: int) -> dict[str, Any]:
    """The tables of a spec with so many points, a multiple of ten, for 3 to 7 servers."""
    return {
        "trials": trials,
        "sweep": {
            "cluster.nodes": [3, 4, 5, 6, 7],
            "timeouts.election_ms": [[150, 300], [200, 400]],
        },
        "sample": {
            "method": "latin-hypercube",
            "points": points // 10,
            "keys": {
                "network.loss": {"low": 0.0, "high": 0.05},
                "network.latency_ms": {"low": 1.0, "high": 10.0},
            },
        },
    }


def rows(folder: Path, presets: Sequence[str]) -> list[Row]:
    """All rows, with leader crashes of these presets. `folder` gets the files that they need."""

    def run(
        count: int, scenario: Mapping[str, Any], backend: str = "compiled", path: str = ""
    ) -> tuple[str, ...]:
        return sys.executable, "-c", _TRIALS, json.dumps([scenario, count, backend, path])

    program = folder / "election"
    subprocess.run(["cc", "-O3", BENCH / "election.c", "-o", program], check=True)
    few, many = (folder / f"{points}.toml" for points in (10_000, 100_000))
    for spec in (few, many):
        spec.write_text("\n".join(toml.pairs(tables(int(spec.stem), 100))), encoding="utf-8")
    disk = folder / "disk.toml"
    disk.write_text("\n".join(toml.pairs(REALISTIC["etcd with a disk"])), encoding="utf-8")
    long_run = ("run", disk, "-n", "1e7", "-q", "--jobs=1")
    alone = ("-q", "--jobs=1", "--out=results.db")
    command = (sys.executable, "-m", "raftfast")
    etcd = {"preset": "etcd-3.5"}
    # Short trials need to be many, or the start of the run would dominate.
    faults = {name: 3000 for name in builtin.names() if name != "leader-crash"}
    faults |= {"flaky-link": 500, "slow-member": 1000, "slow-disk": 50_000, "site-loss": 20_000}
    crash = {"scenario": {"kind": "leader-crash"}}
    return [
        Row("first election of five servers", 1_000_000, run(1_000_000, {})),
        *(
            Row(f"the same, vector path {path}", 1_000_000, run(1_000_000, {}, path=path), "other")
            for path in engine.vector_paths()[1:]
        ),
        Row(COMMAND, 10**7, (*command, "run", "-n", "1e7", "-q", "--jobs=1"), "whole"),
        Row(IN_C, 1_000_000, (program, "1000000"), "other"),
        Row(IN_SIMPY, 1000, (sys.executable, BENCH / "election.py", "1000"), "other"),
        Row(INTERPRETED, 20_000, run(20_000, {}, "python"), "other"),
        *(
            Row(f"strategy {name}", 1_000_000, run(1_000_000, {"strategy": name}))
            for name in STRATEGIES
        ),
        Row("strategy slots as a class", 20_000, run(20_000, {"strategy": "class"})),
        *(
            Row(name, 200_000, run(200_000, scenario))
            for name, scenario in LATER_TERMS.items()
            if name not in presets
        ),
        *(
            Row(f"leader crash, {name}", 1_000_000, run(1_000_000, {"preset": name, **crash}))
            for name in presets
        ),
        *(
            Row(f"leader crash, {name}", 1_000_000, run(1_000_000, scenario))
            for name, scenario in REALISTIC.items()
        ),
        *(
            Row(
                f"leader crash, etcd with {n} servers",
                count,
                run(count, etcd | {"cluster.nodes": n}),
            )
            for n, count in ((17, 20_000), (51, 3000), (101, 1000))
        ),
        *(
            Row(f"etcd under {name}", count, run(count, etcd | {"under": name}))
            for name, count in faults.items()
        ),
        *(Row(f"ten minutes, {name}", 4000, run(4000, x)) for name, x in TEN_MINUTES.items()),
        *(Row(name, 200, run(200, scenario)) for name, scenario in HOURS.items()),
        *(
            Row(f"year with a stall a day, {name}", 50, run(50, {"preset": name, **YEAR}))
            for name in ("etcd-3.5", "tikv", "consul")
        ),
        Row("`raftfast --help`", 1, (*command, "--help"), "whole"),
        Row("`raftfast run`", 1, (*command, "run"), "whole"),
        Row("`raftfast run -n 1e7`, etcd with a disk", 1, (*command, *long_run), "whole"),
        Row(
            "`raftfast sweep`, 10,000 points of 100 trials",
            1,
            (*command, "sweep", few, *alone),
            "whole",
        ),
        Row("first result of 100,000 points", 1, (sys.executable, "-c", _FIRST_RESULT, many)),
    ]


def table(now: Mapping[Row, float], before: Mapping[Row, float]) -> list[str]:
    """The table in Markdown. now, before: CPU times in s, of today and of an earlier commit."""
    first = next(iter(now))
    lines = []
    for row, seconds in now.items():
        unit, factor = ("s", 1) if seconds >= 1 else ("ms", 1e3) if seconds >= 1e-3 else ("us", 1e6)
        is_alike = row is first or row.kind == "other" or row.name == COMMAND
        reference = before.get(row) if before else now[first] if is_alike else None
        lines.append(
            [
                row.name,
                f"{amount(factor * seconds)} {unit}",
                amount(1 / seconds) if row.units > 1 else "",
                amount(seconds / reference) if reference else "",
            ]
        )
    ratio = f"times as long as {'before' if before else 'the first row'}"
    head = [["", "CPU time", "in a second", ratio], ["---", "--:", "--:", "--:"]]
    return [f"| {' | '.join(cells)} |" for cells in (*head, *lines)]


def headline(now: Mapping[Row, float]) -> str:
    """The README's rows on speed."""
    first, seconds = next(iter(now.values())), {row.name: x for row, x in now.items()}

    def rounded(number: float) -> str:
        return f"{float(f'{number:.2g}'):,g}"

    return (
        f"| Speed on one core of {_processor()} | {rounded(1e-6 / first)} million elections a "
        "second, each a cold start of five servers |\n"
        f"| Speed relative to other programs | {seconds[IN_C] / first:.1f} times a hand-tuned "
        f"event loop in C, and {rounded(seconds[IN_SIMPY] / first)} times a SimPy model |\n"
        "| Speed without a C compiler | The same source runs as plain Python with the same "
        f"results, and takes {rounded(seconds[INTERPRETED] / first)} times as long. |\n"
    )


@style()
def draw(now: Mapping[Row, float]) -> None:
    """Draw how much one core simulates in a second."""
    rates = {row: 1 / seconds for row, seconds in reversed(now.items()) if row.units > 1}
    figure = new_figure("What one core simulates in a second", height_in=1 + 0.3 * len(rates))
    axes = figure.subplots()
    colours = [COLOURS[row.kind == "other"] for row in rates]
    bars = axes.barh(
        [row.name.replace("`", "") for row in rates], rates.values(), color=colours, log=True
    )
    axes.bar_label(bars, [*map(amount, rates.values())], padding=3)
    axes.set_xlim(1, 20 * max(rates.values()))
    axes.set_xlabel("logarithmic scale; orange: other ways to simulate the first election")
    axes.tick_params(axis="x", which="both", length=0, labelbottom=False)
    axes.grid(visible=False)
    write(figure, PICTURE)


def _processor() -> str:
    """The name of the processor, if the system tells it, and the vector path that lanes take."""
    facts = Path("/proc/cpuinfo")
    name = re.search(r"model name\s*: (.+)", facts.read_text("utf-8")) if facts.exists() else None
    return f"{name[1] if name else platform.machine()} (vector path {engine.vector_path()})"


def main() -> None:
    """Run the command line."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--against", metavar="COMMIT", help="compare with an earlier commit")
    parser.add_argument(
        "--only", default="", metavar="TEXT", help="the first row and those with this text"
    )
    parser.add_argument("--presets", action="store_true", help="leader crashes of all presets")
    parser.add_argument("--rounds", type=int, default=7, metavar="N")
    parser.add_argument("--save", action="store_true", help="renew the figures in the documents")
    options = parser.parse_args()
    if options.save and options.only:
        parser.error("--save needs all rows; leave out --only")
    presets = ("etcd-3.5", "etcd-3.4", "consul", "tikv", "mongodb", "kafka")
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        paths = [BENCH.parent]
        if options.against:
            paths.append(build_commit(options.against, folder))
        measured: list[dict[Row, list[float]]] = [{} for _ in paths]
        first, *others = rows(folder, preset.names() if options.presets else presets)
        chosen = [first, *(row for row in others if options.only in row.name)]
        for _ in range(options.rounds):
            for row in chosen:
                for path, times in zip(paths, measured, strict=True):
                    if path == paths[0] or row.kind != "other":
                        times.setdefault(row, []).append(row.seconds(path))
    now, *before = ({row: median(found) for row, found in times.items()} for times in measured)
    print(*table(now, *before or [{}]), sep="\n")
    if options.save:
        how = f"Medians of {options.rounds} rounds on one core of {_processor()}"
        text = "\n".join([f"{how}, in {time.strftime('%B %Y')}:", "", *table(now, {}), ""])
        README.write_text(HEADLINE.sub(lambda _: headline(now), README.read_text("utf-8")), "utf-8")
        DOCUMENT.write_text(FIGURES.sub(lambda _: text, DOCUMENT.read_text("utf-8")), "utf-8")
        draw(now)


if __name__ == "__main__":
    main()
