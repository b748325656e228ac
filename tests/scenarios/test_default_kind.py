"""A scenario without a preset times a leader crash, and stored cold starts remain cold starts."""

import gzip
import json
from pathlib import Path

import pytest

import raftfast
from raftfast import Scenario, SweepResult
from raftfast.scenarios import preset
from tests.support.command import ROOT, raftfast as command

pytestmark = pytest.mark.usefixtures("in_tmp_path")


def test_only_the_presets_of_published_cold_starts_time_one():
    cold = {name for name in preset.names() if Scenario.of(name).scenario.kind == "cold-start"}
    assert cold == {"availsim", "gist-2015", *(x for x in preset.names() if "refloated" in x)}
    assert Scenario.from_dict({}).scenario.kind == "leader-crash"


@pytest.fixture
def cold_starts(in_tmp_path):
    stored = ROOT / "tests/data/default_kind_0_19.db.gz"  # by `sweep -L nodes=3,5 -n 5`
    Path("a.db").write_bytes(gzip.decompress(stored.read_bytes()))
    Path("plain.toml").write_text("[sweep]\nnodes = [3, 5]\n")
    Path("cold.toml").write_text('[base]\nkind = "cold-start"\n[sweep]\nnodes = [3, 5]\n')


RESUMING = {
    "a.db": False,
    "-L nodes=3,5 -o a.db -p kind=cold-start": False,
    "cold.toml -o a.db": False,
    "-L nodes=3,5 -o a.db": True,
    "plain.toml -o a.db": True,
}
"""The commands that resume a.db, and whether they would begin a new file with another kind."""


@pytest.mark.sampled
@pytest.mark.usefixtures("cold_starts")
@pytest.mark.parametrize("first", RESUMING)
@pytest.mark.parametrize("second", RESUMING)
def test_a_resumed_sweep_keeps_its_kind(first, second):
    for line, trials in (first, 5), (second, 10):
        done = command("sweep", *line.split(), "-n", str(trials), cwd=".")
        assert done.returncode == 0, done.stderr
        assert ('keeps its kind, "cold-start"' in done.stderr) == RESUMING[line]
    with SweepResult.open("a.db") as resumed:
        assert resumed["digest"][0] == raftfast.run(kind="cold-start", nodes=3, trials=10).digest


@pytest.mark.usefixtures("cold_starts")
@pytest.mark.follows("to time leader crashes, choose another file with -o")
def test_a_file_never_mixes_two_kinds():
    other = command("sweep", "plain.toml", "-o", "a.db", "-p", "kind=leader-crash", cwd=".")
    assert other.returncode == 2 and "scenario.kind" in other.stderr
    command("sweep", "a.db", cwd=".")
    command("sweep", "plain.toml", "-o", "crashes.db", "-n", "5", cwd=".")
    merged = command("merge", "all.db", "a.db", "crashes.db", cwd=".")
    assert merged.returncode == 2 and '"cold-start"' in merged.stderr
    stated = command("sweep", "plain.toml", "-o", "crashes.db", "-pkind=leader-crash", cwd=".")
    assert stated.returncode == 0


def test_a_check_names_the_line_that_restores_its_cold_start():
    scenario = '[[scenario]]\nname = "a"\ntrials = 20\nnodes = 3\n'
    line = 'kind = "cold-start"'
    Path("raftfast.toml").write_text(scenario + line)
    command("check", "--save", "b.json", cwd=".")
    baseline = json.loads(Path("b.json").read_text())
    baseline["raftfast"]["version"] = "0.19.0"
    Path("b.json").write_text(json.dumps(baseline))
    assert command("check", "--against", "b.json", cwd=".").returncode == 0
    Path("raftfast.toml").write_text(scenario)
    refused = command("check", "--against", "b.json", cwd=".")
    assert refused.returncode == 4
    assert line in refused.stderr
