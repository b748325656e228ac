"""Times the failover of a server that led many groups, which ends with the slowest election.

The groups are independent, so that time is the maximum of several single failovers. Without
memory, these are the elections of new clusters. With memory, they are the crashes of running
clusters, which take far longer to simulate. A precise sample has about 400,000 of these, which
stand for 400 crashes of a server that led 1,000 groups. It is smaller with frequent stalls or a
strategy in Python.
"""

import numpy as np
from msgspec.structs import replace

from raftfast import engine
from raftfast._util.limits import NS_PER_MS
from raftfast._util.type_aliases import Floats
from raftfast.core import constants as c
from raftfast.runs.engine_config import engine_config
from raftfast.runs.worker import Worker
from raftfast.scenarios.diagnostics.running_cluster import has_memory
from raftfast.scenarios.scenario import Scenario
from raftfast.scenarios.schema import EVENTS
from .expectation import failover_metrics
from .trials import LongTrials

_EPISODES_PER_CRASH = 100
"""The budget for each requested crash of a server. A precise sample then takes a few seconds."""
_ELECTION_COST = 0.2  # The election of a new cluster costs at most about this many episodes.
_PYTHON_STRATEGY_COST = 10
_INTERPRETED_COST = 500
_CRASHES_MIN = 20  # Fewer crashes of the server would give no interval.
_P99_CRASHES = 300  # A smaller sample may lack the slowest crash in a hundred.


def last_group_metrics(
    cluster: Scenario, groups: int, trials: LongTrials, size: int
) -> dict[str, float]:
    """Return the failover fields of an `Expectation` for the last of several groups.

    `cluster` is one such group, and `trials` are its trials. The sample has `size` crashes of the
    server, or as many as the budget allows.
    """
    remembers = has_memory(cluster)
    cost = groups * _backend_cost(cluster) * (trials.crash_cost if remembers else _ELECTION_COST)
    affordable = int(size * _EPISODES_PER_CRASH / cost)
    count = max(min(size, affordable), _CRASHES_MIN)
    if remembers:
        # The consecutive failovers of a cluster go to different crashes of the server.
        single_ms = trials.failovers_ms(count * groups)
        times_ms = np.resize(single_ms, (groups, count)).max(axis=0)
    else:
        times_ms = _in_new_clusters_ms(cluster, groups, count, trials.patience_ms)
    # Neighbouring crashes may share their clusters, so the intervals come from whole batches.
    batches = np.arange(count) * _CRASHES_MIN // count
    unseen = 1 if count < _P99_CRASHES else 0
    return failover_metrics(times_ms, batches, _CRASHES_MIN, unseen)


def _backend_cost(cluster: Scenario) -> float:
    if engine.name() == engine.PYTHON:
        return _INTERPRETED_COST
    code = cluster.timeouts.code
    return _PYTHON_STRATEGY_COST if code and code.is_python else 1


def _in_new_clusters_ms(cluster: Scenario, groups: int, count: int, limit_ms: float) -> Floats:
    keys = {
        "scenario.kind": "leader-crash",
        "scenario.crash_phase": "uniform",
        EVENTS: [],
        "stop.on": "leader",
        "stop.limit_ms": limit_ms,
    }
    config = replace(engine_config(cluster.replace(**keys)), led_groups=groups)
    values, _ = Worker(config).run(cluster.seed, 0, count)
    times_ns = values[c.COLUMN_ELECTION_MS]
    return np.asarray(np.where(times_ns < 0, limit_ms, times_ns / NS_PER_MS))
