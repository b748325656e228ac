"""Simulates a running cluster without leaving out any time, for as long as a budget allows.

The cluster is *steady*: it begins with a leader, and runs for a fixed duration. The budget counts
predicted *work* (work.py), so that the result does not depend on the machine.
"""

import dataclasses
import math
from typing import Any, NamedTuple

import numpy as np
from msgspec.structs import replace

from raftfast import engine
from raftfast._util.command_lines import command_line
from raftfast._util.limits import NS_PER_MS, ns
from raftfast.core import constants as c
from raftfast.errors import RunError, UnmeasurableError
from raftfast.runs.engine_config import engine_config
from raftfast.runs.worker import Worker
from raftfast.scenarios.scenario import Scenario
from raftfast.statistics.counts import poisson_interval
from .expectation import Expectation, half_width
from .limit import RATE_NOT_MEASURED
from .rate import QUIET_MONTHS
from .schedule import MONTHS
from .stalls import MONTH_MS
from .work import event_cost, work_per_month

_WORK = 5e6
"""The budget in simulated events, which takes the compiled engine about half a second."""
_INTERPRETED_DIVISOR = 50
_OVERRUN_MAX = 3
"""If the predicted work was too low, a run ends once it has simulated this many budgets."""
_CALL_EVENTS = 20
"""An event that calls a strategy in Python costs about as much as this many other events."""
_TRIALS_MAX = 8
"""A cluster keeps its timeouts and the phases of its ticks, so several share the run."""
_TRIAL_MONTHS = 6  # A bad first leader adds an election, so more trials must not be much shorter.
_GROWTH = 32
_FIRST_FRACTIONS = (_GROWTH**-2, _GROWTH**-1, 1)
"""The first trial grows in steps, because it may have far more elections or events than planned."""
_ELECTIONS_MIN = 10  # This many elections give a rate, however short the run is.
_CRASHES_PER_ELECTION = 4
_VARYING_TRIALS_MIN = 4
_TOTALS = {
    "outage_ms_per_month": (c.COLUMN_UNAVAILABLE_MS, NS_PER_MS),
    "lost_leases_per_month": (c.COLUMN_LOST_LEASES, 1),
    "leaseless_ms_per_month": (c.COLUMN_LEASELESS_MS, NS_PER_MS),
}
"""The column for each of these figures of an `Expectation`, and its value for one unit."""


class SteadyOutcome(NamedTuple):
    """A trial's needless elections, the end of the last one, its last leader and its columns."""

    elections: int
    last_election_ns: int
    leader: int
    columns: list[int]


class SteadyTrials:
    """Runs trials of a steady cluster, and counts their work instead of timing it.

    Attributes:
        event_weight: The cost of an event, relative to an event that calls no strategy in Python.
        work: The predicted cost of the trials so far, in simulated events.
        work_per_ns: The same for each ns in which the cluster only exchanges heartbeats.
        simulated_events: The number of events so far that were not skipped.
    """

    def __init__(self, cluster: Scenario) -> None:
        # Let the engine skip uneventful heartbeats even if an environment variable forbids that.
        # Simulating every event would give the same result, but could take minutes.
        self.config = config = replace(engine_config(cluster), every_event=False)
        self.event_cost = event_cost(cluster)  # Below 1 only if events can be skipped.
        self._seed = cluster.seed
        self.work = 0.0
        self.work_per_ns = self.event_cost * (2 * config.nodes - 1) / config.heartbeat_ns
        self.simulated_events = 0
        self.event_weight = 1
        heartbeats_draw = config.timers.redraw_on & c.ON_CONTACT
        # A strategy in Python may be called all the time if it has its own Raft rules, or if each
        # heartbeat makes it draw a new timeout.
        if cluster.timeouts.code is not None and (config.strategy.has_rules or heartbeats_draw):
            self.event_weight = _CALL_EVENTS

    def run(self, trial: int, duration_ns: int) -> SteadyOutcome:
        config = replace(self.config, duration_ns=duration_ns, limit_ns=duration_ns)
        worker = Worker(config)
        columns, events = worker.run(self._seed, trial, 1)
        self.work += events * self.event_cost
        self.simulated_events += events - worker.ensemble.heartbeat_skipping.events
        row = columns[:, 0].tolist()
        elections = row[c.COLUMN_LEADER_CHANGES] - worker.ensemble.counters.planned_leaders
        if not elections:
            return SteadyOutcome(0, 0, row[c.COLUMN_LEADER], row)
        recovered_at_ns = worker.ensemble.availability.available_since_ns
        return SteadyOutcome(elections, recovered_at_ns, row[c.COLUMN_LAST_WINNER], row)


def work_budget(trials: SteadyTrials) -> float:
    """Return the work for which a command has time on this backend."""
    divisor = _INTERPRETED_DIVISOR if engine.name() == engine.PYTHON else 1
    return _WORK / divisor / trials.event_weight


class ElectionTally(NamedTuple):
    """The trials of a plain run, which are all equally long."""

    outcomes: list[SteadyOutcome]
    trial_months: float

    @property
    def months(self) -> float:
        return len(self.outcomes) * self.trial_months

    @property
    def elections(self) -> int:
        return sum(outcome.elections for outcome in self.outcomes)

    @property
    def is_conclusive(self) -> bool:
        """Whether the run gives a rate. A short run without an election proves nothing."""
        return self.months >= QUIET_MONTHS or self.elections >= _ELECTIONS_MIN

    @property
    def per_month(self) -> float:
        return self.elections / self.months

    @property
    def interval(self) -> tuple[float, float]:
        """The 95 % interval of `per_month`."""
        low, high = (count / self.months for count in poisson_interval(self.elections))
        if len(self.outcomes) < _VARYING_TRIALS_MIN:
            return low, high
        # One fault can cause several elections, so the trials may vary more than a Poisson count.
        counts = np.array([outcome.elections for outcome in self.outcomes], dtype=float)
        margin = half_width(counts) / self.trial_months
        return max(min(low, self.per_month - margin), 0), max(high, self.per_month + margin)

    def column_per_month(self, column: int) -> float:
        return sum(outcome.columns[column] for outcome in self.outcomes) / self.months

    def raised(self, estimate: Expectation) -> Expectation:
        """Raise the time without a leader and the lost leases to those of this run."""
        totals: dict[str, Any] = {}
        for name, (column, unit) in _TOTALS.items():
            if (estimated := getattr(estimate, name)) is not None:
                totals[name] = max(estimated, self.column_per_month(column) / unit)
        return dataclasses.replace(estimate, **totals)


class PlainRun:
    """The plain runs of one steady cluster, with its own events.

    Attributes:
        affordable_months: The simulated time that the budget buys.
    """

    def __init__(self, cluster: Scenario) -> None:
        self._trials = SteadyTrials(cluster)
        self._budget = work_budget(self._trials)
        work = work_per_month(cluster, self._trials.config, self._trials.event_cost)
        self.affordable_months = min(self._budget / work, _TRIALS_MAX * MONTHS)
        self._tallies: dict[tuple[float, int, int], ElectionTally] = {}

    def tally(self, months: float, size: int, trials_min: int = 1) -> ElectionTally:
        """Simulate up to this time, or less if that is too costly or has enough elections.

        `size` is the number of crashes in a sample of the estimate that is about as precise.
        """
        months_max = self.affordable_months
        if months_max < QUIET_MONTHS <= _OVERRUN_MAX * months_max:
            months_max = QUIET_MONTHS  # A conclusive run is worth the overrun.
        months = min(months, months_max)
        count = min(max(math.floor(months / _TRIAL_MONTHS), trials_min), _TRIALS_MAX)
        arguments = months, count, max(size // _CRASHES_PER_ELECTION, _ELECTIONS_MIN)
        if arguments not in self._tallies:
            self._tallies[arguments] = self._simulate(*arguments)
        return self._tallies[arguments]

    def _simulate(self, months: float, count: int, wanted_elections: int) -> ElectionTally:
        events_max = self._trials.simulated_events + _OVERRUN_MAX * self._budget
        tally = ElectionTally([], 0.0)
        for fraction in _FIRST_FRACTIONS:
            events_before = self._trials.simulated_events
            try:
                outcome = self._play(0, fraction * months / count)
            except RunError:  # The trial has reached a limit of the simulator.
                return tally
            tally = ElectionTally([outcome], fraction * months / count)
            events = self._trials.simulated_events - events_before
            is_too_costly = fraction < 1 and events_before + _GROWTH * events > events_max
            if tally.elections >= wanted_elections or is_too_costly:
                return tally
        for trial in range(1, count):
            if tally.elections >= wanted_elections or self._trials.simulated_events > events_max:
                break
            tally.outcomes.append(self._play(trial, tally.trial_months))
        return tally

    def _play(self, trial: int, months: float) -> SteadyOutcome:
        return self._trials.run(trial, max(ns(months * MONTH_MS), 1))


def not_measured(cluster: Scenario, reason: str) -> UnmeasurableError:
    """Return the error for a rate that only a longer plain run can count, with its command."""
    options = ["-p", "kind=steady", "-p", "duration=730h"]
    if "stop.on" in cluster.stated_keys:
        options += ["-p", "stop.on=duration"]
    sources = [layer.source or "" for layer in cluster.description.base]
    files = [source for source in sources if source.endswith(".toml")][-1:]
    command = command_line(["raftfast", "run", *files, *options, "-n", "3"])
    return UnmeasurableError(
        f"{RATE_NOT_MEASURED}, because {reason}; to count the elections, read leader_changes "
        f"in `{command}`, with the same {'keys' if files else 'scenario'}"
    )
