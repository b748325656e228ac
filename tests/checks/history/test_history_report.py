"""The numbers and sentences of `raftfast history`, for trends that are known exactly."""

from dataclasses import replace
from itertools import pairwise

import numpy as np
import pytest

import raftfast
from raftfast._util.result_parts import parts_of
from raftfast.checks.history.result import History, HistoryPoint, HistoryStep, Trend, Version
from raftfast.output.reports.check.history import HistoryReport
from raftfast.output.reports.check.report import CheckReport
from raftfast.output.reports.document import Medium
from raftfast.statistics.differences import Difference


def trend(values, metric="election_ms.p50", has_steps=True, is_drift=False):
    points = [HistoryPoint(i, x, (x - 1, x + 2)) for i, x in enumerate(values)]
    steps = [HistoryStep(i, a, b) for i, (a, b) in enumerate(pairwise(values), 1) if a != b]
    change = values[-1] - values[0]
    total = Difference(values[0], values[-1], change, (change - 2, change + 4), 0.01)
    return Trend("lan", metric, points, total, steps * has_steps, is_drift)


def report(*trends):
    versions = [Version(f"v{i}", f"Edit {i}", f"day {i}") for i, _ in enumerate(trends[0].points)]
    return HistoryReport(History("b.json", versions, trends, []))


@pytest.mark.parametrize(
    ("trends", "said"),
    [
        ([trend([200])], "only one version"),
        ([trend([200, 150], has_steps=False)], "p50 of lan fell by 25 %."),
        ([trend([200, 170, 150], has_steps=False)], "fell by 25 %, without a clear step"),
        ([trend([200, 170, 201], has_steps=False)], "No metric shows a lasting change."),
        (
            [trend([200, 300, 201])],
            "p50 of lan changed in 2 steps up and down, but the last version",
        ),
        ([trend([200, 220, 300])], "rose by 50 %, mostly at v2 (+36.4 %)."),
        ([trend([200, 230, 270, 300])], "rose by 50 %, in 3 steps."),
        ([trend([200, 900, 200, 300])], "rose by 50 %, mostly at v3"),
        ([trend([200, 50, 200, 300])], "rose by 50 %, mostly at v3"),
        ([trend([300, 210, 200])], "fell by 33 %, mostly at v1"),
        ([trend([200, 250, 300], is_drift=True)], "rose by 50 %, gradually over 3 versions."),
        ([trend([2, 900])], "rose from 2 ms to 900 ms, with a step at v1."),
        ([trend([0, 0, 7])], "rose to 7, with a step at v2."),
        ([trend([200, 300]), trend([50, 20], "messages.mean")], "p50 of lan rose by 50"),
        (
            [trend([200, 200, 220]), trend([50, 70, 99], "messages.mean", has_steps=False)],
            "messages.mean of lan rose by 98",
        ),
        ([trend([200, 150]), trend([50, 20], "messages.mean")], "messages.mean of lan fell by 60"),
    ],
)
def test_the_headline_names_the_largest_regression_or_else_improvement(trends, said):
    assert said in report(*trends).document().as_page()[0]


def test_a_terminal_shows_the_ends_and_the_largest_steps_in_their_order():
    factors = [1, 1.5, 1.01, 0.5, 1.2, 1.3, 0.98, 0.9, 1.4, 1.25, 2, 1.03, 1.6, 1]
    other = trend([10] * 6 + [19] * 8, "messages.mean")
    both = report(trend((100 * np.cumprod(factors)).tolist()), other)
    document = both.document(Medium.terminal(80))
    table, note, _ = document.sections[0]
    assert document.about == ["b.json: 14 versions, from v0 (day 0) to v13 (day 13)"]
    versions = [f"v{i}" for i in range(14) if i not in (2, 11)]
    assert [row[0] for row in table.rows] == [*versions, "overall", "(95 %)"]
    cells = [" ".join(cell.split()) for cell in table.rows[5]]
    assert cells == ["v6", "116 ms -2.0 %", "19 +90.0 %", "Edit 6"]
    assert note == "The table omits 2 versions with smaller steps or none."
    assert len(both.document().as_page()[2][-1].rows) == 14 + 2


def test_every_format_has_the_values_of_a_trend():
    shown = report(trend([200, 200, 250]))
    (table,) = shown.document().as_page()[2]
    assert table.header == ["lan", "election_ms.p50", "subject"]
    cells = [row[1].strip() for row in table.rows]
    assert cells == ["200 ms", "200 ms", "250 ms +25.0 %", "+25 %", "24 to 27 %"]
    (entry,) = shown.json()["trends"]
    assert [entry[x] for x in ("first", "last", "change", "ci95")] == [200, 250, 50, (48, 54)]
    assert entry["steps"] == [
        {"index": 2, "version": "v2", "subject": "Edit 2", "before": 200, "after": 250}
    ]
    assert [row[2:] for row in shown.csv()[1][1:]] == [
        ["v1", "day 1", "Edit 1", 200, 199, 202, False, None, False, False],
        ["v2", "day 2", "Edit 2", 250, 249, 252, True, None, False, False],
    ]


def test_a_step_of_measured_times_lies_between_the_averages_of_the_files(tmp_path):
    for number, start in zip((8, 9, 10, 11, 12), (200, 201, 205, 400, 404), strict=True):
        rows = (f"7,{(start + i) / 1000}\n" for i in range(41))
        (tmp_path / f"r{number}.csv").write_text("".join(["failover_ms,served\n", *rows]), "utf-8")
    (tmp_path / "c.toml").write_text(
        '[measured.thresholds]\n"election_ms.p90" = "<= +5%"\n', "utf-8"
    )
    options = {"column": "served", "unit": "s", "checks": tmp_path / "c.toml"}
    found = raftfast.history(*sorted(tmp_path.glob("r*.csv")), **options)
    assert [x.name for x in found.versions] == [f"r{i}.csv" for i in range(8, 13)]
    assert "r10.csv was out of order" in found.notes[0]
    (p90,) = found.trends
    assert (p90.metric, p90.is_drift) == ("election_ms.p90", False)
    assert p90.steps == [pytest.approx((3, 202 + 36, 402 + 36))]
    assert p90.total.difference == pytest.approx(204)


@pytest.mark.slow
@pytest.mark.parametrize("size", [4, 6, 9, 30])
@pytest.mark.parametrize("is_drift", [False, True])
def test_a_drift_is_neither_missed_nor_blamed_on_one_version(tmp_path, size, is_drift):
    rng = np.random.default_rng(1)
    for i, share in enumerate(np.linspace(0, 1, size)):
        level_ms = 1000 + 500 * (share if is_drift else share > 0.5)
        np.savetxt(tmp_path / f"{i:02}.csv", level_ms * rng.lognormal(0, 0.2, 100))
    found = raftfast.history(*sorted(tmp_path.glob("*.csv")))
    headline, _, (table,) = HistoryReport(found).document().as_page()
    assert " rose by " in headline
    version_rows = table.rows[:size]
    has_steps = any(cell.endswith("%") for row in version_rows for cell in row[1:])
    assert ("with a step" in headline, has_steps) == (not is_drift, not is_drift)


def test_an_earlier_value_is_not_passed_off_as_the_last(tmp_path):
    for i, failures in enumerate([1, 0, 30]):
        times_ms = [*range(200, 250 - failures), 300 + 900 * i, *[np.inf] * failures]
        np.savetxt(tmp_path / f"{i}.csv", times_ms)
    found = raftfast.history(*sorted(tmp_path.glob("*.csv")))
    median = HistoryReport(found).json()["trends"][0]
    assert (median["last"], median["change"], median["bounds"][0]["at_least"]) == (None, None, 2100)
    assert "> 2100 ms" in str(found) and "30 of 51" in found.notes[0]
    first, *_, last = (mean := found.trends[1]).points
    assert mean.total.difference == pytest.approx(last.value - first.value)


@pytest.mark.parametrize("body", [0.8, 1])
def test_a_new_tail_is_the_headline_whatever_the_median_does(tmp_path, body):
    rng = np.random.default_rng(1)
    for i in range(12):
        times_ms = np.sort(1000 * rng.lognormal(0, 0.5, 150))
        if i >= 7:
            times_ms[:-18] *= body
            times_ms[-18:] = rng.normal(3300, 50, 18)
        np.savetxt(tmp_path / f"{i:02}.csv", times_ms)
    found = raftfast.history(*sorted(tmp_path.glob("*.csv")))
    headline = HistoryReport(found).document().as_page()[0]
    assert "p95 of measured elections rose" in headline and "step at 07.csv" in headline


@pytest.mark.sampled
@pytest.mark.parametrize("seed", range(6))
def test_a_sudden_increase_in_spread_is_not_reported_as_drift(tmp_path, seed):
    rng = np.random.default_rng(seed)
    for i in range(12):
        np.savetxt(tmp_path / f"{i:02}.csv", 1000 * rng.lognormal(0, 0.45 if i >= 6 else 0.1, 200))
    (p95,) = raftfast.history(*sorted(tmp_path.glob("*.csv")), metrics="p95").trends
    assert ([step.version for step in p95.steps], p95.is_drift) == ([6], False)


def test_history_and_check_give_a_change_the_same_interval(tmp_path):
    rng, paths = np.random.default_rng(1), [tmp_path / "a.csv", tmp_path / "b.csv"]
    for path, level_ms in zip(paths, (1000, 3000), strict=True):
        np.savetxt(path, level_ms * rng.lognormal(0, 0.3, 50))
    verdict = raftfast.check(measured=paths[1], against=paths[0])
    table = CheckReport(parts_of(verdict)).document().as_page().items[1]
    column = table.header.index("95 % interval")
    intervals = [row[column] for row in table.rows]
    assert len(intervals) == len(verdict.breaches) > 0
    assert all(" to " in x and x in str(raftfast.history(*paths)) for x in intervals)


def test_a_version_without_any_leader_hides_no_step_of_the_mean(tmp_path):
    for i, level_ms in enumerate([1000] * 5 + [np.inf] + [1500] * 5):
        np.savetxt(tmp_path / f"{i:02}.csv", level_ms + i + np.arange(0, 600, 6))
    (mean,) = raftfast.history(*sorted(tmp_path.glob("*.csv")), metrics="mean").trends
    assert [step.version for step in mean.steps] == [5, 6]


@pytest.mark.parametrize("only", range(3))
def test_a_change_is_shown_only_if_a_bound_proves_it(tmp_path, only):
    for i in range(3):
        np.savetxt(tmp_path / f"{i}.csv", np.arange(200, 250 + i) + (0 if i == only else np.inf))
    shown = HistoryReport(raftfast.history(*sorted(tmp_path.glob("*.csv"))))
    table = shown.document().as_page().items[0]
    overall = next(row for row in table.rows if row[0] == "overall")
    assert overall[table.header.index("election_ms.p50")] == ("?" if only else "at least +11 %")


def test_the_plot_begins_with_the_headline_and_continues_with_the_largest_changes():
    lasts = [210, 220, 230, 240, 250, 20, 260, 300]
    trends = [replace(trend([200, last]), name=f"to {last}") for last in lasts]
    panels = report(*trends).figure().axes
    names = [axes.get_title("left").partition(":")[0] for axes in panels]
    assert names == [f"to {last}" for last in (300, 20, 260, 250, 240, 230)]
