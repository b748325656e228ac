"""A scenario's file of stall lengths is relative to the scenario, and not to the command."""

from pathlib import Path

import pytest

from raftfast import Scenario
from raftfast.cli import main
from raftfast.runs.long_run.stalls import stall_tables

pytestmark = pytest.mark.usefixtures("in_tmp_path", "rough_rates")


@pytest.fixture
def cluster():
    Path("cluster").mkdir()
    Path("cluster/long.csv").write_text("latency_ms\n900\n300\n1500\n")
    pauses = "{do='pause', who='leader', every_ms=8e7, for_ms={samples='long.csv'}}"
    Path("cluster/etcd.toml").write_text(f"preset = 'etcd'\nscenario.event = [{pauses}]")
    return "cluster/etcd.toml"


@pytest.mark.slow
@pytest.mark.parametrize(
    "command",
    [
        "run -n 10 --stalls own",
        "compare -n 10 -L nodes=3,5 --stalls own",
        "sweep -n 10 -L nodes=3,5 --stalls own -o a.db",
        "rank --stalls own --strategy uniform -n 240 --fixed-parameters --save a.toml",
        "tune --save a.toml",
    ],
)
def test_every_command_finds_the_file_from_another_folder(command, cluster):
    assert main([*command.split(), "-j1", cluster]) == 0


def test_a_name_that_is_valid_in_the_working_directory_stays(cluster, monkeypatch):
    scenario = Scenario.load(cluster)
    monkeypatch.chdir("cluster")
    assert stall_tables(scenario)[0]["for_ms"] == {"samples": "long.csv"}
