"""Drives PySyncObj with its default settings, and replaces its clock, poller and transport.

Reads a job from the standard input (libraries.py), and prints each trial's history (history.py).
"""

import heapq
import itertools
import json
import logging
import random
import sys
import time
from collections import Counter
from collections.abc import Callable
from functools import partial
from types import SimpleNamespace
from typing import Any

from pysyncobj import SyncObj, SyncObjConf, syncobj
from pysyncobj.journal import MemoryJournal
from pysyncobj.node import Node
from pysyncobj.transport import Transport

Message = dict[str, Any]

TICK_MS = 1000 * SyncObjConf().autoTickPeriod + 1e-6  # A real poll never returns exactly on time.
UPTIME_S = 100  # The library takes a deadline of 0 to be in the past.
ROLES = ("follow", "campaign", "lead")


class Cluster:
    """The clock, the network and the faults of one trial."""

    def __init__(self, job: SimpleNamespace) -> None:
        self.job = job
        self.now_ms = 0.0 if job.cold else -random.uniform(700, 1000)
        self.events: list[tuple[float, int, Callable[[], None]]] = []
        self.numbers = itertools.count()
        self.cuts: Counter[tuple[int, int]] = Counter()
        self.history: list[tuple[float, str, int, int]] = []
        self.nodes = [Node(i) for i in range(job.nodes)]
        syncobj.monotonicTime = lambda: UPTIME_S + self.now_ms / 1000
        self.servers = [Server(self, i, MemoryJournal()) for i in range(job.nodes)]

    def run(self) -> list[tuple[float, str, int, int]]:
        for x in self.job.actions:
            self.after(x["at_ms"] - self.now_ms, partial(self.act, x["do"], x["server"], x["peer"]))
        if not self.job.cold:
            self.servers[0].expire()
            self.servers[0].tick()
            # This leader stands for one that was elected long ago, so its deadline has passed.
            self.after(-self.now_ms, self.servers[0].expire)
        while self.events and self.events[0][0] < self.job.duration_ms:
            self.now_ms, _, do = heapq.heappop(self.events)
            do()
        return self.history

    def after(self, ms: float, do: Callable[[], None]) -> None:
        heapq.heappush(self.events, (self.now_ms + ms, next(self.numbers), do))

    def send(self, sender: int, to: int, *messages: Message) -> bool:
        """Deliver the messages together after a random latency. Return False if they are lost."""
        if self.cuts.get((sender, to)) or (self.now_ms >= 0 and random.random() < self.job.loss):
            return False
        latency_ms = random.uniform(*self.job.latency_ms)
        self.after(latency_ms, lambda: self.servers[to].receive(sender, messages))
        return True

    def act(self, do: str, server_id: int, peer: int) -> None:
        server = self.servers[server_id]
        match do:
            case "cut" | "reconnect":
                self.cuts[server_id, peer] += 1 if do == "cut" else -1
            case "crash":
                server.is_down = True
            case "restart":
                journal = server.journal if "log-loss" in self.job.without else MemoryJournal()
                self.servers[server_id] = Server(self, server_id, journal)
            case "pause":
                server.is_paused = True
            case "resume":
                server.resume()
            case "transfer":
                leaders = [x for x in self.servers if x.role == "lead" and not x.is_down]
                leader = max(leaders, key=lambda x: x.term, default=server)
                if leader is not server and not leader.is_paused:
                    leader.transfer(server_id)


class Server(Transport):
    """A server from one start to the next crash. All peers count as connected.

    The library's loop waits for messages for at most TICK_MS, and then checks its timers. Without
    "polling", it checks them at fixed intervals, as the model does.
    """

    def __init__(self, cluster: Cluster, server_id: int, journal: MemoryJournal) -> None:
        super().__init__(None, None, None)
        self.cluster, self.id, self.journal = cluster, server_id, journal
        self.without = cluster.job.without
        self.is_down = self.is_paused = False
        self.backlog: list[Callable[[], None]] = []
        self.role, self.term = "follow", 0
        self.note(self.role)
        syncobj.createJournal = lambda _: journal
        peers = [node for node in cluster.nodes if node.id != server_id]
        settings = SyncObjConf(autoTick=False)
        self.raft = SyncObj(cluster.nodes[server_id], peers, settings, transport=self)
        self.raft._SyncObj__setCurrentTerm(0, None)  # A journal that was kept holds only the log.
        for peer in peers:
            self._onNodeConnected(peer)
        self.poll_at_ms = cluster.now_ms + random.uniform(0, TICK_MS)
        self.poll()

    def note(self, what: str) -> None:
        self.last_note = what
        self.cluster.history.append((self.cluster.now_ms, what, self.id, self.term))

    def note_state(self) -> None:
        state = ROLES[self.raft._SyncObj__raftState], self.raft._getTerm()
        if state != (self.role, self.term):
            self.role, self.term = state
            self.note(self.role)

    def expire(self) -> None:
        self.raft._SyncObj__raftElectionDeadline = 0

    def poll(self) -> None:
        if self.is_down:
            return
        if self.poll_at_ms - self.cluster.now_ms < 1e-9:
            self.poll_at_ms += TICK_MS
            if not self.is_paused:
                self.tick()
            elif "polling" in self.without and self.is_overdue():
                self.backlog.append(self.tick)
        self.cluster.after(self.poll_at_ms - self.cluster.now_ms, self.poll)

    def is_overdue(self) -> bool:
        timer = "newAppendEntriesTime" if self.role == "lead" else "raftElectionDeadline"
        return getattr(self.raft, f"_SyncObj__{timer}") < syncobj.monotonicTime()

    def tick(self) -> None:
        self.raft.doTick()
        self.note_state()

    def wake(self) -> None:
        """Begin the next pass of the loop early, because messages have arrived."""
        if "polling" not in self.without:
            self.poll_at_ms = self.cluster.now_ms + TICK_MS
            self.tick()

    def receive(self, sender: int, messages: tuple[Message, ...]) -> None:
        if self.is_paused:
            self.backlog.append(partial(self.handle, sender, messages))
        elif not self.is_down:
            self.handle(sender, messages)
            self.wake()

    def handle(self, sender: int, messages: tuple[Message, ...]) -> None:
        for message in messages:
            led = self.role == "lead"
            self._onMessageReceived(self.cluster.nodes[sender], message)
            self.note_state()
            # In these two cases, the model does not wait for the next check either.
            is_urgent = message["type"] == "timeout_now" or (led and self.role != "lead")
            if is_urgent and "polling" in self.without:
                self.tick()

    def resume(self) -> None:
        self.is_paused = False
        for do in self.backlog:
            do()
        self.backlog.clear()
        self.wake()

    def send(self, node: Node, message: Message) -> bool:
        kind = message["type"]
        if kind == "append_entries" and "replication" in self.without:
            message = self.whole_log()
        arrives = self.cluster.send(self.id, node.id, message)
        response = "heard" if arrives else "unheard"
        if kind == "response_vote":
            self.note("vote")
        elif kind == "next_node_idx" and response != self.last_note:
            self.note(response)
        return True

    def whole_log(self) -> Message:
        """Return a heartbeat like the model's, which brings any follower up to date."""
        return {
            "type": "append_entries",
            "term": self.raft._getTerm(),
            "commit_index": 1,
            "entries": self.journal[1:],
            "prevLogIdx": 1,
            "prevLogTerm": 0,
        }

    def transfer(self, to: int) -> None:
        if "handover" in self.without:
            self.note("transfer")  # The library itself goes on accepting entries.
            request = {"type": "timeout_now", "term": self.term}
            self.cluster.send(self.id, to, self.whole_log(), request)
        else:
            self.raft.transferLeadership(self.cluster.nodes[to])


def main() -> None:
    job = SimpleNamespace(**json.load(sys.stdin))
    random.seed(job.seed)
    logging.disable()
    syncobj.createPoller = lambda _: SimpleNamespace(poll=lambda _: None)
    started_s = time.process_time()
    histories = [Cluster(job).run() for _ in range(job.trials)]
    print(json.dumps({"histories": histories, "cpu_s": time.process_time() - started_s}))


if __name__ == "__main__":
    main()
