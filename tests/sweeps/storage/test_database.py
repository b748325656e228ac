"""Every connection that can hold a results file treats its contents as untrusted."""

import sqlite3
from contextlib import closing

from raftfast.sweeps.storage import database


def assert_is_hardened(db):
    assert db.execute("PRAGMA cell_size_check").fetchone() == (1,)
    assert db.execute("PRAGMA trusted_schema").fetchone() == (0,)


def test_a_file_and_its_temporary_copy_are_hardened(tmp_path):
    with closing(database.connect(str(tmp_path / "a.db"), "mode=rwc")) as db:
        assert_is_hardened(db)
        with closing(database.temporary_copy(db)) as copy:
            assert_is_hardened(copy)
            assert copy.getlimit(sqlite3.SQLITE_LIMIT_LENGTH) == database.CELL_MAX


def test_a_database_in_memory_is_hardened_but_may_hold_larger_values():
    with closing(database.connect(database.MEMORY, "")) as db:
        assert_is_hardened(db)
        assert db.getlimit(sqlite3.SQLITE_LIMIT_LENGTH) > database.CELL_MAX
