"""The records of what happened in a real cluster: entries, claims of leadership, and episodes."""

import math
from dataclasses import dataclass, field
from enum import StrEnum, auto
from typing import NamedTuple

AT_ONCE_S = 0.02
"""Two real elections do not end this close together."""


class EntryKind(StrEnum):
    """The kinds of entries. The history files of --logs use these names in lower case."""

    LEADS = auto()  # A server matched the pattern `leads`.
    FOLLOWS = auto()  # A server matched the pattern `follows`.
    WAVERS = auto()  # A server's probe showed neither role.
    EXITS = auto()  # A server's process ended.
    UNLOGGED = auto()  # A server's log could not be written, which ends the measurement.

    BOOT = auto()  # The harness began to start an empty cluster.
    START = auto()  # The harness started a server.
    RESTART = auto()  # The harness restarted a server that had not joined.
    CALM = auto()  # The cluster had settled.
    FAULT = auto()  # The harness injected the fault that it measures.
    REPAIR = auto()  # The harness ended a fault.
    FORCE = auto()  # The harness forced an election that it does not time.
    ROW = auto()  # A new row of results began.

    ATTEMPTS = auto()  # The harness began to run the command `write`.
    LAG = auto()  # The attempts to write fell behind their schedule.
    WRITES = auto()  # An attempt to write succeeded.


class HistoryEntry(NamedTuple):
    """Something that the harness did or saw, at a time on the monotonic clock."""

    at_s: float
    kind: EntryKind
    server: int = 0
    term: int | None = None
    line: str = ""


@dataclass(eq=False)
class ElectionClaim:
    """A server's report that it has won an election.

    Attributes:
        follows_s: The times at which the same server has since reported another role.
        is_hit: Whether a later fault may explain the server's silence.
        repeated_s: When the server last repeated the claim.
    """

    server: int
    at_s: float
    term: int | None
    line: str
    follows_s: list[float] = field(default_factory=list)
    is_hit: bool = False
    repeated_s: float = -math.inf

    @property
    def later_follows_s(self) -> list[float]:
        """The `follows_s`, without the lines that were printed together with the claim."""
        return [at_s for at_s in self.follows_s if at_s > self.at_s + AT_ONCE_S]

    def __str__(self) -> str:
        return f"server {self.server}: {self.line.strip()[:200] or 'its probe matched `leads`'}"


@dataclass
class Episode:
    """The claims between two harness actions. `old` was the leader when the first one happened."""

    act: HistoryEntry
    old: ElectionClaim | None = None
    claims: list[ElectionClaim] = field(default_factory=list)
    followings: list[HistoryEntry] = field(default_factory=list)
    repaired_s: float = math.inf
    written_s: float = math.inf
    started: set[int] = field(default_factory=set)
    restarts: int = 0
    reclaims: int = 0
    rivals: tuple[ElectionClaim, ...] = ()
    writes_lagged: bool = False

    def add(self, entry: HistoryEntry) -> None:
        match entry.kind:
            case EntryKind.START:
                self.started.add(entry.server)
            case EntryKind.RESTART:
                self.restarts += 1
            case EntryKind.REPAIR:
                self.repaired_s = entry.at_s
            case EntryKind.WRITES:
                self.written_s = entry.at_s
            case EntryKind.LAG:
                self.writes_lagged = True
