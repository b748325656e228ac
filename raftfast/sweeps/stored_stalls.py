"""Keeps the stalls and crashes of a sweep in its results file, for the sweeps that continue it."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

import msgspec

from raftfast._util.error_messages import Origin
from raftfast._util.outputs import inherited_descriptor
from raftfast._util.type_aliases import FilePath
from raftfast.scenarios.loading.resolve import names_file
from raftfast.scenarios.values.distributions import parse
from .stalling_clusters import stored_crashes
from .storage.opening import open_if_written


class KeptLengths(dict[str, Any]):
    """The lengths in the stored stall `options`. A file that they name is not read again."""

    def __init__(self, options: Mapping[str, Any]) -> None:
        super().__init__(options["for_ms"])
        self.options = options


def file_contents(for_ms: Mapping[str, Any], folder: Path) -> dict[str, str]:
    """Return the entry of the stall options that replaces a file of lengths, if there is one."""
    if not names_file("", for_ms):
        return {}
    distribution = parse(for_ms, Origin("stall_ms"), folder)
    return {"lengths": msgspec.json.encode(distribution).decode()}


def stall_arguments(stored: Mapping[str, Any] | None) -> dict[str, Any]:
    """Return the arguments of `sweep` that repeat the stalls and crashes of a results file."""
    if stored is None:
        return {}
    stalls = (stored["per_day"], KeptLengths(stored)) if stored["for_ms"] else "own"
    return {"stalls": stalls, "crashes_per_month": stored_crashes(stored)}


def kept_stalls(
    source: FilePath | None,
    destination: FilePath | None,
    stalls: Any,
    crashes_per_month: float | None,
) -> tuple[Any, float | None]:
    """Return the given stalls and crashes, and the stored ones for those that are not given."""
    # The destination comes first, because it may have been started with other stalls.
    options = _stored_stalls(destination) or _stored_stalls(source)
    if not options:
        return stalls, crashes_per_month
    stored = stall_arguments(options)
    # The sweep chooses its default again. As an argument, it would count as the user's choice.
    is_own_by_default = stored["stalls"] == "own" and options.get("is_default")
    if stalls is None and not is_own_by_default:
        stalls = stored["stalls"]
    if crashes_per_month is None:
        crashes_per_month = stored["crashes_per_month"]
    return stalls, crashes_per_month


def _stored_stalls(path: FilePath | None) -> dict[str, Any] | None:
    if path is not None and inherited_descriptor(path) is not None:
        return None  # The sweep refuses such a stream with a better message.
    with open_if_written(path) as store:
        if store is None:
            return None
        stalls = store.meta.stalls()
        if not stalls or not store.meta.is_outdated():
            return stalls
        if stalls["for_ms"] and "lengths" not in stalls:
            # The oldest releases stored only the name of a file of lengths.
            stalls |= file_contents(stalls["for_ms"], Path(store.spec().parts.base.folder))
        # Earlier releases stored one crash a month if the user gave no rate.
        return {"has_own_crashes": stalls["crashes"] == 1, **stalls}
