"""Reads earlier versions of a file from git."""

from __future__ import annotations

import os
import subprocess
import tempfile
import warnings
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

from ..errors import InputError, Notice
from ..readers.reading import announce, collecting, readings

_NO_BLOB = "0" * 40
_SETTINGS = (
    "log.diffMerges=first-parent",
    "log.showRoot=true",
    "diff.relative=false",
    "i18n.logOutputEncoding=UTF-8",
    "color.ui=never",
)
"""These override the user's settings, which must not change the history."""


class NotInRevisionError(InputError):
    """The error for a revision that exists, but does not have the file."""


class Commit(NamedTuple):
    """A commit that changed a file.

    `path` is the name of the file in that commit, and `blob` is the git id of its contents.
    """

    id: str
    date: str
    subject: str
    path: str
    blob: str


def _git(folder: str, *words: str, source: str, stdin: bytes = b"") -> bytes:
    """Run git and return its output. On failure, raise InputError with git's first error line."""
    command = ["git"]
    for setting in _SETTINGS:
        command += ["-c", setting]
    command += ["--literal-pathspecs", "-C", folder or ".", *words]
    try:
        done = subprocess.run(
            command,
            input=stdin,
            capture_output=True,
            check=False,
            env=_environment(),
        )
    except OSError:
        raise InputError("needs git, which is not installed", source=source) from None
    if done.returncode:
        line = done.stderr.decode(errors="replace").partition("\n")[0]
        raise InputError(f"git: {line.removeprefix('fatal: ')}", source=source)
    return done.stdout


def _environment() -> dict[str, str]:
    """Return the environment for git. Hooks set GIT_DIR, which must hold in other folders, too."""
    environment = {**os.environ, "LC_ALL": "C"}
    if store := os.environ.get("GIT_DIR"):
        parent, name = os.path.split(os.path.abspath(store))
        default_tree = parent if name == ".git" else "."
        tree = os.environ.get("GIT_WORK_TREE") or default_tree
        environment |= {"GIT_DIR": os.path.abspath(store), "GIT_WORK_TREE": os.path.abspath(tree)}
    return environment


def _exists(name: str) -> bool:
    try:
        _git(".", "cat-file", "-e", name, source=name)
    except InputError:
        return False
    return True


def subfolder() -> str:
    """Return the current folder within its repository, such as "svc/", or else an empty string."""
    try:
        return os.fsdecode(_git(".", "rev-parse", "--show-prefix", source=".")).rstrip("\n")
    except InputError:
        return ""


def resolved(name: str) -> str:
    """Return the name of the file to read for REVISION:PATH, with a notice if that is not obvious.

    To git, PATH starts at the root of the repository, but users also mean the current folder.
    """
    revision, _, path = name.partition(":")
    here = f"{revision}:./{path}"
    if path.startswith(("./", "../")):
        return name
    folder = subfolder()
    if not folder or not _exists(here):
        return name
    if not _exists(name):
        warnings.warn(f"{name} is read as {here}, which is {folder}{path}", Notice, 2)
        return here
    read = f"{name} is the file in the root of the repository"
    warnings.warn(f"{read}; for {folder}{path}, write {here}", Notice, 2)
    return name


def is_revision(name: str) -> bool:
    """Return whether a name has the form REVISION:PATH and is not the path of a file."""
    is_drive = bool(os.path.splitdrive(name)[0])
    return ":" in name and not (is_drive or name.startswith("-") or os.path.exists(name))


def content(name: str, most_mib: int) -> bytes:
    """Return the content of REVISION:PATH. Raises InputError if it is missing or too large."""
    try:
        size = int(_git(".", "cat-file", "-s", name, source=name))
    except InputError as error:
        if _exists(f"{name.partition(':')[0]}^{{tree}}"):
            raise NotInRevisionError("that revision has no baseline yet", source=name) from None
        if "not a git repository" in error.problem or not is_shallow("."):
            raise
        remedy = "this clone is shallow, so fetch that revision first"
        raise InputError(f"{error.problem.rstrip('.')}; {remedy}", source=name) from None
    if size > most_mib * 2**20:
        raise InputError(f"is over {most_mib} MiB", source=name)
    return _git(".", "cat-file", "blob", name, source=name)


@contextmanager
def temporary_copy(name: str, data: bytes) -> Iterator[str]:
    """Yield the path of a file with the content of REVISION:PATH. Messages show `name` instead."""
    with tempfile.TemporaryDirectory(prefix="from-git-") as folder:
        path = Path(folder, Path(name.rpartition(":")[2]).name)
        path.write_bytes(data)
        try:
            with collecting(), warnings.catch_warnings(record=True, action="always") as caught:
                yield str(path)
                read = readings()
        except InputError as error:
            problem = error.problem.replace(str(path), name)
            raise InputError(problem, key=error.key, source=error.source) from None
    for reading in read:
        announce(reading._replace(file=name))
    for warning in caught:
        warnings.warn(str(warning.message).replace(str(path), name), warning.category, 2)


def is_shallow(folder: str) -> bool:
    """Return whether the git clone that contains `folder` is shallow (lacks earlier commits)."""
    return _git(folder, "rev-parse", "--is-shallow-repository", source=folder).startswith(b"true")


def commits(path: str) -> list[Commit]:
    """Return the first-parent commits that added or changed a file, oldest first.

    The history follows the file through renames. Raises InputError if git does not track the file.
    """
    folder, name = os.path.split(os.path.realpath(path))
    words = ["log", "--follow", "--first-parent", "-m", "--raw", "--no-abbrev", "-z"]
    form = ["--no-show-signature", "--format=%x01%H%x00%cs%x00%s"]
    try:
        output = _git(folder, *words, *form, "--", name, source=path)
    except InputError as error:
        if "not a git repository" not in error.problem and "any commits" not in error.problem:
            raise
        output = b""
    listed = []
    for entry in output.decode(errors="replace").split("\1")[1:]:
        fields = entry.rstrip("\0\n").split("\0")
        if len(fields) <= 4:
            continue
        commit_id, date, subject, raw_diff = fields[:4]
        blob, status = raw_diff.split()[3:5]
        if blob.startswith(_NO_BLOB):
            continue
        listed.append(Commit(commit_id, date, subject, fields[-1], blob))
        if status.startswith("C"):
            break  # Any two baselines are similar enough for git to see a copy.
    if not listed:
        remedy = "commit it, or list several files from oldest to newest"
        raise InputError(f"git does not track this file; {remedy}", source=path)
    return listed[::-1]


def contents(path: str, versions: Sequence[Commit]) -> Iterator[bytes]:
    folder = os.path.dirname(os.path.realpath(path))
    for start in range(0, len(versions), 100):
        blobs = [commit.blob for commit in versions[start : start + 100]]
        output = _git(folder, "cat-file", "--batch", source=path, stdin="\n".join(blobs).encode())
        at = 0
        for _ in blobs:
            end = output.index(b"\n", at)
            size = output[at:end].rpartition(b" ")[2]
            at = end + 1
            if size.isdigit():
                yield output[at : at + int(size)]
                at += int(size) + 1
            else:  # The blob is missing.
                yield b""
