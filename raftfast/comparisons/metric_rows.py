"""Compares two sets of trials metric by metric, with interval, p-value and verdict."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import asdict, dataclass
from typing import Any

from ..statistics.corrections import CORRECTIONS
from ..statistics.differences import ALPHA, Difference, Ends
from .metrics import Chosen
from .sides import Trials, TwoSides
from .verdicts import SIGNIFICANT, level, more_trials, verdict, words

__all__ = ["BAND", "Comparison", "Differences", "Trials", "compare", "find", "judge"]

BAND = 0.01
"""A difference within this share of the reference does not matter, by default."""


@dataclass(frozen=True, slots=True)
class Comparison:
    """One metric on both sides: a row of `compare --format json`.

    ci95 is the interval of the difference, ratio_ci95 that of the ratio; an end that the samples do
    not determine is None. more_trials: how many more trials per side would settle an undecided row,
    if any number would. words: the verdict as a phrase.
    """

    metric: str
    reference: float | None
    value: float | None
    difference: float | None
    ci95: Ends
    ratio: float | None
    ratio_ci95: Ends
    p: float
    p_corrected: float
    verdict: str
    more_trials: int | None
    words: str

    def to_dict(self) -> dict[str, Any]:
        """As a dict that strict JSON can hold."""
        ends = {"ci95": list(self.ci95), "ratio_ci95": list(self.ratio_ci95)}
        return {**asdict(self), **ends}

    def cells(self) -> dict[str, Any]:
        """As the cells of a table: the ends of an interval have one each, such as ci95_low."""
        cells: dict[str, Any] = {}
        for name, value in asdict(self).items():
            if isinstance(value, tuple):
                cells[f"{name}_low"], cells[f"{name}_high"] = value
            else:
                cells[name] = value
        return cells


@dataclass(frozen=True, slots=True)
class Differences:
    """The differences of two sides by metric, before p is corrected and verdicts are given.

    trials: those of the smaller side. paired: whether trial k used the same random numbers on both.
    have_leaders: whether each side has a trial that was not censored.
    """

    trials: int
    paired: bool
    metrics: tuple[tuple[str, Difference], ...]
    have_leaders: tuple[bool, bool] = (True, True)

    @property
    def tests(self) -> int:
        """The number of metrics over which `judge` corrects p."""
        return sum(difference.testable for _, difference in self.metrics)


def compare(
    reference: Trials,
    other: Trials,
    *,
    paired: bool | None = None,
    band: float = BAND,
    correction: str = "holm",
) -> list[Comparison]:
    """Compare every metric of two sets of trials; a difference is other - reference.

    `find` describes `paired` and the metrics, `judge` describes `band` and `correction`. Raises
    ValueError as they do.
    """
    (rows,) = judge([find(reference, other, paired=paired)], band=band, correction=correction)
    return rows


def find(
    reference: Trials,
    other: Trials,
    *,
    paired: bool | None = None,
    chosen: Chosen | None = None,
    alpha: float = ALPHA,
) -> Differences:
    """The differences of two sets of trials, metric by metric.

    paired: whether trial k used the same random numbers on both sides, by default whether the seeds
    are equal. Of paired sides of different size, the trials that both have are compared. chosen:
    the metrics, by default all. alpha: how often an interval may miss the true difference.

    The metrics are mean, p50, p99 and p99.9 of every time; election_ms.faster, the chance that the
    other side elects faster, where a tie counts half; the means of the counts; the rates; and the
    availability if both sides stop after a fixed duration.

    Censored trials are never dropped. If a side has one, the quantiles of a time are Kaplan-Meier
    estimates, "mean" is replaced by "restricted_mean", which counts a missing time as the limit,
    and "hazard_ratio", the log-rank test, is added. The means of counts, which stop at the limit,
    are called restricted, too. If the limits differ, the smaller one applies to both sides. Counts
    cannot be cut to it: if a trial went on beyond it, there are no counts, no unavailable_ms, and
    the only rate is that of censored trials.

    Raises ValueError if a side has no trials.
    """
    if paired is None:
        paired = reference.seed is not None and reference.seed == other.seed
    sides = TwoSides(reference, other, paired=paired, alpha=alpha)
    return Differences(sides.trials, paired, tuple(sides.metrics(chosen)), sides.have_leaders)


def judge(
    unjudged: Sequence[Differences], *, band: float = BAND, correction: str = "holm", looks: int = 1
) -> list[list[Comparison]]:
    """The verdicts on the differences of one or more comparisons that are read together.

    band: a difference within this share of the reference does not matter. correction: a name of
    CORRECTIONS, applied over the metrics of all comparisons in which some trial differs (in the
    others no test could find anything: Tarone, Biometrics 46 (1990) 515-522). looks: how often the
    trials may be looked at before the comparison ends. Each look has its share of the 5 %, so
    p_corrected is as many times larger (Bonferroni), and `find` needs alpha = ALPHA / looks.

    Raises ValueError for an unknown correction or a band below 0.
    """
    if correction not in CORRECTIONS or not band >= 0:
        raise ValueError(f"correction {correction!r} with band {band}")
    tests = [d.p for differences in unjudged for _, d in differences.metrics if d.testable]
    corrected = [min(1.0, looks * p) for p in CORRECTIONS[correction](tests)]
    needed = level(corrected, correction) / looks
    place = iter(corrected)

    def comparison(metric: str, d: Difference, trials: int) -> Comparison:
        p = next(place) if d.testable else 1.0
        name, more = verdict(d, p, band), None
        if name == "undecided":
            more = more_trials(d, trials, band, needed, SIGNIFICANT / looks)
        return Comparison(
            metric, d.reference, d.value, d.difference, d.ci95, d.ratio, d.ratio_ci95, d.p, p,
            name, more, words(metric, d, name, band, more),
        )  # fmt: skip

    return [
        [comparison(metric, d, differences.trials) for metric, d in differences.metrics]
        for differences in unjudged
    ]
