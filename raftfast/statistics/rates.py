"""Rates that allow for the censored trials whose outcome is still open.

Each such trial is counted once as a miss and once as a hit, which gives two bounds. The interval of
the rate covers both bounds. The value is the observed fraction of hits. It is unknown only if the
bounds are further apart than the usual interval's width, so a few censored trials do not hide a
rate.
"""

import math
from collections.abc import Callable
from typing import Any, NamedTuple

import numpy as np

from .censoring import OPEN_RATES, open_outcomes
from .estimate import Estimate, between
from .intervals import Z
from .summary import RATES, Proportion, wilson

Count = Callable[[str, int], Any]
"""A function that counts the trials in which a column exceeds a number."""


class Tally(NamedTuple):
    """The hits of a rate, as numbers or as arrays with one entry for each point of a sweep.

    Attributes:
        seen: The hits at the end of the trials.
        least: The fewest hits that the trials could have had without a time limit.
        most: The most hits that they could have had.
    """

    seen: Any
    least: Any
    most: Any
    trials: Any

    def proportion(self) -> Proportion:
        """Return the value, or nan if it is unknown, and both ends of the interval."""
        least, low, above_least = wilson(self.least, self.trials)
        most, below_most, high = wilson(self.most, self.trials)
        usual_width = np.maximum(above_least - low, high - below_most)
        with np.errstate(invalid="ignore", divide="ignore"):
            value = np.where(most - least > usual_width, np.nan, self.seen / self.trials)
        return Proportion(value, low, high)

    def estimate(self) -> Estimate:
        if not self.trials:
            return Estimate(None)
        value, low, high = (float(number) for number in self.proportion())
        if math.isnan(value):
            return between(float(self.least / self.trials), math.inf, low, high)
        return Estimate(value, low, high)


def tally(name: str, trials: Any, above: Count, censored_above: Count) -> Tally:
    """Return the hits of one of RATES. `censored_above` counts only trials that could go on."""
    seen = above(*RATES[name])
    if name not in OPEN_RATES:
        return Tally(seen, seen, seen, trials)
    open_hits, open_misses = open_outcomes(name, censored_above)
    return Tally(seen, seen - open_hits, seen + open_misses, trials)


def rate_entry(estimate: Estimate) -> dict[str, Any]:
    """Return an entry of "rates" in a summary. An unknown value adds the key "at_least"."""
    interval = None if estimate.low is None else list(estimate.ends)
    entry = {"value": estimate.value, "ci95": interval}
    if estimate.at_least is not None:
        entry["at_least"] = estimate.at_least
    return entry


def bounds_behind(low: Any, high: Any, trials: Any) -> tuple[Any, Any]:
    """Return the two bounds from which `Tally.proportion` has computed an interval.

    A proportion lies Z standard errors from each end of Wilson's interval, measured at that end.
    """
    least = low + Z * np.sqrt(low * (1 - low) / trials)
    most = high - Z * np.sqrt(high * (1 - high) / trials)
    return np.round(least * trials) / trials, np.round(most * trials) / trials
