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
from ..errors import InputError
from . import builtin, consistency, named_strategies, rules, settings
from .caveats import CONDITIONS, late_events
from .given import SETTINGS, Layer
from .layers import flatten, from_keys, from_overrides, merge_layers, nested, read_toml
from .preset import SOURCE_PREFIX, describe, earlier_values, is_file, is_preset, load as load_preset
from .range_parts import PART_KEYS, part_of, range_of
from .schema import PARAMETERS, RECORDS, STRATEGY, TABLES, dotted
from .settings import Setting
from .simulated import Simulated
from .timer_policies import POLICIES

if TYPE_CHECKING:
    from .strategy_code import Code

_REPLACED = "replace"
TOP_TABLES = tuple(table for table in TABLES if table and "." not in table)


@dataclass(frozen=True, repr=False)
class Scenario(Simulated):
    """A validated scenario: immutable, picklable, hashable.

    Create one with `load`, `from_dict` or `preset`. The attributes are the tables of a scenario
    file, with its keys as attributes (see `schema`), defaults included. Ranges are (low, high).
    Scenarios are equal if all these values are.

    Example:
        >>> Scenario.preset("etcd-3.5").replace(**{"cluster.nodes": 3}).cluster.nodes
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
        """Read the scenario in a TOML file.

        overrides: "KEY=VALUE" as for -p; they replace values of the file.
        preset: the name of a preset for the keys that the file does not have, instead of the file's
            own preset.
        File names in the file are relative to its folder, those in overrides to the working
        directory. Raises InputError, one line, for an invalid scenario.
        """
        if is_preset(os.fspath(path)):  # Otherwise its layer would be taken for a preset.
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
        """Read a scenario from tables as a TOML file has them; they can include `preset`, and
        dotted keys such as "cluster.nodes".

        `source` is their name in errors; file names are relative to `folder`. Missing keys have
        their defaults. Raises InputError for an invalid scenario.
        """
        layers = table_layers(tables, source, Path(os.path.abspath(folder)))
        return cls.from_layers(_with_overrides(layers, overrides))

    @classmethod
    def from_layers(
        cls,
        layers: Iterable[Layer],
        parsed_files: rules.ParsedFiles | None = None,
        like: Scenario | None = None,
        codes: Mapping[str, Code] | None = None,
    ) -> Scenario:
        """Return the scenario of layers over the defaults, each laid over the ones before it.

        Files whose contents are in `parsed_files` are not read, nor those that the scenario `like`
        has. The more it has in common with the new one, the less time this takes. `codes` are
        the loaded strategies by their references, by default those of `like`. Raises InputError.
        """
        before = None if like is None else like._resolved
        resolved = rules.resolve(layers, parsed_files, before, codes)
        top = resolved.structs[""]
        tables = {name: resolved.structs[name] for name in TOP_TABLES}
        return cls(name=top.name, seed=top.seed, trials=top.trials, **tables, _resolved=resolved)

    @classmethod
    def preset(cls, name: str, overrides: Sequence[str] = ()) -> Scenario:
        """Return the scenario of a preset. Raises InputError for an unknown name or a wrong
        override."""
        return cls.from_layers(_with_overrides(preset_layers(name), overrides))

    @classmethod
    def of(cls, given: Scenario | str | os.PathLike[str] | Mapping[str, Any] | None) -> Scenario:
        """Return the scenario that is given as such, by the name of a preset or the path of a file,
        or by its tables; None stands for the defaults. Raises InputError."""
        if isinstance(given, Scenario):
            return given
        if isinstance(given, str) and not is_file(given):
            return cls.preset(given)
        if isinstance(given, str | os.PathLike):
            return cls.load(given)
        return cls.from_dict({} if given is None else given)

    def under(self, name: str, overrides: Sequence[str] = ()) -> Scenario:
        """Return the same cluster in a built-in scenario, such as "rolling-restart".

        Raises InputError for an unknown name and for a wrong override.
        """
        tables = builtin.tables(name, self.cluster, self.timeouts.election_ms[1])
        over = table_layers(tables, f"scenario {name}", Path())
        return self._over((*over, *from_overrides(overrides)))

    def replace(self, **keys: Any) -> Scenario:
        """Return the same scenario with other values: replace(**{"cluster.nodes": 7}).

        A table replaces only the keys it has. Files are relative to the working directory. Raises
        InputError if the new scenario is invalid.
        """
        return self.layered(keys, source=_REPLACED, folder=".")

    def overridden(self, overrides: Sequence[str]) -> Scenario:
        """Like `replace`, for "KEY=VALUE" as for -p."""
        layers = self._resolved.given.layers[1:]
        return self.from_layers(_with_overrides(layers, overrides), like=self)

    def layered(
        self, keys: Mapping[str, Any], *, source: str | None, folder: str | os.PathLike[str]
    ) -> Scenario:
        """Like `replace`, for values from a file: `source` is its name in errors, `folder` the one
        that file names are relative to. The files of this scenario are not read again."""
        with settings.of_preset(_preset_of(self._resolved.given.layers)):
            layer = from_keys(keys, source=source, folder=Path(os.path.abspath(folder)))
        return self._over((layer,))

    def with_strategy(self, strategy: object) -> Scenario:
        """Return the same scenario with another timeout strategy.

        strategy: a name such as "slots", a formula, a class with a method `timeout_ms(draw)`, an
        instance of one, "FILE.py:Class", or a compiled function (`raftfast.callbacks.SIGNATURE`).
        Raises InputError for anything else.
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
        """Return the same scenario with the code that its strategy refers to, if `codes` has it."""
        layers = self._resolved.given.layers[1:]
        return self.from_layers(layers, like=self, codes=codes) if codes else self

    @property
    def strategy(self) -> str | None:
        """The name of the timeout strategy, or its formula; None without either."""
        return named_strategies.name_of(self.timeouts)

    @property
    def parameters(self) -> dict[str, float]:
        """The values of those timeouts.parameters that the strategy uses."""
        pairs = self.timeouts.parameters or ()
        return {name: x for name, x in pairs if consistency.uses_parameter(self.timeouts, name)}

    @property
    def strategy_note(self) -> str | None:
        """A sentence on how the strategy or the detector affects the timer; None if it does not."""
        timer = self.timeouts.timer
        is_own = self.strategy and self.timeouts.strategy not in named_strategies.named()
        if is_own and POLICIES[timer].free_running:
            return (
                f'With timeouts.timer = "{timer}", heartbeats do not restart the timer, so the '
                "strategy only decides how often a follower checks its last contact. To let it "
                "decide when followers time out, set timeouts.timer=redraw."
            )
        return named_strategies.changes(self._resolved.given)

    def with_earlier_presets(self) -> Iterator[Scenario]:
        """Yield the same scenario with each earlier version of its preset, the latest first."""
        layers = [*self._resolved.given.layers[1:]]
        name = _preset_of(layers)
        for replaced in earlier_values(name) if name else ():
            layers = [_before_correction(x, replaced) if is_preset(x.source) else x for x in layers]
            # A value of today's may be impossible with those of then.
            with suppress(InputError):
                yield self.from_layers(layers, like=self)

    def check_effects(self) -> None:
        """Raise InputError if a key was given that has no effect."""
        for error in self.without_effect():
            raise error

    def without_effect(self) -> list[InputError]:
        """Return an error for each key that was given and has no effect."""
        return [*consistency.without_effect(self._resolved.given, self._resolved.structs)]

    def to_dict(self) -> dict[str, Any]:
        """Return the tables of the scenario ready for JSON, with all keys that are set, defaults
        included.

        File names are absolute. `from_dict` turns the tables back into an equal scenario.
        """
        return rules.written(self._resolved)

    @property
    def settings(self) -> dict[str, float]:
        """The system's own settings, such as election-timeout, whether given or implied.

        Without those whose keys were given instead, and empty without a preset that has settings.
        """
        return settings.in_force(self._resolved.given)

    @property
    def given_settings(self) -> dict[str, float]:
        """The `settings` that a file or an option gives. The others come from the preset."""
        return settings.given(self._resolved.given)

    @property
    def stated_keys(self) -> set[str]:
        """The dotted keys that a preset, a file or an option sets."""
        return {key for key in self._resolved.given.values if key in self._resolved.given}

    def is_given(self, key: str) -> bool:
        """Return whether a file or an option, not just a preset, gives a key or a part of it."""
        layers = self._resolved.given.layers[1:]
        own = (name for x in layers if not is_preset(x.source) for name in x.values)
        return any(name == key or name.startswith(f"{key}.") for name in own)

    @property
    def system(self) -> str:
        """The name of the preset that declares the settings; that of the scenario without any."""
        layer = self._resolved.given.layer(SETTINGS)
        return str(layer.values.get("name", self.name))

    @property
    def note(self) -> str | None:
        """The preset's note on all of its results, followed by `caveats`; None without either."""
        name = _preset_of(self._resolved.given.layers)
        general = describe(name).note if name else None
        return " ".join(filter(None, [general, *self.caveats])) or None

    @property
    def caveats(self) -> list[str]:
        """Notes on where the preset may differ from its system in this particular scenario."""
        name = _preset_of(self._resolved.given.layers)
        texts = describe(name).caveats if name else {}
        left_out = (text for condition, text in texts.items() if CONDITIONS[condition](self))
        return [*left_out, *settings.beyond_documentation(self._resolved.given)]

    @property
    def late_events(self) -> list[str]:
        """A warning for each event that begins after the end of every trial."""
        return [*late_events(self.scenario, self.stop)]

    @property
    def declared_settings(self) -> Mapping[str, Setting]:
        """The settings that the system of this scenario offers, by name."""
        return self._resolved.given.declared

    def value(self, key: str) -> Any:
        """Return the value of a dotted key as a file would have it, or None if it is unset.

        File names are as they were given. Without tables, a key for a list of tables gives [].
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
        """Like `to_toml`, with the preset by its name, and only what was given beside it.

        Settings of the system keep their own names, so that `-p` can replace them.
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
        """One line for a reader; `to_dict` returns the scenario in full."""
        return (
            f"<Scenario {self.name!r}: {self.cluster.nodes} nodes, {self.scenario.kind}, "
            f"stop on {self.stop.on}, {self.trials} trials, seed {self.seed}>"
        )

    def _over(self, layers: Iterable[Layer]) -> Scenario:
        """Return the scenario with more layers over its own, without reading its files again."""
        return self.from_layers((*self._resolved.given.layers[1:], *layers), like=self)


def preset_layers(name: str, source: str | None = None) -> tuple[Layer, ...]:
    """Return the layer of a preset. Raises InputError with `source` for an unknown name."""
    with Origin("preset", source).blamed():
        return _preset_layers(name)


@cache  # To parse the file takes most of the time of a scenario.
def _preset_layers(name: str) -> tuple[Layer, ...]:
    return table_layers(load_preset(name), f"{SOURCE_PREFIX}{name}", Path())


def table_layers(tables: Mapping[str, Any], source: str | None, folder: Path) -> tuple[Layer, ...]:
    """Return the layer of a scenario's tables, after that of the preset if they name one.

    Raises InputError for an unknown key or preset.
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
    """Return the name of the preset among some layers; None without one."""
    sources = (layer.source or "" for layer in layers)
    return next((x.removeprefix(SOURCE_PREFIX) for x in sources if is_preset(x)), None)


def _with_overrides(layers: Sequence[Layer], overrides: Sequence[str]) -> tuple[Layer, ...]:
    with settings.of_preset(_preset_of(layers)):
        return (*layers, *from_overrides(overrides))


def _before_correction(layer: Layer, replaced: Mapping[str, Any]) -> Layer:
    """Return the layer of a preset with the values that one of its corrections has replaced."""
    merged = merge_layers([layer, Layer(layer.source, layer.folder, replaced)])
    values = {key: value for key, value in merged.values.items() if key in merged}
    if SETTINGS in replaced:
        values[SETTINGS] = settings.read(replaced[SETTINGS], layer.source)
    return Layer(layer.source, layer.folder, {k: v for k, v in values.items() if v is not None})


def toml_sections(table: Mapping[str, Any], name: str = "") -> list[list[str]]:
    """Return the TOML lines of a table of a scenario: its keys first, then each table in it."""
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
