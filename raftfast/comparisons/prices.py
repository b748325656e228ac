"""Estimates the needless elections of each compared scenario while its leaders stall. A short
timeout replaces a crashed leader fast, but mistakes many stalls for crashes."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass
from typing import TYPE_CHECKING, Any

from .._util.aliases import Progress
from ..runs.batch import TrialsDone
from ..scenarios.distributions import Distribution
from ..tuning.expectation import Expectation, Stalling, expect
from ..tuning.stall_rates import Stalls, of_distribution, of_scenario

if TYPE_CHECKING:
    from ..scenarios.scenario import Scenario

CRASHES_PER_MONTH = 1.0
_SAME = 0.03, 0.1
"""Smaller shares of failover and needless elections may be chance: so well `expect` knows them."""


@dataclass(frozen=True)
class Price:
    """The failover time and the needless elections of one scenario. `beaten_by` names another
    scenario that is better in one of the two and not worse in the other; it is None if there is
    none."""

    name: str
    expectation: Expectation
    beaten_by: str | None

    def to_dict(self) -> dict[str, Any]:
        """As a dict that strict JSON can hold."""
        return {"name": self.name, **asdict(self.expectation), "beaten_by": self.beaten_by}


def prices_of(
    sides: Mapping[str, Scenario],
    stalls: Stalls | None,
    jobs: int | None = None,
    progress: Progress | None = None,
) -> tuple[Price, ...]:
    """Simulate each side for months in which its leader stalls, and crashes once a month.

    stalls: by default, the repeated stalls of the leader in each scenario. Raises InputError if
    there are none. progress(done, sides) also gets the estimated share of the current side.
    """
    expected: dict[str, Expectation] = {}

    def report(share: float) -> None:
        done = TrialsDone(len(expected))
        done.exact = done + share
        if progress is not None:
            progress(done, len(sides))

    for name, scenario in sides.items():
        if stalls is None:
            rates = of_scenario(scenario)
        else:
            rates = [of_distribution("pause", stalls[0], Distribution("uniform", stalls[1]))]
        stalling = Stalling(scenario, rates, jobs=jobs, progress=report)
        expected[name] = expect(scenario, stalling, CRASHES_PER_MONTH)
    return tuple(Price(name, expected[name], _winner(name, expected)) for name in sides)


def _winner(name: str, expected: dict[str, Expectation]) -> str | None:
    """The side that beats this one, the fastest if they are several.

    A side that never replaces a crashed leader has no needless elections, but beats nothing.
    """
    costs = {
        side: (math.inf, math.inf) if x.leaderless == 1 else (x.failover_ms, x.needless_per_month)
        for side, x in expected.items()
    }
    winners = [side for side, cost in costs.items() if beats(cost, costs[name])]
    return min(winners, key=costs.__getitem__, default=None)


def beats(first: Sequence[float], other: Sequence[float]) -> bool:
    """Whether one is clearly better in failover or needless elections, and not worse in both."""
    pairs = [*zip(first, other, _SAME, strict=True)]
    is_no_worse = all(a <= b * (1 + same) for a, b, same in pairs)
    return is_no_worse and any(a < b * (1 - same) for a, b, same in pairs)
