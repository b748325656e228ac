"""Versions and steps in a history of benchmark runs, and their agreement with `check`."""

import csv
import io
import json
from dataclasses import replace
from functools import partial
from itertools import pairwise
from pathlib import Path

import numpy as np
import pytest

from raftfast import InputError, Notice, check, history
from raftfast.benchmarks.history.result import BenchmarkHistory, BenchmarkTrend
from raftfast.checks.history.result import HistoryPoint, HistoryStep, Trend, Version
from raftfast.output.reports.document import named_report
from tests.support.benchmark_files import autosave, go, google, hyperfine, pytest_json, write_run
from tests.support.command import raftfast

pytestmark = pytest.mark.usefixtures("in_tmp_path")

SHAPE = np.linspace(1, 1.01, 12)


def runs(commits, levels_ms, tool=autosave, folder="runs"):
    """Write a run for each level. A commit is a letter, and a capital has uncommitted changes."""
    paths = []
    for number, (commit, level_ms) in enumerate(zip(commits, levels_ms, strict=True), 1):
        content = tool({"BenchmarkA": (level_ms * SHAPE).tolist()})
        if commit != "-":
            content["commit_info"] = {"id": 40 * commit.lower(), "dirty": commit.isupper()}
        paths.append(f"{folder}/{number:04}.out")
        write_run(paths[-1], content)
    return paths


def table(rounds):
    return "\n".join(map(str, ["election_ms", *rounds["BenchmarkA"]]))


def steps(*paths, **options):
    trends = history(*paths, **options).trends
    return sorted({step.version for trend in trends for step in trend.steps})


def limit(text, name="limits.toml"):
    Path(name).write_text(f"[measured.thresholds]\n{text}\n", "utf-8")
    return name


@pytest.mark.parametrize(
    ("commits", "levels_ms", "expected"),
    [
        pytest.param("aaabbb", [10, 10, 10, 20, 20, 10], [], id="slow runs of one commit"),
        pytest.param("aaabbb", [10, 10, 10, 20, 20, 20], [3], id="a slow commit"),
        pytest.param("aabbcc", [10, 10, 20, 20, 10, 10], [2, 4], id="a reverted commit"),
        pytest.param("aaaAAA", [10, 10, 10, 10, 20, 20], [4], id="uncommitted changes"),
        pytest.param("aaaaaa", [10, 10, 10, 20, 20, 20], [3], id="only one commit"),
        pytest.param("aabbaa", [10, 10, 10, 10, 20, 20], [4], id="a commit that returns"),
        pytest.param("aabcc", [10, 10, 20, 10, 10], [], id="a commit with one slow run"),
        pytest.param("aabcc", [10, 10, 30, 20, 20], [2, 3], id="unequal neighbours"),
        pytest.param("aabbcc", [10, 10, 10, 19, 20, 20], [4], id="a slow run before a step"),
        pytest.param("aabbcc", [20, 20, 10, 19, 10, 10], [2], id="a slow run after a step"),
        pytest.param("aabb", [10, 19, 20, 20], [], id="a jump that nothing confirms"),
    ],
)
def test_the_runs_of_one_commit_are_one_version(commits, levels_ms, expected):
    assert steps(*runs(commits, levels_ms)) == expected


def test_runs_outside_of_git_share_no_commit():
    paths = runs("aabb", [10, 10, 10, 20])
    for path in map(Path, paths[2:]):
        path.write_text(path.read_text("utf-8").replace(40 * "b", "unversioned"), "utf-8")
    assert steps(*paths) == [3]


def test_every_format_has_each_file_and_the_same_step():
    levels_ms = [11, 10, 11, 21, 20, 40, 20, 20, 40]
    paths = runs("aaabbbccc", levels_ms)
    names = [Path(path).name for path in paths]
    found = history(*paths)
    document = named_report(found).json()
    (trend,) = document["trends"]
    assert [version["name"] for version in document["versions"]] == names
    assert [point["value"] for point in trend["values"]] == pytest.approx(levels_ms)
    assert (trend["first"], trend["last"]) == pytest.approx((10, 20))
    assert [(step["index"], step["version"]) for step in trend["steps"]] == [(3, names[3])]
    assert [row["is_step"] for row in found.rows()] == [name == names[3] for name in names]
    assert trend["metric"] == "election_ms.min"
    assert "mean" not in str(found)
    for words in ("3 versions in 9 files", "+100.0 %", f"{names[3]}, the first run of bbbbbbb"):
        assert words in str(found)


@pytest.mark.parametrize("tool", [autosave, pytest_json])
def test_joined_runs_have_an_entry_for_each_file(tool):
    rows = history(*runs("aabb", [10, 11, 20, 21], tool)).rows()
    assert len({row["version"] for row in rows}) == len(rows) == 4


def test_the_text_names_steps_whose_files_have_long_names():
    paths = [
        Path(path).rename(f"{number}_{60 * 'x'}.json")
        for number, path in enumerate(runs("abcde", [10, 20, 20, 10, 10]))
    ]
    text = raftfast("history", *map(str, paths), cwd=Path.cwd()).stdout
    lines = " ".join(text.split())
    assert f"Step at {paths[1]}: BenchmarkA +100.0 %." in lines
    assert f"Step at {paths[3]}: BenchmarkA -50.0 %." in lines


def test_a_metric_that_runs_lack_is_followed_file_by_file():
    paths = runs("aabb", [10, 10, 10, 20], pytest_json)
    assert steps(*paths, metrics="p25") == [3]
    assert steps(*runs("aabb", [10, 10, 10, 20]), metrics=["mean", "p99"]) == [3]


def test_the_folder_of_pytest_benchmark_is_a_history():
    runs("aabb", [10, 10, 20, 20], folder=".benchmarks/Linux-CPython-3.11-64bit")
    assert steps(".benchmarks") == [2]
    runs("--", [10, 20], hyperfine)
    with pytest.raises(InputError, match="only one version"):
        history("runs")
    runs("-", [10])
    with pytest.raises(InputError, match=r"0002\.out: is not a run of pytest-benchmark"):
        history("runs")


@pytest.mark.sampled
@pytest.mark.parametrize("tool", [autosave, go, table])
@pytest.mark.parametrize(
    ("levels_ms", "expected", "outliers"),
    [
        ([10, 10.01, 21, 10.02, 10], [], [2]),
        ([10, 20, 10.01, 21, 10], [], [1, 3]),
        ([10, 10.01, 20, 20.01, 10], [2, 4], []),
        ([10, 10, 20, 20, 10], [2, 4], []),
        ([10, 10.01, 30, 20, 20.01], [2, 3], []),
    ],
)
def test_a_single_slow_file_is_no_step(tool, levels_ms, expected, outliers):
    found = history(*runs("-----", levels_ms, tool), metrics="mean")
    assert [step.version for step in found.trends[0].steps] == expected
    assert found.trends[0].outliers == outliers
    assert any("one-off outlier" in note for note in found.notes) == bool(outliers)


@pytest.mark.sampled
@pytest.mark.parametrize("tool", [autosave, go, hyperfine, google])
@pytest.mark.parametrize("size", [1, 3], ids=["files", "folders"])
@pytest.mark.parametrize("text", ['p50 = "<= +5%"', 'min = "+-5%"', 'mean = "<= +0.5ms"'])
def test_a_step_is_what_the_check_file_forbids(tool, size, text):
    versions = []
    for name, level_ms in zip("vwxyz", [10, 10.3, 11.2, 11.2, 10.3], strict=True):
        paths = runs(size * "-", size * [level_ms], tool, name)
        versions.append(name if size > 1 else paths[0])
    checks = limit(text)
    codes = [check(checks, measured=versions[i + 1], against=versions[i]).exit_code for i in (0, 1)]
    assert codes == [0, 3]
    assert steps(*versions, checks=checks) == [2, 4]
    verdicts = [history(*versions[:end], checks=checks).trends[0].verdict for end in (2, 3)]
    assert verdicts == ["same", "slower"]


def test_the_usual_check_file_sets_the_limit():
    paths = runs("aabbcc", [10, 10, 11, 11, 10, 10])
    assert steps(*paths) == []
    limit('p50 = "<= +5%"', "raftfast.toml")
    text = " ".join(str(history(*paths)).split())
    assert "In between, BenchmarkA changed for a while." in text
    assert "A step must breach the threshold 'p50 <= +5%'" in text
    limit('p50 = "soon"', "raftfast.toml")
    with pytest.warns(Notice, match="its thresholds are not used"):
        assert steps(*paths) == []


def formats(*words):
    def output(form):
        return raftfast("history", *words, "--format", form, cwd=Path.cwd()).stdout

    rows = csv.DictReader(io.StringIO(output("csv")))
    marked = [row["version"] for row in rows if row["is_step"] == "True"]
    return output("table"), json.loads(output("json"))["trends"][0], marked


@pytest.mark.slow
def test_more_failures_are_no_step_of_a_mean_that_stays_level():
    for number, failures in enumerate([20, 20, 60, 60]):
        times_ms = np.linspace(1000, 1100 + number, 400)
        times_ms[:5] = 100
        times_ms[-failures:] = np.inf
        np.savetxt(f"{number}.txt", times_ms)
    text, trend, marked = formats(*(f"{number}.txt" for number in range(4)), "--metrics", "mean")
    assert "No metric shows a lasting change" in text
    assert (trend["steps"], trend["is_drift"], marked) == ([], False, [])


def test_a_drift_has_no_steps_in_any_format():
    for number in range(5):
        np.savetxt(f"{number}.txt", np.linspace(1000, 1100, 50) + 100 * number)
    text, trend, marked = formats(*(f"{number}.txt" for number in range(5)), "--metrics", "mean")
    assert "gradually" in text
    assert (trend["steps"], trend["is_drift"], marked) == ([], True, [])


def headline(result):
    return " ".join(str(result).split("\n\n")[-1].split())


@pytest.mark.sampled
@pytest.mark.parametrize(("levels_ns", "word"), [((200, 290), "slower"), ((290, 200), "faster")])
def test_a_lasting_step_in_single_values_leads_the_report(levels_ns, word):
    paths = [Path(f"v{number}.txt") for number in range(8)]
    for path, time_ns in zip(paths, np.repeat(levels_ns, 4) + 2 * [1, -2, 3, -1], strict=True):
        path.write_text(f"BenchmarkGet-8 500000 {time_ns} ns/op\n", "utf-8")
    assert headline(history(*paths)).startswith(f"BenchmarkGet became {word} in a step")


def stepping(name, levels, metric="election_ms.mean", **fields):
    """Return a trend with a step between any two levels, whose ends do not clearly differ."""
    points = [HistoryPoint(i, level, (None, None)) for i, level in enumerate(levels)]
    changes = [HistoryStep(i, *pair) for i, pair in enumerate(pairwise(levels), 1)]
    kind = partial(BenchmarkTrend, benchmark=name) if "verdict" in fields else Trend
    return kind(name, metric, points, None, changes, is_drift=False, **fields)


def headline_of(*trends):
    versions = [Version(f"v{point.version}") for point in trends[0].points]
    return headline(BenchmarkHistory("Files", versions, trends, []))


@pytest.mark.parametrize(
    ("levels", "of_benchmark", "of_others"),
    [
        ([100, 180], "A became slower", "of A rose"),
        ([180, 100], "A became faster", "of A fell"),
        ([100, 105], "A became slower", "of A rose"),
        ([100, 900, 116], "A became slower", "of A rose"),
        ([100, 900, 114], "A changed for a while", "of A changed"),
        ([100, 50, 102], "A changed for a while", "of A changed"),
        ([100, 50, 150], "A became slower", "of A rose"),
        ([100, 180, 100, 180], "A became slower", "of A rose"),
        ([0, 5], "A became slower", "of A rose"),
        ([0, 5, 0], "A changed for a while", "of A changed"),
    ],
)
def test_a_step_is_temporary_only_if_later_steps_undo_it(levels, of_benchmark, of_others):
    text = headline_of(stepping("A", levels, verdict="undecided"))
    assert of_benchmark in text
    assert ("for a while" in text) != ("no later step" in text)
    assert of_others in headline_of(stepping("A", levels))


def test_a_faster_processor_does_not_undo_a_step():
    trend = stepping("A", [100, 150, 70, 100], verdict="undecided")
    first, change, second = trend.steps
    trend = replace(trend, steps=[first, second], processor_changes=[change])
    assert headline_of(trend).startswith("A became slower")


def test_a_lasting_regression_comes_before_other_steps():
    levels = {"A": [10, 20, 10], "B": [10, 8, 6], "C": [10, 13, 16]}
    assert "of C rose" in headline_of(*(stepping(*item) for item in levels.items()))
    benchmarks = [stepping(*item, verdict="undecided") for item in levels.items()]
    assert headline_of(*benchmarks).startswith("C became slower")
    failures = stepping("D", [0, 0.1, 0.2], "rate.censored", verdict="undecided")
    assert headline_of(*benchmarks, failures).startswith("D became less reliable")


@pytest.mark.parametrize(
    ("levels_ms", "steps"), [([10] * 7 + [12], [7]), ([10] * 4 + [20] + [10] * 3, [4, 5])]
)
def test_repeated_runs_confirm_a_step_of_a_single_version(tmp_path, levels_ms, steps):
    folders = [tmp_path / f"v{version}" for version in range(len(levels_ms))]
    for folder, level_ms in zip(folders, levels_ms, strict=True):
        folder.mkdir()
        for run in range(3):
            times_ms = [level_ms * (1 + 0.002 * (run + i)) for i in range(5)]
            write_run(folder / f"{run}.txt", go({"BenchmarkA": times_ms}))
    (trend,) = history(*folders).trends
    assert ([step.version for step in trend.steps], trend.is_drift) == (steps, False)


@pytest.mark.parametrize(("outlier", "steps"), [(1, []), (8, [10, 11])])
def test_repeated_runs_do_not_confirm_the_noise_between_runners(tmp_path, outlier, steps):
    levels_ms = np.tile([2.0, 2.5, 2.45, 2.05], 5)
    levels_ms[10] *= outlier
    folders = [tmp_path / f"v{version}" for version in range(levels_ms.size)]
    for folder, level_ms in zip(folders, levels_ms, strict=True):
        for run in range(3):
            write_run(folder / f"{run}.txt", go({"BenchmarkA": [level_ms * (1 + 0.002 * run)] * 2}))
    (trend,) = history(*folders).trends
    assert [step.version for step in trend.steps] == steps
