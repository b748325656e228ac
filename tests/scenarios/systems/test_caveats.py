"""When a scenario gets a preset's note, and a warning about events that never happen."""

import re

import pytest

from raftfast import Scenario
from raftfast.scenarios import preset
from raftfast.scenarios.systems.caveats import CONDITIONS, late_events

START, CUT, STALL = "all servers start", "links are cut", "servers stall or are cut off"
EVENT = "scenario.event=[{at_ms=1,do=%s}]"


def scenario(overrides):
    return Scenario.from_dict({}, overrides=overrides.split())


@pytest.mark.parametrize(
    ("overrides", "changed"),
    [
        ("cluster.log=[2,2,2,2,2] timeouts.election_ms=[150,152] node.persistence=none", []),
        ("cluster.log=[2,2,2,2,1]", ["logs differ"]),
        ("timeouts.first_ms=9", [START]),
        ("timeouts.fast_forward_ms=9", [START]),
        ("protocol.priority=decay", ["servers have priorities"]),
        ("clients.lease=pd", ["clients are left out"]),
        (EVENT % "isolate,who=0", [CUT, STALL]),
        (EVENT % "block,from=0,to=1", [CUT, STALL]),
        (EVENT % "pause,who=0", [STALL]),
        (
            EVENT % "disk-stall,who=0,for_ms=1" + " scenario.writes_per_s=1",
            [STALL, "a disk stalls", "nobody writes"],
        ),
        ("scenario.kind=leader-crash", [START, "the leader crashes"]),
        (
            "stop.on=duration stop.duration_ms=9",
            ["a failover is timed", "the cluster keeps running"],
        ),
        (EVENT % "transfer", ["leadership is transferred"]),
        (EVENT % "crash,who=0", []),
        (EVENT % "crash,who=0" + " node.persistence=none", ["servers restart without state"]),
    ],
)
@pytest.mark.usefixtures("cold_start")
def test_each_caveat_condition_depends_only_on_its_own_keys(overrides, changed):
    baseline, other = scenario(""), scenario(overrides)
    assert [
        name for name, holds in CONDITIONS.items() if holds(baseline) != holds(other)
    ] == changed


def test_a_crash_that_may_spare_the_preferred_server_gets_a_note():
    crash = "scenario.kind=leader-crash protocol.priority=decay protocol.priorities=[1,2,7,7,3] "
    for more, which in (("", "chosen at random"), ("cluster.leader=4", "server 4")):
        (note,) = scenario(crash + more).caveats
        assert f"is {which}, although the priorities prefer server 2." in note
    for more in ("cluster.leader=3", "scenario.kind=steady", "protocol.priorities=[1,1,1,1,1]"):
        assert scenario(crash + more).caveats == []


@pytest.mark.parametrize(
    ("stop", "end_ms", "ending"),
    [
        ("stop.limit_ms=2001", None, None),
        ("stop.limit_ms=2000", None, "2 s; raise stop.limit_ms"),
        ("stop.on=duration stop.duration_ms=1500", None, "1.5 s; raise stop.duration_ms"),
        ("", 500, '0.5 s; set stop.on = "duration"'),
    ],
)
def test_an_event_is_late_if_its_earliest_time_is_not_before_the_end(stop, end_ms, ending):
    late = scenario("scenario.event=[{do=heal,every_ms=1e6},{do=heal,at_ms=[2000,9000]}] " + stop)
    start = "scenario.event[1] (heal) never happens: it begins at 2 s, but trials end by "
    assert [*late_events(late.scenario, late.stop, end_ms)] == ([start + ending] if ending else [])


@pytest.mark.parametrize(
    ("events", "more", "word"),
    [
        ("isolate,who=0,for_ms=5000", "", "assumes"),
        ("isolate,who=0,for_ms={exponential=2000}", "", "assumes"),
        ("partition,groups=[[0]]},{do=heal,at_ms=9000", "", "assumes"),
        ("partition,groups=[[0]]},{do=heal,at_ms=900", "", None),
        ("isolate,who=0,for_ms=2000", "", None),
        ("isolate,who=0", "", None),
        ("pause,who=0,for_ms=9000", "", None),
        ("isolate,who=0,for_ms=9000", "network.connection_timeout_ms=5000", None),
        ("block,from=0,to=1,one_way=true", "", "one-way"),
        ("heal", "network.link=[{from=0,to=1,one_way=true,loss=1}]", "one-way"),
        ("block,from=0,to=1,one_way=true,for_ms=9000", "network.transport=datagram", None),
    ],
)
def test_a_cut_gets_a_note_if_real_connections_may_differ(events, more, word):
    notes = scenario(f"network.transport=tcp {EVENT % events} {more}").caveats
    assert [word in note for note in notes] == ([True] if word else [])


def test_no_note_advises_the_preset_that_is_in_use():
    for name in preset.names():
        notes = " ".join(preset.describe(name).caveats.values())
        assert name not in re.findall(r"use the preset (\S*\w)", notes)


@pytest.mark.parametrize(
    ("name", "version"), [("tikv", "8.5.5"), ("k3s", "1.31.14"), ("rke2", "1.31.14")]
)
def test_an_upgrade_names_the_first_version_that_hands_over(name, version):
    note = Scenario.of(name, under="rolling-upgrade").note
    assert version in note
    assert "hands_over=false" in note
    assert not Scenario.of(name, hands_over=False, under="rolling-upgrade").note
