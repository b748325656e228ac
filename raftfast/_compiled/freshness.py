"""Detects a compiled simulator that does not match the source code in a clone of the repository."""

from __future__ import annotations

import hashlib
import importlib
import os
from pathlib import Path

_FOLDER = Path(__file__).parent


def digest() -> str:
    """Return a hash of the source files that the build compiles."""
    digest = hashlib.blake2b()
    # Every start in a clone does this, and `os` is several times as fast as `Path.rglob`.
    for top, suffixes in ((_FOLDER.parent / "core", ".py"), (_FOLDER, (".pxd", ".h"))):
        for folder, _, names in sorted(os.walk(top)):
            for name in sorted(name for name in names if name.endswith(suffixes)):
                with open(os.path.join(folder, name), "rb") as file:
                    digest.update(file.read())
    return digest.hexdigest()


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
