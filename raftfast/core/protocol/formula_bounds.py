"""Finds the shortest timeout that a formula can return, by interval arithmetic."""

from math import isnan

from ..config import FormulaConfig
from ..constants import *
from ..primitives.arrays import floats
from .formula import Formula


class FormulaBounds:
    """Runs a formula's program on intervals instead of single numbers.

    The value of each register lies between its entries in `low` and `high`. Both entries are nan
    if the value may be undefined. The bounds also hold in floating-point arithmetic, because
    rounding never reverses the order of two results.
    """

    def __init__(self, config: FormulaConfig, nodes: int) -> None:
        self.formula = Formula(config, 0)
        self.low = floats(config.registers)
        self.high = floats(config.registers)
        self.set_integers(INPUT_NODES, nodes, nodes)
        self.set_range(INPUT_U, 0.0, 1.0 - UNIT_SCALE)

    def set_range(self, register: int, low: float, high: float) -> None:
        """Set the minimum and the maximum of a register."""
        self.low[register] = low
        self.high[register] = high

    def set_integers(self, register: int, low: int, high: int) -> None:
        """Set the range of an input that is an integer."""
        self.low[register] = low
        self.high[register] = high

    def set_times(self, register: int, low_ns: int, high_ns: int) -> None:
        """Set the range of an input that is a time."""
        self.set_range(register, low_ns / MILLISECOND_NS, high_ns / MILLISECOND_NS)

    def shortest_ns(self, campaigning: bool, low_ns: int, high_ns: int) -> int:
        """Return a lower bound on the timeouts for a configured range, or 0 if one may be invalid.

        The caller first sets the ranges of `server`, of `lost`, and of the history that the formula
        uses.
        """
        self.set_integers(INPUT_CAMPAIGNING, campaigning, campaigning)
        self.set_times(INPUT_LOW_MS, low_ns, low_ns)
        self.set_times(INPUT_HIGH_MS, high_ns, high_ns)
        self.set_times(INPUT_UNIFORM_MS, low_ns, high_ns)
        to = 0
        at = 0
        while at < self.formula.end:
            to = self.formula.program[at + 1]
            x = self.formula.program[at + 2]
            y = self.formula.program[at + 3]
            self.apply(self.formula.program[at], to, x, y, self.formula.program[at + 4])
            at += INSTRUCTION_SIZE
        if self.formula.whole_ns(self.high[to]) == 0:
            return 0
        return self.formula.whole_ns(self.low[to])

    def apply(self, operation: int, to: int, x: int, y: int, z: int) -> None:
        """Set the range of the register `to` from the ranges of the operands `x`, `y` and `z`."""
        if operation == OPERATION_SELECT:
            self.select(to, x, y, z)
        elif self.low[x] == self.high[x] and self.low[y] == self.high[y]:
            result = self.result(operation, self.low[x], self.low[y])
            self.set_range(to, result, result)
        elif not self.is_bounded(operation, x, y):
            self.set_range(to, self.formula.nan, self.formula.nan)
        elif operation == OPERATION_EQUAL:
            self.set_range(to, 0.0, 1.0)
        elif operation == OPERATION_MODULO:
            self.set_range(to, 0.0, self.high[y])
        else:
            self.span_corners(operation, to, x, y)
        if operation == OPERATION_MULTIPLY_ADD:
            self.set_range(to, self.low[to] + self.low[z], self.high[to] + self.high[z])
        if isnan(self.low[to]) or isnan(self.high[to]):
            self.set_range(to, self.formula.nan, self.formula.nan)

    def result(self, operation: int, x: float, y: float) -> float:
        """Return the result of an operation on two numbers, without the addition of `z`."""
        if operation == OPERATION_MULTIPLY_ADD:
            return x * y
        return self.formula.apply(operation, x, y, 0.0)

    def is_bounded(self, operation: int, x: int, y: int) -> bool:
        """Return whether the ends of the operands' ranges determine the range of the result."""
        if not self.high[x] - self.low[x] + self.high[y] - self.low[y] < self.formula.infinity:
            return False
        if operation == OPERATION_DIVIDE:
            return self.low[y] > 0.0 or self.high[y] < 0.0
        if operation == OPERATION_MODULO:
            return self.low[y] > 0.0
        return operation != OPERATION_POWER or self.low[x] >= 0.0

    def span_corners(self, operation: int, to: int, x: int, y: int) -> None:
        """Find the range of an operation that is monotonic in each of its operands."""
        a = self.result(operation, self.low[x], self.low[y])
        b = self.result(operation, self.low[x], self.high[y])
        c = self.result(operation, self.high[x], self.low[y])
        d = self.result(operation, self.high[x], self.high[y])
        low = min(min(a, b), min(c, d))  # noqa: PLW3301 - in C, `min` takes two arguments
        high = max(max(a, b), max(c, d))  # noqa: PLW3301
        if isnan(a + b + c + d):
            low = self.formula.nan
        elif operation in (OPERATION_POWER, OPERATION_LOG, OPERATION_EXP):
            # The C library may round these functions in either direction.
            low -= max(low, -low) * LIBRARY_ERROR
            high += max(high, -high) * LIBRARY_ERROR
        self.set_range(to, low, high)

    def select(self, to: int, x: int, y: int, z: int) -> None:
        """Find the range of `y if x else z`."""
        if self.low[x] > 0.0 or self.high[x] < 0.0:
            self.set_range(to, self.low[y], self.high[y])
        elif self.low[x] == 0.0 and self.high[x] == 0.0:
            self.set_range(to, self.low[z], self.high[z])
        elif isnan(self.low[x] + self.low[y] + self.low[z]):
            self.set_range(to, self.formula.nan, self.formula.nan)
        else:
            self.set_range(to, min(self.low[y], self.low[z]), max(self.high[y], self.high[z]))
