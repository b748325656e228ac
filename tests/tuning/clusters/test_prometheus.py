"""What is read from a Prometheus: a real one on loopback, and one that gives bad responses.

Its data are invented: five days of three members, of which one leads at a time. Every six hours,
the leader stalls for some 300 ms, and three times for so long that it is replaced.
"""

import http.server
import json
import shutil
import socket
import ssl
import subprocess
import threading
import time
import tomllib
import urllib.parse
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest

from raftfast import InputError
from raftfast.tuning.clusters.cluster_data import ClusterData
from raftfast.tuning.clusters.cluster_files import read_cluster
from raftfast.tuning.clusters.scenario_file import to_scenario
from tests.support.command import raftfast as command
from tests.support.time_limits import PATIENCE_S
from validation.cluster_files import History

DAYS = 5
STEP_S = 300
ELECTIONS = 3
STALLS = 4 * DAYS + ELECTIONS
MEMBERS = ("a1", "b2", "c3")
LIMITS = ("0.001", "0.256", "0.512", "1.024", "2.048", "+Inf")
END_S = int(time.time()) - 60
PASSWORD = "hunter2"


def series(
    cluster: str = "prod", prefix: str = ""
) -> Iterator[tuple[str, dict[str, str], list[tuple[int, float]]]]:
    """Yield each metric with its labels and its values."""
    times = range(END_S - DAYS * 86_400, END_S + 1, STEP_S)
    led = [i * (ELECTIONS + 1) // len(times) % 3 for i in range(len(times))]
    for member, id_ in enumerate(MEMBERS):
        labels = {"instance": f"10.0.0.{member}:2379", "job": cluster}
        late = total = changes = 0.0
        counts = {name: [] for name in ("late", "changes", "leads", "total")}
        for i, at_s in enumerate(times):
            if i and led[i - 1] == member and (i * STEP_S % 21_600 == 0 or led[i] != member):
                late += 2  # One for each peer.
            changes += i == 0 or led[i] != led[i - 1]
            total += 36_000
            for name, value in (("late", late), ("changes", changes), ("total", total)):
                counts[name].append((at_s, value))
            counts["leads"].append((at_s, float(led[i] == member)))
        started = [(at_s, times[0] - 10.0) for at_s in times]
        yield "process_start_time_seconds", labels, started
        yield "etcd_server_id", {**labels, "server_id": prefix + id_}, [(t, 1.0) for t in times]
        yield "etcd_server_is_leader", labels, counts["leads"]
        yield "etcd_server_leader_changes_seen_total", labels, counts["changes"]
        yield "etcd_server_heartbeat_send_failures_total", labels, counts["late"]
        for limit in LIMITS:
            bucket = {**labels, "le": limit}
            yield "etcd_disk_wal_fsync_duration_seconds_bucket", bucket, counts["total"]
        for other in {*MEMBERS} - {id_}:
            for limit in ("0.0001", "0.0016", "+Inf"):
                bucket = {**labels, "To": prefix + other, "le": limit}
                values = [(at_s, n * (limit != "0.0001")) for at_s, n in counts["total"][-24:]]
                yield "etcd_network_peer_round_trip_time_seconds_bucket", bucket, values


def text(*clusters: tuple[str, str]) -> str:
    """The same as OpenMetrics."""
    lines = []
    for cluster in clusters:
        for name, labels, values in series(*cluster):
            shown = ",".join(f'{key}="{value}"' for key, value in labels.items())
            lines += [f"{name}{{{shown}}} {value} {at_s}" for at_s, value in values]
    return "\n".join([*lines, "# EOF", ""])


def free_port() -> int:
    with socket.socket() as sock:
        sock.bind(("127.0.0.1", 0))
        return int(sock.getsockname()[1])


@pytest.fixture(scope="module")
def prometheus(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """The address of a Prometheus that has kept the metrics of two clusters."""
    if not shutil.which("prometheus"):
        pytest.skip("needs Prometheus: apt-get install prometheus")
    folder = tmp_path_factory.mktemp("prometheus")
    (folder / "metrics.txt").write_text(text(("prod", ""), ("test", "9")), "utf-8")
    (folder / "empty.yml").write_text("{}\n", "utf-8")  # It scrapes nothing.
    blocks = [
        "tsdb",
        "create-blocks-from",
        "openmetrics",
        "metrics.txt",
        "data",
        "--max-block-duration=1000h",
    ]
    subprocess.run(["promtool", *blocks], cwd=folder, check=True, capture_output=True)
    address = f"127.0.0.1:{free_port()}"
    process = subprocess.Popen(
        [
            "prometheus",
            "--config.file=empty.yml",
            "--storage.tsdb.path=data",
            "--storage.tsdb.retention.time=1y",
            f"--web.listen-address={address}",
        ],
        cwd=folder,
        stderr=subprocess.DEVNULL,
    )
    try:
        for _ in range(10 * PATIENCE_S):
            with suppress(OSError), urllib.request.urlopen(f"http://{address}/-/ready"):
                break
            time.sleep(0.1)
        yield f"http://{address}"
    finally:
        process.terminate()
        process.wait()


@pytest.fixture
def few_points(monkeypatch: pytest.MonkeyPatch) -> None:
    """Ask for fewer values of each series. They are still closer together than the scrapes."""
    monkeypatch.setattr("raftfast.tuning.clusters.metrics.prometheus._POINTS", 2000)


def assert_history(data: ClusterData) -> None:
    assert len(data.stalls) == pytest.approx(STALLS, rel=0.02)
    assert [one.cause for one in data.elections] == ["stall"] * ELECTIONS
    assert data.leader_days == pytest.approx(DAYS, rel=0.02)
    assert len(data.members) == 3


@pytest.mark.slow
def test_the_history_is_read_even_after_scraping_has_stopped(prometheus, monkeypatch):
    monkeypatch.setattr(time, "time", lambda: END_S + 60)
    before = read_cluster(prometheus=f"{prometheus}/?job=prod")
    assert_history(before)
    # The last scrape has a stall, which the steps of a long query can miss.
    for down_s in (450, 700, 86_400):
        monkeypatch.setattr(time, "time", lambda now_s=END_S + down_s: now_s)
        data = read_cluster(prometheus=f"{prometheus}/?job=prod")
        assert_history(data)
    tables, expected = (tomllib.loads(to_scenario(one)) for one in (data, before))
    assert (tables["network"], tables["node"]) == (expected["network"], expected["node"])


@pytest.mark.slow
@pytest.mark.usefixtures("few_points")
def test_since_limits_the_period_that_is_read(
    prometheus: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    data = read_cluster(prometheus=f"{prometheus}/?job=prod", since_days=2)
    assert data.leader_days == pytest.approx(2, rel=0.02)
    assert len(data.stalls) == pytest.approx(2 * STALLS / DAYS, abs=3)
    # The cluster has been down for a day.
    monkeypatch.setattr(time, "time", lambda: END_S + 86_400)
    data = read_cluster(prometheus=f"{prometheus}/?job=prod", since_days=2)
    assert data.leader_days == pytest.approx(1, rel=0.02)


@pytest.mark.slow
@pytest.mark.usefixtures("few_points")
@pytest.mark.slow
def test_one_of_two_clusters_must_be_selected_in_the_url(prometheus: str) -> None:
    with pytest.raises(InputError, match=r"choose one with \?job=prod or \?job=test"):
        read_cluster(prometheus=f"{prometheus}/graph?g0.expr=up&g0.tab=1")


@pytest.mark.slow
@pytest.mark.usefixtures("few_points")
def test_the_settings_show_how_long_stalls_were(prometheus: str) -> None:
    address, present = (
        f"{prometheus}/?job=prod",
        {"heartbeat-interval": 50, "election-timeout": 500},
    )
    data = read_cluster(prometheus=address, present=present)
    lengths_ms = sorted(stall.length_ms for stall in data.stalls)
    assert 100 < lengths_ms[0] < 200
    assert sum(ms > 500 * (1 + 1 / 3) for ms in lengths_ms) == pytest.approx(ELECTIONS, abs=1)


@pytest.mark.slow
def test_saved_responses_of_prometheus_are_read(prometheus: str, tmp_path: Path) -> None:
    query = "%7Bjob=%22prod%22%7D"
    times = f"start={END_S - 5 * 86_400}&end={END_S}&step=3600"
    for path in (f"query?query={query}&time={END_S}", f"query_range?query={query}&{times}"):
        file = tmp_path / path[:7]
        file.write_bytes(urllib.request.urlopen(f"{prometheus}/api/v1/{path}").read())
        data = read_cluster([file])
        # An instant query has only the counters, from which no lengths can be estimated.
        count = len(data.stalls) if "range" in path else data.unmeasured_stalls
        assert count == pytest.approx(STALLS * data.leader_days / DAYS, rel=0.1)
        assert data.elections


@pytest.mark.slow
def test_a_dump_of_the_prometheus_database_is_read(tmp_path: Path) -> None:
    (tmp_path / "dump").write_text(text(("prod", "")), "utf-8")
    assert_history(read_cluster([tmp_path / "dump"]))


Responder = Callable[[http.server.BaseHTTPRequestHandler], None]


def reply(status: int, body: str, **headers: str) -> Responder:
    headers = {"Content_Length": str(len(body)), **headers}

    def respond(request: http.server.BaseHTTPRequestHandler) -> None:
        request.send_response(status)
        for name, value in headers.items():
            request.send_header(name.replace("_", "-"), value)
        request.end_headers()
        request.wfile.write(body.encode())

    return respond


EMPTY = json.dumps({"status": "success", "data": {"resultType": "vector", "result": []}})
BAD: dict[str, tuple[Responder, str]] = {
    "a login": (reply(401, ""), "requires a login (401)"),
    "a tenant": (reply(401, "no org id"), "requires a tenant; add ?X-Scope-OrgID=NAME"),
    "a redirect": (
        reply(302, "", Location="http://u:p@127.0.0.1:1/graph"),
        "redirects to another address; if you trust it, use http://127.0.0.1:1/graph",
    ),
    "half a response": (
        reply(200, EMPTY, Content_Length="9999", Connection="close"),
        "sent an incomplete response",
    ),
    "a web page": (reply(200, "<html>"), "cannot be read: not a Prometheus response"),
    "too busy": (reply(503, "busy"), "cannot be read: 503 Service Unavailable"),
    "an error": (
        reply(422, '{"status":"error","error":"query\\ntimed out"}'),
        "cannot be read: query timed out",
    ),
    "no etcd": (reply(200, EMPTY), "has no etcd metrics"),
    "no HTTP": (lambda request: request.wfile.write(b"SSH-2.0\r\n"), "cannot be queried: "),
}


@contextmanager
def server(respond: Responder, tls: ssl.SSLContext | None = None) -> Iterator[str]:
    """The address of a server on loopback that responds to every request in the same way."""

    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_GET(self) -> None:
            respond(self)

        def log_message(self, *_: object) -> None:
            pass

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as started:
        if tls is not None:
            started.socket = tls.wrap_socket(started.socket, server_side=True)
        threading.Thread(target=started.serve_forever, args=(0.01,), daemon=True).start()
        yield f"127.0.0.1:{started.server_port}"
        started.shutdown()


@pytest.mark.sampled
@pytest.mark.parametrize("name", BAD)
def test_bad_responses_are_rejected(name: str) -> None:
    respond, problem = BAD[name]
    with server(respond) as address, pytest.raises(InputError) as caught:
        read_cluster(prometheus=f"http://admin:{PASSWORD}@{address}")
    assert problem in str(caught.value)
    assert PASSWORD not in str(caught.value)
    assert str(caught.value).startswith(f"http://{address}: ")


def complete_response(**more: object) -> Responder:
    result = [
        {"metric": {"__name__": name, **labels}, "values": values[::4]}
        for name, labels, values in series()
    ]
    data = {"resultType": "matrix", "result": result}
    return reply(200, json.dumps({"status": "success", "data": data, **more}))


@pytest.mark.slow
@pytest.mark.parametrize("page", ["", "/", "/graph", "/api/v1/query_range"])
def test_a_tenant_behind_a_proxy_is_read_despite_warnings(page: str) -> None:
    proxy = "/api/v1/namespaces/monitoring/services/query:9090/proxy"
    respond, requests = complete_response(warnings=["a store is down"]), []

    def recording(request: http.server.BaseHTTPRequestHandler) -> None:
        requests.append((request.path, request.headers["X-Scope-OrgID"]))
        respond(request)

    with server(recording) as address:
        data = read_cluster(prometheus=f"http://{address}{proxy}{page}?job=prod&X-Scope-OrgID=ops")
    assert len(data.stalls) == STALLS
    assert data.notes.count("Prometheus warns: a store is down.") == 1
    for path, tenant in requests:
        assert path.startswith(f"{proxy}/api/v1/query") and tenant == "ops"
    assert ("prod" in requests[0][0]) == (len(page) < 2)


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("openssl"), reason="needs openssl")
def test_a_private_ca_and_a_client_certificate_are_supported(tmp_path, monkeypatch) -> None:
    certificate, key = str(tmp_path / "cert.pem"), str(tmp_path / "key.pem")
    subprocess.run(
        [
            "openssl",
            "req",
            "-x509",
            "-newkey",
            "rsa:2048",
            "-nodes",
            "-subj",
            "/CN=test",
            "-addext",
            "subjectAltName=IP:127.0.0.1",
            "-out",
            certificate,
            "-keyout",
            key,
        ],
        check=True,
        capture_output=True,
    )
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=certificate)
    tls.load_cert_chain(certificate, key)
    tls.verify_mode = ssl.CERT_REQUIRED
    with server(complete_response(), tls) as address:
        for name, value in (("SSL_CERT_FILE", certificate), ("RAFTFAST_CLIENT_CERT", certificate)):
            with pytest.raises(InputError, match=f"set {name}"):
                read_cluster(prometheus=f"https://{address}")
            monkeypatch.setenv(name, value)
        with pytest.raises(InputError, match="RAFTFAST_CLIENT_KEY"):
            read_cluster(prometheus=f"https://{address}")
        monkeypatch.setenv("RAFTFAST_CLIENT_KEY", key)
        assert_history(read_cluster(prometheus=f"https://{address}"))


def test_a_slow_server_causes_a_timeout_error(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("raftfast.tuning.clusters.metrics.prometheus._SILENT_S", 0.1)
    with socket.create_server(("127.0.0.1", 0)) as server:  # It accepts, and says nothing.
        address = f"http://127.0.0.1:{server.getsockname()[1]}"
        with pytest.raises(InputError, match=r"did not respond within 0\.1 s"):
            read_cluster(prometheus=address)


def test_a_rejected_connection_is_an_error() -> None:
    address = f"http://admin:{PASSWORD}@127.0.0.1:{free_port()}"
    done = command("tune", "--prometheus", address)
    assert (done.returncode, done.stdout) == (2, "")
    assert "cannot be queried: Connection refused" in done.stderr
    assert PASSWORD not in done.stderr


@pytest.mark.parametrize("address", ["localhost:9090", "ftp://127.0.0.1", "http://", "http://[::1"])
def test_an_invalid_address_is_rejected(address: str) -> None:
    with pytest.raises(InputError, match="must be the address of a Prometheus"):
        read_cluster(prometheus=address)


@pytest.mark.slow
@pytest.mark.usefixtures("rough_rates")
@pytest.mark.usefixtures("few_points")
def test_no_output_contains_the_password(prometheus: str) -> None:
    address = prometheus.replace("//", f"//admin:{PASSWORD}@")
    done = command(
        "tune", "--prometheus", f"{address}/?job=prod", "--since", "12h", "--format", "md"
    )
    assert done.returncode == 0, done.stderr
    assert PASSWORD not in done.stdout + done.stderr
    assert "--prometheus" in done.stdout


@pytest.mark.parametrize(
    ("login", "header"), [("a%40b:c%3Ad", "Basic YUBiOmM6ZA=="), ("Bearer:t%2F1", "Bearer t/1")]
)
def test_requests_carry_the_login_the_labels_and_the_period(login: str, header: str) -> None:
    requests = []

    def recording(request: http.server.BaseHTTPRequestHandler) -> None:
        query = dict(urllib.parse.parse_qsl(request.path.partition("?")[2]))
        requests.append((request.headers["Authorization"], query))
        reply(200, EMPTY, Connection="close")(request)

    with server(recording) as address, pytest.raises(InputError, match="has no etcd metrics"):
        read_cluster(prometheus=f"http://{login}@{address}/?env=a%22b&job=c", since_days=1)
    assert all(sent == header and r',env="a\"b",job="c"}' in x["query"] for sent, x in requests)
    start_s, end_s, step_s = (float(requests[-1][1][x]) for x in ("start", "end", "step"))
    assert (end_s - start_s, step_s) == (pytest.approx(86_400), 15)


@pytest.mark.slow
@pytest.mark.follows("shorter period with --since")
@pytest.mark.usefixtures("rough_rates")
def test_a_shorter_period_gives_a_smaller_response(prometheus, monkeypatch) -> None:
    monkeypatch.setattr("raftfast.tuning.clusters.metrics.prometheus._MIB_MAX", 0.2)
    words = "tune", "--prometheus", f"{prometheus}/?job=prod"
    assert "shorter period with --since" in command(*words).stderr
    assert command(*words, "--since", "1h").returncode == 0


@pytest.mark.slow
@pytest.mark.follows("the history with --prometheus")
@pytest.mark.usefixtures("rough_rates", "few_points")
def test_the_history_shows_what_counters_cannot(prometheus, tmp_path) -> None:
    history = History()
    for day in range(1, 9):
        history.transfer(day * 86_400, day % 3)
    words = "tune", *history.write_pages(tmp_path, 20), "--json"
    assert "the history with --prometheus" in command(*words).stdout
    done = command("tune", "--prometheus", f"{prometheus}/?job=prod", "--json")
    assert done.returncode == 0 and "The counters show" not in done.stdout
