"""A vectorised version of protocol/formula.py, with one trial per lane (vectors.py)."""

from ...config import FormulaConfig
from ...constants import *
from ...primitives.arrays import floats
from ...primitives.functions import inline
from ...primitives.vectors import (
    WIDTH,
    Floats,
    Ints,
    any_lane,
    every_float,
    float_of,
    lane_numbers,
    later,
    pick_floats,
    ratios,
    to_floats,
    to_ints,
)
from ...protocol.formula import Formula


class LaneFormula:
    """Runs a formula's program on several frames of registers at once, so that their steps overlap.

    The caller first writes the inputs. The setters ignore inputs that the formula does not use.
    """

    def __init__(self, config: FormulaConfig, frames: int) -> None:
        self.scalar = Formula(config, 0)
        self.frames = frames
        self.inputs = config.inputs
        self.registers: list[Floats] = [0.0] * LANE_REGISTERS
        if config.program:
            for i in range(len(config.registers)):
                value: float = config.registers[i]
                for frame in range(frames):
                    self.registers[i * frames + frame] = every_float(value)
        # The last operands and the last result of each instruction that `by_lane` computes.
        self.last = floats([self.scalar.nan] * (len(config.program) + 1))
        self.timeout_ns: list[Ints] = [0] * LANE_SERVERS  # the results; 0 for an invalid timeout

    @inline
    def uses(self, register: int) -> bool:
        """Return whether the formula reads an input."""
        return (self.inputs >> register) & 1 != 0

    @inline
    def set_float(self, frame: int, register: int, value: Floats) -> None:
        """Write an input."""
        self.registers[register * self.frames + frame] = value

    @inline
    def set_number(self, frame: int, register: int, number: Ints) -> None:
        """Write an input that is a count."""
        if self.uses(register):
            self.set_float(frame, register, to_floats(number))

    @inline
    def set_time(self, frame: int, register: int, time_ns: Ints) -> None:
        """Write an input that is a time, and is not negative."""
        if self.uses(register):
            self.set_float(frame, register, self.in_ms(time_ns))

    @inline
    def set_now(self, frame: int, now: Ints) -> None:
        """Write the current time, which is negative before the trial."""
        if self.uses(INPUT_NOW_MS):
            size = self.in_ms(later(now, -now))
            self.set_float(frame, INPUT_NOW_MS, pick_floats(now < 0, -size, size))

    @inline
    def in_ms(self, time_ns: Ints) -> Floats:
        """Convert a time that is not negative to ms."""
        return ratios(to_floats(time_ns), every_float(MILLISECOND_NS))

    def run(self, frames: int) -> None:
        """Compute `timeout_ns` for the first `frames` frames."""
        to = 0
        at = 0
        while at < self.scalar.end:
            to = self.scalar.program[at + 1] * self.frames
            x = self.scalar.program[at + 2] * self.frames
            y = self.scalar.program[at + 3] * self.frames
            z = self.scalar.program[at + 4] * self.frames
            if self.scalar.program[at] == OPERATION_MULTIPLY_ADD:
                for i in range(frames):
                    product = self.registers[x + i] * self.registers[y + i]
                    self.registers[to + i] = product + self.registers[z + i]
            else:
                for i in range(frames):
                    result = self.apply(at, self.registers[x + i], self.registers[y + i], z + i)
                    self.registers[to + i] = result
            at += INSTRUCTION_SIZE
        for i in range(frames):
            rounded = (self.registers[to + i] * MILLISECOND_NS + ROUNDER) - ROUNDER
            is_valid = (rounded >= 1.0) & (rounded <= 1.0 * DURATION_MAX_NS)
            self.timeout_ns[i] = to_ints(pick_floats(is_valid, rounded, every_float(0.0)))

    @inline
    def apply(self, at: int, x: Floats, y: Floats, z: int) -> Floats:
        """Return the result of a less common operation. `z` is the register of a third operand."""
        operation = self.scalar.program[at]
        nan = every_float(self.scalar.nan)
        if operation == OPERATION_SELECT:
            chosen = pick_floats(x != 0.0, y, self.registers[z])
            return pick_floats(x <= self.scalar.infinity, chosen, nan)
        if operation == OPERATION_DIVIDE:
            return ratios(x, pick_floats(y == 0.0, nan, y))
        if operation >= OPERATION_MINIMUM and operation <= OPERATION_EQUAL:
            return pick_floats((x <= y) | (x > y), self.compare(operation, x, y), nan)
        return self.by_lane(at, x, y)

    @inline
    def compare(self, operation: int, x: Floats, y: Floats) -> Floats:
        """Return the result of an operation that compares two numbers."""
        if operation == OPERATION_MINIMUM:
            return pick_floats(y < x, y, x)
        if operation == OPERATION_MAXIMUM:
            return pick_floats(y > x, y, x)
        holds = x == y
        if operation == OPERATION_LESS:
            holds = x < y
        elif operation == OPERATION_AT_MOST:
            holds = x <= y
        return pick_floats(holds, every_float(1.0), every_float(0.0))

    def by_lane(self, at: int, x: Floats, y: Floats) -> Floats:
        """Compute an instruction with the C library, unless its operands have not changed."""
        if not any_lane((x != self.last[at]) | (y != self.last[at + 1])):
            return every_float(self.last[at + 2])
        results = x
        for lane in range(WIDTH):
            first = float_of(x, lane)
            second = float_of(y, lane)
            if first != self.last[at] or second != self.last[at + 1]:
                self.last[at] = first
                self.last[at + 1] = second
                self.last[at + 2] = self.scalar.apply(self.scalar.program[at], first, second, 0.0)
            results = pick_floats(lane_numbers() == lane, every_float(self.last[at + 2]), results)
        return results
