"""Type aliases for numpy arrays, kept out of type_aliases.py because numpy is slow to import."""

import numpy as np
from numpy.typing import NDArray

Bools = NDArray[np.bool_]
Floats = NDArray[np.float64]
Ints = NDArray[np.int64]
