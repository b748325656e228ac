"""A word means one thing, and no word is ignored."""

import json
import shlex
from functools import partial
from pathlib import Path

import click
import pytest

import raftfast
from raftfast import InputError, Notice, Scenario, Spec
from raftfast.cli import raftfast as commands, repetitions
from raftfast.scenarios import preset
from raftfast.scenarios.systems import settings
from raftfast.sweeps.specs.axes import read_axes
from tests.support.command import raftfast as command

sweep = partial(raftfast.sweep, n=20, executor="threads", jobs=1)
FILES = ["before.csv", "after.csv"]


@pytest.fixture(autouse=True)
def _here(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("COLUMNS", "80")
    for name, factor in zip(FILES, (1, 3), strict=True):
        rows = (f"{factor * ms},{ms},h{ms % 2},z{ms % 3}" for ms in range(200, 260))
        Path(name).write_text("\n".join(["slow_ms,same_ms,host,zone", *rows]), encoding="utf-8")


def shell(line):
    return command(*shlex.split(line), cwd=Path.cwd())


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "values", "key", "second"),
    [
        ("election", "150..300,300..600", "timeouts.election_ms", [300, 600]),
        ("election_ms", "150..300,300..600", "timeouts.election_ms", [300, 600]),
        ("leader", "0,2", "cluster.leader", 2),
    ],
)
def test_a_swept_name_means_its_key(name, values, key, second):
    shell(f"sweep leader-crash -L {name}={values} -n20 -o r.db --executor threads")
    where = f"{name}={values.partition(',')[2]}"
    printed = shell(f"export r.db -c {name} --where {where} --json").stdout
    assert json.loads(printed) == [{key: second}]
    with raftfast.SweepResult.open("r.db") as points:
        assert points[name][1] == points.top(per=name)[1][name] == second


def test_a_measurement_keeps_its_full_name_unless_that_name_was_swept():
    with sweep(vary={"election": ["150..300", "300..600"]}) as points:
        assert points.column("election_ms") == "election_ms.mean"
        assert points.sort_column("election") == "election_ms.mean"
        with pytest.raises(InputError, match=r"election_ms\.low.*election_ms\.mean"):
            points.top(where="election>=300")


@pytest.mark.slow
@pytest.mark.parametrize("name", commands.list_commands(None))
def test_every_repeated_option_uses_both_values_or_is_reported(name):
    called = commands.get_command(None, name)
    for param in called.params:
        if not isinstance(param, click.Option) or param.is_flag or param.multiple:
            continue
        first, last = param.opts[0], param.opts[-1]
        assert not [*repetitions.warnings(called, [first, "1", last, "1"])]
        if (name, first) == ("check", "--against"):
            assert "given twice" in shell("check --against a --against b -q").stderr
        elif (name, first) not in (("check", "--column"), ("check", "--per")):
            (warning,) = repetitions.warnings(called, [first, "1", last, "2"])
            assert warning.startswith(f"only the last {first} counts")


def test_a_repeated_key_is_reported():
    with pytest.warns(Notice, match="nodes has no effect"):
        raftfast.run(n=1, nodes=3, servers=5)
    with pytest.warns(Notice, match="'etcd' has no effect"):
        raftfast.sweep("etcd", preset="paper", loss=[0], n=1, executor="threads").close()
    assert "last -p cluster.nodes counts" in shell("run -n1 -p nodes=3 -p servers=5").stderr


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("start", "option", "bad", "good"),
    [
        ("--measured after.csv --against before.csv", "--column", "slow_ms", "same_ms"),
        ("paper -n50 --threshold 'mean<=100'", "--scenario", "site-loss", "slow-member"),
        ("paper -n50 --threshold 'mean<=900'", "--strategy", "'9*uniform_ms'", "uniform"),
    ],
)
def test_a_gate_uses_both_values_of_a_repeated_option(start, option, bad, good):
    for values, code in {(bad, good): 3, (good, bad): 3, (good, good): 0}.items():
        done = shell(f"check {start} {option} {values[0]} {option} {values[1]}")
        assert (done.returncode, "only the last" in done.stderr) == (code, False)


@pytest.mark.parametrize("words", ["--column slow_ms", "--per host --per zone"])
def test_the_next_command_keeps_every_value(words):
    saved = shell(f"check --measured after.csv {words} --column same_ms --save b.json").stdout
    line = saved.replace("\\\n", "").rpartition("raftfast ")[2].partition("\n")[0]
    assert ("--against" in line, shell(line).returncode) == (True, 0)


def test_every_setting_can_be_swept_under_its_own_name():
    for name in settings.known():
        assert read_axes({name: [1, 2]}, [], None)


def test_a_gate_groups_by_each_column_of_per():
    line = "check --measured after.csv --against before.csv --column same_ms --per host --per zone"
    assert "host=h1, zone=z2" in shell(f"{line} --verbose").stdout


def test_a_fault_from_the_command_line_replaces_the_fault_of_an_entry():
    entry = "name = 'x'\nkind = 'steady'\nduration = 900\nevent = [{ do = 'heal', at_ms = 1 }]"
    Path("raftfast.toml").write_text(f"[[scenario]]\n{entry}", encoding="utf-8")
    raftfast.check(under="rejoin", n=5, save="b.json")
    assert raftfast.run("rejoin", 5).digest in Path("b.json").read_text(encoding="utf-8")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("function", "arguments"),
    [
        pytest.param(
            partial(raftfast.compare, *FILES, column="same_ms"),
            {"until": "decided", "trials": 5, "seed": 0, "stalls": "own"},
            id="compare-files",
        ),
        pytest.param(
            partial(raftfast.compare, "paper", "nats", n=5),
            {"max_trials": 9},
            id="compare-presets",
        ),
        pytest.param(
            partial(raftfast.check, measured=[1, 2], thresholds="mean<=5"),
            {"trials": 5, "seed": 2, "allow_changed": True, "allow_missing": True},
            id="check-measured",
        ),
        pytest.param(
            partial(sweep, vary={"nodes": [3]}),
            {"stable_ms": 5},
            id="sweep",
        ),
        pytest.param(partial(raftfast.run, n=5), {"stable_ms": 5}, id="run"),
        pytest.param(raftfast.trace, {"stable_ms": 5}, id="trace"),
        pytest.param(
            partial(raftfast.check, "paper", n=5, thresholds="mean<=5s"),
            {"stable_ms": 5},
            id="check-preset",
        ),
    ],
)
def test_an_argument_without_effect_gets_a_warning(function, arguments):
    for name, value in arguments.items():
        with pytest.warns(Notice, match=f"{name}.* has no effect"):
            function(**{name: value})


def test_a_warning_names_the_side_on_which_a_key_has_no_effect():
    done = shell("compare paper --strategy escape -p escape_ms=40 -n5")
    assert "in paper only: -p: timeouts.escape_ms" in done.stderr


def test_a_name_is_looked_up_among_the_settings_of_the_preset_first():
    for name in preset.names():
        for setting, value in Scenario.preset(name).settings.items():
            scenario = Scenario.of(name, **{setting.replace("-", "_"): int(value)})
            assert scenario.given_settings == {setting: int(value)}


def test_ratis_has_a_setting_for_the_maximum_timeout():
    ends = {"raft.server.rpc.timeout.min": 5000, "raft.server.rpc.timeout.max": 5200}
    assert Scenario.of("ratis", **ends).timeouts.election_ms == (5000, 5200)
    timeouts = Scenario.of("ratis", heartbeat=20, **{"raft.server.rpc.timeout.max": 200}).timeouts
    assert (timeouts.election_ms, timeouts.heartbeat_ms) == ((150, 200), 20)
    with pytest.raises(InputError, match=r"election\.high"):
        Scenario.of("nuraft", election_timeout_max=900)


@pytest.mark.slow
def test_the_valid_points_of_a_grid_run_and_the_others_are_named():
    done = shell("sweep etcd -L election-timeout=500,2000 -L heartbeat-interval=100,500 -n5 -j1")
    assert (done.returncode, done.stderr.count("skipped 2 points, because")) == (0, 1)
    with pytest.warns(Notice, match="skipped 2 points"):
        points = sweep("etcd", election_timeout=[500, 2000], heartbeat_interval=[100, 500])
    assert points["heartbeat_interval"].tolist() == [100, 100]
    for axes in ("nodes=0,3 -L loss=0,2", "election-timeout=500,900 -L heartbeat-interval=300,500"):
        assert shell(f"sweep etcd -L {axes}").returncode == 2


@pytest.mark.parametrize("axis", [{"election": [[12, 24], [30, 90]]}, {"election.low": [12, 30]}])
def test_the_heartbeat_can_follow_the_timeout(axis):
    with pytest.raises(InputError, match=r"heartbeat=election\.low/3"):
        sweep("leader-crash", vary=axis)
    spec = Spec.from_dict({"sweep": axis}, overrides=["heartbeat=election.low/3"])
    assert [spec.simulated(i).timeouts.heartbeat_ms for i in range(2)] == [4, 10]


@pytest.mark.slow
def test_a_small_sweep_and_top_print_a_row_for_each_point():
    metrics = "p50,p90,over_200ms,terms.mean,contested_first_term"
    line = f"sweep -P nodes=1..8 -P election.low=150..350:50 -n20 -j1 -o r.db --metrics {metrics}"
    parts = [part.splitlines() for part in shell(line).stdout.split("\n\n")[-3:-1]]
    headings = " ".join(" ".join(part[:2]) for part in parts).split()
    assert {"p50", "p90", "over_200ms", "first_term"} <= {*headings}
    points = [[str(nodes), str(low)] for nodes in range(1, 9) for low in range(150, 351, 50)]
    for part in parts:
        assert [row.split()[:2] for row in part[2:42]] == points
    assert "election_ms.over_200ms" in shell(f"{line} --format csv").stdout
    assert len(json.loads(shell(f"{line} --json").stdout)["rows"]) == 40
    for count in (4, 9, 40):
        assert shell(f"top r.db -n {count} -c {metrics}").stdout.count(" %") >= 2 * count
