"""What real benchmark suites do: rename, share names, crash, recalibrate and state little."""

import json
import re
from pathlib import Path

import pytest

from raftfast import InputError, check, compare, history
from tests.support.benchmark_files import TOOLS, autosave, go, hyperfine, pytest_json, write_run
from tests.support.command import raftfast

pytestmark = pytest.mark.usefixtures("in_tmp_path")


def folder(name, content, runs=3):
    for number in range(runs):
        write_run(Path(name, f"{number}.out"), content)
    return name


def file(name, content):
    write_run(name, content)
    return name


def said(line):
    done = raftfast(*line.split(), cwd=Path.cwd())
    return done.returncode, " ".join((done.stdout + done.stderr).split())


def rounds(**levels_ms):
    shape = (1, 1.01, 1.02, 1.03, 1.04, 1.05)
    return {f"Benchmark{name}": [ms * x for x in shape] for name, ms in levels_ms.items()}


@pytest.mark.sampled
@pytest.mark.parametrize("tool", TOOLS)
@pytest.mark.parametrize("write", [file, folder])
@pytest.mark.parametrize("names", ["A", "AB"])
def test_code_is_never_called_an_election_and_has_a_fitting_unit(tool, write, names):
    write("old", tool(rounds(**dict.fromkeys(names, 41e-6))))
    write("new", tool(rounds(**dict.fromkeys(names, 123e-6))))
    checked = "check --measured new --against old"
    lines = (
        f"{checked} --github --junit out.xml",
        f"{checked} --verbose --format md",
        "compare old new",
        "history old new",
    )
    for line in lines:
        text = said(line)[1]
        assert not re.search("election|leader", text), line
        assert re.search(r"12\d(\.\d+)? ns|in ns old", text), line
    assert "election" not in Path("out.xml").read_text("utf-8").replace('name="raftfast', "")


@pytest.mark.parametrize("write", [file, folder])
@pytest.mark.parametrize(
    "line", ["check --measured new --against old", "compare old new", "history old new"]
)
def test_failed_code_is_not_said_to_lack_a_leader(write, line):
    write("old", go(rounds(A=1)))
    write("new", go({"BenchmarkA": [1, 1, 1, 1] + 8 * [float("inf")]}))
    text = said(line)[1]
    assert "fail" in text
    assert not re.search("election|leader", text)


@pytest.mark.follows("or add --allow-missing")
def test_a_renamed_benchmark_has_two_rows_in_every_command():
    folder("old", go(rounds(A=1, Gone=2))), folder("new", go(rounds(A=1, Added=3)))
    compared = "BenchmarkGone 2.00 ms removed BenchmarkAdded 3.00 ms new"
    checked = "REMOVED metric before now BenchmarkGone min 2 ms NEW BenchmarkAdded min 3 ms"
    for line, table in [
        ("check --measured new --against old", checked),
        ("compare old new", compared),
        ("history old new", compared),
    ]:
        text = said(line)[1]
        assert table in text
        assert re.search("lacks? BenchmarkGone", text)
    assert said("check --measured new --against old")[0] == 4
    assert said("check --measured new --against old --allow-missing --strict")[0] == 0
    assert [x.verdict for x in history("old", "new").trends] == ["same", "removed", "new"]


def test_history_judges_a_late_benchmark_from_its_first_version():
    folder("v1", go(rounds(A=1, C=1))), folder("v2", go(rounds(A=1, B=2)))
    folder("v3", go(rounds(A=1, B=4)))
    text = said("history v1 v2 v3")[1]
    assert "is slower in 1 of 2 benchmarks. The last version lacks BenchmarkC." in text
    assert "BenchmarkB 2.00 ms 4.00 ms +100.0 % slower v3" in text
    assert "The first value of BenchmarkB is from v2." in text


def test_history_has_one_row_for_a_benchmark_unless_metrics_are_named():
    file("old", hyperfine(rounds(A=1, B=1))), file("new", hyperfine(rounds(A=1, B=2)))
    assert said("history old new")[1].count("BenchmarkB") == 1
    text = said("history old new --metrics p50,mean")[1]
    assert "BenchmarkB, p50" in text
    assert "BenchmarkB, mean" in text


def packages(**levels_ms):
    return "".join(f"pkg: example.org/{x}\n{go(rounds(A=ms))}" for x, ms in levels_ms.items())


@pytest.mark.parametrize("is_in_one_file", [True, False])
def test_equal_names_in_two_packages_are_never_pooled(is_in_one_file):
    for side, slow_ms in ("old", 9), ("new", 27):
        contents = [packages(json=slow_ms), packages(gob=0.2)]
        for number, content in enumerate(3 * (["".join(contents)] if is_in_one_file else contents)):
            write_run(f"{side}/{number}.txt", content)
    code, text = said("check --measured new --against old --strict")
    assert code == 3
    assert "example.org/json.BenchmarkA min 9 ms 27 ms +200 %" in text
    assert "Breached: min in example.org/json.BenchmarkA." in text


def test_a_namesake_in_a_new_package_does_not_rename_a_benchmark():
    folder("old", packages(json=9)), folder("new", packages(json=27, gob=0.2))
    assert check(measured="new", against="old").exit_code == 3


@pytest.mark.parametrize("write", [file, folder])
@pytest.mark.parametrize(
    "crash",
    [
        "BenchmarkA-8 \t--- FAIL: BenchmarkA-8\nBenchmarkB-8 \t--- FAIL: BenchmarkB-8\nFAIL\n",
        "--- FAIL: BenchmarkA-8\n    a_test.go:9: no\n--- FAIL: BenchmarkB-8\nFAIL\n",
    ],
)
def test_a_suite_of_go_that_fails_entirely_is_a_breach(write, crash):
    write("old", go(rounds(A=1, B=1))), write("new", f"goos: linux\n{crash}")
    assert check(measured="new", against="old").exit_code == 3


def calibrated(time_ns, iterations):
    document = pytest_json({"a": [time_ns / 1e6] * 5})
    document["benchmarks"][0]["stats"]["iterations"] = iterations
    return document


@pytest.mark.follows("add --benchmark-min-time=")
@pytest.mark.parametrize(
    ("old", "new", "code", "strict_code"),
    [
        ((350, 20), (490, 1), 0, 4),
        ((490, 1), (490, 20), 0, 4),  # The timer may hide a slowdown, too.
        ((350, 20), (490, 20), 3, 3),
        ((350, 20), (1900, 1), 3, 3),
        ((350, 20), (1800, 1), 0, 4),
    ],
)
def test_the_timer_leaves_unequal_iterations_undecided(old, new, code, strict_code):
    folder("old", calibrated(*old)), folder("new", calibrated(*new))
    assert check(measured="new", against="old", strict=True).exit_code == strict_code
    found, text = said("check --measured new --against old")
    assert found == code
    assert ("--benchmark-min-time=0.0005" in text) == (code == 0)


@pytest.mark.parametrize(
    ("iterations", "new_ns", "threshold", "code"),
    [
        (1000, 1490, (), 0),
        (1000, 1510, (), 3),
        (1000, 1300, "mean<=+20%", 3),
        (1000, 2500, "mean<=+200%", 0),
        (1, 1300, "mean<=+20%", 3),
        (1, 1300, "mean<=1.2us", 3),
    ],
)
def test_limits_apply_to_a_single_value(iterations, new_ns, threshold, code):
    file("old", f"BenchmarkA-8 \t{iterations}\t1000 ns/op\n")
    file("new", f"BenchmarkA-8 \t{iterations}\t{new_ns} ns/op\n")
    assert check(measured="new", against="old", thresholds=threshold).exit_code == code
    if not threshold:
        assert (compare("old", "new").rows()[-1]["verdict"] == "higher") == bool(code)
        assert history("old", "new").trends[0].has_changed == bool(code)


def test_a_single_round_may_double_by_chance():
    file("old", go({"BenchmarkA": [100]})), file("new", go({"BenchmarkA": [250]}))
    assert said("check --measured new --against old")[0] == 0
    assert said("check --measured new --against old --strict")[0] == 4
    assert not history("old", "new").trends[0].has_changed


@pytest.mark.parametrize(("factor", "code"), [(1.2, 0), (1.3, 3)])
@pytest.mark.parametrize("statistic", ["median", "min"])
def test_a_limit_on_a_stated_statistic_replaces_the_default(statistic, factor, code):
    file("old", autosave(rounds(A=4))), file("new", autosave(rounds(A=4 * factor)))
    limit = f"{statistic}<=+25%"
    assert check(measured="new", against="old", thresholds=limit).exit_code == code


def test_an_outlier_does_not_mask_the_breach_of_a_stated_mean():
    (
        file("old", autosave({"a": 20 * [10, 11]})),
        file("new", autosave({"a": 20 * [20, 22] + [4000]})),
    )
    assert check(measured="new", against="old").exit_code == 3


def test_stated_rounds_are_never_expanded():
    document = autosave(rounds(A=1, B=1))
    for record in document["benchmarks"]:
        record["stats"]["rounds"] = 10**12
    check(measured=file("one", document), save="base.json")
    assert Path("base.json").stat().st_size < 5000
    assert check(measured=folder("new", document), against="base.json").exit_code == 0


@pytest.mark.parametrize("write", [file, folder])
@pytest.mark.parametrize(
    "line", ["check --measured new --against old", "compare old new", "history old new"]
)
def test_every_command_names_different_machines(write, line):
    write("old", f"cpu: Laptop L2\n{go(rounds(A=1))}")
    write("new", f"cpu: Server S9\n{go(rounds(A=1))}")
    code, text = said(line)
    assert code == 0
    assert re.search(r"different machines \(Laptop L2 in .*; Server S9 in ", text)


@pytest.mark.follows("Remove the stray runs from the measured folder, or add --allow-changed")
def test_a_mixed_folder_is_named_in_the_message_and_the_annotation():
    folder("old", go(rounds(A=1))), folder("new", f"cpu: P\n{go(rounds(A=2))}")
    file("new/stray.out", f"cpu: Q\n{go(rounds(A=1))}")
    code, text = said("check --measured new --against old --github")
    assert code == 4
    assert re.search(r"::error title=raftfast check::mixed runs: .* 2 processors \(P, Q\)", text)
    assert "Remove the stray runs from the measured folder, or add --allow-changed" in text
    assert said("check --measured new --against old --allow-changed")[0] == 0


RATES = "ops_per_s ops_s ops/s req/s writes_per_sec commits_per_second elections_per_s MB_s qps"
VALUES = [4100 + 37 * i % 91 for i in range(12)]


def tables(heading):
    yield "a.csv", "\n".join([heading, *map(str, VALUES)])
    yield "a.json", json.dumps({heading: VALUES})
    yield "a.jsonl", "\n".join(json.dumps({heading: value}) for value in VALUES)
    yield "a.txt", "".join(f"BenchmarkA 9 {value} {heading}\n" for value in VALUES)


@pytest.mark.sampled
@pytest.mark.parametrize("heading", RATES.split())
@pytest.mark.parametrize("options", [{}, {"unit": "ms"}])
def test_a_rate_is_never_read_as_a_time(heading, options):
    for name, content in tables(heading):
        for column in None, heading:
            with pytest.raises(InputError, match=r"is a rate|is not a time") as caught:
                check(measured=file(name, content), column=column, save="base.json", **options)
            assert "--unit" not in str(caught.value)


@pytest.mark.parametrize("heading", RATES.split())
def test_a_rate_is_not_offered_beside_times(heading):
    lines = [f"{heading},first_ms,second_ms", *(f"{x},{x - 9},{x + 9}" for x in VALUES)]
    with pytest.raises(InputError, match="first_ms") as caught:
        check(measured=file("a.csv", "\n".join(lines)), save="base.json")
    assert heading not in str(caught.value)


@pytest.mark.parametrize(("names", "advice"), [("B", "--allow-changed"), ("CD", "--column")])
def test_the_advice_for_unmatched_names_depends_on_the_number_of_benchmarks(names, advice):
    file("old", go(rounds(A=1))), file("new", go(rounds(**dict.fromkeys(names, 1))))
    code, text = said("check --measured new --against old")
    assert code == 4
    assert advice in text


@pytest.mark.parametrize("tool", [hyperfine, autosave])
@pytest.mark.parametrize(
    ("new_ms", "verdict"),
    [(13, "slower"), (7, "faster"), (10, "same"), ((5, 15), "undecided")],
)
def test_history_judges_single_files_by_their_interval(tool, new_ms, verdict):
    steady = [1, 1.01, 0.99, 1.005] * 10
    levels = new_ms * 20 if isinstance(new_ms, tuple) else [new_ms] * 40
    file("old", tool({"a": [10 * x for x in steady]}))
    file("new", tool({"a": [ms * x for ms, x in zip(levels, steady, strict=True)]}))
    (trend,) = history("old", "new", metrics="mean").trends
    assert (trend.verdict, trend.title, trend.label) == (verdict, "a", "mean")


def test_history_names_more_and_fewer_failures():
    file("good", go({"BenchmarkA": [1, 2] * 10}))
    file("bad", go({"BenchmarkA": [1, 2, float("inf")] * 7}))
    for versions, verdict in (
        (("good", "bad"), "more failures"),
        (("bad", "good"), "fewer failures"),
    ):
        assert history(*versions, metrics="rate.censored").trends[0].verdict == verdict


def test_strict_needs_three_runs_with_the_limited_statistic():
    folder("old", hyperfine(rounds(A=1))), folder("new", hyperfine(rounds(A=1)))
    limited = {"measured": "new", "against": "old", "thresholds": "p95<=+15%", "strict": True}
    assert check(**limited).exit_code == 0
    document = hyperfine(rounds(A=1))
    document["results"][0]["exit_codes"] = [0, 0, 0, 0, 0, 1]
    file("old/0.out", document)
    assert check(**limited).exit_code == 4


def test_strict_does_not_accept_a_single_value():
    file("old", "BenchmarkA-8 \t1000\t1000 ns/op\n")
    file("new", "BenchmarkA-8 \t1000\t1010 ns/op\n")
    assert check(measured="new", against="old").exit_code == 0
    assert check(measured="new", against="old", strict=True).exit_code == 4
