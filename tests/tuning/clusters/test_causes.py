"""Leader changes that the recordings of test_known_faults.py lack. Times are in seconds."""

from dataclasses import replace
from datetime import UTC, datetime

import pytest

from raftfast.tuning.clusters.cluster_data import Stall
from raftfast.tuning.clusters.cluster_files import read_cluster
from raftfast.tuning.clusters.etcd.log import EtcdLog, RaftEvent
from raftfast.tuning.clusters.etcd.term_history import TermHistory
from raftfast.tuning.clusters.logs.timestamps import LogClock
from raftfast.tuning.evidence import election_evidence
from raftfast.tuning.findings import findings
from raftfast.tuning.output.findings import diagnosis, open_questions


def etcd(folder, lines):
    """Read lines of the members a, b and c, after a has won term 2 at time 0."""
    return etcd_logs(folder, sorted([*wins(0, "a", 2), *lines], key=lambda line: line[0]))


def etcd_logs(folder, lines):
    for at_s, member, text in lines:
        at = datetime.fromtimestamp(1.7e9 + at_s, UTC)
        with open(folder / member, "a", encoding="utf-8") as log:
            log.write(f"{at:%Y-%m-%d %H:%M:%S.%f} I | raft: {text}\n")
    return read_cluster([folder])


def node(at_s, member, text, term):
    return [(at_s, member, f"raft.node: {member} {text} at term {term}")]


def wins(at_s, leader, term, members="abc"):
    return [line for x in members for line in node(at_s, x, f"elected leader {leader}", term)]


def starts(at_s, member, term):
    return [(at_s, member, f"newRaft {member} [peers: [], term: {term}, commit: 1]")]


def steps_down(at_s, term):
    line = at_s, "a", "a stepped down to follower since quorum is not active"
    return [line, *node(at_s, "a", "lost leader a", term)]


def stalls(end_s, length_ms, member="a"):
    excess = f"exceeded the 100ms timeout for {length_ms - 200}ms"
    return [(end_s, member, f"failed to send out heartbeat on time ({excess})")]


def higher(message, term):
    text = f"a [term: 2] received a {message} message with higher term from c [term: {term}]"
    return [(99, "a", text)]


def ignores(message, peer):
    return [(98, "a", f"a [logterm: 2] ignored {message} from {peer} [logterm: 2] at term 2")]


def transfers(at_s):
    return [(at_s, "a", "a [term 2] starts to transfer leadership to b")]


RESPONSE = higher("MsgAppResp", 3)
BEFORE_AN_ELECTION = {
    "a stall as long as the timeout": (stalls(100, 900), "stall"),
    "a shorter stall": (stalls(100, 899), "unknown"),
    "a stall of another member": (stalls(100, 3000, "c"), "unknown"),
    "a stall that the leader survived": (stalls(96, 3000), "unknown"),
    "a stall and a step-down": (stalls(99, 3000) + steps_down(99, 2), "stall"),
    "a restart of the leader": (starts(99, "a", 2), "restart"),
    "a restart of a follower": (starts(99, "c", 2), "unknown"),
    "a restart after a gap in the log": (starts(99, "a", 4), "unknown"),
    "a restart after a step-down": (steps_down(90, 2) + starts(99, "a", 2), "quorum"),
    "a restart after only the warning": (steps_down(98, 2)[:1] + starts(99, "a", 2), "quorum"),
    "a transfer": (transfers(99), "transfer"),
    "an abandoned transfer": (transfers(90), "unknown"),
    "a restarted follower's higher term": (starts(98, "c", 2) + RESPONSE, "rejoin"),
    "a higher term while the other follower starts": (starts(98, "b", 2) + RESPONSE, "unknown"),
    "a higher term after the other follower timed out": (
        node(98, "b", "lost leader a", 3) + RESPONSE,
        "unknown",
    ),
    "a higher term after both asked for votes": (ignores("MsgVote", "b") + RESPONSE, "unknown"),
    "a higher term after a pre-vote": (ignores("MsgPreVote", "c") + RESPONSE, "unknown"),
    "a response from the winner's term": (higher("MsgAppResp", 5), "unknown"),
    "a vote request for the next term": (higher("MsgVote", 3), "unknown"),
    "a vote request that skips a term": (higher("MsgVote", 4), "rejoin"),
    "an old etcd calls a candidate its leader": (
        RESPONSE + node(99, "a", "changed leader from a to c", 3),
        "rejoin",
    ),
    "a follower finds the same leader again": (
        node(50, "c", "lost leader a", 2) + wins(51, "a", 2, "c"),
        "unknown",
    ),
}


@pytest.mark.parametrize("case", BEFORE_AN_ELECTION)
def test_one_won_term_is_one_change_with_the_cause_that_its_lines_prove(tmp_path, case):
    lines, cause = BEFORE_AN_ELECTION[case]
    data = etcd(tmp_path, lines + wins(100, "b", 5))
    assert [x.cause for x in data.elections] == ["first", cause]


def campaigns(at_s, member, term):
    return [(at_s, member, f"{member} became candidate at term {term}")]


IN_THE_NEXT_TERM = {
    "another member wins a timeout later": (wins(100, "b", 3), "rejoin"),
    "the same member wins a timeout later": (wins(100, "c", 3), "rejoin"),
    "the member had campaigned and loses": (campaigns(98, "c", 3) + wins(99.1, "b", 3), "rejoin"),
    "the leader saw it campaign": (ignores("MsgVote", "c") + wins(99.1, "b", 3, "a"), "rejoin"),
    "the member follows a successor": (wins(99.7, "b", 3), "unknown"),
    "the successor's messages may be late": (wins(100, "b", 3, "a"), "unknown"),
    "the member is the successor": (campaigns(98, "c", 3) + wins(99.1, "c", 3, "ac"), "unknown"),
    "both followers had timed out": (
        campaigns(98, "c", 3) + node(98, "b", "lost leader a", 3) + wins(100, "b", 3),
        "unknown",
    ),
}


@pytest.mark.parametrize("case", IN_THE_NEXT_TERM)
def test_a_response_from_the_next_term_is_a_rejoin_if_it_preceded_the_election(tmp_path, case):
    lines, cause = IN_THE_NEXT_TERM[case]
    assert [x.cause for x in etcd(tmp_path, RESPONSE + lines).elections] == ["first", cause]


def deposes(at_s, leader, term, lost="lost leader {0}"):
    """Return the lines of a leader that gets a response from c, which is in the next term."""
    text = (
        f"[term: {term}] received a MsgAppResp message with higher term from c [term: {term + 1}]"
    )
    return [(at_s, leader, f"{leader} {text}"), *node(at_s, leader, lost.format(leader), term + 1)]


def flapping(held_s, lost="lost leader {0}"):
    """Let c depose a at 100 s, and then five leaders, before a wins again at 118 s."""
    lines = deposes(100, "a", 2, lost)
    for term, (old, new) in enumerate(["ab", "ba", "ab", "ba", "ab", "ba"], 3):
        at_s = 94 + 3 * term
        lines += campaigns(at_s - 3, "c", term) + campaigns(at_s, new, term)
        lines += node(at_s, new, f"lost leader {old}", term) if term > 3 else []
        lines += wins(at_s, new, term, "ab")
        if term < 8:
            lines += deposes(at_s + held_s, new, term, lost)
    return lines


@pytest.mark.parametrize("lost", ["lost leader {0}", "changed leader from {0} to c"])
@pytest.mark.parametrize("held_s", [0, 1])
def test_leaders_that_are_deposed_at_once_do_not_end_an_outage(tmp_path, held_s, lost):
    data = etcd(tmp_path, flapping(held_s, lost))
    assert [(x.end_s - x.start_s, x.members, x.brief_leaders) for x in data.outages] == [
        (18, (), 5)
    ]
    assert [x.cause for x in data.elections[1:]] == ["rejoin"] * 6
    assert "no lasting leader for 18 s" in diagnosis(findings(data, None)[0]).evidence


def test_a_leader_that_outlasts_a_timeout_ends_an_outage(tmp_path):
    assert etcd(tmp_path, flapping(1.1)).outages == ()


@pytest.mark.parametrize(("held_s", "lengths_s"), [(2, [15]), (2.1, [])])
def test_a_follower_alone_shows_that_its_leaders_did_not_last(tmp_path, held_s, lengths_s):
    lines = wins(0, "b", 2, "a") + node(100, "a", "lost leader b", 3)
    for term in range(3, 7):
        at_s = 94 + 3 * term
        lines += wins(at_s, "b", term, "a") + node(at_s + held_s, "a", "lost leader b", term + 1)
    data = etcd_logs(tmp_path, lines + wins(115, "b", 7, "a"))
    assert [x.end_s - x.start_s for x in data.outages] == lengths_s


@pytest.mark.parametrize(
    ("before_s", "after_s", "lengths_s"), [(0, 2, []), (30, 2, [30]), (30, 20, [30, 20])]
)
def test_the_time_for_which_a_member_is_down_is_no_outage_of_its_own(
    tmp_path, before_s, after_s, lengths_s
):
    lines = campaigns(100 - before_s, "c", 3) + campaigns(100, "c", 4) + starts(160, "c", 4)
    lines += campaigns(161, "c", 5) + wins(160 + after_s, "a", 6, "c")
    lines += stalls(900, 300)
    outages = etcd(tmp_path, lines).outages
    assert [(x.end_s - x.start_s, x.members) for x in outages] == [(x, ("c",)) for x in lengths_s]


def test_a_restart_of_one_member_is_no_outage_although_the_other_logs_are_quiet(tmp_path):
    lines = campaigns(100, "c", 3) + starts(160, "c", 3) + wins(162, "a", 4, "c")
    assert etcd(tmp_path, lines + stalls(50, 300)).outages == ()


def test_the_outage_of_a_member_that_has_stopped_is_over(tmp_path):
    lines = campaigns(100, "c", 3) + campaigns(130, "c", 4) + campaigns(200, "b", 3)
    (outage,) = etcd(tmp_path, lines).outages
    assert (outage.end_s - outage.start_s, outage.members, outage.is_ongoing) == (30, ("c",), False)


def test_each_quick_step_down_counts_once(tmp_path):
    lines = []
    for term in range(2, 50):
        lines += steps_down(2 * term, term) + wins(2 * term + 1, "a", term + 1)
    assert [x.cause for x in etcd(tmp_path, lines).elections[1:]] == ["quorum"] * 48


def test_a_stall_explains_only_the_end_of_its_own_term(tmp_path):
    data = etcd(tmp_path, stalls(99, 3000) + wins(100, "a", 3) + wins(101, "b", 4))
    assert [x.cause for x in data.elections] == ["first", "stall", "unknown"]


def test_a_step_down_without_a_successor_is_no_change_but_rules_out_a_shorter_timeout(tmp_path):
    data = etcd(tmp_path, steps_down(100, 2))
    assert [x.cause for x in data.elections] == ["first"]
    assert [x.kind for x in findings(data, None)] == ["lost quorum"]
    assert election_evidence(data).against_shorter == "unknown change"


def test_time_as_leader_counts_only_where_the_leader_has_a_log():
    events = [RaftEvent("elected", 10, "b", 5, "a"), RaftEvent("elected", 100, "b", 8, "b")]
    history = TermHistory(events, [], None)
    assert history.leader_seconds({"a": [(30, 60), (90, 500)], "b": [(0, 107)]}) == 47


@pytest.mark.parametrize(("end_s", "losses"), [(94, 1), (95, 0), (105, 0), (106, 1)])
def test_a_member_loses_its_leader_alone_unless_a_stall_ends_within_five_seconds(end_s, losses):
    kinds = [("elected", 0), ("lost", 99), ("elected", 100), ("elected", 300)]
    history = TermHistory([RaftEvent(*x, "b", 5, "a") for x in kinds], [], None)
    assert history.lone_losses("b", [Stall(end_s, 900, "a", "heartbeats")]) == losses


def vault(folder, *logs, **options):
    for name, lines in enumerate(logs):
        (folder / str(name)).write_text(
            "".join(
                f"{datetime.fromtimestamp(1.7e9 + at_s, UTC).isoformat()} "
                f"[INFO] storage.raft: {x}\n"
                for at_s, x in lines
            ),
            "utf-8",
        )
    return read_cluster([folder], **options)


def silent(at_s, peer, ms):
    return at_s, f"failed to contact: server-id={peer} time={ms}ms"


def test_only_late_lease_checks_are_stalls_and_the_shortest_bounds_the_timeout(tmp_path):
    lines = [
        silent(0, "a", 1300),  # A multiplier of at most 2, and so a lease of 1 s.
        silent(1, "a", 2300),  # The same follower is still down, and the leader stays.
        silent(100, "a", 2900),
        silent(100.04, "b", 1800),
        (100.5, "failed to contact quorum"),
        silent(200, "c", 1040),
        (200, "failed to contact quorum"),
        (43_200, "snapshot"),
    ]
    data = vault(tmp_path, lines)
    assert [x.length_ms for x in data.stalls] == [1800]
    assert [(x.cause, x.timeout_ms) for x in data.elections] == [("stall", 2000), ("quorum", 2000)]
    assert (data.election_ms, data.lease_ms, data.unmeasured_stalls) == (2000, 1000, 1)
    assert (len(data.members), data.days, data.timeout_changed) == (5, 0.5, False)
    assert "1040 ms" in data.notes[0] and "at most 2" in data.notes[0] and "all" in data.notes[1]
    raised = vault(tmp_path, lines, present={"election-timeout": 7000})
    assert (raised.election_ms, raised.share_at_timeout, raised.timeout_changed) == (7000, 0, True)


@pytest.mark.parametrize(("ms", "cause"), [(520, "quorum"), (560, "unknown"), (700, "stall")])
def test_a_slightly_late_lease_check_proves_neither_cause(tmp_path, ms, cause):
    lines = [silent(0, "a", ms), (0, "failed to contact quorum"), (2, "entering leader state")]
    assert [x.cause for x in vault(tmp_path, lines).elections] == [cause]


def test_a_failed_commit_explains_a_change_although_the_log_lacks_the_election(tmp_path):
    old = [(0, "[ERROR] failed to commit logs"), (0, "entering follower state")]
    data = vault(tmp_path, old, [(7, "entering leader state")])
    assert [x.cause for x in data.elections] == ["error"]


def test_a_longer_timeout_than_the_default_invents_neither_a_stall_nor_a_change(tmp_path):
    lines = [
        silent(0, "a", 5000.4),
        (0, "failed to contact quorum"),
        (25, "heartbeat timeout reached, starting election: last-leader-addr="),
        (25, "entering leader state"),
    ]
    assert [x.cause for x in vault(tmp_path, lines).elections] == ["unknown"]


def restarts(at_s, member, term):
    return [
        (at_s, member, f"restarting member {member} in cluster f00 at commit index 9"),
        (at_s + 0.1, member, f"{member} became follower at term {term}"),
    ]


@pytest.mark.parametrize("start", [starts, restarts])
@pytest.mark.parametrize("apart_s", [0, 600])
def test_the_first_election_after_all_members_of_etcd_have_started_is_no_change(
    tmp_path, start, apart_s
):
    lines = start(0, "a", 7) + start(apart_s, "b", 7) + start(apart_s, "c", 7)
    lines += [(apart_s + 2, "b", "b became leader at term 8"), *wins(apart_s + 2, "b", 8)]
    assert [x.cause for x in etcd_logs(tmp_path, lines).elections] == ["first"]


def test_a_log_with_the_latest_line_first_gains_no_start(tmp_path):
    lines = [(5, "a", "a became follower at term 7"), *wins(5, "b", 7, "a"), *restarts(9, "a", 7)]
    etcd_logs(tmp_path, reversed(lines))
    log = EtcdLog("a", LogClock(1.8e9))
    log.add((tmp_path / "a").read_bytes())
    log.finish()
    assert [x.kind for x in log.raft] == ["elected"]


def role(at_s, server, state, term=None):
    text = f'entering {state} state: node="Node at {server}:8201"'
    return at_s, text if term is None else f"{text} term={term}"


def boots(at_s, server):
    return [(at_s, "initial configuration: index=9"), role(at_s, server, "follower")]


def leads(at_s, server, term):
    return [role(at_s, server, "candidate", term), role(at_s, server, "leader")]


def causes(folder, a, b, c):
    """Return the causes of the changes after a has won term 8 in a cluster that has restarted."""
    logs = boots(0, "a") + leads(9, "a", 8) + a, boots(0, "b") + b, boots(0, "c") + c
    first, *later = vault(folder, *logs).elections
    assert first.cause == "first"
    return [x.cause for x in later]


def test_the_first_election_after_a_slow_start_of_all_servers_is_no_change(tmp_path):
    lost = 609, "heartbeat timeout reached, starting election: last-leader-addr=a:8201"
    logs = [*boots(0, "a"), lost, *leads(609, "a", 8)], boots(600, "b"), boots(600, "c")
    assert [x.cause for x in vault(tmp_path, *logs).elections] == ["first"]


NEWER = [(900, "peer has newer term: {Voter c c:8201}"), role(900, "a", "follower")]


@pytest.mark.parametrize(
    ("since_s", "other", "cause"),
    [(870, [], "rejoin"), (890, [], "unknown"), (870, [role(899, "b", "candidate", 9)], "unknown")],
)
def test_a_follower_that_campaigned_alone_for_long_has_deposed_the_leader(
    tmp_path, since_s, other, cause
):
    campaign = [role(since_s, "c", "candidate", 9)]
    assert causes(tmp_path, NEWER + leads(907, "a", 11), other, campaign) == [cause]


@pytest.mark.parametrize(
    ("error", "successor_s", "cause"),
    [
        ("failed to commit logs", 907, "error"),
        ("failed to commit logs", 890, "unknown"),
        ("failed to flush response: broken pipe", 907, "unknown"),
        ("failed to retry join raft cluster", 907, "unknown"),
    ],
)
def test_an_error_is_no_cause_after_a_replacement_or_on_a_connection(
    tmp_path, error, successor_s, cause
):
    old = [(900, f"[ERROR] {error}"), role(900, "a", "follower")]
    assert causes(tmp_path, old, leads(successor_s, "b", 9), []) == [cause]


@pytest.mark.parametrize(
    "line",
    [
        "stepping down from active operation to standby",
        "server starting leave",
        "marked as sealed",
        "removed ourself, transitioning to follower",
    ],
)
@pytest.mark.parametrize(
    ("before_s", "successor_s", "cause"),
    [(0, 901, "transfer"), (30, 901, "transfer"), (600, 901, "unknown"), (0, 890, "unknown")],
)
def test_a_leader_that_announces_its_step_down_makes_a_planned_change(
    tmp_path, line, before_s, successor_s, cause
):
    old = [(900 - before_s, line), role(900, "a", "follower")]
    assert causes(tmp_path, old, leads(successor_s, "b", 9), []) == [cause]


SEALS = [(899, "marked as sealed"), role(900, "a", "follower")]


@pytest.mark.parametrize("request_s", [10, 899])
def test_a_request_to_stop_does_not_hide_the_handover_that_follows(tmp_path, request_s):
    old = [(request_s, "Vault shutdown triggered"), *SEALS, (901, "core: vault is sealed")]
    assert causes(tmp_path, old, leads(900, "b", 9), []) == ["transfer"]


def test_a_later_seal_and_an_error_of_the_next_start_do_not_change_a_crash(tmp_path):
    lines = [*boots(0, "a"), *leads(9, "a", 8)]
    next_run = [*boots(2000, "a"), (3000, "marked as sealed")]
    (_, change) = vault(tmp_path, [*lines, (900, "core: vault is sealed"), *next_run]).elections
    assert (change.cause, change.at_s) == ("restart", 1.7e9 + 900)
    assert vault(tmp_path, [*lines, (2000, "[ERROR] failed"), *next_run]).leader_errors == ()


def test_a_seal_explains_a_change_although_the_log_lacks_the_election(tmp_path):
    assert [x.cause for x in vault(tmp_path, SEALS, leads(900, "b", 9)).elections] == ["transfer"]


def test_the_seal_of_a_standby_is_no_change(tmp_path):
    standby = [
        role(898, "b", "candidate", 9),
        (899, "marked as sealed"),
        role(900, "b", "follower"),
    ]
    assert causes(tmp_path, [], standby, []) == []
    data = vault(
        tmp_path,
        [(899, "marked as sealed"), (900, "core: vault is sealed")],
        *[boots(0, x) for x in "bc"],
    )
    assert (data.elections, data.vacancy) == ((), None)


@pytest.mark.parametrize(
    ("error", "handover", "end_s", "cause"),
    [
        ("failed to establish leadership: no key", "transferring leadership", 899, "error"),
        ("error restoring leases: no key", "marked as sealed", 905, "error"),
        ("failed to read a snapshot", "marked as sealed", 905, "transfer"),
    ],
)
def test_a_handover_that_an_error_has_forced_is_not_planned(
    tmp_path, error, handover, end_s, cause
):
    old = [
        *leads(9, "a", 8),
        (899, f"[ERROR] {error}"),
        (899, handover),
        role(end_s, "a", "follower"),
    ]
    data = vault(tmp_path, old, leads(end_s, "b", 9))
    assert data.elections[-1].cause == cause
    assert [x.error for x in data.leader_errors] == ([error] if cause == "error" else [])


@pytest.mark.parametrize("unsealed_s", [10, 9000])
def test_the_initialisation_of_vault_is_no_change_and_has_no_error(tmp_path, unsealed_s):
    lines = [*boots(0, "a"), *leads(9, "a", 2), (9, "security barrier initialized")]
    lines += [(unsealed_s, "[ERROR] failed"), *boots(unsealed_s, "a"), *leads(unsealed_s, "a", 3)]
    data = vault(tmp_path, lines)
    assert ([x.cause for x in data.elections], data.leader_errors) == (["first"], ())


@pytest.mark.parametrize(("held_s", "lengths_s"), [(5, [60]), (5.1, [])])
def test_brief_leaders_of_hashicorp_raft_do_not_end_an_outage(tmp_path, held_s, lengths_s):
    logs = {"a": [], "b": []}
    for term, server in enumerate("ababa", 10):
        logs[server] += [
            *leads(15 * term, server, term),
            role(15 * term + held_s, server, "follower"),
        ]
    logs["b"] += [*leads(225, "b", 15), (9000, "snapshot")]
    assert [x.end_s - x.start_s for x in vault(tmp_path, *logs.values()).outages] == lengths_s


@pytest.mark.parametrize("preset", ["consul", "vault"])
def test_an_unexplained_change_of_consul_may_be_a_transfer(tmp_path, preset):
    data = replace(vault(tmp_path, leads(9, "a", 8) + NEWER, leads(900, "b", 9)), preset=preset)
    assert ("A transfer" in str(open_questions(data))) == (preset == "consul")


@pytest.mark.parametrize(
    "banner",
    ["Version: Vault v1.15.2, built 2023-01-06T11:33:28Z", "Build Date: '2023-01-06 11:33:28'"],
)
def test_the_build_date_in_a_banner_does_not_lengthen_the_logs(tmp_path, banner):
    vault(tmp_path, [*boots(0, "a"), (43_200, "snapshot")])
    log = tmp_path / "0"
    log.write_text(f"{banner}\n{log.read_text('utf-8')}", "utf-8")
    assert read_cluster([tmp_path]).days == 0.5


@pytest.mark.parametrize(
    ("step", "logged_s"), [("post-unseal", 899), ("cluster", 900), ("leader advertisement", 900)]
)
def test_a_leader_of_vault_that_cannot_be_set_up_has_an_error(tmp_path, step, logged_s):
    """Vault logs two of these failures only after it has given up its lock."""
    error = f"{step} setup failed: no key"
    lines = [(logged_s, f"[ERROR] core: {error}"), role(899.5, "a", "follower")]
    old = [*leads(9, "a", 8), *sorted(lines)]
    data = vault(tmp_path, old, leads(900, "b", 9))
    assert data.elections[-1].cause == "error"
    assert [x.error for x in data.leader_errors] == [error]
