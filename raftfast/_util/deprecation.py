"""Warnings for deprecated names that still work."""

from __future__ import annotations

import warnings


def warn_renamed(old: str, new: str) -> None:
    """Warn the caller of a method or property that it has been renamed."""
    warnings.warn(f"{old} is now {new}", DeprecationWarning, stacklevel=3)
