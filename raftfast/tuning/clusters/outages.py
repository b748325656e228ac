"""Finds the periods without a leader in the logs or metrics of a cluster.

A member without a leader keeps logging, because it campaigns again after each election timeout. A
single such member may merely be cut off. The whole cluster had no leader if a majority of its
members were campaigning or down. Members that are all down report nothing, so `shutdowns.py` finds
such an outage from the times at which they stopped and started.

A leader that is deposed at once is a *brief* leader, and does not end an outage.

"At once" means within one election timeout, or within 1 s.
"""

import math
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import pairwise
from typing import Literal, NamedTuple

from .cluster_data import Outage
from .metrics.etcd_metrics import HAS_LEADER, IS_LEADER, Page
from .metrics.member_series import MemberSeries, Spans, series_by_member

GAP_S = 120.0
"""A member that has not campaigned for this many seconds has found a leader, or has stopped."""
COLLECTED_S = 3600.0
"""Logs that end within this many seconds of each other count as collected together."""
MEMBERS_MIN = 3
"""The size to assume for a cluster whose files show fewer members."""
_SHORTEST_S = 10.0
_SHORTEST_TIMEOUTS = 6
"""An outage must reach both of these lengths. Ordinary elections with split votes are shorter."""
_RESOLUTION_S = 1.0
"""The assumed timestamp resolution, because some logs have no fractions of a second."""
_PROBED_S = 7.5
"""A peer counts as unreachable for this long after a report, which etcd repeats every 5 s."""
_MISSED_STEPS = 3
"""A member was down if it started at the end of a gap of more than this many samples."""


class Sign(NamedTuple):
    """Evidence that a member lacked a leader, found a lasting or brief leader, started or ran."""

    at_s: float
    member: str
    kind: Literal["lacks", "found", "brief", "start", "alive"]


class _Wait(NamedTuple):
    """A period in which a running member had no leader."""

    start_s: float
    end_s: float
    member: str


@dataclass
class _LeaderSearch:
    """A period in which members looked for a leader, with the first time at which each did."""

    end_s: float = -math.inf
    since_s: dict[str, float] = field(default_factory=dict)
    restarted: set[str] = field(default_factory=set)
    found_s: dict[str, float] = field(default_factory=dict)
    """The time at which each of the other members last found a leader."""
    brief_s: list[float] = field(default_factory=list)
    """The times at which brief leaders were elected."""
    is_last: bool = False

    def searching_since_s(self) -> dict[str, float]:
        """Return `since_s` without the members that joined the search only after a restart."""
        return {name: at_s for name, at_s in self.since_s.items() if name not in self.restarted}

    def lacking_at(self, at_s: float) -> set[str]:
        """Return the members that searched or restarted, and had found no leader before a time."""
        with_leader = {member for member, found_s in self.found_s.items() if found_s < at_s}
        return (self.since_s.keys() | self.restarted) - with_leader

    def outage(
        self, start_s: float, end_s: float, members: Iterable[str], *, is_ongoing: bool
    ) -> Outage:
        brief_leaders = sum(start_s <= at_s <= end_s for at_s in self.brief_s)
        return Outage(
            start_s=start_s,
            end_s=end_s,
            members=tuple(sorted(members)),
            is_ongoing=is_ongoing,
            brief_leaders=brief_leaders,
        )


def _searches(ordered: Iterable[Sign], gap_s: float) -> Iterator[_LeaderSearch]:
    search = _LeaderSearch()
    for at_s, member, kind in ordered:
        if search.since_s and at_s > search.end_s + gap_s:
            yield search
            search = _LeaderSearch()
        if kind == "lacks":
            search.since_s.setdefault(member, at_s)
            search.found_s.pop(member, None)
            search.end_s = at_s
        elif kind == "found" and member in search.since_s:
            search.end_s = at_s
            yield search
            search = _LeaderSearch()
        elif kind == "found":
            search.found_s[member] = at_s
        elif kind == "brief":
            search.brief_s.append(at_s)
        elif kind == "start" and search.since_s and member not in search.since_s:
            search.restarted.add(member)
            search.found_s.pop(member, None)
    if search.since_s:
        search.is_last = True
        yield search


def _running_periods(ordered: Iterable[Sign]) -> dict[str, Spans]:
    """Return the periods in which each member ran. A run ends with its last sign."""
    runs: defaultdict[str, list[tuple[float, float]]] = defaultdict(list)
    for at_s, member, kind in ordered:
        member_runs = runs[member]
        if kind == "start" or not member_runs:
            member_runs.append((at_s, at_s))
        else:
            member_runs[-1] = (member_runs[-1][0], at_s)
    return {member: Spans(member_runs) for member, member_runs in runs.items()}


def _majority(size: int) -> int:
    return max(size, MEMBERS_MIN) // 2 + 1


def shortest_outage_s(timeout_ms: float) -> float:
    return max(_SHORTEST_S, _SHORTEST_TIMEOUTS * timeout_ms / 1000)


def is_brief(held_s: float, timeout_ms: float) -> bool:
    """Return whether a leader that held its role for this many seconds was deposed at once."""
    return held_s <= max(timeout_ms / 1000, _RESOLUTION_S)


def outages(
    signs: Iterable[Sign],
    covered: Mapping[str, Spans],
    size: int,
    timeout_ms: float,
    gap_s: float = GAP_S,
) -> Iterator[Outage]:
    """Yield the outages of a cluster of `size` members, whose data cover the given periods."""
    covered_signs = (sign for sign in signs if sign.member in covered)
    ordered = sorted(covered_signs, key=lambda sign: (sign.at_s, sign.kind == "found"))
    rules = _OutageRules(
        covered, _running_periods(ordered), _majority(size), shortest_outage_s(timeout_ms), gap_s
    )
    for search in _searches(ordered, gap_s):
        yield from rules.outages(search)


@dataclass(frozen=True)
class _OutageRules:
    """Decides whether a leader search was an outage of the cluster, of some members, or neither."""

    covered: Mapping[str, Spans]
    running: Mapping[str, Spans]
    majority: int
    shortest_s: float
    gap_s: float

    def outages(self, search: _LeaderSearch) -> Iterator[Outage]:
        end_s = search.end_s
        since_s = search.searching_since_s()
        searchers = [member for member in since_s if end_s - since_s[member] >= self.shortest_s]
        if not searchers:
            return
        waits = self._long_waits(searchers, search)
        if not waits and len(since_s) < self.majority:
            return

        searchers_data = Spans(span for member in searchers for span in self.covered[member].spans)
        lacking = search.lacking_at(end_s - self.shortest_s)
        others_data = self._data_of_others(lacking, searchers_data)
        is_ongoing = self._is_ongoing(search, searchers_data, others_data)

        # The cluster's outage begins with the searcher that completes a majority, or the last one.
        start_s = max(sorted(since_s.values())[: self.majority])
        unavailable = len(lacking)
        # A member whose log begins later is unknown, and not down.
        begun = [data for data in others_data if data.spans[0][0] <= end_s]
        if _were_all_down(begun, start_s, end_s):
            unavailable += len(begun)
        if unavailable >= self.majority and end_s - start_s >= self.shortest_s:
            yield search.outage(start_s, end_s, (), is_ongoing=is_ongoing)
        else:
            yield from self._member_outages(search, waits, is_ongoing=is_ongoing)

    def _long_waits(self, members: Iterable[str], search: _LeaderSearch) -> list[_Wait]:
        """Return the long periods in which members searched. A member that is down has no wait."""
        waits = []
        for member in members:
            running = self.running[member].between(search.since_s[member], search.end_s)
            for start_s, end_s in running.spans:
                if end_s - start_s >= self.shortest_s:
                    waits.append(_Wait(start_s, end_s, member))
        return waits

    def _data_of_others(self, lacking: set[str], searchers_data: Spans) -> list[Spans]:
        """Return the covered periods of each member that is not known to have lacked a leader."""
        others_data = (self.covered[member] for member in self.covered.keys() - lacking)
        # Skip data that end before the searchers' data begin, which may be their rotated logs.
        first_s, _ = searchers_data.spans[0]
        return [data for data in others_data if data.end_s > first_s]

    def _is_ongoing(
        self, search: _LeaderSearch, searchers_data: Spans, others_data: Iterable[Spans]
    ) -> bool:
        """Return whether the data of all members end during a search."""
        if not search.is_last or searchers_data.end_s > search.end_s + self.gap_s:
            return False
        collected_by_s = search.end_s + max(COLLECTED_S, self.gap_s)
        return all(data.end_s <= collected_by_s for data in others_data)

    def _member_outages(
        self, search: _LeaderSearch, waits: Sequence[_Wait], *, is_ongoing: bool
    ) -> Iterator[Outage]:
        """Yield an outage for each group of overlapping waits."""
        for start_s, end_s in Spans((wait.start_s, wait.end_s) for wait in waits).spans:
            waiting = {wait.member for wait in waits if start_s <= wait.start_s <= end_s}
            reaches_end = search.end_s - end_s < self.shortest_s
            yield search.outage(start_s, end_s, waiting, is_ongoing=is_ongoing and reaches_end)


def _were_all_down(members_data: Iterable[Spans], start_s: float, end_s: float) -> bool:
    """Return whether none of the members has data from the second half of a period."""
    middle_s = (start_s + end_s) / 2
    return not any(data.between(middle_s, end_s).spans for data in members_data)


def distinct_outages(*sources: Iterable[Outage]) -> list[Outage]:
    """Drop overlapping outages, preferring earlier sources and then more severe outages."""
    kept: list[Outage] = []
    for source in sources:
        for new in sorted(
            source,
            key=lambda outage: (
                not outage.is_ongoing,
                outage.members,
                outage.start_s - outage.end_s,
            ),
        ):
            at = bisect_left(kept, new.end_s, key=lambda outage: outage.start_s)
            if not at or kept[at - 1].end_s <= new.start_s:
                kept.insert(at, new)
    return kept


def probe_signs(
    member: str, failed: Iterable[tuple[float, str]], size: int, end_s: float
) -> Iterator[Sign]:
    """Yield signs for the times at which a member reported a majority as unreachable."""
    latest_s: dict[str, float] = {}
    times_s = []
    for at_s, peer in sorted(failed):
        latest_s[peer] = at_s
        if sum(at_s - probe_s < _PROBED_S for probe_s in latest_s.values()) >= _majority(size):
            times_s.append(at_s)
    for at_s, next_s in pairwise([*times_s, end_s]):
        yield Sign(at_s, member, "lacks")
        if next_s - at_s > _PROBED_S:
            yield Sign(at_s, member, "found")


def outages_in_history(pages: Sequence[Page], size: int, timeout_ms: float) -> Iterator[Outage]:
    """Yield the outages in a history of metrics, each from its first to its last sample."""
    signs: list[Sign] = []
    covered = {}
    gap_s = GAP_S
    pages = [page for page in pages if page.has_history]
    members = series_by_member(pages)
    for member, series in members.items():
        member_pages = (page for page in pages if page.member == member)
        points = sorted(point for page in member_pages for point in page.kept.get(HAS_LEADER, ()))
        points = points or _infer_has_leader(series, list(members.values()), size)
        signs += (Sign(at_s, member, "lacks") for at_s, has_leader in points if not has_leader)
        signs += (Sign(a[0], member, "found") for a, b in pairwise(points) if a[1] < b[1])
        covered[member] = Spans((at_s, at_s + series.step_s) for at_s, _ in points)
        gap_s = max(gap_s, 2 * series.step_s)
    yield from outages(signs, covered, size, timeout_ms, gap_s)


def down_periods(series: MemberSeries) -> Iterator[tuple[float, float]]:
    """Yield each gap that ends with the member's start. Other gaps may be due to Prometheus."""
    times_s = sorted({at_s for step in series.late for at_s in (step.start_s, step.end_s)})
    for last_s, next_s in pairwise(times_s):
        if next_s - last_s > _MISSED_STEPS * series.step_s:
            starts_s = [
                start_s for start_s in series.starts if 0 <= next_s - start_s <= 2 * series.step_s
            ]
            yield from ((last_s + series.step_s, start_s) for start_s in starts_s[:1])


def _infer_has_leader(
    series: MemberSeries, members: Sequence[MemberSeries], size: int
) -> list[tuple[float, float]]:
    """Return a substitute for etcd_server_has_leader that is 0 while all members follow."""
    following = []
    for member in members:
        following.append(
            Spans(step for step in member.is_leader if not (step.before or step.after))
        )
    times_s = (step.end_s for step in series.is_leader)
    return [
        (at_s, sum(spans.has(at_s) for spans in following) < max(size, MEMBERS_MIN))
        for at_s in times_s
    ]


def outages_in_last_pages(pages: Sequence[Page], size: int, last_s: float) -> Iterator[Outage]:
    """Yield an outage of unknown length if the current metrics show no leader.

    `last_s` is the Unix time of the last election.
    """
    latest = {page.member or page.file or "a member": page for page in sorted(pages, key=_taken_s)}
    members = sorted(
        member
        for member, page in latest.items()
        if HAS_LEADER in page.kept and not page.kept[HAS_LEADER][-1][1]
        if _taken_s(page) + GAP_S > last_s
    )
    newest_s = max((last_s, *map(_taken_s, latest.values())))
    followers = [
        member
        for member, page in latest.items()
        if HAS_LEADER not in page.kept and IS_LEADER in page.kept and not page.leads
        if _taken_s(page) + GAP_S >= newest_s
    ]
    if len(followers) >= max(size, MEMBERS_MIN):
        members = followers
    if members:
        is_majority = len(members) >= _majority(size)
        yield Outage(last_s, last_s, () if is_majority else tuple(members), is_ongoing=True)


def _taken_s(page: Page) -> float:
    return page.taken_s or math.inf
