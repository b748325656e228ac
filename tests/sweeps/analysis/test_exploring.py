"""The advice changes few keys, and the effects, the frontier and an export explain it."""

import csv
import io
import json
import shlex
from itertools import combinations

import numpy as np
import pytest

import raftfast
from raftfast.sweeps.analysis.decision.regret import Preference, preferred_of
from tests.support.command import raftfast as command

compiled = pytest.mark.skipif(raftfast.backend != "compiled", reason="it measures running clusters")
slow = pytest.mark.slow
STALLS = "--stalls 1/day --stall-ms 100..1500"


@pytest.fixture(autouse=True)
def own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def stdout(line):
    done = command(*shlex.split(line), cwd=".")
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.mark.parametrize(
    ("margins_ms", "kept", "winner"),
    [
        ([100, 124], [1, 0], 0),
        ([100, 125], [1, 0], 1),
        ([100, 130, 140], [2, 1, 0], 1),
        ([100, 130, 170], [2, 1, 0], 2),
        ([100, 110], [0, 0], 1),
    ],
)
def test_only_a_far_larger_margin_is_worth_a_change(margins_ms, kept, winner):
    rows = list(range(len(kept)))
    preferences = {row: Preference(margins_ms[row], row, kept[row]) for row in rows}
    assert preferred_of(rows, np.zeros((len(rows), 1)), preferences) == winner


@compiled
@slow
@pytest.mark.parametrize("seed", range(10))
def test_a_heartbeat_that_hardly_matters_is_kept(seed):
    vary = {"election.low": [1500, 3000], "election.ratio": [2], "heartbeat": [10, 20, 40]}
    current = raftfast.Scenario.of("paper", election=[1500, 3000], heartbeat=20, seed=seed)
    with raftfast.sweep(
        current, vary=vary | {"latency": [1, 5]}, stalls=(1, (100, 2500))
    ) as points:
        rows = points.recommend().rows()
        assert rows[0]["timeouts.heartbeat_ms"] == 20
        assert rows[0]["regret"] <= min(row["regret"] for row in rows if row["qualifies"]) + 0.021
        by_latency = points.top(per="latency")
        assert [row["heartbeat"] for row in by_latency] == [20, 20]


@compiled
@pytest.mark.parametrize(("timeouts", "is_suggested"), [("1000,2000", True), ("1000,1300", False)])
def test_refining_is_suggested_only_for_a_clear_gain(timeouts, is_suggested):
    report = stdout(f"sweep etcd -p latency=45 -L election-timeout={timeouts} {STALLS} -o s.db")
    assert f"Use election-timeout = {timeouts[-4:]}" in report
    assert ("--refine" in report) == is_suggested


@compiled
def test_the_effects_and_their_plot_have_the_metric_of_the_recommendation():
    stdout(f"sweep etcd -P election-timeout=1000..3000:200 -L latency=1,9,30 {STALLS} -o s.db")
    report = stdout("top s.db --importance --plot effects.svg")
    headline = "election-timeout has the largest effect on failover_tail_ms."
    assert report.startswith(headline) and "rough" not in report
    with open("effects.svg") as plot:
        drawn = plot.read()
    assert headline in drawn and "latency_ms" in drawn and "with 95 % intervals" in drawn
    with raftfast.SweepResult.open("s.db") as points:
        assert points.importance().by == points.recommend().question.by


@compiled
@pytest.mark.parametrize("stalls", ["", "--stalls 0/day"])
@pytest.mark.parametrize(("loss", "decides"), [(0.06, True), (0, False)])
def test_a_key_that_decides_stability_is_not_negligible(stalls, loss, decides):
    """Five heartbeats in a row are often lost, and eight almost never."""
    keys = f"-p election=1000..2000 -p loss={loss} -L heartbeat=150,250 -L timeouts.scale=1,4"
    stdout(f"sweep paper {keys} {stalls} -n 20000 -o s.db")
    effects = json.loads(stdout("top s.db --importance --by p99 --format json"))["effects"]
    heartbeat = next(one for one in effects if "timeouts.heartbeat_ms" in one["best"])
    assert (heartbeat["negligible"], heartbeat["decides_stability"]) == (not decides, decides)
    report = " ".join(stdout("top s.db --importance --by p99").split())
    assert ("you can ignore heartbeat_ms" in report) != decides
    assert ("can decide whether the leader lasts" in report) == decides


@compiled
@slow
@pytest.mark.parametrize("step", [600, 100])
def test_the_frontier_marks_the_winner_the_current_setting_and_the_limit(step):
    keys = f"-P election-timeout=400..2800:{step} -L heartbeat-interval=25,50,100 -L nodes=3,5"
    report = stdout(f"sweep etcd {keys} -L loss=0,0.001 {STALLS} -n 100 -o s.db")
    winner = [line.split()[1:3] for line in report.splitlines() if line.startswith(">")]
    _, table, *_ = stdout("top s.db --frontier needless_per_month").split("\n\n")
    rows = [line.split() for line in table.splitlines()[2:]]
    assert table.split()[:4] == ["election-", "heartbeat-", "failover_", "needless_"]
    assert [row[1:3] for row in rows if row[0] == ">"] == winner
    assert [row[2:4] for row in rows if "now" in row] == [["1000", "100"]]
    for row in rows:
        assert (row[0] == "x") == (float(row[-2].lstrip("~")) > 1)
        assert row[-3].lstrip("~").isdigit()

    with raftfast.SweepResult.open("s.db") as points:
        axes = points.plot(frontier="needless_per_month")
    axes.figure.draw_without_rendering()
    labels = [text for text in axes.texts if text.get_visible()]
    bold = {text.get_text() for text in labels if text.get_fontweight() == "bold"}
    assert bold == {" / ".join(winner[0]), "1000 / 100"}
    boxes = [text.get_window_extent() for text in labels]
    assert len(boxes) > 3 and not any(a.overlaps(b) for a, b in combinations(boxes, 2))
    assert [list(line.get_ydata()) for line in axes.lines if line.get_linestyle() == "--"] == [
        [1, 1]
    ]


@compiled
@pytest.mark.parametrize(
    ("options", "deciding"),
    [
        ("", ["election_ms.p99", "trials"]),
        ("--scenario rolling-restart", ["unavailable_ms.mean", "trials"]),
        (STALLS, ["failover_tail_ms", "needless_per_month"]),
    ],
)
def test_the_deciding_columns_come_first(options, deciding):
    stdout(f"sweep etcd -L election-timeout=1000,2000 {options} -n 50 -o s.db")
    rows = list(csv.DictReader(io.StringIO(stdout("export s.db"))))
    assert list(rows[0])[:4] == ["point", "election-timeout", *deciding]
    objects = json.loads(stdout("export s.db --format json"))
    assert rows == [
        {name: "" if x is None else str(x) for name, x in one.items()} for one in objects
    ]
    assert stdout("export s.db --format md").split(" | ")[2] == deciding[0]
    with raftfast.SweepResult.open("s.db") as points:
        assert list(points.to_pandas()) == list(rows[0])
        assert set(points.table.header) <= set(rows[0])
    assert stdout("export s.db -c point,rough").split()[0] == "point,rough"


@compiled
@pytest.mark.parametrize(
    "line",
    [
        "compare paper -L heartbeat=50,51 --stalls 1/day --stall-ms 200",
        "rank paper --strategy uniform --strategy slots --fixed-parameters --no-verify",
    ],
)
def test_markdown_has_no_empty_last_column(line):
    table = [row for row in stdout(f"{line} -n 200 --format md").splitlines() if row[:1] == "|"]
    header, _, *rows = table
    assert any(row.split("|")[-2].strip() for row in (header, *rows))


@compiled
@slow
@pytest.mark.parametrize(
    "swept",
    [
        "election.low=150,200",
        "election.high=300,400",
        "election.ratio=2,3",
        "election.low=150,200 -L election.width=150,300",
    ],
)
def test_the_parts_of_a_stated_range_have_a_current_setting(swept):
    rows = [line.split() for line in stdout(f"sweep paper -L {swept} -n 500").splitlines()]
    assert [row[row.index("now") + 1] for row in rows if "now" in row] == ["150..300"]
