"""The logs and the true history of a recorded cluster."""

import gzip
import json
import re
from bisect import bisect_right
from collections.abc import Iterator, Mapping
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import NamedTuple

RECORDINGS = Path(__file__).parents[2] / "tests" / "data" / "known_faults"
MEMBERS = (1, 2, 3)
MONTH_S = 30 * 86_400
STAMP = re.compile(r"(\d{4})([-/])(\d\d)[-/](\d\d)([T ])(\d\d):(\d\d):(\d\d)")
WON = re.compile("became leader at term|entering leader state")


Shifts = Mapping[int, int]
"""The episodes of a layout, each with the seconds by which its lines are moved."""


class Change(NamedTuple):
    cause: str
    at_s: float
    winner: int | None = None


class Recording:
    """Episode 0 is the start of the cluster, and each later episode has one fault."""

    def __init__(self, folder: Path) -> None:
        self.name = folder.name
        self.family = "etcd" if self.name.startswith("etcd") else "hashicorp/raft"
        self.truth = json.loads(gzip.decompress((folder / "truth.json.gz").read_bytes()))
        self.episodes = dict(enumerate(self.truth["episodes"], 1))
        self.starts_s = [int(x["start_s"]) for x in self.episodes.values()]
        self.lines = {x: [*self.read(folder / f"m{x}.log.gz")][::-1] for x in MEMBERS}
        self.changes = {x: self.true_changes(x) for x in self.episodes}
        # Vault elects its first member during the initialisation, and again after unsealing.
        is_initialised = self.truth["system"] == "vault" and self.truth.get("is_new", False)
        self.has_clean_start = len(self.winners(0)) == (2 if is_initialised else 1)

    def read(self, path: Path) -> Iterator[tuple[int, str]]:
        """Yield each line with its episode, last first. An undated line goes with the next one."""
        number = len(self.episodes)
        for line in gzip.decompress(path.read_bytes()).decode().splitlines(keepends=True)[::-1]:
            if stamp := STAMP.search(line):
                number = bisect_right(self.starts_s, parsed(stamp).timestamp())
            yield number, line

    def true_changes(self, number: int) -> list[Change] | None:
        """Return the elections of an episode, or None if they are ambiguous."""
        episode, changes = self.episodes[number], []
        fault = episode["fault"]
        for term in self.truth["terms"]:
            if bisect_right(self.starts_s, term["seen_s"]) != number:
                continue
            cause = fault
            if changes or fault.endswith("follower"):
                if not fault.startswith(("cut", "reboot")) or term["seen_s"] < episode["undone_s"]:
                    return None  # The fault may not be the cause, as on a busy machine.
                cause = "member returns"
            changes.append(Change(cause, term["seen_s"], term["leader"]))
        return changes if self.winners(number) == sorted(x.winner for x in changes) else None

    def winners(self, number: int) -> list[int]:
        """Return a member for each election that it has logged as won in an episode."""
        return [
            member
            for member, lines in self.lines.items()
            for episode, line in lines
            if episode == number and WON.search(line)
        ]

    def layouts(self) -> dict[str, Shifts]:
        last = len(self.episodes)
        return {
            "burst": dict.fromkeys(range(last + 1), 0),
            "month": {number: (number - last) * MONTH_S // last for number in range(last + 1)},
            **{f"excerpt-{number}": {number: 0} for number in self.episodes},
        }

    def write(self, folder: Path, shifts: Shifts) -> dict[int, Path]:
        """Write each member's log in a layout, and return the paths."""
        folder.mkdir(parents=True, exist_ok=True)
        paths = {member: folder / f"m{member}.log" for member in MEMBERS}
        for member, lines in self.lines.items():
            text = "".join(shifted(line, shifts[n]) for n, line in lines if n in shifts)
            paths[member].write_text(text, encoding="utf-8")
        return paths


def parsed(stamp: re.Match[str]) -> datetime:
    return datetime(*map(int, stamp.group(1, 3, 4, 6, 7, 8)), tzinfo=UTC)


def shifted(text: str, seconds: int) -> str:
    def moved(stamp: re.Match[str]) -> str:
        form = f"%Y{stamp[2]}%m{stamp[2]}%d{stamp[5]}%H:%M:%S"
        return (parsed(stamp) + timedelta(seconds=seconds)).strftime(form)

    return STAMP.sub(moved, text) if seconds else text
