"""The monthly crashes of a running cluster's leader."""

from raftfast.scenarios.scenario import Scenario
from raftfast.scenarios.values.value_types import DURATION_MS_MAX
from raftfast.scenarios.variations.shared_faults import without_fault
from .events import EventTable, event_tables, is_repeated_crash
from .stalls import MONTH_MS

ASSUMED_CRASHES_PER_MONTH = 1.0
_DOWN_TIMEOUTS = 20


def scenario_crashes(scenario: Scenario) -> float:
    """Return how often a month the scenario's events crash the leader, or else the assumed rate."""
    return _stated_crashes(without_fault(scenario)) or ASSUMED_CRASHES_PER_MONTH


def _stated_crashes(cluster: Scenario) -> float:
    per_month = 0.0
    for event in filter(is_repeated_crash, cluster.scenario.event):
        assert event.every_ms is not None
        servers = len(cluster.cluster.running) if event.who == "random" else 1
        per_month += MONTH_MS / event.every_ms / servers
    return per_month


def plain_events(cluster: Scenario, per_month: float) -> list[EventTable]:
    """Like `with_crashes`, for servers that come back well after the failover."""
    timeout_ms, _ = cluster.timeouts.scaled_ms
    return with_crashes(cluster, per_month, _DOWN_TIMEOUTS * timeout_ms)


def with_crashes(cluster: Scenario, per_month: float, down_ms: float) -> list[EventTable]:
    """Return a cluster's repeated events, among which the leader crashes at this rate.

    A crashed server stays down for `down_ms`, unless the events say when it comes back.
    """
    repeated = [(table, event) for table, event in event_tables(cluster) if event.every_ms]
    has_restarts = any(event.do == "restart" for _, event in repeated)
    stated_per_month = _stated_crashes(cluster)
    tables = []
    for table, event in repeated:
        if not is_repeated_crash(event):
            tables.append(dict(table))
        elif per_month:
            assert event.every_ms is not None
            every_ms = min(event.every_ms * stated_per_month / per_month, DURATION_MS_MAX)
            downtime = {} if has_restarts else {"for_ms": down_ms}
            tables.append({**downtime, **table, "every_ms": every_ms})
    if per_month and not stated_per_month:
        every_ms = min(MONTH_MS / per_month, DURATION_MS_MAX)
        tables.append({"do": "crash", "who": "leader", "every_ms": every_ms, "for_ms": down_ms})
    return tables
