"""Commands work with files whose names are not UTF-8."""

import os
import sys
from pathlib import Path

import pytest

from tests.released.record import FILES
from tests.support.command import raftfast

pytestmark = [
    pytest.mark.skipif(sys.platform != "linux", reason="other systems refuse such names"),
    pytest.mark.usefixtures("in_tmp_path", "untimed_checks", "rough_rates", "short_runs"),
]

NAME = "M\udcfcller"
STALLS = "--stalls 1/day --stall-ms 100..300"
REPORTS = [
    "run @/@.toml -n 20",
    "run -n 20 -p latency={ping='@/ping.txt'}",
    "trace @/@.toml --trial 1",
    "compare @/@.toml paper -n 20",
    "compare @/@.csv @/measured.csv",
    "rank @/@.toml --strategy uniform --fixed-parameters --no-verify -n 20 --save @/best.toml",
    "check @/@.toml -n 20 --threshold p50<=1ms --save @/b.json --junit @/j.xml --github",
    "check --measured @/@.csv --against @/measured.csv --save @/b.json --junit @/j.xml",
    "history @/@.csv @/measured.csv",
    "top @/@.db",
    "sweep @/@.db -n 40",
    f"tune @/@.toml {STALLS} --save @/tuned.toml",
    "measure @/@-system.toml -n 2 -o @/times.csv",
]
OTHERS = [
    "status @/@.db",
    "export @/@.db -o @/rows.md",
    "merge @/all.db @/@.db",
    "run @/@.db --point 1",
    "init @/@.toml -o @/copy.toml",
    "init --check -o @/check-@.toml",
]


@pytest.fixture(autouse=True)
def inputs(in_tmp_path, monkeypatch):
    monkeypatch.setenv("GITHUB_STEP_SUMMARY", "summary.md")
    os.mkdir(NAME)
    sources = {f"{NAME}.toml": "cluster.toml", f"{NAME}-system.toml": "stand-in.toml"}
    sources |= {
        f"{NAME}.csv": "measured.csv",
        "measured.csv": "measured.csv",
        "ping.txt": "ping.txt",
    }
    for name, source in sources.items():
        Path(NAME, name).write_text(FILES[source], encoding="utf-8")
    run("sweep @/@.toml -L nodes=3,5 -p latency={ping='@/ping.txt'} -n 20 -o @/@.db")


def run(line, codes=(0, 3)):
    done = raftfast(*line.replace("@", NAME).split(), cwd=".")
    assert done.returncode in codes, done
    return done


@pytest.mark.slow
@pytest.mark.parametrize("line", REPORTS)
def test_every_report_escapes_the_name(line):
    run(f"{line} --report @/page.html --plot @/plot.svg")
    assert "</html>" in Path(NAME, "page.html").read_text(encoding="utf-8")


@pytest.mark.sampled
@pytest.mark.parametrize("form", ["json", "csv", "md"])
@pytest.mark.parametrize("line", REPORTS[:-1])
def test_every_format_escapes_the_name(line, form):
    saving = f"-o @/report.{form}" if line.startswith(("run", "compare", "rank", "top")) else ""
    assert run(f"{line} --format {form} {saving}").stdout


@pytest.mark.parametrize("line", OTHERS)
def test_other_commands_work(line):
    run(line)


@pytest.mark.parametrize(
    "checked", ["@/@.toml -n 20 -p latency={ping='@/ping.txt'}", "--measured @/@.csv"]
)
def test_a_baseline_can_be_read_again(checked):
    run(f"check {checked} --save @/b.json")
    run(f"check {checked} --against @/b.json", codes=[0])
    run("history @/b.json @/b.json")


def test_a_toml_file_cannot_refer_to_such_a_name():
    refused = run("init --check @/@.toml", codes=[2])
    assert "not UTF-8; rename" in refused.stderr and not os.path.exists("raftfast.toml")
