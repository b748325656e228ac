"""Combines the facts from all logs of a Consul, Nomad, Vault or OpenBao cluster.

A leader steps down if a quorum has been silent for its *lease*. The system's *multiplier* scales
both the lease and the election timeout. A *stall* is a period in which a leader sent no heartbeats.
An *outage* is a period without a leader, and `Spans` is a union of periods.
"""

import math
from bisect import bisect_right
from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

from raftfast._util.units import DAY_S
from raftfast.errors import InputError
from raftfast.scenarios.scenario import Scenario
from raftfast.tuning.clusters.cluster_data import (
    ClusterData,
    Histogram,
    LoggedFailure,
    Member,
    Outage,
    Stall,
    Unreachable,
)
from raftfast.tuning.clusters.file_labels import file_labels
from raftfast.tuning.clusters.metrics.member_series import Spans
from raftfast.tuning.clusters.outages import (
    COLLECTED_S,
    GAP_S,
    MEMBERS_MIN,
    distinct_outages,
    outages,
)
from raftfast.tuning.clusters.shutdowns import (
    Events,
    add_unnamed_files,
    as_outages,
    crashes,
    shutdowns,
)
from .causes import HashicorpCauses
from .log import FOLLOWER_TIMEOUTS, LATE_FACTOR, HashicorpLog
from .servers import ServerHistory, count_simultaneous, server_histories

_FIRST_TIMEOUTS = {"consul": 3, "nomad": 3, "vault": 7}
"""A member that starts without a leader campaigns within this many election timeouts. Vault
triples its timeouts at first."""
_MULTIPLIER_MS = 1000.0
"""The election timeout with a multiplier of 1, which is the lowest."""
_SAME_STEP_DOWN_S = 1
"""A step-down belongs to a stall if it is within this many seconds of the stall's end."""


class _Timers(NamedTuple):
    """A cluster's election timeout now, and its timers when the logs were written."""

    known_ms: float | None
    """The current timeout if the user or the logs give it, or None if it is the default."""
    current_ms: float
    logged_ms: float
    lease_ms: float
    is_bound: bool
    """Whether the logs show only that the timeout is at most `known_ms`."""


def summarise(
    logs: Sequence[HashicorpLog],
    preset: str,
    election_ms: float | None,
    rtt_ms: float | None,
    disk: Histogram | None,
) -> ClusterData:
    """Return the facts in one cluster's logs. `election_ms` is the user's value, if any."""
    logged = Spans((min(log.times_s), max(log.times_s)) for log in logs if log.times_s)
    if not logged.spans:
        raise InputError("has no lines with timestamps", source=logs[0].source)
    timers, notes = _infer_timers(logs, preset, election_ms)
    logged_ms = timers.logged_ms
    stalls, unmeasured = _stalls(logs, timers.lease_ms)
    days = logged.seconds / DAY_S
    files = ((log.source, log.process.events()) for log in logs if log.process)
    # The starts and exits do not name their member, so group them by host or by file.
    events_by_member = add_unnamed_files(identified={}, covered={}, files=files)
    servers = server_histories(logs)

    # The simulated cluster has the smallest odd size of 3 or more that fits the leaders' lines. The
    # files, or the voters that a server lists when it starts, can show that the real one is larger.
    fewest_nodes = _fewest_nodes(logs)
    size = max(fewest_nodes, len(events_by_member), *(log.voters for log in logs))
    lacks_servers = len(servers) < size
    shows_leader = _includes_leader(logs, servers, size)
    if shows_leader and lacks_servers:
        notes.append("A log shows only its own member's stalls; give the logs of all members.")

    causes = HashicorpCauses(
        servers=servers, stalls=stalls, size=size, timeout_ms=logged_ms, lease_ms=timers.lease_ms
    )
    elections, undated_changes = causes.elections()  # The latter is a count of leader changes.
    # A brief win is an election whose winner was deposed at once. It does not end an outage.
    logged_outages = list(_outages(logs, causes.brief_wins_s(), fewest_nodes, logged_ms))
    first_campaign_s = _FIRST_TIMEOUTS[str(logs[0].system)] * logged_ms / 1000
    stopped = shutdowns(events_by_member, size, logged_ms, logged_outages, first_campaign_s)
    all_outages = distinct_outages([*logged_outages, *as_outages(stopped, logged_ms)])
    has_info = any(log.has_info for log in logs)  # A winner logs its election at level INFO.
    has_pre_vote = any(log.has_pre_vote for log in logs)
    return ClusterData(
        members=tuple(Member(f"server {i + 1}", name=None, days=None) for i in range(fewest_nodes)),
        leader=None,
        version=None,
        preset=preset,
        heartbeat_ms=None,
        election_ms=timers.known_ms,
        rtt_ms=_equal_round_trips(fewest_nodes, rtt_ms),
        fsyncs=disk,
        fsyncs_per_s=None,
        stalls=tuple(stalls),
        stall_threshold_ms=timers.lease_ms,
        elections=elections,
        days=days,
        leader_days=days if days and shows_leader else None,
        notes=tuple(notes),
        # The fraction of the logged time in which the timeout was at least as long as it is now.
        share_at_timeout=float(logged_ms >= timers.current_ms),
        timeout_changed=logged_ms != timers.current_ms,
        lease_ms=timers.lease_ms,
        unmeasured_stalls=unmeasured,
        hides_elections=not has_info,
        outages=tuple(all_outages),
        shutdowns=stopped,
        leader_errors=(*causes.leader_errors(), *_leader_crashes(events_by_member)),
        pre_vote=has_pre_vote or None,
        vacancy=causes.vacancy(),  # Why the last leader's term ended, if no successor is logged.
        lacks_winners=lacks_servers,  # A server without a log may have won elections.
        is_timeout_bound=timers.is_bound,
        unreachable=_unreachable(servers, size),
        undated_changes=undated_changes,
    )


def _includes_leader(
    logs: Sequence[HashicorpLog], servers: Sequence[ServerHistory], size: int
) -> bool:
    if any(server.last_led_s > -math.inf for server in servers):
        return True
    hosts = {host for log in logs for host in log.hosts}
    return max(len(hosts), count_simultaneous(servers)) >= size


def _infer_timers(
    logs: Sequence[HashicorpLog], preset: str, given_ms: float | None
) -> tuple[_Timers, list[str]]:
    """Return the timers, and the notes on how they were inferred."""
    defaults = Scenario.preset(preset)
    default_ms = defaults.timeouts.election_ms[0]
    leases_per_timeout = default_ms / defaults.protocol.check_quorum_ms
    silences_ms = [contact.silent_ms for log in logs for contact in log.failed_contacts]
    logged_ms, notes = _logged_timeout_ms(silences_ms, given_ms or default_ms, leases_per_timeout)
    lease_ms = logged_ms / leases_per_timeout
    known_ms = given_ms
    is_bound = False
    if given_ms is None and logged_ms != default_ms:
        known_ms = logged_ms
        # A leader logs a follower's silence when it checks its lease. Only a punctual check shows
        # the length of the lease, because a late check also fits any shorter lease.
        is_late = min(silences_ms) > LATE_FACTOR * lease_ms
        is_bound = is_late and logged_ms > _MULTIPLIER_MS
    timers = _Timers(
        known_ms=known_ms,
        current_ms=known_ms or default_ms,
        logged_ms=logged_ms,
        lease_ms=lease_ms,
        is_bound=is_bound,
    )
    return timers, notes


def _stalls(logs: Sequence[HashicorpLog], lease_ms: float) -> tuple[list[Stall], int]:
    """Return the distinct stalls in order, and the number of step-downs without such a stall."""
    by_end: dict[float, Stall] = {}
    step_downs_s: set[float] = set()
    for log in logs:
        stalls, stepped_down_s = log.step_downs(lease_ms)
        by_end |= {stall.end_s: stall for stall in stalls}
        step_downs_s.update(stepped_down_s)
    measured = Spans((end_s - _SAME_STEP_DOWN_S, end_s + _SAME_STEP_DOWN_S) for end_s in by_end)
    unmeasured = sum(not measured.has(at_s) for at_s in step_downs_s)
    return [by_end[end_s] for end_s in sorted(by_end)], unmeasured


def _fewest_nodes(logs: Sequence[HashicorpLog]) -> int:
    """Return the smallest odd cluster size that includes all followers that a leader mentions."""
    followers = max(len({contact.peer for contact in log.failed_contacts}) for log in logs)
    nodes = max(MEMBERS_MIN, followers + 1)
    return nodes if nodes % 2 else nodes + 1


def _unreachable(servers: Sequence[ServerHistory], size: int) -> tuple[Unreachable, ...]:
    leader = max(servers, key=lambda server: server.last_led_s)
    if any(server.last_s > leader.last_s + COLLECTED_S for server in servers):
        return ()
    return tuple(leader.unreachable_followers(size))


def _equal_round_trips(nodes: int, rtt_ms: float | None) -> tuple[tuple[float | None, ...], ...]:
    rows = []
    for sender in range(nodes):
        rows.append(tuple(0.0 if peer == sender else rtt_ms for peer in range(nodes)))
    return tuple(rows)


def _leader_crashes(events: Events) -> Iterator[LoggedFailure]:
    """Yield the first crash of each elected member before the next election."""
    # In these logs, a "found" event is the line in which a server enters the leader state.
    elected = sorted(
        (event.at_s, name) for name in events for event in events[name] if event.kind == "found"
    )
    surviving_leaders = {index: name for index, (_, name) in enumerate(elected)}
    for crash in crashes(events):
        latest_election = bisect_right(elected, (crash.start_s, crash.member)) - 1
        if surviving_leaders.get(latest_election) == crash.member:
            del surviving_leaders[latest_election]
            yield LoggedFailure(crash.start_s, crash.member, crash.error)


def _outages(
    logs: Sequence[HashicorpLog], brief_s: Collection[float], nodes: int, timeout_ms: float
) -> Iterator[Outage]:
    patience_s = FOLLOWER_TIMEOUTS * timeout_ms / 1000  # A leaderless follower campaigns by then.
    campaigns_s = [event.at_s for log in logs for event in log.events if event.kind == "campaign"]
    # A candidate that becomes a follower shortly before another campaign has not found a leader.
    # Such a campaign may also follow the end of the logs.
    campaigns_s.append(max(at_s for log in logs for at_s in log.times_s))
    campaigning = Spans((at_s - patience_s, at_s) for at_s in campaigns_s)
    # A *sign* shows that a member lacked a leader, had found one, had started or was merely alive.
    signs = [sign for log in logs for sign in log.signs(campaigning, brief_s)]
    covered = {
        log.source: Spans([(min(log.times_s), max(log.times_s))]) for log in logs if log.times_s
    }
    # Without info lines, only a pause in the campaigns shows that a leader was found.
    gap_s = GAP_S if all(log.has_info for log in logs) else patience_s
    labels = file_labels(log.source for log in logs)
    for outage in outages(signs, covered, nodes, timeout_ms, gap_s):
        yield replace(outage, members=tuple(labels.get(name, name) for name in outage.members))


def _logged_timeout_ms(
    silences_ms: Sequence[float], current_ms: float, leases_per_timeout: float
) -> tuple[float, list[str]]:
    """Return the election timeout that applied when the logs were written, and a list of notes.

    A leader never logs a silence that is shorter than its lease, so the shortest logged silence
    gives an upper bound on the timeout multiplier. There is a note only if the result differs from
    the current timeout.
    """
    longest_ms = min(silences_ms, default=math.inf) * leases_per_timeout
    if longest_ms >= current_ms:
        return current_ms, []
    multiplier = max(1, math.floor(longest_ms / _MULTIPLIER_MS))
    note = (
        f"A leader has logged {min(silences_ms):.0f} ms without contact, so the logs were written "
        f"with a multiplier of at most {multiplier}."
    )
    return _MULTIPLIER_MS * multiplier, [note]
