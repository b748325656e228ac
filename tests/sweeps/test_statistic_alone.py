"""A statistic alone means the primary metric, even if a swept key ends in its name."""

import pytest

import raftfast
from tests.support.command import raftfast as command

DISK = {"p50": 3, "p99": 20, "max": 900}


@pytest.mark.parametrize(("name", "values"), [("p99", [10, 700]), ("p50", [1, 5])])
def test_every_query_reads_the_metric(tmp_path, name, values):
    vary = {f"persist_ms.{name}": values}
    with raftfast.sweep("etcd", tmp_path / "a.db", vary=vary, persist_ms=DISK, trials=50) as result:
        times_ms = result[f"election_ms.{name}"].tolist()
        assert result[name].tolist() == times_ms
        assert result[f"persist.{name}"].tolist() == values
        assert list(result.rows(where=f"{name}<800")) == []
        assert result.column(name) == f"election_ms.{name}"
        assert sorted(row[name] for row in result.top(name)) == sorted(times_ms)
    exported = command("export", "a.db", "-c", name, cwd=tmp_path).stdout
    assert exported.splitlines()[0] == f"election_ms.{name}"
