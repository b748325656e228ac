"""Formats metrics and their differences for tables and sentences.

A metric's name is a column and a statistic, as in "election_ms.p99", or "rate." and an outcome. A
*row* compares one metric between the reference and another *side*. Its verdict is "lower",
"higher", "same" or "undecided", and its `words` are a phrase such as "7.3 % faster". Its
`_shown_words` are the same, except for a fall to 0. A *censored* trial has reached the time limit,
and a *restricted mean* counts it only up to that limit. A *direct test* compares a side with the
best side instead of the reference. A `Metric` has `over_ms` if it is the rate of times over that
deadline, and `winner` if it is the rate of that server's wins.
"""

import math
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from itertools import compress
from typing import NamedTuple

from raftfast._util.wording import at_least, decimals, interval_text, joined, numbers
from raftfast.comparisons.metric_rows import NEVER_OBSERVED, Comparison, shown_words
from raftfast.comparisons.metrics import (
    PAIRWISE_METRICS,
    is_rate,
    names as metric_names,
    unrestricted_name,
)
from raftfast.comparisons.pairs import PairwiseResult, by_metric
from raftfast.comparisons.simulations.winner import side_costs
from raftfast.comparisons.verdicts import percent, times_as
from raftfast.statistics.differences import ALPHA
from raftfast.statistics.metric import FAILOVERS, RATE, Metric
from .descriptions import TrialsFinding
from .document import CodeText, Medium, Strong, Table

_TIED_MAX = 3
"""A headline names up to this many tied sides. By convention, more mean "no clear winner"."""
BEST = "*"
MAYBE = "~"
WORSE = "!"
CORRECTION_NOTE = "The verdicts are corrected for multiple comparisons, but the intervals are not."
_CELL = 7
"""Each end of an interval drops decimals to fit into this many characters, as tables are narrow."""
_WIDE_TERMINAL = 90
"""A terminal of this width also has room for the p-values."""
_SMALL = 0.1
"""Below this percentage, two decimal places show fewer than two significant digits."""
_PLACES_MAX = 8
_REFERENCE = 0


class _Clause(NamedTuple):
    """The words for a verdict. Verdicts with the same opening share one clause."""

    opening: str
    template: str


_THERE_IS = "there is"
_THERE_ARE = "there are"
_SUBJECTS = {"election_ms": "elections are", "committed_ms": "the first commit is"}
_MEANS = {"mean": "{} on average", "restricted_mean": "{} on average (up to the time limit)"}
_CLAUSES = {
    "unavailable_ms.mean": _Clause(_THERE_IS, "{} unavailable time on average"),
    "unavailable_ms.restricted_mean": _Clause(_THERE_IS, "{} unavailable time on average"),
    "rate.availability": _Clause("availability is", "{}"),
    "rate.split_first_term": _Clause("the first term ends without a leader", "{}"),
    "messages.mean": _Clause(_THERE_ARE, "{} messages"),
    "messages.restricted_mean": _Clause(_THERE_ARE, "{} messages"),
    "lost_leases.mean": _Clause(_THERE_ARE, "{} lost leases"),
    "leader_changes.mean": _Clause(_THERE_ARE, "{} leader changes"),
    "campaigns.mean": _Clause(_THERE_ARE, "{} campaigns"),
    "needless_campaigns.mean": _Clause(_THERE_ARE, "{} needless campaigns or pre-votes"),
    "rate.censored": _Clause("trials reach the time limit", "{}"),
}

_NAMES = {
    "election_ms": "election time",
    "committed_ms": "commit time",
    "unavailable_ms": "unavailable time",
    "lost_leases": "lost leases",
    "leader_changes": "leader changes",
    "needless_campaigns": "needless campaigns or pre-votes",
    "split_first_term": "first terms without a leader",
    "censored": "censored trials",
}
_NAMED_TIMES = ("election_ms", "committed_ms", "unavailable_ms")
"""The times among the `_NAMES`. Unlike a count, a time is always listed with its statistic."""


def value(metric: str, number: float | None, least: float | None = None) -> str:
    """Format the value of a metric, or else its lower bound. Times have one decimal place and
    counts have two. Rates are in per cent, with at least two significant digits."""
    if least is not None:
        return at_least(value(metric, least).removesuffix(".0"), is_time=Metric.of(metric).is_time)
    if number is None:
        return "-"
    if is_rate(metric):
        # For an availability such as 99.995 %, count the significant digits in the missing 0.005 %.
        significant = 100 * (1 - number if metric == "rate.availability" else number)
        places = 2
        if significant != 0 and significant < _SMALL:
            places_needed = 1 - math.floor(math.log10(abs(significant)))
            places = min(max(2, places_needed), _PLACES_MAX)
        return f"{100 * number:.{places}f}"
    return f"{number:.1f}" if Metric.of(metric).is_time else f"{number:.2f}"


def difference(row: Comparison) -> str:
    """Format the interval of a difference. Differences between rates are in percentage points."""
    if row.ci95 == (0.0, 0.0):
        return "0"
    factor = 100.0 if is_rate(row.metric) else 1.0
    # `shown_ci95` lacks an end (None) that is unknown or would contradict an undecided verdict.
    interval = [None if end is None else factor * end for end in row.shown_ci95]
    cells = numbers(interval, places=decimals([interval], digits=2, least=0), width=_CELL)
    low, high = (None if end is None else cell for end, cell in zip(interval, cells, strict=True))
    return interval_text(low, high)


def p_value(row: Comparison) -> str:
    """Format the corrected p-value with two digits, or as "<.001"."""
    p = row.p_corrected
    if p < 0.001:
        return "<.001"
    if p > 0.995:
        return "1"
    places = 2 if p >= 0.1 else 3
    return f"{p:.{places}f}".removeprefix("0")


def need_correction_note(rows: Iterable[Comparison]) -> bool:
    """Return whether a row is undecided only because of the number of tests."""
    return any(row.verdict == "undecided" and row.p < ALPHA <= row.p_corrected for row in rows)


def is_worse(row: Comparison) -> bool:
    """Return whether a side is clearly worse than the reference."""
    if Metric.of(row.metric).is_better_if_larger:
        return row.verdict == "lower"
    return row.verdict == "higher"


def verdict_cell(row: Comparison, medium: Medium, *, is_identical: bool = False) -> str:
    """Return the verdict as a phrase. A terminal shows only clear differences in full.

    `is_identical` says that both sides had the same trials, which leaves nothing to decide.
    """
    if is_identical:
        return "identical"
    if row.verdict in ("lower", "higher"):
        return Strong(shown_words(row))
    if not medium.is_terminal:
        return row.words
    return "needs more trials" if row.needs_more_trials else row.verdict


def short_metric_name(name: str) -> str:
    """Return a metric's name without "rate." or "election_ms.", such as "p99"."""
    metric = Metric.of(name)
    if metric.column not in (RATE, "election_ms") or not metric.statistic:
        return name
    # `end` is "low" or "high" if the name stands for an end of the metric's interval.
    return f"{metric.statistic}.{metric.end}" if metric.end else metric.statistic


def rate_name(name: str) -> str:
    """Return a metric's name without "rate.", such as "censored"."""
    return short_metric_name(name) if Metric.of(name).column == RATE else name


def is_failover(name: str) -> bool:
    """Return whether a metric is one of the failover times that long runs measure."""
    return Metric.of(name).column in FAILOVERS


def details(
    rows: Iterable[Comparison], names: Sequence[str], medium: Medium, *, is_identical: bool = False
) -> Table:
    """Return a table with both values, the difference and the verdict of each metric.

    `names` are the names of the reference and of the other side.
    """
    has_p = medium.width >= _WIDE_TERMINAL
    cells = []
    for row in rows:
        name = row.metric
        if is_rate(name):
            name = f"{rate_name(name)} (%)"
        both = [
            value(row.metric, row.reference, row.reference_at_least),
            value(row.metric, row.value, row.value_at_least),
        ]
        p_cell = [p_value(row)] if has_p else []
        verdict = verdict_cell(row, medium, is_identical=is_identical)
        cells.append([CodeText(name), *both, difference(row), *p_cell, verdict])
    header = ["", *names, "difference (95 %)"]
    if has_p:
        header.append("p")
    header.append("" if medium.is_terminal else "verdict")
    return Table(header, cells, left=(0, -1), gap=1, is_prose=True)


def verdicts(rows: Sequence[Comparison], band: float, main_time: str = "election_ms") -> list[str]:
    """Return the verdicts as clauses, normally beginning with the primary metric.

    `band` is the largest relative difference that counts as "same".
    """
    primary = [row for row in rows if Metric.of(row.metric).column == main_time]
    verdicts_differ = len({row.verdict for row in rows}) > 1
    if verdicts_differ and all(row.verdict in ("same", "undecided") for row in primary):
        # `_clauses` begins with the clear differences, which would displace the primary metric.
        others = [row for row in rows if row not in primary]
        return _clauses(primary, band, main_time) + _clauses(others, band, main_time)
    return _clauses(rows, band, main_time)


def _clauses(rows: Sequence[Comparison], band: float, main_time: str) -> list[str]:
    """Return a clause for each kind of difference, then clauses for equal and undecided metrics."""
    unique = {row.metric: row for row in rows}.values()
    phrases: dict[str, list[str]] = {}
    for row in unique:
        if row.verdict in ("lower", "higher"):
            clause = _clause(row, main_time)
            phrases.setdefault(clause.opening, []).append(clause.template.format(row.words))
    clauses = [f"{opening} {joined(parts)}" for opening, parts in phrases.items()]
    same = [row for row in unique if row.verdict == "same"]
    zero = [row.metric for row in same if row.reference == 0]
    close = [row.metric for row in same if row.reference != 0]
    undecided = [row.metric for row in unique if row.verdict == "undecided"]
    if zero:
        clauses.append(f"both sides have 0 for {listed(zero, in_prose=True)}")
    if close:
        names = listed(close, "or", in_prose=True)
        clauses.append(f"any difference in {names} is below {percent(band)}")
    if undecided:
        clauses.append(f"the result is undecided for {listed(undecided, in_prose=True)}")
    return clauses


def _clause(row: Comparison, main_time: str) -> _Clause:
    metric = Metric.of(row.metric)
    if shown_words(row) == NEVER_OBSERVED:
        return _Clause(_THERE_IS if metric.is_time else _THERE_ARE, f"no {_noun(metric)}")
    if _is_event_rate(metric):
        return _Clause(f"{_noun(metric)} occur", "{}")
    if metric.column in _SUBJECTS and (metric.quantile or metric.statistic in _MEANS):
        subject = _SUBJECTS[metric.column]
        if main_time == "unavailable_ms":  # Such a trial can have several elections.
            subject = "the first election is"
        quantile_template = "{} at " + metric.statistic
        return _Clause(subject, _MEANS.get(metric.statistic, quantile_template))
    if row.metric in _CLAUSES:
        return _CLAUSES[row.metric]
    if row.metric in PAIRWISE_METRICS:
        return _Clause("an election" if metric.statistic == "hazard_ratio" else "a trial is", "{}")
    return _Clause(f"{_subject(metric)} is", _size(row))


def _is_event_rate(metric: Metric) -> bool:
    return metric.over_ms is not None or metric.winner is not None


def _subject(metric: Metric) -> str:
    noun = _noun(metric)
    if metric.column == RATE:
        return f"the rate of {noun}"
    statistic = metric.statistic.replace("_", " ")
    if metric.column in _NAMED_TIMES:
        return f"the {statistic} {noun}"
    return f"the {statistic} of {noun}"


def _size(row: Comparison) -> str:
    """Return a phrase such as "3 times as long" or "12 % lower"."""
    is_time = Metric.of(row.metric).is_time
    if row.ratio is not None and row.ratio >= 2:
        return f"{times_as(row.ratio)} {'long' if is_time else 'high'}"
    comparative = row.verdict
    if is_time:
        comparative = "longer" if row.verdict == "higher" else "shorter"
    return f"{percent(abs(row.ratio - 1))} {comparative}" if row.ratio else comparative


def _noun(metric: Metric) -> str:
    """Return what a metric measures, such as "election time" or "elections over 3 s"."""
    if metric.over_ms is not None:
        what = "elections" if metric.column == "election_ms" else f"trials with {metric.column}"
        return f"{what} over {deadline(metric.over_ms)}"
    if metric.winner is not None:
        return f"wins of server {metric.winner}"
    name = metric.statistic if metric.column == RATE else metric.column
    return _NAMES.get(name, name)


def listed(metrics: Iterable[str], conjunction: str = "and", *, in_prose: bool = False) -> str:
    """List metrics by their readable names, as in "election time (mean, p99) and messages"."""
    by_noun: dict[str, list[Metric]] = {}
    for metric in map(Metric.of, metrics):
        by_noun.setdefault(_noun(metric), []).append(metric)
    names = [_with_statistics(noun, group, in_prose=in_prose) for noun, group in by_noun.items()]
    return joined(names, conjunction)


def _with_statistics(noun: str, metrics: Sequence[Metric], *, in_prose: bool) -> str:
    first = metrics[0]
    if first.column == RATE or _is_event_rate(first):
        return noun
    statistics = [metric.statistic.replace("_", " ") for metric in metrics]
    is_named_time = first.column in _NAMED_TIMES
    if not any(statistics) or (statistics == ["mean"] and not is_named_time):
        return noun
    if in_prose and is_named_time and len(statistics) == 1:
        return f"the {statistics[0]} {noun}"
    return f"{noun} ({', '.join(statistics)})"


def deadline(ms: float) -> str:
    """Format a time exactly, in seconds if it is long."""
    return f"{ms / 1000:.12g} s" if ms >= 1000 else f"{ms:.12g} ms"


class MetricColumn:
    """The values of one metric. Sides are indexed with the reference first.

    `rows` compares each other side with the reference, and has None if a side lacks the metric.
    `direct_ties` says which sides tie with the best side in a direct test, if there was one.

    Attributes:
        values: The values, with None for an unknown value, such as the mean of censored trials.
        costs: The numbers by which the sides rank. The lowest is the best, and inf cannot win.
        marks: BEST for the best side, MAYBE for the sides that may be as good, and otherwise "".
            If all sides tie, none has a mark.
        winner: The index of the side that is clearly the best, or None.
        tied: The indices of the sides that tie for the first place, if other sides are behind them.
    """

    def __init__(
        self,
        metric: str,
        rows: Sequence[Comparison | None],
        costs: Sequence[float],
        direct_ties: Sequence[bool] | None,
        *,
        is_first: bool,
        marks_best: bool,
    ) -> None:
        self._metric = metric
        self._is_first_column = is_first
        self.costs = costs
        # Each row compares one side with the reference, so any row has the reference's value.
        any_row = next(row for row in rows if row is not None)
        self.values = [any_row.reference]
        self._lower_bounds = [any_row.reference_at_least]
        for row in rows:
            self.values.append(row.value if row else None)
            self._lower_bounds.append(row.value_at_least if row else None)

        marks = self._ranking_marks(rows, direct_ties) if marks_best else [""] * len(costs)
        is_tie = MAYBE in marks
        self.marks = [
            "" if number is None else mark for mark, number in zip(marks, self.values, strict=True)
        ]
        self.winner: int | None = None
        self.tied: list[int] = []
        is_any_behind = not all(self.marks)
        if is_tie and is_any_behind:
            self.tied = [side for side, mark in enumerate(self.marks) if mark]
        if not is_tie and BEST in self.marks:
            self.winner = self.marks.index(BEST)

    def _ranking_marks(
        self, rows: Sequence[Comparison | None], direct_ties: Sequence[bool] | None
    ) -> list[str]:
        metric = Metric.of(self._metric)
        if metric.winner is not None or metric.statistic == "max":
            # It does not matter which server wins an election, and a maximum is mostly noise.
            return [""] * len(self.costs)
        if direct_ties and metric.quantile and not self._is_first_column:
            # A terminal's overview has no verdicts on this percentile, so the direct tests decide.
            return _marks(self.costs, direct_ties)
        return _marks(self.costs, _may_be_best(rows, self.costs, direct_ties))

    def cells(self) -> list[str]:
        """Return the text of each value, after its mark."""
        cells = []
        for side, mark in enumerate(self._shown_marks()):
            cells.append(mark + value(self._metric, self.values[side], self._lower_bounds[side]))
        return cells

    def _shown_marks(self) -> list[str]:
        marked = sum(mark != "" for mark in self.marks)
        half = math.ceil(len(self.marks) / 2)
        if not self._is_first_column and marked > half:
            return [""] * len(self.marks)
        lowest = min(self.costs)
        marks_and_costs = zip(self.marks, self.costs, strict=True)
        return [BEST if mark and cost == lowest else mark for mark, cost in marks_and_costs]


class SideTable:
    """The values of all sides, with a column for each metric.

    `ties` says for each metric which sides tie with the best side in a direct test. The sides
    whose indices are `excluded` never count as best. The `leading` metrics get the first columns.

    Attributes:
        names: The label of each side, the reference first.
        metrics: The metrics in the order of their columns.
        order: The indices of the sides from top to bottom. If `is_ranking` is true, the side
            that is best in the first metric comes first.
        best: For the name of each clear winner, the metrics in which it wins.
    """

    def __init__(
        self,
        reference: str,
        pairs: Sequence[PairwiseResult],
        shown: Callable[[PairwiseResult], Sequence[Comparison]],
        label: Callable[[str], str] = str,
        *,
        is_ranking: bool = False,
        marks_best: bool = True,
        ties: Mapping[str, Sequence[bool]] | None = None,
        main_time: str = "election_ms",
        excluded: Collection[int] = (),
        leading: Collection[str] = (),
    ) -> None:
        self.names = [label(reference), *(label(pair.name) for pair in pairs)]
        rows = by_metric(pair.rows for pair in pairs)
        shown_rows = by_metric(shown(pair) for pair in pairs)
        self.metrics = [metric for metric in shown_rows if metric not in PAIRWISE_METRICS]
        self.metrics.sort(key=lambda metric: _column_order(metric, main_time, rows.keys()))
        self.metrics.sort(key=lambda metric: metric not in leading)

        self.columns: dict[str, MetricColumn] = {}
        self.best: dict[str, list[str]] = {}
        for metric in self.metrics:
            costs = side_costs(pairs, metric, excluded)
            direct_ties = ties[metric] if ties else None
            is_first = metric == self.metrics[0]
            column = MetricColumn(
                metric, rows[metric], costs, direct_ties, is_first=is_first, marks_best=marks_best
            )
            self.columns[metric] = column
            if column.winner is not None:
                self.best.setdefault(self.names[column.winner], []).append(metric)

        self.order = list(range(len(self.names)))
        if is_ranking and self.metrics:
            first_column = self.columns[self.metrics[0]]
            self.order.sort(key=lambda side: first_column.costs[side])

    def best_sentence(self) -> TrialsFinding:
        """Return up to two sentences on the best sides, beginning with the first metric."""
        if not self.metrics:  # Metrics such as election_ms.faster have no value for a single side.
            return TrialsFinding(
                "These metrics name no winner. The CSV has their value for each pair."
            )
        # `best` follows the order of the columns, so a winner of the first metric comes first.
        sentences = [f"{name} has {_superlatives(won)}." for name, won in self.best.items()]
        first_metric = self.metrics[0]
        first_column = self.columns[first_metric]
        if first_column.winner is not None:
            sentences[0] += self._lead(first_metric)
            return TrialsFinding(" ".join(sentences[:2]), begins_with_name=True)
        next_winner = sentences[:1]
        if 1 < len(first_column.tied) <= _TIED_MAX:
            names = [self.names[side] for side in first_column.tied]
            opening = f"{joined(names, 'or')} has {_superlatives([first_metric])}."
            opening += self._lead(first_metric)
            return TrialsFinding(" ".join([opening, *next_winner]), begins_with_name=True)
        opening = f"There is no clear winner for {listed([first_metric], in_prose=True)}."
        return TrialsFinding(" ".join([opening, *next_winner]))

    def _lead(self, metric: str) -> str:
        """Return a sentence on the best side's lead over the reference, or else the runner-up."""
        column = self.columns[metric]
        order = sorted(range(len(self.names)), key=column.costs.__getitem__)
        worse = [side for side in order if not column.marks[side] and column.costs[side] < math.inf]
        if not worse:
            return ""
        loser = _REFERENCE if _REFERENCE in worse else worse[0]
        best = column.values[order[0]]
        other = column.values[loser]
        if best is None or not other:
            return ""
        return f" The lead over {self.names[loser]} is {percent(abs(1 - best / other))}."


def _column_order(metric: str, main_time: str, compared: Collection[str]) -> tuple[int, ...]:
    """Return the key that sorts the columns. Each of its elements outranks the next."""
    unrestricted = unrestricted_name(metric)
    usual_order = list(metric_names())
    return (
        # If only some sides have censored trials, their restricted means come last.
        metric != unrestricted and unrestricted in compared,
        # The rate of censored trials follows the other metrics.
        metric == "rate.censored",
        # The statistics of the primary metric come first.
        Metric.of(metric).column != main_time,
        usual_order.index(metric) if metric in usual_order else len(usual_order),
    )


def _superlatives(metrics: Sequence[str]) -> str:
    """Return a phrase such as "the shortest election time (mean, p99) and the fewest messages"."""
    by_column: dict[str, list[str]] = {}
    for metric in metrics:
        column = metric if is_rate(metric) else Metric.of(metric).column
        by_column.setdefault(column, []).append(metric)
    phrases = []
    for column, group in by_column.items():
        if column == "rate.availability":
            superlative = "highest"
        else:
            superlative = "shortest" if Metric.of(group[0]).is_time else "fewest"
        phrases.append(f"the {superlative} {listed(group)}")
    return joined(phrases)


def _marks(costs: Sequence[float], ties: Sequence[bool]) -> list[str]:
    """Return the mark (BEST, MAYBE or "") of the reference and of each other scenario."""
    eligible = [side for side, cost in enumerate(costs) if cost < math.inf]
    tied = [side for side in eligible if ties[side]]
    marks = [""] * len(costs)
    all_tie = len(eligible) > 1 and tied == eligible
    if all_tie or not tied:
        return marks
    for side in tied:
        marks[side] = MAYBE
    marks[costs.index(min(costs))] = BEST
    return marks


def _may_be_best(
    rows: Sequence[Comparison | None], costs: Sequence[float], direct_ties: Sequence[bool] | None
) -> list[bool]:
    """Return which sides may be as good as the best.

    The direct tests decide, but the marks must not contradict the verdicts in the printed table
    (`rows`). So a side also ties if it is *like* the best side: "same" or "undecided".
    """
    sides = range(len(costs))
    best = costs.index(min(costs))
    is_like_reference = [True]
    for row in rows:
        if row:
            is_like_reference.append(row.verdict in ("same", "undecided"))
        else:  # The side lacks the metric, so leave it to the direct tests, if there are any.
            is_like_reference.append(not direct_ties)
    if best == _REFERENCE:
        is_like_best = dict(enumerate(is_like_reference))
    else:  # The table compares the best side with the reference, but with no other side.
        is_like_best = {_REFERENCE: is_like_reference[best]}

    def overlaps_best(side: int) -> bool:
        if side in is_like_best:
            return side == best
        return _overlap(rows[side - 1], rows[best - 1])  # The reference has no row.

    # Without direct tests, the intervals of the differences from the reference decide.
    ties = direct_ties or [overlaps_best(side) for side in sides]
    tied_by_table = [side for side, is_like in is_like_best.items() if is_like and not ties[side]]
    is_percentile = any(row and Metric.of(row.metric).quantile for row in rows)
    if tied_by_table and is_percentile:
        # With few trials beyond a percentile, even a large gap can be undecided. The tie then says
        # nothing about the order of the sides, so none is ruled out.
        return [True] * len(costs)
    tied_costs = set(compress(costs, ties))
    highest_cost = max((costs[side] for side in tied_by_table), default=-math.inf)
    return [cost in tied_costs or cost <= highest_cost for cost in costs]


def _overlap(row: Comparison | None, other: Comparison | None) -> bool:
    """Return whether two differences from the reference may be equal."""
    if row is None or other is None:
        return True
    lows = [low for low, _ in (row.shown_ci95, other.shown_ci95) if low is not None]
    highs = [high for _, high in (row.shown_ci95, other.shown_ci95) if high is not None]
    return max(lows, default=-math.inf) <= min(highs, default=math.inf)
