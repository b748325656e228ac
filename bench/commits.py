"""Builds an earlier commit of this repository, to compare it with the same compiler."""

import os
import sys
import tempfile
import zlib
from pathlib import Path

from bench.counting import environment
from bench.processes import BENCH, BenchError, output_of


def last_commit(path: Path) -> str:
    """The commit that last changed a file. Raises BenchError if git cannot find it."""
    folder, name = path.resolve().parent, path.name
    if _git(folder, "status", "--porcelain", "--", name):
        raise BenchError(f"{path} has uncommitted changes")
    if _git(folder, "rev-parse", "--is-shallow-repository") == "true":
        raise BenchError("this clone is shallow; run git fetch --unshallow")
    commit = _git(folder, "log", "-1", "--format=%H", "--", name)
    if not commit:
        raise BenchError(f"{path} is not committed")
    return commit


def build_commit(commit: str) -> Path:
    """Return the folder to import a commit from. It is reused while the tools stay the same."""
    commit = _git(BENCH, "rev-parse", "--verify", f"{commit}^{{commit}}")
    tools = environment(), [os.environ.get(x) for x in ("CC", "CFLAGS", "RAFTFAST_DEBUG")]
    kept = BENCH.parent / f"build/commits/{commit[:12]}-{zlib.crc32(repr(tools).encode()):08x}"
    if kept.exists():
        return kept
    print(f"building {commit[:12]}, which takes a minute or two", file=sys.stderr)
    kept.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=kept.parent) as folder:
        source, site = Path(folder, "source"), Path(folder, "site")
        _git(BENCH.parent, "clone", "-q", "--shared", "--no-checkout", ".", str(source))
        _git(source, "checkout", "-q", "--detach", commit)
        pip = [sys.executable, "-m", "pip", "install", "-q", "--no-deps", "--target", str(site)]
        output_of([*pip, str(source)], os.environ | {"RAFTFAST_REQUIRE_COMPILED": "1"})
        if not kept.exists():  # Another process may have built the same commit meanwhile.
            site.rename(kept)
    return kept


def _git(folder: Path, *arguments: str) -> str:
    return output_of(["git", "-C", str(folder), *arguments])
