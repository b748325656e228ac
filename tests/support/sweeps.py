"""A small sweep for the tests, and functions that compare its results."""

import os
import sqlite3
import sys
from pathlib import Path
from typing import Any

import raftfast

SPEC: dict[str, Any] = {
    "name": "small",
    "seed": 5,
    "trials": 300,
    "base": {"network": {"latency_ms": {"uniform": [2, 12]}}, "scenario": {"kind": "cold-start"}},
    "sweep": {
        "cluster.nodes": [3, 4, 5],
        "timeouts.election_ms": [[150, 300], [100, 130]],
        "network.loss": [0.0, 0.1],
    },
}

TOML = """
name = "small"
seed = 5
trials = 300
[base]
network.latency_ms = { uniform = [2, 12] }
scenario.kind = "cold-start"
[sweep]
"cluster.nodes" = [3, 4, 5]
"timeouts.election_ms" = [[150, 300], [100, 130]]
"network.loss" = [0.0, 0.1]
"""

RULES = """
import raftfast

class Veto(raftfast.Rules):
    def __init__(self, patience_ms=0):
        self.patience_ms = patience_ms

    def on_request(self, me, request):
        if request.sender > me.id and me.now_ms < self.patience_ms * me.u:
            me.refuse()
"""

COMMAND = [sys.executable, "-m", "raftfast"]


def contents(path: str | os.PathLike[str]) -> dict[int, tuple[Any, ...]]:
    """Return all data on a file's points: rows, distributions and block digests."""
    with sqlite3.connect(path) as db:
        rows = {row[0]: row[1:] for row in db.execute("SELECT * FROM result")}
        query = "SELECT point, record, blocks, events FROM distribution"
        return {row[0]: (*rows[row[0]], *row[1:]) for row in db.execute(query)}


def sweep_of_rules(folder: Path, name: str, **options: Any) -> dict[int, tuple[Any, ...]]:
    """Sweep a parameter of RULES into a results file, and return its `contents`."""
    (folder / "veto.py").write_text(RULES, "utf-8")
    spec = {"trials": 100, "sweep": {"timeouts.parameters.patience_ms": [0, 300, 600, 1200]}}
    raftfast.sweep(spec, folder / name, strategy=f"{folder / 'veto.py'}:Veto", **options).close()
    return contents(folder / name)


def sweep_command(spec: Path, out: Path, *options: str) -> list[str]:
    """The command line that runs a sweep quietly."""
    return [*COMMAND, "sweep", str(spec), "-o", str(out), "-q", *options]
