"""Folders of benchmark runs in `check`, `compare` and `history`."""

import json
import re
from itertools import pairwise
from pathlib import Path

import numpy as np
import pytest

from raftfast import InputError, check, compare, history
from raftfast._util.wording import time_text
from raftfast.benchmarks.run_times import judge_change
from raftfast.readers.run_summary import RunSummary
from tests.support.benchmark_files import TOOLS, autosave, go, write_run
from tests.support.command import raftfast

pytestmark = pytest.mark.usefixtures("in_tmp_path")


def folder(name, levels=(10, 11, 12), tool=go, shape=(1, 1.01, 1.02, 1.03, 1.09)):
    """Write a run for each level of BenchmarkB. BenchmarkA never changes."""
    Path(name).mkdir(parents=True)
    for i, level in enumerate(levels):
        rounds = {"BenchmarkA": [0.002, 0.0021], "BenchmarkB": [level * x for x in shape]}
        write_run(Path(name, f"{i}.out"), tool(rounds))
    return name


def said(line):
    done = raftfast(*line.split(), cwd=Path.cwd())
    return done.returncode, " ".join((done.stdout + done.stderr).split())


@pytest.mark.sampled
@pytest.mark.parametrize("tool", TOOLS)
def test_every_command_judges_the_runs_of_every_tool(tool):
    folder("old", tool=tool)
    folder("noisy", (13.7, 20, 30), tool)
    folder("slow/platform", (13.9, 14, 14), tool)
    assert said("check old --save base.json")[0] == 0
    row = "BenchmarkB 10.0 ms 13.9 ms +39.0 %"
    for against in ("old/", "base.json"):
        assert check(measured=Path("noisy"), against=against, strict=True)
        code, text = said(f"check --measured slow --against {against} --verbose")
        assert code == 3
        assert "BREACHED metric before now change limit BenchmarkB min 10 ms 13.9 ms +39 %" in text
        assert "+15% OK BenchmarkA min 2 us 2 us 0.0 % +15%" in text
        assert "elections" not in text
        assert f"{row} slower slow BenchmarkA" in said(f"history {against} slow/")[1]
    assert f"verdict {row} slower" in said("compare old slow")[1]
    verdicts = [x["verdict"] for x in compare("slow", "old", "noisy").rows()]
    assert verdicts == ["same", "same", "lower", "undecided"]


def test_more_runs_decide_an_undecided_benchmark():
    code, text = said(f"check {folder('new', (13, 14, 15))} --against {folder('old')}")
    assert code == 0
    assert "add runs of both versions" in text
    old = folder("more-old", (10, 11, 12) * 2)
    assert said(f"check {folder('more-new', (13, 14, 15) * 2)} --against {old}")[0] == 3


@pytest.mark.parametrize(
    ("threshold", "code"),
    [
        ("mean<=+70%", 0),
        ("min<=1s", 3),  # An absolute limit leaves the default in force.
        ("p42<=+70%", 3),  # So does a limit that cannot be checked.
    ],
)
def test_only_a_limit_on_a_slowdown_replaces_the_default(threshold, code):
    old, new = folder("old"), folder("new", (20, 21, 22))
    assert check(measured=new, against=old, thresholds=threshold).exit_code == code


def test_the_band_is_the_tolerance_of_a_comparison():
    folder("old"), folder("new", (13, 13, 13))
    assert "is slower" not in said("compare old new")[1]
    assert "is slower in 1 of 2" in said("compare old new --band 1 --metrics min,mean")[1]


def verdict(*sides_ms):
    old, new = ([RunSummary.of([float(ms)]) for ms in side] for side in sides_ms)
    return judge_change(old, new, "min").verdict


@pytest.mark.slow
def test_more_runs_catch_more_slowdowns_without_more_false_alarms():
    random, caught = np.random.default_rng(1), []
    for size in (3, 4, 6, 12):
        noise = random.normal(0, 0.04, (500, 2, size)) + 0.5 * (random.random((500, 2, size)) < 0.2)
        false, true = (
            sum(verdict(old, factor * new) == "slower" for old, new in np.exp(noise))
            for factor in (1, 1.3)
        )
        assert false <= 5
        caught.append(true)
    assert all(fewer < more for fewer, more in pairwise(caught))


def test_flukes_in_a_long_series_decide_nothing():
    assert verdict([1] * 7 + [9], [1] + [2] * 7) == "slower"
    assert verdict([1] * 3 + [2] * 4, [2] * 3) == "undecided"


@pytest.mark.follows("--metrics p50")
def test_a_slower_median_fails_although_the_minimum_passes():
    folder("old"), folder("new", shape=(1, 2, 2, 2, 2))
    code, text = said("check new --against old")
    assert code == 3
    assert "Breached: p50 in BenchmarkB" in text
    assert said("check new --against old --threshold min<=+15%")[0] == 0
    assert "add --metrics p50" in said("compare old new")[1]
    assert "is slower in 1" in said("compare old new --metrics p50")[1]


@pytest.mark.parametrize(
    "new", [{"levels": [np.inf] * 3}, {"levels": (np.inf, 10, 10)}, {"shape": (1, 1, np.inf)}]
)
def test_failed_rounds_fail_the_check(new):
    folder("old"), folder("new", **new)
    code, text = said("check new --against old --save failed.json")
    assert code == 3
    assert "BenchmarkB failed in" in text
    assert "another column" not in text
    assert "new fails more often in 1 of 2" in said("compare old new")[1]
    assert history("old", "failed.json").trends[1].has_changed
    assert check(measured="old", against="failed.json")


def test_history_distinguishes_a_drift_from_a_step():
    versions = [folder(f"v{ms}", [ms] * 3) for ms in (10, 11, 12, 13, 20)]
    steady, drifting = history(*versions[:-1]).trends
    assert (steady.has_changed, drifting.is_drift, drifting.steps) == (False, True, [])
    assert history(*versions).trends[1].steps == [(4, 13, 20)]


@pytest.mark.parametrize(
    ("levels", "words"), [((10, 10), "fewer than 3 runs"), ((10, 10, 19), "shown a doubling")]
)
def test_too_few_runs_leave_the_check_incomplete(levels, words):
    verdict = check(measured=folder("new"), against=folder("old", levels), strict=True)
    assert verdict.exit_code == 4
    assert words in str(verdict)


def test_single_files_keep_their_exit_code_but_name_the_noise():
    folder("a", levels=(10, 11, 13), tool=autosave)
    lines = {
        "check a/2.out --against a/0.out": 3,
        "check a/2.out --against a": 0,
        "compare a/0.out a/2.out": 0,
        "compare a/0.out a/2.out --column BenchmarkB": 0,
        "history a/0.out a/2.out": 0,
    }
    for line, expected in lines.items():
        code, text = said(line)
        assert code == expected
        assert "run cannot tell a change from noise" in text
        assert "give a folder" in text
        assert "not be checked" not in text
    assert re.search(r"\+30 % \d+ to \d+ %", said("check a/2.out --against a/0.out")[1])


def test_an_autosave_is_described_and_stored_as_a_summary():
    folder("a", tool=autosave)
    assert "Times are means." in said("compare a/0.out a/2.out")[1]
    assert "--benchmark-save-data" in said("compare a/0.out paper --column BenchmarkB")[1]
    assert "--benchmark-save-data" in said("check a/0.out --against a/1.out --threshold p90<=1s")[1]
    check(measured="a/0.out", save="base.json")
    stored = json.loads(Path("base.json").read_text("utf-8"))
    (run,) = stored["benchmarks"]["BenchmarkB"]["method"].pop("runs")
    assert run["statistics_ms"] == pytest.approx(
        {"min": 10, "p50": 10.2, "mean": 10.3, "sd": 0.125**0.5}
    )
    Path("earlier.json").write_text(json.dumps(stored), "utf-8")
    assert check(measured="a", against="earlier.json").results[1].metric == "election_ms.mean"


@pytest.mark.parametrize(
    ("name", "content", "words"),
    [
        ("times.csv", "election_ms\n200\n210\n", "times.csv: is not the output of a benchmark"),
        ("cut.json", "", "cut.json: is empty"),
        ("inner/0.out", "", "inner: is a directory"),
        ("other.out", "BenchmarkB-8 \t1\t5 elect-ms/op\n", "differ in the metric"),
    ],
)
def test_a_folder_with_other_files_than_benchmark_runs_is_rejected(name, content, words):
    path = Path(folder("old"), name)
    path.parent.mkdir(exist_ok=True)
    path.write_text(content, "utf-8")
    Path("old/.hidden").touch()
    with pytest.raises(InputError, match=words):
        check(measured="old", save="base.json")


def test_a_folder_does_not_hide_a_preset():
    assert compare(folder("etcd"), folder("consul"), trials=10).paired
    assert compare("etcd", folder("slots"), trials=10).paired


@pytest.mark.slow
@pytest.mark.parametrize("line", ["check new --against old", "compare old new", "history old new"])
def test_every_format_names_the_benchmarks(line):
    folder("old"), folder("new", (20, 21, np.inf))
    for options in ("--format json", "--format csv", "--format md --report report.html"):
        code, text = said(f"{line} {options}")
        assert code == (3 if "check" in line else 0)
        assert "BenchmarkB" in text


def test_times_have_three_digits():
    texts = [*map(time_text, (4.5005e-5, 0.9996, 0.1, 99.96, 2e6, 3e-7))]
    assert texts == ["45.0 ns", "1.00 ms", "100 us", "100 ms", "2,000 s", "0.300 ns"]


@pytest.mark.parametrize("tool", TOOLS)
def test_compare_takes_the_benchmarks_of_one_file_as_its_sides(tool):
    shape = np.linspace(1, 1.1, 8)
    for run in range(3):
        write_run(f"both/{run}.out", tool({"BenchmarkA": 10 * shape, "BenchmarkB": 40 * shape}))
    for path in ("both/0.out", "both"):
        row = compare(path, metrics="mean").rows()[0]
        assert (row["ratio"], row["verdict"]) == (pytest.approx(4), "higher")
    with pytest.raises(InputError, match="add another file"):
        compare("both/0.out", column="BenchmarkB")
