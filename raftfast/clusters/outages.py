"""Finds the periods without a leader in the logs or metrics of a cluster.

A member without a leader keeps saying so, because it campaigns again after each election timeout.
A single such member may merely be cut off. The whole cluster had no leader if a majority of its
members were campaigning or down.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import pairwise
from typing import Literal, NamedTuple

from .cluster_data import Outage
from .etcd_metrics import HAS_LEADER, Page
from .member_series import Spans, by_member

GAP_S = 120.0
"""A member that has not campaigned for this many seconds has found a leader, or has stopped."""
COLLECTED_S = 3600.0
"""Logs that end within this many seconds were collected together."""
_SHORTEST_S, _SHORTEST_TIMEOUTS = 10.0, 6
"""An outage exceeds both of these lengths, which ordinary elections with split votes do not."""


class Sign(NamedTuple):
    """A member lacked a leader, found a leader, or started at a Unix time."""

    at_s: float
    member: str
    kind: Literal["lacks", "found", "start"]


@dataclass
class _LeaderSearch:
    """A period in which members looked for a leader, with the first time at which each did."""

    end_s: float = -math.inf
    since_s: dict[str, float] = field(default_factory=dict)
    restarted: set[str] = field(default_factory=set)
    found_s: dict[str, float] = field(default_factory=dict)
    """The time at which each of the other members last found a leader."""
    is_last: bool = False


def _searches(signs: Iterable[Sign], gap_s: float) -> Iterator[_LeaderSearch]:
    search = _LeaderSearch()
    for at_s, member, kind in sorted(signs, key=lambda sign: (sign.at_s, sign.kind == "found")):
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
        elif search.since_s and member not in search.since_s:
            search.restarted.add(member)
            search.found_s.pop(member, None)
    if search.since_s:
        search.is_last = True
        yield search


def outages(
    signs: Iterable[Sign],
    covered: Mapping[str, Spans],
    size: int,
    timeout_ms: float,
    gap_s: float = GAP_S,
) -> Iterator[Outage]:
    """Yield the outages of a cluster of `size` members, whose data cover the given periods."""
    shortest_s = max(_SHORTEST_S, _SHORTEST_TIMEOUTS * timeout_ms / 1000)
    majority = max(size, 3) // 2 + 1  # The files may show too few members.
    for search in _searches((x for x in signs if x.member in covered), gap_s):
        end_s = search.end_s
        since_s = {x: at_s for x, at_s in search.since_s.items() if x not in search.restarted}
        members = sorted(x for x in since_s if end_s - since_s[x] >= shortest_s)
        if not members:
            continue
        start_s = sorted(since_s.values())[:majority][-1]
        lacking = {*since_s, *search.restarted}
        lacking -= {x for x, at_s in search.found_s.items() if at_s < end_s - shortest_s}
        own = Spans(span for member in members for span in covered[member].spans).spans
        # Skip data that end before these members' data begin, which may be their rotated logs.
        others = [covered[x] for x in covered.keys() - lacking if covered[x].end_s > own[0][0]]
        are_down = not any(x.between((start_s + end_s) / 2, end_s).spans for x in others)
        count = len(lacking) + (len(others) if are_down else 0)
        is_recent = all(x.end_s <= end_s + max(COLLECTED_S, gap_s) for x in others)
        is_ongoing = search.is_last and is_recent and own[-1][1] <= end_s + gap_s
        if count >= majority and end_s - start_s >= shortest_s:
            yield Outage(start_s, end_s, (), is_ongoing)
        else:
            yield Outage(min(since_s.values()), end_s, (*members,), is_ongoing)


def in_history(pages: Sequence[Page], size: int, timeout_ms: float) -> Iterator[Outage]:
    """Yield the outages in a history of metrics, each from its first to its last sample."""
    signs: list[Sign] = []
    covered, gap_s = {}, GAP_S
    pages = [page for page in pages if page.has_history and HAS_LEADER in page.kept]
    for member, series in by_member(pages).items():
        points = sorted(x for page in pages if page.member == member for x in page.kept[HAS_LEADER])
        signs += (Sign(at_s, member, "lacks") for at_s, has_leader in points if not has_leader)
        signs += (Sign(a[0], member, "found") for a, b in pairwise(points) if a[1] < b[1])
        covered[member] = Spans((at_s, at_s + series.step_s) for at_s, _ in points)
        gap_s = max(gap_s, 2 * series.step_s)
    return outages(signs, covered, size, timeout_ms, gap_s)


def in_last_pages(pages: Sequence[Page], size: int, last_s: float) -> Iterator[Outage]:
    """Yield an outage of unknown length if current metrics show no leader. `last_s` is the time of
    the last election.
    """
    latest = {x.member or x.file or "a member": x for x in sorted(pages, key=_taken_s)}
    members = sorted(
        member
        for member, page in latest.items()
        if HAS_LEADER in page.kept and not page.kept[HAS_LEADER][-1][1]
        if _taken_s(page) + GAP_S > last_s
    )
    if members:
        is_majority = 2 * len(members) > max(size, 3)
        yield Outage(last_s, last_s, () if is_majority else (*members,), is_ongoing=True)


def _taken_s(page: Page) -> float:
    return page.taken_s or math.inf
