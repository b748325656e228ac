"""With a matrix, `network.overhead_ms` may be a distribution, which every link gets."""

from itertools import permutations

import pytest

import raftfast
from raftfast import InputError, Scenario

MATRIX = [[0, 10, 40], [12, 0, 70], [40, 70, 0]]
TAIL = {"mixture": [[0.999, {"uniform": [1, 3]}], [0.001, {"exponential": 500}]]}


@pytest.fixture
def regions(tmp_path):
    rows = [",".join(map(str, row)) for row in MATRIX]
    path = tmp_path / "regions.csv"
    path.write_text("\n".join(rows), encoding="utf-8")
    return {"nodes": 3, "matrix_ms": str(path)}


def by_hand(overhead):
    links = []
    for sender, to in permutations(range(3), 2):
        latency = {**overhead, "plus": overhead.get("plus", 0) + MATRIX[sender][to]}
        links.append({"from": sender, "to": to, "one_way": True, "latency_ms": latency})
    return {"nodes": 3, "network.link": links}


@pytest.mark.parametrize(
    "overhead", [TAIL, {"lognormal": [3, 1.5], "plus": 2}, {"uniform": [1, 9]}]
)
@pytest.mark.parametrize(
    "keys",
    [
        {},
        {"kind": "cold-start"},
        {"kind": "steady", "duration_ms": 60_000, "loss": 0.01},
        {"strategy": "low_ms + 5 * rtt_ms + 500 * u"},
    ],
)
def test_the_trials_are_those_of_links_written_by_hand(regions, overhead, keys):
    varying = raftfast.run("etcd", trials=50, overhead_ms=overhead, **regions, **keys)
    assert varying.digest == raftfast.run("etcd", trials=50, **by_hand(overhead), **keys).digest


@pytest.mark.slow
def test_a_tail_of_the_overhead_causes_needless_elections(regions):
    spikes = {"mixture": [[0.9, 2], [0.1, {"exponential": 1500}]]}
    keys = {"trials": 1, "stalls": (0, 0), "election-timeout": 500}
    varying = raftfast.run("etcd-3.4", overhead_ms=spikes, **regions, **keys).expectation
    written = raftfast.run("etcd-3.4", **by_hand(spikes), **keys).expectation
    assert varying.needless_per_month > 1
    assert varying.needless_per_month == pytest.approx(written.needless_per_month, rel=0.2)


def test_it_is_refused_beside_another_latency(regions):
    with pytest.raises(InputError, match=r"overhead_ms.*a distribution needs a matrix"):
        Scenario.of("etcd", overhead_ms=TAIL)
    link = {"from": 0, "to": 1, "latency_ms": {"uniform": [1, 2]}}
    with pytest.raises(InputError, match=r"overhead_ms.*beside network\.link\[0\]\.latency_ms"):
        Scenario.of("etcd", overhead_ms=TAIL, **regions, **{"network.link": [link]})


def test_a_report_names_the_overhead(regions):
    report = " ".join(str(raftfast.run("etcd", trials=5, overhead_ms="1..9", **regions)).split())
    assert "one-way latency from a matrix plus 1..9 ms" in report
