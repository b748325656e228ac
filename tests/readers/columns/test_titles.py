"""Tables with different titles are pooled only with a warning."""

import warnings

import pytest

import raftfast
from raftfast.comparisons.measurements.election_files import read_files

MARKDOWN = "|trial|disk|failover_ms|\n|---|---|---|", "|{}|{}|{}|"
CSV = "trial,disk,failover_ms", "{},{},{}"
WARNING = "tables with different titles are pooled"


def write(folder, form, titles, disks=("a", "a")):
    heading, row = form
    lines = []
    for title, disk in zip(titles, disks, strict=True):
        lines += [title, heading, *(row.format(i, disk, 200 + i * 7 % 9) for i in range(1, 7))]
    (folder / "t.txt").write_text("\n".join(lines), "utf-8")
    return str(folder / "t.txt")


def title_warnings(path, **options):
    with warnings.catch_warnings(record=True, action="always") as caught:
        read_files([path], "key", **options)
    return [WARNING in str(warning.message) for warning in caught]


@pytest.mark.parametrize(
    ("form", "titles", "warns"),
    [
        (MARKDOWN, ["## Default", "## Short"], True),
        (MARKDOWN, ["", "## Short"], True),
        (MARKDOWN, ["# Default\n## Times", "# Short\n## Times"], True),
        (MARKDOWN, ["**Default**", "**Short**"], True),
        (CSV, ["Default", "Short"], True),
        (CSV, ["Default,,", "Short,,"], True),
        (MARKDOWN, ["", ""], False),
        (MARKDOWN, ["# Report\n## Times", ""], False),
        (MARKDOWN, ["# Report\n## Times", "## Times"], False),
        (CSV, ["Times", "Times"], False),
        (CSV, ["Times", ""], False),
        (CSV, ["# on Monday", "# on Tuesday"], False),
    ],
)
def test_only_different_titles_get_a_warning(tmp_path, form, titles, warns):
    assert title_warnings(write(tmp_path, form, titles)) == [True] * warns


@pytest.mark.parametrize(
    ("per", "disks", "warns"), [("disk", "aa", True), ("disk", "ab", False), ("none", "aa", False)]
)
def test_titles_matter_only_within_a_group(tmp_path, per, disks, warns):
    path = write(tmp_path, MARKDOWN, ["## Default", "## Short"], disks)
    assert title_warnings(path, per=per) == [True] * warns


def test_the_warning_is_no_gap(tmp_path):
    path = write(tmp_path, MARKDOWN, ["## Default", "## Short"])
    with pytest.warns(raftfast.Notice, match=WARNING):
        assert raftfast.check(measured=path, against=path, strict=True).exit_code == 0


def test_pooled_latencies_get_the_warning(tmp_path):
    form = "|probe|host|latency_ms|\n|---|---|---|", MARKDOWN[1]
    path = write(tmp_path, form, ["## Europe", "## Asia"])
    with pytest.warns(raftfast.Notice, match=WARNING):
        raftfast.Scenario.of("paper", latency={"samples": path})
