"""`compare --by` on many pairs: averages from the stored columns, and sampled running clusters."""

import pytest
from matplotlib.text import Text

import raftfast
from raftfast.comparisons.simulations import group_clusters
from raftfast.comparisons.simulations.averages import averages
from raftfast.comparisons.simulations.sweep_points import compare_points
from raftfast.output.reports.compare.report import ComparisonReport
from tests.conftest import HAS_COMPILED
from tests.support.command import raftfast as run_command

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(not HAS_COMPILED, reason="needs half a million trials"),
    pytest.mark.filterwarnings("ignore::raftfast.Notice"),
]

VARY = {"election.low": list(range(150, 600, 10)), "nodes": [3, 5, 7], "latency": [1, 5, 10, 20]}


@pytest.mark.parametrize("limit_ms", [60_000, 2500], ids=["whole", "censored"])
@pytest.mark.parametrize("by", ["nodes", "latency"])
def test_the_stored_columns_give_the_averages_of_the_single_pairs(by, limit_ms):
    with raftfast.sweep("paper", vary=VARY, trials=1000, limit_ms=limit_ms, jobs=1) as result:
        assert result["censored"].any() == (limit_ms == 2500)
        exact = compare_points(result, by, only_shown=True)
        quick = compare_points(result, by, only_shown=True, only_averages=True)
    assert len(quick.pairs) < 0.75 * len(exact.pairs)
    for one, other in zip(averages(exact), averages(quick), strict=True):
        rows = {row.metric: row for row in other.rows}
        for row in exact.shown_rows(one):
            assert rows[row.metric].value == pytest.approx(row.value, rel=1e-3)
            (low, high), (quick_low, quick_high) = row.ci95, rows[row.metric].ci95
            assert (quick_low is None, quick_high is None) == (low is None, high is None)
            if low is None or high is None:
                continue
            assert quick_high - quick_low == pytest.approx(high - low, rel=0.15)
    first_paragraphs = [str(ComparisonReport(one).document()) for one in (exact, quick)]
    count = f"averages over {540 // len(VARY[by])} groups"
    assert all(count in text for text in first_paragraphs)


MANY_VALUES = {
    "election.low": range(150, 750, 10),  # This has opposite verdicts and hidden losses.
    "latency": range(1, 41),  # Only its smallest step hides a loss.
    "limit_ms": range(60_000, 60_040),  # All values give identical trials.
}


@pytest.mark.parametrize("by", MANY_VALUES)
def test_a_few_of_many_values_give_the_sentences_of_all_pairs(by):
    vary = {"election.low": [150, 900], "latency": [1, 40], "election.ratio": [1.1, 1.5, 2.5]}
    vary |= {"heartbeat": [15, 85], by: list(MANY_VALUES[by])}
    with raftfast.sweep("paper", vary=vary, trials=1000, jobs=1) as result:
        exact = compare_points(result, by, only_shown=True)
        quick = compare_points(result, by, only_shown=True, only_averages=True)
    assert len(quick.pairs) < 0.35 * len(exact.pairs)
    expected, actual = (ComparisonReport(one).summary for one in (exact, quick))
    assert actual.largest_effect(actual.averages) == expected.largest_effect(expected.averages)
    assert actual.identical == expected.identical
    assert len(actual.hidden_losses()) == len(expected.hidden_losses())
    assert expected.identical or expected.hidden_losses()


def test_the_running_cluster_leads_whatever_else_varies(tmp_path):
    sweep = "sweep etcd -L election-timeout=500,2000 -L latency=1,5,20 -n 200 -o s.db"
    run_command(*sweep.split(), "--stalls", "1/day", "--stall-ms", "100..1500", cwd=tmp_path)
    text = run_command("compare", "s.db", "--by", "election-timeout", cwd=tmp_path).stdout
    assert "needless" in text.split("\n\n")[1] and "averages over all 3 groups" in " ".join(
        text.split()
    )
    with raftfast.SweepResult.open(tmp_path / "s.db") as result:
        short, long = raftfast.compare(result, by="election-timeout").prices
        expected = result["needless_per_month"][:3].mean()
    assert short.expectation.needless_per_month == pytest.approx(expected, rel=0.1)
    assert long.expectation.needless_per_month < 0.1


def test_loss_adds_the_rate_of_a_seeded_sample_of_the_groups(monkeypatch):
    monkeypatch.setattr(group_clusters, "_POINTS_MAX", 4)
    vary = {"loss": [0, 0.2], "latency": [1, 2, 3, 4, 5]}
    with raftfast.sweep("paper", vary=vary, trials=200, jobs=1) as result:
        first, second = (raftfast.compare(result, by="loss") for _ in range(2))
    assert first.prices == second.prices
    text = " ".join(str(first).split())
    assert "needless elections" in text and "averages over 2 of the 5 groups" in text


@pytest.mark.parametrize("only_averages", [False, True])
def test_many_points_without_a_pair_get_the_error_of_a_few(only_averages):
    vary = {"nodes": [3, 5], "election.low": list(range(150, 260)), "latency": [1, 2, 3, 4]}
    with (
        raftfast.sweep("paper", vary=vary, trials=2, jobs=1) as result,
        pytest.raises(raftfast.InputError, match=r"must differ in cluster\.nodes only"),
    ):
        compare_points(result, "nodes", where=["nodes=5"], only_averages=only_averages)


@pytest.mark.parametrize("crashes", [None, 2])
def test_an_excessive_rate_names_its_cause_as_for_scenarios(crashes):
    vary = {"loss": [0, 0.05]}
    with raftfast.sweep("paper", vary=vary, trials=50, crashes_per_month=crashes, jobs=1) as result:
        compared = raftfast.compare(result, by="loss")
    assert "with loss=0.05 come mostly from message loss" in " ".join(str(compared).split())


def test_separated_samples_keep_their_verdict_if_few_groups_are_compared():
    vary = {"election.low": [150, 1500], "latency": list(range(1, 16)), "seed": list(range(40))}
    with raftfast.sweep("paper", vary=vary, trials=500, jobs=1, **{"election.ratio": 2}) as result:
        quick = compare_points(result, "election.low", only_shown=True, only_averages=True)
    assert len(quick.pairs) < 100
    rows = [row for pair in quick.pairs for row in pair.rows if row.metric == "election_ms.p99"]
    assert {row.verdict for row in rows} == {"higher"}
    assert all(row.p_corrected == row.p for row in rows)


STALLS = {"stalls": (1, (50, 400)), "trials": 50, "jobs": 1}


@pytest.mark.parametrize("latencies", [[1], [1, 10]])
@pytest.mark.parametrize(
    "keys", [STALLS, {"strategy": "slots", "trials": 50}, {"loss": 0.01, "trials": 50}]
)
def test_a_comparison_with_running_clusters_has_a_plot_and_a_page(tmp_path, keys, latencies):
    vary = {"election.low": [150, 600], "latency": latencies}
    raftfast.sweep("paper", tmp_path / "s.db", vary=vary, **keys).close()
    words = ["--by", "election.low", "--plot", "p.svg", "--report", "r.html"]
    assert run_command("compare", "s.db", *words, cwd=tmp_path).returncode == 0
    for name in "p.svg", "r.html":
        assert "s.db" in (tmp_path / name).read_text("utf-8")


def test_a_value_without_a_leader_in_one_group_is_not_the_faster_one():
    vary = {"election.low": [20, 20_000], "latency": [1, 100]}
    with raftfast.sweep("paper", vary=vary, heartbeat=5, **STALLS) as result:
        compared = raftfast.compare(result, by="election.low")
    assert [price.beaten_by for price in compared.prices] == ["20000", None]
    rows = [line.split()[:2] for line in str(compared).splitlines() if line.startswith("20")]
    assert [row[0] for row in rows] == ["20000", "20"] and rows[1][1] == "never"
    texts = [text.get_text() for text in ComparisonReport(compared, "").figure().findobj(Text)]
    assert "not drawn: election_ms.low=20" in " ".join(" ".join(texts).split())
    assert (
        "With election_ms.low=20, a running cluster never replaces a crashed leader at "
        "latency_ms = 100. Only election_ms.low=20000 keeps its leader."
    ) in " ".join(str(compared).split())


def test_groups_in_which_no_value_keeps_a_leader_do_not_enter_the_rates():
    rates = []
    for nodes in [3, 5], [3, 5, 2]:
        vary = {"nodes": nodes, "election.low": [150, 600]}
        with raftfast.sweep("paper", vary=vary, **STALLS) as result:
            short, _ = raftfast.compare(result, by="election.low").prices
        assert short.expectation.leaderless == 0
        rates.append(short.expectation.needless_per_month)
    assert rates[1] == pytest.approx(rates[0], rel=0.1)


def test_a_file_without_its_code_gets_a_remedy_that_works(tmp_path):
    (tmp_path / "mine.py").write_text(
        "class Mine:\n    def timeout_ms(self, draw):\n        return draw.uniform_ms\n", "utf-8"
    )
    sweep = "sweep paper --strategy mine.py:Mine -L election.low=150,600 -L latency=1,10 -n 20 -j1"
    stalls = ["--stalls", "0.1/day", "--stall-ms", "50..400"]
    run_command(*sweep.split(), *stalls, "-o", "s.db", cwd=tmp_path)
    text = run_command("compare", "s.db", "--by", "election.low", cwd=tmp_path).stdout
    text = " ".join(text.split())
    assert "`raftfast top` has the figures" in text
    assert "--strategy" not in text and "figures of running clusters" not in text
    assert "slowest 10 %" in " ".join(run_command("top", "s.db", cwd=tmp_path).stdout.split())


def test_a_value_without_a_leader_outside_the_averaged_groups_beats_no_other():
    tables = {"base": {"preset": "paper", "heartbeat": 5}}
    tables["sweep"] = {"election.low": [1000, 20, 5000], "latency": [1, 100]}
    tables["exclude"] = [{"election.low": 5000, "latency": 100}]
    with raftfast.sweep(tables, **STALLS) as result:
        compared = raftfast.compare(result, by="election.low")
    assert [price.beaten_by for price in compared.prices] == [None, "1000", "1000"]
    assert "never replaces a crashed leader at latency_ms = 100" in " ".join(str(compared).split())


def test_averages_over_different_groups_show_every_loss():
    vary = {"election-timeout": [2000, 1000, 500], "heartbeat-interval": [100, 200]}
    with raftfast.sweep("etcd", vary=vary, latency=300, trials=200, jobs=1) as result:
        text = str(raftfast.compare(result, by="election-timeout"))
    assert "averages over up to 2 groups" in " ".join(text.split())
    assert "split_first_term" in text and "messages" in text
