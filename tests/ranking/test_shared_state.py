"""A class that lets its servers read each other's memory gets no place."""

import random

import numpy as np
import pytest

import raftfast
from raftfast.runs.repeatable import shares_state

LAST = {}


class Telepathic:
    def timeout_ms(self, draw):
        LAST[draw.server] = draw.now_ms
        earlier = sum(x < draw.server and abs(draw.now_ms - ms) < 20 for x, ms in LAST.items())
        return draw.low_ms + 25 * earlier + draw.u


class Disguised(Telepathic):
    def timeout_ms(self, draw):
        return super().timeout_ms(draw) + random.random()


class OwnGenerator:
    def __init__(self):
        self.rng = np.random.default_rng()

    def timeout_ms(self, draw):
        return self.rng.uniform(draw.low_ms, draw.high_ms) + random.random()


class OwnMemory:
    calls = 0

    def timeout_ms(self, draw):
        self.calls += 1
        return draw.uniform_ms + self.calls % 3


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("strategy", "shares"),
    [(Telepathic, True), (Disguised, True), (OwnGenerator, False), (OwnMemory, False)],
)
def test_random_numbers_neither_are_shared_state_nor_hide_it(strategy, shares):
    scenario = raftfast.Scenario.preset("paper").with_strategy(strategy)
    assert shares_state(scenario) is shares


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore::raftfast.Notice")
@pytest.mark.usefixtures("rough_rates")
def test_the_cheat_has_no_place_and_the_winner_has_its_saved_timeouts():
    options = {"nodes": 3, "trials": 50, "fixed_parameters": True, "verify": False, "jobs": 1}
    board = raftfast.rank("paper", [Telepathic, "uniform"], **options)
    winner, cheat = board.to_dict()["rows"]
    assert (winner["strategy"], cheat["place"], cheat["verdict"]) == ("uniform", None, "failed")
    assert "shares state" in cheat["problem"]
    assert "shares state" in " ".join(str(board).split())
    assert tuple(winner["timeouts_ms"]) == board.scenario().timeouts.scaled_ms
