"""Decides how long a trial lasts, and when its leaders stall and crash.

The method is stratified sampling: the k-th longest stall has a length that stalls exceed about k
times in a trial. That makes rates more precise than independent lengths would, and gives every
timeout the same stalls.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from ..._util.limits import NS_PER_MS
from ..._util.units import MONTH_DAYS
from ...core import constants as c
from .player import Episodes, episodes, uniforms
from .precision import Precision
from .stalls import MONTH_MS, StallRate

MONTHS = 48
"""The length of a trial, unless the trial would have more faults than its `Precision` allows."""
MONTH_NS = MONTH_MS * NS_PER_MS
KINDS = {"pause": c.FAULT_PAUSE, "isolate": c.FAULT_ISOLATE, "disk-stall": c.FAULT_DISK_STALL}
_LONG_HEARTBEATS = 3
"""Stalls of this many heartbeats count as long. What a strategy learns depends on the length of a
trial, so the timeouts should not influence that length."""


@dataclass
class ScreenedStall:
    """A kind of stall that is simulated only if it lasts longer than `harmless_ms`.

    `unavailable` is the share of a harmless stall during which the cluster has no working leader.
    """

    rate: StallRate
    harmless_ms: float = 0.0
    unavailable: float = 0.0

    @property
    def simulated_per_day(self) -> float:
        return self.rate.per_day(self.harmless_ms)


@dataclass(frozen=True)
class Schedule:
    """The faults of a cluster's trials. The argument `crashes` is always a rate per month."""

    stalls: Sequence[ScreenedStall]
    heartbeat_ms: float
    seed: int
    precision: Precision

    @property
    def stalls_per_month(self) -> float:
        return MONTH_DAYS * sum(stall.simulated_per_day for stall in self.stalls)

    @property
    def omitted_outage_ms_per_month(self) -> float:
        return MONTH_DAYS * sum(
            x.unavailable * x.rate.total_below(x.harmless_ms) for x in self.stalls if x.unavailable
        )

    def months(self, crashes: float) -> float:
        long_ms = _LONG_HEARTBEATS * self.heartbeat_ms
        long = MONTH_DAYS * sum(stall.rate.per_day(long_ms) for stall in self.stalls)
        simulated = (self.stalls_per_month + crashes) / self.precision.episodes_max
        return 1 / max(1 / MONTHS, (long + crashes) / self.precision.faults_max, simulated)

    def faults(self, crashes: float, trial: int) -> tuple[Episodes, NDArray[np.intp]]:
        """Return a trial's faults in the order of time, and each fault's index in `stalls`.

        Crashes have the index after the last stall.
        """
        months = self.months(crashes)
        days = months * MONTH_DAYS
        counts = [*(stall.simulated_per_day * days for stall in self.stalls), crashes * months]
        parts = []
        for index, expected in enumerate(counts):
            numbers = uniforms((self.seed, trial, index + 1), 2 * math.ceil(expected))
            offsets, times = numbers.reshape(-1, 2).T
            ranks = offsets + np.arange(offsets.size)
            ranks, times_ns = ranks[ranks < expected], times[ranks < expected] * months * MONTH_NS
            if index == len(self.stalls):
                parts.append(episodes(c.FAULT_CRASH, times_ns))
            else:
                rate = self.stalls[index].rate
                lengths_ns = rate.lengths_at(ranks / days) * NS_PER_MS
                parts.append(episodes(KINDS[rate.do], times_ns, lengths_ns))
        rows = np.concatenate(parts)
        order = rows[:, c.EPISODE_AT].argsort()
        return rows[order], np.repeat(np.arange(len(parts)), [*map(len, parts)])[order]
