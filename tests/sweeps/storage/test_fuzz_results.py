"""Mutated results files: each command that reads one succeeds, or fails with an error message.

Most mutations are made in SQL, and the checksums are then corrected: a file may be manipulated.
"""

import json
import random
import shutil
import sqlite3
from collections.abc import Callable, Sequence
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

import pytest

from raftfast.sweeps.part import Part
from raftfast.sweeps.results import SweepResult
from raftfast.sweeps.runner import sweep
from raftfast.sweeps.storage import sql_schema
from tests.support.examples import seeds
from tests.support.fuzzing import MESSAGE, raftfast

SPEC = """
name = "small"
trials = 20
[adaptive]
max_trials = 60
precision = 0.2
[base]
preset = "etcd-3.5"
network.latency_ms = { samples = "latency.csv", plus = 1 }
[sweep]
"cluster.nodes" = [3, 5]
"timeouts.election_ms" = [[1000, 2000], [1500, 1900]]
[[exclude]]
"cluster.nodes" = 5
"timeouts.election_ms" = [1500, 1900]
[[point]]
name = "lossy"
"network.loss" = 0.1
"""

_COMMANDS = (
    ("status", "{}"),
    ("status", "{}", "--format", "json"),
    ("top", "{}"),
    ("top", "{}", "--format", "csv", "--by", "timeouts.election_ms", "--where", "messages>0"),
    ("export", "{}"),
    ("export", "{}", "--format", "json"),
    ("export", "{}", "--point", "0", "--samples", "samples.csv"),
    ("merge", "merged.db", "{}"),
    ("compare", "{}", "--by", "cluster.nodes"),
    ("sweep", "{}", "--dry-run", "-q"),
    ("sweep", "spec.toml", "-o", "{}", "-q", "-n", "40", "-j", "1", "--executor", "threads"),
)
_ESCAPES = "\x1b]0;title\x07\x1b[2J\x9b1m\n\u202eevil"
_TEXTS = (
    "",
    _ESCAPES,
    "[1",
    "[" * 100_000,
    "[1e999]",
    "nan",
    "/dev/zero",
    "-",
    "9" * 5000,
    "a" * 10**6,
)
_WHOLE = (0, -1, 1, 2, 2**31, 2**40, 2**53 + 1, 2**63 - 1, -(2**63), 10**400)
_NUMBERS = (*_WHOLE, 0.5, 5e-324, 1e308, -1e308)
_TABLES = ("meta", "distribution", "part", "failure", "sample", "session", "result")


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A spec, and its results: points that are finished, begun, and failed."""
    folder = tmp_path_factory.mktemp("fuzz")
    (folder / "latency.csv").write_text("one_way_ms\n1.5\n2.5\n4\n", "utf-8")
    (folder / "spec.toml").write_text(SPEC, "utf-8")
    file = folder / "good.db"
    sweep(folder / "spec.toml", file, jobs=1, executor="threads", samples=True).close()
    with closing(sqlite3.connect(file)) as db, db:
        db.execute(
            "INSERT INTO part SELECT d.point, 0, r.trials, record, blocks, elapsed_s, events,"
            " d.checksum FROM distribution d JOIN result r USING (point) WHERE point = 1"
        )
        db.execute("DELETE FROM result WHERE point = 1")
        db.execute("DELETE FROM distribution WHERE point = 1")
        db.execute("INSERT INTO failure VALUES (1, 'more than 4 terms')")
    return folder


@pytest.mark.slow
def test_mutated_results_files_are_read_or_rejected_cleanly(folder: Path) -> None:
    good = folder / "good.db"
    failures = []
    for number in (-1, *seeds(3)):
        rng = random.Random(number)
        mutated = folder / f"{number}.db"
        shutil.copy(good, mutated)
        if number >= 0:
            _mutate(mutated, rng)
        kept = mutated.read_bytes()
        # All commands must succeed on the unchanged file.
        commands = _COMMANDS if number < 0 else rng.sample(_COMMANDS, 3)
        problems = _problems(folder, mutated, commands, must_work=number < 0)
        if problems:
            mutated.write_bytes(kept)
            failures += problems
        else:
            mutated.unlink()
    assert not failures, f"{len(failures)} commands\n" + "\n".join(failures)


def _problems(
    folder: Path, file: Path, commands: Sequence[Sequence[str]], must_work: bool
) -> list[str]:
    problems = []
    for command in commands:
        (folder / "merged.db").unlink(missing_ok=True)
        words = [word.replace("{}", str(file)) for word in command]
        ended = raftfast(*words, cwd=folder)
        problem = ended.problem
        if must_work and ended.code:
            problem = "it failed without a mutation"
        if any(c in ended.stdout + ended.stderr for c in "\x1b\x07\x9b\u202e"):
            problem = "it wrote control characters"
        if problem:
            problems.append(f"raftfast {' '.join(words)}: {problem}: {ended.stderr[-MESSAGE:]}")
    return problems


def _mutate(file: Path, rng: random.Random) -> None:
    """Change a results file, the same way for the same state of `rng`."""
    if rng.random() < 0.2:
        data = bytearray(file.read_bytes())
        for _ in range(rng.choice((1, 1, 8, 100))):
            data[rng.randrange(len(data))] = rng.randrange(256)
        file.write_bytes(data[: rng.choice((None, None, rng.randrange(len(data))))])
        return
    with closing(sqlite3.connect(file, isolation_level=None)) as db:
        for _ in range(rng.choice((1, 1, 1, 2, 5))):
            # For example, the column refuses NULL, or the spec is no longer valid JSON.
            with suppress(Exception):
                rng.choice((_cell, _spec))(db, rng)
        if rng.random() < 0.9:
            _seal(db)
        if rng.random() < 0.1:  # Last, because a view may never end.
            with suppress(sqlite3.Error):
                _schema(db, rng)


def _cell(db: sqlite3.Connection, rng: random.Random) -> None:
    """Give a cell another value, or all cells of a column."""
    table = rng.choice(_TABLES)
    columns = [row[1] for row in db.execute(f"PRAGMA table_info({table})")]
    column = sql_schema.quoted(rng.choice(columns[: rng.choice((8, len(columns)))]))
    value = rng.choice(
        (None, rng.choice(_NUMBERS), rng.choice(_TEXTS), rng.randbytes(rng.randrange(99)))
    )
    rows = [row[0] for row in db.execute(f"SELECT rowid FROM {table}")]
    chosen = rng.choice((rows, rows[:1], [rng.choice(rows)]))
    query = f"UPDATE OR REPLACE {table} SET {column} = ? WHERE rowid = ?"
    db.executemany(query, [(value, row) for row in chosen])


def _spec(db: sqlite3.Connection, rng: random.Random) -> None:
    """Change what the file keeps of the spec: any value within it."""
    ((text,),) = db.execute("SELECT value FROM meta WHERE key = 'spec'")
    spec = json.loads(text)
    places = list(_places(spec))
    holder, key = rng.choice(places)
    value = holder[key]
    other_holder, other = rng.choice(places)
    new = rng.choice(
        (
            None,
            True,
            [],
            {},
            rng.choice(_NUMBERS),
            rng.choice(_TEXTS),
            [value],
            {"a": value},
            [value, value],
            {"samples": "/etc/passwd"},
            {"ping": "/dev/zero"},
            "/etc/passwd",
            other_holder[other],
        )
    )
    match rng.randrange(4):
        case 0:
            del holder[key]
        case 1 if isinstance(holder, dict):
            holder[str(new)[:50]] = holder.pop(key)
        case _:
            holder[key] = new
    with suppress(ValueError):  # A value may now be within itself.
        db.execute("UPDATE meta SET value = ? WHERE key = 'spec'", [json.dumps(spec)])


def _places(value: Any) -> list[tuple[Any, Any]]:
    """Where the values within are: in which list or table, at which index or key."""
    keys: Sequence[Any] = ()
    if isinstance(value, dict):
        keys = list(value)
    elif isinstance(value, list):
        keys = range(len(value))
    return [place for key in keys for place in ((value, key), *_places(value[key]))]


def _schema(db: sqlite3.Connection, rng: random.Random) -> None:
    """Drop a table, or replace it by something else."""
    table = rng.choice(_TABLES)
    columns = [sql_schema.quoted(row[1]) for row in db.execute(f"PRAGMA table_info({table})")]
    db.execute("PRAGMA legacy_alter_table = ON")
    endless = "WITH RECURSIVE n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n) SELECT {} FROM n"
    cells = ", ".join(f"i AS {column}" for column in columns)
    match rng.randrange(6):
        case 0:
            db.execute(f"DROP TABLE {table}")
        case 1:
            db.execute(f"ALTER TABLE {table} RENAME TO other")
        case 2:
            db.execute(f"ALTER TABLE {table} RENAME TO other")
            db.execute(f"CREATE VIEW {table} AS SELECT * FROM other")
        case 3:
            db.execute(f"DROP TABLE {table}")
            db.execute(f"CREATE VIEW {table} AS {endless.format(cells)}")
        case 4:
            db.execute(f"ALTER TABLE {table} DROP COLUMN {rng.choice(columns)}")
        case 5:
            db.execute(
                f"CREATE TRIGGER t AFTER INSERT ON {table} BEGIN"
                f" INSERT INTO failure {endless.format('i, i')}; END"
            )


def _seal(db: sqlite3.Connection) -> None:
    """Correct the checksums, where the file still has them."""

    def update(query: str, change: str, checksum: Callable[..., int]) -> None:
        for rowid, *row in db.execute(query).fetchall():
            with suppress(Exception):
                db.execute(change, [checksum(*row), rowid])

    text = "SELECT rowid, key, value FROM meta"
    update(text, "UPDATE meta SET checksum = ? WHERE rowid = ?", sql_schema.text_checksum)
    part = "record, blocks, elapsed_s, events FROM"
    of_part = "UPDATE {} SET checksum = ? WHERE rowid = ?"
    whole = f"SELECT point, point, 0, r.trials, {part} distribution JOIN result r USING (point)"
    for query, table in (
        (whole, "distribution"),
        (f"SELECT rowid, point, first, trials, {part} part", "part"),
    ):
        update(query, of_part.format(table), lambda *of: sql_schema.part_checksum(Part(*of)))
    header = [row[1] for row in db.execute("PRAGMA table_info(result)")][:-1]
    head = header.index("digest") + 1

    def of_row(*row: Any) -> int:
        return sql_schema.row_checksum(row[:head], sql_schema.as_stored(row[head:-1]))

    update("SELECT point, * FROM result", "UPDATE result SET checksum = ? WHERE point = ?", of_row)


def test_recomputed_checksums_are_accepted(folder: Path) -> None:
    """Otherwise the checksums alone would reveal every mutation."""
    file = Path(shutil.copy(folder / "good.db", folder / "sealed.db"))
    with closing(sqlite3.connect(file)) as db, db:
        db.execute("UPDATE result SET trials = trials + 1")
        _seal(db)
    with SweepResult.open(file) as result:
        assert len(list(result.rows())) > 1
