"""Reads earlier versions of a file from git."""

import os
import re
import subprocess
import tempfile
import warnings
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

from raftfast.errors import InputError, Notice
from raftfast.readers.reading import announce, collecting, readings

_NO_BLOB = "0" * 40
_LINK_MODE = "120000"
_LINKS_MAX = 8
"""A longer chain of symbolic links is treated as a loop."""
_BROKEN_LINKS = {
    b"symlink": "it is a link that points outside the repository",
    b"dangling": "it is a link to a file that this revision lacks",
    b"loop": "it is part of a symbolic link loop",
}
_SETTINGS = (
    "log.diffMerges=first-parent",
    "log.showRoot=true",
    "diff.relative=false",
    "i18n.logOutputEncoding=UTF-8",
    "color.ui=never",
)
"""Overrides for the git settings that would otherwise change the history."""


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
    is_link: bool = False


def _git(folder: str, *arguments: str, source: str, stdin: bytes = b"") -> bytes:
    """Run git and return its output. On failure, raise InputError with git's first error line."""
    command = ["git"]
    for setting in _SETTINGS:
        command += ["-c", setting]
    command += ["--literal-pathspecs", "-C", folder or ".", *arguments]
    try:
        process = subprocess.run(
            command,
            input=stdin,
            capture_output=True,
            check=False,
            env=_environment(),
        )
    except OSError:
        raise InputError("needs git, which is not installed", source=source) from None
    if process.returncode:
        line = process.stderr.decode(errors="replace").partition("\n")[0]
        raise InputError(f"git: {line.removeprefix('fatal: ')}", source=source)
    return process.stdout


def _environment() -> dict[str, str]:
    """Return the environment for git. Hooks set GIT_DIR, which must work from other folders."""
    environment = {**os.environ, "LC_ALL": "C"}
    if git_dir := os.environ.get("GIT_DIR"):
        parent, name = os.path.split(os.path.abspath(git_dir))
        default_tree = parent if name == ".git" else "."
        tree = os.environ.get("GIT_WORK_TREE") or default_tree
        environment |= {"GIT_DIR": os.path.abspath(git_dir), "GIT_WORK_TREE": os.path.abspath(tree)}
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


def resolve_path(name: str) -> str:
    """Return the name of the file to read for REVISION:PATH, with a notice if that is not obvious.

    Git resolves PATH from the repository root, but users may mean the current folder.
    """
    name = name.replace(os.sep, "/")  # Git accepts only this separator.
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
    notice = f"{name} is the file in the root of the repository"
    warnings.warn(f"{notice}; for {folder}{path}, write {here}", Notice, 2)
    return name


def is_revision(name: str) -> bool:
    """Return whether a name has the form REVISION:PATH and is not the path of a file."""
    is_drive = bool(os.path.splitdrive(name)[0])
    return ":" in name and not (is_drive or name.startswith("-") or os.path.exists(name))


def content(name: str, most_mib: int) -> bytes:
    """Return the content of REVISION:PATH. Raises InputError if it is missing or too large."""
    target = _link_target(name)
    try:
        size = int(_git(".", "cat-file", "-s", target, source=name))
    except InputError as error:
        if _exists(f"{name.partition(':')[0]}^{{tree}}"):
            raise NotInRevisionError("that revision has no baseline yet", source=name) from None
        if "not a git repository" in error.problem or not is_shallow("."):
            raise
        remedy = "this clone is shallow, so fetch that revision first"
        raise InputError(f"{error.problem.rstrip('.')}; {remedy}", source=name) from None
    if size > most_mib * 2**20:
        raise InputError(f"is over {most_mib} MiB", source=name)
    return _git(".", "cat-file", "blob", target, source=name)


def _link_target(name: str) -> str:
    """Return the id of the object that REVISION:PATH resolves to, or `name` if there is none."""
    arguments = ["cat-file", "--batch-check", "--follow-symlinks"]
    output = _git(".", *arguments, source=name, stdin=os.fsencode(name))
    kind = output.partition(b" ")[0]
    if kind in _BROKEN_LINKS:
        raise InputError(_BROKEN_LINKS[kind], source=name)
    match = re.fullmatch(rb"(\w+) \w+ \d+\n", output)
    return match[1].decode() if match else name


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

    The history follows the file through renames and tracked symbolic links. Raises InputError if
    git does not track the file.
    """
    real_path = os.path.realpath(path)
    folder = os.path.dirname(real_path)
    history = []
    if os.path.islink(path):
        link = os.path.join(os.path.realpath(os.path.dirname(path)), os.path.basename(path))
        history = _expand_links(path, _log(folder, link, path))
    if not history:
        history = _expand_links(path, _log(folder, real_path, path))
    if history and real_path != os.path.abspath(path):
        history = _resolve_per_commit(path, history)
    if not history:
        remedy = "commit it, or list several files from oldest to newest"
        raise InputError(f"git does not track this file; {remedy}", source=path)
    return history


def _log(folder: str, name: str, source: str) -> list[Commit]:
    """Return the commits of one file, oldest first. Symbolic links are not resolved."""
    arguments = ["log", "--follow", "--first-parent", "-m", "--raw", "--no-abbrev", "-z"]
    format_options = ["--no-show-signature", "--format=%x01%H%x00%cs%x00%s"]
    try:
        output = _git(folder, *arguments, *format_options, "--", name, source=source)
    except InputError as error:
        untracked = ("not a git repository", "any commits", "outside repository", "Invalid path")
        if not any(fragment in error.problem for fragment in untracked):
            raise
        output = b""
    history = []
    for entry in output.decode(errors="replace").split("\1")[1:]:
        fields = entry.rstrip("\0\n").split("\0")
        if len(fields) <= 4:
            continue
        commit_id, date, subject, raw_diff = fields[:4]
        _, mode, _, blob, status = raw_diff.split()[:5]
        if blob.startswith(_NO_BLOB):
            continue
        history.append(
            Commit(
                id=commit_id,
                date=date,
                subject=subject,
                path=fields[-1],
                blob=blob,
                is_link=mode == _LINK_MODE,
            )
        )
        if status.startswith("C"):
            break  # Any two baselines are similar enough for git to see a copy.
    return history[::-1]


def _expand_links(path: str, history: Sequence[Commit], depth: int = 0) -> list[Commit]:
    """Replace each commit of a link with the versions that its target had while the link existed.

    The oldest link also inherits the earlier versions of its target.
    """
    if not any(commit.is_link for commit in history):
        return list(history)
    if depth == _LINKS_MAX:
        return []
    folder = os.path.dirname(os.path.realpath(path))
    root = os.fsdecode(_git(folder, "rev-parse", "--show-toplevel", source=path)).rstrip("\n")
    ids = _git(root, "rev-list", "--first-parent", "--reverse", "HEAD", "--", source=path).split()
    position = {commit_id.decode(): number for number, commit_id in enumerate(ids)}
    ends = [*(position[commit.id] for commit in history[1:]), len(ids)]
    versions: list[Commit] = []
    for commit, end in zip(history, ends, strict=True):
        if not commit.is_link:
            versions.append(commit)
            continue
        text = os.fsdecode(next(contents(path, [commit])))
        target = os.path.normpath(os.path.join(root, os.path.dirname(commit.path), text))
        changes = _expand_links(path, _log(root, target, path), depth + 1)
        earlier = [change for change in changes if position[change.id] <= position[commit.id]]
        later = [change for change in changes[len(earlier) :] if position[change.id] < end]
        if earlier and versions:
            earlier = [commit._replace(blob=earlier[-1].blob, is_link=False)]
        for change in (*earlier, *later):
            if not versions or change.blob != versions[-1].blob:
                versions.append(change._replace(path=commit.path))
    return versions


def _resolve_per_commit(path: str, history: Sequence[Commit]) -> list[Commit]:
    """Follow all links of a path, including those to folders, as they were in each commit.

    `history` supplies the versions from before the path existed.
    """
    folder = os.path.dirname(os.path.realpath(path))
    root = os.fsdecode(_git(folder, "rev-parse", "--show-toplevel", source=path)).rstrip("\n")
    name = _repository_path(os.path.realpath(root), path)
    if name == os.path.relpath(os.path.realpath(path), os.path.realpath(root)):
        return list(history)  # The links lie outside of the repository.
    arguments = ["log", "--first-parent", "--reverse", "--no-show-signature", "-z"]
    log = _git(root, *arguments, "--format=%H%x00%cs%x00%s", source=path).decode(errors="replace")
    fields = log.split("\0")
    all_commits = list(zip(fields[::3], fields[1::3], fields[2::3], strict=False))
    name = name.replace(os.sep, "/")
    blobs = _blobs(root, [f"{commit_id}:{name}" for commit_id, _, _ in all_commits], path)
    versions: list[Commit] = []
    for commit, blob in zip(all_commits, blobs, strict=True):
        if blob and (not versions or blob != versions[-1].blob):
            versions.append(Commit(*commit, name, blob))
    if not versions:
        return list(history)
    position = {commit_id: number for number, (commit_id, _, _) in enumerate(all_commits)}
    earlier = [commit for commit in history if position[commit.id] <= position[versions[0].id]]
    if earlier and earlier[-1].blob == versions[0].blob:
        return earlier + versions[1:]
    return versions


def _repository_path(root: str, path: str) -> str:
    """Return a path relative to the root of its repository, with the links inside it kept."""
    parts = Path(os.path.abspath(path)).parts
    for length in range(1, len(parts) + 1):
        start = Path(os.path.realpath(Path(*parts[:length])))
        if start.is_relative_to(root):
            return str(start.relative_to(root).joinpath(*parts[length:]))
    return path


def _blobs(root: str, names: Sequence[str], source: str) -> Iterator[str | None]:
    """Yield the id of the file that each REVISION:PATH resolves to, or None."""
    arguments = ["cat-file", "--batch-check", "--follow-symlinks"]
    lines = iter(
        _git(root, *arguments, source=source, stdin=os.fsencode("\n".join(names))).splitlines()
    )
    for line in lines:
        if line.partition(b" ")[0] in (*_BROKEN_LINKS, b"notdir"):
            next(lines)  # This line has the name at which git gave up.
        match = re.fullmatch(rb"(\w+) blob \d+", line)
        yield match[1].decode() if match else None


def contents(path: str, versions: Sequence[Commit]) -> Iterator[bytes]:
    folder = os.path.dirname(os.path.realpath(path))
    for start in range(0, len(versions), 100):
        blobs = [commit.blob for commit in versions[start : start + 100]]
        output = _git(folder, "cat-file", "--batch", source=path, stdin="\n".join(blobs).encode())
        offset = 0
        for _ in blobs:
            end = output.index(b"\n", offset)
            size = output[offset:end].rpartition(b" ")[2]
            offset = end + 1
            if size.isdigit():
                yield output[offset : offset + int(size)]
                offset += int(size) + 1
            else:  # The blob is missing.
                yield b""
