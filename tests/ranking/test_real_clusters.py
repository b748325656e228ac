"""Rankings for clusters with slow disks, frequent stalls, and parts that a ranking omits."""

import json
from pathlib import Path

import pytest

import raftfast
from raftfast._util.units import DAY_MS
from raftfast.ranking import verification
from raftfast.ranking.report import LeaderboardReport
from raftfast.ranking.saved_winner import winner_file
from tests.conftest import HAS_COMPILED

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(not HAS_COMPILED, reason="simulates thousands of years"),
    pytest.mark.usefixtures("in_tmp_path"),
]

QUICK = {"fixed_parameters": True, "verify": False, "trials": 100, "nodes": 3}
DISK = {"persist_ms": {"p50": 5, "p99": 50, "max": 700}, "writes_per_s": 20}
PAUSES = {"do": "pause", "who": "leader", "every_ms": DAY_MS, "for_ms": 100}


def test_the_saved_winner_meets_the_limit_despite_its_slow_writes():
    Path("cloud.toml").write_text('election_ms = "300..600"')
    board = raftfast.rank("cloud.toml", "uniform", **QUICK, **DISK)
    assert str(board).startswith("cloud.toml, 3 servers")
    assert list(board["uniform"].fits) == ["default"]  # Programs rely on this key.
    assert "omits" not in str(board)
    assert "which can depose the leader" in " ".join(str(board).split())
    assert "your max of 700 ms" in " ".join(str(board).split())
    Path("best.toml").write_text(winner_file(board))
    saved = raftfast.run("best.toml", 1)
    assert saved.scenario.node.writes_block == "everything"
    assert 0.5 < saved.expectation.needless_per_month < 2


@pytest.mark.parametrize(("write_ms", "is_ranked"), [(60_000, True), (200_000, False)])
def test_writes_that_outlast_the_largest_timeouts_end_the_fit(write_ms, is_ranked):
    disk = {"mixture": [[1 - 1e-6, 1], [1e-6, write_ms]]}
    board = raftfast.rank("paper", "uniform", **QUICK, persist_ms=disk, writes_per_s=1)
    problem = board["uniform"].problem
    assert problem is None if is_ranked else "outlast disk writes" in problem


@pytest.mark.filterwarnings("ignore::raftfast.Notice")
@pytest.mark.parametrize(
    ("keys", "omission"),
    [
        ({"event": [PAUSES], "stalls": (1, 100)}, "replaces the scenario's own stalls"),
        (
            {"event": [{"do": "isolate", "who": 1, "at_ms": 5, "for_ms": 5}]},
            "events that do not repeat",
        ),
        ({"on": "followed"}, "although stop.on is"),
    ],
)
def test_every_report_states_what_the_ranking_omits(keys, omission):
    board = raftfast.rank("paper", "uniform", **QUICK, **keys)
    report = LeaderboardReport(board)
    _, (csv_row,) = report.csv()
    for output in (
        str(board),
        json.dumps(report.json()),
        " ".join(map(str, csv_row)),
        winner_file(board),
    ):
        assert " ".join(output.split()).count(omission) == 1


@pytest.mark.parametrize(("timer", "allowed", "too_many"), [("keep", 20, 40), ("redraw", 3, 20)])
def test_the_audit_expects_early_elections_only_with_kept_timeouts(timer, allowed, too_many):
    options = {"stalls": (1000, (100, 400)), "needless_per_month": 2, "timer": timer}
    board = raftfast.rank("paper", "uniform", **options, **QUICK)
    winner = board.scenario()
    fit = board[0].fits["paper"]
    assert not verification._are_too_many(allowed, 0.04, winner, fit, 2)
    assert verification._are_too_many(too_many, 0.04, winner, fit, 2)
    assert winner.trials == 11  # A hundred trials of six months would have 18 million stalls.
