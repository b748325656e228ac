"""The safety checks find a broken state machine, name the invariant, and say how to replay it."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

import raftfast
from raftfast import Scenario, engine as engines
from raftfast.core import constants
from raftfast.runs.engine_config import engine_config
from raftfast.runs.worker import Worker

# Edits of core/protocol/raft.py that break the state machine, and the violation each must cause.
MUTANTS = {
    "two votes a term": (
        "self.voted_for[server] == NONE or self.voted_for[server] == sender",
        "self.voted_for[server] >= NONE",
        "a server voted twice in one term",
    ),
    "denials count as votes": (
        "        if granted:\n            self.count_vote",
        "        if True:\n            self.count_vote",
        "a leader without a majority of votes",
    ),
    "a follower counts late votes": (
        "        if self.role[server] != ROLE_CANDIDATE:\n            return\n",
        "        if self.role[server] == ROLE_FOLLOWER:\n            self.become_leader(server)\n",
        "an impossible change of role",
    ),
    "a leader campaigns": (
        "                self.send_heartbeat(server)\n        elif unlikely(self.wait_for)",
        "                self.become_candidate(server, 0)\n        elif unlikely(self.wait_for)",
        "an impossible change of role",
    ),
}
CONTESTED = """
[cluster]
nodes = 5
[timeouts]
election_ms = [100, 120]
heartbeat_ms = 30
[network]
latency_ms = { uniform = [1, 60] }
[stop]
limit_ms = 3000
"""


@pytest.fixture
def broken_raftfast(tmp_path: Path):
    """Makes a copy of the package with one edit in a module of core; it needs no compiler."""

    def make(old: str, new: str, name: str = "raft") -> Path:
        source = Path(raftfast.__file__).parent
        copy = tmp_path / "raftfast"
        shutil.copytree(source, copy, ignore=shutil.ignore_patterns("*.so"))
        (module,) = copy.glob(f"core/*/{name}.py")
        text = module.read_text("utf-8")
        assert text.count(old) == 1
        module.write_text(text.replace(old, new), "utf-8")
        return tmp_path

    return make


def command(path: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        # Drop the assertions as the release build does, or one of them would catch the edit first.
        [sys.executable, "-O", "-m", "raftfast", *arguments],
        # Lanes lack the edit, so their replay would end the run before any report.
        env={**os.environ, "PYTHONPATH": str(path), "RAFTFAST_EVERY_EVENT": "1"},
        cwd=path,
        capture_output=True,
        text=True,
        check=False,
    )


@pytest.mark.slow
@pytest.mark.parametrize("mutant", MUTANTS)
def test_a_violation_is_reported_with_a_command_to_replay_it(mutant, broken_raftfast):
    old, new, invariant = MUTANTS[mutant]
    path = broken_raftfast(old, new)
    (path / "contested.toml").write_text(
        CONTESTED + 'on = "followed"' * ("role" in invariant), "utf-8"
    )
    run = command(path, "run", "contested.toml", "-n", "50", "-s", "3", "--format", "json")
    assert run.returncode == 1, run.stderr
    report = json.loads(run.stdout)  # The output is complete.
    assert report["violations"] > 0
    assert invariant in run.stderr
    # The command in this line traces a trial with a violation.
    line = next(line for line in run.stderr.splitlines() if "raftfast trace" in line)
    replay = line[line.index("raftfast trace") :].split()[1:]
    trace = command(path, *replay, "--format", "json")
    assert trace.returncode in (0, 1), trace.stderr
    assert json.loads(trace.stdout)["outcome"]["violations"] > 0


@pytest.mark.slow
def test_votes_of_learners_are_no_majority(broken_raftfast):
    """A candidate that also asks learners and counts their votes violates safety."""
    path = broken_raftfast(
        "if to == sender or not self.raft.voter[to]:", "if to == sender:", "network"
    )
    (path / "contested.toml").write_text(CONTESTED, "utf-8")
    learners = ["-p", "cluster.nodes=7", "-p", "cluster.learners=[0,1,2,3]"]
    run = command(path, "run", "contested.toml", "-n", "100", "--format", "json", *learners)
    assert run.returncode == 1, run.stderr
    assert json.loads(run.stdout)["violations"] > 0
    assert "a leader without a majority of votes" in run.stderr


# Server 2 votes for server 0 and restarts. Then server 1 asks it to vote. Neither of them has heard
# from server 0 as the leader.
FORGETFUL = {
    "cluster": {"nodes": 3},
    "timeouts": {
        "election_ms": [900, 950],
        "heartbeat_ms": 50,
        "server": [{"id": 0, "election_ms": 100}, {"id": 1, "election_ms": 120}],
    },
    "network": {"latency_ms": 5},
    "scenario": {
        "event": [
            {"do": "block", "from": 0, "to": 1, "at_ms": 0},
            {"do": "block", "from": 0, "to": 2, "one_way": True, "at_ms": 106},
            {"do": "crash", "who": 2, "at_ms": 110, "for_ms": 5},
        ]
    },
    "stop": {"on": "duration", "duration_ms": 200},
}


@pytest.mark.usefixtures("cold_start")
def test_a_server_that_forgets_its_vote_votes_twice(engine):
    """Its term also goes back, and the term gets two leaders. With durable state nothing is
    violated."""
    scenario = Scenario.from_dict({**FORGETFUL, "node": {"persistence": "none"}})
    result = raftfast.run(scenario, 3, engine=engine)
    assert result.violations == 3 * 3
    assert result.broken == [
        "a term went back",
        "a server voted twice in one term",
        "two leaders in one term",
    ]
    durable = raftfast.run(Scenario.from_dict(FORGETFUL), 3, engine=engine)
    assert durable.violations == 0
    assert (durable.samples["leader"] == 0).all()


def test_a_preset_without_durable_state_has_violations():
    """PySyncObj in a rolling restart: the term of every server goes back."""
    result = raftfast.run(Scenario.preset("pysyncobj").under("rolling-restart", []), 50)
    assert result.broken[0] == "a term went back"
    assert result.violations >= 5 * 50


def test_the_unchanged_state_machine_has_no_violation(tmp_path):
    (tmp_path / "contested.toml").write_text(CONTESTED, "utf-8")
    result = raftfast.run(Scenario.load(tmp_path / "contested.toml"), 3000)
    assert result.violations == 0
    assert result.first_violation is None
    assert result.broken == []


def test_a_minority_quorum_is_caught_on_both_backends(engine):
    """The quorum is a parameter, so this needs no broken copy of the state machine."""
    scenario = Scenario.from_dict({"cluster": {"nodes": 5, "quorum": 2}})
    result = raftfast.run(scenario, 40, engine=engine)
    assert result.violations == 40
    assert result.first_violation is not None
    assert "a leader without a majority of votes" in result.broken


@pytest.mark.slow
@pytest.mark.usefixtures("cold_start")
def test_two_leaders_in_one_term_are_caught_on_both_backends(engine):
    scenario = Scenario.from_dict(
        {
            "cluster": {"nodes": 4, "quorum": 2},
            "network": {"latency_ms": {"uniform": [1, 100]}},
            "stop": {"on": "duration", "duration_ms": 2000},
        }
    )
    result = raftfast.run(scenario, 60, engine=engine)
    worker = Worker(engine_config(scenario), engine)
    broken = set()
    for trial in (result.samples["violations"] > 1).nonzero()[0][:20]:
        worker.run(1, int(trial), 1)
        broken.add(worker.ensemble.safety.broken & constants.UNSAFE_TWO_LEADERS)
    assert constants.UNSAFE_TWO_LEADERS in broken


def test_each_invariant_is_checked_separately(engine):
    """Calls the checks as the ensemble does."""
    safety_type = engines.load(engine).Safety

    def fresh():
        safety = safety_type([1, 1, 1], 0, 100)
        safety.clear()
        for server in range(3):
            safety.set_follower(server, 5, constants.NONE)
        return safety

    sound = fresh()
    sound.check_change(0, 6, 0)
    sound.check_change(1, 6, 0)
    assert sound.check_leader(0, 6, 2) == 1
    sound.check_change(1, 7, constants.NONE)
    assert (sound.violations, sound.broken) == (0, 0)

    back = fresh()
    back.check_change(0, 4, constants.NONE)
    assert back.broken == constants.UNSAFE_TERM_WENT_BACK

    twice = fresh()
    twice.check_change(0, 6, 1)
    twice.check_change(0, 6, 2)
    assert twice.broken == constants.UNSAFE_VOTED_TWICE

    forgotten = fresh()
    forgotten.check_change(0, 6, 1)
    forgotten.check_change(0, 6, constants.NONE)
    assert forgotten.broken == constants.UNSAFE_VOTED_TWICE

    alone = fresh()
    alone.check_change(0, 6, 0)
    alone.check_leader(0, 6, 2)
    assert alone.broken == constants.UNSAFE_NO_MAJORITY

    too_soon = fresh()
    for server in (0, 1, 2):
        too_soon.check_change(server, 6, 0)
    too_soon.check_leader(0, 6, 1)
    assert too_soon.broken == constants.UNSAFE_NO_MAJORITY

    two = fresh()
    for server in (0, 1, 2):
        two.check_change(server, 6, 0)
    two.check_leader(0, 6, 3)
    two.check_change(1, 7, 1)
    two.check_leader(1, 6, 3)
    assert two.broken & constants.UNSAFE_TWO_LEADERS


def test_recorded_votes_count_once_and_only_from_voters(engine):
    """Servers 3 and 4 are learners, and every server may forget its vote."""
    safety = engines.load(engine).Safety([1, 1, 1, 0, 0], 1, 100)
    safety.clear()
    for server in range(5):
        safety.set_follower(server, 5, constants.NONE)
    safety.start_votes()

    def cast(server, voted_for):
        safety.check_vote(server, 6, voted_for)
        safety.check_change(server, 6, voted_for)

    cast(0, 0)
    cast(3, 0)
    cast(1, 1)
    assert safety.check_leader(0, 6, 2) == 1
    assert (safety.broken, safety.violations) == (constants.UNSAFE_NO_MAJORITY, 1)
    safety.check_change(1, 0, constants.NONE)
    cast(1, 0)
    assert (safety.broken, safety.violations) == (
        constants.UNSAFE_NO_MAJORITY
        | constants.UNSAFE_TERM_WENT_BACK
        | constants.UNSAFE_VOTED_TWICE,
        3,
    )
    # Now there is a majority. Repeating the same vote is no violation, even if it was forgotten.
    safety.check_leader(0, 6, 2)
    safety.check_change(0, 0, constants.NONE)
    cast(0, 0)
    assert safety.violations == 4
    # A new trial keeps only the votes from its start.
    safety.clear()
    for server in range(5):
        safety.set_follower(server, 6, 2)
    safety.start_votes()
    assert safety.check_leader(0, 6, 3) == 1
    assert safety.check_leader(2, 6, 3) == 0
    assert (safety.broken, safety.violations) == (
        constants.UNSAFE_NO_MAJORITY | constants.UNSAFE_TWO_LEADERS,
        2,
    )
