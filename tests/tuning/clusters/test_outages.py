"""Time without a leader, and returning followers, in the logs and metrics of each system."""

import json
from datetime import UTC, datetime
from pathlib import Path
from typing import get_args

import pytest

from raftfast.tuning.clusters.cluster_files import read_cluster
from validation.cluster_files import DAY_S, IDS, START_S, Form, History


def outages(files):
    found = read_cluster(files).outages
    return [(round(x.end_s - x.start_s), x.members, x.is_ongoing) for x in found]


def running():
    history = History()
    history.start(0)
    return history


@pytest.mark.sampled
@pytest.mark.parametrize("form", get_args(Form))
def test_one_campaigning_member_shows_an_outage_only_if_the_others_are_gone(tmp_path, form):
    history = running()
    history.campaign(DAY_S, 1, 420)
    files = history.write_logs(tmp_path, 1, form)
    assert outages(files) == [(420, (), True)]
    assert outages(files[1:2]) == [(420, (IDS[1],), True)]
    history.slow_sync(DAY_S + 400, 0, 1100)  # The leader is alive.
    assert outages(history.write_logs(tmp_path, 1, form)) == [(420, (IDS[1],), True)]
    assert outages(history.write_logs(tmp_path, 2, form)) == [(420, (IDS[1],), False)]


@pytest.mark.sampled
@pytest.mark.parametrize("form", get_args(Form))
def test_an_outage_ends_when_a_member_comes_back(tmp_path, form):
    history = running()
    history.campaign(DAY_S, 1, 600)
    history._log(2, DAY_S + 595, f"newRaft {IDS[2]} [peers: [], term: 3, commit: 9]")
    history.elect(DAY_S + 601, 1, absent=0)
    assert outages(history.write_logs(tmp_path, 9, form)) == [(601, (), False)]


def test_an_outage_begins_when_the_majority_is_lost(tmp_path):
    history = running()
    history.campaign(DAY_S, 1, 600)
    history.restart(DAY_S + 100, 2)
    assert outages(history.write_logs(tmp_path, 9)) == [(600, (IDS[1],), False)]
    history.campaign(DAY_S + 400, 0, 200)
    assert outages(history.write_logs(tmp_path, 9)) == [(200, (), False)]


@pytest.mark.slow
def test_ordinary_elections_and_the_wait_for_a_new_cluster_are_no_outages(tmp_path):
    history = History()
    history.term = 1
    for at_s in range(0, 300, 2):
        history._log(0, at_s, f"{IDS[0]} became pre-candidate at term 1")
    history.elect(300, 0)
    for minute in range(10, 40):
        history.campaign(60 * minute, (history.leader + 1) % 3, 5)
        history.crash(60 * minute + 5)
    assert outages(history.write_logs(tmp_path, 1)) == []


@pytest.mark.slow
def test_metrics_show_outages(tmp_path):
    history = running()
    history.campaign(DAY_S - 1, 1, 7202)
    assert outages(history.write_prometheus(tmp_path, 3)) == [(7200, (IDS[1],), False)]
    assert outages(history.write_pages(tmp_path, 1)) == [(0, (IDS[1],), True)]
    history.campaign(DAY_S - 1, 2, 7202)
    assert outages(history.write_pages(tmp_path, 1)) == [(0, (), True)]
    assert outages(history.write_pages(tmp_path, 2)) == []
    assert outages(history.write_prometheus(tmp_path, 1.1)) == [(7200, (), True)]
    files = history.write_prometheus(tmp_path, 3)
    assert outages(files) == [(7200, (), False)]
    assert outages(files + history.write_logs(tmp_path, 3)) == [(7202, (), False)]


@pytest.mark.slow
@pytest.mark.parametrize("form", get_args(Form))
def test_logs_show_for_how_long_a_majority_was_shut_down(tmp_path, form):
    def read(*stops_s, missed_terms=0):
        history = running()
        for member, at_s in enumerate(stops_s):
            history._log(member, DAY_S + at_s, "received signal; shutting down")
        history.term += missed_terms
        history.start(DAY_S + 900)
        files = history.write_logs(tmp_path, 9, form)
        return outages(files), any(not x.is_timed for x in read_cluster(files).shutdowns)

    assert read(0, 100, 200) == ([(800, (), False)], False)
    assert read(0, 895, 895) == ([], False)
    assert read() == read(0, 100, 200, missed_terms=2) == ([], True)


@pytest.mark.slow
@pytest.mark.parametrize(
    "warning",
    [
        'prober detected unhealthy status","remote-peer-id":"{}',
        "health check for peer {} could not connect",
    ],
)
def test_warnings_show_a_member_that_reaches_no_majority(tmp_path, warning):
    def found(times_s, peers):
        line = '{{"level":"warn","ts":"{}","caller":"rafthttp/a.go:1","msg":"{}"}}\n'.format
        times = (datetime.fromtimestamp(START_S + s, UTC).isoformat() for s in times_s)
        lines = (line(at, warning.format(peer)) for at in times for peer in peers)
        (tmp_path / "a.log").write_text("".join(lines), "utf-8")
        return outages([tmp_path / "a.log"])

    assert found(range(0, 301, 5), IDS[1:]) == [(300, ("a.log",), True)]
    assert found(range(0, 301, 5), IDS[2:]) == found(range(0, 301, 60), IDS[1:]) == []


@pytest.mark.parametrize("word", ["leader", "elect"])
def test_logs_that_were_filtered_for_a_word_show_an_outage(tmp_path, word):
    history = running()
    for member in (1, 2):
        history.campaign(DAY_S, member, 899)
        for after_s in range(0, 900, 30):
            history._log(member, DAY_S + after_s, f"{IDS[member]} is starting a new election")
    history.elect(DAY_S + 900, 0)
    files = [*map(Path, history.write_logs(tmp_path, 9))]
    for file in files:
        file.write_text(
            "".join(x for x in file.read_text("utf-8").splitlines(True) if word in x), "utf-8"
        )
    assert outages(files) == [(900, (), False)]


def edited(history, folder, edit):
    """Write a history of metrics without has_leader, with each value edited or, if None, lost."""
    path = Path(*history.write_prometheus(folder, 3))
    response = json.loads(path.read_text("utf-8"))
    for series in response["data"]["result"]:
        name, member = series["metric"]["__name__"], series["metric"]["instance"]
        values = (
            (s, edit(name, member, x) if DAY_S <= s - START_S <= 1.5 * DAY_S else x)
            for s, x in series["values"]
        )
        series["values"] = [(s, x) for s, x in values if x is not None]
        series["metric"]["__name__"] = name.replace("has_leader", "other")
    path.write_text(json.dumps(response), "utf-8")
    return [path]


@pytest.mark.slow
def test_a_gap_in_the_metrics_is_an_outage_if_a_majority_starts_at_its_end(tmp_path):
    history = running()
    assert outages(edited(history, tmp_path, lambda *_: None)) == []
    history.start(1.5 * DAY_S + 60)
    assert outages(edited(history, tmp_path, lambda *_: None)) == [(43_260, (), False)]
    (shutdown,) = read_cluster([tmp_path / "prometheus.json"]).shutdowns
    assert shutdown.members == IDS
    assert len(read_cluster([tmp_path, *history.write_logs(tmp_path, 3)]).shutdowns) == 1
    assert outages(edited(history, tmp_path, lambda _, m, x: None if m == "m1" else x)) == []


@pytest.mark.slow
def test_there_is_no_leader_if_all_members_deny_leading(tmp_path):
    files = edited(running(), tmp_path, lambda name, _, x: "0" if "is_leader" in name else x)
    assert outages(files) == [(43_200, (), False)]
    files = edited(running(), tmp_path, lambda _, member, x: None if member == "m0" else x)
    assert outages(files) == [] and "can hide time without" in str(read_cluster(files).notes)
    pages = [*map(Path, running().write_pages(tmp_path, 1))]
    for page in pages:
        page.write_text(
            page.read_text("utf-8").replace("has_l", "x").replace("leader 1", "leader 0"), "utf-8"
        )
    assert (outages(pages), outages(pages[1:])) == ([(0, (), True)], [])


LINES = {
    "consul": "{} [INFO]  agent.server.raft: {}".format,
    "nomad": "{} [INFO]  nomad.raft: {}".format,
    "vault": lambda at, text: json.dumps(
        {"@level": "info", "@message": text, "@module": "storage.raft", "@timestamp": at}
    ),
}
LEADER, FOLLOWER, CANDIDATE = (f"entering {x} state" for x in ("leader", "follower", "candidate"))


def hashicorp(folder, system, **logs):
    for name, lines in logs.items():
        dated = (
            (datetime.fromtimestamp(START_S + s, UTC).isoformat(), x) for s, x in sorted(lines)
        )
        (folder / name).write_text("".join(LINES[system](*line) + "\n" for line in dated), "utf-8")
    return [folder / name for name in logs]


def campaigns(first_s, last_s):
    return [(-DAY_S, FOLLOWER), *((at_s, CANDIDATE) for at_s in range(first_s, last_s + 1, 2))]


@pytest.mark.slow
@pytest.mark.parametrize("system", LINES)
def test_outages_are_found_in_logs_of_hashicorp_raft(tmp_path, system):
    def found(**logs):
        return outages(hashicorp(tmp_path, system, **logs))

    led, failing = [(-DAY_S, LEADER), (-9, "snapshot")], campaigns(0, 1200)
    assert found(a=led, b=failing) == [(1200, (), True)]
    assert found(a=[*led, (1190, "failed to heartbeat")], b=failing) == [(1200, ("b",), True)]
    assert found(a=[*led, (DAY_S, "snapshot")], b=failing) == [(1200, ("b",), False)]
    assert found(rotated=[(-2 * DAY_S, FOLLOWER)], b=failing) == [(1200, ("b",), True)]
    assert found(a=[*campaigns(0, 100), (101, FOLLOWER)], b=failing) == [(1200, (), True)]
    back = [*led, (1199, "initial configuration"), (1199, FOLLOWER), (DAY_S, "snapshot")]
    assert found(a=back, b=[*failing, (1201, LEADER)]) == [(1201, (), False)]
    again = [*failing, (1201, "initial configuration"), (1202, CANDIDATE), (1203, LEADER)]
    assert found(a=back[1:], b=again) == [(1203, (), False)]
    flapping = [(60 * i + s, x) for i in range(20) for s, x in ((0, CANDIDATE), (1, FOLLOWER))]
    assert found(b=flapping) == []


@pytest.mark.slow
@pytest.mark.parametrize("system", LINES)
@pytest.mark.parametrize(
    "line",
    [
        'peer has newer term, stopping replication: peer="{Voter s3 192.0.2.3:1}"',
        'peer has newer term, stopping replication","peer":{"Suffrage":0,"ID":"s3"}',
        "peer {Voter s3 192.0.2.3:1} has newer term, stopping replication",
        "peer s3 has newer term, stopping replication",
    ],
)
def test_a_follower_with_a_newer_term_is_named_if_it_was_unreachable(tmp_path, system, line):
    missed = (-0.9 if system == "nomad" else -4, "failed to contact: server-id=s3 time=2.5s")
    deposed = [(0, line), (0.01, line), (0.02, FOLLOWER), (3, LEADER)]
    for lines, expected in ([missed], ("rejoin", "s3")), ([], ("unknown", None)):
        files = hashicorp(tmp_path, system, a=[*lines, *deposed])
        assert [(x.cause, x.returned) for x in read_cluster(files).elections] == [expected]


def test_a_member_whose_log_begins_later_is_not_down(tmp_path):
    history = running()
    history.campaign(DAY_S, 1, 90)
    history.slow_sync(DAY_S + 200, 1, 1100)
    for member in (0, 2):
        history.slow_sync(3 * DAY_S, member, 1100)
    files = history.write_logs(tmp_path, 5)
    for file in (files[0], files[2]):
        lines = Path(file).read_text("utf-8").splitlines(keepends=True)
        first = next(at for at, line in enumerate(lines) if "slow fdatasync" in line)
        Path(file).write_text("".join(lines[first:]), "utf-8")
    assert outages(files) == [(90, (IDS[1],), False)]
