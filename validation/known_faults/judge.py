"""Compares the leader changes that `raftfast tune` reads from recorded logs with the truth.

    python -m validation.known_faults.judge [FOLDER]

A wrong cause, a wrong count or harmful advice gives exit code 1.
"""

import argparse
import sys
import tempfile
from bisect import bisect_right
from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

import raftfast
from raftfast.tuning.clusters.cluster_files import read_cluster
from .recording import MEMBERS, RECORDINGS, Change, Recording, Shifts

RIGHT = {
    "kill leader": {"restart"},
    "stop leader": {"restart", "transfer"},
    "leave leader": {"restart", "transfer"},
    "move leader": {"transfer"},
    "seal leader": {"transfer"},
    "pause leader": {"stall"},
    "pause leader+restart": {"stall"},
    "pause leader+writes": {"stall"},
    "cut leader": {"quorum"},
    "member returns": {"rejoin"},
    "kill followers": {"quorum"},
    "kill all": {"restart"},
}
"""The true causes, and the names that are right for each."""
NEEDLESS = {"pause leader", "pause leader+restart", "pause leader+writes", "member returns"}
"""The causes that a shorter timeout makes more frequent."""
VERDICTS = ("right", "unknown", "unseen", "wrong cause", "wrong count")
VIEWS = (MEMBERS, *((member,) for member in MEMBERS))
"""The sets of members whose logs are read together."""


class Judgement(NamedTuple):
    episode: int
    true_cause: str
    named_cause: str
    verdict: str


def named_changes(files: Sequence[Path]) -> list[Change]:
    """Return the single changes from tune's reader. In the totals of JSON, errors could cancel."""
    try:
        elections = read_cluster(files).elections
    except raftfast.InputError:  # A refusal claims nothing, but it misses the true changes.
        return []
    return [Change(x.cause, x.at_s) for x in elections if x.cause != "first"]


def paired(
    episode: int,
    true: Sequence[Change],
    named: Sequence[Change],
    members_with_logs: Collection[int],
) -> Iterator[Judgement]:
    """Pair the changes of one episode, in tune's favour."""
    true, named = [*true], [*named]
    while true and named:
        change, claim = min(
            ((a, b) for a in true for b in named),
            key=lambda x: (x[1].cause not in RIGHT[x[0].cause], abs(x[0].at_s - x[1].at_s)),
        )
        true.remove(change)
        named.remove(claim)
        otherwise = "unknown" if claim.cause == "unknown" else "wrong cause"
        verdict = "right" if claim.cause in RIGHT[change.cause] else otherwise
        yield Judgement(episode, change.cause, claim.cause, verdict)
    for change in true:  # Only the winner's log is certain to show an election.
        verdict = "wrong count" if change.winner in members_with_logs else "unseen"
        yield Judgement(episode, change.cause, "nothing", verdict)
    for claim in named:
        yield Judgement(episode, "no change", claim.cause, "wrong count")


def judged(
    recording: Recording, shifts: Shifts, view: Collection[int], files: Sequence[Path]
) -> Iterator[Judgement]:
    """Judge what tune reads from `files`, which have the logs of the members in `view`."""
    numbers = [number for number in shifts if number]
    starts_s = [recording.starts_s[number - 1] + shifts[number] for number in numbers]
    named = named_changes(files)
    # Only the logs of all members can show that the cluster had no leader before its start.
    if 0 in shifts and set(view) == set(MEMBERS) and recording.has_clean_start:
        at_start = [change for change in named if change.at_s < starts_s[0]]
        yield from paired(0, [], at_start, view)
    for place, number in enumerate(numbers, 1):
        true, episode = recording.changes[number], recording.episodes[number]
        if true is None:
            continue
        claimed = [
            Change(x.cause, x.at_s - shifts[number])
            for x in named
            if bisect_right(starts_s, x.at_s) == place
        ]
        # An excerpt that begins with its members' start shows no earlier leader.
        is_opening = 0 not in shifts and "kill" in episode["fault"] and {*view} <= {*episode["who"]}
        yield from paired(number, true, claimed, () if is_opening else view)


def is_harmful(recording: Recording, files: Sequence[Path]) -> bool:
    """Return whether tune shortens the timeout of a cluster that had needless elections."""
    causes = {x.cause for changes in recording.changes.values() for x in changes or ()}
    advice = raftfast.tune(files)
    return advice.best.timeout_ms < advice.current.timeout_ms and bool(causes & NEEDLESS)


def report(recordings: Sequence[Recording], scratch: Path) -> bool:
    """Print each mistake and a Markdown table. Return whether there were no mistakes."""
    totals: defaultdict[str, Counter[str]] = defaultdict(Counter)
    harmful = []
    for recording in recordings:
        print(f"Judging {recording.name}", file=sys.stderr)
        for layout, shifts in recording.layouts().items():
            paths = recording.write(scratch / recording.name / layout, shifts)
            for view in VIEWS:
                files = [paths[member] for member in view]
                label = f"{recording.name}/{layout}, members {view}"
                logs = "all" if view == MEMBERS else "one"
                row = f"{recording.family} | {layout.partition('-')[0]} | {logs}"
                for judgement in judged(recording, shifts, view, files):
                    totals[row][judgement.verdict] += 1
                    if judgement.verdict.startswith("wrong"):
                        print(f"{label}: {judgement}")
                if layout == "month":
                    harmful.append(is_harmful(recording, files))
                    if harmful[-1]:
                        print(f"{label}: harmful advice")
    doubtful = [f"{x.name} #{n}" for x in recordings for n in x.changes if x.changes[n] is None]
    print(f"Faults: {sum(len(x.episodes) for x in recordings)}")
    print(f"Left out as doubtful: {', '.join(doubtful) or 'none'}\n")
    print(f"| systems | layout | logs | {' | '.join(VERDICTS)} |")
    print("|---|---|---|" + "---:|" * len(VERDICTS))
    for row, counts in sorted(totals.items()):
        print(f"| {row} | {' | '.join(str(counts[x]) for x in VERDICTS)} |")
    print(f"\nHarmful advice: {sum(harmful)} of {len(harmful)} months")
    total = sum(totals.values(), Counter())
    return not (total["wrong cause"] or total["wrong count"] or any(harmful))


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("folder", type=Path, nargs="?", default=RECORDINGS)
    parser.add_argument("--keep", type=Path, help="keep the logs that tune read in this folder")
    options = parser.parse_args()
    recordings = [Recording(x.parent) for x in sorted(options.folder.rglob("truth.json.gz"))]
    if not recordings:
        parser.error(f"no recordings in {options.folder}")
    with tempfile.TemporaryDirectory() as scratch:
        sys.exit(0 if report(recordings, options.keep or Path(scratch)) else 1)


if __name__ == "__main__":
    main()
