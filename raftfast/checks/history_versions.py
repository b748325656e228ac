"""Loads the versions of a baseline from git or from files."""

from __future__ import annotations

import os
from functools import cache, partial
from itertools import pairwise

from .._util.wording import counted
from ..errors import InputError
from . import git
from .baseline import Baseline
from .history import Version


def versions_in_git(path: str) -> tuple[list[Version], list[str]]:
    """Return every version of a baseline file, oldest first, and notes for the report.

    Raises InputError if git does not track the file, or if no version of the file is a valid
    baseline.
    """
    commits = git.commits(path)
    versions = []
    notes = []
    problems = []
    latest = b""

    def parse(commit: git.Commit, content: bytes, *, whole: bool) -> Baseline:
        return Baseline.parse(content, f"{commit.id[:7]}:{commit.path}", whole=whole)

    def load(commit: git.Commit) -> Baseline:
        return parse(commit, next(git.contents(path, [commit])), whole=True)

    for commit, latest in zip(commits, git.contents(path, commits), strict=True):
        try:
            baseline = parse(commit, latest, whole=False)
        except InputError as error:
            problems.append(error)
            continue
        whole = cache(partial(load, commit))
        measured = baseline.elections()
        versions.append(
            Version(commit.id[:7], commit.subject, commit.date, baseline.scenarios, measured, whole)
        )
    if not versions:
        raise problems[-1]
    if problems:
        notes.append(f"Left out: {counted(len(problems), 'version')}, such as {problems[0]}.")
    for before, commit in pairwise(commits):
        if before.path != commit.path:
            notes.append(f"Before {commit.id[:7]}, the file was called {before.path}.")
    if git.is_shallow(os.path.dirname(os.path.realpath(path))):
        notes.append(
            "This clone is shallow, so earlier versions are missing. Run `git fetch --unshallow`, "
            "or set fetch-depth: 0 in a GitHub workflow."
        )
    if os.path.isfile(path) and _text(path) != latest.replace(b"\r\n", b"\n"):
        versions.append(of_file(path, "now", "not committed"))
    return versions, notes


def _text(path: str) -> bytes:
    with open(path, "rb") as file:
        return file.read(2**26).replace(b"\r\n", b"\n")


def of_file(path: str, name: str, subject: str = "") -> Version:
    """Load a baseline file as a `Version`. Raises InputError if the file is not a baseline."""
    baseline = Baseline.load(path)
    return Version(name, subject, "", baseline.scenarios, baseline.elections(), lambda: baseline)
