"""What the extension was built from, so that a clone does not run an old one."""

from __future__ import annotations

import hashlib
import importlib
from pathlib import Path

_FOLDER = Path(__file__).parent


def digest() -> str:
    """A digest of the files that the build compiles."""
    files = sorted(
        [*(_FOLDER.parent / "core").rglob("*.py"), *_FOLDER.glob("*.pxd"), *_FOLDER.glob("*.h")]
    )
    return hashlib.sha256(b"".join(file.read_bytes() for file in files)).hexdigest()


def check() -> None:
    """Raise RaftfastError if the extension was built from other files than those of this clone."""
    from ..errors import RaftfastError  # The build runs this file alone.

    simulator = importlib.import_module(f"{__package__}.simulator")

    if getattr(simulator, "SOURCES", None) != digest():
        raise RaftfastError(
            "the compiled simulator is not that of raftfast/core: run `pip install -e .`, or set "
            "RAFTFAST_PURE=1"
        )
