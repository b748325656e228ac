"""A saved scenario still opens after its folder has been moved."""

import pytest

from raftfast import Scenario
from raftfast.checks.checklist import Checklist
from tests.support.command import raftfast

pytestmark = pytest.mark.filterwarnings("ignore::raftfast.Notice")

PINGS = "".join(f"64 bytes from 10.0.0.2: icmp_seq={i} ttl=64 time=2.{i} ms\n" for i in range(1, 9))
FILES = {"times.txt": "1\n2\n3\n", "ping.txt": PINGS, "matrix.csv": "0,2,2\n2,0,2\n2,2,0\n"}
SAMPLES = '{ samples = "data/times.txt" }'
KEYS = [
    {"network.matrix_ms": '"data/matrix.csv"', "node.persist_ms": SAMPLES},
    {"network.matrix_rtt_ms": '"data/matrix.csv"', "node.persist.vote": SAMPLES},
    {
        "network.latency_ms": '{ mixture = [[0.5, { ping = "data/ping.txt" }], [0.5, 1]] }',
        "network.link": f"[{{ from = 0, to = 1, latency_ms = {SAMPLES} }}]",
        "protocol.recheck_ms": SAMPLES,
        "scenario.event": f'[{{do = "pause", who = "leader", every_ms = 9e7, for_ms = {SAMPLES}}}]',
        "scenario.kind": '"steady"',
    },
]
STALLS = ["--stalls", "1/day", "--stall-ms", "200..2000"]
RANK = ["--strategy", "uniform", "--fixed-parameters", "--no-verify", "-n", "50"]
WRITERS = {
    "init": lambda _: ["init", "given.toml", "-o"],
    "init -p": lambda options: ["init", "etcd", *options, "-o"],
    "init --check": lambda options: ["init", "--check", "etcd", *options, "-o"],
    "tune": lambda _: ["tune", "given.toml", *STALLS, "--save"],
    "rank": lambda _: ["rank", "given.toml", *RANK, *STALLS, "--save"],
}


@pytest.mark.parametrize("keys", KEYS, ids=["one way", "round trips", "distributions"])
@pytest.mark.parametrize(
    "writer",
    [x if x in ("init", "init -p") else pytest.param(x, marks=pytest.mark.slow) for x in WRITERS],
)
def test_a_saved_scenario_moves_with_its_folder(tmp_path, rough_rates, writer, keys):
    folder = tmp_path / "before"
    (folder / "data").mkdir(parents=True)
    (folder / "saved").mkdir()
    for name, text in FILES.items():
        (folder / "data" / name).write_text(text, "utf-8")
    keys = {"cluster.nodes": "3", **keys}
    lines = ['preset = "etcd"', *(f"{key} = {value}" for key, value in keys.items())]
    (folder / "given.toml").write_text("\n".join(lines), "utf-8")
    options = [word for key, value in keys.items() for word in ("-p", f"{key}={value}")]

    done = raftfast(*WRITERS[writer](options), "saved/new.toml", cwd=folder)
    assert done.returncode == 0, done.stderr
    saved = folder.rename(tmp_path / "after") / "saved" / "new.toml"
    assert "../data/" in saved.read_text("utf-8")
    assert str(tmp_path) not in saved.read_text("utf-8")
    (Checklist if "--check" in writer else Scenario).load(saved)
