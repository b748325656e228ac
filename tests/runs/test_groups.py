"""With cluster.groups, a trial is the slowest election of the groups that a crashed server led."""

import shlex
import tracemalloc
from pathlib import Path

import numpy as np
import pytest

import raftfast
from raftfast import InputError, Scenario
from raftfast.statistics.columns import CHUNK_MAX
from tests.support.command import raftfast as command
from tests.support.examples import seeds
from tests.support.scenarios import Draft

compiled = pytest.mark.skipif(raftfast.backend != "compiled", reason="it has many elections")
slow = pytest.mark.slow
RARE_STALLS = [{"do": "pause", "who": "follower", "every_ms": "1 min", "for_ms": "20 s"}]


@pytest.fixture(autouse=True)
def own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def output(line, code=0):
    done = command(*shlex.split(line), cwd=".")
    assert done.returncode == code, done.stderr
    return " ".join((done.stdout + done.stderr).split())


@pytest.mark.parametrize(
    ("keys", "column"),
    [
        ({}, "election_ms"),
        ({"preset": "tikv", "nodes": 3}, "election_ms"),
        ({"preset": "consul", "loss": 0.1, "stop.on": "committed"}, "committed_ms"),
        ({"witnesses": [4], "log": "distinct"}, "election_ms"),
        ({"election_ms": [150, 160], "limit_ms": 900}, "election_ms"),
    ],
)
def test_a_trial_is_the_slowest_of_its_elections(keys, column):
    single = Scenario.from_dict(keys)
    leaders = len(single.cluster.possible_leaders)
    many = raftfast.run(single, 20, groups=6 * leaders - 1)
    elections = raftfast.run(single, 6 * 20)
    times_ms = np.nan_to_num(elections.samples[column], nan=np.inf).reshape(20, 6)
    slowest = 6 * np.arange(20) + times_ms.argmax(axis=1)
    for name, values in many.samples.items():
        np.testing.assert_array_equal(values, elections.samples[name][slowest], name)


@compiled
@slow
@pytest.mark.filterwarnings("ignore::raftfast.Notice")
@pytest.mark.parametrize("seed", seeds(40))
def test_a_trial_is_the_slowest_election_in_random_scenarios(seed):
    crash = {"scenario.kind": "leader-crash", "stop.on": "leader"}
    single = Draft(f"groups {seed}", "election", crash).scenario.replace(event=[])
    many = raftfast.run(single, 4, groups=3 * len(single.cluster.possible_leaders))
    times_ms = raftfast.run(single, 12).samples["election_ms"].reshape(4, 3)
    np.testing.assert_array_equal(many.samples["election_ms"], times_ms.max(axis=1))


@compiled
def test_a_trial_may_have_more_elections_than_a_chunk():
    groups = CHUNK_MAX + 1
    many = raftfast.run(trials=3, nodes=3, witnesses=[2], groups=2 * groups)
    elections = raftfast.run(trials=3 * groups, nodes=3, witnesses=[2]).samples["election_ms"]
    assert many.samples["election_ms"].tolist() == elections.reshape(3, groups).max(axis=1).tolist()


@compiled
@pytest.mark.parametrize("led", [2, 50, 1000])
def test_the_percentiles_follow_the_formula(led):
    """Without a latency, the first of two followers wins as soon as its timer expires."""
    keys = {"nodes": 3, "latency": 0, "election_ms": [100, 200], "heartbeat_ms": 0.001}
    result = raftfast.run(trials=4000, groups=3 * led, **keys)
    for name, fraction in [("p10", 0.1), ("p50", 0.5), ("p90", 0.9), ("p99", 0.99)]:
        exact_ms = 200 - 100 * np.sqrt(1 - fraction ** (1 / led))
        _, low_ms, high_ms, *_ = result.estimate(name)
        assert abs(result[name] - exact_ms) < high_ms - low_ms


def test_the_digest_depends_on_neither_the_backend_nor_the_workers(monkeypatch):
    scenario = Scenario.of("etcd", nodes=3, groups=30, trials=30)
    digests = {raftfast.run(scenario, jobs=jobs).digest for jobs in (1, 3)}
    digests.add(raftfast.run(scenario, engine="python").digest)
    with raftfast.sweep(scenario, vary={"groups": [3, 30]}, trials=30) as points:
        assert points["mean"][1] == pytest.approx(raftfast.run(scenario)["mean"])
    monkeypatch.setenv("RAFTFAST_EVERY_EVENT", "1")
    digests.add(raftfast.run(scenario).digest)
    assert len(digests) == 1


@pytest.mark.parametrize(
    "keys",
    [
        {"groups": 5},
        {"groups": 500, "under": "rolling-restart"},
        {"groups": 500, "kind": "cold-start"},
        {"groups": 500, "stop.on": "followed"},
        {"groups": 500, "event": [{"do": "pause", "who": 1, "at_ms": 9, "for_ms": 50}]},
    ],
)
def test_other_scenarios_have_the_results_of_one_group(keys):
    many = raftfast.run("paper", 20, **keys)
    single = raftfast.run("paper", 20, **keys | {"groups": 1})
    assert many.digest == single.digest
    assert ("describe only one group" in " ".join(str(many).split())) == (keys["groups"] > 5)


@compiled
@pytest.mark.parametrize("keys", [{"groups": 5}, {"groups": 500, "stop.on": "followed"}])
def test_their_running_cluster_is_that_of_one_group(keys):
    many = raftfast.run("paper", 20, stalls=(1, (50, 200)), **keys)
    single = raftfast.run("paper", 20, stalls=(1, (50, 200)), **keys | {"groups": 1})
    assert many.expectation == single.expectation


@compiled
def test_stalls_add_the_needless_elections_of_one_group_and_leave_the_tail_alone():
    stalls = [*RARE_STALLS, {"do": "pause", "who": "leader", "every_ms": "1h", "for_ms": "3 s"}]
    calm = raftfast.run("etcd", 500, nodes=3, groups=3000)
    stalling = raftfast.run(calm.scenario, event=stalls)
    assert stalling.digest == calm.digest
    one_group = raftfast.run(stalling.scenario, groups=1).expectation
    assert stalling.expectation.needless_per_month == pytest.approx(
        one_group.needless_per_month, rel=0.2
    )
    assert stalling.expectation.failover_ms == pytest.approx(calm["mean"], rel=0.05)
    text = " ".join(str(stalling).split())
    assert "After half of the crashes, all 1,000 groups" in text
    assert "However, each group has" in text


@compiled
@slow
def test_with_memory_the_elections_come_from_running_clusters():
    """A plain run crashes one leader after another, and its longest outage is the last group's."""
    keys = {"nodes": 3, "strategy": "rotating-followers"}
    many = raftfast.run("tikv", 1000, groups=60, **keys)
    crashes = [
        {"do": "crash", "who": "leader", "at_ms": [at_ms, at_ms + 9000], "for_ms": 60_000}
        for at_ms in range(100_000, 2_200_000, 100_000)
    ]

    def run_plainly(events):
        steady = {"kind": "steady", "event": events, "duration_ms": 2_300_000}
        return raftfast.run("tikv", 1000, **keys, **steady).samples["longest_outage_ms"]

    # The first crash meets a new cluster, so leave out the trials in which it may be the slowest.
    is_usual = run_plainly(crashes[:1]) < 10_000
    plain_ms = run_plainly(crashes)[is_usual].mean()
    assert many.expectation.failover_ms == pytest.approx(plain_ms, rel=0.01)
    assert many["p99"] > 1.25 * many.expectation.failover_p99_ms
    assert "the last of the 20 groups that a crashed server led" in " ".join(str(many).split())


def test_a_trace_replays_the_slowest_group():
    result = raftfast.run("paper", 10, groups=40)
    for trial in range(3):
        transcript = raftfast.trace(result, trial)
        assert transcript.outcome["election_ms"] == result.samples["election_ms"][trial]
    assert transcript.heading.endswith("trial 2 of seed 1, its slowest group of 8")


def test_a_trace_replays_the_first_unsafe_group():
    unsafe = Scenario.of("paper", quorum=1, election_ms=[150, 400])
    violations = raftfast.run(unsafe, 80).samples["violations"].reshape(10, 8)
    result = raftfast.run(unsafe, 10, groups=40)
    assert result.samples["violations"].tolist() == violations.sum(axis=1).tolist()
    assert result.broken
    trial = result.first_violation
    election = 8 * trial + violations[trial].nonzero()[0][0]
    transcript = raftfast.trace(result, trial)
    assert transcript.events == raftfast.trace(unsafe, int(election)).events
    assert "first unsafe group" in transcript.heading


@pytest.mark.follows("one group; for many groups, use")
@pytest.mark.parametrize(
    ("line", "remedy"),
    [
        ("rank etcd", "compare etcd --strategy uniform --strategy slots"),
        ("tune groups.toml", "sweep groups.toml -L election-timeout=1000,2000"),
        ("live paper", "run paper"),
    ],
)
def test_commands_for_one_group_name_another_command(line, remedy):
    Path("groups.toml").write_text('preset = "etcd"')
    message = output(f"{line} -p groups=50", code=2)
    assert "cluster.groups:" in message and f"use `raftfast {remedy.split()[0]}" in message
    output(f"{remedy} -p groups=50 -n 20")


def test_too_many_groups_are_refused():
    with pytest.raises(InputError, match="from 1 to 100000"):
        raftfast.run(groups=100_001)
    with pytest.raises(InputError, match="must be below"):
        raftfast.trace(trial=2**62, groups=100)


@compiled
def test_memory_does_not_grow_with_the_groups():
    def peak_bytes(groups):
        tracemalloc.start()
        raftfast.run(trials=1000, groups=groups, jobs=1)
        _, peak = tracemalloc.get_traced_memory()
        tracemalloc.stop()
        return peak

    assert peak_bytes(20_000) < 1.5 * peak_bytes(500)


def test_the_progress_and_a_dry_run_count_the_elections():
    assert "raftfast: 60 elections in" in output("run -n 10 -p groups=30 --progress plain")
    assert "raftfast: 80 elections in" in output("compare -L groups=10,30 -n 10 --progress plain")
    sweep = "sweep -L groups=1,10,30 -n 10"
    assert "30 in total, with 90 elections" in output(f"{sweep} --dry-run")
    assert "raftfast: 90 elections in" in output(f"{sweep} --progress plain")


@compiled
@slow
@pytest.mark.parametrize("option", ["", "--stalls 1/day --stall-ms 100..2000"])
def test_a_sweep_recommends_a_wider_range_for_many_groups(option):
    sweep = f"sweep tikv --servers 3 -L election.high=12000,15000,30000 -n 1000 {option}"
    assert "Use election_ms = 10000..12000" in output(f"{sweep} -o one.db")
    assert "Use election_ms = 10000..15000" in output(f"{sweep} -p groups=3000 -o many.db")
    cluster = Scenario.of("tikv", nodes=3, groups=3000, seed=2)
    times_ms = [
        raftfast.run(cluster, 3000, election_ms=[10_000, high_ms])["p99"]
        for high_ms in (12_000, 15_000, 30_000)
    ]
    assert np.argmin(times_ms) == 1


@compiled
@slow
@pytest.mark.parametrize("strategy", ["uniform", "rotating-followers"])
def test_all_numbers_of_groups_share_their_needless_elections(strategy):
    vary = {"election-timeout": [1000, 1200, 1400, 1600, 2000, 2500, 3000], "groups": [1, 9, 30]}
    scenario = Scenario.of("etcd", nodes=3, strategy=strategy)
    with raftfast.sweep(scenario, vary=vary, trials=200, stalls=(1, (100, 1500))) as points:
        points.recommend()
        frame = points.to_pandas()
    for _, rows in frame.groupby("election-timeout"):
        assert rows["needless_per_month"].nunique() == 1
        assert rows["failover_ms"].is_monotonic_increasing


@compiled
@slow
def test_a_generated_check_guards_the_last_group():
    Path("cluster.toml").write_text('preset = "tikv"\nnodes = 3\ngroups = 600')
    output("init --check cluster.toml")
    assert "only one group" not in output("check --save baseline.json")
    output("check")
    # The narrower range is faster for a single group.
    report = output("check --allow-changed -p election=10000..12000", code=3)
    assert "Breached: election_ms.p99 in cluster.toml;" in report
