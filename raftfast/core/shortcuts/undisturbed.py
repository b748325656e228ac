"""Undisturbed campaigns: a shortcut that computes a campaign without the event queue.

Usually nothing else happens during a campaign: no other timer expires, and the only messages in
flight are the requests and their responses. The outcome of such a campaign can be computed
directly, which is called *settling* it. Random numbers depend on their key and ordinal (rng.py) and
not on when they are drawn. All results are therefore bit-for-bit identical to the event loop's.

`Undisturbed.settle` settles a campaign if all of these conditions hold:

- The queue is empty when the campaign starts, and each message of the campaign arrives exactly
  once, in any order.
- No server's timer expires during the campaign. A timer does not count if its server votes in time
  and thereby restarts it.
- The campaign is too short for any timer to both start and expire during it.
- The campaign wins the election or loses its pre-vote. Refusing a pre-vote changes no state. After
  a lost election, however, voters may be in a new term, and the next candidate is unknown.
- No server has a higher term than the candidate.
- No other delivery coincides with the end of the campaign, unless their order is irrelevant.

In all other cases the shortcut changes nothing, and the event loop simulates the campaign. Even
with the shortcut, the state machine (raft.py) decides each vote, and safety.py checks the leader.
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
    """Computes undisturbed campaigns directly.

    This requires `is_supported`, which depends on the servers, and `Network.delivers_all`.
    """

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
        self.is_supported = 0
        self.longest_ns = 0  # the longest campaign during which no timer can both start and expire
        self.voting_restarts = 0  # 1 if granting a vote restarts the voter's timer
        self.events = 0  # the number of events settled in this trial
        # The current campaign: its term, whether it begins with a pre-vote, how many responses are
        # sent and how many messages are delivered before it ends, and how many servers are running.
        self.term = 0
        self.has_pre_vote = 0
        self.sent = 0
        self.delivered = 0
        self.running = 0
        # For each server, when it receives the vote request and when the candidate receives its
        # response (or NEVER). The `pre_` arrays hold the same times for the pre-vote. `votes_at`
        # holds the arrival times of the earliest votes that form a quorum.
        self.asked_at = [0] * SERVERS_SIZE
        self.answered_at = [0] * SERVERS_SIZE
        self.granted = [0] * SERVERS_SIZE
        self.pre_asked_at = [0] * SERVERS_SIZE
        self.pre_answered_at = [0] * SERVERS_SIZE
        self.votes_at = [0] * SERVERS_SIZE

    def configure(self, config: EngineConfig, has_optional_features: int) -> None:
        """Determine whether campaigns under `config` can be settled, and how long they may last."""
        self.is_supported = int(
            not config.every_event
            and not has_optional_features
            and self.raft.quorum > 1
            and not config.voting.wait_for
            # Custom strategies and detectors can produce timeouts of any length.
            and not config.strategy.kind
            and not config.detector
        )
        shortest = min(config.timeout_ranges[0::2] + config.timers.first_ranges[0::2])
        # If the clock counts ticks, a timeout can expire early, but not before half of its nominal
        # length.
        shortest_ns = shortest // 2 * max(config.tick_ns, 1)
        self.longest_ns = int(shortest_ns * (1.0 - 1e-6 * config.drift_ppm))
        restarts = (self.timeouts.redraw_on | self.timeouts.restart_on) & ON_VOTE_GRANTED
        self.voting_restarts = int(restarts > 0)

    def settle_first(self) -> int:
        """Settle a trial's first campaign in advance, if that campaign decides the trial.

        Returns 0 if the campaign cannot be settled. In either case, the state of the servers does
        not change.
        """
        if self.timeouts.first < 0:
            self.timeouts.find_first()
        server = self.timeouts.first
        now = self.timeouts.first_at
        self.term = self.raft.term[server] + self.raft.term_step[server]
        self.has_pre_vote = self.raft.pre_vote > 0
        return self.is_alone(server, now) and self.decide(server, now, 1)

    def settle(self, server: int, now: int) -> int:
        """Settle the campaign that `server` began at `now` (ns). Its request is in the outbox.

        If the campaign cannot be settled, this method changes nothing and returns 0.
        """
        if self.queue.next_at != NEVER or not self.is_alone(server, now):
            return 0
        self.term = self.raft.out_term
        self.has_pre_vote = kind_of(self.raft.out_packet) == PACKET_PRE_VOTE_REQUEST
        return self.decide(server, now, 0)

    def is_alone(self, server: int, now: int) -> int:
        """Return whether no other timer expires before the first request can arrive.

        This check is cheap, and detects most campaigns that cannot be settled.
        """
        until = now + self.network.shortest_latency
        others = 0
        for i in range(self.nodes):
            others += self.timeouts.due[i] <= until
        return others == (self.timeouts.due[server] <= until)

    def decide(self, server: int, now: int, is_first: int) -> int:
        """Compute the outcome of a campaign, and return whether the campaign was settled.

        `is_first` is 1 for a call from `settle_first`. In that case, the campaign has not been
        counted yet and is settled only if it elects a leader.
        """
        votes_at = now
        if self.has_pre_vote:
            votes_at = self.ask(PACKET_PRE_VOTE_REQUEST, server, now)
            for i in range(self.nodes):
                self.pre_asked_at[i] = self.asked_at[i]
                self.pre_answered_at[i] = self.answered_at[i]
            if votes_at == NEVER:
                return not is_first and self.lose_pre_vote(server)
        return self.stop.ends_with_leader and self.win(server, now, votes_at, is_first)

    def ask(self, kind: int, server: int, at: int) -> int:
        """Request votes or pre-votes at `at`; return the time at which `server` has a quorum, or
        NEVER.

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
        self.raft.set_time(at)
        if kind == PACKET_PRE_VOTE_REQUEST:
            return self.raft.answer_pre_vote(server, sender, self.term, log)
        if self.raft.sticky and self.raft.protects_leader(server, sender, log):
            return ANSWER_SILENT if self.raft.silent_refusals else ANSWER_REFUSED
        return (
            ANSWER_GRANTED
            if self.raft.grants_vote(server, sender, self.term, log)
            else ANSWER_REFUSED
        )

    def win(self, server: int, began_at: int, now: int, is_first: int) -> int:
        """Make `server` win the election that it starts at `now`, if nothing disturbs it.

        The campaign began at `began_at`, which is earlier than `now` if it included a pre-vote.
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
        """Count the election's messages, and return the votes cast before the candidate wins.

        Returns 0 if the number is uncertain, because a timer expires during the election or another
        event happens exactly at `won_at`.
        """
        # With constant latencies, the last responses arrive together. Count them in order until the
        # candidate has a quorum.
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

        Returns 0 if a message arrives exactly at `won_at`, or if a request might get a different
        response because the server has already voted.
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
        """Settle a pre-vote that fails to reach a quorum, if it ends before any timer expires."""
        refusals = 0
        end = 0
        for i in range(self.nodes):
            if self.asked_at[i] != NEVER:
                answered_at = self.answered_at[i]
                refusals += answered_at != NEVER and not self.granted[i]
                last = self.asked_at[i] if answered_at == NEVER else answered_at
                end = last if last > end else end
        # Leave the campaign to the event loop if the candidate learns that it has lost, because it
        # may react to the loss.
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
