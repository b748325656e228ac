"""A paused server's timer waits until the server resumes, even if the pause contains no tick."""

import pytest

import raftfast
from raftfast import Scenario
from raftfast.scenarios.diagnostics.corrections import behaviour_corrections

pytestmark = pytest.mark.filterwarnings("ignore::raftfast.Notice")


def pause(who, for_ms, **when):
    return {"do": "pause", "who": who, "for_ms": for_ms, **when}


SHORT_PAUSES = pause("random", 30, every_ms=40)
TIMERS_BETWEEN_TICKS = {
    "the late tick after another pause": (
        {"nodes": 1},
        [pause(0, 200, at_ms=0), pause(0, 70, at_ms=200)],
    ),
    "the late tick after a write": (
        {"nodes": 1, "writes_per_s": 20, "persist_ms": 60},
        [SHORT_PAUSES],
    ),
    "a follower's first timer": (
        {"nodes": 2, "election_ms": [200, 400]},
        [{"do": "crash", "who": "leader", "at_ms": 0}, SHORT_PAUSES],
    ),
}


@pytest.mark.parametrize("timer", TIMERS_BETWEEN_TICKS)
def test_no_timer_fires_during_a_pause(timer):
    keys, events = TIMERS_BETWEEN_TICKS[timer]
    scenario = Scenario.of("etcd", kind="steady", duration=600, event=events, **keys)
    late_timers = 0
    for trial in range(20):
        trace = raftfast.trace(scenario, trial).events
        times = [event.at_ms for event in trace]
        assert times == sorted(times)
        resumes = {event.at_ms for event in trace if event.event == "resume"}
        late_timers += sum(event.event == "timeout" and event.at_ms in resumes for event in trace)
    assert late_timers > 0


@pytest.mark.parametrize(
    ("preset", "do", "version", "metric", "is_corrected"),
    [
        ("etcd", "pause", "0.13.0", "digest", True),
        ("etcd", "pause", "0.14.0", "digest", False),
        ("etcd", "pause", "0.13.0", "unavailable_ms.mean", False),
        ("etcd", "isolate", "0.13.0", "digest", False),
        ("paper", "pause", "0.13.0", "digest", False),
    ],
)
def test_the_correction_explains_only_the_digests_of_paused_ticks(
    preset, do, version, metric, is_corrected
):
    scenario = Scenario.of(preset, kind="steady", event=[SHORT_PAUSES | {"do": do}])
    assert any(behaviour_corrections(scenario, version, metric)) == is_corrected
