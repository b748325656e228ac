"""Observes what a strategy remembers of a few faults, after a quiet time of a given length.

Nothing in the cluster is random, apart from the candidates' timeouts and the disks. Two
observations therefore have the same faults and elections, and differ only in their quiet time.
"""

from collections.abc import Sequence
from functools import cached_property
from typing import Any, Literal, NamedTuple

import numpy as np

from raftfast import engine
from raftfast._util.limits import ns
from raftfast._util.type_aliases import Floats, Ints
from raftfast.core import constants as c
from raftfast.core.config import EngineConfig
from raftfast.errors import RaftfastError
from raftfast.runs.engine_config import engine_config
from raftfast.runs.replayed_calls import depends_on_order
from raftfast.runs.worker import CORE_ERRORS, Worker
from raftfast.scenarios.scenario import Scenario
from raftfast.scenarios.values.distributions import median_ms
from .stalls import MONTH_MS, steady

SHORTEST_HEARTBEATS = 12
"""The number of heartbeats that are always simulated before and after each fault."""
DURATION_MS = 1e11
_TOLERANCE = 0.02
_SHORT_STALLS = 6  # With fewer, a high percentile of the gaps could ignore them all.
_SAMPLES = 1024
"""These heartbeats show the range of timeouts that vary by themselves, even with a polled timer."""
_NEARBY_HEARTBEATS = 96, 101  # These quiet times should lead to the same election.
_MONTHLY_FAULTS = [c.FAULT_CRASH, c.FAULT_CRASH, c.FAULT_PAUSE] * 16
_NOISE = ("network.loss", "network.duplicate", "node.process_ms", "node.drift_ppm")

Memory = Literal["own", "shared"]
"""Whether each server has its own state, or all servers and trials share one."""


def unreached_fault(do: str) -> dict[str, object]:
    return {"do": do, "who": "leader", "at_ms": 2 * DURATION_MS, "for_ms": 1}


def without_noise(scenario: Scenario) -> Scenario:
    """Return the cluster that stands for a scenario in a probe, whatever its seed and faults."""
    keys: dict[str, Any] = {"name": "", "seed": 1, "trials": 1, "network.link": []}
    keys |= dict.fromkeys([*_NOISE, "scenario.writes_per_s"], 0)
    if scenario.network.latency_ms is not None:
        keys["network.latency_ms"] = median_ms(scenario.network.latency_ms)
    if scenario.network.overhead_ms is not None:
        keys["network.overhead_ms"] = median_ms(scenario.network.overhead_ms)
    return steady(scenario, [unreached_fault("pause")], DURATION_MS).replace(**keys)


class Observation(NamedTuple):
    """The timeouts at the end of a quiet time.

    Attributes:
        timeouts: A row for each observed heartbeat, with a column for each server.
        election: The failover time of a crash at that moment, and each server's timeout after it.
    """

    timeouts: Floats
    election: Floats

    @property
    def varies(self) -> bool:
        """Whether timeouts change without a fault, so that an election depends on its moment."""
        longest = (1 + _TOLERANCE) * self.timeouts.min(axis=0)
        return bool((self.timeouts.max(axis=0) > longest).any())

    def is_shorter_than(self, other: Observation) -> bool:
        shortest = (1 - _TOLERANCE) * other.timeouts.min(axis=0)
        return bool((self.timeouts.max(axis=0) < shortest).any())


class Probe:
    """Runs a cluster from `without_noise`. An observation is None if its leader did not last."""

    def __init__(self, cluster: Scenario, config: EngineConfig | None = None) -> None:
        self._cluster = cluster
        self._config = config = config or engine_config(cluster)
        self._worker = Worker(config)
        self.heartbeat_ns = config.heartbeat_ns
        self._timeout_ns = max(ns(cluster.timeouts.scaled_ms[1]), 2 * self.heartbeat_ns)
        self._faults_ns = 0  # the time that the faults take, once they have been simulated

    @cached_property
    def memory(self) -> Memory | None:
        """Where the strategy keeps what it remembers of earlier calls, if it remembers any."""

        def simulate(config: EngineConfig) -> None:
            Probe(self._cluster, config)._observe(SHORTEST_HEARTBEATS)

        # This comes first, because shared state may have nothing left to learn in a second run.
        is_python = self._config.strategy.kind == c.STRATEGY_PYTHON
        has_state = is_python and depends_on_order(self._config, simulate)
        if self._observe(SHORTEST_HEARTBEATS) is None:
            return None  # The leader does not last, and the long run will show why.
        strategy = self._worker.ensemble.strategy
        if any(map(strategy.remembers_calls, range(self._config.nodes))):
            return "own"
        return "shared" if has_state else None

    def crashes(self, heartbeats: int, jumps: bool) -> Floats | None:
        """Return the detection and failover times of a short long run with the given rest."""
        count = len(_MONTHLY_FAULTS)
        rng = np.random.default_rng(1)
        rows = np.zeros((count, c.EPISODE_SIZE), dtype=np.int64)
        rows[:, c.EPISODE_KIND] = _MONTHLY_FAULTS
        rows[:, c.EPISODE_WHO] = c.CURRENT_LEADER
        rows[:, c.EPISODE_AT] = np.arange(count) * ns(MONTH_MS)
        rows[:, c.EPISODE_LENGTH] = rng.random(count) * 2 * self._timeout_ns
        rows[:, c.EPISODE_QUIET] = self._quiet_ns(heartbeats) + rng.random(count) * self._timeout_ns
        if self._play(rows, jumps=jumps, fixes_timeouts=False) is None:
            return None
        crashes = rows[rows[:, c.EPISODE_KIND] == c.FAULT_CRASH]
        return np.array(crashes[:, [c.EPISODE_DETECT, c.EPISODE_FAILOVER]], float)

    def remembers_harmless_stalls(self, heartbeats: int, jump_ns: int) -> bool:
        """Return whether stalls without an election change the timeouts after a jump and a rest."""
        if not self._repeats:  # Its own random numbers would look like memory.
            return False
        spare_ns = ns(self._cluster.timeouts.scaled_ms[0]) - self.heartbeat_ns
        lengths_ns = np.linspace(0.3, 0.9, _SHORT_STALLS) * max(spare_ns, 0)
        timeouts = []
        for factor in (0, 1):
            rows = self._rows([*factor * lengths_ns, 0], heartbeats)
            rows[-1, c.EPISODE_AT] = rows[:, [c.EPISODE_QUIET, c.EPISODE_LENGTH]].sum() + jump_ns
            if self._play(rows) is None or rows[:, c.EPISODE_CHANGES].any():
                return False
            timeouts.append(self._timeouts())
        return not np.allclose(timeouts[0], timeouts[1], rtol=_TOLERANCE)

    def steady_state(self, heartbeats: int, jump_ns: int = 0) -> Observation | None:
        return self._observe(heartbeats, jump_ns, _SAMPLES)

    def reaches(self, state: Observation | None, heartbeats: int, jump_ns: int = 0) -> bool:
        """Return whether a jump of the clock and some heartbeats lead to a steady state."""
        seen = self._observe(heartbeats, jump_ns)
        if seen is None or state is None:
            return False
        # If the strategy does not repeat its results, another server may lead this time.
        axis = 0 if self._repeats else None
        is_too_short = seen.timeouts < (1 - _TOLERANCE) * state.timeouts.min(axis=axis)
        is_too_long = seen.timeouts > (1 + _TOLERANCE) * state.timeouts.max(axis=axis)
        if is_too_short.any() or is_too_long.any():
            return False
        if state.varies or not self._has_steady_elections:
            return True
        return _have_same_election(seen, state)

    @cached_property
    def _repeats(self) -> bool:
        first = self._observe(SHORTEST_HEARTBEATS)
        second = self._observe(SHORTEST_HEARTBEATS)
        return first is not None and second is not None and np.array_equal(first[0], second[0])

    @cached_property
    def _has_steady_elections(self) -> bool:
        """Whether an election shows what the strategy remembers, and not just when it began."""
        config = self._config
        if config.timers.free_running or any(config.poll_range):
            return False
        first, second = map(self._observe, _NEARBY_HEARTBEATS)
        return first is not None and second is not None and _have_same_election(first, second)

    def _play(self, rows: Ints, *, jumps: bool = True, fixes_timeouts: bool = True) -> Any:
        """Add their results to some episodes, and return the driver unless the cluster fails."""
        planned = rows.copy()
        try:
            while True:
                self._worker.build()
                ensemble = self._worker.ensemble
                driver = engine.load().LongRun(ensemble, self._timeout_ns, 0, jumps, False)
                if fixes_timeouts:
                    driver.fix_random_timeouts()
                rows[:] = planned
                played = driver.run(1, 0, rows.reshape(-1).data, len(rows))
                if ensemble.status == c.STATUS_RUNNING:
                    return driver if played == len(rows) else None
                self._worker.grow(0)
        except RaftfastError:  # A jump, for example, can make a timeout invalid.
            return None
        except CORE_ERRORS as error:
            raise self._worker.core_error(0, error) from error

    def _observe(self, heartbeats: int, jump_ns: int = 0, samples: int = 1) -> Observation | None:
        rows = self._episodes(heartbeats, jump_ns)
        driver = self._play(rows)
        if driver is None or rows[-1, c.EPISODE_QUIET_CHANGES]:
            return None
        self._faults_ns = int(rows[:-1, [c.EPISODE_QUIET, c.EPISODE_DURATION]].sum())

        timeouts = []
        for _ in range(samples):
            timeouts.append(self._timeouts())
            driver.advance(driver.now + self.heartbeat_ns)
        driver.crash(int(rows[-1, c.EPISODE_LEADER]))
        if self._worker.ensemble.status != c.STATUS_RUNNING:
            return None
        election = [rows[-1, c.EPISODE_FAILOVER], *self._timeouts()]
        return Observation(np.array(timeouts, float), np.array(election, float))

    def _timeouts(self) -> list[int]:
        return list(self._worker.ensemble.timeouts.timeout[: self._config.nodes])

    def _episodes(self, heartbeats: int, jump_ns: int) -> Ints:
        """Return a crash, a long stall and some short stalls, and an empty stall at the end."""
        short_stalls_ns = np.linspace(self.heartbeat_ns, self._timeout_ns / 3, _SHORT_STALLS)
        rows = self._rows([0, 2 * self._timeout_ns, *short_stalls_ns, 0], heartbeats)
        rows[0, c.EPISODE_KIND] = c.FAULT_CRASH
        if jump_ns:
            rows[-1, c.EPISODE_AT] = self._faults_ns + jump_ns + rows[-1, c.EPISODE_QUIET]
        return rows

    def _rows(self, lengths_ns: Sequence[float], heartbeats: int) -> Ints:
        """Return stalls in quick succession, of which only the last follows a quiet time."""
        rows = np.zeros((len(lengths_ns), c.EPISODE_SIZE), dtype=np.int64)
        rows[:, c.EPISODE_KIND] = c.FAULT_PAUSE
        rows[:, c.EPISODE_WHO] = c.CURRENT_LEADER
        rows[:, c.EPISODE_LENGTH] = lengths_ns
        rows[:, c.EPISODE_QUIET] = SHORTEST_HEARTBEATS * self.heartbeat_ns
        rows[-1, c.EPISODE_QUIET] = self._quiet_ns(heartbeats)
        return rows

    def _quiet_ns(self, heartbeats: int) -> int:
        if self._config.timers.free_running:  # Such timers call the strategy only when they expire.
            return heartbeats * self.heartbeat_ns + 2 * self._timeout_ns
        return heartbeats * self.heartbeat_ns


def _have_same_election(first: Observation, second: Observation) -> bool:
    return bool(np.allclose(first.election, second.election, rtol=_TOLERANCE))
