"""Keeps the last build, so that installing unchanged code again compiles nothing.

File dates cannot show what has changed, because pip reinstalls Cython for every build, and
compiles in a new folder. The name of each kept file therefore contains a hash of its inputs.
"""

import hashlib
import os
import shutil
import sys
import sysconfig
from pathlib import Path

from setuptools import Extension
from setuptools.command.build_ext import build_ext

KEPT = Path("build/kept")
VARIABLES = (
    "CC",
    "CFLAGS",
    "CPPFLAGS",
    "LDFLAGS",
    "LDSHARED",
    "ARCHFLAGS",
    "MACOSX_DEPLOYMENT_TARGET",
    "CL",
    "_CL_",
    "VCToolsVersion",
)


def source_path(name: str, inputs: list[object]) -> Path:
    """Return where the C source of an extension is kept for these inputs and this toolchain."""
    settings = [(os.environ.get(x), sysconfig.get_config_var(x)) for x in VARIABLES]
    stamp = hashlib.sha256(repr([inputs, settings, sys.version]).encode()).hexdigest()
    return KEPT / name / f"{stamp[:16]}.c"


def keep_source(path: Path, code: str) -> None:
    """Replace an extension's cached files with a new source."""
    shutil.rmtree(path.parent, ignore_errors=True)
    path.parent.mkdir(parents=True, exist_ok=True)
    _write_atomically(path, code.encode())


def _write_atomically(path: Path, content: bytes) -> None:
    """Write through a temporary file, so that an interrupted build leaves nothing half-written."""
    partial = path.with_name("partial")
    partial.write_bytes(content)
    partial.replace(path)


class BuildOnce(build_ext):
    """Keeps each library beside its C source, and reuses the library unless --force is given."""

    def build_extension(self, ext: Extension) -> None:
        target = Path(self.get_ext_fullpath(ext.name))
        kept = Path(ext.sources[0]).with_name(target.name)
        target.unlink(missing_ok=True)  # Otherwise, setuptools may skip the build by file date.
        if kept.exists() and not self.force:
            target.parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(kept, target)
            target.chmod(0o755)
        else:
            super().build_extension(ext)
            _write_atomically(kept, target.read_bytes())
