"""The guide to CI, followed from top to bottom in the checkout of one pull request."""

import json
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.command import ROOT, environment
from tests.support.documents import BLOCK, Session

PYTEST_SUITE = """
import pytest, product
clock = [0.0]
def work(name):
    clock[0] += getattr(product, name)

@pytest.mark.benchmark(timer=lambda: clock[0])
@pytest.mark.parametrize("name", ["kept", "changed", "removed"])
def test(benchmark, name):
    benchmark.pedantic(work, [name], rounds=3)
"""

CARGO = """#!/bin/sh
# Writes what `cargo bench` writes with criterion, for the times in product.py.
eval "$(tail -n 2 product.py | tr -d ' ')"
for benchmark in "threads/1 $kept" "threads/2 $changed"; do
  set -- $benchmark
  for folder in "$CRITERION_HOME/$1/new" "$CRITERION_HOME/$1/base"; do
    mkdir -p "$folder"
    printf '{"iters": [10, 10], "times": [%se10, %se10]}' $2 $2 > "$folder/sample.json"
  done
done
"""

PRODUCT = "removed = added = 1\nkept = 1.02\nchanged = 1\n"

PULL_REQUEST = """
    git init -qb main && git add . && git -c user.name=x -c user.email=x@y commit -qm first
    git checkout -qb topic
    sed -i.old 's/changed = 1/changed = 1.3/; s/1.02/1.04/' product.py
    sed -i.old s/removed/added/ test_speed.py
    git -c user.name=x -c user.email=x@y commit -qam second
    git clone -q --depth=1 --branch topic "file://$PWD" ../runner
    cd ../runner && git checkout -q --detach
"""

EXPECTED = {
    "A benchmark suite": (
        3,
        "test[changed] min 1 s 1.3 s +30 % +15% REMOVED test[removed] min 1 s "
        "NEW test[added] min 1 s --verbose adds 1 row within the limits.",
    ),
    "Earlier runs": (0, "3 passed"),
    "Measured elections": (0, "Nothing changed in 2 scenarios"),
    "The history of github-action-benchmark": (0, "slower in 1 of 1 benchmark"),
    "criterion": (3, "threads.2 min 1 s 1.3 s +30 % +15% --verbose adds 1 row within the limits."),
}
"""The exit code of each section's script, and a part of its output."""

NEEDS_SERVERS = "From a Raft binary to a gate"
"""This script changes a setting of the kernel and runs for minutes. tests/harness has its gate."""
NEEDS_A_CLASS = "Your own strategy"
"""A class is slow at the full number of trials. test_strategy_code.py has these commands."""


def bash(script, folder, tools):
    paths = [str(tools), os.path.dirname(sys.executable), os.environ["PATH"]]
    variables = {
        "PATH": os.pathsep.join(paths),
        "TMPDIR": str(tools.parent),
        "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
        "PYTEST_ADDOPTS": "-p pytest_benchmark.plugin",
    }
    command = ["bash", "-ec", f"unset PYTEST_XDIST_WORKER\n{script}"]
    return subprocess.run(
        command, cwd=folder, env=environment(variables), capture_output=True, text=True, check=False
    )


@pytest.mark.slow
def test_one_repository_has_all_gates_of_the_guide(tmp_path, monkeypatch, untimed_checks):
    tools = tmp_path / "bin"
    tools.mkdir()
    (tools / "cargo").write_text(CARGO, "utf-8")
    (tools / "cargo").chmod(0o755)
    project = tmp_path / "project"
    project.mkdir()
    (project / "test_speed.py").write_text(PYTEST_SUITE, "utf-8")
    (project / "product.py").write_text(PRODUCT, "utf-8")
    # Describing the processor would take a second in each run.
    (project / "conftest.py").write_text(
        "import pytest_benchmark.plugin\npytest_benchmark.plugin.get_cpu_info = dict\n", "utf-8"
    )
    for name, step in ("before.csv", 7), ("after.csv", 11):
        times_ms = (str(1000 + i * step % 500) for i in range(200))
        (project / name).write_text("\n".join(["election_ms", *times_ms]), "utf-8")
    entries = [{"benches": [{"name": "vote", "unit": "ms", "value": ms}]} for ms in (5, 5, 20, 20)]
    history = json.dumps({"entries": {"Benchmark": entries}})
    (project / "data.js").write_text(f"window.BENCHMARK_DATA = {history}", "utf-8")
    assert bash(PULL_REQUEST, project, tools).returncode == 0
    monkeypatch.chdir(tmp_path / "runner")

    guide = (ROOT / "docs/guides/checks-in-ci.md").read_text("utf-8")
    guide += (ROOT / "raftfast/benchmarks/README.md").read_text(
        "utf-8"
    )  # It has criterion's script.
    session = Session()
    followed = []
    for block in BLOCK.finditer(guide):
        section = re.findall(r"^##+ (.*)", guide[: block.start()], re.M)[-1]
        if block[2] != "bash":
            assert session.update(block) == block[0]
        elif section not in (NEEDS_SERVERS, NEEDS_A_CLASS):
            done = bash(block[3], Path.cwd(), tools)
            code, output = EXPECTED[section]
            assert done.returncode == code, done.stdout + done.stderr
            assert output in " ".join(done.stdout.split())
            if section == "Earlier runs":  # The first job has only filled the folder.
                assert "PASSED" in bash(block[3], Path.cwd(), tools).stdout
            followed.append(section)
    assert followed == list(EXPECTED)


def test_the_pytest_examples_of_the_guide_pass(in_tmp_path, untimed_checks):
    guide = (ROOT / "docs/guides/checks-in-ci.md").read_text("utf-8")
    names = {}
    exec(re.search(r"## From pytest.*?```python\n(.*?)```", guide, re.S)[1], names)
    names["test_failover_is_fast_enough"]()
    names["test_speed_of_ten_thousand_elections"](lambda run, *given, **keys: run(*given, **keys))
