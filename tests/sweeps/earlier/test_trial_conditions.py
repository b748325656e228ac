"""Each correction of the trials concerns the scenarios that it can change, and no similar ones."""

import pytest

from raftfast import Scenario
from raftfast.sweeps.earlier.corrections import behaviour_corrections

STEADY = {"scenario.kind": "steady", "duration_ms": 10_000}
PAUSE = {"do": "pause", "who": "leader", "at_ms": 1000, "for_ms": 500}
DISK_STALL = {**PAUSE, "do": "disk-stall"}
NEGATIVE = {"normal": [-1, 5]}

LEARNING = {**STEADY, "timeouts.detector": "phi", "writes_per_s": 10, "persist_ms": 0}
WRITING = {**STEADY, "writes_per_s": 10, "writes_block": "sending"}
PAUSED = {**WRITING, "tick_ms": 10, "scenario.event": [PAUSE]}
AT_LIMIT = {"exponential": 60, "plus": 10}
CASES = [
    ("slow writes", {**WRITING, "heartbeat_ms": 50, "persist_ms": AT_LIMIT}, True),
    ("slow writes", {**WRITING, "persist_ms": {"mixture": [[0.5, 1], [0.5, AT_LIMIT]]}}, True),
    ("slow writes", {**WRITING, "heartbeat_ms": 40, "persist_ms": AT_LIMIT}, False),
    ("slow writes", {**STEADY, "heartbeat_ms": 50, "persist_ms": AT_LIMIT}, False),
    ("append requests", {**LEARNING, "scenario.event": [PAUSE]}, True),
    ("append requests", {**LEARNING, "persist_ms": 5}, True),
    ("append requests", LEARNING, False),
    ("append requests", {**LEARNING, "persist_ms": 5, "writes_per_s": 0}, False),
    ("append requests", {**LEARNING, "persist_ms": 5, "timeouts.detector": "none"}, False),
    ("negative mean", {"latency_ms": {"mixture": [[0.5, 1], [0.5, NEGATIVE]]}}, True),
    ("negative mean", {"latency_ms": {"mixture": [[0.5, 1], [0.5, {"normal": [1, 5]}]]}}, False),
    ("negative mean", {"latency_ms": NEGATIVE}, False),
    ("negative mean", {**STEADY, "persist_ms": NEGATIVE, "writes_per_s": 10}, True),
    ("negative mean", {**STEADY, "persist_ms": NEGATIVE}, False),
    ("missed ticks", {**PAUSED, "persist_ms": 5}, True),
    ("missed ticks", {**PAUSED, "persist_ms": 0, "scenario.event": [PAUSE, DISK_STALL]}, True),
    ("missed ticks", {**PAUSED, "persist_ms": 0}, False),
    ("missed ticks", {**PAUSED, "persist_ms": 5, "tick_ms": 0}, False),
    ("missed ticks", {**PAUSED, "persist_ms": 5, "writes_block": "nothing"}, False),
    ("missed ticks", {**PAUSED, "persist_ms": 5, "scenario.event": [DISK_STALL]}, False),
]


@pytest.mark.parametrize(("words", "keys", "is_concerned"), CASES)
def test_a_correction_concerns_only_the_scenarios_that_it_can_change(words, keys, is_concerned):
    notices = behaviour_corrections(Scenario.of(None, **keys), "0.14.0")
    assert any(words in notice for notice in notices) == is_concerned
