"""The headline of running clusters names only tested differences, with their sizes."""

import re

import pytest

import raftfast
from raftfast.comparisons.parts import RunningSides
from raftfast.comparisons.prices import Price
from raftfast.comparisons.result import with_running
from raftfast.output.reports.compare.trade_off_headline import TradeOff
from raftfast.runs.long_run.expectation import Expectation, interval_fields
from raftfast.runs.long_run.faults import NO_PAUSES, Faults

NO_DIFFERENCE = "No difference was found in the failovers or in the needless elections."
MIRROR = "mirror=low_ms + (high_ms - low_ms) * (1 - u)"
TAIL = {"latency_ms": {"p50": 1, "p99": 6, "p99.9": 40, "max": 300}, "transport": "tcp"}


def price(name, mean_ms, rate, tail_ms=1500):
    """Each figure has a margin of 3 %."""
    figures = {"failover_ms": mean_ms, "needless_per_month": rate}
    figures |= {"failover_tail_ms": tail_ms, "failover_p99_ms": 2000}
    fields = {"outage_ms_per_month": 0}
    for figure, value in figures.items():
        fields |= interval_fields(figure, value, 0.97 * value, 1.03 * value)
    return Price(name, Expectation(**fields), None)


@pytest.mark.parametrize(
    ("sides", "headline"),
    [
        ([("a", 1000, 4), ("b", 980, 4.1)], NO_DIFFERENCE),
        ([("a", 1000, 0.001), ("b", 1000, 0.004)], NO_DIFFERENCE),
        (
            [("1000", 1000, 0.19), ("600", 590, 0.77)],
            "600 fails over 41 % sooner than 1000, with 0.77 needless elections a month instead "
            "of 0.19.",
        ),
        (
            [("a", 1000, 3.8), ("b", 840, 3.81)],
            "b fails over 16 % sooner than a, and the needless elections do not clearly differ.",
        ),
        (
            [("a", 1000, 3), ("b", 1001, 2)],
            "b has 2.0 needless elections a month instead of 3.0 with a, "
            "and the mean failovers do not clearly differ.",
        ),
        (
            [("a", 100, 40), ("b", 200, 5), ("c", 300, 1)],
            "a fails over 50 % sooner than b, with 40 needless elections a month instead of 5.0.",
        ),
        (
            [("uniform", 168, 19), ("lazy", 203, 15), ("rotating", 139, 22)],
            "rotating fails over 17 % sooner than uniform, with 22 needless elections a month "
            "instead of 19.",
        ),
        (
            [("a", 100, 5), ("b", 99, 5), ("c", 200, 5)],
            "a fails over 50 % sooner than c, and the needless elections do not clearly differ.",
        ),
        (
            [("a", 1000, 1400), ("b", 500, 2191.5)],
            "b fails over 50 % sooner than a, with 72 needless elections a day instead of 46.",
        ),
        (
            [("a", 1000, 3), ("b", 1001, 3, 1200)],
            "With b, the slowest 10 % of failovers end 20 % sooner than with a. The means and the "
            "needless elections do not clearly differ.",
        ),
    ],
)
def test_the_headline_has_only_the_differences_beyond_the_margins(sides, headline):
    assert TradeOff([price(*side) for side in sides], str, band=0.01).headline() == headline


@pytest.mark.slow
@pytest.mark.parametrize("keys", [{}, TAIL], ids=["plain", "latency tail"])
def test_two_strategies_with_one_distribution_get_no_winner(keys):
    sides = [raftfast.Scenario.of(None, strategy=one, **keys) for one in ("uniform", MIRROR)]
    compared = raftfast.compare(*sides, stalls=(1, (50, 400)))
    assert NO_DIFFERENCE in " ".join(str(compared).split())
    assert not any(side.beaten_by for side in compared.prices)


@pytest.mark.slow
@pytest.mark.parametrize("seed", [1, 4])
def test_rare_needless_elections_do_not_leave_one_side_as_the_only_stable_one(seed):
    sides = [raftfast.Scenario.of(None, strategy=one, **TAIL) for one in ("uniform", MIRROR)]
    compared = raftfast.compare(*sides, seed=seed)
    calmer, other = sorted(side.expectation.needless_per_month for side in compared.prices)
    assert 0 < calmer <= other < 1
    assert "is stable" not in " ".join(str(compared).split())


def report_with(*prices, **fields):
    """Return the report on the trials of a, b and c, to which these running clusters are added."""
    compared = raftfast.compare("paper", vary={"nodes": [3, 5, 7]}, names=list("abc"), trials=20)
    return with_running(compared, RunningSides(prices, Faults(NO_PAUSES, 1.0), **fields))


@pytest.mark.parametrize(("rate", "is_above"), [(0.99, False), (1.02, True)])
def test_a_rate_that_chance_may_have_raised_above_the_limit_says_so(rate, is_above):
    prices = price("a", 100, 0.98), price("b", 100, 0.98), price("c", 100, rate)
    text = " ".join(str(report_with(*prices, trials_lead=True)).split())
    assert "needless elections a month on every side" in text
    assert ("which is not clearly above the limit of 1 a month." in text) == is_above


@pytest.mark.parametrize("is_measured", [False, True])
def test_only_a_measured_side_is_called_stable(is_measured):
    prices = [price("a", 100, 30), price("b", 100, 20)]
    if is_measured:
        prices.append(price("c", 100, 0.5))
    text = " ".join(str(report_with(*prices, trials_lead=True)).split())
    assert ("Only c is stable." in text) == is_measured


@pytest.mark.parametrize(("mean_ms", "verdict"), [(935, "undecided"), (920, "lower")])
def test_the_rows_of_three_sides_have_the_verdict_of_the_headline(mean_ms, verdict):
    compared = report_with(price("a", 1000, 3), price("b", mean_ms, 3), price("c", 1000, 3))
    assert compared.rows()[0]["verdict"] == verdict
    assert (NO_DIFFERENCE in " ".join(str(compared).split())) == (verdict == "undecided")


def test_a_column_of_rates_has_one_unit():
    prices = price("a", 100, 2191.5), price("b", 200, 1400), price("c", 300, 0.001)
    text = str(report_with(*prices))
    assert " 72 a day " in text and " 46 a day " in text and "hardly any" in text
    assert "an hour" not in text


@pytest.mark.usefixtures("rough_rates")
@pytest.mark.parametrize(("reference", "other"), [("slow", "slow"), ("fast", "middle")])
@pytest.mark.parametrize(
    "options",
    [{}, {"crashes_per_month": 1}, {"stalls": (1, (50, 600))}],
    ids=["trials", "crashes", "stalls"],
)
def test_every_headline_names_the_reference_or_the_runner_up(options, reference, other):
    ranges = {"election_ms": [[200, 400], [150, 300], [300, 600]]}
    names = ["middle", "fast", "slow"]
    compared = raftfast.compare(
        "paper", vary=ranges, names=names, reference=reference, trials=300, **options
    )
    headline = " ".join(str(compared).split("\n\n")[1].split())
    assert re.search(rf"\bfast .*(lead over|compared with|sooner than) {other}\b", headline)
