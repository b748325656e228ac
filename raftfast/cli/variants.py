"""Builds the scenarios for `raftfast compare`, from their names or as variants of one scenario."""

from __future__ import annotations

import itertools
import math
import os
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

from .._util.toml import inline
from ..comparisons.strategies import listed
from ..errors import InputError
from ..scenarios.faults import with_same_fault
from ..scenarios.layers import split_override
from ..scenarios.named_strategies import NAMED_FORMULA
from ..scenarios.preset import full_name, is_file, label as preset_label
from ..scenarios.short_keys import full_key, short_name
from ..sweeps.storage.database import is_database
from .messages import advise_once
from .scenario_options import ScenarioSource

if TYPE_CHECKING:
    from ..scenarios.scenario import Scenario
    from ..sweeps.specs.axes import Axis

_VARIANTS_MAX = 10_000
_FIELDS = {"preset": "preset", "file": "path", "under": "builtin", "strategy": "strategy"}
_OPTION, _ARGUMENTS = "--strategy", "compare"
_OWN = "its own"
"""A placeholder for the unchanged scenario in a list of strategies to compare."""


@dataclass(frozen=True)
class Variant:
    """A scenario to compare.

    Attributes:
        keys: The keys that vary, each with the option that supplied its value.
        label: A shorter name for tables, or an empty string.
    """

    name: str
    source: ScenarioSource
    keys: Mapping[str, str | None] = field(default_factory=dict, hash=False)
    label: str = ""

    def load(self) -> Scenario:
        """Load the scenario. If a varied value is invalid, the InputError names the option that
        supplied it."""
        try:
            return self.source.load(warns=False)
        except InputError as error:
            for key, option in self.keys.items():
                is_same = error.key and (error.key.startswith(key) or key.startswith(error.key))
                if error.source == "-p" and is_same:
                    raise InputError(error.problem, key=error.key, source=option) from None
            raise


def load_all(sides: Sequence[Variant]) -> list[Scenario]:
    """Load the scenarios with a common fault, and warn about events that never happen."""
    scenarios = with_same_fault([side.load() for side in sides])
    for scenario, side in zip(scenarios, sides, strict=True):
        advise_once(f"{side.name}: {warning}" for warning in scenario.late_events)
    return scenarios


def with_strategies(
    strategies: Sequence[str], words: Sequence[str], common: ScenarioSource, axes: Sequence[Axis]
) -> tuple[ScenarioSource, list[Axis]]:
    """Add the values of --strategy to the common arguments or to the axes, and return both."""
    if not strategies:
        return common, [*axes]
    from ..sweeps.specs.axes import Axis

    is_alone = len(words) < 2 and not axes
    chosen = listed(strategies, is_alone=is_alone, has_own=_has_strategy(words, common))
    names = [_OWN if name is None else name for name in chosen]
    if len(names) == 1:
        return replace(common, strategy=names[0]), [*axes]
    return common, [*axes, Axis(("strategy",), (names,), _OPTION)]


def _has_strategy(words: Sequence[str], common: ScenarioSource) -> bool:
    with suppress(InputError):  # If the error matters, loading the variants reports it.
        source = source_of(words[0], common) if words else common
        return source.describe().has_strategy
    return False


def variants(words: Sequence[str], common: ScenarioSource, axes: Sequence[Axis]) -> list[Variant]:
    """Return the scenarios that the command line describes, in order.

    --file is applied on top of each preset, and each scenario file starts from --preset.
    """
    if not axes:
        if len(words) < 2:
            raise InputError(_too_few(words), key="compare")
        return sides_of(words, common)
    if len(words) > 1 and len({*map(is_file, words)}) == 1:
        from ..sweeps.specs.axes import Axis

        key, names = ("file", words) if is_file(words[0]) else ("preset", [*map(full_name, words)])
        words, axes = (), [Axis((key,), (names,), _ARGUMENTS), *axes]
    _check(words, common, axes)
    source = source_of(words[0], common) if words else common
    options = {axis.keys[0]: axis.source for axis in axes}
    values = ([axis.values(j) for j in range(len(axis))] for axis in axes)
    return [
        _variant(source, {key: value for part in parts for key, value in part.items()}, options)
        for parts in itertools.product(*values)
    ]


def sides_of(words: Sequence[str], common: ScenarioSource) -> list[Variant]:
    """Return the scenarios that `words` names, or the common scenario if `words` is empty."""
    if words:
        return [Variant(preset_label(word), source_of(word, common)) for word in words]
    return [Variant(common.path or common.preset or "the default scenario", common)]


def _too_few(words: Sequence[str]) -> str:
    if not words:
        return "give at least two presets or scenario files, or vary a key with -L KEY=A,B"
    if is_database(words[0]):
        return f"{words[0]}: is a results file; to compare its points, add --by KEY"
    return f"{words[0]}: add another preset or scenario file, or vary a key with -L KEY=A,B"


def source_of(word: str, common: ScenarioSource) -> ScenarioSource:
    """Return the preset or file called `word`, combined with the common arguments."""
    if is_file(word):
        if is_database(word):
            raise InputError("is a results file; give it alone, with --by KEY", source=word)
        if common.path is not None:
            raise InputError(f"applies to presets, and {word} is a file", key="--file")
        return replace(common, path=word)
    if common.preset is not None:
        raise InputError(f"applies to scenario files, and {word} is a preset", key="--preset")
    return replace(common, preset=full_name(word))


def _check(words: Sequence[str], common: ScenarioSource, axes: Sequence[Axis]) -> None:
    if len(words) > 1:
        problem = "varies one scenario, several presets or several files, but not a mixture"
        raise InputError(problem, key=axes[0].source)
    keys = [key for axis in axes for key in axis.keys]
    if sum(map(len, axes)) == len(axes):
        raise InputError(
            "has one value; must have at least two, such as A,B", key=keys[0], source=axes[0].source
        )
    overridden = {split_override(text)[0] for text in common.overrides}
    for axis in axes:
        (key,) = axis.keys
        problem = ""
        if key == "seed":
            problem = "must be the same for all scenarios; set it with -s"
        elif keys.count(key) > 1:
            problem = "given twice"
        elif key in overridden:
            problem = "cannot be combined with -p for the same key"
        if problem:
            raise InputError(problem, key=key, source=axis.source)
    if (count := math.prod(map(len, axes))) > _VARIANTS_MAX:
        problem = f"gives {count:,} scenarios; for more than {_VARIANTS_MAX:,}, use raftfast sweep"
        raise InputError(problem, key=axes[-1].source)


def _variant(
    common: ScenarioSource, values: dict[str, Any], options: Mapping[str, str | None]
) -> Variant:
    source = common
    for key, value in values.items():
        if key in _FIELDS and value != _OWN:
            if getattr(common, _FIELDS[key]) is not None:
                raise InputError("already given; remove one of the two", key=key, source="-L")
            changes: dict[str, Any] = {_FIELDS[key]: str(value)}
            source = replace(source, **changes)
    if source.strategy != common.strategy:
        # Drop a formula given with -p, because it belongs to the unchanged scenario only.
        kept = (x for x in source.overrides if split_override(x)[0] != "timeouts.formula")
        source = replace(source, overrides=tuple(kept))
    own = {key: value for key, value in values.items() if key not in _FIELDS}
    added = tuple(f"{key}={inline(value)}" for key, value in own.items())
    source = replace(source, overrides=(*source.overrides, *added))
    name = ", ".join(f"{key}={_text(value)}" for key, value in values.items())
    label = ", ".join(f"{short_name(key)}={_text(x)}" for key, x in values.items())
    if [*values] == ["strategy"]:
        scenario = common.path or common.preset or "default"
        name = label = scenario if values["strategy"] == _OWN else _strategy(values["strategy"])
    varied = {
        key: option
        for key, option in options.items()
        if key in own or key == "strategy" or option == _ARGUMENTS
    }
    return Variant(name, source, varied, label)


def _strategy(value: Any) -> str:
    """Return the name in NAME=FORMULA, or else the whole value."""
    match = NAMED_FORMULA.fullmatch(str(value))
    return match["name"] if match else _text(value)


def _text(value: Any) -> str:
    """Return a value as the user would type it, with paths relative to the working directory."""
    from ..comparisons.sweep_points import text_of

    here = f"{Path.cwd()}{os.sep}"
    return text_of(value).replace(here, "")


def named(reference: str | None, sides: Sequence[Variant]) -> str | None:
    """Return the full name of the reference. If only one key varies, the user may give just its
    value."""
    names = [side.name for side in sides]
    key, _, value = (reference or "").rpartition("=")
    wanted = f"{full_key(key)}={preset_label(value)}"
    ends = [name for name in names if f"={name}".endswith(wanted) and ", " not in name]
    return ends[0] if reference not in names and len(ends) == 1 else reference
