"""Every command answers for a running cluster on both backends, and with hopeless strategies."""

import ast
from pathlib import Path

import pytest

from raftfast import Notice, engine
from tests.support.command import ROOT, raftfast

pytestmark = pytest.mark.usefixtures("in_tmp_path")

CLUSTER = """
preset = "etcd"
nodes = 3
loss = 0.001
latency = { p50 = 2, p99 = 20 }
persist_ms = { p50 = 3, p99 = 25 }
writes_per_s = 20
event = [{ do = "pause", who = "leader", every_ms = 6e8, for_ms.uniform = [200, 1200] }]
"""
COMMANDS = [
    "run cluster.toml -n 20",
    "compare cluster.toml -L election-timeout=1000,2000 -n 20",
    "sweep cluster.toml -L election-timeout=1000,2000 -n 20 -j 1 -o a.db; top a.db; export a.db",
    "rank cluster.toml --strategy uniform --fixed-parameters -n 30 -j 1 --no-verify",
    "tune cluster.toml -j 1",
    "check cluster.toml -n 20 --threshold needless_per_month<=50",
    "trace cluster.toml",
]
RULES = """
import raftfast

class OnlyOne(raftfast.Rules):
    def on_timeout(self, me):
        if me.id != 1:
            me.ignore()

class Nobody(raftfast.Rules):
    def on_timeout(self, me):
        me.ignore()

class Rarely(raftfast.Rules):
    def on_timeout(self, me):
        if me.u > 0.03:
            me.ignore()

class Refuses(raftfast.Rules):
    def on_request(self, me, request):
        me.refuse()
"""
STALLS = "--stalls 1/week --stall-ms 100..900"
WITH_STRATEGY = [
    "run paper",
    "compare paper --strategy uniform",
    "sweep paper -L election=150..300,300..600 -j 1",
    f"rank paper --fixed-parameters --no-verify -j 1 {STALLS}",
    "check paper --threshold needless_per_month<=1",
]


def test_both_backends_have_the_classes_that_the_package_uses():
    used = set()
    for path in (ROOT / "raftfast").rglob("*.py"):
        text = path.read_text("utf-8")
        if ".load(" not in text:
            continue
        for node in ast.walk(ast.parse(text)):
            is_class = isinstance(node, ast.Attribute) and node.attr[0].isupper()
            if is_class and ast.unparse(node.value).startswith(("engine.load(", "engines.load(")):
                used.add(node.attr)
    assert "LongRun" in used
    assert used <= set(dir(engine.load(engine.PYTHON)))


@pytest.fixture
def interpreted(monkeypatch):
    monkeypatch.setenv("RAFTFAST_PURE", "1")
    engine.name.cache_clear()
    with pytest.warns(Notice, match="interpreted backend"):
        assert engine.name() == engine.PYTHON
    yield
    engine.name.cache_clear()


@pytest.mark.slow
@pytest.mark.usefixtures("interpreted", "rough_rates", "short_runs")
@pytest.mark.parametrize("lines", COMMANDS, ids=lambda line: line.split()[0])
def test_the_interpreted_backend_measures_a_realistic_cluster(lines):
    Path("cluster.toml").write_text(CLUSTER)
    for line in lines.split(";"):
        done = raftfast(*line.split(), cwd=".")
        assert done.returncode == 0, done.stderr
        assert done.stdout


@pytest.mark.slow
@pytest.mark.usefixtures("rough_rates", "short_runs")
@pytest.mark.parametrize("line", WITH_STRATEGY, ids=lambda line: line.split()[0])
@pytest.mark.parametrize(
    "strategy", ["rules.py:OnlyOne", "rules.py:Nobody", "rules.py:Rarely", "rules.py:Refuses"]
)
def test_a_rule_that_rarely_elects_a_leader_gets_an_answer(line, strategy):
    Path("rules.py").write_text(RULES)
    done = raftfast(*line.split(), "-n", "100", "--strategy", strategy, cwd=".")
    assert done.returncode in (0, 3, 4), done.stderr
    assert done.stdout


@pytest.mark.usefixtures("rough_rates")
@pytest.mark.parametrize("strategy", ["rules.py:OnlyOne", "rules.py:Nobody"])
def test_a_crash_without_a_candidate_leaves_no_leader(strategy):
    Path("rules.py").write_text(RULES)
    done = raftfast("run", "--strategy", strategy, "-n", "3", cwd=".")
    assert "A running cluster never replaces a crashed leader." in done.stdout
