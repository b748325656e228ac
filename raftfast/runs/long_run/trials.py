"""Simulates years of stalls and crashes, and derives failover and needless elections from them.

A trial is one cluster that runs for up to four years, so that its leaders, its timers and what its
strategy has learnt are those of a long run. The quiet time between faults is left out, and so are
stalls that are too short to matter. docs/guides/ranking.md describes the method for users.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import NamedTuple, TypeVar

import numpy as np
from numpy.typing import NDArray

from ..._util.array_types import Floats
from ..._util.limits import NS_PER_MS
from ..._util.units import MONTH_DAYS
from ...core import constants as c
from ...errors import InputError
from ...scenarios.scenario import Scenario
from .bursts import Bursts
from .expectation import Expectation, failover_figures, margin, with_interval
from .player import Episodes, Player, episodes, uniforms
from .stalls import MONTH_MS, StallRate

Figures = TypeVar("Figures")

ROUGH, EXACT = 240, 4000
"""The numbers of crashes and of months for rough figures, and for figures within about 2 %."""
MONTHS = 48
"""The length of a trial, unless it would have more than `_FAULTS_MAX` crashes and stalls of over
`_LONG` heartbeats, or more than `_EPISODES_MAX` episodes."""

_FAULTS_MAX, _LONG, _EPISODES_MAX = 600, 3, 3000
_TRIALS_MIN, _EXACT_TRIALS_MIN = 5, 15
"""The confidence intervals come from the differences between trials, so they need several."""
_PER_CRASH = 30
"""The most episodes to simulate for each crash that is asked for."""
_PER_ADDED_CRASH, _CRASHES_MIN = 7, 0.05
"""If crashes are rarer than one in this many elections, or than this a month, failover is measured
in further trials with more crashes. Only then do added crashes hardly change the cluster."""
_UNSTABLE = 10
"""A cluster that keeps no leader is slow to simulate, so it gets this many times fewer crashes."""
_PILOT_TRIALS, _PILOT_CRASHES, _PROBES = 4, 30, 50
"""The size of the preparation. It can be small, because the trials correct its result."""
_PROBES_PER_CRASH, _RETREATS_MAX = 5, 5
"""Crashes among the probes vary the leader. After that many retreats, no stall is left out."""
_UNSEEN = 3
"""The rule of three: an event that was never seen may still have this expected count, at 95 %."""
_PILOT = 1 << 40  # the number of the first trial that only prepares the measurement
_HARMLESS, _NEAR, _RETREAT = 0.8, 0.9, 0.6
"""At first, stalls count as harmless up to `_HARMLESS` times the earliest campaign after a crash.
That length is multiplied by `_RETREAT` whenever it exceeds `_NEAR` times a harmful stall."""
_SPONTANEOUS_MIN, _SPONTANEOUS_LOSSY_MIN = 3, 20
"""How many elections without any fault it takes to derive their rate from the simulated rests."""
_MONTH_NS = MONTH_MS * NS_PER_MS
_KINDS = {"pause": c.FAULT_PAUSE, "isolate": c.FAULT_ISOLATE, "disk-stall": c.FAULT_DISK_STALL}
_TOTALS = [c.EPISODE_CHANGES, c.EPISODE_OUTAGE, c.EPISODE_LOST_LEASES, c.EPISODE_LEASELESS]
_CHANGES, _OUTAGE, _REST_MONTHS = range(3)
"""The columns of `_Outcome.rests`. The first two are also the first two of `_TOTALS`."""


class _HarmfulStallsOmittedError(Exception):
    """The trials have left out stalls that may do harm, so the measurement must start again."""


class _Outcome(NamedTuple):
    """The result of a trial. `faults` and `bursts` hold the `_TOTALS` of a month."""

    failovers_ms: Floats  # nan if no leader lasted
    faults: Floats
    bursts: Floats
    rests: Floats  # their leader changes, their outage in ns, and their length in months


def check_crashes(per_month: float) -> None:
    """Raise InputError unless the argument can be a rate of crashes."""
    if not 0 <= per_month < math.inf:
        raise InputError(
            f"value {per_month}: must be finite, and 0 or more", key="crashes_per_month"
        )


def _retried(measure: Callable[[], Figures]) -> Figures:
    while True:
        with suppress(_HarmfulStallsOmittedError):
            return measure()


class LongTrials:
    """The trials of one cluster. More are simulated whenever more precise figures are asked for.

    The scenario's own events are ignored.

    Attributes:
        detection_ms: The median time from a crash to the first campaign.
    """

    def __init__(
        self, scenario: Scenario, stalls: Sequence[StallRate], crashes_per_month: float = 1.0
    ) -> None:
        check_crashes(crashes_per_month)
        self._crashes = crashes_per_month
        self._seed, self._has_lease = scenario.seed, scenario.clients.lease != "none"
        self._player = Player(scenario, any(stall.do == "disk-stall" for stall in stalls))
        self._pilots = _PILOT
        self._expectations: dict[int, Expectation] = {}
        self._outcomes: dict[float, list[_Outcome]] = {}  # by the rate of crashes
        self._is_unstable = False
        detections_ms = self._pilot()
        self.detection_ms = float(np.median(detections_ms)) if detections_ms.size else math.inf
        # Stalls add nothing if leaders are deposed every few seconds anyway.
        self._stalls = () if self._is_unstable else stalls
        earliest_ms = float(detections_ms.min()) if detections_ms.size else 0.0
        probed = [self._probe(stall, _HARMLESS * earliest_ms) for stall in self._stalls]
        self._harmless_ms = [length_ms for length_ms, _ in probed]
        self._unavailable = [share for _, share in probed]
        self._bursts = Bursts(self._player.config, self._try, self._is_unstable)

    @property
    def months(self) -> float:
        return self._months(self._crashes)

    def expectation(self, size: int = EXACT) -> Expectation:
        """Return the figures from about `size` crashes, and from about as many months."""
        if size not in self._expectations:
            self._expectations[size] = _retried(
                lambda: self._evaluate(self._rates(size), self._run(*self._choose_crashes(size)))
            )
        return self._expectations[size]

    def needless_per_month(self, size: int = EXACT) -> float:
        """Return one figure of `expectation`, which takes less time than all of them."""
        return float(self._totals(_retried(lambda: self._rates(size)))[:, _CHANGES].mean())

    def _least_trials(self, size: int) -> int:
        return _TRIALS_MIN if size <= 2 * ROUGH or self._is_unstable else _EXACT_TRIALS_MIN

    def _choose_crashes(self, size: int) -> tuple[float, float]:
        """Run a few trials, and return the rate of crashes and the trials for the failover."""
        first = self._run(self._crashes, _TRIALS_MIN)
        deposed = float(np.mean([outcome.faults[_CHANGES] for outcome in first]))
        harmful = self._harmful_per_month()
        crashes = max(
            self._crashes, deposed / _PER_ADDED_CRASH, harmful / (10 * _PER_CRASH), _CRASHES_MIN
        )
        wanted = size / _UNSTABLE if self._is_unstable else size
        months = min(wanted / crashes, _PER_CRASH * wanted / (harmful + crashes))
        return crashes, max(self._least_trials(size), months / self._months(crashes))

    def _rates(self, size: int) -> list[_Outcome]:
        """Return enough outcomes for the rates to suit `size`."""
        crashes, trials = self._choose_crashes(size)
        outcomes = self._run(
            self._crashes, trials if crashes == self._crashes else self._least_trials(size)
        )
        if self._is_unstable:
            return outcomes
        episodes_each = max((self._harmful_per_month() + self._crashes) * self.months, 1.0)
        most = min(size / self.months, _PER_CRASH / 3 * size / episodes_each)
        rates = self._totals(outcomes)[:, _CHANGES]
        needed = size * (rates.std() / rates.mean()) ** 2 if rates.any() else 0.0
        if self._has_lease or not rates.any():  # A rare event may not have happened yet.
            needed = max(needed, most / 4)
        return self._run(self._crashes, max(min(needed, most), len(outcomes)))

    # Preparation.

    def _try(self, planned: Episodes) -> Episodes:
        self._pilots += 1
        rows, played = self._player.play(self._seed, self._pilots, planned)
        return rows[:played]

    def _pilot(self) -> Floats:
        """Find out which timeouts the strategy really returns, by the campaigns after crashes."""
        times_ns = np.linspace(0, MONTHS * _MONTH_NS, _PILOT_CRASHES)
        planned = episodes(c.FAULT_CRASH, times_ns)
        rows = np.concatenate([self._try(planned) for _ in range(_PILOT_TRIALS)])
        self._is_unstable = rows[:, c.EPISODE_QUIET_CHANGES].sum() >= _SPONTANEOUS_LOSSY_MIN
        detections_ns = rows[:, c.EPISODE_DETECT]
        detections_ns = detections_ns[detections_ns >= 0]
        config = self._player.config
        if detections_ns.size:
            longest_ns = int(detections_ns.max()) + 2 * config.heartbeat_ns
            known_ns = 0 if config.strategy.kind else self._player.timeout_ns
            self._player.expect_timeouts(max(longest_ns, known_ns))
        return detections_ns / NS_PER_MS

    def _probe(self, stall: StallRate, length_ms: float) -> tuple[float, float]:
        """Return a length up to which stalls are harmless, and their share without a leader."""
        times_ns = np.linspace(0, MONTHS * _MONTH_NS, _PROBES)
        kinds = np.where(
            np.arange(_PROBES) % _PROBES_PER_CRASH == _PROBES_PER_CRASH - 1,
            c.FAULT_CRASH,
            _KINDS[stall.do],
        )
        for _ in range(_RETREATS_MAX if stall.per_day(length_ms) < stall.per_day(0.0) else 0):
            planned = episodes(kinds, times_ns, length_ms * NS_PER_MS)
            rows = np.concatenate([self._try(planned) for _ in range(_PILOT_TRIALS)])
            rows = rows[rows[:, c.EPISODE_KIND] != c.FAULT_CRASH]
            harms = rows[:, [c.EPISODE_CAMPAIGNS, c.EPISODE_CHANGES, c.EPISODE_LOST_LEASES]]
            if rows.size and not harms.any():
                return length_ms, float(rows[:, c.EPISODE_OUTAGE].mean()) / NS_PER_MS / length_ms
            length_ms *= _RETREAT
        return 0.0, 0.0

    # Trials.

    def _harmful_per_month(self) -> float:
        pairs = zip(self._stalls, self._harmless_ms, strict=True)
        return MONTH_DAYS * sum(stall.per_day(length_ms) for stall, length_ms in pairs)

    def _months(self, crashes: float) -> float:
        # What a strategy learns depends on this length, so the timeouts should not influence it.
        long_ms = _LONG * self._player.config.heartbeat_ns / NS_PER_MS
        long = MONTH_DAYS * sum(stall.per_day(long_ms) for stall in self._stalls)
        simulated = (self._harmful_per_month() + crashes) / _EPISODES_MAX
        return 1 / max(1 / MONTHS, (long + crashes) / _FAULTS_MAX, simulated)

    def _run(self, crashes: float, trials: float) -> list[_Outcome]:
        """Return the outcomes of the first trials, and simulate the missing trials."""
        count = math.ceil(trials)
        outcomes = self._outcomes.setdefault(crashes, [])
        while len(outcomes) < count:
            outcomes.append(self._trial(crashes, 2 * len(outcomes) + (crashes != self._crashes)))
        return outcomes[:count]

    def _plan(self, crashes: float, trial: int) -> tuple[Episodes, NDArray[np.intp]]:
        """Return a trial's faults in the order of time, and the index of each one's kind of stall.

        The k-th longest stall has a length that stalls exceed about k times in a trial. That makes
        rates more precise than independent lengths would, and gives every timeout the same stalls.
        """
        months = self._months(crashes)
        days = months * MONTH_DAYS
        parts = []
        rates = [x.per_day(ms) for x, ms in zip(self._stalls, self._harmless_ms, strict=True)]
        for index, expected in enumerate([*(rate * days for rate in rates), crashes * months]):
            numbers = uniforms((self._seed, trial, index + 1), 2 * math.ceil(expected))
            places, times = numbers.reshape(-1, 2).T
            places = places + np.arange(places.size)
            places, times = places[places < expected], times[places < expected]
            if index == len(rates):
                parts.append(episodes(c.FAULT_CRASH, times * months * _MONTH_NS))
            else:
                stall = self._stalls[index]
                lengths_ns = stall.lengths_at(places / days) * NS_PER_MS
                parts.append(episodes(_KINDS[stall.do], times * months * _MONTH_NS, lengths_ns))
        rows = np.concatenate(parts)
        order = rows[:, c.EPISODE_AT].argsort()
        return rows[order], np.repeat(np.arange(len(parts)), [*map(len, parts)])[order]

    def _trial(self, crashes: float, trial: int) -> _Outcome:
        """Run a trial, or lower the harmless length and start again if it proves too high."""
        months = self._months(crashes)
        planned, of_stall = self._plan(crashes, trial)
        count = len(planned)
        if self._bursts.is_lossy and crashes == self._crashes:
            planned = np.concatenate(
                [planned, self._bursts.episodes(int(months * _MONTH_NS), trial)]
            )
        rows, played = self._player.play(self._seed, trial, planned)
        faults, bursts = rows[: min(count, played)], rows[count:played]
        is_crash = faults[:, c.EPISODE_KIND] == c.FAULT_CRASH
        faults[is_crash, c.EPISODE_CHANGES] = 0
        harms = faults[:, c.EPISODE_CHANGES] + faults[:, c.EPISODE_LOST_LEASES] != 0
        harmless_ms = np.array([*self._harmless_ms, 0.0])[of_stall[: len(faults)]]
        is_near = harms & (_NEAR * (faults[:, c.EPISODE_LENGTH] / NS_PER_MS) < harmless_ms)
        if is_near.any():
            self._harmless_ms[of_stall[is_near.argmax()]] *= _RETREAT
            self._outcomes.clear()
            raise _HarmfulStallsOmittedError
        times_ms = faults[is_crash, c.EPISODE_FAILOVER] / NS_PER_MS
        if played < count:  # The next crash would find no leader, and leave none.
            times_ms = np.append(times_ms, -1)
        times_ms[times_ms < 0] = np.nan
        rests = rows[
            : played + 1, [c.EPISODE_QUIET_CHANGES, c.EPISODE_QUIET_OUTAGE, c.EPISODE_QUIET]
        ]
        return _Outcome(
            times_ms,
            faults[:, _TOTALS].sum(axis=0) * (count / max(len(faults), 1) / months),
            self._bursts.weights(bursts) @ bursts[:, _TOTALS],
            rests.sum(axis=0) / (1, 1, _MONTH_NS),
        )

    def _totals(self, rates: list[_Outcome]) -> Floats:
        """Return the `_TOTALS` of a month for each trial, whatever caused them."""
        totals = np.array([outcome.faults for outcome in rates])
        rests = np.array([outcome.rests for outcome in rates])
        is_lossy = self._bursts.is_lossy
        if rests[:, _CHANGES].sum() >= (_SPONTANEOUS_LOSSY_MIN if is_lossy else _SPONTANEOUS_MIN):
            shared = [_CHANGES, _OUTAGE]
            totals[:, shared] += rests[:, shared] / rests[:, _REST_MONTHS].mean()
        else:
            totals += [outcome.bursts for outcome in rates]
        return totals

    def _evaluate(self, rates: list[_Outcome], failovers: list[_Outcome]) -> Expectation:
        totals = self._totals(rates)
        needless, outage_ns, lost_leases, leaseless_ns = totals.mean(axis=0).tolist()
        off = margin(totals[:, _CHANGES])
        # If trials hardly differ, up to three more elections in all of them are still plausible.
        most = needless + max(off, _UNSEEN / (len(rates) * self.months))
        short = zip(self._stalls, self._harmless_ms, self._unavailable, strict=True)
        short_ms = MONTH_DAYS * sum(share * x.total_below(ms) for x, ms, share in short if share)
        limit_ms = c.PATIENCE * self._player.timeout_ns / NS_PER_MS
        times_ms = [outcome.failovers_ms for outcome in failovers]
        return Expectation(
            **failover_figures([np.nan_to_num(times, nan=limit_ms) for times in times_ms]),
            **with_interval("needless_per_month", needless, needless - off, most),
            outage_ms_per_month=min(short_ms + outage_ns / NS_PER_MS, MONTH_MS),
            lost_leases_per_month=lost_leases if self._has_lease else None,
            leaseless_ms_per_month=leaseless_ns / NS_PER_MS if self._has_lease else None,
            leaderless=float(np.isnan(np.concatenate(times_ms)).mean()),
        )
