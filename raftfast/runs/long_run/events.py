"""Sorts a scenario's events by their role in its running cluster, and names them for reports.

Every repeated event belongs to the running cluster, whatever its verb. A single event does not,
unless it is never undone. An *own fault* is any repeated event but a crash of the leader, which
every running cluster has.
"""

import math
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import Any

from raftfast._util.wording import joined
from raftfast.scenarios.loading.resolve import names_file, with_absolute_paths
from raftfast.scenarios.scenario import Scenario
from raftfast.scenarios.schema import EVENTS, STALLS, Event
from raftfast.scenarios.values.distributions import fraction_above, median_ms
from raftfast.scenarios.variations.shared_faults import without_fault

EventTable = dict[str, Any]
"""An event as a scenario file states it."""

_UNSURVIVABLE_TIMEOUTS = 3
_LINK_REPAIRS = ("heal", "unblock")
_REPAIRS = {"crash": ("restart",), "pause": ("resume",), "slow": ("heal",)}
"""The verbs that undo a fault. Any other fault cuts links."""
_INSTANT = ("transfer", "restart", "resume", *_LINK_REPAIRS)
_NOUNS = {
    "pause": "pauses",
    "disk-stall": "disk stalls",
    "isolate": "isolations",
    "crash": "crashes",
    "restart": "restarts",
    "transfer": "transfers",
    "partition": "partitions",
    "block": "blocked links",
    "slow": "slow links",
}
_TARGETS = {"leader": "the leader", "follower": "a follower", "random": "a random server"}


def is_own_fault(event: Event) -> bool:
    return event.every_ms is not None and not _crashes_leader(event)


def own_faults(scenario: Scenario) -> list[Event]:
    """Return a scenario's own faults, without those of a built-in scenario."""
    return list(filter(is_own_fault, without_fault(scenario).scenario.event))


def _crashes_leader(event: Event) -> bool:
    return event.do == "crash" and event.who == "leader"


def is_repeated_crash(event: Event) -> bool:
    """Return whether an event adds to the monthly rate at which the leader crashes."""
    return event.do == "crash" and event.every_ms is not None and event.who in ("leader", "random")


def is_stall(event: Event) -> bool:
    return event.every_ms is not None and event.for_ms is not None and event.do in STALLS


def is_replaceable(event: Event) -> bool:
    """Return whether given stalls replace an event. They say nothing about one bad member."""
    return is_stall(event) and isinstance(event.who, str)


def is_instant(event: Event) -> bool:
    """Return whether an event hands over or repairs, and so leaves nothing to be undone."""
    return event.do in _INSTANT


def needs_event_run(events: Iterable[Event]) -> bool:
    """Return whether there is more to a cluster than the stalls and crashes of its leader."""
    own_faults = filter(is_own_fault, events)
    return not all(is_stall(event) and event.who == "leader" for event in own_faults)


def lasting_events(events: Sequence[Event]) -> list[Event]:
    """Return the single events that are never undone. One more crash of the leader is planned."""
    single = [event for event in events if event.every_ms is None and not _crashes_leader(event)]
    faults = [event for event in single if event.for_ms is None and not is_instant(event)]
    return [fault for fault in faults if not _repairs(fault, events)]


def _repairs(fault: Event, events: Sequence[Event]) -> list[Event]:
    repairs = []
    for event in events:
        comes_first = event.at_ms and fault.at_ms and event.at_ms[1] < fault.at_ms[0]
        if event.do in _REPAIRS.get(fault.do, _LINK_REPAIRS) and not comes_first:
            repairs.append(event)
    return [repair for repair in repairs if not _misses_servers(repair, fault)]


def _misses_servers(repair: Event, fault: Event) -> bool:
    """Return whether two events name different servers. A random one may be the same."""
    if not (isinstance(repair.who, tuple) and isinstance(fault.who, tuple)):
        return False
    return set(repair.who).isdisjoint(fault.who)


def usual_length_ms(event: Event, events: Sequence[Event]) -> float:
    """Return how long a repeated event lasts, which is infinite if nothing undoes it."""
    if event.for_ms is not None:
        return median_ms(event.for_ms)
    if is_instant(event):
        return 0.0
    intervals_ms = [repair.every_ms for repair in _repairs(event, events) if repair.every_ms]
    return min(intervals_ms, default=math.inf)


def is_unsurvivable(event: Event, longest_timeout_ms: float) -> bool:
    """Return whether a repeated fault always outlasts these timeouts by far.

    A crash has no such length, because the election that it causes is not needless.
    """
    if event.every_ms is None or event.for_ms is None or event.do == "crash":
        return False
    shortest_ms = math.nextafter(_UNSURVIVABLE_TIMEOUTS * longest_timeout_ms, 0)
    if event.add_ms is not None and event.add_ms <= shortest_ms:
        return False  # A longer timeout would outlast the delay.
    return math.isclose(fraction_above(event.for_ms, shortest_ms), 1)


def unsurvivable_events(scenario: Scenario, longest_timeout_ms: float) -> list[Event]:
    return [event for event in own_faults(scenario) if is_unsurvivable(event, longest_timeout_ms)]


def unfit_events(scenario: Scenario) -> list[Event]:
    """Return the faults to which `rank` and `tune` fit no timeout, because they last far too long.

    Stalls are never among them, because fitting the timeout to those is what the user asks for.
    """
    _, longest_ms = scenario.timeouts.scaled_ms
    return [event for event in unsurvivable_events(scenario, longest_ms) if not is_stall(event)]


def survivable(scenario: Scenario, longest_timeout_ms: float) -> Scenario:
    """Return a scenario without the own faults that none of these timeouts survives."""
    if longest_timeout_ms == math.inf:
        return scenario
    events = unsurvivable_events(scenario, longest_timeout_ms)
    return without_events(without_fault(scenario), events) if events else scenario


def event_tables(scenario: Scenario) -> Iterator[tuple[EventTable, Event]]:
    """Pair each event with its table, whose file names are valid in the working directory."""
    tables = scenario.value(EVENTS)
    if names_file(EVENTS, tables):  # A distribution of lengths can come from a file of samples.
        # Keep the names as they were written, unless they would now refer to other files.
        absolute = scenario.to_dict()["scenario"]["event"]
        if absolute != with_absolute_paths(EVENTS, tables, Path()):
            tables = absolute
    return zip(tables, scenario.scenario.event, strict=True)


def running_events(
    scenario: Scenario, *, omits_stalls: bool = False
) -> list[tuple[EventTable, Event]]:
    """Return the events that belong to a running cluster, with their tables."""
    events = scenario.scenario.event
    kept = [event for event in events if event.every_ms is not None]
    if omits_stalls:
        kept = [event for event in kept if not is_replaceable(event)]
    if not needs_event_run(kept):  # The estimate needs only the rate of the leader's crashes.
        kept = list(filter(is_own_fault, kept))
    kept += lasting_events(events)
    return [(table, event) for table, event in event_tables(scenario) if event in kept]


def without_events(cluster: Scenario, omitted: Sequence[Event]) -> Scenario:
    tables = [with_lengths(*pair) for pair in event_tables(cluster) if pair[1] not in omitted]
    return cluster.replace(**{EVENTS: tables})


def with_lengths(table: EventTable, event: Event) -> EventTable:
    """Replace the name of a file of lengths by its contents, so that the file is not needed."""
    if names_file(key="", value=table.get("for_ms")):
        return {**table, "for_ms": event.for_ms}
    return dict(table)


def event_name(event: Event) -> str:
    """Name an event as its file states it, as in "the pauses of server 2"."""
    noun = _noun(event.do) if event.every_ms else f'single "{event.do}" event'
    if event.groups == "random":
        return f"the random {noun}" if event.every_ms else f"the {noun}"
    if event.groups:
        return f"the {noun} around {_servers(event.groups[0])}"
    if event.from_ is not None and event.to is not None:
        ends = _servers(event.from_), _servers(event.to)
        if event.one_way:
            return f"the {noun} from {ends[0]} to {ends[1]}"
        return f"the {noun} between {ends[0]} and {ends[1]}"
    return f"the {noun}" if event.who is None else f"the {noun} of {_servers(event.who)}"


def event_names(events: Iterable[Event]) -> str:
    """Name several events, and merge those that differ only in the servers that they name."""
    ids_by_verb: dict[str, set[int]] = {}
    names = []
    for event in events:
        if isinstance(event.who, tuple) and event.every_ms is not None:
            ids_by_verb.setdefault(event.do, set()).update(event.who)
        else:
            names.append(event_name(event))
    names += [f"the {_noun(do)} of {_servers(sorted(ids))}" for do, ids in ids_by_verb.items()]
    return joined(list(dict.fromkeys(names)))


def _noun(do: str) -> str:
    return _NOUNS.get(do, f'"{do}" events')


def _servers(servers: str | Sequence[int | str]) -> str:
    if isinstance(servers, str):
        return _TARGETS[servers]
    names = [_TARGETS[server] for server in servers if isinstance(server, str)]
    if ids := [str(server) for server in servers if isinstance(server, int)]:
        names.append(f"server {ids[0]}" if len(ids) == 1 else f"servers {joined(ids)}")
    return joined(names)
