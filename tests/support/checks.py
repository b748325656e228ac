"""Check files for the tests of `raftfast check`, and the command in this process."""

import re
from pathlib import Path
from typing import Any, NamedTuple

import pytest

from raftfast.cli import main

LAN = """
trials = 2000
[[scenario]]
name = "lan"
preset = "paper"
"""


def rows(report: str, status: str) -> str:
    """Return the rows of a report's table that have a status such as "BREACHED", in one line."""
    group = re.search(rf"^{status}\b.*\n((?:(?![A-Z]+\b|\(\d).+\n)*)", report, re.M)
    return " ".join(group[1].split()) if group else ""


def breached(stderr: str) -> str:
    """Return the breaches that a failed check names on stderr, such as "election_ms.p99 in lan"."""
    named = re.search(r"^raftfast: FAILED: .* Breached: (.*)\.$", stderr, re.M)
    return named[1] if named else ""


class Done(NamedTuple):
    """The result of a command."""

    code: int
    out: str
    err: str


class Folder:
    """A folder in which `raftfast check` is run."""

    def __init__(
        self, path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
    ) -> None:
        self.path = path
        self.capsys = capsys
        monkeypatch.chdir(path)
        for name in ("GITHUB_STEP_SUMMARY", "GITHUB_WORKSPACE", "NO_COLOR"):
            monkeypatch.delenv(name, raising=False)

    def write(self, text: str, name: str = "raftfast.toml") -> None:
        """Write a file, by default the one that is checked."""
        (self.path / name).write_text(text, encoding="utf-8")

    def check(self, *arguments: Any) -> Done:
        """Run `raftfast check ARGUMENTS -q` here."""
        self.capsys.readouterr()
        code = main(["check", *map(str, arguments), "-q"])
        said = self.capsys.readouterr()
        return Done(code, said.out, said.err)

    def save(self, text: str = LAN, *arguments: Any) -> None:
        """Write the file, and save its baseline in b.json."""
        self.write(text)
        done = self.check("--save", "b.json", *arguments)
        assert done.code in (0, 3), done
