"""`tune` claims only what excerpts and the logs of single members show."""

import json
import os
from datetime import UTC, datetime

import pytest

import raftfast
from raftfast.scenarios.values.distributions import fraction_above
from raftfast.tuning.clusters.cluster_files import read_cluster
from raftfast.tuning.findings import findings
from tests.support.command import raftfast as command

pytestmark = pytest.mark.usefixtures("rough_rates")
START_S = 1.7e9
DAY_S = 86_400
NOMAD = "{} [INFO] nomad.raft: {}"
CONSUL = "{} [INFO] agent.server.raft: {}"
VAULT = "{} [INFO] storage.raft: {}"
ETCD = "{} I | rafthttp: {}"
QUIET = [(0, "snapshot"), (30 * DAY_S, "snapshot")]
LOST = "heartbeat timeout reached, starting election: last-leader-addr={}:1"
FOLLOWS = "entering follower state: leader-address={}:1"
ANNOUNCED = "New leader elected: payload={}"
PROBE = "health check for peer {} could not connect"


def write(folder, form, *logs):
    """Write a file for each list of pairs of a time and a message."""
    paths = []
    for number, lines in enumerate(logs):
        text = ""
        for at_s, message in sorted(lines, key=lambda line: line[0]):
            moment = datetime.fromtimestamp(START_S + at_s, UTC)
            text += form.format(f"{moment:%Y-%m-%d %H:%M:%S.%f}", message) + "\n"
        paths.append(folder / f"{number}.log")
        paths[-1].write_text(text, "utf-8")
    return paths


def report(advice):
    return " ".join(str(advice).split())


def changes(files):
    return sum(read_cluster(files).changes.values())


def step_down(silence):
    return [(0, f"failed to contact: server-id=b time={silence}"), (0, "failed to contact quorum")]


@pytest.mark.parametrize("form", [NOMAD, CONSUL, VAULT])
@pytest.mark.parametrize(
    ("logs", "has_rate"),
    [
        pytest.param([QUIET] * 2, False, id="two followers"),
        pytest.param([QUIET] * 3, True, id="all servers"),
        pytest.param([[*QUIET, (9, "entering leader state")]], True, id="a leader"),
        pytest.param([[(at_s, "a"), (at_s + 9, "b")] for at_s in (0, 9, 18)], False, id="rotated"),
    ],
)
def test_a_rate_of_stalls_needs_a_leader_or_all_servers(tmp_path, form, logs, has_rate):
    assert bool(read_cluster(write(tmp_path, form, *logs)).leader_days) == has_rate


def test_one_file_can_hold_the_quiet_logs_of_all_servers(tmp_path):
    (file,) = write(tmp_path, NOMAD, QUIET)
    lines = file.read_text("utf-8").splitlines()
    file.write_text("".join(f"{host} | {line}\n" for line in lines for host in "abc"), "utf-8")
    assert read_cluster([file]).leader_days == 30


def test_a_follower_meets_the_limit_only_with_given_stalls(tmp_path):
    files = write(tmp_path, NOMAD, [*QUIET, (9, LOST.format("a")), (DAY_S, LOST.format("b"))])
    advice = raftfast.tune(files)
    assert advice.reason == "no rate"
    assert "the leader changed once" in report(advice)
    assert "/metrics" not in report(advice)
    assert raftfast.tune(files, stalls_per_day=1, stall_ms=10).reached


@pytest.mark.parametrize(
    "message",
    [
        LOST,
        FOLLOWS,
        ANNOUNCED,
        'entering Follower state (Leader: "{}:1")',
        'entering follower state","leader-address":"{}:1"',
        "Rejecting vote request from c:1 since we have a leader: {}:1",
    ],
)
def test_a_new_leader_counts_once_for_all_followers(tmp_path, message):
    lines = [(day * DAY_S, message.format(leader)) for day, leader in enumerate("abab")]
    later = [(at_s + 45, text) for at_s, text in lines]
    assert changes(write(tmp_path, CONSUL, lines)) == 3
    assert changes(write(tmp_path, CONSUL, lines, later)) == 3


@pytest.mark.parametrize(
    ("messages", "count"),
    [
        ([LOST.format("a"), FOLLOWS.format("a")], 0),
        ([LOST.format("a"), FOLLOWS.format("b"), ANNOUNCED.format("b")], 1),
        ([ANNOUNCED.format("b")] * 2, 1),
        (["initial configuration", ANNOUNCED.format("b")], 0),
        (["initial configuration", LOST.format("a"), ANNOUNCED.format("b")], 1),
    ],
)
def test_a_repeated_leader_is_no_change(tmp_path, messages, count):
    assert changes(write(tmp_path, CONSUL, [*QUIET, *enumerate(messages, DAY_S)])) == count


@pytest.mark.parametrize(("address", "others"), [("Node at b:1", []), ("", [QUIET])])
def test_a_winner_in_another_time_zone_is_counted_once(tmp_path, address, others):
    follower = [*QUIET, (DAY_S, LOST.format("a")), (DAY_S + 1, FOLLOWS.format("b"))]
    winner = [*QUIET, (DAY_S + 3600, f"entering leader state {address}")]
    assert changes(write(tmp_path, NOMAD, follower, winner, *others)) == 1


def test_rotated_logs_of_a_follower_are_not_the_logs_of_the_winners(tmp_path):
    logs = [
        [(day * DAY_S, LOST.format(old)), (day * DAY_S + 1, FOLLOWS.format(new))]
        for day, (old, new) in enumerate(["ab", "ba", "ab"])
    ]
    assert len(read_cluster(write(tmp_path, NOMAD, *logs)).elections) == 3


def test_an_additional_change_next_to_a_known_one_has_no_time(tmp_path):
    first = [(at_s, FOLLOWS.format(leader)) for at_s, leader in enumerate("ac")]
    second = [(at_s, FOLLOWS.format(leader)) for at_s, leader in enumerate("abc")]
    data = read_cluster(write(tmp_path, NOMAD, first, second))
    assert (len(data.elections), data.undated_changes) == (1, 1)


def test_changes_without_a_time_count_against_the_limit(tmp_path):
    lost = [(day * DAY_S, LOST.format(leader)) for day, leader in enumerate("abab", 1)]
    lines = [*QUIET, (0, "pipelining replication"), *lost]
    assert raftfast.tune(write(tmp_path, NOMAD, lines)).reason == "unexplained"


def unreachable(files):
    found = findings(read_cluster(files), None)
    return [
        (finding.members, finding.evidence["longest_ms"] / 1000)
        for finding in found
        if finding.kind == "unreachable member"
    ]


def repeated(message, for_s):
    return [(at_s, message) for at_s in range(0, for_s + 1, 5)]


def test_a_later_step_down_does_not_turn_a_silence_into_a_stall(tmp_path):
    lines = [(0, "failed to contact: server-id=b time=1.4s"), (9, "entering follower state")]
    assert read_cluster(write(tmp_path, NOMAD, lines)).stalls == ()


def test_a_member_that_is_cut_off_gets_one_finding(tmp_path):
    leader = repeated("failed to heartbeat to: peer=b:1", 300)
    follower = repeated("entering candidate state", 300)
    (finding,) = findings(read_cluster(write(tmp_path, NOMAD, leader, follower)), None)
    assert (finding.kind, finding.members) == ("no leader", ("1.log",))


@pytest.mark.parametrize("peers", [("b",), ("b", "c")])
def test_dead_followers_are_no_stall(tmp_path, peers):
    start = (0, "initial configuration: " + "Suffrage:Voter " * 5)
    lines = [(9, f"failed to contact: server-id={peer} time=340h") for peer in peers]
    files = write(tmp_path, NOMAD, [start, *lines])
    assert read_cluster(files).stalls == ()
    assert unreachable(files) == [(peers, 340 * 3600)]
    assert "been unreachable for at least 14 days" in report(raftfast.tune(files))


@pytest.mark.parametrize(
    ("form", "failure", "peer", "ending"),
    [
        pytest.param(
            NOMAD,
            "failed to heartbeat to: peer={}",
            "b:1",
            'pipelining replication: "{Voter b b:1}"',
            marks=pytest.mark.slow,
        ),
        (VAULT, "failed to heartbeat to: peer={}", "b:1", "removed peer, stopping replication"),
        (ETCD, PROBE, "b2", "peer b2 became active"),
        pytest.param(ETCD, PROBE, "b2", "removed member b2", marks=pytest.mark.slow),
    ],
)
def test_only_a_long_failure_until_the_end_is_reported(tmp_path, form, failure, peer, ending):
    def found(*logs):
        return unreachable(write(tmp_path, form, *logs))

    message = failure.format(peer)
    dead = repeated(message, 300)
    assert found(dead) == [((peer,), 300)]
    assert found(repeated(message, 3000)) == [((peer,), 3000)]
    assert not found(repeated(message, 295))
    assert not found([*dead, (301, ending)])
    assert not found([*dead, (400, "snapshot")])
    assert not found([*dead, (1000, message)])
    assert not found(dead, QUIET)
    assert not found(dead + repeated(failure.format("c" + peer), 300))


@pytest.mark.parametrize(
    ("form", "failure", "peer", "contact"),
    [
        (ETCD, PROBE, "b2", "peer b2 became active"),
        (
            NOMAD,
            "failed to heartbeat to: peer={}",
            "b:1",
            'pipelining replication: "{Voter b b:1}"',
        ),
    ],
)
@pytest.mark.parametrize("restart_s", [10, 300])
def test_a_member_that_keeps_crashing_is_named(tmp_path, form, failure, peer, contact, restart_s):
    def found(*lines):
        return unreachable(write(tmp_path, form, [*crashing, *lines]))

    message = failure.format(peer)
    crashing = repeated(message, 1200) + [(at_s, contact) for at_s in range(1, 1200, restart_s)]
    assert found() == [((peer,), 1200)]
    assert found((1201, contact)) == [((peer,), 1200)]  # The log ends before the next crash.
    assert not found((1201, contact), (1260, "snapshot"))
    assert not found((1201, contact), (1260, message))
    text = report(raftfast.tune(write(tmp_path, form, [*QUIET[:1], *crashing])))
    assert f"came back briefly {1200 // restart_s} times, so it may keep crashing" in text
    assert "before you restart any other" in text and "one by one" not in text


@pytest.mark.parametrize(
    ("leader", "peer", "is_reported"),
    [("a1", "b2", True), ("c3", "b2", False), ("a1", "d4", False)],
    ids=["a leader", "a follower", "a learner"],
)
def test_only_the_link_from_the_leader_to_a_voter_counts(tmp_path, leader, peer, is_reported):
    lines = [
        (0, "a1 switched to configuration voters=(a1 b2 c3)"),
        (0, f"raft.node: a1 elected leader {leader} at term 2"),
        *repeated(PROBE.format(peer), 300),
    ]
    assert bool(unreachable(write(tmp_path, ETCD, lines))) == is_reported


@pytest.mark.slow
@pytest.mark.parametrize(("other_s", "days"), [(0.0001, 0), (-START_S, 0), (7000 * DAY_S, 7000)])
def test_extreme_times_get_a_report(tmp_path, other_s, days):
    advice = raftfast.tune(write(tmp_path, NOMAD, [*step_down("340h"), (other_s, "snapshot")]))
    assert round(advice.data.days) == days
    assert len(advice.data.stalls) == 1


def test_the_assumed_timeout_is_one_that_etcd_accepts(tmp_path):
    advice = raftfast.tune(write(tmp_path, ETCD, [(0, "heartbeat = 10000ms")]))
    assert advice.current.timeout_ms == 50_000


@pytest.mark.parametrize(
    ("silence", "source"), [("1.3s", "bound"), ("1.001s", "logs"), ("800ms", "logs")]
)
def test_a_late_lease_check_only_bounds_the_multiplier(tmp_path, silence, source):
    advice = raftfast.tune(write(tmp_path, CONSUL, step_down(silence)))
    is_known = source == "logs"
    assert advice.cluster.source == source
    assert (advice.present is not None) == is_known
    assert ("Keep raft_multiplier =" in report(advice)) == is_known
    assert ("according to the logs" in report(advice)) == is_known


@pytest.mark.parametrize("message", ["leaderelection lost", "Leaderelection lost"])
def test_both_spellings_of_a_lost_lease_count(tmp_path, message):
    assert read_cluster(write(tmp_path, ETCD, [*QUIET, (9, message)])).lost_leases == 1


@pytest.mark.parametrize(
    ("message", "is_info"),
    [
        ("consul[6]: raft: Node at a:8300 [Follower] entering Follower state", True),
        ("nomad[6]: nomad.raft: snapshot complete up to: index=9", True),
        ("nomad[6]: nomad.raft: failed to contact quorum", False),
        ("etcd[6]: finished scheduled compaction at 9", True),
        ("etcd[6]: server is likely overloaded", False),
    ],
)
def test_the_messages_show_the_level_of_a_log_without_tags(tmp_path, message, is_info):
    files = write(tmp_path, "{} host {}", repeated(message, 5))
    assert read_cluster(files).hides_elections != is_info


@pytest.mark.slow
def test_a_log_of_pd_without_elections_leads_to_the_preset_of_pd(tmp_path):
    files = write(tmp_path, '[{}] [FATAL] [main.go:2] ["{}"]', [(0, "github.com/tikv/pd")])
    refusal = command("tune", str(files[0]))
    _, *arguments = refusal.stderr.rpartition(": ")[2].split()
    assert arguments[:2] == ["tune", "pd"]
    assert command(*arguments).returncode == 0


@pytest.mark.parametrize("logs", [[], [QUIET]], ids=["alone", "with a log"])
@pytest.mark.parametrize(("longest_ms", "reported_ms"), [(1000, []), (1001, [1001])])
def test_the_longest_sync_of_any_disk_is_reported(tmp_path, logs, longest_ms, reported_ms):
    form = "sync (msec): min=1, max={}\nsync percentiles (msec):\n | 50.00th=[1], 99.00th=[{}]\n"
    (tmp_path / "stalling").write_text(form.format(longest_ms, 2), "utf-8")
    (tmp_path / "slow").write_text(form.format(30, 20), "utf-8")
    advice = raftfast.tune(tmp_path / "stalling", tmp_path / "slow", *write(tmp_path, ETCD, *logs))
    slow_disk, *slow_syncs = advice.findings
    assert slow_disk.evidence["p99_ms"] == 20
    assert [finding.evidence["longest_ms"] for finding in slow_syncs] == reported_ms
    simulates_stall = fraction_above(advice.cluster.scenario.node.persist_ms, 1000) > 0
    assert simulates_stall == bool(reported_ms)


@pytest.mark.parametrize("layout", ["cp{}.log", "cp{}/etcd.log", "pods/cp{}/etcd/0.log"])
def test_logs_with_one_name_in_several_folders_are_several_members(tmp_path, layout):
    compacted = {"level": "info", "caller": "mvcc/kvstore_compaction.go:66"}
    compacted["msg"] = "finished scheduled compaction"
    slow_sync = {"level": "warn", "caller": "wal/wal.go:805", "msg": "slow fdatasync", "took": "2s"}
    for member in range(1, 6):
        entries = [compacted, slow_sync if member == 4 else compacted, compacted]
        lines = [
            json.dumps({"level": entry["level"], "ts": f"2026-03-0{day}T00:00:00.000Z", **entry})
            for day, entry in enumerate(entries, 1)
        ]
        path = tmp_path / layout.format(member)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text("\n".join([*lines, ""]), encoding="utf-8")
    data = read_cluster([tmp_path])
    (slow,) = [finding for finding in findings(data, None) if finding.kind == "slow syncs"]
    assert len(data.members) == 5
    assert slow.members == (os.path.normpath(layout.removeprefix("pods/").format(4)),)


@pytest.mark.parametrize("is_removed", [False, True])
def test_the_leader_changes_of_two_members_are_reported(tmp_path, is_removed):
    def log(member):
        voters = "a1 b2 c3" if is_removed else "b2 c3"
        first = "a1" if is_removed else "c3"
        return [
            (0, f"{member} switched to configuration voters=({voters})"),
            (1, f"raft.node: {member} elected leader {first} at term 2"),
            *[(3600, f"{member} switched to configuration voters=(b2 c3)")] * is_removed,
            *[(3600, "removed member a1")] * is_removed,
            (3601, f"raft.node: {member} lost leader {first} at term 3"),
            (3601.1, f"raft.node: {member} elected leader b2 at term 3"),
            (7200, "snapshot"),
        ]

    text = report(raftfast.tune(write(tmp_path, ETCD, log("b2"), log("c3"))))
    assert "the leader changed once" in text
    assert "The cluster has 2 voters, too few to replace a leader that crashes" in text
