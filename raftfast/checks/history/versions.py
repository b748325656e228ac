"""Loads the versions of a baseline, or of a file of measured times, from git or from files."""

import os
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import cache, partial
from itertools import pairwise

from raftfast._util.wording import counted
from raftfast.checks.baselines import git
from raftfast.checks.baselines.baseline import Baseline, ReadTimes
from raftfast.checks.baselines.edits import describe_edits
from raftfast.checks.baselines.record import Record
from raftfast.checks.checklist import Checklist
from raftfast.errors import InputError
from .result import Version


def versions_in_git(
    path: str, read_times: ReadTimes | None = None
) -> tuple[list[Version], list[str]]:
    """Return every version of a file, oldest first, and notes for the report.

    `read_times` reads the versions that are not baselines. Raises InputError if git does not track
    the file, or if no version of the file can be read.
    """
    commits = git.commits(path)
    versions = []
    notes = []
    problems = []
    latest = b""

    def parse(commit: git.Commit, content: bytes, *, whole: bool) -> Baseline:
        source = f"{commit.id[:7]}:{commit.path}"
        return Baseline.from_content(content, source, read_times, whole=whole)

    def load(commit: git.Commit) -> Baseline:
        return parse(commit, next(git.contents(path, [commit])), whole=True)

    for commit, latest in zip(commits, git.contents(path, commits), strict=True):
        try:
            baseline = parse(commit, latest, whole=False)
        except InputError as error:
            problems.append(error)
            continue
        whole = cache(partial(load, commit))
        versions.append(_version(baseline, whole, commit.id[:7], commit.subject, commit.date))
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
        versions.append(of_file(path, "now", "not committed", read_times))
    return versions, notes


def with_edits(versions: Sequence[Version], checklist: Checklist | None) -> list[Version]:
    """Return the versions with their `edits`. The checklist knows the names of the settings."""
    entries = checklist.entries if checklist else ()
    scenarios = {entry.name: entry.scenario for entry in entries}
    previous: dict[str, Record] = {}
    edited = []
    for version in versions:
        edits = {
            name: describe_edits(previous[name], record, scenarios.get(name))
            for name, record in version.records.items()
            if name in previous
        }
        previous |= version.records
        edited.append(replace(version, edits=edits))
    return edited


def _text(path: str) -> bytes:
    with open(path, "rb") as file:
        return file.read(2**26).replace(b"\r\n", b"\n")


def of_file(
    path: str, name: str, subject: str = "", read_times: ReadTimes | None = None
) -> Version:
    """Load a file or REVISION:PATH as a `Version`, as `Baseline.load` does."""
    baseline = Baseline.load(path, read_times)
    return _version(baseline, lambda: baseline, name, subject)


def _version(
    baseline: Baseline, whole: Callable[[], Baseline], name: str, subject: str, date: str = ""
) -> Version:
    return Version(
        name=name,
        subject=subject,
        date=date,
        records=baseline.scenarios,
        measured=baseline.elections(),
        whole=whole if baseline.is_saved else None,
    )
