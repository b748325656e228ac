"""With any file a command ends in time and within its memory, and prints one line if it fails.

The long run: RAFTFAST_TEST_FACTOR=700 pytest tests/cli/test_fuzz_files.py
"""

from pathlib import Path

import pytest

from tests.support.fuzzing import fuzz, raftfast

SHORT = ("-n", "2", "-q", "-j", "1", "-p", "stop.limit_ms=500")
LASTING = ("-p", "stop.on=duration", "-p", "stop.duration_ms=500")
"""These keep a scenario short that is valid and would simulate for hours."""

SCENARIO = """\
name = "wan"
preset = "paper"
seed = 7
trials = 100
cluster.nodes = 5
cluster.learners = [4]
cluster.log = [3, 3, 2, 1, 1]

[timeouts]
election_ms = [150, 300]
backoff = "failures"
first_ms = 200
[[timeouts.server]]
id = 0
election_ms = 100

[protocol]
pre_vote = "on"
priority = "decay"
priorities = [5, 4, 3, 2, 1]

[network]
latency_ms = { mixture = [[0.9, { lognormal = [4, 0.5] }], [0.1, { uniform = [1, 5], plus = 2 }]] }
loss = 1e-3
[[network.link]]
from = 0
to = [1, 2]
latency_ms = 40

[node]
persist_ms = { normal = [2, 0.5], below = "redraw" }

[scenario]
kind = "leader-crash"
[[scenario.event]]
every_ms = 200
do = "crash"
who = "leader"
for_ms = { exponential = 20 }
[[scenario.event]]
at_ms = [0, 50]
do = "partition"
groups = [[0, 1], [2, 3]]
"""
SPEC = """\
name = "timeouts"
trials = 2
common_random_numbers = false

[base]
preset = "paper"
under = "leader-crash"
[base.network]
latency_ms = { lognormal = [0.4, 0.3] }

[sweep]
"protocol.pre_vote" = ["off", "on"]
"node.drift_ppm" = { start = 0, stop = 500, num = 3 }
"network.duplicate" = { log = [0.001, 0.1], num = 2 }
"node.process_ms" = [0, { exponential = 0.5 }]

[[zip]]
"timeouts.election_ms" = [[150, 300], [300, 600]]
"timeouts.heartbeat_ms" = [30, 60]

[[exclude]]
"protocol.pre_vote" = "on"
"timeouts.heartbeat_ms" = 60

[[point]]
name = "etcd as it comes"
preset = "etcd-3.5"

[sample]
method = "latin-hypercube"
points = 2
seed = 1
[sample.keys]
"network.loss" = { low = 0, high = 0.1 }
"protocol.repoll_ms" = { int = [0, 50] }
"timeouts.timer" = { choice = ["redraw", "keep"] }
"""
CHECKLIST = """\
trials = 20
[thresholds]
"election_ms.p50" = "<= +5%"
"election_ms.p99" = ["<= +5%", "<= 9000"]
throughput = ">= -99%"

[[scenario]]
name = "crash"
preset = "etcd-3.5"
network.latency_ms = { uniform = [0.2, 1] }
[scenario.thresholds]
"rate.split_first_term" = "<= +0.5"
"""
PING = """\
PING 10.0.0.2 (10.0.0.2) 56(84) bytes of data.
64 bytes from 10.0.0.2: icmp_seq=1 ttl=64 time=0.43 ms
64 bytes from 10.0.0.2: icmp_seq=2 ttl=64 time=1.2 ms
64 bytes from 10.0.0.2: icmp_seq=2 ttl=64 time=1.3 ms (DUP!)
From 10.0.0.1 icmp_seq=3 Destination Host Unreachable

--- 10.0.0.2 ping statistics ---
3 packets transmitted, 2 received, 33% packet loss, time 2003ms
Pinging 10.0.0.2 with 32 bytes of data:
Reply from 10.0.0.2: bytes=32 time<1ms TTL=64
Request timed out.
    Packets: Sent = 2, Received = 1, Lost = 1 (50% loss),
"""
MATRIX = """\
"",a,b,c
a,0,63,69.5  # Virginia
b,63,-,1e2
c,"69.5",100,nan
"""
SAMPLES = """\
# of Monday
time;one_way_ms
1;0.31
2;"1e1"
3;2.5
"""
MEASURED = "failover_ms\n" + "".join(f"{200 + 7 * i}.5\n" for i in range(30))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "content", "arguments"),
    [
        ("wan.toml", SCENARIO, ("run", "{}")),
        ("steady.toml", SCENARIO.replace("leader-crash", "steady"), ("run", "{}", *LASTING)),
        ("ping.txt", PING, ("run", "-p", "network.latency_ms={ping='{}'}")),
        ("regions.csv", MATRIX, ("run", "-p", "cluster.nodes=3", "-p", "network.matrix_ms={}")),
        ("one_way.csv", SAMPLES, ("run", "-p", "network.latency_ms={samples='{}'}")),
        ("failovers.csv", MEASURED, ("compare", "--measured", "{}", "--preset", "etcd-3.5")),
    ],
    ids=["scenario", "steady", "ping", "matrix", "samples", "measured"],
)
def test_mutated_scenario_files_are_read_or_rejected_cleanly(
    tmp_path: Path, name: str, content: str, arguments: tuple[str, ...]
) -> None:
    fuzz(tmp_path / name, content, *arguments, *SHORT)


@pytest.mark.slow
def test_mutated_sweep_files_are_read_or_rejected_cleanly(tmp_path: Path) -> None:
    fuzz(tmp_path / "spec.toml", SPEC, "sweep", "{}", "--dry-run", "-q")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "arguments"),
    [
        ("raftfast.toml", ("--against", "saved.json")),
        ("saved.json", ("--against", "{}", "--allow-changed", "-s", "2")),
    ],
    ids=["checklist", "baseline"],
)
def test_mutated_check_files_are_read_or_rejected_cleanly(
    tmp_path: Path, name: str, arguments: tuple[str, ...]
) -> None:
    options = ("-n", "20", "-q", "-j", "1")
    (tmp_path / "raftfast.toml").write_text(CHECKLIST, "utf-8")
    assert not raftfast("check", "--save", "saved.json", *options, cwd=tmp_path).code
    content = (tmp_path / name).read_bytes()
    fuzz(tmp_path / name, content, "check", *arguments, *options, count=4)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("content", "arguments"),
    [
        ("a." * 900_000 + "a = 1", ("run", "{}")),
        (f"{'9' * 60_000}\n" * 10, ("run", "-p", "network.latency_ms={ping='{}'}")),
        (f"1\n{'9' * 60_000}x\n", ("run", "-p", "network.latency_ms={samples='{}'}")),
        ("1\n" * 2**24, ("run", "-p", "network.latency_ms={samples='{}'}")),
    ],
    ids=["a key of many parts", "digits in a ping", "digits in a column", "many lines"],
)
def test_no_file_is_parsed_for_minutes(
    tmp_path: Path, content: str, arguments: tuple[str, ...]
) -> None:
    path = tmp_path / "file"
    path.write_text(content, "utf-8")
    ended = raftfast(*(word.replace("{}", str(path)) for word in arguments))
    assert ended.code == 2 and not ended.problem, ended.problem
