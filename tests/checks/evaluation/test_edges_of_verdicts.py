"""Rare inputs at which one step of a check decides its exit code."""

import json
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

import raftfast
from raftfast.comparisons.elections import further_columns
from raftfast.comparisons.failovers import Failover
from raftfast.readers.method import INCIDENTS, LATER_TIMES, Method
from raftfast.statistics.breaches import RelativeLimit, mean_p_value
from raftfast.statistics.means import SampleMoments
from raftfast.statistics.summary import Ordered
from tests.benchmarks.check.test_benchmark_runs import folder, said
from tests.harness.test_gate import variant

pytestmark = pytest.mark.usefixtures("in_tmp_path", "untimed_checks")


def test_pooled_moments_equal_the_moments_of_the_joined_samples():
    parts = [np.array([1.0, 2, 4]), np.array([10.0, 30])]
    pooled = SampleMoments.pooled([SampleMoments.of(part) for part in parts])
    assert pooled.variance == pytest.approx(np.concatenate(parts).var(ddof=1))


def test_a_single_event_is_judged_by_the_variance_of_the_sample():
    one_event = Ordered(np.array([0.0] * 99 + [1.0]))
    limit = RelativeLimit(0.05, is_upper=False)
    p = mean_p_value(one_event, None, limit, event=1.0)
    assert p == mean_p_value(one_event, None, limit, event=1000.0)


def test_a_later_time_counts_only_if_all_files_and_most_rows_have_it():
    full, half = {"failover_ms": [1, 2, 3, 4]}, {"failover_ms": [1, 2, None, None]}
    assert further_columns([full, half], Method())["failover_ms"].size == 6
    assert further_columns([half], Method()) == {}
    assert further_columns([full, {}], Method()) == {}


@pytest.mark.parametrize(("failed", "code"), [((np.inf, np.inf), 3), ((10, np.inf), 0)])
def test_a_whole_failed_run_is_a_breach_but_one_failed_round_is_not(failed, code):
    folder("old", shape=(1, 1.01))
    folder("new", (10, 11), shape=(1, 1.01))
    folder("last", (1,), shape=failed)
    Path("last/0.out").rename("new/2.out")
    assert said("check new --against old")[0] == code


def test_no_rate_of_incidents_can_be_checked_against_a_baseline_that_always_had_them():
    always = replace(variant("any"), failovers=[Failover(300 + i, unplanned=1) for i in range(50)])
    rows = raftfast.check(measured=always, against=always).rows()
    assert [row["status"] for row in rows if row["metric"] == "rate.unplanned"] == ["unchecked"]


@pytest.mark.parametrize("column", [*INCIDENTS, *LATER_TIMES])
def test_an_absolute_threshold_needs_its_column_only_in_the_new_file(column):
    Path("old.csv").write_text("election_ms\n" + "".join(f"{200 + i}\n" for i in range(40)))
    head = f"# raftfast measure 0.17.0\n# servers: 3\n# fault: kill\nelection_ms,{column}\n"
    Path("new.csv").write_text(head + "".join(f"{200 + i},{300 + i}\n" for i in range(40)))
    metric = f"rate.{column}" if column in INCIDENTS else f"{column}.mean"
    verdict = raftfast.check(measured="new.csv", against="old.csv", thresholds={metric: "<= 0.1"})
    assert [row["status"] for row in verdict.rows() if row["metric"] == metric] == ["breached"]


@pytest.mark.parametrize(("column", "is_named"), [("election_ms", False), ("failover_ms", True)])
def test_the_column_of_the_baseline_is_named_only_if_it_differs(column, is_named):
    rows = "".join(f"{200 + i}\n" for i in range(40))
    Path("old.csv").write_text(f"{column}\n{rows}")
    Path("new.csv").write_text(f"election_ms\n{rows}")
    text = " ".join(str(raftfast.check(measured="new.csv", against="old.csv")).split())
    assert (f"not read from column {column}" in text) == is_named


@pytest.mark.slow
def test_a_metric_that_is_off_is_not_judged_by_the_limit_on_all_others():
    raftfast.check("paper", save="old.json", trials=500)
    changed = {"against": "old.json", "allow_changed": True, "trials": 500, "latency": 20}

    def judged(thresholds):
        rows = raftfast.check("paper", thresholds=thresholds, **changed).rows()
        return {row["metric"] for row in rows if row["status"] == "breached"}

    assert "election_ms.mean" in judged({"*": "+-0%"})
    assert "election_ms.mean" not in judged({"*": "+-0%", "election_ms.mean": "off"})


def test_a_baseline_with_foreign_characters_in_its_histograms_is_rejected():
    raftfast.check("paper", save="old.json", trials=50)
    text = Path("old.json").read_text("utf-8")
    (record,) = json.loads(text)["scenarios"].values()
    Path("old.json").write_text(
        text.replace(record["distribution"], "!" + record["distribution"]), "utf-8"
    )
    with pytest.raises(raftfast.RaftfastError, match=r"old\.json"):
        raftfast.check("paper", against="old.json", trials=50, allow_changed=True, latency=9)
