"""The facts about a running cluster. None always means that a value is unknown, never zero."""

import math
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import pairwise
from typing import Literal

from raftfast.readers import fio

Cause = Literal["first", "transfer", "restart", "stall", "rejoin", "quorum", "error", "unknown"]
FIRST_TERM = 2
"""The term of a new cluster's first election. The members of a new cluster begin in term 1."""
OPENING_S = 120.0
"""A log counts as beginning at its member's start if it shows a start this early, in seconds."""
HEARTBEAT_MS = 100.0
HEARTBEATS_MIN = 5
"""The shortest election timeout that etcd accepts, in heartbeat intervals. A shorter timeout could
expire because a single heartbeat is lost."""
HEARTBEATS_ASSUMED = 10
"""The election timeout to assume, in heartbeat intervals, if the default does not apply."""
SLOW_SYNC_MS = 1000
"""etcd warns about a sync that takes longer than this."""
_PERCENTILE_COUNT = 10_000


@dataclass(frozen=True)
class Member:
    """A current or former voting member of the cluster."""

    id: str
    """The member's id in hexadecimal, as it appears in the logs."""
    name: str | None
    days: float | None
    hint: str | None = field(default=None, compare=False)
    """The member's host name or file name, which identifies a member whose name is unknown."""
    leader_days: float | None = None
    """The number of days for which the member was observed as leader. It is None if the data do not
    show this, for example if there are only single /metrics pages."""
    stalls: int = 0
    """The number of times that the member stalled as leader. A burst of stalls counts once."""
    slow_syncs_ms: tuple[float, ...] = ()
    fsyncs: Histogram | None = None
    leader_losses: int | None = None
    """The number of times that the member lost its leader although the leader had not stalled."""
    watched_days: float | None = None
    """The number of days during which `leader_losses` were counted."""

    @property
    def label(self) -> str:
        if self.name or not self.hint:
            return self.name or self.id
        return self.hint if self.id == self.hint else f"{self.id} ({self.hint})"


@dataclass(frozen=True)
class Stall:
    """A period during which a leader sent no heartbeats."""

    end_s: float
    length_ms: float
    """The length of the stall in ms. For a stall detected from late heartbeats, this is the time
    between two consecutive heartbeats."""
    leader: str | None
    known_from: Literal["heartbeats", "fsync", "lease"]
    """The evidence for the stall: a late heartbeat, a slow disk sync or a lease check. In a lease
    check, a hashicorp/raft leader logs how long it has been out of contact with a follower."""

    @property
    def start_s(self) -> float:
        return self.end_s - self.length_ms / 1000

    def paused_ms(self, heartbeat_ms: float) -> float:
        """Estimate the length of the leader's pause in ms, given its heartbeat interval."""
        if self.known_from != "heartbeats":
            return self.length_ms
        # The pause began between two heartbeats, so subtract half an interval. Subtract at most a
        # quarter of the length: the length spans at least two intervals, and the interval at that
        # time may have been shorter than the current interval.
        return self.length_ms - min(heartbeat_ms / 2, self.length_ms / 4)


@dataclass(frozen=True)
class Election:
    """A term that began during the logged period and in which a leader was elected."""

    at_s: float
    """The Unix time at which the first member learned of the new leader."""
    term: int
    old_leader: str | None
    new_leader: str
    cause: Cause
    """The reason why the old leader was replaced.

    - "first": The cluster is new, or the logs begin with its start.
    - "transfer": The leader handed over its leadership, on request or while shutting down.
    - "restart": The leader had stopped, or was removed from the cluster.
    - "stall": A logged stall was long enough to cause the election.
    - "rejoin": A follower came back with a higher term.
    - "quorum": The leader stepped down because it had lost contact with a majority.
    - "error": The leader logged an error, such as a failed write, and stepped down.
    - "unknown": The data prove none of these causes.
    """
    timeout_ms: float
    """The election timeout in ms at the time of the election, or an assumed value if unknown."""
    returned: str | None = None
    """The id of the follower that came back, if the cause is "rejoin"."""
    doubt: Literal["no log", "paused or cut off"] | None = None
    """Why the cause is unknown. Either no log from the old leader shows the end of its term, or its
    log shows only that it kept running."""

    @property
    def is_unexplained(self) -> bool:
        """Whether the election was needless and was not caused by a logged stall."""
        return self.cause in ("rejoin", "quorum", "error", "unknown")


@dataclass(frozen=True)
class Outage:
    """A period without a leader, in Unix time. `start_s` equals `end_s` if they are unknown."""

    start_s: float
    end_s: float
    members: tuple[str, ...]
    """The members without a leader. It is empty if the whole cluster had no leader."""
    is_ongoing: bool
    """Whether the outage lasted until the end of the data."""
    brief_leaders: int = 0
    """The number of leaders that were elected during the outage, and deposed immediately."""


@dataclass(frozen=True)
class Shutdown:
    """A period in which a majority of the members, or every member with a log, had stopped."""

    start_s: float
    end_s: float
    """The Unix time at which enough members ran again. It equals `start_s` if it is unknown."""
    members: tuple[str, ...]
    size: int
    """The number of members in the cluster."""
    is_ongoing: bool
    is_timed: bool
    """Whether the data show the times. Otherwise, the period is a silence in the logs."""
    error: str = ""

    @property
    def is_majority(self) -> bool:
        return len(self.members) > self.size // 2


@dataclass(frozen=True)
class Unreachable:
    """A member that the leader could not reach between two Unix times, but for brief `contacts`."""

    member: str
    start_s: float
    end_s: float
    contacts: int = 0

    @property
    def keeps_crashing(self) -> bool:
        return self.contacts >= 2


@dataclass(frozen=True)
class LoggedFailure:
    """An error that a leader logged as it stepped down or crashed, with its Unix time."""

    at_s: float
    member: str
    error: str


def needless(elections: Sequence[Election]) -> tuple[int, int]:
    """Return how many needless elections a known stall explains, and how many are unexplained."""
    explained = sum(election.cause == "stall" for election in elections)
    return explained, sum(election.is_unexplained for election in elections)


def changes(elections: Sequence[Election]) -> dict[str, int]:
    """Count the leader changes by cause."""
    count: Counter[str] = Counter(election.cause for election in elections)
    causes = ("stall", "restart", "transfer", "rejoin", "quorum", "unknown", "error")
    return {cause: count[cause] for cause in causes}


@dataclass(frozen=True)
class Histogram:
    """A histogram of durations. A bucket includes its upper limit, but not its lower limit."""

    limits_ms: tuple[float, ...]
    """The upper limit of each bucket in ms, in ascending order. The last limit is infinite."""
    counts: tuple[int, ...]
    longest_share: float | None = None
    """The frequency of the longest duration, if the last count overstates it."""

    @classmethod
    def of_fio(cls, text: str, source: str) -> Histogram:
        """Build a histogram from the syncs in fio's output."""
        percentiles = fio.sync_percentiles(text, source)
        share = fio.maximum_fraction(text, percentiles)
        return replace(cls.of_percentiles(percentiles), longest_share=share)

    @classmethod
    def of_percentiles(cls, percentiles: Sequence[tuple[float, float]]) -> Histogram:
        """Build a histogram from ascending (fraction from 0 to 1, time in ms) pairs."""
        totals = [0, *(round(_PERCENTILE_COUNT * fraction) for fraction, _ in percentiles)]
        counts = (b - a for a, b in pairwise([*totals, _PERCENTILE_COUNT]))
        return cls((*(time_ms for _, time_ms in percentiles), math.inf), tuple(counts))

    def buckets(self) -> list[tuple[int, float, float]]:
        """Return the count, the lower limit and the upper limit of each non-empty bucket.

        The last bucket has no finite upper limit, so its lower limit is returned for both limits.
        """
        buckets = zip(self.counts, pairwise((0.0, *self.limits_ms)), strict=True)
        return [
            (count, low_ms, low_ms if high_ms == math.inf else high_ms)
            for count, (low_ms, high_ms) in buckets
            if count
        ]

    @property
    def longest_ms(self) -> float:
        return max(high_ms for _, _, high_ms in self.buckets())

    def quantile_ms(self, share: float) -> float:
        """Return a quantile in ms, assuming that values are spread evenly within each bucket."""
        left = share * sum(self.counts)
        for count, low_ms, high_ms in self.buckets():
            if left <= count:
                return low_ms + (high_ms - low_ms) * left / count
            left -= count
        return math.nan

    def share_above(self, ms: float) -> float:
        """Return the fraction of the values that are known to be longer than `ms`."""
        return sum(count for count, low_ms, _ in self.buckets() if low_ms >= ms) / sum(self.counts)


def disk_risk(syncs: Histogram) -> tuple[float, float]:
    """Return a key that orders disks by their longest stall, and then by the 99th percentile."""
    return max(syncs.longest_ms, SLOW_SYNC_MS), syncs.quantile_ms(0.99)


@dataclass(frozen=True)
class ClusterData:
    """The facts gathered from the logs and metrics of a real cluster.

    None always means that a value is unknown, never zero.

    Attributes:
        members: The members, sorted by name and then by id.
        leader: The id of the member that was leader at the end of the data.
        version: The version of etcd that was started most recently, such as "3.5.1".
        preset: The raftfast preset that matches the system, its version and its use of pre-vote.
        heartbeat_ms: The current heartbeat interval, if the logs show it or the user gave it.
        election_ms: The current election timeout, if the logs show it or the user gave it.
        rtt_ms: The median round-trip times. Entry [i][j] is between members[i] and members[j].
        fsyncs: The write-ahead log sync durations of all members that have metrics.
        fsyncs_per_s: The average number of disk syncs per second on one member.
        stalls: The leader stalls, sorted by time.
        stall_threshold_ms: The length of the shortest stall that the data can show. It is None if
            there are neither logs nor metrics that count stalls.
        elections: The elections, sorted by term.
        days: The number of days covered by at least one member's data.
        leader_days: The number of days covered by the leader's data. Stalls are known only for
            these days.
        notes: One sentence for each piece of information that was missing or assumed.
        stalls_from: The source of the stalls and elections, either "logs" or "metrics". Metrics
            only count stalls, so stall lengths derived from them are estimates.
        lack: An error message that names the missing metric series, if stalls cannot be counted
            without them.
        default_heartbeat_ms: The default heartbeat interval of the system or its distribution.
        pre_vote: Whether the members ask for pre-votes.
        platform: "kubernetes" or "openshift" if the logs show that the cluster serves that
            platform.
        share_at_timeout: The fraction of `leader_days` during which the election timeout was at
            least as long as it is now.
        timeout_changed: Whether the election timeout differed from its current value at any time
            that the data cover.
        lease_ms: The leader lease, if the logs come from hashicorp/raft. These logs show only
            stalls that last between one and three leases.
        unmeasured_stalls: The number of times that a leader was late, or out of contact with its
            followers, for an unknown time.
        has_only_counters: Whether the metrics are single /metrics pages, without a history.
        hides_elections: Whether the logs lack the info lines in which members report elections.
        is_size_known: Whether the data show that the cluster has no further members.
        timeouts_ms: The election timeout of each member, by its label, if the members differ.
        expired_leases: The number of times that PD's leader stepped down because its lease had
            expired.
        slowest_trips_ms: The highest 99th percentile of the round trips between two members.
        tls_probe_ms: How long a probe with a TLS handshake can take on a healthy link, or 0.
        outages: The periods without a leader that were much longer than an election.
        lost_leases: The number of times that a Kubernetes controller logged the loss of its lease.
        shutdowns: The periods in which a majority, or every member with a log, had stopped.
        leader_errors: The errors that leaders logged as they stepped down or crashed.
        vacancy: The reason why the last leader's term ended, if the logs show no successor.
        lacks_winners: Whether only the winner logs an election, and some members have no log.
        is_timeout_bound: Whether `election_ms` is only an upper bound on the current timeout.
        unreachable: The members that the leader still cannot reach when its log ends.
        undated_changes: The number of leader changes that `elections` lacks, because the logs show
            neither their time nor their cause.
    """

    members: tuple[Member, ...]
    leader: str | None
    version: str | None
    preset: str
    heartbeat_ms: float | None
    election_ms: float | None
    rtt_ms: tuple[tuple[float | None, ...], ...]
    fsyncs: Histogram | None
    fsyncs_per_s: float | None
    stalls: tuple[Stall, ...]
    stall_threshold_ms: float | None
    elections: tuple[Election, ...]
    days: float | None
    leader_days: float | None
    notes: tuple[str, ...]
    stalls_from: Literal["logs", "metrics"] = "logs"
    lack: str | None = None
    default_heartbeat_ms: float = HEARTBEAT_MS
    pre_vote: bool | None = None
    platform: str | None = None
    share_at_timeout: float = 1.0
    timeout_changed: bool = False
    lease_ms: float | None = None
    unmeasured_stalls: int = 0
    has_only_counters: bool = False
    hides_elections: bool = False
    is_size_known: bool = False
    timeouts_ms: Mapping[str, float] = field(default_factory=dict, hash=False)
    expired_leases: int = 0
    slowest_trips_ms: float = 0.0
    tls_probe_ms: float = 0.0
    outages: tuple[Outage, ...] = ()
    lost_leases: int = 0
    shutdowns: tuple[Shutdown, ...] = ()
    leader_errors: tuple[LoggedFailure, ...] = ()
    vacancy: Cause | None = None
    lacks_winners: bool = False
    is_timeout_bound: bool = False
    unreachable: tuple[Unreachable, ...] = ()
    undated_changes: int = 0

    @property
    def interval_ms(self) -> float:
        """The heartbeat interval in ms, or the system's default if the interval is unknown."""
        return self.heartbeat_ms or self.default_heartbeat_ms

    @property
    def lacks_leader(self) -> bool:
        """Whether the cluster, or one of its members, has no leader at the end of the data."""
        if any(outage.is_ongoing for outage in self.outages):
            return True
        return any(shutdown.is_ongoing for shutdown in self.shutdowns)

    @property
    def needless(self) -> tuple[int, int]:
        """The counts of needless elections that known stalls do and do not explain."""
        explained, unexplained = needless(self.elections)
        return explained, unexplained + self.undated_changes

    @property
    def changes(self) -> dict[str, int]:
        """The number of leader changes for each cause."""
        counts = changes(self.elections)
        counts["unknown"] += self.undated_changes
        return counts

    @property
    def paused_ms(self) -> list[float]:
        """The estimated time in ms that the leader was paused in each stall, in ascending order."""
        return sorted(stall.paused_ms(self.interval_ms) for stall in self.stalls)
