"""Stands in for the kernel's files on control groups."""

from pathlib import Path

import pytest

from raftfast._util import cgroups


def use_cgroups(
    folder: Path, patch: pytest.MonkeyPatch, groups: str, files: dict[str, str]
) -> None:
    for name, text in {"cgroup": groups, **files}.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    patch.setattr(cgroups, "PROCESS", folder)
    patch.setattr(cgroups, "_ROOT", folder)
