"""The [sample] table, which draws random points or a Latin hypercube as one axis of a sweep.

All draws come from `random.Random.random`, whose sequence is the same in every version of Python.
Each key has its own generator, seeded with the key's name and the table's `seed`, so that adding a
key does not change the values of the others.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from random import Random
from typing import Any

from ..._util.error_messages import Origin, mismatch, show
from ..._util.limits import SEED_MAX
from .axes import POINTS_MAX, Axis, entries, is_integer_key, round_to_12_digits

RANDOM, LATIN = METHODS = ("random", "latin-hypercube")

_KEYS = ("method", "points", "seed", "keys")
_FORMS = "{ low = 0, high = 1 }, { log = [1, 100] }, { int = [3, 9] } or { choice = [a, b] }"


def read_sample(sample: object, source: str | None) -> Axis:
    """Draw the values of [sample] and return them as an axis.

    For a Latin hypercube, the range of each key is divided into as many equal parts as there are
    points, and one value is drawn from each part. Raises InputError if the table is invalid.
    """
    at = Origin("sample", source)
    sample = at.table(sample, "[sample]", _KEYS)
    method = sample.get("method", RANDOM)
    if method not in METHODS:
        raise at.part("method").mismatch(method, " or ".join(map(show, METHODS)))
    points = _integer(sample.get("points"), 1, POINTS_MAX, at.part("points"))
    seed = _integer(sample.get("seed", 1), 0, SEED_MAX, at.part("seed"))
    specs = dict(entries(sample.get("keys", {}), at.part("keys")))
    if not specs:
        problem = 'is missing; must have keys, such as "network.loss" = { low = 0, high = 0.2 }'
        raise at.part("keys").error(problem)
    columns = []
    for key, spec in specs.items():
        value_at = _reader(key, spec, at.part("keys").part(key))
        random = Random(f"{seed} {key}")
        columns.append([value_at(share) for share in _shares(method, points, random)])
    return Axis(tuple(specs), tuple(columns), source)


def _integer(value: object, low: int, high: int, at: Origin) -> int:
    if isinstance(value, int) and not isinstance(value, bool) and low <= value <= high:
        return value
    expected = f"a whole number from {low} to {high}"
    problem = f"is missing; must be {expected}" if value is None else mismatch(value, expected)
    raise at.error(problem)


def _shares(method: str, points: int, random: Random) -> list[float]:
    """Draw numbers in [0, 1), one per point."""
    if method == RANDOM:
        return [random.random() for _ in range(points)]
    shuffled = sorted((random.random(), part) for part in range(points))
    return [(part + random.random()) / points for _, part in shuffled]


def _reader(key: str, spec: object, at: Origin) -> Callable[[float], Any]:
    """Return a function that maps a number in [0, 1) to a value of the key.

    Raises InputError if `spec` does not describe a valid range or choice.
    """

    def both(ends: object, expected: str, above: float = -math.inf) -> tuple[Any, Any]:
        if (
            isinstance(ends, list)
            and len(ends) == 2
            and all(isinstance(end, int | float) and not isinstance(end, bool) for end in ends)
            and above < ends[0] < ends[1] <= 2**64
        ):
            return ends[0], ends[1]
        raise at.wrong(spec, f"must be {expected}, the first below the second")

    match spec:
        case {"low": low, "high": high, **rest} if not rest:
            low, high = both([low, high], "two numbers, low and high")
            if is_integer_key(key):
                problem = f"the key takes whole numbers; use {{ int = [{low:g}, {high:g}] }}"
                raise at.wrong(spec, problem)
            return lambda share: round_to_12_digits(low + share * (high - low))
        case {"log": ends, **rest} if not rest:
            low, high = both(ends, "[low, high], two numbers above 0", 0.0)
            ratio = math.log(high / low)
            tidy = round if is_integer_key(key) else round_to_12_digits
            return lambda share: tidy(low * math.exp(ratio * share))
        case {"int": ends, **rest} if not rest:
            low, high = both(ends, "[low, high], two whole numbers")
            if not isinstance(low, int) or not isinstance(high, int):
                raise at.wrong(spec, "must be [low, high], two whole numbers")
            return lambda share: low + min(int(share * (high - low + 1)), high - low)
        case {"choice": choices, **rest} if not rest:
            if not isinstance(choices, list) or not choices:
                raise at.wrong(spec, "choice must be a list of values, at least one")
            return lambda share: choices[min(int(share * len(choices)), len(choices) - 1)]
    raise at.wrong(spec, f"must be {_FORMS}")
