"""The history of a baseline is its true history, whatever the user's settings and folder."""

import subprocess
from pathlib import Path

import pytest

import raftfast
from raftfast.checks.baselines import git
from raftfast.checks.history.file_order import in_numeric_order
from tests.support.benchmark_files import TOOLS, write_run
from tests.support.command import raftfast as command
from tests.support.platforms import needs_git

pytestmark = needs_git

TEXT = "".join(f"line {i}\n" for i in range(50))


def run(*words):
    user = ["-c", "user.name=A", "-c", "user.email=a@example.org"]
    subprocess.run(["git", *user, *words], check=True, capture_output=True)


def commit(name, text):
    Path(name).parent.mkdir(exist_ok=True)
    Path(name).write_text(text, "utf-8")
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
        assert git.resolve_path("HEAD:lan.json") == "HEAD:./lan.json"
    commit("../lan.json", TEXT)
    with pytest.warns(raftfast.Notice, match="in the root of the repository"):
        assert git.resolve_path("HEAD:lan.json") == "HEAD:lan.json"


def test_the_first_pull_request_gets_no_error_annotation(tmp_path):
    (tmp_path / "old/raftfast.toml").write_text('[[scenario]]\nname = "a"\n', "utf-8")
    done = command("check", "--against", "HEAD:baseline.json", "--github", cwd=tmp_path / "old")
    assert (done.returncode, done.stdout[:8]) == (4, "::notice")
    assert "has no baseline yet" in done.stderr
    command("init", "--workflow", cwd=tmp_path / "old")
    assert 'working-directory: "./old/"' in (tmp_path / ".github/workflows/raftfast.yml").read_text(
        "utf-8"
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


def link(name, target):
    Path(name).unlink(missing_ok=True)
    Path(name).symlink_to(target)
    run("add", "-A")
    run("commit", "-m", f"link to {target}")


def levels_ms(path):
    return [point.value for point in raftfast.history(path, metrics="mean").trends[0].points]


@pytest.mark.sampled
@pytest.mark.parametrize("tool", TOOLS)
def test_history_reads_from_git_what_check_reads(tool):
    for level_ms in (10, 11, 30):
        write_run("bench.out", tool({"BenchmarkA": [level_ms - 1, level_ms, level_ms + 1]}))
        if level_ms < 30:
            commit("other", str(level_ms))
    assert raftfast.check(measured="bench.out", against="HEAD:bench.out").exit_code == 3
    assert levels_ms("bench.out") == pytest.approx([10, 11, 30])
    assert len(raftfast.history("HEAD~1:bench.out", "HEAD:bench.out").versions) == 2


@pytest.mark.slow
def test_history_and_check_follow_a_link_as_it_was_in_each_commit():
    def times(name, level_ms):
        commit(name, f"election_ms\n{level_ms - 1}\n{level_ms + 1}\n")

    times("old/a.csv", 10)
    times("old/a.csv", 20)
    link("now.csv", "old/a.csv")
    times("old/a.csv", 30)
    times("new/b.csv", 90)
    times("new/b.csv", 40)
    link("new/latest.csv", "b.csv")
    link("now.csv", "new/latest.csv")
    times("old/a.csv", 90)
    times("new/b.csv", 50)
    assert levels_ms("now.csv") == [10, 20, 30, 40, 50]
    assert b"29\n31" in git.content("HEAD~3:now.csv", 1)
    Path("untracked.csv").symlink_to("new/b.csv")
    assert levels_ms("untracked.csv") == [90, 40, 50]


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("target", "reason"),
    [
        ("../away.csv", "a link .*outside the repository"),
        ("lost.csv", "a link .*lacks"),
        ("now.csv", "part of a symbolic link loop"),
    ],
)
def test_a_broken_link_is_named_as_the_reason(target, reason):
    link("now.csv", target)
    with pytest.raises(raftfast.BaselineError, match=f"it is {reason}"):
        raftfast.check(measured=[1, 2], against="HEAD:now.csv")
    with pytest.raises(raftfast.InputError):
        raftfast.history("now.csv")


@pytest.mark.slow
@pytest.mark.parametrize("path", ["latest/times.csv", "short.csv"])
def test_history_follows_a_link_to_a_folder_as_it_was_in_each_commit(path):
    Path("short.csv").symlink_to("latest/times.csv")
    commit("v2/times.csv", "unused")
    for number, folder in enumerate(["v1", "v1", "v2", "v2"]):
        Path("latest").unlink(missing_ok=True)
        Path("latest").symlink_to(folder)
        commit(f"{folder}/times.csv", str(number))
    assert list(git.contents(path, git.commits(path))) == [b"0", b"1", b"2", b"3"]
