"""Presets warn of round trips at which their real systems stop working."""

import warnings

import pytest

import raftfast
from raftfast import Scenario
from raftfast.scenarios import preset
from raftfast.scenarios.systems import round_trips
from raftfast.scenarios.systems.problems import find_problems
from tests.support.command import raftfast as run_command

LIMITS_MS = {
    "braft": 200,
    "clickhouse-keeper": 1000,
    "consul": 2500,
    "hashicorp-raft": 500,
    "jraft": 400,
    "logcabin": 250,
    "nomad": 500,
    "nuraft": 250,
    "openraft": 50,
    "openraft-0.9.9": 50,
    "rabbitmq-ra": 101,
    "vault": 2500,
}
LIMITED = [name for name in preset.names() if round_trips.preset_limits(name)]
TOO_LONG = "too long for th"


def excess_warning(scenario):
    texts = [problem.text for problem in find_problems(scenario, scenario._real_system)]
    return next((text for text in texts if TOO_LONG in text), None)


def at(name, round_trip_ms):
    return Scenario.preset(name).replace(latency=round_trip_ms / 2, node={"persist_ms": 0})


def limit_ms(name):
    return min(rule.limit_ms(Scenario.preset(name)) for rule in round_trips.preset_limits(name))


def test_no_preset_warns_at_its_own_latency():
    assert [x for x in preset.names() if excess_warning(Scenario.preset(x))] == []


def test_the_limits_are_those_of_the_sources():
    assert {name: limit_ms(name) for name in LIMITS_MS} == LIMITS_MS


@pytest.mark.parametrize("name", LIMITED)
def test_a_preset_warns_from_its_limit_on_until_the_named_setting_is_raised(name):
    assert excess_warning(at(name, 0.99 * limit_ms(name))) is None
    beyond = at(name, 1.01 * limit_ms(name))
    warning = excess_warning(beyond)
    assert TOO_LONG in warning
    if "To avoid it" not in warning:
        assert name.startswith(("braft", "rabbitmq"))
        return
    setting = warning.rpartition("raise ")[2].removesuffix(".")
    raised = {setting: 2 * beyond.settings[setting]}
    # The system requires some of its other settings to be at least as long.
    raised |= {x: 2 * ms for x, ms in beyond.settings.items() if ms > beyond.settings[setting]}
    assert excess_warning(beyond.replace(**raised)) is None


@pytest.mark.parametrize(("round_trip_ms", "warns"), [(990, False), (1200, True)])
def test_a_long_election_timeout_does_not_lift_the_limit_on_connecting(round_trip_ms, warns):
    scenario = at("jraft", round_trip_ms).replace(electionTimeoutMs=10_000)
    assert ("rpcConnectTimeoutMs" in (excess_warning(scenario) or "")) is warns


@pytest.mark.parametrize(("name", "warns"), [("openraft", False), ("openraft-0.9.9", True)])
def test_only_the_older_openraft_counts_a_write_as_a_part_of_the_round_trip(name, warns):
    scenario = at(name, 30).replace(node={"persist_ms": 30})
    assert bool(excess_warning(scenario)) is warns


@pytest.mark.parametrize(("far", "warns"), [([3, 4], False), ([2, 3, 4], True)])
def test_only_the_nearest_majority_of_a_possible_leader_counts(tmp_path, far, warns):
    rows = [[400 if {a, b} & {*far} and a != b else 1 for b in range(5)] for a in range(5)]
    (tmp_path / "ms.csv").write_text(
        "".join(",".join(map(str, row)) + "\n" for row in rows), "utf-8"
    )
    scenario = Scenario.preset("nomad").replace(
        nodes=5, matrix_ms=str(tmp_path / "ms.csv"), cluster={"witnesses": [3, 4]}
    )
    assert bool(excess_warning(scenario)) is warns


def test_python_warns_once_and_the_result_stays():
    with pytest.warns(raftfast.Notice, match=TOO_LONG) as caught:
        result = raftfast.run(Scenario.preset("openraft").replace(latency=100))
    assert len(caught) == 1
    assert result.digest.startswith("204e6a370738fd94")


@pytest.mark.sampled
@pytest.mark.parametrize(
    "command",
    [
        "run openraft -p latency=100 -n 50",
        "compare openraft -L latency=1,100,200 -n 50",
        "check far.toml --save far.json -n 50",
        pytest.param(
            "rank openraft -p latency=30 --strategy uniform --servers 3 -n 50",
            marks=pytest.mark.slow,
        ),
        "sweep openraft -L latency=1,100,200 -n 50 -o far.db",
    ],
)
def test_each_command_warns_once(rough_rates, tmp_path, command):
    (tmp_path / "far.toml").write_text('preset = "openraft"\nnetwork.latency_ms = 100\n', "utf-8")
    completed = run_command(*command.split(), cwd=tmp_path)
    assert completed.returncode == 0
    assert completed.stderr.count(TOO_LONG) == 1


@pytest.mark.slow
@pytest.mark.parametrize("name", sorted(LIMITS_MS.keys() - {"braft", "rabbitmq-ra"}))
def test_the_advice_of_tune_keeps_a_margin(rough_rates, name):
    scenario = at(name, 0.8 * limit_ms(name))
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", raftfast.Notice)
        advice = raftfast.tune(scenario, stalls_per_day=1, stall_ms=(50, 100))
    advised = scenario.replace(**advice.best.settings)
    for rule in round_trips.preset_limits(name):
        assert rule.limit_ms(advised) >= 1.6 * limit_ms(name)


@pytest.mark.parametrize(("round_trip_ms", "keeps"), [(470, True), (490, True), (550, False)])
def test_a_running_nomad_keeps_its_leader_as_the_real_system_does(round_trip_ms, keeps):
    steady = at("nomad", round_trip_ms).replace(kind="steady", nodes=3)
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", raftfast.Notice)
        changes = raftfast.run(steady, trials=100)["leader_changes"]
    assert max(changes) == 0 if keeps else min(changes) > 3


@pytest.mark.sampled
@pytest.mark.filterwarnings("ignore::raftfast.errors.Notice")
@pytest.mark.parametrize("scale", [1, 2])
@pytest.mark.parametrize("name", ["etcd", "k3s", "tikv", "redpanda", "nomad", "logcabin", "jraft"])
def test_the_warning_on_new_leaders_agrees_with_their_commits(name, scale):
    usual = Scenario.of(name, **{"timeouts.scale": scale, "stop.on": "committed"})
    window_ms = usual.quorum_window_ms
    for factor in (0.8, 1.2):
        scenario = usual.replace(latency=factor * window_ms / 2, limit=60 * window_ms)
        never_commits = raftfast.run(scenario, trials=10)["rate.censored"] == 1
        assert never_commits == (factor > 1)
        assert (round_trips.step_down_warning(scenario) is not None) == never_commits


@pytest.mark.parametrize("name", LIMITS_MS)
def test_a_limit_follows_the_scale_of_the_timeouts(name):
    usual = Scenario.of(name)
    doubled = usual.replace(**{"timeouts.scale": 2})
    for limit in round_trips.preset_limits(name):
        factor = 1 if limit.key in ("", "timeouts.heartbeat_ms") else 2
        assert limit.limit_ms(doubled) == factor * limit.limit_ms(usual)


def test_a_distant_minority_may_step_down():
    far = [{"from": 0, "to": [1, 2, 3, 4], "latency_ms": 600}]
    assert "may step down" in round_trips.step_down_warning(Scenario.of("etcd", link=far))
    assert round_trips.step_down_warning(Scenario.of("etcd", link=far, witnesses=[0])) is None
    assert round_trips.step_down_warning(Scenario.of("paper", latency=600)) is None


@pytest.mark.parametrize(
    ("command", "count"),
    [
        ("run etcd -p election-timeout=500", 1),
        ("run etcd", 0),
        ("run nomad", 1),
        ("compare etcd -L election-timeout=500,550,1000", 1),
    ],
)
def test_run_and_compare_warn_once_if_no_new_leader_lasts(tmp_path, command, count):
    completed = run_command(*command.split(), "-platency=300", "-n20", cwd=tmp_path)
    assert (completed.returncode, completed.stderr.count("set stop.on=committed")) == (0, count)
