"""Whether to change the election timeout, and to what: the rule behind `raftfast tune`.

Who has more needless elections than accepted gets the shortest longer timeout that keeps to the
limit; if none does, one that comes close to the least possible. Who has not, gets the shortest one
that keeps to it. The present timeout stays unless a change saves a third. So nobody with too many
elections is told to shorten, and to accept more elections never gives a longer timeout.
"""

from __future__ import annotations

import math
from bisect import bisect_left
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Literal

from ..units import MONTH_DAYS

Reason = Literal[
    "chosen", "longer", "shorter", "keep", "few days", "stalls", "unexplained", "leases",
    "longer for leases",
]  # fmt: skip
"""Why a timeout is recommended.

"chosen": the present one is unknown. "longer", "shorter": than the present one. The others keep the
present one, or the default if that is unknown: "keep" because it is about right; "few days" because
the logs are too short to recommend a shorter one; "stalls" because there are too many elections,
but no timeout has much fewer; "unexplained" because nothing shows that a longer one avoids them.
"leases": longer ones cost a client its lease too often; "longer for leases": shorter ones do.
"""

VOUCHING_DAYS = 14.0
"""So many days of logs can vouch for one needless election a month, half of them for two."""
_NEAR_LEAST = 1.5
"""Timeouts that come closer to the least possible number of elections hardly help."""
_WORTH = 2 / 3
"""A change is worth it if it leaves no larger share of the elections, or of the timeout."""


@dataclass(frozen=True)
class Evidence:
    """What is known of needless elections with the present timeout.

    days: how long the logs are; infinite if it is given how often leaders stall.
    by_stalls: needless elections that stalls caused.
    others: needless elections without a known cause.
    shows_trouble: whether a stall was long enough to cost the leadership, or known to be.
    """

    days: float = math.inf
    by_stalls: int = 0
    others: int = 0
    shows_trouble: bool = True


def decide(
    values: Sequence[int],
    needless: Callable[[int], float],
    is_at_most: Callable[[int, float], bool],
    present: int | None,
    default: int,
    accepted: float,
    evidence: Evidence,
) -> tuple[int, Reason]:
    """Return the recommended one of some `values`, which ascend like their timeouts, or `present`.

    needless: needless elections a month that stalls cause with a value.
    is_at_most: whether these are at most a number. For the advice to be consistent, it must be true
        for each larger number, too.
    default: the value to start with if the present one is unknown and the logs are short.
    accepted: needless elections a month.
    """

    def shortest(most: float) -> int | None:
        index = bisect_left(values, True, key=lambda value: is_at_most(value, most))
        return values[index] if index < len(values) else None

    # The longest timeout has the least elections, but for chance.
    least = _NEAR_LEAST * needless(values[-1])
    months = evidence.days / MONTH_DAYS
    reliable = VOUCHING_DAYS / math.ceil(evidence.days) if months < math.inf else 0.0
    happened = (evidence.by_stalls + evidence.others) / months
    if present is None:
        value = shortest(max(accepted, reliable, least)) or values[-1]
        if value < default and max(happened, reliable) > accepted:
            return default, "unexplained" if happened > accepted else "few days"
        return value, "chosen"
    curable = evidence.by_stalls / months
    if evidence.shows_trouble:
        curable = max(curable, needless(present))
    if max(curable, happened) > accepted:
        worth = _WORTH * curable
        floor = max(reliable, least)
        longer = shortest(min(max(accepted, floor), worth)) if floor <= worth else None
        if longer is not None and longer > present:
            return longer, "longer"
        return present, "unexplained" if curable <= accepted else "stalls"
    best = shortest(accepted) if accepted >= reliable else None
    if best is not None and best <= _WORTH * present:
        return best, "shorter"
    return present, "keep" if accepted >= reliable else "few days"
