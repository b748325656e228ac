"""Continues a sweep with the presets, rules and readers with which an earlier release began it."""

from __future__ import annotations

import warnings
from contextlib import suppress
from dataclasses import replace

from raftfast._util.arguments import add_argument_hint
from raftfast.errors import InputError, Notice
from raftfast.scenarios.scenario import TOP_TABLES
from raftfast.sweeps.specs.key_changes import differences
from raftfast.sweeps.specs.spec import Spec
from raftfast.sweeps.specs.time_unit import with_common_unit
from raftfast.sweeps.storage.store import Store
from .corrected_points import advise_new_file
from .corrections import Reader, corrected_reader, corrections_of, reading_as
from .key_rules import has_site_loss_with_places
from .preset_conditions import is_configured_alike

_OTHER_TABLES = [name for name in TOP_TABLES if name != "protocol"]


def as_begun(spec: Spec, begun: Spec, store: Store, *, may_read_files: bool) -> Spec | None:
    """Return the sweep in the form of `begun`, or None if an upgrade cannot explain that form."""
    with_old_presets = spec.with_presets_of(begun)
    if not begun.differences(with_old_presets):
        _warn_of_changed_preset(spec, begun, store.path)
        return with_old_presets
    if differs_only_in_layers(begun, with_old_presets):
        return Spec(replace(spec.parts, base=begun.parts.base, known=begun.parts.known))
    if may_read_files and (row := _only_reader_differs(store, with_old_presets)):
        problem = f"this sweep began without {row.notice}, and continues without it"
        advise_new_file(store.path, problem)
        parts = replace(begun.parts, trials=spec.trials, adaptive=spec.adaptive)
        return Spec(parts).with_code(spec.parts.codes)
    return None


def _warn_of_changed_preset(spec: Spec, begun: Spec, path: str) -> None:
    changed = differences(begun.identity, spec.identity, ("then", "now"))
    if changed and not is_simulated_alike(begun.with_code(spec.parts.codes), spec):
        keys = ", ".join(dict.fromkeys(change.key for change in changed))
        problem = f"a preset has changed since the sweep began ({keys})"
        remedy = "continuing with the old preset. To use the current one, give a new file with -o"
        warnings.warn(f"{path}: {problem}; {add_argument_hint(remedy)}", Notice, stacklevel=2)


def is_simulated_alike(first: Spec, second: Spec) -> bool:
    """Return whether two versions of a sweep's presets give the engine the same numbers."""
    compared = set()
    for point in range(first.size):
        try:
            one, other = first.simulated(point), second.simulated(point)
        except InputError:
            return False
        if any(getattr(one, name) != getattr(other, name) for name in _OTHER_TABLES):
            return False
        inputs = one.protocol, other.protocol, one.timeouts
        if inputs not in compared and not is_configured_alike(one, other):
            return False
        compared.add(inputs)
    return True


def differs_only_in_layers(first: Spec, second: Spec) -> bool:
    """Return whether an earlier release stored the same points with its keys in other layers."""
    if first.parts.base.keys_win and second.parts.base.keys_win:
        return False
    with suppress(InputError):
        return first.with_code(second.parts.codes).has_points_of(second)
    return False


def readers_since(store: Store) -> list[Reader]:
    return corrections_of(Reader, store.meta.definition()["version"])


def _only_reader_differs(store: Store, spec: Spec) -> Reader | None:
    """Return the correction, if the sweep differs only in how its unchanged files are read."""

    def changes() -> list[str]:
        return store.spec().differences(Spec(replace(spec.parts, known={})))

    rows = readers_since(store)
    with suppress(InputError):
        with reading_as(store.meta.definition()["version"]):
            is_explained = rows and not changes()
        return corrected_reader(rows, changes) if is_explained else None
    return None


def warn_of_earlier_reading(spec: Spec, store: Store) -> None:
    """Warn if a stored sweep may have misread its files, which it never reads again."""
    rows = readers_since(store) if spec.parts.known else []
    for row in reversed(rows):
        if any(row.concerns(spec.scenario(point)) for point in (0, spec.size - 1)):
            problem = f"this sweep may have begun without {row.notice}"
            remedy = "to find out, run the command that began it again"
            warnings.warn(f"{store.path}: {problem}; {remedy}", Notice, stacklevel=3)
            return


def warn_of_earlier_rules(spec: Spec, path: str) -> None:
    base = spec.parts.base
    if base.keys_win and base.site_is_place:
        return
    current = with_common_unit(replace(spec.parts, base=replace(base, keys_win=True)))
    flaws = []
    if current.base.time_unit_ms != base.time_unit_ms:
        flaws.append("the fault grows with the timeout of each point")
    if Spec(current).do_keys_override_strategy():
        flaws.append("the strategy overrides explicit keys")
    if not base.site_is_place and has_site_loss_with_places(spec.parts):
        flaws.append("site-loss ignores network.places")
    if flaws:
        problem = f"this sweep continues as an earlier release began it, so {' and '.join(flaws)}"
        advise_new_file(path, problem)
