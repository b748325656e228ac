"""Describes a server and a message to the user's rules, as the classes of `raftfast.rules`."""

from typing import Any

from ..constants import *
from ..primitives.arrays import integers
from ..primitives.functions import gil, kind_of, payload_of, sender_of, to_float
from .custom_timeouts import CustomTimeouts


class RuleArguments:
    """Builds the arguments of a rule. The packets that it gets carry no notes."""

    def __init__(self, strategy: CustomTimeouts, caller: Any) -> None:
        """Get the objects that the core cannot import from a `RuleCaller`."""
        self.strategy = strategy
        self.raft = strategy.raft
        self.server_type: Any = caller.server_type
        self.request_type: Any = caller.request_type
        self.response_type: Any = caller.response_type
        self.set_type: Any = caller.set_type
        self.no_voters: Any = self.set_type()
        self.method_names: Any = caller.method_names
        self.role_names: Any = caller.role_names
        self.server_ids: Any = caller.server_ids
        self.priorities: Any = caller.priorities
        self.divide_exactly: Any = caller.divide_exactly
        self.distinct_logs = len(caller.log_lengths)
        self.log_lengths = integers(caller.log_lengths)

    def server(
        self, method: int, server: int, response: int, now: int, u: float, actions: Any
    ) -> Any:
        """Return the `Server` for a call. `response` is the current packet, or NONE."""
        granted = self.no_voters
        denied = self.no_voters
        if self.raft.is_campaigning(server):
            granted = self.voters_with(VOTE_GRANTED, server, response)
            denied = self.voters_with(VOTE_DENIED, server, response)
        now_ms = self.in_ms(now + self.strategy.skipped_ns)
        heard_ms = self.in_ms(self.raft.contact[server] + self.strategy.skipped_ns)
        return self.server_type(
            server,
            self.role_names[self.raft.role[server]],
            self.raft.term[server],
            self.server_ids[self.raft.voted_for[server]],
            self.server_ids[self.raft.leader[server]],
            self.log_of(self.raft.log[server]),
            now_ms,
            heard_ms,
            u,
            self.priorities,
            granted,
            denied,
            self.method_names[method],
            actions,
        )

    def request(self, packet: int, term: int, note: Any) -> Any:
        is_pre_vote = kind_of(packet) == PACKET_PRE_VOTE_REQUEST
        log = self.log_of(payload_of(packet) & (TRANSFER_FLAG - 1))
        is_transfer = payload_of(packet) >= TRANSFER_FLAG
        return self.request_type(sender_of(packet), term, is_pre_vote, log, is_transfer, note)

    def response(self, packet: int, note: Any) -> Any:
        is_pre_vote = kind_of(packet) == PACKET_PRE_VOTE_RESPONSE
        is_granted = payload_of(packet) != 0
        return self.response_type(sender_of(packet), is_pre_vote, is_granted, note)

    def in_ms(self, time_ns: int) -> float:
        if -EXACT_FLOAT_MAX <= time_ns <= EXACT_FLOAT_MAX:
            return to_float(time_ns) / MILLISECOND_NS
        with gil:  # Divide in Python, because C would round twice.
            return float(self.divide_exactly(time_ns))

    def voters_with(self, decision: int, server: int, response: int) -> Any:
        voters: Any = []
        for voter in range(self.raft.nodes):
            if self.vote_decision(server, voter, response) == decision:
                voters.append(voter)
        return self.set_type(voters) if voters else self.no_voters

    def vote_decision(self, server: int, voter: int, response: int) -> int:
        """Return a voter's VOTE_ constant, as if `response` (or NONE) were already counted."""
        decision = self.raft.vote_decision(server, voter)
        if voter == server or decision == VOTE_GRANTED:
            return VOTE_GRANTED
        if response != NONE and sender_of(response) == voter:
            return VOTE_GRANTED if payload_of(response) else VOTE_DENIED
        return decision

    def log_of(self, position: int) -> int:
        """Convert a log's position, which is 0 for the shortest log even if it has entries."""
        if position < self.distinct_logs:
            return self.log_lengths[position]
        return self.log_lengths[self.distinct_logs - 1] + position
