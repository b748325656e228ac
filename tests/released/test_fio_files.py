"""Baselines and sweeps from before 0.16.0 keep working, although they lack fio's longest sync."""

from pathlib import Path

import pytest

import raftfast
from raftfast.readers import fio
from raftfast.sweeps.storage import opening
from raftfast.version import VERSION

pytestmark = pytest.mark.usefixtures("in_tmp_path", "untimed_checks")

DISK = {"persist_ms": {"samples": "fio.txt"}}
CHANGED = [("0.15.0", 36), (VERSION, 35)]
"""The user has changed a percentile, or has added the maximum after the upgrade."""


def write_output(p99_ms=35):
    percentiles = f"sync percentiles (msec):\n | 50.00th=[ 4], 99.00th=[{p99_ms}]\n"
    Path("fio.txt").write_text(f"fio-3.28\nsync (msec): min=1, max=1800\n{percentiles}")


def check(**arguments):
    return raftfast.check("paper", trials=5000, jobs=1, **DISK, **arguments)


def sweep(trials, path="a.db"):
    with raftfast.sweep("paper", path, vary={"nodes": [3]}, trials=trials, jobs=1, **DISK) as done:
        return list(done.rows())


def save_baseline(version):
    write_output()
    with fio.without_maximum():
        check(save="b.json")
    saved = Path("b.json")
    saved.write_text(saved.read_text().replace(VERSION, version))


def begin_sweep(version, monkeypatch):
    write_output()
    monkeypatch.setattr(opening, "VERSION", version)
    with fio.without_maximum():
        sweep(20)


def test_a_check_uses_the_earlier_reading_until_the_baseline_is_saved_again():
    save_baseline("0.15.0")
    verdict = check(against="b.json", thresholds={"digest": "equal"}, save="new.json")
    assert verdict.exit_code == 0
    assert "fio reader of raftfast 0.15.0" in " ".join(str(verdict).split())
    verdict = check(against="new.json", thresholds={"digest": "equal"})
    assert verdict.exit_code == 0
    assert "reader" not in str(verdict)


@pytest.mark.parametrize(("version", "p99_ms"), CHANGED)
def test_a_check_still_refuses_a_changed_file(version, p99_ms):
    save_baseline(version)
    write_output(p99_ms)
    with pytest.raises(raftfast.RaftfastError, match="differs from the baseline"):
        check(against="b.json")


def test_a_sweep_continues_with_the_earlier_reading(monkeypatch):
    begin_sweep("0.15.0", monkeypatch)
    with pytest.warns(raftfast.Notice, match="began without fio's longest sync"):
        resumed = sweep(5000)
    with fio.without_maximum():
        assert resumed == sweep(5000, "earlier.db")
    assert resumed != sweep(5000, "current.db")


@pytest.mark.parametrize(("version", "p99_ms"), CHANGED)
def test_a_sweep_still_refuses_a_changed_file(version, p99_ms, monkeypatch):
    begin_sweep(version, monkeypatch)
    write_output(p99_ms)
    with pytest.raises(raftfast.InputError, match="holds a different sweep"):
        sweep(40)
