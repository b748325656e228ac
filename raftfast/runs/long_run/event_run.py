"""The event run, which plays all repeated events of a cluster as any plain run does.

The estimate plays only stalls and crashes, and one at a time. This run knows no kind of event, so
it counts them all, on their real servers and with their overlaps. It is cheap because the simulator
skips the quiet time. Loss and the tails of delays would prevent that, so its cluster is *calm*, and
leaves their elections to the estimate.
"""

import math

from raftfast._util.units import DAY_MS, MS_MAX
from raftfast.runs.margins import margin_ms
from raftfast.scenarios.scenario import Scenario
from raftfast.scenarios.schema import EVENTS, Event
from raftfast.scenarios.systems.round_trips import round_trip_ms
from raftfast.scenarios.values.value_types import DURATION_MS_MAX
from .calm import calm_keys, quick_write_keys
from .crashes import plain_events
from .events import (
    EventTable,
    event_name,
    event_names,
    event_tables,
    is_instant,
    is_repeated_crash,
    lasting_events,
    needs_event_run,
    with_lengths,
)
from .plain_run import ElectionTally, PlainRun, not_measured
from .precision import EXACT
from .rate import QUIET_MONTHS, MonthlyRate
from .stalls import (
    MONTH_MS,
    StallRate,
    distribution_stall_rate,
    member_stall_rates,
    steady,
    victims,
)

_HARMLESS_FRACTION = 0.5  # of the margin that a round trip leaves
_RETRANSMITTING_FRACTION = 0.25  # TCP can wait for as long again after its link has come back.


def require_ending_events(cluster: Scenario) -> None:
    """Raise UnmeasurableError if a single event changes a cluster for good."""
    if lasting := lasting_events(cluster.scenario.event):
        raise not_measured(cluster, f"{event_name(lasting[0])} is never undone")


class EventRun:
    """Raises a cluster's estimated rate to that of the run.

    If the budget is too small for a whole run, the estimate also plays the stalls of single
    servers, and the run leaves out the occurrences that are too short to matter.

    Attributes:
        member_stalls: The stalls that the estimate must play in addition to its usual ones.
    """

    def __init__(self, cluster: Scenario, crashes_per_month: float) -> None:
        self._cluster = cluster
        calm = cluster.replace(**calm_keys(cluster), **quick_write_keys(cluster))
        calm = steady(calm, plain_events(cluster, crashes_per_month), MONTH_MS)
        self._run = PlainRun(calm)
        is_short = self._run.affordable_months < QUIET_MONTHS
        self.member_stalls: list[StallRate] = member_stall_rates(cluster) if is_short else []
        if is_short:
            calm = calm.replace(**{EVENTS: _harmful_tables(calm)})
            self._run = PlainRun(calm)
        events = calm.scenario.event
        self._is_needed = needs_event_run(events)
        self._unknown = [event for event in events if not _is_covered(event, is_short)]

    def tally(self, size: int) -> ElectionTally | None:
        """Return what the run has counted, or None if it is too short to correct the estimate.

        `size` is the judge's sample size. Raises UnmeasurableError if the run is too short, and
        the estimate does not know all events.
        """
        if not self._is_needed:
            return None
        months = self._run.affordable_months * min(size / EXACT, 1)
        if self._unknown:
            months = max(months, QUIET_MONTHS)
        tally = self._run.tally(min(months, size), size)
        if tally.is_conclusive:
            return tally
        if self._unknown:
            reason = f"{event_names(self._unknown)} would take too long to simulate"
            raise not_measured(self._cluster, reason)
        return None

    def rate(self, estimate: MonthlyRate, size: int) -> MonthlyRate:
        """Replace the stalls' part of the estimate, unless the run has found no more than that."""
        tally = self.tally(size)
        if tally is None:
            return estimate
        low, high = tally.interval
        if not self._unknown and low <= estimate.from_stalls:
            return estimate  # Stratified sampling makes the estimate more precise than a count.
        from_stalls = max(estimate.from_stalls, tally.per_month)
        return estimate._replace(
            value=estimate.value - estimate.from_stalls + from_stalls,
            low=max(estimate.low, max(estimate.low - estimate.from_stalls, 0) + low),
            high=max(estimate.high, estimate.high - estimate.from_stalls + high),
            from_stalls=from_stalls,
        )


def _is_covered(event: Event, has_member_stalls: bool) -> bool:
    """Return whether an event needs no plain run, because it is planned or the estimate has it."""
    if is_instant(event) or is_repeated_crash(event):
        return True
    if event.who in ("leader", "random") or (event.do, event.who) == ("isolate", "follower"):
        return bool(victims(event))
    return has_member_stalls and bool(victims(event))


def _harmful_tables(cluster: Scenario) -> list[EventTable]:
    """Leave out the transfers, and the occurrences that end well within the cluster's margin."""
    is_tcp = cluster.network.transport == "tcp"
    spare_ms = max(margin_ms(cluster) - round_trip_ms(cluster), 0)
    harmless_ms = (_RETRANSMITTING_FRACTION if is_tcp else _HARMLESS_FRACTION) * spare_ms
    tables = []
    for table, event in event_tables(cluster):
        is_slight = event.add_ms is not None and event.add_ms <= _HARMLESS_FRACTION * spare_ms
        if event.for_ms is None or event.do == "crash":
            if event.do != "transfer":
                tables.append(with_lengths(table, event))
        elif not is_slight:
            tables += _longer_occurrences(table, event, harmless_ms)
    return tables


def _longer_occurrences(table: EventTable, event: Event, shortest_ms: float) -> list[EventTable]:
    assert event.every_ms is not None and event.for_ms is not None
    rate = distribution_stall_rate(event.do, DAY_MS / event.every_ms, event.for_ms)
    per_day = rate.per_day(shortest_ms)
    if per_day < DAY_MS / DURATION_MS_MAX:
        return []
    if math.isclose(per_day, rate.per_day(0)):
        return [with_lengths(table, event)]
    longest_ms = min(rate.length_at(DAY_MS / DURATION_MS_MAX), MS_MAX)
    lengths = rate.lengths(shortest_ms, max(longest_ms, 2 * shortest_ms, 2))
    return [{**table, "every_ms": DAY_MS / per_day, "for_ms": lengths}]
