"""What each server knows during a trace, against what the timeline and the outcome say."""

import pytest

import raftfast
from raftfast.runs.traces.timeline import ServerState, server_states, timeline
from raftfast.runs.traces.trace import trace


@pytest.mark.sampled
@pytest.mark.parametrize("kind", ["leader-crash", "rolling-restart", "flaky-link"])
def test_the_final_server_states_match_the_timeline(kind: str) -> None:
    scenario = raftfast.Scenario.preset("etcd-3.5").under(kind)
    transcript = trace(scenario, 3)
    *_, (last, states) = server_states(transcript)
    shown = timeline(transcript)
    roles = {one.server: one.state for one in shown.roles}
    assert [state.role for state in states] == [roles[i] for i in range(len(states))]
    assert transcript.final_leader is not None
    leader, term = transcript.final_leader
    assert (states[leader].role, states[leader].term) == ("leader", term)
    assert all(state.term <= term or state.role != "leader" for state in states)
    for i, state in enumerate(states):
        running = [one for one in shown.timers if one.server == i and one.to_ms > last.at_ms]
        assert state.expires_ms == (running[0].expires_ms if running else None)


def test_a_vote_lasts_for_a_term() -> None:
    transcript = trace(raftfast.Scenario.from_dict({}), 0)
    for event, states in server_states(transcript):
        if event.event in ("vote", "adopt"):
            assert event.server is not None
            state = states[event.server]
            assert (state.term, state.vote) == (event.term, event.peer)


def test_a_row_shows_a_vote_for_server_0_and_the_time_that_is_left() -> None:
    state = ServerState("follower", 3, 0, 1500)
    assert state.cells(2, 300) == ["S2", "follower", "3", "S0", "1,200 ms"]
    assert state.cells(2, 1600)[-1] == "0 ms"
