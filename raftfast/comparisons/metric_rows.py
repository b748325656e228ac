"""Compares two sets of trials, giving each metric an interval, a p-value and a verdict."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import asdict, dataclass
from typing import Any

from ..statistics.corrections import CORRECTIONS
from ..statistics.differences import ALPHA, Difference, Ends
from ..statistics.metric import Metric
from .metrics import Chosen
from .sides import Trials, TwoSides
from .verdicts import SIGNIFICANT, level, more_trials, verdict, words

__all__ = ["BAND", "Comparison", "Differences", "Trials", "compare", "find", "judge"]

_TAIL_MIN = 20

BAND = 0.01
"""The default band: the largest negligible difference, as a fraction of the reference's value."""


@dataclass(frozen=True, slots=True)
class Comparison:
    """The comparison of one metric between the reference and another side.

    Each `Comparison` is one row in the output of `raftfast compare --format json`. Any number that
    cannot be determined from the samples is None.

    Attributes:
        metric: The name of the metric, such as "election_ms.p99".
        reference: The metric's value for the reference.
        value: The metric's value for the other side.
        difference: The value minus the reference.
        ci95: The 95 % interval of the difference.
        ratio: The value divided by the reference.
        ratio_ci95: The 95 % interval of the ratio.
        p: The two-sided p-value.
        p_corrected: The p-value after the correction for multiple comparisons.
        verdict: "same", "lower", "higher" or "undecided".
        more_trials: The number of additional trials per side that would settle an undecided
            verdict, or None if the trials so far cannot predict that number.
        words: The verdict as a phrase, such as "7.3 % faster".

    Example:
        >>> compared = compare("etcd-3.4", "etcd-3.5", trials=100, metrics=["election_ms.mean"])
        >>> compared.pairs[0].rows[0].metric
        'election_ms.mean'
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
        """Convert the comparison to plain data.

        Returns:
            A dict with one entry per attribute, which can be serialised as strict JSON.
        """
        ends = {"ci95": list(self.ci95), "ratio_ci95": list(self.ratio_ci95)}
        return {**asdict(self), **ends}

    def cells(self) -> dict[str, Any]:
        """Convert the comparison to one row of a table.

        Returns:
            A flat dict in which each interval is split into two entries, such as ci95_low and
            ci95_high.
        """
        cells: dict[str, Any] = {}
        for name, value in asdict(self).items():
            if isinstance(value, tuple):
                cells[f"{name}_low"], cells[f"{name}_high"] = value
            else:
                cells[name] = value
        return cells


@dataclass(frozen=True, slots=True)
class Differences:
    """The differences between two sides, before p-values are corrected and verdicts are given.

    Attributes:
        trials: The number of trials on the smaller side.
        paired: Whether trial k used the same random numbers on both sides.
        metrics: The name and the difference of each metric.
        have_leaders: For each side, whether at least one trial was not censored.
    """

    trials: int
    paired: bool
    metrics: tuple[tuple[str, Difference], ...]
    have_leaders: tuple[bool, bool] = (True, True)

    @property
    def tests(self) -> int:
        """The number of metrics that count towards the correction for multiple comparisons."""
        return sum(difference.testable for _, difference in self.metrics)


def compare(
    reference: Trials,
    other: Trials,
    *,
    paired: bool | None = None,
    band: float = BAND,
    correction: str = "holm",
) -> list[Comparison]:
    """Compare every metric of two sets of trials. Differences are `other` minus `reference`.

    See `find` for `paired` and the list of metrics, and `judge` for `band` and `correction`. Raises
    ValueError if a side has no trials or an option is invalid.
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
    """Return the differences between two sets of trials, metric by metric.

    The metrics are the mean, p50, p99 and p99.9 of every time, the means of the counts, and the
    rates. Availability is included if both sides stop after a fixed duration. The metric
    election_ms.faster is the probability that the other side elects a leader faster, with a tie
    counted as one half.

    Censored trials are never dropped. If either side has a censored trial, the quantiles of a time
    are Kaplan-Meier estimates. The metric "mean" is then replaced by "restricted_mean", which
    substitutes the time limit for each missing time, and "hazard_ratio" (the log-rank test) is
    added. Events are counted only up to the limit, so the means of counts are also reported as
    restricted means.

    If the sides have different time limits, the smaller limit applies to both. Counts cannot be
    truncated to that limit afterwards. Therefore, if any trial ran past the smaller limit, the
    result omits the counts, unavailable_ms, and every rate except rate.censored.

    Args:
        reference: The trials of the reference.
        other: The trials of the other side.
        paired: Whether trial k used the same random numbers on both sides. By default, sides with
            equal seeds are paired. If paired sides differ in size, the extra trials are ignored.
        chosen: A function that selects the metrics. The default is all standard metrics.
        alpha: The probability that an interval misses the true difference.

    Raises:
        ValueError: A side has no trials.
    """
    if paired is None:
        paired = reference.seed is not None and reference.seed == other.seed
    sides = TwoSides(reference, other, paired=paired, alpha=alpha)
    return Differences(sides.trials, paired, tuple(sides.metrics(chosen)), sides.have_leaders)


def judge(
    unjudged: Sequence[Differences], *, band: float = BAND, correction: str = "holm", looks: int = 1
) -> list[list[Comparison]]:
    """Return the verdicts for one or more comparisons, with their p-values corrected together.

    Args:
        unjudged: The differences of each comparison.
        band: The largest negligible difference, as a fraction of the reference's value.
        correction: A key of CORRECTIONS. The correction counts only the metrics in which some trial
            differs, because no test could find a difference in the other metrics (Tarone,
            Biometrics 46 (1990) 515-522).
        looks: The maximum number of times that the growing set of trials is tested. Each test gets
            an equal share of the 5 % significance level (Bonferroni), so p_corrected is multiplied
            by `looks`, and `find` must be called with alpha = ALPHA / looks.

    Raises:
        ValueError: The correction is unknown, or the band is negative.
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
        # In a thin tail, an interval does not narrow with the square root of the trials.
        beyond = trials * (1 - (Metric.of(metric).quantile or 0.0))
        if name == "undecided" and beyond >= _TAIL_MIN:
            more = more_trials(d, trials, band, needed, SIGNIFICANT / looks)
        return Comparison(
            metric, d.reference, d.value, d.difference, d.ci95, d.ratio, d.ratio_ci95, d.p, p,
            name, more, words(metric, d, name, band, more),
        )  # fmt: skip

    return [
        [comparison(metric, d, differences.trials) for metric, d in differences.metrics]
        for differences in unjudged
    ]
