"""Injects the faults into a real cluster, and waits until the history shows their outcome.

A fixed wait before each fault would fix the phase of the heartbeats. A `settle_s` range narrower
than a fifth of a failover is therefore widened, and a new leader is watched for at least four times
`hold_ms`. If the leader survives a pause of `--stall-ms`, raftfast forces an election before the
next pause, because many systems draw new timeouts only in a new term.
"""

import math
import random
import signal
import time
from statistics import median

from raftfast.comparisons.failovers import Failover
from raftfast.errors import RunError
from raftfast.readers.method import CUTS, cut_links
from .cluster import RealCluster
from .entries import AT_ONCE_S, EntryKind
from .rows import judge

_FULL_SETTLINGS = 8
"""If this many leaders in a row do not last for `settle_s`, the wait is shortened."""
_SETTLINGS_MAX = 20
"""If this many leaders in a row do not last, the harness stops waiting."""
_GRACE_FAILOVERS = 3
_GRACE_HOLDS = 12
"""The wait for an optional line is the longer of these multiples of a failover and `hold_ms`."""
_WATCHED_HOLDS = 4
"""A new leader runs for this many times `hold_ms` before the next fault, to expose flapping."""


class Injector:
    """Produces the rows of one cluster. It raises the same errors as `RealCluster`."""

    def __init__(self, cluster: RealCluster) -> None:
        self.cluster = cluster
        self.history = cluster.history
        self.method = cluster.method
        self.system = cluster.system
        self._random = random.Random()
        self._schedule = random.Random()
        """The source of each fault's length, victim and latency, which all variants must share."""
        self._length_s = 0.0
        self._failovers_s: list[float] = []
        self._boot_s = 0.0
        # After a cut, TCP's backoff can keep a link silent for as long again.
        self._backoff_s = self.method.for_ms / 1000 if self.method.fault in CUTS else 0.0
        self._rows = self._rows_followed = 0

    def trial(self, seed: int | None = None) -> Failover:
        """Wait until the cluster has settled, inject the fault, repair it, and return the row."""
        method = self.method
        cluster = self.cluster
        self._schedule = random.Random(seed)
        self._length_s = self._schedule.uniform(*method.lengths_ms) / 1000
        cluster.record(EntryKind.ROW)
        if method.stalls_leader and not self._rows:
            self._settle()
            self._replace_leader(EntryKind.FORCE)  # This shows how long an election takes.
        settled_s = 0.0 if method.fault == "start" else self._settle()
        at_s = time.time()
        if method.fault == "start":
            self._cold_start()
        elif method.fault == "overlap":
            self._overlap()
        elif method.is_timed_from_repair:
            self._outage()
        elif method.stall_ms is not None:
            self._disturb()
        else:
            self._replace_leader(EntryKind.FAULT)
        if cluster.servers:
            self._await_agreement()
        row = judge(self.history, method)
        if method.fault == "outage" and row.election_ms == math.inf:
            self._check_outage_was_long_enough()
        is_stuck = math.inf in (row.election_ms, row.committed_ms)
        # After a cut, restart the cluster, or TCP's backoff would affect the next row.
        if method.fault in CUTS or is_stuck or self.history.episodes[-1].rivals:
            cluster.close()
        self._rows += 1
        self._rows_followed += row.followed_ms is not None
        return row._replace(settled_s=settled_s, at_s=at_s)

    def _cold_start(self) -> None:
        began_s = self.cluster.boot(stagger_s=0.0)
        self.cluster.start_writes()
        if not self._rows:
            self.cluster.await_all()  # This shows whether followers match `leads`, too.
            self.cluster.await_write(began_s, is_required=True)
        if self._await_election(began_s):
            self.cluster.record(EntryKind.CALM)

    def _outage(self) -> None:
        """Cut off or kill all servers, and wait for the election after the repair."""
        self._inject(EntryKind.FAULT, 0)
        self.cluster.sleep(self._length_s)
        earlier = len(self.history.episodes[-1].claims)
        repaired_s = self._repair(0)
        self.cluster.start_writes()
        if self._await_election(repaired_s, earlier) and self.method.fault not in CUTS:
            self.cluster.await_all()

    def _overlap(self) -> None:
        """Kill two leaders in a row, and bring back the first one, which has missed a term."""
        cluster = self.cluster
        first = cluster.leader
        if not self._await_election(self._inject(EntryKind.FORCE, first)):
            cluster.close()
            return
        cluster.kill(first)
        cluster.sleep(self._random.uniform(0, self._spread_s()))
        second = cluster.leader
        began_s = self._inject(EntryKind.FAULT, second)
        cluster.kill(second)
        if not self.method.is_timed_from_repair:
            cluster.start_writes(second)
        cluster.sleep(self._length_s)
        repaired_s = cluster.record(EntryKind.REPAIR, first)
        cluster.start(first)
        if self.method.is_timed_from_repair:
            began_s = repaired_s
            cluster.start_writes(second)
        if self._await_election(began_s):
            cluster.start(second)
            cluster.await_all()

    def _check_outage_was_long_enough(self) -> None:
        """Raise RunError if no election followed an outage because the old leader still leads.

        Such a cluster looks stuck, but it holds an election once that leader is suspended.
        """
        cluster = self.cluster
        old = self.history.leader
        limit_s = self.system.limit_s
        assert old is not None
        if self.history.habits.stepped_down_s(old) < math.inf or limit_s < 2 * self._backoff_s:
            return
        cluster.record(EntryKind.FORCE, old.server)
        cluster.signal(old.server, signal.SIGSTOP)
        if cluster.wait(lambda: cluster.leader != old.server, max(self._grace_s(), limit_s / 4)):
            raise RunError(
                f"--for: the leader of {self.system.source} seems to have outlasted an outage of "
                f"{self._length_s:g} s, which leaves no election to time; make the "
                "outage longer, or use --fault isolate"
            )

    def _replace_leader(self, kind: EntryKind) -> None:
        cluster = self.cluster
        old = cluster.leader
        began_s = self._inject(kind, old)
        cluster.start_writes(old)
        if not self._await_election(began_s):
            cluster.close()
            return
        if kind == EntryKind.FAULT:
            cluster.sleep(began_s + self._length_s - time.monotonic())
        watched_s = _WATCHED_HOLDS * self.history.hold_s - self.system.settle_s[0]
        cluster.sleep(cluster.elected_s + watched_s - time.monotonic())
        self.history.joined.discard(old)
        self._watch_return(self._repair(old) - began_s)
        self._has_change(0.0)  # An election that has already begun belongs to this row.

    def _disturb(self) -> None:
        """Inject a fault that the leader may survive."""
        cluster = self.cluster
        history = self.history
        old = history.leader
        assert old is not None
        followers = [number for number in cluster.numbers if number != old.server]
        victim = old.server if self.method.stalls_leader else self._schedule.choice(followers)
        self._inject(EntryKind.FAULT, victim)
        victim_latency_ms = self.method.latency_ms if self.method.fault == "restart" else None
        if victim_latency_ms:
            cluster.slow(victim, self._schedule.uniform(*victim_latency_ms))
        cluster.sleep(self._length_s)
        self._repair(victim)
        if history.leader is old or self.method.fault not in CUTS:
            self._watch_return(self._length_s)
        # An election that began in the last moment of a stall may need a second round.
        watch_s = 2 * self._median_failover_s() if self.method.stalls_leader else self._grace_s()
        if history.leader is old:
            self._has_change(watch_s)
        if victim_latency_ms:
            cluster.slow(victim, 0.0)
        if history.habits.stepped_down_s(old) < math.inf and not self.method.stalls_leader:
            cluster.wait(lambda: history.leader is not old, self.system.limit_s)
        if history.leader is not old:
            self._await_lasting()
            if victim == old.server != cluster.leader and not old.follows_s:
                history.joined.discard(victim)
        elif self.method.stalls_leader:
            # Many systems draw new timeouts only in a new term. Without one, followers with long
            # timeouts would outlast one stall after another, and the rows would not be independent.
            self._replace_leader(EntryKind.FORCE)

    def _inject(self, kind: EntryKind, victim: int) -> float:
        """Begin the fault, and return its time. The victim 0 stands for all servers."""
        cluster = self.cluster
        fault = self.method.fault
        began_s = cluster.record(kind, victim)
        if fault in CUTS:
            cluster.cut(cut_links(fault, cluster.numbers, cluster.leader, victim))
        elif fault == "restart-all":
            for number in cluster.numbers:
                cluster.kill(number)
        else:
            is_stopped = fault in ("freeze", "pause")
            cluster.signal(victim, signal.SIGSTOP if is_stopped else signal.SIGKILL)
        return began_s

    def _repair(self, victim: int) -> float:
        cluster = self.cluster
        fault = self.method.fault
        if fault in ("kill", "freeze", "restart"):
            cluster.kill(victim)
            if self.method.stall_ms is None:  # Vary the phase of the restarted server's ticks.
                cluster.sleep(self._random.uniform(0, min(1.0, self._spread_s())))
        # Take the time first, because the servers can react before the repair returns.
        repaired_s = cluster.record(EntryKind.REPAIR, victim)
        if fault in CUTS:
            cluster.cut([])
        elif fault == "pause":
            cluster.signal(victim, signal.SIGCONT)
        else:
            for number in [victim] if victim else cluster.numbers:
                cluster.start(number)
        return repaired_s

    def _watch_return(self, away_s: float) -> None:
        if self.method.fault in CUTS:  # TCP's backoff can keep a link silent for as long again.
            self._has_change(away_s + 2 * self._median_failover_s())
            self._await_lasting()
        else:
            self.cluster.await_all()

    def _await_election(self, began_s: float, earlier: int = 0) -> bool:
        """Wait for a lasting claim, its followers and a write. Return whether there was a claim."""
        history = self.history
        episode = history.episodes[-1]
        size = len(self.cluster.numbers)
        if not self.cluster.wait(lambda: episode.claims[earlier:], self.system.limit_s):
            return False
        self._failovers_s.append(episode.claims[earlier].at_s - began_s)
        self.cluster.await_write(began_s)
        self._await_lasting()
        # Some systems never report a new leader, so wait only if most rows had such reports.
        is_reported = 2 * self._rows_followed >= self._rows and not history.is_probed
        if is_reported and self.method.stall_ms is None:
            new = history.lasting(episode.claims[earlier:])
            self.cluster.wait(lambda: history.followed_s(episode, new, size), self._grace_s())
        return True

    def _await_lasting(self) -> None:
        """Wait until the latest claim can no longer turn out to be short-lived."""
        for _ in range(_SETTLINGS_MAX):
            left_s = self.cluster.elected_s + self.history.hold_s - time.monotonic()
            if not self._has_change(left_s):
                return

    def _await_agreement(self) -> bool:
        wait_s = self._grace_s() + self._backoff_s
        return self.cluster.wait(lambda: not self.history.episodes[-1].rivals, wait_s)

    def _has_change(self, wait_s: float) -> bool:
        """Wait for another claim, and for longer if the leader may have stepped down."""
        history = self.history
        old = history.leader
        assert old is not None
        self.cluster.wait(lambda: history.leader is not old, wait_s)
        if (stepped_down_s := history.habits.stepped_down_s(old)) < math.inf:
            left_s = stepped_down_s + self._grace_s() - time.monotonic()
            self.cluster.wait(lambda: history.leader is not old, left_s)
        return history.leader is not old

    def _settle(self) -> float:
        """Wait until one leader has been stable for a random time, and return that time."""
        cluster = self.cluster
        for attempt in range(_SETTLINGS_MAX):
            if not cluster.servers:
                # Servers that start together would also tick together.
                began_s = cluster.boot(stagger_s=self._spread_s() / 2)
                cluster.await_all()
                self._boot_s = cluster.elected_s - began_s
                if not self._rows:
                    cluster.start_writes()
                    cluster.await_write(time.monotonic(), is_required=True)
            cluster.await_all()
            if not self._await_agreement():
                first, second = self.history.episodes[-1].rivals
                if not self._rows and second.at_s - first.at_s < AT_ONCE_S:
                    raise cluster.several_leaders_error()
                cluster.close()
                continue
            settled_s = self.system.settle_s[0] + self._random.uniform(0, self._spread_s())
            if attempt >= _FULL_SETTLINGS:
                settled_s = min(settled_s, self.history.hold_s)
            # First wait out a possible step-down, because that fixed wait would otherwise determine
            # the heartbeats' phase.
            if not self._has_change(0.0) and not self._has_change(settled_s):
                cluster.record(EntryKind.CALM)
                return settled_s
        if self.history.episodes[-1].rivals:
            raise cluster.several_leaders_error()
        problem = "the leader keeps changing without a fault"
        remedy = "check that only new leaders match it"
        raise cluster.error("leads", problem, remedy, number=cluster.leader)

    def _median_failover_s(self) -> float:
        return median(self._failovers_s or [self._boot_s])

    def _grace_s(self) -> float:
        waits_s = _GRACE_FAILOVERS * self._median_failover_s(), _GRACE_HOLDS * self.history.hold_s
        return min(max(waits_s), self.system.limit_s)

    def _spread_s(self) -> float:
        """Return the width of the random wait before a fault.

        A server joins when a heartbeat arrives, so a wait that varies by less than the heartbeat
        interval would put every fault at the same phase. The interval is unknown, but it is shorter
        than a failover.
        """
        low_s, high_s = self.system.settle_s
        median_s = median(self._failovers_s or [0.0])
        return high_s - low_s if high_s - low_s >= median_s / 5 else median_s
