"""The sentences below a table of benchmarks."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence

from ..._util.error_messages import listed
from ..._util.wording import counted
from ...comparisons.benchmark_runs import MINIMUM, change_of, run_metrics, runs_of
from ...comparisons.elections import Elections
from ...statistics.benchmark_runs import SLOWER
from .benchmark_table import short_names

_MEDIAN = "election_ms.p50"


def rule_of_runs(sides: Iterable[Elections]) -> str:
    sizes = sorted({len(runs_of(side)) for side in sides})
    runs = (f"{sizes[0]} to " if sizes[1:] else "") + counted(sizes[-1], "run")
    return f"Each side has {runs}. A change counts only beyond the variation between runs."


def hidden_medians(benchmarks: Mapping[str, Sequence[Elections]], option: str) -> Iterator[str]:
    """Name the benchmarks whose minimum hides a slowdown, as it does if rounds are random."""
    names = [
        name
        for name, (old, new) in benchmarks.items()
        if {MINIMUM, _MEDIAN} <= {*run_metrics([old, new])}
        and change_of(old, new, _MEDIAN).verdict() == SLOWER
        and change_of(old, new, MINIMUM).verdict() != SLOWER
    ]
    if names:
        yield (
            f"The median round is slower in {listed(short_names(names))}, but the fastest round is "
            f"not. To judge medians, add {option}."
        )


def failure_notes(benchmark: str, sides: Mapping[str, Elections]) -> Iterator[str]:
    for place, side in sides.items():
        if not side.sample.seen:
            yield f"Every run of {benchmark or 'the benchmark'} failed in {place}."
        elif failures := sum(run.failures for run in runs_of(side)):
            rounds = counted(sum(run.rounds for run in runs_of(side)), "round")
            yield f"{benchmark or 'The benchmark'} failed in {failures:,} of {rounds} in {place}."
