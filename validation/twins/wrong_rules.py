"""Plants wrong rules in the model, and prints the first recorded script that catches each rule.

    python -m validation.twins.wrong_rules

A wrong rule is a changed key of the scenario, or a changed method of the interpreted backend.
"""

from collections.abc import Callable
from typing import NamedTuple
from unittest.mock import patch

from raftfast import Scenario
from raftfast.core.constants import NONE, ON_TIMER_RESET, ROLE_LEADER
from raftfast.core.protocol.raft import RaftServers
from .judge import Columns
from .libraries import LIBRARIES
from .study import read_records, simulate, verdict

_INTERPRETED_TRIALS = 200
_RIGHT = dict(vars(RaftServers))


class WrongRule(NamedTuple):
    library: str
    overrides: tuple[str, ...] = ()
    method: Callable[..., None] | None = None

    def simulate(self, scenario: Scenario) -> Columns:
        if self.method is None:
            return simulate(scenario.overridden(self.overrides))
        with patch.object(RaftServers, self.method.__name__, self.method):
            return simulate(scenario, _INTERPRETED_TRIALS, "python")

    def caught_by(self) -> int | None:
        """Return the seed of the first recorded script that only the right rule passes."""
        for seed, records in read_records(self.library).items():
            scenario = LIBRARIES[self.library].script(seed).scenario()
            wrong = self.simulate(scenario)
            if not verdict(records, wrong).is_unexplained:
                continue
            right = simulate(scenario, len(wrong["campaigns"]))
            if not verdict(records, right).is_unexplained:
                return seed
        return None


def on_vote_request(raft: RaftServers, server: int, sender: int, term: int, log: int) -> None:
    _RIGHT["on_vote_request"](raft, server, sender, term, log)
    if raft.voted_for[server] != sender and raft.role[server] != ROLE_LEADER:
        raft.timer_events |= ON_TIMER_RESET


def restart(raft: RaftServers, server: int, now: int) -> None:
    _RIGHT["restart"](raft, server, now)
    raft.voted_for[server] = NONE


def append_entry(raft: RaftServers, server: int) -> None:
    """Append nothing, so that all logs stay equal."""


RULES = {
    "no check-quorum": WrongRule("etcd", ("protocol.check_quorum=false",)),
    "a quorum check at every heartbeat": WrongRule("etcd", ("protocol.check_quorum=true",)),
    "no votes just after a start": WrongRule("etcd", ('protocol.quirks=["wait-after-start"]',)),
    "a restart forgets the term": WrongRule("etcd", ("node.persistence=none",)),
    "responses depose no leader": WrongRule("etcd", ('protocol.quirks=["deaf-to-responses"]',)),
    "voters do not protect their leader": WrongRule("hashicorp", ("protocol.sticky=off",)),
    "heartbeats restart a free-running timer": WrongRule("hashicorp", ("timeouts.timer=redraw",)),
    "a refused vote restarts the timer": WrongRule("hashicorp", method=on_vote_request),
    "a stale log can win": WrongRule("pysyncobj", method=append_entry),
    "a restart forgets the vote": WrongRule("etcd", method=restart),
}

if __name__ == "__main__":
    for name, rule in RULES.items():
        seed = rule.caught_by()
        print(f"{name}: {'missed' if seed is None else f'caught by script {seed}'}", flush=True)
