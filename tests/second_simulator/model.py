"""A slow and simple simulation of the model in raftfast/core/MODEL.md, to check the engine.

It shares neither code nor random numbers with `raftfast`. Times are whole nanoseconds, so that
simultaneous events have equal times. Where that document leaves something open, it does as the
engine does:

- if a message is lost, so is its duplicate;
- after a leader crash, the timer of a follower starts when the last heartbeat arrives, and nobody
  responds to that heartbeat;
- a candidate whose own vote is enough asks nobody;
- a server that denies votes because of a leader also denies pre-votes.

Where the engine deviates from the document, this model follows the document, and no scenario covers
the difference.

The tests compare cold starts, crashes, running clusters, timers, voting rules, events, formulas and
`timeouts.scale`. This model omits the timer `redraw-each-tick`, the detectors, the priority rule
`escape`, most quirks, the variables `rtt_ms`, `previous_ms`, `campaign_ms` and `gap_ms`, and the
keys `restart_on`, `redraw_on`, `overhead_ms`, `polled_by`, `outdated_wait_ms`, `start_factor`,
`recheck_ms` and `catch_up_ms`.
"""

from __future__ import annotations

import itertools
import math
import random
from collections.abc import Mapping
from typing import Any

from .cluster import FOLLOWER, NS, Model, Server
from .faults import Faults
from .network import DELIVERY


def simulate(tables: Mapping[str, Any], trials: int, seed: int) -> dict[str, list[float]]:
    """Every column with one value per trial; nan if missing, times in ms."""
    model = Model(tables)
    rng = random.Random(seed)
    rows = [Election(model, rng).run() for _ in range(trials)]
    return {name: [row[name] for row in rows] for name in rows[0]}


class Election(Faults):
    """One trial."""

    first_term = 1
    # How many elected leaders do not count as leader changes.
    uncounted_leaders = 1

    def begin(self) -> None:
        kind = self.model.start["kind"]
        if kind == "cold-start":
            self.rank()
            for server in self.servers.values():
                self.boot_timer(server, is_cold_start=True)
        else:
            self.begin_with_leader(crashed=kind == "leader-crash")
        self.plan()

    def rank(self) -> None:
        voters = self.model.voters
        able = [server for server in self.servers.values() if server.up and server.id in voters]
        logs = [server.log for server in able]
        for server in self.servers.values():
            server.rank = sum(log > server.log for log in logs)

    def begin_with_leader(self, crashed: bool) -> None:
        model = self.model
        self.first_term = 2
        able = [server for server in self.servers.values() if server.id in model.voters]
        longest = max(server.log for server in able)
        leader = self.rng.choice([server for server in able if server.log == longest])
        self.led[1] = leader.id
        broadcast = -int(self.rng.random() * model.heartbeat)
        ahead = broadcast
        if model.tick and not crashed:
            # It was sent at one of the leader's ticks. After a crash, nobody can tell.
            ahead -= leader.phase
        last_entry = -model.next_entry(self.rng) if model.writes and crashed else broadcast
        for server in self.servers.values():
            server.term, server.leader = 1, leader.id
            # All servers voted for the leader.
            self.cast(server, leader.id)
            server.phase += ahead
            server.looks = [look + broadcast for look in server.looks]
            if server is leader:
                continue
            delay = 0
            if model.start["crash_phase"] == "uniform":
                delay = model.links[leader.id, server.id].latency(self.rng)
            last = max(broadcast, last_entry)
            self.at(last + delay, DELIVERY, self.last_broadcast, server)
        # The connections between followers have long been idle.
        followers = [i for i in range(model.n) if i != leader.id]
        self.heard = dict.fromkeys(itertools.permutations(followers, 2), -model.idle - 1)
        if crashed:
            self.uncounted_leaders = 0
            leader.up, leader.role, leader.leader = False, FOLLOWER, None
            if not model.start["event"]:
                # It never restarts: messages to it are lost at once.
                del self.servers[leader.id]
        else:
            self.start_leading(leader)
            # Its last periodic check of the quorum was a random number of heartbeats ago, and all
            # have answered since.
            leader.beats, leader.checked_at = self.rng.randrange(self.beats_to_check(leader)), 0
            if model.tick:
                # The last one was its first tick.
                left = 1 + model.heartbeat_ticks - leader.ticks_before(0)
                self.set_tick_timer(leader, "heartbeat", left)
            else:
                due = broadcast + round(model.heartbeat * leader.factor)
                self.set_timer(leader, "heartbeat", self.noticed(leader, max(0, due)))
        self.rank()

    def last_broadcast(self, server: Server) -> None:
        if server.life:
            # It has crashed in the meantime.
            return
        if server.term == 1:
            self.join_timer(server)
        elif server.draw is None:
            self.restart_timer(server, fresh=False)

    def run(self) -> dict[str, float]:
        self.begin()
        self.run_events()
        if self.model.rule == "duration" and self.elections:
            self.result = (self.elections[0][0], self.elections[0][1])
        return self.row()

    def row(self) -> dict[str, float]:
        ended = self.result is not None
        elected_at, leader = self.result or (0, 0)
        led = self.led
        followed = ended and self.model.rule == "followed"
        # In a steady cluster, the first term counts only if somebody campaigned.
        begun = self.model.start["kind"] != "steady" or self.campaigns > 0
        return {
            "election_ms": elected_at / NS if ended else math.nan,
            "detect_ms": math.nan if self.detect is None else self.detect / NS,
            "followed_ms": self.now / NS if followed else math.nan,
            "campaigns": self.campaigns,
            "pre_campaigns": self.pre_campaigns,
            "needless_campaigns": self.needless,
            "terms": len(self.candidates),
            "split_terms": len(self.candidates.keys() - led.keys()),
            "first_term_candidates": len(self.candidates.get(self.first_term, ())),
            "messages": self.messages,
            "lost": self.lost,
            "leader": leader if ended else math.nan,
            "leader_changes": max(0, len(self.elections) - self.uncounted_leaders),
            "unavailable_ms": self.unavailable / NS,
            "longest_outage_ms": self.longest_outage / NS,
            "censored": float(not ended),
            "violations": self.violations,
            "split_first_term": float(begun and self.first_term not in led),
        }
