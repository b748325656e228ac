"""Type aliases that several layers use."""

import os
from collections.abc import Callable

lazy import numpy as np
lazy from numpy.typing import NDArray

type Bools = NDArray[np.bool_]
type Floats = NDArray[np.float64]
type Ints = NDArray[np.int64]

FilePath = str | os.PathLike[str]

Progress = Callable[[int, int], None]
"""A callback that receives the amount of work done so far and the total amount.

The callback is called periodically, in the caller's thread.
"""
