"""Finds out how much memory this process can use."""

import math
import os
import sys
from collections.abc import Iterator
from pathlib import Path
lazy import ctypes
lazy import resource

from .cgroups import PROCESS, folders, kernel_text

_CGROUP_NAMES = (("memory.max", "anon"), ("memory.limit_in_bytes", "total_rss"))
"""For cgroup versions 2 and 1: the limit file, and the memory.stat entry for unreclaimable
memory."""
_STACK_BYTES = 8 << 20
_THREAD_BYTES = _STACK_BYTES + (64 << 20)
"""The address space that glibc reserves for the stack and the heap of a thread."""


def usable_bytes(threads: int = 1) -> float:
    """Return the machine's memory, capped by what a container or `ulimit` leaves available.

    `threads` is the number of threads that will be started. The result is infinite if nothing is
    known.
    """
    return max(0, min([physical_bytes(), *_left_by_cgroups(), *_left_by_ulimit(threads)]))


def physical_bytes() -> float:
    # Free memory would be too strict a limit, because most memory in use only holds caches.
    if sys.platform == "win32":
        return _windows_bytes()
    try:
        pages = os.sysconf("SC_PHYS_PAGES")
        page_bytes = os.sysconf("SC_PAGE_SIZE")
    except AttributeError, ValueError, OSError:  # Some systems lack these names.
        return math.inf
    return pages * page_bytes if pages > 0 else math.inf


def _windows_bytes() -> float:
    # MEMORYSTATUSEX begins with its own size and the load, in 32 bits each, and then the total.
    status = (ctypes.c_uint64 * 8)()
    status[0] = ctypes.sizeof(status)
    is_known = ctypes.windll.kernel32.GlobalMemoryStatusEx(status)  # type: ignore[attr-defined]
    return int(status[1]) if is_known else math.inf


def _left_by_cgroups() -> Iterator[int]:
    for folder in folders("memory"):
        for limit_file, used in _CGROUP_NAMES:
            if (limit := kernel_text(folder / limit_file).strip()).isdigit():
                yield int(limit) - _entry(folder / "memory.stat", used)


def _left_by_ulimit(threads: int) -> Iterator[int]:
    if sys.platform == "win32":  # Windows has no such limits.
        return
    for kind, used, thread_bytes in (
        (resource.RLIMIT_AS, "VmSize:", _THREAD_BYTES),
        (resource.RLIMIT_DATA, "VmData:", _STACK_BYTES),
    ):
        limit, _ = resource.getrlimit(kind)
        if limit != resource.RLIM_INFINITY:
            yield limit - 1024 * _entry(PROCESS / "status", used) - threads * thread_bytes


def _entry(path: Path, name: str) -> int:
    """Return the number that follows a name in one of the kernel's tables, or 0."""
    words = kernel_text(path).split()
    return int(words[words.index(name) + 1]) if name in words else 0
