"""Restores the values that presets had before they were corrected."""

from collections.abc import Mapping
from functools import cache
from typing import Any

from raftfast.scenarios.loading.layers import merge_layers
from raftfast.scenarios.preset import packaged_toml
from raftfast.scenarios.systems import settings
from raftfast.scenarios.values.user_values import SETTINGS, Layer
from .versions import is_before


@cache
def earlier_values(name: str, since: str = "") -> list[dict[str, Any]]:
    """Return the values that each correction of a preset replaced, latest correction first.

    Each entry maps dotted keys to their previous values, with None for a key that was unset. If the
    setting declarations changed, the key "settings" holds the previous declarations. The
    corrections that the version `since` already had are left out.
    """
    changes = []
    for corrected in packaged_toml("earlier/presets.toml")["corrected"]:
        if not is_before(since, corrected.pop("release")):
            break
        if values := _replaced_values(name, corrected):
            changes.append(values)
    return changes


def _replaced_values(name: str, correction: dict[str, Any]) -> dict[str, Any]:
    """Return the values of a preset that one entry of presets.toml replaced."""
    declarations = correction.pop("settings", ())
    values: dict[str, Any] = {}
    for key, replaced in correction.items():
        for value, *presets in replaced:
            if name in presets:
                values[key] = None if value == "unset" else value
    for declared in declarations:
        if name in declared.pop("presets"):
            values["settings"] = declared
            break
    return values


def before_correction(layer: Layer, replaced: Mapping[str, Any]) -> Layer:
    """Return a preset's layer as it was before a correction, by restoring the replaced values."""
    merged = merge_layers([layer, Layer(layer.source, layer.folder, replaced)])
    values = {key: value for key, value in merged.values.items() if key in merged}
    if SETTINGS in replaced:
        values[SETTINGS] = settings.read(replaced[SETTINGS], layer.source)
    values = {key: value for key, value in values.items() if value is not None}
    return Layer(layer.source, layer.folder, values)
