"""Runs the vector code of the interpreted backend on numpy arrays, for many trials at once.

The build compiles the vector modules again for each instruction set. This module does the same in
Python: it copies their classes, and gives the copies other functions in place of vectors.py.
"""

import sys
from functools import cache
from types import FunctionType
from typing import Any

import numpy as np

from .config import LaneConfig
from .constants import LANE_BLOCK
from .primitives.array_vectors import functions
from .shortcuts.lanes.lanes import Lanes

WIDE_TRIALS_MIN = 128  # Fewer trials are computed faster one at a time.
HISTOGRAM_WIDTH = 64  # Histograms also loop over the lanes, so wider vectors would be slower.


@cache
def widened(original: type, width: int) -> Any:
    """Return a copy of a class whose vectors have `width` lanes, as do those of its parts."""
    names = vars(sys.modules[original.__module__])
    if names.keys().isdisjoint(functions(width)):
        return original
    parts = {
        name: widened(part, width)
        for name, part in names.items()
        if isinstance(part, type) and part is not original
    }
    blocks = {"LANE_PROBE": 2 * width, "LANE_BLOCK": max(LANE_BLOCK, 8 * width)}
    names = names | parts | functions(width) | blocks
    # The code is copied too, because the interpreter adapts it to the types that it sees.
    methods = {
        name: FunctionType(method.__code__.replace(), names)
        for name, method in vars(original).items()
        if isinstance(method, FunctionType)
    }
    return type(original.__name__, (), methods)


def settle_widely(
    config: LaneConfig, seed: int, first: int, count: int, columns: memoryview, events: memoryview
) -> int:
    """Do the work of `Lanes.settle`, with the widest vectors that the trials fill."""
    width = WIDE_TRIALS_MIN * min(4, count // WIDE_TRIALS_MIN)
    with np.errstate(all="ignore"):  # As in C, a formula may give infinity or nan.
        return int(widened(Lanes, width)(config).settle(seed, first, count, columns, events))
