"""A second command, or another format, gives the answer of the first."""

import csv
import io
import json
import shlex
from pathlib import Path

import pytest

import raftfast
from raftfast.scenarios import preset
from raftfast.scenarios.faults import builtin
from tests.support.command import raftfast as run_cli

pytestmark = pytest.mark.usefixtures("in_tmp_path")

STALLS = "--stalls 1/day --stall-ms 100..1500"
STRATEGIES = "--strategy uniform --strategy rotating-followers"


def output(line):
    done = run_cli(*shlex.split(line), cwd=Path.cwd())
    assert done.returncode == 0, done.stderr
    return done.stdout


def words(line):
    return " ".join(output(line).split())


def csv_rows(line):
    return list(csv.DictReader(io.StringIO(output(f"{line} --format csv"))))


def json_of(line):
    return json.loads(output(f"{line} --format json"))


def write_deployments():
    Path("zones.toml").write_text("election_ms = [300, 600]\nlatency_ms = 1\n", "utf-8")
    Path("wan.toml").write_text("election_ms = [300, 600]\nlatency_ms = 40\n", "utf-8")


@pytest.fixture(scope="module")
def etcd(tmp_path_factory):
    """A sweep whose fastest timeout has too many needless elections."""
    path = tmp_path_factory.mktemp("sweep") / "etcd.db"
    output(
        f"sweep etcd -L election-timeout=500,2000,4000 -L latency=1,50 -n 500 {STALLS} -o {path}"
    )
    return path


@pytest.mark.slow
def test_top_has_one_winner_in_every_format(etcd):
    verdict = "Use election-timeout = 2000,"
    assert verdict in words(f"top {etcd} --report top.html")
    assert verdict in words(f"top {etcd} --format md")
    assert verdict in Path("top.html").read_text("utf-8")
    with raftfast.SweepResult.open(etcd) as points:
        assert points.recommend().setting == {"election-timeout": 2000}
        for rows in points.top(), json_of(f"top {etcd}"):
            assert [row["election-timeout"] for row in rows] == [2000, 2000, 500, 500, 4000, 4000]
            assert [row["recommended"] for row in rows] == [True] * 2 + [False] * 4
        assert points.top("p99")[0]["election-timeout"] == 500
    (row,) = csv_rows(f"top {etcd} -n 1")
    assert (row["election-timeout"], row["recommended"]) == ("2000", "true")
    assert {"point", "election_ms.p99", "failover_ms"} < row.keys()
    assert "recommended" not in csv_rows(f"top {etcd} --worst")[0]


@pytest.mark.slow
def test_a_comparison_has_one_winner_in_every_format():
    """The trials find dynatune 29 % faster, but a running cluster has slower slow failovers."""
    line = "compare paper --strategy uniform --strategy dynatune"
    rows = raftfast.compare("paper", strategies=["uniform", "dynatune"]).rows()
    verdicts = [(row["metric"], row["words"]) for row in rows[:2]]
    (_, mean), (_, tail) = verdicts
    assert "faster" in mean and "slower" in tail
    sentence = f"failovers are {mean} on average, and the slowest 10 % are {tail}."
    assert sentence in words(f"{line} --report compare.html")
    assert sentence in words(f"{line} --format md")
    assert sentence in Path("compare.html").read_text("utf-8").replace("\xa0", " ")
    for data in csv_rows(line), json_of(line)["comparisons"]:
        assert [(row["metric"], row["words"]) for row in data[:2]] == verdicts


@pytest.mark.slow
def test_the_best_point_of_each_condition_meets_the_limit(etcd):
    assert [row["election-timeout"] for row in json_of(f"top {etcd} --per latency")] == [2000] * 2
    report = words(f"top {etcd} --per latency")
    assert "needless_per_month<=1" in report and "ignores needless" not in report
    looser = json_of(f"top {etcd} --per latency --where needless_per_month<100")
    assert [row["election-timeout"] for row in looser] == [500] * 2


@pytest.mark.slow
def test_a_row_shows_the_rate_that_let_it_pass():
    vary = {"election.low": [375, 420, 450, 525], "latency": [1, 3, 5, 10, 20, 25]}
    stalls = 4, {"p50": 60, "p99": 400, "max": 900}
    with raftfast.sweep(vary=vary, trials=20, stalls=stalls, election="300..600") as points:
        rough = points["rough"].astype(bool)
        # The rough value cannot decide this limit, and the precise value probably meets it.
        limit = 0.999 * float(points["needless_per_month.high"][rough][0])
        where = f"needless_per_month<={limit}"
        rows = points.top("failover_ms", count=24, where=where)
        stored = dict(zip(points["point"], points["needless_per_month"], strict=True))
    assert all(row["needless_per_month"] <= limit for row in rows)
    assert any(row["needless_per_month"] != stored[row["point"]] for row in rows)


@pytest.mark.parametrize("name", ["zones.toml", "./zones.toml", "{folder}/zones.toml"])
def test_a_filter_selects_the_points_of_a_file(name):
    write_deployments()
    output("sweep -L file=zones.toml,wan.toml -n 5 -o a.db")
    name = name.format(folder=Path.cwd())
    assert [row["file"] for row in csv_rows(f"export a.db --where file={name}")] == ["zones.toml"]
    assert [row["file"] for row in csv_rows(f"export a.db --where file!={name}")] == ["wan.toml"]


@pytest.mark.parametrize("command", ["top", "export", "compare --by latency"])
@pytest.mark.parametrize("where", ["nodes=4", "nodes=3,4", "election.low=7"])
def test_a_value_that_the_sweep_does_not_try_is_an_error(command, where):
    output("sweep -L nodes=3,5 -L latency=1,2 -n 5 -o a.db")
    done = run_cli(*command.split(), "a.db", "--where", where, cwd=Path.cwd())
    assert done.returncode == 2 and "the sweep does not try this value" in done.stderr


def test_a_filter_on_a_result_or_on_an_unfinished_point_may_match_nothing():
    output("sweep -L nodes=3,5 -n 5 --shard 1/2 -o a.db")
    assert csv_rows("export a.db --where nodes=5") == []
    assert csv_rows("export a.db --where censored=3") == []


@pytest.mark.slow
@pytest.mark.parametrize(
    ("sides", "conditions"),
    [
        ("zones.toml wan.toml", ["file=zones.toml", "file=wan.toml"]),
        (f"zones.toml wan.toml {STALLS}", ["file=zones.toml", "file=wan.toml"]),
        ("zones.toml -L nodes=3,5", ["nodes=3", "nodes=5"]),
        ("paper etcd", ["preset=paper", "preset=etcd-3.5"]),
    ],
)
def test_strategies_are_judged_within_each_condition(sides, conditions):
    write_deployments()
    line = f"compare {sides} {STRATEGIES} -n 300"
    report = words(f"{line} --plot plot.svg --report page.html")
    assert all(f"{condition}: " in report for condition in conditions)
    for rows in csv_rows(line), json_of(line)["comparisons"]:
        assert list(dict.fromkeys(row["condition"] for row in rows)) == conditions
        for row in rows:
            assert row["reference_name"] == row["name"].replace("rotating-followers", "uniform")


@pytest.mark.slow
def test_a_condition_has_the_verdict_that_it_has_alone():
    write_deployments()
    options = {"strategies": ["uniform", "slots"], "trials": 300, "stalls": (1, (100, 900))}
    both = raftfast.compare("zones.toml", "wan.toml", **options).rows()
    alone = raftfast.compare("wan.toml", **options).rows()
    of_wan = [row for row in both if row["condition"] == "file=wan.toml"]
    figures = "metric", "reference", "value", "verdict"
    assert [[row[name] for name in figures] for row in of_wan] == [
        [row[name] for name in figures] for row in alone
    ]


@pytest.mark.slow
@pytest.mark.parametrize("nodes", ["3,7", "3,5,7,9"])
def test_a_ranking_of_several_environments_names_the_timeouts(nodes):
    report = words(f"rank paper -L nodes={nodes} --strategy uniform --fixed-parameters -n 100")
    assert "timeouts" in report and " ms in nodes=" in report


@pytest.mark.slow
def test_a_refined_sweep_suggests_no_further_refinement():
    grid = "-L election.low=375,450,525 -L heartbeat=25,75 -p election=300..600 -L latency=1,45"
    stalls = "--stalls 4/day --stall-ms {p50=60,p99=400,max=900}"
    assert "--refine" in output(f"sweep {grid} {stalls} -n 200 -o s.db")
    for line in "sweep s.db --refine", "sweep s.fine.db", "top s.fine.db":
        report = output(line)
        assert "--refine" not in report and " between " not in report


@pytest.mark.slow
def test_a_clear_loser_is_not_marked_as_good_as_the_best():
    output("sweep etcd -L election-timeout=5000,2000,1000 -L latency=1,25 -n 500 -o a.db")
    report = output("compare a.db --by election-timeout")
    assert "*" in report and "~" not in report


@pytest.mark.slow
def test_an_average_does_not_hide_a_slower_p99():
    output("sweep paper -L election=150..300,150..200 -L latency=0.2,0.5,1,8 -o a.db")
    report = words("compare a.db --by election")
    assert "depends on the other keys" in report
    assert "At network.latency_ms = 8, election_ms.p99 is 41 % slower" in report
    averages = [
        row for row in csv_rows("compare a.db --by election") if not row["network.latency_ms"]
    ]
    assert averages[0]["words"] in report


@pytest.mark.parametrize(
    ("strategy", "is_livelock"),
    [("exponential-backoff", False), ("'1 if campaigning else uniform_ms'", True)],
)
def test_only_many_campaigns_in_one_trial_are_a_livelock(strategy, is_livelock):
    trials = 100 if is_livelock else 10_000
    report = words(f"run paper -p nodes=3 -p limit=1000 --strategy {strategy} -n {trials}")
    assert "within 1 s" in report and ("livelock" in report) == is_livelock


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["leader-crash", "cold-start"])
def test_slow_elections_do_not_hide_that_no_leader_lasts(kind):
    strategies = "--strategy exponential-backoff --strategy linear-backoff"
    report = words(f"compare paper -p latency=200 -p kind={kind} {strategies} -n 100")
    assert "name no winner" in report


@pytest.mark.slow
def test_the_table_of_four_choices_has_one_line_for_each_row(monkeypatch):
    monkeypatch.setenv("COLUMNS", "100")
    write_deployments()
    conditions = "-L file=zones.toml,wan.toml -L nodes=3,5"
    choices = (
        "-L election.low=375,525 -L election.ratio=1.5,2 -L heartbeat=25,50 -L pre_vote=on,off"
    )
    stalls = "--stalls 4/day --stall-ms {p50=60,p99=400,max=900}"
    _, verdict, table, *_ = output(f"sweep {conditions} {choices} {stalls} -n 50").split("\n\n")
    assert "Use election_ms = 525.." in verdict
    _title, _upper, _lower, *rows = table.splitlines()
    assert len(rows) == 6 and all(".." in row for row in rows)


def line_count(line):
    return len(output(line).splitlines())


@pytest.mark.sampled
@pytest.mark.parametrize("name", preset.names())
def test_the_report_of_a_preset_fits_on_a_screen(name, monkeypatch):
    monkeypatch.setenv("COLUMNS", "80")
    assert line_count(f"run {name} -n 200") <= 18


@pytest.mark.slow
@pytest.mark.parametrize("name", ["etcd", "openraft", "rabbitmq-ra"])
@pytest.mark.parametrize("option", [STALLS, *(f"--scenario {name}" for name in builtin.names())])
def test_the_report_of_a_fault_fits_on_a_screen(name, option, monkeypatch):
    monkeypatch.setenv("COLUMNS", "80")
    assert line_count(f"run {name} -n 40 {option}") <= 24


def test_the_list_of_presets_and_a_plain_trace_fit_on_a_screen(monkeypatch):
    monkeypatch.setenv("COLUMNS", "80")
    assert line_count("presets") <= 50
    listed = output("presets --all")
    assert all(preset.describe(name).title in listed for name in preset.names())
    assert output("trace etcd") == output("trace etcd --trial worst --summary")
    assert line_count("trace etcd") <= 24
