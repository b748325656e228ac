"""Each rule about several keys accepts the last valid value and refuses the next one."""

import pytest

from raftfast import InputError, Scenario

CRASH = "scenario.kind=leader-crash "
THREE = CRASH + "cluster.nodes=3 cluster.leader=1 "
EVENT = "scenario.event=[{at_ms=1,do=%s}]"

# The overrides, with %s for a value; a valid value; an invalid value; part of the error.
RULES = [
    ("cluster.nodes=3 cluster.terms=%s", "[0,1,2]", "[1,2]", "3 in all, not 2"),
    (CRASH + "cluster.leader=%s", 4, 5, "below cluster.nodes (5), not 5"),
    (THREE + "cluster.down=[%s]", 0, 1, "it is in cluster.down"),
    (THREE + "cluster.witnesses=[%s]", 0, 1, "it is in cluster.witnesses"),
    (THREE + "cluster.learners=[%s]", 0, 1, "it is in cluster.learners"),
    (THREE + "cluster.down=[0] cluster.log=[9,4,%s]", 4, 5, "has a longer log"),
    (CRASH + "cluster.terms=[2,2,2,2,%s]", 2, 3, "set cluster.leader"),
    (CRASH + "cluster.nodes=1 cluster.terms=[%s]", 1, 0, "elected in term 0"),
    (THREE + "cluster.terms=[1,3,%s]", 3, 2, "elected in term 3"),
    (THREE + "cluster.terms=[3,3,1] cluster.learners=[%s]", 2, 0, "elected in term 3"),
    ("cluster.learners=[0] cluster.quorum=%s", 4, 5, "number of voters (4"),
    ("protocol.priority=escape protocol.priorities=[1,2,3,4,%s]", 5, 6, "from 1 to"),
    ("protocol.priority=escape protocol.priorities=[%s,2,3,4,5]", 1, 0, "from 1 to"),
    ("timeouts.timer=poll timeouts.tick_ms=%s", 0, 10, "needs tick_ms = 0"),
    ("timeouts.timer=jitter timeouts.tick_ms=%s", 0, 10, "needs tick_ms = 0"),
    ("timeouts.restart_on=[contact] timeouts.timer=%s", "keep", "jitter", "no lists of events"),
    ("timeouts.tick_ms=10 timeouts.rank_ms=%s", 10, 9.9, "at least tick_ms (10)"),
    ("timeouts.tick_ms=50 timeouts.backoff=%s", "kafka-2024", "lost-elections", "tick_ms (50)"),
    ("timeouts.tick_ms=10 timeouts.poll_ms=%s", 0, 5, "cannot be combined"),
    ("timeouts.tick_ms=10 timeouts.first_ms=[11,%s]", 21, 20, "a multiple of tick_ms"),
    ("timeouts.tick_ms=10 timeouts.server=[{id=0,candidate_ms=%s}]", 20, 21, "a multiple of"),
    ("timeouts.poll_ms=[1,9] timeouts.election_ms=[9,%s]", 100_000, 100_001, "100,000th"),
    ("timeouts.poll_ms=[0.1,9] timeouts.backoff=%s", "none", "failures", "at least 0.3,"),
    (CRASH + "timeouts.server=[{id=2,election_ms=[%s,400]}]", 51, 50, "timeout (50)"),
    (CRASH + "timeouts.scale=0.5 timeouts.heartbeat_ms=%s", 74, 75, "timeout (75)"),
    (CRASH + "timeouts.scale=0.1 strategy=%s", "9000+u", "uniform", "timeout (15)"),
    (CRASH + "timeouts.tick_ms=40 timeouts.heartbeat_ms=%s", 120, 121, "timeout (120)"),
    (CRASH + "node.drift_ppm=500000 timeouts.heartbeat_ms=%s", 74, 75, "timeout (75)"),
    ("stop.on=duration stop.duration_ms=900 stop.limit_ms=%s", 900, 899, "at least duration_ms"),
    ("scenario.kind=steady stop.on=%s", "duration", "stable", 'needs stop.on = "duration"'),
    ("clients.lease=cockroachdb clients.expires_ms=%s", 3001, 3000, "above renew_ms (3000)"),
    ("clients.lease=kubernetes clients.deadline_ms=%s", 1, 0, "deadline_ms must be above 0"),
    (EVENT % "disk-stall,who=0,for_ms=5" + " scenario.writes_per_s=%s", 1, 0, "for a disk-stall"),
    (EVENT % "resume,who=%s", "random", "leader", 'who must be "random"'),
    (EVENT % "unblock,from=0,to=%s", 1, "leader", "must be ids"),
    (EVENT % "block,from=%s,to=0", 4, 5, "below cluster.nodes"),
    (EVENT % "partition,groups=[[0],[%s]]", 4, 5, "below cluster.nodes"),
    (EVENT % "partition,groups=[[leader],[%s]]", 1, "random", 'one "leader", "follower"'),
    (EVENT % "slow,from=0,to=1,%s=5", "add_ms", "for_ms", "needs add_ms"),
    (EVENT % "transfer,to=1" + " cluster.down=[%s]", 0, 1, "1 cannot"),
    (EVENT % "transfer,to=1" + " cluster.witnesses=[%s]", 0, 1, "1 cannot"),
]


@pytest.mark.parametrize(("overrides", "valid", "invalid", "problem"), RULES)
@pytest.mark.usefixtures("cold_start")
def test_each_consistency_rule_applies_exactly_at_its_limit(overrides, valid, invalid, problem):
    Scenario.from_dict({}, overrides=(overrides % valid).split())
    with pytest.raises(InputError) as caught:
        Scenario.from_dict({}, overrides=(overrides % invalid).split())
    assert problem in str(caught.value)


@pytest.mark.usefixtures("cold_start")
def test_a_rule_is_checked_again_when_only_its_other_key_changes():
    for first, then in [
        (CRASH + "timeouts.heartbeat_ms=100", "node.drift_ppm=500000"),
        ("cluster.terms=[1,2,3,4,5]", CRASH),
        ("protocol.priorities=[9,1,1,1,1]", "protocol.priority=escape"),
        ("timeouts.server=[{id=4}]", "cluster.nodes=4"),
        ("network.link=[{from=0,to=4,loss=1}]", "cluster.nodes=4"),
        ("strategy=wait+u timeouts.parameters.wait=[1,2,3,4,5]", "cluster.nodes=4"),
        (EVENT % "crash,who=4", "cluster.nodes=4"),
        ("scenario.kind=steady", "stop.on=leader"),
        ("node.persistence=none", "node.persist.vote=1"),
    ]:
        scenario = Scenario.from_dict({}, overrides=first.split())
        with pytest.raises(InputError):
            scenario.overridden(then.split())
