"""TCP connections: lost messages arrive late, and a link that was cut stays silent for longer."""

from __future__ import annotations

from ..constants import *
from ..primitives.arrays import integers


class Connections:
    """The TCP connection of every directed link, indexed by sender * nodes + receiver.

    A message that is lost waits to be sent again: at first for RETRANSMIT_MIN_NS and a round trip,
    then for twice as long each time (RFC 6298, Linux). If it is the only one, the first attempt is
    a tail loss probe, which does not count (RFC 8985). Until an attempt that counts has failed, a
    later message can get through, and the lost ones arrive with it. Afterwards, all messages wait
    for the next attempt, even if the link works again. The last attempt is RECONNECT_NS after the
    first loss. If it fails, the connection is closed and its messages are lost; then messages are
    not repeated until one gets through.

    If clients write (`has_entries`), entries have a connection of their own, on which only one is
    on its way. Its attempts are earlier, because the first one is a probe, and they decide when the
    receiver hears from the sender again (etcd, rafthttp and tracker/inflights.go).
    """

    def __init__(self, links: int, has_entries: int) -> None:
        self.links = links
        self.has_entries = has_entries
        self.failing_since = integers(links)  # the first loss, or NEVER
        self.wait = integers(links)  # between the last attempt and the next one
        self.attempt_at = integers(links)  # the next one
        self.is_probe = integers(links)  # whether that is a tail loss probe
        self.has_failed = integers(links)  # whether an attempt that counts has failed
        self.closed = integers(links)

    def clear(self) -> None:
        """Start a trial in which all connections work."""
        for link in range(self.links):
            self.restore(link)

    def restore(self, link: int) -> None:
        """Record that a message got through."""
        self.failing_since[link] = NEVER
        self.attempt_at[link] = -1
        self.has_failed[link] = 0
        self.closed[link] = 0

    def restart(self, server: int, nodes: int) -> None:
        """Open all connections of a crashed server to others anew."""
        for link in range(server * nodes, (server + 1) * nodes):
            self.restore(link)

    def must_wait(self, link: int, now: int) -> int:
        """Return whether a message sent at `now` waits for the next attempt."""
        return self.has_failed[link] and self.attempt_at[link] > now

    def record_loss(self, link: int, round_trip_ns: int, now: int) -> int:
        """Return when a message that was lost at `now` is sent again, or NEVER."""
        if self.closed[link]:
            return NEVER
        if self.attempt_at[link] > now:
            self.is_probe[link] = self.is_probe[link] and self.has_entries
            return self.attempt_at[link]
        if self.failing_since[link] == NEVER:
            self.failing_since[link] = now
            self.wait[link] = RETRANSMIT_MIN_NS + round_trip_ns
            self.is_probe[link] = 1
        elif self.is_probe[link]:
            self.is_probe[link] = 0
            self.has_failed[link] = self.has_entries
        else:
            self.has_failed[link] = 1
            self.wait[link] *= 2
        if now - self.failing_since[link] >= RECONNECT_NS:
            self.closed[link] = 1
            # The other waiting messages do not get another attempt now.
            self.attempt_at[link] = now + 1
            return NEVER
        last_at = self.failing_since[link] + RECONNECT_NS
        self.attempt_at[link] = min(now + self.wait[link], last_at)
        return self.attempt_at[link]
