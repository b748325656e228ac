"""Writes small random methods, as a maintainer might who does not know the core's subset.

Most operands have the type that their place suggests, and a few have any type.
"""

import random
import re

CLASS = """
class Part:
    def __init__(self) -> None:
        self.count = 10 * DURATION_MAX_NS + 1
        self.share = 0.75
        self.is_on = True
        self.word: uint64 = MIX_1
        self.cells = [0] * 4
        self.weights = [0.0] * 4
        for i in range(4):
            self.cells[i] = 5 * i - 8
            self.weights[i] = 0.3 * i - 0.5
        self.seen = flags([True, False, False, True])
        self.longs = integers([-7, 3, 2 * SHORT_SPAN, 10 * DURATION_MAX_NS + 1])
        self.shares = floats([0.25, 0.5, -0.1, 1e17])
        self.ints = array("i", [2147483647, -SHORT_SPAN, 70000, -3])
        self.shorts = array("h", [32767, -32768, 300, -1])
        self.octets = array("B", [255, 0, 128, 7])

    def count_up(self) -> int:
        self.count += 1
        self.cells[1] += 1
        return self.cells[1]

    @inline
    def is_odd(self, n: int) -> bool:
        return n & 1 != 0

    @inline
    def half(self, x: float) -> float:
        return x / 2

    def state(self) -> Any:
        whole = [(self.cells[i], self.longs[i], self.ints[i], int(self.seen[i])) for i in range(4)]
        parts = [(self.weights[i], self.shares[i]) for i in range(4)]
        return self.count, self.share, int(self.is_on), self.word, whole, parts
"""
METHOD = """
    def {name}(self, n: int, m: int, x: float, b: bool, other: {other}) -> {result}:
{body}
"""

# A word in angle brackets stands for a random expression of that kind.
TARGETS = {
    "int": ["n", "m", "self.count", "self.cells[<index>]", "self.longs[<index>]", "self.ints[2]"],
    "float": ["x", "self.share", "self.weights[<index>]", "self.shares[<index>]"],
    "bool": ["b", "self.is_on", "self.seen[<index>]"],
    "uint64": ["self.word"],
}
LEAVES = {
    "int": [
        *("0", "1", "3", "-2", "100000", "2147483647", "1 << 20", "SHORT_SPAN"),
        *("NONE", "TERM_LIMIT", "DURATION_MAX_NS", "n", "m", "self.count_up()"),
        *("self.ints[<index>]", "self.shorts[<index>]", "self.octets[<index>]"),
    ],
    "float": ["0.0", "0.1", "-2.5", "1e16", "MILLISECOND_NS"],
    "bool": ["True", "False", "self.is_odd(n)"],
    "uint64": ["MIX_2", "bit_of(n)"],
}
CHOICES = ["min(<>, <>)", "max(<>, <>, <>)", "<> if <truth> else <>", "<> or <>", "<> and <>"]
OPERATIONS = {
    "int": [
        *(f"<int> {operator} <int>" for operator in ("+", "-", "*", "//", "%", "&", "|", "^")),
        *("<int> << <bits>", "<int> >> <bits>", "-<int>", "~<int>", "<int> + <bool>"),
        *("<bool> - <bool>", "to_int(<float>)", "kind_of(<int>)"),
    ],
    "float": [
        *(f"<float> {operator} <float>" for operator in "+-*/"),
        *("<int> * <float>", "<float> / <int>", "-<float>", "to_float(<int>)"),
        *("self.half(<float>)", "sqrt(<float>)", "modulo(<float>, <float>)"),
    ],
    "bool": [
        *("<int> < <int>", "<int> == <int>", "<float> >= <float>", "<uint64> > <uint64>"),
        *("<int> <= <int> < <int>", "<int> in (<int>, <int>)", "not <truth>", "<bool> != <bool>"),
        *("<bool> | <bool>", "<bool> ^ <bool>", "unlikely(<truth>)", "isnan(<float>)"),
    ],
    "uint64": ["(<uint64> * <int> + <int>) & MASK_64", "<uint64> ^ <uint64>", "<uint64> % 7"],
}
BUILT_INS = {
    "int": ["int(<float>)", "int(<int>)", "int(<bool>)", "sum(self.longs)", "len(self.shares)"],
    "float": ["float(<int>)", "sum(self.shares)", "min(self.shares)", "max([<float>, <float>])"],
    "bool": ["bool(<truth>)", "any(self.seen)"],
    "uint64": ["<int> & MASK_64"],
}
DOUBTFUL = [
    "abs(<>)",
    "<uint64> >> 11",
    "4294967296",
    "1 << 40",
    "round(<>)",
    "round(<>, 2)",
    "<> ** 2",
    "<> / <>",
    "<> // <>",
    "<> % <>",
]
SLIP_RATE = 0.02


class Writer:
    """Writes the method for one seed."""

    def __init__(self, seed):
        self.random = random.Random(seed)
        self.targets = {kind: [*names] for kind, names in TARGETS.items()}
        self.uses_objects = self.random.random() < 0.25

    def method(self, name):
        lines = [line for i in range(self.random.randint(1, 3)) for line in self.statement(i)]
        result = self.any_kind()
        lines.append(f"return {self.expression(result, 2)}")
        body = "\n".join(" " * 8 + line for line in lines)
        other = "Any" if self.uses_objects else "int"
        return METHOD.format(name=name, other=other, result=result, body=body)

    def any_kind(self):
        return self.random.choices([*TARGETS], [5, 3, 2, 1])[0]

    def statement(self, number):
        kind = self.any_kind()
        value = self.expression(kind, 2)
        if self.random.random() < 0.3:
            self.targets[kind] += [f"v{number}"] * 3
            return [f"v{number} = {value}"]
        operators = {"int": "+= -= *= //= %= |=", "float": "+= *= /=", "bool": "|= &="}
        operator = self.random.choice(["=", "=", *operators.get(kind, "^=").split()])
        line = f"{self.filled(self.random.choice(self.targets[kind]), kind, 0)} {operator} {value}"
        headers = ["if <truth>:", "for m in range(<index>):", "for m in range(<index>, -2, -2):"]
        if self.random.random() < 0.4:
            return [self.filled(self.random.choice(headers), kind, 1), f"    {line}"]
        return [line]

    def expression(self, kind, depth):
        if kind == "index":
            return self.random.choice(["0", "1", "2", "3", "n & 3", "m % 4"])
        if kind == "bits":
            return self.random.choice(["1", "20", "33", "m & 63"])
        if kind == "truth" or self.random.random() < SLIP_RATE:
            kind = self.any_kind()
        if depth == 0 or self.random.random() < 0.25:
            forms = self.targets[kind] + LEAVES[kind]
        elif self.random.random() < SLIP_RATE:
            forms = DOUBTFUL + BUILT_INS[kind]
        else:
            forms = OPERATIONS[kind] + CHOICES + (BUILT_INS[kind] if self.uses_objects else [])
        return self.filled(self.random.choice(forms), kind, depth - 1)

    def filled(self, form, kind, depth):
        return re.sub(r"<(\w*)>", lambda x: f"({self.expression(x[1] or kind, depth)})", form)
