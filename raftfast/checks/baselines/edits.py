"""Describes the edits of a scenario since a baseline, in terms of the real system's settings."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import PurePath
from typing import Any

from raftfast.errors import InputError
from raftfast.scenarios.loading.layers import merge_layers
from raftfast.scenarios.scenario import Scenario
from raftfast.scenarios.schema import EVENTS, FORMULA, PARAMETERS, STRATEGY, Timeouts
from raftfast.scenarios.strategies.named_strategies import timeouts_strategy_name
from raftfast.scenarios.systems.setting_values import in_force
from raftfast.scenarios.values.user_values import SETTINGS, Layer
from raftfast.scenarios.variations.shared_faults import fault_of
from raftfast.sweeps.specs.key_changes import KeyChange
from .record import SAMPLE_KEYS, Record, key_differences, record_differences

_UNIFORM = "uniform"
_LAYOUT_KEYS = ("cluster.nodes", "cluster.witnesses", "cluster.learners", "network.places")
_FAULT_KEYS = (EVENTS, "cluster.leader", "stop.duration_ms")


def describe_changes(
    scenario: Scenario, before: Record, changes: Iterable[KeyChange | str]
) -> Iterator[tuple[str, str]]:
    """Yield each changed key with a description such as "election-timeout 1000 -> 500".

    If a changed setting of the real system, such as etcd's election-timeout, determines some keys,
    the setting is named instead of those keys. Other keys that follow from an edit are omitted too.
    """
    changes = list(changes)
    keys = [change.key for change in changes if isinstance(change, KeyChange) and not change.note]
    following = _following_keys(scenario, before, keys)
    edits = [one for one in changes if isinstance(one, str) or one.key not in following]
    old_name, new_name = _strategy_name(before.scenario), scenario.strategy or _UNIFORM
    for key, text in _described(scenario, before, scenario.given_settings, edits):
        is_renamed = key == STRATEGY and key in keys and old_name != new_name
        yield key, f"strategy {old_name} -> {new_name}" if is_renamed else text


def _following_keys(scenario: Scenario, before: Record, changed: Sequence[str]) -> set[str]:
    """Return the changed keys that get their old values back if another edit is undone."""
    edited = [key for key in changed if key not in SAMPLE_KEYS]
    if len(edited) < 2:
        return set()
    following: set[str] = set()
    if STRATEGY in edited and _strategy_name(before.scenario) != (scenario.strategy or _UNIFORM):
        following.update(key for key in changed if key.startswith((FORMULA, PARAMETERS)))
    if fault_of(scenario) and any(key in _LAYOUT_KEYS for key in edited):
        following.update(_FAULT_KEYS)  # A built-in fault is made for the cluster's servers.
    # A key that the user states is the likelier cause, and a strategy sets the most other keys.
    for cause in sorted(edited, key=lambda key: (not scenario.is_given(key), key != STRATEGY)):
        if cause in following:
            continue
        old_value = before.scenario.get(cause)
        if cause == STRATEGY:
            old_value = old_value or before.scenario.get(FORMULA) or _UNIFORM
        with suppress(InputError):  # A baseline has only a hash of a file or of code.
            undone = scenario.replace(**{cause: old_value})
            remaining = {change.key for change in key_differences(undone, before)}
            following |= set(edited) - remaining - {cause}
    return following


def _strategy_name(stored: Mapping[str, Any]) -> str:
    timeouts = Timeouts(strategy=stored.get(STRATEGY), formula=stored.get(FORMULA))
    return timeouts_strategy_name(timeouts) or _UNIFORM


def describe_edits(before: Record, after: Record, scenario: Scenario | None) -> list[str]:
    """Describe how two records differ. Only a `scenario` of the same system knows its settings."""
    changes = record_differences(before, after)
    if scenario is None or not changes:
        return [_change_text(change) for change in changes]
    settings = _recorded_settings(scenario, after)
    return [text for _, text in _described(scenario, before, settings, changes)]


def _described(
    scenario: Scenario,
    before: Record,
    settings: Mapping[str, float],
    changes: Iterable[KeyChange | str],
) -> Iterator[tuple[str, str]]:
    old_settings = _recorded_settings(scenario, before)
    changed = {name: new for name, new in settings.items() if new != old_settings.get(name, new)}
    for name, new in changed.items():
        yield f"{SETTINGS}.{name}", f"{name} {old_settings[name]:.10g} -> {new:.10g}"
    explained_keys = _derived_keys(scenario) if changed else set()
    for change in changes:
        if isinstance(change, str):  # This is a whole clause, such as one on a strategy's code.
            yield STRATEGY, change
        elif change.key not in explained_keys:
            yield change.key, _change_text(change)


def _change_text(change: KeyChange) -> str:
    # Long values are truncated, so two different values may look the same.
    looks_same = change.before == change.after
    how = "changed" if looks_same else f"{change.before} -> {change.after}"
    note = f" ({change.note})" if change.note else ""
    changed_part = f"{change.key}{change.field}"  # Such as scenario.event[1].for_ms
    return f"{changed_part} {how}{note}"


def _derived_keys(scenario: Scenario) -> set[str]:
    """Return the keys whose values follow from the settings of the real system."""
    declared = scenario.declared_settings
    keys = {key for name in scenario.settings for key in declared[name].sets}
    defaults = {key for name in scenario.settings for key in declared[name].defaults}
    return keys | {key for key in defaults if not scenario.is_given(key)}


def _recorded_settings(scenario: Scenario, record: Record) -> dict[str, float]:
    """Return the values of a scenario's settings that the keys of a record imply."""
    values = {key: record.scenario[key] for key in _derived_keys(scenario) & record.scenario.keys()}
    layer = Layer(None, PurePath(), {**values, SETTINGS: scenario.declared_settings})
    try:
        return in_force(merge_layers([layer]))
    except InputError:  # The scenario sets the keys of some setting directly.
        return {}
