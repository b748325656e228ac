"""Finds stalls and elections in metrics, which are often retained for months.

The metrics give the exact number of times that a leader was late, but the length of each stall must
be estimated. This requires a history, because single pages do not show whether a stall and an
election happened at the same time.
"""

import math
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import pairwise

from raftfast._util.units import DAY_S
from raftfast.statistics.counts import binomial_tail
from raftfast.tuning.clusters.cluster_data import Cause, Election, Stall, needless
from raftfast.tuning.clusters.metrics.etcd_metrics import Page
from raftfast.tuning.clusters.metrics.member_series import (
    MemberSeries,
    Spans,
    Step,
    series_by_member,
)
from raftfast.tuning.clusters.metrics.stall_lengths import Counts, lengths_ms
from raftfast.tuning.clusters.outages import MEMBERS_MIN

COVERAGE_FACTOR = 2
"""Stalls are taken from the metrics only if the metrics cover at least this many times as many days
as the logs."""
_FULL_COVERAGE = 0.9
"""A member whose metrics cover this fraction of the time has seen nearly all the elections."""
_REMEMBERED_S = 300
"""The time in seconds for which a stall affects etcd's average round trip. Stalls that are closer
together cannot be told apart in that average."""
_RESTART_S = DAY_S
"""If all members restart within this many seconds, their settings have probably changed."""
_UNCHANGED_FRACTION = 0.7
_UNCHANGED_MIN = 3
"""If at least this many needless elections follow a restart of all members, the timeout is assumed
not to have been raised. They must also occur at `_UNCHANGED_FRACTION` of their old rate or more."""
_NEAR_STEPS = 2
"""A late heartbeat can explain an election within a window of this many samples."""
_COINCIDENCE_ALPHA = 0.05
"""A significance level. Stalls explain elections only if the probability that they coincide by
chance is at most this."""
_SLOW_PING_FACTOR = 4
"""The factor by which the average round trip must exceed its usual value to indicate a stall."""


@dataclass(frozen=True)
class MetricHistory:
    """The stalls and elections during the period that the metrics cover."""

    days: float
    missing: int
    """The number of members without metrics. Their stalls as leader are unknown."""
    leader: str | None
    silent: tuple[str, ...]
    """The ids of members that are still in the cluster but whose metrics have stopped."""
    stalls: tuple[Stall, ...]
    elections: tuple[Election, ...]
    """The elections. Metrics do not show terms, so each election has a serial number as its
    term."""
    changed_s: float | None = None
    """The Unix time at which the election timeout is assumed to have changed from the default."""
    share_since: float = 1.0
    """The fraction of the covered period that falls after `changed_s`."""
    unmeasured: int = 0


@dataclass(frozen=True)
class _Period:
    """A period with a constant election timeout."""

    start_s: float
    end_s: float
    timeout_ms: float

    def part_of(self, spans: Spans) -> Spans:
        return spans.between(self.start_s, self.end_s)

    def elections(self, elections: Iterable[Election]) -> list[Election]:
        """Return the elections that fall into this period, each with the period's timeout."""
        held = (election for election in elections if self.start_s <= election.at_s < self.end_s)
        return [replace(election, timeout_ms=self.timeout_ms) for election in held]


Members = Mapping[str, MemberSeries]


def infer_history(
    pages: Sequence[Page],
    members: int,
    heartbeat_ms: float,
    election_ms: float,
    removed: Collection[str] = (),
    default_ms: float | None = None,
) -> MetricHistory | None:
    """Return the stalls and elections during the time for which a leader's metrics are available.

    `default_ms` is the timeout that members may have had before their last restart. The result is
    None unless the metrics cover a majority, a leader and a known period.
    """
    series = series_by_member(pages)
    current_ids = series.keys() - removed
    if 2 * len(current_ids) <= members:
        return None
    last_s = max(one_series.late[-1].end_s for one_series in series.values())
    silent = tuple(id_ for id_ in series if id_ in current_ids and series[id_].is_silent(last_s))
    leader = _current_leader(series, current_ids - set(silent))
    watched = _watched_time(series)
    failures = _late_heartbeats(series, watched)
    shows_roles = any(one_series.is_leader for one_series in series.values())
    if not watched.seconds or not (leader or failures or shows_roles):
        return None
    elections = _elections(series, watched, election_ms)
    days = watched.seconds / DAY_S
    missing = max(0, members - len(current_ids))
    if not any(page.has_history for page in pages):
        late = round(failures / max(1, members - 1))
        return MetricHistory(
            days=days,
            missing=missing,
            leader=leader,
            silent=silent,
            stalls=(),
            elections=elections,
            unmeasured=late,
        )
    changed_s = None
    periods = [_Period(-math.inf, math.inf, election_ms)]
    if default_ms is not None and default_ms != election_ms:
        changed_s = _changed_at([series[id_] for id_ in current_ids], watched, elections)
        if changed_s is not None:
            before = _Period(-math.inf, changed_s, default_ms)
            periods = [before, _Period(changed_s, math.inf, election_ms)]
    dated: list[Election] = []
    lengths: list[float] = []
    for period in periods:
        held = period.elections(elections)
        spans = period.part_of(watched)
        counts = _counts(series, spans, held, members, heartbeat_ms, period.timeout_ms)
        lengths += lengths_ms(counts)
        dated += held
    stalls = tuple(Stall(last_s, length_ms, leader, "heartbeats") for length_ms in lengths)
    fraction = periods[-1].part_of(watched).seconds / watched.seconds
    return MetricHistory(
        days=days,
        missing=missing,
        leader=leader,
        silent=silent,
        stalls=stalls,
        elections=tuple(dated),
        changed_s=changed_s,
        share_since=fraction,
    )


def _current_leader(series: Members, reporting: Iterable[str]) -> str | None:
    return min((id_ for id_ in reporting if series[id_].last.leads), default=None)


def _watched_time(series: Members) -> Spans:
    """Return the time in which stalls can be counted, because a leader's metrics are available."""
    return Spans(step for one_series in series.values() for step in _watched_steps(one_series))


def _late_heartbeats(series: Members, watched: Spans) -> float:
    """Count the late heartbeats. A leader counts each of its stalls once for each follower."""
    return sum(_total_growth(one_series.late, watched) for one_series in series.values())


def _watched_steps(series: MemberSeries) -> list[Step]:
    """Return the steps in which a member led, or all its steps if its role is unknown."""
    if not series.is_leader:
        return series.late
    return [step for step in series.is_leader if step.before]


def _changed_at(
    members: Sequence[MemberSeries], watched: Spans, elections: Sequence[Election]
) -> float | None:
    """Return the Unix time at which all members last restarted, probably to change the timeout.

    Return None if the members did not restart together, or if needless elections continued at about
    the same rate afterwards.
    """
    starts = [member.starts[-1] for member in members]
    at_s = max(starts)
    before_s = watched.between(-math.inf, min(starts)).seconds
    if at_s - min(starts) > _RESTART_S or not before_s:
        return None
    before = sum(needless([election for election in elections if election.at_s < at_s]))
    after = sum(needless(elections)) - before
    expected = before / before_s * watched.between(at_s, math.inf).seconds
    return None if after >= max(_UNCHANGED_MIN, _UNCHANGED_FRACTION * expected) else at_s


def _counts(
    series: Members,
    watched: Spans,
    elections: Sequence[Election],
    members: int,
    heartbeat_ms: float,
    election_ms: float,
) -> Counts:
    """Return the evidence of stalls during a period with a constant election timeout."""
    late = round(_late_heartbeats(series, watched) / max(1, members - 1))
    explained, unexplained = needless(elections)
    explained = min(late, explained)
    hidden = min(explained, unexplained)
    return Counts(
        late=late,
        explained=explained,
        hidden=hidden,
        members=members,
        heartbeat_ms=heartbeat_ms,
        election_ms=election_ms,
        reads_ms=_leader_scrapes_ms(series),
        pings=_slow_pings(series, late),
        syncs=_slow_syncs(series, watched),
    )


def _total_growth(steps: Iterable[Step], watched: Spans) -> float:
    return sum(step.growth for step in steps if step.growth and watched.covers(step))


def _growth_by_time(steps: Iterable[Step]) -> dict[float, float]:
    return {step.end_s: step.growth for step in steps}


def _slow_syncs(series: Members, watched: Spans) -> dict[float, float]:
    """Return how many of the leaders' disk syncs took longer than each limit in ms.

    If it is unknown which member was leader, the leader is assumed to have had an equal fraction of
    all slow syncs.
    """
    by_limit: dict[float, float] = defaultdict(float)
    for one_series in series.values():
        led = {step.end_s: step.after for step in one_series.is_leader}
        totals = _growth_by_time(filter(watched.covers, one_series.slow.get(math.inf, [])))
        for limit in one_series.slow.keys() - {math.inf}:
            for at_s, below in _growth_by_time(one_series.slow[limit]).items():
                fraction = led.get(at_s, 0.0) if len(led) > 1 else 1 / len(series)
                by_limit[1000 * limit] += fraction * max(0.0, totals.get(at_s, 0.0) - below)
    return dict(sorted(by_limit.items()))


def _leader_scrapes_ms(series: Members) -> list[float]:
    """Return how long each scrape of a current or just-replaced leader took, in ms."""
    reads_ms = []
    for one_series in series.values():
        for step in one_series.is_leader:
            has_led = step.before or step.after
            if not has_led or step.end_s not in one_series.reads:
                continue
            # Skip restarts, because scraping a member that is down is also slow.
            if not any(step.start_s < at_s <= step.end_s for at_s in one_series.starts):
                reads_ms.append(1000 * one_series.reads[step.end_s])
    return reads_ms


def _slow_pings(series: Members, late: int) -> dict[float, float]:
    """Return how often the average round trip to a peer exceeded each limit in ms.

    The average does not change while the peer is down, so a high average is counted at most once
    per sampling interval.
    """
    by_limit: dict[float, float] = defaultdict(float)
    usual_ms = max(one_series.usual_ping_ms for one_series in series.values())
    for one_series in series.values():
        seconds = Spans(one_series.late).seconds
        for (to, low), (other, high) in pairwise(sorted(one_series.pings)):
            below = one_series.pings[to, low]
            up_to = _growth_by_time(one_series.pings[other, high])
            step_s = max(_REMEMBERED_S, seconds / max(1, len(below)))
            if (
                to == other
                and 1000 * low > _SLOW_PING_FACTOR * usual_ms
                and late * step_s < seconds
            ):
                by_limit[1000 * low] += sum(
                    up_to.get(step.end_s, 0.0) > step.growth for step in below
                )
    return {limit: sum(n for ms, n in by_limit.items() if ms >= limit) for limit in by_limit}


def _elections(series: Members, watched: Spans, election_ms: float) -> tuple[Election, ...]:
    """Return the observed leader changes, followed by the changes that only a counter shows.

    Members are scraped at different moments, so two members can appear to be leader at once. A
    change is therefore detected from the old leader's own metrics, which show when its leadership
    ended.
    """
    steps = [
        (step, member)
        for member, member_series in series.items()
        for step in member_series.is_leader
    ]
    ends = sorted((step.end_s, member) for step, member in steps if step.before > step.after)
    led = sorted((step.end_s, member) for step, member in steps if step.after)
    causes = [_cause(at_s, series[old], election_ms) for at_s, old in ends]
    # If short stalls are frequent, planned transfers coincide with them by chance.
    late = Spans(
        step for member_series in series.values() for step in member_series.late if step.growth
    )
    chance = min(1.0, _NEAR_STEPS * late.seconds / watched.seconds)
    stalls = causes.count("stall")
    if binomial_tail(stalls, stalls + causes.count("unknown"), chance) > _COINCIDENCE_ALPHA:
        causes = ["unknown" if cause == "stall" else cause for cause in causes]
    elections = []
    for number, ((at_s, old), cause) in enumerate(zip(ends, causes, strict=True), 1):
        following = bisect_left(led, (at_s, ""))
        new = led[following][1] if following < len(led) else ""
        elections.append(
            Election(
                at_s=at_s,
                term=number,
                old_leader=old,
                new_leader=new,
                cause=cause,
                timeout_ms=election_ms,
            )
        )
    # If the leaders are unknown, only a restart of every member is certain to include the leader.
    restarts = 0
    if not steps and len(series) >= MEMBERS_MIN:
        restarts = min(len(member_series.starts) - 1 for member_series in series.values())
    last_s = watched.spans[-1][1]
    for number in range(len(elections) + 1, _counted_elections(series, watched) + 1):
        restarts -= 1
        cause = "restart" if restarts >= 0 else "unknown"
        elections.append(
            Election(
                at_s=last_s,
                term=number,
                old_leader=None,
                new_leader="",
                cause=cause,
                timeout_ms=election_ms,
            )
        )
    return tuple(elections)


def _counted_elections(series: Members, watched: Spans) -> int:
    """Return the number of elections counted by members whose metrics cover the whole period."""
    # Take the lowest count, because a paused member loses its leader and then counts the same
    # leader again. Subtract restarts, because a member also counts the leader that it finds at
    # startup.
    counts = []
    for one_series in series.values():
        steps = list(filter(watched.covers, one_series.leaders))
        covered = Spans(steps)
        if covered.seconds >= _FULL_COVERAGE * watched.seconds:
            counts.append(_total_growth(steps, watched) - sum(map(covered.has, one_series.starts)))
    return round(min(counts, default=0))


def _cause(at_s: float, old: MemberSeries, election_ms: float) -> Cause:
    """Return why a leader was replaced, judging by its counters around that time."""
    near_s = 2 * old.step_s + election_ms / 1000
    if any(abs(start_s - at_s) <= near_s for start_s in old.starts[1:]):
        return "restart"
    # The same scrape usually shows both the late heartbeat and the lost leadership, but a hanging
    # disk can delay the late-heartbeat count until the next scrape.
    ends_s = (at_s - old.step_s / 2 - election_ms / 1000, at_s + near_s - old.step_s / 2)
    first, last = (bisect_left(old.late, end_s, key=lambda step: step.end_s) for end_s in ends_s)
    return "stall" if any(step.growth for step in old.late[first:last]) else "unknown"
