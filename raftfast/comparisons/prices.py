"""Estimates how many needless elections leader stalls cause in each compared scenario.

With a short election timeout, a cluster replaces a crashed leader quickly, but it also mistakes
many stalls for crashes.
"""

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
"""The relative differences in failover time and in needless elections that count as noise.

The two fractions reflect the precision of the estimates from `expect`.
"""


@dataclass(frozen=True)
class Price:
    """The trade-off between failover time and needless elections for one compared scenario.

    Attributes:
        name: The name of the scenario.
        expectation: The expected failover time and the expected rate of needless elections.
        beaten_by: The name of another scenario that is better in one of these two measures and not
            worse in the other, or None.

    Example:
        >>> compared = compare("etcd-3.5", "raft-rs", trials=50, stalls=(1, (200, 2000)))
        >>> [price.name for price in compared.prices]
        ['etcd-3.5', 'raft-rs']
    """

    name: str
    expectation: Expectation
    beaten_by: str | None

    def to_dict(self) -> dict[str, Any]:
        """Convert the price to plain data.

        Returns:
            A flat dict that contains `name`, `beaten_by` and the fields of `expectation`. It can be
            serialised as strict JSON.
        """
        return {"name": self.name, **asdict(self.expectation), "beaten_by": self.beaten_by}


def prices_of(
    sides: Mapping[str, Scenario],
    stalls: Stalls | None,
    jobs: int | None = None,
    progress: Progress | None = None,
) -> tuple[Price, ...]:
    """Simulate each scenario with a leader that stalls repeatedly and crashes once a month.

    If `stalls` is None, each scenario's own recurring leader stalls are used, and InputError is
    raised if a scenario has none. Progress is reported as `progress(done, sides)`, where
    `done.exact` includes an estimate for the scenario that is still running.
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
    """Return the scenario that beats `name`. If several do, prefer the fastest failover.

    A scenario that never replaces a crashed leader has no needless elections, but it cannot beat
    any other scenario.
    """
    costs = {
        side: (math.inf, math.inf) if x.leaderless == 1 else (x.failover_ms, x.needless_per_month)
        for side, x in expected.items()
    }
    winners = [side for side, cost in costs.items() if beats(cost, costs[name])]
    return min(winners, key=costs.__getitem__, default=None)


def beats(first: Sequence[float], other: Sequence[float]) -> bool:
    """Return whether `first` is clearly better than `other` in one cost, and worse in neither.

    The two costs are the failover time and the rate of needless elections.
    """
    pairs = [*zip(first, other, _SAME, strict=True)]
    is_no_worse = all(a <= b * (1 + same) for a, b, same in pairs)
    return is_no_worse and any(a < b * (1 - same) for a, b, same in pairs)
