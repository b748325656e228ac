"""The example spec runs, and recommends a configuration that one would deploy."""

import re
from pathlib import Path

import pytest

import raftfast
from raftfast.sweeps.specs.spec import Spec, template
from tests.conftest import HAS_COMPILED
from tests.support.command import raftfast as command


def file(folder: Path, text: str, name: str = "wan.toml") -> Path:
    """Write a file with this text."""
    path = folder / name
    path.write_text(text, encoding="utf-8")
    return path


def test_the_template_runs(tmp_path: Path, engine: str) -> None:
    spec = Spec.load(file(tmp_path, template(), "sweep.toml"))
    spec.validate()
    assert 10 <= spec.size <= 100
    for index in (0, spec.size - 1):
        result = raftfast.run(spec.scenario(index), trials=20, engine=engine)
        assert result.violations == 0
        assert result.censored == 0


@pytest.mark.slow
@pytest.mark.skipif(not HAS_COMPILED, reason="needs years of heartbeats")
@pytest.mark.usefixtures("rough_rates")
@pytest.mark.parametrize("line", re.findall(r"^# +raftfast (.*?) +#", template(), re.MULTILINE))
def test_the_commands_in_the_template_recommend_pre_vote(tmp_path: Path, line: str) -> None:
    file(tmp_path, template(), "FILE.toml")
    done = command(*line.split(), "-n", "200", cwd=tmp_path)
    _, recommendation, table, *_ = done.stdout.split("\n\n")
    assert re.match(r"Use election-timeout = \d+ and pre_vote = on", recommendation)
    assert table.startswith("Mean time without a leader"), "a risk precedes the table"
