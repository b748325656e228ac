"""Reports leave out a preset's note on old versions, but its description and JSON keep the note."""

import json

import pytest

from raftfast import Scenario
from raftfast.scenarios import preset
from tests.support.command import raftfast

NOTE = "no pre-vote, and a failover takes longer"
PRESETS = ["consul", "hashicorp-raft", "nomad", "openbao", "vault"]
COMMANDS = [
    "run {} -n 5",
    "run {} -n 5 --format md",
    "sweep {} -L nodes=3,5 -n 5",
    "compare {} paper -n 5",
    "check {} -n 5 --threshold p99<=1e6",
    "rank {} --strategy uniform --fixed-parameters --no-verify -n 20",
    "trace {} --trial 0",
]


@pytest.mark.sampled
@pytest.mark.parametrize("name", PRESETS)
@pytest.mark.parametrize("command", COMMANDS)
def test_no_report_mentions_old_versions(command, name, rough_rates):
    done = raftfast(*command.format(name).split())
    assert done.returncode == 0, done.stderr
    assert NOTE not in " ".join((done.stdout + done.stderr).split())


@pytest.mark.parametrize("name", PRESETS)
def test_the_note_stays_in_json_and_in_the_description(name):
    note = Scenario.preset(name).note
    assert NOTE in note
    assert json.loads(raftfast("run", name, "-n", "5", "--json").stdout)["note"] == note
    assert json.loads(raftfast("presets", name, "--json").stdout)["note"] == note
    assert NOTE in raftfast("presets", name).stdout


def test_other_notes_stay_in_the_report():
    report = " ".join(raftfast("run", "redpanda", "-n", "5").stdout.split())
    assert preset.describe("redpanda").note in report
