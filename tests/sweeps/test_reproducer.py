"""A resumed point never mixes trials from before and after a correction."""

import pytest

import raftfast
from raftfast.errors import Notice
from raftfast.runs.worker import Worker
from raftfast.statistics.columns import BLOCK, COLUMNS


@pytest.mark.slow
@pytest.mark.skipif(raftfast.backend != "compiled", reason="takes a minute")
def test_a_correction_that_spares_the_first_block_is_found(tmp_path, monkeypatch):
    def digests(trials, name):
        tables = {"trials": trials, "base": {"stop.on": "stable"}, "sweep": {"cluster.nodes": [3]}}
        spec = raftfast.Spec.from_dict(tables)
        with raftfast.sweep(spec, tmp_path / name, executor="threads", jobs=1) as result:
            return [*result.rows(["digest"])]

    def earlier_run(self, seed, first, count, run=Worker.run):
        values, events = run(self, seed, first, count)
        values[COLUMNS.index("unavailable_ms"), max(0, BLOCK - first) :] += 1
        return values, events

    with monkeypatch.context() as patch:
        patch.setattr(Worker, "run", earlier_run)
        digests(2 * BLOCK, "old.db")
    monkeypatch.setattr("raftfast.sweeps.storage.meta_table.RESULTS_VERSION", "99.0.0")
    with pytest.warns(Notice, match="starts again"):
        assert digests(3 * BLOCK, "old.db") == digests(3 * BLOCK, "new.db")
