"""Collects each member's time as leader, stalls, disk latency and number of leader losses."""

from __future__ import annotations

import math
import os
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace

from ..._util.units import DAY_S
from .cluster_data import Member, Stall
from .etcd_log import EtcdLog, Pause
from .etcd_metrics import Page
from .member_series import MemberSeries, Spans
from .term_history import TermHistory

_BURST = 1 / 1000
"""Two stalls count as one incident if they are less than this share of the logged period apart."""


def described(member: Member, logs: Iterable[EtcdLog], pages: Iterable[Page]) -> Member:
    """Return a copy of a member with its host or file name and its disk sync durations added."""
    own_logs = [log for log in logs if log.own_ids == {member.id}]
    own_pages = [page for page in pages if page.member == member.id]
    hints = [log.own_name or log.host for log in own_logs]
    hints += [os.path.basename(log.source) for log in own_logs]
    hints += [os.path.basename(page.file) for page in own_pages if page.file]
    fsyncs = own_pages[-1].fsyncs.histogram() if own_pages else None
    return replace(member, hint=next(filter(None, hints), None), fsyncs=fsyncs)


def with_logs(
    member: Member,
    timeline: TermHistory,
    covered: Mapping[str, list[tuple[float, float]]],
    pauses: Iterable[Pause],
    stalls: Sequence[Stall],
) -> Member:
    """Add the facts from a member's log. `stalls` are those of all leaders, sorted by end time."""
    if member.days is None:
        return member
    leader_s = timeline.leader_seconds({member.id: covered[member.id]})
    incidents = 0
    last_s = -math.inf
    for stall in (stall for stall in stalls if stall.leader == member.id):
        incidents += stall.end_s - last_s > _BURST * member.days * DAY_S
        last_s = stall.end_s
    # Remove duplicates, because the same file may have been given twice.
    syncs = (pause for pause in pauses if pause.leader == member.id and pause.known_from == "fsync")
    distinct = sorted({(sync.end_s, sync.length_ms) for sync in syncs})
    return replace(
        member,
        leader_days=leader_s / DAY_S,
        stalls=incidents,
        slow_syncs_ms=tuple(length_ms for _, length_ms in distinct),
        leader_losses=timeline.lone_losses(member.id, stalls),
        watched_days=max(0.0, member.days - leader_s / DAY_S),
    )


def with_metrics(
    member: Member, series: Mapping[str, MemberSeries], *, counts_stalls: bool
) -> Member:
    """Add the facts from a member's metrics, and with `counts_stalls` also its time as leader."""
    if (own := series.get(member.id)) is None:
        return member
    if counts_stalls and own.is_leader:
        led = Spans(step for step in own.is_leader if step.before)
        stalls = sum(step.growth > 0 for step in own.late if led.covers(step))
        member = replace(member, leader_days=led.seconds / DAY_S, stalls=stalls)
    if not own.leaders:
        return member
    # Every member counts each election, so only the excess over the lowest rate is its own.
    seconds = Spans(own.leaders).seconds
    lowest = min(
        _changes(other) / Spans(other.leaders).seconds for other in series.values() if other.leaders
    )
    losses = round(_changes(own) - lowest * seconds)
    return replace(member, leader_losses=losses, watched_days=seconds / DAY_S)


def _changes(own: MemberSeries) -> float:
    """Return how often a member found a leader, apart from the leader that it finds at startup."""
    return max(0.0, sum(step.growth for step in own.leaders) - len(own.starts))
