"""Runs trials: the event loop that connects the state machine with time, network and disk.

The loop takes the earliest event, a delivery or an expired timer, and lets the state machine
(raft.py) handle it. `apply_effects` then does what the handler asked for: it persists state,
restarts the timer and sends messages. If a delivery and a timer are due at the same time, the
delivery comes first.
"""

from __future__ import annotations

from array import array

from .constants import *
from .primitives.functions import *
from .trial_start import TrialStart


class Ensemble(TrialStart):
    """The servers of one scenario, which run trial after trial. Ensembles share no state.

    A trial that exceeds one of the capacities (see `Parts`) ends with STATUS_QUEUE_FULL,
    STATUS_TERMS_FULL or STATUS_TRACE_FULL and has no result.
    """

    def cancel(self) -> None:
        """Make `run` return after at most 4096 more events. Any thread may call this."""
        self.cancelled = 1

    def run(
        self, seed: uint64, first: int, count: int, columns: array[int], settled: array[int]
    ) -> int:
        """Run the trials first .. first + count - 1, and write their results to `columns`.

        Column c of the trial first + i is `columns[c * count + i]` (int64; times in ns, -1 if
        missing). If `settled[i]` is above 0, lanes have written that trial's results already
        (lanes.py), and `settled[i]` is its number of events. Only a sample of such trials is run.

        Returns the number of finished trials. It is less than `count` if a trial could not be
        finished or `cancel` was called; `status` then says why.
        """
        done = 0
        self.columns = columns
        self.stride = count
        self.row = 0
        self.now = 0
        with nogil:
            self.status = STATUS_DONE
            replay_at = self.next_replay(first) - first
            while done < count:
                events = settled[done]
                if events == 0:
                    self.row = done
                    if self.run_trial(seed, first + done) != STATUS_DONE:
                        break
                    self.write_row(done)
                elif unlikely(done == replay_at):
                    if self.replay(seed, first + done, done, events) != STATUS_DONE:
                        break
                else:
                    self.events += events
                if unlikely(done == replay_at):
                    replay_at = self.next_replay(first + done + 1) - first
                done += 1
        return done

    def next_replay(self, trial: int) -> int:
        """Return the first trial from `trial` on that is replayed if lanes have settled it.

        These are the multiples of REPLAY_EVERY, and the powers of two below REPLAY_EVERY.
        """
        multiple = trial + (-trial) % REPLAY_EVERY
        if trial > REPLAY_EVERY:
            return multiple
        power = 1
        while power < trial:
            power *= 2
        return min(power, multiple)

    def replay(self, seed: uint64, trial: int, row: int, events: int) -> int:
        """Run a trial that lanes have settled, event by event, and return its status.

        The status is STATUS_LANES_DIFFER if a column or the number of `events` differs from that of
        lanes. `row` then has the results of the event loop, and `lanes_row` has those of lanes.
        """
        for column in range(COLUMNS_SIZE):
            self.lanes_row[column] = self.columns[column * self.stride + row]
        events += self.events
        settles_first = self.settles_first
        settles_campaigns = self.settles_campaigns
        self.settles_first = 0
        self.settles_campaigns = 0
        self.run_trial(seed, trial)
        self.settles_first = settles_first
        self.settles_campaigns = settles_campaigns
        if self.status != STATUS_DONE:
            return self.status
        self.write_row(row)
        differs = events != self.events
        for column in range(COLUMNS_SIZE):
            differs |= self.lanes_row[column] != self.columns[column * self.stride + row]
        self.status = STATUS_LANES_DIFFER if differs else STATUS_DONE
        return self.status

    def run_trial(self, seed: uint64, trial: int) -> int:
        """Run one trial and return its status, which is STATUS_DONE if it has a result."""
        self.start_trial(seed, trial)
        self.is_fresh = 0
        if self.settles_first and not self.trace_buffer.enabled:
            self.is_fresh = self.undisturbed.settle_first()
        events = self.events
        while True:
            # Deliveries come before timers that are due at the same time.
            if self.queue.next_at <= self.timeouts.first_at:
                now = self.queue.next_at
                if now >= self.stop.until:
                    break
                self.now = now
                server = self.deliver_next()
            # The timer that was due first has been restarted.
            elif self.timeouts.first < 0:
                self.timeouts.find_first()
                continue
            else:
                now = self.timeouts.first_at
                server = self.timeouts.first
                if now >= self.stop.until:
                    break
                # The timer may expire later: its random timeout has yet to be drawn (timeouts.py).
                if self.timeouts.draw_pending[server]:
                    self.timeouts.deadline(server)
                    continue
                self.now = now
                server = self.fire_timer(server)
            if server >= 0:
                self.apply_effects(server, now)
            if unlikely(self.uses_slow_path):
                self.finish_event()
            events += 1
            if events & 4095 == 0:
                self.check_limits()
        self.finish_trial()
        if self.status == STATUS_RUNNING:
            self.status = STATUS_DONE
            self.events = events + self.quiet_time.events + self.undisturbed.events
        return self.status

    def finish_event(self) -> None:
        """Let a busy server continue with its queue, and trace the timers that were set."""
        if self.can_be_busy:
            self.server_queue.process_next(
                self.last_server, self.now, self.timeouts.start_number[self.last_server]
            )
        if self.trace_buffer.enabled:
            self.trace_timers(self.now)

    def finish_trial(self) -> None:
        """Complete the measurements of the trial."""
        self.stop.finish()
        self.counters.finish(self.stop.at_ns)
        if unlikely(self.availability.enabled):
            self.availability.finish(self.stop.at_ns)
            self.counters.unavailable_ns = self.availability.unavailable_ns
            self.counters.longest_outage_ns = self.availability.longest_outage_ns
        # Without this check, a trial that has just exceeded a limit would have a result.
        self.check_limits()

    def check_limits(self) -> None:
        """End the trial if it was cancelled or exceeded a limit, and set `status`."""
        if self.cancelled:
            self.status = STATUS_CANCELLED
        elif self.queue.overflowed or self.server_queue.overflowed or self.dynatune.overflowed:
            self.status = STATUS_QUEUE_FULL
        elif self.counters.overflowed or self.safety.overflowed:
            self.status = STATUS_TERMS_FULL
        elif self.trace_buffer.overflowed:
            self.status = STATUS_TRACE_FULL
        elif self.network.overflowed:
            self.status = STATUS_DELAY_FULL
        elif self.strategy.failed:
            self.status = STATUS_TIMEOUT_REFUSED
        elif self.raft.got_unknown or self.faults.has_unknown:
            self.status = STATUS_UNKNOWN_EVENT
        if self.status != STATUS_RUNNING:
            self.stop.end_now()

    # Events: deliveries and expired timers.

    def deliver_next(self) -> int:
        """Handle the next delivery. Return its server, or NONE if the state machine did not run."""
        packet = self.queue.pop()
        term = self.queue.term
        server = receiver_of(packet)
        if unlikely(self.uses_slow_path):
            if not self.accept(server, packet, term):
                return NONE
            if kind_of(packet) == PACKET_TIMER:
                self.on_timeout(server)
                return server
        self.raft.step(server, packet, term, self.now)
        return server

    def accept(self, server: int, packet: int, term: int) -> int:
        """Return whether the state machine can handle a delivery now.

        If not, it was handled here, was lost at a crashed server, or waits in the queue of a busy
        one.
        """
        if packet & TO_SEND:  # `server` may be a group.
            self.network.send_waiting(packet, term, self.now)
            return 0
        self.last_server = server
        if self.handle_internal_event(kind_of(packet), server, packet, term):
            return 0
        if self.has_faults and not self.network.alive[server]:
            self.network.drop(packet, term, self.now)
            return 0
        if self.can_be_busy:
            if packet & PROCESSED:
                self.server_queue.finish_processing(server)
            elif not self.server_queue.is_free(server, self.now):
                self.server_queue.enqueue(server, packet, term)
                return 0
        if self.trace_buffer.enabled and kind_of(packet) != PACKET_TIMER:
            self.trace_buffer.record_message(
                self.now, TRACE_RECEIVED, packet, term, self.raft.log[server]
            )
        if self.uses_dynatune:
            self.read_attachment(server, packet, term)
        return 1

    def read_attachment(self, server: int, packet: int, term: int) -> None:
        """Read the Dynatune data of a message. A leader uses only responses of its own term."""
        self.dynatune.read_attachment(packet)
        if (
            kind_of(packet) == PACKET_APPEND_RESPONSE
            and term == self.raft.term[server]
            and self.raft.role[server] == ROLE_LEADER
        ):
            self.timeouts.on_heartbeat_response(server, sender_of(packet), self.now)

    def handle_internal_event(self, kind: int, server: int, packet: int, term: int) -> int:
        """Handle a delivery that is neither a message nor a timer.

        Returns 0 if it is one of these, else 1.
        """
        if kind == PACKET_LEADER_READY:
            self.become_leader(server, term, self.now)
        elif kind == PACKET_FAULT:
            server = self.faults.fire(packet, self.now)
            self.availability.update(self.now)
            self.last_server = server if server >= 0 else self.last_server
        elif kind == PACKET_WRITE:
            if self.disks.is_write_due(server, payload_of(packet), self.now):
                # etcd sends an entry before it writes it (etcdserver/raft.go).
                if self.raft.role[server] == ROLE_LEADER:
                    self.replicate(server)
                self.disks.write(server, self.now)
                self.trace_write(server)
                if self.lease_holder.enabled:
                    self.availability.update_lease(self.now)
        elif kind == PACKET_CLIENT_APPEND:
            self.replicate(self.faults.find_leader())
        elif kind == PACKET_REPOLL:
            self.repoll(server, packet)
        else:
            return 0
        return 1

    def replicate(self, leader: int) -> None:
        """Let a leader that is not busy send a client's entry to its followers."""
        if leader != NONE and self.server_queue.is_idle(leader, self.now):
            self.raft.replicate(leader, self.now)
            self.network.send_outbox(self.now)

    def trace_write(self, server: int) -> None:
        """Trace a slow write of entries, which has just begun."""
        if self.trace_buffer.enabled:
            term = self.raft.term[server]
            end = self.server_queue.writing_until[server]
            self.trace_buffer.record(self.now, TRACE_WRITE, server, NONE, 0, term, 0, end)

    def repoll(self, server: int, packet: int) -> None:
        """Let a candidate send its vote requests again, or queue that if the server is busy.

        Does nothing if the candidacy has ended.
        """
        if packet & PROCESSED:
            self.server_queue.finish_processing(server)
        ballot = self.server_queue.candidacy_numbers[server]
        if payload_of(packet) != ballot or not self.raft.is_campaigning(server):
            return
        if (
            self.can_be_busy
            and not packet & PROCESSED
            and not self.server_queue.is_free(server, self.now)
        ):
            self.server_queue.enqueue(server, packet, 0)
            return
        self.raft.repoll(server, self.now)
        self.apply_effects(server, self.now)
        self.schedule_repoll(server, self.now)

    def schedule_repoll(self, server: int, now: int) -> None:
        """Schedule the next repoll of a candidate, `repoll_ns` after `now` by its clock."""
        at = now + to_int(self.repoll_ns * self.clock.rate[server])
        if self.clock.has_loop:
            at = self.clock.next_poll(server, at, now)
        ballot = self.server_queue.candidacy_numbers[server]
        self.queue.push(at, make_packet(PACKET_REPOLL, 0, server, ballot), 0)

    def fire_timer(self, server: int) -> int:
        """Handle an expired timer. Return `server`, or NONE if the state machine did not run.

        That is so if the server is busy and the timer waits, or if a heartbeat changes nothing. A
        polling loop may find another server's timer first; then that server is returned.
        """
        if unlikely(self.clock.has_loop):
            server = self.timeouts.next_in_turn(self.now)
        if self.can_be_busy:
            self.last_server = server
            if self.clock.tick_ns > 0 and self.server_queue.paused[server]:
                self.timeouts.suspend(server)
                return NONE
            if not self.server_queue.is_free(server, self.now):
                self.timeouts.stop(server)
                number = self.timeouts.start_number[server]
                self.server_queue.enqueue(server, make_packet(PACKET_TIMER, 0, server, number), 0)
                return NONE
        if unlikely(self.has_quiet_time) and self.quiet_time.skip(server, self.now):
            return NONE
        self.on_timeout(server)
        return server

    def on_timeout(self, server: int) -> None:
        """Let the state machine handle an expired timer.

        A follower's free-running timer may not count yet, and backoff may make the server wait.
        """
        if (
            unlikely(self.timeouts.free_running)
            and self.raft.role[server] == ROLE_FOLLOWER
            and not self.timeouts.is_overdue(server, self.now)
        ):
            self.raft.clear_outputs(self.now)
            return
        if unlikely(self.backoff.enabled) and not self.backoff.should_campaign(server, self.now):
            self.raft.clear_outputs(self.now)
            return
        if unlikely(self.trace_buffer.enabled):
            term = self.raft.term[server]
            role = self.raft.role[server]
            self.trace_buffer.record(self.now, TRACE_TIMEOUT, server, NONE, role, term, 0, 0)
        if (
            unlikely(self.clients_write)
            and self.raft.role[server] == ROLE_LEADER
            and not self.raft.is_transferring(server)
        ):
            self.raft.new_entries = self.disks.has_new_entries(self.now)
        self.raft.on_timeout(server, self.now)

    # The effects of a handler.

    @inline
    def apply_effects(self, server: int, now: int) -> None:
        """Do what the last handler asked for: persist state, restart the timer, send the message.

        Also checks safety and updates the measurements. The handler ran at `now` (ns).
        """
        at = now
        if unlikely(self.uses_slow_path):
            at = self.persist(server, now)
        term = self.raft.term[server]
        voted_for = self.raft.voted_for[server]
        if term != self.safety.term[server] or voted_for != self.safety.voted_for[server]:
            self.safety.check_change(server, term, voted_for)
        timer_events = self.raft.timer_events
        if timer_events:
            if unlikely(timer_events & (ON_CAMPAIGN | ON_PRE_CAMPAIGN)):
                self.counters.record_campaign(server, timer_events, term, now)
            if unlikely(self.raft.role[server] != self.safety.role[server]):
                self.change_role(server, at)
                if self.stop.ended:
                    return
            if timer_events & ON_HEARTBEAT_SENT and unlikely(self.has_writes):
                at = self.server_queue.persist_lead(server, self.raft.to_persist, at)
                self.disks.wait_for_write(server, at, now)
            started_at = at if at == now else self.timer_start(timer_events, now, at)
            self.timeouts.apply(server, timer_events, started_at)
            if unlikely(self.has_candidacy_rules):
                self.continue_candidacy(server, timer_events, at)
        if self.raft.has_message:
            if unlikely(at > now) and not self.sends_before_write(timer_events):
                self.network.send_outbox_later(at)
            elif not (
                timer_events & (ON_CAMPAIGN | ON_PRE_CAMPAIGN)
                and self.settles_campaigns
                and not self.trace_buffer.enabled
                and self.undisturbed.settle(server, now)
            ):
                self.network.send_outbox(now)
        if unlikely(timer_events & ON_CONTACT):
            self.on_leader_contact(server, term)

    def timer_start(self, timer_events: int, now: int, written_at: int) -> int:
        """Return when a server starts its timer that writes from `now` until `written_at` (ns).

        A server that is blocked starts it afterwards (hashicorp/raft), unless a candidate starts it
        first (LogCabin, `startNewElection`). If only its ticks stop, they delay the timer
        themselves (disks.py).
        """
        if self.server_queue.writes_block == WRITES_BLOCK_SENDING:
            return now
        is_candidate = timer_events & ON_CAMPAIGN and not timer_events & ON_HEARTBEAT_SENT
        return now if self.timer_before_write and is_candidate else written_at

    def sends_before_write(self, timer_events: int) -> int:
        """Return whether a candidate requests votes while it persists its own.

        braft does so (node.cpp).
        """
        return (
            self.overlapped_writes
            and timer_events & ON_CAMPAIGN
            and not timer_events & ON_HEARTBEAT_SENT
        )

    def persist(self, server: int, now: int) -> int:
        """Trace and persist what the handler changed. Return when the write is done, in ns."""
        if self.trace_buffer.enabled:
            term = self.raft.term[server]
            voted_for = self.raft.voted_for[server]
            if term != self.safety.term[server]:
                self.trace_buffer.record(now, TRACE_TERM, server, NONE, 0, term, 0, 0)
            elif voted_for == self.safety.voted_for[server]:
                voted_for = NONE
            if voted_for != NONE:
                self.trace_buffer.record(now, TRACE_VOTE, server, voted_for, 0, term, 0, 0)
            if self.raft.timer_events:
                self.trace_roles(server, now)
        if self.safety.keeps_votes:
            self.safety.check_vote(server, self.raft.term[server], self.raft.voted_for[server])
        if self.clients_write:
            self.disks.resume(server, now)
        at = now
        if self.has_writes and self.raft.to_persist:
            at = self.server_queue.persist(server, self.raft.to_persist, now)
            self.disks.wait_for_write(server, at, now)
        if self.server_queue.writes_block == WRITES_BLOCK_SENDING:
            at = max(at, self.server_queue.writing_until[server])
        return at

    def trace_roles(self, server: int, now: int) -> None:
        """Trace the roles that `server` took in the handler, one after the other.

        A candidate that campaigns again is traced as a new candidate.
        """
        before = self.safety.role[server]
        if self.raft.timer_events & ON_PRE_CAMPAIGN:
            self.trace_role(server, before, ROLE_PRE_CANDIDATE, now)
            before = ROLE_PRE_CANDIDATE
        if self.raft.timer_events & ON_CAMPAIGN:
            self.trace_role(server, before, ROLE_CANDIDATE, now)
            before = ROLE_CANDIDATE
        if self.raft.role[server] != before:
            self.trace_role(server, before, self.raft.role[server], now)

    def trace_role(self, server: int, before: int, role: int, now: int) -> None:
        """Trace a change of role from `before` to `role`."""
        self.trace_buffer.record(
            now, TRACE_ROLE, server, before, role, self.raft.term[server], 0, 0
        )

    def continue_candidacy(self, server: int, timer_events: int, at: int) -> None:
        """Update the backoff of `server`, and schedule its repolls if it is a candidate.

        A leader that missed its quorum looks again later.
        """
        if timer_events & ON_QUORUM_MISSED:
            key = random_key(DRAW_RECHECK, server)
            delay = self.distributions.sample(self.recheck, key, self.now)
            self.timeouts.start_fixed(server, delay, at)
        if self.backoff.enabled:
            self.backoff.on_timer_events(server, timer_events, self.now)
        if self.repoll_ns > 0 and timer_events & ON_CANDIDACY_CHANGED:
            self.server_queue.candidacy_numbers[server] += 1
            if self.raft.is_campaigning(server):
                self.schedule_repoll(server, at)

    def on_leader_contact(self, server: int, term: int) -> None:
        """Record that `server` follows the leader of `term`, and renew its lease."""
        if self.uses_leases:
            self.leases.renew(server, self.now)
        self.stop.record_follower(server, self.raft.leader[server], term, self.now)

    def change_role(self, server: int, at: int) -> None:
        """Record a new role of `server`.

        A new leader takes over at `at` (ns), when its vote for itself is persisted.
        """
        before = self.safety.role[server]
        role = self.raft.role[server]
        self.safety.role[server] = role
        if before == ROLE_LEADER:
            self.counters.record_step_down(self.now)
            self.stop.record_step_down(server)
            if self.availability.enabled:
                self.availability.update(self.now)
        if role == ROLE_LEADER:
            if unlikely(self.catch_up_ns > 0):
                at = max(at, self.caught_up_at(server))
            if at > self.now:
                self.queue.push(
                    at, make_packet(PACKET_LEADER_READY, 0, server, 0), self.raft.term[server]
                )
            else:
                self.become_leader(server, self.raft.term[server], at)

    def caught_up_at(self, server: int) -> int:
        """Return until when a new leader waits for the old one (MongoDB, primary catch-up), or 0.

        It learns at once from a live one that it has nothing more, and from the host of a crashed
        one that nobody is there. A paused one, or one behind a cut, does not answer.
        """
        until = 0
        for i in range(self.nodes):
            if (
                i != server
                and self.raft.role[i] == ROLE_LEADER
                and (
                    self.server_queue.paused[i]
                    or not self.network.can_reach(server, i)
                    or not self.network.can_reach(i, server)
                )
            ):
                until = self.raft.contact[server] + self.catch_up_ns
        return until

    def become_leader(self, server: int, term: int, at: int) -> None:
        """Record a leader that takes over at `at` (ns), and check that it was elected."""
        if self.clients_write:
            # Clients could not write without a leader.
            self.disks.has_new_entries(at)
        first_of_term = self.safety.check_leader(server, term, self.raft.votes_granted[server])
        self.counters.record_leader(first_of_term, at)
        self.stop.record_leader(server, term, at)
        if unlikely(self.availability.enabled):
            self.availability.update(at)

    def write_row(self, trial: int) -> None:
        """Write the results of the trial that just ended to the columns, at index `trial`."""
        changes = self.counters.leaders_elected - 1 + self.crash
        self.write_value(COLUMN_ELECTION_MS, trial, self.stop.election_ns)
        self.write_value(COLUMN_DETECT_MS, trial, self.counters.detect_ns)
        self.write_value(COLUMN_FOLLOWED_MS, trial, self.stop.followed_ns)
        self.write_value(COLUMN_CAMPAIGNS, trial, self.counters.campaigns)
        self.write_value(COLUMN_PRE_CAMPAIGNS, trial, self.counters.pre_campaigns)
        self.write_value(COLUMN_TERMS, trial, self.counters.distinct_terms)
        self.write_value(
            COLUMN_SPLIT_TERMS, trial, self.counters.distinct_terms - self.counters.led_terms
        )
        self.write_value(COLUMN_FIRST_TERM_CANDIDATES, trial, self.counters.first_term_candidates)
        self.write_value(COLUMN_MESSAGES, trial, self.network.sent)
        self.write_value(COLUMN_LOST, trial, self.network.lost)
        self.write_value(COLUMN_LEADER, trial, self.stop.winner)
        self.write_value(COLUMN_LEADER_CHANGES, trial, changes if changes > 0 else 0)
        self.write_value(COLUMN_UNAVAILABLE_MS, trial, self.counters.unavailable_ns)
        self.write_value(COLUMN_CENSORED, trial, self.stop.censored)
        self.write_value(COLUMN_VIOLATIONS, trial, self.safety.violations)
        self.write_value(COLUMN_SPLIT_FIRST_TERM, trial, self.is_first_term_split())
        self.write_value(COLUMN_NEEDLESS_CAMPAIGNS, trial, self.counters.needless_campaigns)
        self.write_value(COLUMN_LONGEST_OUTAGE_MS, trial, self.counters.longest_outage_ns)
        self.write_value(COLUMN_LOST_LEASES, trial, self.lease_holder.lost_leases)
        self.write_value(COLUMN_LEASELESS_MS, trial, self.lease_holder.leaseless_ns)

    def is_first_term_split(self) -> int:
        """Return whether the first term had no leader.

        A `steady` trial without a campaign has no first term, so that it cannot be split.
        """
        if unlikely(self.steady) and self.counters.campaigns == 0:
            return 0
        return not self.safety.had_leader(self.counters.first_term)

    def write_value(self, column: int, trial: int, value: int) -> None:
        """Write one value to the columns."""
        self.columns[column * self.stride + trial] = value
