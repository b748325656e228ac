"""Keeps the modules of earlier releases importable under their old paths, with a warning."""

from __future__ import annotations

import importlib
import importlib.machinery
import sys
import warnings
from functools import partial
from types import ModuleType
from typing import Any

MODULES = {
    "checks.checking": "checks.runner",
    "checks.verdict": "checks.api",
    "clusters.reading": "clusters.cluster_files",
    "comparisons.bins": "sweeps.analysis.bins",
    "comparisons.compared": "comparisons.result",
    "comparisons.comparing": "comparisons.api",
    "comparisons.comparison": "comparisons.metric_rows",
    "comparisons.effect_grid": "sweeps.analysis.effect_grid",
    "comparisons.importance": "sweeps.analysis.importance",
    "comparisons.leaderboard": "ranking",
    "comparisons.leaderboard.api": "ranking.api",
    "comparisons.leaderboard.entrants": "ranking.entrants",
    "comparisons.leaderboard.fit": "ranking.fit",
    "comparisons.leaderboard.result": "ranking.result",
    "comparisons.leaderboard.search": "ranking.search",
    "comparisons.measured": "comparisons.fit",
    "comparisons.ranking": "sweeps.analysis.best_points",
    "comparisons.regions": "sweeps.analysis.regions",
    "comparisons.selection": "sweeps.analysis.selection",
    "histograms": "statistics.histograms",
    "histograms.histograms": "statistics.histograms.histograms",
    "live": "runs.live",
    "live.cluster": "runs.live.cluster",
    "live.machine": "runs.live.machine",
    "live.messages": "runs.live.messages",
    "notebook": "_util.displayed",
    "output.plots.measured": "output.plots.elections",
    "output.reports.measured": "output.reports.elections",
    "output.reports.ranking": "output.reports.best_points",
    "specs": "sweeps.specs",
    "specs.adaptive": "sweeps.specs.adaptive",
    "specs.axes": "sweeps.specs.axes",
    "specs.base": "sweeps.specs.base",
    "specs.grid": "sweeps.specs.grid",
    "specs.parser": "sweeps.specs.parser",
    "specs.spec": "sweeps.specs.spec",
    "sweeps.store": "sweeps.storage.store",
    "sweeps.sweeping": "sweeps.runner",
    "tuning.expectation": "runs.long_run.expectation",
    "tuning.tune": "tuning.api",
}
"""A map from each moved module's old path to its current path, both relative to `raftfast`.

The table lists the old paths that appeared in documentation, in pickles or in public types.
"""

_NAMES = {
    ("comparisons.comparing", "Interrupted"): "ComparisonInterrupted",
    ("comparisons.leaderboard.entrants", "Setting"): "KeyValues",
    ("comparisons.ranking", "Ranking"): "BestPoints",
    ("comparisons.ranking", "rank"): "best_points",
    ("output.reports.ranking", "RankingReport"): "BestPointsReport",
    ("sweeps.sweeping", "Progress"): "SweepProgress",
    ("sweeps.sweeping", "Report"): "OnProgress",
}
"""The current names of classes and functions that were renamed when their module moved."""


class _Importer:
    """An import hook that redirects an old module path to the current module."""

    def find_spec(self, name: str, *_: object) -> importlib.machinery.ModuleSpec | None:
        package, _dot, old = name.partition(".")
        if package != "raftfast" or old not in MODULES:
            return None
        return importlib.machinery.ModuleSpec(name, self, is_package=True)  # type: ignore[arg-type]

    def create_module(self, spec: importlib.machinery.ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        old = module.__name__.partition(".")[2]
        message = f"{module.__name__} is now raftfast.{MODULES[old]}"
        warnings.warn(message, DeprecationWarning, stacklevel=2)
        vars(module)["__getattr__"] = partial(_attribute, old)


def _attribute(old: str, name: str) -> Any:
    path = f"{old}.{name}"
    if path in MODULES:
        return importlib.import_module(f"raftfast.{path}")
    current = importlib.import_module(f"raftfast.{MODULES[old]}")
    if name == "__all__":  # `import *` does not find the names that `__getattr__` forwards.
        names = (x for x, value in vars(current).items() if not isinstance(value, ModuleType))
        return getattr(current, name, [x for x in names if not x.startswith("_")])
    return getattr(current, _NAMES.get((old, name), name))


def install() -> None:
    """Install the import hook for the old paths. Modules that really exist take precedence."""
    sys.meta_path.append(_Importer())
