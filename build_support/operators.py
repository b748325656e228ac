"""The combinations of operators and types that give the same result in C as in Python."""

import ast
from collections.abc import Mapping, Sequence

from .c_types import (
    BOOL,
    FLOAT,
    INT,
    LANE_TYPES,
    MASK,
    NUMBERS,
    OBJECT,
    SIGNED,
    UINT,
    Array,
    FixedList,
    Items,
    Type,
    View,
    fixed_list_of,
    is_python_object,
)
from .program import Program
from .refusal import RefusalError

_LOGIC = (ast.BitAnd, ast.BitOr, ast.BitXor)
_SHIFTS = (ast.LShift, ast.RShift)
_RING = (ast.Add, ast.Sub, ast.Mult)
_EXACT_MAX = 1 << 53  # A double holds every integer up to this one.
_MASK_IS_NOT_A_NUMBER = "a mask is -1 in C where it is 1 in Python: use &, |, ones() or negated()"
_CONVERSIONS = {
    (FLOAT, INT): "C would cut off the fraction: use to_int(...), or a float throughout",
    (INT, FLOAT): "C would round a large integer: use to_float(...), or a number such as 0.0",
    (BOOL, FLOAT): "use to_float(...)",
    (INT, BOOL): "use True, False or a comparison",
    (UINT, INT): "an unsigned integer may not fit here: annotate the target as uint64",
    (INT, UINT): "a negative integer would wrap around in C: write (...) & MASK_64",
    (OBJECT, BOOL): "use bool(...)",
    (OBJECT, INT): "C would cut off a fraction: use int(...)",
    (OBJECT, FLOAT): "use float(...)",
}


class Operators:
    """Finds the type of an operation from the `types` of its operands, or rejects it."""

    def __init__(self, program: Program, types: Mapping[ast.AST, Type]) -> None:
        self.constant = program.constant
        self.types = types

    def unary(self, node: ast.UnaryOp) -> Type:
        kind = self.types[node.operand]
        if kind == MASK:
            raise RefusalError(node, _MASK_IS_NOT_A_NUMBER)
        allowed = (INT, UINT) if isinstance(node.op, ast.Invert) else (INT, UINT, FLOAT)
        if kind != OBJECT and LANE_TYPES.get(kind, kind) not in allowed:
            raise RefusalError(node, f"the core has no {type(node.op).__name__} for {kind}")
        return kind

    def binary(self, left: ast.expr, op: ast.operator, right: ast.expr) -> Type:
        kinds = self.types[left], self.types[right]
        if isinstance(op, ast.Pow | ast.MatMult):
            raise RefusalError(left, "** gives other types in C: multiply, shift, or use power()")
        if any(map(is_python_object, kinds)):
            self.require(left, OBJECT)
            self.require(right, OBJECT)
            keeps_items = isinstance(op, ast.Mult) or kinds[0] == kinds[1]
            return kinds[0] if isinstance(kinds[0], Items) and keeps_items else OBJECT
        if MASK in kinds:
            if kinds != (MASK, MASK) or not isinstance(op, ast.BitAnd | ast.BitOr):
                raise RefusalError(left, _MASK_IS_NOT_A_NUMBER)
            return MASK
        vector = self._vector_type(left, right)
        if vector and isinstance(op, ast.Div | ast.FloorDiv | ast.Mod):
            raise RefusalError(left, "vectors are divided by ratios() or quotients()")
        result = self._arithmetic_type(left, op, right)
        if vector and result != LANE_TYPES[vector]:
            raise RefusalError(left, f"the result does not fit {vector}: convert the vector first")
        return vector or result

    def comparison(self, left: ast.expr, op: ast.cmpop, right: ast.expr) -> Type:
        if is_python_object(self.types[left]) or is_python_object(self.types[right]):
            self.require(left, OBJECT)
            self.require(right, OBJECT)
            return BOOL
        if isinstance(op, ast.Is | ast.IsNot):
            raise RefusalError(left, "numbers have no identity in C: compare them with == or !=")
        if MASK in (self.types[left], self.types[right]):
            raise RefusalError(left, _MASK_IS_NOT_A_NUMBER)
        for one, other in ((left, right), (right, left)):
            if self._number_type(one) == FLOAT and not self._fits_float(other):
                raise RefusalError(left, "C would round a large integer: apply to_float(...)")
            if self._number_type(one) == UINT and not self._fits_unsigned(other):
                raise RefusalError(left, "C would compare a signed integer as if it were unsigned")
        return MASK if self._vector_type(left, right) else BOOL

    def choice(self, values: Sequence[ast.expr]) -> Type:
        """Return the type of an expression that yields one of `values`, such as `min` or `or`."""
        kinds = {self.types[value] for value in values}
        if not kinds.isdisjoint(LANE_TYPES):
            raise RefusalError(values[0], "lanes cannot branch: use &, |, pick() or earlier()")
        arrays = [self.types[x.value] for x in values if isinstance(x, ast.Subscript)]
        if sum(isinstance(array, View) and array.bits < 32 for array in arrays) > 1:
            raise RefusalError(values[0], "C may narrow one of these items: assign it first")
        if len(kinds) == 1 and not isinstance(self.types[values[0]], Array):
            return kinds.pop()
        if len(kinds.intersection(NUMBERS)) <= 1 and any(map(is_python_object, kinds)):
            for value in values:
                self.require(value, OBJECT)
            return OBJECT
        names = " and ".join(sorted(map(str, kinds)))
        raise RefusalError(values[0], f"C needs numbers of one type to choose from, not {names}")

    def require(self, value: ast.expr, expected: Type) -> None:
        """Reject a value that would change if it were stored or passed as the `expected` type."""
        actual = self.types[value]
        if isinstance(actual, FixedList):
            if expected != fixed_list_of(actual.item):
                raise RefusalError(value, f"C would copy {ast.unparse(value)}: use its items")
            return
        if actual == expected or (actual, expected) == (BOOL, INT):
            return
        if expected == OBJECT and (actual in NUMBERS or is_python_object(actual)):
            return
        if expected == UINT and self._fits_unsigned(value) and actual in SIGNED:
            return
        if (actual, expected) == (UINT, INT) and self._fits_signed(value):
            return
        advice = "convert it, or use the same type for both"
        if expected in LANE_TYPES:
            advice = "see every() and the conversions in vectors.py"
        advice = _CONVERSIONS.get((actual, expected), advice)
        raise RefusalError(value, f"{expected} is needed, but the value is {actual}; {advice}")

    def _arithmetic_type(self, left: ast.expr, op: ast.operator, right: ast.expr) -> Type:
        kinds = self._number_type(left), self._number_type(right)
        if FLOAT in kinds:
            if not isinstance(op, (*_RING, ast.Div)):
                raise RefusalError(left, "the only operators for floats are +, -, * and /")
            return FLOAT
        if isinstance(op, ast.Div):
            raise RefusalError(left, "C would round large integers first: make one operand a float")
        if isinstance(op, _SHIFTS) and kinds[1] == UINT:
            raise RefusalError(right, "the number of bits to shift must be an int")
        if UINT not in kinds:
            return BOOL if kinds == (BOOL, BOOL) and isinstance(op, _LOGIC) else INT
        # integer_widths.py requires a mask for the operators that can wrap around.
        is_modular = isinstance(op, (*_RING, *_SHIFTS, ast.BitAnd))
        if not (is_modular or (self._fits_unsigned(left) and self._fits_unsigned(right))):
            raise RefusalError(left, _CONVERSIONS[INT, UINT])
        return UINT

    def _number_type(self, node: ast.expr) -> Type:
        """Return the type of a number, or of one lane of a vector."""
        kind = LANE_TYPES.get(self.types[node], self.types[node])
        if kind not in NUMBERS:
            raise RefusalError(node, f"a number is needed, but the value is {kind}")
        return kind

    def _vector_type(self, left: ast.expr, right: ast.expr) -> Type | None:
        vectors = {self.types[left], self.types[right]} & LANE_TYPES.keys()
        if len(vectors) > 1:
            raise RefusalError(left, "the vectors have different types: convert one of them")
        return vectors.pop() if vectors else None

    def _is_constant_in(self, node: ast.expr, low: int, high: int) -> bool:
        value = self.constant(node)
        return value is not None and low <= value <= high

    def _fits_float(self, node: ast.expr) -> bool:
        is_small = self._is_constant_in(node, -_EXACT_MAX, _EXACT_MAX)
        return is_small or self._number_type(node) in (BOOL, FLOAT)

    def _fits_unsigned(self, node: ast.expr) -> bool:
        return self._number_type(node) in (BOOL, UINT) or self._is_constant_in(node, 0, 1 << 63)

    def _fits_signed(self, node: ast.expr) -> bool:
        match node:
            case ast.BinOp(op=ast.RShift() | ast.BitAnd(), right=right):
                return self._is_constant_in(right, 1, (1 << 63) - 1)
        return False
