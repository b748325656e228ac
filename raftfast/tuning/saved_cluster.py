"""The scenario file that `tune --save` writes."""

from __future__ import annotations

from raftfast.runs.long_run.saving import for_saving
from .recommendation import Recommendation


def cluster_file(advice: Recommendation, path: str | None = None) -> str:
    """Return the cluster with its current settings. File names are relative to the file `path`."""
    crashes_per_month = advice.objective.crashes_per_month
    saved = for_saving(advice.cluster.scenario, crashes_per_month, advice.best.settings)
    return "\n".join([*saved.comment, saved.scenario._short_toml(path)])
