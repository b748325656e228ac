"""Computes the differences between two sets of trials, under a common time limit."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING, Any

import numpy as np

from .._util.array_types import Bools, Floats
from ..scenarios.schema import Stop
from ..statistics.columns import TIMES
from ..statistics.differences import ALPHA, Difference, maximum_difference, rate_difference
from ..statistics.histograms.on_request import Estimate, of_sample
from ..statistics.means import log_rank, mean_difference, restricted_mean_difference, superiority
from ..statistics.metric import Metric
from ..statistics.quantiles import Sample, quantile_difference
from ..statistics.summary import RATES
from .metrics import AGAINST, COUNTS, OF_LEASES, ON_REQUEST, Chosen, Named, names, plain

if TYPE_CHECKING:
    from ..runs.result import Result


@dataclass(frozen=True, slots=True)
class Trials:
    """The trials on one side of a comparison.

    Attributes:
        samples: One float64 array per measurement, indexed by trial, as in `Result.samples`.
        stop: The rule that ended the trials.
        seed: The random seed, or None if it is unknown.
        has_leases: Whether the leases of clients were simulated, or None if that is unknown.
    """

    samples: Mapping[str, Floats]
    stop: Stop
    seed: int | None = None
    has_leases: bool | None = None

    @classmethod
    def of(cls, result: Result) -> Trials:
        scenario = result.scenario
        return cls(result.samples, scenario.stop, result.seed, scenario.clients.lease != "none")

    def estimate(self, metric: Metric) -> Estimate:
        """Return a quantile or a mean, with censored trials treated as in a comparison.

        A missing time counts as longer than the limit. The mean is then the restricted mean, and a
        quantile may have only a lower bound.
        """
        if metric.column not in TIMES:
            values = self.samples[metric.column]
            column = SideColumn(values, limited=bool(np.isnan(values).any()))
        else:
            column = TwoSides(self, self, paired=False).column(0, metric.column)
        limit_ms = self.stop.horizon_ms if column.limited and column.watched else np.inf
        if metric.quantile or not column.limited:
            return of_sample(metric, Sample.of(column.values, limit_ms))
        if not column.watched or column.values.size < 2:
            return Estimate(None)
        # Get the interval of the mean by comparing the values with a sample of zeros.
        zeros = np.zeros(column.values.size)
        difference = restricted_mean_difference(zeros, column.values, limit_ms, paired=False)
        return Estimate(difference.value, *difference.ci95)


@dataclass(frozen=True)
class SideColumn:
    """One measurement for all trials on one side of a comparison.

    Attributes:
        values: The value of each trial. A time is nan if its event did not occur within `limit`.
        limited: Whether the time limit cut off any count, or any trial's time is missing.
        limit: The time limit of the comparison, in ms.
        watched: Whether every trial without a time was observed all the way to `limit`.
    """

    values: Floats
    limited: bool
    limit: float = np.inf
    watched: bool = True

    @cached_property
    def sample(self) -> Sample:
        """The values as a `Sample`, which also holds them in ascending order."""
        return Sample.of(self.values, self.limit)


class TwoSides:
    """Two sets of trials, both cut off at the *horizon* (the smaller of their time limits).

    If the sides are paired, the extra trials of the larger side are ignored. Raises ValueError if a
    side has no trials.
    """

    def __init__(
        self, reference: Trials, other: Trials, *, paired: bool, alpha: float = ALPHA
    ) -> None:
        self.both = reference, other
        self._prepared: dict[str, list[SideColumn]] = {}
        self._how: dict[str, Any] = {"paired": paired, "alpha": alpha}
        sizes = [side.samples["censored"].size for side in self.both]
        self.trials = min(sizes)
        if not self.trials:
            raise ValueError("no trials to compare")
        self._sizes = [self.trials] * 2 if paired else sizes
        self.horizon_ms = min(side.stop.horizon_ms for side in self.both)
        self._cut = [self._is_cut(i) for i in range(2)]
        # If a trial ran past the smaller horizon, its counts include events after that horizon.
        self._outlasted = (
            all(side.stop.lasting_ms is None for side in self.both)
            and reference.stop.horizon_ms != other.stop.horizon_ms
            and any(bool(self._goes_on(i).any()) for i in range(2))
        )

    @property
    def are_identical(self) -> bool:
        """Whether the trials that both sides have agree in every measurement."""
        first, second = (side.samples for side in self.both)
        return all(
            np.array_equal(first[name][: self.trials], second[name][: self.trials], equal_nan=True)
            for name in first
            if name in second
        )

    @property
    def have_leaders(self) -> tuple[bool, bool]:
        """For each side, whether at least one trial was not censored."""
        first, second = (not self._values(i, "censored").all() for i in range(2))
        return first, second

    def metrics(self, chosen: Chosen | None = None) -> Iterator[tuple[str, Difference]]:
        """Yield the name and difference of each chosen metric: times, then counts, then rates.

        By default, all standard metrics are chosen. The hazard ratio is omitted unless some trials
        were censored.
        """
        extra = chosen.extra if isinstance(chosen, Named) else ()
        for metric in (*names(), *extra):
            column = Metric.of(metric).column
            is_chosen = column not in ON_REQUEST if chosen is None else chosen(metric)
            if column == "lost_leases" and not isinstance(chosen, Named):
                is_chosen = (chosen is None or is_chosen) and self._have_leases
            elif column in OF_LEASES and isinstance(chosen, Named) and column not in chosen.columns:
                is_chosen = is_chosen and {x.has_leases for x in self.both} != {True, False}
            if is_chosen and metric == "election_ms.hazard_ratio":
                is_chosen = any(x.limited for x in self._columns(column))
            is_named = metric in extra or (
                isinstance(chosen, Named) and self.both[0].stop.lasting_ms
            )
            if not is_chosen or (
                column == "unavailable_ms" and not is_named and self._repeats_elections
            ):
                continue
            if (difference := self._difference(metric)) is not None:
                yield metric, difference

    def find(self, metric: str) -> Difference | None:
        """Return the difference in one metric.

        This also works for metrics that `metrics` omits, such as other quantiles. The names "mean"
        and "restricted_mean" both select whichever of the two the sides have. Return None if the
        sides lack the metric or neither side has a value.
        """
        difference = self._difference(plain(metric))
        if difference is None and metric.endswith("mean"):
            return self._difference(f"{Metric.of(metric).column}.restricted_mean")
        return difference

    def column(self, i: int, name: str) -> SideColumn:
        """Return a measurement for side `i`. Times beyond the horizon are replaced by nan."""
        values = self._values(i, name)
        if name not in TIMES:
            return SideColumn(values, limited=bool(self._cut[i].any()))
        if name in ("unavailable_ms", "longest_outage_ms"):
            # A trial that was censored without a leader is unavailable for at least the horizon.
            beyond, watched = self._cut[i] & (values >= self.horizon_ms), True
        else:
            beyond, lost = values > self.horizon_ms, np.isnan(values) & ~self._cut[i]
            watched = self.both[i].stop.lasting_ms is not None or not lost.any()
        values = np.where(beyond, np.nan, values)
        return SideColumn(values, bool(np.isnan(values).any()), self.horizon_ms, watched)

    def _columns(self, name: str) -> list[SideColumn]:
        """Return a cached measurement for both sides, or an empty list if it is missing."""
        if name not in self._prepared:
            self._prepared[name] = [self.column(i, name) for i in (0, 1)] if self._has(name) else []
        return self._prepared[name]

    def _has(self, name: str) -> bool:
        """Return whether both sides have a measurement. Older results lack newer measurements."""
        if name == "followed_ms":
            return all(side.stop.on == "followed" for side in self.both)
        if self._outlasted:
            return name in ("election_ms", "detect_ms")
        if name == "leaseless_ms" and any(cut.any() for cut in self._cut):
            return False  # A censored trial does not show how long the lease stayed unavailable.
        if name in ON_REQUEST:
            return not any(np.isnan(self._values(i, name)).all() for i in range(2))
        return name in (*TIMES, *COUNTS)

    def _values(self, i: int, name: str) -> Floats:
        return self.both[i].samples[name][: self._sizes[i]]

    def _is_cut(self, i: int) -> Bools:
        """Return a mask of the censored trials. Trials with a fixed duration are never censored."""
        if self.both[i].stop.lasting_ms is not None:
            return np.zeros(self._sizes[i], dtype=bool)
        return np.not_equal(self._values(i, "censored"), 0)

    def _goes_on(self, i: int) -> Bools:
        """Return a mask of the trials that had not ended by the horizon."""
        name = "followed_ms" if self.both[i].stop.on == "followed" else "election_ms"
        return self._cut[i] | ~(self._values(i, name) <= self.horizon_ms)

    @cached_property
    def _have_leases(self) -> bool:
        """Whether lost leases can be compared. A side without clients loses none, and would win."""
        if all(side.has_leases is not None for side in self.both):
            return all(side.has_leases for side in self.both)
        return any((self._values(i, "lost_leases") > 0).any() for i in range(2))

    @cached_property
    def _repeats_elections(self) -> bool:
        """Whether unavailable_ms equals election_ms, and so needs no tests of its own.

        The two measurements are equal if trials end with the first leader. If both are 0, a cluster
        that began with a leader had no outage, which is a result of its own.
        """
        if not any(self._values(i, "election_ms").any() for i in range(2)):
            return False
        times = zip(self._columns("election_ms"), self._columns("unavailable_ms"), strict=False)
        return all(np.array_equal(x.values, y.values, equal_nan=True) for x, y in times)

    def _difference(self, metric: str) -> Difference | None:
        """Like `find`, but never replace a mean by the restricted mean, or vice versa."""
        named = Metric.of(metric)
        if named.winner is not None and not self._outlasted:
            first, second = (self._wins(i, named.winner) for i in range(2))
            if first is None or second is None:
                return None
            return rate_difference(first, second, **self._how)
        if named.column == "rate":
            return self._rate(named.statistic)
        both = self._columns(named.column)
        return self._statistic(named, both) if both else None

    def _wins(self, i: int, server: int) -> Bools | None:
        """Return a mask of the trials that a server won, or None if older results lack it."""
        if self._values(i, "election_ms").any():
            return np.equal(self._values(i, "leader"), server)
        winners = self._values(i, "last_winner")  # The trials began with a leader.
        if self._values(i, "leader_changes")[np.isnan(winners)].any():
            return None
        return np.equal(winners, server)

    def _statistic(self, named: Metric, both: list[SideColumn]) -> Difference | None:
        name, statistic = named.column, named.statistic
        if named.quantile is not None:
            return quantile_difference(both[0].sample, both[1].sample, named.quantile, **self._how)
        if named.over_ms is not None:
            # A trial that is missing for another reason than the limit had no such event.
            cut = [np.isnan(x.values) & self._goes_on(i) for i, x in enumerate(both)]
            if named.over_ms > self.horizon_ms and any(x.any() for x in cut):
                return None
            late = ((x.values > named.over_ms) | own for x, own in zip(both, cut, strict=True))
            return rate_difference(*late, **self._how)
        if statistic == "max":
            return maximum_difference(*(None if x.limited else x.values.max() for x in both))
        if named.name in AGAINST:
            return self._faster(both, statistic)
        kind = "restricted_mean" if any(x.limited for x in both) else "mean"
        return self._mean(both, name) if statistic == kind else None

    def _mean(self, both: list[SideColumn], name: str) -> Difference | None:
        values = both[0].values, both[1].values
        if name in COUNTS or not any(x.limited for x in both):
            return mean_difference(*values, **self._how)
        if all(x.watched for x in both):
            return restricted_mean_difference(*values, self.horizon_ms, **self._how)
        return None

    def _faster(self, both: list[SideColumn], statistic: str) -> Difference | None:
        """Test which side elects faster, by comparing trials or by the hazard ratio."""
        last = (np.where(np.isnan(x.values), np.inf, x.values) for x in both)
        if statistic == "faster":
            return superiority(*last, **self._how)
        if all(x.watched for x in both):
            first, second = ((np.minimum(x, self.horizon_ms), np.isfinite(x)) for x in last)
            return log_rank(*first, *second, **self._how)
        return None

    def _rate(self, name: str) -> Difference | None:
        if name in RATES and not self._outlasted:
            column, most = RATES[name]
            return rate_difference(*(self._values(i, column) > most for i in range(2)), **self._how)
        if name == "censored":
            return rate_difference(self._goes_on(0), self._goes_on(1), **self._how)
        first, second = (side.stop.lasting_ms for side in self.both)
        if name != "availability" or first is None or second is None:
            return None
        shares = [
            1.0 - self._values(i, "unavailable_ms") / duration_ms
            for i, duration_ms in enumerate((first, second))
        ]
        return mean_difference(*shares, **self._how)
