"""What a user's rules see, and what their actions do."""

from itertools import pairwise, product

import numpy as np
import pytest

import raftfast
from raftfast import Rules, Scenario, backend
from raftfast.runs.engine_config import engine_config
from raftfast.runs.worker import Worker
from raftfast.scenarios import preset
from raftfast.statistics.columns import COLUMNS
from tests.support import rules
from tests.support.examples import SEED, examples, seeds

HARD = {
    "kind": "cold-start",
    "election_ms": [150, 200],
    "latency": {"uniform": [5, 40]},
    "loss": 0.1,
    "duplicate": 0.1,
    "cluster.log": [1, 1, 2, 2, 2],
    "priorities": [50, 40, 30, 20, 10],
}


def rows(scenario, trials=20, engine=backend, **keys):
    """The raw results of some trials, by column."""
    scenario = Scenario.of(scenario, **keys)
    values, _ = Worker(engine_config(scenario), engine).run(scenario.seed, 0, trials)
    return dict(zip(COLUMNS, values.tolist(), strict=True))


@pytest.mark.parametrize("pre_vote", ["off", "on"])
@pytest.mark.parametrize(
    ("rule", "option"),
    [
        (rules.TieBreak, {"priority": "tie-break"}),
        (rules.LastIsWitness, {"witnesses": [4]}),
        (rules.WaitForAll, {"wait_for": "all"}),
        (rules.WaitForHigher, {"wait_for": "higher"}),
        (rules.FollowerOnRejection, {"on_rejection": "follower"}),
        (rules.NoRepeatedVote, {"quirks": ["no-repeated-vote"]}),
        (rules.RefuseNewTerm, {"quirks": ["refuse-new-term"]}),
        (rules.DecayingTarget, {"priority": "decay-fixed"}),
    ],
    ids=lambda value: getattr(value, "__name__", ""),
)
@pytest.mark.sampled
def test_a_built_in_option_as_a_rule_gives_the_same_results(rule, option, pre_vote):
    baseline = Scenario.of("paper", **HARD, pre_vote=pre_vote, seed=SEED)
    trials = examples(60)
    built_in = rows(baseline, trials, **option)
    assert rows(baseline, trials, strategy=rule) == built_in
    assert rows(baseline, trials) != built_in


@pytest.mark.filterwarnings("ignore:Empty overrides no method")
@pytest.mark.sampled
@pytest.mark.parametrize("name", preset.names())
def test_empty_rules_change_nothing(name):
    scenario = Scenario.preset(name)
    assert rows(scenario, strategy=rules.Empty) == rows(scenario)
    faulty = rules.with_random_actions(name, SEED).with_strategy(rules.Empty)
    assert rows(faulty, 2) == rows(faulty.replace(**{"timeouts.strategy": None}), 2)


@pytest.mark.sampled
@pytest.mark.parametrize("name", preset.names()[::4])
def test_both_backends_agree(name, both):
    scenario = rules.with_random_actions(name, SEED)
    interpreted, compiled = (rows(scenario, 1, engine) for engine in both)
    assert interpreted == compiled


@pytest.mark.slow
def test_random_actions_under_random_faults_are_safe():
    durable = [name for name in preset.names() if Scenario.preset(name).node.persistence != "none"]
    leader_changes = []
    for name, seed in product(durable, seeds(2)):
        results = rows(rules.with_random_actions(name, seed), 24)
        assert not any(results["violations"]), (name, seed)
        leader_changes += results["leader_changes"]
    assert np.count_nonzero(leader_changes) > len(leader_changes) / 5


# Bugs of real systems.

NEW_TERM = ["contact", "vote-granted", "new-term", "candidate-step-down"]
THREE = {"nodes": 3, "kind": "cold-start", "cluster.log": [1, 1, 2], "limit_ms": 10_000}
SLOW_FAVOURITES = {
    **THREE,
    "preset": "nuraft",
    "priorities": [100, 100, 90],
    "timeouts.server": [{"id": server, "election_ms": [20_000, 30_000]} for server in (0, 1)],
    "redraw_on": NEW_TERM,
}
# Server 0 passes the pre-vote with the help of server 1, which crashes before the real vote.
LOST_SUPPORTER = {
    **THREE,
    "pre_vote": "log",
    "latency": 5,
    "election_ms": [200, 400],
    "timeouts.server": [{"id": 0, "election_ms": 150, "candidate_ms": [200, 400]}],
    "event": [{"do": "crash", "who": 1, "at_ms": 162}],
}
HASTY_CANDIDATE = {
    **LOST_SUPPORTER,
    "timeouts.server": [{"id": 0, "election_ms": 150, "candidate_ms": [150, 190]}],
    "redraw_on": NEW_TERM,
}


@pytest.mark.parametrize(
    ("rule", "keys"),
    [
        (rules.VotersCheckTarget, SLOW_FAVOURITES),
        (rules.StubbornCandidate, LOST_SUPPORTER),
        (rules.EndlessRetries, HASTY_CANDIDATE),
    ],
    ids=["nuraft", "rabbitmq-ra", "camunda"],
)
def test_a_bug_leaves_no_leader_and_its_fix_elects_the_longest_log(rule, keys):
    buggy = Scenario.of({}, **keys, strategy=rule)
    assert rows(buggy, 5)["censored"] == [1] * 5
    assert rows(buggy, 5, parameters={"is_fixed": 1})["leader"] == [2] * 5


def test_a_priority_veto_deadlocks_with_the_veto_of_a_longer_log():
    baseline = Scenario.of({}, **THREE, down=[1])
    assert rows(baseline, 5)["leader"] == [2] * 5
    assert rows(baseline, 5, strategy=rules.PriorityVeto)["censored"] == [1] * 5


def test_only_an_empty_log_is_zero():
    away = [{"do": "crash", "who": 0, "at_ms": 0, "for_ms": 2000}]
    baseline = Scenario.of({}, **{**THREE, "cluster.log": [2, 0, 1]}, event=away)
    assert rows(baseline, 5)["leader"] == [2] * 5
    careful = baseline.with_strategy(rules.DistrustEmptyLogs)
    assert rows(careful, 5)["leader"] == [0] * 5
    for log in ("equal", "distinct", [5, 5, 7]):
        assert max(rows(careful, 5, log=log)["election_ms"]) < 2000e6


# Notes, state and timers.


@pytest.mark.parametrize("keys", [{"duplicate": 0.2}, {"transport": "tcp"}, {"repoll_ms": 30}])
def test_a_note_stays_with_its_message_although_later_messages_overtake_it(keys):
    received = []

    class Stamps(Rules):
        def on_timeout(self, me):
            me.attach(("pre-vote", me.id, me.term + 1))

        def on_request(self, me, request):
            kind = "pre-vote" if request.pre_vote else "vote"
            assert request.note == (kind, request.sender, request.term)
            me.attach((request.sender, request.pre_vote, me.now_ms))

        def on_response(self, me, response):
            assert response.note[:2] == (me.id, response.pre_vote)
            received.append((me.id, response.sender, response.note[2]))
            if response.pre_vote and len(me.granted) == 3:
                me.attach(("vote", me.id, me.term + 1))

    slow = {"latency": {"uniform": [1, 400]}, "loss": 0.1, "persist_ms": 5, "limit_ms": 3000}
    rows("paper", 10, pre_vote="log", strategy=Stamps, **slow, **keys)
    assert len(received) > 50


def test_a_note_is_a_copy():
    class Meddling(Rules):
        def on_timeout(self, me):
            note = ["sent"]
            me.attach(note)
            note.append("changed by the sender")

        def on_request(self, me, request):
            assert request.note == ["sent"]
            request.note.append("changed by a voter")

    assert not any(rows("paper", 2, strategy=Meddling)["censored"])


def test_timeouts_and_rules_share_an_instance_that_a_crash_discards():
    class Counting(Rules):
        timeouts = 0

        def timeout_ms(self, draw):
            return 200 + 100 * self.timeouts

        def on_timeout(self, me):
            self.timeouts += 1
            me.ignore()

    crash = [{"do": "crash", "who": 0, "at_ms": 600, "for_ms": 400}]
    keys = {"kind": "cold-start", "event": crash, "limit_ms": 1600}
    events = raftfast.trace("paper", strategy=Counting, **keys).events
    times_ms = [event.at_ms for event in events if (event.event, event.server) == ("timeout", 0)]
    assert times_ms == [200, 500, 1200, 1500]


class Hurrying(Rules):
    def on_timeout(self, me):
        me.ignore()
        me.set_timer(130)


@pytest.mark.parametrize(
    ("keys", "gap_ms"), [({}, 130), ({"tick_ms": 25}, 150), ({"timeouts.scale": 2}, 260)]
)
def test_a_timer_follows_the_ticks_and_the_scale(keys, gap_ms):
    keys = {"kind": "cold-start", "limit_ms": 2000, **keys}
    events = raftfast.trace("paper", strategy=Hurrying, **keys).events
    times_ms = [event.at_ms for event in events if (event.event, event.server) == ("timeout", 0)]
    assert np.diff(times_ms[:4]) == pytest.approx([gap_ms] * 3)


@pytest.mark.parametrize("timer", ["redraw", "keep", "jitter", "poll", "poll-own-draw"])
def test_a_timer_that_a_voter_sets_expires_although_it_has_just_voted(timer):
    class Impatient(Rules):
        def on_request(self, me, request):
            if me.id == 1 and request.term == 1:
                me.set_timer(1)

    first = [{"id": 0, "election_ms": 100}]
    keys = {"kind": "cold-start", "latency": 5, "timeouts.server": first, "timer": timer}
    events = raftfast.trace("paper", strategy=Impatient, **keys).events
    times_ms = [event.at_ms for event in events if (event.event, event.server) == ("timeout", 1)]
    assert times_ms == [106]


def test_a_timer_is_used_only_once():
    class Once(Rules):
        is_first = True

        def on_timeout(self, me):
            me.ignore()
            if self.is_first:
                me.set_timer(1)
            self.is_first = False

    keys = {"kind": "cold-start", "timer": "keep", "limit_ms": 1000}
    events = raftfast.trace("paper", strategy=Once, **keys).events
    times_ms = [event.at_ms for event in events if (event.event, event.server) == ("timeout", 0)]
    gaps_ms = [later - earlier for earlier, later in pairwise(times_ms)]
    assert gaps_ms[:2] == pytest.approx([1, times_ms[0]])
