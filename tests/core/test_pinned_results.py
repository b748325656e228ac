"""The results of the scenarios in tests/data/pinned.jsonl never change by accident.

The scenarios combine options and faults. Each was kept because it notices a small change in core/
that the scenarios before it miss. After a correction, rewrite the results with RAFTFAST_REWRITE=1,
and name the affected scenarios in the changelog.
"""

import json
import os
from pathlib import Path

import numpy as np
import pytest

import raftfast

FILE = Path(__file__).parents[1] / "data" / "pinned.jsonl"


def results_of(scenario):
    result = raftfast.run(scenario, jobs=1)
    # Digests leave out the columns of leases.
    leases = (np.nansum(result.samples[name]) for name in ("lost_leases", "leaseless_ms"))
    return " ".join([result.digest[:12], *(f"{x:g}" for x in leases)])


@pytest.mark.filterwarnings("ignore::raftfast.Notice")
def test_pinned_results_are_unchanged(monkeypatch):
    monkeypatch.setenv("RAFTFAST_EVERY_EVENT", "1")  # A shortcut would hide a change of the rules.
    stored = [json.loads(line) for line in FILE.read_text("utf-8").splitlines()]
    found = [[results_of(scenario), scenario] for _, scenario in stored]
    if os.environ.get("RAFTFAST_REWRITE") == "1":
        FILE.write_text("".join(f"{json.dumps(row)}\n" for row in found), "utf-8")
    assert [now[1] for now, before in zip(found, stored, strict=True) if now != before] == []
