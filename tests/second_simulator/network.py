"""The network of the reference model: links, TCP connections, and connections that were idle."""

from __future__ import annotations

import heapq
import itertools
import random
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from typing import Any

from .cluster import NS, Message, Model, Server, make_servers

END, DELIVERY, TIMER = 0, 1, 2
FIRST_RETRY = 213 * NS
LONGEST_RETRY = 120_000 * NS
BACKLOG = 5000 * NS


@dataclass
class Connection:
    """The messages that one direction of a link has lost and sends again, if it uses TCP."""

    waiting: list[Message] = field(default_factory=list)
    # Counts the times that no message waited any more: attempts of an earlier time are void.
    epoch: int = 0
    failing_since: int = 0
    retry: int = 0
    again: int = 0
    # Whether a first attempt with a single message has failed, which does not count.
    probed: bool = False
    # Whether another attempt has failed, so that new messages wait for the next one.
    stuck: bool = False
    closed: bool = False


class Network:
    """The time and the links of one trial."""

    def __init__(self, model: Model, rng: random.Random) -> None:
        self.model = model
        self.rng = rng
        self.now = 0
        self.sequence = itertools.count()
        self.events: list[tuple[int, int, int, Callable[..., None], tuple[Any, ...]]] = []
        self.last_delivery: dict[tuple[int, int], int] = {}
        self.messages = self.lost = self.departures = 0
        # By link: the tokens of the events that block it, and the latency added, in ns.
        self.blocks: dict[tuple[int, int], set[int]] = {}
        self.slowed: dict[tuple[int, int], int] = {}
        self.servers = make_servers(model, rng)
        self.connections: dict[tuple[int, int], Connection] = {}
        # By (server, other): when the other last sent something that the server hears.
        self.heard: dict[tuple[int, int], int] = {}

    def at(self, time: int, rank: int, do: Callable[..., None], *arguments: Any) -> None:
        heapq.heappush(self.events, (time, rank, next(self.sequence), do, arguments))

    def arrive(self, server: Server, item: Message) -> None:
        raise NotImplementedError

    def send(self, sender: int, to: int, message: Message) -> None:
        self.messages += 1
        if self.is_idle(sender, to):
            self.lost += 1
        elif self.model.tcp:
            self.send_by_tcp(sender, to, message)
        elif not self.gets_through(sender, to):
            self.lost += 1
        else:
            copies = 2 if self.rng.random() < self.model.links[sender, to].duplicate else 1
            for _ in range(copies):
                self.travel(sender, to, [message])

    def is_idle(self, sender: int, to: int) -> bool:
        """Whether the sender has heard nothing from the other for so long that it connects again,
        which loses the message."""
        if not self.model.idle or to not in self.servers or self.blocks.get((sender, to)):
            return False
        idle = self.now - self.heard.get((sender, to), 0) > self.model.idle
        self.heard[to, sender] = self.now
        if idle:
            self.heard[sender, to] = self.now
        return idle

    def gets_through(self, sender: int, to: int) -> bool:
        lost = self.rng.random() < self.model.links[sender, to].loss
        return not lost and to in self.servers and not self.blocks.get((sender, to))

    def travel(self, sender: int, to: int, messages: Iterable[Message]) -> None:
        """Deliver messages that were not lost, all together."""
        self.departures += 1
        link = sender, to
        time = self.now + self.model.links[link].latency(self.rng) + self.slowed.get(link, 0)
        if self.model.ordered:
            time = max(time, self.last_delivery.get(link, time))
            self.last_delivery[link] = time
        for message in messages:
            self.at(time, DELIVERY, self.deliver, self.servers[to], message)

    def deliver(self, server: Server, message: Message) -> None:
        if server.up:
            self.arrive(server, message)
        else:
            self.lost += 1

    # -- TCP -------------------------------------------------------------------------------------

    def send_by_tcp(self, sender: int, to: int, message: Message) -> None:
        connection = self.connections.setdefault((sender, to), Connection())
        if to not in self.servers:
            self.lost += 1
            return
        connection.waiting.append(message)
        if connection.stuck:
            self.drop_repeats(connection)
            return
        if self.gets_through(sender, to):
            self.flush(sender, to, connection)
        elif connection.closed:
            connection.waiting.clear()
            self.lost += 1
        elif len(connection.waiting) == 1:
            links = self.model.links
            round_trip = links[sender, to].latency(self.rng) + links[to, sender].latency(self.rng)
            connection.retry = FIRST_RETRY + round_trip
            connection.failing_since = self.now
            again = self.now + connection.retry
            self.at(again, DELIVERY, self.send_again, sender, to, connection.epoch)

    def flush(self, sender: int, to: int, connection: Connection) -> None:
        """A message got through, and all that were lost before arrive with it."""
        self.travel(sender, to, connection.waiting)
        self.connections[sender, to] = Connection(epoch=connection.epoch + 1)

    def send_again(self, sender: int, to: int, epoch: int) -> None:
        connection = self.connections[sender, to]
        if connection.epoch != epoch:
            return
        if self.gets_through(sender, to):
            self.flush(sender, to, connection)
            return
        last = connection.failing_since + self.model.give_up
        if self.now >= last:
            self.lost += len(connection.waiting)
            self.connections[sender, to] = Connection(epoch=epoch + 1, closed=True)
            return
        # Entries are sent one at a time, so the first attempt is a probe if clients write.
        is_probe = len(connection.waiting) == 1 or self.model.writes > 0
        if is_probe and not connection.probed and not connection.stuck:
            connection.probed = True
            connection.stuck = self.model.writes > 0
        else:
            connection.stuck = True
            connection.retry = min(2 * connection.retry, LONGEST_RETRY)
        connection.again = min(self.now + connection.retry, last)
        self.drop_repeats(connection)
        self.at(connection.again, DELIVERY, self.send_again, sender, to, epoch)

    def drop_repeats(self, connection: Connection) -> None:
        """Of equal messages in a row, only the first waits for a late attempt."""
        if connection.again - connection.failing_since > BACKLOG:
            runs = itertools.groupby(
                connection.waiting, lambda x: (x.kind, x.term) if "append" in x.kind else x
            )
            kept = [next(run) for _, run in runs]
            self.lost += len(connection.waiting) - len(kept)
            connection.waiting = kept
