"""Annotations and the step summary stay within the sizes that GitHub documents."""

import re
from pathlib import Path
from urllib.parse import unquote

import pytest

from raftfast import InputError
from raftfast.cli import main
from raftfast.output.reports.check.annotations import error_annotation

pytestmark = pytest.mark.usefixtures("in_tmp_path", "untimed_checks")

MIB = 2**20


def breach(names):
    rows = [f"{name},{time_ms}" for name in names for time_ms in range(200, 210)]
    Path("times.csv").write_text("\n".join(["build,election_ms", *rows]), "utf-8")
    options = ["--measured=times.csv", "--per=build", "--threshold=p50<=100", "--github"]
    assert main(["check", *options]) == 3


@pytest.mark.parametrize(("count", "length"), [(30, 10), (2, 300)])
def test_a_long_title_counts_the_names_that_it_omits(count, length, capsys, monkeypatch):
    monkeypatch.setenv("GITHUB_STEP_SUMMARY", "summary.md")
    breach([f"{length * 'é'}{number}" for number in range(count)])
    (title,) = re.findall("title=(.*?)::", capsys.readouterr().out)
    assert len(unquote(title)) <= 255
    assert title.endswith(f" and {count - 1} more")


@pytest.mark.parametrize("piece", ["a", "é", "\N{ROCKET}", "ab\N{ROCKET}"])
@pytest.mark.parametrize("count", [2049, 4097, 70_000])
def test_a_long_message_is_shortened(piece, count):
    annotation = error_annotation(InputError(count * piece), "raftfast.toml")
    message = unquote(annotation.rpartition("::")[2].rstrip("\n"))
    assert 2000 < len(message.encode("utf-16-le")) // 2 <= 4096


@pytest.mark.parametrize(("free_bytes", "is_cut"), [(MIB, False), (700, True), (9, False)])
def test_the_summary_of_a_step_stays_within_a_mebibyte(free_bytes, is_cut, monkeypatch):
    monkeypatch.setenv("GITHUB_STEP_SUMMARY", "summary.md")
    summary = Path("summary.md")
    summary.write_bytes(b"\n" * (MIB - free_bytes))
    breach([f"é{number}" for number in range(9)])
    assert summary.stat().st_size <= MIB
    text = summary.read_text("utf-8")
    assert ("9 thresholds are breached" in text) == (free_bytes > 9)
    assert ("size limit" in text) == is_cut
