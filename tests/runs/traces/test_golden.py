"""Transcripts of `raftfast trace`, compared with the files in tests/data/golden on both backends.

Each file is the output of `raftfast trace` for the scenario of that name below. After an intended
change, rewrite the files with RAFTFAST_REWRITE=1 and review the difference.
"""

import os
from pathlib import Path
from typing import Any

import pytest

from raftfast import Scenario
from raftfast.runs.traces.trace import trace

FOLDER = Path(__file__).parents[2] / "data" / "golden"

# name: (tables, trial)
ELECTIONS: dict[str, tuple[dict[str, Any], int]] = {
    "pre-vote": (
        {
            "cluster": {"nodes": 3},
            "protocol": {"pre_vote": "on"},
            "scenario": {"kind": "leader-crash", "crash_phase": "synchronised"},
        },
        4,
    ),
    "loss and copies": (
        {"cluster": {"nodes": 3}, "network": {"loss": 0.3, "duplicate": 0.3, "ordered": True}},
        5,
    ),
    "slow servers, slow disks": (
        {
            "cluster": {"nodes": 3},
            "node": {
                "process_ms": 4,
                "persist": {"candidate": 10, "term": 6, "vote": 3, "lead": 8},
            },
            "stop": {"on": "followed"},
        },
        0,
    ),
    "leadership is handed over": (
        {
            "cluster": {"nodes": 3},
            "protocol": {"pre_vote": "on", "sticky": "min"},
            "scenario": {
                "kind": "steady",
                "event": [{"do": "transfer", "at_ms": 10, "to": 0}],
            },
            "stop": {"on": "duration", "duration_ms": 60},
        },
        0,
    ),
    "links fail": (
        {
            "cluster": {"nodes": 3},
            "scenario": {
                "kind": "steady",
                "event": [
                    {"do": "block", "at_ms": 5, "from": 0, "to": 2, "one_way": True, "for_ms": 10},
                    {"do": "slow", "at_ms": 6, "from": 1, "to": 2, "add_ms": 2.5, "for_ms": 2},
                    {"do": "partition", "at_ms": 12, "groups": [[1]], "for_ms": 20},
                    {"do": "block", "at_ms": 40, "from": 0, "to": 1},
                    {"do": "unblock", "at_ms": 45, "from": 1, "to": 0, "one_way": True},
                    {"do": "heal", "at_ms": 50},
                ],
            },
            "stop": {"on": "duration", "duration_ms": 60},
        },
        0,
    ),
    "no majority": (
        {"cluster": {"nodes": 3, "down": [0, 1]}, "stop": {"limit_ms": 500}},
        0,
    ),
}


@pytest.mark.parametrize("name", ELECTIONS)
@pytest.mark.usefixtures("cold_start")
def test_the_trace_equals_the_stored_one(name, engine):
    tables, trial = ELECTIONS[name]
    transcript = trace(Scenario.from_dict({"name": name, **tables}), trial, engine=engine)
    text = "\n".join(transcript.lines()) + "\n"
    path = FOLDER / f"{name.replace(',', '').replace(' ', '-')}.txt"
    if os.environ.get("RAFTFAST_REWRITE") == "1":
        path.write_text(text, "utf-8")
    assert text == path.read_text("utf-8")


def test_every_golden_file_belongs_to_an_election():
    names = {name.replace(",", "").replace(" ", "-") for name in ELECTIONS}
    assert {path.stem for path in FOLDER.glob("*.txt")} == names


REPEATED = {
    "campaigns": ({"cluster.log": "distinct", "timeouts.election_ms": [150, 170]}, 816),
    "pre-campaigns": (
        {"protocol.pre_vote": "on", "network.loss": 0.3, "node.process_ms": 1},
        475,
    ),
    "alone": ({"cluster.nodes": 1, "protocol.pre_vote": "on"}, 0),
}


@pytest.mark.parametrize(("keys", "trial"), REPEATED.values(), ids=REPEATED)
def test_the_trace_contains_every_campaign(keys, trial, engine):
    transcript = trace(Scenario.from_dict({}).replace(**keys), trial, engine=engine)
    became = [event.role for event in transcript.events if event.event == "become"]
    assert became.count("candidate") == transcript.outcome["campaigns"]
    assert became.count("pre-candidate") == transcript.outcome["pre_campaigns"]
