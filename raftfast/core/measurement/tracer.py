"""Writes the changes of terms, votes, roles and timers to the trace."""

from ..constants import *
from ..protocol.timeouts import Timeouts
from ..world.network import Network
from .safety import Safety


class Tracer:
    """Finds the changes by comparing a server's state with the one that `Safety` last saw."""

    def __init__(self, timeouts: Timeouts, network: Network, safety: Safety) -> None:
        self.timeouts = timeouts
        self.nodes = self.timeouts.nodes
        self.raft = network.raft
        self.trace_buffer = network.trace_buffer
        self.safety = safety

    def trace_changes(self, server: int, now: int) -> None:
        """Trace what the last handler changed."""
        term = self.raft.term[server]
        voted_for = self.raft.voted_for[server]
        if term != self.safety.term[server]:
            self.trace_buffer.record(now, TRACE_TERM, server, NONE, 0, term, 0, 0)
        elif voted_for == self.safety.voted_for[server]:
            voted_for = NONE
        if voted_for != NONE:
            self.trace_buffer.record(now, TRACE_VOTE, server, voted_for, 0, term, 0, 0)
        if self.raft.timer_events:
            self.trace_roles(server, now)

    def trace_timers(self, now: int) -> None:
        """Trace the election timers set since the last call, using `now` as the timestamp."""
        for i in range(self.nodes):
            expiry = NEVER if self.raft.role[i] == ROLE_LEADER else self.timeouts.expected_expiry(i)
            if expiry != self.trace_buffer.expiry[i]:
                self.trace_timer(i, expiry, now)

    def trace_timer(self, server: int, expiry: int, now: int) -> None:
        began = 0
        timeout = 0
        if self.timeouts.has_strategy and expiry != NEVER:
            began = self.timeouts.started_at[server]
            timeout = self.timeouts.expected_timeout_ns(server)
        self.trace_buffer.record_timer(now, server, began, timeout, expiry)

    def trace_roles(self, server: int, now: int) -> None:
        """Trace each role that `server` took during the handler, in order.

        A candidate that campaigns again is traced as a new candidate.
        """
        before = self.safety.role[server]
        if self.raft.timer_events & ON_PRE_CAMPAIGN:
            self.trace_role(server, before, ROLE_PRE_CANDIDATE, now)
            before = ROLE_PRE_CANDIDATE
        if self.raft.timer_events & ON_CAMPAIGN:
            self.trace_role(server, before, ROLE_CANDIDATE, now)
            before = ROLE_CANDIDATE
        if self.raft.role[server] != before:
            self.trace_role(server, before, self.raft.role[server], now)

    def trace_role(self, server: int, before: int, role: int, now: int) -> None:
        """Trace a change of role from `before` to `role`."""
        self.trace_buffer.record(
            now, TRACE_ROLE, server, before, role, self.raft.term[server], 0, 0
        )
