"""Timeouts that come from a formula, a Python class or a C function, and what these can know."""

from __future__ import annotations

from typing import Any

from ..config import StrategyConfig
from ..constants import *
from ..primitives.arrays import floats, integers
from ..primitives.functions import *
from .formula import Formula
from .raft import RaftServers


class CustomTimeouts:
    """Asks a custom strategy for timeouts. `kind` is 0 without one.

    `raftfast.callbacks.Draw` describes the inputs of a strategy. They are the first registers of a
    frame (formula.py), also for strategies that are not formulas.

    The first invalid timeout sets `failed`, which ends the trial with an error. `invalid_ms` is
    then that timeout, and `invalid_frame` is where its inputs begin in `registers`.
    """

    def __init__(self, raft: RaftServers, config: StrategyConfig, tick_ns: int) -> None:
        nodes = raft.nodes
        self.raft = raft
        self.nodes = nodes
        self.kind = config.kind
        self.tick_ns = tick_ns
        self.unit_ns = max(tick_ns, 1)
        self.has_history = config.has_history
        self.failed = 0
        self.invalid_ms = 0.0
        self.invalid_frame = 0
        self.callback: Any = None
        self.trials = 0
        if self.kind == STRATEGY_C:
            self.c_function = strategy_function(config.function)
        elif self.kind == STRATEGY_PYTHON:
            self.callback = config.function()
            self.call: Any = self.callback.call

        # Each server has a frame of registers as a follower, and another as a candidate. Most of a
        # formula needs no new evaluation while the frame's range and lost campaigns are the same.
        frames = 2 * nodes if self.kind else 0
        self.formula = Formula(config.formula, frames)
        self.registers = self.formula.registers
        self.frames = frames
        self.frame_low = integers(frames)
        self.frame_lost = integers([NONE] * frames)
        self.is_monotonic = config.formula.is_monotonic
        self.shortest = integers(frames)  # see `find_shortest`

        # The history of each server, in ns. It is kept only if `has_history`.
        self.previous = integers(nodes)
        self.campaign = integers(nodes)
        self.campaigning_since = integers(nodes)  # or NEVER
        self.gap = floats(nodes)
        self.contact_at = integers(nodes)
        self.contact_term = integers(nodes)

    def start_trial(self) -> None:
        """Let the Python callback know that a new trial begins."""
        self.trials += 1

    def start(self, server: int, heartbeat_ns: int, has_leader: int, now: int) -> None:
        """Forget the history of `server`, which has booted or has heard from a leader at `now`."""
        self.campaign[server] = 0
        self.campaigning_since[server] = NEVER
        self.gap[server] = heartbeat_ns * 1.0
        self.contact_at[server] = now
        self.contact_term[server] = self.raft.term[server] if has_leader else NO_TERM

    def on_timer_events(self, server: int, timer_events: int, now: int) -> None:
        """Update the history after a handler of `server` reported `timer_events`.

        A campaign includes its pre-vote. The time between two leaders is not a gap.
        """
        is_campaigning = self.raft.is_campaigning(server)
        since = self.campaigning_since[server]
        if since != NEVER and (timer_events & ON_TIMER_EXPIRED or not is_campaigning):
            self.campaign[server] = max(0, now - since)
            since = NEVER
        self.campaigning_since[server] = now if is_campaigning and since == NEVER else since
        if timer_events & ON_CONTACT:
            if self.contact_term[server] == self.raft.term[server]:
                gap = max(0, now - self.contact_at[server])
                self.gap[server] += (gap - self.gap[server]) * GAP_WEIGHT
            self.contact_at[server] = now
            self.contact_term[server] = self.raft.term[server]

    @inline
    def timeout(
        self, server: int, campaigning: int, lost: int, now: int, low: int, span: int, u: float,
        uniform: int,
    ) -> int:  # fmt: skip
        """Return a timeout for the range [low, low + span).

        `uniform` is the timeout without a strategy. Timeouts are in ns, or in whole ticks.
        """
        if self.failed:
            return self.in_units(DURATION_MAX_NS)
        index = 2 * server + campaigning
        frame = index * self.formula.frame_size
        start = self.prepare(index, lost, low, span)
        self.describe_draw(frame, u, uniform)
        if self.has_history:
            self.describe_history(frame, server, now)
        if self.kind == STRATEGY_FORMULA:
            wait_ms = self.formula.run(frame, start)
        elif self.kind == STRATEGY_PYTHON:
            wait_ms = self.ask_python(frame)
        else:
            low_ns = low * self.unit_ns
            high_ns = low_ns + span * self.unit_ns
            wait_ns: int = self.c_function(server, campaigning, lost, now, low_ns, high_ns, u)
            if 1 <= wait_ns <= DURATION_MAX_NS:
                return self.in_units(wait_ns)
            wait_ms = wait_ns / MILLISECOND_NS
        wait_ns = self.whole_ns(wait_ms)
        if unlikely(wait_ns == 0):
            self.failed = 1
            self.invalid_ms = wait_ms
            self.invalid_frame = frame
        return self.in_units(wait_ns or DURATION_MAX_NS)

    def ask_python(self, frame: int) -> float:
        """Return the result of the Python callback for the inputs in a frame. It raises nothing."""
        with gil:
            first = (
                to_int(self.registers[frame + INPUT_SERVER]),
                self.registers[frame + INPUT_CAMPAIGNING] > 0.0,
                to_int(self.registers[frame + INPUT_LOST]),
                self.registers[frame + INPUT_NOW_MS],
                self.registers[frame + INPUT_LOW_MS],
                self.registers[frame + INPUT_HIGH_MS],
                self.registers[frame + INPUT_U],
            )
            later = (
                self.nodes,
                to_int(self.registers[frame + INPUT_TERM]),
                self.registers[frame + INPUT_PREVIOUS_MS],
                self.registers[frame + INPUT_CAMPAIGN_MS],
                self.registers[frame + INPUT_GAP_MS],
                self.registers[frame + INPUT_UNIFORM_MS],
            )
            return self.call(first, later, self.trials)  # type: ignore[no-any-return]

    def forget_frames(self) -> None:
        """Forget what the frames have computed, because the ranges of timeouts have changed."""
        for index in range(self.frames):
            self.frame_lost[index] = NONE

    def find_shortest(self, server: int, campaigning: int, lost: int, low: int, span: int) -> None:
        """Prepare a frame of a monotonic formula for `quick_timeout`, and set its `shortest`.

        That is a time in ns below which it has no timeout, or 0 if a timeout may be invalid.
        """
        index = 2 * server + campaigning
        self.shortest[index] = 0
        if not self.failed:
            self.describe_draw(index * self.formula.frame_size, 0.0, low)
            start = self.prepare(index, lost, low, span)
            first = self.whole_ns(self.formula.run(index * self.formula.frame_size, start))
            self.shortest[index] = min(first, self.quick_timeout(index, 1.0, low + span))

    @inline
    def quick_timeout(self, index: int, u: float, uniform: int) -> int:
        """Return what `timeout` would, in ns, for a frame whose `shortest` is above 0."""
        frame = index * self.formula.frame_size
        self.describe_draw(frame, u, uniform)
        return self.whole_ns(self.formula.run(frame, self.formula.varying))

    def whole_ns(self, wait_ms: float) -> int:
        """Return a timeout in ns, or 0 if it is invalid. It is rounded as `round` does."""
        rounded_ns = (wait_ms * MILLISECOND_NS + ROUNDER) - ROUNDER
        return to_int(rounded_ns) if 1.0 <= rounded_ns <= DURATION_MAX_NS else 0

    def in_units(self, wait_ns: int) -> int:
        """Return a timeout in ns, or rounded up to whole ticks."""
        return (wait_ns + self.tick_ns - 1) // self.tick_ns if self.tick_ns else wait_ns

    # The inputs in a frame.

    @inline
    def prepare(self, index: int, lost: int, low: int, span: int) -> int:
        """Write the inputs that rarely change, and return where the program must start."""
        if self.frame_lost[index] == lost and self.frame_low[index] == low:
            return self.formula.varying
        self.frame_lost[index] = lost
        self.frame_low[index] = low
        frame = index * self.formula.frame_size
        self.registers[frame + INPUT_SERVER] = index >> 1
        self.registers[frame + INPUT_CAMPAIGNING] = index & 1
        self.registers[frame + INPUT_LOST] = lost
        self.registers[frame + INPUT_LOW_MS] = low * self.unit_ns / MILLISECOND_NS
        self.registers[frame + INPUT_HIGH_MS] = (low + span) * self.unit_ns / MILLISECOND_NS
        self.registers[frame + INPUT_NODES] = self.nodes
        return 0

    @inline
    def describe_draw(self, frame: int, u: float, uniform: int) -> None:
        """Write the inputs that come from the random number."""
        self.registers[frame + INPUT_U] = u
        self.registers[frame + INPUT_UNIFORM_MS] = uniform * self.unit_ns / MILLISECOND_NS

    def describe_history(self, frame: int, server: int, now: int) -> None:
        """Write the time, the term, and what `server` has seen."""
        previous_ns = self.previous[server] * self.unit_ns
        self.registers[frame + INPUT_NOW_MS] = now / MILLISECOND_NS
        self.registers[frame + INPUT_TERM] = self.raft.term[server]
        self.registers[frame + INPUT_PREVIOUS_MS] = previous_ns / MILLISECOND_NS
        self.registers[frame + INPUT_CAMPAIGN_MS] = self.campaign[server] / MILLISECOND_NS
        self.registers[frame + INPUT_GAP_MS] = self.gap[server] / MILLISECOND_NS
