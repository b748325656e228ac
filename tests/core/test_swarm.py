"""The simulator holds its laws in random scenarios from all presets and all keys of the schema.

conftest.py asserts the safety of every run, and an internal error fails a test by itself.
"""

import fnmatch
from types import SimpleNamespace

import numpy as np
import pytest

import raftfast
from raftfast.core.constants import ON_NEW_TERM
from raftfast.runs.engine_config import engine_config
from raftfast.scenarios import preset, schema
from raftfast.scenarios.faults import fault_events
from tests.support import shortcuts
from tests.support.examples import seeds
from tests.support.safety import is_unsafe_on_purpose
from tests.support.scenarios import EVENTS, FREE_KEYS, SHAPES, WITHOUT_EFFECT, Draft, load

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore::raftfast.Notice")]

MESSAGES = 50_000
"""The work for each scenario. A limit on its time would not be repeatable."""


def run(scenario, trials):
    return SimpleNamespace(**raftfast.run(scenario, trials, jobs=1).samples)


def assert_consistent_metrics(scenario, found):
    """The comparisons state what is wrong, so that a missing value never fails."""
    cluster = scenario.cluster
    ineligible = cluster.down + cluster.witnesses + cluster.learners
    assert not any(found.longest_outage_ms > found.unavailable_ms)
    assert not any(found.unavailable_ms > scenario.stop.horizon_ms + 1e-6)
    assert not any(np.isnan(found.unavailable_ms + found.split_terms))  # They would be negative.
    assert not any(found.split_terms > found.terms)
    assert not any(found.terms > found.campaigns)
    assert not any(found.leader_changes > found.campaigns)
    assert not any(found.needless_campaigns > found.campaigns + found.pre_campaigns)
    assert not any(found.lost > found.messages)
    assert not any((found.detect_ms > found.election_ms) & (found.election_ms > 0))
    assert not any(np.fmin(found.followed_ms, found.committed_ms) < found.election_ms)
    assert not any((found.censored > 0) != np.isnan(found.election_ms))
    assert not any((found.leaseless_ms > 0) & (found.lost_leases == 0))
    assert not np.isin([found.leader, found.last_winner], ineligible).any()


def recovers(keys, trials):
    """Whether a leader works without a break, long after every fault has been repaired."""
    scenario = load(keys)
    repair_ms = scenario.stop.duration_ms
    servers = list(scenario.cluster.running)
    repairs = [{"do": "heal"}, {"do": "restart", "who": servers}, {"do": "resume", "who": servers}]
    events = keys.get(EVENTS, []) + [repair | {"at_ms": repair_ms} for repair in repairs]

    def unavailable_ms(until_ms):
        longer = {EVENTS: events, "stop.duration_ms": until_ms, "stop.limit_ms": until_ms}
        return run(load(keys | longer), trials).unavailable_ms

    settled_ms = 12 * repair_ms + 5000  # TCP and backoffs may wait for a long time.
    return all(unavailable_ms(settled_ms) == unavailable_ms(settled_ms + 3 * repair_ms))


def may_never_recover(scenario):
    """Whether the scenario is unsafe, or a server with an outdated log can prevent all elections.

    If each new term restarts the timers, such a server only needs to have the shortest timeouts.
    """
    config = engine_config(scenario)
    timeouts = scenario.timeouts
    restarts_timers = (config.timers.redraw_on | config.timers.restart_on) & ON_NEW_TERM
    may_be_faster = timeouts.formula or timeouts.candidate_ms or timeouts.server
    can_disrupt = scenario.protocol.pre_vote == "off" and restarts_timers and may_be_faster
    return can_disrupt or is_unsafe_on_purpose(config)


def assert_recovery(keys, trials):
    """A cluster must recover if it elects and keeps a leader without faults."""
    if recovers(keys, trials):
        return
    healthy = keys | {EVENTS: []}
    cold = healthy | {"scenario.kind": "cold-start"}
    assert not (recovers(healthy, 10 * trials) and recovers(cold, 10 * trials))


def assert_laws(draft):
    scenario = draft.scenario
    try:
        first = run(scenario, 1)
        assert_consistent_metrics(scenario, first)
        trials = int(MESSAGES / (first.messages[0] + 100))
        if trials == 0:
            return
        assert_consistent_metrics(scenario, run(scenario, trials))
        shortcuts.assert_shortcuts_change_nothing(scenario, 1 + trials // 10)
        if draft.shape == "recovery" and not may_never_recover(scenario):
            assert_recovery(draft.keys, 2 + trials // 50)
    except Exception as error:
        error.add_note(scenario.to_short_toml())
        raise


@pytest.mark.parametrize("name", preset.names())
def test_each_preset_holds_the_laws(name, both):
    for seed in seeds(1):
        for shape in SHAPES:
            assert_laws(Draft(f"{seed} {name} {shape}", shape, {"preset": name}))


@pytest.mark.parametrize("key", fnmatch.filter(schema.KEYS, "protocol.*_ms"))
def test_the_laws_hold_if_leaders_fail_while_a_timer_runs(key, both):
    for seed in seeds(20):
        assert_laws(Draft(f"{seed} {key}", "leader_faults", wanted=[key]))


@pytest.mark.parametrize("key", FREE_KEYS)
def test_each_key_can_be_drawn_and_holds_the_laws(key, both):
    for seed in seeds(1):
        drafts = (Draft(f"{seed} {key} {attempt}", wanted=[key]) for attempt in range(300))
        draft = next((draft for draft in drafts if key in draft.keys), None)
        assert draft, f"raftfast refuses every value that Draft.value draws for {key}"
        assert_laws(draft)


def test_the_other_keys_and_all_events_are_drawn():
    drafts = [Draft(seed, "any_faults") for seed in range(60)]
    drawn = {key for draft in drafts for key in draft.keys}
    events = [event for draft in drafts for event in draft.keys.get(EVENTS, [])]
    assert set(schema.KEYS) - drawn - set(FREE_KEYS) == WITHOUT_EFFECT
    assert {event["do"] for event in events} == set(fault_events._KEYS)
    assert {field for event in events for field in event} == set(schema.RECORD_KEYS[EVENTS])
