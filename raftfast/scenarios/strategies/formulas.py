"""Translates timeout formulas, which are Python expressions, into programs for the engine.

A formula is only parsed with `ast`. Python never executes it.
"""

import ast
import math
import re
import warnings
from collections.abc import Mapping
from functools import lru_cache, reduce
from itertools import pairwise
from typing import cast

from msgspec.structs import replace

from raftfast._util.error_messages import show, suggestion
from raftfast._util.wording import joined
from raftfast.core import constants
from raftfast.core.config import FormulaConfig
from raftfast.errors import InputError

INPUTS = tuple(
    name.removeprefix("INPUT_").lower() for name in vars(constants) if name.startswith("INPUT_")
)
"""The variables that every formula can use. They are the fields of `Draw`, in the same order."""

PER_SERVER_INPUTS = ("priority", "rtt_ms")
"""The variables that are constant for each server. A parameter of the same name hides them."""

Parameters = Mapping[str, float | tuple[float, ...]]
"""Numbers by name. A tuple has one number for each server."""

HISTORY = frozenset(("now_ms", "term", "previous_ms", "campaign_ms", "gap_ms"))
"""The inputs that the engine tracks only if a formula uses at least one of them."""

FUNCTIONS = ("min", "max", "abs", "sqrt", "log", "exp")
CHARACTERS_MAX = 1000
PARTS_MAX = 200
"""The maximum combined count of numbers, names and operations in a formula."""

_VARYING = {*HISTORY, "u", "uniform_ms"}
_TIMEOUTS = ("low_ms", "high_ms", "uniform_ms", "previous_ms")
_ARITHMETIC = {
    ast.Div: constants.OPERATION_DIVIDE,
    ast.Mod: constants.OPERATION_MODULO,
    ast.Pow: constants.OPERATION_POWER,
}
_EXTREMES = {"min": constants.OPERATION_MINIMUM, "max": constants.OPERATION_MAXIMUM}
_FORBIDDEN = re.compile(r"[^\w .,+\-*/%()<>=!]", re.ASCII)
_ADVICE = {"^": "write ** for a power", "?": "write a if condition else b"}
_ALLOWED = f"a formula has arithmetic, comparisons, a if c else b, {joined(FUNCTIONS)}"


@lru_cache(maxsize=256)  # The points of a sweep mostly have the same formula.
def parse(text: str) -> ast.expr:
    """Return the syntax tree of a formula.

    Raises InputError if the formula is invalid. The message gives the position of the mistake.
    """
    if len(text) > CHARACTERS_MAX:
        raise InputError(f"has {len(text):,} characters; at most {CHARACTERS_MAX:,} are allowed")
    line = re.sub(r"[\t\r\n]", " ", text)
    if match := _FORBIDDEN.search(line):
        advice = _ADVICE.get(match[0], _ALLOWED)
        raise _error(match.start(), f"{show(match[0])} is not allowed; {advice}")
    indent = len(line) - len(line.lstrip())
    try:
        with warnings.catch_warnings(action="ignore"):
            tree = ast.parse(line.strip(), mode="eval").body
    except SyntaxError as error:
        column = indent + error.offset - 1 if error.offset else len(line.rstrip())
        first_clause = error.msg.partition(". ")[0].partition(";")[0]
        raise _error(column, first_clause) from None
    except RecursionError, MemoryError:
        raise InputError("is nested too deeply") from None
    parts = [node for node in ast.walk(tree) if isinstance(node, ast.expr)]
    if len(parts) > PARTS_MAX:
        problem = f"has {len(parts)} numbers, names and operations; at most {PARTS_MAX} are allowed"
        raise InputError(problem)
    for node in parts:
        node.col_offset += indent
    return tree


@lru_cache
def names_in(text: str) -> frozenset[str]:
    """Return the names that a valid formula uses, including function names."""
    return frozenset(node.id for node in ast.walk(parse(text)) if isinstance(node, ast.Name))


def program(text: str, parameters: Parameters, scale: float = 1.0) -> FormulaConfig:
    """Translate a formula into a program for the engine.

    The program multiplies the result by `scale`. The engine's timeouts already contain that factor,
    so the program divides them by it before the formula sees them.

    Raises InputError if the formula is invalid. The message gives the position of the mistake.
    """
    # Single numbers are filled in afterwards, so that they do not defeat the cache.
    shape = tuple(
        (name, value if isinstance(value, tuple) else 0.0) for name, value in parameters.items()
    )
    config, parameter_registers = _translated(text, shape, scale)
    registers = list(config.registers)
    for register, name in parameter_registers:
        registers[register] = float(cast(float, parameters[name]))
    return replace(config, registers=tuple(registers))


@lru_cache(maxsize=256)  # Sweeps and rankings try many numbers in one formula.
def _translated(
    text: str, parameters: tuple[tuple[str, float | tuple[float, ...]], ...], scale: float
) -> tuple[FormulaConfig, list[tuple[int, str]]]:
    """Return the program of a formula, and the registers of its parameters."""
    translator = _Translator(dict(parameters), scale)
    result = translator.register_of(parse(text))
    if scale != 1:
        result = translator.product(result, translator.constant(scale))
    steady, varying = translator.instructions
    last_result = varying[-4] if varying else None
    if last_result != result:
        # The engine takes each timeout from the last instruction, so multiply the result by 1.
        translator.varying.add(result)
        translator.product(result, translator.constant(1))
    inputs = sum(1 << i for i, name in enumerate(INPUTS) if name in translator.inputs)
    config = FormulaConfig((*steady, *varying), tuple(translator.registers), len(steady), inputs)
    return config, translator.parameter_registers


def _error(column: int, problem: str) -> InputError:
    return InputError(f"at character {column + 1}: {problem}")


class _Translator:
    """Assigns a register to each part of a formula, and collects the instructions that fill it.

    All sums and products become x * y + z. That expression is rounded after each of its two
    operations, so it gives the same result as Python.

    Attributes:
        instructions: Two lists. The first holds the instructions that the engine need not repeat
            for every timeout, and the second holds the rest.
        varying: The registers whose values differ from draw to draw.
        inputs: The names of the inputs that the formula uses.
        parameter_registers: The registers that hold a parameter with one number, each with the
            parameter's name.
    """

    def __init__(self, parameters: Parameters, scale: float) -> None:
        self.parameters = parameters
        self.scale = scale
        self.registers = [0.0] * len(INPUTS)
        self.varying = {INPUTS.index(name) for name in _VARYING}
        self.inputs: set[str] = set()
        self.parameter_registers: list[tuple[int, str]] = []
        self.instructions: tuple[list[int], list[int]] = ([], [])

    def register_of(self, node: ast.expr) -> int:  # noqa: PLR0911, PLR0912
        """Return the register that will hold the value of an expression."""
        part = self.register_of
        match node:
            case ast.Constant(value=int() | float() as number):
                if not abs(number) < 1e300:
                    raise _error(node.col_offset, "the number is too large")
                return self.constant(number)
            case ast.Name():
                return self.name(node)
            case (
                ast.BinOp(left=ast.BinOp(left=x, op=ast.Mult(), right=y), op=ast.Add(), right=z)
                | ast.BinOp(left=z, op=ast.Add(), right=ast.BinOp(left=x, op=ast.Mult(), right=y))
            ):
                return self.emit(constants.OPERATION_MULTIPLY_ADD, part(x), part(y), part(z))
            case ast.BinOp(left=left, op=ast.Add() | ast.Sub() as op, right=right):
                sign = 1 if isinstance(op, ast.Add) else -1
                return self.sum(part(left), sign, part(right))
            case ast.BinOp(left=left, op=ast.Mult(), right=right):
                return self.product(part(left), part(right))
            case ast.BinOp(left=left, op=ast.FloorDiv(), right=right):
                return self.floor_division(part(left), part(right))
            case ast.BinOp(left=left, op=op, right=right) if type(op) in _ARITHMETIC:
                return self.emit(_ARITHMETIC[type(op)], part(left), part(right))
            case ast.UnaryOp(op=ast.Not(), operand=operand):
                return self.negation(part(operand))
            case ast.UnaryOp(op=op, operand=operand):
                return self.minus(part(operand)) if isinstance(op, ast.USub) else part(operand)
            case ast.IfExp(test=test, body=body, orelse=orelse):
                return self.emit(constants.OPERATION_SELECT, part(test), part(body), part(orelse))
            case ast.BoolOp(op=op, values=values):
                combine = self.both if isinstance(op, ast.And) else self.either
                return reduce(combine, map(part, values))
            case ast.Compare(left=left, ops=ops, comparators=others):
                operands = map(part, (left, *others))
                steps = zip(ops, pairwise(operands), strict=True)
                comparisons = [self.comparison(node, op, *pair) for op, pair in steps]
                return reduce(self.both, comparisons)
            case ast.Call(func=ast.Name(id=name), args=arguments, keywords=[]):
                return self.call(node, name, arguments)
        raise _error(node.col_offset, f"{show(ast.unparse(node), 30)} is not allowed; {_ALLOWED}")

    def name(self, node: ast.Name) -> int:
        if node.id in INPUTS:
            self.inputs.add(node.id)
            register = INPUTS.index(node.id)
            if self.scale == 1 or node.id not in _TIMEOUTS:
                return register
            return self.emit(constants.OPERATION_DIVIDE, register, self.constant(self.scale))
        value = self.parameters.get(node.id)
        if isinstance(value, tuple):
            return self.by_server(value)
        if value is not None:
            register = self.constant(value)
            self.parameter_registers.append((register, node.id))
            return register
        near = suggestion(node.id, (*INPUTS, *self.parameters))
        names = joined((*INPUTS, *PER_SERVER_INPUTS), "or")
        advice = f"did you mean {near}? Otherwise" if near else f"use {names}, or"
        remedy = f"{advice} set timeouts.parameters.{node.id}"
        raise _error(node.col_offset, f"unknown name {node.id}; {remedy}")

    def by_server(self, values: tuple[float, ...]) -> int:
        """Return a register that holds `values[server]`."""
        self.inputs.add("server")
        result = self.constant(values[0])
        for server, (before, value) in enumerate(pairwise(values), 1):
            if value != before:
                is_before = self.emit(
                    constants.OPERATION_LESS, constants.INPUT_SERVER, self.constant(server)
                )
                result = self.emit(
                    constants.OPERATION_SELECT, is_before, result, self.constant(value)
                )
        return result

    def call(self, node: ast.expr, name: str, arguments: list[ast.expr]) -> int:
        if name not in FUNCTIONS:
            advice = (
                "u is the random number" if "rand" in name else f"use {joined(FUNCTIONS, 'or')}"
            )
            raise _error(node.col_offset, f"unknown function {name}; {advice}")
        if name in _EXTREMES:
            is_right_count = len(arguments) >= 2
            expected = "two or more arguments"
        else:
            is_right_count = len(arguments) == 1
            expected = "one argument"
        if not is_right_count:
            raise _error(node.col_offset, f"{name} takes {expected}")
        first, *others = map(self.register_of, arguments)
        if name == "abs":
            return self.emit(constants.OPERATION_MAXIMUM, first, self.minus(first))
        if name in _EXTREMES:
            result = first
            for other in others:
                result = self.emit(_EXTREMES[name], result, other)
            return result
        return self.emit(getattr(constants, f"OPERATION_{name.upper()}"), first, first)

    def comparison(self, node: ast.expr, op: ast.cmpop, x: int, y: int) -> int:
        if isinstance(op, ast.Gt | ast.GtE):
            x, y = y, x
        match op:
            case ast.Lt() | ast.Gt():
                return self.emit(constants.OPERATION_LESS, x, y)
            case ast.LtE() | ast.GtE():
                return self.emit(constants.OPERATION_AT_MOST, x, y)
            case ast.Eq():
                return self.emit(constants.OPERATION_EQUAL, x, y)
            case ast.NotEq():
                return self.negation(self.emit(constants.OPERATION_EQUAL, x, y))
        raise _error(node.col_offset, "compare numbers with <, <=, ==, !=, >= or >")

    def floor_division(self, x: int, y: int) -> int:
        """Compute x // y as Python does: (x - x % y) / y, rounded to a whole number."""
        rest = self.emit(constants.OPERATION_MODULO, x, y)
        multiple = self.sum(x, -1, rest)
        quotient = self.emit(constants.OPERATION_DIVIDE, multiple, y)
        rounder = self.constant(constants.ROUNDER)
        return self.sum(self.sum(quotient, 1, rounder), -1, rounder)

    def sum(self, x: int, sign: int, y: int) -> int:
        return self.emit(constants.OPERATION_MULTIPLY_ADD, y, self.constant(sign), x)

    def product(self, x: int, y: int) -> int:
        return self.emit(constants.OPERATION_MULTIPLY_ADD, x, y, self.constant(-0.0))

    def both(self, x: int, y: int) -> int:
        return self.emit(constants.OPERATION_SELECT, x, y, x)

    def either(self, x: int, y: int) -> int:
        return self.emit(constants.OPERATION_SELECT, x, x, y)

    def negation(self, x: int) -> int:
        return self.emit(constants.OPERATION_EQUAL, x, self.constant(0))

    def minus(self, x: int) -> int:
        return self.product(x, self.constant(-1))

    def constant(self, number: float) -> int:
        self.registers.append(float(number))
        return len(self.registers) - 1

    def emit(self, operation: int, x: int, y: int, otherwise: int = 0) -> int:
        """Add an instruction, and return the register of its result."""
        result = self.constant(math.nan)
        steady, varying = self.instructions
        instruction = (operation, result, x, y, otherwise)
        if self.varying.isdisjoint((x, y, otherwise)):
            steady.extend(instruction)
        else:
            self.varying.add(result)
            varying.extend(instruction)
        return result
