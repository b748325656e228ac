"""A benchmark has one tolerance. Whether its rounds are elections only chooses their statistic."""

from pathlib import Path

import numpy as np
import pytest

import raftfast
from tests.support.benchmark_files import autosave, go, hyperfine, pytest_json, write_run
from tests.support.command import raftfast as run_cli

pytestmark = pytest.mark.usefixtures("in_tmp_path")

NAME = "BenchmarkVote"


def rounds(mean_ms, spread, size=400):
    """Return times with exactly this mean and this relative standard deviation."""
    even = np.linspace(-1, 1, size)
    return {NAME: list(mean_ms * (1 + spread * even / even.std(ddof=1)))}


def check(*arguments, new="new", old="old"):
    done = run_cli("check", "--measured", new, "--against", old, *arguments, cwd=Path.cwd())
    return done.returncode, " ".join(done.stdout.split())


def compared_verdicts():
    return {row["verdict"] for row in raftfast.compare("old", "new").rows()}


@pytest.mark.parametrize("tool", [pytest_json, autosave, go, hyperfine])
@pytest.mark.parametrize(("mean_ms", "spread"), [(21, 0.051), (19, 0.3), (2000, 0.1), (0.04, 0.1)])
@pytest.mark.parametrize(("factor", "is_slower"), [(1.1, False), (1.25, True)])
@pytest.mark.parametrize("name", ["", "/run"], ids=["files", "folders"])
def test_every_command_allows_the_same_slowdown(tool, mean_ms, spread, factor, is_slower, name):
    write_run(f"old{name}", tool(rounds(mean_ms, spread)))
    write_run(f"new{name}", tool(rounds(factor * mean_ms, spread)))
    code, report = check()
    assert code == (3 if is_slower else 0)
    assert "tolerance is 15 %" in report
    assert ("higher" in compared_verdicts()) == is_slower
    assert (raftfast.history("old", "new").trends[0].verdict == "slower") == is_slower


@pytest.mark.parametrize(("factor", "verdict"), [(1.28, "undecided"), (1.6, "slower")])
@pytest.mark.parametrize("name", ["", "/run"], ids=["files", "folders"])
def test_every_command_allows_a_single_mean_to_rise_by_half(factor, verdict, name):
    for side, time_ns in ("old", 100), ("new", 100 * factor):
        write_run(f"{side}{name}", f"{NAME}-8 \t1000\t{time_ns:.0f} ns/op\n")
    is_slower = verdict == "slower"
    assert check()[0] == (3 if is_slower else 0)
    assert compared_verdicts() - {"undecided"} == ({"higher"} if is_slower else set())
    (trend,) = raftfast.history("old", "new").trends
    assert trend.verdict == verdict
    assert is_slower or not trend.steps


@pytest.mark.parametrize(
    ("mean_ms", "spread", "are_elections"),
    [(21, 0.051, True), (19, 0.3, False), (2000, 0.049, False)],
)
def test_long_rounds_that_vary_are_represented_by_their_mean(mean_ms, spread, are_elections):
    for side in ("old", "new"):
        write_run(f"{side}/run", hyperfine(rounds(mean_ms, spread)))
    assert ("judged as elections" in check()[1]) == are_elections
    metric = raftfast.compare("old", "new").rows()[0]["metric"]
    assert metric == ("election_ms.mean" if are_elections else "election_ms.min")


@pytest.mark.follows("--threshold sets another")
def test_code_fails_beyond_its_tolerance_or_the_users_threshold():
    write_run("old", pytest_json(rounds(0.04, 0.1)))
    write_run("new", pytest_json(rounds(0.0412, 0.1)))
    assert check("--threshold", "mean<=1000")[0] == 0
    code, report = check("--threshold", "mean<=+0%")
    assert code == 3 and "default tolerance" not in report
    write_run("new", pytest_json(rounds(0.05, 0.1)))
    assert check()[0] == 3


def test_means_of_several_elections_are_elections():
    means_ms = rounds(200, 0.02, size=30)[NAME]
    for path in ("old/run", "new/run"):
        write_run(path, "".join(f"{NAME}-8 \t20\t{ms * 1e6:.0f} ns/op\n" for ms in means_ms))
    assert "judged as elections" in check()[1]


@pytest.mark.parametrize(("factor", "expected"), [(2.9, 0), (3.1, 3)])
def test_a_single_round_may_triple(factor, expected):
    write_run("old", go({NAME: [1200]}))
    write_run("new", go({NAME: [1200 * factor]}))
    assert check()[0] == expected


def test_folders_notice_split_votes_that_only_the_new_version_has():
    for run in range(3):
        steady_ms = rounds(200 + run, 0.01, size=50)[NAME]
        write_run(f"old/{run}", hyperfine({NAME: steady_ms}))
        write_run(f"new/{run}", hyperfine({NAME: steady_ms[:30] + [600] * 20}))
    code, report = check("--strict")
    assert code == 3 and "judged as elections" in report
    assert raftfast.compare("old", "new").rows()[0]["verdict"] == "higher"
    assert [trend.verdict for trend in raftfast.history("old", "new").trends] == ["slower"]


def test_memory_keeps_its_unit_and_gets_the_tolerance_of_code():
    for path, size in ("old", 4096), ("same", 4600), ("new", 4800):
        write_run(path, f"{NAME}-8 \t1000\t50 ns/op\t{size} B/op\t0 allocs/op\n")
    assert check("--column", "B/op", new="same")[0] == 0
    assert check("--column", "allocs/op")[0] == 0
    code, report = check("--column", "B/op")
    assert code == 3 and "4096 B/op 4800 B/op" in report and "slower" not in report


@pytest.mark.slow
@pytest.mark.parametrize("function", [raftfast.history, raftfast.compare])
def test_plots_show_memory_in_its_unit(function):
    for path, size in ("old", 4096), ("new", 7680):
        write_run(path, "".join(f"{NAME}-8 \t1\t50 ns/op\t{size + i} B/op\n" for i in range(9)))
    function("old", "new", column="B/op").plot("plot.svg")
    drawn = Path("plot.svg").read_text("utf-8")
    assert "(B/op" in drawn and "(ms" not in drawn and "time (" not in drawn


def named_values(values_ms):
    return [{"name": name, "unit": "ms", "value": ms} for name, ms in values_ms.items()]


def test_named_values_are_separate_benchmarks():
    write_run("old", named_values({"failover": 1900, "write": 2, "snapshot": 300}))
    write_run("new", named_values({"failover": 5700, "write": 2, "snapshot": 300}))
    code, report = check()
    assert code == 3 and "Breached: mean in failover." in report


def test_named_values_that_count_their_trials_are_elections():
    for path, mean_ms in ("old", 200), ("new", 220):
        times_ms = rounds(mean_ms, 0.2)[NAME]
        write_run(path, named_values({f"run {i}": ms for i, ms in enumerate(times_ms, 1)}))
    code, report = check()
    assert code == 3 and "in measured elections" in report


@pytest.mark.parametrize(
    ("content", "remedy"),
    [
        ('window.BENCHMARK_DATA = {"entries": {}}', "split it into runs"),
        ({"result_columns": ["result"], "results": {"time_vote": [[1.0]]}}, "use asv compare"),
    ],
)
def test_the_histories_of_other_tools_are_refused_by_name(content, remedy):
    write_run("other.json", content)
    with pytest.raises(raftfast.InputError, match=remedy):
        raftfast.check(measured="other.json", save="baseline.json")


def test_a_folder_of_plain_files_is_pooled():
    for folder, mean_ms in ("old", 1900), ("new", 2500):
        for run in range(3):
            times_ms = rounds(mean_ms + run, 0.1, size=5)[NAME]
            write_run(f"{folder}/{run}.csv", "\n".join(["election_ms", *map(str, times_ms)]))
    assert check()[0] == 3
    assert [side.trials for side in raftfast.compare("old", "new").sides] == [15, 15]
    write_run("new/run.txt", go(rounds(2500, 0.1)))
    with pytest.raises(raftfast.InputError, match="move it out of the folder"):
        raftfast.check(measured="new", against="old")


@pytest.mark.parametrize(("factor", "expected"), [(1.1, 0), (1.6, 3)])
def test_the_median_of_code_is_checked_if_its_mean_is_off(factor, expected):
    write_run("old", pytest_json(rounds(5, 0.02)))
    write_run("new", pytest_json(rounds(5 * factor, 0.02)))
    assert check("--threshold", "mean=off")[0] == expected


@pytest.mark.parametrize("pattern", ["election {}", "election {:02}", "raft10 trial {:03}"])
def test_names_that_count_the_trials_are_elections(pattern):
    for side, mean_ms in ("old", 1000), ("new", 1500):
        times_ms = enumerate(rounds(mean_ms, 0.1, size=30)[NAME], 1)
        records = [{"name": pattern.format(i), "unit": "ms", "value": ms} for i, ms in times_ms]
        del records[6]  # This trial has failed.
        write_run(side, sorted(records, key=lambda record: record["name"]))
    assert check()[0] == 3


@pytest.mark.parametrize(("size", "expected"), [(2, 0), (3, 3), (9, 3)])
def test_a_tenfold_median_of_three_stated_rounds_is_a_breach(size, expected):
    for side, median_s in ("old", 0.002), ("new", 0.02):
        stats = {"rounds": size, "iterations": 1, "min": 0.0019, "stddev": 0.3 * median_s}
        stats |= {"q1": 0.96 * median_s, "median": median_s, "q3": 1.1 * median_s, "mean": median_s}
        write_run(side, {"benchmarks": [{"name": NAME, "stats": stats}]})
    assert check("--threshold", "min<=+10%")[0] == expected
