"""A running cluster follows each key of the schema, unless this file gives the reason why not.

The judge is an ordinary simulation that crashes the leader again and again.
"""

import math
from functools import cache

import pytest

import raftfast
from raftfast import Scenario
from raftfast.runs.long_run.faults import Faults
from raftfast.runs.long_run.trials import LongTrials
from raftfast.scenarios import schema
from raftfast.scenarios.diagnostics.running_cluster import failover_notes
from tests.conftest import HAS_COMPILED

EARLY_CRASHES = 3
CRASHES = 15
CLUSTERS = 30

PLAIN = {}
NARROW = {"election_ms": [150, 160], "latency_ms": {"uniform": [8, 12]}}
KEPT = {**NARROW, "restart_on": ["contact"]}
LOSSY = {"election_ms": [300, 400], "heartbeat_ms": 20, "loss": 0.2, "nodes": 3}
SLOW_LOSSY = {"loss": 0.1, "election_ms": [2000, 2200], "thin_streams": False}
STALE = {"cluster.log": [2, 2, 2, 1, 1]}
TICKS = {"election_ms": [150, 250], "tick_ms": 50, "heartbeat_ms": 50}
DISK = {"persist_ms": 30, "election_ms": [300, 400]}
FAST_BEAT = {"heartbeat_ms": 20}
FAR = "far.csv"

# Each key has a cluster in which it matters, and a value that changes the failover.
FOLLOWED = [
    ("cluster.nodes", PLAIN, 3),
    ("cluster.down", PLAIN, [4]),
    ("cluster.witnesses", PLAIN, [0, 1, 2]),
    ("cluster.learners", PLAIN, [3, 4]),
    ("cluster.log", PLAIN, [2, 2, 1, 1, 1]),
    ("cluster.quorum", PLAIN, 4),
    ("timeouts.election_ms", PLAIN, [200, 400]),
    ("timeouts.candidate_ms", NARROW, [30, 90]),
    ("timeouts.scale", PLAIN, 2),
    ("timeouts.heartbeat_ms", PLAIN, 20),
    ("timeouts.timer", PLAIN, "poll-own-draw"),
    ("timeouts.restart_on", {**KEPT, "redraw_on": ["campaign"]}, ["contact", "vote-granted"]),
    ("timeouts.redraw_on", {**KEPT, "redraw_on": ["campaign"]}, ["campaign", "vote-granted"]),
    ("timeouts.detector", FAST_BEAT, "aten"),
    ("timeouts.detector", FAST_BEAT, "ewma"),
    ("timeouts.rank_ms", STALE, 200),
    ("timeouts.backoff", NARROW, "lost-elections"),
    ("timeouts.backoff_factor", {**NARROW, "backoff": "failures"}, 5),
    ("timeouts.backoff_ms", {**NARROW, "backoff": "lost-elections"}, 1),
    ("timeouts.backoff_max_ms", {**NARROW, "backoff": "lost-elections"}, 20),
    ("timeouts.escape_ms", {"protocol.priority": "escape", "cluster.log": [2, 2, 2, 1, 1]}, 200),
    ("timeouts.tick_ms", PLAIN, 50),
    ("timeouts.tick_phase", TICKS, "aligned"),
    ("timeouts.poll_ms", PLAIN, [100, 140]),
    ("timeouts.polled_by", {"election_ms": [600, 650], "poll_ms": [20, 300]}, "loop"),
    (
        "timeouts.poll_step_ms",
        {"election_ms": [600, 650], "poll_ms": [20, 300], "polled_by": "loop"},
        280,
    ),
    ("timeouts.server", {"nodes": 3}, [{"id": i, "election_ms": [600, 900]} for i in (0, 1)]),
    ("timeouts.strategy", PLAIN, "rotating-slots"),
    ("timeouts.formula", PLAIN, "2 * uniform_ms"),
    ("timeouts.parameters", {"formula": "uniform_ms + x", "parameters": {"x": 1}}, {"x": 90}),
    ("protocol.pre_vote", PLAIN, "heartbeat-dead"),
    ("protocol.sticky", PLAIN, "max"),
    ("protocol.refusals", {"sticky": 200, "on_rejection": "follower"}, "silent"),
    ("protocol.repoll_ms", LOSSY, 20),
    ("protocol.repoll_denied", {"sticky": 250, "repoll_ms": 10, "pre_vote": "on"}, True),
    ("protocol.step_down_timer", STALE, "redraw"),
    ("protocol.redraw_on_precandidate", {"sticky": "max", "pre_vote": "on", "timer": "keep"}, True),
    ("protocol.on_rejection", {**STALE, "candidate_ms": [600, 900]}, "follower"),
    ("protocol.wait_for", {"latency_ms": {"uniform": [1, 30]}, "pre_vote": "on"}, "higher"),
    ("protocol.priority", NARROW, "escape"),
    ("protocol.priorities", {"protocol.priority": "decay"}, [100, 100, 100, 100, 90]),
    ("protocol.quirks", STALE, ["refuse-new-term"]),
    ("protocol.outdated_wait_ms", {**STALE, "timer": "keep"}, 20),
    ("network.latency_ms", PLAIN, 20),
    ("network.loss", {**LOSSY, "loss": 0}, 0.2),
    ("network.duplicate", LOSSY, 1),
    ("network.ordered", {"latency_ms": {"exponential": 15}, "election_ms": [300, 400]}, True),
    ("network.transport", {**LOSSY, **SLOW_LOSSY}, "tcp"),
    ("network.overhead_ms", PLAIN, 10),
    ("network.idle_timeout_ms", PLAIN, 1000),
    ("network.matrix_ms", {"nodes": 3}, FAR),
    ("network.matrix_rtt_ms", {"nodes": 3}, FAR),
    ("network.places", {"nodes": 3, "matrix_ms": FAR}, ["x", "x", "x"]),
    ("network.link", PLAIN, [{"from": [0, 1], "to": [2, 3, 4], "latency_ms": 30}]),
    ("node.process_ms", PLAIN, 4),
    ("node.persist_ms", PLAIN, 20),
    ("node.candidacy", DISK, "overlapped"),
    ("node.drift_ppm", NARROW, 100_000),
    ("node.persist.candidate", PLAIN, 30),
    ("node.persist.term", PLAIN, 30),
    ("node.persist.vote", PLAIN, 30),
    ("scenario.writes_per_s", PLAIN, 100),
]
SLIGHT = {
    "protocol.refusals",
    "protocol.step_down_timer",
    "protocol.redraw_on_precandidate",
    "protocol.on_rejection",
    "network.ordered",
}
"""The keys whose effect on the mean failover is within the test's margin of error."""

WITHOUT_EFFECT = {
    "They are not part of the cluster.": ["name", "seed", "trials"],
    "They describe how a cluster or a server starts.": [
        "cluster.terms",
        "timeouts.first_ms",
        "timeouts.fast_forward_ms",
        "timeouts.start_factor",
        "node.persistence",
    ],
    "They concern a leader that is still running.": [
        "protocol.check_quorum",
        "protocol.check_quorum_factor",
        "protocol.check_quorum_ms",
        "protocol.recheck_ms",
        "protocol.catch_up_ms",
        "node.persist.lead",
        "node.writes_block",
        "network.thin_streams",
    ],
    "It combines the failovers of single groups, as test_groups.py shows.": ["cluster.groups"],
    "It concerns links that are cut.": ["network.connection_timeout_ms"],
    "Leases follow the elections.": [key for key in schema.KEYS if key.startswith("clients.")],
}
"""The keys that cannot change the failover after a crash, by reason."""

IGNORED = {
    "cluster.leader": "Crashes hit whichever server was elected.",
    "scenario.crash_phase": "The last heartbeat travels like any other.",
    "scenario.kind": "The cluster always has a leader when a fault begins.",
    "scenario.event": "The crashes and stalls replace the events.",
    "scenario.time_unit_ms": "It only stretches the events of a built-in scenario.",
    "node.hands_over": "It only changes the events of a built-in scenario.",
    "stop.on": "A failover ends with the election of a leader that lasts.",
    "stop.stable_ms": "It belongs to a stop rule.",
    "stop.duration_ms": "It belongs to a stop rule.",
    "stop.limit_ms": "A failover may take up to 100 election timeouts.",
}
"""The keys that can change the trials' failover, but that a running cluster ignores on purpose."""


def test_every_key_has_one_entry():
    without_effect = [key for keys in WITHOUT_EFFECT.values() for key in keys]
    followed = {key for key, _, _ in FOLLOWED}
    assert sorted([*followed, *without_effect, *IGNORED]) == sorted(schema.KEYS)


@pytest.mark.parametrize(
    ("key", "value"),
    [("cluster.leader", 0), ("scenario.crash_phase", "synchronised"), ("stop.on", "followed")],
)
def test_reports_name_a_key_that_a_running_cluster_ignores(key, value):
    (note,) = failover_notes([Scenario.of("paper"), Scenario.of("paper", **{key: value})])
    assert key in note


def test_the_leader_of_a_built_in_scenario_gets_no_note():
    scenario = Scenario.of("etcd", "rolling-upgrade")
    assert scenario.cluster.leader is not None and not failover_notes([scenario])


@cache
def repeated_crashes(scenario):
    """Return the mean unavailable time per crash in an ordinary simulation, and its margin."""
    unit_ms = max(scenario.timeouts.scaled_ms[1], raftfast.run(scenario, 200)["max"] / 2)
    gap_ms = 12 * unit_ms
    crash = {"do": "crash", "who": "leader", "for_ms": 7 * unit_ms}
    starts_ms = [gap_ms * (i + 1) for i in range(EARLY_CRASHES + CRASHES)]
    events = [{**crash, "at_ms": [ms, ms + 2 * unit_ms]} for ms in starts_ms]

    def unavailable_ms(count):
        end_ms = gap_ms * (count + 1)
        keys = {"kind": "steady", "event": events[:count], "duration": end_ms}
        if scenario.cluster.log != "equal":  # In a steady cluster, stale logs would catch up.
            restart = {"do": "restart", "who": list(scenario.cluster.running), "at_ms": 7 * unit_ms}
            keys = {"event": [restart, *events[:count]], "on": "stable"}
            keys |= {"stable_ms": end_ms - 1, "limit_ms": end_ms}
        return raftfast.run(scenario, CLUSTERS, **keys)["unavailable_ms"]

    # Subtract the first crashes, so that the start of the cluster plays no part.
    means_ms = (unavailable_ms(len(events)) - unavailable_ms(EARLY_CRASHES)) / CRASHES
    return means_ms.mean(), 2 * means_ms.std(ddof=1) / math.sqrt(CLUSTERS)


@pytest.mark.slow
@pytest.mark.skipif(not HAS_COMPILED, reason="simulates thousands of crashes")
@pytest.mark.parametrize(("key", "base", "value"), FOLLOWED, ids=[row[0] for row in FOLLOWED])
def test_a_running_cluster_fails_over_like_repeated_crashes(key, base, value, tmp_path):
    (tmp_path / FAR).write_text(",x,y,z\nx,0,30,40\ny,30,0,50\nz,40,50,0\n", "utf-8")
    unchanged = Scenario.of("paper").layered(base, source=None, folder=tmp_path)
    scenario = unchanged.layered({key: value}, source=None, folder=tmp_path)
    plain_ms, plain_margin_ms = repeated_crashes(scenario)
    running = LongTrials(Faults.given((0, 0)).cluster(scenario), []).expectation(480)
    running_margin_ms = running.failover_ms_ci95_high - running.failover_ms
    tolerance_ms = math.hypot(plain_margin_ms, running_margin_ms) + 0.02 * plain_ms
    assert abs(running.failover_ms - plain_ms) < tolerance_ms
    if key not in SLIGHT:  # Otherwise, a running cluster that ignores the key would pass.
        assert abs(repeated_crashes(unchanged)[0] - plain_ms) > tolerance_ms
