"""Runs many trials on an ensemble, and writes a row of results for each trial."""

from array import array

from .constants import *
from .ensemble import Ensemble
from .primitives.arrays import integers
from .primitives.functions import nogil, uint64, unlikely


class TrialRows:
    """Simulates the trials that lanes left unsettled, and replays a sample of the other trials."""

    def __init__(self, ensemble: Ensemble) -> None:
        self.ensemble = ensemble
        self.network = self.ensemble.network
        self.counters = self.ensemble.counters
        self.stop = self.ensemble.stop
        self.safety = self.ensemble.safety
        self.lease_holder = self.ensemble.lease_holder
        self.columns = integers(1)
        self.stride = 1
        self.row = 0  # the row of the running trial, for progress reports and errors
        self.lanes_row = integers(COLUMNS_SIZE)
        self.replayed_events = 0  # the number of events in the last replay

    def run(
        self, seed: uint64, first: int, count: int, columns: array[int], settled: array[int]
    ) -> int:
        """Run the trials first .. first + count - 1, and write their results to `columns`.

        Column c of trial first + i is `columns[c * count + i]`. Values are int64, times are in ns,
        and a missing value is -1. If `settled[i]` is above 0, lanes have already written the
        results of that trial (lanes.py), and `settled[i]` is its number of events. Only a sample of
        these settled trials is run again.

        Returns the number of finished trials. This number is less than `count` if a trial could not
        be finished or if `cancel` was called. The ensemble's `status` then holds the reason.
        """
        self.columns = columns
        self.stride = count
        self.row = 0
        self.ensemble.now = 0
        # Keep the GIL for a Python strategy, which would otherwise have to take it for each call.
        if self.ensemble.strategy.calls_python:
            return self.run_rows(seed, first, count, settled)
        with nogil:
            done = self.run_rows(seed, first, count, settled)
        return done

    def run_rows(self, seed: uint64, first: int, count: int, settled: array[int]) -> int:
        """Do the work of `run`."""
        done = 0
        settled_events = 0
        self.ensemble.status = STATUS_DONE
        if self.lease_holder.enabled:
            self.write_leases(seed, first, settled)
        replay_at = self.next_replay(first) - first
        while done < count:
            events = settled[done]
            if events == 0:
                self.row = done
                if self.ensemble.run_trial(seed, first + done) != STATUS_DONE:
                    break
                self.write_row(done)
            elif unlikely(done == replay_at):
                if self.replay(seed, first + done, done, events) != STATUS_DONE:
                    break
            else:
                settled_events += events
            if unlikely(done == replay_at):
                replay_at = self.next_replay(first + done + 1) - first
            done += 1
        self.ensemble.events += settled_events
        return done

    def write_leases(self, seed: uint64, first: int, settled: array[int]) -> None:
        """Add the lease's columns to the trials that lanes have settled.

        Such a trial consists of one outage, and the lease does not affect the servers.
        """
        stride = self.stride
        for row in range(stride):
            if settled[row]:
                self.ensemble.rng.start_trial(seed, first + row)
                self.lease_holder.start(NONE, NO_TERM)
                self.lease_holder.update(NONE, NO_TERM, NEVER, 0)
                self.lease_holder.finish(self.columns[COLUMN_UNAVAILABLE_MS * stride + row])
                self.columns[COLUMN_LOST_LEASES * stride + row] = self.lease_holder.lost_leases
                self.columns[COLUMN_LEASELESS_MS * stride + row] = self.lease_holder.leaseless_ns

    def next_replay(self, trial: int) -> int:
        """Return the first trial in the replay sample whose number is at least `trial`.

        A trial in the sample is replayed if lanes have settled it. The sample consists of the
        multiples of REPLAY_EVERY and the powers of two below REPLAY_EVERY.
        """
        multiple = trial + (-trial) % REPLAY_EVERY
        if trial > REPLAY_EVERY:
            return multiple
        power = 1
        while power < trial:
            power *= 2
        return min(power, multiple)

    def replay(self, seed: uint64, trial: int, row: int, events: int) -> int:
        """Simulate every event of a trial that lanes have settled, and return its status.

        The status is STATUS_LANES_DIFFER if the event loop and lanes disagree on a column or on the
        number of `events`. The event loop's results are then in the given `row`, and the lanes'
        results are in `lanes_row`.
        """
        self.row = row
        for column in range(COLUMNS_SIZE):
            self.lanes_row[column] = self.columns[column * self.stride + row]
        before = self.ensemble.events
        if self.ensemble.run_trial(seed, trial) != STATUS_DONE:
            return self.ensemble.status
        self.write_row(row)
        self.replayed_events = self.ensemble.events - before
        differs = events != self.replayed_events
        for column in range(COLUMNS_SIZE):
            differs |= self.lanes_row[column] != self.columns[column * self.stride + row]
        self.ensemble.status = STATUS_LANES_DIFFER if differs else STATUS_DONE
        return self.ensemble.status

    def write_row(self, row: int) -> None:
        """Write the results of the trial that just ended to the columns, at index `row`."""
        stride = self.stride  # C would load the attribute again after each write.
        changes = self.counters.leaders_elected - 1 + self.ensemble.crash
        split_terms = self.counters.distinct_terms - self.counters.led_terms
        candidates = self.counters.first_term_candidates
        self.columns[COLUMN_ELECTION_MS * stride + row] = self.stop.election_ns
        self.columns[COLUMN_DETECT_MS * stride + row] = self.counters.detect_ns
        self.columns[COLUMN_FOLLOWED_MS * stride + row] = self.stop.followed_ns
        self.columns[COLUMN_CAMPAIGNS * stride + row] = self.counters.campaigns
        self.columns[COLUMN_PRE_CAMPAIGNS * stride + row] = self.counters.pre_campaigns
        self.columns[COLUMN_TERMS * stride + row] = self.counters.distinct_terms
        self.columns[COLUMN_SPLIT_TERMS * stride + row] = split_terms
        self.columns[COLUMN_FIRST_TERM_CANDIDATES * stride + row] = candidates
        self.columns[COLUMN_MESSAGES * stride + row] = self.network.sent
        self.columns[COLUMN_LOST * stride + row] = self.network.lost
        self.columns[COLUMN_LEADER * stride + row] = self.stop.winner
        self.columns[COLUMN_LEADER_CHANGES * stride + row] = changes if changes > 0 else 0
        self.columns[COLUMN_UNAVAILABLE_MS * stride + row] = self.counters.unavailable_ns
        self.columns[COLUMN_CENSORED * stride + row] = self.stop.censored
        self.columns[COLUMN_VIOLATIONS * stride + row] = self.safety.violations
        self.columns[COLUMN_SPLIT_FIRST_TERM * stride + row] = self.is_first_term_split()
        self.columns[COLUMN_NEEDLESS_CAMPAIGNS * stride + row] = self.counters.needless_campaigns
        self.columns[COLUMN_LONGEST_OUTAGE_MS * stride + row] = self.counters.longest_outage_ns
        self.columns[COLUMN_LOST_LEASES * stride + row] = self.lease_holder.lost_leases
        self.columns[COLUMN_LEASELESS_MS * stride + row] = self.lease_holder.leaseless_ns
        self.columns[COLUMN_LAST_WINNER * stride + row] = self.stop.last_winner
        self.columns[COLUMN_COMMITTED_MS * stride + row] = self.stop.committed_ns

    def is_first_term_split(self) -> bool:
        """Return whether the first term with a campaign ended without a leader.

        A `steady` trial without any campaign has no such term, so the result is False.
        """
        if unlikely(self.ensemble.steady) and self.counters.campaigns == 0:
            return False
        return not self.safety.had_leader(self.counters.first_term)
