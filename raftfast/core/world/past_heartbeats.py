"""The heartbeats before a trial, from which Dynatune has already tuned the followers."""

from ..constants import *
from ..primitives.functions import make_packet, random_key
from .network import Network


class PastHeartbeats:
    """Gives each follower the measurements of the last LIST_MAX heartbeats before the trial.

    These heartbeats have the network's loss and latency, but are never duplicated. `process` is the
    distribution of the processing time, or NONE.
    """

    def __init__(self, network: Network, process: int, every_event: bool) -> None:
        self.network = network
        self.distributions = self.network.distributions
        self.rng = self.network.rng
        self.dynatune = self.network.dynatune
        self.process = process
        self.every_event = every_event
        self.leader = NONE

    def warm_up(self, leader: int, server: int) -> None:
        """Tune `server` from the heartbeats that `leader` has sent."""
        self.leader = leader
        self.dynatune.reset_follower(server)
        if not self.network.up[server]:
            return
        if self.has_simple_round_trips(server):
            self.measure_sums(server)
        else:
            self.measure_each(server)

    def has_simple_round_trips(self, server: int) -> bool:
        """Return whether `measure_sums` can compute the round trips to `server`."""
        return (
            not self.every_event
            and self.process == NONE
            and self.is_simple(self.leader, server)
            and self.is_simple(server, self.leader)
        )

    def is_simple(self, sender: int, to: int) -> bool:
        """Return whether a link loses nothing, and has a uniform or constant latency."""
        row = self.network.latency_row(sender * self.network.nodes + to)
        return (
            self.network.loss_of(sender, to) == 0.0
            and self.distributions.is_uniform(row)
            and self.distributions.span_of(row) < SHORT_SPAN
        )

    def measure_each(self, server: int) -> None:
        """Fill the lists of `server`, one heartbeat after another."""
        self.dynatune.reset_follower(server)
        for ago in range(LIST_MAX - 1, -1, -1):
            round_trip = self.round_trip(server, ago)
            if round_trip != UNANSWERED:
                self.dynatune.add_measurement(server, LIST_MAX - ago, round_trip)
        self.dynatune.tune(server)

    def measure_sums(self, server: int) -> None:
        """Tune `server` as `measure_each` would, but leave its lists empty until they are needed.

        After a crash, a follower usually discards its lists before it hears from a leader again.
        """
        leader = self.leader
        out = self.network.latency_row(leader * self.network.nodes + server)
        back = self.network.latency_row(server * self.network.nodes + leader)
        out_span = self.distributions.span_of(out)
        back_span = self.distributions.span_of(back)
        out_key = random_key(DRAW_BROADCAST, make_packet(PACKET_APPEND_REQUEST, leader, server, 0))
        response = make_packet(PACKET_APPEND_RESPONSE, server, leader, 0)
        back_key = random_key(DRAW_BROADCAST, response)
        first = self.round_trip(server, LIST_MAX - 1)
        excess_min = self.distributions.low_of(out) + self.distributions.low_of(back) - first
        total = 0
        squares = 0.0
        # If both latencies are constant, no round trip differs from the first.
        if out_span + back_span > 0:
            for ago in range(LIST_MAX - 1, -1, -1):
                excess = excess_min + self.rng.below_short(out_key, ago, out_span)
                excess += self.rng.below_short(back_key, ago, back_span)
                total += excess
                squares += excess * 1.0 * excess
        self.dynatune.tune_by_sums(server, first, total, squares)

    def round_trip(self, server: int, ago: int) -> int:
        """Return the round-trip time of a heartbeat to `server`, in ns.

        Returns UNANSWERED if the heartbeat was lost, and NONE if its response was lost. `ago`
        counts backwards from the last heartbeat, which has the number 0 and is never lost.
        """
        round_trip = 0
        for is_response in range(2):
            sender = server if is_response else self.leader
            receiver = self.leader if is_response else server
            latency = self.network.latency_row(sender * self.network.nodes + receiver)
            loss = self.network.loss_of(sender, receiver)
            kind = PACKET_APPEND_RESPONSE if is_response else PACKET_APPEND_REQUEST
            link = make_packet(kind, sender, receiver, 0)
            lossy = loss > 0.0 and (is_response != 0 or ago > 0)
            if (
                lossy
                and self.rng.draw(random_key(DRAW_PAST_ROUND_TRIP, link), ago) * UNIT_SCALE < loss
            ):
                return NONE if is_response else UNANSWERED
            round_trip += self.distributions.sample(latency, random_key(DRAW_BROADCAST, link), ago)
            if self.process != NONE:
                round_trip += self.distributions.sample(
                    self.process, random_key(DRAW_PAST_ROUND_TRIP, PROCESSING + link), ago
                )
        return round_trip
