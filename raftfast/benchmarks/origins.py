"""Finds the benchmark runs that come from different commits or processors."""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence

from raftfast._util.error_messages import listed
from raftfast._util.wording import counted, joined
from raftfast.comparisons.elections import Elections

_ID_SHOWN = 7
_MOVES_NAMED = 3
_UNSTATED = "none stated"


def mixture(benchmarks: Collection[Elections]) -> str:
    """Return what the runs of a folder disagree on, such as "2 commits (a, b)", if anything."""
    methods = [side.method for side in benchmarks if side.method.is_folder]
    facts = [
        _disagreement("commits", [method.commits for method in methods], short_commit),
        _disagreement("processors", [method.processors for method in methods], str),
    ]
    return " and ".join(filter(None, facts))


def _disagreement(
    noun: str, per_benchmark: Sequence[Sequence[str]], format_value: Callable[[str], str]
) -> str:
    # Another tool in the same folder may report no origin, but runs of the same tool should agree.
    values = {value for group in per_benchmark for value in group if value or len(group) > 1}
    if len(values) < 2:
        return ""
    names = [format_value(value) or _UNSTATED for value in sorted(values)]
    return f"{len(values)} {noun} ({listed(names)})"


def is_clean_commit(commit: str) -> bool:
    """Return whether a file's commit identifies the code that ran."""
    # pytest-benchmark writes the last two outside of git.
    is_missing = commit in ("", "unversioned", "unknown")
    return not is_missing and not commit.endswith("+")


def short_commit(commit: str) -> str:
    start = commit.removesuffix("+")[:_ID_SHOWN]
    return f"{start} with changes" if commit.endswith("+") else start


def origin_caveats(sides: Mapping[str, Collection[Elections]]) -> list[str]:
    """Given the benchmarks of each side, return a clause for each caveat about their origin."""
    clauses = []
    first_sides: dict[str, str] = {}
    for name, benchmarks in sides.items():
        if mixed := mixture(benchmarks):
            clauses.append(f"the runs in {name} come from {mixed}")
        processors = {processor for side in benchmarks for processor in side.method.processors}
        if stated := sorted(processors - {""}):
            first_sides.setdefault(joined(stated), name)
    if len(first_sides) > 1:
        named = "; ".join(f"{processor} in {name}" for processor, name in first_sides.items())
        clauses.append(f"the runs come from different machines ({named})")
    return clauses


def origin_notes(sides: Mapping[str, Collection[Elections]]) -> list[str]:
    """Return the `origin_caveats` as sentences, and name the files whose tests have moved."""
    caveats = [f"{clause[0].upper()}{clause[1:]}." for clause in origin_caveats(sides)]
    return caveats + move_notes(side for benchmarks in sides.values() for side in benchmarks)


def move_notes(benchmarks: Iterable[Elections]) -> list[str]:
    moves = list(dict.fromkeys(filter(None, (times.method.move for times in benchmarks))))
    notes = [
        f"Tests of the same name in {before} and {after} count as one benchmark."
        for before, after in moves[:_MOVES_NAMED]
    ]
    if others := moves[_MOVES_NAMED:]:
        notes.append(f"The same holds for {counted(len(others), 'other file')}.")
    return notes
