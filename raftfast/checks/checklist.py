"""Reads `raftfast.toml`: the scenarios of a check and their thresholds."""

from __future__ import annotations

import os
from collections.abc import Mapping
from dataclasses import dataclass
from importlib import resources
from pathlib import Path
from typing import Any

from ..errors import InputError
from ..scenarios.layers import Layer, from_keys, read_toml
from ..scenarios.messages import unknown_key
from ..scenarios.scenario import Scenario
from ..scenarios.schema import KEYS, TABLES, convert, mismatch, show
from ..specs.axes import BASE_KEYS
from ..specs.base import Base, BaseSources
from . import thresholds
from .thresholds import DEFAULTS_MEASURED, Threshold

_TOP = ("trials", "seed", "thresholds", "scenario", "measured")
_OWN = ("name", "trials", "seed", "thresholds")
_NUMBERS = ("trials", "seed")


@dataclass(frozen=True, slots=True)
class Entry:
    """A scenario of the file and its thresholds; `off` are the metrics that are to have none."""

    name: str
    scenario: Scenario
    thresholds: tuple[Threshold, ...]
    off: frozenset[str] = frozenset()


@dataclass(frozen=True, slots=True)
class Checklist:
    """The scenarios of a file, in order; `source` is the path as the user wrote it.

    measured: the thresholds of measured elections.
    """

    source: str
    entries: tuple[Entry, ...]
    measured: tuple[Threshold, ...] = DEFAULTS_MEASURED

    @classmethod
    def load(
        cls,
        path: str | os.PathLike[str],
        *,
        trials: int | None = None,
        seed: int | None = None,
        is_measured: bool = False,
    ) -> Checklist:
        """Read a checklist from a TOML file. It needs no scenario if `is_measured`: then there are
        measured elections to check.

        trials, seed: override those of every scenario. Otherwise a scenario's own numbers precede
        those at the top of the file, and these precede those of its file or preset. Paths in the
        file are relative to its folder. Raises InputError if the file is invalid.
        """
        tables = read_toml(path, what="scenarios to check")
        source = os.fspath(path)
        given = {"trials": trials, "seed": seed}
        fixed = {key: value for key, value in given.items() if value is not None}
        reader = _Reader(tables, source, fixed)
        entries = () if is_measured and "scenario" not in tables else reader.entries()
        return cls(source, entries, reader.measured())


class _Reader:
    """Reads the tables of a checklist. Its methods raise InputError."""

    def __init__(self, tables: Mapping[str, Any], source: str, fixed: Mapping[str, int]) -> None:
        for key in tables:
            if key not in _TOP:
                raise InputError(_unknown(key), key=key, source=source)
        self.tables = tables
        self.source = source
        self.folder = Path(os.path.abspath(source)).parent
        self.fixed = fixed
        self.numbers = _numbers(tables, source)
        self.common = thresholds.read(tables.get("thresholds", {}), source)

    def measured(self) -> tuple[Threshold, ...]:
        """The thresholds of measured elections."""
        table = self.tables.get("measured", {})
        if not isinstance(table, Mapping):
            problem = mismatch(table, "a table with thresholds")
            raise InputError(problem, key="measured", source=self.source)
        for key in table:
            if key != "thresholds":
                problem = "unknown key; thresholds go into [measured.thresholds]"
                raise InputError(problem, key=f"measured.{key}", source=self.source)
        at = f"{self.source}: measured"
        return thresholds.read_measured(table.get("thresholds", {}), at)

    def entries(self) -> tuple[Entry, ...]:
        """All scenarios."""
        tables = self.tables.get("scenario", [])
        if not isinstance(tables, list):
            problem = mismatch(tables, "a list of tables, each starting with [[scenario]]")
            raise InputError(problem, key="scenario", source=self.source)
        if not tables:
            problem = "missing; add at least one [[scenario]] with a name"
            raise InputError(problem, key="scenario", source=self.source)
        entries: list[Entry] = []
        for i, table in enumerate(tables):
            name = self._name(table, f"scenario[{i}]")
            if any(entry.name == name for entry in entries):
                problem = f"value {show(name)}: another scenario has this name"
                raise InputError(problem, key=f"scenario[{i}].name", source=self.source)
            entries.append(self._entry(name, table))
        for metric, threshold in self.common.items():
            if threshold and not any(_has(entry.scenario, metric) for entry in entries):
                problem = f"no scenario has this metric: {_missing(metric)}"
                raise InputError(problem, key=f"thresholds.{metric}", source=self.source)
        return tuple(entries)

    def _name(self, table: object, at: str) -> str:
        if not isinstance(table, Mapping):
            raise InputError(mismatch(table, "a table"), key=at, source=self.source)
        if not table.get("name"):
            problem = "missing; the baseline identifies scenarios by name"
            raise InputError(problem, key=f"{at}.name", source=self.source)
        try:
            name: str = convert(KEYS["name"], table["name"], key="name", source=self.source)
        except InputError as error:
            raise InputError(error.problem, key=f"{at}.name", source=self.source) from None
        if name != name.strip():
            problem = f"value {show(name)}: must not begin or end with a space"
            raise InputError(problem, key=f"{at}.name", source=self.source)
        return name

    def _entry(self, name: str, table: Mapping[str, Any]) -> Entry:
        at = f"{self.source}: scenario {show(name)}"
        own = thresholds.read(table.get("thresholds", {}), at)
        scenario = self._scenario(name, table, at)
        for metric in own:
            if not _has(scenario, metric):
                raise InputError(_missing(metric), key=f"thresholds.{metric}", source=at)
        # A threshold of a metric that the scenario does not have must not replace the defaults.
        common = {key: threshold for key, threshold in self.common.items() if _has(scenario, key)}
        off = frozenset(metric for metric, found in {**common, **own}.items() if not found)
        return Entry(name, scenario, thresholds.chosen(common, own), off)

    def _scenario(self, name: str, table: Mapping[str, Any], at: str) -> Scenario:
        """The scenario of a table: its keys on top of its file and preset."""
        keys = {key: value for key, value in table.items() if key not in (*_OWN, *BASE_KEYS)}
        layer = from_keys(keys, source=at, folder=self.folder)
        base = Base(BaseSources(None, None, None), layer, (), at, self.folder)
        base.sources = base.sources_of({key: table[key] for key in BASE_KEYS if key in table})
        top = {"name": name, **self.numbers, **_numbers(table, at), **self.fixed}
        return Scenario.from_layers((*base.layers({}), Layer(at, self.folder, top)))


def _numbers(table: Mapping[str, Any], source: str) -> dict[str, int]:
    """The trials and the seed that a table gives."""
    return {
        key: convert(KEYS[key], table[key], key=key, source=source)
        for key in _NUMBERS
        if key in table
    }


def _has(scenario: Scenario, metric: str) -> bool:
    """Whether a scenario has a metric under its stop rule."""
    return _rule(metric) in (None, scenario.stop.on)


def _rule(metric: str) -> str | None:
    """The value of stop.on that a metric needs, if any."""
    if metric == "rate.availability":
        return "duration"
    return "followed" if metric.startswith("followed_ms.") else None


def _missing(metric: str) -> str:
    return f'it needs stop.on = "{_rule(metric)}"'


def _unknown(key: str) -> str:
    """The problem of a key that does not belong at the top of the file."""
    if key in KEYS or key in TABLES or key in BASE_KEYS or key == "name":
        return "unknown key; keys of a scenario go into [[scenario]]"
    if key in thresholds.metrics() or key in ("election_ms", "rate"):
        return "unknown key; thresholds go into [thresholds]"
    return unknown_key(key, _TOP, "the file")


def template() -> str:
    """The text of a valid file to start from; its comments describe the other options."""
    return (resources.files(__package__) / "checklist.toml").read_text(encoding="utf-8")


def workflow() -> str:
    """The text of a GitHub workflow that checks the file."""
    return (resources.files(__package__) / "workflow.yml").read_text(encoding="utf-8")
