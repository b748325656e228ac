"""The numbers in the report of `raftfast run` are those of its trials."""

import numpy as np
import pytest

import raftfast
from raftfast._util.wording import duration, time
from raftfast.output.reports.document import Medium
from raftfast.output.reports.run import RunReport, quantile_table, statistic_rows
from tests.output.content import assert_says


def verbose_report(*arguments):
    report = RunReport(*arguments)
    report.is_verbose = True
    return report


@pytest.mark.usefixtures("cold_start")
def test_censored_trials_are_counted_and_explained():
    stop = {"limit_ms": 180, "on": "leader"}
    result = raftfast.run({"stop": stop, "network": {"latency_ms": 1}}, trials=40)
    times = result.samples["election_ms"]
    cut, mean = np.isnan(times).sum(), np.nan_to_num(times, nan=180).mean()
    expected = f"""Interrupted after 40 of 90 trials. The median ... but {2.5 * cut:.2f} % do not
        finish within 180 ms. ... election_ms | > {mean:.1f} | ... | > 180 / ... p99 | > 180.0 ms
        ... censored | {2.5 * cut:.2f} % ... is a lower bound"""
    assert_says(verbose_report(result, 90, ["election_ms.p99"]), expected)
    result = raftfast.run({"stop": {**stop, "limit_ms": 160}}, trials=40)
    assert_says(
        verbose_report(result), f"Only {2.5 * (40 - result.censored):.2f} % of 40 trials had a"
    )


def test_a_steady_run_reports_the_time_between_incidents():
    pause = {"do": "pause", "who": "leader", "every_ms": 50_000, "for_ms": {"uniform": [9e3, 3e4]}}
    tables = {"scenario": {"kind": "steady", "event": [pause]}, "stop": {"duration_ms": 2e5}}
    result = raftfast.run({"preset": "pd", **tables}, trials=3)
    changes, needless, lost, away = (
        result.samples[x].sum()
        for x in ("leader_changes", "needless_campaigns", "lost_leases", "leaseless_ms")
    )
    _, usual, most = map(time, np.sort(result.samples["longest_outage_ms"]))
    expected = f"""has {changes:.0f} leader changes in 10 min, or ...
        median of {usual} and a maximum of
        {most}. ... its lease {lost:.0f} times in 3 trials,
        ... for {time(away / lost)} on average. This excludes crashes. ...
        leader changes | {changes / 3:.2f} | ... pre-votes | {needless / 3:.2f} |"""
    assert_says(verbose_report(result), expected, ["worst trial", "--preset", "No server stalls"])
    result = result.extended(30)
    every_s = 200 / result["lost_leases.mean"]
    assert_says(verbose_report(result), f"its lease every {duration(every_s)},")


def test_only_the_nine_most_frequent_winners_are_listed():
    timeouts = {"formula": "150 + 5 * (10 - server)"}
    result = raftfast.run({"cluster": {"nodes": 11}, "timeouts": timeouts}, trials=20)
    wins = np.bincount(result.samples["leader"].astype(int), minlength=11)
    assert_says(verbose_report(result), f"server 10 | {5 * wins[10]:.2f} % |", ["server 8 |"])


def test_the_ends_of_intervals_stay_in_their_order():
    entry = {"mean": 20.0, "p99": 70.0, "max": 90.0, "ci95": {"mean": [10, 40], "p99": [60, None]}}
    text = quantile_table({"t": entry}, Medium.terminal(80), ("mean", "p99", "max"))
    page = quantile_table({"t": entry}, Medium.MARKUP, ("mean", "p99", "max"))
    assert_says([text], "t | 20.0 | 70.0 | 90.0 / 95 % low | 10.0 | 60.0 | / 95 % high | 40.0 | -")
    assert_says([page], "t | 20.0 (10.0 to 40.0) | 70.0 (at least 60.0) | 90.0 /")
    summary = {"seed": 7, "metrics": {"t": entry}, "rates": {"r": {"value": 2, "ci95": [1, 3]}}}
    assert statistic_rows(summary, ["seed"])[1] == [
        ["run", "seed", 7, None, None],
        ["t", "mean", 20, 10, 40],
        ["t", "p99", 70, 60, None],
        ["t", "max", 90, None, None],
        ["r", "rate", 2, 1, 3],
    ]


@pytest.mark.usefixtures("cold_start")
def test_the_table_omits_a_single_leader_change_only_if_it_is_the_measured_election():
    stop = {"on": "duration", "duration_ms": 2000}
    crash = {"do": "crash", "who": "leader", "at_ms": 1000}
    result = raftfast.run({"scenario": {"event": [crash]}, "stop": stop}, trials=3)
    assert_says(verbose_report(result), "leader changes | 1.00 |")
    result = raftfast.run({"scenario": {"kind": "leader-crash"}, "stop": stop}, trials=3)
    assert_says(verbose_report(result), "available |", ["leader changes |"])
