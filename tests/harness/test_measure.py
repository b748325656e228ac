"""`raftfast measure` with a fake server. No assertion puts an upper limit on a time."""

import csv
import json
import math
import os
import random
import re
import signal
import subprocess
import sys
import time

import pytest

import raftfast
from raftfast.comparisons.failovers import Failover
from raftfast.harness.cluster import RealCluster
from raftfast.harness.faults import Injector
from raftfast.harness.network import Loopback
from raftfast.harness.server import _get
from tests.support.command import COMMAND, environment, raftfast as command
from tests.support.examples import examples
from tests.support.fake_system import SERVER, servers_of, write_system
from tests.support.time_limits import PATIENCE_S

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="the fake server reads /proc")


def soon(condition):
    end = time.monotonic() + PATIENCE_S
    while not condition() and time.monotonic() < end:
        time.sleep(0.01)
    return condition()


@pytest.fixture(autouse=True)
def nothing_is_left(tmp_path, monkeypatch):
    (tmp_path / "tmp").mkdir()
    monkeypatch.setenv("TMPDIR", str(tmp_path / "tmp"))
    monkeypatch.setattr("tempfile.tempdir", None)
    yield
    assert soon(lambda: not servers_of(tmp_path))
    assert soon(lambda: not [*(tmp_path / "tmp").glob("raftfast-measure-*")])


def rows_of(path):
    return [
        *csv.DictReader(x for x in path.read_text("utf-8").splitlines() if not x.startswith("#"))
    ]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("fault", "habit", "keys"),
    [
        ("kill", "forks", {}),
        ("freeze", "floods", {}),
        ("pause", "plain", {"time": r"^(\S+)"}),
        ("start", "plain", {}),
        ("pause", "plain", {"probe": "cat role", "probe_ms": 5}),
    ],
)
def test_each_fault_is_timed(tmp_path, fault, habit, keys):
    system, output = write_system(tmp_path, **keys), tmp_path / "times.csv"
    options = {"fault": fault, "variables": {"habit": habit}, "output": output}
    measured = raftfast.measure(system, trials=3, clusters=2, **options)
    assert (measured.election_ms >= 20).all()
    assert sorted(row.cluster for row in measured.failovers) == [1, 1, 2]
    assert all(row.new_leader not in (None, row.old_leader) for row in measured.failovers)
    assert sorted(float(x["election_ms"]) for x in rows_of(output)) == sorted(measured.election_ms)
    assert f"# servers: 3\n# fault: {fault}\n" in output.read_text("utf-8")
    assert ("A probe looked" in str(measured)) == ("probe" in keys)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("keys", "habit", "said"),
    [
        ({"limit_s": 0.2}, "never", "leads: no server matched it within 0.2 s"),
        ({}, "exits", r"command: server \d ended with exit code 1(.|\n)*\n  cannot open the port"),
        ({}, "crashes", r"server \d crashed during failover 1: it ended with exit code 7"),
        ({"leads": r"term (?P<term>\d)"}, "plain", "safety violated: .* both led in term 1\n.*\n."),
        ({"leads": "leader"}, "plain", "leads: several servers match(.|\n)*follows the leader"),
        ({"time": r"^(\d+)"}, "plain", "time: finds a timestamp without milliseconds"),
        ({"time": r"(server)"}, "plain", "time: finds no ISO 8601 time(.|\n)*became leader"),
        (
            {"setup": "sh -c 'echo no disk; exit 1'"},
            "plain",
            "setup: the command failed\n.*\n  no d",
        ),
    ],
)
def test_a_failure_names_the_key_and_shows_the_log(tmp_path, keys, habit, said):
    done = command("measure", str(write_system(tmp_path, **keys)), "-p", f"habit={habit}", "-q")
    assert done.returncode == 1
    assert re.search(said, done.stderr), done.stderr


@pytest.mark.slow
@pytest.mark.parametrize(
    ("habits", "options", "code"),
    [
        ("plain,crashes", ["--check"], 3),
        ("plain,crashes", [], 1),
        ("plain,exits", ["--check"], 3),
        ("crashes,crashes", ["--check"], 1),
    ],
)
def test_a_breakdown_of_only_a_later_variant_fails_the_gate(tmp_path, habits, options, code):
    done = command("measure", str(write_system(tmp_path)), "-L", f"habit={habits}", *options)
    assert done.returncode == code
    assert (f"habit={habits[6:]} broke down" in done.stderr) == habits.startswith("plain")
    assert "see its log" not in done.stderr


@pytest.mark.slow
def test_a_failover_without_a_leader_is_a_row_and_the_cluster_starts_anew(tmp_path, monkeypatch):
    wait = RealCluster.wait  # Shorten only the wait that is meant to fail.
    monkeypatch.setattr(
        RealCluster,
        "wait",
        lambda x, done, s: wait(x, done, 0.1 if x._stopped in x.servers.values() else s),
    )
    system = write_system(tmp_path, after_start="sh -c 'echo {id} >> {here}/starts'")
    done = command("measure", str(system), "-n2", "-p", "habit=once", "-o", "t.csv", cwd=tmp_path)
    assert "2 of 2 failovers had no leader" in done.stdout
    assert [row["election_ms"] for row in rows_of(tmp_path / "t.csv")] == ["timeout"] * 2
    assert (tmp_path / "starts").read_text("utf-8") == "1\n1\n"


@pytest.mark.slow
def test_variants_are_compared_in_one_run_and_from_their_file(tmp_path):
    words = ["-L", "delay_ms=10,40", "-n", "4", "--clusters", "2", "-o", "t.csv", "--json"]
    words += ["--plot", "t.svg", "--report", "t.html", "--logs", "logs"]
    done = command("measure", str(write_system(tmp_path)), *words, cwd=tmp_path)
    live, later = (
        json.loads(x.stdout) for x in (done, command("compare", "t.csv", "--json", cwd=tmp_path))
    )
    assert live["reference"]["file"] == later["reference"]["file"] == "delay_ms=10"
    values = ([row["value"] for row in x["others"][0]["metrics"]] for x in (live, later))
    assert next(values) == pytest.approx(next(values))
    assert live["variants"][1]["metrics"]["election_ms"]["min"] >= 40
    assert len([*(tmp_path / "logs").iterdir()]) == 12 + 4
    history = (tmp_path / "logs/variant1-cluster1-history.jsonl").read_text("utf-8").splitlines()
    assert [json.loads(line)["kind"] for line in history].count("fault") == 2
    # The counterparts keep in step.
    order = [row["variant"] for row in rows_of(tmp_path / "t.csv") if row["cluster"] == "1"]
    assert order[0] != order[1]


@pytest.mark.slow
def test_stalls_are_reported_and_compared(tmp_path):
    system = write_system(tmp_path)
    old, new = raftfast.measure(system, trials=1, stall_ms=(150, 151), vary={"delay_ms": [350, 5]})
    for measured, delay_ms in ((old, 350), (new, 5)):
        (row,) = measured.failovers
        assert row.stall_ms >= 150
        assert not row.leader_changed or row.election_ms >= delay_ms
        assert row.leader_changed == (row.election_ms is not None)
    assert "caused a leader change" in str(new)
    assert raftfast.compare(old, new).pairs[0].rows[0].metric == "rate.leader_changed"


@pytest.mark.slow
@pytest.mark.parametrize("name", ["SIGINT", "SIGTERM", "SIGKILL"])
@pytest.mark.parametrize("moment", range(examples(1)))
def test_a_signal_leaves_no_server_and_loses_no_row(tmp_path, name, moment):
    number = signal.Signals[name]
    output = tmp_path / "times.csv"
    words = [str(write_system(tmp_path)), "-n", "1e5", "--clusters", "2", "--fault", "freeze"]
    words += ["-p", "habit=forks", "-o", str(output), "--json", "-q"]
    with subprocess.Popen(
        [*COMMAND, "measure", *words], env=environment(), stdout=subprocess.PIPE
    ) as process:
        try:
            assert soon(lambda: output.exists() and (moment % 2 or rows_of(output)))
            time.sleep(random.Random(moment).uniform(0, 0.3))
            seen = len(rows_of(output))
        finally:
            process.send_signal(number)
        printed, _ = process.communicate(timeout=PATIENCE_S)
    rows = rows_of(output)
    assert len(rows) >= seen
    assert all(row["at"].endswith("+00:00") for row in rows)
    if number != signal.SIGKILL:
        assert process.returncode == 130
        assert len(rows) == (json.loads(printed)["trials"] if printed else 0)


@pytest.mark.slow
@pytest.mark.parametrize("limit", [[], ["--threshold", "censored <= 0"], ["--threshold=max<=1h"]])
def test_a_certain_breach_stops_the_measurement_early(tmp_path, monkeypatch, limit):
    def trial(injector, _seed):
        injector.cluster.sleep(0.005)
        return Failover(math.inf if injector.system.variables["habit"] == "once" else 20.0)

    monkeypatch.setattr(Injector, "trial", trial)
    words = ["-L", "habit=plain,once", "-n", "1e4", "--check", "--progress", "plain", *limit]
    done = command("measure", str(write_system(tmp_path)), *words)
    assert (done.returncode, "20,000 faults in" in done.stderr) == (3, False)


@pytest.mark.slow
def test_all_variants_get_the_same_schedule(tmp_path, monkeypatch):
    lengths_s = {"5": [], "6": []}

    def disturb(injector):
        lengths_s[injector.system.variables["delay_ms"]].append(injector._length_s)

    monkeypatch.setattr(Injector, "_disturb", disturb)
    words = ["-L", "delay_ms=5,6", "-n3", "--who", "follower", "--for", "5..15s"]
    command("measure", str(write_system(tmp_path)), *words)
    assert lengths_s["5"] == lengths_s["6"]
    assert len({length_s for length_s in lengths_s["5"] if 5 <= length_s <= 15}) == 3


@pytest.mark.slow
def test_a_server_in_a_process_group_of_its_own_is_killed(tmp_path):
    start = f"sh -c 'timeout 600 \"$@\"; exit' sh {{python}} -S {SERVER} {{id}} 20 plain {{here}}"
    system = write_system(tmp_path, command=start, variables={})
    assert raftfast.measure(system, trials=1).failovers[0].new_leader


@pytest.mark.slow
@pytest.mark.parametrize("name", ["cluster1-server1.log", "cluster1-history.jsonl", "times.csv"])
def test_a_full_disk_is_not_blamed_on_a_server(tmp_path, name):
    (tmp_path / name).symlink_to("/dev/full")
    with pytest.raises(raftfast.RunError, match=f"{name}: --(output|logs): .*No space left"):
        raftfast.measure(write_system(tmp_path), logs=tmp_path, output=tmp_path / "times.csv")


@pytest.mark.slow
@pytest.mark.parametrize(("limit", "said"), [("-n 24", "ulimit -n"), ("-f 1", "t.csv: --output")])
def test_a_limit_of_the_process_is_named_and_leaves_whole_rows(tmp_path, limit, said):
    words = [*COMMAND, "measure", write_system(tmp_path), "--clusters=8", "-o", "t.csv"]
    done = subprocess.run(
        ["sh", "-c", f'ulimit {limit}; exec "$@"', "sh", *words],
        cwd=tmp_path,
        text=True,
        env={**environment(), "PYTHONDONTWRITEBYTECODE": "1"},
        capture_output=True,
        check=False,
    )
    assert (done.returncode, said in done.stderr) == (1, True), done.stderr
    assert all(path.read_text("utf-8").endswith("\n") for path in tmp_path.glob("t.csv"))


def test_two_measurements_never_share_a_port(monkeypatch):
    first, second = Loopback(), Loopback()
    port = first.port(1, "port")
    assert first.port(1, "port") == port < 32_768
    monkeypatch.setattr(random.SystemRandom, "sample", lambda *_: [port])
    with pytest.raises(raftfast.RunError, match="no port"):
        second.port(1, "port")
    first.close()


def test_an_http_probe_follows_no_redirect_and_no_proxy(monkeypatch):
    import http.server
    import threading

    asked = []

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            asked.append(self.path)
            self.wfile.write(b"HTTP/1.0 302 Found\r\nLocation: /elsewhere\r\n\r\nleads")

    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.handle_request).start()
        address = f"http://127.0.0.1:{server.server_port}"
        monkeypatch.setitem(os.environ, "http_proxy", address)
        assert _get(f"{address}/status?a=1", Loopback(), 1) == "leads"
    assert asked == ["/status?a=1"]


@pytest.mark.slow
@pytest.mark.follows("raise the limit with `ulimit -n`")
@pytest.mark.parametrize(("files", "clusters", "code"), [(32, 8, 1), (256, 8, 0), (32, 1, 0)])
def test_raising_the_file_limit_or_using_fewer_clusters_fixes_the_error(
    tmp_path, files, clusters, code
):
    words = [*COMMAND, "measure", write_system(tmp_path), f"--clusters={clusters}"]
    words += ["-n", "999" if code else str(2 * clusters)]  # All clusters must get to start.
    limited = ["sh", "-c", f'ulimit -n {files}; exec "$@"', "sh", *words]
    done = subprocess.run(limited, env=environment(), capture_output=True, text=True, check=False)
    assert (done.returncode, "ulimit -n" in done.stderr) == (code, code == 1), done.stderr
