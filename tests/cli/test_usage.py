"""Usage errors, help, -q, and a stdout that fails."""

import json
import subprocess
from pathlib import Path

import click
import pytest

from raftfast.cli import main, raftfast
from tests.support.command import COMMAND, environment, raftfast as command_line

NODES = "unknown option; did you mean -p cluster.nodes=VALUE?"
BAD_USAGE = {
    "command": (["rnu"], "raftfast: rnu: unknown command; did you mean run?"),
    "no command": (
        ["frobnicate"],
        "raftfast: frobnicate: unknown command; must be one of run, sweep,",
    ),
    "file": (["lan.toml"], "to simulate a file: raftfast run lan.toml;"),
    "option": (["run", "--sed", "3"], "raftfast run: --sed: unknown option; did you mean --seed?"),
    "no option": (["run", "--xyz"], "raftfast run: --xyz: unknown option; the options are -"),
    "other word": (["top", "a.db", "--sort", "p99"], "--sort: unknown option; did you mean --by?"),
    "no typo": (["sweep", "--points", "9"], "--points: unknown option; the options are -"),
    "key": (["run", "--nodes", "7"], NODES),
    "key=": (["compare", "--cluster.nodes=7"], NODES),
    "key alone": (["run", "--election-ms"], "-p timeouts.election_ms=VALUE?"),
    "no key here": (["presets", "--nodes", "7"], "--nodes: unknown option; the options are -"),
    "format": (["run", "--format", "xml"], "raftfast run: --format: 'xml' is not one of 'table',"),
    "no file": (["export"], "raftfast export: RESULTS.db: missing;"),
    "no value": (["run", "-n"], "raftfast run: option '-n' requires an argument;"),
    "too much": (["run", "a.toml", "b.toml"], "unexpected extra argument (b.toml);"),
    "trials": (["run", "-n", "0"], "raftfast run: --trials: '0' must be a whole number from 1"),
    "half": (["run", "-n", "1.5"], "'1.5' must be a whole number"),
    "seed": (["run", "-s", str(2**64)], "from 0 to 18446744073709551615"),
    "huge": (["run", "-n", "1e999999999"], "must be a whole number"),
    "duration": (["live", "--for", "soon"], "raftfast live: --for: 'soon' must be above 0"),
    "kill": (["live", "--kill-leader-every", "0"], "'0' must be above 0"),
    "shard": (["sweep", "x.toml", "--shard", "3/2"], "raftfast sweep: --shard: '3/2' must be K/N"),
}


@pytest.mark.parametrize(("arguments", "says"), BAD_USAGE.values(), ids=BAD_USAGE)
def test_bad_usage_is_one_line_and_exit_2(
    arguments: list[str], says: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(arguments) == 2
    out, err = capsys.readouterr()
    assert out == ""
    assert err.startswith("raftfast")
    assert says in err
    assert err.count("\n") == 1


def test_help_is_a_command_too(capsys: pytest.CaptureFixture[str]) -> None:
    for asked, option in ((["help", "run"], ["run", "--help"]), (["help"], ["--help"])):
        assert main(asked) == 0
        shown = capsys.readouterr().out
        assert main(option) == 0
        assert shown == capsys.readouterr().out != ""


def test_without_a_command_help_is_on_stderr(capsys: pytest.CaptureFixture[str]) -> None:
    assert main([]) == 2
    out, err = capsys.readouterr()
    assert out == ""
    assert err.startswith("Usage: raftfast")


def test_every_command_accepts_the_quiet_option() -> None:
    context = click.Context(raftfast)
    for name in raftfast.list_commands(context):
        command = raftfast.get_command(context, name)
        assert [param.opts for param in command.params].count(["-q", "--quiet"]) == 1, name


def test_the_quiet_option_does_not_change_a_listing(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["presets"]) == main(["presets", "-q"]) == 0
    out = capsys.readouterr().out
    assert out[: len(out) // 2] == out[len(out) // 2 :]


@pytest.mark.slow
@pytest.mark.parametrize("unbuffered", ["", "1"])
@pytest.mark.posix("setrlimit")
def test_a_full_disk_is_an_error(unbuffered: str, tmp_path: Path) -> None:
    import resource

    # As on a full disk, a write stores what fits, and the next one fails.
    def leave_little_room() -> None:
        resource.setrlimit(resource.RLIMIT_FSIZE, (4096, 4096))

    with (tmp_path / "cut.json").open("wb") as out:
        done = subprocess.run(
            [*COMMAND, "strategies", "--format", "json"],
            stdout=out,
            stderr=subprocess.PIPE,
            text=True,
            check=False,
            preexec_fn=leave_little_room,
            env=environment({"PYTHONUNBUFFERED": unbuffered, "PYTHONDONTWRITEBYTECODE": "1"}),
        )
    assert (done.returncode, done.stderr) == (1, "raftfast: File too large\n")
    assert (tmp_path / "cut.json").stat().st_size == 4096


@pytest.mark.slow
def test_a_preset_can_be_the_first_argument_and_json_is_a_format():
    def digest(*words):
        return json.loads(command_line("run", *words, "-n", "50", "--json").stdout)["digest"]

    assert digest("etcd-3.5") == digest("--preset", "etcd-3.5")
    assert command_line("trace", "etcd-3.5", "--trial", "0").stdout.startswith("'etcd-3.5'")
    assert command_line("sweep", "paper", "-L", "cluster.nodes=3,5", "-n", "9").returncode == 0
    switches = [("protocol.pre_vote", "true", "on"), ("protocol.check_quorum", "off", "false")]
    for key, other, canonical in [*switches, ("network.ordered", "on", "true")]:
        assert digest("-p", f"{key}={other}") == digest("-p", f"{key}={canonical}")


def test_a_file_may_be_named_like_the_label_of_a_preset(tmp_path):
    (tmp_path / "preset a.toml").write_text("trials = 9", "utf-8")
    assert command_line("run", "preset a.toml", cwd=tmp_path).returncode == 0


@pytest.mark.slow
def test_stalls_can_be_added_to_a_preset_that_states_its_stop_rule():
    stalls = ["--stalls", "1/month", "--stall-ms", "100..1500"]
    assert command_line("compare", "default", "paper", *stalls, "-n", "50").returncode == 0
