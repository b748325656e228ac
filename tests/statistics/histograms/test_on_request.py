"""Deadlines, any percentile and wins by server, in every command and against numpy."""

import json

import numpy as np
import pytest

import raftfast
from raftfast.statistics.estimate import share
from tests.support.command import raftfast as command
from tests.support.examples import seeds

WEIGHTED = {
    "cluster": {"nodes": 3, "leader": 0},
    "scenario": {"kind": "leader-crash"},
    "timeouts": {"formula": "uniform_ms + 60 * server"},
}


@pytest.mark.sampled
@pytest.mark.parametrize("seed", seeds(6))
@pytest.mark.filterwarnings("ignore::raftfast.Notice")
def test_metrics_equal_those_of_numpy(seed):
    rng = np.random.default_rng(seed)
    base = {"preset": str(rng.choice(["paper", "etcd-3.5", "consul"])), "network.loss": 0.1}
    trials = int(rng.integers(50, 600))
    result = raftfast.run(base, trials, 5)
    with raftfast.sweep(
        {"trials": trials, "seed": 5, "base": base, "sweep": {"network.duplicate": [0]}}, jobs=1
    ) as points:
        for column in ("election_ms", "detect_ms", "unavailable_ms"):
            times = result.samples[column]
            percent, deadline = round(rng.uniform(1, 99.99), 2), float(rng.choice(times))
            for name, value in (f"p{percent}", np.percentile(times, percent)), ("max", times.max()):
                assert result[f"{column}.{name}"] == pytest.approx(value, rel=1e-12)
                assert points[f"{column}.{name}"][0] == pytest.approx(value, rel=5e-4)
            name = f"{column}.over_{deadline:.6f}ms"
            assert result[name] == (times > deadline).mean()
            least, most = ((times > deadline * x).mean() for x in (1.001, 0.999))
            assert least <= points[name][0] <= most
        for server in range(6):
            name = f"rate.won_by_{server}"
            assert result[name] == points[name][0] == (result.samples["leader"] == server).mean()


@pytest.mark.parametrize(
    ("truth", "trials"), [(1e-5, 10**6), (1.7e-4, 1000), (0.01, 100), (0.3, 50)]
)
def test_the_interval_of_a_share_covers_the_truth(truth, trials):
    hits = np.random.default_rng(1).binomial(trials, truth, 1000).tolist()
    assert sum(x.low <= truth <= x.high for x in (share(n, trials) for n in hits)) >= 930


def test_a_trial_without_a_leader_is_beyond_a_deadline_only_if_its_limit_is():
    cut, whole = (
        raftfast.run({"preset": "etcd-3.5", "stop.limit_ms": x}, 300) for x in (1100, 9000)
    )
    for name in ("election_ms.over_1s", "election_ms.over_1.1s"):
        assert cut.estimate(name) == whole.estimate(name)
    value, low, high = cut.estimate("election_ms.over_1.2s")
    assert value is None and low <= whole["election_ms.over_1.2s"] <= high


@pytest.mark.slow
def test_every_command_knows_the_metrics(tmp_path):
    names = ["election_ms.over_0.3s", "election_ms.p97.5", "rate.won_by_1", "election_ms.max"]
    (tmp_path / "s.toml").write_text(raftfast.Scenario.from_dict(WEIGHTED).to_toml(), "utf-8")
    result, listed = raftfast.run(WEIGHTED, 400), ",".join(names)
    expected = pytest.approx([result[x] for x in names], rel=6e-3)

    def output(line):
        done = command(*line.split(), "--format", "json", cwd=tmp_path)
        assert done.returncode == 0, done
        return json.loads(done.stdout)

    summary = output(f"run s.toml -n 400 --metrics {listed}")
    times = summary["metrics"]["election_ms"]
    assert [
        times["over_0.3s"],
        times["p97.5"],
        summary["rates"]["won_by_1"]["value"],
        times["max"],
    ] == expected
    rows = output(f"compare s.toml -L network.loss=0,0.1 -n 400 --metrics {listed}")["comparisons"]
    assert [next(x["reference"] for x in rows if x["metric"] == y) for y in names] == expected
    output("sweep s.toml -L network.loss=0,0.3 -n 400 -j 1 -o s.db")
    where = f"--where {names[0]}<={result[names[0]] + 0.01}"
    for line in f"export s.db -c {listed} {where}", f"top s.db --by {names[0]} -c {listed} {where}":
        (row,) = output(line)
        assert [row[x] for x in names] == expected
    for name, limit, code in ("rate.won_by_2", "5%", 3), ("election_ms.over_3s", "1%", 0):
        limits = f'[[scenario]]\nname = "s"\nfile = "s.toml"\nthresholds."{name}" = "<= {limit}"'
        (tmp_path / "raftfast.toml").write_text(limits, "utf-8")
        assert (done := command("check", cwd=tmp_path)).returncode == code, done
    everything = output("compare s.toml -L network.loss=0,0.1 -n 40 --metrics all")["comparisons"]
    assert {x["metric"] for x in everything}.isdisjoint(names)


@pytest.mark.parametrize(
    ("words", "is_shown"),
    [
        ("", False),
        ("--strategy slots", True),
        ("-p protocol.priority=decay -p protocol.priorities=[1,2,3,4,5]", True),
        ("-p cluster.log=[1,2,2,2,2]", True),
        ("-p timeouts.server=[{id=1,election_ms=[100,200]}]", True),
        ("-p network.link=[{from=0,to=1,latency_ms=30}]", True),
    ],
)
def test_run_shows_who_wins_if_the_servers_differ(words, is_shown):
    done = command("run", "-v", "-n", "50", *words.split())
    assert (done.returncode, "won by" in done.stdout) == (0, is_shown), done


@pytest.mark.parametrize(("hits", "events"), [(1, 0.0513), (2, 0.3554), (3, 0.8177)])
def test_a_fraction_of_few_hits_begins_at_the_limit_of_a_poisson_mean(hits, events):
    assert share(hits, 5000).low == pytest.approx(events / 5000, rel=0.003)
    assert share(hits, 5000, unknown=7) == (None, share(hits, 5000).low, share(hits + 7, 5000).high)


@pytest.mark.parametrize("column", ["election_ms", "messages", "detect_ms"])
def test_percentiles_of_censored_runs_agree_with_the_summary(column):
    result = raftfast.run(loss=0.5, limit_ms=600, trials=500)
    entry = result.summary()["metrics"][column]
    assert result.censored and entry["p10"]
    for name in ("p10", "p90", "p95"):
        assert result.estimate(f"{column}.{name}").value == pytest.approx(entry[name])
