"""Compares simulated results with published numbers, which are in published_rows.py.

A `Case` is a scenario with checks; a `Check` has a published number and the allowed deviation.
"""

import math
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

import numpy as np

from raftfast import Scenario, run

SEED = 2024
MILLION = 1_000_000
WIDTH = 4.0
QUANTILES = {"p10": 0.1, "p50": 0.5, "p90": 0.9, "p95": 0.95, "p99": 0.99, "p99.9": 0.999}

Samples = Mapping[str, np.ndarray]
Measured = tuple[float, float]


@dataclass(frozen=True)
class Errors:
    """At most `width` standard errors of simulation and publication together."""

    width: float = WIDTH
    published: float = 0.0


@dataclass(frozen=True)
class Percent:
    """At most `limit` percent from the published number; without a limit it is only shown."""

    limit: float | None = None


@dataclass(frozen=True)
class AtMost:
    """An absolute deviation of at most `limit`."""

    limit: float


Gate = Errors | Percent | AtMost


@dataclass(frozen=True)
class Check:
    """One published number and how to compare it.

    measure: returns the simulated value and its standard error, or nan if `gate` does not need it.
    expected: the number to compare with, from the exact formula if there is one.
    printed: the number as printed in the source; None if the source gives only a formula.
    """

    quantity: str
    measure: Callable[[Samples], Measured]
    expected: float
    gate: Gate
    printed: float | None = None

    def deviation(self, measured: Measured) -> float:
        """The deviation in the unit of the gate: standard errors, percent or absolute."""
        value, error = measured
        if isinstance(self.gate, Errors):
            return (value - self.expected) / math.hypot(error, self.gate.published)
        if isinstance(self.gate, Percent):
            return 100.0 * (value / self.expected - 1.0)
        return value - self.expected

    def passes(self, measured: Measured) -> bool:
        """Whether the deviation is allowed: always without a limit, never if it is nan."""
        limit = self.gate.width if isinstance(self.gate, Errors) else self.gate.limit
        return limit is None or abs(self.deviation(measured)) <= limit


@dataclass(frozen=True)
class Case:
    """A scenario with its published numbers. `section` is a key of published_rows.SECTIONS."""

    section: str
    name: str
    tables: Mapping[str, Any]
    checks: tuple[Check, ...]
    trials: int = MILLION

    def samples(self, share: float = 1) -> Samples:
        """Return the columns of a fraction of the trials. Asserts that they are safe."""
        scenario = Scenario.from_dict(self.tables)
        if "preset" not in self.tables and not scenario.is_given("scenario.kind"):
            scenario = scenario.replace(kind="cold-start")  # The formulas assume one.
        result = run(scenario, round(share * self.trials), seed=SEED)
        assert result.violations == 0
        return result.samples


def mean(column: str) -> Callable[[Samples], Measured]:
    """The mean of a column."""
    return lambda samples: _mean(samples[column])


def share(
    column: str, predicate: Callable[[np.ndarray], np.ndarray]
) -> Callable[[Samples], Measured]:
    """The fraction of trials whose value in a column satisfies `predicate`."""
    return lambda samples: _mean(predicate(samples[column]).astype(float))


def deviation(column: str) -> Callable[[Samples], Measured]:
    """The standard deviation of a column, with its standard error from the fourth moment."""

    def measure(samples: Samples) -> Measured:
        squares = (samples[column] - samples[column].mean()) ** 2
        variance, error = _mean(squares)
        return math.sqrt(variance), error / (2 * math.sqrt(variance))

    return measure


def quantile(column: str, q: float) -> Callable[[Samples], Measured]:
    """A quantile of a column, without a standard error."""
    return lambda samples: (float(np.quantile(samples[column], q)), math.nan)


def _mean(values: np.ndarray) -> Measured:
    return float(values.mean()), float(values.std(ddof=1)) / math.sqrt(len(values))


def times(
    column: str, published: Mapping[str, float], limits: Mapping[str, float]
) -> tuple[Check, ...]:
    """Checks of a mean and quantiles with limits in percent; others are only shown."""
    return tuple(
        Check(
            f"{name} ms",
            mean(column) if name == "mean" else quantile(column, QUANTILES[name]),
            ms,
            Percent(limits.get(name)),
            ms,
        )
        for name, ms in published.items()
    )
