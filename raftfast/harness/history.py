"""What happened in a real cluster, and the rows that follow from it. Nothing here does I/O."""

from __future__ import annotations

import math
from dataclasses import dataclass, field
from itertools import pairwise
from typing import NamedTuple

from ..comparisons.failovers import Failover
from ..readers.method import Method

AT_ONCE_S = 0.02
"""Two real elections do not end this close together."""
_OVERTAKEN_S = 0.1
"""A follower's line can arrive this long before the line of its leader."""
_VACANCY_FAILOVERS = 3
"""Within this many of the longest failover, the followers replace a leader that has given up."""


class HistoryEntry(NamedTuple):
    """Something that the harness did or saw, at a time on the monotonic clock.

    A server "leads", "follows", "wavers" (its probe shows neither role) or "exits". The harness
    records the "boot" of an empty cluster, each "start" of a server, the "restart" of a server that
    did not join, a "calm" cluster, the "fault" and its "repair", a pause to "force" an election,
    and the beginning of each "row". The "attempts" of `write`, which may "lag" behind their
    schedule, end when a server "writes".
    """

    at_s: float
    kind: str
    server: int = 0
    term: int | None = None
    line: str = ""


@dataclass(eq=False)
class Claim:
    """A server's report that it has won an election.

    Attributes:
        follows_s: The times at which the same server has since reported another role.
        is_hit: Whether a fault has since given the server a reason to be silent.
        repeated_s: When the server last repeated the claim.
    """

    server: int
    at_s: float
    term: int | None
    line: str
    follows_s: list[float] = field(default_factory=list)
    is_hit: bool = False
    repeated_s: float = -math.inf

    def __str__(self) -> str:
        return f"server {self.server}: {self.line.strip()[:200] or 'its probe matched `leads`'}"


@dataclass
class Episode:
    """The claims from one act of the harness until the next. `old` led at the time of the act."""

    act: HistoryEntry
    old: Claim | None = None
    claims: list[Claim] = field(default_factory=list)
    followings: list[HistoryEntry] = field(default_factory=list)
    repaired_s: float = math.inf
    written_s: float = math.inf
    started: set[int] = field(default_factory=set)
    restarts: int = 0
    reclaims: int = 0
    rivals: tuple[Claim, ...] = ()
    writes_lagged: bool = False

    def add(self, entry: HistoryEntry) -> None:
        match entry.kind:
            case "start":
                self.started.add(entry.server)
            case "restart":
                self.restarts += 1
            case "repair":
                self.repaired_s = entry.at_s
            case "writes":
                self.written_s = entry.at_s
            case "lag":
                self.writes_lagged = True


class ClusterHistory:
    """Infers the elections from the entries. A claim is void if it ends within `hold_s`.

    Attributes:
        episodes: The episodes of the current row.
        claims: The latest claim of each server.
        leader: The latest claim of all.
        twins: Two claims of one term, which violate Raft's safety.
        relapse: The claims before and after a restart of all servers, if the term did not rise.
    """

    def __init__(self, hold_s: float, is_probed: bool = False) -> None:
        self.hold_s, self.is_probed = hold_s, is_probed
        self.episodes = [Episode(HistoryEntry(0.0, "row"))]
        self.claims: dict[int, Claim] = {}
        self.leader: Claim | None = None
        self.joined: set[int] = set()
        self.twins: tuple[Claim, ...] = ()
        self.relapse: tuple[Claim, ...] = ()
        self._by_term: dict[int, Claim] = {}
        self._repeats_leads = is_probed
        self._repeats_both = False
        """Whether a leader keeps matching both `leads` and `follows` while it leads."""
        self._unconfirmed: HistoryEntry | None = None
        """A repeated `leads` that counts as an election once all followers react to it."""
        self._reports_changes = False
        self.has_writes = False
        self._longest_failover_s = self._longest_calm_s = 0.0
        self._echoes: list[int] = []
        """How often each leader of a calm cluster had matched `follows`, as etcd's leader does."""

    def add(self, entry: HistoryEntry) -> None:
        episode, own = self.episodes[-1], self.claims.get(entry.server)
        episode.add(entry)
        match entry.kind:
            case "leads":
                self._note_leads(entry, own)
            case "follows":
                self._note_follows(entry, own)
            case "wavers" if own and own.is_hit:
                own.follows_s.append(entry.at_s)
            case "start":
                self.joined.discard(entry.server)
                self.claims.pop(entry.server, None)
            case "attempts":
                self.has_writes = True
            case "calm" if self.leader:
                self._echoes.append(len(self.leader.follows_s))
                self._longest_calm_s = max(self._longest_calm_s, entry.at_s - self.leader.at_s)
            case "fault" | "force":
                self.episodes.append(Episode(entry, self.leader))
            case "boot":
                self.episodes.append(Episode(entry))
                self.leader, self.claims, self._by_term = None, {}, {}
            case "row":
                self.episodes = [Episode(entry, self.leader)]
        if entry.kind in ("fault", "force", "row"):
            for claim in self.claims.values():
                claim.is_hit = entry.kind != "row" or claim is not self.leader
        self._confirm()
        self.episodes[-1].rivals = self._rivals()

    def given_up_s(self, claim: Claim) -> float:
        """Return when a leader matched `follows` more often than healthy leaders do, or inf."""
        # The first leader may also have reported that it had joined, so prefer the later leaders.
        echoes = max(self._echoes[1:] or self._echoes or [0])
        # If healthy leaders match `follows` again and again, another match shows nothing.
        if echoes > 1 or self._repeats_both:
            return math.inf
        return min(claim.follows_s[echoes:], default=math.inf)

    def lasting(self, claims: list[Claim]) -> Claim:
        """Return the first of some consecutive claims that is not void."""
        for claim, successor in pairwise(claims):
            if any(claim in episode.rivals for episode in self.episodes):
                return claim  # A rival has not given up.
            if min(self.given_up_s(claim), successor.at_s) - claim.at_s > self.hold_s:
                return claim
        return claims[-1]

    def followed_s(self, episode: Episode, claim: Claim, servers: int) -> float | None:
        """Return when the last survivor reported following a claim, if all survivors did."""
        place = episode.claims.index(claim)
        from_s = max([claim.at_s - _OVERTAKEN_S, *(x.at_s for x in episode.claims[:place])])
        missing = {*range(1, servers + 1)} - {episode.act.server, claim.server}
        for entry in () if self.is_probed else episode.followings:
            if entry.at_s >= from_s:
                missing.discard(entry.server)
                if not missing:
                    return max(entry.at_s, claim.at_s)
        return None

    def _note_follows(self, entry: HistoryEntry, own: Claim | None) -> None:
        episode = self.episodes[-1]
        is_survivor = entry.server != episode.act.server and own is not self.leader
        if is_survivor and entry.server in self.joined and episode.act.kind == "fault":
            self._reports_changes = True
        episode.followings.append(entry)
        self.joined.add(entry.server)
        if own:
            own.follows_s.append(entry.at_s)

    def _note_leads(self, entry: HistoryEntry, own: Claim | None) -> None:
        if not own or self._is_election(entry, own):
            self._elect(entry)
            return
        if own is self.leader and entry.term is None and not self.is_probed:
            # Lines that are printed together with `leads` do not report a loss of leadership.
            later_s = [at_s for at_s in own.follows_s if at_s > own.at_s + AT_ONCE_S]
            has_gap = bool(later_s) and later_s[0] < entry.at_s - AT_ONCE_S
            age_s = entry.at_s - own.at_s
            # A periodic line would also have appeared in a longer time of calm.
            is_irregular = age_s < self._longest_calm_s
            may_be_new = age_s > self.hold_s and (has_gap or is_irregular or own.is_hit)
            self._unconfirmed = entry if may_be_new and not self._repeats_leads else None
            self._repeats_both |= bool(later_s)
            self.episodes[-1].reclaims += any(
                own.repeated_s + AT_ONCE_S < at_s < entry.at_s - AT_ONCE_S for at_s in later_s
            )
            own.repeated_s = entry.at_s
        self._repeats_leads = True

    def _confirm(self) -> None:
        if entry := self._unconfirmed:
            followings, victim = self.episodes[-1].followings, self.episodes[-1].act.server
            reacted = {x.server for x in followings if abs(x.at_s - entry.at_s) < _OVERTAKEN_S}
            if reacted and reacted >= self.joined - {entry.server, victim}:
                self._repeats_leads = self._repeats_both = False
                self._elect(entry)

    def _elect(self, entry: HistoryEntry) -> None:
        self._unconfirmed = None
        claim = Claim(entry.server, entry.at_s, entry.term, entry.line)
        episode = self.episodes[-1]
        if claim.term is not None:
            hit_all = episode.act.kind == "fault" and not episode.act.server
            old = episode.old if hit_all and claim.server in episode.started else None
            if old and old.term is not None and claim.term <= old.term:
                self.relapse = old, claim
            if (first := self._by_term.setdefault(claim.term, claim)).server != claim.server:
                self.twins = first, claim
            if self.leader and claim.term < (self.leader.term or 0):
                return
        self.leader = self.claims[entry.server] = claim
        self.joined.add(entry.server)
        if episode.act.kind in ("fault", "force") and not episode.claims:
            self._longest_failover_s = max(self._longest_failover_s, claim.at_s - episode.act.at_s)
        episode.claims.append(claim)

    def _is_election(self, entry: HistoryEntry, own: Claim) -> bool:
        """Return whether a server that matches `leads` again has won another election."""
        if entry.term is not None and own.term is not None:
            return entry.term != own.term
        if entry.at_s - own.at_s < AT_ONCE_S:
            return False
        if self._repeats_leads:  # A former leader that was paused still believes that it leads.
            follows_s = own.follows_s
            if self._repeats_both and self.leader:
                follows_s = [x for x in follows_s if self.leader.at_s < x < entry.at_s - AT_ONCE_S]
            return bool(follows_s) and (self.is_probed or own is not self.leader)
        is_victim = own.is_hit and self.episodes[-1].act.server in (0, own.server)
        if is_victim or own is not self.leader:
            return True
        # Only a calm cluster shows what a healthy leader prints.
        given_up_s = self.given_up_s(own) if self._echoes else math.inf
        vacancy_max_s = _VACANCY_FAILOVERS * self._longest_failover_s or math.inf
        is_void, vacancy_s = given_up_s - own.at_s <= self.hold_s, entry.at_s - given_up_s
        return vacancy_s > AT_ONCE_S and (is_void or vacancy_s < vacancy_max_s)

    def _rivals(self) -> tuple[Claim, ...]:
        """Return an earlier claim that should have been given up by now, and the latest claim."""
        for claim in self.claims.values():
            if self.leader and claim is not self.leader and not (claim.is_hit or claim.follows_s):
                # Servers need not report a change of leader, so silence alone shows nothing.
                is_close = self.leader.at_s - claim.at_s <= self.hold_s
                if is_close or self._reports_changes:
                    return claim, self.leader
        return ()


def judge(history: ClusterHistory, method: Method) -> Failover:
    """Return the current row of a history."""
    committed_ms = math.inf if history.has_writes else None
    row, unplanned = Failover(math.inf, failover_ms=math.inf, committed_ms=committed_ms), 0
    for episode in history.episodes:
        claims, began_s = episode.claims, episode.act.at_s
        is_timed = episode.act.kind == ("boot" if method.fault == "start" else "fault")
        if is_timed and method.is_timed_from_repair:
            began_s = episode.repaired_s
            # A server's own timestamp may be rounded down to a time before the repair.
            claims = [claim for claim in claims if claim.at_s >= began_s - AT_ONCE_S]
        if is_timed:
            row = _outcome(history, method, episode, claims, began_s)
        unplanned += len(episode.claims)
        if claims and episode.act.kind != "row":
            unplanned -= claims.index(history.lasting(claims)) + 1
    return row._replace(
        unplanned=unplanned,
        restarts=sum(x.restarts for x in history.episodes),
        reclaims=sum(x.reclaims for x in history.episodes),
        forced_timeouts=sum(x.act.kind == "force" and not x.claims for x in history.episodes),
        rivals=next((tuple(map(str, x.rivals)) for x in history.episodes if x.rivals), ()),
    )


def _outcome(
    history: ClusterHistory, method: Method, episode: Episode, claims: list[Claim], began_s: float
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
        if not claims and (method.stalls_leader or history.given_up_s(old) == math.inf):
            return row._replace(election_ms=None, failover_ms=None, new_leader=old.server)
        row = row._replace(leader_changed=True)
    if not claims:
        return row
    new = history.lasting(claims)
    followed_s = history.followed_s(episode, new, method.servers or 0)
    if old and old.term is not None and new.term is not None:
        row = row._replace(terms=new.term - old.term)
    return row._replace(
        election_ms=since_ms(claims[0].at_s), failover_ms=since_ms(new.at_s), new_leader=new.server,
        followed_ms=None if followed_s is None else since_ms(followed_s),
    )  # fmt: skip
