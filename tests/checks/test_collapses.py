"""A collapse shows in every command, also in the files that 0.6.0 stored."""

import csv
import gzip
import math
from pathlib import Path

import numpy as np
import pytest
import scipy.stats

import raftfast
from raftfast.statistics.breaches import RelativeLimit, mean_p_value
from raftfast.statistics.summary import Ordered
from tests.support.command import raftfast as command

pytestmark = pytest.mark.filterwarnings("ignore::raftfast.Notice")


@pytest.fixture(autouse=True)
def here(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def unpacked(name):
    content = gzip.decompress((Path(__file__).parents[1] / f"data/0.6.0/{name}.gz").read_bytes())
    Path(name).write_bytes(content)
    return content


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("threshold", "code"),
    [
        ("max<=200", 4),
        ("max<=171", 3),
        ("mean<=200", 4),
        ("mean<=160", 3),
        ("mean>=180", 4),
        ("restricted_mean<=200", 0),
        ("over_200ms<=5%", 4),
        ("longest_outage.p99<=171", 3),
        ("terms.p99<=1", 4),
        ("terms.max<=0", 3),
        ("p10<=200", 0),
    ],
)
def test_an_absolute_limit_is_decided_by_the_bound(threshold, code):
    thresholds = [threshold, "rate.censored=off"]  # Most of these trials are censored.
    keys = {"n": 300, "limit": 171, "kind": "cold-start"}
    verdict = raftfast.check("default", thresholds=thresholds, strict=True, **keys)
    assert verdict.exit_code == code


def collapsed_cluster(trials, **options):
    keys = {"n": trials, "nodes": 3, "kind": "steady", "duration": 15_000}
    raftfast.check("etcd", save="b.json", **keys)
    return raftfast.check("etcd", against="b.json", allow_changed=True, loss=1, **keys, **options)


@pytest.mark.slow
@pytest.mark.parametrize(("trials", "code"), [(1, 4), (2, 4), (3, 3), (4, 3)])
def test_no_number_of_trials_lets_a_collapsed_cluster_pass_a_strict_check(trials, code):
    assert collapsed_cluster(trials, strict=True).exit_code == code


@pytest.mark.slow
def test_the_availability_of_a_collapsed_cluster_is_not_negative():
    values = {result.metric: result.value for result in collapsed_cluster(2).results}
    assert values["rate.availability"] == 0


@pytest.mark.sampled
@pytest.mark.parametrize("metric", ["p99", "unavailable.p99", "mean", "over_1s", "terms.p99"])
@pytest.mark.parametrize(("loss", "limit_ms"), [(0.7, 400), (0.0, 60_000)])
def test_no_relative_limit_holds_while_failures_multiply(metric, loss, limit_ms):
    raftfast.check("default", n=500, loss=loss, limit=limit_ms, save="b.json")
    options = {"against": "b.json", "allow_changed": True, "thresholds": f"{metric}<=+5%"}
    verdict = raftfast.check("default", n=500, loss=0.95, limit=400, strict=True, **options)
    assert not verdict and verdict.results[0].status != "ok"


@pytest.mark.sampled
@pytest.mark.parametrize("column", ["election_ms", "unavailable_ms", "longest_outage_ms"])
def test_censored_trials_miss_a_deadline_at_their_limit_also_in_histograms(column):
    keys = {"n": 300, "limit": 400, "thresholds": f"{column}.over_400ms<=+5%"}
    raftfast.check("default", loss=0.3, save="b.json", **keys)
    verdict = raftfast.check("default", loss=0.7, against="b.json", allow_changed=True, **keys)
    assert verdict.results[0].status == "breached"


@pytest.mark.parametrize("side", ["default -n 50 -p limit=171", "--measured a.csv"])
def test_the_interval_of_an_unknown_mean_has_no_upper_end_in_csv(side, tmp_path):
    np.savetxt("a.csv", [*range(150, 170), math.inf])
    done = command("check", *side.split(), "--threshold=mean<=200", "--format=csv", cwd=tmp_path)
    (row,) = (x for x in csv.DictReader(done.stdout.splitlines()) if x["threshold"] == "<=200")
    assert row["ci95_low"] and not row["ci95_high"]


def test_unchanged_censored_trials_pass_against_a_baseline_of_the_last_release():
    unpacked("censored.json")
    keys = {"n": 200, "limit": 200, "thresholds": "p99<=+0%", "strict": True, "kind": "cold-start"}
    assert raftfast.check("default", against="censored.json", save="now.json", **keys)
    found = raftfast.history("censored.json", "now.json", metrics=["max", "p10", "messages.mean"])
    assert [x.metric for x in found.trends] == ["election_ms.p10", "messages.mean", "rate.censored"]
    for old, new in (trend.points for trend in found.trends):
        assert old.value == pytest.approx(new.value, rel=5e-4)


def test_the_rows_of_the_last_release_are_corrected_in_memory():
    before = unpacked("censored.db")
    with raftfast.SweepResult.open("censored.db") as old, raftfast.sweep(old.spec, jobs=1) as new:
        assert {0, 40} < {*old["censored"]}
        names = [x for x in old if x.startswith(("election", "followed", "messages", "unavail"))]
        assert [*old.rows(names)] == [*new.rows(names)]
        assert [{x: row[x] for x in names} for row in old.rows()] == [*new.rows(names)]
    assert Path("censored.db").read_bytes() == before


def test_top_ranks_censored_points_by_their_lower_bounds(tmp_path):
    with raftfast.sweep("default", "s.db", vary={"loss": [0.9, 0]}, limit=400, n=300) as points:
        for metric in ("restricted_mean", "mean", "max", "p99", "p97", "messages.max"):
            assert points.ranked(metric) == [1, 0]
            assert points.top(metric, worst=True)[0]["point"] == 0
        assert points.ranked("p99", where="p99>400") == [0]
        assert [row["point"] for row in points.rows(where="max>=390")] == [0]
        assert points.ranked("p99", where="p99>401") == points.ranked("p99", where="max<1") == []
    assert "> 400" in command("top", "s.db", cwd=tmp_path).stdout


@pytest.mark.sampled
@pytest.mark.parametrize("metric", ["p10", "p95", "p99", "mean", "max", "over_1s", "terms.p99"])
def test_history_leads_with_a_collapse(metric):
    for scale in 1, 3:
        raftfast.check("default", n=500, limit=400, scale=scale, save=f"{scale}.json")
    assert " rose " in str(raftfast.history("1.json", "3.json", metrics=metric)).split("\n\n")[-1]


@pytest.mark.slow
def test_history_does_not_mistake_a_shorter_time_limit_for_an_improvement():
    for limit_ms in 400, 165:
        raftfast.check("default", n=500, limit=limit_ms, save=f"{limit_ms}.json")
    trends = raftfast.history("400.json", "165.json").trends
    assert [x.metric for x in trends if x.steps or x.has_changed] == ["rate.censored"]


def test_trials_without_an_event_have_no_time_in_any_command():
    keys = {"kind": "steady", "duration": 3000, "n": 300}
    runs = [raftfast.run("default", loss=x, **keys) for x in (0.15, 0.25)]
    (row,) = raftfast.compare(*runs, metrics=["detect_ms.mean"]).rows()
    means = [np.nanmean(x.samples["detect_ms"]) for x in runs]
    assert [row["reference"], row["value"]] == pytest.approx(means)


def test_a_few_trials_without_variance_prove_nothing():
    runs = [raftfast.run("default", 3, seed) for seed in (11, 12)]
    (row,) = raftfast.compare(*runs, metrics=["faster"]).rows()
    assert (row["value"], row["p"], row["verdict"]) == (1, 0.25, "undecided")
    runs = [raftfast.run("default", 20, i, kind="steady", loss=i / 999) for i in (1, 2)]
    assert raftfast.compare(*runs, metrics=["leader_changes"]).rows()[0]["verdict"] == "undecided"
    assert raftfast.check(measured=[201, 201, 201], thresholds="mean<=200")
    assert not raftfast.check(measured=[300, 300, 300], thresholds="mean<=200")
    raftfast.check(measured=[200, 200, 200], save="b.json")
    assert raftfast.check(measured=[300, 300, 300], against="b.json")


@pytest.mark.parametrize("last_ms", [260, 60_000, math.inf])
def test_the_test_of_a_mean_is_the_best_t_test_over_all_caps(last_ms):
    times_ms = np.append(np.linspace(150, 260, 29), last_ms)
    capped = np.minimum.outer(np.linspace(200, 1000, 8001), times_ms)
    best = scipy.stats.ttest_1samp(capped, 195, axis=1, alternative="greater").pvalue.min()
    assert mean_p_value(Ordered(times_ms), None, RelativeLimit(195)) == pytest.approx(
        best, rel=1e-6
    )
