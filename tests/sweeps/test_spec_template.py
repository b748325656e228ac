"""The example spec runs, also with its commented lines."""

from __future__ import annotations

from pathlib import Path

import pytest

import raftfast
from raftfast.sweeps.specs.spec import Spec, template


def file(folder: Path, text: str, name: str = "wan.toml") -> Path:
    """Write a file with this text."""
    path = folder / name
    path.write_text(text, encoding="utf-8")
    return path


def test_the_template_runs(tmp_path: Path, engine: str) -> None:
    spec = Spec.load(file(tmp_path, template(), "sweep.toml"))
    spec.validate()
    assert 10 <= spec.size <= 100
    for index in (0, spec.size - 1):
        result = raftfast.run(spec.scenario(index), trials=20, engine=engine)
        assert result.violations == 0
        assert result.censored == 0


@pytest.mark.slow
def test_the_commented_lines_of_the_template_work(tmp_path: Path) -> None:
    lines = template().splitlines()

    def uncommented(*names: str, last: bool = True) -> Spec:
        text = list(lines)
        for name in names:
            places = [
                i
                for i, line in enumerate(lines)
                if line.startswith("# ") and line.split()[1].strip('"[]') == name
            ]
            place = places[-1 if last else 0]
            text[place] = text[place].removeprefix("# ")
        spec = Spec.load(file(tmp_path, "\n".join(text), "sweep.toml"))
        spec.validate()
        return spec

    grid = uncommented().size - 1
    assert uncommented("adaptive", "metric", "precision", "max_trials").adaptive is not None
    for key, times in (
        ("node.process_ms", 2),
        ("network.duplicate", 5),
        ("node.drift_ppm", 6),
        ("preset", 3),
    ):
        assert uncommented(key, last=False).size == times * grid + 1
    assert uncommented("under", last=False).scenario(0).scenario.event
    assert uncommented("under").size == 2 * grid + 1
    keys = ("node.process_ms", "network.duplicate", "protocol.repoll_ms", "timeouts.timer")
    sample = ("sample", "method", "points", "sample.keys")
    assert uncommented(*sample, *keys).size == 50 * grid + 1
