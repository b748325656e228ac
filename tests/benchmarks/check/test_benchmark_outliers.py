"""One very slow round hides no slowdown and fakes no gain, in any format of benchmarks."""

import csv
import itertools
import random
from pathlib import Path

import pytest

import raftfast
from tests.support.command import raftfast as run_command
from tests.support.examples import examples
from validation.cases.sabotage_formats import TOOLS, VICTIM


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def write(name, tool, rng, slowdown=1.0, cold=None, at=0):
    times_ms = [60 * slowdown * rng.uniform(0.92, 1.08) for _ in range(10)]
    times_ms[at] *= cold or 1
    Path(name).write_text(TOOLS[tool]({VICTIM: times_ms}), encoding="utf-8")


def run(*words):
    done = run_command(*words, "-q", cwd=Path.cwd())
    return done.returncode, " ".join(done.stdout.split())


@pytest.mark.sampled
@pytest.mark.parametrize("cold", [2, 3, 18])
@pytest.mark.parametrize("side", ["old", "new"])
@pytest.mark.parametrize("tool", TOOLS)
def test_a_cold_round_hides_no_slowdown(tool, side, cold):
    rng = random.Random(f"{tool} {side} {cold}")
    at = rng.choice([0, 0, 6])
    write("old", tool, rng, cold=cold if side == "old" else None, at=at)
    write("new", tool, rng, 1.5, cold=cold if side == "new" else None, at=at)
    code, text = run("check", "--measured", "new", "--against", "old")
    assert code == 3
    assert ("1 outlier" in text) == (side == "old")
    for command in ("compare", "history"):
        _, text = run(command, "old", "new")
        assert "slower" in text and "faster" not in text, text
        assert "1 outlier" in text and f"{side})." in text


@pytest.mark.slow
@pytest.mark.parametrize("cold", [(None, None), (18, None), (None, 18), (3, 3)])
def test_unchanged_code_rarely_fails_with_or_without_a_cold_round(cold):
    rng = random.Random(str(cold))
    pairs = examples(250)
    alarms = 0
    for _ in range(pairs):
        tool = rng.choice(list(TOOLS))
        write("old", tool, rng, cold=cold[0])
        write("new", tool, rng, cold=cold[1])
        alarms += run("check", "--measured", "new", "--against", "old")[0] == 3
    assert alarms <= 0.03 * pairs + 3 * (0.03 * pairs) ** 0.5


@pytest.mark.sampled
@pytest.mark.parametrize("tool", TOOLS)
def test_a_slow_round_stays_in_the_mean_if_the_other_side_has_several(tool):
    for name, slow in [("old", 1), ("new", 5)]:
        times_ms = [400 if at < slow else 60 + at % 3 for at in range(30)]
        Path(name).write_text(TOOLS[tool]({VICTIM: times_ms}), encoding="utf-8")
    for words in ["check --measured new --against old", "compare old new", "history old new"]:
        code, text = run(*words.split())
        assert code == 0 and "outlier" not in text, text


@pytest.mark.sampled
@pytest.mark.parametrize("tool", TOOLS)
def test_much_slower_versions_keep_no_cold_round_in_the_mean(tool):
    rng = random.Random(tool)
    write("a", tool, rng, cold=4)
    write("b", tool, rng, 1.5)
    for name in "cde":
        write(name, tool, rng, 30)
    assert "1 outlier" in run("history", *"abcde")[1]


@pytest.mark.sampled
@pytest.mark.parametrize("tool", TOOLS)
def test_a_fast_round_of_the_new_file_keeps_no_cold_round_in_the_baseline(tool):
    rng = random.Random(tool)
    write("old", tool, rng, cold=10)
    write("new", tool, rng, 1.9, cold=0.15)
    code, text = run("check", "--measured", "new", "--against", "old")
    assert code == 3 and "1 outlier" in text, text


@pytest.mark.parametrize(
    ("new_ms", "is_left_out"), [([200, 60, 61, 59], False), ([90, 91, 92, 93], True)]
)
def test_a_short_file_with_a_cold_round_keeps_the_cold_round_of_the_baseline(new_ms, is_left_out):
    Path("old").write_text(TOOLS["go"]({VICTIM: [200, 60, 61, 59, 60]}), encoding="utf-8")
    Path("new").write_text(TOOLS["go"]({VICTIM: new_ms}), encoding="utf-8")
    code, text = run("check", "--measured", "new", "--against", "old")
    assert ("1 outlier" in text) == is_left_out
    assert code == (3 if is_left_out else 0)


def test_a_slow_election_in_a_table_stays_in_the_mean():
    compared = raftfast.compare([60.0] * 4 + [61.0] * 5 + [1000.0], [62.0, 63.0] * 5)
    assert "outlier" not in str(compared)


def test_an_absolute_threshold_counts_the_outlier():
    rng = random.Random(1)
    write("old", "go", rng, cold=2)
    write("new", "go", rng, cold=30)
    arguments = "--measured", "new", "--against", "old", "--threshold", "mean <= 70", "--strict"
    assert run("check", *arguments)[0] == 4


@pytest.mark.parametrize(("rounds", "is_left_out"), [(4, False), (5, True)])
def test_an_outlier_needs_four_other_rounds(rounds, is_left_out):
    times_ms = [60, 61, 59, 60.5, 60][:rounds]
    Path("old").write_text(TOOLS["hyperfine"]({VICTIM: times_ms}), encoding="utf-8")
    Path("new").write_text(TOOLS["hyperfine"]({VICTIM: [600, *times_ms[1:]]}), encoding="utf-8")
    assert ("leave out 1 outlier" in run("compare", "old", "new")[1]) == is_left_out


def csv_rows(*words):
    done = run_command(*words, "--format", "csv", "-q", cwd=Path.cwd())
    return list(csv.DictReader(done.stdout.splitlines()))


@pytest.mark.sampled
@pytest.mark.parametrize("tool", TOOLS)
def test_only_the_mean_of_a_history_leaves_out_a_round_in_any_order_of_the_metrics(tool):
    rng = random.Random(tool)
    write("old", tool, rng)
    write("new", tool, rng, cold=500)
    found = []
    for metrics in itertools.permutations(["mean", "max", "p50"]):
        rows = csv_rows("history", "old", "new", "--metrics", ",".join(metrics))
        found.append({(row["metric"], row["version"]): row for row in rows})
    assert all(rows == found[0] for rows in found)
    compared = {row["metric"]: row for row in csv_rows("compare", "old", "new")}
    mean_ms = float(found[0]["election_ms.mean", "new"]["value"])
    assert mean_ms == pytest.approx(float(compared["election_ms.mean"]["value"]))
    assert mean_ms < 70
    if longest := found[0].get(("election_ms.max", "new")):  # Some tools list no rounds.
        assert float(longest["value"]) > 25_000


@pytest.mark.sampled
@pytest.mark.parametrize("names", [[VICTIM], [VICTIM, "BenchmarkOther"]])
@pytest.mark.parametrize("form", ["json", "csv"])
@pytest.mark.parametrize(
    "words", ["compare old new", "history old new", "check --measured new --against old"]
)
@pytest.mark.parametrize("tool", ["go", "hyperfine", "pytest"])
def test_stderr_names_the_round_that_json_and_csv_leave_out(tool, words, form, names):
    def stderr(first_ms):
        for name, times_ms in [("old", [first_ms]), ("new", [60])]:
            rounds = dict.fromkeys(names, times_ms + [59, 60, 61] * 3)
            Path(name).write_text(TOOLS[tool](rounds), encoding="utf-8")
        return run_command(*words.split(), "--format", form, "-q", cwd=Path.cwd()).stderr

    assert stderr(30_000).count(f"the means leave out {len(names)} outlier") == 1
    assert "outlier" not in stderr(60)
