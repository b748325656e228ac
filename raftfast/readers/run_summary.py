"""The statistics that represent one run of a benchmark."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import Annotated

import msgspec

from .._util.units import MS_MAX

_MIDDLE = {"min": 0.0, "p50": 0.5}
_TAIL = {"p90": 0.9, "p95": 0.95, "p99": 0.99, "max": 1.0}


class RunSummary(msgspec.Struct, frozen=True, omit_defaults=True):
    """The rounds of one benchmark in one file.

    Attributes:
        rounds: The number of rounds, including the `failures`.
        statistics_ms: The known statistics, such as "min". None stands for a failed round.
    """

    rounds: Annotated[int, msgspec.Meta(ge=1, le=10**9)]
    statistics_ms: dict[str, Annotated[float, msgspec.Meta(ge=0, le=MS_MAX)] | None]
    failures: Annotated[int, msgspec.Meta(ge=0)] = 0

    def __post_init__(self) -> None:
        if self.failures > self.rounds or "mean" not in self.statistics_ms:
            raise ValueError("a run needs a mean, and cannot have more failures than rounds")

    @classmethod
    def of(cls, times_ms: Sequence[float], *, are_means: bool = False) -> RunSummary:
        """A failed round is inf. The mean counts it as the longest time of the other rounds."""
        seen_ms, rounds = sorted(filter(math.isfinite, times_ms)), len(times_ms)
        failures = rounds - len(seen_ms)

        def quantile(share: float) -> float | None:
            place = share * (rounds - 1)
            if not seen_ms or place > len(seen_ms) - 1:
                return None
            low, high = seen_ms[math.floor(place)], seen_ms[math.ceil(place)]
            return low + (high - low) * (place % 1)

        shares = _MIDDLE if are_means else _MIDDLE | _TAIL
        statistics = {name: quantile(share) for name, share in shares.items()}
        statistics["mean"] = (sum(seen_ms) + failures * seen_ms[-1]) / rounds if seen_ms else None
        return cls(rounds, statistics, failures)

    def value_ms(self, statistic: str) -> float:
        value = self.statistics_ms[statistic]
        return math.inf if value is None else value
