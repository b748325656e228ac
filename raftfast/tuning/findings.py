"""Searches a cluster's data for causes of needless elections that no timeout can fix."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Literal

from ..clusters.cluster_data import ClusterData, Histogram, Member

SYNC_P99_MS = 10.0
"""The limit in ms that etcd's FAQ recommends for the 99th percentile of write-ahead log syncs."""
_STALLS_CHANCE = 0.04
"""The accepted probability of blaming a member for its stalls when all members behave alike."""
_OTHER_CHANCE = 0.002
"""The accepted probability of blaming a member for slow syncs or leader losses when all members
behave alike."""
_RATIO_MIN = 2.0
"""A member is blamed only if its rate is at least this many times the other members' rate."""

Kind = Literal["slow disk", "slow syncs", "member stalls", "member loses leader", "no pre-vote"]


@dataclass(frozen=True)
class Finding:
    """A cause of needless elections found in a cluster's data.

    The keys of `evidence` depend on the kind of finding:

    - "slow disk": `p50_ms` and `p99_ms` are percentiles of the syncs on the slowest disk.
    - "slow syncs": etcd logged `count` slow syncs, which took from `shortest_ms` to `longest_ms`.
    - "member stalls": The member had `count` of the `total` stalls, although its share of the time
      as leader was only `share`.
    - "member loses leader": The member lost its leader `count` times in `days` days. No other
      member lost its leader more than `others` times.
    - "no pre-vote": Of the `total` needless elections, `count` followed the return of a member.

    Attributes:
        kind: The kind of cause, which is one of the strings above.
        members: The names of the affected members. It is empty if no member stands out.
        evidence: The numbers that support the finding.

    Example:
        >>> [finding.kind for finding in tune(demo=True).findings]
        []
    """

    kind: Kind
    members: tuple[str, ...]
    evidence: Mapping[str, float]


def findings(data: ClusterData | None, disk: Histogram | None) -> tuple[Finding, ...]:
    """Return the findings in a cluster's data, with the most specific cause first.

    `disk` contains the disk syncs that fio measured, and is used only if `data` is None.
    """
    if data is None:
        return (*_slow_disks((), disk),)
    disks = [*_slow_disks(data.members, data.fsyncs)] or [*_slow_syncs(data)]
    return (*_rejoins(data), *_lone_losses(data.members), *_stalling(data.members), *disks)


def _is_slow(syncs: Histogram | None) -> bool:
    # Include the boundary. The percentiles from fio become bucket limits, so exactly 1 % of the
    # syncs can lie above the 99th percentile.
    return syncs is not None and syncs.share_above(SYNC_P99_MS) >= 0.01 - 1e-9


def _slow_disks(members: Sequence[Member], pooled: Histogram | None) -> Iterator[Finding]:
    measured = [member for member in members if member.fsyncs is not None]
    slow = [member for member in measured if _is_slow(member.fsyncs)]
    disks = [member.fsyncs for member in slow] if measured else [pooled] * _is_slow(pooled)
    times = [(disk.quantile_ms(0.99), disk.quantile_ms(0.5)) for disk in disks if disk is not None]
    if not times:
        return
    p99_ms, p50_ms = max(times)
    # Name members only if their disks are clearly slower. Disks just below and just above the limit
    # hardly differ.
    others_ms = [x.fsyncs.quantile_ms(0.99) for x in measured if x.fsyncs and x not in slow]
    stands_out = others_ms and min(times)[0] >= _RATIO_MIN * max(others_ms)
    names = tuple(member.label for member in slow) if stands_out else ()
    yield Finding("slow disk", names, {"p50_ms": p50_ms, "p99_ms": p99_ms})


def _slow_syncs(data: ClusterData) -> Iterator[Finding]:
    members = [member for member in data.members if member.days]
    lengths_ms = [length_ms for member in members for length_ms in member.slow_syncs_ms]
    if not lengths_ms:
        return
    counts = [len(member.slow_syncs_ms) for member in members]
    # Every member logs slow syncs, but leaders write more. A member's rate must therefore stand out
    # both per day logged and per day as leader.
    times = ([x.days or 0.0 for x in members], [x.leader_days or 0.0 for x in members])
    blamed = {_outlier(counts, days, _OTHER_CHANCE) for days in times if any(days)}
    names = [members[i].label for i in blamed if i is not None and len(blamed) == 1]
    if not data.leader_days:  # Without a leader's log, name every member with slow syncs.
        names = [member.label for member in members if member.slow_syncs_ms]
    evidence = {"count": sum(counts), "shortest_ms": min(lengths_ms), "longest_ms": max(lengths_ms)}
    yield Finding("slow syncs", (*names,), evidence)


def _stalling(members: Sequence[Member]) -> Iterator[Finding]:
    """Yield a finding if one member stalls unusually often for its time as leader.

    The time as leader is the right measure because only a leader logs late heartbeats.
    """
    leaders = [member for member in members if member.leader_days]
    counts, days = [x.stalls for x in leaders], [x.leader_days or 0.0 for x in leaders]
    if (index := _outlier(counts, days, _STALLS_CHANCE)) is not None:
        evidence = {"count": counts[index], "total": sum(counts), "share": days[index] / sum(days)}
        yield Finding("member stalls", (leaders[index].label,), evidence)


def _lone_losses(members: Sequence[Member]) -> Iterator[Finding]:
    watched = [member for member in members if member.watched_days]
    counts, days = [x.leader_losses or 0 for x in watched], [x.watched_days or 0 for x in watched]
    if (index := _outlier(counts, days, _OTHER_CHANCE)) is not None:
        others = max(counts[:index] + counts[index + 1 :])
        evidence = {"count": counts[index], "days": days[index], "others": others}
        yield Finding("member loses leader", (watched[index].label,), evidence)


def _rejoins(data: ClusterData) -> Iterator[Finding]:
    returned = Counter(election.returned for election in data.elections if election.returned)
    if returned and not data.pre_vote:
        labels = {member.id: member.label for member in data.members}
        names = tuple(labels.get(id_, id_) for id_ in returned)
        evidence = {"count": returned.total(), "total": sum(data.needless)}
        yield Finding("no pre-vote", names, evidence)


def _outlier(counts: Sequence[int], times: Sequence[float], chance: float) -> int | None:
    """Return the index of the member that accounts for a disproportionate share of the events.

    The member must have more than half of the events, and clearly more than its share of the time
    would explain. The result is None if there is no such member.

    If all members have the same rate, the probability of returning an index is at most `chance`.
    Each count is tested against a binomial distribution, with `chance` divided among the members.
    """
    total = sum(counts)
    index = next((i for i, count in enumerate(counts) if 2 * count > total), None)
    if index is None or not 0 < (share := times[index] / sum(times)) < 1:
        return None
    count = counts[index]
    if count / share < _RATIO_MIN * (total - count) / (1 - share):
        return None

    def log_chance(k: int) -> float:
        ways = math.lgamma(total + 1) - math.lgamma(k + 1) - math.lgamma(total - k + 1)
        return ways + k * math.log(share) + (total - k) * math.log1p(-share)

    tail = math.fsum(math.exp(log_chance(k)) for k in range(count, min(total, count + 10_000) + 1))
    return index if tail <= chance / len(counts) else None
