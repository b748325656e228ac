"""Computes one round of an election, in which any number of servers campaign for the same term.

A *round* begins when a timer expires while no message is in transit, and ends when its last message
has arrived. In a round, a server can do three things, in this order: its timer expires, it enters
the term, and it votes or is rejected. Each server's steps depend on the other servers, so `play`
guesses the times and recomputes them until they no longer change. Every request takes time, so the
only fixed point is the set of times that the event loop would compute.

A lane is *unsure* if a server does more than that, or if the order of two simultaneous events would
matter. The event loop then runs the whole trial. An event that does not happen has a time of LATE.
"""

from ...config import LaneConfig
from ...constants import *
from ...primitives.functions import inline
from ...primitives.vectors import (
    Ints,
    Mask,
    all_lanes,
    any_lane,
    earlier,
    every,
    later,
    negated,
    no_lanes,
    ones,
    pick,
)
from ..lanes.rules import LaneRules
from .messages import LaneRoundMessages
from .servers import LaneRoundServers


class LaneRoundElection:
    """Plays a round in each lane of a vector (vectors.py). All times are in ns."""

    def __init__(self, servers: LaneRoundServers, config: LaneConfig) -> None:
        self.servers = servers
        self.rules = LaneRules(config)
        self.pre_votes = LaneRoundMessages(servers, PACKET_PRE_VOTE_REQUEST)
        self.votes = LaneRoundMessages(servers, PACKET_VOTE_REQUEST)
        self.slots = self.servers.slots
        self.limit_ns = config.limit_ns
        self.tcp = config.tcp
        self.pre_vote = config.pre_vote
        self.refuses_new_term = config.refuses_new_term
        self.restart_on_response = config.restart_on_response
        self.ignores_responses = config.ignores_responses
        self.pre_votes_own_term = config.pre_votes_own_term

        # What each server does. `entered_at` is -LATE for a server that is already in the term.
        self.may_expire_at: list[Ints] = [0] * ROUND_SERVERS
        self.entered_before: list[Ints] = [0] * ROUND_SERVERS  # -LATE or LATE
        self.denies_until: list[Ints] = [0] * ROUND_SERVERS
        self.expired_at: list[Ints] = [0] * ROUND_SERVERS
        self.first_asked_at: list[Ints] = [0] * ROUND_SERVERS  # by a request that raises the term
        self.raised_at: list[Ints] = [0] * ROUND_SERVERS  # by the response to a pre-vote request
        self.entered_at: list[Ints] = [0] * ROUND_SERVERS
        self.voted_at: list[Ints] = [0] * ROUND_SERVERS
        self.rejected_at: list[Ints] = [0] * ROUND_SERVERS
        self.decision: list[Ints] = [0] * ROUND_CELLS  # to each pre-vote request
        self.has_tie: Mask = no_lanes()  # in the latest guess

        # The results, which are valid unless the lane is unsure.
        self.is_unsure: Mask = no_lanes()
        self.began_at = every(0)
        self.term = every(0)
        self.leader = every(0)  # the winner, or NONE
        self.until = every(0)  # when the trial ends, as far as this round can tell
        self.last_at = every(0)  # when the round ends
        self.sent = every(0)
        self.lost = every(0)
        self.events = every(0)  # without the expiries in `expired_at`

    def start_trials(self, starts: Mask) -> None:
        """Start new trials in the lanes in which `starts` is true."""
        self.servers.start_trials(starts)
        self.votes.start_trials(starts)
        self.pre_votes.start_trials(starts)

    def play(self, highest_term: Ints) -> None:
        """Play the next round. `highest_term` is the highest term of any server."""
        self.begin(highest_term)
        has_changed: Mask = all_lanes()
        for _ in range(ROUND_GUESSES):
            has_changed = self.guess_again()
            if not any_lane(has_changed):
                break
        self.is_unsure |= has_changed | self.has_tie
        self.cast_votes()
        self.count_messages(self.collect_votes())
        self.update_servers()
        self.is_unsure |= self.servers.is_unsure

    @inline
    def begin(self, highest_term: Ints) -> None:
        """Find the term of the round and the timers that may expire, and make the first guess."""
        began_at = every(LATE)
        term = every(0)
        for slot in range(self.slots):
            due = self.servers.due[slot]
            term = pick(due < began_at, self.servers.next_term(slot), term)
            began_at = earlier(began_at, due)
        self.began_at = began_at
        self.term = term
        self.is_unsure = no_lanes()
        self.is_unsure |= term < highest_term
        self.votes.draw_requests()
        # Any horizon gives exact results, because `update_servers` checks all other timers.
        horizon = began_at + 3 * self.votes.longest
        if self.pre_vote:
            self.pre_votes.draw_requests()
            horizon += 3 * self.pre_votes.longest
        for slot in range(self.slots):
            due = self.servers.due[slot]
            current_term = self.servers.term[slot]
            may_expire = (due <= horizon) & (self.servers.next_term(slot) == term)
            self.may_expire_at[slot] = pick(may_expire, due, LATE)
            self.expired_at[slot] = self.may_expire_at[slot]
            # If terms are skipped, a response to a pre-vote request can carry a term in between.
            if self.servers.has_steps and self.pre_vote:
                self.is_unsure |= may_expire & (current_term < highest_term)
            self.entered_before[slot] = pick(current_term == term, -LATE, LATE)
            self.entered_at[slot] = self.entered_before[slot]
            self.first_asked_at[slot] = every(LATE)
            self.raised_at[slot] = every(LATE)
            self.denies_until[slot] = self.rules.denies_until(
                PACKET_VOTE_REQUEST, self.servers.heard[slot], self.servers.forgets_at(slot)
            )

    # Which servers campaign, and when each server enters the term.

    @inline
    def guess_again(self) -> Mask:
        """Recompute the times from the last guess, and return the lanes in which they changed."""
        self.has_tie = no_lanes()
        if self.pre_vote:
            self.decide_pre_votes()
            for competitor in range(self.slots):
                self.collect_pre_votes(competitor)
        else:
            for competitor in range(self.slots):
                self.votes.sent_at[competitor] = self.expired_at[competitor]
        has_changed = no_lanes()
        for slot in range(self.slots):
            first = every(LATE)
            for i in range(self.slots - 1):
                asked_at = self.votes.deliver(self.votes.other(slot, i), slot)
                first = earlier(first, pick(asked_at < self.denies_until[slot], LATE, asked_at))
            expired_at = pick(self.may_expire_at[slot] < first, self.may_expire_at[slot], LATE)
            entered_at = earlier(first, earlier(self.votes.sent_at[slot], self.raised_at[slot]))
            entered_at = earlier(entered_at, self.entered_before[slot])
            has_changed |= expired_at != self.expired_at[slot]
            if self.pre_vote:
                has_changed |= entered_at != self.entered_at[slot]
                has_changed |= first != self.first_asked_at[slot]
            self.expired_at[slot] = expired_at
            self.first_asked_at[slot] = first
            self.entered_at[slot] = entered_at
        return has_changed

    def decide_pre_votes(self) -> None:
        """Send the pre-vote requests, and the responses that `decide_pre_vote` would give."""
        has_tie = no_lanes()
        takes_own_term = every(self.pre_votes_own_term) > 0
        for slot in range(self.slots):
            self.pre_votes.sent_at[slot] = self.expired_at[slot]
        for slot in range(self.slots):
            entered_at = self.entered_at[slot]
            forgets_at = earlier(self.servers.forgets_at(slot), entered_at)
            heard = self.servers.heard[slot]
            denies_until = self.rules.denies_until(PACKET_PRE_VOTE_REQUEST, heard, forgets_at)
            for i in range(self.slots - 1):
                competitor = self.votes.other(slot, i)
                cell = self.votes.cell(competitor, slot)
                asked_at = self.pre_votes.deliver(competitor, slot)
                has_tie |= (asked_at == entered_at) & (asked_at < LATE)
                responds = self.rules.responds(asked_at, denies_until)
                self.pre_votes.replied_at[cell] = pick(responds, asked_at, LATE)
                decision = pick(asked_at < denies_until, VOTE_DENIED, VOTE_GRANTED)
                raises = (entered_at < asked_at) & negated(takes_own_term)
                self.decision[cell] = pick(raises, VOTE_HIGHER_TERM, decision)
        self.pre_votes.send_responses()
        self.has_tie |= has_tie

    @inline
    def collect_pre_votes(self, competitor: int) -> None:
        """Find when a pre-candidate campaigns, or learns of the term from a response."""
        needed = self.rules.needed
        self.rules.clear_responses(needed)
        raised = every(LATE)
        denials = every(0)
        for i in range(self.slots - 1):
            slot = self.votes.other(competitor, i)
            cell = self.votes.cell(competitor, slot)
            place = self.votes.place_of(self.pre_votes.response_at[cell], slot, self.began_at)
            decision = self.decision[cell]
            self.rules.add_response(needed, pick(decision == VOTE_GRANTED, place, LATE))
            raised = earlier(raised, pick(decision == VOTE_HIGHER_TERM, place, LATE))
            denials += ones((decision == VOTE_DENIED) & (place < LATE))
        if self.ignores_responses:
            raised = every(LATE)
        # A pre-candidate that is rejected would take a step that a round does not have.
        self.has_tie |= denials >= self.rules.rejections
        quorum = self.rules.enough_at(needed)
        at = self.votes.time_of(earlier(quorum, raised), self.began_at)
        self.has_tie |= (at == self.first_asked_at[competitor]) & (at < LATE)
        if any_lane((raised < LATE) & (quorum < LATE)):
            self.has_tie |= self.pre_votes.has_unknown_order(competitor, at)
        at = pick(at < self.first_asked_at[competitor], at, LATE)
        self.votes.sent_at[competitor] = pick(quorum < raised, at, LATE)
        self.raised_at[competitor] = pick(quorum < raised, LATE, at)

    # The votes.

    @inline
    def cast_votes(self) -> None:
        """Find the request that gets each server's vote, and send all responses."""
        for slot in range(self.slots):
            entered_at = self.entered_at[slot]
            denies_until = self.denies_until[slot]
            has_voted = (entered_at == -LATE) & (self.servers.has_voted[slot] != 0)
            is_free = negated(has_voted) & (self.votes.sent_at[slot] == LATE)
            denied_at = every(-LATE)
            if self.refuses_new_term:
                was_campaigning = self.servers.role[slot] != ROLE_FOLLOWER
                is_campaigning = was_campaigning | (self.expired_at[slot] < LATE)
                denied_at = pick(is_campaigning, entered_at, -LATE)
            voted_at = every(LATE)
            for i in range(self.slots - 1):
                cell = self.votes.cell(self.votes.other(slot, i), slot)
                asked_at = self.votes.asked_at[cell]
                responds = self.rules.responds(asked_at, denies_until)
                self.votes.replied_at[cell] = pick(responds, asked_at, LATE)
                grants = (asked_at >= denies_until) & (asked_at != denied_at)
                voted_at = earlier(voted_at, pick(grants, asked_at, LATE))
            self.voted_at[slot] = pick(is_free, voted_at, LATE)
            self.check_competing_requests(slot, is_free)
        self.votes.send_responses()

    @inline
    def check_competing_requests(self, slot: int, is_free: Mask) -> None:
        """Check that no two requests arrive together and compete for a server's term or vote."""
        entered_at = self.entered_at[slot]
        voted_at = self.voted_at[slot]
        entering = every(0)
        voting = every(0)
        for i in range(self.slots - 1):
            asked_at = self.votes.asked_at[self.votes.cell(self.votes.other(slot, i), slot)]
            entering += ones(asked_at == entered_at)
            voting += ones(asked_at == voted_at)
        self.is_unsure |= is_free & (entering > 1) & (entered_at < LATE)
        self.is_unsure |= (voting > 1) & (voted_at < LATE)

    @inline
    def collect_votes(self) -> Ints:
        """Find the winner, if any, and return the slot from which it gets its last vote."""
        needed = self.rules.needed
        last_place = every(LATE)
        leader = every(NONE)
        for competitor in range(self.slots):
            self.rules.clear_responses(needed)
            for i in range(self.slots - 1):
                slot = self.votes.other(competitor, i)
                cell = self.votes.cell(competitor, slot)
                place = self.votes.place_of(self.votes.response_at[cell], slot, self.began_at)
                is_granted = self.votes.asked_at[cell] == self.voted_at[slot]
                self.rules.add_response(needed, pick(is_granted, place, LATE))
            quorum = self.rules.enough_at(needed)
            leader = pick(quorum < LATE, self.servers.id[competitor], leader)
            last_place = earlier(last_place, quorum)
            self.rejected_at[competitor] = every(LATE)
            if self.rules.rejections < self.slots:
                self.find_rejection(competitor)
        won_at = self.votes.time_of(last_place, self.began_at)
        self.until = earlier(won_at, self.limit_ns)
        self.leader = pick(won_at < self.limit_ns, leader, NONE)
        return last_place & COMPETITOR_MASK

    def find_rejection(self, competitor: int) -> None:
        """Find when a candidate has too many denials to win."""
        rejections = self.rules.rejections
        self.rules.clear_responses(rejections)
        for i in range(self.slots - 1):
            slot = self.votes.other(competitor, i)
            cell = self.votes.cell(competitor, slot)
            is_granted = self.votes.asked_at[cell] == self.voted_at[slot]
            response_at = self.votes.response_at[cell]
            self.rules.add_response(rejections, pick(is_granted, LATE, response_at))
        self.rejected_at[competitor] = self.rules.enough_at(rejections)

    @inline
    def count_messages(self, last_voter: Ints) -> None:
        """Count the messages and events of the round, and find when the round ends."""
        won_at = pick(self.leader == NONE, NEVER, self.until)
        self.votes.count(self.until, won_at, self.leader, last_voter)
        if self.pre_vote:
            self.pre_votes.count(self.until, won_at, every(NONE), last_voter)
        lost = self.votes.lost + self.pre_votes.lost
        self.sent = self.votes.sent + self.pre_votes.sent
        self.lost = lost + self.votes.dropped + self.pre_votes.dropped
        self.events = self.votes.events + self.pre_votes.events
        self.last_at = later(self.began_at, later(self.votes.last_at, self.pre_votes.last_at))
        for slot in range(self.slots):
            expired_at = self.expired_at[slot]
            self.last_at = later(self.last_at, pick(expired_at < LATE, expired_at + 1, 0))
        self.is_unsure |= self.votes.has_tie | self.pre_votes.has_tie
        self.is_unsure |= self.votes.is_instant | self.pre_votes.is_instant
        if self.tcp:
            self.is_unsure |= lost > 0

    # The state after the round.

    @inline
    def update_servers(self) -> None:
        """Apply the three steps to the servers' state, and check that they take no other step."""
        for slot in range(self.slots):
            self.expire(slot)
        if self.pre_vote:  # Otherwise a server takes only one of the first two steps.
            self.servers.apply()
        for slot in range(self.slots):
            self.enter(slot)
        self.servers.apply()
        has_third_step = False
        for slot in range(self.slots):
            has_third_step |= self.vote_or_step_down(slot)
        if has_third_step:
            self.servers.apply()
        end = earlier(self.until, self.last_at)
        if self.servers.free_running:
            self.events += self.servers.count_idle_expiries(end)
            self.servers.pass_idle_expiries()
            self.events += self.servers.count_idle_expiries(end)
        for slot in range(self.slots):
            self.is_unsure |= self.servers.due[slot] < end

    @inline
    def expire(self, slot: int) -> None:
        """Make a server campaign, or ask for pre-votes, if its timer expires."""
        expires = self.expired_at[slot] < self.until
        if self.pre_vote:
            events = every(ON_TIMER_EXPIRED | ON_PRE_CAMPAIGN)
            self.change_role(slot, expires, every(ROLE_PRE_CANDIDATE))
        else:
            events = every(ON_TIMER_EXPIRED | ON_CAMPAIGN)
            self.change_role(slot, expires, every(ROLE_CANDIDATE))
            self.change_term(slot, expires, expires)
        self.servers.report(slot, expires, events, self.expired_at[slot])

    @inline
    def enter(self, slot: int) -> None:
        """Make a server enter the term, as a candidate or as a follower."""
        at = self.entered_at[slot]
        campaigns = self.votes.sent_at[slot] == at
        enters = (at < self.until) & (at > -LATE)
        if not self.pre_vote:
            enters &= negated(campaigns)
        votes = self.voted_at[slot] == at
        is_follower = self.servers.role[slot] == ROLE_FOLLOWER
        events = pick(is_follower, ON_NEW_TERM, ON_CANDIDATE_STEP_DOWN)
        events |= pick(votes, ON_VOTE_GRANTED, 0)
        if self.restart_on_response:
            events |= pick(self.raised_at[slot] == at, ON_TIMER_RESET, 0)
        self.change_role(slot, enters, pick(campaigns, ROLE_CANDIDATE, ROLE_FOLLOWER))
        self.change_term(slot, enters, campaigns | votes)
        self.servers.report(slot, enters, pick(campaigns, ON_CAMPAIGN, events), at)

    @inline
    def vote_or_step_down(self, slot: int) -> bool:
        """Make a server vote after it has entered the term, or step down after its rejection.

        Returns whether either happens in any lane.
        """
        voted_at = self.voted_at[slot]
        votes = (voted_at < self.until) & (voted_at > self.entered_at[slot])
        is_rejected = self.rejected_at[slot] < self.until
        if not any_lane(votes | is_rejected):
            return False
        self.servers.has_voted[slot] = self.servers.has_voted[slot] | ones(votes)
        self.change_role(slot, is_rejected, every(ROLE_FOLLOWER))
        events = pick(votes, ON_VOTE_GRANTED, ON_TIMER_RESET)
        at = pick(votes, voted_at, self.rejected_at[slot])
        self.servers.report(slot, votes | is_rejected, events, at)
        return True

    @inline
    def change_role(self, slot: int, changes: Mask, role: Ints) -> None:
        """Give a server a role in which it knows no leader."""
        self.servers.update(self.servers.role, slot, changes, role)
        self.servers.update(self.servers.knows_leader, slot, changes, every(0))

    @inline
    def change_term(self, slot: int, changes: Mask, votes: Mask) -> None:
        """Put a server into the term of the round. It `votes` at once, or has no vote yet."""
        self.servers.update(self.servers.term, slot, changes, self.term)
        self.servers.update(self.servers.has_voted, slot, changes, ones(votes))
