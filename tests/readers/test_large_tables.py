"""A large table causes no more work than its size requires."""

import json
from unittest.mock import Mock

import pytest

from raftfast import InputError
from raftfast.readers import text_files
from raftfast.readers.benchmarks import go
from raftfast.readers.columns import summary_rows
from raftfast.readers.tables import json_tables, text_tables
from validation.measured import read_measured

CELLS_MAX = 60
TABLES = {
    "commas": lambda cells: "election_ms,term\n" + "250,1\n" * (cells - 1),
    "aligned": lambda cells: "election_ms  term\n" + "  250        1\n" * (cells - 1),
    "prose": lambda cells: "election_ms,note\n" + "250,a b c d\n" * (cells - 1),
    "list": lambda cells: json.dumps([250] * cells),
    "records": lambda cells: '{"election_ms": 250}\n' * cells,
}
"""Functions that return a table with a given number of counted cells."""


@pytest.mark.parametrize("form", TABLES)
def test_too_many_cells_are_rejected_before_any_row_is_built(form, tmp_path, monkeypatch):
    monkeypatch.setattr(text_files, "CELLS_MAX", CELLS_MAX)
    path = tmp_path / "times.txt"
    path.write_text(TABLES[form](CELLS_MAX), "utf-8")
    assert set(read_measured(path)) == {250}

    monkeypatch.delattr(go, "_Scanner")
    for name in ("_split_at", "_words"):
        monkeypatch.delattr(text_tables, name)
    for name in ("to_cell", "_fields"):
        monkeypatch.delattr(json_tables, name)
    path.write_text(TABLES[form](CELLS_MAX + 3), "utf-8")
    with pytest.raises(InputError, match=f"has over {CELLS_MAX} cells"):
        read_measured(path)


@pytest.mark.filterwarnings("ignore:.*different titles are pooled")
def test_statistics_are_not_computed_again_for_each_labelled_row(tmp_path, monkeypatch):
    rows = "".join(f"{run},{200 + 7 * run}\n" for run in range(1, 11))
    path = tmp_path / "times.csv"
    calls = []
    for batches in (3, 30):
        median = Mock(wraps=summary_rows.median)
        monkeypatch.setattr(summary_rows, "median", median)
        text = "".join(f"Batch {i}\nrun,election_ms\n{rows}\n" for i in range(batches))
        path.write_text(text, "utf-8")
        assert read_measured(path).size == 10 * batches
        calls.append(median.call_count)
    assert calls[0] == calls[1]
