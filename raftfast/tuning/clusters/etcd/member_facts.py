"""Collects each member's time as leader, stalls, disk latency and number of leader losses."""

import math
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace

from raftfast._util.units import DAY_S
from raftfast.tuning.clusters.cluster_data import Member, Stall
from raftfast.tuning.clusters.metrics.etcd_metrics import Page
from raftfast.tuning.clusters.metrics.member_series import MemberSeries, Spans
from .log import EtcdLog, Pause
from .term_history import TermHistory

_BURST_FRACTION = 1 / 1000
"""Stalls less than this fraction of the logged period apart count as one incident."""


def add_hint_and_syncs(
    member: Member, logs: Iterable[EtcdLog], pages: Iterable[Page], file_labels: Mapping[str, str]
) -> Member:
    """Return a copy of a member with its host or file name and its disk sync durations added."""
    member_logs = [log for log in logs if log.own_ids == {member.id}]
    member_pages = [page for page in pages if page.member == member.id]
    hints = [log.own_name or log.host for log in member_logs]
    hints += [file_labels[log.source] for log in member_logs]
    hints += [file_labels[page.file] for page in member_pages if page.file]
    fsyncs = member_pages[-1].fsyncs.histogram() if member_pages else None
    return replace(member, hint=next(filter(None, hints), None), fsyncs=fsyncs)


def add_log_facts(
    member: Member,
    timeline: TermHistory,
    covered: Mapping[str, list[tuple[float, float]]],
    pauses: Iterable[Pause],
    stalls: Sequence[Stall],
) -> Member:
    """Add the facts from a member's log. `stalls` covers all leaders, sorted by end time."""
    if member.days is None:
        return member
    leader_s = timeline.leader_seconds({member.id: covered[member.id]})
    incidents = 0
    last_s = -math.inf
    for stall in (stall for stall in stalls if stall.leader == member.id):
        incidents += stall.end_s - last_s > _BURST_FRACTION * member.days * DAY_S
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


def add_metric_facts(
    member: Member, series: Mapping[str, MemberSeries], *, counts_stalls: bool
) -> Member:
    """Add the facts from a member's metrics, and with `counts_stalls` also its time as leader."""
    if (member_series := series.get(member.id)) is None:
        return member
    if counts_stalls and member_series.is_leader:
        led = Spans(step for step in member_series.is_leader if step.before)
        stalls = sum(step.growth > 0 for step in member_series.late if led.covers(step))
        member = replace(member, leader_days=led.seconds / DAY_S, stalls=stalls)
    if not member_series.leaders:
        return member
    # Every member counts each election, so attribute only the excess over the lowest rate to this
    # member.
    seconds = Spans(member_series.leaders).seconds
    lowest = min(
        _leaders_found(other) / Spans(other.leaders).seconds
        for other in series.values()
        if other.leaders
    )
    losses = round(_leaders_found(member_series) - lowest * seconds)
    return replace(member, leader_losses=losses, watched_days=seconds / DAY_S)


def _leaders_found(series: MemberSeries) -> float:
    """Return how often a member found a leader, apart from the leader that it finds at startup."""
    return max(0.0, sum(step.growth for step in series.leaders) - len(series.starts))
