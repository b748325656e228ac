"""The causes that `raftfast tune` has found, each with its evidence and its remedy."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Sequence
from datetime import UTC, datetime
from typing import TYPE_CHECKING, NamedTuple

from ..._util.units import DAY_S
from ..._util.wording import counted, duration, joined, time, time_range
from ...tuning.findings import SYNC_P99_MS, Finding

if TYPE_CHECKING:
    from ...clusters.cluster_data import Stall

_FASTER_DISK = "Move the data to a faster disk, or to one that nothing else writes to."


class Diagnosis(NamedTuple):
    """The evidence for a finding and its remedy, each as whole sentences."""

    evidence: str
    remedy: str


def diagnosis(finding: Finding) -> Diagnosis:
    """Return the sentences that describe a finding and its remedy."""
    facts, names = finding.evidence, joined(finding.members) if finding.members else ""
    count = round(facts.get("count", 0))
    if finding.kind == "slow disk":
        disks = f"The disk of {names} is" if len(finding.members) == 1 else "The disks are"
        disks = f"The disks of {names} are" if len(finding.members) > 1 else disks
        return Diagnosis(
            f"{disks} too slow: the median sync takes {time(facts['p50_ms'])} and the 99th "
            f"percentile {time(facts['p99_ms'])}, but etcd asks for a 99th percentile below "
            f"{SYNC_P99_MS:g} ms.",
            _FASTER_DISK,
        )
    if finding.kind == "slow syncs":
        lengths = time_range(facts["shortest_ms"], facts["longest_ms"])
        return Diagnosis(
            f"A disk has stalled: {counted(count, 'sync')}{f' on {names}' if names else ''} took "
            f"{lengths}, but etcd expects every sync to finish within 1 s.",
            _FASTER_DISK,
        )
    if finding.kind == "member stalls":
        return Diagnosis(
            f"{names} stalls more than the other members: it had {count} of the "
            f"{facts['total']:.0f} stalls, but led for only {100 * facts['share']:.0f} % of the "
            "time.",
            "Check its disk and its processor load, and move the leadership to another member.",
        )
    if finding.kind == "member loses leader":
        days = facts["days"]
        period = counted(round(days), "day") if days >= 2 else duration(DAY_S * days)
        others = f"at most {facts['others']:.0f} times" if facts["others"] > 1 else "hardly ever"
        return Diagnosis(
            f"Only {names} keeps losing contact with the leader. That happened about {count} "
            f"times in {period}, but {others} to the other members.",
            "Check its network, its disk and its processor load.",
        )
    share = f"{count} of the {facts['total']:.0f}" if count < facts["total"] else f"All {count}"
    elections = "A needless election" if count == 1 else f"{share} needless elections"
    return Diagnosis(
        f"{elections} came when {names} returned with a higher term, which deposes the leader "
        "because pre-vote is off.",
        "Start all members with --pre-vote=true, which is the default from etcd 3.5 on.",
    )


_RHYTHMS = ((DAY_S, 900, "day", "%H:%M UTC"), (3_600, 90, "hour", "minute %M"))
"""The daily and hourly patterns to look for. Each has a period, a window within which stalls count
as simultaneous, a name and a time format. The period and the window are in seconds."""
_LONG = 1 / 3
"""A stall counts as long if it lasts at least this fraction of the longest stall."""
_STALLS_MIN = 4
_SHARE_MIN = 2 / 3


def habit(stalls: Sequence[Stall]) -> str:
    """Return a sentence on the time of day (or the minute of the hour) at which most long stalls
    occur, or "" if there is no such pattern."""
    longest_ms = max((stall.length_ms for stall in stalls), default=0.0)
    ends = [stall.end_s for stall in stalls if stall.length_ms >= _LONG * longest_ms]
    for period_s, window_s, name, form in _RHYTHMS:
        phases = sorted(at_s % period_s for at_s in ends)
        twice = [*phases, *(phase + period_s for phase in phases)]
        counts = [bisect_right(twice, phase + window_s) - i for i, phase in enumerate(phases)]
        first_s = phases[counts.index(max(counts))] if counts else 0.0
        near = [at_s for at_s in ends if (at_s - first_s) % period_s <= window_s]
        # Several stalls in one period count as one incident, not as a pattern.
        times = len({(at_s - first_s) // period_s for at_s in near})
        if times >= _STALLS_MIN and len(near) >= _SHARE_MIN * len(ends):
            at = datetime.fromtimestamp(first_s, UTC).strftime(form)
            share = "All" if len(near) == len(ends) else f"{len(near)} of the"
            return (
                f"{share} {len(ends)} longest stalls came at about {at}: look for a job "
                f"that runs then each {name}, such as a backup."
            )
    return ""
