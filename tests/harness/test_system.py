"""System files and the arguments of `measure`, without starting anything."""

import re
import sys
from types import SimpleNamespace

import pytest

import raftfast
from raftfast.comparisons.failovers import Failover
from raftfast.harness import api, server, system
from raftfast.harness.system import System
from tests.support.command import raftfast as command
from tests.support.fake_system import write_system


@pytest.mark.parametrize(
    ("keys", "variables", "said"),
    [
        ({"leads": ""}, {}, "leads: missing; must be a regular expression"),
        ({"leads": "("}, {}, "must be a regular expression"),
        ({"follows": "x*"}, {}, "matches every line"),
        ({"setle_s": [1, 2]}, {}, "did you mean settle_s"),
        ({"settle_s": 2}, {}, "must be a range"),
        ({}, {"settle_s": "3..1"}, "must begin with the shorter time"),
        ({"limit_s": 0}, {}, "must be above 0"),
        ({"variables": {"port": 1}, "setup": "echo {port}"}, {}, "is reserved"),
        ({"setup": "echo {others}"}, {}, "peer: missing"),
        ({"time": "^(.+)", "probe": "cat role"}, {}, "applies to logs"),
        ({}, {"delay": 1}, "has no variable delay; did you mean delay_ms"),
        ({"variables": {"unused": 1}}, {}, r"no key uses \{unused\}"),
        ({"setup": "echo {prot}"}, {}, "did you mean port"),
        ({"setup": "echo {peers}"}, {}, "peer: missing"),
        ({"setup": "echo 'a"}, {}, "quotation mark"),
        ({"setup": "no-such-raft", "install": "make"}, {}, "was not found; install it with: make"),
        ({"files": {"../x": ""}}, {}, "within the server's folder"),
        ({"time": r"\d+"}, {}, "in parentheses"),
        ({"probe": "http://raft.invalid/"}, {}, "on loopback"),
        ({"probe": "http://127.0.0.1:{port}@raft.invalid/"}, {}, "on loopback"),
        ({"probe": "http://{host}/"}, {"host": "127.0.0.1.invalid"}, "on loopback"),
    ],
)
def test_a_wrong_file_is_rejected(tmp_path, keys, variables, said):
    with pytest.raises(raftfast.InputError, match=said):
        System.load(write_system(tmp_path, **keys), variables)


@pytest.mark.parametrize(
    ("words", "said"),
    [
        ("--servers 2", "at least 3"),
        ("--until decided", "needs two variants"),
        ("--band 2", "needs two variants"),
        ("--max-trials 9", "needs --until decided"),
        ("--stall-ms 1..2 --fault kill", "needs --fault pause"),
        ("-L habit=a", "at least two"),
        ("-p habit=a -L habit=a,b", "both set and varied"),
        ("-p habit", "must be NAME=VALUE"),
        ("-o fake.toml", "would overwrite"),
        ("-o no/t.csv", "its directory does not exist"),
        ("-L habit=a,b --servers 5 --clusters 31", "would start 310 servers"),
        ("--loss much", "must be a fraction"),
        ("--strict", "needs --check"),
        ("-p servers=5", "use --servers"),
    ],
)
def test_wrong_options_are_rejected(tmp_path, words, said):
    done = command("measure", write_system(tmp_path).name, *words.split(), cwd=tmp_path)
    assert (done.returncode, said in done.stderr) == (2, True), done.stderr


def test_one_message_names_every_wrong_key(tmp_path):
    path = tmp_path / "guess.toml"
    path.write_text('nodes = 3\ncommand = "raft {peers}"\nleader = "won"\nlimit_s = 0', "utf-8")
    said = "follows: missing.* peer: missing.* --servers.* mean leads.* above 0.* init --measure"
    with pytest.raises(raftfast.InputError, match=said) as caught:
        System.load(path, {})
    assert "leads: missing" not in str(caught.value)


def test_a_value_stays_one_word_and_a_path_becomes_absolute(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    loaded = System.load(write_system(tmp_path), {"habit": "a; rm {id}", "delay_ms": "./x"})
    assert loaded.arguments("command", lambda _: 7)[3:6] == ["7", str(tmp_path / "x"), "a; rm {id}"]


@pytest.mark.parametrize("name", system.names())
def test_a_built_in_system_says_how_to_install_it(name, tmp_path, monkeypatch):
    monkeypatch.setattr("raftfast.harness.system.search_path", lambda: "")
    monkeypatch.setattr(
        "raftfast.harness.processes.ProcessGroups.run", lambda *_: (False, "no module")
    )
    with pytest.raises(raftfast.InputError, match=r"install it with: (apt-get|pip) install"):
        raftfast.measure(name)


def test_the_template_has_every_key(tmp_path):
    assert command("init", "--measure", cwd=tmp_path).returncode == 0
    path = tmp_path / "system.toml"
    path.write_text(
        re.sub(r'(?m)^# (?=[\w"][\w."]* = |\[\w+\])', "", path.read_text("utf-8")), "utf-8"
    )
    keys = {*System.__dataclass_fields__} - {"source", "here", "write_ms"}
    assert {*re.findall(r"(?m)^\[?([a-z_]+)", path.read_text("utf-8"))} - {"binary"} == keys


def test_windows_is_rejected_in_one_line(monkeypatch):
    monkeypatch.setattr("raftfast.harness.api.os", type("os", (), {"name": "nt"}))
    with pytest.raises(raftfast.InputError, match="Windows is not supported"):
        raftfast.measure("etcd")


@pytest.mark.parametrize("words", ["run", "check", "sweep", "history", "compare paper"])
def test_no_other_command_runs_a_system_file(tmp_path, words):
    path = write_system(tmp_path, version="touch {here}/ran", setup="touch {here}/ran")
    assert command(*words.split(), path.name, cwd=tmp_path).returncode == 2
    assert not (tmp_path / "ran").exists()


def test_waits_take_units_and_a_variable_is_text(tmp_path):
    given = {"limit_s": "1500ms", "probe_ms": "0.25s", "settle_s": "0..1min", "habit": True}
    loaded = System.load(write_system(tmp_path, variables={"delay_ms": "./x"}), given)
    assert (loaded.limit_s, loaded.probe_ms, loaded.settle_s) == (1.5, 250, (0, 60))
    assert loaded.variables == {"delay_ms": str(tmp_path / "x"), "habit": "true"}


@pytest.mark.parametrize(
    "stamp", ["86400.250", "1970/01/02 00:00:00.250", "1970-01-02T02:00:00.250+02:00"]
)
def test_a_timestamp_in_a_log_is_moved_to_the_monotonic_clock(monkeypatch, stamp):
    monkeypatch.setattr(server, "time", SimpleNamespace(time=lambda: 86402, monotonic=lambda: 50))
    sighting = server.Sighting(None, "leads", 49, stamp)
    assert server.logged_time_s(re.compile("(.+)"), sighting) == 48.25
    with pytest.raises(ValueError, match="not the current time"):
        server.logged_time_s(re.compile("(.+)"), sighting._replace(at_s=79))


@pytest.mark.parametrize(
    ("options", "sizes", "looks"),
    [
        ({}, [50], 1),
        ({"until": "decided", "max_trials": 8}, [8], 1),
        ({"until": "decided", "max_trials": 70, "band": 1e-4}, [20, 40, 70], 3),
        ({"until": "decided", "trials": 30, "band": 0.5}, [30], 7),
    ],
)
def test_failovers_are_collected_until_the_verdict_is_clear(
    tmp_path, monkeypatch, options, sizes, looks
):
    collected = []

    def collect(session, size, *_):
        collected.append(size)
        session._rows = [[[Failover(100.0 + 7 * i % 20, at_s=-i) for i in range(size)]]] * 2
        return True

    monkeypatch.setattr(api.Session, "collect", collect)
    monkeypatch.setattr(api.Session, "start", lambda *_: None)
    monkeypatch.setattr(
        "raftfast.harness.session.ProcessGroups", lambda: SimpleNamespace(close=object)
    )
    _, new = raftfast.measure(
        write_system(tmp_path), vary={"limit_s": [3, 9]}, servers=5, **options
    )
    assert (collected, new.method.looks, new.method.servers) == (sizes, looks, 5)
    assert (new.name, new.limit_s, new.method.fault) == ("limit_s=9", 9, "kill")
    assert [row.at_s for row in new.failovers] == [*range(1 - sizes[-1], 1)]


def test_a_relative_path_to_a_folder_becomes_absolute(tmp_path, monkeypatch):
    (tmp_path / "base/src").mkdir(parents=True)
    monkeypatch.chdir(tmp_path)
    loaded = System.load(write_system(tmp_path), {"habit": "base/src"})
    assert loaded.variables["habit"] == str(tmp_path / "base/src")


@pytest.mark.parametrize("given", [{}, {"pre-vote": False}])
def test_etcd_inherits_no_settings_and_gets_pre_vote_only_if_it_is_set(monkeypatch, given):
    for name in ("ETCD_WAL_DIR", "ETCD_PRE_VOTE"):
        monkeypatch.setenv(name, "true")
    every = server.command_environment(
        System.load("etcd", {"binary": sys.executable, **given}), str
    )
    etcd_variables = {name: value for name, value in every.items() if name.startswith("ETCD_")}
    assert etcd_variables == ({"ETCD_PRE_VOTE": "false"} if given else {})


@pytest.mark.parametrize(
    ("words", "said"),
    [
        ("--for 8", "with a unit"),
        ("--fault start --for 1s", "cannot be combined"),
        ("--fault cut --who follower", "needs --fault kill"),
        ("--loss 5", "below 1"),
        ("--latency-ms 1 --servers 27", "from 2 to 26"),
        ("--check", "needs two variants"),
        ("-L hold_ms=1,2", "the same for all"),
    ],
)
def test_an_impossible_experiment_is_rejected(tmp_path, words, said):
    done = command("measure", str(write_system(tmp_path)), *words.split())
    assert (done.returncode, said in done.stderr) == (2, True), done.stderr


@pytest.mark.parametrize(("name", "value"), [("who", "all"), ("thresholds", "p50<=1s")])
def test_wrong_arguments_are_rejected(tmp_path, name, value):
    with pytest.raises(raftfast.InputError, match=f"^{name}: "):
        raftfast.measure(write_system(tmp_path), vary={"delay_ms": [5, 6]}, **{name: value})
