"""`Scenario`: a validated description of what to simulate."""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Any

from .._util import toml
from .._util.error_messages import Origin
from .._util.plain_data import plain_data
from ..errors import InputError
from . import builtin, consistency, named_strategies, rules, settings
from .caveats import CONDITIONS, late_events, limits_of_connections, spared_favourite
from .given import SETTINGS, Layer
from .layers import flatten, from_keys, from_overrides, merge_layers, nested, read_toml
from .preset import (
    SOURCE_PREFIX,
    describe,
    earlier_values,
    full_name,
    is_file,
    is_preset,
    load as load_preset,
)
from .range_parts import PART_KEYS, part_of, range_of
from .schema import FORMULA, PARAMETERS, RECORDS, STRATEGY, TABLES, dotted
from .settings import Setting
from .simulated import Simulated
from .timer_policies import POLICIES

if TYPE_CHECKING:
    from .strategy_code import Code

_REPLACED = "replace"
TOP_TABLES = tuple(table for table in TABLES if table and "." not in table)


@dataclass(frozen=True, repr=False)
class Scenario(Simulated):
    """A validated scenario. It is immutable, picklable and hashable.

    Create a scenario with `load`, `from_dict` or `preset`. Each table of a scenario file is an
    attribute, and each key is an attribute of its table, with the default filled in. Ranges are
    tuples (low, high). Two scenarios are equal if all of these values are equal. `Simulated` lists
    the tables.

    Attributes:
        name: The name to show in reports.
        trials: The number of trials to simulate.

    Example:
        >>> Scenario.preset("etcd").replace(nodes=3).cluster.nodes
        3
    """

    name: str
    trials: int
    _resolved: rules.Resolved = field(compare=False)

    @classmethod
    def load(
        cls,
        path: str | os.PathLike[str],
        overrides: Sequence[str] = (),
        preset: str | None = None,
    ) -> Scenario:
        """Read a scenario from a TOML file.

        Args:
            path: The scenario file. File names inside it are relative to its folder.
            overrides: "KEY=VALUE" strings, as for -p, which override values in the file. File names
                in them are relative to the working directory.
            preset: The name of a preset to use instead of the file's own preset. It supplies the
                keys that the file does not set.

        Raises:
            InputError: The file cannot be read, or the scenario is invalid.
        """
        if is_preset(os.fspath(path)):  # Add "./", so that the file is not taken for a preset.
            path = f"./{os.fspath(path)}"
        source = os.fspath(path)
        tables = read_toml(path)
        base: tuple[Layer, ...] = ()
        if preset is not None:
            tables.pop("preset", None)
            base = preset_layers(preset)
        folder = Path(os.path.abspath(path)).parent
        with settings.of_preset(preset):
            layers = (*base, *table_layers(tables, source, folder))
        return cls.from_layers(_with_overrides(layers, overrides))

    @classmethod
    def from_dict(
        cls,
        tables: Mapping[str, Any],
        *,
        source: str | None = None,
        folder: str | os.PathLike[str] = ".",
        overrides: Sequence[str] = (),
    ) -> Scenario:
        """Create a scenario from a dict with the same structure as a scenario file.

        Args:
            tables: The tables of the scenario. They can include `preset` and dotted keys such as
                "cluster.nodes". Missing keys get their defaults.
            source: The name of the input in error messages.
            folder: The base folder for relative file names in `tables`.
            overrides: "KEY=VALUE" strings, as for -p, which override values in `tables`.

        Raises:
            InputError: The scenario is invalid.
        """
        layers = table_layers(plain_data(tables), source, Path(os.path.abspath(folder)))
        return cls.from_layers(_with_overrides(layers, overrides))

    @classmethod
    def from_layers(
        cls,
        layers: Iterable[Layer],
        parsed_files: rules.ParsedFiles | None = None,
        like: Scenario | None = None,
        codes: Mapping[str, Code] | None = None,
    ) -> Scenario:
        """Create a scenario by merging layers, lowest first, on top of the defaults.

        The files, parsed values and loaded strategies of the similar scenario `like` are reused.
        """
        before = None if like is None else like._resolved
        resolved = rules.resolve(layers, parsed_files, before, codes)
        top = resolved.structs[""]
        tables = {name: resolved.structs[name] for name in TOP_TABLES}
        return cls(name=top.name, seed=top.seed, trials=top.trials, **tables, _resolved=resolved)

    @classmethod
    def preset(cls, name: str, overrides: Sequence[str] = ()) -> Scenario:
        """Create a scenario from a preset.

        Args:
            name: The name of the preset, such as "etcd-3.5".
            overrides: "KEY=VALUE" strings, as for -p, which override the preset's values.

        Raises:
            InputError: The name is unknown, or an override is invalid.
        """
        return cls.from_layers(_with_overrides(preset_layers(name), overrides))

    @classmethod
    def of(
        cls,
        given: Scenario | str | os.PathLike[str] | Mapping[str, Any] | None,
        under: str | None = None,
        **keys: Any,
    ) -> Scenario:
        """Convert any supported description of a scenario to a `Scenario`.

        Args:
            given: A `Scenario`, the name of a preset or a built-in scenario, the path of a scenario
                file, or a dict of tables. None stands for the defaults.
            under: A built-in scenario to apply, such as "rolling-restart".
            **keys: Values to change, as for `replace`. They also override the built-in scenario.

        Returns:
            The validated scenario. Without further arguments, a `Scenario` is returned unchanged.

        Raises:
            InputError: The preset or file is not found, or the scenario is invalid.
        """
        if under is None and builtin.is_name(given):
            given, under = None, str(given)
        if keys:
            changed = cls.of(keys.pop("preset", None) if given is None else given).replace(**keys)
            # A built-in scenario is adapted to the changed cluster.
            return changed if under is None else changed.under(under).replace(**keys)
        if under is not None:
            return cls.of(given).under(under)
        if isinstance(given, Scenario):
            return given
        if isinstance(given, str) and not is_file(given):
            return cls.preset(given)
        if isinstance(given, str | os.PathLike):
            return cls.load(given)
        return cls.from_dict({} if given is None else given)

    def under(self, name: str, overrides: Sequence[str] = ()) -> Scenario:
        """Apply a built-in scenario to this cluster.

        Args:
            name: The name of the built-in scenario, such as "rolling-restart".
            overrides: "KEY=VALUE" strings, as for -p, which are applied afterwards.

        Returns:
            A new scenario with the faults of the built-in scenario.

        Raises:
            InputError: The name is unknown, the cluster is too small, or an override is invalid.
        """
        tables = builtin.tables(name, self.cluster, self.timeouts.scaled_ms[1])
        over = table_layers(tables, f"scenario {name}", Path())
        return self._over((*over, *from_overrides(overrides)))

    def replace(self, **keys: Any) -> Scenario:
        """Return a copy of the scenario with some values changed.

        Args:
            **keys: The new values, by short name, dotted key or table. A table replaces only the
                keys that it contains. File names are relative to the working directory.

        Raises:
            InputError: The new scenario is invalid.

        Example:
            >>> Scenario.preset("paper").replace(nodes=7, latency=10).cluster.nodes
            7
        """
        formulas = [keys.get("strategy"), keys.get("formula"), self.timeouts.formula]
        keys = settings.keyword_keys(keys, formulas)
        return self.layered(plain_data(keys), source=_REPLACED, folder=".")

    def overridden(self, overrides: Sequence[str]) -> Scenario:
        """Return a copy of the scenario with command-line overrides applied.

        Args:
            overrides: "KEY=VALUE" strings, as for -p.

        Raises:
            InputError: The new scenario is invalid.
        """
        layers = self._resolved.given.layers[1:]
        return self.from_layers(_with_overrides(layers, overrides), like=self)

    def layered(
        self, keys: Mapping[str, Any], *, source: str | None, folder: str | os.PathLike[str]
    ) -> Scenario:
        """Return a copy with `keys` from the file `source` in `folder`, as for `replace`."""
        with settings.of_preset(_preset_of(self._resolved.given.layers)):
            layer = from_keys(keys, source=source, folder=Path(os.path.abspath(folder)))
        return self._over((layer,))

    def with_strategy(self, strategy: object) -> Scenario:
        """Return a copy of the scenario with another timeout strategy.

        Args:
            strategy: A name such as "slots", a formula, a function of a `Draw`, a class with a
                method `timeout_ms(draw)`, an instance of such a class, "FILE.py:NAME", or a
                compiled function with `raftfast.callbacks.SIGNATURE`.

        Raises:
            InputError: The strategy is invalid or cannot be loaded.
        """
        from .strategy_code import loaded

        text, codes = loaded(strategy)
        try:
            return self.layered({STRATEGY: text}, source=None, folder=".").with_code(codes)
        except InputError as error:
            if error.key != STRATEGY:
                raise
            raise InputError(error.problem, key="strategy") from None

    def with_code(self, codes: Mapping[str, Code]) -> Scenario:
        """Return the scenario with its strategy's code attached, if `codes` has its reference."""
        layers = self._resolved.given.layers[1:]
        return self.from_layers(layers, like=self, codes=codes) if codes else self

    @property
    def strategy(self) -> str | None:
        """The name or the formula of the timeout strategy, or None if there is neither."""
        return named_strategies.name_of(self.timeouts)

    @property
    def parameters(self) -> dict[str, Any]:
        """The entries of timeouts.parameters that the strategy uses."""
        pairs = self.timeouts.parameters or ()
        return {name: x for name, x in pairs if consistency.uses_parameter(self.timeouts, name)}

    @property
    def strategy_note(self) -> str | None:
        """A note on how the strategy or the detector interacts with the timer, or None."""
        timer = self.timeouts.timer
        is_own = self.strategy and self.timeouts.strategy not in named_strategies.named()
        if is_own and POLICIES[timer].free_running:
            return (
                f'With timeouts.timer = "{timer}", heartbeats do not restart the timer, so the '
                "strategy only decides how often a follower checks its last contact. To let it "
                "decide when followers time out, set timeouts.timer=redraw."
            )
        return named_strategies.changes(self._resolved.given)

    def with_earlier_presets(self, since: str = "") -> Iterator[Scenario]:
        """Yield this scenario as it would be with each earlier version of its preset or strategy.

        The latest version comes first. Presets older than the raftfast version `since` are omitted.
        """
        yield from self._with_earlier_values(since)
        strategy = named_strategies.named().get(self.timeouts.strategy or "")
        for formula in strategy.earlier_formulas if strategy else ():
            parameters = {f"{PARAMETERS}.{name}": x for name, x in self.parameters.items()}
            earlier = self.replace(
                **{STRATEGY: self.timeouts.strategy, FORMULA: formula}, **parameters
            )
            yield earlier
            yield from earlier._with_earlier_values(since)

    def _with_earlier_values(self, since: str) -> Iterator[Scenario]:
        layers = [*self._resolved.given.layers[1:]]
        name = _preset_of(layers)
        for replaced in earlier_values(name, since) if name else ():
            layers = [_before_correction(x, replaced) if is_preset(x.source) else x for x in layers]
            # Skip a version whose old values conflict with the current values.
            with suppress(InputError):
                yield self.from_layers(layers, like=self)

    def check_effects(self) -> None:
        """Raise InputError if a key was set but has no effect."""
        for error in self.without_effect():
            raise error

    def without_effect(self) -> list[InputError]:
        """Return an error for each key that was set but has no effect."""
        return [*consistency.without_effect(self._resolved.given, self._resolved.structs)]

    def to_dict(self) -> dict[str, Any]:
        """Convert the scenario to tables that can be written as JSON.

        Returns:
            Every key that has a value, including defaults. File names are absolute. `from_dict`
            turns the tables back into an equal scenario.
        """
        return rules.written(self._resolved)

    @property
    def settings(self) -> dict[str, float]:
        """The values of the real system's own settings, such as election-timeout.

        A setting that the user did not give has the value that the preset implies. A setting is
        omitted if the user has set its underlying keys directly. The dict is empty unless the
        preset declares settings.
        """
        return settings.in_force(self._resolved.given)

    @property
    def given_settings(self) -> dict[str, float]:
        """The entries of `settings` that come from a file or an option, not from the preset."""
        return settings.given(self._resolved.given)

    @property
    def stated_keys(self) -> set[str]:
        """The dotted keys that a preset, a file or an option sets."""
        return {key for key in self._resolved.given.values if key in self._resolved.given}

    def is_given(self, key: str) -> bool:
        """Return whether a file or an option sets a key, a part of it, or a table. Presets do
        not."""
        layers = self._resolved.given.layers[1:]
        own = (name for x in layers if not is_preset(x.source) for name in x.values)
        return any(name == key or name.startswith(f"{key}.") for name in own)

    @property
    def system(self) -> str:
        """The name of the preset that declares the settings, or else the scenario's own name."""
        layer = self._resolved.given.layer(SETTINGS)
        return str(layer.values.get("name", self.name))

    @property
    def note(self) -> str | None:
        """The preset's general note followed by its `caveats`, or None if there is neither."""
        name = _preset_of(self._resolved.given.layers)
        general = describe(name).note if name else None
        return " ".join(filter(None, [general, *self.caveats])) or None

    @property
    def caveats(self) -> list[str]:
        """Notes on how the preset may differ from the real system in this scenario."""
        name = _preset_of(self._resolved.given.layers)
        texts = describe(name).caveats if name else {}
        left_out = (text for condition, text in texts.items() if CONDITIONS[condition](self))
        return [
            *left_out,
            *limits_of_connections(self),
            *spared_favourite(self),
            *settings.beyond_documentation(self._resolved.given),
        ]

    @property
    def late_events(self) -> list[str]:
        """A warning for each event that would begin only after every trial has ended."""
        return [*late_events(self.scenario, self.stop)]

    @property
    def declared_settings(self) -> Mapping[str, Setting]:
        """The real system's setting declarations, keyed by name."""
        return self._resolved.given.declared

    def value(self, key: str) -> Any:
        """Return the value of one key, as it would be written in a file.

        Args:
            key: A key, its short name, a part of a range, or the name of a setting.

        Returns:
            The value, or None if the key is unset. File names are returned as they were given. An
            empty list of tables is returned as [].
        """
        key = settings.whole_key(key)
        if named_strategies.is_parameter(key):
            return dict(self.timeouts.parameters or ()).get(key.removeprefix(f"{PARAMETERS}."))
        if settings.is_setting(key):
            return self.settings.get(key.partition(".")[2])
        if key in PART_KEYS:
            whole, part = PART_KEYS[key]
            return part_of(range_of(self.timeouts, whole), part)
        value = rules.written_value(self._resolved, key)
        if rules.names_file(key, value):
            return self._resolved.given.values[key]
        return [] if value is None and key in RECORDS else value

    def to_toml(self) -> str:
        """Return the text of a TOML file that `load` turns back into an equal scenario."""
        return toml.file_text(toml_sections(self.to_dict()))

    def to_short_toml(self) -> str:
        """Return a TOML file that names the preset and lists only the values that override it.

        The system's settings keep their own names, so that `-p` can replace them. If the scenario
        cannot be written in this form, the result is the same as for `to_toml`.
        """
        base, *others = self._resolved.given.layers[1:]
        name = (base.source or "").removeprefix(SOURCE_PREFIX)
        keys_given = {key for layer in others for key in layer.values}
        depends_on_layers = not keys_given.isdisjoint((SETTINGS, STRATEGY, *PART_KEYS))
        if not is_preset(base.source) or depends_on_layers:
            return self.to_toml()
        merged = merge_layers(others)
        own: dict[str, Any] = {}
        keys: dict[str, Any] = {"preset": name}
        for key in sorted(merged.values, key=lambda key: rules.ORDER.get(key, -1)):
            if key in merged:
                value = rules.with_absolute_paths(key, merged.values[key], merged.layer(key).folder)
                if settings.is_setting(key):
                    own[key.partition(".")[2]] = value
                else:
                    keys[key] = value
        top, *tables = toml_sections(nested(keys))
        return toml.file_text([top, ["[settings]", *toml.pairs(own)] if own else [], *tables])

    def __repr__(self) -> str:
        """Return a one-line summary. `to_dict` returns the scenario in full."""
        return (
            f"<Scenario {self.name!r}: {self.cluster.nodes} nodes, {self.scenario.kind}, "
            f"stop on {self.stop.on}, {self.trials} trials, seed {self.seed}>"
        )

    def _over(self, layers: Iterable[Layer]) -> Scenario:
        """Return the scenario with more layers on top, without reading its files again."""
        return self.from_layers((*self._resolved.given.layers[1:], *layers), like=self)


def preset_layers(name: str, source: str | None = None) -> tuple[Layer, ...]:
    """Return a preset's layer. Raises InputError, citing `source`, if the name is unknown."""
    with Origin("preset", source).blamed():
        return _preset_layers(full_name(name))


@cache  # Parsing the file accounts for most of the time needed to create a scenario.
def _preset_layers(name: str) -> tuple[Layer, ...]:
    return table_layers(load_preset(name), f"{SOURCE_PREFIX}{name}", Path())


def table_layers(tables: Mapping[str, Any], source: str | None, folder: Path) -> tuple[Layer, ...]:
    """Return the layer for a scenario's tables, preceded by the layer of their preset, if any.

    Raises InputError if a key or the preset is unknown.
    """
    tables = Origin(None, source).table(tables)
    base: tuple[Layer, ...] = ()
    if "preset" in tables:
        name = tables["preset"]
        if not isinstance(name, str):
            raise Origin("preset", source).mismatch(name, "the name of a preset, a string")
        base = preset_layers(name, source=source)
    own = {key: value for key, value in tables.items() if key != "preset"}
    with settings.of_preset(tables.get("preset")):
        return (*base, Layer(source, folder, flatten(own, source)))


def _preset_of(layers: Iterable[Layer]) -> str | None:
    """Return the name of the preset among the layers, or None if there is no preset."""
    sources = (layer.source or "" for layer in layers)
    return next((x.removeprefix(SOURCE_PREFIX) for x in sources if is_preset(x)), None)


def _with_overrides(layers: Sequence[Layer], overrides: Sequence[str]) -> tuple[Layer, ...]:
    with settings.of_preset(_preset_of(layers)):
        return (*layers, *from_overrides(overrides))


def _before_correction(layer: Layer, replaced: Mapping[str, Any]) -> Layer:
    """Return a preset's layer as it was before a correction, by restoring the replaced values."""
    merged = merge_layers([layer, Layer(layer.source, layer.folder, replaced)])
    values = {key: value for key, value in merged.values.items() if key in merged}
    if SETTINGS in replaced:
        values[SETTINGS] = settings.read(replaced[SETTINGS], layer.source)
    return Layer(layer.source, layer.folder, {k: v for k, v in values.items() if v is not None})


def toml_sections(table: Mapping[str, Any], name: str = "") -> list[list[str]]:
    """Return the TOML lines of a scenario table, first for its keys and then for each subtable."""
    lines = [f"[{name}]"] if name else []
    below: list[list[str]] = []
    for key, value in table.items():
        path = dotted(name, key)
        if path in TABLES:
            below += toml_sections(value, path)
        elif path in RECORDS:
            below += [[f"[[{path}]]", *toml.pairs(entry)] for entry in value]
        else:
            lines += toml.pairs({key: value})
    return [lines, *below]
