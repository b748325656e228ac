"""Finds the stalls and crashes with which a sweep was started, for the sweeps that continue it."""

from pathlib import Path

from msgspec.structs import replace

from raftfast._util.outputs import inherited_descriptor
from raftfast._util.type_aliases import FilePath
from raftfast.runs.long_run.faults import Faults
from .storage.opening import open_if_written


def kept_faults(given: Faults, source: FilePath | None, destination: FilePath | None) -> Faults:
    """Return the given stalls and crashes, and the stored ones for those that are not given."""
    # The destination comes first, because it may have been started with other stalls.
    stored = _stored_faults(destination) or _stored_faults(source)
    return given.or_given_in(stored) if stored else given


def _stored_faults(path: FilePath | None) -> Faults | None:
    if path is not None and inherited_descriptor(path) is not None:
        return None  # The sweep refuses such a stream with a better message.
    with open_if_written(path) as store:
        if store is None:
            return None
        faults = store.meta.faults()
        if faults is None or faults.pauses is None:
            return faults
        # The oldest releases stored only the name of a file of lengths.
        folder = Path(store.spec().parts.base.folder)
        return replace(faults, pauses=faults.pauses.with_contents(folder))
