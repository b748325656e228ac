"""The reports that compare measured elections with another file, or with a simulation."""

from __future__ import annotations

import math
import os
from collections.abc import Sequence
from dataclasses import asdict, dataclass
from typing import TYPE_CHECKING, Any

import numpy as np

from ..._util.wording import between, decimals, numbers
from ...comparisons.measured import CENSORED, QUANTILES
from ...readers.reading import readings
from ...statistics.intervals import PERCENTILES, trials_for
from ...statistics.summary import histogram
from .document import Chart, CodeText, Document, Figure, Item, Report, Strong, Table
from .words import describe

if TYPE_CHECKING:
    from ...comparisons.measured import MeasuredComparison, MeasuredQuantile
    from ...comparisons.metric_rows import Comparison
    from ...comparisons.result import Compared
    from ...runs.result import Result
    from ...statistics.quantiles import Sample

_BINS = 12
_NAME_MAX = 24
_QUANTILE = (
    "quantile", "measured", "measured_low", "measured_high", "simulated", "simulated_low",
    "simulated_high", "difference", "difference_low", "difference_high", "p",
)  # fmt: skip


@dataclass(frozen=True)
class Measured:
    """The elections in one file. `rows` compares them with the elections in the first file."""

    path: str
    sample: Sample
    rows: Sequence[Comparison] = ()

    @property
    def name(self) -> str:
        """The name of the file, for tables."""
        return os.path.basename(self.path)

    @property
    def without_leader(self) -> int:
        """The number of elections that found no leader."""
        return self.sample.size - self.sample.seen

    def row(self, statistic: str) -> Comparison | None:
        """Return the comparison for a statistic, or None if it is missing. The statistic can be a
        quantile, "mean" or "censored"."""
        return next((x for x in self.rows if x.metric.partition(".")[2] == statistic), None)

    def to_dict(self) -> dict[str, Any]:
        """Return the fields as JSON data."""
        counts = {"elections": self.sample.size, "without_leader": self.without_leader}
        rows = {"metrics": [row.to_dict() for row in self.rows]} if self.rows else {}
        return {"file": self.path, **counts, **rows}


class FilesReport(Report):
    """The report on how the elections in other files differ from the elections in the first
    file."""

    def __init__(self, compared: Compared, are_means: bool = False) -> None:
        self.are_means = are_means
        rows = {pair.name: sorted(pair.rows, key=_order) for pair in compared.pairs}
        self.first, *self.others = (
            Measured(side.name, side.times, rows.get(side.name, ()))
            for side in compared.sides
            if side.times is not None
        )

    def document(self, width: int | None = None) -> Document:
        sections: list[Sequence[Item]] = []
        for other in self.others:
            names = [side.name[-_NAME_MAX:] if width else side.name for side in (self.first, other)]
            header = [CodeText("election_ms"), *names, "change", "95 % interval"]
            sections += [
                [Strong(self._finding(other)), *self._advice(other)],
                [Table(header, [_change(row) for row in other.rows])],
                [] if self.are_means else [_histograms((self.first, other), names)],
            ]
        return Document([*sections, self.repeat()], [self._sizes()])

    def json(self) -> dict[str, Any]:
        others = [other.to_dict() for other in self.others]
        return {"reference": self.first.to_dict(), "others": others, "are_means": self.are_means}

    def csv(self) -> tuple[Sequence[str], list[list[Any]]]:
        rows = [[other.path, *row.cells().values()] for other in self.others for row in other.rows]
        return ["file", *self.others[0].rows[0].cells()], rows

    def figure(self) -> Figure:
        from ..plots.cumulative import draw_measured

        title = " ".join(map(self._finding, self.others))
        samples = {side.path: side.sample for side in (self.first, *self.others)}
        return draw_measured(samples, title, self._sizes())

    def _sizes(self) -> str:
        return "; ".join(
            f"{side.path}: {side.sample.size:,} {'runs' if self.are_means else 'elections'}"
            + (f", {side.without_leader:,} without a leader" if side.without_leader else "")
            for side in (self.first, *self.others)
        )

    def main_row(self, other: Measured) -> Comparison | None:
        """Return the comparison that decides the verdict. It compares medians, or means if the
        times are themselves averages."""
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
        undecided = "The result is undecided: " * (median.verdict == "undecided")
        tail = ""
        if p99 is not None and p99.ratio is not None:
            tail = f" At p99, it is {'equally fast' if p99.ratio == 1 else _slower(p99.ratio)}."
        return f"{undecided}{words}{_range(median)}.{tail}"

    def _advice(self, other: Measured) -> list[str]:
        """Return notes on whether more elections are needed, and on how to read the table."""
        median, p99 = self.main_row(other), other.row("p99")
        texts = ["There are too few elections to tell."]
        if median is not None and median.verdict != "undecided":
            texts = ["The files contain enough elections for a reliable verdict."]
        elif median is not None and median.more_trials is not None:
            more = median.words.removeprefix("undecided: about ")
            texts = [f"About {more.replace('trials', 'elections in each file')}."]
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
        if self.first.without_leader or other.without_leader:
            texts.append("Elections without a leader count as longer than all others.")
        needed = trials_for(PERCENTILES["p99"])
        fewest = min(self.first.sample.size, other.sample.size)
        if p99 is not None and None in p99.ratio_ci95 and fewest < needed:
            texts.append(f"An interval for p99 needs {needed} elections in each file.")
        return texts


def _order(row: Comparison) -> int:
    """Return the position of a statistic in the table."""
    return (*QUANTILES, "mean", "censored").index(row.metric.partition(".")[2])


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
    """Return the cells of a row: both values, the change, and the interval of the change."""
    if row.metric == CENSORED:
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
    name = "no leader" if row.metric == CENSORED else CodeText(row.metric.partition(".")[2])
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


@dataclass(frozen=True)
class Fit:
    """The scenarios that were fitted to the times in one file, with their results. The best fit
    comes first."""

    path: str
    fits: Sequence[tuple[str, Result, MeasuredComparison]]

    def sections(self, width: int | None) -> list[Sequence[Item]]:
        """Return the sections of `FitReport` for this file."""
        (name, result, best), *others = self.fits
        medians = numbers([fit.quantiles[1].simulated for *_, fit in self.fits], 0, 10)
        ranking = [
            [name, median, f"{fit.statistic:.3f}", _p(fit)]
            for (name, _, fit), median in zip(self.fits, medians, strict=True)
        ]
        words = [*([f"the best fit is {name}"] if others else []), *best.words]
        first: list[Sequence[Item]] = [
            [Table(["scenario", "median (ms)", "distance", "p"], ranking)] if others else [],
            [
                f"{self.path} against {name}: {', '.join(describe(result.scenario))}; "
                f"{result.trials:,} trials, seed {result.seed}"
            ],
            [Strong(f"{'. '.join(text[:1].upper() + text[1:] for text in words)}.")],
        ]
        header = [CodeText("election_ms"), "measured", "simulated", "difference", "95 % interval"]
        distance = (
            f"The Kolmogorov-Smirnov distance between {best.measured:,} measured and "
            f"{best.simulated:,} simulated times is {best.statistic:.4f} (p-value {_p(best)})."
        )
        # An HTML report must begin with its headline.
        return [
            *(first if width else first[::-1]),
            [Table(header, [*map(_quantile, best.quantiles)])],
            [distance],
        ]

    def to_dict(self) -> dict[str, Any]:
        """Return the fields as JSON data."""
        name, result, best = self.fits[0]
        return {
            "measured_file": self.path, "scenario": name, "trials": result.trials,
            "seed": result.seed, "digest": result.digest, **asdict(best),
            "ranking": [
                {"scenario": name, "statistic": fit.statistic, "p": fit.p}
                for name, _, fit in self.fits
            ],
        }  # fmt: skip

    def rows(self) -> list[list[Any]]:
        """Return a row for each quantile, and a row named "ks" with the Kolmogorov-Smirnov distance
        and its p-value."""
        best = self.fits[0][2]
        rows: list[list[Any]] = [
            [
                q.name, q.measured, *q.measured_ci95, q.simulated, *q.simulated_ci95,
                q.difference, *q.difference_ci95, None,
            ]
            for q in best.quantiles
        ]  # fmt: skip
        return [*rows, ["ks", *[None] * 6, best.statistic, None, None, best.p]]


@dataclass
class FitReport(Report):
    """The report that names the best-fitting scenario for each file of measured elections, and
    shows how the simulated times differ from the measured times."""

    fits: Sequence[Fit]

    def document(self, width: int | None = None) -> Document:
        return Document([*(x for fit in self.fits for x in fit.sections(width)), self.repeat()])

    def json(self) -> object:
        read = {reading.file: [reading.json()] for reading in readings()}
        documents = [{**fit.to_dict(), "read": read.get(fit.path, [])} for fit in self.fits]
        return documents if len(documents) > 1 else documents[0]

    def csv(self) -> tuple[Sequence[str], list[list[Any]]]:
        if len(self.fits) == 1:
            return _QUANTILE, self.fits[0].rows()
        return ("file", *_QUANTILE), [[fit.path, *row] for fit in self.fits for row in fit.rows()]


def _p(compared: MeasuredComparison) -> str:
    return "below .0001" if compared.p < 1e-4 else f"{compared.p:.2g}"


def _quantile(row: MeasuredQuantile) -> list[str]:
    places = decimals([row.difference_ci95])
    values = numbers([row.measured, row.simulated, row.difference], places, 10)
    return [CodeText(row.name), *values, between(row.difference_ci95, places)]
