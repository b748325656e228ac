"""`raftfast compare`: scenarios, points of a sweep and measured failovers."""

import csv
import io
import json
import re
from pathlib import Path

import pytest

from raftfast import Scenario, run, sweep
from raftfast.api import compare as api
from raftfast.cli import main
from tests.support.command import raftfast, without_advice

REGIONS = """\
0,68,144,210,80
68,0,90,150,140
144,90,0,70,220
210,150,70,0,170
80,140,220,170,0
"""


@pytest.fixture
def here(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A working directory with scenarios and five regions."""
    monkeypatch.chdir(tmp_path)
    Path("regions.csv").write_text(REGIONS, "utf-8")
    Path("lan.toml").write_text("[network]\nlatency_ms = { uniform = [0.2, 1] }\n", "utf-8")
    Path("before.toml").write_text("trials = 300\nseed = 5\n", "utf-8")
    Path("after.toml").write_text(
        "trials = 77\n[network]\nlatency_ms = { uniform = [1, 7] }\n", "utf-8"
    )
    return tmp_path


def compare(capsys: pytest.CaptureFixture[str], *words: str, code: int = 0) -> str:
    """The stdout of the command; its stderr may only say what was read."""
    assert main(["compare", *words, "--progress", "none"]) == code
    out, err = capsys.readouterr()
    assert (
        re.sub(r"raftfast: \S+: read [\d,]+ (time value|place)s\b.*\n", "", without_advice(err))
        == ""
    )
    return out


def document(capsys: pytest.CaptureFixture[str], *words: str) -> dict:
    out = compare(capsys, *words, "--format", "json")
    return json.loads(out, parse_constant=pytest.fail)


# Which scenarios are compared.


def test_presets_are_compared_across_five_regions_in_a_builtin_scenario(here, capsys):
    matrix = "network.matrix_rtt_ms=regions.csv"
    words = ["--scenario", "leader-crash", "-p", matrix, "-n", "400"]
    found = document(capsys, "etcd-3.4", "etcd-3.5", "consul", *words)
    assert [side["name"] for side in found["sides"]] == ["etcd-3.4", "etcd-3.5", "consul"]
    assert (found["reference"], found["trials"], found["paired"]) == ("etcd-3.4", 400, True)
    for side in found["sides"]:
        scenario = Scenario.preset(side["name"], (matrix,)).under("leader-crash", (matrix,))
        assert side["digest"] == run(scenario, trials=400).digest


@pytest.mark.slow
def test_a_file_applies_to_every_preset_and_a_preset_to_every_file(here, capsys):
    over = document(capsys, "etcd-3.4", "consul", "--file", "lan.toml", "-n", "50")
    varied = document(capsys, "lan.toml", "-L", "preset=etcd-3.4,consul", "-n", "50")
    expected = [
        run(Scenario.load("lan.toml", preset=name), trials=50).digest
        for name in ("etcd-3.4", "consul")
    ]
    assert [side["digest"] for side in over["sides"]] == expected
    assert [side["digest"] for side in varied["sides"]] == expected
    below = document(capsys, "lan.toml", "before.toml", "--preset", "consul", "-n", "50")
    assert below["sides"][0]["digest"] == expected[1]


def test_options_choose_the_reference_and_the_seed_of_all_sides(here, capsys):
    found = document(capsys, "before.toml", "after.toml", "--reference", "after.toml", "-s", "2")
    assert found["reference"] == "after.toml"
    assert {(side["trials"], side["seed"]) for side in found["sides"]} == {(77, 2)}


@pytest.mark.slow
def test_lists_vary_one_scenario_in_every_combination(here, capsys):
    lists = ["-L", "timeouts.timer=redraw,keep", "-L", "cluster.nodes=3,5"]
    found = document(capsys, "lan.toml", *lists, "-n", "50")
    assert [side["name"] for side in found["sides"]] == [
        "timeouts.timer=redraw, cluster.nodes=3",
        "timeouts.timer=redraw, cluster.nodes=5",
        "timeouts.timer=keep, cluster.nodes=3",
        "timeouts.timer=keep, cluster.nodes=5",
    ]
    one = document(capsys, "-L", "cluster.nodes=3,5,7", "--reference", "5", "-n", "50")
    assert one["reference"] == "cluster.nodes=5"
    files = document(capsys, "-L", "file=before.toml,after.toml", "-n", "50")
    assert [side["name"] for side in files["sides"]] == ["file=before.toml", "file=after.toml"]


# Output.


@pytest.mark.usefixtures("cold_start")
def test_the_table_says_who_is_best_and_by_how_much(here, capsys):
    out = compare(capsys, "before.toml", "after.toml", "-n", "2000")
    assert out.startswith("before.toml and after.toml: 5 servers, cold start, election timeout ")
    assert "2,000 trials each, seed 5" in out and "unpaired" not in out
    lines = out.splitlines()
    assert all(len(line) <= 80 for line in lines)
    (mean,) = (line for line in lines if line.startswith("election_ms.mean"))
    assert mean.endswith("% slower")
    markdown = compare(capsys, "before.toml", "after.toml", "-n", "2000", "--format", "md")
    again = markdown.partition("To repeat:\n")[2].replace("\\\n", "").split()
    assert again[:2] == ["raftfast", "compare"]
    assert compare(capsys, *again[2:]) == out


def test_every_metric_is_in_the_json_and_the_csv(here, capsys):
    found = document(capsys, "before.toml", "after.toml")
    rows = list(
        csv.DictReader(io.StringIO(compare(capsys, "before.toml", "after.toml", "--format", "csv")))
    )
    assert [row["metric"] for row in rows] == [row["metric"] for row in found["comparisons"]]
    assert len(rows) > 20
    for row, expected in zip(rows, found["comparisons"], strict=True):
        assert row["verdict"] == expected["verdict"]
        assert float(row["p_corrected"]) == expected["p_corrected"]
        ends = [float(row[name]) if row[name] else None for name in ("ci95_low", "ci95_high")]
        assert ends == expected["ci95"]


def test_only_the_requested_metrics_are_compared(here, capsys):
    words = ["before.toml", "after.toml", "--metrics", "rate,election_ms.p50"]
    found = document(capsys, *words)
    metrics = [row["metric"] for row in found["comparisons"]]
    assert metrics[0] == "election_ms.p50"
    assert len(metrics) == 5
    out = compare(capsys, *words)
    assert "censored (%)" in out
    assert "more metrics" not in out
    everything = compare(capsys, "before.toml", "after.toml", "--metrics", "all")
    assert "first_term_candidates.mean" in everything


@pytest.mark.usefixtures("cold_start")
def test_markdown_has_the_finding_and_a_table(here, capsys):
    out = compare(capsys, "before.toml", "after.toml", "--format", "md")
    lines = out.splitlines()
    assert lines[0].startswith("**With after.toml instead of before.toml, elections ")
    head = lines.index("|  | before.toml | after.toml | difference (95 %) | p | verdict |")
    assert set(lines[head + 1]) == set("|- :")
    assert lines[head + 2].startswith("| `election_ms.mean` | ")
    assert all(line.count(" | ") == 5 for line in lines[head : head + 4])
    assert lines[-1] == "    raftfast compare before.toml after.toml -n 300 -s 5"


def test_markdown_of_three_sides_has_a_column_for_each_metric(here, capsys):
    more = compare(capsys, "paper", "etcd-3.5", "consul", "-n", "400", "--format", "md")
    assert more.startswith("**paper has the shortest election time (mean")
    assert "|  | `election_ms.mean` | difference (95 %) | verdict | `election_ms.p99` |" in more
    assert "| `messages.mean` | `rate.split_first_term` (%) |" in more


@pytest.mark.usefixtures("cold_start")
def test_variants_are_labelled_with_their_values(here, capsys):
    labels = compare(capsys, "-L", "cluster.nodes=3,5", "-n", "300")
    assert labels.startswith("2 variants of cluster.nodes: cold start, election timeout ")
    assert "nodes=5 instead of nodes=3" in labels


@pytest.mark.parametrize(
    ("band", "verdicts"),
    [("0", {"lower", "higher", "undecided"}), ("900", {"same"})],
)
def test_differences_within_the_band_are_equal(here, capsys, band, verdicts):
    words = ["before.toml", "after.toml", "-n", "3000", "--metrics", "election_ms.mean,messages"]
    found = document(capsys, *words, "--band", band, "-q")
    assert found["band"] == float(band) / 100
    assert {row["verdict"] for row in found["comparisons"]} <= verdicts


def test_holm_corrects_p_values_more_strictly_than_benjamini_hochberg(here, capsys):
    ps = {
        name: [
            row["p_corrected"]
            for row in document(capsys, "before.toml", "after.toml", "--correction", name)[
                "comparisons"
            ]
        ]
        for name in ("holm", "bh", "none")
    }
    assert all(x >= y >= z for x, y, z in zip(*ps.values(), strict=True))
    assert ps["holm"] != ps["bh"] != ps["none"]


def test_the_report_counts_the_corrected_rows(here, capsys):
    words = ["before.toml", "after.toml", "--metrics", "all"]
    found = document(capsys, *words)
    rows = found["comparisons"]
    # If no trials differ, p is 1; Holm multiplies the smallest p by the number of other rows.
    least = min((row for row in rows if row["p"] > 0), key=lambda row: row["p"])
    before = sum(row["p"] == 0 for row in rows)
    assert least["p_corrected"] == pytest.approx((found["tests"] - before) * least["p"])
    assert 1 < found["tests"] < len(rows)


def test_equal_scenarios_need_no_correction(here, capsys):
    Path("again.toml").write_text(Path("before.toml").read_text("utf-8"), "utf-8")
    words = ["before.toml", "again.toml"]
    assert document(capsys, *words)["tests"] == 0
    said = " ".join(compare(capsys, *words).split())
    assert "give identical results" in said


@pytest.mark.slow
def test_until_decided_adds_trials(here, capsys):
    words = ["before.toml", "-L", "network.latency_ms={uniform=[1,5]},{uniform=[1,9]}"]
    words += ["--band", "0", "--metrics", "election_ms.p99.9"]
    assert document(capsys, *words)["comparisons"][0]["verdict"] == "undecided"
    found = document(capsys, *words, "--until", "decided", "--max-trials", "1e5")
    assert found["looks"]["done"] > 1
    assert found["trials"] == 300 * 2 ** (found["looks"]["done"] - 1)
    assert found["comparisons"][0]["verdict"] == "higher"
    out = compare(capsys, *words, "--until", "decided", "--max-trials", "1e5", "--format", "md")
    assert "-n 300 -s 5" in out


# Points of a sweep.


@pytest.fixture(scope="module")
def results(tmp_path_factory: pytest.TempPathFactory) -> str:
    path = tmp_path_factory.mktemp("sweep") / "results.db"
    axes = {"network.loss": [0.0, 0.2], "timeouts.timer": ["redraw", "keep"]}
    spec = {"name": "s", "trials": 200, "sweep": axes}
    sweep(spec, path, executor="threads").close()
    return str(path)


@pytest.mark.slow
def test_points_of_a_sweep_can_be_compared(here, capsys, results):
    found = document(capsys, results, "--by", "network.loss")
    assert (found["by"], found["reference"], found["paired"]) == ("network.loss", "0.0", False)
    groups = [row["group"]["timeouts.timer"] for row in found["comparisons"]]
    assert set(groups) == {"redraw", "keep"}
    rows = compare(capsys, results, "--by", "network.loss", "--format", "csv").splitlines()
    assert rows[0].startswith("timeouts.timer,name,metric,reference,")
    assert len(rows) == 1 + len(groups) + len(found["averages"])
    out = compare(capsys, results, "--by", "network.loss")
    assert "each, unpaired" in out
    assert "averages over 2 groups of points" in " ".join(out.split())
    assert all(len(line) <= 80 for line in out.splitlines() if results not in line)
    assert "timeouts.timer = keep" in compare(
        capsys, results, "--by", "network.loss", "--format", "md"
    )


# Measured failovers.


@pytest.fixture
def failovers(here: Path) -> str:
    times = run(Scenario.preset("etcd-3.5"), trials=200, seed=9).samples["election_ms"] + 60
    Path("failovers.csv").write_text(
        "failover_ms\n" + "\n".join(f"{x:.3f}" for x in times) + "\n", "utf-8"
    )
    return "failovers.csv"


@pytest.mark.slow
def test_measured_failovers_are_compared_with_a_simulation(failovers, capsys):
    words = ["--measured", failovers, "etcd-3.5", "-n", "2000"]
    found = document(capsys, *words)
    assert (found["measured"], found["simulated"]) == (200, 2000)
    assert [row["name"] for row in found["quantiles"]] == ["p10", "p50", "p90", "p99"]
    assert 0 < found["p"] < 0.05
    out = compare(capsys, *words)
    assert "ms longer" in " ".join(out.split())
    assert "Kolmogorov-Smirnov distance" in out
    assert all(len(line) <= 80 for line in out.splitlines())
    rows = list(csv.DictReader(io.StringIO(compare(capsys, *words, "--format", "csv"))))
    assert [row["quantile"] for row in rows] == ["p10", "p50", "p90", "p99", "ks"]
    assert float(rows[-1]["p"]) == found["p"]
    assert compare(capsys, *words, "--format", "md").startswith("**The measured times differ")


@pytest.mark.slow
def test_compare_finds_the_preset_and_settings_that_fit_measured_failovers_best(failovers, capsys):
    words = ["--measured", failovers, "-n", "2000"]
    found = document(capsys, *words, "consul", "etcd-3.5", "nomad")
    assert found["scenario"] == "etcd-3.5"
    assert [row["scenario"] for row in found["ranking"]] == ["etcd-3.5", "nomad", "consul"]
    assert found["ranking"][0]["p"] == found["p"]
    words += ["etcd-3.5", "-L", "election-timeout=500,1000,2000"]
    assert "The best fit is election-timeout=1000. " in compare(capsys, *words).replace("\n", " ")
    assert "| election-timeout=2000 |" in compare(capsys, *words, "--format", "md")


# Measured elections, before and after a change.


@pytest.fixture
def two_files(here: Path) -> list[str]:
    times = run(Scenario.preset("etcd-3.5"), trials=600, seed=9).samples["election_ms"]
    rows = [f"{i},n1,{x:.3f}" for i, x in enumerate([*times[:300], *(1.08 * times[300:])])]
    for name, part in (("before.csv", rows[:300]), ("after.csv", rows[300:])):
        Path(name).write_text("run,leader,elapsed (ms)\n" + "\n".join(part) + "\n", "utf-8")
    return ["before.csv", "after.csv"]


@pytest.mark.slow
def test_two_files_of_measured_elections_can_be_compared(two_files, capsys):
    out = compare(capsys, *two_files)
    words = " ".join(out.split())
    assert re.search(r"after.csv is \d+ % slower than before.csv \(95 % interval: \d+ to", words)
    assert "At p99" not in words
    assert "█" in out
    assert all(len(line) <= 80 for line in out.splitlines())
    assert compare(capsys, "--measured", *two_files) in out
    found = document(capsys, *two_files)
    assert found["reference"] == {"file": "before.csv", "elections": 300, "without_leader": 0}
    (other,) = found["others"]
    assert [row["metric"] for row in other["metrics"]] == [
        f"election_ms.{name}" for name in ("p10", "p50", "p90", "p95", "p99", "mean")
    ]
    assert other["metrics"][1]["verdict"] == "higher"
    rows = list(csv.DictReader(io.StringIO(compare(capsys, *two_files, "--format", "csv"))))
    assert [float(row["ratio"]) for row in rows] == [row["ratio"] for row in other["metrics"]]
    assert compare(capsys, *two_files, "--format", "md").startswith("**At the median, after")


def test_undecided_results_and_leaderless_elections_are_reported(two_files, capsys):
    lines = Path("after.csv").read_text("utf-8").splitlines()
    lines[3] = "3,,timeout"
    Path("few.csv").write_text("\n".join(lines[:11]), "utf-8")
    out = " ".join(compare(capsys, "before.csv", "few.csv").split())
    assert "1 of 10 against 0 of 300, which may be due to chance" in out
    assert "few.csv: 10 elections, 1 without a leader " in out
    assert re.search(r" over [\d.]+ 0.00 % █+ 10.00 %", out)


@pytest.mark.slow
def test_several_files_against_a_scenario_are_all_used(two_files, capsys):
    alone = document(capsys, "--measured", "after.csv", "etcd-3.5", "-n", "500")
    both = document(capsys, *two_files, "etcd-3.5", "-n", "500")
    assert [one["measured_file"] for one in both] == two_files
    assert both[1] == alone
    out = compare(capsys, "--measured", "before.csv", "--measured", "after.csv", "etcd-3.5")
    assert out.count("Kolmogorov-Smirnov") == 2
    rows = list(
        csv.DictReader(
            io.StringIO(compare(capsys, *two_files, "etcd-3.5", "-n", "500", "--format", "csv"))
        )
    )
    assert [row["file"] for row in rows[::5]] == two_files


def test_elections_without_a_time_are_mentioned_if_a_scenario_is_compared(here, capsys):
    Path("some.csv").write_text("leader,failover_ms\na,1200\nb,\nc,1300\n", "utf-8")
    assert main(["compare", "some.csv", "etcd-3.5", "-n", "9", "--format", "json"]) == 0
    out, err = capsys.readouterr()
    assert json.loads(out)["measured"] == 2
    assert "some.csv: 1 of 3 elections have no time and are left out" in err


@pytest.mark.slow
def test_two_files_have_a_plot(two_files, capsys):
    pytest.importorskip("matplotlib")
    compare(capsys, *two_files, "--plot", "both.svg", "--report", "both.html")
    assert Path("both.svg").stat().st_size > 1000
    assert "after.csv is " in Path("both.html").read_text("utf-8")


# Errors and interrupts.

BAD = {
    "nothing": ([], "give at least two presets or scenario files"),
    "one": (["paper"], "paper: nothing to compare it with; add another"),
    "preset": (["paper", "papre"], "papre: neither a preset nor a file; did you mean"),
    "file": (["paper", "nowhere.toml"], "nowhere.toml: no such file"),
    "twice": (["paper", "paper"], "paper is given twice"),
    "stop": (["paper", "figure16"], "stop.on: leader in paper but followed in figure16"),
    "duration": (["paper", "-Lduration=9s,18s", "--scenario", "deaf"], "stop.duration_ms=18000"),
    "faults": (["paper", "-Lunder=leader-crash,deaf"], "compare sides that have the same faults"),
    "kinds": (["paper", "-Lkind=leader-crash,steady"], "compare sides that have the same faults"),
    "reference": (["paper", "consul", "--reference", "papr"], "did you mean paper"),
    "metric": (["paper", "consul", "--metrics", "election_ms.p99x"], "mean election_ms.p99"),
    "no metric": (["paper", "consul", "--metrics", ","], "unknown metric"),
    "not measured": (
        ["paper", "consul", "-n", "9", "--metrics", "rate.availability"],
        "not available with this scenario's stop rule",
    ),
    "value": (["-L", "cluster.nodes=3,x"], "-L: cluster.nodes: "),
    "one value": (["-L", "cluster.nodes=3"], "-L: cluster.nodes: has one value"),
    "seed": (["-L", "seed=1,2"], "-L: seed: must be the same for all"),
    "both": (["-L", "cluster.nodes=3,5", "-p", "cluster.nodes=7"], "cannot be combined with -p"),
    "two varied": (["paper", "lan.toml", "-L", "cluster.nodes=3,5"], "varies one scenario"),
    "preset twice": (["paper", "-L", "preset=consul,tikv"], "-L: preset: already given"),
    "two files": (["lan.toml", "paper", "--file", "lan.toml"], "--file: applies to presets"),
    "two presets": (["lan.toml", "paper", "--preset", "consul"], "--preset: applies to"),
    "most": (["paper", "consul", "--max-trials", "9"], "--max-trials: needs --until decided"),
    "too few": (["paper", "consul", "--until", "decided", "--max-trials", "9"], "at least"),
    "by": (["paper", "--by", "network.loss"], "paper: cannot be read"),
    "by two": (["paper", "consul", "--by", "x"], "--by: takes the results file of one sweep"),
    "by and n": (["x.db", "--by", "network.loss", "-n", "9"], "-n: cannot be combined with --by"),
    "measured band": (["--measured", "x.csv", "paper", "--band", "2"], "--band: cannot be"),
    "measured none": (["--measured", "x.csv", "paper"], "x.csv"),
    "measured row": (["--measured", "bad.csv", "paper"], 'bad.csv line 3: value "soon"'),
    "measured alone": (["good.csv"], "good.csv: add another file of measured times, or a scenario"),
    "measured missing": (["good.csv", "none.csv"], "none.csv: no such file"),
    "measured same": (["good.csv", "good.csv"], "good.csv is given twice"),
    "measured trials": (["good.csv", "bad.csv", "-n", "9"], "-n: cannot be combined with files of"),
    "column": (["paper", "consul", "--column", "x"], "--column: needs files of measured times"),
    "measured steady": (
        ["--measured", "good.csv", "paper", "--scenario", "deaf"],
        "needs a scenario that ends with a failover",
    ),
}  # fmt: skip


@pytest.mark.parametrize(("words", "says"), BAD.values(), ids=BAD)
def test_bad_input_is_one_line_and_exit_2(here, capsys, words, says):
    Path("bad.csv").write_text("failover_ms\n120\nsoon\n", "utf-8")
    Path("good.csv").write_text("120\n130\n", "utf-8")
    assert main(["compare", *words]) == 2
    out, err = capsys.readouterr()
    assert out == ""
    assert err.startswith("raftfast: ")
    assert says in without_advice(err)
    assert without_advice(err).count("\n") == 1


def test_invalid_keys_for_comparing_sweep_points_are_rejected(here, capsys, results):
    for words, says in (
        ([results], "to compare its points, add --by KEY"),
        ([results, "paper"], "give it alone, with --by KEY"),
        ([results, "--by", "network.los"], "did you mean network.loss"),
        ([results, "--by", "network.loss", "--reference", "9"], "it has 0.0, 0.2"),
    ):
        assert main(["compare", *words]) == 2
        out, err = capsys.readouterr()
        assert (out, err.count("\n")) == ("", 1)
        assert says in err


@pytest.mark.parametrize("text", ["x", "-1", "nan", "inf", "1001"])
def test_a_band_is_a_percentage(text, capsys):
    assert main(["compare", "paper", "consul", "--band", text]) == 2
    assert "must be a percentage of the reference" in capsys.readouterr().err


def test_a_violation_on_any_side_exits_1(here, capsys):
    code = main(["compare", "-L", "cluster.quorum=3,2", "-p", "cluster.nodes=4", "-n", "50", "-q"])
    out, err = capsys.readouterr()
    assert code == 1
    assert "quorum=2 instead of quorum=3" in out
    assert err.startswith("raftfast: cluster.quorum=2: safety violated: ")
    assert "\n  raftfast trace -p cluster.nodes=4 -p cluster.quorum=2 --trial " in err


def test_an_interrupt_keeps_the_completed_rounds(monkeypatch, capsys):
    """The interrupt comes in the second round; the result is that of the first."""
    upto = api._Runs.extend_to
    sizes = []

    def break_off(contest, size):
        sizes.append(size)
        if len(sizes) > 1:
            raise KeyboardInterrupt
        return upto(contest, size)

    monkeypatch.setattr(api._Runs, "extend_to", break_off)
    words = ["compare", "paper", "-L", "network.loss=0,0.0001", "-n", "200", "--format", "json"]
    assert main([*words, "--until", "decided", "--max-trials", "800", "-q"]) == 130
    out, err = capsys.readouterr()
    assert json.loads(out)["looks"] == {"done": 1, "planned": 3}
    assert json.loads(out)["trials"] == 200
    assert without_advice(err) == "raftfast: interrupted\n"


@pytest.mark.usefixtures("cold_start")
def test_a_comparison_shows_its_progress(here):
    done = raftfast("compare", "before.toml", "after.toml", "--progress", "plain", cwd=here)
    assert done.returncode == 0
    assert "With after.toml instead of before.toml, elections" in done.stdout
    assert done.stderr.startswith("raftfast: 600 trials in ")


def test_the_headline_has_a_sentence_for_a_metric_of_both_sides(here, capsys):
    words = ["etcd-3.4", "etcd-3.5", "-p", "stop.limit_ms=1100", "-n", "200", "-q"]
    assert main(["compare", *words, "--metrics", "election_ms.faster"]) == 0
    out = " ".join(capsys.readouterr().out.split())
    assert re.search(r"a trial is slower in [\d.]+ % of cases", out)


@pytest.mark.slow
def test_identical_variants_are_called_identical_and_each_side_has_one_row(capsys):
    same = compare(capsys, "-L", "stop.limit_ms=9000,20000", "-n", "400")
    assert "give identical results" in same
    lines = compare(capsys, "etcd-3.5", "--strategy", "all", "-n", "50").splitlines()
    assert max(map(len, lines)) <= 80
    assert sum(line.startswith("slots  ") for line in lines) == 1


@pytest.mark.slow
def test_a_comparison_of_two_strategies_is_short_and_teaches_no_options(capsys):
    output = compare(capsys, "paper", "--strategy", "uniform", "--strategy", "rotating-followers")
    assert len(output.splitlines()) <= 12 and "--" not in output


@pytest.mark.slow
@pytest.mark.parametrize("command", ["run paper", "compare paper -L nodes=3,5"])
@pytest.mark.parametrize("shares_terminal", [False, True])
def test_a_terminal_shows_a_failure_once(command, shares_terminal, capsys, monkeypatch):
    monkeypatch.setattr(
        f"raftfast.cli.commands.{command.split()[0]}.shares_terminal", lambda: shares_terminal
    )
    main([*command.split(), "--strategy", "uniform_ms / 3", "-n", "5"])
    printed = capsys.readouterr()
    assert "heartbeats come only" in printed.err
    assert ("heartbeats come only" in " ".join(printed.out.split())) != shares_terminal


@pytest.mark.parametrize("metric", ["mean", "p50", "detect_ms.mean", "terms.mean"])
def test_a_few_tied_trials_of_different_scenarios_are_not_called_the_same(metric):
    """Five servers elect 20 % faster, but the first four trials tie in these metrics."""
    for key, expected in (("nodes=3,5", "undecided"), ("limit=9000,9001", "same")):
        done = raftfast("compare", "paper", "-L", key, "-n", "4", "--metrics", metric, "--json")
        assert re.findall(r'"verdict": "(\w+)"', done.stdout) == [expected]


@pytest.mark.slow
def test_an_average_is_decided_if_a_quantile_lies_beyond_the_time_limit(tmp_path):
    axes = "-L", "strategy=uniform,slots", "-L", "latency=1,80"
    raftfast("sweep", "paper", *axes, "-p", "limit=3000", "-n", "1000", "-o", "s.db", cwd=tmp_path)
    text = raftfast("compare", "s.db", "--by", "latency", cwd=tmp_path).stdout
    assert re.search(r"election_ms.p99 .* at least \d+ ms", text), text


@pytest.mark.parametrize("sizes", ["3,5,7", "3,4,5,6,7,8"])
def test_a_metric_of_pairs_alone_names_no_winner_among_several_sides(capsys, tmp_path, sizes):
    options = ["--metrics", "election_ms.faster", "-n", "50", "--plot", str(tmp_path / "a.svg")]
    assert main(["compare", "paper", "-L", f"nodes={sizes}", *options]) == 0
    assert "name no winner" in capsys.readouterr().out
