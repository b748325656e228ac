"""The sentences below a table of benchmarks."""

from collections.abc import Iterable, Iterator, Mapping

from raftfast._util.wording import counted
from raftfast.comparisons.elections import Elections


def run_count_note(sides: Iterable[Elections]) -> str:
    sizes = sorted({len(side.runs) for side in sides})
    runs = counted(sizes[-1], "run")
    if len(sizes) > 1:
        runs = f"{sizes[0]} to {runs}"
    return f"Each side has {runs}. A change counts only if it exceeds the run-to-run variation."


def failure_notes(benchmark: str, sides: Mapping[str, Elections]) -> Iterator[str]:
    for place, side in sides.items():
        if not side.sample.seen:
            yield f"Every run of {benchmark or 'the benchmark'} failed in {place}."
        elif failures := sum(run.failures for run in side.runs):
            rounds = counted(sum(run.rounds for run in side.runs), "round")
            yield f"{benchmark or 'The benchmark'} failed in {failures:,} of {rounds} in {place}."
        if absences := sum(not run.rounds for run in side.runs):
            yield f"{benchmark} is absent from {absences} of {len(side.runs)} runs in {place}."
