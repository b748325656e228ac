"""Keys such as scenario.event[0].for_ms, which read or change one field of an event.

If the scenario has a single event, the index may be left out.
"""

import re
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import lru_cache
from typing import Any, NamedTuple

from raftfast._util.error_messages import show, unknown_key
from raftfast._util.wording import counted, joined
from raftfast.errors import InputError
from raftfast.scenarios.schema import EVENTS, KEYS, RECORD_KEYS
from raftfast.scenarios.values.distributions import amended, has_percentiles
from raftfast.scenarios.values.user_values import Given
from raftfast.scenarios.values.value_types import Key

FIELDS = RECORD_KEYS[EVENTS]

_FIELD = re.compile(r"scenario\.event(?:\[(0|-?[1-9][0-9]{0,8})\])?\.(\w+)")
_LISTED_MAX = 8


class EventField(NamedTuple):
    event: int | None
    name: str

    @property
    def key(self) -> str:
        """The key with its index."""
        return f"{EVENTS}[{self.event or 0}].{self.name}"


@lru_cache(maxsize=1024)
def parse_event_field(key: str) -> EventField | None:
    match = _FIELD.fullmatch(key)
    if match is None or match[2] not in FIELDS:
        return None
    index = int(match[1]) if match[1] else None
    return EventField(index, match[2])


def indexed(key: str) -> str:
    """Add the index to an event field that lacks it. Other keys stay unchanged."""
    field = parse_event_field(key)
    return field.key if field else key


def key_shape(key: str) -> Key | None:
    """Return the type of a key in KEYS or of an event's field, or None for any other name."""
    field = parse_event_field(key)
    return FIELDS[field.name] if field else KEYS.get(key)


def is_below_events(key: str) -> bool:
    return key.startswith((f"{EVENTS}.", f"{EVENTS}["))


def is_table_of_fields(key: str, value: object) -> bool:
    """Return whether TOML has turned dotted field keys into a table.

    A table with `do` and no index is more likely an event that lacks its double brackets.
    """
    if not isinstance(value, Mapping) or not value or parse_event_field(f"{key}.do") is None:
        return False
    return key != EVENTS or "do" not in value


def unknown_field_message(key: str) -> str:
    """Return the error message for a name below scenario.event that is not a field."""
    event, _, name = key.rpartition(".")
    if parse_event_field(event):
        return f"unknown key; {event} has no parts"
    if parse_event_field(f"{event}.do"):
        return unknown_key(name, FIELDS, "an event")
    return f"unknown key; write the field of an event like {EVENTS}[0].for_ms"


def replaced_fields(lower: Mapping[str, object], higher: Mapping[str, object]) -> list[str]:
    """Return the fields of lower layers that a higher layer replaces, in either spelling."""
    if EVENTS in higher:
        return list(filter(parse_event_field, lower))
    higher_fields = {indexed(key) for key in higher if parse_event_field(key)}
    if not higher_fields:
        return []
    return [key for key in filter(parse_event_field, lower) if indexed(key) in higher_fields]


def amended_fields(lower: Mapping[str, object], higher: Mapping[str, object]) -> dict[str, object]:
    """Return the fields of a higher layer, added to the whole distributions that they replace."""
    fields = list(filter(parse_event_field, higher))
    if not fields or EVENTS in higher:
        return {}
    replaced = {indexed(key): lower[key] for key in replaced_fields(lower, higher)}
    return {
        key: amended(replaced[indexed(key)], higher[key])
        for key in fields
        if has_percentiles(replaced.get(indexed(key)))
    }


def apply(merged: Given) -> Given:
    """Write the fields into their events. `rank` records the layer of each field, with its index.

    Raises InputError unless each field refers to an event that the user has defined.
    """
    fields = {key: field for key in merged.values if (field := parse_event_field(key))}
    if not fields:
        return merged
    events = merged.values.get(EVENTS, [])
    if not isinstance(events, list) or not all(isinstance(event, dict) for event in events):
        return merged  # Malformed events get their own error later.
    events = [dict(event) for event in events]
    rank = dict(merged.rank)
    for key, field in fields.items():
        problem = index_problem(field, events)
        if fault := merged.layer(EVENTS).fault:
            problem = (
                f"the events of the built-in scenario {fault} are not keys; "
                "set time_unit, or write the events in a scenario file"
            )
        elif not problem and key != field.key and field.key in fields:
            problem = f"is given twice, also as {field.key}"
        if problem:
            raise InputError(problem, key=key, source=merged.layer(key).source)
        event = events[field.event or 0]
        event[field.name] = amended(event.get(field.name), merged.values[key])
        rank[field.key] = rank[key]
    return replace(merged, values={**merged.values, EVENTS: events}, rank=rank)


def index_problem(field: EventField, events: Sequence[Mapping[str, Any]]) -> str:
    """Return an error message that lists the events, unless the field names exactly one of them."""
    means_only_event = field.event is None and len(events) == 1
    if means_only_event or field.event in range(len(events)):
        return ""
    if not events:
        return f"the scenario has no events; add a [[{EVENTS}]] table to a scenario file"
    names = [f"[{i}] {_event_text(event)}" for i, event in enumerate(events[:_LISTED_MAX])]
    if len(events) > _LISTED_MAX:
        names.append(f"{len(events) - _LISTED_MAX:,} more")
    problem = f"needs an index, as in {field.key}" if field.event is None else "no such event"
    return f"{problem}; the scenario has {counted(len(events), 'event')}: {joined(names)}"


def _event_text(event: Mapping[str, Any]) -> str:
    forms = {"do": "{}", "who": "{}", "at_ms": "at {} ms", "every_ms": "every {} ms"}
    values = {name: show(event[name]).strip('"') for name in forms if name in event}
    return " ".join(forms[name].format(value) for name, value in values.items())
