"""Reading a results file needs no permission to write to its folder."""

import os
import shutil
import sqlite3
import subprocess
import sys
from contextlib import closing

import pytest

import raftfast
from tests.support.command import environment

PROGRAM = """
import sys, raftfast
for path in sys.argv[1:]:
    try:
        print(raftfast.SweepResult.open(path).status()["done"])
    except raftfast.InputError as error:
        print(error.problem)
"""


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("setpriv"), reason="root could write to the folder")
def test_a_file_in_write_ahead_mode_is_read_with_its_log(tmp_path):
    path, folder = tmp_path / "a.db", tmp_path / "shared"
    folder.mkdir()
    raftfast.sweep({"sweep": {"nodes": [3, 5]}}, path, trials=5, jobs=1).close()
    with closing(sqlite3.connect(path, isolation_level=None)) as db:
        db.execute("PRAGMA journal_mode = WAL")
        db.execute("DELETE FROM result WHERE point = 1")
        for name in "abcd":
            shutil.copy(path, folder / name)
        shutil.copy(f"{path}-wal", folder / "b-wal")
        shutil.copy(f"{path}-wal", folder / "c-wal").chmod(0)
    (folder / "d-wal").mkdir()
    unprivileged = [] if os.getuid() else ["setpriv", "--bounding-set=-all", "--inh-caps=-all"]
    folder.chmod(0o555)
    command = [*unprivileged, sys.executable, "-c", PROGRAM, *"abcd"]
    lines = subprocess.check_output(command, cwd=folder, env=environment(), text=True).splitlines()
    folder.chmod(0o755)
    assert lines[:3] == ["2", "1", "cannot be read: Permission denied"]
    assert "need a regular file" in lines[3]
