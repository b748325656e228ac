"""What is known about a running cluster. None is unknown, never zero."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal

Cause = Literal["first", "transfer", "restart", "stall", "connection", "unknown"]
HEARTBEAT_MS = 100.0
"""etcd's default."""


@dataclass(frozen=True)
class Member:
    """A voting member, or one that was removed since."""

    id: str
    """As in the logs, in hexadecimal."""
    name: str | None
    days: float | None
    """How long its logs are, from the first line to the last, or until its metrics were read.

    None: there is no log of it."""


@dataclass(frozen=True)
class Stall:
    """A time in which a leader sent no heartbeats."""

    end_s: float
    """Unix time."""
    length_ms: float
    """If it is known from late heartbeats, the time between two of them."""
    leader: str | None
    """Id of the member."""
    known_from: Literal["heartbeats", "fsync"]

    @property
    def start_s(self) -> float:
        """Unix time."""
        return self.end_s - self.length_ms / 1000

    def paused_ms(self, heartbeat_ms: float) -> float:
        """Return for how long the leader stood still, on average, given its heartbeat interval."""
        if self.known_from == "fsync":
            return self.length_ms
        # It began between two heartbeats. The length has two intervals at least, but these may have
        # been shorter than the present one.
        return self.length_ms - min(heartbeat_ms / 2, self.length_ms / 4)


@dataclass(frozen=True)
class Election:
    """A term that has a leader, and began while the logs were written."""

    at_s: float
    """Unix time at which the first member knew the new leader."""
    term: int
    old_leader: str | None
    new_leader: str
    cause: Cause
    """Why the old leader was replaced.

    "first": the cluster is new. "transfer": it was told to hand over, also by its own shutdown.
    "restart": members had stopped. "stall": a logged stall was long enough. "connection": members
    lost their connection to a leader that ran on. "unknown": none of these; it may be a stall that
    left no line, or the network.
    """
    timeout_ms: float
    """The --election-timeout at that time; ten heartbeat intervals if that is unknown."""

    @property
    def is_unexplained(self) -> bool:
        """Whether nobody needed it, and no logged stall was its cause."""
        return self.cause in ("connection", "unknown")


def needless(elections: Sequence[Election]) -> tuple[int, int]:
    """Return how many elections a known stall explains, and how many are unexplained."""
    explained = sum(one.cause == "stall" for one in elections)
    return explained, sum(one.is_unexplained for one in elections)


@dataclass(frozen=True)
class Histogram:
    """How many values are in each bucket: above the previous limit, and up to its own."""

    limits_ms: tuple[float, ...]
    """Upper limits, ascending; the last one is infinite."""
    counts: tuple[int, ...]


@dataclass(frozen=True)
class ClusterData:
    """A cluster as its own data describe it. Ids are those of the members."""

    members: tuple[Member, ...]
    """Sorted by name, then by id."""
    leader: str | None
    """Id of the member that led in the end."""
    version: str | None
    """Of etcd, such as "3.5.1"; the latest that was started."""
    preset: str
    """The preset of raftfast for this version and its pre-vote: "etcd-3.4" or "etcd-3.5"."""
    heartbeat_ms: float | None
    """The present --heartbeat-interval."""
    election_ms: float | None
    """The present --election-timeout."""
    rtt_ms: tuple[tuple[float | None, ...], ...]
    """Median round trips; entry [i][j] is between members[i] and members[j]."""
    fsyncs: Histogram | None
    """Durations of all writes to the logs (WAL) of all members whose metrics are there."""
    fsyncs_per_s: float | None
    """How many there are on one member, on average."""
    stalls: tuple[Stall, ...]
    """Sorted by time."""
    stall_threshold_ms: float | None
    """Shorter stalls are not in the logs. None without any logs."""
    elections: tuple[Election, ...]
    """Sorted by term."""
    days: float | None
    """How long there is a log of at least one member."""
    leader_days: float | None
    """How long there is a log of the member that led. Only then, stalls are known."""
    notes: tuple[str, ...]
    """What was missing or assumed, a sentence each."""
    stalls_from: Literal["logs", "metrics"] = "logs"
    """What tells of stalls and elections. Metrics count stalls, and their lengths are estimated."""
    lack: str | None = None
    """Which series the metrics lack, if that is why they tell of no stalls."""

    @property
    def interval_ms(self) -> float:
        """The heartbeat interval, or the default if it is unknown."""
        return self.heartbeat_ms or HEARTBEAT_MS

    @property
    def needless(self) -> tuple[int, int]:
        """How many elections a known stall explains, and how many are unexplained."""
        return needless(self.elections)

    @property
    def paused_ms(self) -> list[float]:
        """For how long the leader stood still in each stall, on average; ascending."""
        return sorted(stall.paused_ms(self.interval_ms) for stall in self.stalls)
