"""No command destroys a file by accident."""

import gzip
import shutil
from pathlib import Path

import click
import openpyxl
import pytest

import raftfast
from raftfast.cli import raftfast as group
from raftfast.cli.option_types import OUTPUT
from tests.released.test_released import unpack
from tests.support.command import raftfast as command
from tests.support.fake_system import write_system


def contents(folder):
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


@pytest.fixture(scope="module")
def inputs(tmp_path_factory):
    folder = tmp_path_factory.mktemp("inputs")
    for name, low_ms in ("times.csv", 200), ("slow.csv", 400):
        (folder / name).write_text("\n".join(map(str, range(low_ms, low_ms + 40))), "utf-8")
    book = openpyxl.Workbook()
    book.active.append([200])
    book.save(folder / "times.xlsx")
    (folder / "rtt.csv").write_text("rtt_ms\n2\n3\n", "utf-8")
    (folder / "lan.toml").write_text('[network]\nlatency_ms = { samples = "rtt.csv" }\n', "utf-8")
    (folder / "checks.toml").write_text('[[scenario]]\nname = "lan"\nfile = "lan.toml"\n', "utf-8")
    (folder / "own.py").write_text("class Own:\n    pass\n", "utf-8")
    write_system(folder, command="{python} {here}/own.py", variables={})
    (folder / "logs").mkdir()
    log = Path(__file__).parents[1] / "data" / "etcd-3.5-0.log"
    (folder / "logs" / "0.log.gz").write_bytes(gzip.compress(log.read_bytes()))
    raftfast.check(measured=folder / "times.csv", save=folder / "base.json")
    command(
        *["sweep", "-L", "cluster.nodes=3,5", "-n", "5", "-j", "1", "-o", "r.db"], cwd=folder
    ).check_returncode()
    return folder


@pytest.fixture
def folder(inputs, tmp_path, monkeypatch):
    monkeypatch.chdir(shutil.copytree(inputs, tmp_path / "copy"))
    return Path.cwd()


INPUTS = {
    "run lan.toml": "lan.toml rtt.csv",
    "run --strategy own.py:Own": "own.py",
    "trace r.db --point 0 --trial 0": "r.db",
    "sweep lan.toml -L cluster.nodes=3,5 -n 5": "lan.toml rtt.csv",
    "top r.db": "r.db",
    "compare times.csv times.xlsx": "times.csv times.xlsx",
    "rank lan.toml": "lan.toml rtt.csv",
    "check checks.toml": "checks.toml lan.toml rtt.csv",
    "check --measured times.csv --against base.json": "times.csv",
    "history base.json slow.csv": "base.json slow.csv",
    "measure fake.toml": "fake.toml own.py",
    "tune lan.toml": "lan.toml rtt.csv",
    "tune logs": "logs/0.log.gz",
}
SUFFIXES = {"--plot": "svg", "--report": "html", "--save": "toml"}


def options_of(name):
    return group.get_command(click.Context(group), name).params


@pytest.mark.slow
@pytest.mark.parametrize("line", INPUTS)
def test_no_option_writes_over_an_input(folder, line):
    before = contents(folder)
    options = [x.opts[-1] for x in options_of(line.split()[0]) if x.type is OUTPUT]
    assert options
    for option in options:
        for name in INPUTS[line].split():
            link = folder / f"link.{SUFFIXES.get(option, 'csv')}"
            link.symlink_to(name)
            done = command(*line.split(), option, link.name, cwd=folder)
            link.unlink()
            assert done.returncode == 2
            assert f"{name}: {option} would overwrite this input" in done.stderr
    assert contents(folder) == before


def test_every_option_that_names_a_file_is_a_known_input_or_a_declared_output():
    others = {
        option.opts[-1]
        for name in group.list_commands(click.Context(group))
        for option in options_of(name)
        if (option.metavar or "").startswith("FILE") and option.type is not OUTPUT
    }
    # A sweep resumes the file of --out, and refuses any other file.
    assert others <= {"--against", "--measured", "--file", "--checks", "--out"}


@pytest.mark.slow
@pytest.mark.parametrize(
    "line",
    [
        "export r.db -o ./r.db --format csv",
        "sweep lan.toml -L cluster.nodes=3,5 -n 5 -o lan.toml",
        "sweep -L cluster.nodes=3,5 -n 5 -o new.svg --plot new.svg",
        "merge times.csv r.db",
        "check --measured times.csv --against base.json --junit base.json",
        "measure fake.toml -o new.html --report new.html",
        "measure fake.toml -n 1 -o times.csv",
        "measure fake.toml -n 1 -o new.csv",
    ],
)
def test_a_command_that_fails_leaves_all_files_as_they_were(folder, line):
    before = contents(folder)
    assert command(*line.split(), cwd=folder).returncode in (1, 2)
    assert contents(folder) == before


@pytest.mark.slow
def test_no_function_writes_over_an_input(folder):
    for call in (
        lambda: raftfast.check(measured="times.csv", save=folder / "times.csv"),
        lambda: raftfast.check("checks.toml", save="rtt.csv"),
        lambda: raftfast.tune("lan.toml", save="lan.toml"),
        lambda: raftfast.measure("fake.toml", output="fake.toml"),
    ):
        with pytest.raises(raftfast.InputError, match="would overwrite this input"):
            call()


@pytest.mark.slow
def test_the_first_row_replaces_earlier_measurements(folder):
    write_system(folder)
    done = command("measure", "fake.toml", "-n", "2", "-o", "times.csv", cwd=folder)
    lines = (folder / "times.csv").read_text("utf-8").splitlines()
    assert len([line for line in lines if not line.startswith("#")]) == 3
    assert "-o times.csv" not in done.stdout


def test_a_failed_check_keeps_the_baseline_that_it_was_compared_with(folder):
    before = contents(folder)
    line = "check --measured slow.csv --against base.json --save ./base.json -q"
    done = command(*line.split(), cwd=folder)
    assert done.returncode == 3
    assert "--save alone" in done.stderr
    assert "Baseline saved" not in done.stdout
    with pytest.warns(raftfast.Notice, match="was not replaced"):
        assert not raftfast.check(measured="slow.csv", against="base.json", save="base.json")
    assert contents(folder) == before
    assert not raftfast.check(measured="slow.csv", against="base.json", save="new.json")
    assert raftfast.check(measured="times.csv", against="new.json", save="new.json")
    assert (folder / "new.json").read_bytes() == before[folder / "base.json"]


@pytest.mark.sampled
@pytest.mark.parametrize("release", ["0.5.0", "0.14.0"])
@pytest.mark.parametrize(
    "line",
    [
        "sweep stalls.db -s 99",
        "sweep stalls.db -p nodes=3",
        "sweep stalls.db -n 400 --scheduler localhost:1",
        "sweep stalls.db -n 400 --metrics typo",
        "sweep stalls.db -n 400 --plot missing/plot.svg",
        "sweep stalls.db -o new.db --scheduler localhost:1",
        "sweep paper -L nodes=3,5 -o stalls.db",
        "merge stalls.db r.db",
        "merge r.db stalls.db",
    ],
)
def test_a_refused_command_does_not_convert_or_touch_a_results_file(folder, release, line):
    unpack(release, "stalls.db")
    before = contents(folder)
    assert command(*line.split(), cwd=folder).returncode == 2
    assert contents(folder) == before


def test_merge_refuses_different_stalls_before_it_writes(folder, rough_rates):
    for shard in 1, 2:
        stalls = (shard, (50, 400))
        raftfast.sweep("r.db", f"{shard}.db", shard=(shard, 2), stalls=stalls).close()
    before = contents(folder)
    for line in "merge new.db 1.db 2.db", "merge 1.db 2.db":
        done = command(*line.split(), cwd=folder)
        assert "2.db: has different stalls or crashes than 1.db" in done.stderr
    assert contents(folder) == before
