"""Each option or command that `raftfast tune` suggests gets past the message that suggests it."""

import re
import shlex

import pytest

from tests.support.command import raftfast as command
from validation.cluster_files import History, write_ping
from .test_cases import stalls, started
from .test_evidence import text

pytestmark = pytest.mark.usefixtures("rough_rates")
STALLS = stalls("1/day", "200..3000")


def follow(pattern, *arguments, values=()):
    """Add the options that a message suggests, and check that the message is gone."""
    done = command("tune", *map(str, arguments), "-q")
    shown = " ".join((done.stdout + done.stderr).split())
    match = re.search(pattern, shown)
    assert match, shown
    assert not re.search(pattern, text(*arguments, *(values or shlex.split(match[1]))))


@pytest.mark.sampled
@pytest.mark.parametrize("preset", ["etcd", "consul", "paper"])
@pytest.mark.follows("pass it as in -p")
def test_the_suggestion_to_give_the_current_timeout_works(tmp_path, preset):
    follow(r"pass it as in (-p \S+)\.", preset, write_ping(tmp_path, 1))


@pytest.mark.slow
@pytest.mark.follows("with --stalls and --stall-ms", "needs --stalls and --stall-ms")
@pytest.mark.usefixtures("rough_rates")
def test_the_suggestion_to_estimate_the_stalls_works(tmp_path):
    follow("with --stalls and --stall-ms", write_ping(tmp_path, 1), values=STALLS)
    follow("needs --stalls and --stall-ms", "consul", values=STALLS)


@pytest.mark.slow
@pytest.mark.follows("add --goal")
@pytest.mark.usefixtures("rough_rates")
def test_the_suggested_goal_works():
    follow(r"add (--goal \w+)", "etcd", *STALLS, "--crashes", "5/day")


@pytest.mark.slow
@pytest.mark.follows("add --for")
@pytest.mark.usefixtures("rough_rates")
def test_the_suggested_platform_works():
    follow(r"add (--for \w+)", "etcd", *STALLS)


@pytest.mark.slow
@pytest.mark.follows("try --lost-leases")
@pytest.mark.usefixtures("rough_rates")
def test_the_suggested_limit_on_lost_leases_works():
    cluster = ["etcd", "--clients", "patroni", *stalls("1/day", "200..9000")]
    follow(r"try (--lost-leases \S+)\.", *cluster, "--crashes", "1/week")


@pytest.mark.follows("add --preset pd", "with -p lease=")
def test_the_suggested_preset_of_pd_works(tmp_path):
    follow(r"add (--preset \w+)", *started().write_logs(tmp_path, 0.1), "-p", "lease=5")


@pytest.mark.follows("(-p cluster.nodes)")
def test_the_suggestion_to_give_the_number_of_members_works(tmp_path):
    log = History().write_logs(tmp_path, 0.1)[0]
    follow(r"\(-p cluster.nodes\)", log, values=["-p", "cluster.nodes=5"])


@pytest.mark.slow
@pytest.mark.follows("raftfast tune {} --stalls")
def test_an_unreadable_log_gets_a_working_command(tmp_path):
    (log := tmp_path / "a.log").write_text("kafka has started\n", "utf-8")
    # `text` asserts that the suggested command succeeds.
    text(*shlex.split(command("tune", str(log)).stderr.partition(": raftfast tune ")[2]))
