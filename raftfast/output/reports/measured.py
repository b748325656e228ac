"""The reports that compare sets of measured elections with each other."""

from __future__ import annotations

import math
import os
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

import numpy as np

from ..._util.wording import counted, numbers, shorten
from ...comparisons.elections import ASKED, CENSORED, CHANGES
from ...comparisons.result import can_estimate
from ...comparisons.verdicts import detectable, rounded
from ...statistics.intervals import PERCENTILES, trials_for
from ...statistics.metric import Metric
from ...statistics.summary import histogram
from .document import Chart, CodeText, Document, Figure, Item, Report, Strong, Table, Topic
from .failovers import caveats, experiment

if TYPE_CHECKING:
    from ...comparisons.failovers import Failovers
    from ...comparisons.metric_rows import Comparison
    from ...comparisons.result import Compared
    from ...statistics.quantiles import Sample

_BINS = 12
_OTHER_COLUMNS = 44
"""The width of a table without the two columns that are headed by names."""
_RATES = {CENSORED: "no leader", CHANGES: "leader changed"}


@dataclass(frozen=True)
class Measured:
    """The elections in one file. `rows` compares them with the elections in the first file."""

    path: str
    sample: Sample
    rows: Sequence[Comparison] = ()

    @property
    def without_leader(self) -> int:
        """The number of elections that found no leader."""
        return self.sample.size - self.sample.seen

    def row(self, statistic: str) -> Comparison | None:
        """Return the comparison for a statistic, or None if it is missing. The statistic can be a
        quantile, "mean" or "censored"."""
        return next((x for x in self.rows if Metric.of(x.metric).statistic == statistic), None)

    def to_dict(self) -> dict[str, Any]:
        counts = {"elections": self.sample.size, "without_leader": self.without_leader}
        rows = {"metrics": [row.to_dict() for row in self.rows]} if self.rows else {}
        return {"file": self.path, **counts, **rows}


class FilesReport(Report):
    """The report on how the elections in other files differ from the elections in the first
    file."""

    each = "in each file"

    def __init__(self, compared: Compared) -> None:
        self.compared = compared
        self.are_means = any(side.measured.are_means for side in compared.sides)
        self.are_stalls: bool = compared.sides[0].measured.are_stalls
        rows = {pair.name: sorted(pair.rows, key=_order) for pair in compared.pairs}
        self.first, *self.others = (
            Measured(side.name, side.times, rows.get(side.name, ()))
            for side in compared.sides
            if side.times is not None
        )

    def document(self, width: int | None = None) -> Document:
        sections: list[list[Item]] = []
        for other in self.others:
            names = self._names(self.first.path, other.path)
            names = [
                shorten(name, max(8, (width - _OTHER_COLUMNS) // 2)) if width else name
                for name in names
            ]
            corner = "" if self.are_stalls else CodeText("election_ms")
            header = [corner, *names, "change", "95 % interval"]
            has_chart = not (self.are_means or self.are_stalls) and self.first.sample.seen
            sections += [
                [Strong(self._finding(other)), *self._advice(other)],
                [
                    Topic(f"Changes in {names[1]}"),
                    Table(header, [*map(_change, self._shown(other))]),
                ],
                [_histograms((self.first, other), names)] if has_chart else [],
            ]
        sections.append([*self._notes()])
        return Document([*sections, self.repeat()], [self._sizes()])

    def _shown(self, other: Measured) -> list[Comparison]:
        fewest = min(self.first.sample.size, other.sample.size)
        named = self.compared.asked[len(ASKED) :]
        return [x for x in other.rows if x.metric in named or can_estimate(x.metric, fewest)]

    def json(self) -> dict[str, Any]:
        others = [other.to_dict() for other in self.others]
        sides = {"reference": self.first.to_dict(), "others": others}
        return {**sides, "are_means": self.are_means, "looks": self.compared.looks}

    def csv(self) -> tuple[Sequence[str], list[list[Any]]]:
        rows = [[other.path, *row.cells().values()] for other in self.others for row in other.rows]
        return ["file", *self.others[0].rows[0].cells()], rows

    def figure(self) -> Figure:
        from ..plots.measured import draw_measured

        title = " ".join(map(self._finding, self.others))
        sides = {side.name: side.measured for side in self.compared.sides}
        return draw_measured(sides, title, self._sizes())

    def _names(self, *paths: str) -> Sequence[str]:
        """Return the headings of two sides, without folders if the files' names differ."""
        names = [os.path.basename(path) for path in paths]
        return names if len({*names}) == len(names) and "=" not in paths[0] else paths

    def _notes(self) -> Iterator[str]:
        if len(self.others) > 1 and self.compared.tests == len(self.others):
            yield f"The verdicts are corrected for {len(self.others)} comparisons (Holm)."
        if self.compared.looks > 1:
            yield (
                f"The intervals are widened for up to {self.compared.looks} looks at the growing "
                "sample, so the verdict holds whichever look was the last."
            )
        first, *others = self.compared.sides
        for other in others:
            if conflict := first.measured.method.conflict(other.measured.method):
                name, then, now = conflict
                yield (
                    f"The experiments differ in {name}: {then} in {first.name}, {now} in "
                    f"{other.name}."
                )

    def _sizes(self) -> str:
        noun = "stall" if self.are_stalls else "run" if self.are_means else "election"
        return "; ".join(
            f"{side.path}: {counted(side.sample.size, noun)}"
            + (f", {side.without_leader:,} without a leader" if side.without_leader else "")
            for side in (self.first, *self.others)
        )

    def main_row(self, other: Measured) -> Comparison | None:
        """Return the comparison that decides the verdict. It compares medians, or means if the
        times are themselves averages."""
        if self.are_stalls:
            return other.row("leader_changed")
        return other.row("mean" if self.are_means else "p50")

    def _finding(self, other: Measured) -> str:
        """Return the finding. If the share of failed elections has clearly changed, that comes
        first."""
        failures = other.row("censored")
        if failures is None or failures.verdict not in ("lower", "higher"):
            return self._speed(other)
        counts = [f"{x.without_leader:,} of {x.sample.size:,}" for x in (other, self.first)]
        often = "more" if failures.verdict == "higher" else "less"
        return (
            f"{other.path} fails to elect a leader {often} often than {self.first.path}: "
            f"{counts[0]} against {counts[1]}. {self._speed(other)}"
        )

    def _speed(self, other: Measured) -> str:
        """Return sentences on how much slower or faster the elections in another file are."""
        median, p99 = self.main_row(other), other.row("p99")
        if median is not None and self.are_stalls:
            return self._stability(other, median)
        if median is not None and median.reference == 0:
            return f"The times in {self.first.path} are mostly 0, so they give no ratio."
        if median is None or median.ratio is None:
            most = [side.path for side in (self.first, other) if side.sample.quantile(0.5) is None]
            return f"At least half of the elections in {' and in '.join(most)} found no leader."
        size, first = _slower(median.ratio), self.first.path
        words = f"{other.path} is {size} than {first}"
        if median.ratio == 1:
            words = f"{other.path} and {first} are estimated to be equally fast"
        elif median.verdict == "same":
            words = f"{other.path} is as fast as {first}: {size}"
        undecided = "The result is undecided: " if median.verdict == "undecided" else ""
        tail = ""
        if p99 in self._shown(other) and p99 and p99.ratio is not None:
            tail = f" At p99, it is {'equally fast' if p99.ratio == 1 else _slower(p99.ratio)}."
        return f"{undecided}{words}{_range(median)}.{tail}"

    def _stability(self, other: Measured, row: Comparison) -> str:
        """Return a sentence on how often stalls cost the leadership on both sides."""
        then, now, _, ends = change_cells(row)
        shares = f"{now} against {then} (95 % interval of the difference: {ends} points)"
        if row.verdict in ("lower", "higher"):
            often = "more" if row.verdict == "higher" else "less"
            return (
                f"Stalls cost the leadership {often} often in {other.path} than in "
                f"{self.first.path}: {shares}."
            )
        start = (
            "The result is undecided" if row.verdict == "undecided" else "There is no difference"
        )
        return (
            f"{start} for the stalls that cost the leadership in {other.path} and in "
            f"{self.first.path}: {shares}."
        )

    def _advice(self, other: Measured) -> list[str]:
        """Return notes on whether more elections are needed, and on how to read the table."""
        median, p99 = self.main_row(other), other.row("p99")
        texts = ["There are too few elections to tell."]
        if median is not None and median.verdict != "undecided":
            texts = []
        elif median is not None and median.more_trials is not None:
            more, noun = rounded(median.more_trials), "stalls" if self.are_stalls else "elections"
            texts = [f"About {more:,} more {noun} {self.each} would settle it."]
        elif (
            median is not None
            and median.reference
            and (least := detectable(median.difference, median.ci95))
        ):
            size = (
                f"a rise of {100 * least:.0f} points"
                if self.are_stalls
                else f"a slowdown of {_digits(least / median.reference)} %"
            )
            texts = [f"These samples would probably have shown {size}."]
        mean = other.row("mean")
        is_open = median is not None and median.verdict == "undecided"
        if is_open and mean and mean.ratio and mean.verdict in ("lower", "higher"):
            # Mention the mean, because `raftfast check` tests it as well as the median.
            texts.insert(0, f"Measured by the mean, it is {_slower(mean.ratio)}{_range(mean)}.")
        if self.are_means:
            texts.append(
                "Some values are averages of several iterations, so means are compared instead of "
                "medians. To compare percentiles, time one iteration per run (Go: -benchtime 1x)."
            )
        if (self.first.without_leader or other.without_leader) and not self.are_stalls:
            texts.append("Elections without a leader count as longer than all others.")
        needed = trials_for(PERCENTILES["p99"])
        fewest = min(self.first.sample.size, other.sample.size)
        if p99 is not None and None in p99.ratio_ci95 and fewest < needed:
            texts.append(f"An estimate of p99 needs {needed} elections {self.each}.")
        return texts


class VariantsReport(FilesReport):
    """The report of `raftfast measure` for several variants."""

    each = "of each variant"

    def __init__(self, compared: Compared, variants: Sequence[Failovers], is_partial: bool) -> None:
        super().__init__(compared)
        self.variants, self.is_partial = variants, is_partial

    def json(self) -> dict[str, Any]:
        partly = {"interrupted": True} if self.is_partial else {}
        return {**super().json(), "variants": [x.summary() for x in self.variants], **partly}

    def _sizes(self) -> str:
        systems = " and ".join(dict.fromkeys(variant.system for variant in self.variants))
        return f"{systems}: {experiment(self.variants[0])}; {super()._sizes()}"

    def _notes(self) -> Iterator[str]:
        yield from super()._notes()
        yield from dict.fromkeys(text for variant in self.variants for text in caveats(variant))
        if self.is_partial:
            yield "The measurement was interrupted."


def _order(row: Comparison) -> tuple[bool, float, bool]:
    """Return the position of a metric in the table: percentiles, other times, and then shares."""
    metric = Metric.of(row.metric)
    return metric.is_share, metric.quantile or 1.0, row.metric == CENSORED


def _histograms(sides: Sequence[Measured], names: Sequence[str]) -> Chart:
    """Return histograms of the times. Elections that found no leader are counted in the last
    bin."""
    seen = [side.sample.ascending[: side.sample.seen] for side in sides]
    edges, _ = histogram(np.concatenate(seen), _BINS)
    if any(side.without_leader for side in sides) and np.isfinite(edges[-1]):
        # The longest time lies on the last edge, so nudge that edge up to keep it in its bin.
        edges = np.append(edges[:-1], (np.nextafter(edges[-1], np.inf), np.inf))
    counts = [np.histogram(times, edges)[0].tolist() for times in seen]
    for side, bins in zip(sides, counts, strict=True):
        bins[-1] += side.without_leader
    return Chart("Share of elections by time (ms)", edges.tolist(), counts, names)


def change_cells(row: Comparison) -> list[str]:
    if Metric.of(row.metric).is_share:
        shares = [f"{100 * (share or 0):.1f} %" for share in (row.reference, row.value)]
        low, high = (f"{100 * (end or 0):+.1f}" for end in row.ci95)
        return [*shares, f"{100 * (row.difference or 0):+.1f} points", f"{low} to {high}"]
    low, high = ("?" if end is None else f"{100 * (end - 1):+.1f}" for end in row.ratio_ci95)
    change = "-" if row.ratio is None else f"{100 * (row.ratio - 1):+.1f} %"
    within = "too few" if low == high == "?" else f"{low} to {high} %"
    values = [row.reference, row.value]
    return [*numbers(values, _places(*values), 12), change, within]


def _places(*times_ms: float | None) -> int:
    """Return the number of decimal places (at least one) that shows the shortest time to three
    significant digits."""
    shortest_ms = min(filter(None, times_ms), default=100.0)
    return max(1, 2 - math.floor(math.log10(shortest_ms)))


def _change(row: Comparison) -> list[str]:
    name = _RATES.get(row.metric) or CodeText(Metric.of(row.metric).statistic)
    return [name, *change_cells(row)]


def _slower(ratio: float) -> str:
    return f"{_digits(abs(ratio - 1))} % {'faster' if ratio < 1 else 'slower'}"


def _digits(share: float) -> str:
    """Format a fraction as a whole percentage, or with one decimal if it is below 2 %."""
    percent = 100 * share
    return f"{percent:.0f}" if percent >= 1.95 else f"{percent:.1f}"


def _range(row: Comparison) -> str:
    """Return the interval of a change as text in brackets, or "" if neither end is known."""
    if row.ratio_ci95 == (None, None):
        return ""
    way = -1 if (row.ratio or 1.0) < 1 else 1
    ends = [None if end is None else way * (end - 1) for end in row.ratio_ci95][::way]
    low, high = (
        "?" if end is None else f"{'-' if end < 0 else ''}{_digits(abs(end))}" for end in ends
    )
    return f" (95 % interval: {low} to {high} %)"
