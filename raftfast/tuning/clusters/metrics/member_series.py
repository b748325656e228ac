"""Merges a member's metric series when its labels change or several jobs scrape it."""

import math
from bisect import bisect_right
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from itertools import pairwise
from statistics import median_high
from typing import NamedTuple

from .etcd_metrics import IS_LEADER, LATE, LEADERS, SCRAPE_DURATION, STARTED, Page, TimedValue

_GAP_INTERVALS = 10
"""The data have a gap if two consecutive values are more than this many typical sampling intervals
apart."""
_CURRENT_S = 3600
"""A page that is at least this many seconds older than the newest page no longer proves that its
member is still in the cluster."""


class Step(NamedTuple):
    """Two consecutive values of a series, and their Unix times."""

    start_s: float
    end_s: float
    before: float
    after: float

    @property
    def growth(self) -> float:
        """The counter's increase during this step, allowing for a reset after a restart."""
        return self.after - self.before if self.after >= self.before else self.after


class Spans:
    """The union of several time spans."""

    def __init__(self, spans: Iterable[tuple[float, ...]]) -> None:
        self.spans: list[tuple[float, float]] = []
        for start_s, end_s, *_ in sorted(spans):
            if self.spans and start_s <= self.spans[-1][1]:
                self.spans[-1] = (self.spans[-1][0], max(self.spans[-1][1], end_s))
            else:
                self.spans.append((start_s, end_s))
        self.seconds = sum(end_s - start_s for start_s, end_s in self.spans)
        self.end_s = self.spans[-1][1] if self.spans else -math.inf

    def between(self, start_s: float, end_s: float) -> Spans:
        parts = ((max(first, start_s), min(last, end_s)) for first, last in self.spans)
        return Spans((first, last) for first, last in parts if first < last)

    def covers(self, step: Step) -> bool:
        return self.has((step.start_s + step.end_s) / 2)

    def has(self, at_s: float) -> bool:
        i = bisect_right(self.spans, (at_s, math.inf))
        return i > 0 and at_s <= self.spans[i - 1][1]


class MemberSeries:
    """The metrics of one member as steps, which neither overlap nor span a gap in the data.

    The pages are in order of preference.
    """

    def __init__(self, pages: Sequence[Page]) -> None:
        self._pages = pages
        self.last = max(pages, key=lambda page: page.taken_s or 0.0)
        self.late = self._steps([page.kept.get(LATE, []) for page in pages])
        self.leaders = self._steps([page.kept.get(LEADERS, []) for page in pages])
        self.is_leader = self._steps(
            [page.kept.get(IS_LEADER, []) for page in pages], is_counter=False
        )
        self.starts = sorted(
            {start_s for page in pages for _, start_s in page.kept.get(STARTED, [])}
        )
        self.reads = dict(point for page in pages for point in page.kept.get(SCRAPE_DURATION, []))
        self.slow = self._histogram([page.slow for page in pages])
        self.pings = self._histogram([page.pings for page in pages])
        medians_ms = (
            trips.median_ms() or 0.0 for page in pages for trips in page.round_trips.values()
        )
        self.usual_ping_ms = max(medians_ms, default=0.0)
        self.step_s = median_high([step.end_s - step.start_s for step in self.late] or [0.0])

    def is_silent(self, now_s: float) -> bool:
        """Return whether the member's metrics ended well before the Unix time `now_s`."""
        return len(self.late) > 1 and now_s - self.late[-1].end_s > _GAP_INTERVALS * self.step_s

    def _histogram[Key](
        self, parts: Sequence[dict[Key, list[TimedValue]]]
    ) -> dict[Key, list[Step]]:
        keys = dict.fromkeys(key for part in parts for key in part)
        return {key: self._steps([part.get(key, []) for part in parts]) for key in keys}

    def _steps(self, parts: Sequence[list[TimedValue]], *, is_counter: bool = True) -> list[Step]:
        """Return the steps of the first page, with its gaps filled from the other pages."""
        series = [list(_without_gaps(points)) for points in parts]
        # A counter with a single value still gives a step, because the counter was 0 when the
        # process started.
        processes: dict[float, list[TimedValue]] = defaultdict(list)
        for page, points in zip(self._pages, parts, strict=True):
            if is_counter and len(points) == 1 and page.started_s and page.taken_s:
                processes[page.started_s].append((page.taken_s, points[0][1]))
        for start_s, readings in processes.items():
            series.append(list(_all_steps([(start_s, 0.0), *readings])))
        steps: list[Step] = []
        for others in filter(None, series):
            covered = Spans(steps)
            steps += [
                step
                for step in others
                if not covered.covers(step) and not _contains_span(step, covered)
            ]
        return sorted(steps)


def _contains_span(step: Step, covered: Spans) -> bool:
    """Return whether one of the known spans lies entirely inside a step."""
    i = bisect_right(covered.spans, (step.start_s, -math.inf))
    return i < len(covered.spans) and covered.spans[i][1] <= step.end_s


def _all_steps(points: Iterable[TimedValue]) -> Iterator[Step]:
    for (start_s, before), (end_s, after) in pairwise(sorted(points)):
        if end_s > start_s:
            yield Step(start_s, end_s, before, after)


def _without_gaps(points: Sequence[TimedValue]) -> Iterator[Step]:
    steps = list(_all_steps(points))
    longest_s = _GAP_INTERVALS * median_high([step.end_s - step.start_s for step in steps] or [0.0])
    return (step for step in steps if step.end_s - step.start_s <= longest_s)


def series_by_member(pages: Sequence[Page]) -> dict[str, MemberSeries]:
    """Return the series of each member that has a late-heartbeat counter, keyed by member id."""
    member_pages: dict[str, list[Page]] = defaultdict(list)
    # Prefer the same job for all members, because different jobs record a change at different
    # times.
    sizes: Counter[str] = Counter()
    for page in pages:
        sizes[page.labels.get("job", "")] += page.values

    def preference(page: Page) -> tuple[int, str, int]:
        job = page.labels.get("job", "")
        return -sizes[job], job, -page.values

    for page in sorted(pages, key=preference):
        if page.taken_s and page.started_s and page.member:
            member_pages[page.member].append(page)
    series = {member: MemberSeries(parts) for member, parts in member_pages.items()}
    return {member: member_series for member, member_series in series.items() if member_series.late}


def removed_members(pages: Sequence[Page]) -> set[str]:
    """Return the ids of members that the pages mention but that have left the cluster."""
    identified = [page for page in pages if page.member and page.started_s]
    now_s = max((page.taken_s or 0.0 for page in identified), default=0.0)
    current = [page for page in identified if (page.taken_s or now_s) > now_s - _CURRENT_S]
    mentioned = {id_ for page in pages for id_ in page.ids}
    absent = mentioned - {page.member or "" for page in current}
    if probing := [page for page in current if page.round_trips]:
        return {member for member in absent if not _is_still_probed(member, probing, now_s)}
    return _replaced_members(absent, series_by_member(pages))


def _is_still_probed(member: str, probing: Sequence[Page], now_s: float) -> bool:
    """Return whether the other members may still be measuring their round trips to a member.

    etcd stops measuring round trips to a removed member, although it reports the old measurements
    until it restarts. In contrast, etcd keeps measuring round trips to a member that is merely
    down.
    """
    youngest = max(probing, key=lambda page: page.started_s or 0.0)
    if member not in youngest.ids:
        return False
    counters = (page.pings.get((member, math.inf), []) for page in probing)
    histories = [points for points in counters if len(points) > 2]
    for points in histories:
        last_s, last_count = points[-1]
        _, earlier_count = points[-3]
        if last_s > now_s - _CURRENT_S and last_count > earlier_count:
            return True
    return not histories


def _replaced_members(absent: set[str], series: dict[str, MemberSeries]) -> set[str]:
    """Assume that each member that appeared later replaced the longest-absent member."""
    first_s = min((member.late[0].start_s for member in series.values()), default=0.0)
    newcomers = sum(
        member.late[0].start_s > first_s + _GAP_INTERVALS * member.step_s
        for member in series.values()
    )
    by_end = sorted(absent & series.keys(), key=lambda id_: series[id_].late[-1].end_s)
    return set(by_end[:newcomers])
