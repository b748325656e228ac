"""Describes the edits of a scenario since a baseline, in terms of the real system's settings."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from pathlib import PurePath

from raftfast.errors import InputError
from raftfast.scenarios.loading.layers import merge_layers
from raftfast.scenarios.scenario import Scenario
from raftfast.scenarios.schema import STRATEGY
from raftfast.scenarios.systems.setting_values import in_force
from raftfast.scenarios.values.user_values import SETTINGS, Layer
from raftfast.sweeps.specs.key_changes import KeyChange
from .record import Record, record_differences


def describe_changes(
    scenario: Scenario, before: Record, changes: Iterable[KeyChange | str]
) -> Iterator[tuple[str, str]]:
    """Yield each changed key with a description such as "election-timeout 1000 -> 500".

    If a changed setting of the real system, such as etcd's election-timeout, determines some keys,
    the setting is named instead of those keys.
    """
    return _described(scenario, before, scenario.given_settings, changes)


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
