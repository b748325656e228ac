"""Builds the simulated sides of a comparison, for the command and for Python alike.

A *base* is a preset, a scenario file or a scenario. Each base is one side, unless strategies or
lists of values make several variants of it.
"""

import itertools
import math
import os
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from raftfast._util.arguments import is_command
from raftfast._util.toml import inline
from raftfast.errors import InputError
from raftfast.scenarios.faults import builtin
from raftfast.scenarios.keys.short_keys import full_key, short_name
from raftfast.scenarios.loading.layers import split_override
from raftfast.scenarios.preset import full_name, is_file, label as preset_label
from raftfast.scenarios.scenario import Scenario
from raftfast.scenarios.schema import FORMULA
from raftfast.scenarios.source import Source
from raftfast.scenarios.strategies.named_strategies import NAMED_FORMULA, is_rules_only
from raftfast.sweeps.specs.axes import Axis
from raftfast.sweeps.storage.database import is_database
lazy from raftfast.scenarios.strategies.strategy_code import load_strategy
from .strategies import is_strategy, strategies_to_run
from .sweep_points import command_line_value, value_label

_VARIANTS_MAX = 10_000
_FIELDS = {"preset": "preset", "file": "path", "under": "builtin", "strategy": "strategy"}
"""The field of a `Source` that each of these keys sets. Other keys become overrides."""
_STRATEGIES = "--strategy"
_UNCHANGED = "its own"
"""A placeholder for the unchanged scenario in a list of strategies to compare."""


class KeyLabel(str):
    """A label such as "nodes=3, loss=0.1". `values` has the text of each key, by its short name."""

    values: Mapping[str, str]

    @classmethod
    def of(cls, texts: Mapping[str, str]) -> KeyLabel:
        """Return the label for some full keys, each with its `command_line_value`."""
        values = {short_name(key): value_label(key, text) for key, text in texts.items()}
        label = cls(", ".join(f"{key}={text}" for key, text in values.items()))
        label.values = values
        return label


@dataclass(frozen=True)
class Variant[AnySource: Source]:
    """A scenario to compare.

    Attributes:
        name: The name in JSON and CSV. It is empty for a scenario that has no name.
        label: A shorter name for tables, or an empty string.
        varied: The keys in which the variants differ.
        values: The text of each key that a list varies, and the name of the base among several.
    """

    name: str
    source: AnySource
    scenario: Scenario
    label: str = ""
    varied: tuple[str, ...] = ()
    values: Mapping[str, str] = field(default_factory=dict)


def build_sides[AnySource: Source](
    items: Sequence[Any], common: AnySource, axes: Sequence[Axis], strategies: Sequence[Any] = ()
) -> list[Variant[AnySource]]:
    """Return the sides in order. `items` are bases and strategies, and `common` applies to all."""
    bases = [item for item in items if not is_strategy(item)]
    positional = [item for item in items if is_strategy(item)]
    is_simple_pair = len(items) == 2 and not strategies and not axes
    is_strategy_first = is_simple_pair and bool(bases) and is_strategy(items[0])
    if positional or strategies:
        is_alone = len(bases) < 2 and not axes
        has_strategy = _has_strategy(bases, common)
        chosen = strategies_to_run(
            [*positional, *strategies], is_alone=is_alone, has_strategy=has_strategy
        )
        if len(chosen) == 1:
            common = replace(common, strategy=chosen[0])
        else:
            names = [_UNCHANGED if strategy is None else strategy for strategy in chosen]
            axes = [*axes, Axis(("strategy",), (names,), _STRATEGIES)]
    sides = variants(bases, common, axes)
    if is_strategy_first and len(sides) == 2:
        sides.reverse()  # The first argument is the reference.
    return sides


def variants[AnySource: Source](
    bases: Sequence[Any], common: AnySource, axes: Sequence[Axis]
) -> list[Variant[AnySource]]:
    """Return each base with each combination of the axes' values.

    Without a base, `common` alone describes the scenario. Otherwise, its file is applied on top of
    each preset, and each scenario file starts from its preset.
    """
    if not axes:
        return [_unvaried(base, common) for base in bases or [None]]
    _check(bases, common, axes)
    values_by_axis = []
    for axis in axes:
        values_by_axis.append([axis.values(i) for i in range(len(axis))])
    options = {axis.keys[0]: axis.source for axis in axes}
    sides = []
    names = [_base_name(base) for base in bases]
    for number, base in enumerate(bases or [None], 1):
        source = _base_source(base, common)
        origin = {}
        if len(bases) > 1:
            name = _base_name(base)
            origin[_kind(base)] = name if name and names.count(name) == 1 else f"side {number}"
        for parts in itertools.product(*values_by_axis):
            values = {key: value for part in parts for key, value in part.items()}
            sides.append(_variant(source, origin, values, options))
    if len({side.label for side in sides}) < len(sides):  # Two formulas share a name.
        return [replace(side, label="") for side in sides]
    return sides


def _has_strategy(bases: Sequence[Any], common: Source) -> bool:
    first = bases[0] if bases else None
    with suppress(InputError):  # If the error matters, building the variants reports it.
        return _base_source(first, common).describe().has_strategy
    return False


def _base_source[AnySource: Source](base: Any, common: AnySource) -> AnySource:
    if base is None:
        return common
    if not isinstance(base, str) or builtin.is_builtin(base):
        return replace(common, given=base)
    if is_file(base):
        if is_database(base):
            raise InputError("is a results file; give it alone, with --by KEY", source=base)
        if common.path is not None:
            raise InputError(f"applies to presets, and {base} is a file", key="--file")
        return replace(common, path=base)
    if common.preset is not None:
        raise InputError(f"applies to scenario files, and {base} is a preset", key="--preset")
    return replace(common, preset=full_name(base))


def _kind(base: Any) -> str:
    """Return the key by which several bases of this kind vary."""
    if isinstance(base, os.PathLike):
        return "file"
    if not isinstance(base, str) or builtin.is_builtin(base):
        return "scenario"
    return "file" if is_file(base) else "preset"


def _base_name(base: Any) -> str:
    if isinstance(base, str | os.PathLike):
        return preset_label(os.fspath(base))
    return "" if base is None else Scenario.of(base).name


def _unvaried[AnySource: Source](base: Any, common: AnySource) -> Variant[AnySource]:
    source = _base_source(base, common)
    scenario = source.build()
    if base is None:
        return Variant(common.path or common.preset or "the default scenario", source, scenario)
    name = _base_name(base) if isinstance(base, str | os.PathLike) else scenario.name
    return Variant(name, source, scenario)


def _check(bases: Sequence[Any], common: Source, axes: Sequence[Axis]) -> None:
    if len({_kind(base) for base in bases}) > 1:
        problem = "varies one scenario, several presets or several files, but not a mixture"
        raise InputError(problem, key=axes[0].source)
    keys = [key for axis in axes for key in axis.keys]
    count = max(1, len(bases)) * math.prod(len(axis) for axis in axes)
    if count == 1:
        problem = "has one value; must have at least two, such as A,B"
        raise InputError(problem, key=keys[0], source=axes[0].source)
    overridden = {split_override(text)[0] for text in common.overrides}
    keywords = {full_key(name) for name in common.keys}
    for axis in axes:
        (key,) = axis.keys
        problem = ""
        if key == "seed":
            problem = "must be the same for all scenarios; set it with -s"
        elif keys.count(key) > 1:
            problem = "given twice"
        elif key in overridden:
            problem = "cannot be combined with -p for the same key"
        elif key in keywords:
            problem = "cannot be combined with an argument for the same key"
        if problem:
            raise InputError(problem, key=key, source=axis.source)
    if count > _VARIANTS_MAX:
        problem = f"gives {count:,} scenarios; for more than {_VARIANTS_MAX:,}, use raftfast sweep"
        raise InputError(problem, key=axes[-1].source)


def _variant[AnySource: Source](
    base: AnySource,
    origin: Mapping[str, str],
    values: Mapping[str, Any],
    options: Mapping[str, str | None],
) -> Variant[AnySource]:
    """Return a base with one value of each axis. `origin` names the base if there are several."""
    source = base
    for key, value in values.items():
        source = _with_value(source, key, value, options[key])
    # A preset, file or built-in scenario replaces the whole scenario, so it does not count as a
    # varied key.
    varied = [key for key in values if key == "strategy" or key not in _FIELDS]
    scenario = _build_scenario(source, {key: options[key] for key in varied})
    texts = dict(origin) | {key: _text(value, scenario) for key, value in values.items()}
    name = ", ".join(f"{key}={text}" for key, text in texts.items())
    label: str = KeyLabel.of(texts)
    if list(texts) == ["strategy"]:
        name = label = _strategy_name(values["strategy"], base, scenario)
    return Variant(
        name=name,
        source=source,
        scenario=scenario,
        label=label,
        varied=(*origin, *varied),
        values=texts,
    )


def _with_value[AnySource: Source](
    source: AnySource, key: str, value: Any, option: str | None
) -> AnySource:
    if key not in _FIELDS:
        return replace(source, overrides=(*source.overrides, f"{key}={inline(value)}"))
    if value == _UNCHANGED:
        return source
    if getattr(source, _FIELDS[key]) is not None:
        raise InputError("already given; remove one of the two", key=key, source=option)
    if key == "strategy":
        return _with_strategy(source, value)
    changes: dict[str, Any] = {_FIELDS[key]: str(value)}
    return replace(source, **changes)


def _with_strategy[AnySource: Source](source: AnySource, strategy: Any) -> AnySource:
    """Set a strategy. A formula among the keys applies only to sides without other timeouts."""
    if isinstance(strategy, int | float):
        strategy = str(strategy)  # A constant is a formula, too.
    reference, _ = load_strategy(strategy)
    if is_rules_only(reference):
        return replace(source, strategy=strategy)
    overrides = [text for text in source.overrides if split_override(text)[0] != FORMULA]
    keys = {name: value for name, value in source.keys.items() if full_key(name) != FORMULA}
    return replace(source, strategy=strategy, overrides=tuple(overrides), keys=keys)


def _build_scenario(source: Source, options: Mapping[str, str | None]) -> Scenario:
    """Build a scenario. The error of a varied value names the option that supplied it."""
    try:
        return source.build()
    except InputError as error:
        for key, option in options.items():
            overlaps = error.key and (error.key.startswith(key) or key.startswith(error.key))
            if error.source == "-p" and overlaps:
                raise InputError(error.problem, key=error.key, source=option) from None
        raise


def _strategy_name(strategy: Any, base: Source, scenario: Scenario) -> str:
    if strategy == _UNCHANGED:
        return _unchanged_name(base, scenario) or "default"
    if not is_command():
        return str(scenario.strategy)  # Only the command keeps the spelling that was typed.
    match = NAMED_FORMULA.fullmatch(str(strategy))
    return match["name"] if match else _text(strategy, scenario)


def _unchanged_name(base: Source, scenario: Scenario) -> str | None:
    if base.given is None:
        return base.path or full_name(base.preset or "")
    if isinstance(base.given, str | os.PathLike):
        return _base_name(base.given)
    return scenario.name


def _text(value: Any, scenario: Scenario) -> str:
    """Return a value as the user would type it, with paths relative to the working directory."""
    if not isinstance(value, str) and is_strategy(value):
        return str(scenario.strategy)
    return command_line_value(value).replace(f"{Path.cwd()}{os.sep}", "")


def full_reference(reference: str, names: Sequence[str]) -> str:
    """Return the name of the reference. If only one key varies, its value alone is enough."""
    if reference in names:
        return reference
    key, _, value = reference.rpartition("=")
    ending = f"{full_key(key)}={preset_label(value)}"
    single_key_names = [name for name in names if ", " not in name]
    # The added "=" lets a name without a key, such as that of a strategy, match too.
    matches = [name for name in single_key_names if f"={name}".endswith(ending)]
    for name in names:
        name_key, _, text = name.partition("=")
        is_label = value_label(name_key, text) == value and full_key(key) in ("", name_key)
        if is_label and name not in matches:
            matches.append(name)
    return matches[0] if len(matches) == 1 else reference
