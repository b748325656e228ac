"""The sides of the partitions in `[[scenario.event]]`."""

from ..config import EngineConfig
from ..constants import *
from ..primitives.arrays import integers
from ..primitives.functions import random_key
from .holds import Holds


class Partitions:
    """Draws the groups of partitions, cuts the links between the groups, and traces the result.

    `groups` holds each server's group in each partition. The methods identify a partition by
    `start`, the index of its first server in that array. Where they take `server` and `group`, that
    server was chosen for that group when the partition began, unless `server` is NONE.
    """

    def __init__(self, holds: Holds, config: EngineConfig) -> None:
        self.holds = holds
        self.network = self.holds.network
        self.rng = self.network.rng
        self.trace_buffer = self.network.trace_buffer
        self.nodes = config.nodes
        self.groups = integers(config.groups or [0])
        self.side = integers(self.nodes)  # the result of `find_sides`
        self.reached = integers(self.nodes)  # the servers that `spread_side` has yet to visit

    def draw(self, start: int, fault: int, repetition: int) -> None:
        """Split the servers into two groups.

        Each size of group 1, from 1 to nodes - 1, is equally likely, and so is each set of servers
        of that size (selection sampling).
        """
        key = random_key(DRAW_FAULT_SIDES, fault)
        first = repetition * (self.nodes + 1)
        missing = 1 + self.rng.below(key, first + self.nodes, self.nodes - 1)
        for i in range(self.nodes):
            self.groups[start + i] = 0
            if self.rng.below(key, first + i, self.nodes - i) < missing:
                self.groups[start + i] = 1
                missing -= 1

    def cut(self, start: int, server: int, group: int, number: int, by: int, now: int) -> None:
        """Hold all links between different groups if `by` is 1, or release them if it is -1."""
        for i in range(self.nodes):
            server_group = group if i == server else self.groups[start + i]
            for j in range(self.nodes):
                other = group if j == server else self.groups[start + j]
                if server_group != other:
                    self.holds.cut(i, j, number, by, now)

    def trace(self, start: int, server: int, group: int, now: int) -> None:
        """Record each server's group in this partition, and its side under all current cuts."""
        self.find_sides()
        for i in range(self.nodes):
            server_group = group if i == server else self.groups[start + i]
            self.trace_buffer.record(now, TRACE_SIDE, i, self.side[i], server_group, 0, 0, 0)

    def find_sides(self) -> None:
        """Set `side` to the lowest server that a chain of open links connects with each server."""
        for i in range(self.nodes):
            self.side[i] = NONE
        for i in range(self.nodes):
            if self.side[i] == NONE:
                self.spread_side(i)

    def spread_side(self, lowest: int) -> None:
        """Put `lowest`, and every server that is connected with it, on the side `lowest`."""
        self.side[lowest] = lowest
        self.reached[0] = lowest
        waiting = 1
        while waiting > 0:
            waiting -= 1
            server = self.reached[waiting]
            for i in range(self.nodes):
                if self.side[i] == NONE and self.is_open(server, i):
                    self.side[i] = lowest
                    self.reached[waiting] = i
                    waiting += 1

    def is_open(self, server: int, other: int) -> bool:
        """Return whether messages can pass between two servers in at least one direction."""
        if self.network.blocked[server * self.nodes + other] == 0:
            return True
        return self.network.blocked[other * self.nodes + server] == 0
