"""Strategies are judged within each condition, and equal rates look equal."""

import json
import shlex

import pytest
from matplotlib.text import Text

import raftfast
from raftfast.output.reports.compare.conditions import report_on_scenarios
from raftfast.output.reports.compare.report import ComparisonReport
from tests.conftest import HAS_COMPILED
from tests.support.command import raftfast as command
from tests.support.figures import assert_fits

pytestmark = [
    pytest.mark.skipif(not HAS_COMPILED, reason="needs years of heartbeats"),
    pytest.mark.usefixtures("rough_rates", "short_runs"),
]

TWO = "--strategy uniform,exponential-backoff"
FILES = {
    "own.toml": 'preset = "paper"\n[timeouts]\nformula = "low_ms + k*u"\nparameters = { k = 50 }',
    "mine.py": "def late(draw):\n    return 200 + 100 * draw.u",
    "three.toml": "[cluster]\nnodes = 3",
    "seven.toml": "[cluster]\nnodes = 7",
}


@pytest.fixture
def printed(tmp_path):
    for name, text in FILES.items():
        (tmp_path / name).write_text(text, "utf-8")

    def run(line):
        done = command(*shlex.split(line), cwd=tmp_path)
        assert done.returncode == 0, done.stderr
        return done.stdout

    return run


@pytest.mark.sampled
@pytest.mark.parametrize(
    "sides",
    [
        f"paper {TWO} -L latency=1,20..40 --servers 3 -s 4",
        f"paper {TWO} -P nodes=3..7:2 --latency-ms 5 --metrics election_ms.p99",
        f"paper {TWO} -L nodes=3,5 --stalls 1/day --stall-ms 100..900",
        f"paper etcd --file three.toml {TWO} -L loss=0,0.01",
        f"three.toml seven.toml --preset paper {TWO} -L latency=1,9",
        f"paper etcd {TWO}",
        f"three.toml seven.toml {TWO}",
        f"paper {TWO} -L scenario=deaf,flaky-link",
        "paper -L nodes=3,5 -L strategy=uniform,rotating-followers",
        "paper -L nodes=3,5 -L 'formula=150+u*50,150+u*200'",
        "paper uniform 'mine=max(low_ms, 200) + k*u' -p k=70 -L latency=1,9",
        "paper uniform mine.py:late -L latency=1,9",
        f"own.toml {TWO} -L latency=1,9",
        f"paper -p 'formula=150+u*50' {TWO} -L latency=1,9",
    ],
)
def test_each_condition_has_its_own_reference_and_verdict(sides, printed, tmp_path):
    text = printed(f"compare {sides} -n 40 -o compared.json")
    compared = json.loads((tmp_path / "compared.json").read_text("utf-8"))
    references = {row["condition"]: row["reference_name"] for row in compared["comparisons"]}
    assert len(set(references.values())) == len(references) > 1
    assert all(f"\n{condition}: " in text for condition in references)
    compared_names = {row["name"] for row in compared["comparisons"]}
    names = [side["name"] for side in compared["sides"]]
    assert sorted(names) == sorted([*references.values(), *compared_names])


def test_the_reference_has_its_strategy_in_every_condition():
    vary = {"strategy": ["uniform", "exponential-backoff"], "latency": [1, 9]}
    names = [side.name for side in raftfast.compare("paper", vary=vary, trials=5).sides]
    rows = raftfast.compare("paper", vary=vary, trials=5, reference=names[-1]).rows()
    assert {row["reference_name"] for row in rows} == {names[1], names[3]}


@pytest.mark.parametrize(
    "sides",
    [
        f"paper {TWO} -L election_ms=150..300,300..600",
        f"paper {TWO} -L latency=9",
        "paper -L strategy=uniform -L latency=1,9",
        "own.toml three.toml -L latency=1,9",
    ],
)
def test_other_comparisons_have_one_reference(sides, printed):
    assert "condition" not in printed(f"compare {sides} -n 40 --format csv")


@pytest.mark.slow
@pytest.mark.parametrize("stalls", [None, (0, 0), (1, (100, 900))])
def test_the_plot_tells_the_conditions_apart(stalls):
    vary = {"strategy": ["uniform", "half=low_ms*(1+u)/2"], "latency": [1, 5, 9]}
    compared = raftfast.compare("paper", vary=vary, stalls=stalls, trials=200)
    figure = report_on_scenarios(compared).figure()
    assert_fits(figure)
    texts = " ".join(text.get_text() for text in figure.findobj(Text))
    assert all(f"latency_ms={latency}" in texts for latency in vary["latency"])


@pytest.mark.slow
def test_the_trade_off_plot_does_not_magnify_equal_rates():
    strategies = ["uniform", "rotating-followers"]
    compared = raftfast.compare("paper", strategies=strategies, stalls=(1, (100, 2000)), trials=20)
    (axes,) = ComparisonReport(compared).figure().axes
    low, high = axes.get_xlim()
    assert high / low == pytest.approx(4)
    bars = {tuple(bar.get_segments()[0][:, 0]) for bar in axes.collections}
    assert bars == {price.expectation.interval("needless_per_month") for price in compared.prices}


@pytest.mark.sampled
@pytest.mark.parametrize("names", [(), ("a", "b", "c", "d")])
def test_a_comparison_in_python_has_a_verdict_for_each_condition(names):
    vary = {"strategy": ["uniform", "exponential-backoff"], "latency": [1, 9]}
    text = str(raftfast.compare("paper", vary=vary, names=names, trials=40))
    assert "latency_ms=1: " in text and "latency_ms=9: " in text


@pytest.mark.usefixtures("cold_start")
def test_named_sides_keep_their_verdict_and_their_descriptions():
    def report(**vary):
        return str(raftfast.compare(vary=vary, names="AB", trials=60))

    assert "With B instead of A" in report(nodes=[3], strategy=["uniform", "slots"])
    sizes = report(nodes=[3, 5], strategy=["uniform"])
    assert "A: 3 servers" in sizes
    assert "No winner" not in sizes


@pytest.mark.parametrize("names", [["v1"], "old"])
def test_one_name_is_not_split_between_two_sides(names):
    with pytest.raises(raftfast.InputError, match="needs 2 names, one for each side, not 1"):
        raftfast.compare(vary={"nodes": [3, 5]}, names=names, trials=60)
