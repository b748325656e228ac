"""Undisturbed campaigns: who answers a candidate, and when, without the event queue.

While a campaign runs, most often nothing else happens: no other timer expires, and no message is on
its way but the requests and their answers. Then it is known at once how the campaign ends. Random
numbers depend on their key and ordinal (rng.py), not on when they are drawn, so every result is the
same as with one event after the other, to the last bit.

`Undisturbed.settle` applies to a campaign

- at whose start nothing is in the queue, and whose messages all arrive, once, in any order;
- during which no server's timer expires, unless the server has voted before and started it anew;
- that is over before a timer which starts during it can expire;
- that wins, or loses its pre-vote: who refuses a pre-vote changes nothing, but who refuses a vote
  may have a new term, and nobody knows who campaigns next;
- in which no server has a higher term than the candidate;
- whose end does not coincide with another delivery, if their order would matter.

In any other case it changes nothing, and the event loop does everything. The state machine decides
about each vote (raft.py), and safety.py checks the leader.
"""

from __future__ import annotations

from ..config import EngineConfig
from ..constants import *
from ..measurement.counters import Counters
from ..measurement.safety import Safety
from ..measurement.stop import Stop
from ..primitives.functions import *
from ..protocol.timeouts import Timeouts
from ..world.network import Network


class Undisturbed:
    """Settles the campaigns of one ensemble. `enabled` is 0 if that is never possible."""

    def __init__(
        self, timeouts: Timeouts, network: Network, safety: Safety, counters: Counters, stop: Stop
    ) -> None:
        self.network = network
        self.queue = self.network.queue
        self.raft = self.network.raft
        self.timeouts = timeouts
        self.safety = safety
        self.counters = counters
        self.stop = stop
        self.nodes = self.network.nodes
        self.enabled = 0
        self.longest_ns = 0  # of a campaign during which no timer can start and expire
        self.voting_restarts = 0  # a server that votes starts its timer anew
        self.events = 0  # settled in this trial
        # Of the present campaign: its term, whether it begins with pre-votes, and until its end the
        # answers that are sent, all messages that arrive, and the servers that run.
        self.term = 0
        self.has_pre_vote = 0
        self.sent = 0
        self.delivered = 0
        self.running = 0
        # When each server gets the request for its vote and the candidate its answer, or NEVER; the
        # same for pre-votes; and the earliest votes that make a quorum.
        self.asked_at = [0] * SERVERS_SIZE
        self.answered_at = [0] * SERVERS_SIZE
        self.granted = [0] * SERVERS_SIZE
        self.pre_asked_at = [0] * SERVERS_SIZE
        self.pre_answered_at = [0] * SERVERS_SIZE
        self.votes_at = [0] * SERVERS_SIZE

    def configure(self, config: EngineConfig, has_optional_features: int) -> None:
        """Find out which campaigns of `config`, an `EngineConfig`, can be settled."""
        self.enabled = int(
            not config.every_event
            and not has_optional_features
            and self.network.delivers_all()
            and config.writes.interval == NONE
            and self.raft.vote_targets == ALL_PEERS
            and self.raft.quorum > 1
            and not config.voting.wait_for
            and not config.terms
            and not config.polled_by_loop
            # A refusal by a longer log then has other effects than those of the paper.
            and not (config.logs_can_differ and config.voting.ignores_shorter_logs)
            and not (config.logs_can_differ and config.voting.reports_outdated_log)
            # They can draw timeouts of any length.
            and not config.strategy.kind
            and not config.detector
        )
        shortest = min(config.timeout_ranges[0::2] + config.timers.first_ranges[0::2])
        # By a clock that ticks, a timeout can be shorter, but not by half.
        shortest_ns = shortest // 2 * max(config.tick_ns, 1)
        self.longest_ns = int(shortest_ns * (1.0 - 1e-6 * config.drift_ppm))
        restarts = (self.timeouts.redraw_on | self.timeouts.restart_on) & ON_VOTE_GRANTED
        self.voting_restarts = int(restarts > 0 and not self.timeouts.free_running)

    def settle_first(self) -> int:
        """Settle the first campaign of a trial before it begins, if it decides the trial.

        Returns 0 if that is not possible. The servers stay as they are in both cases.
        """
        if self.timeouts.first < 0:
            self.timeouts.find_first()
        server = self.timeouts.first
        now = self.timeouts.first_at
        self.term = self.raft.term[server] + self.raft.term_step[server]
        self.has_pre_vote = self.raft.pre_vote > 0
        return now < self.stop.until and self.is_alone(server, now) and self.decide(server, now, 1)

    def settle(self, server: int, now: int) -> int:
        """Settle the campaign that `server` began at `now` (ns), whose request is in the outbox.

        Returns 0 if that is not possible, and then changes nothing.
        """
        if self.queue.next_at != NEVER or not self.is_alone(server, now):
            return 0
        self.term = self.raft.out_term
        self.has_pre_vote = kind_of(self.raft.out_packet) == PACKET_PRE_VOTE_REQUEST
        return self.decide(server, now, 0)

    def is_alone(self, server: int, now: int) -> int:
        """Return whether no other timer expires before the first request can arrive.

        This costs little, and finds most campaigns that are disturbed.
        """
        until = now + self.network.shortest_latency
        others = 0
        for i in range(self.nodes):
            others += self.timeouts.due[i] <= until
        return others == (self.timeouts.due[server] <= until)

    def decide(self, server: int, now: int, is_first: int) -> int:
        """Do what `settle` does.

        If the campaign `is_first`, nothing is counted yet, and only a leader settles it.
        """
        votes_at = now
        if self.has_pre_vote:
            votes_at = self.ask(PACKET_PRE_VOTE_REQUEST, server, now)
            for i in range(self.nodes):
                self.pre_asked_at[i] = self.asked_at[i]
                self.pre_answered_at[i] = self.answered_at[i]
            if votes_at == NEVER:
                return not is_first and self.lose_pre_vote(server)
        return (
            votes_at >= 0
            and self.stop.ends_with_leader
            and self.win(server, now, votes_at, is_first)
        )

    def ask(self, kind: int, server: int, at: int) -> int:
        """Request votes or pre-votes at `at`; return when `server` has a quorum, or NEVER.

        Returns -1 if another server has a higher term.
        """
        needed = self.raft.quorum - 1
        for j in range(needed):
            self.votes_at[j] = NEVER
        ordinal = self.network.count_of(make_packet(kind, server, 0, 0))
        for i in range(self.nodes):
            self.granted[i] = 0
            if i == server or not self.network.alive[i]:
                self.asked_at[i] = NEVER
                self.answered_at[i] = NEVER
                continue
            if self.raft.term[i] > self.raft.term[server]:
                return -1
            asked_at = at + self.network.latency_of(make_packet(kind, server, i, 0), ordinal)
            self.asked_at[i] = asked_at
            answer = self.answer_of(kind, i, server, asked_at)
            if answer == ANSWER_SILENT:
                self.answered_at[i] = NEVER
                continue
            response = make_packet(kind + 1, i, server, 0)
            vote_at = asked_at + self.network.latency_of(response, self.network.count_of(response))
            self.answered_at[i] = vote_at
            if answer == ANSWER_GRANTED:
                self.granted[i] = 1
                for j in range(needed):
                    earlier = self.votes_at[j]
                    self.votes_at[j] = vote_at if vote_at < earlier else earlier
                    vote_at = earlier if vote_at < earlier else vote_at
        return self.votes_at[needed - 1]

    def answer_of(self, kind: int, server: int, sender: int, at: int) -> int:
        """Return how `server` answers a request that arrives at `at`, as an ANSWER_ constant."""
        log = self.raft.log[sender]
        self.raft.now = at
        if kind == PACKET_PRE_VOTE_REQUEST:
            return self.raft.answer_pre_vote(server, sender, self.term, log)
        if self.raft.sticky and self.raft.protects_leader(server, sender):
            return ANSWER_SILENT if self.raft.silent_refusals else ANSWER_REFUSED
        return (
            ANSWER_GRANTED
            if self.raft.grants_vote(server, sender, self.term, log)
            else ANSWER_REFUSED
        )

    def win(self, server: int, began_at: int, now: int, is_first: int) -> int:
        """Let `server` win the votes that it requests at `now`, if nothing disturbs its campaign.

        That began at `began_at`: earlier than `now` if there were pre-votes.
        """
        won_at = self.ask(PACKET_VOTE_REQUEST, server, now)
        if won_at < 0 or won_at - began_at > self.longest_ns or won_at >= self.stop.until:
            return 0
        self.sent = 0
        self.delivered = 0
        votes = self.count_votes(won_at)
        if votes == 0 or (self.has_pre_vote and not self.count_pre_vote(won_at)):
            return 0

        requests = 1 + self.has_pre_vote
        self.network.sent += requests * (self.nodes - 1) + self.sent
        self.network.lost += requests * (self.nodes - self.running)
        self.events += self.delivered
        if is_first:
            self.events += 1
            if self.has_pre_vote:
                self.counters.record_campaign(server, ON_PRE_CAMPAIGN, self.term, began_at)
        if is_first or self.has_pre_vote:
            self.counters.record_campaign(server, ON_CAMPAIGN, self.term, now)
        self.safety.set_votes(server, self.term, votes)
        first_of_term = self.safety.check_leader(server, self.term, self.raft.quorum)
        self.safety.set_votes(server, NO_TERM, 0)
        self.counters.record_leader(first_of_term, won_at)
        self.stop.record_leader(server, self.term, won_at)
        return 1

    def count_votes(self, won_at: int) -> int:
        """Return how many have voted for the candidate when it wins; also count the messages.

        Returns 0 if that is not certain, as a timer expires, or something else happens at `won_at`.
        """
        # Of the last answers, which arrive together if latencies are constant, those in order count
        # until there is a quorum.
        last_votes = 0
        for i in range(self.raft.quorum - 1):
            last_votes += self.votes_at[i] == won_at
        last_asked_at = NEVER
        votes = 1
        self.running = 1
        for i in range(self.nodes):
            asked_at = self.asked_at[i]
            if asked_at == NEVER:
                continue
            self.running += 1
            answered_at = self.answered_at[i]
            timer_until = won_at
            if asked_at < won_at:
                self.delivered += 1
                self.sent += answered_at != NEVER
                votes += self.granted[i]
                if self.granted[i] & self.voting_restarts:
                    timer_until = asked_at
            if self.timeouts.due[i] < timer_until and self.timeouts.deadline(i) < timer_until:
                return 0
            self.delivered += answered_at < won_at
            if answered_at == won_at:
                if last_asked_at != NEVER and asked_at != last_asked_at:
                    return 0
                last_asked_at = asked_at
                self.delivered += last_votes > 0
                last_votes -= self.granted[i]
            if asked_at == won_at:
                return 0
        return votes

    def count_pre_vote(self, won_at: int) -> int:
        """Count the messages of the pre-vote that arrive before `won_at`.

        Returns 0 if one arrives then, or may get another answer because the server has voted.
        """
        for i in range(self.nodes):
            asked_at = self.pre_asked_at[i]
            answered_at = self.pre_answered_at[i]
            if asked_at == NEVER:
                continue
            if asked_at == won_at or answered_at == won_at:
                return 0
            if answered_at == NEVER and asked_at >= self.asked_at[i]:
                return 0
            self.sent += asked_at < won_at and answered_at != NEVER
            self.delivered += (asked_at < won_at) + (answered_at < won_at)
        return 1

    def lose_pre_vote(self, server: int) -> int:
        """Count the messages of a pre-vote without a quorum, if it ends before the next timer."""
        refusals = 0
        end = 0
        for i in range(self.nodes):
            if self.asked_at[i] != NEVER:
                answered_at = self.answered_at[i]
                refusals += answered_at != NEVER and not self.granted[i]
                last = self.asked_at[i] if answered_at == NEVER else answered_at
                end = last if last > end else end
        # A candidate that knows that it has lost may do something about it.
        if self.raft.counts_refusals and refusals > self.raft.voters - self.raft.quorum:
            return 0
        if end >= self.stop.until:
            return 0
        for i in range(self.nodes):
            if self.timeouts.due[i] < end and self.timeouts.deadline(i) < end:
                return 0
        self.network.next_ordinal(make_packet(PACKET_PRE_VOTE_REQUEST, server, 0, 0))
        self.network.sent += self.nodes - 1
        for i in range(self.nodes):
            if i == server:
                continue
            if self.asked_at[i] == NEVER:
                self.network.lost += 1
                continue
            self.events += 1
            if self.answered_at[i] != NEVER:
                self.network.next_ordinal(make_packet(PACKET_PRE_VOTE_RESPONSE, i, 0, 0))
                self.network.sent += 1
                self.events += 1
        return 1
