"""The reports of `compare` and `rank` are short, but keep everything that decides."""

import re
from pathlib import Path

import pytest
from matplotlib.text import Text

import raftfast
from raftfast.output.formats import table
from raftfast.output.reports.compare.report import ComparisonReport
from raftfast.output.reports.document import Table
from raftfast.ranking.report import LeaderboardReport
from tests.output.content import TERMINAL, assert_says
from tests.support.command import raftfast as command
from tests.support.figures import assert_fits

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("in_tmp_path")]

HOURLY = {"do": "pause", "who": "leader", "every_ms": 3_600_000, "for_ms": 400}
OMITS_STALLS = "too short for the scenario's repeated stalls"


def compared(*sides, trials=1000, **options):
    return ComparisonReport(raftfast.compare(*sides, trials=trials, jobs=1, **options))


def tables(report, is_verbose=False):
    sections = report.document(TERMINAL).as_text(has_details=is_verbose)
    return [item for section in sections for item in section if isinstance(item, Table)]


def printed(line):
    done = command(*line.split(), "-j1", cwd=Path.cwd())
    assert done.returncode == 0, done.stderr
    return " ".join(done.stdout.split())


@pytest.mark.parametrize(("sizes", "detailed"), [([3, 5], 1), ([3, 5, 7], 3), (range(3, 9), 5)])
def test_any_number_of_sides_has_one_table_and_the_details_have_more(sizes, detailed):
    report = compared("paper", vary={"nodes": list(sizes)})
    assert len(tables(report)) == 1
    assert len(tables(report, is_verbose=True)) == detailed


def test_a_narrow_table_keeps_the_split_votes_and_each_clear_worsening(monkeypatch):
    monkeypatch.setenv("COLUMNS", "50")
    larger = table.text(compared("paper", vary={"nodes": [3, 5, 7]}))
    assert re.search(r"!14\.\d\d", larger) and "! worse than the reference" in larger
    assert "first_term" in larger
    # Smaller clusters send fewer messages, so that column is no warning and may go.
    smaller = table.text(compared("paper", vary={"nodes": [7, 5, 3]}))
    assert "messages" not in smaller and "first_term" in smaller


@pytest.mark.parametrize("sides", ["etcd-3.5 etcd-3.4 consul", "consul etcd-3.4 etcd-3.5"])
def test_the_winners_needless_campaigns_are_shown_whether_or_not_it_is_the_reference(sides):
    text = table.text(compared(*sides.split(), scenario="rejoin", trials=100))
    assert re.search(r"etcd-3\.5 .*has the shortest unavailable time", text)
    (winner,) = re.findall(r"^etcd-3\.5  .*", text, re.MULTILINE)
    assert "163.14" in winner


def test_the_shared_table_begins_with_the_metric_of_the_headline():
    report = compared("etcd", "logcabin", "nuraft", scenario="bridge", trials=20)
    assert_says(report, "no clear winner for availability")
    assert tables(report)[0].header[1] == "availability.%"


def test_requested_metrics_each_get_a_verdict():
    vary = {"nodes": [3, 5, 7]}
    assert len(tables(compared("paper", vary=vary, metrics="mean"))) == 1
    both = compared("paper", vary=vary, metrics=["mean", "messages"])
    assert_says(both, "% faster ... times as many ... % faster ... times as many")


@pytest.mark.parametrize("trials", [50, 1000])
@pytest.mark.parametrize("others", [[], ["slots"]])
@pytest.mark.usefixtures("cold_start")
def test_sides_with_identical_trials_have_no_undecided_row(trials, others):
    report = compared("uniform", "exponential-backoff", *others, trials=trials)
    rows = [row for shown in tables(report, is_verbose=True)[:2] for row in shown.rows]
    verdicts = [row for row in rows if row[0] != "slots"]
    assert any("identical" in row for row in verdicts)
    assert not any("undecided" in row or "needs more trials" in row for row in verdicts)


@pytest.mark.parametrize("sizes", [[5], [5, 7]])
def test_points_with_identical_trials_have_no_undecided_row(sizes):
    vary = {"limit_ms": [50_000, 60_000], "nodes": sizes}
    with raftfast.sweep("paper", vary=vary, trials=100, jobs=1) as sweep:
        same = ComparisonReport(raftfast.compare(sweep, by="limit_ms"))
    assert_says(same, "give identical results ... | identical /", ["undecided"])


def test_a_heading_calls_the_key_election_ms_the_election_timeout():
    ranges = [[150, 300], [200, 400], [300, 600]]
    for values, stalls in (ranges, None), (ranges, (0, 0)):
        report = compared("paper", vary={"election_ms": values}, stalls=stalls, trials=100)
        assert tables(report)[0].header[0] == "election timeout"


@pytest.mark.slow
@pytest.mark.usefixtures("rough_rates")
def test_compare_measures_repeated_stalls_under_every_stop_rule():
    scenario = raftfast.Scenario.of("paper", nodes=3, event=[HOURLY])
    Path("cluster.toml").write_text(scenario.to_toml())
    variants = "cluster.toml -L election=150..300,500..1000 -n 100"
    assert "needless elections" in printed(f"compare {variants} -p on=followed")
    assert "needless elections" in printed(f"compare {variants} -p on=committed")
    printed(f"sweep {variants} -L nodes=3,5 -o a.db")
    assert "needless elections" in printed("compare a.db --by election")
    with raftfast.SweepResult.open("a.db") as stored:
        assert "needless" in str(stored.recommend())
    assert OMITS_STALLS not in printed("compare a.db --by election --where nodes=3")
    measured = printed(f"compare {variants}")
    assert OMITS_STALLS not in measured and "needless elections a day instead of" in measured


@pytest.mark.parametrize(
    ("events", "is_omitted"),
    [([], False), ([HOURLY | {"every_ms": 1000}], False), ([HOURLY], True)],
)
def test_a_lasting_trial_measures_the_stalls_that_it_is_long_enough_for(events, is_omitted):
    keys = {"kind": "steady", "duration_ms": 5000, "event": events}
    report = compared("paper", vary={"nodes": [3, 5]}, trials=30, **keys)
    assert (OMITS_STALLS in " ".join(table.text(report).split())) == is_omitted


def test_verbose_adds_the_details_of_both_commands():
    comparison = "compare uniform quick-retry slots -n 300"
    ranking = "rank paper --strategy uniform --strategy fixed -n 100 --fixed-parameters --no-verify"
    for line, detail in (comparison, "strategy slots with share"), (ranking, "fixed is not ranked"):
        assert detail not in printed(line)
        assert detail in printed(f"{line} --verbose")


def figure_texts(report):
    figure = report.figure()
    assert_fits(figure)
    assert len(figure.get_supxlabel().splitlines()) <= 2
    texts = " ".join(text.get_text() for text in figure.findobj(Text))
    return " ".join(texts.split())


def test_a_panel_says_that_it_leaves_out_sides():
    texts = figure_texts(compared("paper", vary={"nodes": list(range(3, 48))}, trials=20))
    assert "only 4 of the 45 sides" in texts and "the best 39 of 44 sides" in texts
    strategies = ["uniform", "slots", "priority"]
    assert " of the 3 sides" not in figure_texts(compared("paper", strategies=strategies))


def test_the_subtitle_has_the_assumptions_and_the_keys_that_are_held():
    stalls = compared("etcd", "consul", "logcabin", stalls=(1, (200, 2000)), trials=100)
    assert "If the leader crashes once a month, with 30 stalls" in figure_texts(stalls)
    vary = {"nodes": [3, 5], "latency": [1, 5], "loss": [0, 0.01]}
    with raftfast.sweep("paper", vary=vary, trials=100, jobs=1) as sweep:
        held = ComparisonReport(raftfast.compare(sweep, by="nodes", where="loss=0"))
        free = ComparisonReport(raftfast.compare(sweep, by="nodes"))
    assert "Shown only at network.loss = 0" in figure_texts(held)
    assert "Shown only" not in figure_texts(free)
    board = raftfast.rank("paper", "uniform", trials=100, fixed_parameters=True, verify=False)
    assert "the leader crashes once a month" in figure_texts(LeaderboardReport(board))


@pytest.mark.parametrize(
    "line",
    [
        "paper -L pre_vote=off,on -L check_quorum=false,true --scenario deaf -n 100",
        "uniform exponential-backoff phi-accrual fixed -n 100 -p limit_ms=5000",
    ],
)
def test_many_worse_metrics_still_fit_into_one_table(line):
    lines = command("compare", *line.split(), "-j1").stdout.splitlines()
    assert sum(line.startswith(("off  false", "uniform   ")) for line in lines) == 1


def test_a_formula_with_its_own_times_is_ranked_with_its_factor():
    options = {"trials": 100, "fixed_parameters": True, "verify": False}
    board = raftfast.rank("paper", ["uniform", "own = 1000 + 1000 * u"], **options)
    rows = {row[0].split()[-1]: row for row in tables(LeaderboardReport(board))[0].rows}
    scale = board.scenario("own").timeouts.scale
    assert 0.1 < scale < 0.3
    assert f"scale={scale:.4g}" in rows["own"]
    assert not any(cell.startswith("scale=") for cell in rows["uniform"])


def test_values_that_differ_in_leases_are_not_identical_if_the_metrics_omit_the_leases():
    printed("sweep tikv -L clients.lease=kubernetes,patroni,pd -n 50 -o leases.db")
    assert "identical" not in printed("compare leases.db --by lease --metrics election_ms.mean")
