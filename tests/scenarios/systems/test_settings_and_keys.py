"""A setting and the keys for the same thing give the same cluster, limits and notes."""

import pytest

from raftfast import InputError, Scenario
from raftfast.scenarios import preset
from raftfast.scenarios.systems import settings
from raftfast.scenarios.systems.problems import Severity

SETTINGS = [(system, name) for system in preset.names() for name in settings.declared(system)]
TIMEOUTS = {"timeouts.election_ms", "timeouts.candidate_ms"}
BESIDE_TIMEOUTS = [
    (system, name)
    for system, name in SETTINGS
    if TIMEOUTS.isdisjoint(settings.declared(system)[name].sets)
]
TICKS = [(system, name) for system, name in SETTINGS if name in ("election_tick", "ElectionRTT")]


def with_keys(system, values, replaced):
    """Return the scenario with these settings, but with keys in the place of the `replaced`."""
    scenario = Scenario.of(system, **values)
    given = {name: value for name, value in values.items() if name not in replaced}
    for name in replaced:
        setting = scenario.declared_settings[name]
        given |= {key: scenario.value(key) for key in (*setting.sets, *setting.defaults)}
    return Scenario.of(system, **given)


def refusals(scenario):
    return [found.clause for found in scenario._objections if found.severity == Severity.REFUSED]


@pytest.mark.parametrize(("system", "name"), SETTINGS)
def test_a_setting_can_be_given_as_its_keys_beside_the_other_settings(system, name):
    default = Scenario.preset(system)
    values = {other: round(2 * value) for other, value in default.settings.items()}
    by_settings = Scenario.of(system, **values)
    assert by_settings.settings == values
    declared = default.declared_settings
    own_keys = declared[name].sets.keys()
    # One source cannot give both a key and a setting for that key.
    overlapping = [other for other in values if not own_keys.isdisjoint(declared[other].sets)]
    for replaced in (overlapping, values):
        by_keys = with_keys(system, values, replaced)
        assert by_keys == by_settings
        assert by_keys._objections == by_settings._objections


@pytest.mark.parametrize(("system", "name"), SETTINGS)
def test_a_limit_applies_to_the_key_that_replaces_a_setting(system, name):
    default = Scenario.of(system, kind="cold-start")
    heartbeat = settings.heartbeat_setting(default.declared_settings)
    limits = default.declared_settings[name].limits
    for bound, factor, _ in (limit for limit in limits if limit[2] == heartbeat):
        lowest = round(factor * default.settings[heartbeat]) + (bound == "above")
        with pytest.raises(InputError, match=heartbeat):
            default.replace(**{name: lowest - 1})
        heartbeat_ms = default.timeouts.heartbeat_ms
        faster = default.replace(**{name: lowest - 1}, heartbeat_ms=heartbeat_ms / 2)
        assert not any(name in clause for clause in refusals(faster))
        slower = default.replace(**{name: lowest}, heartbeat_ms=2 * heartbeat_ms)
        assert any(name in clause for clause in refusals(slower))


@pytest.mark.parametrize(("system", "name"), BESIDE_TIMEOUTS)
def test_an_unchanged_setting_changes_nothing_beside_a_key(system, name):
    default = Scenario.preset(system)
    low_ms, high_ms = default.timeouts.election_ms
    for key in ({"election": [3 * low_ms, 3 * high_ms]}, {"election.low": 3 * low_ms}):
        by_key = Scenario.of(system, **key)
        both = Scenario.of(system, **key, **{name: round(default.settings[name])})
        assert both == by_key


@pytest.mark.parametrize("tick_ms", [10, 500])
@pytest.mark.parametrize(("system", "name"), TICKS)
def test_ticks_are_as_long_as_tick_ms(system, name, tick_ms):
    scenario = Scenario.of(system, tick_ms=tick_ms, **{name: 30})
    assert scenario.timeouts.election_ms == (30 * tick_ms, 60 * tick_ms)
    assert scenario.timeouts.heartbeat_ms == 2 * tick_ms
    assert scenario.settings[name] == 30
    assert refusals(scenario) == []


@pytest.mark.parametrize(("system", "name"), TICKS)
def test_tick_ms_alone_keeps_the_times_and_reports_no_false_setting(system, name):
    scenario = Scenario.of(system, tick_ms=50)
    assert scenario.timeouts.election_ms == Scenario.preset(system).timeouts.election_ms
    assert name not in scenario.settings


@pytest.mark.parametrize("system", ["openraft", "openraft-0.9.9"])
def test_the_maximum_of_openraft_sets_the_range_the_lease_and_the_wait(system):
    scenario = Scenario.of(system, election_timeout_min=1500, election_timeout_max=2500)
    assert scenario.timeouts.candidate_ms == (1500, 2500)
    assert scenario.timeouts.election_ms == (4000, 5000)
    assert (scenario.protocol.sticky, scenario.protocol.outdated_wait_ms) == (2500, 5000)
    assert scenario._objections == []
    with pytest.raises(InputError, match="must be above election_timeout_min"):
        Scenario.of(system, election_timeout_min=500, election_timeout_max=500)


@pytest.mark.parametrize("end", [{"election.width": 200}, {"election.high": 1200}])
@pytest.mark.parametrize(
    ("system", "name"),
    [
        ("ratis", "raft.server.rpc.timeout.min"),
        ("pysyncobj", "raftMinTimeout"),
        ("nuraft", "election_timeout_lower_bound_"),
    ],
)
def test_the_note_on_a_scaled_maximum_needs_that_maximum(system, name, end):
    assert "both in the real system" in Scenario.of(system, **{name: 1000}).note
    narrow = Scenario.of(system, **{name: 1000}, **end)
    assert narrow.timeouts.election_ms == (1000, 1200)
    assert "both in the real system" not in (narrow.note or "")
    assert max(narrow.settings.values()) <= 1200
