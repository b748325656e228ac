"""The report that compares measured elections with simulated ones.

A `Fit` belongs to one file of measured times. Its `fits` have the name, the run and the comparison
of each scenario, with the best fit first. If that scenario does not fit, an *explanation* is a
change that makes it fit. A comparison's `statistic` is the Kolmogorov-Smirnov distance, and its
`measured` and `simulated` are the sizes of the two samples.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import asdict, dataclass
from typing import Any

lazy from matplotlib.figure import Figure

from raftfast._util.command_lines import quoted
from raftfast._util.wording import between, counted, decimals, joined, number, numbers
from raftfast.comparisons.verdicts import SIGNIFICANT, excludes_zero
from raftfast.output.reports.descriptions import describe
from raftfast.output.reports.document import CodeText, Document, Item, Medium, Report, Strong, Table
from raftfast.readers.reading import readings
from raftfast.statistics.differences import Difference
from raftfast.statistics.intervals import trials_for
lazy from raftfast.comparisons.measurements.best_fit import Fit
lazy from raftfast.comparisons.measurements.fit import MeasuredComparison, MeasuredQuantile
lazy from raftfast.comparisons.measurements.misfit import Explanation
lazy from raftfast.output.plots.elections import draw_measured

_CELL_WIDTH = 10
_CSV_HEADER = (
    "quantile",
    "measured",
    "measured_low",
    "measured_high",
    "simulated",
    "simulated_low",
    "simulated_high",
    "difference",
    "difference_low",
    "difference_high",
    "p",
)


def _verdict_clauses(fit: Fit) -> list[str]:
    """Return the verdict on the best scenario, as clauses."""
    best = fit.fits[0]
    goal = "write" if fit.column == "committed_ms" else "leader"
    clauses = list(findings(best.comparison, best.result.scenario.stop.limit_ms, goal))
    if fit.explanation is not None:
        clauses.append(_explanation_text(fit.explanation))
    elif fit.write_ms:
        # `write_ms` is 0 unless the interval between writes can explain the misfit.
        clauses.append(
            f"the likely cause is the measurement, which tries to write only every "
            f"{fit.write_ms:g} ms and includes the client's own time; to compare the elections "
            "alone, use -p stop.on=leader"
        )
    elif fit.possible_causes:
        causes = [f"if {_condition(cause)} ({_option(cause)})" for cause in fit.possible_causes]
        clauses.append(f"several causes are possible: the scenario fits {joined(causes, 'or')}")
    elif fit.has_few_times:
        clauses.append("there are too few measured times to look for a cause")
    elif fit.was_searched:
        clauses.append("no simple cause, such as a constant delay or a slow disk, was found")
    return clauses


def _headline(fit: Fit) -> Strong:
    best, *others = fit.fits
    clauses = _verdict_clauses(fit)
    if others:
        # Keep the clause on elections without a leader first, because it matters most.
        place = 1 if best.comparison.measured_without_leader else 0
        clauses.insert(place, f"the best fit is {best.name}")
    sentences = [f"{clause[:1].upper()}{clause[1:]}." for clause in clauses]
    return Strong(" ".join(sentences))


def _ranking(fit: Fit) -> list[Item]:
    if len(fit.fits) == 1:
        return []
    medians = numbers([fitted.comparison.median.simulated for fitted in fit.fits], 0, _CELL_WIDTH)
    rows = [
        [name, median, f"{compared.statistic:.3f}", _p_value(compared)]
        for (name, _, compared), median in zip(fit.fits, medians, strict=True)
    ]
    return [Table(["scenario", "median (ms)", "distance", "p"], rows)]


def _sections(fit: Fit, medium: Medium) -> list[Sequence[Item]]:
    name, result, best = fit.fits[0]
    about = (
        f"{fit.path} against {name}: {', '.join(describe(result.scenario))}; "
        f"{result.trials:,} trials, seed {result.seed}"
    )
    opening: list[Sequence[Item]] = [_ranking(fit), [about], [_headline(fit)]]
    if not medium.is_terminal:
        opening.reverse()  # An HTML report must begin with its headline.
    header = [CodeText(fit.column), "measured", "simulated", "difference", "95 % interval"]
    quantiles = Table(header, [_quantile_row(row) for row in _estimable(best)])
    distance = (
        f"The Kolmogorov-Smirnov distance between {best.measured:,} measured and "
        f"{best.simulated:,} simulated times is {best.statistic:.4f} (p-value {_p_value(best)})."
    )
    return [*opening, [quantiles], [distance]]


def _estimable(compared: MeasuredComparison) -> list[MeasuredQuantile]:
    fewest = min(compared.measured, compared.simulated)
    return [row for row in compared.quantiles if row.name != "p99" or fewest >= trials_for(0.99)]


def _to_dict(fit: Fit) -> dict[str, Any]:
    name, result, best = fit.fits[0]
    return {
        "measured_file": fit.path,
        "scenario": name,
        "trials": result.trials,
        "seed": result.seed,
        "digest": result.digest,
        **asdict(best),
        "words": _verdict_clauses(fit),
        "column": fit.column,
        "explanation": fit.explanation and asdict(fit.explanation),
        "ranking": [
            {"scenario": name, "statistic": compared.statistic, "p": compared.p}
            for name, _, compared in fit.fits
        ],
    }


def _rows(fit: Fit) -> list[list[Any]]:
    """Return a row for each quantile, and a row named "ks" with the Kolmogorov-Smirnov distance
    and its p-value."""
    best = fit.fits[0].comparison
    rows = [_quantile_cells(quantile) for quantile in best.quantiles]
    distance = {"quantile": "ks", "difference": best.statistic, "p": best.p}
    return [*rows, [distance.get(column) for column in _CSV_HEADER]]


def _quantile_cells(quantile: MeasuredQuantile) -> list[Any]:
    measured = quantile.measured, *quantile.measured_ci95
    simulated = quantile.simulated, *quantile.simulated_ci95
    difference = quantile.difference, *quantile.difference_ci95
    return [quantile.name, *measured, *simulated, *difference, None]


@dataclass
class FitReport(Report):
    """The report that names the best-fitting scenario for each file of measured elections, and
    shows how the simulated times differ from the measured times."""

    fits: Sequence[Fit]

    def document(self, medium: Medium = Medium.MARKUP) -> Document:
        sections = [section for fit in self.fits for section in _sections(fit, medium)]
        return Document([*sections, self.repeat(medium)])

    def json(self) -> object:
        # `readings` says how each measured file was read so far, such as its column and its unit.
        read = {reading.file: [reading.json()] for reading in readings()}
        documents = [{**_to_dict(fit), "read": read.get(fit.path, [])} for fit in self.fits]
        return documents if len(documents) > 1 else documents[0]

    def csv(self) -> tuple[Sequence[str], list[list[Any]]]:
        if len(self.fits) == 1:
            return _CSV_HEADER, _rows(self.fits[0])
        return ("file", *_CSV_HEADER), [[fit.path, *row] for fit in self.fits for row in _rows(fit)]

    def figure(self) -> Figure:
        # `overrides` are the keys that make a scenario repeat a file's experiment. If they differ,
        # each file has its own simulated curves.
        is_shared = all(fit.overrides == self.fits[0].overrides for fit in self.fits)
        sides = {}
        for fit in self.fits:
            for name, times in fit.times.items():
                is_measured = name == fit.path
                label = name if is_shared or is_measured else f"{name} for {fit.path}"
                sides[label] = times
        sizes = (f"{name}: {counted(side.sample.size, 'value')}" for name, side in sides.items())
        items = [item for section in self.document().sections for item in section]
        headlines = [item for item in items if isinstance(item, Strong)]
        title = headlines[0] if len(headlines) == 1 else "Measured and simulated elections"
        return draw_measured(sides, title, "; ".join(sizes), time=self.fits[0].column)


class ChangesReport(FitReport):
    """Shows how often a fault cost the leadership, for each measured file and each scenario."""

    @property
    def shares(self) -> list[tuple[str, str, Difference]]:
        """Each file, scenario and comparison of the fractions of stalls that changed the leader.

        The comparison's `value` is the measured fraction, and its `reference` the simulated one.
        """
        return [(fit.path, name, share) for fit in self.fits for name, _, share in fit.shares]

    def document(self, medium: Medium = Medium.MARKUP) -> Document:
        sections: list[Sequence[Item]] = []
        for path, name, share in self.shares:
            measured = 100 * (share.value or 0)
            simulated = 100 * (share.reference or 0)
            verdict = "The fractions do not differ clearly."
            if share.p < SIGNIFICANT:
                verdict = "The fractions differ clearly."
            finding = Strong(
                f"The fault cost the leadership in {measured:.0f} % of the rows of "
                f"{path}, and in {simulated:.0f} % of the trials of {name}. {verdict}"
            )
            sections.append([finding])
        return Document([*sections, self.repeat(medium)])

    def json(self) -> object:
        header, rows = self.csv()
        return [dict(zip(header, row, strict=True)) for row in rows]

    def csv(self) -> tuple[Sequence[str], list[list[Any]]]:
        rows = [
            [path, name, share.value, share.reference, share.p] for path, name, share in self.shares
        ]
        return ("measured_file", "scenario", "measured", "simulated", "p"), rows


def _p_value(compared: MeasuredComparison) -> str:
    return "below .0001" if compared.p < 1e-4 else f"{compared.p:.2g}"


def _quantile_row(row: MeasuredQuantile) -> list[str]:
    places = decimals([row.difference_ci95])
    values = numbers([row.measured, row.simulated, row.difference], places, _CELL_WIDTH)
    return [CodeText(row.name), *values, between(row.difference_ci95, places)]


def findings(compared: MeasuredComparison, limit_ms: float, goal: str = "leader") -> Iterator[str]:
    """Yield what the comparison shows, as clauses, without naming a cause."""
    if compared.measured_without_leader:
        yield (
            f"{compared.measured_without_leader:,} of "
            f"{counted(compared.measured, 'measured election')} had no {goal}, against "
            f"{compared.simulated_without_leader:,} of {compared.simulated:,} in the simulation"
        )
    passes_test = compared.p >= SIGNIFICANT
    # The verdict needs these quantiles, but a time limit can leave them unknown.
    *below_p99, _ = compared.quantiles
    needed = [compared.median] if passes_test else below_p99
    if any(row.simulated is None for row in needed):
        cut = 100 * compared.simulated_without_leader / compared.simulated
        yield f"{cut:.3g} % of the simulated trials were censored: raise stop.limit_ms first"
    elif compared.beyond_limit and any(row.measured is None for row in needed):
        late = 100 * compared.beyond_limit / compared.measured
        yield (
            f"{late:.3g} % of the measured times are beyond stop.limit_ms, {limit_ms:g} ms: raise "
            "it first"
        )
    elif compared.is_alike:
        yield _agreement_text(compared)
    elif passes_test:  # Only the times outside the simulated range rule out a fit.
        yield _outliers_text(compared)
    else:
        yield _shifts_text(compared)


def _agreement_text(compared: MeasuredComparison) -> str:
    text = f"the {compared.measured:,} measured values do not differ clearly from the simulation"
    if compared.measured_without_leader:
        text = "the other times do not differ clearly from the simulation"
    low, high = compared.median.difference_ci95
    if low is None or high is None:
        return text
    return f"{text}; the medians probably differ by at most {number(max(-low, high))} ms"


def _outliers_text(compared: MeasuredComparison) -> str:
    outside = []
    for count, way in ((compared.above_range, "longer"), (compared.below_range, "shorter")):
        if count:
            verb = "is" if count == 1 else "are"
            outside.append(f"{count:,} of {compared.measured:,} {verb} far {way}")
    return (
        f"the measured times differ from the simulation: {joined(outside)} than all "
        f"{compared.simulated:,} simulated times"
    )


def _shifts_text(compared: MeasuredComparison) -> str:
    shifts = []
    for row in _estimable(compared):
        if row.difference and excludes_zero(row.difference_ci95):
            name = "the median" if row.name == "p50" else row.name
            way = "longer" if row.difference > 0 else "shorter"
            shifts.append(f"{name} is {number(abs(row.difference))} ms {way}")
    if not shifts:
        return "the measured times differ from the simulation"
    return f"the measured times differ from the simulation: {joined(shifts)}"


def _condition(change: Explanation) -> str:
    way = "later" if change.value > 0 else "earlier"
    return {
        "size": f"it has {change.value:g} servers",
        "delay": f"every election ends a constant {abs(change.value):g} ms {way}",
        "disk": f"a disk write takes about {change.value:g} ms",
    }[change.kind]


def _option(change: Explanation) -> str:
    return f"-p {quoted(change.override)}"


def _explanation_text(change: Explanation) -> str:
    return (
        f"the scenario fits if {_condition(change)} (distance {change.statistic:.2f}, and other "
        f"causes may fit as well); to see that, add {_option(change)}"
    )
