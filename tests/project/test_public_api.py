"""What `import raftfast` gives at a prompt: the names, what they take, and how they print."""

from __future__ import annotations

import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

import raftfast
from raftfast import InputError, Scenario, Spec

from ..support.command import environment

SMALL = {"name": "small", "cluster": {"nodes": 3}, "trials": 50}
SWEEP = {"name": "two", "trials": 50, "sweep": {"cluster.nodes": [3, 5]}}


def test_names_are_there_before_they_are_used() -> None:
    code = "import raftfast; print(*dir(raftfast))"
    out = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert set(raftfast.__all__) <= set(out.stdout.split())


def test_a_clone_without_the_extension_says_once_how_to_get_it(tmp_path: Path) -> None:
    """Python finds the clone's folder before the installed package."""
    clone = tmp_path / "raftfast"
    built = shutil.ignore_patterns("*.so", "*.pyd", "__pycache__")
    shutil.copytree(Path(raftfast.__file__).parent, clone, ignore=built)
    code = "import raftfast; raftfast.run(trials=9); print(raftfast.run(trials=9).backend)"
    done = subprocess.run(
        [sys.executable, "-c", code], cwd=tmp_path, env=environment({"RAFTFAST_PURE": ""}),
        capture_output=True, text=True, check=True,
    )  # fmt: skip
    assert done.stdout == "python\n"
    (line,) = done.stderr.splitlines()
    assert "interpreted" in line and f"in {clone};" in line and "pip install -e ." in line


def test_run_takes_what_sweep_takes(tmp_path: Path) -> None:
    path = tmp_path / "small.toml"
    path.write_text(Scenario.from_dict(SMALL).to_toml())
    wanted = raftfast.run(Scenario.from_dict(SMALL)).digest
    for given in (SMALL, path, str(path)):
        assert raftfast.run(given).digest == wanted
    assert raftfast.run(trials=50).scenario == Scenario.from_dict({"trials": 50})


@pytest.mark.parametrize(
    ("given", "says"),
    [("nowhere.toml", "nowhere.toml: no such file"), (5, "value 5: must be a table"),
     ({"cluster": {"nodes": 0}}, "cluster.nodes: value 0")],
)  # fmt: skip
def test_run_says_what_is_wrong_with_a_scenario(given: Any, says: str) -> None:
    with pytest.raises(InputError, match=says):
        raftfast.run(given)


def test_a_result_prints_as_its_median() -> None:
    result = raftfast.run(SMALL)
    median = result.summary()["metrics"]["election_ms"]["p50"]
    shown = f"<Result of 'small': 50 trials, seed 1, election_ms p50 {median:.1f}>"
    assert repr(result) == shown
    never = raftfast.run({"trials": 9, "cluster": {"nodes": 3, "down": [0, 1]}})
    assert repr(never) == "<Result: 9 trials, seed 1, election_ms p50 beyond the limit>"
    steady = raftfast.run({"trials": 9, "scenario": {"kind": "steady"}})
    assert repr(steady) == "<Result: 9 trials, seed 1, unavailable_ms mean 0.0>"


def test_a_spec_and_its_results_print_as_what_they_hold() -> None:
    assert (
        repr(Spec.from_dict(SWEEP)) == "<Spec 'two': 2 points over cluster.nodes, 50 trials each>"
    )
    with raftfast.sweep(SWEEP, jobs=1) as result:
        assert repr(result) == "<SweepResult :memory:, 2 of 2 points, 100 trials>"
    assert "closed" in repr(result)
