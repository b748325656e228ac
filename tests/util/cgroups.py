"""Stands in for the kernel's files on control groups."""

from pathlib import Path

import pytest

from raftfast._util import cgroups


def use_cgroups(
    folder: Path, patch: pytest.MonkeyPatch, groups: str, files: dict[str, str]
) -> None:
    for name, text in {"cgroup": groups, **files}.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text, "utf-8")
    patch.setattr(cgroups, "PROCESS", folder)
    patch.setattr(cgroups, "_ROOT", folder)


def mount_line(root: str, folder: Path, kind: str, options: str) -> str:
    """Return the line of /proc/self/mountinfo that mounts the group `root` on a folder."""
    escaped = str(folder).replace("\\", r"\134").replace(" ", r"\040")
    return f"35 25 0:30 {root} {escaped} rw,nosuid shared:15 - {kind} cgroup {options}\n"
