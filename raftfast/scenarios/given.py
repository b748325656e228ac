"""The values that files, presets and options give for a scenario, and where each is from."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import PurePath
from typing import Any

from .._util.error_messages import show
from ..errors import InputError

SETTINGS = "settings"


@dataclass(frozen=True, eq=False)
class Layer:
    """Values by dotted key as written, the source that errors name, and the folder of their files.

    `settings` describes the keys for the settings of a system.

    The folder of a spec from a results file is a `PurePath`, not a `Path`: no file is read there.
    """

    source: str | None
    folder: PurePath
    values: Mapping[str, object]


@dataclass(frozen=True)
class Given:
    """Merged layers: for every key the value of the highest layer that gives it.

    `rank` has the index of that layer in `layers`. Layer 0 has the defaults that are distributions;
    the others are in the structs. Of keys that exclude each other, only the highest is left.
    `replaced` has the values that a strategy or a detector had to replace, and `set_by` the
    setting that the user gave for a key.
    """

    layers: tuple[Layer, ...]
    values: Mapping[str, object]
    rank: Mapping[str, int]
    replaced: Mapping[str, object] = field(default_factory=dict)
    set_by: Mapping[str, str] = field(default_factory=dict)

    def __setstate__(self, state: dict[str, Any]) -> None:
        vars(self).update({"replaced": {}, "set_by": {}, **state})  # 0.2.0 pickled neither.

    def __contains__(self, key: str) -> bool:
        """Return whether a file, a preset or an option gives the key."""
        return self.rank.get(key, 0) > 0

    def layer(self, key: str) -> Layer:
        """Return the layer that gives the value of a key; layer 0 for a default."""
        return self.layers[self.rank.get(key, 0)]

    @property
    def declared(self) -> Mapping[str, Any]:
        """The `Setting` of each name that the preset declares; empty without any."""
        return self.values.get(SETTINGS, {})  # type: ignore[return-value]

    def error(self, problem: str, *keys: str, part: tuple[str, object] | None = None) -> InputError:
        """Return an error about a combination of keys.

        It names the key from the highest layer, which the user probably changed last, or the first
        of several. `part` is the path and value of the wrong part of the first key, for instance
        ("[0].from", 7) for the links.
        """
        key = max(keys, key=lambda key: self.rank.get(key, 0))
        at, value = key, self.values.get(key)
        if part and key == keys[0]:
            at, value = key + part[0], part[1]
        shown = "" if value is None else f"value {show(value)}: "
        return InputError(shown + problem, key=at, source=self.layer(key).source)
