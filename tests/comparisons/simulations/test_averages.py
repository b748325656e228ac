"""What the values of a key change on average over the points of a sweep."""

import json
from pathlib import Path
from statistics import fmean

import pytest

from raftfast._util.arguments import running_command
from raftfast.comparisons.metric_rows import Differences
from raftfast.comparisons.pairs import judge_sides
from raftfast.comparisons.result import Compared
from raftfast.comparisons.simulations.averages import averages
from raftfast.comparisons.simulations.sweep_points import compare_points
from raftfast.output.formats import table
from raftfast.output.reports.compare.report import ComparisonReport
from raftfast.statistics.differences import Difference
from raftfast.sweeps.runner import sweep
from tests.output.plots.test_plots import assert_fits
from tests.support.command import raftfast
from tests.support.sweeps import SPEC

KEY = "timeouts.election_ms"


@pytest.fixture(scope="module")
def compared(tmp_path_factory: pytest.TempPathFactory) -> tuple[Path, Compared]:
    path = tmp_path_factory.mktemp("averages") / "small.db"
    with sweep(SPEC, path, jobs=1, executor="threads") as result:
        return path, compare_points(result, KEY)


def test_a_difference_is_the_mean_over_all_groups(compared: tuple[Path, Compared]) -> None:
    _, found = compared
    (mean,) = averages(found)
    (row,) = (row for row in mean.rows if row.metric == "election_ms.mean")
    groups = [row for pair in found.pairs for row in pair.rows if row.metric == "election_ms.mean"]
    assert len(groups) == 6
    assert row.difference == pytest.approx(fmean(one.difference or 0.0 for one in groups))
    # No narrower than the groups, which share their random numbers.
    assert row.ci95 == pytest.approx(
        [fmean(one.ci95[end] or 0.0 for one in groups) for end in (0, 1)]
    )
    assert row.verdict == "lower"
    assert row.p < 1e-3


@pytest.mark.slow
def test_the_output_begins_with_the_averages(compared: tuple[Path, Compared]) -> None:
    path, found = compared
    lines = raftfast("compare", str(path), "--by", KEY, "-q").stdout.splitlines()
    text = "With election_ms=100..130 instead of election_ms=150..300, elections are"
    assert text in " ".join(lines[:10])
    assert "These are averages over 6 groups" in " ".join(lines[:15])
    assert max(map(len, lines)) <= 80
    document = json.loads(raftfast("compare", str(path), "--by", KEY, "--format", "json").stdout)
    means = document.pop("averages")
    assert document == json.loads(json.dumps(found.to_dict()))
    assert {row["name"] for row in means} == {"[100, 130]"}


@pytest.mark.slow
def test_many_groups_have_only_their_averages() -> None:
    """Otherwise, the tables of the groups push them out of sight."""
    keys = {**SPEC["sweep"], "network.loss": [0.0, 0.1, 0.2, 0.3, 0.4]}
    with sweep({**SPEC, "trials": 20, "sweep": keys}, jobs=1, executor="threads") as result:
        report = ComparisonReport(compare_points(result, KEY), "small")
    with running_command():
        lines = table.text(report).splitlines()
    assert "averages over 15 groups" in " ".join(lines)
    assert len(lines) < 50


@pytest.mark.slow
def test_the_plot_has_every_group(compared: tuple[Path, Compared]) -> None:
    path, found = compared
    figure = ComparisonReport(found, source="small").figure()
    assert_fits(figure)
    assert len(figure.axes[0].collections[0].get_offsets()) == 6
    page = path.with_suffix(".html")
    done = raftfast("compare", str(path), "--by", KEY, "-q", "--report", str(page))
    assert done.returncode == 0, done.stderr
    assert "95 % interval" in page.read_text(encoding="utf-8")


def test_an_average_is_tested_by_the_end_of_its_interval_that_is_nearer_to_zero() -> None:
    def group(trials, mean, difference):
        metrics = (f"election_ms.{mean}", difference), ("election_ms.faster", difference)
        return "b", {}, Differences(trials, trials == 50, metrics)

    groups = [
        group(50, "mean", Difference(100, 102, 2, (-1, 9), 0.5)),
        group(30, "restricted_mean", Difference(300, 306, 6, (1, 20), 0.01)),
    ]
    (pair,) = averages(Compared("a", (), judge_sides(groups, 0.01, "holm"), 0.1, "holm", 4))
    (row,) = pair.rows
    assert (pair.trials, pair.paired, row.metric) == (30, False, "election_ms.restricted_mean")
    assert (row.reference, row.value, row.ratio, row.ci95) == (200, 204, 1.02, (0, 14.5))
    assert (row.p, row.verdict) == (pytest.approx(0.05), "same")
