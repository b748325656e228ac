"""A livelock is a censored trial, and the report names the likely reason for a missing leader."""

import pytest

import raftfast
from raftfast.core.constants import LIVELOCK_CAMPAIGNS
from tests.support.command import raftfast as command

pytestmark = [
    pytest.mark.usefixtures("in_tmp_path"),
    pytest.mark.filterwarnings("ignore::raftfast.Notice"),
]

HASTY = "0.0005 * (1 + u) if campaigning else uniform_ms"
CRASH = {"do": "crash", "who": "leader", "at_ms": 1000, "for_ms": 2000}
FIXED_DURATION = {"kind": "steady", "duration_ms": 10_000, "scenario.event": [CRASH]}


def report(tmp_path, *arguments):
    done = command(*arguments, "-j1", "-q", cwd=tmp_path)
    assert done.returncode == 0, done.stderr
    return " ".join(done.stdout.split())


@pytest.mark.slow
@pytest.mark.parametrize("keys", [{}, FIXED_DURATION, {"pre_vote": "on", "latency": 20}])
def test_a_livelock_is_censored_after_few_campaigns(keys):
    result = raftfast.run("paper", 2, jobs=1, nodes=3, formula=HASTY, **keys)
    assert result.censored == 2
    assert (result["campaigns"] + result["pre_campaigns"]).max() <= 4 * LIVELOCK_CAMPAIGNS


@pytest.mark.slow
def test_many_campaigns_in_an_outage_that_ends_are_no_livelock():
    split = {"do": "partition", "groups": [[0], [1], [2]], "at_ms": 0, "for_ms": "1 h"}
    keys = {"kind": "steady", "duration_ms": "30 d", "scenario.event": [split]}
    result = raftfast.run("paper", 1, jobs=1, nodes=3, **keys)
    assert result["campaigns"][0] > LIVELOCK_CAMPAIGNS
    assert result.censored == 0


@pytest.mark.slow
@pytest.mark.parametrize("name", ["run", "compare", "sweep"])
def test_every_command_names_a_livelock(name, tmp_path):
    strategy = "--strategy=back=max(0.001, uniform_ms * grow ** lost)"
    values = "-pgrow=0.1" if name == "run" else "-Lgrow=1,0.1"
    text = report(tmp_path, name, "paper", "-pnodes=3", strategy, values, "-n30")
    assert "in a livelock, probably because the strategy's timeouts get shorter" in text


@pytest.mark.parametrize(
    ("key", "cause"), [("persist_ms", "a disk write"), ("process_ms", "a processing time")]
)
def test_slow_servers_are_named(key, cause, tmp_path):
    text = report(tmp_path, "run", "etcd", "-pnodes=3", f"-p{key}=2500", "-n5")
    assert f"With {cause} of 2.5 s, a vote outlasts a candidate's timeout" in text


def test_a_slow_disk_is_not_blamed_for_lost_messages(tmp_path):
    text = report(tmp_path, "run", "etcd", "-pnodes=3", "-ppersist_ms=2500", "-ploss=1", "-n5")
    assert "outlasts" not in text
