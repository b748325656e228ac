"""A new leader's heartbeats until every server follows it, or until it commits its first entry."""

from ...config import LaneConfig
from ...constants import *
from ...primitives.functions import inline
from ...primitives.vectors import (
    Ints,
    Mask,
    any_lane,
    earlier,
    every,
    later,
    negated,
    no_lanes,
    ones,
    pick,
)
from .rules import LaneRules
from .servers import LaneServers


class LaneHeartbeats:
    """Continues an election (lanes/election.py) in each lane of a vector. All times are in ns.

    Call `send`, and then `count`. With `commits`, writes must take no time.
    """

    def __init__(self, servers: LaneServers, rules: LaneRules, config: LaneConfig) -> None:
        self.rules = rules
        self.commits = config.commits
        self.servers = servers
        self.links = self.servers.links
        self.batch = self.links.batch
        self.members = self.servers.members
        self.nodes = config.nodes
        self.tick_ns = config.tick_ns
        self.writes_block = config.write != NONE and config.writes_block_receiving
        self.leader = every(0)
        self.first_slot = 0  # 1 if the leader is in slot 0 in all lanes
        self.rounds = 0  # the largest number of broadcasts in any lane
        # When the i-th heartbeat to reach a server arrives, at i * LANE_SERVERS + slot.
        self.arrives_at: list[Ints] = [0] * (LANE_HEARTBEATS * LANE_SERVERS)
        # The latency of a server's i-th response, at the same index.
        self.way_back: list[Ints] = [0] * (LANE_HEARTBEATS * LANE_SERVERS)

        # The results, with the same meanings as in `LaneElection`.
        self.followed_at: list[Ints] = [0] * LANE_SERVERS  # for the leader, when it was elected
        self.ends_at = every(0)
        self.is_unsure: Mask = no_lanes()
        self.sent = every(0)
        self.lost = every(0)
        self.dropped = every(0)
        self.events = every(0)
        self.set_times(config)

    def set_times(self, config: LaneConfig) -> None:
        self.heartbeat_ns = config.heartbeat_ns
        self.rounds_max: int = min(config.unchecked_heartbeats, LANE_HEARTBEATS)

    def send(self, competitors: int, leader: Ints, won_at: Ints) -> None:
        """Send heartbeats from `won_at` on, until the stop rule is met."""
        self.leader = leader
        self.first_slot = 1 if competitors == 1 else 0
        self.followed_at[0] = won_at
        self.rounds = 0
        self.sent = every(0)
        self.lost = every(0)
        self.dropped = every(0)
        self.events = every(0)
        self.broadcast(won_at, won_at)
        due = self.timer_start(competitors, won_at) + self.heartbeat_ns
        while self.rounds < self.rounds_max and any_lane(due < self.ends_at):
            self.events += ones(due < self.ends_at)
            self.broadcast(pick(due < self.ends_at, due, LATE), won_at)
            due += self.heartbeat_ns
        self.is_unsure = due < self.ends_at

    @inline
    def timer_start(self, competitors: int, won_at: Ints) -> Ints:
        """Return the time from which the leader's first heartbeat interval counts."""
        if self.tick_ns == 0:
            return won_at
        # The leader's election timer expired at one of its ticks.
        tick = self.servers.due[0]
        for competitor in range(1, competitors):
            tick = pick(
                self.servers.id[competitor] == self.leader, self.servers.due[competitor], tick
            )
        tick -= self.tick_ns
        since = pick(won_at < DURATION_MAX_NS, won_at - 1 - tick, 0)
        return pick(won_at < LATE, tick + self.servers.timeouts.whole_ticks(since), LATE)

    def broadcast(self, at: Ints, won_at: Ints) -> None:
        """Send the next heartbeats, in the lanes in which `at` is not LATE."""
        is_sent = at < LATE
        first = self.first_slot
        ordinal = every(self.rounds)
        for slot in range(first, self.members):
            to = self.servers.id[slot]
            self.links.address(
                slot - first, DRAW_LATENCY, PACKET_APPEND_REQUEST, self.leader, to, ordinal
            )
        self.links.draw_delays(self.members - first)
        self.ends_at = won_at
        for slot in range(first, self.members):
            is_follower = self.servers.id[slot] != self.leader
            arrival = pick(is_follower, earlier(at + self.batch.times[slot - first], LATE), LATE)
            self.lost += ones(is_sent & is_follower & (arrival == LATE))
            for i in range(self.rounds):
                other = self.arrives_at[i * LANE_SERVERS + slot]
                self.arrives_at[i * LANE_SERVERS + slot] = earlier(arrival, other)
                arrival = later(arrival, other)
            self.arrives_at[self.rounds * LANE_SERVERS + slot] = arrival
            self.followed_at[slot] = pick(is_follower, self.arrives_at[slot], won_at)
            self.ends_at = later(self.ends_at, self.followed_at[slot])
        self.sent += pick(is_sent, self.nodes - 1, 0)
        self.dropped += pick(is_sent, self.nodes - self.members, 0)
        self.draw_responses()
        self.rounds += 1
        if self.commits:
            self.ends_at = self.committed_at()

    @inline
    def draw_responses(self) -> None:
        """Draw the latency of each server's next response."""
        first = self.first_slot
        ordinal = every(self.rounds)
        for slot in range(first, self.members):
            sender = self.servers.id[slot]
            self.links.address(
                slot - first, DRAW_LATENCY, PACKET_APPEND_RESPONSE, sender, self.leader, ordinal
            )
        self.links.draw_delays(self.members - first)
        for slot in range(first, self.members):
            self.way_back[self.rounds * LANE_SERVERS + slot] = self.batch.times[slot - first]

    def committed_at(self) -> Ints:
        """Return when the heartbeats so far are acknowledged by a quorum, or LATE."""
        self.rules.clear_responses(self.rules.needed)
        for slot in range(self.first_slot, self.servers.slots):
            first_at = every(LATE)
            for i in range(self.rounds):
                first_at = earlier(first_at, self.response_at(i, slot))
            self.rules.add_response(self.rules.needed, first_at)
        return self.rules.enough_at(self.rules.needed)

    @inline
    def response_at(self, i: int, slot: int) -> Ints:
        """Return when a server's i-th response arrives, if it waits for no write."""
        return self.arrives_at[i * LANE_SERVERS + slot] + self.way_back[i * LANE_SERVERS + slot]

    def count(self, entered_at: list[Ints], written_at: list[Ints]) -> None:
        """Count the heartbeats that arrive, and their responses.

        Without heartbeats, each server would write the term from `entered_at` to `written_at`.
        """
        if self.commits:
            self.count_until_commit()
            return
        for i in range(self.rounds):
            for slot in range(self.first_slot, self.members):
                followed_at = self.followed_at[slot]
                free_at = written_at[slot] - later(entered_at[slot] - followed_at, 0)
                if self.writes_block:
                    # The server would follow the leader only after its write.
                    self.is_unsure |= (entered_at[slot] < followed_at) & (followed_at <= free_at)
                self.count_response(i, slot, free_at, self.way_back[i * LANE_SERVERS + slot])

    def count_until_commit(self) -> None:
        # The leader handles only the acknowledgements that it needs, even if more arrive with them.
        self.events += self.rules.needed
        for slot in range(self.first_slot, self.members):
            first_at = every(NEVER)
            for i in range(self.rounds):
                arrives = self.happens(self.arrives_at[i * LANE_SERVERS + slot])
                self.sent += ones(arrives)
                self.lost += ones(arrives & (self.way_back[i * LANE_SERVERS + slot] == LATE))
                response_at = self.response_at(i, slot)
                spare_at = later(first_at, response_at)
                first_at = earlier(first_at, response_at)
                self.events += ones(arrives) + ones(self.happens(spare_at))
            if slot >= self.servers.slots:  # A learner's first response is not needed either.
                self.events += ones(self.happens(first_at))

    @inline
    def count_response(self, i: int, slot: int, free_at: Ints, way_back: Ints) -> None:
        """Count the i-th heartbeat that reaches a server, which sends nothing before `free_at`."""
        asked_at = self.arrives_at[i * LANE_SERVERS + slot]
        # The trial ends only after every server has handled its first heartbeat.
        arrives: Mask = asked_at < LATE
        if i > 0:
            arrives = self.happens(asked_at)
        waits = asked_at < free_at
        is_sent_later = self.happens(pick(waits, free_at, NEVER))
        is_sent = (arrives & negated(waits)) | is_sent_later
        self.sent += ones(is_sent)
        self.lost += ones(is_sent & (way_back == LATE))
        self.events += ones(arrives) + ones(is_sent_later)
        self.events += ones(self.happens(later(asked_at, free_at) + way_back))

    @inline
    def happens(self, at: Ints) -> Mask:
        """Return whether an event precedes the end of the trial. A tie marks the lane unsure."""
        self.is_unsure |= at == self.ends_at
        return at < self.ends_at
