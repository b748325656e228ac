"""Lanes: a shortcut that computes several elections at once in vector registers.

Lanes can compute the results of most trials, and such trials are called *settled*. Each trial is
first computed with one competitor, that is, one campaigning server (lanes/election.py). If another
server's timer expires during that election, the trial is computed again with that server as a
further competitor, and so on. The remaining trials go to rounds.py or to the event loop.
lane_config.py determines which scenarios each kind of lanes supports.
"""

from array import array

from ...config import LaneConfig
from ...constants import *
from ...primitives.arrays import integers
from ...primitives.functions import inline, nogil, uint64, unlikely
from ...primitives.vectors import (
    WIDTH,
    Ints,
    any_lane,
    lane_numbers,
    lane_of,
    load_lanes,
    pick,
    scatter,
    store_lanes,
)
from .distributions import LaneDistributions
from .election import LaneElection
from .links import LaneLinks
from .rng import LaneRng
from .servers import LaneServers
from .start import LaneStart


class Lanes:
    """Computes the trials of one scenario in vector lanes, and writes their results."""

    def __init__(self, config: LaneConfig) -> None:
        self.rng = LaneRng()
        self.links = LaneLinks(LaneDistributions(self.rng, config), config)
        self.election = LaneElection(LaneServers(LaneStart(self.links, config), config), config)
        self.crash = config.crash
        self.competitors_max = min(LANE_COMPETITORS, self.election.slots)
        if max(config.term_steps) > 1:  # Two candidates would have different terms.
            self.competitors_max = 1
        self.end_column = COLUMN_COMMITTED_MS if config.commits else COLUMN_FOLLOWED_MS
        self.columns = integers(1)
        self.events = integers(1)
        self.stride = 1
        # The trials of the current attempt, and those of the block that need more competitors. The
        # lower ROW_BITS bits of an entry hold the trial's row. The ids of the known competitors
        # follow, except the first competitor's, and then their number from COMPETITORS_SHIFT on.
        self.waiting = integers(LANE_BLOCK + WIDTH)
        self.deferred = integers(LANE_BLOCK + 1)
        self.deferred_size = 0
        # The rows that the last call to `settle` left unsettled, as many as fit, and their number.
        self.left_rows = integers(LANE_BLOCK + 1)
        self.left = 0
        # The values of `write_constants`, with one bit for each of their columns.
        self.constants = integers(COLUMNS_SIZE)
        self.constant_columns = 0
        self.filled_columns = 0

    def reconfigure(self, config: LaneConfig) -> None:
        """Change to a configuration that differs only in `time_settings` and `network_settings`."""
        self.reconfigure_network(config)
        self.election.change_times(config)

    def reconfigure_network(self, config: LaneConfig) -> None:
        """Change to a configuration that differs only in `lane_config.network_settings`."""
        self.links.batch.reconfigure(config)
        self.links.configure(config)

    def settle(
        self, seed: uint64, first: int, count: int, columns: array[int], events: array[int]
    ) -> int:
        """Settle as many of the trials first .. first + count - 1 as possible. Return how many.

        `columns` has the same layout as in `TrialRows.run`. `events[i]` is set to the number of
        events of trial first + i. If the trial could not be settled, `events[i]` is 0 and the
        trial's columns are undefined. Lanes give up on the remaining trials if they have settled
        fewer than two fifths of the trials so far.
        """
        self.columns = columns
        self.events = events
        self.stride = count
        with nogil:
            self.rng.start_run(seed, first)
            done = 0
            self.left = 0
            self.constant_columns = 0
            while done < count and 5 * self.left <= 3 * done:
                size = min(count - done, LANE_BLOCK if done else LANE_PROBE)
                self.settle_block(done, size)
                done += size
            for row in range(done, count):
                self.events[row] = 0
            self.note_left_rows(done, count)
        self.filled_columns = 0
        return count - self.left

    def reuse_constants(self) -> None:
        """Let the next `settle`, on the same memory, skip the columns of `write_constants`.

        Only the rows that the last call left unsettled need these values again. They must all fit
        into `left_rows`.
        """
        self.filled_columns = self.constant_columns
        for column in range(COLUMNS_SIZE):
            if (self.filled_columns >> column) & 1:
                for i in range(self.left):
                    self.columns[column * self.stride + self.left_rows[i]] = self.constants[column]

    @inline
    def bit_for(self, column: int) -> int:
        bit = 1
        return bit << column

    def settle_block(self, start: int, size: int) -> None:
        """Settle the trials in `size` rows, beginning at `start`."""
        self.write_constants(start, start + size)
        for i in range((size + WIDTH - 1) // WIDTH):
            store_lanes(self.waiting, i * WIDTH, lane_numbers() + (start + i * WIDTH))
        self.deferred_size = 0
        self.attempt(1, size)
        for competitors in range(2, self.competitors_max + 1):
            self.attempt(competitors, self.take_deferred(competitors))
        end = start + size
        while start + WIDTH <= end:
            if unlikely(any_lane(load_lanes(self.events, start) == 0)):
                self.note_left_rows(start, start + WIDTH)
            start += WIDTH
        self.note_left_rows(start, end)

    def note_left_rows(self, start: int, end: int) -> None:
        """Add the unsettled rows among start .. end - 1 to `left_rows`."""
        for row in range(start, end):
            if self.events[row] == 0:
                self.left_rows[min(self.left, LANE_BLOCK)] = row
                self.left += 1

    def take_deferred(self, competitors: int) -> int:
        """Move the deferred trials with this many competitors to `waiting`. Return their number."""
        count = 0
        left = 0
        for i in range(self.deferred_size):
            entry = self.deferred[i]
            is_next = entry >> COMPETITORS_SHIFT == competitors
            self.waiting[count] = entry
            self.deferred[left] = entry
            count += is_next
            left += not is_next
        self.deferred_size = left
        return count

    def attempt(self, competitors: int, count: int) -> None:
        """Try `count` waiting trials with this many competitors, and defer those that need more."""
        # The event loop is faster than a retry with a very wide vector that is nearly empty.
        if count <= (WIDTH >> 5) * (competitors - 1):
            return
        # The last trial also fills the spare lanes of the last vector.
        store_lanes(self.waiting, count, self.waiting[count - 1])
        at = 0
        while at < count:
            entries = load_lanes(self.waiting, at)
            rows = entries & ROW_MASK
            self.rng.start_trials(rows)
            if competitors == 1:
                # Pass a constant, so that the compiler can drop the loops over competitors in the
                # common case.
                self.election.play(1, entries)
            else:
                self.retry(competitors, entries)
            self.write_rows(rows, competitors == 1 and at + WIDTH <= count)
            store_lanes(self.waiting, at, self.with_new_competitors(entries, competitors))
            at += WIDTH
        size = self.deferred_size
        for i in range(count):
            entry = self.waiting[i]
            self.deferred[size] = entry
            size += entry != NONE
        self.deferred_size = size

    def retry(self, competitors: int, entries: Ints) -> None:
        # Two copies of `play` compile faster in two functions than in one.
        self.election.play(competitors, entries >> ROW_BITS)

    @inline
    def with_new_competitors(self, entries: Ints, competitors: int) -> Ints:
        """Return the entries for the next attempts, or NONE for the trials that get none."""
        total = competitors + self.election.new_competitors
        retries = (total > competitors) & (total <= LANE_COMPETITORS)
        ids_shift = ROW_BITS + COMPETITOR_BITS * (competitors - 1)
        id_bits = pick(retries, self.election.new_ids, 0) << ids_shift
        total_bits = pick(retries, total, 0) << COMPETITORS_SHIFT
        return pick(retries, (entries & COMPETITORS_MASK) + id_bits + total_bits, NONE)

    def write_constants(self, start: int, end: int) -> None:
        """Write the columns that are the same for all trials that lanes can settle."""
        if self.end_column != COLUMN_FOLLOWED_MS or not self.election.awaits_followers:
            self.fill(COLUMN_FOLLOWED_MS, start, end, -1)
        if self.end_column != COLUMN_COMMITTED_MS:
            self.fill(COLUMN_COMMITTED_MS, start, end, -1)
        if not self.election.pre_vote:
            self.fill(COLUMN_PRE_CAMPAIGNS, start, end, 0)
        if not self.loses_messages():
            self.fill(COLUMN_LOST, start, end, 0)
        self.fill(COLUMN_TERMS, start, end, 1)
        self.fill(COLUMN_SPLIT_TERMS, start, end, 0)
        self.fill(COLUMN_LEADER_CHANGES, start, end, self.crash)
        self.fill(COLUMN_CENSORED, start, end, 0)
        self.fill(COLUMN_VIOLATIONS, start, end, 0)
        self.fill(COLUMN_SPLIT_FIRST_TERM, start, end, 0)
        self.fill(COLUMN_NEEDLESS_CAMPAIGNS, start, end, 0)
        self.fill(COLUMN_LOST_LEASES, start, end, 0)
        self.fill(COLUMN_LEASELESS_MS, start, end, 0)
        self.fill(COLUMN_LAST_WINNER, start, end, NONE)

    @inline
    def loses_messages(self) -> bool:
        return self.links.is_lossy or self.election.members < self.links.nodes

    def fill(self, column: int, start: int, end: int, value: int) -> None:
        """Write one value to the rows start .. end - 1 of a column."""
        self.constants[column] = value
        self.constant_columns |= self.bit_for(column)
        if (self.filled_columns >> column) & 1:
            return
        at = column * self.stride + start
        end += column * self.stride
        while at + WIDTH <= end:
            store_lanes(self.columns, at, value)
            at += WIDTH
        for place in range(at, end):
            self.columns[place] = value

    @inline
    def write_rows(self, rows: Ints, in_order: bool) -> None:
        """Write the results of the elections. `in_order` is set if the rows are consecutive."""
        events = pick(self.election.is_unsure, 0, self.election.events)
        if in_order:
            store_lanes(self.events, lane_of(rows, 0), events)
        else:
            scatter(self.events, rows, events)
        self.write_column(COLUMN_ELECTION_MS, rows, in_order, self.election.won_at)
        self.write_column(COLUMN_DETECT_MS, rows, in_order, self.election.detect_at)
        if self.election.awaits_followers:
            self.write_column(self.end_column, rows, in_order, self.election.ends_at)
        self.write_column(COLUMN_CAMPAIGNS, rows, in_order, self.election.campaigns)
        if self.election.pre_vote:
            self.write_column(COLUMN_PRE_CAMPAIGNS, rows, in_order, self.election.pre_campaigns)
        self.write_column(COLUMN_FIRST_TERM_CANDIDATES, rows, in_order, self.election.campaigns)
        self.write_column(COLUMN_MESSAGES, rows, in_order, self.election.sent)
        if self.loses_messages():
            lost = self.election.lost + self.election.dropped
            self.write_column(COLUMN_LOST, rows, in_order, lost)
        self.write_column(COLUMN_LEADER, rows, in_order, self.election.leader)
        self.write_column(COLUMN_UNAVAILABLE_MS, rows, in_order, self.election.won_at)
        self.write_column(COLUMN_LONGEST_OUTAGE_MS, rows, in_order, self.election.won_at)

    @inline
    def write_column(self, column: int, rows: Ints, in_order: bool, values: Ints) -> None:
        """Write each lane's value to a column."""
        start = column * self.stride
        if in_order:
            store_lanes(self.columns, start + lane_of(rows, 0), values)
        else:
            scatter(self.columns, start + rows, values)
