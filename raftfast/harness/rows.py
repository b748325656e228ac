"""Turns a cluster's history into a row of results. Nothing here does I/O."""

import math

from raftfast.comparisons.failovers import Failover
from raftfast.readers.method import Method
from .entries import AT_ONCE_S, ElectionClaim, EntryKind, Episode
from .history import ClusterHistory


def judge(history: ClusterHistory, method: Method) -> Failover:
    """Return the current row of a history."""
    committed_ms = math.inf if history.has_writes else None
    row = Failover(math.inf, failover_ms=math.inf, committed_ms=committed_ms)
    unplanned = 0
    for episode in history.episodes:
        claims = episode.claims
        began_s = episode.act.at_s
        is_timed = episode.act.kind == (
            EntryKind.BOOT if method.fault == "start" else EntryKind.FAULT
        )
        if is_timed and method.is_timed_from_repair:
            began_s = episode.repaired_s
            # A server's own timestamp may be rounded down to a time before the repair.
            claims = [claim for claim in claims if claim.at_s >= began_s - AT_ONCE_S]
        if is_timed:
            row = _outcome(history, method, episode, claims, began_s)
        unplanned += len(episode.claims)
        if claims and episode.act.kind != EntryKind.ROW:
            unplanned -= claims.index(history.lasting(claims)) + 1
    forced = [episode for episode in history.episodes if episode.act.kind == EntryKind.FORCE]
    return row._replace(
        unplanned=unplanned,
        restarts=sum(episode.restarts for episode in history.episodes),
        reclaims=sum(episode.reclaims for episode in history.episodes),
        forced_timeouts=sum(not episode.claims for episode in forced),
        rivals=_first_rivals(history),
    )


def _first_rivals(history: ClusterHistory) -> tuple[str, ...]:
    for episode in history.episodes:
        if episode.rivals:
            return tuple(str(rival) for rival in episode.rivals)
    return ()


def _outcome(
    history: ClusterHistory,
    method: Method,
    episode: Episode,
    claims: list[ElectionClaim],
    began_s: float,
) -> Failover:
    def since_ms(at_s: float) -> float:
        return round(1000 * max(0.0, at_s - began_s), 2)

    old = episode.old
    row = Failover(math.inf, old.server if old else None, failover_ms=math.inf)
    if history.has_writes:
        row = row._replace(
            committed_ms=since_ms(episode.written_s), writes_lagged=episode.writes_lagged
        )
    if method.stall_ms is not None and old:
        row = row._replace(stall_ms=since_ms(episode.repaired_s))
        # After a stall of the leader, the forced election shows whether the cluster is stuck.
        if not claims and (method.stalls_leader or history.habits.stepped_down_s(old) == math.inf):
            return row._replace(election_ms=None, failover_ms=None, new_leader=old.server)
        row = row._replace(leader_changed=True)
    if not claims:
        return row
    new = history.lasting(claims)
    followed_s = history.followed_s(episode, new, method.servers or 0)
    if old and old.term is not None and new.term is not None:
        row = row._replace(terms=new.term - old.term)
    return row._replace(
        election_ms=since_ms(claims[0].at_s),
        failover_ms=since_ms(new.at_s),
        new_leader=new.server,
        followed_ms=None if followed_s is None else since_ms(followed_s),
    )
