"""What `compare`, `check` and `history` make of the rows of `measure`."""

import dataclasses
import json
import math
import re

import numpy as np
import pytest

import raftfast
from raftfast.comparisons.failovers import Failover, Failovers
from raftfast.harness.api import is_decided
from raftfast.harness.arguments import round_sizes
from raftfast.harness.report import FailoversReport
from raftfast.harness.times_file import writing
from raftfast.readers.method import Method, header_comments
from tests.support.command import raftfast as command
from tests.support.examples import examples

KILL = Method(servers=3, fault="kill")
STALL = Method(servers=3, fault="pause", stall_ms=(200.0, 2000.0))


def variant(times_ms, method=KILL, name="a"):
    rows = [Failover(x, 1, 2, cluster=i % 2) for i, x in enumerate(times_ms)]
    return Failovers(name, "=a,=b 1.0", method, 60.0, None, tuple(rows))


def stalls(timeout_ms, seed):
    lengths_ms = np.random.default_rng(seed).uniform(200, 2000, 100).tolist()
    rows = [
        Failover(timeout_ms if x > timeout_ms else None, stall_ms=x, leader_changed=x > timeout_ms)
        for x in lengths_ms
    ]
    return Failovers("a", "a", STALL, 60.0, None, tuple(rows))


def save(path, measured):
    with writing(path, [measured]) as record:
        for row in measured.failovers:
            record(0, row)


def etcd(seed, **keys):
    scenario = raftfast.Scenario.preset("etcd-3.5").replace(**{"cluster.nodes": 3, **keys})
    return raftfast.run(scenario, 300, seed).samples["election_ms"].round(2).tolist()


@pytest.mark.slow
def test_a_scenario_takes_the_size_and_the_start_from_the_file(tmp_path):
    for fault, kind in (("kill", "leader crash"), ("start", "cold start")):
        times_ms = etcd(2, **{"scenario.kind": kind.replace(" ", "-")})
        save(tmp_path / "t.csv", variant(times_ms, Method(servers=3, fault=fault)))
        done = command("compare", "etcd-3.5", "t.csv", cwd=tmp_path)
        assert f"3 servers, {kind}" in done.stdout
        assert "do not differ clearly" in done.stdout
    done = command("compare", "etcd-3.5", "t.csv", "-p", "cluster.nodes=5", cwd=tmp_path)
    assert "5 servers" in done.stdout
    assert "but 3 were measured" in done.stderr
    assert ",=b" not in (tmp_path / "t.csv").read_text("utf-8")


@pytest.mark.slow
def test_failovers_and_stalls_are_gated_side_by_side(tmp_path):
    save(tmp_path / "t0.csv", variant(etcd(1)))
    save(tmp_path / "t1.csv", variant([0.5 * x for x in etcd(2)] + [math.inf]))
    save(tmp_path / "s0.csv", stalls(1500, 1))
    save(tmp_path / "s1.csv", stalls(750, 2))
    before, after = (["--measured", f"t{i}.csv", "--measured", f"s{i}.csv"] for i in (0, 1))
    assert command("check", *before, "--save", "b.json", cwd=tmp_path).returncode == 0
    assert command("check", *before, "--against", "b.json", cwd=tmp_path).returncode == 0
    done = command("check", *after, "--against", "b.json", cwd=tmp_path)
    assert done.returncode == 3
    assert done.stderr.endswith("rate.leader_changed in measured elections: stalls.\n")
    assert (
        "more often in s1.csv"
        in command("compare", "s0.csv", "s1.csv", "--plot", "s.svg", cwd=tmp_path).stdout
    )
    trends = json.loads(command("history", "s0.csv", "s1.csv", "--json", cwd=tmp_path).stdout)
    assert [x["metric"] for x in trends["trends"]] == ["rate.leader_changed"]
    assert "has stalls" in command("compare", "s0.csv", "t0.csv", cwd=tmp_path).stderr
    limit = {"rate.leader_changed": "<= 40%"}
    assert [bool(raftfast.check(measured=stalls(x, 1), thresholds=limit)) for x in (1500, 750)] == [
        True,
        False,
    ]


def test_stalls_are_counted_by_length():
    parts = stalls(1000, 1).summary()["by_stall_ms"]
    assert [(x["from_ms"], x["value"]) for x in parts] == [
        (x, x >= 1000) for x in range(200, 2000, 200)
    ]
    assert sum(part["stalls"] for part in parts) == 100


@pytest.mark.slow
def test_different_experiments_are_neither_pooled_nor_gated(tmp_path):
    save(tmp_path / "three.csv", variant(etcd(1)))
    save(tmp_path / "five.csv", variant(etcd(1), Method(servers=5, fault="kill")))
    both = command(
        "check",
        "--measured",
        "three.csv",
        "--measured",
        "five.csv",
        "--save",
        "b.json",
        cwd=tmp_path,
    )
    assert "differ in servers: 3 and 5" in both.stderr
    raftfast.check(measured=tmp_path / "three.csv", save=tmp_path / "b.json")
    with pytest.raises(raftfast.BaselineError, match="3 in the baseline, 5 now"):
        raftfast.check(measured=tmp_path / "five.csv", against=tmp_path / "b.json")
    assert raftfast.check(
        measured=tmp_path / "five.csv", against=tmp_path / "b.json", allow_changed=True
    )


def false_alarms(runs):
    """The number of simulated runs of `--until decided` that call equal variants different."""
    sizes = round_sizes(None, "decided", None, 2)
    method = Method(servers=3, fault="kill", looks=len(sizes))
    rng, pool, alarms = np.random.default_rng(1), np.array(etcd(1) + etcd(2) + etcd(3)), 0
    for _ in range(runs):
        times = rng.choice(pool, (2, sizes[-1])) + rng.random((2, sizes[-1]))
        for size in sizes:
            sides = [
                variant(x[:size].tolist(), method, name)
                for x, name in zip(times, "ab", strict=True)
            ]
            if is_decided(sides, 0.01):
                alarms += raftfast.compare(*sides).pairs[0].rows[0].verdict != "same"
                break
    return alarms


@pytest.mark.slow
def test_repeated_looks_keep_the_rate_of_false_alarms():
    assert false_alarms(examples(20)) <= 0.065 * examples(20)
    once, often = (
        raftfast.compare(*(variant(etcd(x), Method(looks=looks), str(x)) for x in (1, 2)))
        .pairs[0]
        .rows[1]
        for looks in (1, 7)
    )
    assert often.p_corrected == min(1, 7 * once.p)
    assert often.ci95[0] < once.ci95[0]


def test_the_reference_is_the_first_variant_even_if_its_rows_come_later(tmp_path):
    method = Method(servers=3, fault="kill")
    comments = "".join(f"# {x}\n" for x in header_comments("s", method, ["old", "new"]))
    (tmp_path / "t.csv").write_text(
        comments + "election_ms,variant\n" + "100,new\n200,old\n" * 20, "utf-8"
    )
    assert "new is 50 % faster than old" in command("compare", "t.csv", cwd=tmp_path).stdout


def test_a_stall_after_which_nobody_leads_has_cost_the_leadership():
    measured = stalls(1000, 1)
    lost = [x._replace(election_ms=math.inf) if x.leader_changed else x for x in measured.failovers]
    rates = dataclasses.replace(measured, failovers=tuple(lost)).summary()["rates"]
    assert rates["leader_changed"] == measured.summary()["rates"]["leader_changed"]


def test_the_report_has_the_median_the_failures_and_the_unplanned_changes():
    rows = [Failover(x, unplanned=i % 3) for i, x in enumerate([100, 900, math.inf, 300, 200])]
    report = FailoversReport(Failovers("a", "s 1.0", KILL, 30.0, 15.0, tuple(rows)), True)
    headline, about, (_, *notes) = report.document().as_page()
    assert about == "s 1.0: 3 servers, leader killed; 5 failovers."
    assert headline.startswith(
        "Interrupted after 5 failovers. 1 of 5 failovers had no leader within 30 s."
    )
    assert re.search(r"takes 300(\.0)? ms, and the slowest with a leader took 900", headline)
    assert "every 15 ms" in " ".join(notes) and "4 unplanned elections" in notes[-1]
    assert report.json()["interrupted"]
