"""The confirming run, which counts the elections that the estimate can miss.

The estimate simulates only the heartbeats around each fault, so it misses rare latency spikes, and
some combinations of lost messages. A confirming run simulates a healthy cluster without leaving out
any time. Its cluster is *steady*: it begins with a leader, and runs for a fixed duration.

The budget counts predicted *work*, so that the result does not depend on the machine. The run is a
series of trials, each with a new cluster.
"""

import math

from raftfast._util.limits import NS_PER_MS
from raftfast.errors import RaftfastError
from raftfast.scenarios.scenario import Scenario
from .hazards import missed_causes
from .plain_run import OVERRUN_MAX, SteadyTrials, work_budget
from .rate import QUIET_MONTHS, ConfirmingRun, MonthlyRate
from .schedule import MONTH_NS
from .stalls import MONTH_MS, steady

FIRST_HEARTBEATS = 2000  # The length of the first trial.
GROWTH = 4  # A trial is at most this many times as long as the previous trial.
_CLUSTERS = 8
"""A cluster keeps its timeouts and the phases of its ticks, so several share the run."""
_WIDTH_MAX = 0.75
"""A run may end early once the interval of the rate is narrower than this fraction of the rate."""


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
        if trials.work >= budget or trials.simulated_events >= OVERRUN_MAX * budget:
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
