"""The best points of a sweep, as `raftfast sweep` and `raftfast top` show them."""

import json
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from raftfast.output.formats.table import text
from raftfast.output.reports.descriptions import WIDTH
from raftfast.output.reports.document import Document, Report
from raftfast.output.reports.sweep.best_points import sections
from raftfast.output.reports.sweep.facts import facts
from raftfast.sweeps.analysis.ranking import BestPoints, Group
from raftfast.sweeps.runner import sweep
from tests.support.command import raftfast
from tests.support.rankings import best_points
from tests.support.sweeps import SPEC

P99 = "election_ms.p99"
VARIED = ("-L", "timeouts.election_ms=[150,300],[300,600]", "-n", "200", "-q")


def ranking(
    *values: float, by: str = P99, keys: int = 1, half: float = 5.0, total: int | None = None
) -> BestPoints:
    """Points with these values, the best of `total`; `half` is half the width of each interval."""
    names = [f"protocol.key_{k}" for k in range(keys)]
    rows = [
        {
            "point": i,
            **dict.fromkeys(names, f"value {i}"),
            by: x,
            f"{by}.low": x - half,
            f"{by}.high": x + half,
            "messages.mean": 9.0,
        }
        for i, x in enumerate(values)
    ]
    ends = [f"{by}.low", f"{by}.high"]
    group = Group({}, [*range(total or len(rows))], rows)
    return BestPoints(by, False, (), (), None, [group], 0, names, (), ends, ["messages.mean"])


def table(found: BestPoints) -> list[str]:
    """The lines on a terminal."""
    report = Report()
    report.document = lambda medium: Document(sections(found, WIDTH))  # type: ignore[method-assign]
    return text(report).splitlines()


def test_each_point_gets_a_row_if_the_table_fits():
    lines = table(ranking(100, 108, 120, total=12))
    assert lines[0] == "The 3 fastest of 12 points, by election_ms.p99"
    assert lines[2].split() == ["election_ms", "messages"]
    assert lines[3].split() == ["point", "key_0", "p99", "95", "%", "interval", "mean"]
    assert [line.split()[0] for line in lines[4:7]] == ["0", "~1", "2"]
    assert lines[-2].startswith("~ marks points that may be as good as the best")
    assert lines[-1] == "This ranking ignores whether a configuration keeps its leader."


def test_the_heading_describes_the_scenario_that_all_points_share():
    lists = {"election-timeout": [500, 1000], "cluster.nodes": [3, 5]}
    with sweep({"trials": 1, "base": {"preset": "etcd-3.5"}, "sweep": lists}) as result:
        assert facts(result) == "etcd-3.5, leader crash; 1 trial per point, seed 1"


@pytest.mark.parametrize("points", [1, 3])
def test_the_table_is_transposed_if_its_rows_are_too_wide(points: int):
    lines = table(ranking(*range(100, 100 + 20 * points, 20), keys=7))
    assert lines[0] == f"The {'point' if points == 1 else 'points'} with the smallest {P99}"
    assert max(map(len, lines)) <= WIDTH
    (head,) = (line for line in lines if line.lstrip().startswith("point"))
    shown = head.split()[1::2]
    assert shown == [str(i) for i in range(points)]


def test_common_keys_are_listed_once():
    some = ranking(100, 120, keys=2)
    rows = [{**row, "protocol.key_1": [1, 2]} for row in some.rows]
    lines = table(replace(some, groups=[Group({}, [0, 1], rows)]))
    assert lines[1] == "all with key_1 = [1,2]"
    assert not any("key_1" in line for line in lines[2:])


def test_the_head_of_a_column_has_its_full_name():
    above, below = table(ranking(100, by="election_ms.p99.9"))[2:4]
    assert (above.split()[0], below.split()[2]) == ("election_ms", "p99.9")


@pytest.mark.parametrize(
    ("stop", "by", "largest"),
    [
        ({}, "election_ms.p99", False),
        ({"on": "duration", "duration_ms": 500}, "unavailable_ms.mean", False),
        ({"on": "duration", "duration_ms": 500}, "rate.availability", True),
    ],
)
def test_top_has_default_columns_and_a_default_order(stop: dict[str, Any], by: str, largest: bool):
    with sweep(
        {**SPEC, "trials": 20, "base": {"stop": stop}}, jobs=1, executor="threads"
    ) as result:
        found = best_points(result, "rate.availability" if largest else None, count=4)
    assert (found.by, found.largest) == (by, largest)
    values = [row[by] for row in found.rows]
    assert values == sorted(values, reverse=largest)


def test_named_points_are_listed_by_name():
    point = {"name": "as ever", "cluster": {"nodes": 7}}
    with sweep({**SPEC, "trials": 20, "point": [point]}, jobs=1, executor="threads") as result:
        rows = {row["point"]: row["name"] for row in best_points(result, count=20).rows}
        assert best_points(result, count=20).keys[0] == "name"
    assert rows == {**dict.fromkeys(range(12)), 12: "as ever"}


def test_a_sweep_without_a_file_shows_its_best_points():
    done = raftfast("sweep", *VARIED)
    assert done.returncode == 0, done.stderr
    assert done.stdout.startswith("2 of 2 points; 400 trials, ")
    assert "Use election_ms = 150..300, the fastest" in done.stdout


def test_a_sweep_prints_its_points_in_every_format(tmp_path: Path):
    out = str(tmp_path / "out.db")
    rows = raftfast("sweep", *VARIED, "-o", out, "--format", "csv").stdout
    assert rows == raftfast("export", out).stdout
    assert len(rows.splitlines()) == 3
    assert json.loads(raftfast("sweep", *VARIED, "--format", "json").stdout)["done"] == 2
    assert raftfast("sweep", *VARIED, "--format", "md").stdout.startswith(
        "| point | timeouts.elect"
    )
    assert raftfast("sweep", *VARIED, "-o", "").returncode == 2


@pytest.fixture(scope="module")
def swept(tmp_path_factory: pytest.TempPathFactory) -> str:
    """A results file with 16 points."""
    out = str(tmp_path_factory.mktemp("top") / "results.db")
    varied = ("-L", "cluster.nodes=11,3,10,9", "-L", "timeouts.election_ms=[1000,2000],[150,300]")
    options = ("-n", "100", "-q", "--json", "-o", out)  # JSON needs no stability checks.
    done = raftfast("sweep", *varied, "-L", "network.loss=0,0.2", *options)
    assert done.returncode == 0, done.stderr
    return out


def top(file: str, *arguments: str) -> list[dict[str, Any]]:
    done = raftfast("top", file, *arguments, "-n", "100", "--format", "json")
    assert done.returncode == 0, done.stderr
    rows: list[dict[str, Any]] = json.loads(done.stdout)
    return rows


@pytest.mark.parametrize("order", ["--smallest", "--largest"])
@pytest.mark.parametrize(
    ("key", "values"),
    [("cluster.nodes", [3, 9, 10, 11]), ("timeouts.election_ms", [[150, 300], [1000, 2000]])],
)
def test_keys_are_sorted_by_value(swept: str, order: str, key: str, values: list[Any]) -> None:
    found = [row[key] for row in top(swept, "--by", key, order)]
    each = 16 // len(values)
    expected = [value for value in values for _ in range(each)]
    assert found == (expected if order == "--smallest" else expected[::-1])


def test_top_lists_only_points_that_meet_every_condition(swept: str) -> None:
    every = top(swept, "-c", "rate.split_first_term,messages")
    limit = sorted(row["messages.mean"] for row in every)[9]
    conditions = ("--where", "rate.split_first_term <= 5%", "--where", f"messages<{limit}")
    found = top(swept, "-c", "rate.split_first_term,messages", *conditions)
    expected = [
        row
        for row in every
        if row["rate.split_first_term"] <= 0.05 and row["messages.mean"] < limit
    ]
    # The filters change the recommendation, and so the order.
    assert {row["point"] for row in found} == {row["point"] for row in expected}
    assert 0 < len(found) < 9
    shown = raftfast("top", swept, "-n", "1", "-c", "p50", *conditions).stdout.splitlines()
    title = shown.index(f"The fastest of {len(found)} individual points, by election_ms.p99")
    assert (
        shown[title + 1]
        == f"among the points with rate.split_first_term <= 5% and messages<{limit}"
    )
    nothing = raftfast("top", swept, "--where", "cluster.nodes>11")
    assert (nothing.returncode, nothing.stdout) == (0, "No finished point has cluster.nodes>11.\n")


@pytest.mark.parametrize(
    ("condition", "points"),
    [
        ("cluster.nodes=3", 4),
        ("cluster.nodes == 3.0", 4),
        ("cluster.nodes=3,10", 8),
        ("timeouts.election_ms=[150, 300]", 8),
        ("network.loss=0", 8),
        ("cluster.nodes!=3,9,10,11", 0),
    ],
)
def test_points_can_be_filtered_by_value(swept: str, condition: str, points: int) -> None:
    assert len(top(swept, "--where", condition)) == points


@pytest.mark.slow
def test_conditions_also_filter_plots_and_importance(swept: str, tmp_path: Path) -> None:
    where = ("--where", "cluster.nodes=3", "--where", "election_ms.p99<1e9")
    found = raftfast("top", swept, "--importance", *where).stdout
    assert "nodes has one value only" in found
    page = tmp_path / "page.html"
    assert raftfast("top", swept, *where, "-c", "p50", "--report", str(page)).returncode == 0
    assert "among the points with cluster.nodes=3 and election_ms.p99&lt;1e9" in page.read_text(
        encoding="utf-8"
    )


@pytest.mark.slow
def test_importance_names_the_key_with_the_largest_effect(swept: str) -> None:
    lines = raftfast("top", swept, "--importance", "--by", "election_ms.mean").stdout.splitlines()
    assert lines[0].startswith("The election timeout has the largest effect on election_ms.mean.")
    keys = [line.split("  ")[0].lstrip("~") for line in lines[lines.index("") + 2 :][:3]]
    assert sorted(keys) == ["election timeout", "loss", "nodes"]
    assert max(map(len, lines)) <= WIDTH
    found = json.loads(raftfast("top", swept, "--importance", "--format", "json").stdout)
    assert found["by"] == P99
    assert [*found["effects"][0]["best"]] == ["timeouts.election_ms"]
    rows = raftfast("top", swept, "--importance", "--format", "csv").stdout.splitlines()
    assert (len(rows), rows[0].split(",")[0]) == (4, "key")
    markdown = raftfast("top", swept, "--importance", "--format", "md").stdout
    assert markdown.startswith("**The election timeout")
    nothing = raftfast("top", swept, "--importance", "--where", "cluster.nodes>11")
    assert nothing.stdout.startswith("Nothing can be said about election_ms.p99: no finished point")


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("condition", "says"),
    [
        ("election_ms.p99", "must be a comparison such as"),
        ("election_ms.p99=>5", "must be a comparison such as"),
        ("100<election_ms.p99<500", "combine several with 'and'"),
        ("cluster.nodes=3 network.loss=0", "combine several with 'and'"),
        ("cluster.nodes=3, network.loss<1%", "combine several with 'and'"),
        ("cluster.nodes=3 and", "must be a comparison such as"),
        ("cluster.nodes=3 or cluster.nodes=5", "can only be joined by 'and'"),
        ("election_ms.p99<1,500", "could be 1.5 or 1500"),
        ("messages.mean<5ms", "a number without a unit"),
        ("cluster.node=5", "did you mean cluster.nodes?"),
        ("cluster.nodes=", "must be a comparison such as"),
        ("election_ms.p99<fast", "must be compared with a time"),
        ("election_ms.p99<nan", "must be compared with a time"),
        ("drift_ppm<5", "unknown column; the sweep varies"),
        ("election_ms.p99x<5", "unknown column; did you mean election_ms.p9"),
        ("election_ms.p99<5%", "must be compared with a time"),
        ("rate.censored<5", "a rate is from 0 to 1; for a percentage"),
        ("timeouts.election_ms<500", "timeouts.election_ms must have numbers, not [1000, 2000]"),
    ],
)
def test_impossible_conditions_are_rejected(swept: str, condition: str, says: str) -> None:
    done = raftfast("top", swept, "--where", condition)
    assert (done.returncode, done.stdout) == (2, "")
    assert says in done.stderr
    assert done.stderr.count("\n") == 1


@pytest.mark.slow
def test_a_table_has_the_columns_that_fit_the_terminal(
    swept: str, monkeypatch: pytest.MonkeyPatch, short_runs: None
) -> None:
    heads = {}
    for width in (50, 80, 120, 250):
        monkeypatch.setenv("COLUMNS", str(width))
        text = raftfast("top", swept, "--where", "network.loss<=0", "--worst").stdout
        table = text.partition(" points")[2].partition("To see ")[0]
        assert max(map(len, table.splitlines()[3:])) <= width
        heads[width] = next(line for line in table.splitlines() if line.startswith("point")).split()
        assert ("messages" not in table) == (width < 250)
    assert len(heads[50]) < len(heads[80]) < len(heads[120]) < len(heads[250])
    # Columns that were asked for are never left out.
    monkeypatch.setenv("COLUMNS", "60")
    asked = "election_ms.p10,election_ms.p90,election_ms.p99.9,detect_ms.p99"
    text = raftfast("top", swept, "-c", asked).stdout
    assert all(name.partition(".")[2] in text for name in asked.split(","))
    assert "detect_ms" in text and "To see election_ms" not in text
