"""The facts about a running cluster. None always stands for an unknown value, never for zero."""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass, field
from itertools import pairwise
from typing import Literal

Cause = Literal["first", "transfer", "restart", "stall", "rejoin", "connection", "unknown"]
HEARTBEAT_MS = 100.0
"""The default heartbeat interval of etcd."""
_PERCENTILE_COUNT = 10_000


@dataclass(frozen=True)
class Member:
    """A voting member, or one that was removed since."""

    id: str
    """The member's id as the logs write it, in hexadecimal."""
    name: str | None
    days: float | None
    """The time that its logs cover, from the first line to the last, or until its metrics were
    read.

    None: there is no log of it."""
    hint: str | None = field(default=None, compare=False)
    """Its host or its file, by which people can recognise a member without a name."""
    leader_days: float | None = None
    """The time in which it was seen to lead. It is None if that is unknown, as with single /metrics
    pages."""
    stalls: int = 0
    """The number of its stalls as leader. Stalls in quick succession count once."""
    slow_syncs_ms: tuple[float, ...] = ()
    """The syncs that it logged as slow, whether or not it led."""
    fsyncs: Histogram | None = None
    """The durations of all its syncs."""
    leader_losses: int | None = None
    """The number of times that it lost its leader although that leader did not stall."""
    watched_days: float | None = None
    """The time in which `leader_losses` were counted."""

    @property
    def label(self) -> str:
        """The name of the member in a sentence."""
        if self.name or not self.hint:
            return self.name or self.id
        return self.hint if self.id == self.hint else f"{self.id} ({self.hint})"


@dataclass(frozen=True)
class Stall:
    """A time in which a leader sent no heartbeats."""

    end_s: float
    """The Unix time at which the stall ended."""
    length_ms: float
    """If it is known from late heartbeats, the time between two of them."""
    leader: str | None
    """The id of the member that stalled."""
    known_from: Literal["heartbeats", "fsync", "lease"]
    """"lease": a leader of hashicorp/raft has logged for how long it had no contact."""

    @property
    def start_s(self) -> float:
        """Unix time."""
        return self.end_s - self.length_ms / 1000

    def paused_ms(self, heartbeat_ms: float) -> float:
        """Return for how long the leader stood still, on average, given its heartbeat interval."""
        if self.known_from != "heartbeats":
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
    "restart": members had stopped. "stall": a logged stall was long enough. "rejoin": a follower
    came back with a higher term. "connection": members lost their connection to a leader that ran
    on. "unknown": none of these; it may be a stall that left no line, or the network.
    """
    timeout_ms: float
    """The election timeout at that time; the assumed one if that is unknown."""
    returned: str | None = None
    """If the cause is "rejoin", the id of the follower that returned."""

    @property
    def is_unexplained(self) -> bool:
        """Whether nobody needed it, and no logged stall was its cause."""
        return self.cause in ("rejoin", "connection", "unknown")


def needless(elections: Sequence[Election]) -> tuple[int, int]:
    """Return how many elections a known stall explains, and how many are unexplained."""
    explained = sum(election.cause == "stall" for election in elections)
    return explained, sum(election.is_unexplained for election in elections)


@dataclass(frozen=True)
class Histogram:
    """How many values are in each bucket: above the previous limit, and up to its own."""

    limits_ms: tuple[float, ...]
    """Upper limits, ascending; the last one is infinite."""
    counts: tuple[int, ...]

    @classmethod
    def of_percentiles(cls, percentiles: Sequence[tuple[float, float]]) -> Histogram:
        """Return a histogram that has some percentiles: shares, ascending, with their times."""
        totals = [0, *(round(_PERCENTILE_COUNT * share) for share, _ in percentiles)]
        counts = (b - a for a, b in pairwise([*totals, _PERCENTILE_COUNT]))
        return cls((*(time_ms for _, time_ms in percentiles), math.inf), tuple(counts))

    def buckets(self) -> list[tuple[int, float, float]]:
        """Return the count and the ends of each bucket that has values.

        Nothing is known of the last bucket except where it begins, so it ends there, too.
        """
        buckets = zip(self.counts, pairwise((0.0, *self.limits_ms)), strict=True)
        return [
            (count, low_ms, low_ms if high_ms == math.inf else high_ms)
            for count, (low_ms, high_ms) in buckets
            if count
        ]

    def quantile_ms(self, share: float) -> float:
        """Return a quantile, if the values are spread evenly within each bucket."""
        left = share * sum(self.counts)
        for count, low_ms, high_ms in self.buckets():
            if left <= count:
                return low_ms + (high_ms - low_ms) * left / count
            left -= count
        return math.nan

    def share_above(self, ms: float) -> float:
        """Return the share of the values that are certainly above a time."""
        return sum(count for count, low_ms, _ in self.buckets() if low_ms >= ms) / sum(self.counts)


@dataclass(frozen=True)
class ClusterData:
    """A cluster as its own data describe it. Ids are those of the members."""

    members: tuple[Member, ...]
    """The members, sorted by name and then by id."""
    leader: str | None
    """Id of the member that led in the end."""
    version: str | None
    """The version of etcd that was started last, such as "3.5.1"."""
    preset: str
    """The preset of raftfast for this system, its version and its pre-vote."""
    heartbeat_ms: float | None
    """The current heartbeat interval, if the logs or the user tell it."""
    election_ms: float | None
    """The current election timeout, likewise."""
    rtt_ms: tuple[tuple[float | None, ...], ...]
    """Median round trips; entry [i][j] is between members[i] and members[j]."""
    fsyncs: Histogram | None
    """Durations of all writes to the logs (WAL) of all members whose metrics are there."""
    fsyncs_per_s: float | None
    """The average rate of syncs on one member."""
    stalls: tuple[Stall, ...]
    """The stalls of leaders, sorted by time."""
    stall_threshold_ms: float | None
    """Shorter stalls are not in the logs. None without any logs."""
    elections: tuple[Election, ...]
    """The elections, sorted by term."""
    days: float | None
    """The time that the log of at least one member covers."""
    leader_days: float | None
    """The time for which the leader's log is available. Stalls are known only for this time."""
    notes: tuple[str, ...]
    """A sentence for each thing that was missing or assumed."""
    stalls_from: Literal["logs", "metrics"] = "logs"
    """The source of the stalls and elections. Metrics only count stalls, so their lengths are
    estimated."""
    lack: str | None = None
    """An error message that names the missing series, if the metrics show no stalls for that
    reason."""
    default_heartbeat_ms: float = HEARTBEAT_MS
    """The default heartbeat interval of the system or its distribution."""
    pre_vote: bool | None = None
    """Whether servers ask for pre-votes."""
    platform: str | None = None
    """"kubernetes" or "openshift" if the logs show that the cluster belongs to one."""
    share_at_timeout: float = 1.0
    """The share of `leader_days` with the current election timeout or a longer one."""
    timeout_changed: bool = False
    """Whether the election timeout was a different one at some time of the data."""
    lease_ms: float | None = None
    """The leader lease, for logs of hashicorp/raft. They show stalls of one to three leases."""
    unmeasured_stalls: int = 0
    """The number of times that a leader stepped down without logging how long it had no contact."""

    @property
    def interval_ms(self) -> float:
        """The heartbeat interval, or the default if it is unknown."""
        return self.heartbeat_ms or self.default_heartbeat_ms

    @property
    def needless(self) -> tuple[int, int]:
        """How many elections a known stall explains, and how many are unexplained."""
        return needless(self.elections)

    @property
    def paused_ms(self) -> list[float]:
        """For how long the leader stood still in each stall, on average; ascending."""
        return sorted(stall.paused_ms(self.interval_ms) for stall in self.stalls)
