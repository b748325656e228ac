"""Every command reports the same reasons not to deploy a scenario, and each of them once."""

import itertools
import random
import warnings

import pytest

import raftfast
from raftfast import Scenario
from raftfast.scenarios import preset
from raftfast.scenarios.systems import problems as rules
from raftfast.scenarios.systems.problems import Severity, find_problems
from raftfast.scenarios.systems.system_limits import system_limits
from raftfast.tuning.choices import Choices
from tests.support.command import raftfast as run_command

*_, UNADVISED, NEEDS, REFUSED, FAILS, _ = Severity
NO_LEADER = "so no leader would last"


def members(count):
    return {"nodes": count, "learners": list(range(7, count))}


LIMITS = [
    # The preset, keys that just meet a limit, keys that just break it, and the problem.
    ("etcd", {"election.low": 500}, {"election.low": 490}, REFUSED, "at least 5 times"),
    ("etcd", {"timeouts.scale": 50}, {"timeouts.scale": 51}, REFUSED, "at most 50000"),
    ("etcd", {"heartbeat": 200}, {"heartbeat": 300}, REFUSED, "at least 5 times"),
    (
        "k3s",
        {"latency": 250},
        {"latency": 260},
        UNADVISED,
        "which is 5.2 s for the trip to the nearest majority",
    ),
    ("consul", {"timeouts.scale": 0.4}, {"timeouts.scale": 0.5}, REFUSED, "a whole number"),
    ("consul", {"latency": 25}, {"latency": 26}, UNADVISED, "at most 50 ms"),
    ("vault", {"election.low": 3000}, {"election.low": 2000}, NEEDS, "vary performance_multiplier"),
    ("vault", {}, {"election.low": 2000, "check_quorum_ms": 2500}, REFUSED, "lease of 2.5 s"),
    ("etcd-2.3", {"heartbeat": 200}, {"heartbeat": 201}, REFUSED, "5 heartbeat intervals"),
    ("mongodb", members(50), members(51), REFUSED, "51 members"),
    ("pysyncobj", {"heartbeat": 133}, {"heartbeat": 134}, REFUSED, "3 times"),
    (
        "pysyncobj",
        {"heartbeat": 50, "raftMinTimeout": 151},
        {"raftMinTimeout": 300},
        REFUSED,
        "3 times",
    ),
    ("default", {"election.low": 51}, {"election.low": 50, "kind": "cold-start"}, FAILS, NO_LEADER),
    ("rabbitmq-ra", {}, {"election": [60, 626]}, NEEDS, "no setting for its election timeout"),
    ("rabbitmq-ra", {}, {"election.high": 200}, NEEDS, "no setting for its election timeout"),
    ("braft", {"timeouts.scale": 0.51}, {"timeouts.scale": 0.5}, NEEDS, "max_clock_drift_ms"),
    ("braft", {}, {"timeouts.scale": 0.3}, NEEDS, "max_clock_drift_ms"),
    ("rethinkdb", {}, {"election.high": 1500}, NEEDS, "no setting for its election timeout"),
    ("nomad", {"raft_multiplier": 3}, {"heartbeat": 150}, NEEDS, "follows raft_multiplier"),
    ("ratis", {"raft.server.rpc.timeout.min": 333}, {"heartbeat": 50}, NEEDS, "its heartbeat"),
    ("braft", {"election_timeout_ms": 70}, {"election.low": 3000}, NEEDS, "its candidates'"),
    ("openraft", {"timeouts.scale": 8 / 7}, {"election.high": 1000}, NEEDS, "its candidates'"),
    *(
        (name, {}, {"heartbeat": 20}, NEEDS, "no setting for its heartbeat")
        for name in ("consul", "openbao", "kafka", "rabbitmq-ra", "redis-cluster", "rethinkdb")
    ),
    *(
        (name, {}, {"candidate_ms": [5000, 7000]}, NEEDS, "no setting for its candidates'")
        for name in ("consul", "etcd", "cockroachdb", "rabbitmq-ra")
    ),
    ("vault", {"timeouts.scale": 2}, {"performance_multiplier": 11}, UNADVISED, "at most 10"),
    ("hashicorp-raft", {"election.low": 500}, {"election.low": 499}, REFUSED, "LeaderLease"),
    ("hashicorp-raft", {"LeaderLeaseTimeout": 75}, {"LeaderLeaseTimeout": 74}, FAILS, NO_LEADER),
    ("mongodb", {"nodes": 9, "learners": [7, 8]}, {"nodes": 8}, REFUSED, "8 voting members"),
    ("mongodb", {"electionTimeoutMillis": 2000}, {"heartbeat": 1500}, UNADVISED, "internal use"),
    ("nats", {}, {"election.low": 2500}, NEEDS, "no setting for its election timeout"),
    ("nats", {}, {"election.high": 8000}, NEEDS, "no setting for its election timeout"),
    ("nats", {}, {"heartbeat": 500}, NEEDS, "no setting for its heartbeat"),
    ("openraft", {"heartbeat_interval": 74}, {"heartbeat_interval": 75}, UNADVISED, "twice"),
    ("openraft", {"persist_ms": 15}, {"persist_ms": 16}, UNADVISED, "10 typical log writes"),
    ("openraft", {"latency": 24}, {"latency": 25}, FAILS, "gives up on a heartbeat"),
    ("braft", {"latency": 99}, {"latency": 100}, NEEDS, "cannot connect"),
    ("pysyncobj", {"raftMinTimeout": 1000}, {"raftMinTimeout": 1001}, NEEDS, "connectionTimeout"),
    (
        "pysyncobj",
        {"raftMaxTimeout": 20_000, "idle_timeout": 20_000},
        {"raftMaxTimeout": 20_000, "idle_timeout": 19_000},
        NEEDS,
        "from 19 s to 20 s",
    ),
    ("raft-rs", {"tick_ms": 10, "heartbeat": 30}, {"heartbeat_tick": 3}, UNADVISED, "10 times"),
    ("tikv", {"election.low": 10_000}, {"election.low": 9000}, NEEDS, "from 9 s to 8 s or less"),
    ("tikv", {"timeouts.scale": 15}, {"raft-election-timeout-ticks": 151}, NEEDS, "stale-state"),
]


def problems(scenario):
    return find_problems(scenario, scenario._real_system)


def test_no_preset_has_a_problem_at_its_defaults():
    assert [name for name in preset.names() if problems(Scenario.preset(name))] == []


@pytest.mark.parametrize(("name", "within", "beyond", "severity", "words"), LIMITS)
def test_a_problem_begins_at_its_limit(name, within, beyond, severity, words):
    assert problems(Scenario.of(name, **within)) == []
    (problem,) = problems(Scenario.of(name, **beyond))
    assert problem.severity == severity
    assert words in problem.text


def test_every_rule_in_the_data_is_tested():
    broken = {problems(Scenario.of(name, **beyond))[0].rule for name, _, beyond, *_ in LIMITS}
    assert broken >= {limit.text for name in preset.names() for limit in system_limits(name)}


def test_every_rule_names_known_quantities():
    for name in preset.names():
        scenario = Scenario.preset(name)
        known = {"given_lease_ms", "default_lease_ms", *scenario.declared_settings}
        known.update(rules._quantities(scenario, scenario.timeouts, scenario.protocol))
        for limit in system_limits(name):
            bounds = [limit.min, limit.above, limit.max, *limit.one_of]
            others = [other for bound in bounds if isinstance(bound, dict) for other in bound]
            assert {limit.value, *others} <= known, name


@pytest.mark.parametrize("name", ["hashicorp-raft", "kafka", "cockroachdb-leader-leases", "paper"])
def test_candidates_may_have_their_own_timeout_if_the_system_allows_it(name):
    assert problems(Scenario.of(name, candidate_ms=[3000, 6000])) == []


def test_only_the_point_that_gives_a_lease_is_refused():
    short = {"election": [1000, 2000]}
    points = [short, {**short, "check_quorum_ms": 2500}]
    spec = raftfast.Spec.from_dict({"base": {"preset": "consul"}, "point": points})
    found = [find_problems(spec.simulated(point), spec._real_system(point)) for point in (0, 1)]
    assert [problem.severity for (problem,) in found] == [NEEDS, REFUSED]


def test_no_problem_quotes_a_negative_setting():
    problem = problems(
        Scenario.of(
            "cockroachdb-leader-leases", kind="cold-start", tick_ms=0, heartbeat=50, election=400
        )
    )[0]
    assert problem.severity == REFUSED
    assert "gives so short a timeout" in problem.sentence


@pytest.mark.parametrize("name", ["nuraft", "openraft", "openraft-0.9.9", "braft", "kafka"])
def test_election_high_is_offered_only_if_it_is_the_maximum(name):
    error = run_command("run", name, "-p", "rpc_timeout_max=1000").stderr
    assert "does not simulate" in error
    assert ("election.high" in error) == (name == "nuraft")


@pytest.mark.parametrize(("heartbeat_ms", "lowest_ms"), [(20, 100), (200, 700)])
def test_tune_follows_the_heartbeat_of_pysyncobj(heartbeat_ms, lowest_ms):
    assert Choices(Scenario.of("pysyncobj", heartbeat=heartbeat_ms)).values[0] == lowest_ms


@pytest.mark.parametrize("options", ["-q", "--format md"])
@pytest.mark.usefixtures("cold_start")
def test_a_comparison_says_before_its_table_that_no_leader_lasts(options):
    line = f"compare -L election=150..300,30..60 -n 50 {options}"
    text = " ".join(run_command(*line.split()).stdout.split())
    assert text.index("name no winner") < text.index(NO_LEADER) < text.index("election_ms.mean")


def test_trace_states_the_problems():
    line = "trace mongodb -p nodes=9 -p formula=900+u --trial 0 --summary"
    errors = run_command(*line.split()).stderr
    assert errors.count("9 voting members") == errors.count(NO_LEADER) == 1


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("keys", "words"),
    [
        ("hashicorp-raft -p LeaderLeaseTimeout=50", NO_LEADER),
        ("etcd -p formula=uniform_ms/1000", NO_LEADER),
        ("etcd -p election.low=300", "refuses election-timeout = 300"),
        ("tikv -p raft-election-timeout-ticks=5", "raft-store-max-leader-lease"),
        ("etcd -p latency=80", "10 round trips"),
    ],
)
@pytest.mark.parametrize(
    "command", ["run", "compare -L nodes=3,5", "check --save b.json", "sweep -L nodes=3,5"]
)
def test_each_command_states_a_problem_once(tmp_path, untimed_checks, command, keys, words):
    name, *options = command.split()
    done = run_command(name, *keys.split(), *options, "-n", "20", cwd=tmp_path)
    counts = [" ".join(text.split()).count(words) for text in (done.stderr, done.stdout)]
    assert done.returncode == 0
    if words == NO_LEADER:  # The report must also be complete without the warning.
        assert counts == [1, 1]
    else:
        assert sum(counts) == 1


@pytest.mark.slow
def test_tune_and_rank_state_problems(rough_rates, tmp_path):
    def output(line):
        done = run_command(*line.split(), cwd=tmp_path)
        return " ".join((done.stdout + done.stderr).split())

    stalls = "--stalls 1/day --stall-ms 100..200"
    tuned = output(f"tune tikv -p raft-election-timeout-ticks=5 {stalls}")
    assert tuned.count("lower raft-store-max-leader-lease from 9 s to 4 s") == 1
    quickly = "--strategy uniform --no-verify --fixed-parameters -n 100"
    ranked = output(f"rank etcd {quickly} {stalls}")
    assert "election-timeout = 500" in ranked and "refuses" not in ranked


@pytest.mark.parametrize(
    "call", [raftfast.run, pytest.param(raftfast.sweep, marks=pytest.mark.slow)]
)
def test_the_warning_comes_before_the_trials(monkeypatch, call):
    # With such short timeouts, each sampled cluster calls the strategy thousands of times.
    monkeypatch.setattr("raftfast.runs.timeout_samples._TRIALS", 4)

    def seconds(draw):
        return 0.15 + 0.15 * draw.u

    def progress(*_):
        raise AssertionError("the trials have begun")

    keys = {"nodes": [3, 5]} if call is raftfast.sweep else {}
    with pytest.raises(raftfast.Notice, match=NO_LEADER):
        call("paper", strategy=seconds, progress=progress, limit_ms=50, **keys)


class Counting:
    def __init__(self):
        self.calls = 0

    def timeout_ms(self, draw):
        self.calls += 1
        return 1 + self.calls % 70


@pytest.mark.sampled
@pytest.mark.posix("workers that inherit local functions")
@pytest.mark.parametrize("kind", ["generator", "counter", "instance"])
def test_judging_a_strategy_changes_neither_its_state_nor_its_results(monkeypatch, kind):
    def outcome():
        random.seed(5)
        counter, instance = itertools.count(), Counting()
        strategy = {
            "generator": lambda draw: random.uniform(1, 70),
            "counter": lambda draw: 1 + next(counter) % 70,
            "instance": instance,
        }[kind]
        with warnings.catch_warnings(record=True, action="always") as caught:
            digest = raftfast.run("etcd", strategy=strategy, trials=20, jobs=1).digest
        has_warned = any(NO_LEADER in str(warning.message) for warning in caught)
        return has_warned, (digest, random.random(), next(counter), instance.calls)

    has_warned, judged = outcome()
    monkeypatch.setattr("raftfast.runs.api.warn_before_trials", lambda sides: None)
    assert has_warned
    assert outcome() == (False, judged)
