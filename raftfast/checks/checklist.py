"""Reads a checklist (`raftfast.toml`), which lists the scenarios to check and their thresholds."""

from __future__ import annotations

import json
import os
import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from importlib import resources
from pathlib import Path
from typing import Any

from .._util.error_messages import Origin, unknown_key
from ..comparisons.elections import CHANGES, OF_INCIDENTS
from ..errors import InputError
from ..scenarios import builtin, preset
from ..scenarios.given import Layer
from ..scenarios.layers import from_keys, read_toml
from ..scenarios.scenario import Scenario
from ..scenarios.schema import KEYS, TABLES, checked
from ..scenarios.settings import of_preset
from ..scenarios.short_keys import full_key
from ..statistics.columns import stop_rule_of
from ..statistics.metric import Metric
from ..sweeps.specs.axes import BASE_KEYS
from ..sweeps.specs.base import Base, BaseSources
from . import key_lines, thresholds
from .thresholds import ByMetric, Threshold

_TOP = ("trials", "seed", "thresholds", "scenario", "measured")
_OWN = ("name", "trials", "seed", "thresholds")
_NUMBERS = ("trials", "seed")


@dataclass(frozen=True, slots=True)
class ChecklistEntry:
    """One scenario and its thresholds. `off` lists the metrics whose threshold is "off"."""

    name: str
    scenario: Scenario
    thresholds: tuple[Threshold, ...]
    off: frozenset[str] = frozenset()


@dataclass(frozen=True, slots=True)
class Checklist:
    """The scenarios and thresholds of a check.

    Attributes:
        source: The path of the file, as the user wrote it.
        entries: The scenarios, in file order.
        measured: The user's thresholds for measured elections, without the defaults.
    """

    source: str
    entries: tuple[ChecklistEntry, ...]
    measured: ByMetric = field(default_factory=dict)

    @classmethod
    def load(
        cls,
        path: str | os.PathLike[str],
        *,
        trials: int | None = None,
        seed: int | None = None,
        is_measured: bool = False,
        limits: Mapping[str, Any] | None = None,
        overrides: Sequence[str] = (),
        under: str | None = None,
    ) -> Checklist:
        """Read a TOML file, whose paths are relative to its folder, or check a preset of that name.

        The number of trials and the seed come from the arguments, the [[scenario]] table, the top
        level or the scenario itself, in this order. With `is_measured`, the file needs no scenario.
        The thresholds in `limits` override the file's: with `is_measured` for the measured
        elections, and otherwise for every scenario.
        """
        source = os.fspath(path)
        tables = _tables(source)
        replaced = {"trials": trials, "seed": seed}
        fixed = {key: value for key, value in replaced.items() if value is not None}
        for_times, for_scenarios = (limits or {}, {}) if is_measured else ({}, limits or {})
        reader = _ChecklistReader(tables, source, fixed, for_scenarios, overrides, under)
        entries = () if is_measured and "scenario" not in tables else reader.entries()
        if not entries:
            refuse_changes(overrides, under)
        measured = thresholds.overridden(
            reader.measured(), thresholds.read_measured(for_times, None)
        )
        return cls(source, entries, measured)

    def needs_baseline(self, *, is_measured: bool) -> bool:
        """Return whether every threshold is relative and therefore needs a baseline."""
        every = [threshold for entry in self.entries for threshold in entry.thresholds]
        every += (x for own in self.measured.values() for x in own if is_measured)
        return all(threshold.is_relative for threshold in every)

    def with_strategy(self, strategy: object) -> Checklist:
        """Return a copy in which every scenario uses `strategy`.

        Raises InputError if the strategy is invalid or there are no scenarios.
        """
        if not self.entries:
            raise InputError("needs a scenario to simulate", key="strategy")
        entries = (replace(x, scenario=x.scenario.with_strategy(strategy)) for x in self.entries)
        return replace(self, entries=tuple(entries))


def refuse_changes(overrides: Sequence[str], under: str | None) -> None:
    """Raise InputError if a check without scenarios was asked to change them."""
    if overrides or under:
        raise InputError("needs a scenario to simulate", key="-p" if overrides else "--scenario")


def _tables(source: str) -> Mapping[str, Any]:
    """Return the tables of a check file, or of a check of one preset or scenario file."""
    if not os.path.isfile(source) and (name := preset.full_name(source)) in preset.names():
        return {"scenario": [{"name": name, "preset": name}]}
    if builtin.is_name(source):
        return {"scenario": [{"name": source, "under": source}]}
    tables = read_toml(source, what="scenarios to check")
    has_checks = isinstance(tables.get("scenario"), list) or {"thresholds", "measured"} & {*tables}
    keys = map(full_key, tables.keys() - {*_TOP})
    if has_checks or not any(key in (*KEYS, *TABLES, "preset") for key in keys):
        return tables
    return {"scenario": [{"name": Path(source).stem, "file": Path(source).name}]}


class _ChecklistReader:
    """Reads the TOML tables of a checklist. All methods raise InputError for invalid input."""

    def __init__(
        self,
        tables: Mapping[str, Any],
        source: str,
        fixed: Mapping[str, int],
        limits: Mapping[str, Any],
        overrides: Sequence[str],
        under: str | None,
    ) -> None:
        for key in tables:
            if key not in _TOP:
                raise InputError(_unknown(key), key=key, source=source)
        self.tables = tables
        self.source = source
        self.folder = Path(os.path.abspath(source)).parent
        self.fixed, self.limits, self.overrides, self.under = fixed, limits, overrides, under
        self.numbers = _numbers(tables, source)
        self.common = thresholds.read(tables.get("thresholds", {}), source)

    def measured(self) -> ByMetric:
        table, at = self.tables.get("measured", {}), Origin("measured", self.source)
        if not isinstance(table, Mapping):
            raise at.mismatch(table, "a table with thresholds")
        for key in table:
            if key != "thresholds":
                raise at.part(key).error("unknown key; thresholds go into [measured.thresholds]")
        return thresholds.read_measured(
            table.get("thresholds", {}), key_lines.source_of(self.source)
        )

    def entries(self) -> tuple[ChecklistEntry, ...]:
        tables, at = self.tables.get("scenario", []), Origin("scenario", self.source)
        if not isinstance(tables, list):
            raise at.mismatch(tables, "a list of tables, each starting with [[scenario]]")
        if not tables:
            raise at.error("missing; add at least one [[scenario]] with a name")
        entries: list[ChecklistEntry] = []
        for i, table in enumerate(tables):
            name = _name(at.item(i).table(table), at.item(i).part("name"), entries)
            entries.append(self._entry(name, table))
        for metric, threshold in self.common.items():
            if threshold and not any(_has(entry.scenario, metric) for entry in entries):
                problem = f"no scenario has this metric: {_missing(metric)}"
                raise InputError(problem, key=f"thresholds.{metric}", source=self.source)
        return tuple(entries)

    def _entry(self, name: str, table: Mapping[str, Any]) -> ChecklistEntry:
        at = key_lines.source_of(self.source, name)
        scenario = self._scenario(name, table, at)
        main_time = scenario.stop.main_time
        own = thresholds.read(table.get("thresholds", {}), at, main_time)
        given = thresholds.read(self.limits, None, main_time)
        common = thresholds.read(self.tables.get("thresholds", {}), self.source, main_time)
        for metric in (*own, *given):
            if not _has(scenario, metric):
                raise InputError(_missing(metric), key=f"thresholds.{metric}", source=at)
        # A threshold for a metric that the scenario lacks must not replace the defaults.
        common = {key: threshold for key, threshold in common.items() if _has(scenario, key)}
        own = thresholds.overridden(common | own, given)
        off = frozenset(metric for metric, limits in own.items() if not limits)
        return ChecklistEntry(name, scenario, thresholds.chosen(common, own), off)

    def _scenario(self, name: str, table: Mapping[str, Any], at: str) -> Scenario:
        """Build the scenario for a table. The table's keys override the file and the preset."""
        keys = {key: value for key, value in table.items() if key not in (*_OWN, *BASE_KEYS)}
        with of_preset(table.get("preset")):
            layer = from_keys(keys, source=at, folder=self.folder)
        base = Base(BaseSources(None, None, None), layer, (), at, self.folder)
        base.sources = base.sources_of({key: table[key] for key in BASE_KEYS if key in table})
        top = {"name": name, **self.numbers, **_numbers(table, at), **self.fixed}
        scenario = Scenario.from_layers((*base.layers({}), Layer(at, self.folder, top)))
        scenario = scenario.overridden(self.overrides) if self.overrides else scenario
        return scenario if self.under is None else scenario.under(self.under, self.overrides)


def _name(table: Mapping[str, Any], at: Origin, earlier: Iterable[ChecklistEntry]) -> str:
    """Return the name of a scenario, after checking that no earlier scenario has the same name."""
    if not table.get("name"):
        raise at.error("missing; the baseline identifies scenarios by name")
    with at.blamed():
        name: str = checked("name", table["name"])
    if name != name.strip():
        raise at.wrong(name, "must not begin or end with a space")
    if any(entry.name == name for entry in earlier):
        raise at.wrong(name, "another scenario has this name")
    return name


def _numbers(table: Mapping[str, Any], source: str) -> dict[str, int]:
    """Return the table's values for `trials` and `seed`, omitting any that it does not set."""
    return {key: checked(key, table[key], source) for key in _NUMBERS if key in table}


def _has(scenario: Scenario, metric: str) -> bool:
    """Return whether the scenario's stop rule allows the metric to be measured."""
    return not _is_only_measured(metric) and stop_rule_of(metric) in (None, scenario.stop.on)


def _is_only_measured(metric: str) -> bool:
    return metric in (CHANGES, *OF_INCIDENTS) or Metric.of(metric).column == "failover_ms"


def _missing(metric: str) -> str:
    if _is_only_measured(metric):
        rows = "stalls" if metric == CHANGES else "failovers"
        return f"it applies to measured {rows}, and belongs in [measured.thresholds]"
    return f'it needs stop.on = "{stop_rule_of(metric)}"'


def _unknown(key: str) -> str:
    """Return the error text for a key that does not belong at the top level of the file."""
    if key in KEYS or key in TABLES or key in BASE_KEYS or key == "name":
        return "unknown key; keys of a scenario go into [[scenario]]"
    if key in thresholds.metrics() or key in ("election_ms", "rate"):
        return "unknown key; thresholds go into [thresholds]"
    return unknown_key(key, _TOP, "the file")


def template() -> str:
    """Return a valid starter checklist, whose comments describe the other options."""
    return (resources.files(__package__) / "checklist.toml").read_text(encoding="utf-8")


def workflow(folder: str = "") -> str:
    """Return a GitHub Actions workflow that runs the check in a folder such as "svc/"."""
    text = (resources.files(__package__) / "workflow.yml").read_text(encoding="utf-8")
    return re.sub(r"(?<=: )\./(\S*)", lambda match: json.dumps(f"./{folder}{match[1]}"), text)
