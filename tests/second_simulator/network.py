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
IDLE_HEARTBEAT = 5000 * NS / 3


@dataclass
class Connection:
    """The messages that one direction of a link has lost and sends again, if it uses TCP."""

    waiting: list[Message] = field(default_factory=list)
    # Counts the times that no message waited any more: attempts of an earlier time are void.
    epoch: int = 0
    failing_since: int = 0
    retry: int = 0
    again: int = 0
    # Whether a second message was lost before the first attempt, which is then no probe.
    has_several: bool = False
    # Whether an attempt has failed. A probe, the first attempt for a single message, is free.
    probed: bool = False
    # Whether another attempt has failed, so that new messages wait for the next one.
    stuck: bool = False
    closed: bool = False
    # Whether it began with the random loss of a heartbeat, so that every packet can be lost.
    thin: bool = False
    # Whether its messages have arrived, but it waits until `again` for their acknowledgement.
    held: bool = False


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
        # By link: when its current cut began, unless the sender has crashed since.
        self.cut_at: dict[tuple[int, int], int] = {}
        # By link: by how much TCP overestimates the round trip, and since when.
        self.excess: dict[tuple[int, int], tuple[int, int]] = {}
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

    def block(self, link: tuple[int, int], token: int) -> None:
        if not self.blocks.get(link):
            self.cut_at[link] = self.now
        self.blocks.setdefault(link, set()).add(token)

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
        if connection.held:
            return
        if connection.stuck:
            self.drop_repeats(connection)
        elif connection.thin:
            if not self.repair(sender, to, connection, has_new_data=True):
                connection.stuck = True  # Two lost packets fill the window.
        elif self.gets_through(sender, to):
            self.flush(sender, to, connection)
        elif connection.closed:
            connection.waiting.clear()
            self.lost += 1
        elif not connection.retry:
            self.begin_to_fail(sender, to, connection)
        else:
            connection.has_several = True

    def begin_to_fail(self, sender: int, to: int, connection: Connection) -> None:
        links = self.model.links
        link = sender, to
        round_trip = links[link].latency(self.rng) + links[to, sender].latency(self.rng)
        is_cut = bool(self.blocks.get(link))
        is_heartbeat = "append" in connection.waiting[0].kind
        is_random = not is_cut and links[link].loss < 1
        connection.thin = self.model.thin_streams and is_heartbeat and is_random
        connection.failing_since = self.now
        if is_cut and link in self.cut_at and "idle-heartbeats" in self.model.protocol["quirks"]:
            first = self.cut_at[link] + int(self.rng.random() * IDLE_HEARTBEAT)
            connection.failing_since = min(first, self.now)
        excess = self.excess_of(link)
        connection.retry = excess + max(FIRST_RETRY, 8 * excess) + round_trip
        connection.again = connection.failing_since + connection.retry
        # The stream's own heartbeat may have failed several times by now.
        while connection.again <= self.now:
            if not self.fail_attempt(sender, to, connection, connection.again):
                return
        connection.has_several = connection.failing_since < self.now
        self.plan_attempt(sender, to, connection)

    def excess_of(self, link: tuple[int, int]) -> int:
        """Each acknowledged heartbeat has removed an eighth of the excess."""
        excess, since = self.excess.get(link, (0, self.now))
        heartbeats = max(0, self.now - since) // self.model.heartbeat
        excess = int(excess * (7 / 8) ** heartbeats)
        self.excess[link] = excess, since + heartbeats * self.model.heartbeat
        return excess

    def plan_attempt(self, sender: int, to: int, connection: Connection) -> None:
        """Schedule the next attempt, which voids any other."""
        connection.epoch += 1
        self.at(connection.again, DELIVERY, self.send_again, sender, to, connection.epoch)

    def flush(self, sender: int, to: int, connection: Connection) -> None:
        """A message got through, and all that were lost before arrive with it."""
        self.travel(sender, to, connection.waiting)
        self.connections[sender, to] = Connection(epoch=connection.epoch + 1)

    def send_again(self, sender: int, to: int, epoch: int) -> None:
        connection = self.connections[sender, to]
        if connection.epoch != epoch:
            return
        if connection.held:
            self.end_hold(sender, to, connection)
            return
        if connection.thin:
            # With two lost packets, the first attempt is a probe with new data.
            has_new_data = connection.stuck and not connection.probed
            if self.repair(sender, to, connection, has_new_data) or connection.epoch != epoch:
                return
        elif self.gets_through(sender, to):
            self.flush(sender, to, connection)
            return
        if self.fail_attempt(sender, to, connection, self.now):
            self.drop_repeats(connection)
            self.plan_attempt(sender, to, connection)

    def fail_attempt(self, sender: int, to: int, connection: Connection, now: int) -> bool:
        """Count a failed attempt at `now`, and return whether the connection stays open."""
        last = connection.failing_since + self.model.give_up
        if now >= last:
            self.lost += len(connection.waiting)
            self.connections[sender, to] = Connection(epoch=connection.epoch + 1, closed=True)
            self.excess.pop((sender, to), None)
            return False
        # Entries are sent one at a time, so the first attempt is a probe if clients write.
        is_probe = not connection.has_several or self.model.writes > 0
        if is_probe and not connection.probed:
            connection.stuck |= self.model.writes > 0
        else:
            connection.stuck = True
            connection.retry = min(2 * connection.retry, LONGEST_RETRY)
        connection.probed = True
        connection.again = min(now + connection.retry, last)
        return True

    def repair(self, sender: int, to: int, connection: Connection, has_new_data: bool) -> bool:
        """Send a packet on a thin connection, and return whether the waiting messages arrive."""
        if not self.gets_through(sender, to):
            return False
        wait = connection.retry
        if has_new_data:
            if not self.gets_through(sender, to):  # the acknowledgement that reports the gap
                return False
            if not self.gets_through(sender, to):  # the retransmission
                connection.probed = connection.stuck = True
                connection.again = self.now + wait
                self.plan_attempt(sender, to, connection)
                return False
        elif connection.probed:
            wait *= 2
        self.flush(sender, to, connection)
        late = 0
        is_acknowledged = self.gets_through(sender, to)
        while not is_acknowledged and late < self.model.give_up:
            late += wait
            wait *= 2
            is_acknowledged = self.gets_through(sender, to) and self.gets_through(sender, to)
        excess, since = self.excess.get((sender, to), (0, self.now))
        if late:
            excess = excess + (late - excess) // 8 if late < self.model.give_up else 0
            held = self.connections[sender, to]
            held.held = True
            held.again = self.now + min(late, self.model.give_up)
            self.plan_attempt(sender, to, held)
        self.excess[sender, to] = excess, self.now + late if late or connection.stuck else since
        return True

    def end_hold(self, sender: int, to: int, connection: Connection) -> None:
        """The acknowledgement has come. If the next message is lost, the others follow singly."""
        fresh = self.connections[sender, to] = Connection(epoch=connection.epoch + 1)
        if not connection.waiting:
            return
        if self.gets_through(sender, to):
            self.travel(sender, to, connection.waiting)
            return
        first, *others = connection.waiting
        fresh.waiting.append(first)
        self.begin_to_fail(sender, to, fresh)
        for message in others:
            self.send_by_tcp(sender, to, message)

    def drop_repeats(self, connection: Connection) -> None:
        """Of equal messages in a row, only the first waits for a late attempt."""
        if connection.again - connection.failing_since > BACKLOG:
            runs = itertools.groupby(
                connection.waiting, lambda x: (x.kind, x.term) if "append" in x.kind else x
            )
            kept = [next(run) for _, run in runs]
            self.lost += len(connection.waiting) - len(kept)
            connection.waiting = kept
