"""Following the hint for a newcomer's wrong guess gives a command that works.

A row has a wrong command, and the command to which its hint is added in place of {}.
"""

import re
import shlex

import pytest

from tests.support.command import raftfast

HINT = re.compile(r"did you mean (.*)\?|use raftfast (sweep -L .*)")
SWEEP = "sweep -n 5 {}"
RUN = "run -n 5 {}"
QUICK_RANK = "--fixed-parameters --no-verify -n 20"
GUESSES = [
    ("sweep --nodes 3,5,7", SWEEP),
    ("sweep --nodes=3,5,7", SWEEP),
    ("sweep --servers 3,5,7", SWEEP),
    ("sweep --election 150-300,300-600", SWEEP),
    ("sweep etcd --election-timeout 1000,2000", "sweep etcd -n 5 {}"),
    ("compare --loss 0,1%", "compare -n 5 {}"),
    ("sweep -p cluster.nodes=3,5,7", SWEEP),
    ("sweep -p latency=1,5", SWEEP),
    ("sweep -p persist_ms.p99=10,20", "sweep -n 5 -p persist_ms={{p50=2,p99=15}} {}"),
    ("sweep -p pre_vote=on,off", SWEEP),
    ("sweep -p election.low=100,200", SWEEP),
    ("sweep -p election=150..300,300..600", SWEEP),
    ("sweep -p timeout=150-300,300-600", SWEEP),
    ("sweep etcd -p election-timeout=1000,2000", "sweep etcd -n 5 {}"),
    ("run -p nodes=3,5,7", "{} -n 5"),
    ("sweep -L timeout=150-300,300-600", SWEEP),
    ("sweep -L timeouts.election_ms.low=150-300,300-600", SWEEP),
    ("sweep -L election=150-300,300-600", SWEEP),
    ("sweep -L election=1s-2s,2s..4s", SWEEP),
    ("sweep -L latency=1-5,5-10", SWEEP),
    ("sweep -L latency=1-5", "sweep -n 5 -L nodes=3,5 {}"),
    ("compare -L timeout=150-300,300-600", "compare -n 5 {}"),
    ("run -p timeout=150-300", RUN),
    ("run -p election=150-300", RUN),
    ("run -p latency=0.5-2ms", RUN),
    ("run -p election=150,300", RUN),
    ("run -p down=3,4", RUN),
    ("run --strategy priority -p priorities=5,4,3,2,1", "run --strategy priority -n 5 {}"),
    ("compare uniform priority -p priorities=5,4,3,2,1", "compare uniform priority -n 5 {}"),
    ("run -p cluster_size=3", "run -n 5 -p {}=3"),
    ("run -p packet_loss=0.1", "run -n 5 -p {}=0.1"),
    ("sweep -L cluster_size=3,5", "sweep -n 5 -L {}=3,5"),
    ("sweep paper -L packet_loss=0,0.1", "sweep paper -n 5 -L {}=0,0.1"),
    ("run etcd -p cluster_size=3", "run etcd -n 5 -p {}=3"),
    ("run raft-rs -p packet_loss=0.1", "run raft-rs -n 5 -p {}=0.1"),
    ("sweep etcd -L cluster_size=3,5", "sweep etcd -n 5 -L {}=3,5"),
    ("run slots", RUN),
    ("rank uniform", f"rank {QUICK_RANK} {{}}"),
    (f"rank uniform priority slots {QUICK_RANK}", "{}"),
    (f"rank uniform 'stagger=low_ms + 20*server' {QUICK_RANK}", "{}"),
    (f"rank paper uniform --strategy slots {QUICK_RANK}", "{}"),
    (f"rank uniform slots --scenario leader-crash {QUICK_RANK}", "{}"),
]


def run(command, folder):
    return raftfast(*shlex.split(command.removeprefix("raftfast ")), cwd=folder)


@pytest.mark.sampled
@pytest.mark.follows(
    "is a strategy, not a preset",
    "a list needs brackets",
    "must be one value",
    "must be one number; did you mean -L",
    "; did you mean -L ",
    "write --strategy before each strategy",
)
@pytest.mark.parametrize(("guess", "following"), GUESSES, ids=[guess for guess, _ in GUESSES])
def test_one_hint_leads_to_a_command_that_works(guess, following, tmp_path, rough_rates):
    refused = run(guess, tmp_path)
    assert refused.returncode == 2
    hint = HINT.search(refused.stderr)
    assert hint, refused.stderr
    done = run(following.format(hint[1] or hint[2]), tmp_path)
    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize("key", ["latency.uniform", "latency.lognormal"])
def test_the_parameters_of_a_distribution_need_brackets(key):
    error = raftfast("run", "-p", f"{key}=1,2").stderr
    assert error.endswith(f"did you mean -p '{key}=[1,2]'?\n")
    assert raftfast("run", "-n", "2", "-p", f"{key}=[1,2]").returncode == 0


def test_the_hint_keeps_every_range():
    error = raftfast("sweep", "-L", "timeout=150-300,300-600").stderr
    assert error.endswith("did you mean -L election=150..300,300..600?\n")


@pytest.mark.parametrize("override", ["name=3,5", "name=150-300", "latency=1e-3"])
def test_a_valid_value_with_a_comma_or_a_dash_gets_no_hint(override):
    assert raftfast("run", "-n", "2", "-p", override).returncode == 0


def test_a_list_that_is_one_value_does_not_lead_to_an_axis():
    error = raftfast("sweep", "--priorities", "5,4,3,2,1").stderr
    assert "did you mean -p protocol.priorities=VALUE?" in error


@pytest.mark.parametrize(
    "override", ["nodes=1,000", "loss=0,5", "nodes=3-5", "qqq=1,2", "trials=10,20"]
)
def test_a_value_that_would_fail_as_a_list_gets_no_hint(override):
    refused = raftfast("run", "-p", override)
    assert refused.returncode == 2
    assert not HINT.search(refused.stderr)


@pytest.mark.slow
@pytest.mark.follows("for a finished sweep, run")
@pytest.mark.parametrize("guess", ["plot", "report"])
def test_a_guessed_command_leads_to_top(guess, tmp_path, rough_rates):
    assert run("sweep -L nodes=3,5 -n 5 -o RESULTS.db", tmp_path).returncode == 0
    error = run(f"{guess} RESULTS.db", tmp_path).stderr
    command = re.search(r"run (raftfast .*?);", error)[1]
    assert run(command, tmp_path).returncode == 0
    assert (tmp_path / command.split()[-1]).stat().st_size

    option, others = re.search(r"add (\S+) \S+ to (.*?);", error).groups()
    for other in re.split(", | or ", others):
        assert option in raftfast(other, "--help").stdout
