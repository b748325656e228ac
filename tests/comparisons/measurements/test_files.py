"""How the benchmarks of two folders are paired."""

import pytest

from raftfast import Notice, compare
from tests.support.benchmark_files import TOOLS, go, write_run
from tests.support.command import raftfast as command


@pytest.mark.parametrize("tool", TOOLS)
def test_a_row_has_both_names_if_its_benchmarks_differ(tmp_path, tool):
    folders = {"old": "BenchmarkFailover", "same": "BenchmarkFailover", "new": "BenchmarkElection"}
    for folder, name in folders.items():
        for run in range(2):
            write_run(tmp_path / folder / f"{run}.txt", tool({name: [200 + run, 205, 207]}))
    for name in ("table", "csv", "json"):
        text = command("compare", "old", "new", "--format", name, cwd=tmp_path).stdout
        assert "BenchmarkFailover vs BenchmarkElection" in text
    assert " vs " not in command("compare", "old", "same", cwd=tmp_path).stdout


def test_the_warning_about_a_correction_for_folders_names_the_callers_line(tmp_path):
    for folder in ("old", "new"):
        for run in range(2):
            write_run(tmp_path / folder / f"{run}.txt", go({"BenchmarkFailover": [200 + run]}))
    with pytest.warns(Notice, match="correction has no effect") as caught:
        compare(tmp_path / "old", tmp_path / "new", correction="bh")
    assert [warning.filename for warning in caught] == [__file__]
