"""Writes the columns of all trials to a CSV, npz or Parquet file."""

import os
from pathlib import Path
from typing import Any, BinaryIO

import numpy as np

from raftfast._util import extras
from raftfast._util.arguments import naming_arguments
from raftfast._util.saving import whole_file
from raftfast.errors import InputError
from raftfast.statistics.columns import COLUMNS, TIMES, Columns

_KEY = "--samples"
_ROWS = 10_000


@naming_arguments(path=_KEY)
def write(columns: Columns, path: str | os.PathLike[str]) -> None:
    """Write the columns to a file, in the format given by its suffix (one of SAMPLE_SUFFIXES).

    The file appears only when it is complete. In CSV, missing values are empty cells, and booleans
    are 0 and 1. Raises InputError if the suffix is not supported, the folder does not exist, or
    Parquet is requested without pyarrow.
    """
    writer = _WRITERS.get(Path(path).suffix.lower())
    if writer is None:
        raise InputError(f"{Path(path).name!r}: must end in .csv, .npz or .parquet", key=_KEY)
    with whole_file(path, _KEY) as file:
        writer(columns, file)


def _write_csv(samples: Columns, file: BinaryIO) -> None:
    file.write(("trial," + ",".join(COLUMNS) + "\n").encode())
    columns = [samples[name] for name in COLUMNS]
    for first in range(0, samples.trials, _ROWS):
        trials = np.arange(first, min(first + _ROWS, samples.trials))
        cells = [np.char.mod("%d", trials)]
        for name, column in zip(COLUMNS, columns, strict=True):
            values = column[first : first + _ROWS]
            text = np.char.mod("%.6f" if name in TIMES else "%.0f", values)
            cells.append(np.where(np.isnan(values), "", text))
        lines = (",".join(row) for row in zip(*cells, strict=True))
        file.write(("\n".join(lines) + "\n").encode())


def _write_npz(samples: Columns, file: BinaryIO) -> None:
    columns: dict[str, Any] = {name: samples[name] for name in COLUMNS}
    np.savez_compressed(file, **columns)


def _write_parquet(samples: Columns, file: BinaryIO) -> None:
    pa = extras.load("pyarrow", _KEY)
    pq = extras.load("pyarrow.parquet", _KEY)
    table = pa.table({name: pa.array(samples[name], from_pandas=True) for name in COLUMNS})
    pq.write_table(table, file)


_WRITERS = {".csv": _write_csv, ".npz": _write_npz, ".parquet": _write_parquet}

SAMPLE_SUFFIXES = tuple(_WRITERS)
"""The suffixes of the supported formats."""
