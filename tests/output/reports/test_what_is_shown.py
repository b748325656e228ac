"""An output names its assumptions, keeps the vital columns, and explains only what it shows."""

import pytest

import raftfast
from raftfast.output.formats import table
from raftfast.output.reports.document import Listing, Table
from raftfast.output.reports.sweep.point_tables import sections
from tests.support.command import raftfast as command
from tests.support.rankings import best_points


@pytest.mark.parametrize(
    ("latency", "text"),
    [
        (7, "7 ms"),
        ({"uniform": [1, 5], "plus": 2}, "1 to 5 ms plus 2 ms"),
        ({"lognormal": [2, 0.5]}, "{lognormal=[2,0.5]} ms"),
    ],
)
def test_a_run_names_its_latency_and_heartbeat(latency, text):
    result = raftfast.run({"latency": latency, "heartbeat": 30}, 20)
    assert f"one-way latency {text}, heartbeat every 30 ms" in str(result)


def test_a_run_names_the_heartbeat_that_it_simulates():
    result = raftfast.run("etcd", 20, heartbeat=50)
    assert result.digest == raftfast.run("etcd", 20, heartbeat=100).digest
    assert "heartbeat every 100 ms" in str(result)


@pytest.mark.sampled
@pytest.mark.parametrize("line", ["run", "check", "compare -Lnodes=3,5", "sweep -Lnodes=3,5 -j1"])
def test_every_command_says_that_ticks_round_the_heartbeat(line):
    for key, is_rounded in ("heartbeat", True), ("heartbeat-interval", False):
        done = command(*line.split(), "etcd", "-n20", f"-p{key}=50")
        assert ("rounded up" in done.stdout + done.stderr) == is_rounded


@pytest.mark.slow
@pytest.mark.parametrize("more", [None, ["messages"]])
def test_no_width_hides_a_column_that_sorts_or_filters(more, monkeypatch):
    axes = {"latency": [*range(1, 13)], "nodes": [3, 5], "heartbeat": [20, 50], "timer": ["keep"]}
    where = ["over_2s<50%", "multi_term<99%"]
    with raftfast.sweep({"trials": 200, "sweep": axes}) as points:
        best = best_points(points, "p50", more=more, where=where, per=["latency"])
    for width in range(40, 140, 5):
        monkeypatch.setenv("COLUMNS", str(width))
        items = [item for section in sections(best, width) for item in section]
        tables = [item for item in items if isinstance(item, Table)]
        printed = table.text(Listing(lambda _, tables=tables: tables))
        # A narrow terminal may wrap a heading at a space or an underscore.
        for heading in ("latency_ms", "p50", "over_2s", "multi_", "term"):
            assert heading in printed, printed
        assert ("tied" in printed) == any(group.alternatives for group in best.groups)


def test_an_ambiguous_row_of_latencies_can_be_counted(tmp_path):
    path = tmp_path / "latencies.txt"
    path.write_text("1.25\n2.5\n3.75\n4.5\n5.25\n6.5\n23.75\n", "utf-8")
    with pytest.raises(raftfast.InputError, match='add rows = "all"'):
        raftfast.run({"latency": {"samples": path}})
    result = raftfast.run({"latency": {"samples": path, "rows": "all"}}, 20)
    assert "1.25 to 23.75 ms as measured" in str(result)


@pytest.mark.sampled
@pytest.mark.parametrize("kind", ["cold-start", "leader-crash"])
@pytest.mark.parametrize(
    "keys", [{"nodes": 2}, {"down": [3, 4]}, {"down": [1, 2], "learners": [0]}]
)
def test_a_run_says_if_too_few_voters_are_left(kind, keys):
    result = raftfast.run({"kind": kind, "limit": 3000, **keys}, 3)
    assert ("There is no quorum" in str(result)) == (result["rate.censored"] == 1)


@pytest.mark.parametrize(("preset", "loss"), [("etcd", 0.5), ("etcd", 0), ("paper", 0.5)])
def test_a_run_says_that_tcp_resends_lost_messages(preset, loss):
    assert ("TCP" in str(raftfast.run(preset, 5, loss=loss))) == (preset == "etcd" and loss > 0)
