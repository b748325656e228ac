"""Malicious results files: each is refused, or read without any other effect."""

import json
import os
import shutil
import sqlite3
import zlib
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from raftfast import InputError, Spec, SweepResult
from raftfast._util import memory
from raftfast.statistics.histograms.histograms import Histograms
from raftfast.statistics.histograms.packing import unpack_samples
from raftfast.sweeps.runner import sweep
from raftfast.sweeps.storage import results_file, store
from raftfast.sweeps.storage.sql_schema import text_checksum
from tests.support.fuzzing import Ended, raftfast

ESCAPES = "\x1b]0;title\x07\x1b[2J\x9b1m\n\u202elive"
ENDLESS = "WITH RECURSIVE n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n) SELECT i, i FROM n"


@pytest.fixture(scope="module")
def good(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("good")
    (folder / "latency.csv").write_text("1.5\n2.5\n", "utf-8")
    tables = {
        "trials": 10,
        "base": {"network": {"latency_ms": {"samples": "latency.csv"}}},
        "sweep": {"cluster.nodes": [3, 5]},
    }
    spec = Spec.from_dict(tables, folder=folder)
    sweep(spec, folder / "good.db", jobs=1, executor="threads", samples=True).close()
    return folder / "good.db"


@pytest.fixture
def file(good: Path, tmp_path: Path) -> Path:
    return Path(shutil.copy(good, tmp_path / "bad.db"))


def change(file: Path, *statements: str) -> None:
    with closing(sqlite3.connect(file)) as db:
        db.executescript(";".join(statements))


def change_spec(file: Path, edit: Callable[[Any], object]) -> None:
    """Edit the stored spec, with a checksum that fits."""
    with closing(sqlite3.connect(file)) as db, db:
        ((text,),) = db.execute("SELECT value FROM meta WHERE key = 'spec'")
        spec = json.loads(text)
        edit(spec)
        text = json.dumps(spec)
        db.execute(
            "UPDATE meta SET value = ?, checksum = ? WHERE key = 'spec'",
            (text, text_checksum("spec", text)),
        )


def assert_damaged(ended: Ended) -> None:
    assert ended.problem is None, ended
    assert ended.code == 2
    assert "is damaged" in ended.stderr


@pytest.mark.slow
@pytest.mark.parametrize(
    "statements",
    [
        ["DROP TABLE failure", f"CREATE VIEW failure(point, error) AS {ENDLESS}"],
        [f"CREATE TRIGGER t AFTER INSERT ON result BEGIN INSERT INTO failure {ENDLESS}; END"],
        ["CREATE TABLE other (x)"],
        ["ALTER TABLE session ADD COLUMN x AS (zeroblob(1000000000))"],
        ["DROP TABLE result", "CREATE VIRTUAL TABLE result USING fts5(point)"],
        ["DROP TABLE result"],
    ],
    ids=["view", "trigger", "table", "column", "virtual", "missing"],
)
def test_foreign_tables_are_rejected(file: Path, statements: list[str]) -> None:
    change(file, *statements)
    assert_damaged(raftfast("status", file))
    assert_damaged(raftfast("merge", file.with_name("merged.db"), file))


@pytest.mark.slow
def test_a_small_distribution_cannot_fill_the_memory() -> None:
    data = zlib.compress(bytes(2**25))
    with pytest.raises(ValueError, match="too long"):
        Histograms.from_bytes(data)
    with pytest.raises(ValueError, match="too long"):
        unpack_samples(data, 10)


def test_samples_that_memory_cannot_hold_are_rejected(
    good: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(memory, "physical_bytes", lambda: 1024)  # Ten trials take more.
    with SweepResult.open(good) as result, pytest.raises(InputError, match=r"^trials: value 10: "):
        result.samples(0)


def test_a_table_with_duplicate_page_references_is_reported_as_damaged(
    file: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """SQLite's check would find it, but takes too long for a large file."""
    monkeypatch.setattr(results_file, "_CHECKED_MAX", 0)
    monkeypatch.setattr(results_file, "_CHECKED_TO_READ_MAX", 0)
    monkeypatch.setattr(store, "_READ_MAX", 0)
    monkeypatch.setattr(results_file, "_STEPS", 100_000)
    monkeypatch.setattr(results_file, "_STEPS_PER_BYTE", 0.5)
    with closing(sqlite3.connect(file)) as db, db:
        db.executemany("INSERT INTO failure VALUES (?, ?)", [(i, "x" * 99) for i in range(2000)])
        ((root,),) = db.execute("SELECT rootpage FROM sqlite_master WHERE name = 'failure'")
    data = bytearray(file.read_bytes())
    size = int.from_bytes(data[16:18], "big")
    interior = data[(root - 1) * size : root * size]
    cells = [12 + 2 * i for i in range(int.from_bytes(interior[3:5], "big"))]
    pointers = [8, *(int.from_bytes(interior[at : at + 2], "big") for at in cells)]
    assert interior[0] == 5  # of a table
    leaf = interior[8:12]
    count = len(data) // size

    def referring_to(page: bytes) -> bytes:
        copy = bytearray(interior)
        for at in pointers:
            copy[at : at + 4] = page
        return bytes(copy)

    # Twelve levels, each with some fifty references to the next one.
    numbers = [(count + level).to_bytes(4, "big") for level in range(1, 13)]
    data[(root - 1) * size : root * size] = referring_to(numbers[0])
    data += b"".join(map(referring_to, [*numbers[1:], leaf]))
    data[28:32] = numbers[-1]
    file.write_bytes(data)
    with SweepResult.open(file) as result, pytest.raises(InputError, match="more rows than its"):
        assert result.failures


@pytest.mark.slow
@pytest.mark.parametrize(
    "edit",
    [
        lambda spec: spec["own"]["values"].update({"network.latency_ms": {"samples": "secret"}}),
        lambda spec: spec["own"]["values"].update({"network.latency_ms": {"ping": "secret"}}),
        lambda spec: spec["own"].update(values={"network.matrix_ms": "secret"}),
        lambda spec: spec.update(ways=[None, "secret", None]),
        lambda spec: spec.update(ways=["etcd-3.5", None, None]),
        lambda spec: spec.update(contents=[]),
        lambda spec: spec["contents"][0].update(law=None, matrix=[[0, 1], [1, 0]]),
    ],
    ids=["samples", "ping", "matrix", "file", "preset", "contents", "kind"],
)
@pytest.mark.posix("named pipes")
def test_a_stored_spec_cannot_read_other_files(file: Path, edit: Callable[[Any], object]) -> None:
    secret = file.with_name("secret")
    os.mkfifo(secret)  # Opening it would block, or fail with another message.

    def edit_all(spec: Any) -> None:
        edit(spec)
        for part in (spec, spec["own"], *spec["contents"]):
            part["folder"] = str(file.parent)

    change_spec(file, edit_all)
    for command in ("top", file), ("merge", file.with_name("merged.db"), file):
        ended = raftfast(*command)
        assert_damaged(ended)
        assert "lacks its contents" in ended.stderr


@pytest.mark.slow
def test_control_characters_do_not_reach_the_terminal(file: Path) -> None:
    with closing(sqlite3.connect(file)) as db, db:
        db.execute("INSERT INTO failure VALUES (1, ?)", [ESCAPES])
    ended = raftfast("status", file)
    assert ended.code == 0
    assert "point 1: \\x1b]0;title\\x07\\x1b[2J\\x9b1m\\n\\u202elive\n" in ended.stdout
    change_spec(file, lambda spec: spec.update(contents=[], source=ESCAPES))
    change_spec(file, lambda spec: spec["own"].update(source=ESCAPES))
    ended = raftfast("top", file)
    assert_damaged(ended)
    assert "\\x1b]0;title\\x07" in ended.stderr
    assert ended.stderr.isascii() and "\x1b" not in ended.stderr


@pytest.mark.parametrize(
    ("statement", "read"),
    [
        ("DELETE FROM meta WHERE key = 'version'", SweepResult.status),
        ("UPDATE sample SET first = 'a'", lambda result: result.samples(0)),
        ("UPDATE sample SET columns = 'a'", lambda result: result.samples(0)),
        ("INSERT INTO part VALUES (0, 'a', x'00', 'b', 1, 2, 3, 4)", SweepResult.status),
        ("INSERT INTO session VALUES (9, 'a', 9e999, 1, 1, 1, '', '', '')", SweepResult.status),
        ("INSERT INTO failure VALUES (0, x'ff')", lambda result: result.failures),
        ("INSERT INTO failure VALUES (99, 'no such point')", SweepResult.status),
    ],
)
def test_cells_of_the_wrong_type_are_reported_as_damaged(file: Path, statement: str, read) -> None:
    change(file, statement)
    with SweepResult.open(file) as result, pytest.raises(InputError, match="is damaged"):
        read(result)


@pytest.mark.sampled
@pytest.mark.parametrize(
    "edit",
    [
        pytest.param(lambda spec: spec.update(axes=[]), id="no-axes"),
        pytest.param(lambda spec: spec["axes"][0].update(values=[[]]), id="empty-axis"),
        pytest.param(lambda spec: spec["axes"][0].update(values=[[3, 5], [7]]), id="ragged-axis"),
        pytest.param(lambda spec: spec["axes"][0].update(keys=["no.such"]), id="unknown-axis-key"),
        pytest.param(
            lambda spec: spec["own"]["values"].update({"no.such": 1}), id="unknown-base-key"
        ),
        pytest.param(lambda spec: spec.update(trials=-1), id="negative-trials"),
        pytest.param(lambda spec: spec.update(name=ESCAPES), id="control-characters"),
        pytest.param(lambda spec: spec["contents"][0]["law"].update(values_ms=[]), id="no-samples"),
        pytest.param(lambda spec: spec["contents"][0]["law"].update(law="uniform"), id="wrong-law"),
        pytest.param(lambda spec: spec["contents"][0].update(written={}), id="empty-original"),
    ],
)
def test_an_impossible_stored_spec_is_reported_as_damaged(
    file: Path, edit: Callable[[Any], object]
) -> None:
    change_spec(file, edit)
    with pytest.raises(InputError, match="is damaged"), SweepResult.open(file) as result:
        result.status()


@pytest.mark.parametrize("text", ["{", "[" * 10**5, "[" * 100 + "]" * 100, "[NaN]", "[1e999]", "7"])
def test_a_stored_spec_with_invalid_json_is_reported_as_damaged(file: Path, text: str) -> None:
    with closing(sqlite3.connect(file)) as db, db:
        known = (text, text_checksum("spec", text))
        db.execute("UPDATE meta SET value = ?, checksum = ? WHERE key = 'spec'", known)
    with pytest.raises(InputError, match="is damaged"), SweepResult.open(file) as result:
        result.status()
