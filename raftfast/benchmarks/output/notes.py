"""The sentences below a table of benchmarks."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence

from raftfast._util.error_messages import listed
from raftfast._util.wording import counted
from raftfast.benchmarks.names import short_names
from raftfast.benchmarks.runs import has_slower_median
from raftfast.comparisons.elections import Elections


def run_count_note(sides: Iterable[Elections]) -> str:
    sizes = sorted({len(side.runs) for side in sides})
    runs = counted(sizes[-1], "run")
    if len(sizes) > 1:
        runs = f"{sizes[0]} to {runs}"
    return f"Each side has {runs}. A change counts only if it exceeds the run-to-run variation."


def hidden_medians(benchmarks: Mapping[str, Sequence[Elections]]) -> Iterator[str]:
    names = [name for name, (old, new) in benchmarks.items() if has_slower_median(old, new)]
    if names:
        yield (
            f"The median round is slower in {listed(short_names(names))}, but the fastest round is "
            "not. To judge medians, add --metrics p50."
        )


def failure_notes(benchmark: str, sides: Mapping[str, Elections]) -> Iterator[str]:
    for place, side in sides.items():
        if not side.sample.seen:
            yield f"Every run of {benchmark or 'the benchmark'} failed in {place}."
        elif failures := sum(run.failures for run in side.runs):
            rounds = counted(sum(run.rounds for run in side.runs), "round")
            yield f"{benchmark or 'The benchmark'} failed in {failures:,} of {rounds} in {place}."
        if absences := sum(not run.rounds for run in side.runs):
            yield f"{benchmark} is absent from {absences} of {len(side.runs)} runs in {place}."
