"""Settings: a system's own names for what its preset lets one set."""

from pathlib import Path
from typing import Any

import pytest

from raftfast.errors import InputError
from raftfast.runs.engine_config import engine_config
from raftfast.scenarios import preset
from raftfast.scenarios.scenario import Scenario
from raftfast.scenarios.systems import settings
from raftfast.sweeps.specs.axes import parse_list, parse_range
from raftfast.sweeps.specs.spec import Spec
from tests.support.command import ROOT, raftfast

WITH_SETTINGS = sorted({name for names in settings.known().values() for name in names})


def file(folder: Path, text: str, name: str = "cluster.toml") -> Path:
    path = folder / name
    path.write_text(text, encoding="utf-8")
    return path


@pytest.mark.parametrize("name", WITH_SETTINGS)
def test_the_keys_of_a_preset_agree_with_its_settings(name: str) -> None:
    """Settings with the values that the preset implies change nothing, and each has an effect."""
    scenario = Scenario.preset(name)
    declared = preset.load(name)["settings"]
    assert list(scenario.settings) == list(declared)
    same = scenario.replace(**scenario.settings)
    assert same.timeouts.candidate_range_ms == scenario.timeouts.candidate_range_ms
    candidate_ms = scenario.value("timeouts.candidate_ms")
    assert same.replace(**{"timeouts.candidate_ms": candidate_ms}) == scenario
    for setting, value in scenario.settings.items():
        other = next(
            filter(None, (_with(scenario, setting, int(x * value)) for x in (2, 0.5, 0.75)))
        )
        assert other is not None
        assert (other.timeouts, other.protocol) != (same.timeouts, same.protocol)


def _with(scenario: Scenario, setting: str, value: int) -> Scenario | None:
    """The scenario with another value of a setting, or None if that is refused."""
    try:
        return scenario.replace(**{setting: value})
    except InputError:
        return None


@pytest.mark.parametrize(
    ("name", "given", "expected"),
    [
        ("etcd-3.5", ["election-timeout=1250"], {"election_ms": (1200, 2400), "tick_ms": 100}),
        (
            "etcd-3.4",
            ["heartbeat-interval=150"],
            {"election_ms": (900, 1800), "tick_ms": 150, "heartbeat_ms": 150},
        ),
        (
            "etcd-3.5",
            ["heartbeat-interval=300", "settings.election-timeout=50000"],
            {"election_ms": (49_800, 99_600), "heartbeat_ms": 300},
        ),
        ("consul", ["raft_multiplier=1"], {"election_ms": (1000, 2000), "heartbeat_ms": 75}),
        ("nomad", ["raft_multiplier=3"], {"election_ms": (3000, 6000), "heartbeat_ms": 225}),
        ("vault", ["performance_multiplier=2"], {"election_ms": (2000, 4000)}),
        ("nomad-1.8", ["raft_multiplier=3"], {"election_ms": (3000, 6000), "heartbeat_ms": 225}),
        (
            "hashicorp-raft",
            ["HeartbeatTimeout=800"],
            {"election_ms": (800, 1600), "candidate_ms": (1000, 2000)},
        ),
        (
            "tikv",
            ["raft-base-tick-interval=500", "raft-heartbeat-ticks=3"],
            {"election_ms": (5000, 10_000), "tick_ms": 500, "heartbeat_ms": 1500},
        ),
        ("mongodb", ["electionTimeoutMillis=2001"], {"election_ms": (2001, 2301.15)}),
    ],
)
def test_a_setting_sets_the_keys_behind_it(
    name: str, given: list[str], expected: dict[str, Any]
) -> None:
    timeouts = Scenario.preset(name, given).timeouts
    assert {key: getattr(timeouts, key) for key in expected} == expected


def test_the_lease_follows_the_multiplier() -> None:
    assert Scenario.preset("consul", ["raft_multiplier=2"]).protocol.check_quorum_ms == 1000


@pytest.mark.parametrize(
    ("name", "given", "problem"),
    [
        (
            "etcd-3.5",
            ["election-timeout=499"],
            "-p: settings.election-timeout: value 499: must be at least 5 times "
            "heartbeat-interval (500)",
        ),
        (
            "etcd-3.5",
            ["heartbeat-interval=201"],
            "-p: settings.heartbeat-interval: value 201: election-timeout (1000) must be at least "
            "5 times heartbeat-interval (1005)",
        ),
        (
            "etcd-3.5",
            ["election-timeout=50001"],
            "-p: settings.election-timeout: value 50001: must be at most 50000",
        ),
        (
            "consul",
            ["raft_multiplier=11"],
            "-p: settings.raft_multiplier: value 11: must be at most 10",
        ),
        (
            "consul",
            ["raft_multiplier=0"],
            "-p: settings.raft_multiplier: value 0: must be a whole number from 1 to 1e9",
        ),
        (
            "consul",
            ["raft_multiplier=1.5"],
            "-p: settings.raft_multiplier: value 1.5: must be a whole number from 1 to 1e9",
        ),
        (
            "consul",
            ["raft_multiplier=true"],
            "-p: settings.raft_multiplier: value true: must be a whole number from 1 to 1e9, not "
            "true or false",
        ),
        (
            "hashicorp-raft",
            ["LeaderLeaseTimeout=1001"],
            "-p: settings.LeaderLeaseTimeout: value 1001: must be at most HeartbeatTimeout (1000)",
        ),
        (
            "dragonboat",
            ["ElectionRTT=4"],
            "-p: settings.ElectionRTT: value 4: must be above 2 times HeartbeatRTT (4)",
        ),
        (
            "etcd-3.5",
            ["elecion-timeout=1200"],
            "-p: elecion-timeout: unknown key; did you mean election-timeout?",
        ),
        (
            "etcd-3.5",
            ["settings.elecion-timeout=1200"],
            "-p: settings.elecion-timeout: value 1200: unknown key; did you mean election-timeout?",
        ),
        (
            "consul",
            ["election-timeout=1200"],
            "-p: settings.election-timeout: value 1200: this setting needs "
            "the preset etcd-3.4 or etcd-3.5; this preset has raft_multiplier; "
            "election=LOW..HIGH works with any preset",
        ),
        (
            "etcd-3.5",
            ["election-timeout=1200", "timeouts.election_ms=[1200, 2400]"],
            "-p: timeouts.election_ms: value [1200, 2400]: cannot be combined with "
            "election-timeout, which sets it",
        ),
        (
            "etcd-3.5",
            ["settings=1200"],
            "-p: settings: value 1200: must be a table, [settings], not a number",
        ),
    ],
)
def test_invalid_setting_values_are_rejected(name: str, given: list[str], problem: str) -> None:
    with pytest.raises(InputError) as error:
        Scenario.preset(name, given)
    assert str(error.value) == problem


def test_the_higher_layer_wins(tmp_path: Path) -> None:
    path = file(
        tmp_path,
        "preset = 'etcd-3.5'\n[settings]\nelection-timeout = 2000\n[timeouts]\nheartbeat_ms = 70",
    )
    scenario = Scenario.load(path)
    assert scenario.timeouts.election_ms == (2000, 4000)
    assert scenario.timeouts.heartbeat_ms == 70
    assert scenario.settings == {"election-timeout": 2000}

    by_key = Scenario.load(path, ["timeouts.election_ms=[300, 500]"])
    assert by_key.timeouts.election_ms == (300, 500)
    assert by_key.settings == {}

    by_setting = Scenario.load(path, ["heartbeat-interval=50"])
    assert by_setting.timeouts.heartbeat_ms == 50
    assert by_setting.timeouts.election_ms == (2000, 4000)
    assert Scenario.from_dict(by_setting.to_dict()) == by_setting


def test_an_explicit_key_survives_the_change_of_an_unrelated_setting(tmp_path: Path) -> None:
    """A changed heartbeat interval changes the ticks, but not a timeout given by its key."""
    path = file(tmp_path, "preset = 'etcd-3.5'\n[timeouts]\nelection_ms = [300, 500]")
    scenario = Scenario.load(path, ["heartbeat-interval=70"])
    assert scenario.timeouts.election_ms == (300, 500)
    assert scenario.timeouts.tick_ms == 70


def test_a_copied_preset_keeps_its_settings(tmp_path: Path) -> None:
    """What a setting implies is what the edited file says."""
    text = preset.text("etcd-3.5").replace(
        "election_ms = [1000, 2000]", "election_ms = [700, 1400]"
    )
    path = file(tmp_path, text)
    assert Scenario.load(path).settings == {"heartbeat-interval": 100, "election-timeout": 700}
    scenario = Scenario.load(path, ["heartbeat-interval=50"])
    assert scenario.timeouts.election_ms == (700, 1400)


@pytest.mark.parametrize(
    ("declaration", "problem"),
    [
        ("value = 3", "settings.x: must be a whole number from 1 to 1e9, or a declaration as in"),
        ("sets = { name = 1 }", 'settings.x.sets: value {"name": 1.0}: must be times of'),
        ("sets = { 'timeouts.tick_ms' = 0 }", 'settings.x.sets: value {"timeouts.tick_ms": 0.0}'),
        ("sets = { 'timeouts.tick_ms' = nan }", 'settings.x.sets: value {"timeouts.tick_ms": NaN}'),
        ("sets = {}", "settings.x.sets: value {}: must be times of [timeouts] or [protocol]"),
        (
            "sets = { 'timeouts.tick_ms' = 1 }\nunit = 'y'",
            "settings.x: refers to y, which must be declared above it",
        ),
        (
            "sets = { 'timeouts.tick_ms' = 1 }",
            "settings.x: takes its default from timeouts.tick_ms, so the same file must set",
        ),
    ],
)
def test_invalid_setting_declarations_are_rejected(
    tmp_path: Path, declaration: str, problem: str
) -> None:
    path = file(tmp_path, f"[settings.x]\n{declaration}")
    with pytest.raises(InputError) as error:
        Scenario.load(path, ["settings.x=3"])
    assert str(error.value).startswith(f"{path}: {problem}")


def test_settings_vary_in_a_sweep() -> None:
    """As axes of all kinds, in points, and next to keys; each value is a column."""
    spec = Spec.from_dict(
        {
            "base": {"preset": "etcd-3.5", "settings": {"heartbeat-interval": 50}},
            "sweep": {"election-timeout": {"start": 500, "stop": 2000, "num": 4}},
            "point": [
                {"heartbeat-interval": 100},
                {"settings": {"election-timeout": 600}},
                {"timeouts.election_ms": [700, 900]},
            ],
        }
    )
    assert spec.keys[:2] == ("election-timeout", "heartbeat-interval")
    values = [[*spec.effective_values(i).values()][:2] for i in range(spec.size)]
    assert values[:5] == [[500, 50], [1000, 50], [1500, 50], [2000, 50], [1000, 100]]
    assert values[6] == [None, 50]
    timeouts = [spec.scenario(i).timeouts.election_ms[0] for i in range(spec.size)]
    assert timeouts == [500, 1000, 1500, 2000, 1000, 600, 700]
    stored = Spec.from_resolved(spec.to_dict())
    assert stored.fingerprint() == spec.fingerprint()
    assert [stored.scenario(i) for i in range(5)] == [spec.scenario(i) for i in range(5)]


def test_settings_work_in_the_options_of_a_sweep() -> None:
    tables = {"base": {"preset": "etcd-3.5"}}
    axes = [parse_list("heartbeat-interval=50,100"), parse_range("election-timeout=600..800:200")]
    spec = Spec.from_dict(tables, axes=axes)
    assert spec.size == 4
    with pytest.raises(InputError, match="election-timeout varies, which sets this key"):
        Spec.from_dict(tables, overrides=["timeouts.election_ms=[1, 2]"], axes=axes)
    refused = Spec.from_dict(tables, axes=[parse_list("election-timeout=600,400")])
    with pytest.raises(InputError, match=r"-L: .* \(point 1: election-timeout = 400\)"):
        refused.validate()


def test_the_layer_of_a_key_is_part_of_the_fingerprint() -> None:
    """The same values give other results if a varying setting replaces them."""

    def spec(base: dict[str, Any]) -> Spec:
        return Spec.from_dict(
            {"base": {"preset": "etcd-3.5", **base}, "sweep": {"heartbeat-interval": [100, 150]}}
        )

    implied, by_key = spec({}), spec({"timeouts": {"election_ms": [1000, 2000]}})
    assert implied.scenario(0) == by_key.scenario(0)
    assert implied.scenario(1) != by_key.scenario(1)
    assert implied.fingerprint() != by_key.fingerprint()


def test_a_sweep_rejects_a_file_for_a_setting() -> None:
    sweep = {"election-timeout": [{"ping": "ping.txt"}]}
    tables = {"common_random_numbers": False, "base": {"preset": "etcd-3.5"}, "sweep": sweep}
    with pytest.raises(InputError, match=r"settings\.election-timeout: .* must be a whole number"):
        Spec.from_dict(tables).validate()


def test_the_offsets_of_a_setting_must_match_its_factors() -> None:
    key = "timeouts.election_ms"
    tables = {key: [150, 300], "settings": {"own": {"sets": {key: [1, 2]}, "plus": {key: 5}}}}
    with pytest.raises(InputError, match=r"settings\.own\.plus: .* as many numbers"):
        Scenario.from_dict(tables, overrides=["settings.own=200"])


def test_every_setting_is_documented() -> None:
    text = (ROOT / "docs/reference/scenarios.md").read_text(encoding="utf-8")
    assert [name for name in settings.known() if f"`{name}`" not in text] == []


def test_settings_are_formatted_in_the_syntax_of_their_system() -> None:
    declared = settings.declared
    values = {"election-timeout": 1200, "heartbeat-interval": 50}
    assert settings.text(declared("etcd-3.5"), values) == {
        "flags": "--heartbeat-interval=50 --election-timeout=1200",
        "environment": "ETCD_HEARTBEAT_INTERVAL=50\nETCD_ELECTION_TIMEOUT=1200",
    }
    assert settings.text(declared("tikv"), {"raft-base-tick-interval": 500}) == {
        "configuration": 'raft-base-tick-interval = "500ms"'
    }
    for name in WITH_SETTINGS:
        for setting in preset.load(name)["settings"]:
            texts = settings.text(declared(name), {setting: 987})
            assert texts and all("987" in text for text in texts.values())
    # A maximum follows the minimum.
    text = settings.text(declared("nuraft"), {"election_timeout_lower_bound_": 200})
    assert "with_election_timeout_upper(400)" in text["configuration"]


def test_names_can_have_dots(tmp_path: Path) -> None:
    name = "controller.quorum.fetch.timeout.ms"
    for line in (f"{name} = 5000", f'"{name}" = 5000'):
        scenario = Scenario.load(file(tmp_path, f"preset = 'kafka'\n[settings]\n{line}"))
        assert scenario.settings[name] == 5000
        assert engine_config(scenario).voting.check_quorum_ns[0] == 7500e6
    assert Scenario.preset("kafka", [f"{name}=4000"]).timeouts.election_ms == (4000, 4012)


def test_a_flag_of_the_real_system_suggests_the_override() -> None:
    result = raftfast("run", "--preset", "etcd-3.5", "--election-timeout=1200")
    assert "did you mean -p election-timeout=VALUE?" in result.stderr


def test_a_setting_scales_with_another_unless_it_is_given():
    def ends(**given):
        return Scenario.preset("pysyncobj").replace(**given).timeouts.election_ms

    assert ends(raftMinTimeout=801) == (801, 2803.5)
    assert ends(raftMaxTimeout=900) == (400, 900)
    assert ends(raftMinTimeout=1200, raftMaxTimeout=2000) == (1200, 2000)
    assert ends(raftMinTimeout=1200) == (1200, 4200)


@pytest.mark.parametrize(
    ("name", "setting", "second"),
    [
        ("ratis", "raft.server.rpc.timeout.min", "raft.server.rpc.timeout.max at 2 times"),
        ("pysyncobj", "raftMinTimeout", "raftMaxTimeout at 3.5 times"),
        ("nuraft", "election_timeout_lower_bound_", "with_election_timeout_upper(2 * T)"),
        ("openraft", "election_timeout_min", "election_timeout_max at 2 times"),
        ("openraft-0.9.9", "election_timeout_min", "election_timeout_max at 2 times"),
    ],
)
def test_a_note_names_the_second_setting_that_changes(name, setting, second):
    default = Scenario.preset(name)
    assert second in " ".join(default.replace(**{setting: 601}).caveats)
    assert second not in " ".join(default.caveats)
    assert default.replace(**{setting: default.value(setting)}).caveats == default.caveats


@pytest.mark.parametrize("override", ["raft.server.rpc.timeout.max=300", "election=250..300"])
def test_no_note_names_a_second_setting_that_the_user_overrides(override):
    scenario = Scenario.preset("ratis").overridden(["raft.server.rpc.timeout.min=250"])
    assert scenario.overridden([override]).caveats == []


@pytest.mark.parametrize(
    ("timeout_ms", "retry_ms"), [(15_000, 60_000), (5000, 20_000), (500, 4000)]
)
def test_redis_repeats_an_election_after_four_node_timeouts_and_at_least_4_s(timeout_ms, retry_ms):
    timeouts = Scenario.preset("redis-cluster", [f"cluster-node-timeout={timeout_ms}"]).timeouts
    assert timeouts.election_ms == (timeout_ms + 500, timeout_ms + 1000)
    assert timeouts.candidate_ms == (retry_ms + 500, retry_ms + 1000)
