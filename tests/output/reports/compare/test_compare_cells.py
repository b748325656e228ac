"""The parts of the output of `raftfast compare`: cells, marks and sentences."""

import pytest

from raftfast.comparisons.metric_rows import Comparison
from raftfast.comparisons.pairs import PairwiseResult
from raftfast.output.reports import metrics


def row(metric="election_ms.mean", reference=100.0, value=90.0, ci95=(-12.0, -8.0), **others):
    known = None not in (reference, value)
    given = {
        "difference": value - reference if known else None,
        "ratio": value / reference if known and reference else None,
        "ratio_ci95": (None, None),
        "p": 0.001,
        "p_corrected": 0.002,
        "verdict": "lower",
        "more_trials": None,
        "words": "10 % faster",
    }
    return Comparison(metric, reference, value, ci95=ci95, **{**given, **others})


def sides(*rows, reference="a"):
    """The table for one metric of scenarios a, b, c, ...; `rows` compare b, c, ... with a."""
    made = [
        PairwiseResult(name, {}, 100, True, (one,))
        for name, one in zip("bcdef", rows, strict=False)
    ]
    return metrics.SideTable(reference, made, lambda pair: pair.rows)


@pytest.mark.parametrize(
    ("metric", "number", "text"),
    [
        ("election_ms.p99", 3616.44, "3616.4"),
        ("messages.mean", 10.196, "10.20"),
        ("rate.multi_term", 0.1452, "14.52"),
        ("rate.multi_term", 0.000031, "0.0031"),
        ("rate.multi_term", 0.0, "0.00"),
        ("rate.availability", 0.9982, "99.82"),
        ("rate.availability", 0.999951, "99.9951"),
        ("rate.availability", 1.0, "100.00"),
        ("election_ms.p99.9", None, "-"),
    ],
)
def test_values_are_formatted_according_to_their_metric(metric, number, text):
    assert metrics.value(metric, number) == text


@pytest.mark.parametrize(
    ("found", "text"),
    [
        pytest.param(row(), "-12.0 to -8.0", id="small"),
        pytest.param(row(value=8521.2, ci95=(8378.6, 8463.9)), "8379 to 8464", id="large"),
        pytest.param(
            row("rate.multi_term", 0.1452, 0.1202, (-0.0319, -0.0181)), "-3.19 to -1.81", id="rate"
        ),
        pytest.param(row(ci95=(0.0, 0.0), value=100.0), "0", id="zero"),
        pytest.param(row(value=None, ci95=(12.5, None)), "at least 12.5", id="open-end"),
    ],
)
def test_differences_have_two_significant_digits(found, text):
    assert metrics.difference(found) == text


@pytest.mark.parametrize(
    ("p", "text"), [(0.0, "<.001"), (0.0331, ".033"), (0.17, ".17"), (1.0, "1"), (0.999, "1")]
)
def test_p_values_are_rounded_for_display(p, text):
    assert metrics.p_value(row(p_corrected=p)) == text


def test_a_star_marks_the_better_side():
    undecided = {"verdict": "undecided"}
    assert marks(row()) == ["", "*"]
    assert marks(row(value=110.0, ci95=(8.0, 12.0), verdict="higher")) == ["*", ""]
    assert marks(row(value=99.0, ci95=(-5.0, 3.0), **undecided)) == ["", ""]
    # Without a direct test, two scenarios tie if the intervals of their differences overlap.
    assert marks(row(), row(value=97.0, ci95=(-5.0, -1.0))) == ["", "*", ""]
    assert marks(row(), row(value=93.0, ci95=(-9.0, -5.0))) == ["", "*", "~"]


def marks(*rows):
    (column,) = sides(*rows).columns.values()
    return [text[0] if text[0] in "*~" else "" for text in column.cells()]


def test_the_highest_availability_is_best():
    more = row("rate.availability", 0.98, 0.99, (0.008, 0.012), verdict="higher")
    less = row("rate.availability", 0.98, 0.97, (-0.012, -0.008))
    also = row("rate.availability", 0.98, 0.989, (0.007, 0.011), verdict="higher")
    assert (marks(more), marks(less)) == (["", "*"], ["*", ""])
    assert marks(more, also) == ["", "*", "~"]


def test_the_best_scenario_of_each_metric_is_identified():
    finding = "has the shortest election time (mean). The lead over a is 10 %."
    assert sides(row()).best_sentence().text == f"b {finding}"
    close = row(), row(value=91.0, ci95=(-11.0, -7.0))
    assert sides(*close).best_sentence().text == f"b or c {finding}"


def test_only_a_name_keeps_its_case_after_the_restriction_to_a_new_cluster():
    slower = row(value=110.0, ci95=(8.0, 12.0), verdict="higher")
    assert ", The Old has" in sides(slower, reference="The Old").best_sentence().in_new_cluster()
    undecided = row(value=99.0, ci95=(-5.0, 3.0), verdict="undecided")
    assert ", there is no" in sides(undecided).best_sentence().in_new_cluster()


def test_the_sentence_has_differences_then_equal_and_undecided_metrics():
    rows = [
        row(),
        row("election_ms.p99", value=300.0, words="3 times as long", verdict="higher"),
        row("messages.mean", words="no difference beyond 1 %", verdict="same"),
        row("rate.split_first_term", words="undecided: ...", verdict="undecided"),
    ]
    assert metrics.verdicts(rows, 0.01) == [
        "elections are 10 % faster on average and 3 times as long at p99",
        "any difference in messages is below 1 %",
        "the result is undecided for first terms without a leader",
    ]
