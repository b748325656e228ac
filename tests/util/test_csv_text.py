"""CSV: what a spreadsheet would take for a formula stays text, and programs can restore it."""

import csv
import io
import json

import pytest

from raftfast._util.csv_text import csv_text
from tests.support.checks import LAN, Folder

TEXTS = ["=1+1", "+SUM(A1)", "-x", "@cmd", "'=1", "''@x", " =1", "=1,2", '="a"']
"""What a spreadsheet could take for a formula, and what looks like an escaped one."""
SAME = ["a=b", "<= +5%", "+-1%", ">= -10%", "-5.5", "+1e3", "-", "'a", "", "wan - 3"]


def _read(text: str) -> list[str]:
    return next(csv.reader(io.StringIO(text)))


def test_formulas_become_text_from_which_a_program_removes_one_apostrophe() -> None:
    cells = _read(csv_text([TEXTS]))
    assert not [cell for cell in cells if cell.strip()[0] in "=+-@"]
    assert [cell[1:] for cell in cells] == TEXTS
    assert len({*cells, *_read(csv_text([SAME]))}) == len(TEXTS) + len(SAME)


def test_numbers_and_thresholds_stay_as_they_are() -> None:
    assert _read(csv_text([SAME])) == SAME
    assert csv_text([[-1.5, -2, None, "lan"]]) == "-1.5,-2,,lan\n"


@pytest.fixture
def here(
    tmp_path: object, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> Folder:
    return Folder(tmp_path, monkeypatch, capsys)


@pytest.mark.slow
def test_a_scenario_name_cannot_become_a_spreadsheet_formula(here: Folder) -> None:
    here.write(LAN.replace("lan", "=1+1") + "thresholds = { 'election_ms.p50' = '<= 900' }\n")
    rows = [*csv.DictReader(io.StringIO(here.check("--format", "csv").out))]
    assert {row["scenario"] for row in rows} == {"'=1+1"}
    (about, *_) = json.loads(here.check("--format", "json").out)
    assert about["name"].startswith("=1+1: ")
