"""Estimates how fast a cluster replaces a crashed leader, and how often it has needless elections.

The simulator runs the cluster and its stalls for months of simulated time, until it has counted
enough elections. To save time, it skips most of the quiet time between stalls, and it omits stalls
that are too short to matter. A preliminary simulation determines which stalls are too short.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import cached_property

import numpy as np

from .._util.aliases import Progress
from .._util.units import DAY_MS, MONTH_DAYS
from ..core.config import EngineConfig
from ..runs.batch import run_batch
from ..runs.engine_config import engine_config
from ..scenarios.scenario import Scenario
from ..statistics.columns import Columns
from .stall_rates import StallRate

TRIAL_MS = MONTH_DAYS * DAY_MS
"""The length of a trial in ms. Each trial starts the cluster with new random timeouts. This matters
because etcd keeps its timeouts until the next election, so a cluster that drew long timeouts can
survive long stalls for a long time."""
ROUGH, EXACT = 300, 1500
"""How many elections to count for a rough rate (6 % error) and for a precise rate (3 % error)."""
_CLEAR = 0.15
"""If the rough rate differs from a limit by more than this share, no precise rate is needed."""

_CRASHES, _LEASE_CRASHES = 1000, 10_000
_LIMIT = 100.0
"""The time after which an election is abandoned, in multiples of the longest election timeout."""
_QUIET = 40.0
"""The simulated mean time between two stalls, in multiples of the longest election timeout.
Simulating longer gaps would change the rates by 2 %."""
_TRIALS_MIN, _TRIALS_MAX = 5, 2000
_STALLS_MIN, _STALLS_MAX = 200, 50_000
"""The bounds on the total number of simulated stalls. A trial is shortened so that it contains at
most about `_STALLS_MIN` stalls."""
_HEARTBEATS_MAX = 5_000_000
"""The limit on the total number of simulated heartbeats, if the simulator cannot skip them."""
_HARMLESS = (0.8, 0.6, 0.4, 0.2)
"""The candidate lengths for a harmless stall, as shares of the minimum election timeout."""
_TRIED = 500
"""A stall length counts as harmless if this many stalls of that length pass without triggering a
campaign."""
_TRIED_EACH = 10
"""The number of stalls per trial when testing whether a stall length is harmless."""
_LONGEST = 5.0
"""The longest simulated stall, in multiples of the longest election timeout. A longer stall would
have the same effect."""


@dataclass(frozen=True)
class Expectation:
    """The expected failover times and election rates of a cluster with particular settings.

    Attributes:
        failover_ms: The mean time from the crash of a leader until a new leader is elected.
        failover_p99_ms: The 99th percentile of the failover time.
        needless_per_month: The number of leader changes per month without a crash.
        outage_ms_per_month: The time per month without a working leader, due to stalls and crashes.
        lost_leases_per_month: The number of times per month that a client loses its lease because
            of a stall or a crash. It is None if no client holds a lease.
        leaseless_ms_per_month: The time per month for which the client's service is unavailable
            because of lost leases. It is None if no client holds a lease.
        leaderless: The share of crashes after which no leader is elected within 100 election
            timeouts. Each of these crashes counts as a failover of 100 election timeouts.

    Example:
        >>> advice = tune(preset="etcd-3.5", stalls_per_day=1, stall_ms=(200, 2000))
        >>> advice.best.expectation.needless_per_month <= 1
        True
    """

    failover_ms: float
    failover_p99_ms: float
    needless_per_month: float
    outage_ms_per_month: float
    lost_leases_per_month: float | None = None
    leaseless_ms_per_month: float | None = None
    leaderless: float = 0.0


class Stalling:
    """Simulates a cluster whose leaders stall, running only as many trials as each result needs.

    Args:
        scenario: The cluster to simulate.
        stalls: The rate of each kind of stall.
        lease_ms: A time after which a client's lease has certainly expired. If it is not 0, lost
            leases are counted instead of elections.
        jobs: The number of parallel workers.
        progress: A function that is called periodically with the estimated share of the simulation
            that is done.
        round_trip_ms: The slowest round trip. If it exceeds the heartbeat interval, every heartbeat
            must be simulated, so the rates are based on fewer stalls.
    """

    def __init__(
        self,
        scenario: Scenario,
        stalls: Sequence[StallRate],
        lease_ms: float = 0.0,
        jobs: int | None = 1,
        progress: Callable[[float], None] = lambda share: None,
        round_trip_ms: float = 0.0,
    ) -> None:
        self.stalls, self.jobs, self.progress = stalls, jobs, progress
        self.round_trip_ms = round_trip_ms
        high_ms = max(scenario.timeouts.election_ms[1], lease_ms)
        self._seed, self._share = scenario.seed, 0.0
        self._counted = "lost_leases" if lease_ms else "leader_changes"
        self._short_ms = per_day = 0.0
        events = []
        for stall in stalls:
            harmless_ms, unavailable = _harmless(scenario, stall.do, self._counted, self.run)
            self._short_ms += unavailable * MONTH_DAYS * stall.total_below(harmless_ms)
            if stall.per_day(harmless_ms):
                events.append(stall.event(harmless_ms, _LONGEST * high_ms))
                per_day += stall.per_day(harmless_ms)
        self._columns, self._changes = Columns(), 0
        self._config = None
        self._trials = self._most = 0
        if events:
            trial_ms = min(TRIAL_MS, _STALLS_MIN * DAY_MS / per_day)
            in_trial = per_day * trial_ms / DAY_MS
            faster = max(1.0, DAY_MS / per_day / (_QUIET * high_ms))
            events = [{**event, "every_ms": event["every_ms"] / faster} for event in events]
            self._months = trial_ms / DAY_MS / MONTH_DAYS
            self._trials = max(_TRIALS_MIN, round(_STALLS_MIN / in_trial))
            most = min(_TRIALS_MAX, _STALLS_MAX / in_trial)
            if round_trip_ms > (heartbeat_ms := scenario.timeouts.heartbeat_ms):
                most = min(most, _HEARTBEATS_MAX * heartbeat_ms * faster / trial_ms)
            self._most = max(self._trials, round(most))
            self._config = engine_config(steady(scenario, events, trial_ms / faster))

    @cached_property
    def needless_per_month(self) -> float:
        """The number of leader changes per month."""
        return self.rough_per_month and self._changes_per_month(EXACT, self._most)

    @cached_property
    def rough_per_month(self) -> float:
        """A rough estimate of the leader changes per month, which needs fewer trials."""
        return self._changes_per_month(ROUGH, max(1, self._most * ROUGH // EXACT))

    def _changes_per_month(self, elections: int, most: int) -> float:
        """Simulate until the election target or trial limit is hit, and return the monthly rate."""
        while self._config and self._changes < elections and self._columns.trials < most:
            # Increase the number of trials at most fourfold, and not far beyond the number needed.
            done = self._columns.trials
            needed = round(1.2 * done * elections / self._changes) if self._changes else most
            trials = max(self._trials, min(4 * done, needed, most))
            self._columns = self._extended(self._config, trials)
            self._changes = self._columns.total(self._counted)
        return self._changes / self._columns.trials / self._months if self._changes else 0.0

    def run(self, scenario: Scenario, trials: int) -> Columns:
        """Run another scenario's trials on the same workers. Faster than `runs.result.run`."""
        report: Progress = lambda done, total: self.progress(self._share)  # noqa: E731
        config = engine_config(scenario)
        return run_batch(config, scenario.seed, trials, jobs=self.jobs, progress=report).columns

    def _extended(self, config: EngineConfig, trials: int) -> Columns:
        """Run more trials until there are `trials` in total, and return all their measurements."""
        before = self._columns.trials
        needed = before * EXACT / self._changes if self._changes else self._most

        def report(done: int, _: int) -> None:
            exact = before + getattr(done, "exact", done)
            self._share = max(self._share, exact / max(trials, min(needed, self._most)))
            self.progress(self._share)

        return run_batch(
            config, self._seed, trials, jobs=self.jobs, progress=report, onto=self._columns
        ).columns

    def is_at_most(self, needless_per_month: float) -> bool:
        """Return whether the monthly rate of leader changes is at most a limit.

        Only as many trials as necessary are simulated. If the result is True for one limit, it is
        also True for every higher limit.
        """
        if abs(self.rough_per_month - needless_per_month) > _CLEAR * needless_per_month:
            return self.rough_per_month < needless_per_month
        return self.needless_per_month <= needless_per_month

    @property
    def outage_ms_per_month(self) -> float:
        """The time in ms per month without a working leader, in the trials simulated so far."""
        return self._short_ms + self.per_month("unavailable_ms")

    def per_month(self, column: str) -> float:
        """Return the average monthly total of a measurement in the trials simulated so far."""
        if not self.rough_per_month and not self._columns.trials:
            return 0.0
        return float(self._columns[column].mean()) / self._months


def expect(scenario: Scenario, stalling: Stalling, crashes_per_month: float) -> Expectation:
    """Simulate leader crashes, and combine the results with the simulated stalls.

    All other events of the scenario are ignored.
    """
    crash = {
        "scenario.kind": "leader-crash",
        "scenario.event": [],
        "stop.on": "leader",
        "stop.limit_ms": _LIMIT * scenario.timeouts.election_ms[1],
    }
    crashing = scenario.replace(**crash)
    crashes = stalling.run(crashing, _CRASHES)
    times = np.nan_to_num(crashes["election_ms"], nan=crashing.stop.limit_ms)
    leaderless = crashes.total("censored") / _CRASHES
    # Read this first, because it runs the trials from which the outage time is computed.
    needless = stalling.needless_per_month
    lost = away_ms = None
    if lease_ms := sum(scenario.clients.times_ms):
        # Simulate leases separately. A lease can be lost through a stall that is too short to cause
        # an election, through a stall that far outlasts an election, or in one crash out of
        # thousands.
        leases = Stalling(
            scenario, stalling.stalls, lease_ms, stalling.jobs, stalling.progress,
            stalling.round_trip_ms,
        )  # fmt: skip
        crashes = stalling.run(crashing, _LEASE_CRASHES)
        lost, away_ms = (
            leases.per_month(name) + crashes_per_month * float(crashes[name].mean())
            for name in ("lost_leases", "leaseless_ms")
        )
    failover_ms = float(times.mean())
    return Expectation(
        failover_ms=failover_ms,
        failover_p99_ms=float(np.quantile(times, 0.99)),
        needless_per_month=needless,
        outage_ms_per_month=stalling.outage_ms_per_month + crashes_per_month * failover_ms,
        lost_leases_per_month=lost,
        leaseless_ms_per_month=away_ms,
        leaderless=leaderless,
    )


def steady(scenario: Scenario, events: list[dict[str, object]], duration_ms: float) -> Scenario:
    """Return a steady-state scenario with the given events and duration.

    If an event stalls a disk, the scenario includes writes, because the stall would otherwise have
    no effect.
    """
    writes = any(event["do"] == "disk-stall" for event in events)
    running = scenario.replace(
        **({"stop.on": "duration"} if "stop.on" in scenario.stated_keys else {}),
        **{
            "scenario.kind": "steady",
            "scenario.event": events,
            "scenario.writes_per_s": (scenario.scenario.writes_per_s or 1.0) if writes else 0.0,
            "stop.duration_ms": duration_ms,
            "stop.limit_ms": duration_ms,
        },
    )
    # Set stop.on only if necessary, so that a saved cluster also works with other kinds of
    # scenario.
    return running if running.stop.on == "duration" else running.replace(**{"stop.on": "duration"})


def _harmless(
    scenario: Scenario, do: str, counted: str, run: Callable[[Scenario, int], Columns]
) -> tuple[float, float]:
    """Find a stall length that causes no campaign and no lost lease.

    Returns:
        The length in ms, and the share of such a stall during which the cluster has no working
        leader. Both values are 0 if none of the tested lengths is harmless.
    """
    low_ms, high_ms = scenario.timeouts.election_ms
    heartbeat_ms = scenario.timeouts.heartbeat_ms
    for share in _HARMLESS:
        length_ms = share * low_ms
        spacing_ms = length_ms + 2 * high_ms
        stall = {"do": do, "who": "leader", "for_ms": length_ms}
        starts_ms = (i * spacing_ms for i in range(_TRIED_EACH))
        events = [{**stall, "at_ms": [x + heartbeat_ms, x + 2 * heartbeat_ms]} for x in starts_ms]
        tried = steady(scenario, events, _TRIED_EACH * spacing_ms + heartbeat_ms)
        columns = run(tried, _TRIED // _TRIED_EACH)
        if not any(map(columns.total, ("leader_changes", "needless_campaigns", counted))):
            return length_ms, float(columns["unavailable_ms"].sum()) / _TRIED / length_ms
    return 0.0, 0.0
