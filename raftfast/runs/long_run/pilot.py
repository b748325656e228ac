"""Prepares a long run: finds the timeouts that a strategy really returns, and the harmless stalls.

The pilot can be small, because the trials correct its result.
"""

from __future__ import annotations

import itertools
import math

import numpy as np

from ..._util.limits import NS_PER_MS
from ...core import constants as c
from .player import Episodes, Player, episodes
from .schedule import KINDS, MONTH_NS, MONTHS, ScreenedStall
from .stalls import StallRate

RETREAT = 0.6
"""The factor for a harmless length that proves too high. Each retreat repeats some work."""
_RETREATS_MAX = 5  # The length is then so short that omitting stalls would save little.
_HARMLESS = 0.8
"""At first, stalls count as harmless up to this share of the earliest campaign after a crash."""
_CRASHES, _PROBES = 30, 50  # The numbers of episodes in one cluster.
_PROBES_PER_CRASH = 5  # Crashes among the probes vary the leader.
_UNSTABLE_CHANGES = 20
"""A cluster is *unstable* if its leader changes this many times in the short rests."""
_FIRST_TRIAL = (1 << 40) + 1  # The pilot must not share random numbers with the measurement.


class Pilot:
    """Crashes the leaders of a few clusters, and tells the player which timeouts to expect.

    Attributes:
        detection_ms: The median time from a crash to the first campaign.
    """

    def __init__(self, player: Player, seed: int, clusters: int) -> None:
        self._player, self._seed, self._clusters = player, seed, clusters
        self._trials = itertools.count(_FIRST_TRIAL)
        rows = self._play_all(episodes(c.FAULT_CRASH, np.linspace(0, MONTHS * MONTH_NS, _CRASHES)))
        self.is_unstable = bool(rows[:, c.EPISODE_QUIET_CHANGES].sum() >= _UNSTABLE_CHANGES)
        self.detection_ms, self._earliest_ms = math.inf, 0.0
        detections_ns = rows[rows[:, c.EPISODE_DETECT] >= 0, c.EPISODE_DETECT]
        if detections_ns.size:
            self.detection_ms = float(np.median(detections_ns / NS_PER_MS))
            self._earliest_ms = float(detections_ns.min()) / NS_PER_MS
            longest_ns = int(detections_ns.max()) + 2 * player.config.heartbeat_ns
            known_ns = 0 if player.config.strategy.kind else player.timeout_ns
            player.expect_timeouts(max(longest_ns, known_ns))

    def play(self, planned: Episodes) -> Episodes:
        """Simulate episodes on a new cluster, and return the episodes that had their fault."""
        rows, played = self._player.play(self._seed, next(self._trials), planned)
        return rows[:played]

    def _play_all(self, planned: Episodes) -> Episodes:
        return np.concatenate([self.play(planned) for _ in range(self._clusters)])

    def screen(self, stall: StallRate) -> ScreenedStall:
        """Probe with shorter and shorter stalls, until they do no harm."""
        length_ms = _HARMLESS * self._earliest_ms
        times_ns = np.linspace(0, MONTHS * MONTH_NS, _PROBES)
        kinds = np.full(_PROBES, KINDS[stall.do])
        kinds[_PROBES_PER_CRASH - 1 :: _PROBES_PER_CRASH] = c.FAULT_CRASH
        has_shorter_stalls = stall.per_day(length_ms) < stall.per_day(0.0)
        for _ in range(_RETREATS_MAX if has_shorter_stalls else 0):
            rows = self._play_all(episodes(kinds, times_ns, length_ms * NS_PER_MS))
            rows = rows[rows[:, c.EPISODE_KIND] != c.FAULT_CRASH]
            harms = rows[:, [c.EPISODE_CAMPAIGNS, c.EPISODE_CHANGES, c.EPISODE_LOST_LEASES]]
            if rows.size and not harms.any():
                outage_ms = float(rows[:, c.EPISODE_OUTAGE].mean()) / NS_PER_MS
                return ScreenedStall(stall, length_ms, outage_ms / length_ms)
            length_ms *= RETREAT
        return ScreenedStall(stall)
