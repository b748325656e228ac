"""`check` times the simulator only if something uses the time."""

from __future__ import annotations

import json
from types import SimpleNamespace

import pytest

from raftfast.checks import runner
from raftfast.checks.baselines.throughput import Throughput
from tests.support.checks import LAN, Folder

SPEED = 12.5


@pytest.mark.slow
@pytest.mark.parametrize(
    ("arguments", "is_timed"),
    [
        ([], False),
        (["--format", "md"], False),
        (["--verbose"], True),
        (["--format", "csv"], True),
        (["--format", "json"], True),
        (["--threshold", "throughput >= -25%"], True),
        (["--save", "new.json"], True),
    ],
)
def test_the_simulator_is_timed_on_demand(tmp_path, monkeypatch, capsys, arguments, is_timed):
    measurements = []

    def measure(**_):
        measurements.append(Throughput(SPEED, SPEED, SPEED, 1))
        return measurements[-1]

    monkeypatch.setattr(runner, "Meter", lambda *_: SimpleNamespace(measure=measure))
    here = Folder(tmp_path, monkeypatch, capsys)
    here.save(LAN, "-n", 50)
    stored = json.loads((tmp_path / "b.json").read_text("utf-8"))
    assert [one["throughput"]["value"] for one in stored["scenarios"].values()] == [SPEED]

    measurements.clear()
    code, out, _ = here.check("--against", "b.json", "-n", 50, *arguments)
    assert (code, len(measurements)) == (0, 2 if is_timed else 0)
    assert "nan" not in out
