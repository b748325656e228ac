"""Every option that writes a file respects what is there, and never hides a result."""

import errno
import os
import shlex
import stat
import subprocess
import sys
from pathlib import Path

import pytest

import raftfast
from raftfast import InputError
from raftfast._util import saving
from raftfast.cli import raftfast as cli
from raftfast.cli.option_types import OUTPUT
from tests.released.record import FILES
from tests.support.command import raftfast as run

pytestmark = [
    pytest.mark.posix("permissions and /dev/stdout"),
    pytest.mark.usefixtures("inputs", "untimed_checks", "rough_rates", "short_runs"),
]

RANK = "rank paper --strategy uniform --fixed-parameters --no-verify -n 20"
TUNE = "tune --preset etcd --stalls 1/day --stall-ms 100..300"
REPORTS = {
    "run": "run paper -n 20",
    "compare": "compare paper -L nodes=3,5 -n 20",
    "rank": RANK,
    "check": "check paper -n 20 --threshold p99<=1000s",
    "history": "history times.csv measured.csv",
    "top": "top a.db",
    "trace": "trace paper --trial 1",
    "tune": TUNE,
    "measure": "measure stand-in.toml -n 2",
    "sweep": "sweep paper -L nodes=3,5 -n 20",
}
SUFFIXES = {"--output": ".json", "--plot": ".svg", "--report": ".html"}
OTHERS = {
    ("run", "--samples"): (REPORTS["run"], ".csv"),
    ("rank", "--save"): (RANK, ".toml"),
    ("check", "--save"): (REPORTS["check"], ".json"),
    ("check", "--junit"): (REPORTS["check"], ".xml"),
    ("tune", "--save"): (TUNE, ".toml"),
    ("measure", "--output"): (REPORTS["measure"], ".csv"),
    ("export", "--output"): ("export a.db", ".csv"),
    ("export", "--samples"): ("export a.db --point 0", ".csv"),
    ("init", "--output"): ("init etcd --force", ".toml"),
    ("sweep", "--output"): (REPORTS["sweep"], ".db"),
    ("sweep", "--save"): ("sweep paper -L heartbeat=25,50 -n 20", ".toml"),
    ("top", "--save"): ("top choices.db", ".toml"),
    ("merge", ""): ("merge", ".db"),
}


def file_options():
    """Yield the command and the name of each option that writes a file."""
    for name in cli.list_commands(None):
        for option in cli.get_command(None, name).params:
            if option.type is OUTPUT:
                yield name, "--output" if "--output" in option.opts else option.opts[0]
    yield from [("sweep", "--output"), ("merge", "")]  # These also read their files.


def words_of(command, option, path):
    line, _ = OTHERS.get((command, option)) or (REPORTS[command], None)
    return ["merge", path, "a.db"] if command == "merge" else [*line.split(), option, path]


def name_for(command, option):
    _, suffix = OTHERS.get((command, option)) or (None, SUFFIXES[option])
    return f"out{suffix}"


def case(command, option):
    is_slow = option in ("--plot", "--report") or command in ("measure", "tune")
    return pytest.param(command, option, marks=[pytest.mark.slow] if is_slow else [])


each_option = pytest.mark.parametrize(("command", "option"), [case(*x) for x in file_options()])


@pytest.fixture
def inputs(in_tmp_path):
    for name in "stand-in.toml", "measured.csv":
        Path(name).write_text(FILES[name], encoding="utf-8")
    Path("times.csv").write_text(FILES["measured.csv"], encoding="utf-8")
    raftfast.sweep("paper", "a.db", vary={"nodes": [3, 5]}, trials=20, samples=True).close()
    raftfast.sweep("paper", "choices.db", vary={"heartbeat": [25, 50]}, trials=20).close()


def in_shell(line):
    """Run a shell command in which `raftfast` is a process of its own."""
    script = f'raftfast() {{ {shlex.quote(sys.executable)} -m raftfast "$@"; }}; {line}'
    return subprocess.run(["sh", "-c", script], capture_output=True, text=True, check=False)


@each_option
def test_a_private_file_stays_private(command, option):
    path = Path(name_for(command, option))
    path.touch(0o600)
    owner = (1234, 4321) if os.geteuid() == 0 else (os.geteuid(), path.stat().st_gid)
    os.chown(path, *owner)
    done = run(*words_of(command, option, str(path)), cwd=".")
    status = path.stat()
    assert done.returncode == 0 and status.st_size > 0, done
    assert (stat.S_IMODE(status.st_mode), status.st_uid, status.st_gid) == (0o600, *owner)


@each_option
def test_a_write_protected_file_is_refused_before_the_work(command, option):
    path = Path(name_for(command, option))
    path.touch(0o444)
    done = run(*words_of(command, option, str(path)), cwd=".")
    assert (done.returncode, done.stdout, path.read_bytes()) == (2, "", b"")
    assert "is write-protected" in done.stderr


@each_option
def test_a_missing_folder_is_refused_before_the_work(command, option):
    done = run(*words_of(command, option, f"missing/{name_for(command, option)}"), cwd=".")
    assert (done.returncode, done.stdout) == (2, "")
    assert "its directory does not exist" in done.stderr


@pytest.mark.slow
@each_option
def test_stdout_adds_to_the_log_that_it_is_redirected_to(command, option):
    path = name_for(command, option)
    os.symlink("/dev/stdout", path)  # Most options need a suffix.
    Path("job.log").write_text("start\n")
    before = sorted(os.listdir())
    words = shlex.join(words_of(command, option, path))
    done = in_shell(f'{{ raftfast {words}; echo "end $?"; }} >> job.log')
    first, *written, last = Path("job.log").read_text().splitlines()
    if path.endswith(".db"):
        assert (first, written, last) == ("start", [], "end 2")
        assert "results need a file of their own" in done.stderr
    else:
        assert (first, last) == ("start", "end 0") and written, done
    assert sorted(os.listdir()) == before


@pytest.mark.slow
@pytest.mark.parametrize(("path", "redirection"), [("/dev/stdout", ">"), ("/dev/fd/3", "3>")])
def test_two_exports_follow_each_other_in_a_stream(path, redirection):
    exports = [f"raftfast export a.db -c {column} -o {path};" for column in ("point", "trials")]
    in_shell(f"{{ {' '.join(exports)} }} {redirection} all.csv")
    assert Path("all.csv").read_text().split() == ["point", "0", "1", "trials", "20", "20"]


@pytest.fixture
def full_disk(monkeypatch):
    def replacement(path):
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(saving, "replacement", replacement)


REPORTED = [x for x in file_options() if x[0] in REPORTS and not name_for(*x).endswith(".db")]
REPORTED.remove(("measure", "--output"))  # A measurement ends if its rows cannot be stored.


@pytest.mark.parametrize(("command", "option"), [case(*x) for x in REPORTED])
def test_a_full_disk_does_not_hide_the_report(full_disk, command, option):
    done = run(*words_of(command, option, name_for(command, option)), cwd=".")
    assert done.returncode == 2 and done.stdout, done
    assert done.stderr.rstrip().endswith("cannot be written: No space left on device")


@pytest.mark.parametrize("option", [x for command, x in file_options() if command == "check"])
def test_a_full_disk_does_not_hide_a_breach(full_disk, option):
    words = ["check", "paper", "-n", "200", "--threshold", "p50<=1ms", "--github", "-q"]
    done = run(*words, option, name_for("check", option), cwd=".")
    assert done.returncode == 3
    assert "BREACHED" in done.stdout and "::error" in done.stdout
    assert "No space left" in done.stderr and "not replaced" not in done.stderr


def test_python_callers_get_the_error(full_disk):
    with pytest.raises(InputError, match="No space left"):
        raftfast.check("paper", trials=20, save="b.json")


@pytest.mark.parametrize("obstacle", ["mount", "read-only folder"])
def test_a_file_that_cannot_be_replaced_is_written_in_place(monkeypatch, obstacle):
    def refuse(*_):
        raise OSError(errno.EBUSY if obstacle == "mount" else errno.EXDEV, "refused")

    monkeypatch.setattr(Path, "replace", refuse)
    if obstacle == "read-only folder":
        monkeypatch.setattr(os, "access", lambda path, _: not os.path.isdir(path))
    Path("b.json").write_text("old")
    before = os.stat("b.json").st_ino, sorted(os.listdir())
    saving.save_text("b.json", "new")
    assert Path("b.json").read_text() == "new"
    assert (os.stat("b.json").st_ino, sorted(os.listdir())) == before


@pytest.mark.slow
@pytest.mark.skipif(not os.path.exists("/dev/full"), reason="needs /dev/full")
@pytest.mark.parametrize("redirection", ["2> /dev/full", "2>&-"])
@pytest.mark.parametrize("line", [REPORTS["sweep"], f"{RANK} --save best.toml", REPORTS["run"]])
def test_a_command_outlives_its_stderr(line, redirection):
    done = in_shell(f"raftfast {line} --progress plain {redirection}")
    assert done.returncode == 0 and done.stdout


@pytest.mark.slow
def test_a_run_outlives_its_terminal():
    import pty

    controller, terminal = pty.openpty()
    words = "run etcd --scenario partition-heal -n 2e4 -j 1 --progress bar -o summary.json"
    command = [sys.executable, "-m", "raftfast", *words.split()]
    environment = {**os.environ, "TERM": "xterm"}
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=terminal, env=environment) as job:
        os.close(terminal)
        os.read(controller, 1)  # The progress bar has appeared.
        os.close(controller)
        report, _ = job.communicate()
    assert job.returncode == 0 and report and Path("summary.json").stat().st_size


@pytest.mark.slow
@pytest.mark.parametrize(
    "line",
    [
        *REPORTS.values(),
        f"{REPORTS['sweep']} --format csv",
        f"{REPORTS['check']} --github",
        "export a.db",
        "status a.db",
        "presets",
        "init",
        "--help",
    ],
)
def test_a_closed_stdout_causes_no_traceback(line):
    done = in_shell(f"raftfast {shlex.join(line.split())} >&-")
    assert done.returncode == 0 and "Traceback" not in done.stderr, done


@pytest.mark.parametrize("suffix", ["csv", "CSV", "json", "md", "parquet"])
def test_a_sweep_is_not_stored_under_the_name_of_an_export(suffix):
    done = run(*REPORTS["sweep"].split(), "-o", f"x.{suffix}", cwd=".")
    assert (done.returncode, done.stdout, os.path.exists(f"x.{suffix}")) == (2, "", False)
    for advised in done.stderr.split("`")[1::2]:
        assert run(*shlex.split(advised)[1:], cwd=".").returncode == 0
    assert not Path(f"x.{suffix}").read_bytes().startswith(b"SQLite")


def test_neither_merging_nor_python_stores_a_sweep_under_such_a_name():
    with pytest.raises(InputError, match=r"x\.csv: would be an SQLite database"):
        raftfast.sweep("a.db", "x.csv")
    assert run("merge", "x.csv", "a.db", cwd=".").returncode == 2
    assert not os.path.exists("x.csv")


def test_a_results_file_with_such_a_name_resumes():
    os.rename("a.db", "x.csv")
    done = run(*REPORTS["sweep"].split()[:-1], "40", "-o", "x.csv", "--samples", cwd=".")
    assert done.returncode == 0 and "80 trials" in done.stdout


@pytest.mark.slow
def test_a_sweep_draws_its_plot_although_stdout_was_closed():
    sweep = "raftfast sweep paper -P latency=1..40 -L nodes=3,5,7 -n 20"
    in_shell(f"{sweep} --format csv --plot a.svg | head -1")
    assert Path("a.svg").stat().st_size
