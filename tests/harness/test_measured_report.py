"""The sentences and cells that compare measured elections, for numbers that are known exactly."""

import math
from dataclasses import replace

import pytest

import raftfast
from raftfast.comparisons.metric_rows import Comparison
from raftfast.output.reports.compare.elections import FilesReport
from raftfast.output.reports.compare.series import SeriesReport


def row(metric, reference, value, low, high, verdict, more=None):
    """`low` and `high` are the ends of the interval of the value."""
    ends, ratios = (low - reference, high - reference), (low / reference, high / reference)
    numbers = (reference, value, value - reference, ends, value / reference, ratios)
    return Comparison(metric, *numbers, 0.001, 0.002, verdict, more, "")


def report(*rows):
    made = FilesReport(raftfast.compare([100, 110, 120, 220], [100, 220, math.inf]))
    made.first, made.others = (
        replace(made.first, path="old"),
        [replace(made.others[0], path="new", rows=rows)],
    )
    made.are_stalls = rows[0].metric == "rate.leader_changed"
    return made


SLOWER = row("election_ms.p50", 200, 250, 220, 300, "higher")
FASTER = row("election_ms.p50", 200, 150, 120, 197, "lower")
OPEN = row("election_ms.p50", 200, 210, 190, 250, "undecided")
STALLS = row("rate.leader_changed", 0.5, 0.25, 0.1, 0.45, "lower")
FAILURES = row("rate.censored", 0.1, 0.3, 0.2, 0.5, "higher")


@pytest.mark.parametrize(
    ("rows", "said"),
    [
        pytest.param(
            [SLOWER], "new is 25 % slower than old (95 % interval: 10 to 50 %).", id="slower"
        ),
        pytest.param(
            [FASTER], "new is 25 % faster than old (95 % interval: 1.5 to 40 %).", id="faster"
        ),
        pytest.param([replace(OPEN, verdict="same")], "new is as fast as old: +5.0 %", id="same"),
        pytest.param(
            [OPEN],
            "between new and old is undecided: +5.0 % (95 % interval: -5.0 to +25.0 %).",
            id="undecided",
        ),
        pytest.param(
            [replace(OPEN, more_trials=1234)],
            "About 1,300 more elections in each file would",
            id="more-elections-needed",
        ),
        pytest.param(
            [SLOWER, FAILURES],
            "than old: 1 of 3 against 0 of 4. At the median, new is 25 % slower",
            id="failures",
        ),
        pytest.param(
            [STALLS],
            "less often in new than in old: 25.0 % against 50.0 % (95 % interval of the "
            "difference: -40.0 to -5.0 points)",
            id="stalls",
        ),
        pytest.param(
            [replace(STALLS, verdict="undecided")],
            "The result is undecided for the",
            id="undecided-stalls",
        ),
    ],
)
def test_the_finding_has_the_direction_the_size_and_the_interval(rows, said):
    assert said in " ".join(report(*rows).document().sections[0])


def test_benchmarks_are_counted_by_their_verdict():
    rows = {"a": [SLOWER], "b": [SLOWER, FAILURES], "c": [FASTER], "d": [STALLS], "e": [OPEN]}
    both = SeriesReport({x: report(*y) for x, y in rows.items()}, {"new": "stuvwxy"})
    headline, _, (table, unmatched, _) = both.document().as_page()
    assert headline.endswith(
        "new fails to elect a leader more often in 1, is slower in 2, is faster in 1 and loses its "
        "leader in fewer stalls in 1 of 5 benchmarks."
    )
    assert table.rows[:2] == [
        ["a", "slower", "200.0", "250.0", "+25.0 %", "+10.0 to +50.0 %", "0.002"],
        [
            "b, no leader",
            "more failures",
            "10.0 %",
            "30.0 %",
            "+20.0 points",
            "+10.0 to +40.0",
            "0.002",
        ],
    ]
    assert unmatched == "Not compared: s, t, u, v, w and 2 more of new."
