"""Type aliases that several layers use."""

from __future__ import annotations

import os
from collections.abc import Callable

FilePath = str | os.PathLike[str]

Progress = Callable[[int, int], None]
"""Is called now and then, in the caller's thread, with the amounts of finished and of all work."""
