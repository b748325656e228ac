"""Finds what a cluster's logs and metrics show about its needless elections."""

import math
from collections.abc import Sequence

from .clusters.cluster_data import ClusterData, Election, changes, needless
from .clusters.metrics.member_series import Spans
from .decision import LoggedEvidence, TuningReason
from .findings import incidents
from .stall_rates import TAIL_FACTOR

_COINCIDENCE_S = 60
"""An election that a stall causes happens within this many seconds of the stall."""


def election_evidence(data: ClusterData, timeout_ms: float | None = None) -> LoggedEvidence:
    """Return the evidence about needless elections at the given or the current timeout."""
    timeout_ms = timeout_ms or data.election_ms or math.inf
    counted = _counted_elections(data, timeout_ms)
    explained, unexplained = needless(counted)
    if not data.timeout_changed:
        unexplained += data.undated_changes
    # Some stalls leave no log line. For each explained election, attribute one unexplained election
    # to a stall as well.
    by_stalls = explained + min(explained, changes(counted)["unknown"])
    long_s = long_stalls_s(data, timeout_ms)
    troubles_s = long_s + [election.at_s for election in counted if election.is_unexplained]
    days = data.leader_days or math.inf
    against_shorter = reason_against_shorter(data)
    if data.lease_ms is not None:
        against_shorter = "unseen"
    elif data.timeout_changed and data.stalls_from == "metrics":
        against_shorter = "changed"  # The earlier stall lengths assume a timeout.
    return LoggedEvidence(
        days=days,
        by_stalls=by_stalls,
        others=explained + unexplained - by_stalls,
        shows_trouble=bool(long_s),
        share=data.share_at_timeout,
        is_changed=data.timeout_changed,
        is_incident=days < 1 and len(incidents(troubles_s)) == 1,
        against_shorter=against_shorter,
        incidents=_supporting_incidents(data, long_s),
        hides_elections=data.hides_elections,
        survived=len(survived_ms(data, 2 * timeout_ms)),  # No follower waits that long.
    )


def _counted_elections(data: ClusterData, timeout_ms: float) -> Sequence[Election]:
    """Leave out the elections with a shorter timeout. Only the lengths of their stalls matter."""
    if not data.timeout_changed:
        return data.elections
    return [election for election in data.elections if election.timeout_ms >= timeout_ms]


def survived_ms(data: ClusterData, above_ms: float) -> list[float]:
    """Return the lengths of the stalls of over `above_ms` that caused no election."""
    if data.hides_elections or data.timeout_changed or data.stalls_from != "logs":
        return []
    elected = Spans(
        (election.at_s - _COINCIDENCE_S, election.at_s + _COINCIDENCE_S)
        for election in data.elections
    )
    long_stalls = (
        stall for stall in data.stalls if stall.known_from != "lease" and stall.length_ms > above_ms
    )
    return [
        stall.length_ms
        for stall in long_stalls
        if not (elected.has(stall.start_s) or elected.has(stall.end_s))
    ]


def long_stalls_s(data: ClusterData, timeout_ms: float) -> list[float]:
    """Return the Unix times at which stalls caused an election, or could have with this timeout."""
    counted = _counted_elections(data, timeout_ms)
    times_s = [election.at_s for election in counted if election.cause == "stall"]
    if data.stalls_from == "logs":  # Metrics do not show when the long stalls were.
        times_s += [
            stall.end_s for stall in data.stalls if stall.paused_ms(data.interval_ms) > timeout_ms
        ]
    return times_s


def _supporting_incidents(data: ClusterData, long_s: Sequence[float]) -> int:
    """Count the incidents that support a longer timeout.

    A single long stall is not an outlier if other stalls are nearly as long, so their incidents
    count too.
    """
    spans = incidents(long_s)
    if len(spans) != 1 or spans[0][1] - spans[0][0] > _COINCIDENCE_S or data.stalls_from != "logs":
        return len(spans)
    shortest_ms = max(stall.length_ms for stall in data.stalls) / TAIL_FACTOR
    return len(incidents(stall.end_s for stall in data.stalls if stall.length_ms >= shortest_ms))


def reason_against_shorter(data: ClusterData) -> TuningReason | None:
    if data.hides_elections:
        return "hidden"
    if data.stalls_from == "metrics" and data.leader is None and not data.has_only_counters:
        return "unknown change"  # The last leader has vanished from the metrics.
    return "unknown change" if data.needless[1] or data.vacancy else None
