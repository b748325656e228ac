"""Detects a compiled simulator that does not match the source code in a clone of the repository."""

from __future__ import annotations

import hashlib
import importlib
from pathlib import Path

_FOLDER = Path(__file__).parent


def digest() -> str:
    """Return a hash of the source files that the build compiles."""
    files = sorted(
        [*(_FOLDER.parent / "core").rglob("*.py"), *_FOLDER.glob("*.pxd"), *_FOLDER.glob("*.h")]
    )
    return hashlib.sha256(b"".join(file.read_bytes() for file in files)).hexdigest()


def check() -> None:
    """Raise RaftfastError if the extension was not built from the current source files."""
    # Imported here, because the build runs this file on its own.
    from ..errors import RaftfastError

    simulator = importlib.import_module(f"{__package__}.simulator")

    if getattr(simulator, "SOURCES", None) != digest():
        raise RaftfastError(
            "the compiled simulator was not built from the current raftfast/core; run "
            "`pip install -e .`, or set RAFTFAST_PURE=1"
        )
