"""The generated check fails the harmful edits that the check of 0.14.0 passed.

`validation/gate_edits.py` tries random edits.
"""

from pathlib import Path

import pytest

import raftfast
from validation import gate_edits

pytestmark = [
    pytest.mark.usefixtures("in_tmp_path", "untimed_checks"),
    pytest.mark.filterwarnings("ignore::raftfast.Notice"),
]

PLAIN = {"election_ms": [400, 800]}
CAREFUL = {"election_ms": [500, 1000], "heartbeat_ms": 50, "pre_vote": "on", "check_quorum": True}
WRITES = CAREFUL | {"nodes": 3, "latency_ms": 15, "writes_per_s": 50}
REGIONS = {"nodes": 5, "matrix_rtt_ms": "rtt.csv", "places": gate_edits.spread(5)}
PREFER = "low_ms + (30 + 150*u if {} else 2000 + 2000*u)".format

EDITS = [
    ("recovery from a site loss", CAREFUL | REGIONS, {"formula": PREFER("server < 2")}),
    ("recovery from a site loss", CAREFUL | REGIONS, {"places": [*3 * ["east"], "mid", "west"]}),
    ("repeated failovers", CAREFUL | REGIONS, {"formula": PREFER("2 <= server < 4")}),
    ("stability in short pauses", WRITES, {"heartbeat_ms": 400}),
    ("stability without writes", CAREFUL | {"writes_per_s": 200}, {"heartbeat_ms": 480}),
    (
        "stability in a disk stall",
        WRITES | {"writes_block": "nothing"},
        {"writes_block": "everything"},
    ),
    ("recovery from restarts", {"preset": "etcd-3.4"} | REGIONS, {"first_ms": [10_000, 20_000]}),
    ("stability with a deaf server", PLAIN, {"candidate_ms": [200, 400]}),
    ("recovery from an isolation", PLAIN, {"strategy": "linear-backoff"}),
]


@pytest.mark.slow
@pytest.mark.parametrize(("guard", "keys", "edit"), EDITS, ids=[str(row[2]) for row in EDITS])
def test_a_guard_fails_a_harmful_edit_and_passes_another_seed(guard, keys, edit):
    Path("rtt.csv").write_text(gate_edits.ROUND_TRIPS, "utf-8")
    gate_edits.write(keys)
    assert gate_edits.command(f"init --check {gate_edits.FILE}") == 0
    header, *sections = Path("raftfast.toml").read_text("utf-8").split("\n\n")
    (section,) = (section for section in sections if guard in section)
    Path("raftfast.toml").write_text(f"{header}\n\n{section}", "utf-8")
    raftfast.check(save="baseline.json")
    assert raftfast.check(against="baseline.json", seed=2, allow_changed=True, strict=True)
    gate_edits.write(keys | edit)
    assert gate_edits.gate()[0] == 3


@pytest.mark.slow
@pytest.mark.parametrize(("factor", "truth"), [(1.01, "harmless"), (2, "clearly worse")])
def test_the_judge_knows_a_harmless_edit_from_a_harmful_one(factor, truth):
    old = gate_edits.write(CAREFUL)
    new = gate_edits.write(CAREFUL | {"election_ms": [500 * factor, 1000 * factor]})
    before, after = (gate_edits.measures(scenario, old, {"pause": 300}) for scenario in (old, new))
    assert gate_edits.judged(before, after)[0] == truth
