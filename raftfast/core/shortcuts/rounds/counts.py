"""The measurements of a trial that is computed in rounds. They correspond to counters.py."""

from ...constants import *
from ...primitives.arrays import integers
from ...primitives.functions import inline
from ...primitives.vectors import (
    WIDTH,
    Ints,
    Mask,
    earlier,
    every,
    negated,
    no_lanes,
    ones,
    pick,
    store_lanes,
)
from .election import LaneRoundElection


class LaneRoundCounts:
    """Plays rounds and adds up their results, for one trial in each lane (vectors.py).

    After `keep_results`, the value of a column in a lane is `results[column * WIDTH + lane]`.
    """

    def __init__(self, election: LaneRoundElection) -> None:
        self.election = election
        self.crash = self.election.servers.crash
        self.results = integers(COLUMNS_SIZE * WIDTH)
        for lane in range(WIDTH):
            self.results[COLUMN_LAST_WINNER * WIDTH + lane] = NONE
        self.is_unsure: Mask = no_lanes()
        self.rounds = every(0)
        self.detect_at = every(0)
        self.first_term = every(0)
        self.highest_term = every(0)
        self.terms = every(0)
        self.expiries = every(0)
        self.campaigns = every(0)
        self.first_term_candidates = every(0)
        self.sent = every(0)
        self.lost = every(0)
        self.events = every(0)

    def start_trials(self, starts: Mask) -> None:
        """Start new trials in the lanes in which `starts` is true."""
        self.election.start_trials(starts)
        self.rounds = pick(starts, 0, self.rounds)
        self.detect_at = pick(starts, LATE, self.detect_at)
        self.first_term = pick(starts, NO_TERM, self.first_term)
        self.highest_term = pick(starts, self.crash, self.highest_term)
        self.terms = pick(starts, 0, self.terms)
        self.expiries = pick(starts, 0, self.expiries)
        self.campaigns = pick(starts, 0, self.campaigns)
        self.first_term_candidates = pick(starts, 0, self.first_term_candidates)
        self.sent = pick(starts, 0, self.sent)
        self.lost = pick(starts, 0, self.lost)
        self.events = pick(starts, 0, self.events)

    @inline
    def play(self) -> Mask:
        """Play and count the next round. Return the lanes whose trials have ended or are unsure."""
        self.election.play(self.highest_term)
        term = self.election.term
        until = self.election.until
        expiries = every(0)
        campaigns = every(0)
        for slot in range(self.election.slots):
            expires = self.election.expired_at[slot] < until
            expiries += ones(expires)
            expired_at = pick(expires, self.election.expired_at[slot], LATE)
            self.detect_at = earlier(self.detect_at, expired_at)
            campaigns += ones(self.election.votes.sent_at[slot] < until)
        self.rounds += 1
        self.first_term = pick((campaigns > 0) & (self.campaigns == 0), term, self.first_term)
        self.expiries += expiries
        self.campaigns += campaigns
        self.first_term_candidates += pick(term == self.first_term, campaigns, 0)
        is_new = (campaigns > 0) & (term > self.highest_term)
        self.terms += ones(is_new)
        self.highest_term = pick(is_new, term, self.highest_term)
        self.sent += self.election.sent
        self.lost += self.election.lost
        self.events += self.election.events + expiries
        # The event loop rejects a trial with too many terms, and `LaneRng` needs small ordinals.
        self.is_unsure = self.election.is_unsure
        self.is_unsure |= self.rounds + term > ROUNDS_MAX
        return self.is_unsure | (self.election.last_at >= until)

    @inline
    def keep_results(self) -> None:
        """Write the columns that are not always 0 to `results`."""
        until = self.election.until
        is_won = self.election.leader != NONE
        is_first = is_won & (self.election.term == self.first_term)
        self.keep(COLUMN_ELECTION_MS, pick(is_won, until, -1))
        self.keep(COLUMN_DETECT_MS, pick(self.detect_at < LATE, self.detect_at, -1))
        self.keep(COLUMN_FOLLOWED_MS, every(-1))
        self.keep(COLUMN_COMMITTED_MS, every(-1))
        self.keep(COLUMN_CAMPAIGNS, self.campaigns)
        self.keep(COLUMN_PRE_CAMPAIGNS, pick(every(self.election.pre_vote) > 0, self.expiries, 0))
        self.keep(COLUMN_TERMS, self.terms)
        self.keep(COLUMN_SPLIT_TERMS, self.terms - ones(is_won))
        self.keep(COLUMN_FIRST_TERM_CANDIDATES, self.first_term_candidates)
        self.keep(COLUMN_MESSAGES, self.sent)
        self.keep(COLUMN_LOST, self.lost)
        self.keep(COLUMN_LEADER, self.election.leader)
        self.keep(COLUMN_LEADER_CHANGES, pick(is_won, self.crash, 0))
        self.keep(COLUMN_UNAVAILABLE_MS, until)
        self.keep(COLUMN_CENSORED, ones(negated(is_won)))
        self.keep(COLUMN_SPLIT_FIRST_TERM, ones(negated(is_first)))
        self.keep(COLUMN_LONGEST_OUTAGE_MS, until)

    @inline
    def keep(self, column: int, values: Ints) -> None:
        """Write one column to `results`."""
        store_lanes(self.results, column * WIDTH, values)
