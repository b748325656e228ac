"""Rules for the tests: built-in options, proposals of real systems, and random actions."""

import random
from contextlib import suppress
from functools import partial

from raftfast import InputError, Rules, Scenario


class Empty(Rules):
    pass


# Built-in options, reimplemented as rules.


class TieBreak(Rules):
    def on_request(self, me, request):
        if request.log == me.log and me.priorities[me.id] > me.priorities[request.sender]:
            me.refuse()


class LastIsWitness(Rules):
    def on_timeout(self, me):
        if me.id == len(me.priorities) - 1:
            me.ignore()


class WaitForAll(Rules):
    def on_response(self, me, response):
        if len(me.granted | me.refused) < len(me.priorities):
            me.wait()


class WaitForHigher(Rules):
    def on_response(self, me, response):
        my_priority = me.priorities[me.id]
        higher = {voter for voter, priority in enumerate(me.priorities) if priority > my_priority}
        if higher & me.refused:
            me.give_up()
        elif higher - me.granted:
            me.wait()


class FollowerOnRejection(Rules):
    def on_response(self, me, response):
        if 2 * len(me.refused) >= len(me.priorities):
            me.give_up()


class NoRepeatedVote(Rules):
    def on_request(self, me, request):
        if not request.pre_vote and request.term == me.term and me.voted_for == request.sender:
            me.refuse()


class RefuseNewTerm(Rules):
    def on_request(self, me, request):
        campaigns = me.role in ("candidate", "pre-candidate")
        if campaigns and not request.pre_vote and request.term > me.term:
            me.refuse()


class DecayingTarget(Rules):
    """A server campaigns only if its priority reaches a target, which decays without a leader."""

    heard_ms = None

    def current_target(self, me):
        if me.heard_ms != self.heard_ms:
            self.heard_ms = me.heard_ms
            self.target = max(me.priorities)
        return self.target

    def decay(self, me):
        target = self.current_target(me)
        self.target = max(1, target - max(10, target // 5))

    def on_timeout(self, me):
        if me.role == "follower" and me.priorities[me.id] < self.current_target(me):
            self.decay(me)
            me.ignore()


# Rules that have left real clusters without a leader, and their fixes.


class PriorityVeto(Rules):
    """A voter denies every candidate of a lower priority."""

    def on_request(self, me, request):
        if me.priorities[request.sender] < me.priorities[me.id]:
            me.refuse()


class VotersCheckTarget(DecayingTarget):
    """Voters also enforce their target. With the fix, each new term lowers the target."""

    def __init__(self, is_fixed=0):
        self.is_fixed = is_fixed

    def on_request(self, me, request):
        if request.pre_vote:
            return
        if self.is_fixed and request.term > me.term:
            self.decay(me)
        if me.priorities[request.sender] < self.current_target(me):
            me.refuse()


class StubbornCandidate(Rules):
    """A candidate retries at once and ignores pre-votes. With the fix, it yields to longer logs."""

    def __init__(self, is_fixed=0):
        self.is_fixed = is_fixed

    def on_timeout(self, me):
        if me.role == "candidate":
            me.skip_pre_vote()

    def on_request(self, me, request):
        if me.role != "candidate" or not request.pre_vote:
            return
        if self.is_fixed and request.log > me.log:
            me.give_up()
        else:
            me.ignore()


class EndlessRetries(Rules):
    """A candidate retries without a pre-vote. With the fix, it steps down after two rounds."""

    def __init__(self, is_fixed=0):
        self.is_fixed = is_fixed
        self.rounds = 0

    def on_timeout(self, me):
        if me.role != "candidate":
            self.rounds = 1
        elif self.is_fixed and self.rounds == 2:
            me.give_up()
            me.ignore()
        else:
            self.rounds += 1
            me.skip_pre_vote()


class DistrustEmptyLogs(Rules):
    """The votes of empty logs count only if every server votes for the candidate."""

    def on_timeout(self, me):
        me.give_up()  # Otherwise a candidate that has waited would win now.
        self.trusted = {me.id} if me.log else set()

    def on_request(self, me, request):
        me.attach(me.log > 0)

    def on_response(self, me, response):
        if response.granted and response.note:
            self.trusted.add(response.sender)
        nodes = len(me.priorities)
        if 2 * len(self.trusted) <= nodes and len(me.granted) < nodes:
            me.wait()


# Random actions under random faults.


class RandomActions(Rules):
    """Takes each action with a probability of `share`, in any combination."""

    def __init__(self, share=0.1, longest_ms=300):
        self.share = share
        self.longest_ms = longest_ms

    def _act(self, me, handler_action):
        set_timer = partial(me.set_timer, self.longest_ms * (0.01 + me.u))
        attach = partial(me.attach, me.u)
        digits = me.u
        for action in (handler_action, me.ignore, me.give_up, set_timer, attach):
            digits = digits * 100 % 1  # This is much faster than seeding a generator.
            if digits < self.share:
                action()

    def on_timeout(self, me):
        self._act(me, me.skip_pre_vote)

    def on_request(self, me, request):
        self._act(me, me.refuse)

    def on_response(self, me, response):
        self._act(me, me.wait)


def with_random_actions(preset: str, seed: int) -> Scenario:
    """A preset with `RandomActions`, an unreliable network and random faults, for six timeouts."""
    rng = random.Random(f"{preset} {seed}")
    scenario = Scenario.preset(preset)
    timeout_ms = scenario.timeouts.election_ms[1]

    def repeatedly(**fault):
        length = {"uniform": [0.05 * timeout_ms, 2 * timeout_ms]}
        return {**fault, "every_ms": rng.uniform(2, 6) * timeout_ms, "for_ms": length}

    faults = [
        repeatedly(do="crash", who="random"),
        repeatedly(do="crash", who="leader"),
        repeatedly(do="pause", who="random"),
        repeatedly(do="isolate", who="leader"),
        repeatedly(do="block", **{"from": "random", "to": "random"}),
        {"do": "transfer", "every_ms": 2 * timeout_ms},
    ]
    keys = {
        "seed": seed,
        "scenario.kind": "cold-start",
        "scenario.event": rng.sample(faults, 3),
        "network.latency_ms": {"uniform": [0, rng.uniform(0.02, 0.4) * timeout_ms]},
        "network.loss": rng.choice([0, 0.1]),
        "stop.on": "duration",
        "stop.duration_ms": 6 * timeout_ms,
        "stop.limit_ms": 6 * timeout_ms,
        "timeouts.parameters": {"share": rng.choice([0.05, 0.3]), "longest_ms": timeout_ms},
    }
    scenario = Scenario.of(scenario, strategy=RandomActions, **keys)
    with suppress(InputError):  # TCP does not duplicate messages.
        scenario = scenario.replace(duplicate=rng.choice([0, 0.2]))
    return scenario
