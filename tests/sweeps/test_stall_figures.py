"""`raftfast sweep --stalls`: failover and needless elections for each point."""

from __future__ import annotations

import csv
import io
import sqlite3
from contextlib import closing
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import pytest

import raftfast
from raftfast import InputError

from ..conftest import HAS_COMPILED
from ..support.command import raftfast as run_command

command = partial(run_command, cwd=Path())
pytestmark = [
    pytest.mark.skipif(not HAS_COMPILED, reason="simulates thousands of years"),
    pytest.mark.usefixtures("rough_rates"),
]

SWEEP = ["sweep", "paper", "-L", "timeouts.scale=1,2,8", "-n", "10", "-j1"]
STALLS = ["--stalls", "1/week", "--stall-ms", "{lognormal=[0.2s,0.5]}"]


def test_the_figures_can_be_filtered_ranked_exported_and_merged(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for k in (1, 2):
        done = command(*SWEEP, *STALLS, "--shard", f"{k}/2", "-o", f"{k}.db")
        assert done.returncode == 0 and "needless_per_month" in done.stdout
    command("merge", "all.db", "1.db", "2.db")
    rows = [*csv.DictReader(io.StringIO(command("export", "all.db").stdout))]
    needless = [float(row["needless_per_month"]) for row in rows]
    assert needless[0] > needless[1] > needless[2] == 0
    best = command("top", "all.db", "--by", "failover_ms", "--frontier", "needless_per_month")
    assert "The 3 of 3 points that no other point beats" in best.stdout
    with raftfast.SweepResult.open("all.db") as points:
        assert points.ranked("failover_ms", where="needless_per_month<2 and failover_ms<1s") == [1]
        assert (points["failover_ms.low"] < points["failover_ms"]).all()
        assert points.to_pandas()["needless_per_month"].tolist() == needless
        stalls = 1 / 7, {"lognormal": [200, 0.5]}
        compared = raftfast.compare(*map(points.scenario, (0, 1)), stalls=stalls, jobs=1)
        assert compared.prices[0].expectation.needless_per_month == pytest.approx(needless[0])
    for form in ("json", "md", "parquet"):
        assert command("export", "all.db", "-o", f"all.{form}").returncode == 0
        assert b"failover_tail_ms" in (tmp_path / f"all.{form}").read_bytes()


def test_a_resumed_sweep_keeps_its_stalls(tmp_path):
    path = str(tmp_path / "a.db")
    command(*SWEEP, "--shard", "1/2", "-o", path)
    assert "needs a sweep with --stalls" in command("top", path, "--by", "failover_ms").stderr
    command(*SWEEP, *STALLS, "--shard", "1/2", "-o", path)
    command("sweep", path, "-j1")
    with raftfast.SweepResult.open(path) as points:
        assert (points["failover_ms"] > 100).tolist() == [True] * 3
    assert (
        "has figures for other stalls"
        in command(*SWEEP, *STALLS, "--crashes", "2/month", "-o", path).stderr
    )
    with closing(sqlite3.connect(path)) as db, db:
        db.execute("UPDATE meta SET value = replace(value, '1', '2') WHERE key LIKE 'figures%'")
    with pytest.raises(InputError, match="is damaged"), raftfast.SweepResult.open(path) as points:
        points["failover_ms"]


def test_a_point_that_cannot_keep_a_leader_has_no_figures():
    tables = {"trials": 5, "sweep": {"timeouts.heartbeat_ms": [50, 200]}}
    with pytest.warns(raftfast.Notice, match="point 1: .*heartbeat_ms"):
        points = raftfast.sweep(tables, stalls=(0.1, 100), jobs=1)
    with points:
        assert [row["failover_ms"] is None for row in points.rows()] == [False, True]


def test_each_figure_has_its_own_columns_and_the_given_crashes(monkeypatch):
    figures = {"failover_ms": 10, "failover_tail_ms": 20, "failover_p99_ms": 30}

    def long_trials(scenario, stalls, crashes):
        values = {**figures, "needless_per_month": crashes}
        found = SimpleNamespace(**values, interval=lambda x: (values[x] - 1, values[x] + 2))
        return SimpleNamespace(expectation=lambda: found)

    monkeypatch.setattr("raftfast.sweeps.stall_figures.LongTrials", long_trials)
    tables, reports = {"trials": 2, "sweep": {"cluster.nodes": [3, 5]}}, []
    options = {"stalls": (0.1, 100), "crashes_per_month": 7, "progress": reports.append}
    with raftfast.sweep(tables, jobs=1, executor="threads", **options) as points:
        for name, x in {**figures, "needless_per_month": 7}.items():
            assert [points[name + end][1] for end in ("", ".low", ".high")] == [x, x - 1, x + 2]
    assert [x.stalled for x in reports if x.stalled] == [(0, 2), (1, 2), (2, 2)]
