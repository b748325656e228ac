"""Presets behave like their systems, accept real settings, and name what they leave out."""

import json
from pathlib import Path

import numpy as np
import pytest
from scipy.stats import ks_2samp

import raftfast
from raftfast import InputError, Scenario
from raftfast.checks.baselines.record import identity
from raftfast.cli.commands import live
from raftfast.scenarios import preset
from raftfast.scenarios.systems import caveats, settings
from tests.conftest import HAS_COMPILED
from tests.support.command import raftfast as command
from validation.figure16 import published_ms, simulated_ms
from validation.measured import read_measured

pytestmark = pytest.mark.skipif(not HAS_COMPILED, reason="takes minutes without the compiler")
each_preset = pytest.mark.parametrize("name", preset.names())
each_size = pytest.mark.parametrize("nodes", [3, 5])
MEASURED = Path(__file__).parents[1] / "data" / "measured"


def run(name, *overrides, trials=1000):
    return raftfast.run(Scenario.preset(name, overrides), trials, jobs=1)


def words(done):
    return " ".join((done.stdout + done.stderr).split())


@pytest.mark.slow
@pytest.mark.parametrize(("nodes", "changes_per_hour"), [(3, 47.0), (5, 56.2)])
def test_the_gist_behaves_as_it_was_measured(nodes, changes_per_hour):
    size = f"cluster.nodes={nodes}"
    start = run("gist-2015", size).samples
    assert start["election_ms"].max() <= 2
    assert {*start["terms"]} == {1}
    assert len({*start["leader"]}) == nodes
    hours = run("gist-2015", size, "scenario.kind=steady", "stop.duration_ms=1h", trials=300)
    assert hours.samples["leader_changes"].mean() == pytest.approx(changes_per_hour, rel=0.02)
    crashes = run("gist-2015", size, "scenario.kind=leader-crash", trials=10_000)
    measured_ms = read_measured(MEASURED / "gist.csv")
    assert ks_2samp(crashes.samples["election_ms"], measured_ms).statistic < 0.03


def test_the_help_of_live_lists_only_presets_that_run():
    text = words(command("live", "--help"))
    assert "--strategy" not in text and "partition-heal" not in text
    for name in preset.names():
        runs = command("live", "--preset", name, "--for", "1ms").returncode == 0
        assert runs == (name in live.PRESETS), name
    assert "gist-2015" in live.PRESETS


def cluster(nodes, logs):
    return {"cluster.nodes": nodes, "cluster.log": logs, "cluster.down": []}


def longest_timeout_ms(scenario):
    timeouts = scenario.timeouts
    return max(timeouts.election_ms[1], timeouts.candidate_range_ms[1], timeouts.poll_ms[1])


@pytest.mark.sampled
@each_preset
@each_size
def test_a_leader_is_followed_after_a_crash_with_a_follower_behind(name, nodes):
    logs = [2] * (nodes - 1) + [1]
    keys = {"scenario.kind": "leader-crash", "stop.on": "followed"}
    scenario = Scenario.preset(name).replace(**cluster(nodes, logs), **keys)
    limit_ms = 20 * longest_timeout_ms(scenario)
    result = raftfast.run(scenario.replace(**{"stop.limit_ms": limit_ms}), 1000, jobs=1)
    assert result.censored <= 10


@pytest.mark.slow
@each_preset
@each_size
def test_a_quorum_follows_a_leader_after_random_cuts_have_healed(name, nodes):
    scenario = Scenario.preset(name).replace(**cluster(nodes, "equal"))
    timeout_ms = longest_timeout_ms(scenario)
    cut = {"do": "block", "from": "random", "to": "random", "at_ms": [0, 5 * timeout_ms]}
    events = [*[cut] * (2 * nodes - 3), {"do": "heal", "at_ms": 10 * timeout_ms}]
    keys = {"scenario.kind": "steady", "stop.on": "duration", "scenario.event": events}

    def unavailable_ms(timeouts):
        lasting = scenario.replace(**keys, **{"stop.duration_ms": timeouts * timeout_ms})
        return raftfast.run(lasting, 40, jobs=1).samples["unavailable_ms"]

    # Both runs have the same trials, so their difference is the time without a leader at the end.
    before, after = unavailable_ms(29), unavailable_ms(30)
    assert before.max() > 0
    assert (after > before).mean() <= 0.01


@pytest.mark.slow
@each_preset
def test_each_preset_stays_available_for_a_steady_hour(name):
    result = run(name, "scenario.kind=steady", "stop.on=duration", "stop.duration_ms=1h", trials=1)
    assert result.scenario.stop.horizon_ms == 3_600_000
    assert result.summary()["rates"]["availability"]["value"] > 0.99


def test_a_limit_of_the_user_is_not_raised():
    with pytest.raises(InputError, match="must be at least duration_ms"):
        run("tikv", "scenario.kind=steady", "stop.duration_ms=1h", "stop.limit_ms=600000")


@pytest.mark.sampled
@each_preset
@pytest.mark.filterwarnings("ignore::raftfast.Notice")
def test_extreme_settings_run_or_are_rejected_with_the_true_reason(name):
    declared, defaults = settings.declared(name), Scenario.preset(name).settings
    reasons = ("no leader lasts", "simulates times of up to", "must be at", "must be above")
    for setting in declared:
        values = settings.permitted_values(declared, setting, defaults)
        for value in values[0], values[-1]:
            try:
                result = run(name, f"{setting}={value}", "stop.limit_ms=500", trials=1)
            except InputError as error:
                problem = str(error)
            else:
                assert result.scenario.settings[setting] == value
                continue
            assert problem.startswith(f"-p: settings.{setting}: value {value}: ")
            assert any(reason in problem for reason in reasons), problem


def test_openraft_has_no_livelock_with_a_follower_behind():
    result = run("openraft", "cluster.nodes=3", "cluster.log=[2,2,1]")
    assert result.censored == 0
    assert result.samples["election_ms"].max() < 1000


def test_openraft_0_9_checks_its_timers_every_75_ms():
    result = run("openraft-0.9.9", "cluster.nodes=3", "network.latency_ms=1", trials=20_000)
    assert 0.004 < result.censored / result.trials < 0.008
    faster = Scenario.preset("openraft-0.9.9", ["heartbeat_interval=20"]).timeouts
    assert (faster.poll_ms, faster.heartbeat_ms) == ((30, 30), 30)


@pytest.mark.parametrize("name", ["nuraft", "clickhouse-keeper"])
def test_a_server_that_is_behind_passes_the_pre_vote_of_nuraft(name):
    result = run(name, "cluster.nodes=3", "cluster.log=[2,2,1]", trials=2000)
    assert result.samples["split_first_term"].mean() == pytest.approx(0.5, abs=0.05)


JITTER, TICKS = (f"COCKROACH_RAFT_ELECTION_TIMEOUT_{x}TICKS" for x in ("JITTER_", ""))
LOWER, UPPER = (f"election_timeout_{end}_bound_ms" for end in ("lower", "upper"))


@pytest.mark.parametrize(
    ("name", "overrides", "election_ms", "heartbeat_ms"),
    [
        ("cockroachdb", [f"{TICKS}=17"], (8500, 10_500), 1000),
        ("cockroachdb", [f"{JITTER}=10"], (2000, 7000), 1000),
        ("cockroachdb", ["COCKROACH_RAFT_TICK_INTERVAL=100"], (400, 800), 200),
        ("clickhouse-keeper", [], (1000, 2000), 500),
        ("clickhouse-keeper", [f"{LOWER}=1500"], (1500, 2000), 500),
        ("clickhouse-keeper", [f"{LOWER}=5000", f"{UPPER}=7000"], (5000, 7000), 500),
        ("mongodb", ["electionTimeoutMillis=500"], (500, 575), 250),
        ("mongodb", ["electionTimeoutMillis=2000"], (2000, 2300), 1000),
        ("mongodb", ["heartbeatIntervalMillis=20000"], (10_000, 11_500), 5000),
        ("mongodb", ["electionTimeoutMillis=500", "timeouts.heartbeat_ms=400"], (500, 575), 400),
        ("hashicorp-raft", ["HeartbeatTimeout=20", "LeaderLeaseTimeout=20"], (20, 40), 3),
        ("nats", [], (4000, 9000), 1000),
        ("k3s", [], (5000, 10_000), 500),
        ("rke2", ["election-timeout=7500"], (7500, 15_000), 500),
        ("openbao", ["performance_multiplier=2"], (2000, 4000), 75),
        ("etcd-3.6", [], (1000, 2000), 100),
        ("etcd-3.7", ["election-timeout=2500"], (2500, 5000), 100),
    ],
)
def test_settings_give_the_expected_timeouts(name, overrides, election_ms, heartbeat_ms):
    timeouts = Scenario.preset(name, overrides).timeouts
    assert (timeouts.election_ms, timeouts.heartbeat_ms) == (election_ms, heartbeat_ms)


def test_a_baseline_with_a_corrected_setting_is_recognised():
    scenario = Scenario.preset("cockroachdb", [f"{TICKS}=17"])
    ranges = [identity(x)["timeouts.election_ms"] for x in scenario.with_earlier_presets()]
    # These are the versions before 0.21.0, before 0.17.0, before 0.6.0, and before 0.3.0.
    assert ranges[:4] == [[8500, 10_500]] * 3 + [[8500, 17_000]]


def test_a_leader_of_ratis_steps_down_after_the_longest_timeout():
    cut = "scenario.event=[{do=isolate, who=leader, at_ms=1000}]"
    keys = ("scenario.kind=steady", "stop.duration_ms=2000", cut)
    events = command("trace", "--preset=ratis", "--trial=0", *(f"-p{key}" for key in keys)).stdout
    (line, *_) = (line for line in events.splitlines() if "(was leader)" in line)
    assert 1000 + 300 - 75 <= float(line.split()[0]) <= 1000 + 300 + 75


@pytest.mark.slow
@pytest.mark.parametrize("name", ["vault", "vault-1.17", "openbao"])
@pytest.mark.usefixtures("rough_rates")
def test_a_documented_maximum_limits_advice_but_not_simulation(name):
    stalls = ("--stalls", "1/day", "--stall-ms", "200..20000", "--format", "json")
    tuned = json.loads(command("tune", "--preset", name, *stalls).stdout)
    assert tuned["recommended"]["settings"]["performance_multiplier"] <= 10
    done = command("run", "--preset", name, "-p", "performance_multiplier=19", "-n", "10")
    assert done.returncode == 0
    assert "permits a performance_multiplier of at most 10" in words(done)


@pytest.mark.parametrize(
    "line",
    [
        "run --preset mongodb -p heartbeatTimeoutSecs=60",
        "run --preset mongodb -p settings.catchUpTimeoutMillis=60",
        "run --preset mongodb -p HeartbeatTimeout=60",
        "tune --preset mongodb -p heartbeatTimeoutSecs=60 --stalls 1/day --stall-ms 100..200",
        "compare mongodb -L heartbeatTimeoutSecs=5,60",
        "sweep --preset mongodb -P heartbeatTimeoutSecs=5..60:5",
        "run own.toml",
        "sweep spec.toml",
        "check checks.toml",
    ],
)
def test_an_unsupported_setting_is_rejected_with_a_list_of_supported_settings(tmp_path, line):
    keys = 'preset = "mongodb"\nheartbeatTimeoutSecs = 60\n'
    (tmp_path / "own.toml").write_text(keys, "utf-8")
    (tmp_path / "spec.toml").write_text(f'[base]\n{keys}[sweep]\n"cluster.nodes" = [3, 5]', "utf-8")
    (tmp_path / "checks.toml").write_text(f'[[scenario]]\nname = "a"\n{keys}', "utf-8")
    done = command(*line.split(), cwd=tmp_path)
    assert done.returncode == 2
    assert "heartbeatIntervalMillis" in done.stderr and "electionTimeoutMillis" in done.stderr


def test_a_setting_with_dots_is_named_in_full():
    backoff = "controller.quorum.election.backoff.max.ms"
    assert Scenario.preset("kafka-2024", [f"{backoff}=2000"]).timeouts.backoff_max_ms == 2000
    with pytest.raises(InputError, match=r"quorum\.retry\.backoff\.ms: .* does not simulate"):
        Scenario.preset("kafka", ["controller.quorum.retry.backoff.ms=20"])


@each_preset
def test_every_preset_has_a_group_and_known_conditions(name):
    about = preset.describe(name)
    assert about.group in preset.GROUPS or name == "default"
    assert about.newer in (None, *preset.names())
    assert about.caveats.keys() <= caveats.CONDITIONS.keys()


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("line", "text"),
    [
        ("run --preset nats -p cluster.log=distinct", "campaigns within 800 ms"),
        ("run --preset rabbitmq-ra --scenario rejoin", "takes seconds to notice"),
        ("compare ratis jraft --scenario rejoin -p stop.duration_ms=20s", "campaign for 10 s"),
        ("sweep --preset nats -L cluster.log=equal,distinct", "campaigns within 800 ms"),
        ("run --preset figure16 -p timeouts.election_ms=[150,151]", "how much real timers jitter"),
    ],
)
def test_a_rule_that_is_left_out_is_named_where_it_matters(line, text):
    assert text in words(command(*line.split(), "-n", "20"))
    name = next(word for word in line.split() if word in preset.names())
    assert Scenario.preset(name).caveats == []


def test_older_versions_are_listed_on_request():
    table, whole = (command("presets", *more).stdout for more in ((), ("--all",)))
    assert "Systems" in table and "Libraries" in table and "Papers" in table
    assert "etcd-2.3" not in table
    assert all(f"\n{name} " in whole for name in preset.names())
    listed = json.loads(command("presets", "--format", "json").stdout)["presets"]
    assert [entry["name"] for entry in listed] == preset.names()


@pytest.mark.sampled
@pytest.mark.parametrize(
    "line",
    [
        "run --preset etcd-3.5 -p election-timeout=5000",
        "trace --preset etcd-3.5 -p election-timeout=5000 --summary --trial 0",
        "compare etcd-3.5 -L election-timeout=500,1000,5000",
        "sweep --preset etcd-3.5 -L election-timeout=500,1000,5000",
    ],
)
def test_an_event_after_the_end_is_named(line):
    trials = () if line.startswith("trace") else ("-n", "20")
    done = command(*line.split(), "--scenario=partition-heal", "-pstop.duration_ms=80000", *trials)
    assert "scenario.event[0] (partition) never happens: it begins at 100 s" in done.stderr
    assert "faults: partition" not in done.stdout


def test_an_event_after_the_first_leader_is_named():
    done = command("run", "-p", "scenario.event=[{do=crash, who=0, at_ms=9000}]", "-n", "100")
    assert "(crash) never happens" in done.stdout
    early = command("run", "-p", "scenario.event=[{do=crash, who=0, at_ms=100}]", "-n", "100")
    assert "never happens" not in early.stderr


@pytest.mark.slow
def test_the_preset_reproduces_the_medians_of_figure_16():
    real_ms = {line: percentiles[49] for line, percentiles in published_ms().items()}
    assert len(real_ms) == 10
    # validation/RESULTS.md explains the lines that agree less well.
    tolerances = {"150-150": 0.25, "150-151": 0.6, "25-50": 0.1, "12-24": 0.1}
    for line, median_ms in real_ms.items():
        simulated = np.median(simulated_ms(line, 200 if line == "150-150" else 3000))
        assert simulated == pytest.approx(median_ms, rel=tolerances.get(line, 0.05)), line


def test_a_failover_of_redis_includes_its_node_timeout():
    assert raftfast.run("redis-cluster", trials=50).samples["election_ms"].min() > 15_000


@pytest.mark.parametrize("name", ["vault", "openbao"])
def test_a_single_server_does_not_lengthen_its_first_timeout(name):
    start = raftfast.run(name, trials=200, nodes=1, kind="cold-start")
    assert start["election_ms.mean"] == pytest.approx(7500, rel=0.05)


@pytest.mark.usefixtures("rough_rates")
@pytest.mark.parametrize("blocks", [None, "everything"])
def test_slow_syncs_depose_a_leader_of_nats_only_if_it_syncs_its_writes(blocks):
    keys = {"persist_ms": {"p50": 2, "p99": 9, "max": 8000}, "writes_per_s": 200, "nodes": 3}
    if blocks:
        keys["writes_block"] = blocks
    result = raftfast.run("nats", 50, crashes_per_month=1, **keys)
    assert (result.expectation.needless_per_month > 0) == bool(blocks)
    assert ("sync_interval: always" in " ".join(str(result).split())) != bool(blocks)


def test_a_hanging_disk_of_tikv_has_a_note_on_its_exit():
    hang = {"do": "disk-stall", "who": "leader", "at_ms": 5000, "for_ms": 600_000}
    result = raftfast.run("tikv", 2, kind="steady", writes_per_s=10, duration=20_000, event=[hang])
    assert "raftstore.disk-hang-timeout" in str(result)


@pytest.mark.parametrize("name", ["vault", "vault-1.17", "openbao"])
def test_a_multiplier_of_0_is_refused(name):
    with pytest.raises(InputError, match="performance_multiplier: value 0: must be a whole number"):
        Scenario.of(name, performance_multiplier=0)
