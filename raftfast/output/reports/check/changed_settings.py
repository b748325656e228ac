"""Describes the changes since a baseline in terms of the real system's settings."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import PurePath
from typing import TYPE_CHECKING

from raftfast.errors import InputError
from raftfast.scenarios.loading.layers import merge_layers
from raftfast.scenarios.systems.setting_values import in_force
from raftfast.scenarios.values.user_values import SETTINGS, Layer
from raftfast.sweeps.specs.key_changes import KeyChange

if TYPE_CHECKING:
    from raftfast.checks.baselines.record import Record
    from raftfast.scenarios.scenario import Scenario


def changed_settings(
    scenario: Scenario, before: Record, changes: Iterable[KeyChange | str]
) -> tuple[dict[str, tuple[float, float]], list[KeyChange | str]]:
    """Return the old and new value of each changed setting, and the changes of other keys."""
    declared = scenario.declared_settings
    derived_keys = {key for name in scenario.settings for key in declared[name].sets}
    defaults = {key for name in scenario.settings for key in declared[name].defaults}
    derived_keys |= {key for key in defaults if not scenario.is_given(key)}
    values = {key: before.scenario[key] for key in derived_keys & before.scenario.keys()}
    try:
        old_values = in_force(
            merge_layers([Layer(None, PurePath(), {**values, SETTINGS: declared})])
        )
    except InputError:  # The scenario sets the keys of some setting directly.
        return {}, list(changes)
    settings = {
        name: (old_values[name], value)
        for name, value in scenario.given_settings.items()
        if value != old_values.get(name, value)
    }
    if not settings:
        return {}, list(changes)
    others = [
        change for change in changes if isinstance(change, str) or change.key not in derived_keys
    ]
    return settings, others
