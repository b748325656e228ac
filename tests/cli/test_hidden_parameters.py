"""A name that is both a key and a formula's parameter sets the key, with a warning."""

from pathlib import Path

import pytest

import raftfast
from tests.support.command import raftfast as command

FILE = 'preset = "paper"\n[timeouts]\nformula = "300-scale*50*u"\nparameters = { scale = 1 }\n'
WARNING = "scale sets timeouts.scale, and not the formula's parameter of that name"


@pytest.fixture(autouse=True)
def scenario_file(in_tmp_path):
    Path("raft.toml").write_text(FILE, "utf-8")


def errors(line):
    done = command(*line.split(), "-n", "20", cwd=Path.cwd())
    assert done.returncode == 0, done.stderr
    return " ".join(done.stderr.split())


@pytest.mark.parametrize(
    "line",
    [
        "run raft.toml -p scale=2",
        "compare raft.toml -L scale=1,2",
        "sweep raft.toml -P scale=1..2:1 --dry-run",
        "check raft.toml -p scale=2 --threshold p50<=5s",
        "run paper --strategy mine=150+scale*u -p parameters.scale=9 -p scale=2",
    ],
)
def test_each_command_says_how_to_write_the_parameter(line):
    assert errors(line).count(f"{WARNING}; for the parameter, write parameters.scale") == 1


@pytest.mark.parametrize(
    "line",
    [
        "run raft.toml -p parameters.scale=2",
        "run raft.toml -p timeouts.scale=2",
        "run paper --strategy 150+nodes*u -p nodes=3",
        "run paper --strategy scale=150+50*u -p scale=2",
        "run paper --strategy escape -p escape=10",
    ],
)
def test_other_names_get_no_warning(line):
    assert "formula's parameter" not in errors(line)


def test_python_warns_and_sets_the_key():
    with pytest.warns(raftfast.Notice, match=WARNING):
        result = raftfast.run("raft.toml", 5, scale=2)
    assert result.scenario.timeouts.scale == 2
    assert result.scenario.parameters == {"scale": 1}
