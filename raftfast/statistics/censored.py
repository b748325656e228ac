"""The estimates of `observed.Observed`, for many samples with censored values at once.

Summarising one sample takes as long as simulating thousands of elections, so a sweep batches them.
"""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

import numpy as np

from raftfast._util.type_aliases import Floats, Ints
from .uncensored import interval_ranks, quantiles


class Tallies(NamedTuple):
    """The values of several samples and how often each occurs."""

    samples: Ints
    values: Floats
    counts: Ints


def running_sum(amounts: Ints) -> Ints:
    """Return the sum of the amounts before each position, followed by the grand total."""
    sums = np.zeros(amounts.size + 1, dtype=np.int64)
    np.cumsum(amounts, out=sums[1:])
    return sums


class _Samples:
    """Tallies that are sorted by sample, and then by value."""

    def __init__(self, tallies: Tallies, count: int) -> None:
        self._values = np.append(tallies.values, np.nan)
        self._before = running_sum(tallies.counts)
        self._starts = self._before[tallies.samples.searchsorted(np.arange(count + 1))]
        self.sizes = np.diff(self._starts)

    def pick(self, ranks: Ints) -> Floats:
        """Return the values at a row of ranks for each sample, or nan if there is no such rank."""
        entries = self._before[1:].searchsorted(self._starts[:-1, np.newaxis] + ranks)
        exists = (ranks > 0) & (ranks <= self.sizes[:, np.newaxis])
        return np.asarray(self._values[np.where(exists, entries, -1)])


def statistics(
    exact: Tallies, bounds: Sequence[Tallies], count: int, percentiles: Mapping[str, float]
) -> Floats:
    """Return a row of `uncensored.names` for each of `count` samples, with nan if it is unknown.

    `exact` must be sorted by sample, and then by value.
    """
    samples, values, counts = map(np.concatenate, zip(exact, *bounds, strict=True))
    # numpy orders complex numbers by their real part first, and then by their imaginary part.
    ascending = (samples + 1j * values).argsort(kind="stable")
    lowest = _Samples(Tallies(samples[ascending], values[ascending], counts[ascending]), count)
    highest = _Samples(exact, count)
    shares = [0.0, *percentiles.values(), 1.0]
    lower = quantiles(lowest.sizes, shares, lowest.pick)
    upper = quantiles(lowest.sizes, shares, highest.pick)
    ranks = interval_ranks(lowest.sizes)
    interval_ends = lowest.pick(ranks)
    interval_ends[:, 1::2] = highest.pick(ranks[:, 1::2])
    unknown = np.full((count, 2), np.nan)  # the mean and sd, or the interval of the mean
    known_values = np.where(lower == upper, lower, np.nan)
    return np.column_stack([highest.sizes, unknown, known_values, unknown, interval_ends])
