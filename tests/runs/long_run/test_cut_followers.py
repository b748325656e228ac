"""The monthly estimate counts the followers that were cut off and return with a higher term."""

import json
from pathlib import Path

import pytest

import raftfast
from raftfast import Scenario
from raftfast.runs.long_run.stalls import MONTH_MS
from tests.support.command import raftfast as command

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("in_tmp_path")]
CLUSTER = """
preset = "{preset}"
settings.election-timeout = 2000
event = [{{ do = "isolate", who = "{who}", every_ms = "8 days", for_ms = "2000..5000" }}]
"""


def cut(preset, who):
    """Write cluster.toml, and return its scenario."""
    Path("cluster.toml").write_text(CLUSTER.format(preset=preset, who=who))
    return Scenario.of("cluster.toml")


def needless_per_month(scenario):
    return raftfast.run(scenario, trials=1, stalls="own").expectation.needless_per_month


@pytest.mark.parametrize("who", ["follower", "random", "leader"])
def test_the_estimate_agrees_with_plain_runs(who):
    scenario = cut("etcd-3.4", who)
    month = raftfast.run(scenario.replace(kind="steady", duration_ms=MONTH_MS), trials=500)
    assert needless_per_month(scenario) == pytest.approx(month["leader_changes.mean"], rel=0.2)


def test_pre_vote_protects_the_leader():
    assert needless_per_month(cut("etcd-3.5", "follower")) == 0


@pytest.mark.parametrize("who", ["follower", "random"])
def test_every_command_rejects_a_timeout_that_the_cuts_outlast(who):
    cut("etcd-3.4", who)
    checked = command("check", "cluster.toml", "--threshold", "needless_per_month <= 1", cwd=".")
    assert checked.returncode == 3
    swept = command("sweep", "cluster.toml", "-L", "election-timeout=1000,2000,4000,6000", cwd=".")
    assert "Use election-timeout = 4000" in swept.stdout
    tuned = command("tune", "cluster.toml", "--json", "--save", "tuned.toml", cwd=".")
    assert json.loads(tuned.stdout)["recommended"]["settings"]["election-timeout"] > 2000
    assert 0 < needless_per_month(Scenario.of("tuned.toml", **{"election-timeout": 2000})) < 10
