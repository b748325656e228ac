"""The simulated clock for the tests of `live`."""

from __future__ import annotations

import pytest

from raftfast.runs.live import cluster

from ..support.clocks import Clock


class _CountingClock(Clock):
    """A clock that keeps a running total, because summing all naps at each nap is quadratic."""

    slept_s = 0.0

    def sleep(self, seconds: float) -> None:
        assert seconds > 0
        self.naps.append(seconds)
        self.now_ns += round(seconds * 1e9)
        self.slept_s += seconds
        if self.slept_s > self.interrupt_after_s:
            raise KeyboardInterrupt


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> Clock:
    clock = _CountingClock()
    monkeypatch.setattr(cluster, "time", clock)
    return clock
