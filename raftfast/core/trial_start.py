"""The start of a trial: which servers run, what they know, and who leads."""

from __future__ import annotations

from .constants import *
from .parts import Parts
from .primitives.functions import *


class TrialStart(Parts):
    """The part of `Ensemble` that starts a trial."""

    def start_trial(self, seed: uint64, trial: int) -> None:
        """Reset all parts, and start `trial`."""
        self.rng.start_trial(seed, trial)
        self.queue.clear()
        self.trace_buffer.clear()
        self.network.clear()
        self.safety.clear()
        if self.can_be_busy:
            self.server_queue.clear()
        self.stop.clear()
        self.quiet_time.events = 0
        self.undisturbed.events = 0
        self.uses_slow_path = 0
        if self.has_optional_features or self.trace_buffer.enabled:
            self.uses_slow_path = 1
            if self.uses_dynatune:
                self.dynatune.clear()
            self.strategy.start_trial()
        self.status = STATUS_RUNNING
        self.raft.forget_entries()
        if self.distinct_logs:
            self.shuffle_logs()
        elif self.raft.logs_grow or self.has_faults:  # A transfer completes a log, too.
            for i in range(self.nodes):
                self.raft.set_log(i, self.logs[i])
        if self.backoff.enabled:
            self.backoff.clear()
        self.crashed = NONE
        self.counters.clear(self.lowest_term + 1)
        if self.crash or self.steady:
            self.start_with_leader()
        else:
            self.start_cold()
        if self.uses_slow_path:
            self.start_optional_features()
        if self.clients_write:
            self.disks.start()
        if unlikely(self.availability.enabled):
            self.availability.start()

    def start_optional_features(self) -> None:
        """Start what only some trials have: traced timers, kept votes and faults."""
        if self.trace_buffer.enabled:
            self.trace_timers(0)
        if self.safety.keeps_votes:
            self.safety.start_votes()
        if self.has_faults:
            self.faults.start(self.crashed)

    def start_cold(self) -> None:
        """Start with all servers as followers without a vote, whose timers start at t = 0."""
        # After a trial that was settled at once, no server has changed since its start.
        if not self.is_fresh:
            for i in range(self.nodes):
                self.enter(i, self.first_terms[i], NONE, NONE, 0)
        if self.ranked:
            self.rank_logs(NONE)
        self.timeouts.start_all()
        if self.uses_leases:
            for i in range(self.nodes):
                self.leases.renew(i, 0)

    def start_with_leader(self) -> None:
        """Start with a leader, which crashes at t = 0, or stays if `steady`.

        The leader sent its last heartbeat at a random time within the interval before t = 0. The
        timer of a follower starts when that heartbeat arrives, which can be after t = 0. If
        `synchronised`, all timers start when it is sent: figure 16 of the Raft paper is closer to
        that than to one latency for all. With Dynatune, the followers have tuned their timeouts by
        the heartbeats before. A server in another term than the leader's knows no leader.
        """
        leader = self.choose_leader()
        term = self.first_terms[leader]
        if self.ranked:
            self.rank_logs(NONE if self.steady else leader)
        broadcast = self.last_broadcast(leader)
        if self.network.idle_timeout_ns > 0:
            self.network.start_idle(leader)
        self.timeouts.clear(broadcast)
        for i in range(self.nodes):
            contact = broadcast
            if self.uses_dynatune and i != leader:
                contact = self.dynatune.sent_at[leader * self.nodes + i]
            if not self.synchronised and i != leader:
                contact += self.network.broadcast_delay(leader, i)
            known = leader if self.first_terms[i] == term else NONE
            self.enter(i, self.first_terms[i], known, known, contact)
            self.network.alive[i] = self.network.up[i]
            if self.uses_leases and (self.steady or i != leader):
                self.leases.renew(i, contact)
            if self.network.up[i] and i != leader:
                self.timeouts.start(i, contact, 0)
            else:
                self.timeouts.start_stopped(i)
        if self.steady:
            self.keep_leader(leader, broadcast)
        else:
            self.crashed = leader
            self.network.alive[leader] = 0
            if self.trace_buffer.enabled:
                self.trace_buffer.record(
                    0, TRACE_INITIAL_CRASH, leader, NONE, 0, term, 0, broadcast
                )

    def last_broadcast(self, leader: int) -> int:
        """Return when `leader` sent its last append request before the trial, in ns, at most 0."""
        if self.uses_dynatune:
            return self.warm_up_dynatune(leader)
        at = -self.rng.below(random_key(DRAW_CRASH, 0), 0, self.timeouts.heartbeat_ns)
        if self.clock.has_loop:
            # Heartbeats leave in a pass: in every one, unless their interval spans several.
            is_in_every_pass = self.timeouts.heartbeat_ns <= self.clock.poll_low
            at = self.clock.last_pass() if is_in_every_pass else min(at, self.clock.last_pass())
        if self.crash and self.clients_write:
            # A client's entry may have been sent after the last heartbeat.
            key = random_key(DRAW_CLIENT_APPEND, SERVERS_SIZE)
            at = max(at, -self.distributions.sample(self.disks.interval, key, 0))
        return at

    def keep_leader(self, leader: int, broadcast: int) -> None:
        """Let `leader` stay in a `steady` trial.

        It sent its last heartbeat at `broadcast` (ns), and the next one is due an interval later.
        """
        term = self.first_terms[leader]
        left = 0
        if self.raft.checks_quorum == QUORUM_CHECK_PERIODIC:
            heartbeats = self.raft.heartbeats_per_check[leader]
            left = 1 + self.rng.below(random_key(DRAW_QUORUM_CHECK, leader), 0, heartbeats)
        # The followers count as having answered at t = 0. Otherwise check-quorum could depose the
        # leader before they have received a heartbeat.
        self.raft.start_as_leader(leader, term, 0, left)
        self.safety.set_leader(leader, term)
        self.counters.record_leader(0, 0)  # Its term had no campaign, and so does not count.
        self.stop.start_with_leader(leader, term)
        if self.clock.tick_ns > 0:
            self.clock.align_ticks(leader, broadcast)
        self.timeouts.start_leader(leader, broadcast + self.timeouts.heartbeat_ns)
        if self.trace_buffer.enabled:
            self.trace_buffer.record(0, TRACE_INITIAL_LEADER, leader, NONE, 0, term, 0, broadcast)

    def warm_up_dynatune(self, leader: int) -> int:
        """Tune the followers by the heartbeats that `leader` sent before the trial.

        Returns when the last heartbeat left, in ns. Each follower has measured as many heartbeats
        as its list holds. Its last one left at a random time within its interval before t = 0, or,
        if `synchronised`, at the same time as all others, within the shortest interval. Loss and
        latency are those of the network; nothing is duplicated.
        """
        self.dynatune.reset_leader(leader)
        self.dynatune.reset_follower(leader)
        shortest = NEVER
        for i in range(self.nodes):
            if i != leader:
                self.warm_up_follower(leader, i)
                interval = self.dynatune.interval_of(i)
                shortest = interval if interval < shortest else shortest
        latest = -NEVER
        for i in range(self.nodes):
            if i != leader:
                span = shortest if self.synchronised else self.dynatune.interval_of(i)
                index = 0 if self.synchronised else i + 1
                sent_at = -self.rng.below(random_key(DRAW_CRASH, index), 0, span)
                self.dynatune.set_history(leader, i, sent_at)
                latest = sent_at if sent_at > latest else latest
        return latest if self.nodes > 1 else 0

    def warm_up_follower(self, leader: int, server: int) -> None:
        """Tune `server` by the heartbeats that `leader` sent before the trial."""
        self.dynatune.reset_follower(server)
        if not self.network.up[server]:
            return
        for ago in range(LIST_MAX - 1, -1, -1):
            round_trip = self.network.past_round_trip(
                leader, server, ago, self.server_queue.process
            )
            if round_trip != UNANSWERED:
                self.dynatune.add_measurement(server, LIST_MAX - ago, round_trip)
        self.dynatune.tune(server)

    def enter(self, server: int, term: int, voted_for: int, leader: int, contact: int) -> None:
        """Set the initial state of `server`, as a follower."""
        self.raft.become_follower(server, term, voted_for, leader, contact)
        self.safety.set_follower(server, term, voted_for)

    def choose_leader(self) -> int:
        """Return the given leader, or else a random one of the servers with the longest log.

        Witnesses, learners and servers that are down cannot lead.
        """
        if unlikely(self.first_leader != NONE):
            return self.first_leader
        longest = -1
        candidates = 0
        for i in range(self.nodes):
            if self.eligible[i] and self.logs[i] > longest:
                longest = self.logs[i]
                candidates = 0
            if self.eligible[i] and self.logs[i] == longest:
                candidates += 1
        left = self.rng.below(random_key(DRAW_LEADER, 0), 0, candidates)
        for i in range(self.nodes):
            if self.eligible[i] and self.logs[i] == longest:
                if left == 0:
                    return i
                left -= 1
        return NONE

    def shuffle_logs(self) -> None:
        """Give the servers the log lengths 0 .. nodes - 1 in random order (Fisher-Yates).

        A leader that the scenario names gets the longest log.
        """
        for i in range(self.nodes):
            self.logs[i] = i
        for i in range(self.nodes - 1, 0, -1):
            j = self.rng.below(random_key(DRAW_LOG, 0), i, i + 1)
            length = self.logs[i]
            self.logs[i] = self.logs[j]
            self.logs[j] = length
        if self.first_leader != NONE:
            for i in range(self.nodes):
                if self.logs[i] == self.nodes - 1:
                    self.logs[i] = self.logs[self.first_leader]
            self.logs[self.first_leader] = self.nodes - 1
        for i in range(self.nodes):
            self.raft.set_log(i, self.logs[i])

    def rank_logs(self, crashed: int) -> None:
        """Set the rank of each server: how many servers that can lead have a longer log.

        `crashed` does not count. Redis computes the rank alike (`clusterGetSlaveRank`): it skips
        replicas that cannot fail over.
        """
        for i in range(self.nodes):
            rank = 0
            for j in range(self.nodes):
                if self.eligible[j] and j != crashed and self.logs[j] > self.logs[i]:
                    rank += 1
            self.timeouts.set_rank(i, rank)

    def trace_timers(self, now: int) -> None:
        """Trace the election timers that were set at `now`, since the last call."""
        for i in range(self.nodes):
            expiry = NEVER if self.raft.role[i] == ROLE_LEADER else self.timeouts.expected_expiry(i)
            self.trace_buffer.record_timer(now, i, expiry)
