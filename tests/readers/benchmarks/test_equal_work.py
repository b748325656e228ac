"""Files of pytest-benchmark are compared for equal work, with or without their rounds."""

import json
from pathlib import Path
from statistics import fmean, stdev

import pytest

from raftfast import check, compare, history
from raftfast.errors import BaselineError, Notice

UNIT_S = [0.010, 0.0101, 0.0103, 0.0098, 0.0097, 0.0102, 0.0099]


@pytest.fixture(autouse=True)
def _folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def record(scale, units=None, has_data=True, name="a", unit_s=UNIT_S, **stats):
    data = [scale * x for x in unit_s]
    stats = {"rounds": len(data), "mean": fmean(data), "stddev": stdev(data), **stats}
    stats |= {"data": data} if has_data else {}
    return {"name": name, "stats": stats, "extra_info": {"units": units, "unit": "trial"}}


def saved(name, *records):
    words = ["format", "raftfast", "scenarios"]  # These are the keys of a baseline, too.
    Path(name).write_text(json.dumps({"commit_info": words, "benchmarks": records}), "utf-8")
    return name


def rows(*paths):
    return {row.metric: row for row in compare(*paths).pairs[0].rows}


@pytest.mark.parametrize("has_data", [True, False])
def test_times_are_compared_for_one_unit(has_data):
    first, same, slow = (
        saved(f"{i}.json", record(scale, units, has_data), record(1, name="b"))
        for i, (scale, units) in enumerate([(9, 9), (50, 50), (3, 1)])
    )
    assert rows(first, slow)["election_ms.mean"].ratio == pytest.approx(3)
    check(measured=first, save="base.json")
    assert [check(measured=x, against="base.json").exit_code for x in (same, slow)] == [0, 3]
    assert history(first, same, slow).trends[0].steps == [pytest.approx((2, 10, 30))]


@pytest.mark.parametrize("units", [None, "ms", 0])
def test_units_that_count_nothing_are_ignored(units):
    paths = saved("a.json", record(1, units)), saved("b.json", record(2, units))
    assert rows(*paths)["election_ms.p50"].ratio == pytest.approx(2)


def test_a_summary_gives_the_same_interval_for_the_mean_and_nothing_else():
    full, brief = (
        rows(saved("a.json", record(1, 2, x)), saved("b.json", record(1.1, 2, x)))
        for x in (True, False)
    )
    (mean,) = brief
    assert brief[mean].ratio_ci95 == pytest.approx(full[mean].ratio_ci95)
    check(measured=[saved("c.json", record(1, 2)), "a.json"], save="base.json")
    assert "is_summary" in Path("base.json").read_text("utf-8")
    many = rows("a.json", saved("b.json", record(1.1, 2, False, rounds=10**12)))
    assert many[mean].ratio == pytest.approx(1.1)


def test_noise_in_summaries_is_no_change(monkeypatch):
    noisy = {"has_data": False, "unit_s": [0.1, 1.9] * 9}
    paths = [saved(f"{i}.json", record(x, **noisy)) for i, x in enumerate([1, 1, 1.3])]
    assert not history(*paths).trends[0].steps
    monkeypatch.delattr(
        "raftfast.checks.evaluation.significance.chance_of_ranks"
    )  # A summary has no ranks.
    assert check(measured=paths[2], against=paths[0]).exit_code == 0


def test_a_baseline_of_whole_rounds_is_not_compared_with_units():
    check(measured=saved("a.json", record(9)), save="old.json")
    now = saved("b.json", record(9, 9))
    with pytest.warns(Notice, match="whole rounds"):
        with pytest.raises(BaselineError, match="unknown in the baseline, 9 trials now"):
            check(measured=now, against="old.json")
        assert check(measured=now, against="old.json", allow_changed=True).exit_code == 0
    with pytest.warns(Notice, match=r"old\.json: left out .* time instead of time/trial"):
        assert len(history("old.json", now).trends[0].points) == 1
