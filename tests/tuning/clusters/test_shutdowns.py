"""Members that stopped together, and the errors of leaders, in the logs of each system."""

import json
from datetime import UTC, datetime

import pytest

from raftfast.tuning.clusters.cluster_files import read_cluster
from raftfast.tuning.findings import findings
from validation.cluster_files import DAY_S, IDS, START_S, History

FULL = "no space left on device"
FORMS = {
    "etcd": '{{"level":"{level}","ts":"{iso}","caller":"etcdserver/a.go:1","msg":"{text}"}}',
    "etcd2": "{at:%Y-%m-%d %H:%M:%S.%f} {letter} | etcdserver: {text}",
    "etcd3": "{iso}\t{level}\tetcdserver/a.go:1\t{text}",
    "pd": '[{at:%Y/%m/%d %H:%M:%S.%f} +00:00] [{upper}] [a.go:1] ["{text}"]',
    "consul": "{iso} [{upper}]  {module}: {text}",
    "vault": '{{"@level":"{level}","@message":"{text}","@module":"{module}","@timestamp":"{iso}"}}',
}
FORMS |= {"k3s": FORMS["etcd"], "rke2": FORMS["etcd"], "nomad": FORMS["consul"]}
LOGGERS = {"consul": "agent.server.raft", "nomad": "nomad.raft", "vault": "storage.raft"}
GOODBYES = {
    "pd": "Got signal to exit",
    "consul": "Requesting shutdown",
    "nomad": "requesting shutdown",
    "vault": "vault is sealed",
}
ALL = range(3)
both_libraries = pytest.mark.parametrize("system", ["etcd", "consul"])


class Cluster:
    """Writes logs in which member 0 became leader 20 days before time 0."""

    def __init__(self, folder, system, *, journal=False, size=3):
        self.folder, self.system, self.journal, self.size = folder, system, journal, size
        self.lines, self.term = [], 1
        self.start_all(-20 * DAY_S)
        self.run(-600)

    def raw(self, member, at_s, text, program=None):
        local = datetime.fromtimestamp(START_S + at_s + 7200, UTC)  # The journal has another zone.
        prefix = f"{local:%b %d %H:%M:%S} m{member} {program or self.system + '[9]'}: "
        self.lines.append((at_s, member, f"{prefix if self.journal else ''}{text}\n"))

    def log(self, member, at_s, text, level="info", module=None):
        at = datetime.fromtimestamp(START_S + at_s, UTC)
        line = FORMS[self.system].format(
            at=at,
            iso=at.isoformat(),
            text=text,
            level=level,
            upper=level.upper(),
            letter="C" if level == "fatal" else "I",
            module=module or LOGGERS.get(self.system),
        )
        self.raw(member, at_s, line)

    def run(self, at_s, members=ALL):
        for member in members:
            self.log(member, at_s, "saved a snapshot")

    def start(self, member, at_s):
        self.log(member, at_s, "opening the database", module="agent")
        if self.system in LOGGERS:
            self.log(member, at_s, "initial configuration: " + "{Suffrage:Voter}" * self.size)
        else:
            self.log(member, at_s, f"newRaft {IDS[member]} [peers: [], term: {self.term}, commit")

    def follow(self, member, at_s, leader=0):
        found = f"raft.node: {IDS[member]} elected leader {IDS[leader]} at term {self.term}"
        role = f"entering {'leader' if member == leader else 'follower'} state"
        self.log(member, at_s, role if self.system in LOGGERS else found)

    def elect(self, at_s, leader=0, members=ALL):
        self.term += 1
        for member in members:
            self.follow(member, at_s, leader)

    def start_all(self, at_s):
        for member in ALL:
            self.start(member, at_s)
        self.elect(at_s + 2)

    def stop(self, how, at_s=0, members=ALL):
        status = f"{self.system}.service: Main process exited, code=killed, status=9/KILL"
        for member in members:
            if how == "clean":
                text = GOODBYES.get(self.system, "received signal; shutting down")
                self.log(member, at_s, text, module="agent")
            elif how == "fatal":
                self.log(member, at_s, FULL, "fatal")
            elif how == "panic":
                self.raw(member, at_s, f"panic: {FULL}")
            elif how == "kernel":
                self.raw(member, at_s, f"Killed process 9 ({self.system}) total-vm:9kB", "kernel")
            if self.journal and how != "silent":
                self.raw(member, at_s, status, "systemd[1]")
            if how == "oom":
                result = f"{self.system}.service: Failed with result 'oom-kill'."
                self.raw(member, at_s, result, "systemd[1]")

    def files(self, members=ALL, name=lambda at_s, member: f"m{member}", wrap=str):
        texts = {}
        for at_s, member, line in sorted(self.lines, key=lambda line: line[0]):
            if member in members:
                texts.setdefault(self.folder / name(at_s, member), []).append(wrap(line))
        for path, lines in texts.items():
            path.write_text("".join(lines), "utf-8")
        return [*texts]

    def read(self, **options):
        return read_cluster(self.files(**options))

    def shutdowns(self, **options):
        """The number of members, the start, the end or None, and whether the times are known."""
        return [
            (
                len(x.members),
                x.start_s - START_S,
                None if x.is_ongoing else x.end_s - START_S,
                x.is_timed,
            )
            for x in self.read(**options).shutdowns
        ]


@pytest.mark.slow
@pytest.mark.parametrize("system", FORMS)
@pytest.mark.parametrize(
    ("how", "error"),
    [
        ("clean", ""),
        ("fatal", FULL),
        ("panic", f"panic: {FULL}"),
        ("kernel", "Killed process 9 ({})"),
        ("oom", "{}.service: Failed with result 'oom-kill'"),
        ("killed", "{}.service: Main process exited, code=killed, status=9/KILL"),
    ],
)
def test_a_journal_shows_when_and_why_all_members_stopped(tmp_path, system, how, error):
    cluster = Cluster(tmp_path, system, journal=True)
    cluster.stop(how)
    assert cluster.shutdowns() == [(3, 0, None, True)]
    cluster.start_all(5400)
    assert cluster.shutdowns() == [(3, 0, 5400, True)]
    stopped, outage = findings(cluster.read(), None)
    assert stopped.error.endswith(error.format(system)) and bool(stopped.error) == bool(error)
    assert outage.evidence["total_ms"] == stopped.evidence["longest_ms"] == 5_400_000


@pytest.mark.slow
@pytest.mark.parametrize("system", FORMS)
@pytest.mark.parametrize("how", ["panic", "silent"])
def test_an_exit_without_a_time_lies_in_the_silence_of_the_logs(tmp_path, system, how):
    cluster = Cluster(tmp_path, system)
    cluster.stop(how)
    assert cluster.shutdowns() == ([(3, -600, None, False)] if how == "panic" else [])
    cluster.start_all(5400)
    assert cluster.shutdowns() == [(3, -600, 5400, False)]
    data = cluster.read()
    assert not data.outages and (FULL in data.shutdowns[0].error) == (how == "panic")


@pytest.mark.sampled
@both_libraries
@pytest.mark.parametrize("how", ["clean", "panic", "silent"])
@pytest.mark.parametrize("step_s", [10, 300])
def test_a_rolling_restart_is_no_shutdown(tmp_path, system, how, step_s):
    cluster = Cluster(tmp_path, system)
    for number, member in enumerate((2, 1, 0)):
        cluster.stop(how, number * step_s, [member])
        cluster.start(member, (number + 0.8) * step_s)
        cluster.follow(member, (number + 0.9) * step_s)
    assert cluster.shutdowns() == []
    assert cluster.shutdowns(name=lambda at_s, member: f"{member}-{at_s > 0}") == []
    assert len(cluster.shutdowns(members=[1])) == (how == "panic")


@both_libraries
def test_rotated_merged_and_wrapped_logs_show_the_same_shutdown(tmp_path, system):
    for journal, options in [
        (False, {"name": lambda at_s, member: f"{member}-{at_s > -DAY_S}-{at_s > 0}"}),
        (False, {"wrap": lambda line: json.dumps({"log": line}) + "\n"}),
        (True, {"name": lambda *_: "all"}),
    ]:
        cluster = Cluster(tmp_path, system, journal=journal)
        cluster.stop("clean")
        cluster.start_all(900)
        assert cluster.shutdowns(**options) == [(3, 0, 900, True)]


@both_libraries
def test_only_members_with_logs_are_said_to_have_stopped(tmp_path, system):
    cluster = Cluster(tmp_path, system)
    cluster.stop("clean")
    assert cluster.shutdowns(members=[1, 2]) == [(2, 0, None, True)]
    cluster.start_all(900)
    (finding,) = findings(cluster.read(members=[1]), None)
    assert finding.kind == "stopped" and "m1" in finding.members[0]


def test_two_of_five_members_are_no_majority(tmp_path):
    cluster = Cluster(tmp_path, "nomad", size=5)
    cluster.stop("clean", members=[1, 2])
    assert cluster.shutdowns() == []


@both_libraries
def test_members_that_left_a_running_cluster_are_no_shutdown(tmp_path, system):
    cluster = Cluster(tmp_path, system)
    cluster.stop("clean", members=[1, 2])
    assert cluster.shutdowns() == [(2, 0, None, True)]
    cluster.run(DAY_S, [0])
    assert cluster.shutdowns() == []


def test_a_crash_loop_is_one_shutdown(tmp_path):
    cluster = Cluster(tmp_path, "etcd")
    for at_s in (0, 6, 12):
        cluster.stop("fatal", at_s)
        for member in ALL:
            cluster.start(member, at_s + 5)
    assert cluster.shutdowns() == [(3, 0, 17, True)]


@pytest.mark.slow
@pytest.mark.parametrize(("how", "count"), [("clean", 0), ("killed", 0), ("fatal", 1)])
def test_a_brief_shutdown_counts_only_with_an_error(tmp_path, how, count):
    cluster = Cluster(tmp_path, "etcd", journal=True)
    cluster.stop(how)
    cluster.start_all(3)
    assert len(cluster.shutdowns()) == count and not cluster.read().outages


@pytest.mark.parametrize(
    ("how", "expected"),
    [
        pytest.param("clean", [], id="clean exit"),
        pytest.param("fatal", [(3, 0, 0, False)], id="fatal error"),
    ],
)
def test_later_lines_or_metrics_show_that_members_run_again(tmp_path, how, expected):
    cluster = Cluster(tmp_path, "etcd")
    cluster.stop(how)
    assert not read_cluster(cluster.files() + History().write_pages(tmp_path, 1)).lacks_leader
    cluster.run(DAY_S)
    assert cluster.shutdowns() == expected


def test_a_start_in_whole_seconds_follows_the_exit(tmp_path):
    cluster = Cluster(tmp_path, "etcd")
    cluster.stop("clean", 0.25)
    cluster.start_all(0.5)
    assert cluster.shutdowns(wrap=lambda line: line.replace(".500000", "")) == []


def test_failed_starts_of_a_new_cluster_are_no_shutdown(tmp_path):
    history = History()
    history.term = 1
    history.shut_down(1)
    history.start(900)
    assert not read_cluster(history.write_logs(tmp_path, 1)).shutdowns


def test_restarts_during_an_outage_are_no_shutdown(tmp_path):
    history = History()
    history.start(0)
    history.campaign(DAY_S, 1, 600)
    history.start(DAY_S + 600)
    assert not read_cluster(history.write_logs(tmp_path, 2)).shutdowns


@both_libraries
def test_other_programs_and_recovered_panics_do_not_stop_a_member(tmp_path, system):
    cluster = Cluster(tmp_path, system, journal=True)
    for member in ALL:
        cluster.raw(member, 0, "panic: oops", "backup[7]")
        cluster.raw(member, 0, "Observed a panic: oops")
        for unit in (f"{system}-backup", f"backup-{system}", "vault"):
            cluster.raw(member, 0, f"{unit}.service: Succeeded.", "systemd[1]")
    assert cluster.shutdowns() == []


@both_libraries
@pytest.mark.parametrize(("member", "how"), [(0, "panic"), (0, "killed"), (2, "panic")])
def test_the_error_of_a_crashed_leader_is_quoted(tmp_path, system, member, how):
    cluster, others = Cluster(tmp_path, system, journal=True), {*ALL} - {member}
    cluster.stop(how, 0, [member])
    cluster.elect(2, 1, others)
    cluster.run(DAY_S, others)
    data, is_quoted = cluster.read(), (member, how) == (0, "panic")
    assert [x.error for x in findings(data, None)] == [f"panic: {FULL}"] * is_quoted
    assert data.elections[-1].cause == ("restart" if member == 0 else "unknown")


@pytest.mark.slow
@pytest.mark.parametrize("system", LOGGERS)
@pytest.mark.parametrize(
    ("member", "before_s", "text", "is_quoted"),
    [
        (0, 0, "failed to store", True),
        (0, 5, "failed to store", False),
        (2, 0, "failed to store", False),
        (0, 0, "failed to commit logs", True),
        (0, 0, "failed to heartbeat to", False),
    ],
)
def test_an_error_explains_a_step_down(tmp_path, system, member, before_s, text, is_quoted):
    cluster = Cluster(tmp_path, system)
    field = f'","error":"{FULL}' if system == "vault" else f': error="{FULL}"'
    cluster.log(member, -before_s, text + field, "error")
    cluster.follow(member, 0, 1)
    cluster.follow(1, 7, 1)
    data = cluster.read()
    assert [x.error for x in data.leader_errors] == [f"{text}: {FULL}"] * is_quoted
    assert [x.cause for x in data.elections[1:]] == ["error" if is_quoted else "unknown"]


@pytest.mark.parametrize(
    ("line", "cause"),
    [("failed to contact quorum", "quorum"), ("transferred leadership", "error")],
)
def test_a_step_down_with_a_known_cause_and_an_error_counts_once(tmp_path, line, cause):
    cluster = Cluster(tmp_path, "consul")
    cluster.log(0, 0, "failed to establish leadership", "error", "agent.server")
    cluster.log(0, 0, "failed to contact: server-id=b time=2.5s")
    cluster.log(0, 0, line)
    cluster.elect(0.5, 1)
    data = cluster.read()
    assert data.leader_errors and [x.cause for x in data.elections[1:]] == [cause]
