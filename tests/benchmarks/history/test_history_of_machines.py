"""The history of a real project has several processors, moved tests and hundreds of benchmarks."""

import csv
import json
import math
import random
import re
from pathlib import Path

import pytest

from raftfast import check, history
from tests.support.benchmark_files import pytest_json, write_run
from tests.support.command import raftfast as command

pytestmark = [
    pytest.mark.usefixtures("in_tmp_path"),
    pytest.mark.filterwarnings("ignore::raftfast.Notice"),
]
SPEEDS = {"A": 1.0, "B": 0.6, "C": 1.5}


def raftfast(*words):
    return command(*words, cwd=Path())


def go_history(processors, factors, rounds=6, seed=0, noise=0.02):
    """Write a file for each processor. `factors` has each benchmark's cost in each version."""
    rng = random.Random(seed)
    for version, processor in enumerate(processors):
        lines = [f"cpu: {processor}"]
        for name, costs in factors.items():
            level_ns = 1000 * SPEEDS[processor] * costs[version] * rng.lognormvariate(0, noise)
            times_ns = (level_ns * rng.lognormvariate(0, 0.01) for _ in range(rounds))
            lines += (f"Benchmark{name}-2 \t1000\t{time_ns:.1f} ns/op" for time_ns in times_ns)
        Path(f"v{version}.txt").write_text("\n".join(lines), "utf-8")
    return [f"v{version}.txt" for version in range(len(processors))]


def doubling(at, size):
    return [1] * at + [2] * (size - at)


def main_trend(paths):
    return history(*paths, metrics="mean").trends[0]


@pytest.mark.parametrize(
    ("processors", "at", "steps", "changes"),
    [
        ("AAABBAAAA", 9, [], [3, 5]),
        ("AAABBAAAA", 7, [7], [3, 5]),
        ("AAABBAAAA", 5, [5], [3]),
        ("AAAACCCCC", 9, [], [4]),
        ("AAAAAABBB", 3, [3], [6]),
        ("AAAAAAAAC", 9, [], [8]),
    ],
)
def test_only_a_change_on_one_processor_is_a_step(processors, at, steps, changes):
    trend = main_trend(go_history(processors, {"Read": doubling(at, 9)}))
    assert [step.version for step in trend.steps] == steps
    assert [change.version for change in trend.processor_changes] == changes
    if processors.endswith("A"):
        assert trend.verdict == "slower" or not steps
    else:
        assert (trend.verdict, trend.is_comparable) == ("undecided", False)
    first = trend.converted_first or trend.points[0].value
    assert math.isnan(first) or trend.points[-1].value / first == pytest.approx(1 + len(steps), 0.1)


def test_a_history_without_a_link_between_its_processors_says_so():
    text = raftfast("history", *go_history("AAAAAABBB", {"Read": doubling(3, 9)})).stdout
    assert "no version ran on both, so the result is undecided" in " ".join(text.split())
    assert "On a single processor, BenchmarkRead changed." in " ".join(text.split())
    assert re.search(r"benchmark +last +verdict", text)


def test_processors_that_take_turns_allow_a_verdict():
    assert main_trend(go_history("AABABABAB", {"Read": doubling(5, 9)})).verdict == "slower"


@pytest.mark.parametrize("later", [[5.7, 7.3, 5, 6, 10, 5.7, 4.3], [2, 2, 9, 1, 5, 14, 3]])
@pytest.mark.parametrize("power", [1, -1])
def test_later_changes_do_not_hide_a_lasting_doubling(later, power):
    costs = [cost**power for cost in [1, 2, *later]]
    trend = main_trend(go_history("A" * 9, {"Read": costs}))
    assert trend.steps[0].version == 1


def test_the_headline_names_the_benchmark_that_slowed_down_most():
    costs = {"Less": [1, 2], "Most": [1, 5], "Faster": [9, 1]}
    text = raftfast("history", *go_history("AA", costs)).stdout
    assert "BenchmarkMost slowed down most." in " ".join(text.split())


@pytest.mark.slow
def test_most_steps_are_found_at_their_version_and_unchanged_code_has_few():
    planted = found = false_alarms = 0
    for seed in range(100):
        rng = random.Random(seed)
        places = rng.sample(range(1, 20), rng.randint(3, 5))
        factors = {place: rng.uniform(1.5, 3) ** rng.choice([1, -1]) for place in places}
        stepped = [math.prod(factors[at] for at in places if at <= i) for i in range(20)]
        costs = {"Same": [1] * 20, "Stepped": stepped}
        paths = go_history("A" * 20, costs, seed=seed, noise=0.03)
        same, changed = history(*paths, metrics="mean").trends
        planted += len(places)
        found += sum(step.version in places for step in changed.steps)
        false_alarms += bool(same.steps)
    assert found >= 0.88 * planted and false_alarms <= 5


def test_every_format_marks_a_change_of_the_processor():
    paths = go_history("AAABBAAAA", {"Read": doubling(4, 9)})
    trend = json.loads(raftfast("history", *paths, "--format", "json").stdout)["trends"][0]
    assert [change["index"] for change in trend["processor_changes"]] == [3, 5]
    assert [step["index"] for step in trend["steps"]] == [4]
    rows = csv.DictReader(raftfast("history", *paths, "--format", "csv").stdout.splitlines())
    marked = {row["version"] for row in rows if row["is_processor_change"].lower() == "true"}
    assert marked == {"v3.txt", "v5.txt"}
    for options in ([], ["--format", "md"]):
        text = " ".join(raftfast("history", *paths, *options).stdout.split())
        assert "2 changes that coincided with a processor change" in text


@pytest.mark.slow
@pytest.mark.parametrize("rounds", [1, 6])
def test_random_processors_hide_no_doubling_and_cause_no_step(rounds):
    false_steps = found = 0
    for seed in range(20):
        rng = random.Random(seed)
        at = rng.randrange(5, 25)
        factors = {"Same": [1] * 30, "Slow": doubling(at, 30)}
        paths = go_history(rng.choices("ABC", k=30), factors, rounds, seed)
        same, slow = history(*paths, metrics="mean").trends
        false_steps += bool(same.steps)
        found += any(abs(step.version - at) <= 2 for step in slow.steps)
    assert false_steps <= 1 and found >= 16


@pytest.mark.slow
def test_the_text_begins_with_the_largest_lasting_regression_and_counts_the_rest():
    factors = {f"Item{i}": [1, 1, 1, 9, 9, 9, 1, 1, 1, 3, 3, 3, 1, 1, 1] for i in range(30)}
    factors |= {"Small": [1] * 3 + [1.5] * 12, "Large": doubling(12, 15)}
    paths = go_history("A" * 15, factors)
    done = raftfast("history", *paths)
    lines = done.stdout.splitlines()
    rows = [line.split()[0] for line in lines if re.match(r"Benchmark\w+ +[\d.]+ [nu]s", line)]
    assert rows[:2] == ["BenchmarkLarge", "BenchmarkSmall"] and len(rows) <= 20
    assert next(x for x in lines if x.startswith("Step")).startswith("Step at v12.txt: BenchmarkLa")
    assert "leaves out 12 rows" in done.stdout
    assert len(done.stderr.splitlines()) == 1


@pytest.mark.slow
@pytest.mark.follows("--format md shows them")
def test_markdown_has_every_benchmark():
    paths = go_history("AAA", {f"Item{i}": [1, 1, 1] for i in range(21)})
    assert "--format md shows them" in raftfast("history", *paths).stdout
    assert raftfast("history", *paths, "--format", "md").stdout.count("BenchmarkItem") >= 21


def test_a_note_on_an_outlier_names_its_benchmark():
    paths = go_history("AAAAA", {"Open": doubling(2, 5), "Read": [1, 1, 3, 1, 1]})
    (note,) = (note for note in history(*paths).notes if "one-off outlier" in note)
    assert "BenchmarkRead in v2.txt" in note and "BenchmarkOpen in v2.txt" not in note


def pytest_run(path, levels_ms, **facts):
    rounds = {name: [level + i / 100 for i in range(9)] for name, level in levels_ms.items()}
    document = pytest_json(rounds)
    for record, name in zip(document["benchmarks"], rounds, strict=True):
        record["fullname"] = name
    write_run(path, document | facts)
    return path


def test_a_test_that_has_moved_is_the_same_benchmark_in_every_command():
    old = pytest_run("old.json", {"a.py::test_x": 10, "a.py::test_y": 10})
    new = pytest_run("new.json", {"app/a.py::test_x": 30, "app/a.py::test_y": 10})
    verdict = check(measured=new, against=old)
    assert verdict.exit_code == 3
    for words in (f"check {new} --against {old}", f"compare {old} {new}", f"history {old} {new}"):
        text = " ".join(raftfast(*words.split()).stdout.split())
        assert "in a.py and app/a.py count as one" in text
    assert {trend.verdict for trend in history(old, new).trends} <= {"slower", "same"}


@pytest.mark.parametrize(
    ("old", "new"),
    [(["a.py", "b.py"], ["c.py"]), (["a.py"], ["b.py", "c.py"]), (["a.py", "b.py"], ["b.py"])],
)
def test_a_name_that_is_not_unique_is_never_matched(old, new):
    def run(name, files):
        return pytest_run(name, {"z.py::test_z": 5} | {f"{file}::test_x": 10 for file in files})

    assert check(measured=run("new.json", new), against=run("old.json", old)).exit_code == 4


def test_the_runs_of_two_pythons_are_ordered_by_date_and_kept_apart():
    for day, level_ms in enumerate([10, 10, 10, 10, 20, 20, 20, 20], 1):
        for python, factor in (("3.9", 2), ("3.13", 1)):
            path = f"saved/{python}/000{day}.json"
            date = f"2026-01-0{day}T0{factor}:00:00"
            pytest_run(path, {"a.py::test_x": level_ms * factor}, datetime=date)
    found = history("saved", metrics="mean")
    (step,) = found.trends[0].steps
    assert found.versions[step.version].name == "3.13/0005.json"


def test_a_steady_processor_contradicts_the_steps_of_another():
    costs = [1] * 16
    costs[7] = costs[8] = 0.75  # Only B runs these two versions.
    trend = main_trend(go_history("ABABABABBABABABA", {"Read": costs}, noise=0.005))
    assert trend.steps == []


def write_summaries(levels_ms, commits):
    for number, (level_ms, commit) in enumerate(zip(levels_ms, commits, strict=True)):
        level_s = level_ms / 1000
        stats = {"min": 0.95 * level_s, "mean": level_s, "stddev": 0.07 * level_s, "rounds": 9000}
        run = {"commit_info": {"id": f"{commit:02}" * 20, "dirty": False}}
        write_run(f"runs/{number:04}.json", run | {"benchmarks": [{"name": "b", "stats": stats}]})
    return history("runs")


@pytest.mark.parametrize(
    ("levels_ms", "steps"), [([4.1, 4.26, 4.03, 4.19, 4.34], []), ([4.1, 4.2, 4, 8.3, 8.5], [3])]
)
def test_a_short_history_allows_for_the_noise_between_runs(levels_ms, steps):
    found = write_summaries(levels_ms, commits=range(5))
    assert [step.version for step in found.trends[0].steps] == steps


def test_a_rerun_does_not_turn_the_jumps_between_runners_into_steps():
    levels_ms = [2.4 if runner == "s" else 2.0 for runner in "fffssffsfssfsffsssffsffs"]
    found = write_summaries(levels_ms, commits=[1, *range(1, 24)])
    assert not any(trend.steps for trend in found.trends)
