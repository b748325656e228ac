"""The confirming run, which counts the elections that the estimate can miss.

The estimate simulates only the heartbeats around each fault, so it misses rare latency spikes, and
some combinations of lost messages. A confirming run simulates a healthy cluster without leaving out
any time. Its cluster is *steady*: it begins with a leader, and runs for a fixed duration.

The budget counts predicted *work*, so that the result does not depend on the machine. The run is a
series of trials, each with a new cluster.
"""

import math
from typing import NamedTuple

from msgspec.structs import replace

from raftfast import engine
from raftfast._util.limits import NS_PER_MS
from raftfast.core import constants as c
from raftfast.errors import RaftfastError
from raftfast.runs.engine_config import engine_config
from raftfast.runs.worker import Worker
from raftfast.scenarios.scenario import Scenario
from .hazards import missed_causes
from .rate import QUIET_MONTHS, ConfirmingRun, MonthlyRate
from .schedule import MONTH_NS
from .stalls import MONTH_MS, steady
from .work import event_cost

_WORK = 2e7
"""A command's budget in simulated events, which takes the compiled engine about two seconds."""
_INTERPRETED_DIVISOR = 50
_OVERRUN_MAX = 3
"""If `event_cost` was too low, a run ends once it has simulated this many budgets."""
_CALL_EVENTS = 20
"""An event that calls a strategy in Python costs about as much as this many other events."""
FIRST_HEARTBEATS = 2000  # The length of the first trial.
GROWTH = 4  # A trial is at most this many times as long as the previous trial.
_CLUSTERS = 8
"""A cluster keeps its timeouts and the phases of its ticks, so several share the run."""
_WIDTH_MAX = 0.75
"""A run may end early once the interval of the rate is narrower than this fraction of the rate."""


class SteadyOutcome(NamedTuple):
    elections: int
    last_election_ns: int
    leader: int  # the last leader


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
        self._event_cost = event_cost(cluster)  # Below 1 only if events can be skipped.
        self._seed = cluster.seed
        self.work = 0.0
        self.work_per_ns = self._event_cost * (2 * config.nodes - 1) / config.heartbeat_ns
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
        self.work += events * self._event_cost
        self.simulated_events += events - worker.ensemble.heartbeat_skipping.events
        elections = int(columns[c.COLUMN_LEADER_CHANGES, 0])
        if not elections:
            return SteadyOutcome(0, 0, int(columns[c.COLUMN_LEADER, 0]))
        last_leader = int(columns[c.COLUMN_LAST_WINNER, 0])
        recovered_at_ns = worker.ensemble.availability.available_since_ns
        return SteadyOutcome(elections, recovered_at_ns, last_leader)


def work_budget(trials: SteadyTrials) -> float:
    """Return the work for which a command has time on this backend."""
    divisor = _INTERPRETED_DIVISOR if engine.name() == engine.PYTHON else 1
    return _WORK / divisor / trials.event_weight


def confirming_run(
    cluster: Scenario, estimate: MonthlyRate, limit: float, share: float
) -> ConfirmingRun:
    """Simulate three months, unless the rate is known earlier or a `share` of the budget ends."""
    run = ConfirmingRun(elections=0, months=0.0, causes=missed_causes(cluster))
    # The estimate has all slow writes, which would use up most of the budget.
    trials = SteadyTrials(steady(cluster, [], MONTH_MS).replace(writes_per_s=0))
    budget = share * work_budget(trials)
    longest_ns = math.ceil(min(QUIET_MONTHS * MONTH_NS, budget / trials.work_per_ns) / _CLUSTERS)
    duration_ns = FIRST_HEARTBEATS * trials.config.heartbeat_ns
    trial = 0
    while run.months < QUIET_MONTHS and not _is_known(estimate, run, limit):
        if trials.work >= budget or trials.simulated_events >= _OVERRUN_MAX * budget:
            return run._replace(is_cut_short=True)
        missing_ns = math.ceil((QUIET_MONTHS - run.months) * MONTH_NS) + NS_PER_MS
        duration_ns = max(min(duration_ns, longest_ns, missing_ns), trials.config.heartbeat_ns)
        try:
            elections = trials.run(trial, duration_ns).elections
        except RaftfastError:  # The trial has reached a limit of the simulator.
            return run._replace(is_cut_short=True)
        months = run.months + duration_ns / MONTH_NS
        run = run._replace(elections=run.elections + elections, months=months)
        duration_ns *= GROWTH
        trial += 1
    return run


def _is_known(estimate: MonthlyRate, run: ConfirmingRun, limit: float) -> bool:
    """Return whether the sum of all causes is roughly known, and clearly on one side of `limit`."""
    if not run.months:
        return False
    rate = estimate.with_run(run, limit)
    run_low, run_high = run.interval
    is_clear = rate.low > limit or rate.high + run_high < limit
    return is_clear and run_high - run_low <= _WIDTH_MAX * rate.value
