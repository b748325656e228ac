"""Keeps the modules of earlier releases importable under their old paths, with a warning."""

from __future__ import annotations

import importlib
import importlib.machinery
import os
import sys
import warnings
from collections.abc import Callable
from functools import partial
from types import ModuleType
from typing import Any

MODULES = {
    "checks.baseline": "checks.baselines.baseline",
    "checks.checking": "checks.runner",
    "checks.floor": "checks.evaluation.fallback_checks",
    "checks.history_api": "checks.history.api",
    "checks.parts": "checks.evaluation.outcomes",
    "checks.plain_values": "checks.evaluation.raw_values",
    "checks.raw_values": "checks.evaluation.raw_values",
    "checks.record": "checks.baselines.record",
    "checks.throughput": "checks.baselines.throughput",
    "checks.verdict": "checks.api",
    "clusters": "tuning.clusters",
    "clusters.reading": "tuning.clusters.cluster_files",
    "comparisons.best_fit": "comparisons.measurements.best_fit",
    "comparisons.bins": "sweeps.analysis.bins",
    "comparisons.compared": "comparisons.result",
    "comparisons.comparing": "comparisons.api",
    "comparisons.comparison": "comparisons.metric_rows",
    "comparisons.effect_grid": "sweeps.analysis.effects.effect_grid",
    "comparisons.fit": "comparisons.measurements.fit",
    "comparisons.importance": "sweeps.analysis.importance",
    "comparisons.leaderboard": "ranking",
    "comparisons.measured": "comparisons.measurements.fit",
    "comparisons.misfit": "comparisons.measurements.misfit",
    "comparisons.ranking": "sweeps.analysis.best_points",
    "comparisons.regions": "sweeps.analysis.regions",
    "comparisons.selection": "sweeps.analysis.selection",
    "comparisons.variants": "comparisons.simulations.variants",
    "core.shortcuts.quiet_time": "core.shortcuts.heartbeats.heartbeat_skipping",
    "core.shortcuts.refused_campaigns": "core.shortcuts.heartbeats.denied_campaigns",
    "histograms": "statistics.histograms",
    "live": "runs.live",
    "notebook": "_util.displayed",
    "output.plots.measured": "output.plots.elections",
    "output.plots.readouts": "output.plots.tooltips",
    "output.plots.settings": "output.plots.configurations",
    "output.reports.best_points": "output.reports.sweep.best_points",
    "output.reports.comparison_answer": "output.reports.compare.summary",
    "output.reports.failovers": "harness.report",
    "output.reports.leaderboard": "ranking.report",
    "output.reports.measured": "output.reports.compare.elections",
    "output.reports.prices": "output.reports.compare.trade_offs",
    "output.reports.ranking": "output.reports.sweep.best_points",
    "output.reports.setting_names": "output.reports.sweep.configuration_names",
    "output.reports.settings_table": "output.reports.sweep.configuration_table",
    "output.reports.tuning": "tuning.output.report",
    "output.reports.words": "output.reports.descriptions",
    "readers.column_doubts": "readers.columns.ambiguities",
    "readers.pings": "readers.latencies.pings",
    "runs.convergence": "ranking.convergence",
    "scenarios.clients": "scenarios.values.clients",
    "scenarios.distributions": "scenarios.values.distributions",
    "scenarios.given": "scenarios.values.user_values",
    "scenarios.layers": "scenarios.loading.layers",
    "scenarios.named_strategies": "scenarios.strategies.named_strategies",
    "scenarios.problems": "scenarios.systems.problems",
    "scenarios.resolve": "scenarios.loading.resolve",
    "scenarios.rules": "scenarios.loading.resolve",
    "scenarios.settings": "scenarios.systems.settings",
    "scenarios.strategy_code": "scenarios.strategies.strategy_code",
    "scenarios.value_types": "scenarios.values.value_types",
    "specs": "sweeps.specs",
    "sweeps.analysis.cells": "sweeps.analysis.decision.cells",
    "sweeps.analysis.close_calls": "sweeps.analysis.decision.close_calls",
    "sweeps.analysis.effect_grid": "sweeps.analysis.effects.effect_grid",
    "sweeps.analysis.limits": "sweeps.analysis.decision.limits",
    "sweeps.analysis.problems": "sweeps.analysis.decision.problems",
    "sweeps.analysis.regret": "sweeps.analysis.decision.regret",
    "sweeps.analysis.settings": "sweeps.analysis.decision.configurations",
    "sweeps.analysis.stability": "sweeps.analysis.verification.stability",
    "sweeps.conditions": "sweeps.filters",
    "sweeps.rows": "sweeps.results",
    "sweeps.stall_figures": "sweeps.stall_metrics",
    "sweeps.store": "sweeps.storage.store",
    "sweeps.sweeping": "sweeps.runner",
    "tuning.expectation": "runs.long_run.expectation",
    "tuning.output.answer": "tuning.output.headline",
    "tuning.tune": "tuning.api",
}
"""A map from each moved module's old path to its current path, both relative to `raftfast`.

Old paths can appear in users' imports and in pickles. A folder stands for all its modules.
"""

_NAMES = {
    ("checks.plain_values", "PlainSide"): "RawSide",
    ("checks.plain_values", "PlainTimes"): "RawTimes",
    ("checks.plain_values", "PlainValues"): "RawValues",
    ("comparisons.comparing", "Interrupted"): "ComparisonInterrupted",
    ("comparisons.leaderboard.entrants", "Setting"): "KeyValues",
    ("comparisons.ranking", "Ranking"): "BestPoints",
    ("comparisons.ranking", "rank"): "best_points",
    ("core.shortcuts.quiet_time", "QuietTime"): "HeartbeatSkipping",
    ("output.reports.comparison_answer", "ComparisonAnswer"): "ComparisonSummary",
    ("output.reports.ranking", "RankingReport"): "BestPointsReport",
    ("output.reports.setting_names", "SettingNames"): "ConfigurationNames",
    ("sweeps.sweeping", "Progress"): "SweepProgress",
    ("sweeps.sweeping", "Report"): "OnProgress",
}
"""The current names of classes and functions that were renamed when their module moved."""


def current_path(old: str) -> str | None:
    folder, _, name = old.rpartition(".")
    if old in MODULES or folder not in MODULES:
        return MODULES.get(old)
    path = f"{MODULES[folder]}.{name}"
    file = os.path.join(sys.modules["raftfast"].__path__[0], *path.split("."))
    return path if name.islower() and os.path.isfile(f"{file}.py") else None


def names(module: str, current: str, *moved: str) -> Callable[[str], Any]:
    """Return the `__getattr__` of a module from which some public names have moved."""

    def attribute(name: str) -> Any:
        if name not in moved:
            raise AttributeError(f"module {module!r} has no attribute {name!r}")
        return getattr(importlib.import_module(f"raftfast.{current}"), name)

    return attribute


def renamed(module: str, **functions: Callable[..., Any]) -> Callable[[str], Any]:
    """Return the `__getattr__` of a module whose `functions` were released under other names."""

    def attribute(name: str) -> Any:
        if name not in functions:
            raise AttributeError(f"module {module!r} has no attribute {name!r}")
        message = f"{module}.{name} is now {functions[name].__name__}"
        warnings.warn(message, DeprecationWarning, stacklevel=2)
        return functions[name]

    return attribute


class _Importer:
    """An import hook that redirects an old module path to the current module."""

    def find_spec(self, name: str, *_: object) -> importlib.machinery.ModuleSpec | None:
        package, _dot, old = name.partition(".")
        if package != "raftfast" or not current_path(old):
            return None
        return importlib.machinery.ModuleSpec(name, self, is_package=True)  # type: ignore[arg-type]

    def create_module(self, spec: importlib.machinery.ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        old = module.__name__.partition(".")[2]
        message = f"{module.__name__} is now raftfast.{current_path(old)}"
        warnings.warn(message, DeprecationWarning, stacklevel=2)
        vars(module)["__getattr__"] = partial(_attribute, old)


def _attribute(old: str, name: str) -> Any:
    path = f"{old}.{name}"
    if current_path(path):
        return importlib.import_module(f"raftfast.{path}")
    current = importlib.import_module(f"raftfast.{current_path(old)}")
    if name == "__all__":  # `import *` does not find the names that `__getattr__` forwards.
        keys = (key for key, value in vars(current).items() if not isinstance(value, ModuleType))
        return getattr(current, name, [key for key in keys if not key.startswith("_")])
    return getattr(current, _NAMES.get((old, name), name))


def install() -> None:
    """Install the import hook for the old paths. Modules that really exist take precedence."""
    sys.meta_path.append(_Importer())
