"""The text, the plot, the CSV and the JSON of a command carry the same figures."""

import csv
import json
import re
import shlex

import pytest

import raftfast
from raftfast._util.wording import time_text
from raftfast.output.plots import comparison, trade_off
from raftfast.output.reports.rates import rate_text
from tests.conftest import HAS_COMPILED
from tests.support.command import raftfast as command

pytestmark = pytest.mark.usefixtures("in_tmp_path", "rough_rates")
compiled = pytest.mark.skipif(not HAS_COMPILED, reason="measures a running cluster")

STALLS = "--stalls 1/day --stall-ms 50..400"
DYNATUNE = "paper --strategy uniform --strategy dynatune"
THREE = "paper --strategy uniform --strategy slots --strategy rotating-followers"
COMPARISONS = [
    DYNATUNE,
    "paper --strategy uniform --strategy rotating-followers --reference rotating-followers",
    THREE,
    f"{THREE} {STALLS}",
    f"{DYNATUNE} -p writes_per_s=50",
    f"paper -L writes_per_s=0,20 -p persist_ms={{p50=5,p99=30}} {STALLS}",
    "etcd consul --stalls 0/day",
    "etcd consul --stalls 1/day --stall-ms 1..2",
]
TIMES = {"failover_ms": "mean_ms", "failover_tail_ms": "tail_ms", "failover_p99_ms": "p99_ms"}


def run(line, *options):
    done = command(*shlex.split(line), *options, cwd=".")
    done.check_returncode()
    return done


@pytest.fixture
def drawn(monkeypatch):
    """The figures from which the plot is drawn, for each side in the order of the table."""
    sides = []
    draw_rows = comparison.draw_many_sides
    draw_frontier = trade_off.draw_frontier

    def spy_on_rows(rows, metrics, *arguments, **options):
        sides.extend({metric: row.estimates[metric].value for metric in metrics} for row in rows)
        return draw_rows(rows, metrics, *arguments, **options)

    def spy_on_frontier(*arguments, **options):
        figure = draw_frontier(*arguments, **options)
        markers = [line for line in figure.axes[0].lines if line.get_marker() == "o"]
        for rate, seconds in (line.get_xydata()[0] for line in markers):
            sides.append({"failover_ms": 1000 * seconds, "needless_per_month": rate})
        low, high = figure.axes[0].get_xlim()
        assert low > trade_off.RATE_MIN or high >= 1, "negligible rates are magnified"
        return figure

    monkeypatch.setattr(comparison, "draw_many_sides", spy_on_rows)
    for module in ("conditions", "report"):
        name = f"raftfast.output.reports.compare.{module}.draw_frontier"
        monkeypatch.setattr(name, spy_on_frontier)
    return sides


@compiled
@pytest.mark.sampled
@pytest.mark.parametrize("line", COMPARISONS)
def test_every_format_of_a_comparison_has_the_figures_of_its_table(line, drawn):
    line = f"compare {line} -n 1000"
    done = run(line, "--plot", "plot.svg", "-o", "rows.csv")
    document = json.loads(run(line, "--json").stdout)
    sides = sorted(document.get("prices") or document["running"], key=lambda x: x["failover_ms"])
    with open("rows.csv", encoding="utf-8") as file:
        rows = {row["name"]: row for row in csv.DictReader(file)}

    table = done.stdout.partition("  p99")[2].splitlines()
    for side, printed, plotted in zip(sides, table[1 : len(sides) + 1], drawn, strict=True):
        cells = [time_text(side[figure]) for figure in TIMES]
        if "elections" in table[0]:
            rates = [other["needless_per_month"] for other in sides]
            cells.append(rate_text(side["needless_per_month"], beside=rates))
        assert re.search(" +".join(map(re.escape, cells)), printed)

        is_reference = side["name"] == document["reference"]
        row = next(iter(rows.values())) if is_reference else rows[side["name"]]
        prefix = "running_reference_" if is_reference else "running_"
        for figure, column in TIMES.items():
            assert float(row[prefix + column]) == side[figure]
        assert row[f"{prefix}needless_per_month"] == str(side.get("needless_per_month", ""))

        assert len(plotted) == 2
        for figure, value in plotted.items():
            assert value == pytest.approx(max(side[figure], trade_off.RATE_MIN))


@compiled
def test_named_metrics_keep_the_plot_of_the_trials_and_the_running_columns(drawn):
    done = run(f"compare {DYNATUNE} -n 200 --metrics p50 --plot plot.svg --format csv -q")
    assert (drawn, done.stderr) == ([], "")
    named, running, *_ = csv.DictReader(done.stdout.splitlines())
    assert (named["metric"], running["metric"]) == ("election_ms.p50", "failover_ms")
    assert named["running_mean_ms"] == running["value"]


def test_the_running_columns_are_empty_if_nothing_was_measured():
    done = run("compare paper -L nodes=3,5 -n 20 --scenario deaf --format csv")
    row = next(csv.DictReader(done.stdout.splitlines()))
    assert [value for name, value in row.items() if name.startswith("running_")] == [""] * 8
    assert "running" not in done.stderr


def test_a_plot_names_the_side_on_which_something_was_never_observed():
    panels = raftfast.compare(
        "paper", vary={"pre_vote": ["off", "on"]}, scenario="deaf", trials=100
    ).plot()
    titles = [axes.get_title("left") for axes in panels.flat]
    assert any(title.endswith("never observed with pre_vote=on") for title in titles)


SWEEP = "sweep etcd -L election-timeout=600,2500 -L latency=1,9 -n 100"


@pytest.mark.sampled
@pytest.mark.parametrize("options", ["--format csv -o s.db", "--json -o s.db", "--format csv"])
def test_the_rows_of_a_sweep_name_the_command_for_its_recommendation(options):
    line = f"{SWEEP} --stalls 1/day --stall-ms 200..1500 {options}"
    ((saving, top),) = re.findall(
        r"recommendation, (?:add (.*), and )?run `raftfast (.*)`", run(line).stderr
    )
    assert bool(saving) == ("-o" not in options)
    assert "recommendation" not in run(line, "-q", *saving.split()).stderr
    rows = run(top).stdout
    best = json.loads(rows)[0] if "json" in options else next(csv.DictReader(rows.splitlines()))
    assert (int(best["election-timeout"]), str(best["recommended"]).lower()) == (2500, "true")


def test_a_sweep_without_a_choice_names_no_recommendation():
    assert "recommend" not in run("sweep etcd -L latency=1,9 -n 10 --json").stderr
