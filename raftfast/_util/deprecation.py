"""Names of earlier releases, which go on working."""

from __future__ import annotations

import warnings


def warn_renamed(old: str, new: str) -> None:
    """Warn the caller of a method or property that it has another name now."""
    warnings.warn(f"{old} is now {new}", DeprecationWarning, stacklevel=3)
