"""Names that users chose become no markup, no shell syntax and no command of a workflow."""

import json
import shlex

import pytest

from tests.support.command import raftfast as command


@pytest.mark.slow
@pytest.mark.parametrize("name", ["::error::zone", "x " * 36 + "::error::b", "a ##[error]b"])
@pytest.mark.parametrize("form", ["table", "md", "csv", "json"])
def test_a_name_cannot_inject_a_github_workflow_command(tmp_path, monkeypatch, name, form):
    (tmp_path / "c.toml").write_text(
        f"trials = 10\n[[scenario]]\nname = {json.dumps(name)}\n", "utf-8"
    )
    for option in ("--save", "--against"):
        done = command("check", "c.toml", "--github", option, "b", "--format", form, cwd=tmp_path)
        assert done.returncode == 0
        for line in (done.stdout + done.stderr).splitlines():
            assert not line.lstrip().startswith("::") and "##[" not in line
    assert form != "json" or json.loads(done.stdout)[0]["name"].startswith(name)


def test_markdown_has_no_strikethrough_and_no_formulas():
    done = command("run", "-p", 'name="~~a~~ $b$"', "-n", "9", "--format", "md")
    assert r"\~\~a\~\~ \$b\$" in done.stdout


def test_commands_in_errors_can_be_pasted(tmp_path):
    name = "prod (eu); one"
    (tmp_path / "c.toml").write_text('[[scenario]]\nname = "a"\n', "utf-8")
    error = command("check", "c.toml", "--against", name, cwd=tmp_path).stderr
    assert shlex.split(error.partition("use ")[2])[:2] == ["--save", name]
