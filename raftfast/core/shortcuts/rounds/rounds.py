"""Rounds: the kind of lanes that computes elections of any number of terms.

Each lane plays the rounds of one trial (rounds/election.py). When a trial ends, its lane takes the
next trial that is not yet settled, so short trials do not wait for long ones. A round takes several
times as long as a first term does in lanes.py, so rounds get only the trials that lanes.py leaves
unsettled.
"""

from array import array

from ...config import LaneConfig
from ...constants import *
from ...primitives.arrays import integers
from ...primitives.functions import inline, nogil, uint64
from ...primitives.vectors import (
    WIDTH,
    Mask,
    all_lanes,
    any_lane,
    lane_numbers,
    lane_of,
    later,
    load_lanes,
    ones,
    pick,
    store_lanes,
)
from ..lanes.distributions import LaneDistributions
from ..lanes.links import LaneLinks
from ..lanes.rng import LaneRng
from ..lanes.start import LaneStart
from .counts import LaneRoundCounts
from .election import LaneRoundElection
from .servers import LaneRoundServers


class LaneRounds:
    """Computes the trials of one scenario in rounds, and writes their results.

    A round takes the same time however few events it has, so rounds can be slower than the event
    loop. `credit` estimates the time that they have saved in all calls to `settle`. Once it is
    negative, rounds take no more trials.
    """

    def __init__(self, config: LaneConfig) -> None:
        self.rng = LaneRng()
        start = LaneStart(LaneLinks(LaneDistributions(self.rng, config), config), config)
        self.counts = LaneRoundCounts(LaneRoundElection(LaneRoundServers(start, config), config))
        self.columns = integers(1)
        self.events = integers(1)
        self.stride = 1
        self.next_row = 0
        self.rows = integers(WIDTH)  # the row of each lane's trial, or NONE
        # These factors were fitted to measurements; EVENT_COST gives their unit.
        cells = start.slots * start.slots * (7 if config.pre_vote else 3)
        self.round_cost = cells * (2 if WIDTH == 8 else 3 if WIDTH == 4 else 10)
        self.credit = ROUND_PROBE * self.round_cost
        self.cancelled = False

    def cancel(self) -> None:
        """Make `settle` return after the current round. Any thread may call this."""
        self.cancelled = True

    def never_give_up(self) -> None:
        """Take every trial, even if the event loop would be faster. This is for tests."""
        self.round_cost = 0

    def settle(
        self, seed: uint64, first: int, count: int, columns: array[int], events: array[int]
    ) -> None:
        """Like `Lanes.settle`, for the trials whose `events` are 0."""
        self.columns = columns
        self.events = events
        self.stride = count
        with nogil:
            self.rng.start_run(seed, first)
            self.next_row = 0
            busy = 0
            for lane in range(WIDTH):
                busy += self.take_row(lane)
            self.start_trials(all_lanes())
            while busy > 0 and not self.cancelled:
                has_ended = self.counts.play()
                if any_lane(has_ended):
                    busy += self.finish(has_ended)
                    self.start_trials(has_ended)

    @inline
    def start_trials(self, starts: Mask) -> None:
        """Start the trials in `rows`. A lane without a trial repeats the first one."""
        self.rng.start_trials(later(load_lanes(self.rows, 0), 0))
        self.counts.start_trials(starts)

    def take_row(self, lane: int) -> bool:
        """Give a lane the next trial. Return False if there is none, or rounds do not pay off."""
        row = self.next_row
        while row < self.stride and self.events[row] > 0:
            row += 1
        self.next_row = row + 1
        has_trial = row < self.stride and self.credit >= 0
        self.rows[lane] = row if has_trial else NONE
        return has_trial

    def finish(self, has_ended: Mask) -> int:
        """Write the results of the trials that have ended. Return the change in busy lanes."""
        self.counts.keep_results()
        # If the lanes hold consecutive rows, write them all. Unfinished rows are overwritten later.
        first = self.rows[0]
        in_order = first != NONE and not any_lane(
            load_lanes(self.rows, 0) != first + lane_numbers()
        )
        if in_order:
            for column in range(COLUMNS_SIZE):
                values = load_lanes(self.counts.results, column * WIDTH)
                store_lanes(self.columns, column * self.stride + first, values)
        ended = ones(has_ended)
        events = pick(self.counts.is_unsure, 0, self.counts.events)
        change = 0
        for lane in range(WIDTH):
            row = self.rows[lane]
            if row == NONE or not lane_of(ended, lane):
                continue
            self.events[row] = lane_of(events, lane)
            cost = self.round_cost * lane_of(self.counts.rounds, lane)
            self.credit += EVENT_COST * self.events[row] - cost
            if not in_order:
                for column in range(COLUMNS_SIZE):
                    value = self.counts.results[column * WIDTH + lane]
                    self.columns[column * self.stride + row] = value
            change += self.take_row(lane) - 1
        return change
