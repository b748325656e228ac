"""Compares the speed of the working tree with a commit."""

import sys
from collections.abc import Mapping

from bench.commits import build_commit
from bench.timing import Version, add_run
from bench.workloads import Workload
from raftfast._util.wording import counted
from raftfast.benchmarks.output.table import BenchmarkRow
from raftfast.benchmarks.run_times import RUNS_WANTED, TOLERANCE, UNDECIDED, RunChange, judge_change
from raftfast.readers.run_summary import RunSummary

RUNS_MAX = 12
SUSPICIOUS = 0.1
"""A workload gets more runs while it seems slower by more than this fraction."""


class Gate:
    def __init__(self, commit: str | None) -> None:
        self.new, self.old = Version(), None if commit is None else Version(build_commit(commit))

    def measure_apart(self, workloads: Mapping[str, Workload], runs: int) -> None:
        """Give each run of each workload its own process. Exit if the working tree fails."""
        for run in range(1, runs + 1):
            print(f"round {run} of {runs}", file=sys.stderr)
            for name, workload in workloads.items():
                add_run({name: workload}, [self.new, self.old] if self.old else [self.new])
                if name in self.new.errors:
                    sys.exit(f"{name}: {self.new.errors[name]}")

    def measure(self, workloads: Mapping[str, Workload]) -> None:
        # Suspects get more rounds, which reduces the noise. A whole command keeps its one round.
        longer = {name: x._replace(rounds=3 * x.rounds - 2) for name, x in workloads.items()}
        chosen = workloads
        for run in range(1, RUNS_MAX + 1):
            noun = "workload" if run <= RUNS_WANTED else "suspect"
            print(f"run {run}: {counted(len(chosen), noun)}")
            add_run(chosen, [self.new, self.old])
            if run >= RUNS_WANTED:
                chosen = {name: longer[name] for name in chosen if self._is_suspect(name)}
            if not chosen:
                return

    def _change(self, name: str, tolerance: float) -> RunChange | None:
        old, new = _runs(self.old, name), _runs(self.new, name)
        return judge_change(old, new, "min", tolerance) if old and new else None

    def _is_suspect(self, name: str) -> bool:
        change = self._change(name, SUSPICIOUS)
        return change is not None and change.slowdown.may_be_breached

    def row(self, name: str) -> BenchmarkRow:
        new_ms = self.new.times_ms(name)
        if (change := self._change(name, TOLERANCE)) is None:
            verdict = "new" if new_ms else "failed"
            return BenchmarkRow(name, None, min(new_ms, default=None), verdict)
        verdict = change.verdict if len(new_ms) >= RUNS_WANTED else UNDECIDED
        old, new = change.slowdown.old, change.slowdown.new
        return BenchmarkRow(name, old.best, new.best, verdict, str(len(new_ms)))


def _runs(version: Version, name: str) -> list[RunSummary]:
    return [RunSummary.of([time_ms]) for time_ms in version.times_ms(name)]
