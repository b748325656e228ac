"""Samples the *silences* of one thin TCP connection, in which it delivers no heartbeat."""

from array import array
from math import exp, log

from ..constants import *
from ..primitives.arrays import floats, integers
from ..primitives.functions import random_key, to_int
from .connections import Connections
from .rng import Rng


class SilenceSampler:
    """Sends heartbeats over a single connection, which is link 0. All times are in ns.

    Each recovery from a loss is played twice. The first time has more loss, so that long silences
    occur, and their weights correct for that (importance sampling). The second time has the true
    loss, and leaves the state for the next recovery.
    """

    def __init__(
        self, has_entries: bool, timeout_ns: int, heartbeat_ns: int, round_trip_ns: int
    ) -> None:
        self.connections = Connections(1, has_entries, timeout_ns, heartbeat_ns)
        self.rng = Rng()
        self.heartbeat_ns = heartbeat_ns
        self.round_trip_ns = round_trip_ns
        self.lengths = integers(1)
        self.weights = floats(1)
        self.found = 0  # the number of silences in both arrays

    def sample(self, loss: float, lengths: array[int], weights: array[float]) -> float:
        """Fill the arrays with the silences of SAMPLED_LOSSES recoveries, each with up to two.

        Returns the total time that the recoveries take with the true loss.
        """
        self.lengths = lengths
        self.weights = weights
        self.found = 0
        self.rng.start_trial(0, 0)
        self.connections.clear()
        total_ns = 0.0
        for i in range(SAMPLED_LOSSES):
            excess = self.connections.excess[0]
            excess_at = self.connections.excess_at[0]
            self.play_recovery(max(loss, FORCED_LOSS), loss, 2 * i)
            self.connections.excess[0] = excess
            self.connections.excess_at[0] = excess_at
            end = self.play_recovery(loss, 0.0, 2 * i + 1)
            total_ns += 1.0 * end
            # Set the clock back, so that the next loss comes at the time 0 again.
            heartbeats = end // self.heartbeat_ns + 1 + self.delivered_heartbeats(loss, i)
            self.connections.shift_excess(0, heartbeats * self.heartbeat_ns)
        return total_ns

    def delivered_heartbeats(self, loss: float, number: int) -> int:
        """Draw how many heartbeats arrive before the next loss, as far as that matters."""
        unit = 1.0 - self.rng.draw(random_key(DRAW_LOSS, 0), number) * UNIT_SCALE
        return to_int(min(log(unit) / log(1.0 - loss), FORGETTING_HEARTBEATS))

    def play_recovery(self, loss: float, true_loss: float, number: int) -> int:
        """Lose a heartbeat at the time 0, and return when the connection works again.

        Unless `true_loss` is 0, this records the silences with their weights for that loss.
        """
        self.connections.packets_lost = 0
        self.connections.packets_passed = 0
        now = 0
        heard_at = -self.heartbeat_ns
        self.connections.begin_failure(0, self.round_trip_ns, True, now)
        step = 0
        while self.connections.failing_since[0] != NEVER:
            now = self.next_packet_at(now)
            step += 1
            chance = self.rng.draw(random_key(DRAW_LOSS, step), number) * UNIT_SCALE
            if not self.connections.is_thin[0]:
                self.connections.restore(0)  # The next loss begins another recovery.
            elif not self.connections.recover(0, chance, loss, now):
                self.connections.record_loss(0, now)
                continue
            if true_loss > 0.0:
                self.record_silence(now - heard_at, loss, true_loss)
            heard_at = now
        return now

    def next_packet_at(self, now: int) -> int:
        heartbeat_at = (now // self.heartbeat_ns + 1) * self.heartbeat_ns
        attempt_at = self.connections.attempt_at[0]
        if not self.connections.is_thin[0]:  # The connection is held or closed.
            return max(attempt_at, heartbeat_at)
        if self.connections.has_failed[0]:
            return attempt_at
        return min(attempt_at, heartbeat_at)

    def record_silence(self, length: int, loss: float, true_loss: float) -> None:
        log_ratio = self.connections.packets_lost * log(true_loss / loss)
        log_ratio += self.connections.packets_passed * log((1.0 - true_loss) / (1.0 - loss))
        self.lengths[self.found] = length
        self.weights[self.found] = exp(log_ratio)
        self.found += 1
