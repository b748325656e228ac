"""Results files stay usable if a release has more or fewer stall metrics than their writer."""

from contextlib import contextmanager

import pytest

import raftfast
from raftfast.sweeps import point_judge
from raftfast.sweeps.storage.meta_table import STALL_COLUMNS
from tests.support.invented_sweeps import script_stall_metrics

pytestmark = pytest.mark.usefixtures("in_tmp_path")

ADDED = ["outage_ms", "outage_ms.low", "outage_ms.high"]


@contextmanager
def further_metric():
    STALL_COLUMNS.extend(ADDED)
    try:
        yield
    finally:
        del STALL_COLUMNS[-len(ADDED) :]


@pytest.fixture(params=[5, 10_001], ids=["rough", "precise"])
def write(request, monkeypatch):
    def sweep(path):
        vary = {"election-timeout": [1000, 2000]}
        options = {"trials": request.param, "stalls": (1, 10), "shard": (1, 1)}
        raftfast.sweep("etcd", path, vary=vary, **options).close()

    script_stall_metrics(monkeypatch, lambda _: 0.5)
    monkeypatch.setattr(point_judge, "stall_values", lambda _: [0.5] * len(STALL_COLUMNS))
    monkeypatch.setattr("raftfast.sweeps.results.measure_contenders", lambda *_: None)
    return sweep


def test_a_metric_that_the_writer_lacked_is_missing(write):
    write("a.db")
    with further_metric():
        with raftfast.SweepResult.open("a.db") as result:
            assert result.table.columns(["failover_ms", "outage_ms"]) == [[0.5] * 2, [None] * 2]
        with raftfast.merge("b.db", ["a.db"]) as merged:
            assert merged["failover_ms"].tolist() == [0.5] * 2


def test_a_metric_that_only_the_writer_knew_is_ignored(write):
    with further_metric():
        write("a.db")
    with raftfast.SweepResult.open("a.db") as result:
        assert result["needless_per_month.high"].tolist() == [0.5] * 2
