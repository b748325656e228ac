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


@pytest.mark.filterwarnings("ignore::raftfast.Notice")
def test_a_stored_sweep_keeps_its_kind_until_it_starts_again():
    stored = ROOT / "tests/data/default_kind_0_19.db.gz"  # by `sweep -L nodes=3,5 -n 5`
    Path("a.db").write_bytes(gzip.decompress(stored.read_bytes()))
    with SweepResult.open("a.db") as old:
        assert old.spec.scenario(0).scenario.kind == "cold-start"
    with raftfast.sweep("a.db", trials=5) as new:
        assert new.spec.scenario(0).scenario.kind == "leader-crash"
        assert new["digest"][0] == raftfast.run(new.spec.scenario(0)).digest
    assert command("merge", "all.db", "a.db", "a.old.db", cwd=".").returncode == 2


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
