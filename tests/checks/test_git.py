"""The history of a baseline is its true history, whatever the user's settings and folder."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

import raftfast
from raftfast.checks import git
from raftfast.checks.history_api import in_numeric_order

from ..support.command import raftfast as command

TEXT = "".join(f"line {i}\n" for i in range(50))


def run(*words):
    user = ["-c", "user.name=A", "-c", "user.email=a@example.org"]
    subprocess.run(["git", *user, *words], check=True, capture_output=True)


def commit(name, text):
    Path(name).parent.mkdir(exist_ok=True)
    Path(name).write_text(text)
    run("add", "-A")
    run("commit", "-m", name)


@pytest.fixture(autouse=True)
def repository(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    run("init", "-b", "main")
    commit("old/lan.json", TEXT)


def test_a_copied_baseline_does_not_inherit_the_git_history():
    commit("old/wan.json", f"{TEXT}more\n")
    assert len(git.commits("old/wan.json")) == 1


def test_git_settings_do_not_change_the_history(monkeypatch):
    run("checkout", "-b", "topic")
    commit("old/lan.json", f"{TEXT}more\n")
    run("checkout", "main")
    run("merge", "--no-ff", "-m", "merge", "topic")
    run("mv", "old", "new")
    run("commit", "-m", "move")
    for setting in (
        "log.diffMerges combined",
        "log.showRoot false",
        "diff.relative true",
        "i18n.logOutputEncoding UTF-16",
    ):
        run("config", *setting.split())
    monkeypatch.setenv("GIT_DIR", ".git")
    assert [x.subject for x in git.commits("new/lan.json")] == ["old/lan.json", "merge", "move"]


def test_a_revision_says_which_of_two_files_it_means(monkeypatch):
    monkeypatch.chdir("old")
    with pytest.warns(raftfast.Notice, match="is read as"):
        assert git.resolved("HEAD:lan.json") == "HEAD:./lan.json"
    commit("../lan.json", TEXT)
    with pytest.warns(raftfast.Notice, match="in the root of the repository"):
        assert git.resolved("HEAD:lan.json") == "HEAD:lan.json"


def test_the_first_pull_request_gets_no_error_annotation(tmp_path):
    (tmp_path / "old/raftfast.toml").write_text('[[scenario]]\nname = "a"\n')
    done = command("check", "--against", "HEAD:baseline.json", "--github", cwd=tmp_path / "old")
    assert (done.returncode, done.stdout[:8]) == (4, "::notice")
    assert "has no baseline yet" in done.stderr
    command("init", "--workflow", cwd=tmp_path / "old")
    assert (
        'working-directory: "./old/"' in (tmp_path / ".github/workflows/raftfast.yml").read_text()
    )


@pytest.mark.parametrize(
    ("given", "order"),
    [
        ("r1.csv r10.csv r2.csv", [0, 2, 1]),
        ("v1.10/t v1.9/t", [1, 0]),
        ("r10.csv r1.csv r2.csv", [1, 2, 0]),
        ("r2.csv r10.csv r1.csv", [0, 1, 2]),
        ("10fa.csv 2b.csv", [0, 1]),
        ("after10 before2", [0, 1]),
    ],
)
def test_numbered_files_are_sorted_numerically(given, order):
    assert in_numeric_order(given.split()) == [given.split()[i] for i in order]
