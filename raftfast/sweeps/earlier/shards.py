"""The checks for merging shards that different releases have written."""

from __future__ import annotations

import warnings
from collections.abc import Callable, Sequence
from contextlib import suppress

from raftfast.errors import InputError, Notice
from raftfast.scenarios.earlier.versions import is_before
from raftfast.scenarios.schema import TIME_UNIT
from raftfast.sweeps.specs.key_changes import differences
from raftfast.sweeps.specs.spec import Spec
from raftfast.sweeps.storage.store import Store
from .corrected_points import corrections_since
from .corrections import OLD_TRIALS
from .resuming import differs_only_in_layers, is_simulated_alike, readers_since


def check_reading(stores: Sequence[Store]) -> None:
    """Raise InputError if two releases may have read different samples from an unchanged file."""
    earlier = max(stores, key=lambda store: len(readers_since(store)))
    later = min(stores, key=lambda store: len(readers_since(store)))
    rows = [row for row in readers_since(earlier) if row not in readers_since(later)]
    if not rows:
        return
    places = (f"in {earlier.path}", f"in {later.path}")
    changes = differences(earlier.spec().identity, later.spec().identity, places)
    if not changes or not all(change.is_file for change in changes):
        return
    scenario = earlier.spec().scenario(0)
    if notices := [row.notice for row in rows if row.concerns(scenario)]:
        problem = f"belongs to a different sweep than {later.path} ({changes[0]})"
        cause = f"if that file is unchanged, {earlier.path} lacks {notices[-1]}"
        remedy = "so repeat that shard in a new file"
        raise InputError(f"{problem}; {cause}, {remedy}", source=earlier.path)


def warn_of_corrections(
    spec: Spec, sources: Sequence[Store], replay_differs: Callable[[Store], bool]
) -> None:
    """Warn if some files were written before a correction that affects them, and some after."""
    versions = [source.meta.definition()["version"] for source in sources]
    if len(set(versions)) == 1:
        return
    corrections = {version: corrections_since(spec, version) for version in set(versions)}
    fewest = min((corrections[version] for version in versions), key=len)
    for source, version in zip(sources, versions, strict=True):
        missed = [name for name in corrections[version] if name not in fewest]
        if missed == [OLD_TRIALS.notice] and not replay_differs(source):
            continue
        if missed:
            problem = f"raftfast {version} wrote it before the correction of {missed[0]}"
            remedy = "its points may not be comparable with the others, so run that shard again"
            warnings.warn(f"{source.path}: {problem}; {remedy}", Notice, stacklevel=4)


def are_equivalent(first: Spec, second: Spec) -> bool:
    """Return whether two releases have stored the same points in different ways."""
    if _differ_only_in_presets(first, second):
        return is_simulated_alike(first, second)
    return differs_only_in_layers(first, second)


def _differ_only_in_presets(first: Spec, second: Spec) -> bool:
    with suppress(InputError):
        return not first.differences(second.with_presets_of(first))
    return False


def upgrade_advice(first: Spec, second: Spec) -> str:
    """Return the end of the error for two shards whose releases explain their difference, or ""."""
    if _differ_only_in_presets(first, second):
        return "; raftfast has corrected the preset, so repeat the older shard in a new file"
    changes = differences(first.identity, second.identity, ("", ""))
    if [change.key for change in changes] == [TIME_UNIT]:
        return "; to match raftfast 0.5, repeat the new shard with time_unit=own"
    return ""


def keep_oldest_version(shard: Store, merged: Store) -> None:
    """A resumed sweep finds corrected results by the version of its oldest trials."""
    version = shard.meta.definition()["version"]
    if is_before(version, merged.meta.definition()["version"]):
        with merged.file.writing():
            merged.file.set_meta("version", version)
    if is_before(shard.meta.trials_version(), merged.meta.trials_version()):
        merged.meta.set_trials_version(shard.meta.trials_version())
