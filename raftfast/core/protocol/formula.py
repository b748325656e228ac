"""Evaluates a timeout formula that `strategies/formulas.py` has compiled into a program."""

from math import exp, isnan, log, sqrt

from ..config import FormulaConfig
from ..constants import *
from ..primitives.arrays import floats, integers
from ..primitives.functions import inline, modulo, power, to_int


class Formula:
    """A program with several independent copies of its registers, called frames.

    The registers hold the inputs, then the constants, and then the result of each instruction.
    Programs do not branch, so both sides of a condition are computed. An undefined operation, such
    as a division by zero, gives nan. Every operation that uses a nan also gives nan.
    """

    def __init__(self, config: FormulaConfig, frames: int) -> None:
        self.program = integers(config.program)
        self.end = len(config.program)
        self.varying = config.varying
        self.frame_size = len(config.registers)
        self.registers = floats(list(config.registers) * frames)
        self.nan: float = float("nan")
        self.infinity: float = float("inf")

    @inline
    def run(self, frame: int, start: int) -> float:
        """Run the program from position `start`, and return its result.

        `frame` selects a frame by giving the index of its first register.
        """
        x = 0.0
        at = start
        while at < self.end:
            x = self.registers[frame + self.program[at + 2]]
            y = self.registers[frame + self.program[at + 3]]
            z = self.registers[frame + self.program[at + 4]]
            if self.program[at] == OPERATION_MULTIPLY_ADD:
                x = x * y + z
            else:
                x = self.apply(self.program[at], x, y, z)
            self.registers[frame + self.program[at + 1]] = x
            at += INSTRUCTION_SIZE
        return x

    def whole_ns(self, wait_ms: float) -> int:
        """Convert a timeout to whole ns, rounding like `round`. Return 0 if it is invalid."""
        rounded_ns = (wait_ms * MILLISECOND_NS + ROUNDER) - ROUNDER
        return to_int(rounded_ns) if rounded_ns >= 1.0 and rounded_ns <= DURATION_MAX_NS else 0

    def apply(self, operation: int, x: float, y: float, z: float) -> float:  # noqa: PLR0912
        """Return the result of a less common operation."""
        if operation == OPERATION_SELECT and not isnan(x):
            return y if x != 0.0 else z
        if isnan(x) or isnan(y):
            return self.nan
        result = self.nan
        if operation == OPERATION_MINIMUM:
            result = y if y < x else x
        elif operation == OPERATION_MAXIMUM:
            result = y if y > x else x
        elif operation == OPERATION_LESS:
            result = 1.0 if x < y else 0.0
        elif operation == OPERATION_AT_MOST:
            result = 1.0 if x <= y else 0.0
        elif operation == OPERATION_EQUAL:
            result = 1.0 if x == y else 0.0
        elif operation == OPERATION_DIVIDE and y != 0.0:
            result = x / y
        elif operation == OPERATION_MODULO and y != 0.0 and -self.infinity < y < self.infinity:
            result = modulo(x, y)
        elif operation == OPERATION_POWER and (x != 0.0 or y >= 0.0):
            result = power(x, y)
        elif operation == OPERATION_SQRT and x >= 0.0:
            result = sqrt(x)
        elif operation == OPERATION_LOG and x > 0.0:
            result = log(x)
        elif operation == OPERATION_EXP:
            result = exp(x) if x < EXP_MAX else self.infinity
        return result
