"""Reads the election times that were measured with real systems."""

from pathlib import Path
from typing import Any

from raftfast._util.type_aliases import Floats
from raftfast.comparisons.measurements.election_files import read_files
from raftfast.comparisons.measurements.fit import single_times


def read_measured(path: str | Path, **options: Any) -> Floats:
    """Read a file and return its `single_times`. The options are passed to `read_files`."""
    name = str(path)
    files = read_files([name], "--measured", **options)
    return single_times(name, "--measured", files[name])
