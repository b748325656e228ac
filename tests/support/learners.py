"""Strategies that learn from their heartbeats or from the clock."""

import math
import random
from collections import deque

import raftfast


class Stateless:
    def __init__(self, factor=1):
        self.factor = factor

    def timeout_ms(self, draw):
        return self.factor * draw.uniform_ms


class GapTimer:
    """Waits for three average gaps between the heartbeats of one leader."""

    gap_ms = 75.0
    last_ms = term = None

    def timeout_ms(self, draw):
        if draw.campaigning:
            self.last_ms = None
            return draw.uniform_ms
        if self.last_ms is not None and draw.term == self.term:
            self.learn(draw.now_ms - self.last_ms)
        self.last_ms, self.term = draw.now_ms, draw.term
        return 3 * self.gap_ms + self.spread_ms(draw)

    def learn(self, gap_ms):
        self.gap_ms += 0.1 * (gap_ms - self.gap_ms)

    def spread_ms(self, draw):
        return draw.uniform_ms - draw.low_ms


class WindowMax(GapTimer):
    def __init__(self):
        self.gaps_ms = deque(maxlen=100)

    def learn(self, gap_ms):
        self.gaps_ms.append(gap_ms)
        self.gap_ms = min(max(self.gaps_ms), 1000)


class OwnRandom(GapTimer):
    rng = None

    def spread_ms(self, draw):
        self.rng = self.rng or random.Random(draw.u)
        return 150 * self.rng.random()


class CandidateGaps(GapTimer):
    """Uses the gaps only as a candidate."""

    def timeout_ms(self, draw):
        super().timeout_ms(draw)
        return 3 * self.gap_ms + self.spread_ms(draw) if draw.campaigning else draw.uniform_ms


class RuleGaps(GapTimer, raftfast.Rules):
    """Uses the gaps only in a rule."""

    def timeout_ms(self, draw):
        super().timeout_ms(draw)
        return draw.uniform_ms

    def on_timeout(self, me):
        if me.now_ms - me.heard_ms < min(1.5 * self.gap_ms, 2000):
            me.ignore()


class SinceElection:
    """Lets a penalty decay with the clock, over hours."""

    term, since_ms = None, 0.0

    def timeout_ms(self, draw):
        if draw.term != self.term:
            self.term, self.since_ms = draw.term, draw.now_ms
        return draw.uniform_ms * (1 + math.exp((self.since_ms - draw.now_ms) / 3.6e6))


class SlowDecay:
    """Each new term doubles the timeout, and each heartbeat takes back 2 % of the excess."""

    factor, term = 1.0, None

    def timeout_ms(self, draw):
        if self.term is not None and draw.term != self.term:
            self.factor = min(2 * self.factor, 8)
        self.term = draw.term
        self.factor = 1 + 0.98 * (self.factor - 1)
        return draw.uniform_ms * (1 if draw.campaigning else self.factor)


class Hold:
    """Waits twice as long for some heartbeats after each election."""

    term, count = None, 0

    def __init__(self, heartbeats=10_000):
        self.heartbeats = heartbeats

    def timeout_ms(self, draw):
        if draw.term != self.term:
            self.term, self.count = draw.term, 0
        self.count += 1
        return draw.uniform_ms * (2 if self.count < self.heartbeats else 1)


class Shrinking:
    """Shortens its timeout until a needless election happens."""

    term, factor = None, 1.0

    def timeout_ms(self, draw):
        self.factor = 0.9999 * self.factor if draw.term == self.term else 1.0
        self.term = draw.term
        return self.factor * draw.uniform_ms
