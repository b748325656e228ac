"""A summary begins with the primary metric, and a sweep's recommendation is short."""

import re
from typing import get_args

import pytest

import raftfast
from raftfast.output.reports.sweep.point_cells import column_cells
from raftfast.scenarios.keys.range_parts import PART_KEYS
from raftfast.scenarios.keys.short_keys import resolve_key, short_name
from raftfast.scenarios.schema import KEYS
from raftfast.statistics.summary import METRICS
from tests.support.command import raftfast as command

CRASH = {"do": "crash", "who": "leader", "every_ms": 5000, "for_ms": 1000}


def lasting(kind):
    return raftfast.Scenario.of(None, kind=kind, event=[CRASH], stop={"on": "duration"}, trials=100)


def summary(result):
    return " ".join(str(result).split("\n\n")[1].split())


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["cold-start", "leader-crash", "steady"])
def test_trials_of_a_fixed_duration_lead_with_the_unavailable_time(kind):
    short = lasting(kind)
    long = short.replace(first_ms=[50, 100], election_ms=[300, 600])
    pair = raftfast.compare(short, long, names=["short", "long"])
    assert re.match(r"With long instead of short, there is [^,]* unavailable time", summary(pair))
    assert "unavailable_ms.mean" in repr(pair) and "elections are" not in summary(pair)
    three = raftfast.compare(short, long, long.replace(nodes=3), names=["short", "long", "small"])
    assert summary(three).startswith("short has the shortest unavailable time")
    with raftfast.sweep(long, vary={"election.low": [150, 300]}, executor="threads") as points:
        assert "unavailable_ms.mean" in repr(raftfast.compare(points, by="election.low"))
    run = raftfast.run(long)
    assert summary(run).startswith("The cluster is available")
    assert ("first election" in summary(run)) == (kind != "steady")
    assert "without a leader" in run.plot().get_xlabel()


@pytest.mark.slow
@pytest.mark.parametrize("rule", get_args(KEYS["stop.on"].kind))
def test_every_stop_rule_compares_its_primary_metric_first(rule):
    near = lasting("leader-crash").replace(stop={"on": rule}, latency=1)
    mean = f"{near.stop.main_time}.mean"
    assert mean in repr(raftfast.compare(near, near.replace(latency=20)))
    with raftfast.sweep(near, vary={"latency": [1, 20]}, executor="threads") as points:
        assert mean in repr(raftfast.compare(points, by="latency"))


def test_the_primary_metric_comes_first_even_if_only_another_time_differs():
    usual = lasting("cold-start")
    metrics = ["election_ms.mean", "unavailable_ms.mean"]
    text = summary(raftfast.compare(usual, usual.replace(first_ms=[130, 280]), metrics=metrics))
    assert text.index("unavailable time") < text.index("first election is")


@pytest.mark.parametrize("words", [["run"], ["sweep", "-Lnodes=3,5", "--executor=threads"]])
def test_a_measurement_alone_stands_for_its_mean(words):
    names = ",".join(name.removesuffix("_ms") for name in METRICS)
    done = command(*words, "-n10", "--metrics", names, "--format=md")
    assert all(f"{name}.mean" in done.stdout.replace("\\", "") for name in METRICS), done.stderr


@pytest.mark.slow
def test_the_best_configurations_are_a_table_and_the_title_says_what_is_shown(tmp_path):
    axes = "-Lelection-timeout=500,1000,2000,4000", "-Llatency=1,50,150,300"
    text = command("sweep", "etcd", *axes, "-oetcd.db", "--report=a.html", cwd=tmp_path).stdout
    lines = text.splitlines()
    assert len(lines) <= 40 and "network" not in text
    recommendation = "Use election-timeout = 1000, the fastest stable configuration."
    assert (
        lines[2].startswith(recommendation) and "p99 election time in ms, by latency_ms:" in lines
    )
    page = (tmp_path / "a.html").read_text(encoding="utf-8")
    assert f"<h1>{recommendation}</h1>" in page
    command("sweep", "etcd.db", "--metrics=messages", "--report=a.html", cwd=tmp_path)
    assert "messages, mean" in (tmp_path / "a.html").read_text(encoding="utf-8")


def test_each_short_name_leads_back_to_its_key():
    keys = [*KEYS, *PART_KEYS, "scenario.event[0].for_ms", "scenario.event[1].for_ms"]
    keys += ["timeouts.parameters.loss", "timeouts.parameters.step", "network.latency_ms.plus"]
    assert [resolve_key(short_name(key), keys) for key in keys] == keys


@pytest.mark.parametrize(
    ("column", "values", "cells"),
    [
        ("election_ms.mean", [582.37, 514.8, 1054.0, None], ["582.4", "514.8", "1054.0", "-"]),
        ("leader_changes.mean", [0.0, 0.0012, 1.0], ["0.0000", "0.0012", "1.0000"]),
        ("rate.censored", [0.5, 0.00012], ["50.000 %", "0.012 %"]),
        ("", [0, 0.01, 0.1, "own"], ["0.00", "0.01", "0.10", "own"]),
        ("", [2**63 + 1], [str(2**63 + 1)]),
    ],
)
def test_the_numbers_of_a_column_have_the_same_decimals(column, values, cells):
    assert column_cells(values, column) == cells
