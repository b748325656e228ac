"""The safeguard on timeouts: who states the current one, and which stalls lift it."""

import pytest

import raftfast
from tests.support.command import raftfast as command

pytestmark = pytest.mark.usefixtures("in_tmp_path", "rough_rates", "short_runs")

FAST = "-p heartbeat=10 -p latency=0.5 -n 300"
ETCD = {"election-timeout": [500, 1000, 2000]}


def report(line):
    done = command("sweep", *line.split(), cwd=".")
    assert done.returncode == 0, done.stderr
    return " ".join(done.stdout.split())


def test_an_unknown_timeout_can_be_stated():
    sweep = f"-L election=50..100,75..150,100..200 {FAST}"
    unknown = report(sweep)
    assert "Timeouts below the default election_ms = 150..300 are not recommended" in unknown
    assert "-p election_ms=LOW..HIGH" in unknown
    stated = report(f"{sweep} -p election_ms=75..150")
    assert "Use election_ms = 75..150" in stated
    assert "That is your current setting." in stated


@pytest.mark.parametrize("current", [500, 2000])
def test_a_keyword_states_the_current_setting(current):
    with raftfast.sweep("etcd", vary=ETCD, trials=300, election_timeout=current) as result:
        assert len(result["point"]) == 3
        assert list(result.recommend().setting.values()) == [current]


@pytest.mark.parametrize(
    ("do", "who", "timeout"),
    [
        ("isolate", "follower", 1000),
        ("disk-stall", "leader", 1000),
        ("pause", "follower", 1000),
        ("pause", "leader", 500),
        ("pause", "random", 500),
        ("isolate", "leader", 500),
    ],
)
def test_only_stalls_of_the_leader_allow_a_shorter_timeout(do, who, timeout):
    event = {"do": do, "who": who, "every_ms": 6e8, "for_ms": 50}
    cluster = raftfast.Scenario.of("etcd", nodes=3, writes_per_s=1, event=[event])
    with raftfast.sweep(cluster, vary=ETCD, trials=300) as result:
        assert list(result.recommend().setting.values()) == [timeout]


@pytest.mark.parametrize(
    ("sweep", "has_hint"),
    [
        ("-L election=150..300,300..600", False),
        ("-L election=200..400,400..800", True),
        ("etcd -L election-timeout=1000,2000", False),
        ("-L election=150..300,300..600 --stalls 0/day", True),
    ],
)
def test_no_hint_leads_below_the_current_timeout(sweep, has_hint):
    assert ("try a smaller" in report(f"{sweep} -n 2000")) == has_hint
