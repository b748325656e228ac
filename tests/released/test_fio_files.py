"""Baselines and sweeps keep working if a release corrects how their input files are read."""

from functools import partial
from pathlib import Path

import pytest

import raftfast
from raftfast.sweeps.earlier.corrections import Reader, corrections_of, reading_as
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
    with reading_as("0.15.0"):
        check(save="b.json")
    set_baseline_version(version)


def set_baseline_version(version):
    saved = Path("b.json")
    saved.write_text(saved.read_text().replace(VERSION, version))


def begin_sweep(version, monkeypatch):
    write_output()
    monkeypatch.setattr(opening, "VERSION", version)
    with reading_as("0.15.0"):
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


@pytest.mark.slow
def test_a_sweep_continues_with_the_earlier_reading(monkeypatch):
    begin_sweep("0.15.0", monkeypatch)
    with pytest.warns(raftfast.Notice, match="began without fio's longest sync"):
        resumed = sweep(5000)
    with reading_as("0.15.0"):
        assert resumed == sweep(5000, "earlier.db")
    assert resumed != sweep(5000, "current.db")


@pytest.mark.slow
@pytest.mark.parametrize(("version", "p99_ms"), CHANGED)
def test_a_sweep_still_refuses_a_changed_file(version, p99_ms, monkeypatch):
    begin_sweep(version, monkeypatch)
    write_output(p99_ms)
    with pytest.raises(raftfast.InputError, match="holds a different sweep"):
        sweep(40)


@pytest.mark.parametrize("syncs", [5000, pytest.param(50_000, marks=pytest.mark.slow)])
@pytest.mark.parametrize(
    "keys",
    [
        pytest.param(
            {"persist_ms": {"mixture": [[0.5, 1], [0.5, DISK["persist_ms"]]]}},
            marks=pytest.mark.slow,
        ),
        {"event": [{"do": "pause", "who": 1, "at_ms": 1, "for_ms": DISK["persist_ms"]}]},
    ],
)
def test_the_earlier_reading_applies_wherever_the_file_is_named(keys, syncs):
    write_output()
    with open("fio.txt", "a") as file:
        file.write(f"issued rwts: total=0,{syncs},0,0\n")
    with reading_as("0.15.0"):
        raftfast.check("paper", trials=500, save="b.json", **keys)
    set_baseline_version("0.15.0")
    assert raftfast.check("paper", trials=500, against="b.json", **keys).exit_code == 0


def test_a_check_does_not_read_other_samples_again(monkeypatch):
    Path("disk.csv").write_text("sync_ms\n1.5\n4\n2\n")
    keys = {"trials": 500, "persist_ms": {"samples": "disk.csv"}}
    raftfast.check("paper", save="b.json", **keys)
    set_baseline_version("0.15.0")
    monkeypatch.setattr(
        "raftfast.readers.earlier.flaws.turned_on",
        lambda _: pytest.fail("the files are read again"),
    )
    assert raftfast.check("paper", against="b.json", **keys).exit_code == 0


@pytest.mark.parametrize(
    "files",
    [
        pytest.param("all.db a.db b.db", marks=pytest.mark.slow),
        "all.db b.db a.db",
        pytest.param("a.db b.db", marks=pytest.mark.slow),
        "b.db a.db",
    ],
)
@pytest.mark.parametrize(
    ("version", "nodes", "is_named"),
    [("0.15.0", 3, True), ("0.15.0", 5, False), (VERSION, 3, False)],
)
def test_a_merge_names_the_shard_with_the_earlier_reading(
    files, version, nodes, is_named, monkeypatch
):
    write_output()
    raftfast.sweep("paper", "b.db", vary={"nodes": [nodes]}, trials=20, **DISK).close()
    begin_sweep(version, monkeypatch)
    target, *parts = files.split()
    with pytest.raises(raftfast.InputError, match="different sweep") as error:
        raftfast.merge(target, parts)
    assert ("a.db lacks fio's longest sync" in str(error.value)) == is_named


FIO = (
    "fio-3.28\nsync (msec): min=1, max=1800\nsync percentiles (msec):\n"
    " | 50.00th=[ 4], 99.00th=[35]\nissued rwts: total=0,{},0,0 short={},0,0,0\n"
)
PAUSE = {"event": [{"do": "pause", "who": 1, "at_ms": 1, "for_ms": {"samples": "fio.txt"}}]}
MISREAD = {
    "fio's longest sync": ("0.15.0", FIO.format(5000, 5000), DISK),
    "fio's true number of syncs": ("0.16.0", FIO.format(160_000, 20_000), DISK),
    "the column of the pauses": ("0.16.0", "latency_ms,pause_ms\n1,200\n2,300\n", PAUSE),
}


@pytest.mark.parametrize(
    "row",
    [
        pytest.param(x, marks=pytest.mark.slow) if "fio" in x.notice else x
        for x in corrections_of(Reader)
    ],
    ids=lambda row: row.notice,
)
def test_an_unchanged_file_is_never_blamed_for_a_correction(row, monkeypatch):
    version, text, keys = MISREAD[row.notice]
    Path("fio.txt").write_text(text)
    sweep = partial(raftfast.sweep, "paper", "a.db", vary={"nodes": [3]}, trials=20, **keys)
    with monkeypatch.context() as patch, reading_as(version):
        raftfast.check("paper", trials=500, save="b.json", **keys)
        patch.setattr(opening, "VERSION", version)
        sweep().close()
    set_baseline_version(version)
    verdict = raftfast.check("paper", trials=500, against="b.json", **keys)
    assert verdict.exit_code == 0
    assert f"{row.reader} of raftfast {version}" in " ".join(str(verdict).split())
    with pytest.warns(raftfast.Notice, match=f"began without {row.notice}"):
        sweep().close()
    with pytest.warns(raftfast.Notice, match=f"may have begun without {row.notice}"):
        raftfast.sweep("a.db").close()
