"""`init` spares scenario files, and its check has the guards that suit the cluster."""

import re
import tomllib
from functools import partial
from pathlib import Path

import pytest

import raftfast
from raftfast.checks.checklist import Checklist
from raftfast.cli import main
from raftfast.scenarios import preset

pytestmark = [
    pytest.mark.usefixtures("in_tmp_path", "untimed_checks"),
    pytest.mark.filterwarnings("ignore::raftfast.Notice"),
]

CLUSTER = 'preset = "etcd-3.5"\n# ours\nelection-timeout = 1500\n'


def keep_only(pattern):
    """Remove the guards that a test does not need, because they take time."""
    sections = Path("raftfast.toml").read_text("utf-8").split("\n\n")
    kept = [section for section in sections if re.search(pattern, section)]
    Path("raftfast.toml").write_text("\n\n".join(kept), "utf-8")


@pytest.mark.sampled
@pytest.mark.parametrize(
    "text",
    [
        CLUSTER,
        "[cluster]\nnodes = 3\n",
        f"{CLUSTER}nodez = 3\n",
        f"{CLUSTER}latency = 10..40\n",
        "# ours\n[network]\nlatency_ms = 10..40\n",
        "[ network ]\nlatency_ms = 10..40\n",
        "network.latency_ms = 10..40\n",
        '"preset" = "etcd"\nnodez = 3\n',
        "latency = 10..40\n",
        "nodez = 3\n",
        "# in µs\nnodes: 3\n",
        "[[scenario.event]]\ndo = pause\n",
    ],
)
@pytest.mark.parametrize(
    "line",
    [
        "cluster.toml",
        "cluster.toml --check",
        "cluster.toml --measure",
        "cluster.toml --workflow",
        "cluster.toml -p nodes=5",
        "cluster.toml --check -o cluster.toml",
        "consul -p nodes=5",
    ],
)
def test_force_alone_never_replaces_a_scenario_file(line, text):
    Path("cluster.toml").write_text(text, "latin-1")
    main(["init", *line.split(), "--force"])
    assert Path("cluster.toml").read_text("latin-1") == text


def test_a_scenario_file_is_replaced_if_the_output_option_names_it():
    Path("cluster.toml").write_text(CLUSTER, "utf-8")
    assert main(["init", "consul", "-o", "cluster.toml", "--force"]) == 0
    assert raftfast.Scenario.load("cluster.toml").name == "consul"


@pytest.mark.parametrize("option", [[], ["--check"], ["--measure"], ["--workflow"]])
def test_force_replaces_an_empty_file_and_each_example(option):
    Path("a.toml").touch()
    forced = ["init", "a.toml", *option, "--force"]
    assert [main(forced), main(forced), main(forced[:-1])] == [0, 0, 2]
    assert [path.name for path in Path().iterdir()] == ["a.toml"]


@pytest.mark.parametrize(
    ("words", "path", "text"),
    [
        ([], "sweep.toml", "mistake = 1"),
        (["a.toml"], "a.toml", "some notes"),
        (["a.toml", "--check"], "a.toml", "[[scenario]]\nlatency = 10..40"),
        (["a.toml", "--measure"], "a.toml", 'nodes = 3\ncommand = "server"'),
    ],
)
def test_force_replaces_a_file_of_another_kind(words, path, text):
    Path(path).write_text(text, "utf-8")
    assert main(["init", *words, "--force"]) == 0
    assert Path(path).read_text("utf-8") != text


@pytest.mark.parametrize("key", ["event[0].for_ms=900", "for_ms=900", "name=ours"])
def test_a_name_or_a_key_of_an_event_applies_only_to_the_first_scenario(key):
    event = 'scenario.event = [{ do = "pause", who = 0, at_ms = 9, for_ms = 900 }]'
    Path("cluster.toml").write_text(CLUSTER + event, "utf-8")
    assert main(["init", "--check", "cluster.toml", "-p", key]) == 0
    entries = Checklist.load(None).entries
    starts = [entry.scenario.scenario for entry in entries if "failover with" not in entry.name]
    first, *added = (start.event[0].for_ms for start in starts)
    assert len(added) == 9
    assert first not in added


def test_a_check_that_could_not_be_read_is_not_written(capsys):
    Path(" a.toml").write_text(CLUSTER, "utf-8")
    assert main(["init", "--check", " a.toml"]) == 2
    assert "nothing was written" in capsys.readouterr().err
    assert not Path("raftfast.toml").exists()


@pytest.mark.slow
def test_force_replaces_the_check_of_a_scenario():
    Path("cluster.toml").write_text(CLUSTER, "utf-8")
    words = ["init", "--check", "cluster.toml"]
    assert [main(words), main(words), main([*words, "--force"])] == [0, 2, 0]


@pytest.mark.slow
@pytest.mark.parametrize(
    "keys",
    [
        'stop.on = "committed"',
        'stop.on = "stable"\nstop.limit_ms = 9000\nstop.stable_ms = 900',
        'scenario.kind = "steady"\nscenario.event = [{ do = "crash", who = "leader", at_ms = 9 }]',
    ],
)
def test_the_pause_replaces_the_fault_and_the_end_of_a_scenario(keys, capsys):
    Path("cluster.toml").write_text(CLUSTER + keys, "utf-8")
    assert main(["init", "--check", "cluster.toml"]) == 0
    assert main(["check", "--save", "b.json", "-n", "300", "-j", "1"]) == 0
    assert "warning" not in capsys.readouterr().err
    verdict = raftfast.check(against="b.json", trials=300, allow_changed=True, election_timeout=750)
    assert "leader_changes.mean" in [breach.metric for breach in verdict.breaches]


@pytest.mark.slow
@pytest.mark.parametrize(
    "keys",
    [
        'timeouts.formula = "4000 + 4000 * u"',
        'timeouts.formula = "400 + 400 * u"',
        'scenario.kind = "steady"',
        'stop.on = "duration"\nstop.duration_ms = 20_000',
        'scenario.kind = "steady"\nstop.duration_ms = 9000\n'
        'scenario.event = [{ do = "pause", who = "leader", at_ms = 9, for_ms = 2000 }]',
    ],
)
def test_the_check_of_an_unusual_scenario_guards_both_directions(keys):
    Path("cluster.toml").write_text(f'preset = "etcd-3.5"\n{keys}', "utf-8")
    assert main(["init", "--check", "cluster.toml"]) == 0
    assert main(["check", "--save", "b.json", "-n3", "-j1"]) == 0
    keep_only("p99|pause")
    assert main(["check", "--save", "b.json", "-n300", "-j1"]) == 0
    check = ["check", "--against", "b.json", "--allow-changed", "-n300", "-j1"]
    assert [main([*check, "-p", f"timeouts.scale={scale}"]) for scale in (0.5, 1, 2)] == [3, 0, 3]


@pytest.mark.follows("choose another name with -o")
def test_init_does_not_suggest_replacing_its_own_input(capsys):
    Path("cluster.toml").write_text(CLUSTER, "utf-8")
    assert main(["init", "cluster.toml", "-p", "nodes=5", "--force"]) == 2
    assert capsys.readouterr().err.endswith("choose another name with -o\n")
    assert main(["init", "cluster.toml", "-p", "nodes=5", "-o", "five.toml"]) == 0


@pytest.mark.parametrize("key", ["heartbeat=200", "terms=[1,2,3,4,5]"])
def test_the_pause_is_left_out_if_no_trial_can_begin_with_a_leader(key, capsys):
    assert main(["init", "--check", "paper", "-p", key, "-p", "kind=cold-start"]) == 0
    assert re.search("short pauses.* so the check omits them", capsys.readouterr().err)
    assert main(["check", "--save", "b.json", "-n", "30", "-j", "1"]) == 0


def saved_guards(text, pattern, trials):
    """Save a baseline for some scenarios of a check. Return a function that checks an edit."""
    Path("raftfast.toml").write_text(text, "utf-8")
    keep_only(pattern)
    assert raftfast.check(save="b.json", trials=trials)
    return partial(raftfast.check, against="b.json", trials=trials, allow_changed=True)


@pytest.mark.slow
@pytest.mark.parametrize("name", preset.names())
def test_the_check_of_a_preset_guards_its_timeouts_and_its_protocol(name):
    assert main(["init", "--check", name, "-o", "raftfast.toml"]) == 0
    text = Path("raftfast.toml").read_text("utf-8")
    scenario = raftfast.Scenario.of(name)

    check = saved_guards(text, "p99", 1000)
    assert check(scale=1).exit_code == 0
    assert check(scale=2).exit_code == 3

    check = saved_guards(text, "pause", 300)
    assert check(scale=1).exit_code == 0
    if scenario.timeouts.election_ms[0] / 2 > scenario.timeouts.heartbeat_ms:
        assert check(scale=0.5).exit_code == 3
    else:
        with pytest.raises(raftfast.InputError, match="heartbeat"):
            check(scale=0.5)

    check = saved_guards(text, "repeated failovers", 30)
    assert check(seed=2).exit_code == 0

    if scenario.protocol.pre_vote != "off":
        check = saved_guards(text, "partition", 100)
        assert check().exit_code == 0
        assert check(pre_vote="off").exit_code == 3

    assert ("deaf leader" in text) == bool(scenario.protocol.check_quorum)
    if scenario.protocol.check_quorum:
        check = saved_guards(text, "deaf leader", 40)
        assert check(seed=2).exit_code == 0
        breaches = check(check_quorum=False).breaches
        assert "unavailable_ms.mean" in [breach.metric for breach in breaches]


@pytest.mark.slow
@pytest.mark.parametrize("nodes", [3, 7])
@pytest.mark.parametrize("key", ["witnesses = [0]", "check_quorum_ms = 60_000"])
def test_check_quorum_stays_guarded_if_the_cluster_changes_its_size(key, nodes):
    Path("cluster.toml").write_text(CLUSTER + key, "utf-8")
    assert main(["init", "--check", "cluster.toml"]) == 0
    check = partial(raftfast.check, trials=20, nodes=nodes)
    check(save="b.json")
    verdict = check(against="b.json", allow_changed=True, check_quorum=False)
    assert "unavailable_ms.mean" in [breach.metric for breach in verdict.breaches]


@pytest.mark.parametrize(("nodes", "is_guarded"), [(2, False), (3, True)])
def test_check_quorum_and_failovers_are_guarded_only_if_a_leader_can_be_replaced(nodes, is_guarded):
    assert main(["init", "--check", "etcd", "-p", f"nodes={nodes}", "-p", "kind=cold-start"]) == 0
    text = Path("raftfast.toml").read_text("utf-8")
    assert "may miss other harm" in text
    assert ("deaf leader" in text) == ("repeated failovers" in text) == is_guarded
    assert text.count('\n  { do = "crash", who = "leader", at_ms = [') == 10 * is_guarded


def guards(*words):
    assert main(["init", "--check", *words, "-o", "raftfast.toml", "--force"]) == 0
    _, *entries = Checklist.load(None).entries
    return {entry.name.partition(", ")[2]: entry.scenario for entry in entries}


@pytest.mark.parametrize(
    "keys", [["nodes=1", "kind=cold-start"], ["witnesses=[1,2,3,4]", "kind=steady"]]
)
def test_a_cluster_with_one_possible_leader_gets_no_guards(keys):
    assert guards("etcd", *(f"-p{key}" for key in keys)) == {}


@pytest.mark.parametrize(
    ("guard", "keys", "other_keys"),
    [
        pytest.param("failover", ["kind=cold-start"], [], marks=pytest.mark.slow),
        pytest.param("stability without writes", ["writes_per_s=5"], [], marks=pytest.mark.slow),
        pytest.param("recovery from an isolation", ["pre_vote=off"], [], marks=pytest.mark.slow),
        (
            "stability in a disk stall",
            ["writes_per_s=5", "writes_block=nothing"],
            ["writes_per_s=5", "writes_block=sending"],
        ),
    ],
)
def test_a_guard_is_written_only_if_it_adds_something(guard, keys, other_keys):
    assert guard in guards("etcd", *(f"-p{key}" for key in keys))
    assert guard not in guards("etcd", *(f"-p{key}" for key in other_keys))


@pytest.mark.slow
def test_a_deaf_server_is_no_guard_if_the_cluster_already_has_no_leader_with_it():
    assert "stability with a deaf server" in guards("paper")
    assert "stability with a deaf server" not in guards("refloated-fixed")


@pytest.mark.slow
def test_explicit_keys_do_not_replace_the_fault_of_a_guard():
    plain = guards("etcd")
    explicit = guards("etcd", "-ppersist_ms=2", "-pkind=cold-start", "-pstop.on=committed")
    assert explicit["failover with slow disks"].node == plain["failover with slow disks"].node
    assert explicit["stability with cut links"].stop == plain["stability with cut links"].stop
    assert explicit["stability with cut links"].node != plain["stability with cut links"].node


class SlowsDown:
    def __init__(self):
        self.campaigns = 0

    def timeout_ms(self, draw):
        self.campaigns += draw.campaigning
        return draw.uniform_ms + 0.2 * draw.low_ms * self.campaigns


@pytest.mark.slow
@pytest.mark.parametrize("name", ["paper", "etcd"])
@pytest.mark.parametrize(
    "strategy", [pytest.param(SlowsDown, marks=pytest.mark.slow), "uniform_ms + low_ms * term / 50"]
)
def test_repeated_crashes_fail_a_strategy_that_slows_down(name, strategy):
    assert main(["init", "--check", name, "-o", "raftfast.toml"]) == 0
    keep_only("repeated failovers")
    raftfast.check(save="b.json", trials=1000, strategy="uniform_ms")
    changed = partial(raftfast.check, against="b.json", trials=1000, allow_changed=True)
    assert changed(strategy="uniform_ms", seed=2).exit_code == 0
    assert changed(strategy=strategy).exit_code == 3


@pytest.mark.slow
def test_the_deaf_leader_gets_no_note_on_tcp(capsys):
    assert main(["init", "--check", "etcd", "-o", "raftfast.toml"]) == 0
    save = ["check", "--save", "b.json", "-n2", "-j1", "--verbose"]
    assert main(save) == 0
    assert "TCP" not in capsys.readouterr().err
    assert main([*save, "-p", "transport=tcp"]) == 0
    assert "TCP" in capsys.readouterr().err


def test_the_deaf_leader_has_the_longest_log():
    assert main(["init", "--check", "etcd", "-p", "log=[0,1,1,1,1]"]) == 0
    assert Checklist.load(None).entries[-1].scenario.cluster.leader == 1


@pytest.mark.parametrize("order", [1, -1])
def test_a_range_can_be_given_together_with_one_of_its_parts(order):
    options = ["-pelection=1000..2000", "-pelection.high=3000"][::order]
    assert main(["init", "etcd", *options]) == main(["init", "--check", "etcd", *options]) == 0
    for scenario in raftfast.Scenario.of("cluster.toml"), Checklist.load(None).entries[0].scenario:
        assert scenario.timeouts.election_ms == (1000, 3000)


@pytest.mark.parametrize("base", ["etcd", "base.toml", "etcd --check"])
def test_the_printed_command_loads_the_code_that_a_scenario_names(base, capsys):
    Path("base.toml").write_text(CLUSTER, "utf-8")
    Path("mine.py").write_text("def late(draw): return draw.uniform_ms", "utf-8")
    assert main(["init", *base.split(), "-p", "strategy=mine.py:late"]) == 0
    _, *arguments = capsys.readouterr().out.splitlines()[1].split()
    assert main([*arguments, "-n1"]) == 0


@pytest.mark.parametrize("duration", ["10s", "5min", "24h"])
def test_the_guards_do_not_inherit_the_few_trials_of_a_scenario(duration):
    keys = ["-p", "kind=steady", "-p", f"duration_ms={duration}", "-p", "trials=10"]
    assert main(["init", "--check", "etcd", *keys]) == 0
    check = tomllib.loads(Path("raftfast.toml").read_text("utf-8"))
    own, failover, *_ = check["scenario"]
    assert (own["trials"], failover["trials"], check["trials"]) == (10, 10_000, 1000)


def test_the_slow_disk_guard_ends_with_the_failover():
    Path("cluster.toml").write_text(f'{CLUSTER}stop.on = "duration"', "utf-8")
    assert guards("cluster.toml")["failover with slow disks"].stop.on == "leader"


@pytest.mark.slow
@pytest.mark.parametrize("name", ["openraft-0.9.9", "openraft", "consul-1.19", "mongodb", "etcd"])
@pytest.mark.parametrize("keys", ["", 'kind = "steady"\nduration_ms = 9000\nwrites_per_s = 5'])
def test_a_generated_check_does_not_warn_of_its_guards(name, keys, capsys):
    Path("cluster.toml").write_text(f'preset = "{name}"\n{keys}', "utf-8")
    assert main(["init", "--check", "cluster.toml", "-pwrites_block=nothing"]) == 0
    own, *added = Checklist.load(None).entries
    assert not own.is_guard and all(entry.is_guard for entry in added)
    assert main(["check", "--save", "b.json", "-n3", "-j1"]) == 0
    output = capsys.readouterr()
    assert "cluster.toml, " not in output.err
    assert "too long" not in output.out


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "new"),
    [
        pytest.param("trials = 10000", "latency_ms = 40", id="own-scenario"),
        pytest.param('under = "rejoin"', 'under = "rejoin"\nlatency_ms = 40', id="edited-guard"),
        pytest.param("failover with slow disks", "our disks", id="own-fault"),
    ],
)
def test_a_generated_check_warns_of_what_the_user_wrote(old, new):
    assert main(["init", "--check", "openraft-0.9.9", "-o", "raftfast.toml"]) == 0
    path = Path("raftfast.toml")
    path.write_text(path.read_text("utf-8").replace(old, new), "utf-8")
    with pytest.warns(raftfast.Notice, match="too long for this preset"):
        Checklist.load(None)
