"""Estimates how fast a cluster replaces a crashed leader, and how often it has needless elections.

The simulator runs months of the cluster, with its stalls, until it has counted enough elections.
What changes nothing is left out: most of the quiet time between two stalls, and stalls that are too
short to matter. The simulator itself finds out which ones these are.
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
"""The length of a trial, after which the cluster starts again with new random timeouts. etcd keeps
its timeouts until the next election, so a lucky cluster can survive long stalls for a long time."""
ROUGH, EXACT = 300, 1500
"""The numbers of elections to count for a rough and an exact rate, whose errors are 6 % and 3 %."""
_CLEAR = 0.15
"""A rough rate that differs by a larger share is clearly different."""

_CRASHES, _LEASE_CRASHES = 1000, 10_000
_LIMIT = 100.0
"""The time after which an election is given up, in multiples of the longest election timeout."""
_QUIET = 40.0
"""The mean time between two stalls, in multiples of the longest election timeout. A longer time
changes the rates by 2 %."""
_TRIALS_MIN, _TRIALS_MAX = 5, 2000
_STALLS_MIN, _STALLS_MAX = 200, 50_000
"""Bounds on the total of simulated stalls. Trials are shortened to about `_STALLS_MIN` stalls."""
_HEARTBEATS_MAX = 5_000_000
"""A bound on the heartbeats of all trials, if the simulator cannot skip them."""
_HARMLESS = (0.8, 0.6, 0.4, 0.2)
"""Lengths of stalls that are tried, in minimum election timeouts."""
_TRIED = 500
"""A length is harmless if this many stalls of that length pass without a campaign."""
_TRIED_EACH = 10
"""The number of such stalls in each trial."""
_LONGEST = 5.0
"""The longest simulated stall, in multiples of the longest election timeout. Longer stalls are no
worse."""


@dataclass(frozen=True)
class Expectation:
    """The expected failover times and rates of a cluster with some settings."""

    failover_ms: float
    """The mean time from the crash of a leader until there is a new one."""
    failover_p99_ms: float
    needless_per_month: float
    outage_ms_per_month: float
    """Time without a leader that works, of stalls and crashes."""
    lost_leases_per_month: float | None = None
    """The rate at which stalls and crashes cost a client its lease; None if no client has one."""
    leaseless_ms_per_month: float | None = None
    """The time for which that client's service is unavailable as a result."""
    leaderless: float = 0.0
    """The share of crashes after which no leader is elected within 100 election timeouts. They
    count with that time."""


class Stalling:
    """A running cluster whose leaders stall, simulated for as long as an answer needs.

    lease_ms: to count lost leases instead of elections, a time after which one has surely expired.
    progress: is called now and then with the estimated share of the simulation that is done.
    round_trip_ms: the slowest round trip. If it is longer than the heartbeat interval, every
        heartbeat must be simulated, so the rates rest on fewer stalls.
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
        """How often the leader changes."""
        return self.rough_per_month and self._changes_per_month(EXACT, self._most)

    @cached_property
    def rough_per_month(self) -> float:
        """The same with less effort."""
        return self._changes_per_month(ROUGH, max(1, self._most * ROUGH // EXACT))

    def _changes_per_month(self, elections: int, most: int) -> float:
        """Return the rate after simulating until there are `elections` elections or `most`
        trials."""
        while self._config and self._changes < elections and self._columns.trials < most:
            # At most four times as many trials as before, and not much more than needed.
            done = self._columns.trials
            needed = round(1.2 * done * elections / self._changes) if self._changes else most
            trials = max(self._trials, min(4 * done, needed, most))
            self._columns = self._extended(self._config, trials)
            self._changes = self._columns.total(self._counted)
        return self._changes / self._columns.trials / self._months if self._changes else 0.0

    def run(self, scenario: Scenario, trials: int) -> Columns:
        """Run some other trials on the same workers. `runs.result.run` would take longer."""
        report: Progress = lambda done, total: self.progress(self._share)  # noqa: E731
        config = engine_config(scenario)
        return run_batch(config, scenario.seed, trials, jobs=self.jobs, progress=report).columns

    def _extended(self, config: EngineConfig, trials: int) -> Columns:
        """Return the columns after adding trials, up to this number."""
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
        """Return whether the rate of leader changes is at most a limit, simulating no more than
        needed.

        It is never so for a number and not for a larger one.
        """
        if abs(self.rough_per_month - needless_per_month) > _CLEAR * needless_per_month:
            return self.rough_per_month < needless_per_month
        return self.needless_per_month <= needless_per_month

    @property
    def outage_ms_per_month(self) -> float:
        """For how long there is no leader that works, in the months simulated so far."""
        return self._short_ms + self.per_month("unavailable_ms")

    def per_month(self, column: str) -> float:
        """Return the sum of a measurement in a month, on average of those simulated so far."""
        if not self.rough_per_month and not self._columns.trials:
            return 0.0
        return float(self._columns[column].mean()) / self._months


def expect(scenario: Scenario, stalling: Stalling, crashes_per_month: float) -> Expectation:
    """Simulate crashes of the leader, too. Other events of the scenario are left out."""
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
    needless = stalling.needless_per_month  # First: it simulates the months that outages are of.
    lost = away_ms = None
    if lease_ms := sum(scenario.clients.times_ms):
        # Stalls matter to a lease that are too short for an election, or much longer than one; and
        # one crash in thousands.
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
    """Return a running cluster with events. A stalled disk needs something to write."""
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
    # Only if needed: a saved cluster can then be used for other kinds of scenarios, too.
    return running if running.stop.on == "duration" else running.replace(**{"stop.on": "duration"})


def _harmless(
    scenario: Scenario, do: str, counted: str, run: Callable[[Scenario, int], Columns]
) -> tuple[float, float]:
    """Return a length of stalls that nobody notices, in ms, or 0 if there is none; and for what
    share of such a stall the cluster has no working leader."""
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
