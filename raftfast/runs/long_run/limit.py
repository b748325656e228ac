"""The limits on a running cluster. They stand alone so that reading results loads no simulator."""

from typing import NamedTuple

NEEDLESS_MAX = 1.0
"""The maximum number of needless elections per month in a stable cluster."""
FAR_ABOVE_FACTOR = 20
"""Even a very small sample rules out a limit if it exceeds the limit by this factor."""
RARE_RATE = 0.005
"""Below this many events a month, rates do not differ, and a report says "hardly any"."""
RATE_NOT_MEASURED = "the needless elections were not measured"
LOST_LEASES_PER_MONTH = 1 / 12
_LOST_LEASES_MARGIN = 1.2  # This allows for random variation.


class Excused(NamedTuple):
    """The events that none of the compared timeouts survives, and the elections that they add."""

    events: str
    per_month: float


def lost_leases_max(current_per_month: float) -> float:
    """Return how many leases clients may lose in a month: about one more a year than today."""
    return _LOST_LEASES_MARGIN * current_per_month + LOST_LEASES_PER_MONTH
