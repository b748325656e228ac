"""Finds the corrections that affect a sweep's results."""

from __future__ import annotations

import warnings
from collections.abc import Callable, Iterable
from contextlib import suppress

from raftfast.errors import InputError, Notice
from raftfast.scenarios.description import find_preset
from raftfast.scenarios.preset import load, names
from raftfast.scenarios.values.user_values import Layer
from raftfast.sweeps.specs.spec import Spec
from raftfast.sweeps.storage.store import Store
from .corrections import Preset, Trials, behaviour_corrections, corrections_of

_TABLES = ("cluster", "protocol", "scenario", "stop")
_EXAMINED = 500


def corrections_since(spec: Spec, version: str) -> list[str]:
    """Return the names of the corrections since `version` that can change a point."""
    if not corrections_of(Trials, version):
        return []
    # Building a scenario is slow, so a large sweep is examined only at points that differ.
    examples = {*range(min(spec.size, _EXAMINED)), *spec.strategy_points()}
    examples.update(spec._covering_points(range(spec.size)))
    for table in _TABLES:
        examples.update(spec.distinct_points(table))
    corrections: list[str] = []
    for point in sorted(examples):
        with suppress(InputError):  # An invalid point has no results.
            corrections += behaviour_corrections(spec.scenario(point), version)
    return list(dict.fromkeys(corrections))


def corrected_points(spec: Spec, store: Store, points: Iterable[int]) -> list[int]:
    """Return the points that a correction since the file's oldest trials concerns."""
    if not corrections_since(spec, store.meta.trials_version()):
        return []
    return list(filter(correction_test(spec, store), points))


def correction_test(spec: Spec, store: Store) -> Callable[[int], bool]:
    """Return a function that says whether such a correction concerns one point."""
    rows = corrections_of(Trials, store.meta.trials_version())

    def is_corrected(point: int) -> bool:
        if not rows:
            return False
        scenario = spec.scenario(point)
        return any(row.concerns(scenario) for row in rows)

    return is_corrected


def warn_of_old_presets(spec: Spec, path: str) -> None:
    """Warn if a stored sweep has an earlier version of a preset whose results mislead."""
    for layer in spec.parts.base.all_layers():
        name = find_preset([layer]) or ""
        for flaw in _flaws_at_points(spec, name, layer):
            advise_new_file(path, f"this sweep has an old {name} preset, {flaw}")


def advise_new_file(path: str, problem: str) -> None:
    remedy = "to correct that, repeat the sweep with a new file"
    warnings.warn(f"{path}: {problem}; {remedy}", Notice, stacklevel=3)


def _flaws_at_points(spec: Spec, name: str, layer: Layer) -> list[str]:
    """Return the flaws of a stored preset that affect some of the sweep's points."""
    if name not in names():
        return []
    today = load(name).get("protocol", {})
    if all(layer.values.get(f"protocol.{key}") == value for key, value in today.items()):
        return []
    flaws: list[str] = []
    for point in spec._covering_points(range(spec.size)):
        with suppress(InputError):  # An invalid point has no results.
            scenario = spec.scenario(point)
            if scenario._real_system.preset == name:
                flaws += [
                    row.notice for row in corrections_of(Preset) if row.concerns(scenario, today)
                ]
    return list(dict.fromkeys(flaws))
