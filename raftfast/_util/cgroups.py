"""Finds the control groups with which Linux limits a container or a batch job."""

import os
import re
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
        mount, process_group = _locate(PurePosixPath(path), controller if controllers else "")
        # The limits of all parents apply as well.
        yield from (mount / group for group in (process_group, *process_group.parents))


def _locate(group: PurePosixPath, controller: str) -> tuple[Path, PurePosixPath]:
    """Return a mount point and the path of a group below it. `controller` is "" in version 2."""
    mounts = [(root, folder) for root, folder in _mounts(controller) if group.is_relative_to(root)]
    if not mounts:  # Assume the usual layout, in which a container's own group is the root.
        return _ROOT / controller, PurePosixPath(*group.parts[1:])
    # Choose the mount whose root is closest to the top, because it exposes the most parents.
    root, folder = min(mounts, key=lambda mount: len(mount[0].parts))
    return folder, group.relative_to(root)


def _mounts(controller: str) -> Iterator[tuple[PurePosixPath, Path]]:
    """Yield the root group and the mount point of each visible mount of a controller."""
    roots: dict[str, str] = {}
    for line in kernel_text(PROCESS / "mountinfo").split("\n"):
        match line.split(" "):
            case [_, _, _, root, folder, *_, "-", kind, _, options]:
                is_version_1 = kind == "cgroup" and controller in options.split(",")
                if is_version_1 or (kind == "cgroup2" and not controller):
                    roots[folder] = root  # A later mount hides an earlier mount on the same folder.
    for folder, root in roots.items():
        yield PurePosixPath(unescaped(root)), Path(unescaped(folder))


def unescaped(path: str) -> str:
    """Decode the octal escapes of a path in one of the kernel's lists of mounts."""
    return re.sub(r"\\([0-7]{3})", lambda match: chr(int(match[1], 8)), path)


def kernel_text(path: Path) -> str:
    """Return the content of one of the kernel's files, or "" if this system lacks the file."""
    try:
        return os.fsdecode(path.read_bytes())
    except OSError:
        return ""
