"""Finds the control groups with which Linux limits a container or a batch job."""

from __future__ import annotations

import os
from collections.abc import Iterator
from pathlib import Path, PurePosixPath

PROCESS = Path("/proc/self")
_ROOT = Path("/sys/fs/cgroup")


def folders(controller: str) -> Iterator[Path]:
    """Yield the folder of each group that can limit this process, in cgroup versions 1 and 2."""
    for line in kernel_text(PROCESS / "cgroup").splitlines():
        _, controllers, path = line.split(":", 2)
        if controllers and controller not in controllers.split(","):
            continue
        root = _ROOT / controller if controllers else _ROOT
        own = PurePosixPath(path.lstrip("/"))
        # The limits of all parents apply as well. A container sees its own group as the root.
        yield from (root / group for group in (own, *own.parents))


def kernel_text(path: Path) -> str:
    """Return the content of one of the kernel's files, or "" if this system lacks the file."""
    try:
        return os.fsdecode(path.read_bytes())
    except OSError:
        return ""
