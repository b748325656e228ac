"""The reports that compare sets of measured elections with each other."""

import math
import os
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

import numpy as np

from raftfast._util.wording import at_least, counted, interval_text, numbers, shorten_all
from raftfast.comparisons.elections import (
    CENSORED,
    CHANGED_RATE,
    INCIDENT_RATES,
    Elections,
    further_column,
)
from raftfast.comparisons.measurements.election_rows import DEFAULT_REQUEST
from raftfast.comparisons.metric_rows import Comparison
from raftfast.comparisons.result import Compared, can_estimate
from raftfast.comparisons.verdicts import round_up_trials
from raftfast.output.plots.quantity import Quantity
from raftfast.output.reports.document import (
    Chart,
    CodeText,
    Document,
    Figure,
    Item,
    Medium,
    Report,
    Strong,
    Table,
    Topic,
)
from raftfast.output.reports.metrics import CORRECTION_NOTE, need_correction_note, short_metric_name
from raftfast.readers.method import Method
from raftfast.statistics.metric import Metric
from raftfast.statistics.quantiles import Sample
from raftfast.statistics.summary import histogram
lazy from raftfast.checks.result import CheckResult
lazy from raftfast.output.plots.elections import draw_measured, draw_measured_in_rows
lazy from raftfast.output.plots.many_sides import MANY_SIDES

_BINS = 12
_OTHER_COLUMNS = 52
"""The width of a table without the two columns that are headed by names."""
_NEAR_TAIL = ("p90", "p95")
"""The summary names these percentiles only if their verdict differs from the median's verdict."""
_NOTABLE = 0.05
"""A rise of this size in the failure rate is reported even if it may be due to chance."""
INCIDENT_NAMES = {
    "rate.rivals": "two leaders at the same time",
    "rate.write_timeouts": "a leader but no successful write",
    "rate.forced_timeouts": "leaderless elections between the stalls",
    "rate.restarts": "forced restarts of servers that did not join",
    "rate.unplanned": "unplanned elections",
    "rate.reclaims": "a leader that matched `follows` and then `leads` again",
}
_DEFECTS = {
    CENSORED: "too many elections produced no leader",
    **{metric: f"too many faults had {name}" for metric, name in INCIDENT_NAMES.items()},
    CHANGED_RATE: "too many faults cost the leadership",
}
_DELAYS = {
    "failover_ms": "a leader that lasts is elected too late",
    "followed_ms": "the survivors follow a new leader too late",
    "committed_ms": "the first write succeeds too late",
}


class Terms(NamedTuple):
    """The words for failures, and the unit of the times."""

    rows: str = "elections"
    missing: str = "no leader"
    fails: str = "fails to elect a leader"
    failed: str = "produced no leader"
    without: str = "without a leader"
    unit: str = "ms"
    unit_ms: float = 1.0


ELECTION_TERMS = Terms()


class Centre(NamedTuple):
    """The statistic that decides the verdict, with its plural and the start of its sentence."""

    statistic: str
    plural: str
    opening: str


@dataclass(frozen=True)
class ComparedFile:
    """The elections in one file. `rows` compares them with the elections in the first file."""

    path: str
    times: Elections
    rows: Sequence[Comparison] = ()

    @property
    def sample(self) -> Sample:
        return self.times.sample

    @property
    def size(self) -> int:
        return self.times.size

    @property
    def without_leader(self) -> int:
        """The number of elections that produced no leader."""
        return self.times.failures

    def row(self, name: str) -> Comparison | None:
        """Return the comparison for a metric, a rate or a statistic of election_ms, if any."""
        names = name, f"election_ms.{name}", f"rate.{name}"
        return next((row for row in self.rows if row.metric in names), None)

    @property
    def setbacks(self) -> list[Comparison]:
        """The rates of failures and incidents that have risen, with the clear rises first."""
        rates = [row for row in map(self.row, (CENSORED, *INCIDENT_RATES)) if row]
        risen = [
            row for row in rates if row.verdict == "higher" or (row.difference or 0) >= _NOTABLE
        ]
        return sorted(risen, key=lambda row: row.verdict != "higher")

    def to_dict(self) -> dict[str, Any]:
        counts = {"elections": self.size, "without_leader": self.without_leader}
        rows = {"metrics": [row.to_dict() for row in self.rows]} if self.rows else {}
        return {"file": self.path, **counts, **rows}


class FilesReport(Report):
    """The report on how the elections in other files differ from the elections in the first
    file."""

    each = "in each file"
    terms = ELECTION_TERMS
    plotted: Quantity | None = None
    centre = Centre("p50", "medians", "At the median")

    def __init__(self, compared: Compared) -> None:
        self.compared = compared
        self.are_stalls: bool = compared.sides[0].measured.are_stalls
        method = compared.sides[0].measured.method
        self.noun = row_noun(method) if self.are_stalls else "election"
        rows = {pair.name: sorted(pair.rows, key=_sort_key) for pair in compared.pairs}
        self.first, *self.others = (
            ComparedFile(side.name, side.measured, rows.get(side.name, ()))
            for side in compared.sides
        )

    def document(self, medium: Medium = Medium.MARKUP) -> Document:
        gate = self._gate()
        sections = [gate] if gate else []
        first, *headings = self._headings(medium)
        for other, heading in zip(self.others, headings, strict=True):
            names = [first, heading]
            if self.terms is not ELECTION_TERMS:
                corner = f"in {self.terms.unit}"
            else:
                corner = "" if self.are_stalls else CodeText("election_ms")
            header = [corner, *names, "change", "95 % interval"]
            has_chart = self._has_chart
            rows = [_table_row(row, self.terms) for row in self._shown(other)]
            longest = [
                side.sample.ascending[-1] / self.terms.unit_ms for side in (self.first, other)
            ]
            # The last bar of the histogram would hide how long the tails are.
            if has_chart and not other.row("max") and max(longest) < math.inf:
                rows.append(
                    [CodeText("max"), *numbers(longest, _decimal_places(*longest), 12), "", ""]
                )
            sections += [
                [Strong(self._finding(other)), *self._advice(other), *self._mean_notes(other)],
                [Topic(f"Changes in {names[1]}"), Table(header, rows)],
                [_histograms((self.first, other), names, self.terms)] if has_chart else [],
            ]
        sections.append(list(self._notes()))
        return Document([*sections, self.repeat(medium)], [self._sizes()])

    def _gate(self) -> list[Item]:
        return []

    @property
    def _has_chart(self) -> bool:
        return not self.are_stalls and bool(self.first.sample.seen)

    def _shown(self, other: ComparedFile) -> list[Comparison]:
        fewest = min(self.first.size, other.size)
        named = self.compared.asked[len(DEFAULT_REQUEST) :]
        return [
            row
            for row in other.rows
            if row.metric in named
            or (can_estimate(row.metric, fewest) and self._is_sound(row, other))
        ]

    def _is_sound(self, row: Comparison, other: ComparedFile) -> bool:
        """Return False for a mean that failed elections distort."""
        has_failures = self.first.without_leader or other.without_leader
        if Metric.of(row.metric).statistic != "mean" or not has_failures:
            return True
        # If only the other side has failures, its mean is too low, so a slowdown is still real.
        median = other.row("p50")
        is_median_open = median is not None and median.verdict == "undecided"
        return is_median_open and not self.first.without_leader and row.verdict == "higher"

    def json(self) -> dict[str, Any]:
        others = [other.to_dict() for other in self.others]
        return {
            "reference": self.first.to_dict(),
            "others": others,
            "are_means": False,
            "looks": self.compared.looks,
        }

    def csv(self) -> tuple[Sequence[str], list[list[Any]]]:
        rows = [[other.path, *row.cells().values()] for other in self.others for row in other.rows]
        return ["file", *self.others[0].rows[0].cells()], rows

    def figure(self) -> Figure:
        sides = {side.name: side.measured for side in self.compared.sides}
        if len(sides) >= MANY_SIDES and not self.are_stalls:
            return self._figure_in_rows(sides)
        title = " ".join(map(self._finding, self.others))
        return draw_measured(sides, title, self._sizes(), quantity=self.plotted)

    def _figure_in_rows(self, sides: dict[str, Elections]) -> Figure:
        sizes = sorted(side.size for side in sides.values())
        metrics = self._plotted_metrics(sizes[0])
        means = {name: side.estimate(metrics[0]).value for name, side in sides.items()}
        known_means = {name: mean for name, mean in means.items() if mean is not None}
        title = f"Every side has {self.terms.rows} {self.terms.without}."
        if known_means:
            best = min(known_means, key=known_means.__getitem__)
            findings = (self._finding(other) for other in self.others if other.path == best)
            title = " ".join([f"{best} has the lowest measured mean.", *findings])
        each = " to ".join(dict.fromkeys(f"{size:,}" for size in (sizes[0], sizes[-1])))
        facts = f"{each} {self.noun}s each"
        return draw_measured_in_rows(sides, metrics, title, facts, self.plotted)

    def _plotted_metrics(self, fewest: int) -> list[str]:
        quantiles = ("election_ms.p99", "election_ms.p90", "election_ms.p50")
        return ["election_ms.mean", next(one for one in quantiles if can_estimate(one, fewest))]

    def _headings(self, medium: Medium) -> list[str]:
        """Return a heading for each side, without folders if the files' names differ."""
        paths = [side.path for side in (self.first, *self.others)]
        names = [os.path.basename(path) for path in paths]
        if len(set(names)) < len(names) or "=" in paths[0]:
            names = paths
        if not medium.is_terminal:
            return names
        return shorten_all(names, max(8, (medium.width - _OTHER_COLUMNS) // 2))

    def _notes(self) -> Iterator[str]:
        if need_correction_note(row for other in self.others for row in self._shown(other)):
            yield CORRECTION_NOTE
        yield from self._input_notes()
        first, *others = self.compared.sides
        for other in others:
            if conflict := first.measured.method.conflict(other.measured.method):
                name, then, now = conflict
                yield (
                    f"The experiments differ in {name}: {then} in {first.name}, {now} in "
                    f"{other.name}."
                )
            both = first.measured, other.measured
            if len({side.method.hold_ms for side in both if side.columns}) > 1:
                yield (
                    f"{first.name} and {other.name} differ in hold_ms or in the release of "
                    "raftfast, so unplanned elections, restarts and later times are not compared."
                )
            if first.measured.method.write_ms != other.measured.method.write_ms:
                yield (
                    f"{first.name} and {other.name} did not both try writes at the same interval, "
                    "so committed_ms is not compared."
                )

    def _input_notes(self) -> list[str]:
        return []

    def _mean_name(self, row: Comparison, other: ComparedFile) -> str:
        return row.metric

    def _sizes(self) -> str:
        sizes = []
        for side in (self.first, *self.others):
            size = f"{side.path}: {counted(side.size, self.noun)}"
            if side.without_leader:
                size += f", {side.without_leader:,} {self.terms.without}"
            sizes.append(size)
        return "; ".join(sizes)

    def main_row(self, other: ComparedFile) -> Comparison | None:
        """Return the comparison that decides the verdict."""
        if self.are_stalls:
            return other.row("leader_changed")
        return other.row("failover_ms.p50") or other.row(self.centre.statistic)

    def _finding(self, other: ComparedFile) -> str:
        """Return the findings, worst first. A side that has a defect is never called faster."""
        main = self.main_row(other)
        failures = other.row("censored")
        worse = [self._failure_sentence(other, row) for row in other.setbacks]
        if late := self.late_row(other):
            worse.append(
                f"By {late.metric}, {other.path} is {_speed_change(late.ratio or 1)} than "
                f"{self.first.path}{_interval_text(late)}."
            )
        improved = []
        if failures and failures.verdict == "lower":
            improved.append(self._failure_sentence(other, failures))
        if worse and main and main.verdict != "higher" and not self.are_stalls:
            return " ".join([*worse, *improved])
        return " ".join([*worse, *improved, self._speed_sentences(other)])

    def late_row(self, other: ComparedFile) -> Comparison | None:
        """Return a later time that is clearly longer, although the primary metric is not."""
        main = self.main_row(other)
        if main is None or main.verdict == "higher":
            return None
        later = ("failover_ms.mean", "followed_ms.p50", "committed_ms.p50")
        rows = (row for row in self._shown(other) if row.metric in later)
        return next((row for row in rows if row.verdict == "higher"), None)

    def _failure_sentence(self, other: ComparedFile, row: Comparison) -> str:
        sides = (row.value, other.size), (row.reference, self.first.size)
        counts = " against ".join(
            f"{round((share or 0) * size):,} of {size:,}" for share, size in sides
        )
        name = INCIDENT_NAMES.get(row.metric)
        what = f"has {name}" if name else self.terms.fails
        often = "less" if row.verdict == "lower" else "more"
        chance = "" if row.verdict in ("lower", "higher") else ", which may be due to chance"
        return f"{other.path} {what} {often} often than {self.first.path}: {counts}{chance}."

    def _speed_sentences(self, other: ComparedFile) -> str:
        """Return sentences on how much slower or faster the elections in another file are."""
        median = self.main_row(other)
        if median is not None and self.are_stalls:
            return self._stability_sentence(other, median)
        if median is not None and median.reference == 0:
            return f"The times in {self.first.path} are mostly 0, so they give no ratio."
        if median is None or median.ratio is None:
            failing = [
                side.path for side in (self.first, other) if side.sample.quantile(0.5) is None
            ]
            places = " and in ".join(failing)
            return f"At least half of the {self.terms.rows} in {places} {self.terms.failed}."
        first = self.first.path
        sentence = {
            "same": f"{other.path} is as fast as {first}",
            "undecided": f"the difference between {other.path} and {first} is undecided",
        }.get(median.verdict)
        if sentence:
            _, _, change, interval = change_cells(median)
            sentence += (
                f": {change} (95 % interval: {interval})." if any(median.ratio_ci95) else "."
            )
        else:
            change = _speed_change(median.ratio)
            sentence = f"{other.path} is {change} than {first}{_interval_text(median)}."
        return f"{self.centre.opening}, {sentence}{self._tail_sentence(other, median)}"

    def _tail_sentence(self, other: ComparedFile, median: Comparison) -> str:
        """Return a sentence on the highest percentile that adds to the median's verdict, or ""."""
        if other.row("failover_ms.p50"):
            return ""
        for tail in reversed(self._shown(other)):
            named = Metric.of(tail.metric)
            is_tail = named.column == "election_ms" and (named.quantile or 0) > 0.5
            repeats_median = named.statistic in _NEAR_TAIL and tail.verdict == median.verdict
            is_informative = tail.verdict in ("lower", "higher") and not repeats_median
            if is_tail and tail.ratio and is_informative:
                return f" At {named.statistic}, {other.path} is {_speed_change(tail.ratio)}."
        return ""

    def _stability_sentence(self, other: ComparedFile, row: Comparison) -> str:
        """Return a sentence on how often stalls cost the leadership on both sides."""
        then, now, _, interval = change_cells(row)
        shares = f"{now} against {then} (95 % interval of the difference: {interval} points)"
        if row.verdict in ("lower", "higher"):
            often = "more" if row.verdict == "higher" else "less"
            return (
                f"{self.noun.capitalize()}s cost the leadership {often} often in {other.path} "
                f"than in {self.first.path}: {shares}."
            )
        start = (
            "The result is undecided" if row.verdict == "undecided" else "There is no difference"
        )
        return (
            f"{start} for the {self.noun}s that cost the leadership in {other.path} and in "
            f"{self.first.path}: {shares}."
        )

    def _advice(self, other: ComparedFile) -> list[str]:
        """Return notes on whether more elections are needed, or on a mean that differs."""
        median = self.main_row(other)
        has_setback = any(row.verdict == "higher" for row in other.setbacks)
        has_finding = self.late_row(other) or has_setback
        texts = []
        if median is not None and median.verdict == "undecided":
            if self.are_stalls and median.reference == 1:
                texts = [
                    f"{self.first.path} lost its leader every time, so no rise can be detected."
                ]
            elif median.difference is not None and not has_finding:
                texts = self._how_to_settle(median)
        mean = other.row("failover_ms.mean") or other.row("mean")
        has_defect = has_finding or other.setbacks or other.without_leader
        if median is not None and not has_defect and mean and mean in self._shown(other):
            is_informative = mean.verdict in ("lower", "higher") and mean.verdict != median.verdict
            if is_informative and mean.ratio:
                # Mention the mean, because `raftfast check` tests it as well as the median.
                change = f"{_speed_change(mean.ratio)}{_interval_text(mean)}"
                texts = [f"On average, {other.path} is {change}."]
        return texts

    def _mean_notes(self, other: ComparedFile) -> list[str]:
        rows = (row for row in self._shown(other) if self._is_censored_mean(row, other))
        return [f"{self._mean_name(row, other)} is {row.words}." for row in rows]

    def _is_censored_mean(self, row: Comparison, other: ComparedFile) -> bool:
        """Return whether a row is a mean in which a fixed time stands in for each failure."""
        if Metric.of(row.metric).statistic != "mean":
            return False
        samples = [side.times.sample_of(row.metric) for side in (self.first, other)]
        return any(sample.seen < sample.size for sample in samples)

    def _how_to_settle(self, undecided: Comparison) -> list[str]:
        if undecided.more_trials is not None:
            more = counted(round_up_trials(undecided.more_trials), f"more {self.noun}")
            return [f"About {more} {self.each} would settle it."]
        if None not in undecided.ci95:
            return []  # The interval in the summary shows what is still possible.
        return [f"There are too few {self.noun}s to compare the {self.centre.plural}."]


def _sort_key(row: Comparison) -> tuple[bool, str, float, bool]:
    """Return the position of a metric in the table: percentiles, other times, and then rates."""
    metric = Metric.of(row.metric).like_election
    return (
        metric.is_share,
        further_column(row.metric),
        metric.quantile or 1.0,
        row.metric == CENSORED,
    )


def _histograms(sides: Sequence[ComparedFile], names: Sequence[str], terms: Terms) -> Chart:
    """Return histograms of the times. Elections that produced no leader are counted in the last
    bin."""
    seen = [side.sample.ascending[: side.sample.seen] / terms.unit_ms for side in sides]
    edges, _ = histogram(np.concatenate(seen), _BINS)
    if any(side.without_leader for side in sides) and np.isfinite(edges[-1]):
        # The longest time lies on the last edge, so nudge that edge up to keep it in its bin.
        edges = np.append(edges[:-1], (np.nextafter(edges[-1], np.inf), np.inf))
    counts = [np.histogram(times, edges)[0].tolist() for times in seen]
    for side, bins in zip(sides, counts, strict=True):
        bins[-1] += side.without_leader
    title = f"Fraction of {terms.rows} by time ({terms.unit})"
    if any(side.without_leader for side in sides):
        title += f"; the last row includes those {terms.without}"
    return Chart(title, edges.tolist(), counts, names)


def change_cells(row: Comparison, terms: Terms = ELECTION_TERMS) -> list[str]:
    if Metric.of(row.metric).is_share:
        shares = [f"{100 * (share or 0):.1f} %" for share in (row.reference, row.value)]
        low, high = (None if end is None else f"{100 * end:+.1f}" for end in row.shown_ci95)
        return [*shares, f"{100 * (row.difference or 0):+.1f} points", interval_text(low, high)]
    low, high = (None if end is None else f"{100 * end:+.1f}" for end in _changes(row))
    change = "-" if row.ratio is None else f"{100 * (row.ratio - 1):+.1f} %"
    values = [row.reference, row.value]
    missing = "no write" if further_column(row.metric) == "committed_ms" else terms.missing
    unknown = missing if None in values else "too few"
    within = interval_text(low, high, " %") if low or high else unknown
    bounds = row.reference_at_least, row.value_at_least
    times = [least or value for value, least in zip(values, bounds, strict=True)]
    times = [time and time / terms.unit_ms for time in times]
    texts = zip(numbers(times, _decimal_places(*times), 12), bounds, strict=True)
    cells = [at_least(text) if least else text for text, least in texts]
    return [*cells, change, within]


def _changes(row: Comparison) -> list[float | None]:
    """Return the interval of a relative change. A time cannot fall by more than 100 %."""
    return [None if end is None else max(end - 1, -1.0) for end in row.shown_ratio_ci95]


def _decimal_places(*times_ms: float | None) -> int:
    """Return the number of decimal places (at least one) that shows the shortest time to three
    significant digits."""
    shortest_ms = min(filter(None, times_ms), default=100.0)
    return max(1, 2 - math.floor(math.log10(shortest_ms)))


def _table_row(row: Comparison, terms: Terms) -> list[str]:
    short = short_metric_name(row.metric).replace("_ms.", " ")
    rates = {CENSORED: terms.missing, CHANGED_RATE: "leader changed"}
    return [rates.get(row.metric) or CodeText(short), *change_cells(row, terms)]


def _speed_change(ratio: float) -> str:
    return f"{_percentage(abs(ratio - 1))} % {'faster' if ratio < 1 else 'slower'}"


def _percentage(share: float) -> str:
    """Format a fraction as a whole percentage, or with one decimal near 0 and 100 %."""
    percent = 100 * share
    return f"{percent:.0f}" if percent >= 1.95 and not 98 < percent < 100 else f"{percent:.1f}"


def _interval_text(row: Comparison) -> str:
    """Return the interval of a change as text in brackets, or "" if neither end is known."""
    if row.ratio_ci95 == (None, None):
        return ""
    way = -1 if (row.ratio or 1.0) < 1 else 1
    interval = [None if end is None else way * end for end in _changes(row)][::way]
    low, high = (None if end is None else _end_text(end) for end in interval)
    return f" (95 % interval: {interval_text(low, high, ' %')})"


def _end_text(end: float) -> str:
    sign = "-" if end < 0 else ""
    return f"{sign}{_percentage(abs(end))}"


def defects(breaches: Sequence[CheckResult]) -> list[str]:
    """Describe the defects behind the breaches, worst first. A slower election is not listed."""
    rises = {breach.metric: (breach.value or 0) - (breach.reference or 0) for breach in breaches}
    findings = [description for metric, description in _DEFECTS.items() if rises.get(metric, 0) > 0]
    earlier_ms = 0.0
    for column in ("election_ms", *_DELAYS):
        rises_ms = [rise for name, rise in rises.items() if Metric.of(name).column == column]
        rise_ms = max([0.0, *rises_ms])
        # Each time includes the earlier times, so it is a finding only if it rose much further.
        if column in _DELAYS and rise_ms > 2 * earlier_ms:
            findings.append(_DELAYS[column])
        earlier_ms = max(earlier_ms, rise_ms)
    return findings


def row_noun(method: Method) -> str:
    """Return the noun for one measured row, such as "failover" or "stall"."""
    if method.stall_ms is not None:
        return "stall" if method.stalls_leader else "fault"
    return "cold start" if method.fault == "start" else "failover"
