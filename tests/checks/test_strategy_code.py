"""A check or a replay says if it runs other code than its baseline or its sweep did."""

import json
import re
import shlex
import subprocess
import warnings
from pathlib import Path

import pytest

import raftfast
from raftfast.checks import checklist
from raftfast.cli import main

pytestmark = pytest.mark.usefixtures("in_tmp_path", "untimed_checks")

SOURCE = "def mine(draw):\n    return draw.uniform_ms\n"
CHECKS = """trials = 30
thresholds.mean = "<= +90%"
[[scenario]]
name = "a"
[[scenario]]
name = "b"
"""
MINE = "--strategy mine.py:mine"
EDITED = "the source of mine.py:mine has changed"
UNSEEN = f"{EDITED}, and the trials may not reach the difference"
UNLOADED = f"is not loaded without {MINE}"


@pytest.fixture
def run(capsys):
    """Save a baseline with code, and return a function that gives an exit code and both streams."""

    def run(line):
        code = main([*line.split(), "-j1"])
        return code, *(" ".join(text.split()) for text in capsys.readouterr())

    Path("mine.py").write_text(SOURCE, "utf-8")
    Path("raftfast.toml").write_text(CHECKS, "utf-8")
    assert run(f"check --save b.json {MINE}")[0] == 0
    return run


@pytest.mark.sampled
@pytest.mark.parametrize("form", ["table", "md", "csv"])
def test_an_edit_that_changes_no_result_is_reported_once(run, form):
    command = f"check --against b.json --strict --format {form} {MINE}"
    assert "source" not in str(run(command))
    Path("mine.py").write_text(f"{SOURCE}# a comment", "utf-8")
    code, out, err = run(command)
    assert (code, (out + err).count(UNSEEN)) == (0, 1)
    assert "Nothing changed" not in out


@pytest.mark.slow
def test_an_edit_is_reported_in_python_and_beside_other_changes(run):
    Path("mine.py").write_text(f"{SOURCE}# a comment", "utf-8")
    verdict = raftfast.check(against="b.json", strategy="mine.py:mine", strict=True)
    assert (verdict.exit_code, verdict.caveats) == (0, [UNSEEN])
    _, out, _ = run(f"check --against b.json --allow-changed --seed 2 {MINE}")
    assert EDITED in out
    assert UNSEEN not in out


def test_other_code_is_no_edit(run):
    Path("other.py").write_text(f"{SOURCE}# a comment", "utf-8")
    code, out, err = run("check --against b.json --allow-changed --strategy other.py:mine")
    assert code == 0
    assert "source" not in out + err


@pytest.mark.slow
@pytest.mark.follows("is not loaded without --strategy")
@pytest.mark.parametrize("key", ["", 'strategy = "uniform"', 'strategy = "9 * uniform_ms"'])
def test_a_check_without_the_code_of_its_baseline_is_incomplete(run, key):
    Path("raftfast.toml").write_text(CHECKS.replace("]]", f"]]\n{key}"), "utf-8")
    for options in "", "--allow-changed", "--allow-changed --strict":
        code, _, err = run(f"check --against b.json {options}")
        assert (code, UNLOADED in err) == (4, True)
    code, out, err = run(f"check --against b.json --strict {MINE}")
    assert (code, UNLOADED in out + err) == (0, False)
    run("check --save b.json")
    code, out, err = run("check --against b.json --strict")
    assert (code, UNLOADED in out + err) == (0, False)


@pytest.mark.slow
@pytest.mark.parametrize("option", ["--strategy uniform", "-p strategy=uniform"])
def test_an_option_may_replace_the_code_of_the_baseline(run, option):
    code, out, err = run(f"check --against b.json --allow-changed --strict {option}")
    assert (code, UNLOADED in out + err) == (0, False)


def test_python_warns_of_an_object_that_was_not_passed():
    def mine(draw):
        return draw.uniform_ms

    raftfast.check("paper", save="b.json", trials=30, strategy=mine)
    with pytest.warns(raftfast.Notice, match="mine.*use the argument strategy"):
        verdict = raftfast.check(
            "paper", against="b.json", trials=30, allow_changed=True, strict=True
        )
    assert verdict.exit_code == 4


@pytest.mark.posix("sh")
def test_both_commands_of_the_workflow_take_the_strategy_from_one_variable():
    text = checklist.workflow()
    (variable,) = re.findall(r'--strategy .*\n +(\w+): ""', text)
    commands = re.findall(r"run: (raftfast check .*)", text)
    script = "\n".join(f"echo {command}" for command in commands)
    done = subprocess.run(
        ["/bin/sh", "-c", script], env={variable: MINE}, capture_output=True, text=True, check=True
    )
    assert done.stdout.count(MINE) == 2


@pytest.mark.posix("sh")
@pytest.mark.parametrize("path", [pytest.param("mine.py", marks=pytest.mark.slow), "my code.py"])
@pytest.mark.follows("check --save")
@pytest.mark.usefixtures("rough_rates", "short_runs")
def test_the_workflow_loads_the_code_that_the_check_file_names(path, capsys):
    Path(path).write_text(SOURCE, "utf-8")
    keys = ["-p", f"strategy={path}:mine", "-p", "trials=2"]
    assert main(["init", "--check", "paper", *keys]) == main(["init", "--workflow"]) == 0
    _, *save = shlex.split(capsys.readouterr().out.splitlines()[-1])
    # The guards have their own numbers of trials, which would take half a minute.
    checks = Path("raftfast.toml")
    checks.write_text(re.sub(r"trials = \d+", "trials = 2", checks.read_text("utf-8")), "utf-8")
    assert main(save) == 0

    text = Path(".github/workflows/raftfast.yml").read_text("utf-8")
    option = json.loads(re.search("STRATEGY_OPTION: (.*)", text)[1])
    commands = re.findall(r"(?:run:|To update:) (raftfast check .*)", text)
    script = "\n".join(f"printf '%s\\n' {command}" for command in commands)
    script = script.replace("${{ env.STRATEGY_OPTION }}", option)  # GitHub does this.
    words = subprocess.check_output(["/bin/sh", "-c", script], env={"STRATEGY_OPTION": option})
    assert words.decode().count(f"\n--strategy\n{path}:mine\n") == 3


@pytest.mark.parametrize(
    ("text", "code"),
    [
        ('[[scenario]]\n[[scenario]]\nstrategy = "a.py:A"', "a.py:A"),
        ('[[scenario]]\n[scenario.timeouts]\nstrategy = "a.py"', "a.py"),
        ('[[scenario]]\nstrategy = "slots"  # not "a.py:A"', ""),
        ("scenario = 3", ""),
        ("scenario = [3]", ""),
        ("[[scenario]", ""),
    ],
)
def test_the_code_of_a_check_file_is_found_without_running_it(text, code):
    Path("raftfast.toml").write_text(text, "utf-8")
    assert checklist.named_code("raftfast.toml") == code


@pytest.mark.slow
@pytest.mark.parametrize("command", ["run", "trace --trial 0"])
def test_a_replay_warns_of_edited_code(run, command):
    assert run(f"sweep -L nodes=3,5 -n 5 -o s.db {MINE}")[0] == 0
    replay = f"{command} s.db --point 1"
    assert "source" not in run(f"{replay} {MINE}")[2]
    for name in "mine.py", "other.py":
        Path(name).write_text(f"{SOURCE}# a comment", "utf-8")
    code, _, err = run(f"{replay} {MINE}")
    assert (code, err.count(EDITED)) == (0, 1)
    assert "source" not in run(f"{replay} --strategy other.py:mine")[2]


@pytest.mark.slow
def test_a_replay_in_python_warns_of_edited_code(run):
    run(f"sweep -L nodes=3,5 -n 5 -o s.db {MINE}")
    with raftfast.SweepResult.open("s.db") as points:
        scenario = points.scenario(1)
    with warnings.catch_warnings(action="error"):
        raftfast.run(scenario, strategy="mine.py:mine")
    Path("mine.py").write_text(f"{SOURCE}# a comment", "utf-8")
    with pytest.warns(raftfast.Notice, match=EDITED):
        raftfast.run(scenario, strategy="mine.py:mine")
