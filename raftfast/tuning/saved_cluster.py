"""The scenario file that `tune --save` writes."""

from collections.abc import Mapping
from typing import Any

from raftfast.errors import InputError
from raftfast.runs.long_run.saving import for_saving, is_affordable
from raftfast.scenarios.scenario import Scenario
from .recommendation import Recommendation


def cluster_file(advice: Recommendation, path: str | None = None) -> str:
    """Return the cluster with its current settings. File names are relative to the file `path`."""
    crashes_per_month = advice.objective.crashes_per_month
    return scenario_file(advice.cluster.scenario, crashes_per_month, advice.best.settings, path)


def scenario_file(
    scenario: Scenario, crashes_per_month: float, advised: Mapping[str, Any], path: str | None
) -> str:
    """Return a cluster as TOML that is affordable to run, also with the `advised` settings."""
    saved = for_saving(scenario, crashes_per_month, advised)
    return "\n".join([*saved.comment, saved.scenario._short_toml(path)])


def holds_cluster(path: str, advice: Recommendation) -> bool:
    """Return whether a scenario file can stand in for the file that `--save` would write."""
    if not path.endswith(".toml"):
        return False
    tuned = advice.cluster.scenario
    try:
        stored = Scenario.of(path)
        if stored.scenario.writes_per_s:  # `for_saving` may have shortened the run.
            duration_ms = stored.stop.horizon_ms
            tuned = tuned.replace(**{"stop.duration_ms": duration_ms, "stop.limit_ms": duration_ms})
    except InputError:  # The file may be valid only with -p.
        return False
    return stored == tuned.replace(trials=stored.trials) and is_affordable(stored)
