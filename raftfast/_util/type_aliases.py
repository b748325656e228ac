"""Type aliases that several layers use."""

import os
from collections.abc import Callable

FilePath = str | os.PathLike[str]

Progress = Callable[[int, int], None]
"""A callback that receives the amount of work done so far and the total amount.

The callback is called periodically, in the caller's thread.
"""
