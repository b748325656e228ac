"""The expressions that the core may use, and their types. Any other expression is rejected."""

import ast
from collections.abc import Callable
from itertools import pairwise

from .c_types import (
    ALLOCATORS,
    BOOL,
    FLOAT,
    INT,
    INTS,
    LANE_TYPES,
    MASK,
    NUMBERS,
    OBJECT,
    SIGNED,
    STRATEGY,
    TYPE_CODES,
    Array,
    Instance,
    Items,
    Type,
    View,
    allocates,
    is_python_object,
    items_of,
    type_of_number,
)
from .operators import Operators
from .program import Class, Method, Program, Signature
from .refusal import RefusalError

_BUILT_INS = {
    "all": BOOL,
    "any": BOOL,
    "bool": BOOL,
    "bytes": OBJECT,
    "filter": OBJECT,
    "float": FLOAT,
    "int": INT,
    "len": INT,
    "list": OBJECT,
    "range": items_of(INT),
    "set": OBJECT,
    "type": OBJECT,
}
"""The result types of the functions that only methods with Python objects may call."""

_SPREADING = ("earlier", "every", "later", "pick", "scatter", "store_lanes")
"""The functions of vectors.h that also accept a plain integer in place of `Ints`."""

_STRATEGY = Signature([INT, INT, INT, INT, INT, INT, FLOAT], INT)


class Expressions:
    """Records the types of a method's expressions. `on_call` receives each method that it calls."""

    def __init__(self, program: Program, method: Method, on_call: Callable[[Method], None]) -> None:
        self.program = program
        self.method = method
        self.on_call = on_call
        self.operators = Operators(program, method.types)

    def type_of(self, node: ast.expr) -> Type:
        kind = self.method.types[node] = self._infer(node)
        if is_python_object(kind):
            self.require_objects(node, "a Python object")
        return kind

    def _infer(self, node: ast.expr) -> Type:
        match node:
            case ast.Constant(int() | float() as value):
                kind = type_of_number(value)
            case ast.Name():
                kind = self._name(node)
            case ast.Attribute():
                kind = self._attribute(node)
            case ast.Subscript():
                kind = self._item(node)
            case ast.Call():
                kind = self._call(node)
            case ast.Compare():
                kind = self._comparison(node)
            case ast.UnaryOp(ast.Not(), operand):
                self.condition(operand)
                kind = BOOL
            case ast.UnaryOp(operand=operand):
                self.type_of(operand)
                kind = self.operators.unary(node)
            case ast.BinOp(left, op, right):
                self.type_of(left)
                self.type_of(right)
                kind = self.operators.binary(left, op, right)
            case ast.BoolOp(values=values):
                kind = self._choice(values)
            case ast.IfExp(test, body, orelse):
                self.condition(test)
                kind = self._choice([body, orelse])
            case _:
                kind = self._python_object(node)
        return kind

    def expect(self, node: ast.expr, expected: Type) -> None:
        self.type_of(node)
        self.operators.require(node, expected)

    def condition(self, node: ast.expr) -> None:
        """Check an expression that is used only for its truth value, and so may mix types."""
        if isinstance(node, ast.BoolOp):
            for value in node.values:
                self.condition(value)
        elif self.type_of(node) in LANE_TYPES:
            raise RefusalError(node, "lanes cannot branch: use &, |, negated() or any_lane()")
        elif isinstance(self.method.types[node], Array):
            raise RefusalError(node, "an array has no truth value in C: test its size")

    def loop_item(self, node: ast.expr) -> Type:
        """Return the type of the variable of a loop over a Python collection."""
        _reject_repeated_list(node)
        if isinstance(node, ast.Tuple | ast.List | ast.Set) and node.elts:
            self._choice(node.elts)  # Cython puts the items into a C array.
        return self._item_of(node)

    def _item_of(self, node: ast.expr) -> Type:
        """Return the type of the items that Python gets by iterating over an expression."""
        kind = self.type_of(node)
        if not isinstance(kind, View):
            self.operators.require(node, OBJECT)
        return kind.item if isinstance(kind, Items) else OBJECT

    def require_objects(self, node: ast.AST, subject: str) -> None:
        if not self.method.uses_objects:
            raise RefusalError(node, f"{subject} is not available in a C function")

    def _choice(self, values: list[ast.expr]) -> Type:
        for value in values:
            self.type_of(value)
        return self.operators.choice(values)

    def _name(self, node: ast.Name) -> Type:
        if node.id in self.method.variables:
            return self.method.variables[node.id]
        if node.id in self.program.constants:
            return type_of_number(self.program.constants[node.id])
        if node.id == "WIDTH":
            return INT
        if node.id == "float":
            return OBJECT
        raise RefusalError(
            node, f"{node.id} is neither assigned above nor a number in constants.py"
        )

    def _attribute(self, node: ast.Attribute) -> Type:
        kind = self.type_of(node.value)
        if is_python_object(kind):
            if isinstance(kind, Items) and node.attr not in ("count", "index"):
                raise RefusalError(node, f"a {kind} has no {node.attr} here: use a comprehension")
            return self.program.config_fields.get(kind, {}).get(node.attr, OBJECT)
        owner = self._owner(node)
        if node.attr not in owner.attributes:
            raise RefusalError(node, f"{kind} has no attribute {node.attr}: set it in __init__")
        return owner.attributes[node.attr]

    def _owner(self, node: ast.Attribute) -> Class:
        kind = self.method.types[node.value]
        if not isinstance(kind, Instance):
            raise RefusalError(node, f"{kind} has no attribute {node.attr} in C")
        return self.program.classes[kind.name]

    def _item(self, node: ast.Subscript) -> Type:
        kind, index = self.type_of(node.value), node.slice
        if isinstance(index, ast.Slice):
            if isinstance(kind, Array):
                raise RefusalError(node, "an array has no slices in C: loop over its items")
            indices = [position for position in (index.lower, index.upper, index.step) if position]
        else:
            indices = [index]
        for position in indices:
            self.expect(position, INT if isinstance(kind, Array) else OBJECT)
            if (self.program.constant(position) or 0) < 0:
                raise RefusalError(node, "a negative index does not count from the end in C")
        if not isinstance(kind, Items):
            return OBJECT
        return kind if isinstance(index, ast.Slice) else kind.item

    def _comparison(self, node: ast.Compare) -> Type:
        match node:
            # Cython compares with each item, instead of making the collection.
            case ast.Compare(
                left,
                [ast.In() | ast.NotIn()],
                [ast.Tuple(items) | ast.List(items) | ast.Set(items)],
            ):
                self._choice([left, *items])
                return BOOL
            case ast.Compare(left, [ast.Is() | ast.IsNot()], [ast.Constant(None)]):
                if self.type_of(left) not in (*NUMBERS, *LANE_TYPES):
                    return BOOL
        operands = [node.left, *node.comparators]
        for operand in operands:
            _reject_repeated_list(operand)
            self.type_of(operand)
        kinds = [
            self.operators.comparison(left, op, right)
            for op, (left, right) in zip(node.ops, pairwise(operands), strict=True)
        ]
        if len(kinds) > 1:
            self._check_chain(node, kinds)
        return kinds[0]

    def _check_chain(self, node: ast.Compare, kinds: list[Type]) -> None:
        if MASK in kinds:
            raise RefusalError(node, "lanes cannot branch: join two comparisons with &")
        # Cython converts all operands of a chain to one type.
        if len({self.method.types[x] for x in (node.left, *node.comparators)}) > 1:
            raise RefusalError(node, "a chain compares one type: join the comparisons with `and`")

    def _call(self, node: ast.Call) -> Type:
        if node.keywords:
            raise RefusalError(node, "the core passes arguments by position")
        match node.func:
            case ast.Name(name) if name not in self.method.variables:
                return self._function_call(node, name)
            case ast.Attribute(value, name) if isinstance(self.type_of(value), Instance):
                owner = self._owner(node.func)
                if name == "__init__":
                    raise RefusalError(
                        node, "a second __init__ would not clear lists: add a method"
                    )
                if name in owner.methods:
                    return self._method_call(node, owner.methods[name])
        if self.type_of(node.func) == STRATEGY:
            return self._apply(node, _STRATEGY)
        return self._apply(node, Signature([OBJECT] * len(node.args), OBJECT))

    def _method_call(self, node: ast.Call, callee: Method) -> Type:
        if not callee.is_c_function:
            self.require_objects(node, f"{callee.node.name}(), which uses Python objects,")
        # Cython would pass a sum of these results to Python as True (see `inlined_bint`).
        if self.method.uses_objects and callee.result == BOOL and callee.node.decorator_list:
            raise RefusalError(node, "only C functions can call this predicate: remove its @inline")
        self.method.callees[node] = callee
        self.on_call(callee)
        return self._apply(node, Signature([*callee.parameters.values()], callee.result))

    def _function_call(self, node: ast.Call, name: str) -> Type:
        match name, node.args:
            case "unlikely", [condition] if self.type_of(condition) in SIGNED:
                return BOOL
            case "min" | "max", [_, _, *_]:
                return self._choice(node.args)
        if name in self.program.functions:
            return self._apply(node, self.program.functions[name], spreads=name in _SPREADING)
        if not self.method.uses_objects:
            raise RefusalError(
                node, f"{name}() is not available in a C function: see core/primitives/functions.py"
            )
        if name in self.program.classes:
            self._method_call(node, self.program.classes[name].methods["__init__"])
            return self.program.types[name]
        return self._python_call(node, name)

    def _python_call(self, node: ast.Call, name: str) -> Type:
        item_of = self._item_of if allocates(node) else self.loop_item
        items = [item_of(argument) for argument in node.args]
        match name, node.args:
            case "array", [ast.Constant(str(code)), _] if code in TYPE_CODES:
                return TYPE_CODES[code]
            case "flags", [content] if items != [BOOL] and self.method.types[content] != INT:
                raise RefusalError(node, "flags() takes a size, or a list of bool")
            case "min" | "max" | "sum", [_] if items[0] in NUMBERS:
                return INT if (name, items[0]) == ("sum", BOOL) else items[0]
        result = ALLOCATORS.get(name) or _BUILT_INS.get(name)
        if result is None:
            raise RefusalError(
                node, f"the build does not know this {name}(): compute it outside the core"
            )
        return result

    def _apply(self, node: ast.Call, signature: Signature, *, spreads: bool = False) -> Type:
        if len(node.args) != len(signature.parameters):
            raise RefusalError(node, f"the number of arguments must be {len(signature.parameters)}")
        for argument, expected in zip(node.args, signature.parameters, strict=True):
            actual = self.type_of(argument)
            if not (spreads and expected == INTS and actual in SIGNED):
                self.operators.require(argument, expected)
        return signature.result

    def _python_object(self, node: ast.expr) -> Type:
        self.require_objects(node, f"`{ast.unparse(node)}`")
        match node:
            case ast.Constant():
                return OBJECT
            case ast.List() | ast.Tuple() | ast.Set() | ast.Dict() | ast.Starred():
                parts = [x for x in ast.iter_child_nodes(node) if isinstance(x, ast.expr)]
                for part in parts:
                    self.expect(part, OBJECT)
                kinds = {self.method.types[part] for part in parts}
                is_uniform = isinstance(node, ast.List) and len(kinds) == 1
                return items_of(kinds.pop()) if is_uniform else OBJECT
            case ast.ListComp(item, [ast.comprehension(ast.Name(name), values, conditions)]):
                outside = self.method.variables
                self.method.variables = outside | {name: self.loop_item(values)}
                for condition in conditions:
                    self.condition(condition)
                self.expect(item, OBJECT)
                self.method.variables = outside
                return items_of(self.method.types[item])
        raise RefusalError(node, f"the core has no expressions such as `{ast.unparse(node)}`")


def _reject_repeated_list(node: ast.expr) -> None:
    match node:
        case ast.BinOp(left, ast.Mult(), right):
            if any(isinstance(side, ast.List | ast.Tuple) for side in (left, right)):
                raise RefusalError(node, "Cython may ignore the factor here: assign the list first")
