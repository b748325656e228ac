"""Writes the file of `raftfast measure -o`, which `readers/method.py` recognises."""

import math
import os
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from raftfast._util.csv_text import csv_text
from raftfast._util.printable import in_line
from raftfast._util.saving import is_stream, open_to_append
from raftfast._util.type_aliases import FilePath
from raftfast.comparisons.failovers import Failover, Failovers
from raftfast.errors import InputError, RunError
from raftfast.readers.method import VARIANT, header_comments


@contextmanager
def writing(
    path: FilePath | None, variants: Sequence[Failovers]
) -> Iterator[Callable[[int, Failover], None]]:
    """Yield a function that takes a variant's index and a row, and appends the row.

    An existing file keeps its contents until the first row arrives.
    """
    method = variants[0].method
    has_names = len(variants) > 1
    systems = " | ".join(dict.fromkeys(variant.system for variant in variants))
    lines = header_comments(systems, method, [variant.name for variant in variants])
    comments = "".join(f"# {line}\n" for line in lines)
    heading = list(Failover(0.0).cells(method))
    if has_names:
        heading.append(VARIANT)
    start = comments + csv_text([heading])
    path = os.devnull if path is None else path
    is_new = not os.path.lexists(path)
    try:
        # Without a buffer, each row reaches the file whole, even if raftfast is killed next.
        file = open_to_append(path, buffering=0)
        is_own_file = not is_stream(path)
    except OSError as error:
        problem = f"cannot be written: {error.strerror}"
        raise InputError(problem, source=str(path), key="--output") from None

    def record(variant: int, row: Failover) -> None:
        nonlocal start
        if start and is_own_file:
            file.truncate(0)
        cells = ["timeout" if cell == math.inf else cell for cell in row.cells(method).values()]
        if has_names:
            cells.append(in_line(variants[variant].name))
        rest = (start + csv_text([cells])).encode()
        size = os.fstat(file.fileno()).st_size
        try:
            while rest:
                rest = rest[file.write(rest) :]
        except OSError as error:
            if is_own_file:
                file.truncate(size)  # A partial row could be read as a shorter time.
            raise RunError(f"{path}: --output: cannot be written: {error.strerror}") from None
        start = ""

    try:
        with file:
            yield record
    finally:
        if start and is_new:
            Path(path).unlink(missing_ok=True)
