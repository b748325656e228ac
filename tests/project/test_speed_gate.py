"""The gate of `pytest bench --against`, on fake versions that report their own times."""

import pkgutil
import subprocess
import sys
from functools import partial

import pytest

pytest.importorskip("resource")

from bench import gate
from bench.processes import BENCH
from bench.timing import Version
from bench.workloads import Workload

pytestmark = pytest.mark.slow

PRODUCT = """
import os, pathlib
from bench.timing import CpuTime
here = pathlib.Path(__file__).parent
is_new = here.name == "new"

def steady(size):
    print("noise on the standard output")
    with open(here.parent / "turns", "a") as turns:
        turns.write(here.name[0])
    return CpuTime(1.0)

def slower(size):
    return CpuTime(1.3 if is_new else 1.0)

def unlucky(size):
    (here / f"{os.getpid()}.run").touch()
    return CpuTime(2.0 if is_new and len([*here.glob("*.run")]) <= 3 else 1.0)

def added(size):
    return CpuTime(1.0) if is_new else os._exit(7)

def broken(size):
    return CpuTime(1 / (not is_new))
"""


def test_suspects_get_more_runs_and_errors_affect_only_their_workloads(tmp_path):
    for side in ("old", "new"):
        (tmp_path / side).mkdir()
        (tmp_path / side / "product.py").write_text(PRODUCT, "utf-8")
    workloads = {
        name: Workload("trial", 10, (), partial(pkgutil.resolve_name, f"product:{name}"), rounds=2)
        for name in ("added", "broken", "steady", "slower", "unlucky")
    }
    both = gate.Gate(None)
    both.old, both.new = Version(tmp_path / "old"), Version(tmp_path / "new")
    both.measure(workloads)
    assert [both.row(workload)[:5] for workload in workloads] == [
        ("added", None, 100, "new", ""),
        ("broken", None, None, "failed", ""),
        ("steady", 100, 100, "same", "3"),
        ("slower", 100, 130, "slower", "12"),
        ("unlucky", 100, 100, "same", "7"),
    ]
    assert both.old.errors == {"added": "the process ended with 7"}
    assert (tmp_path / "turns").read_text("utf-8") == "nono" + "onon" + "nono"


def test_pytest_fails_a_slower_workload_and_names_a_new_one():
    code = """if True:
        import sys, pytest
        from bench import commits, timing
        def time_round(version, name, workload, run):
            if version.package == "old" and name == "kafka":
                version.errors[name] = "no such preset"
            return timing.CpuTime(1.3 if version.package != "old" and name == "dynatune" else 1)
        commits.build_commit, timing.Version.time_round = str, time_round
        chosen = "kafka or dynatune or flaky and not consul"
        sys.exit(pytest.main(["bench", "--against", "old", "-k", chosen]))
    """
    done = subprocess.run(
        [sys.executable, "-c", code],
        cwd=BENCH.parent,
        env={},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 1, done.stderr
    assert "run 1: 3 workloads" in done.stdout
    assert "dynatune 1.00 s 1.30 s +30.0 % slower" in " ".join(done.stdout.split())
    assert "cannot run kafka: no such preset" in done.stdout
    assert "1 failed, 1 passed, 1 skipped" in done.stdout
