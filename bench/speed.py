"""Measures the CPU time of raftfast, beside a C program, SimPy and an earlier commit.

    pip install simpy && python bench/speed.py --save

prints a table. It writes the overview into docs/background/performance.md, and the other rows
into bench/RESULTS.md. It also updates the README's speeds. All programs take turns, as the speed of
a machine drifts; the table has the medians. It needs a C compiler.
"""

import argparse
import platform
import re
import subprocess
import sys
import tempfile
import time
from collections.abc import Mapping, Sequence
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from bench.calls import ROUNDS, command, program, time_of_model, trials
from bench.gate import Gate
from bench.processes import BENCH
from bench.suite import ETCD, MIXED_SWEEP, full_sizes
from bench.workloads import MEASURED, REALISTIC_DAY, Workload
from raftfast import engine
from raftfast._util.wording import amount
from raftfast.scenarios import preset

DOCUMENT = BENCH.parent / "docs/background/performance.md"
RESULTS = BENCH / "RESULTS.md"
README = BENCH.parent / "README.md"
HEADLINE = re.compile(r"(?<=<!-- by bench/speed.py -->\n).*?(?=<!-- end -->)", re.DOTALL)
BESIDE_OTHERS = re.compile(r"(?<=<!-- by bench/speed.py: c -->\n).*?(?=<!-- end -->)", re.DOTALL)

COMMAND = "the same, whole command `raftfast run -n 1e7`"
IN_C, IN_SIMPY, INTERPRETED = "the same in C", "the same with SimPy", "the same, interpreted"
EVERY_EVENT = "the same, state machine without lanes"
VECTOR_PATH = "cold start of 5 servers, vector path"
FAULT, INTERPRETED_FAULT = "etcd under bridge", "etcd under bridge, interpreted"
MEASURED_FAILOVER = f"leader crash, {MEASURED}"

VECTOR_NAMES = {"avx512": "AVX-512", "avx2": "AVX2", "neon": "NEON", "portable": "scalar"}

SUBJECTS = {
    "overview": r"first election|the same (in C|with SimPy)$|the same, (whole|state|interpreted)"
    r"|leader crash, (etcd-3.5|consul)$|etcd under partition-heal|year .* etcd-3.5|.* 2,000 points"
    f"|{MEASURED_FAILOVER}|{REALISTIC_DAY}",
    "vector paths": VECTOR_PATH,
    "strategies": "strategy|split votes",
    "large clusters": "leader crash.* servers",
    "leader crashes": "leader crash",
    "faults": r"etcd under [\w-]+(, interpreted|, measured disk)?$",
    "slow cases": r"\S+ under ",
    "long runs": "ten minutes|hour|year|precise running",
    "commands": "",
}
"""The tables of the documents. A row belongs to the first whose pattern matches its name."""


def rows(folder: Path, presets: Sequence[str]) -> dict[str, Workload]:
    """The full sizes, and other ways to simulate their first election. `folder` gets a program."""

    def model(size: int, *arguments: str | Path) -> Workload:
        workload = program([*map(str, arguments), str(size)], read=time_of_model)
        return workload._replace(size=size, rounds=ROUNDS)  # As many chances as raftfast gets.

    subprocess.run(["cc", "-O3", BENCH / "election.c", "-o", folder / "election"], check=True)
    first, *others = full_sizes(presets).items()
    alike = {
        **{
            f"{VECTOR_PATH} {path}": trials(10**6, {}, RAFTFAST_VECTORS=path)
            for path in engine.vector_paths()[1:]
        },
        COMMAND: command("run -n 1e7 -p kind=cold-start -q --jobs=1")._replace(size=10**7),
        EVERY_EVENT: trials(10**6, {}, RAFTFAST_EVERY_EVENT="1"),
        IN_C: model(10**6, folder / "election"),
        IN_SIMPY: model(1000, sys.executable, BENCH / "election.py"),
        INTERPRETED: trials(20_000, {}, engine="python"),
    }
    workloads = dict([first, *alike.items()])
    for name, workload in others:
        workloads[name] = workload
        if name == FAULT:
            workloads[INTERPRETED_FAULT] = trials(20, ETCD | {"under": "bridge"}, engine="python")
    return workloads


def rounded(number: float) -> str:
    """The number with two significant digits, as both documents state it."""
    return f"{float(f'{number:.2g}'):,g}"


def subject_of(name: str) -> str:
    """The table to which a row belongs."""
    return next(subject for subject, pattern in SUBJECTS.items() if re.match(pattern, name))


def table(workloads: Mapping[str, Workload], gate: Gate, subject: str | None = None) -> list[str]:
    """The document's table on a subject in Markdown, or else all rows beside any earlier commit."""
    first, new, old = next(iter(workloads)), gate.new, None if subject else gate.old
    heading = f"times as long as {'before' if old else 'the first election'}"
    lines = [["", "CPU time", "in a second", heading], ["---", "--:", "--:", "--:"]]
    for name, workload in workloads.items():
        if subject not in (None, subject_of(name)):
            continue
        seconds, ratio = new.median_s(name), ""
        unit, factor = ("s", 1) if seconds >= 1 else ("ms", 1e3) if seconds >= 1e-3 else ("us", 1e6)
        if old and name in old.runs:
            ratio = f"{amount(seconds / old.median_s(name))} ({gate.row(name).verdict})"
        elif old:
            ratio = f"the old version cannot run this: {old.errors[name]}"
        elif name.startswith((first, "the same", VECTOR_PATH)):
            ratio = rounded(seconds / new.median_s(first))
        rate = amount(1 / seconds) if workload.size > 1 else ""
        lines.append([name, f"{amount(factor * seconds)} {unit}", rate, ratio])
    filled = [column for column in zip(*lines, strict=True) if any(column[2:])]
    return [f"| {' | '.join(cells)} |" for cells in zip(*filled, strict=True)]


def save_tables(workloads: Mapping[str, Workload], gate: Gate, rounds: int) -> None:
    """Replace each table of the documents."""
    machine = f"{_processor()} (vector path {engine.vector_path()})"
    how = f"Medians of {rounds} rounds on one core of {machine}, in {time.strftime('%B %Y')}:"
    for subject in SUBJECTS:
        lines = [f"<!-- by bench/speed.py: {subject} -->"]
        document = DOCUMENT if subject == "overview" else RESULTS
        before, rest = document.read_text("utf-8").split(lines[0])
        if subject == "overview":
            lines += [how, ""]
        lines += [*table(workloads, gate, subject), rest[rest.index("<!-- end -->") :]]
        document.write_text(before + "\n".join(lines), "utf-8")


def headline(seconds: Mapping[str, float]) -> str:
    """The README's table of speeds."""
    first = next(iter(seconds.values()))
    trials_s = {
        "First election": first,
        "The same, in the event loop": seconds[EVERY_EVENT],
        "The same, without a compiler": seconds[INTERPRETED],
        "etcd, leader crash": seconds["leader crash, etcd-3.5"],
        "The same, with a measured disk and network": seconds[MEASURED_FAILOVER],
        "etcd, partition and recovery": seconds["etcd under partition-heal"],
        "etcd, a day with loss, a latency tail and slow writes": seconds[REALISTIC_DAY],
    }
    lines = [f"| five servers, one core of {_processor()} | trials a second |", "|---|--:|"]
    lines += [f"| {name} | {amount(1 / trial_s)} |" for name, trial_s in trials_s.items()]
    lines += [
        "",
        "In the event loop, a first election takes "
        f"{rounded(seconds[EVERY_EVENT] / seconds[IN_C])} times as long as in C.",
        "A sweep of 2,000 etcd points, with 10,000 crashes each, takes "
        f"{rounded(seconds[MIXED_SWEEP])} s.",
    ]
    return "\n".join(lines) + "\n"


def beside_others(seconds: Mapping[str, float]) -> str:
    first = next(iter(seconds.values()))
    return (
        f"On an {_processor()} with {VECTOR_NAMES[engine.vector_path()]}, "
        "raftfast simulates a cluster's first election "
        f"{rounded(seconds[IN_C] / first)} times as fast as a scalar C program, "
        f"and {rounded(seconds[IN_SIMPY] / first)} times as fast as SimPy.\n"
    )


def _processor() -> str:
    """The name of the processor, if the system reports it."""
    facts = Path("/proc/cpuinfo")
    name = re.search(r"model name\s*: (.+)", facts.read_text("utf-8")) if facts.exists() else None
    return name[1] if name else platform.machine()


def main() -> None:
    """Run the command line."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--against", metavar="COMMIT", help="compare with an earlier commit")
    parser.add_argument(
        "--only", default="", metavar="TEXT", help="the first row and those with this text"
    )
    parser.add_argument("--presets", action="store_true", help="leader crashes of all presets")
    parser.add_argument("--rounds", type=int, default=7, metavar="N")
    parser.add_argument("--save", action="store_true", help="update the speeds in the documents")
    options = parser.parse_args()
    if options.save and options.only:
        parser.error("--save needs all rows; leave out --only")
    presets = ("etcd-3.5", "etcd-3.4", "consul", "tikv", "mongodb", "kafka")
    gate = Gate(options.against)
    with tempfile.TemporaryDirectory() as folder:
        first, *others = rows(Path(folder), preset.names() if options.presets else presets).items()
        chosen = dict([first, *(row for row in others if options.only in row[0])])
        gate.measure_apart(chosen, options.rounds)
    print(*table(chosen, gate), sep="\n")
    if options.save:
        now = {name: gate.new.median_s(name) for name in chosen}
        text = HEADLINE.sub(lambda _: headline(now), README.read_text("utf-8"))
        README.write_text(BESIDE_OTHERS.sub(lambda _: beside_others(now), text), "utf-8")
        save_tables(chosen, gate, options.rounds)


if __name__ == "__main__":
    main()
