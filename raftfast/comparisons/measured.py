"""Compares measured failovers with each other, or with a simulation to suggest what to change in
the scenario."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

import numpy as np

from ..errors import InputError
from ..messages import Origin
from ..printable import number
from ..readers.columns import ELECTIONS, Wanted
from ..readers.samples import read_samples
from ..statistics.differences import Difference, Ends, rate_difference
from ..statistics.intervals import PERCENTILES
from ..statistics.means import mean_difference
from ..statistics.quantiles import Sample, median_difference, quantile_difference
from ..statistics.summary import Floats
from .compared import Compared, PairwiseResult, Side
from .comparison import BAND, Comparison, Differences, judge
from .verdicts import SIGNIFICANT

QUANTILES = ("p10", "p50", "p90", "p99")
"""The quantiles that are compared."""

_DRAWS = 4000
_SEED = 0
"""The intervals of spreads are simulated, with a fixed seed."""


@dataclass(frozen=True, slots=True)
class MeasuredQuantile:
    """A quantile of both, in milliseconds; difference is measured - simulated.

    A value beyond the limit is None, as censored trials count as slower than all others.
    """

    name: str
    measured: float | None
    measured_ci95: Ends
    simulated: float | None
    simulated_ci95: Ends
    difference: float | None
    difference_ci95: Ends


@dataclass(frozen=True, slots=True)
class MeasuredComparison:
    """How measured and simulated times differ.

    measured, simulated: the numbers of values. statistic, p: those of the two-sample
    Kolmogorov-Smirnov test. words: the conclusions, one sentence each.
    """

    measured: int
    simulated: int
    statistic: float
    p: float
    quantiles: tuple[MeasuredQuantile, ...]
    words: tuple[str, ...]


def read_measured(
    path: str | Path,
    *,
    key: str = "--measured",
    column: str | None = None,
    unit_ms: float | None = None,
) -> Floats:
    """Read the times of elections in milliseconds, from a table or the output of a benchmark.

    An election that elected nobody is inf, and one whose cell is empty is nan. column, unit_ms: see
    `Wanted`. Raises InputError, which names the line, for values other than numbers from 0 to 1e9,
    and if the column or the unit is ambiguous.
    """
    wanted = Wanted(ELECTIONS, None if column is None else column.strip(), unit_ms)
    return np.array(read_samples(path, Origin(key), Path(), wanted))


def read_files(
    paths: Sequence[str], key: str, column: str | None, unit_ms: float | None
) -> dict[str, Floats]:
    """The times of `read_measured` by file. Raises InputError also for one that is given twice."""
    for path in paths:
        if paths.count(path) > 1:
            raise InputError(f"{path} is given twice", key=key)
    return {path: read_measured(path, key=key, column=column, unit_ms=unit_ms) for path in paths}


def elections(times_ms: Sequence[float] | Floats) -> Sample:
    """The sample of measured elections, of which some have a time: the others took at least as long
    as the longest of these."""
    times = np.asarray(times_ms, dtype=np.float64)
    seen = np.isfinite(times)
    return Sample.of(np.where(seen, times, np.nan), float(times[seen].max()))


def compare_samples(samples: Mapping[str, Sample], reference: str, band: float) -> Compared:
    """Compare measured elections with those of the reference."""
    first, sides, pairs = samples[reference], [], []
    for name, one in {reference: first, **samples}.items():
        sides.append(Side(name, one.size, None, one.size - one.seen, 0, times=one))
        if name != reference:
            rows = compare_elections(first, one, band=band)
            rows.sort(key=lambda row: row.metric != "election_ms.p50")  # The median decides.
            pairs.append(PairwiseResult(name, {}, min(one.size, first.size), False, tuple(rows)))
    asked = ("election_ms",)
    return Compared(reference, tuple(sides), tuple(pairs), band, "none", len(pairs), asked=asked)


def compare_elections(before: Sample, after: Sample, *, band: float = BAND) -> list[Comparison]:
    """Compare the times of measured elections: a row for each of QUANTILES that one side has, and
    one for the mean.

    Elections without a time count as longer than all others. p is not corrected: the median
    decides, and the others say where the difference is. band: as in `comparison.judge`.
    """
    metrics = [f"election_ms.{name}" for name in (*QUANTILES, "mean")]
    found = [(metric, election_difference(metric, before, after)) for metric in metrics]
    known = tuple((metric, one) for metric, one in found if one is not None)
    differences = Differences(min(before.size, after.size), paired=False, metrics=known)
    (rows,) = judge([differences], band=band, correction="none")
    return rows


def election_difference(metric: str, before: Sample, after: Sample) -> Difference | None:
    """The difference of a metric of measured elections: a quantile or the mean of election_ms, or
    rate.censored, the share that elected nobody. In a mean, these count as the longest of both
    sides. Returns None if neither side has a value."""
    statistic = metric.partition(".")[2]
    if statistic == "p50":
        return median_difference(before, after)
    if statistic in PERCENTILES:
        return quantile_difference(before, after, PERCENTILES[statistic], paired=False)
    if statistic == "mean":
        longest = max(one.ascending[one.seen - 1] for one in (before, after))
        both = (np.minimum(one.by_trial, longest) for one in (before, after))
        return mean_difference(*both, paired=False)
    return rate_difference(*(np.isinf(one.by_trial) for one in (before, after)), paired=False)


def compare_measured(
    samples_ms: Sequence[float] | Floats, simulated_ms: Floats, *, limit_ms: float = math.inf
) -> MeasuredComparison:
    """Compare measured times with simulated ones.

    simulated_ms: by trial, nan for a trial that was censored at `limit_ms`. Intervals have a level
    of 95 %. Coarsely rounded measurements differ from a simulation by the rounding alone, which the
    test finds if there are enough of them. Raises ValueError if either side has no values.
    """
    from scipy import stats

    measured = Sample.of(_upto(np.asarray(samples_ms, dtype=np.float64), limit_ms), limit_ms)
    simulated = Sample.of(_upto(simulated_ms, limit_ms), limit_ms)
    if not measured.size or not simulated.size:
        raise ValueError("nothing to compare")
    found = stats.ks_2samp(measured.ascending, simulated.ascending)
    quantiles = tuple(_side_by_side(name, measured, simulated) for name in QUANTILES)
    p = float(found.pvalue)
    sentences = tuple(_words(measured, simulated, quantiles, p))
    return MeasuredComparison(
        measured.size, simulated.size, float(found.statistic), p, quantiles, sentences
    )


def _upto(values_ms: Floats, limit_ms: float) -> Floats:
    """The values with nan for those beyond the limit."""
    return np.where(values_ms <= limit_ms, values_ms, np.nan)


def _side_by_side(name: str, measured: Sample, simulated: Sample) -> MeasuredQuantile:
    share = PERCENTILES[name]
    difference = quantile_difference(simulated, measured, share, paired=False)
    return MeasuredQuantile(
        name,
        measured.quantile(share),
        measured.interval(share),
        simulated.quantile(share),
        simulated.interval(share),
        None if difference is None else difference.difference,
        (None, None) if difference is None else difference.ci95,
    )


@dataclass(frozen=True, slots=True)
class _Ratio:
    """An estimate with its interval, against 1."""

    value: float
    low: float
    high: float

    @classmethod
    def of(cls, value: float, draws: Floats) -> _Ratio:
        low, high = np.quantile(draws, (0.025, 0.975))
        return cls(value, float(low), float(high))

    @property
    def is_one(self) -> bool:
        return self.low <= 1 <= self.high

    def __str__(self) -> str:
        return f"{self.value:.2f} times ({self.low:.2f} to {self.high:.2f})"


def _words(
    measured: Sample, simulated: Sample, rows: Sequence[MeasuredQuantile], p: float
) -> list[str]:
    median = rows[1]
    low, high = median.difference_ci95
    hidden = _hidden(measured, simulated, rows[1:2] if p >= SIGNIFICANT else rows[:3])
    if hidden:
        return [hidden]
    if p >= SIGNIFICANT:
        alike = f"no difference shows in {measured.size} measured values"
        if low is not None and high is not None:
            alike += f"; the medians are within {_ms(max(-low, high))} of each other"
        return [alike]
    if low is None or high is None:
        few = f"{measured.size} measured and {simulated.size:,} simulated values"
        return [f"the times differ; {few} are too few to say how"]
    body = [[row.measured, row.simulated] for row in rows[:3]]
    sentences = _shape(measured, simulated, np.array(body, dtype=np.float64), median)
    sentences += [f"the slowest 1 % are {how}" for how in _tail(rows)]
    return sentences or ["the quantiles agree, but the distributions between them differ"]


def _hidden(measured: Sample, simulated: Sample, rows: Sequence[MeasuredQuantile]) -> str | None:
    """What to do if one of these quantiles is beyond the limit."""
    if any(row.simulated is None for row in rows):
        cut = 1 - simulated.seen / simulated.size
        return f"{100 * cut:.3g} % of the simulated trials were censored: raise stop.limit_ms first"
    if any(row.measured is None for row in rows):
        late = 1 - measured.seen / measured.size
        return (
            f"{100 * late:.3g} % of the measured times are beyond stop.limit_ms, {measured.limit:g}"
            " ms: raise it first"
        )
    return None


def _shape(
    measured: Sample, simulated: Sample, body: Floats, median: MeasuredQuantile
) -> list[str]:
    """Whether the times are shifted or stretched; body[i] is (measured, simulated) of p10, p50,
    p90."""
    rng = np.random.default_rng(_SEED)
    here, there = (_drawn(sample, rng) for sample in (measured, simulated))
    wide, narrow = body[2] - body[0]
    moved = [_moved(median)] if _is_apart(median) else []
    if not narrow or not body[0].all():
        return moved
    spread = _Ratio.of(wide / narrow, (here[2] - here[0]) / (there[2] - there[0]))
    if spread.is_one:
        constant = (
            "missing, such as the time until clients notice or reconnect"
            if (median.difference or 0.0) > 0
            else "too much: the cluster waits for less than the scenario does"
        )
        return [f"{text} at equal spread, {spread}: a constant is {constant}" for text in moved]
    ratios = body[:, 0] / body[:, 1]
    tilt = _Ratio.of(ratios[2] / ratios[0], here[2] * there[0] / (there[2] * here[0]))
    factor = _Ratio.of(ratios[1], here[1] / there[1])
    if tilt.is_one and not factor.is_one:
        return [f"measured times are {factor} as long throughout: scale every timeout and latency"]
    cause = (
        "a wider range of timeouts, latencies that vary more, or more split votes"
        if spread.value > 1
        else "a narrower range of timeouts, latencies that vary less, or fewer split votes"
    )
    return [f"the measured spread from p10 to p90 is {spread} the simulated one: {cause}", *moved]


def _drawn(sample: Sample, rng: np.random.Generator) -> Floats:
    """Draws from the joint confidence distribution of p10, p50 and p90, one row each.

    The counts of values below the quantiles are multinomial. A quantile is uniform between the two
    order statistics around its count.
    """
    counts = rng.multinomial(sample.size, (0.1, 0.4, 0.4, 0.1), _DRAWS)[:, :3].cumsum(axis=1).T
    ranks = counts + rng.random(counts.shape)
    seen = np.arange(1.0, sample.seen + 1)
    drawn: Floats = np.interp(ranks, seen, sample.ascending[: sample.seen])
    return drawn


def _is_apart(row: MeasuredQuantile) -> bool:
    low, high = row.difference_ci95
    return (low is not None and low > 0) or (high is not None and high < 0)


def _moved(row: MeasuredQuantile) -> str:
    by = row.difference or 0.0
    ends = sorted(abs(end) for end in row.difference_ci95 if end is not None)
    within = f" ({' to '.join(map(number, ends))})" if len(ends) == 2 else ""
    return f"the measured median is {'later' if by > 0 else 'earlier'} by {_ms(abs(by))}{within}"


def _tail(rows: Sequence[MeasuredQuantile]) -> list[str]:
    """How the slowest 1 % are, if they differ by more than the others."""
    body, top = rows[2], rows[3]
    (low, high), (floor, roof) = body.difference_ci95, top.difference_ci95
    if floor is not None and high is not None and floor > max(0.0, high):
        return ["later than that: rare failures are missing, such as lost messages"]
    if roof is not None and low is not None and roof < min(0.0, low):
        return ["earlier than that: the scenario fails more often than the cluster"]
    return []


def _ms(value: float) -> str:
    return f"{number(value)} ms"
