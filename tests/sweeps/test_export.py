"""What `raftfast export` writes: the same cells as the rows, in the format of the file's name."""

import io
import json

import pyarrow.parquet as pq
import pytest

from raftfast.sweeps import export as exporting
from raftfast.sweeps.export import export
from raftfast.sweeps.results import SweepResult
from raftfast.sweeps.runner import sweep
from raftfast.sweeps.specs.spec import Spec
from raftfast.sweeps.storage.opening import open_to_write
from tests.support.command import raftfast as run
from tests.support.sweeps import SPEC


def parquet(result, columns=()):
    file = io.BytesIO()
    export(result, "parquet", file, columns)
    return pq.ParquetFile(file)


@pytest.fixture(scope="module")
def swept():
    with sweep({**SPEC, "trials": 10}, jobs=1) as result:
        yield result


@pytest.mark.slow
def test_cells_are_the_same_in_many_row_groups(swept, monkeypatch):
    monkeypatch.setattr("raftfast.sweeps.storage.results_file.READ_BLOCK", 2)
    monkeypatch.setattr(exporting, "_BLOCKS_IN_GROUP", 2)
    file = parquet(swept)
    assert file.num_row_groups == 3
    rows = file.read().to_pylist()
    for row in rows:
        assert row["timeouts.election_ms"] in ("[150, 300]", "[100, 130]")
    columns = [name for name in swept.columns if name != "timeouts.election_ms"]
    assert [{name: row[name] for name in columns} for row in rows] == list(swept.rows(columns))


@pytest.mark.slow
def test_without_a_finished_point_there_is_a_table_without_rows(swept, tmp_path):
    path = tmp_path / "begun.db"
    open_to_write(Spec.from_dict(SPEC), path).close()
    with SweepResult.open(path) as begun:
        there = parquet(begun)
        assert there.read().num_rows == 0
        assert there.schema_arrow.names == begun.columns
        kept = [name for name in begun.columns if name not in SPEC["sweep"]]
        assert parquet(begun, kept).schema_arrow == parquet(swept, kept).schema_arrow


def test_json_is_one_list(swept):
    file = io.BytesIO()
    export(swept, "json", file, ["point", "timeouts.election_ms"])
    rows = json.loads(file.getvalue())
    assert rows[2] == {"point": 2, "timeouts.election_ms": [100, 130]}
    assert len(rows) == 12


@pytest.mark.slow
def test_the_file_suffix_selects_the_export_format(tmp_path):
    results = str(tmp_path / "some.db")
    sweep({**SPEC, "trials": 10}, results, jobs=1).close()
    for name, start in (("a.parquet", b"PAR1"), ("a.JSON", b"[\n{"), ("a.csv", b"point,")):
        assert run("export", results, "-o", str(tmp_path / name)).returncode == 0
        assert (tmp_path / name).read_bytes().startswith(start)
    unknown = run("export", results, "-o", str(tmp_path / "a.xlsx"))
    assert unknown.returncode == 2
    assert "a.xlsx: must end in .csv, .json, .jsonl, .parquet, .md" in unknown.stderr
    assert run("export", results, "-o", str(tmp_path / "a"), "--format", "md").returncode == 0


def test_a_metric_alone_is_its_mean(swept):
    assert swept.column("messages") == "messages.mean"
