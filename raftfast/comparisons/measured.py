"""Compares measured failover times with each other or with a simulation.

A comparison with a simulation also suggests what to change in the scenario.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

from .._util.array_types import Floats
from .._util.error_messages import Origin
from .._util.wording import number
from ..errors import InputError
from ..readers.elections import ElectionTimes, default_name, read_elections
from ..readers.headings import ELECTIONS, Wanted
from ..statistics.differences import UNKNOWN, Difference, Ends, rate_difference
from ..statistics.intervals import PERCENTILES
from ..statistics.means import mean_difference
from ..statistics.quantiles import Sample, quantile_difference
from ..statistics.summary import summarise, wilson
from .metric_rows import Comparison, Differences, judge
from .result import Compared, PairwiseResult, Side
from .verdicts import SIGNIFICANT, excludes_zero

QUANTILES = ("p10", "p50", "p90", "p99")
"""The quantiles that are compared."""

CENSORED = "rate.censored"
"""The name of the metric for the fraction of elections that produced no leader."""

_ASKED = ("election_ms",)
_DRAWS = 4000
_SEED = 0
"""The fixed seed for the random draws that estimate the confidence intervals of spreads."""


@dataclass(frozen=True, slots=True)
class MeasuredQuantile:
    """One quantile of the measured and of the simulated times, in milliseconds.

    `difference` is measured minus simulated. Censored trials count as slower than all other trials,
    so a quantile beyond the time limit is None.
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
    """The differences between measured and simulated times.

    Attributes:
        measured: The number of measured times.
        simulated: The number of simulated times.
        statistic: The statistic of the two-sample Kolmogorov-Smirnov test.
        p: The p-value of that test.
        quantiles: The comparison of each quantile in QUANTILES.
        words: The conclusions, one sentence each.
    """

    measured: int
    simulated: int
    statistic: float
    p: float
    quantiles: tuple[MeasuredQuantile, ...]
    words: tuple[str, ...]


class Elections(NamedTuple):
    """Measured election times. If `are_means` is True, each is the mean of several elections."""

    sample: Sample
    are_means: bool = False


def read_files(
    paths: Sequence[str],
    key: str,
    column: str | None = None,
    unit_ms: float | None = None,
    per: str | None = None,
) -> dict[str, dict[str, ElectionTimes]]:
    """Return the elections in each file, keyed by path and then by benchmark or group name.

    `Wanted` and `read_elections` describe the options. Raises InputError for `key` if a file cannot
    be read or is given twice.
    """
    for path in paths:
        if paths.count(path) > 1:
            raise InputError(f"{path} is given twice", key=key)
    wanted = Wanted(ELECTIONS, None if column is None else column.strip(), unit_ms)
    return {path: read_elections(path, Origin(key), wanted, per) for path in paths}


def single_times(path: str, key: str, series: Mapping[str, ElectionTimes]) -> Floats:
    """Return the individual election times of a file's main benchmark.

    The main benchmark is the only benchmark in the file, or the one whose name refers to elections.
    Raises InputError if there is no main benchmark, if all its runs failed, or if it has only
    means.
    """
    name = default_name([*series])
    if name is None:
        problem = f"has several benchmarks or groups; choose one with --column: {', '.join(series)}"
        raise InputError(f"{path}: {problem[:300]}", key=key)
    if not series[name].has_times:
        raise InputError(f"{path}: every run of {name} failed", key=key)
    if series[name].are_means:
        problem = "has means of several iterations, which vary less than single elections"
        raise InputError(f"{path}: {problem}; measure one iteration in each run", key=key)
    return np.array(series[name].times_ms)


def read_measured(path: str | Path, *, key: str = "--measured", **options: Any) -> Floats:
    """Read a file and return its `single_times`. The options are passed to `read_files`."""
    return single_times(str(path), key, read_files([str(path)], key, **options)[str(path)])


def joined_elections(files: Iterable[Mapping[str, ElectionTimes]]) -> dict[str, Elections]:
    """Merge the elections of several files by benchmark name.

    If every file has exactly one benchmark, the benchmarks are merged regardless of their names.
    Raises InputError if a benchmark has no times at all.
    """
    files = [*files]
    if all(len(series) == 1 for series in files):
        names = {name for series in files for name in series}
        name = names.pop() if len(names) == 1 else ""
        files = [dict.fromkeys([name], *series.values()) for series in files]
    joined = {}
    for name in dict.fromkeys(name for series in files for name in series):
        parts = [series[name] for series in files if name in series]
        times_ms = np.concatenate([part.times_ms for part in parts])
        if not any(part.has_times for part in parts):
            raise InputError(f"every run of {name} failed, so it has no times to compare")
        joined[name] = Elections(elections(times_ms), any(part.are_means for part in parts))
    return joined


def elections(times_ms: Sequence[float] | Floats) -> Sample:
    """Return the `Sample` for measured election times. At least one time must be finite.

    An election without a finite time is assumed to have taken at least as long as the longest
    measured election.
    """
    times = np.asarray(times_ms, dtype=np.float64)
    seen = np.isfinite(times)
    return Sample.of(np.where(seen, times, np.nan), float(times[seen].max()))


def sample_of(raw: object, name: str, key: str) -> Sample:
    """Return the `Sample` for times passed from Python. Raises InputError if they are invalid."""
    try:
        times_ms = np.asarray(raw, dtype=np.float64)
    except (TypeError, ValueError):
        times_ms = np.empty(0)
    if times_ms.ndim != 1 or not np.isfinite(times_ms).any() or not (times_ms >= 0).all():
        raise InputError(f"{name}: must be times in ms, 0 or above, or inf", key=key)
    return elections(times_ms)


def compare_benchmarks(
    benchmarks: Sequence[Mapping[str, Elections]], references: Sequence[str], band: float
) -> list[Compared]:
    """Compare the sides of each benchmark with that benchmark's reference.

    The p-value of each metric is corrected for the number of benchmarks (Holm). The first row of
    each pair gives the overall verdict. That row shows the rate of failed elections if the rate
    changed significantly, and the median otherwise.
    """
    pairs = [
        (i, name, sides[reference], elections)
        for i, (sides, reference) in enumerate(zip(benchmarks, references, strict=True))
        for name, elections in sides.items()
        if name != reference
    ]
    correction = "holm" if len(benchmarks) > 1 else "none"
    rows = _compare_pairs([pair[2:] for pair in pairs], band, correction)
    results: list[list[PairwiseResult]] = [[] for _ in benchmarks]
    for (i, name, before, after), own in zip(pairs, rows, strict=True):
        size = min(before.sample.size, after.sample.size)
        results[i].append(PairwiseResult(name, {}, size, False, tuple(sorted(own, key=_weight))))
    compared = []
    for sides, reference, own_pairs in zip(benchmarks, references, results, strict=True):
        samples = {name: sides[name].sample for name in (reference, *sides)}
        listed = [Side(n, x.size, None, x.size - x.seen, 0, times=x) for n, x in samples.items()]
        compared.append(
            Compared(
                reference,
                tuple(listed),
                tuple(own_pairs),
                band,
                correction,
                len(pairs),
                asked=_ASKED,
            )
        )
    return compared


def _weight(row: Comparison) -> int:
    if row.metric == CENSORED:
        return 0 if row.verdict in ("lower", "higher") else 3
    return 1 if row.metric == "election_ms.p50" else 2


def _compare_pairs(
    pairs: Sequence[Sequence[Elections]], band: float, correction: str
) -> list[list[Comparison]]:
    rows: list[list[Comparison]] = [[] for _ in pairs]
    for metric in (*(f"election_ms.{name}" for name in (*QUANTILES, "mean")), CENSORED):
        differences = {}
        for i, (before, after) in enumerate(pairs):
            samples = before.sample, after.sample
            if metric == CENSORED and all(sample.seen == sample.size for sample in samples):
                continue
            # If both sides consist of means, still show the median of those means.
            is_shown = metric == "election_ms.p50" and before.are_means and after.are_means
            is_shown = is_shown or is_known(metric, before, after)
            if is_shown and (difference := election_difference(metric, *samples)):
                size = min(sample.size for sample in samples)
                differences[i] = Differences(size, paired=False, metrics=((metric, difference),))
        judged = judge([*differences.values()], band=band, correction=correction)
        for i, row in zip(differences, judged, strict=True):
            rows[i] += row
    return rows


def is_known(metric: str, *sides: Elections) -> bool:
    """Return whether a metric can be computed for all sides. Quantiles need individual times."""
    return metric.partition(".")[2] not in PERCENTILES or not any(x.are_means for x in sides)


def election_difference(metric: str, before: Sample, after: Sample) -> Difference | None:
    """Return the difference in a metric between two samples of measured elections.

    The metric is a quantile of election_ms, the mean of election_ms, or rate.censored (the fraction
    of elections that produced no leader). For the mean, a failed election is assigned the longest
    time in either sample. Return None if neither sample has a value.
    """
    statistic = metric.partition(".")[2]
    if statistic in PERCENTILES:
        return quantile_difference(before, after, PERCENTILES[statistic], paired=False)
    if statistic == "mean":
        longest = max(sample.ascending[sample.seen - 1] for sample in (before, after))
        both = (np.minimum(sample.by_trial, longest) for sample in (before, after))
        return mean_difference(*both, paired=False)
    return _failures_difference(before, after)


def _failures_difference(before: Sample, after: Sample) -> Difference:
    """Return the difference between the rates of failed elections in two samples.

    The difference is significant only if Fisher's exact test agrees, because Newcombe's interval
    alone gives too much weight to a single failure in the smaller sample.
    """
    difference = rate_difference(np.isinf(before.by_trial), np.isinf(after.by_trial), paired=False)
    if difference.p >= SIGNIFICANT:
        return difference
    from scipy import stats

    failures = [sample.size - sample.seen for sample in (before, after)]
    chances = stats.hypergeom(before.size + after.size, sum(failures), after.size)
    p = min(1.0, 2 * float(min(chances.cdf(failures[1]), chances.sf(failures[1] - 1))))
    low, high = (end or 0.0 for end in difference.ci95)
    ends = difference.ci95 if p < SIGNIFICANT else (min(low, 0.0), max(high, 0.0))
    return replace(difference, ci95=ends, p=max(p, difference.p))


def election_estimate(metric: str, sample: Sample) -> tuple[float | None, Ends]:
    """Return a metric's value and 95 % interval for a sample of measured elections."""
    statistic = metric.partition(".")[2]
    if statistic in PERCENTILES:
        return sample.quantile(PERCENTILES[statistic]), sample.interval(PERCENTILES[statistic])
    if statistic == "mean":
        entry = summarise(np.minimum(sample.by_trial, sample.ascending[sample.seen - 1]))
        low, high = entry["ci95"]["mean"] or UNKNOWN
        return entry["mean"], (low, high)
    value, low, high = wilson(sample.size - sample.seen, sample.size)
    return float(value), (float(low), float(high))


def compare_measured(
    samples_ms: Sequence[float] | Floats, simulated_ms: Floats, *, limit_ms: float = math.inf
) -> MeasuredComparison:
    """Compare measured times with simulated times, using 95 % intervals.

    Coarsely rounded measurements differ from any simulation because of the rounding alone, and with
    enough measurements the test detects that difference.

    Args:
        samples_ms: The measured times.
        simulated_ms: The time of each trial, or nan if the trial was censored.
        limit_ms: The time limit at which trials were censored.

    Raises:
        ValueError: There are no measured times or no simulated times.
    """
    from scipy import stats

    measured = Sample.of(_upto(np.asarray(samples_ms, dtype=np.float64), limit_ms), limit_ms)
    simulated = Sample.of(_upto(simulated_ms, limit_ms), limit_ms)
    if not measured.size or not simulated.size:
        raise ValueError("nothing to compare")
    test = stats.ks_2samp(measured.ascending, simulated.ascending)
    quantiles = tuple(_side_by_side(name, measured, simulated) for name in QUANTILES)
    statistic, p = float(test.statistic), float(test.pvalue)
    sentences = tuple(_words(measured, simulated, quantiles, p))
    return MeasuredComparison(measured.size, simulated.size, statistic, p, quantiles, sentences)


def _upto(values_ms: Floats, limit_ms: float) -> Floats:
    """Return the values, with every value above the limit replaced by nan."""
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
    """An estimated ratio and its 95 % interval, used to test whether the ratio differs from 1."""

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
    if hidden := _hidden(measured, simulated, rows[1:2] if p >= SIGNIFICANT else rows[:3]):
        return [hidden]
    if p >= SIGNIFICANT:
        alike = f"the {measured.size} measured values do not differ clearly from the simulation"
        if low is not None and high is not None:
            alike += f"; the medians differ by at most {_ms(max(-low, high))}"
        return [alike]
    if low is None or high is None:
        few = f"{measured.size} measured and {simulated.size:,} simulated values"
        return [f"the times differ; {few} are too few to say how"]
    body = [[row.measured, row.simulated] for row in rows[:3]]
    sentences = _shape(measured, simulated, np.array(body, dtype=np.float64), median)
    sentences += [f"the slowest 1 % are {how}" for how in _tail(rows)]
    return sentences or ["the quantiles agree, but the distributions between them differ"]


def _hidden(measured: Sample, simulated: Sample, rows: Sequence[MeasuredQuantile]) -> str | None:
    """Return advice to raise the time limit if one of these quantiles lies beyond it."""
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
    """Return sentences that say whether the measured times are shifted or stretched.

    `body` has one row each for p10, p50 and p90. Each row holds the measured and the simulated
    value.
    """
    rng = np.random.default_rng(_SEED)
    here, there = (_drawn(sample, rng) for sample in (measured, simulated))
    wide, narrow = body[2] - body[0]
    moved = [_moved(median)] if excludes_zero(median.difference_ci95) else []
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
    """Draw p10, p50 and p90 from their joint confidence distribution, one row per quantile.

    The numbers of values below the three quantiles follow a multinomial distribution. Given these
    numbers, each quantile is uniformly distributed between the two neighbouring order statistics.
    """
    counts = rng.multinomial(sample.size, (0.1, 0.4, 0.4, 0.1), _DRAWS)[:, :3].cumsum(axis=1).T
    ranks = counts + rng.random(counts.shape)
    seen = np.arange(1.0, sample.seen + 1)
    drawn: Floats = np.interp(ranks, seen, sample.ascending[: sample.seen])
    return drawn


def _moved(row: MeasuredQuantile) -> str:
    by = row.difference or 0.0
    ends = sorted(abs(end) for end in row.difference_ci95 if end is not None)
    within = f" ({' to '.join(map(number, ends))})" if len(ends) == 2 else ""
    return f"the measured median is {'later' if by > 0 else 'earlier'} by {_ms(abs(by))}{within}"


def _tail(rows: Sequence[MeasuredQuantile]) -> list[str]:
    """Describe the slowest 1 % of the times, if they differ more than the other times do."""
    body, top = rows[2], rows[3]
    (low, high), (floor, roof) = body.difference_ci95, top.difference_ci95
    if floor is not None and high is not None and floor > max(0.0, high):
        return ["later still: the scenario lacks rare failures, such as lost messages"]
    if roof is not None and low is not None and roof < min(0.0, low):
        return ["earlier still: failures are more frequent in the scenario than in the cluster"]
    return []


def _ms(value: float) -> str:
    return f"{number(value)} ms"
