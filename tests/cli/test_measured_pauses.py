"""--stall-ms reads a file of measured pauses."""

import click
import pytest

from raftfast import Scenario
from raftfast.cli.option_types import stall_lengths
from raftfast.runs.long_run.stalls import with_stalls

FORMATS = {
    "pauses.csv": "time,{0}\n2026-03-01T10:00:00,120\n2026-03-02T04:10:00,800\n",
    "pauses.md": "| host | {0} |\n|---|---|\n| a | 120 |\n| b | 800 |\n",
    "pauses.json": '[{{"host": "a", "{0}": 120}}, {{"host": "b", "{0}": 800}}]',
    "pauses": "{0}\n120\n800\n",
}


@pytest.fixture(autouse=True)
def in_own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize("heading", ["pause_ms", "stall_ms", "latency_ms"])
@pytest.mark.parametrize("name", FORMATS)
def test_the_pauses_of_a_file_become_the_stalls(name, heading, tmp_path):
    (tmp_path / name).write_text(FORMATS[name].format(heading), "utf-8")
    (event,) = with_stalls(Scenario.preset("etcd"), (1, stall_lengths(name))).scenario.event
    assert event.for_ms.values_ms == (120, 800)


def test_a_range_is_never_taken_for_a_file(tmp_path):
    (tmp_path / "500").write_text("120\n", "utf-8")
    assert stall_lengths("500") == (500, 500)
    with pytest.raises(click.BadParameter, match="must be milliseconds"):
        stall_lengths("200..long")


def test_errors_speak_of_the_file_and_of_pauses(tmp_path):
    with pytest.raises(click.BadParameter, match=r"gc\.csv.*(no such file|not found|not exist)"):
        stall_lengths("gc.csv")
    (tmp_path / "gc.csv").write_text("heap,young\n120,3\n800,9\n", "utf-8")
    with pytest.raises(click.BadParameter, match="has no column pause_ms or stall_ms"):
        stall_lengths("gc.csv")
