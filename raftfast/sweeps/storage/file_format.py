"""Checks that an SQLite database is a results file in a supported format."""

import sqlite3

from raftfast.errors import InputError
from raftfast.statistics.histograms import rows
from . import sql_schema
from .earlier.migration import OLDEST

_OBJECTS_MAX = 100  # The maximum number of schema objects to read. A results file has about ten.


def read_version(db: sqlite3.Connection, path: str) -> int:
    """Return the format number. Raises InputError unless this is a supported results file."""
    (application,) = db.execute("PRAGMA application_id").fetchone()
    (version,) = db.execute("PRAGMA user_version").fetchone()
    (pages,) = db.execute("PRAGMA page_count").fetchone()
    if not pages:
        raise InputError("is empty: no sweep has written to it yet", source=path)
    if application != sql_schema.APPLICATION:
        raise InputError("is an SQLite file, but not a raftfast results file", source=path)
    if OLDEST < version - sql_schema.WITH_RECIPE <= sql_schema.FORMAT:
        version -= sql_schema.WITH_RECIPE
    if not OLDEST <= version <= sql_schema.FORMAT:
        if version > sql_schema.FORMAT:
            age = "a newer"
            remedy = "upgrade raftfast to read it"
        else:
            age = "an older"
            remedy = "run the sweep again into a new file"
        problem = f"was written by {age} raftfast (format {version}); {remedy}"
        raise InputError(problem, source=path)
    return int(version)


def verified_header(db: sqlite3.Connection, version: int) -> list[str] | None:
    """Return the columns of `result`, or None unless the file has exactly the expected tables.

    Other objects are dangerous: a query on a view may never finish, and triggers run on writes.
    """
    objects = db.execute(sql_schema.OBJECTS).fetchmany(_OBJECTS_MAX)
    definition = next((sql for _, name, _, sql in objects if name == "result"), None)
    if not (isinstance(definition, str) and definition.startswith("CREATE TABLE")):
        return None
    metrics = sql_schema.stored_metrics(version)
    header = sql_schema.read_header(db)
    swept = header[1 : -len(rows.header((), metrics)) + 1]
    if header != rows.header(swept, metrics):
        return None
    if set(objects) != sql_schema.objects(tuple(header)):
        return None
    return header
