"""The commands that a message suggests work when they are pasted."""

import re
import shlex

import pytest

from raftfast import Scenario, run as simulate
from raftfast.ranking.report import run_command
from tests.support.command import raftfast
from tests.support.fake_system import write_system

NAME = "-it's $a (b)"
FILES = {
    ".toml": 'preset = "etcd"',
    ".check": '[[scenario]]\nname = "a"',
    ".csv": "took;idle\n" + "\n".join(f"{n};{3 * n}" for n in range(200, 260)),
    ".log": "election_ms\n" + "\n".join(map(str, range(200, 260))),
}
OVERRIDES = "--servers 3 --latency-ms 1..3 -p 'election=[900, 1000]' -n 50"
FORMULA = "--strategy 'mine=low_ms + step*server' -p step=7"
SWEEP = "sweep -L latency=1,9 -L nodes=3,5 -n 50 -o @.db"


def slow(command):
    return pytest.param(command, marks=pytest.mark.slow)


@pytest.fixture
def follow(tmp_path, monkeypatch, rough_rates):
    """Return a function that runs commands, and then all that the last command suggests."""
    for suffix, text in FILES.items():
        (tmp_path / f"{NAME}{suffix}").write_text(text, "utf-8")

    def run(commands, edit=lambda: None, options=()):
        def execute(name, *words):
            return raftfast(name, *options, *words, cwd=tmp_path)

        for command in commands.split("; "):
            done = execute(*(x.replace("@", NAME) for x in shlex.split(command)))
        text = (done.stdout + done.stderr).replace("\\\n", "")
        lines = re.findall(r"^(?: +|Next: )raftfast (.*)", text, re.MULTILINE)
        assert lines, text
        edit()
        return done, [execute(*shlex.split(line)) for line in lines]

    return run


@pytest.mark.sampled
@pytest.mark.parametrize(
    "commands",
    [
        f"run {OVERRIDES} {FORMULA} -- @.toml",
        f"compare {OVERRIDES} -- @.toml consul",
        f"compare {OVERRIDES} {FORMULA} -L loss=0,1%",
        slow(f"compare etcd {OVERRIDES} --measured @.csv --column took"),
        f"{SWEEP}; run --point 2 -p heartbeat=20 -- @.db",
        f"{SWEEP}; compare --by nodes --where 'latency<5' -- @.db",
        slow(f"{SWEEP}; top --plot @.svg --x nodes -- @.db"),
        slow(f"rank {OVERRIDES} {FORMULA} --fixed-parameters --no-verify -- @.toml"),
    ],
)
def test_a_repeated_command_gives_the_same_result(follow, commands):
    first, (*_, again) = follow(commands, options=["--format", "md"])
    assert again.returncode == 0, again.stderr
    before, after = (re.sub(r"trials in .*/s|\./|\s|\\", "", x.stdout) for x in (first, again))
    assert before == after or "--plot" in commands


@pytest.mark.slow
@pytest.mark.parametrize(
    "commands",
    [
        "sweep etcd -L election-timeout=1000,1100 -n 30 -o @.db",
        "sweep etcd -L election.low=400,1000 -n 1000 -o @.db",
        f"{SWEEP} --shard 1/2; top -- @.db",
        "check --save @.json --strategy slots -n 50 -s 9 -- @.check",
        "check --save @.json --measured @.csv --column took --unit us",
        "check --save a.json --measured @.log; check --against a.json --save b --measured @.log",
        slow("init -- @.new"),
        slow("init --check -- @.new"),
        slow("init --workflow"),
        slow("tune etcd --servers 3 --stalls 1/day --stall-ms 1s..2s --save @.saved"),
    ],
)
@pytest.mark.follows(
    "raftfast init --check example.toml",
    "add --save {}",
)
@pytest.mark.usefixtures("without_safeguards")
def test_the_next_steps_succeed(follow, commands, short_runs):
    for done in follow(commands)[1]:
        assert done.returncode == 0, done.stderr


@pytest.mark.slow
@pytest.mark.follows("raftfast measure {} -n 3")
def test_a_system_file_can_be_measured_once_it_is_edited(follow, tmp_path):
    _, (done,) = follow("init --measure -- @.new", lambda: write_system(tmp_path, f"{NAME}.new"))
    assert done.returncode == 0, done.stderr


@pytest.mark.slow
@pytest.mark.parametrize("system", ["paper", "etcd", "consul", "kafka", "jraft", "nats"])
@pytest.mark.parametrize("strategy", ["slots", "escape", "mine=low_ms+9*server", "low_ms+90*u"])
def test_the_command_for_a_fault_of_rank_repeats_the_scenario(system, strategy):
    base = Scenario.preset(system).replace(nodes=3, persist=2, trials=20, **{"election.ratio": 3})
    scenario = base.with_strategy(strategy).replace(scale=1.2)
    done = raftfast(*run_command(scenario)[1:], "--json")
    assert simulate(scenario).digest in done.stdout, done.stderr


@pytest.mark.slow
def test_a_violation_can_be_replayed(follow):
    _, (*_, traced) = follow("run --servers 4 --latency-ms 80 -p quorum=2 -n 200")
    assert traced.args[0] == "trace"
    assert "violat" in traced.stdout + traced.stderr
