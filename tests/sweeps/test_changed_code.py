"""A sweep resumes with the code and the values with which it began, and with no others."""

import gzip
import subprocess
import sys
from pathlib import Path

import pytest

import raftfast
from raftfast import InputError

from ..released.af4bbc6.shy import Shy
from ..support.command import environment

TESTS = Path(__file__).parents[1]
HELPERS = "OFFSET_MS = 1\ndef late_ms(): return 2\n"
SOURCE = """
import dataclasses, enum, functools, random
import numpy as np, raftfast, helpers

LIMIT_MS = 600
STEP = 3
TABLE = np.zeros(5000); TABLE[2500] = 0
NAMES = {"ab", "cd", "ef", "gh"}
log = []
calls = 0
unseeded = random.Random()

class Mode(enum.Enum):
    SLOW = 17

@dataclasses.dataclass
class Settings:
    margin_ms: int = 4

class Box:
    def __init__(self): self.size = 5

SETTINGS, BOX = Settings(), Box()

def helper(x, *, by=6): return x + by + inner()
def inner(): return 7

@functools.lru_cache
def cached(x): return x + 8

def adding(amount): return lambda x: x + amount
add = adding(9)
twice, thrice = (lambda x: x * 2), (lambda x: x * 3)

class Base(raftfast.Rules):
    def on_request(self, me, request):
        if me.now_ms > 1e8: me.refuse()

class Mine(Base):
    weight = 10
    def on_request(self, me, request):
        global calls
        calls += 1
        log.append(me.id)
        super().on_request(me, request)
        if me.now_ms > 1e7:
            from later import delay_ms
            [LIMIT_MS for _ in NAMES], (lambda: STEP), TABLE, SETTINGS, BOX, Mode.SLOW, unseeded
            helper(1), add(1), twice(1), helpers.OFFSET_MS, delay_ms
        cached(me.id)
    def __secret(self): return 11
    def _is_ready(self): return 12
    def __call__(self): return 13
    @property
    def size(self): return 14
    @staticmethod
    def fixed(): return 15
"""
EDITS = {
    "an overridden method": ("1e8", "2e8"),
    "a value in a comprehension": ("= 600", "= 601"),
    "a value in a lambda": ("STEP = 3", "STEP = 4"),
    "the middle of an array": ("[2500] = 0", "[2500] = 1"),
    "a set": ('"gh"', '"ij"'),
    "an enum": ("SLOW = 17", "SLOW = 18"),
    "a dataclass": ("int = 4", "int = 5"),
    "the state of an object": ("Settings(), Box()", "Settings(1), Box()"),
    "an object without a repr": ("size = 5", "size = 6"),
    "a keyword's default": ("by=6", "by=7"),
    "a helper's helper": ("return 7", "return 8"),
    "a cached function": ("x + 8", "x + 9"),
    "a closure": ("adding(9)", "adding(10)"),
    "a lambda on the same line": ("twice, thrice =", "thrice, twice ="),
    "a class attribute": ("weight = 10", "weight = 11"),
    "a private method": ("return 11", "return 12"),
    "a method named like an internal one": ("return 12", "return 13"),
    "a special method": ("return 13", "return 14"),
    "a property": ("return 14", "return 15"),
    "a static method": ("return 15", "return 16"),
    "a module's attribute": ("calls = 0", "calls = 0; helpers.OFFSET_MS = 2"),
    "a module that a method imports": ("calls = 0", "calls = 0; import later; later.delay_ms = 2"),
}


@pytest.fixture
def here(in_tmp_path, monkeypatch):
    Path("helpers.py").write_text(HELPERS, "utf-8")
    Path("later.py").write_text("delay_ms = 1\n", "utf-8")
    monkeypatch.syspath_prepend(Path.cwd())
    yield
    for name in ("helpers", "later"):
        sys.modules.pop(name, None)


def defined(source, file):
    Path(file).write_text(source, "utf-8")
    namespace = {"__name__": "__main__"}
    exec(compile(source, str(Path(file).resolve()), "exec"), namespace)
    return namespace


def swept(strategy, trials, path="r.db", **options):
    options = {"vary": {"nodes": [3, 5]}, "trials": trials, "jobs": 1, **options}
    with raftfast.sweep("paper", path, strategy=strategy, **options) as points:
        return points.status()["sessions"][-1]["trials"]


@pytest.mark.parametrize("edit", EDITS.values(), ids=EDITS)
def test_an_edit_stops_a_sweep_from_resuming(here, edit):
    swept(defined(SOURCE, "first.py")["Mine"], 2)
    assert swept(defined(f"\n{SOURCE}", "same.py")["Mine"], 3) == 2
    assert edit[0] in SOURCE
    with pytest.raises(InputError, match="holds a different sweep"):
        swept(defined(SOURCE.replace(*edit, 1), "edited.py")["Mine"], 4)


def test_state_that_runs_have_changed_does_not_stop_it(here):
    namespace = defined(SOURCE, "first.py")
    held = raftfast.Scenario.of("paper", strategy=namespace["Mine"])
    swept(namespace["Mine"], 2)
    raftfast.run(held, 2)
    assert namespace["calls"] and namespace["log"]
    assert swept(namespace["Mine"], 3) == 2
    namespace["LIMIT_MS"] += 1
    with pytest.raises(InputError, match="holds a different sweep"):
        swept(namespace["Mine"], 4)


def test_a_value_that_changes_after_the_code_was_loaded_stops_it(here):
    namespace = defined(SOURCE, "first.py")
    held = raftfast.Scenario.of("paper", strategy=namespace["Mine"])
    raftfast.sweep(held, "r.db", vary={"nodes": [3]}, trials=2).close()
    namespace["LIMIT_MS"] += 1
    with pytest.raises(InputError, match="began with different code or values than Mine uses now"):
        raftfast.sweep(held, "r.db", vary={"nodes": [3]}, trials=3)


@pytest.mark.slow
@pytest.mark.parametrize("strategy", ["Mine", "Mine()", "'mine.py:Mine'"])
def test_a_new_process_resumes_unless_a_value_has_changed(here, strategy):
    Path("mine.py").write_text(SOURCE.replace("STEP = 3", "STEP = open('step').read()"), "utf-8")
    script = "import sys, raftfast; from mine import Mine; raftfast.sweep('paper', 'r.db', "
    script += f"vary={{'nodes': [3]}}, jobs=1, strategy={strategy}, trials=int(sys.argv[1]))"

    def exit_code(trials, step):
        Path("step").write_text(step, "utf-8")
        variables = environment({"PYTHONHASHSEED": trials})
        command = [sys.executable, "-c", script, trials]
        return subprocess.run(command, env=variables, check=False).returncode

    assert [exit_code("2", "1"), exit_code("3", "1"), exit_code("4", "2")] == [0, 0, 1]


def test_shards_of_other_values_are_not_merged(here):
    namespace = defined(SOURCE, "first.py")
    held = raftfast.Scenario.of("paper", strategy=namespace["Mine"])
    for k in (1, 2):
        raftfast.sweep(held, f"{k}.db", vary={"nodes": [3, 5]}, trials=2, shard=(k, 2)).close()
        namespace["LIMIT_MS"] += 1
    with pytest.raises(InputError, match="different code or values"):
        raftfast.merge("all.db", ["1.db", "2.db"])


def unpack(path):
    name = path.name.removesuffix(".gz")
    Path(name).write_bytes(gzip.decompress(path.read_bytes()))
    return name


@pytest.mark.parametrize("order", [1, -1])
def test_a_file_of_0_9_0_merges_with_a_new_shard_and_then_resumes(in_tmp_path, order):
    old = unpack(TESTS / "released/af4bbc6/rules.db.gz")
    swept(Shy, 60, "new.db", seed=11, shard=(2, 2))
    with raftfast.merge("all.db", [old, "new.db"][::order]) as points:
        assert points["trials"].tolist() == [50, 60]
    assert swept(Shy, 60, "all.db", seed=11) == 10
