"""`raftfast check --measured`: elections that the user measured, against a baseline."""

import csv
import io
import json
from collections.abc import Sequence
from pathlib import Path
from xml.etree import ElementTree

import numpy as np
import pytest

from raftfast import InputError, check
from raftfast.checks.checklist import template
from raftfast.cli import main
from tests.support.checks import LAN, Folder, breached, rows

MEASURED = "measured elections"


def _elections(factor: float, seed: int, size: int = 300) -> list[str]:
    """Times of elections with three servers, in milliseconds."""
    firsts = np.random.default_rng(seed).random((size, 2)).min(axis=1)
    return [f"{1000 * factor * (1 + first):.1f}" for first in firsts]


@pytest.fixture
def here(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> Folder:
    """A folder with elections before and after a change, and a baseline of those before it."""
    folder = Folder(tmp_path, monkeypatch, capsys)
    _write(folder, "before.csv", _elections(1, 1))
    _write(folder, "after.csv", _elections(1.08, 2))
    assert folder.check("--measured", "before.csv", "--save", "b.json").code == 0
    return folder


def _write(folder: Folder, name: str, times: Sequence[str]) -> None:
    folder.write("\n".join(["run,elected after (ms)", *(f"x,{x}" for x in times)]), name)


def test_slower_elections_fail_without_a_file_of_scenarios(here: Folder) -> None:
    done = here.check("--measured", "after.csv", "--against", "b.json", "--junit", "j.xml")
    assert done.code == 3
    metrics = "election_ms.mean, election_ms.p50 and election_ms.p95"
    assert breached(done.err) == f"{metrics} in {MEASURED}"
    assert "election_ms.mean" in rows(done.out, "BREACHED")
    verbose = here.check("--measured", "after.csv", "--against", "b.json", "--verbose").out
    assert verbose.startswith("Check of measured elections against b.json")
    assert f"\n{MEASURED}: 300; 300 in the baseline\n" in verbose
    assert "rate.censored" in rows(verbose, "OK")
    assert all(len(line) <= 80 for line in done.out.splitlines())
    (suite,) = ElementTree.parse("j.xml").getroot()
    assert (suite.get("name"), suite.get("tests"), suite.get("failures")) == (MEASURED, "4", "3")


def test_elections_that_are_no_slower_pass(here: Folder) -> None:
    _write(here, "same.csv", _elections(1, 3))
    done = here.check("--measured", "same.csv", "--against", "b.json", "--github")
    assert done.code == 0
    assert "::warning" not in done.out
    _write(here, "faster.csv", _elections(0.9, 3))
    done = here.check("--measured", "faster.csv", "--against", "b.json")
    assert (done.code, done.out) == (0, f"PASSED: all thresholds hold. Checked 300 {MEASURED}.\n")
    done = here.check("--measured", "faster.csv", "--against", "b.json", "--verbose")
    assert rows(done.out, "OK").count(" +0") == 4


def test_undecided_says_how_many_elections_are_missing(here: Folder) -> None:
    _write(here, "few.csv", _elections(1.05, 2, size=20))
    done = here.check("--measured", "few.csv", "--against", "b.json")
    assert done.code == 0
    assert "more elections, in the baseline too, would settle it" in " ".join(done.out.split())
    assert "measure more elections, for the baseline too" in " ".join(done.out.split())


def test_all_files_and_scenarios_are_checked(here: Folder) -> None:
    here.write(LAN)
    both = ("--measured", "before.csv", "--measured", "after.csv")
    assert here.check(*both, "--save", "both.json").code == 0
    assert len(json.loads(Path("both.json").read_text("utf-8"))["measured_ms"]) == 600
    done = here.check("--measured", "before.csv", "--against", "both.json", "--verbose")
    assert done.code == 0
    assert "Nothing changed in 1 scenario." in " ".join(done.out.split())
    assert "\nlan: nothing changed" in done.out
    assert f"{MEASURED}: 300; 600 in the baseline" in done.out
    done = here.check("--against", "both.json")
    assert (done.code, "Nothing changed" in done.out) == (0, True)


def test_measured_times_use_the_thresholds_of_the_check_file(here: Folder) -> None:
    here.write('[measured.thresholds]\n"election_ms.p90" = "<= 1500"\n"rate.censored" = "<= +0"\n')
    lost = [*_elections(1, 3)[:250], *["timeout"] * 50]
    _write(here, "lost.csv", lost)
    done = here.check("--measured", "lost.csv", "--against", "b.json", "--format", "csv")
    rows = {row["metric"]: row for row in csv.DictReader(io.StringIO(done.out))}
    assert done.code == 3
    assert {metric: row["status"] for metric, row in rows.items()} == {
        "election_ms.p90": "breached",
        "election_ms.mean": "breached",  # An absolute limit does not replace the defaults.
        "election_ms.p50": "breached",  # The failures move the median to the former p60.
        "election_ms.p95": "breached",
        "rate.censored": "breached",
    }
    assert float(rows["rate.censored"]["value"]) == pytest.approx(1 / 6)
    done = here.check("--measured", "lost.csv", "--against", "b.json")
    assert f"{MEASURED}: 300, of which 50 produced no leader; " in done.out


def test_elections_without_a_leader_count_as_the_longest(here: Folder) -> None:
    _write(here, "lost.csv", [*_elections(1, 3)[:200], *["timeout"] * 100])
    assert here.check("--measured", "lost.csv", "--against", "b.json").code == 3
    assert here.check("--measured", "lost.csv", "--save", "lost.json").code == 0
    assert json.loads(Path("lost.json").read_text("utf-8"))["measured_ms"].count(None) == 100
    assert here.check("--measured", "before.csv", "--against", "lost.json").code == 0


def test_measured_values_are_exported_for_github_action_benchmark(here: Folder) -> None:
    done = here.check("--measured", "after.csv", "--against", "b.json", "--format", "json")
    rows = json.loads(done.out)
    names = ("p50", "p99", "mean", "p95")  # The last two have default thresholds.
    assert [row["name"] for row in rows] == [f"{MEASURED}: election_ms.{x}" for x in names]
    assert all(row["unit"] == "ms" and row["value"] > 1080 for row in rows)


def test_the_example_has_the_default_thresholds(here: Folder) -> None:
    here.write(template().partition("\n[[scenario]]")[0])
    done = here.check("--measured", "after.csv", "--against", "b.json")
    assert done.code == 3
    assert rows(done.out, "BREACHED").count("+0%") == 3


@pytest.mark.parametrize(
    ("text", "words", "code", "said"),
    [
        ("", ["--measured", "after.csv"], 2, "all thresholds are relative to a baseline"),
        ("", ["--measured", "none.csv", "--against", "b.json"], 2, "none.csv: no such file"),
        ("", ["--column", "x"], 2, "--column: needs --measured"),
        (
            "",
            ["--measured", "after.csv", "--measured", "after.csv", "--against", "b.json"],
            2,
            "is given twice",
        ),
        (LAN, ["--measured", "after.csv", "--against", "lan.json"], 4, "has no measured times"),
        ("[measured]\np50 = 1\n", ["--measured", "after.csv"], 2, "go into [measured.thresholds]"),
        (
            '[measured.thresholds]\n"messages.mean" = "<= +0%"\n',
            ["--measured", "after.csv"],
            2,
            "thresholds.messages.mean: is not measured; use election_ms.mean",
        ),
    ],
)
def test_bad_input_is_one_line(
    here: Folder, text: str, words: list[str], code: int, said: str
) -> None:
    if text:
        here.write(text)
    if "lan.json" in words:
        assert here.check("--save", "lan.json").code == 0
    assert main(["check", *words]) == code
    err = here.capsys.readouterr().err
    assert said in err
    assert err.count("\n") == 1


def test_a_list_with_a_missing_file_is_not_read_as_times(tmp_path):
    with pytest.raises(InputError, match=r"missing\.csv.*(not exist|[Nn]o such)"):
        check(measured=[str(tmp_path / "missing.csv")], thresholds={"mean": "<= 500"})
    assert check(measured=["410.5", "420", "430"], thresholds={"max": "<= 500"})
