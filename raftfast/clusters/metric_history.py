"""Finds stalls and elections in metrics, which are kept for months.

How often a leader was late is counted exactly, but for how long is estimated.
"""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import pairwise
from statistics import median_high

from ..units import DAY_S
from .cluster_data import Cause, Election, Stall, needless
from .etcd_metrics import IS_LEADER, LATE, LEADERS, READ, STARTED, Page, Point
from .stall_lengths import Counts, lengths_ms

LONGER = 2
"""Metrics are used for stalls if they cover so many times as many days as the logs."""
_GAPS = 10
"""Values that are further apart than this many usual distances have nothing between them."""
_REMEMBERED_S = 300
"""Stalls that are closer blur in the average of pings."""
_CLEAR = 4
"""Such an average tells of a stall if it is so many times the usual one."""


@dataclass(frozen=True)
class MetricHistory:
    """What metrics tell of the time that they cover."""

    days: float
    missing: int
    """Of how many members there are no metrics; the stalls in which they led are not known."""
    leader: str | None
    """Id of the member that led in the end."""
    silent: tuple[str, ...]
    """Ids of members that answered once, and do not any more. Others may have replaced them."""
    stalls: tuple[Stall, ...]
    elections: tuple[Election, ...]
    """Their terms are not known: they are numbered."""


def history_of(
    pages: Sequence[Page], members: int, heartbeat_ms: float, election_ms: float
) -> MetricHistory | None:
    """Return the stalls of leaders and the elections since the metrics begin.

    members: how many there are. If most have no metrics, or none that led has, or if these do not
    tell for how long they were counted, the result is None.
    """
    histories = {id_: one for id_, one in _by_member(pages).items() if one.late}
    leader = next((id_ for id_, one in histories.items() if one.leads), None)
    failures = sum(_grown(one.late) for one in histories.values())
    if not (leader or failures) or 2 * len(histories) <= members:
        return None
    days = max(one.seconds for one in histories.values()) / DAY_S
    if not days:
        return None
    last_s = max(one.late[-1][0] for one in histories.values())
    elections = _elections(histories, failures, last_s, election_ms)
    late = round(failures / max(1, members - 1))
    explained, unexplained = needless(elections)
    explained = min(late, explained)
    counts = Counts(
        late=late,
        explained=explained,
        hidden=min(explained, unexplained),
        members=members,
        heartbeat_ms=heartbeat_ms,
        election_ms=election_ms,
        reads_ms=_slow_reads(histories),
        pings=_slow_pings(histories, late),
        syncs=_slow_syncs(histories),
    )
    stalls = tuple(
        Stall(last_s, length_ms, leader, "heartbeats") for length_ms in lengths_ms(counts)
    )
    silent = tuple(id_ for id_, one in histories.items() if one.is_silent(last_s))
    return MetricHistory(days, members - len(histories), leader, silent, stalls, elections)


class _History:
    """The counters of one member over time, from its pages in their order."""

    def __init__(self, pages: Sequence[Page]) -> None:
        def kept(name: str) -> list[Point]:
            return [point for page in pages for point in page.kept.get(name, [])]

        last = pages[-1]
        self.leads = last.leads
        self.late = _joined([(page, page.kept.get(LATE, [])) for page in pages])
        self.leaders = _joined([(page, page.kept.get(LEADERS, [])) for page in pages])
        self.is_leader = kept(IS_LEADER)
        self.starts = sorted({value for _, value in kept(STARTED)})
        self.reads = dict(kept(READ))
        self.slow = {
            key: _joined([(page, page.slow.get(key, [])) for page in pages]) for key in last.slow
        }
        self.pings = {
            key: _joined([(page, page.pings.get(key, [])) for page in pages]) for key in last.pings
        }
        medians_ms = (one.median_ms() or 0.0 for one in last.round_trips.values())
        self.usual_ping_ms = max(medians_ms, default=0.0)
        steps = [after - before for (before, _), (after, _) in pairwise(self.late)]
        self._longest_step_s = _GAPS * median_high(steps) if steps else 0.0
        self.seconds = sum(step for step in steps if step <= self._longest_step_s)
        """How long it was watched, without the time in which nothing was kept."""

    def is_silent(self, now_s: float) -> bool:
        """Whether it was watched, but is not any more."""
        return len(self.late) > 2 and now_s - self.late[-1][0] > self._longest_step_s


def _by_member(pages: Sequence[Page]) -> dict[str, _History]:
    """Join the pages of each member, in the order of time."""
    of_member: dict[str, list[Page]] = defaultdict(list)
    for page in sorted(pages, key=lambda page: page.taken_s or 0.0):
        if page.taken_s and page.started_s and page.member:
            of_member[page.member].append(page)
    return {member: _History(parts) for member, parts in of_member.items()}


def _joined(parts: list[tuple[Page, list[Point]]]) -> list[Point]:
    """Return a counter over time. A single value is what was counted since the process started."""
    points = [
        (at_s if at_s > 0 else page.taken_s or 0.0, value)
        for page, part in parts
        for at_s, value in part
    ]
    started_s = parts[0][0].started_s
    if len(parts[0][1]) == 1 and started_s:
        points.insert(0, (started_s, 0.0))
    return sorted(points)


def _growth(points: Sequence[Point]) -> Iterator[Point]:
    """Yield by how much a counter grew until each time; it begins again with its process."""
    for (_, before), (at_s, value) in pairwise(points):
        yield at_s, value - before if value >= before else value


def _grown(points: Sequence[Point]) -> float:
    return sum(value for _, value in _growth(points))


def _slow_syncs(histories: dict[str, _History]) -> dict[float, float]:
    """Return how many writes of leaders took longer than each limit in ms.

    Where it is not known who led, a leader had its share of them.
    """
    found: dict[float, float] = defaultdict(float)
    for one in histories.values():
        led = dict(one.is_leader)
        total = one.slow.get(math.inf, [])
        is_known = len(one.is_leader) > 2
        for limit, points in one.slow.items():
            for (at_s, all_), (_, below) in zip(_growth(total), _growth(points), strict=False):
                share = led.get(at_s, 0.0) if is_known else 1 / len(histories)
                if limit < math.inf:
                    found[1000 * limit] += share * max(0.0, all_ - below)
    return dict(found)


def _slow_reads(histories: dict[str, _History]) -> list[float]:
    """Return how many ms it took to read the metrics of leaders, also of those just replaced."""
    return [
        1000 * one.reads[at_s]
        for one in histories.values()
        for (before_s, led), (at_s, leads) in pairwise(one.is_leader)
        # A member that is down takes long, too.
        if (led or leads)
        and at_s in one.reads
        and not any(before_s < s <= at_s for s in one.starts)
    ]


def _slow_pings(histories: dict[str, _History], late: int) -> dict[float, float]:
    """Return how often an average of pings was above each limit in ms.

    It stays the same while a member is down, so it counts once between two values that were kept.
    """
    found: dict[float, float] = defaultdict(float)
    usual_ms = max(one.usual_ping_ms for one in histories.values())
    for one in histories.values():
        for (to, low), (other, high) in pairwise(sorted(one.pings)):
            below, up_to = one.pings[to, low], one.pings[other, high]
            step_s = max(_REMEMBERED_S, one.seconds / max(1, len(below) - 1))
            if to == other and 1000 * low > _CLEAR * usual_ms and late * step_s < one.seconds:
                found[1000 * low] += sum(
                    more > less
                    for (_, less), (_, more) in zip(_growth(below), _growth(up_to), strict=False)
                )
    return {limit: sum(n for ms, n in found.items() if ms >= limit) for limit in found}


def _elections(
    histories: dict[str, _History], failures: float, last_s: float, election_ms: float
) -> tuple[Election, ...]:
    """Return the changes of leader that were seen, and at `last_s` those that were only counted."""
    leaders = sorted(
        (at_s, member)
        for member, one in histories.items()
        for at_s, leads in one.is_leader
        if leads and at_s > 0
    )
    changes = [(at_s, old, new) for (_, old), (at_s, new) in pairwise(leaders) if old != new]
    elections = [
        Election(at_s, number, old, new, _cause(at_s, histories[old], election_ms), election_ms)
        for number, (at_s, old, new) in enumerate(changes, 1)
    ]
    restarts = sum(len(one.starts) - 1 for one in histories.values())
    for number in range(len(changes) + 1, _counted(histories) + 1):
        restarts -= 1
        cause: Cause = "restart" if restarts >= 0 else "stall" if failures else "unknown"
        elections.append(Election(last_s, number, None, "", cause, election_ms))
    return tuple(elections)


def _counted(histories: dict[str, _History]) -> int:
    """Return how often a leader was elected, as members count it."""
    # A paused member loses its leader, and counts the same one again. So the least is right. The
    # leader that a member finds when it starts was not elected then.
    counts = [
        _grown(one.leaders) - sum(start_s >= one.leaders[0][0] for start_s in one.starts)
        for one in histories.values()
        if one.leaders
    ]
    return round(min(counts, default=0))


def _cause(at_s: float, old: _History, election_ms: float) -> Cause:
    """Return why a leader was replaced, from what its counters did at that time."""
    times = [time_s for time_s, _ in old.late]
    near_s = 2 * (times[-1] - times[0]) / max(1, len(times) - 1) + election_ms / 1000
    if any(abs(start_s - at_s) <= near_s for start_s in old.starts[1:]):
        return "restart"
    late = any(grown and abs(time_s - at_s) <= near_s for time_s, grown in _growth(old.late))
    return "stall" if late else "unknown"
