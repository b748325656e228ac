"""Finds the lost heartbeats in a long series without simulating the series (see quiet_time.py)."""

from __future__ import annotations

from array import array

from ..constants import *
from ..primitives.arrays import floats, integers
from ..primitives.functions import *
from ..world.network import Network


class LostHeartbeats:
    """Determines which of a leader's next heartbeats, and which responses to them, are lost.

    The arrays have one entry for each of the `size` links that can lose messages. The first
    `running` links lead to servers that are running and therefore respond.
    """

    def __init__(self, network: Network) -> None:
        self.network = network
        self.rng = self.network.rng
        nodes = self.network.nodes
        self.size = 0
        self.running = 0
        self.first = 0  # the ordinal of the next heartbeat
        self.server = integers(nodes)
        self.first_answer = integers(nodes)
        self.keys = array("Q", bytes(8 * nodes))
        self.answer_keys = array("Q", bytes(8 * nodes))
        # A message is lost if its random number is below the threshold for its link.
        self.losses = floats(nodes)
        self.answer_losses = floats(nodes)
        self.answers = integers(nodes)
        self.misses = integers(nodes)  # the number of consecutive lost heartbeats or responses

    def find_links(self, leader: int) -> None:
        """Collect the lossy links of `leader`, and count its heartbeats from the next one on."""
        self.size = 0
        self.first = self.network.count_of(make_packet(PACKET_APPEND_REQUEST, leader, 0, 0))
        self.add_links(leader, 1)
        self.running = self.size
        self.add_links(leader, 0)

    def add_links(self, leader: int, alive: int) -> None:
        """Add the links that lead to running servers, or to restartable ones if `alive` is 0."""
        for i in range(self.network.nodes):
            if i == leader or self.network.alive[i] != alive:
                continue
            loss = self.network.loss_of(leader, i)
            answer_loss = self.network.loss_of(i, leader)
            if loss == 0.0 and (answer_loss == 0.0 or not alive):
                continue
            if alive or self.network.can_restart(i):
                request = make_packet(PACKET_APPEND_REQUEST, leader, i, 0)
                answer = make_packet(PACKET_APPEND_RESPONSE, i, leader, 0)
                self.server[self.size] = i
                self.keys[self.size] = random_key(DRAW_LOSS, link_key(request))
                self.answer_keys[self.size] = random_key(DRAW_LOSS, link_key(answer))
                self.losses[self.size] = loss / UNIT_SCALE
                self.answer_losses[self.size] = answer_loss / UNIT_SCALE
                self.first_answer[self.size] = self.network.count_of(answer)
                self.size += 1

    def rounds_without(self, rounds: int, misses_max: int) -> int:
        """Return how many of the next `rounds` heartbeats can be skipped; 0 or less means none.

        After the skipped heartbeats, each server still receives and answers a heartbeat before it
        misses more than `misses_max` consecutive heartbeats or responses.
        """
        for j in range(self.running):
            self.answers[j] = self.first_answer[j]
            self.misses[j] = 0
        for i in range(rounds + 1):
            for j in range(self.running):
                if self.rng.draw(self.keys[j], self.first + i) >= self.losses[j]:
                    self.answers[j] += 1
                    answer = self.rng.draw(self.answer_keys[j], self.answers[j] - 1)
                    if answer >= self.answer_losses[j]:
                        self.misses[j] = 0
                        continue
                self.misses[j] += 1
                if self.misses[j] > misses_max:
                    return i - 2 * misses_max - 1
        return rounds - misses_max

    def lost_requests(self, j: int, rounds: int) -> int:
        """Return how many of the next `rounds` heartbeats are lost on link `j`."""
        return self.count(self.keys[j], self.losses[j], self.first, rounds)

    def lost_answers(self, j: int, answers: int) -> int:
        """Return how many of the next `answers` responses on link `j` are lost."""
        return self.count(self.answer_keys[j], self.answer_losses[j], self.first_answer[j], answers)

    def count(self, key: int, loss: float, first: int, messages: int) -> int:
        """Count the losses in a run of messages that begins at the ordinal `first`."""
        lost = 0
        for i in range(first, first + messages):
            lost += self.rng.draw(key, i) < loss
        return lost
