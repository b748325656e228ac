"""Counts the instructions of fixed workloads under valgrind and compares them with a baseline.

python bench/instructions.py                                      count and print
python bench/instructions.py --against bench/instructions.json    the gate
python bench/instructions.py --save bench/instructions.json       update the baseline

Instructions are counted per unit of work: a trial, a sweep point or a program start. Python runs
under cachegrind, with a fixed hash seed and one BLAS thread. To exclude start-up and imports, the
count of an idle forked process is subtracted, or for a program start the count of `python -c pass`.

Valgrind supports AVX2 but not AVX-512, so lanes are counted on the avx2 path. If the build lacks
that path, or lanes fall back to one trial at a time, these workloads far exceed the threshold.

Counts are comparable only in the same environment: the architecture, Python, the compiler, Cython,
and the packages that the workload uses. The stored baseline comes from Debian 12's Python. If the
environment differs or a workload seems to have regressed, --rebuild builds and counts the commit
that last changed the baseline. This takes about a minute, and needs the repository's history.

Exit codes:
  0  success
  1  a workload could not be counted
  2  usage error
  3  a workload needs more instructions than the threshold allows
  4  valgrind or the baseline is missing, the baseline lacks a workload, or the environment differs
"""

import argparse
import shutil
import sys
from collections.abc import Sequence
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from bench.baseline import FAILED, FINE, NOT_COMPARABLE, Counts, Row, compare, exit_code
from bench.commits import build_commit, last_commit
from bench.counting import COUNTER, count, environment
from bench.processes import BenchError
from bench.workloads import WORKLOADS
from raftfast._util import cores
from raftfast._util.wording import counted

THRESHOLD_PERCENT = 5.0
DEPENDS_ON = {name: workload.depends_on for name, workload in WORKLOADS.items()}


def main(arguments: Sequence[str] | None = None) -> int:
    """Run the command line; return the exit code."""
    options = _parser().parse_args(arguments)
    if shutil.which(COUNTER[0]) is None:
        return _report(NOT_COMPARABLE, "SKIPPED: valgrind is not installed")
    try:
        if options.against is not None:
            return _gate(options.against, options.threshold, options.jobs, options.rebuild)
        now = _counted(list(WORKLOADS), options.jobs)
    except BenchError as error:
        return _report(FAILED, str(error))
    _show([Row(name, None, result) for name, result in now.workloads.items()])
    if options.save is not None:
        options.save.write_text(now.to_json(), encoding="utf-8")
        _report(FINE, f"saved to {options.save}")
    return FINE


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    action = parser.add_mutually_exclusive_group()
    action.add_argument("--against", type=Path, metavar="FILE", help="the gate: compare with FILE")
    action.add_argument("--save", type=Path, metavar="FILE", help="count and write FILE")
    parser.add_argument("--threshold", type=_percent, default=THRESHOLD_PERCENT, metavar="PERCENT")
    parser.add_argument(
        "--rebuild", action="store_true", help="build the baseline's commit if necessary"
    )
    parser.add_argument("-j", "--jobs", type=_jobs, default=cores.workers(), metavar="N")
    return parser


def _percent(text: str) -> float:
    value = float(text)
    if not 0 < value < 100:
        raise argparse.ArgumentTypeError(f"{text}: must be between 0 and 100")
    return value


def _jobs(text: str) -> int:
    value = int(text)
    if value < 1:
        raise argparse.ArgumentTypeError(f"{text}: must be 1 or more")
    return value


def _counted(names: Sequence[str], jobs: int, path: Path | None = None) -> Counts:
    return Counts(environment(path), count(names, jobs, path))


def _gate(path: Path, threshold_percent: float, jobs: int, rebuild: bool) -> int:
    """Count, compare with the baseline, and print the result; return the exit code."""
    try:
        before = Counts.from_json(path.read_text(encoding="utf-8"))
    except FileNotFoundError:
        return _report(NOT_COMPARABLE, f"SKIPPED: no baseline {path}; create it with --save {path}")
    except ValueError as error:
        return _report(NOT_COMPARABLE, f"SKIPPED: {path}: {error}; create one with --save {path}")
    now = _counted(list(WORKLOADS), jobs)
    rows = compare(before, now, DEPENDS_ON)
    # Recount regressions too: even with equal versions, `--help` varies twofold across machines.
    suspects = [row for row in rows if row.differs or row.verdict(threshold_percent) == "more"]
    if rebuild and suspects:
        rows = _rebuilt(rows, suspects, now, path, jobs)
    _show(rows)
    return _verdict(rows, threshold_percent, path)


def _rebuilt(
    rows: Sequence[Row], suspects: Sequence[Row], now: Counts, path: Path, jobs: int
) -> list[Row]:
    """Replace the rows in `suspects` by comparing with the baseline's commit."""
    again = [row.name for row in suspects]
    _report(FINE, suspects[0].why or f"more instructions than the baseline: {', '.join(again)}")
    try:
        commit = last_commit(path)
        _report(
            FINE,
            f"comparing {counted(len(again), 'workload')} with commit {commit[:12]}, built here",
        )
        before = _counted(again, jobs, build_commit(commit))
    except BenchError as error:
        _report(FINE, f"cannot count the commit of the baseline: {error}")
        return list(rows)
    compared = {row.name: row for row in compare(before, now, DEPENDS_ON) if row.name in again}
    return [compared.get(row.name, row) for row in rows]


def _show(rows: Sequence[Row]) -> None:
    """Print a line for each workload: instructions and events per unit, and the change."""
    print(f"{'workload':26}{'instructions':>16}{'baseline':>14}{'change':>10}{'events':>17}")
    for row in rows:
        now = f"{row.now.instructions:,.0f}" if row.now else ""
        before = f"{row.before.instructions:,.0f}" if row.before else ""
        change = f"{row.percent:+.2f} %" if row.before and not row.why else ""
        events = f"{row.now.events:,.1f}" if row.now and row.now.events is not None else ""
        cells = f"{row.name:26}{now:>16}{before:>14}{change:>10}{events:>17}"
        print(f"{cells}  {row.why.partition(':')[0]}".rstrip())


def _verdict(rows: Sequence[Row], threshold_percent: float, path: Path) -> int:
    """Print regressions, improvements and skipped workloads; return the exit code."""
    code = exit_code(rows, threshold_percent)
    more = [row.name for row in rows if row.verdict(threshold_percent) == "more"]
    fewer = [row.name for row in rows if row.verdict(threshold_percent) == "fewer"]
    skipped = [row.name for row in rows if row.why]
    changed = [row.name for row in rows if row.events_differ]
    if changed:
        _report(code, f"events per unit differ from the baseline: {', '.join(changed)}")
    if fewer:
        _report(
            code,
            f"below the baseline: {', '.join(fewer)}; update it with --save {path}",
        )
    if skipped:
        extent = "SKIPPED" if len(skipped) == len(rows) else "SKIPPED IN PART"
        reasons = "; ".join(dict.fromkeys(row.why for row in rows if row.why))
        _report(code, f"{extent}: {', '.join(skipped)}: {reasons}")
    if more:
        allowed = f"more than {threshold_percent:g} % above the baseline: {', '.join(more)}"
        return _report(code, f"REGRESSION: {allowed}; if this is intended, use --save {path}")
    if len(skipped) < len(rows):
        compared = counted(len(rows) - len(skipped), "workload")
        _report(code, f"{compared} compared, none over {threshold_percent:g} % above the baseline")
    return code


def _report(code: int, line: str) -> int:
    """Print a line, to stderr if `code` is not 0; return `code`."""
    print(f"instructions: {line}", file=sys.stderr if code else sys.stdout, flush=True)
    return code


if __name__ == "__main__":
    sys.exit(main())
