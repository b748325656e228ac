"""Asks the judge of running clusters about single points of a sweep. Workers run these methods."""

import math
from collections.abc import Sequence
from typing import Any

import numpy as np
from msgspec.structs import replace

from raftfast._util.limits import NS_PER_MS, SEED_MAX
from raftfast.core import constants as c
from raftfast.errors import RaftfastError
from raftfast.runs.engine_config import engine_config
from raftfast.runs.long_run.cluster import measure_cluster
from raftfast.runs.long_run.events import is_stall, survivable
from raftfast.runs.long_run.evidence import Effort, Evidence
from raftfast.runs.long_run.expectation import TAIL, Expectation, interval_fields, is_stuck
from raftfast.runs.long_run.faults import OWN, Faults
from raftfast.runs.long_run.judge import ClusterJudge
from raftfast.runs.long_run.limit import NEEDLESS_MAX
from raftfast.runs.long_run.rate import MonthlyRate
from raftfast.runs.long_run.stall_tolerance import tolerated_stall_ms
from raftfast.runs.long_run.stalls import assumed_stalls
from raftfast.runs.margins import margin_ms
from raftfast.runs.problem_rules import Depth
from raftfast.runs.problems import assess
from raftfast.runs.worker import Worker
from raftfast.scenarios.scenario import Scenario
from raftfast.scenarios.systems.problems import Severity
from raftfast.scenarios.systems.round_trips import round_trip_ms
from raftfast.scenarios.variations.shared_faults import without_fault
from .specs.spec import Spec, scenario_with_only
from .stalling_clusters import seeded_scenario
from .storage.meta_table import STALL_COLUMNS, STALL_METRICS, StallRecord
from .storage.stall_columns import allows_rough
from .subjects import point_subject

_REJECTED_PER_MONTH = 2 * NEEDLESS_MAX
"""Clearly above this rate of needless elections, a point may be measured with fewer stalls."""
_CHUNK = 2048  # The results of this many trials stay in the processor's cache.


_FURTHER_TRIALS = {Effort.ROUGH: _CHUNK, Effort.PRECISE: 8 * _CHUNK}


class PointJudge:
    """Measures the points of `spec`, with the `faults` that its results file stores.

    Each measurement runs in up to `jobs` threads.

    Attributes:
        has_stalls: Whether the faults have stalls. Otherwise, the leader is assumed to pause for
            one heartbeat interval a day.
    """

    def __init__(self, spec: Spec, faults: Faults | None, jobs: int = 1) -> None:
        self.spec = spec
        self._jobs = jobs
        self.faults = faults
        self.has_stalls = faults is not None and (faults.pauses is None or faults.has_pauses)

    @property
    def exported_effort(self) -> Effort:
        """The effort of the points in an export, unless they decide the recommendation."""
        return Effort.ROUGH if allows_rough(self.spec) else Effort.PRECISE

    def cluster(self, point: int) -> Scenario:
        """Return a point's scenario with the sweep's stalls, and without a built-in scenario."""
        return self._running(seeded_scenario(self.spec, point))

    def measure(
        self,
        point: int,
        effort: int,
        limit: float = NEEDLESS_MAX,
        longest_ms: float = math.inf,
    ) -> Evidence:
        """`limit` is as for `ClusterJudge.measure`.

        The faults that no timeout up to `longest_ms` survives are left out.
        """
        try:
            scenario = survivable(seeded_scenario(self.spec, point), longest_ms)
            return self._measure(scenario, Effort(effort), limit)
        except RaftfastError as error:
            return Evidence.of_error(error)

    def compared_cluster(self, point: int, seed_offset: int, size: int, *own: Faults) -> Evidence:
        """Measure a point as `compare` does. If the sweep has no faults, `own` has the point's."""
        (faults,) = own or [self.faults]
        assert faults is not None
        scenario = self.spec.scenario(point)
        scenario = scenario.replace(seed=(scenario.seed + seed_offset) & SEED_MAX)
        return measure_cluster(scenario, faults.unrequested(), size=size, jobs=self._jobs).evidence

    def current_lost_leases(self, point: int, kept_keys: Sequence[str], longest_ms: float) -> float:
        """Return the leases lost in a month if only these of a point's keys are set, or inf."""
        try:
            scenario = survivable(scenario_with_only(self.spec, point, kept_keys), longest_ms)
            evidence = self._measure(scenario, Effort.PRECISE, NEEDLESS_MAX)
            return evidence.figures.lost_leases_per_month or 0.0
        except RaftfastError:  # The scenario may be valid only with the swept values.
            return np.inf

    def leader_problem(self, point: int) -> str:
        """Return why the leaders that end a point's trials do not last, or ""."""
        subject = point_subject(self.spec, point)
        subject.depth = Depth.PROBE  # Allow the rules that simulate for a few milliseconds.
        problem = assess({"": subject}, least=Severity.COLLAPSES).leader_problems.get("")
        return problem.clause if problem else ""

    def tolerated_ms(self, point: int, at_most_ms: float) -> float:
        return tolerated_stall_ms(_as_started(seeded_scenario(self.spec, point)), at_most_ms)

    def further_trials(self, point: int, metric: str, effort: int) -> list[float]:
        """Estimate a failover time from many trials. Return the time and its standard error."""
        scenario = self.spec.simulated(point)
        worker = Worker(engine_config(scenario))
        times_ms = np.empty(_FURTHER_TRIALS[Effort(effort)])
        for first in range(0, times_ms.size, _CHUNK):
            columns, _ = worker.run(scenario.seed, first, _CHUNK)
            times_ms[first : first + _CHUNK] = columns[c.COLUMN_ELECTION_MS].clip(0) / NS_PER_MS
        if metric == "failover_p99_ms":
            fraction_error = (0.01 / times_ms.size) ** 0.5
            low_ms, p99_ms = np.quantile(times_ms, [0.99 - fraction_error, 0.99]).tolist()
            return [p99_ms, p99_ms - low_ms]
        if metric == "failover_tail_ms":
            place = int((1 - TAIL) * times_ms.size)
            start_ms = np.partition(times_ms, place)[place]
            times_ms = start_ms + np.maximum(times_ms - start_ms, 0) / TAIL
        return [float(times_ms.mean()), float(times_ms.std() / times_ms.size**0.5)]

    def _running(self, scenario: Scenario) -> Scenario:
        if self.faults is None:
            return _as_started(scenario)
        return self.faults.cluster(scenario)

    def _measure(self, scenario: Scenario, effort: Effort, limit: float) -> Evidence:
        cluster = self._running(scenario)
        times_failovers = effort in (Effort.ROUGH, Effort.PRECISE)
        has_stalls = self.has_stalls and any(map(is_stall, cluster.scenario.event))
        if times_failovers:
            # The assumed pauses would make these trials many times slower, so they are added below.
            stalls = None
            screens_leaders = False
            rejects_above = _REJECTED_PER_MONTH
        else:
            stalls = None if has_stalls else assumed_stalls(cluster)
            screens_leaders = effort <= Effort.COUNT or not self.has_stalls
            rejects_above = math.inf
        judge = ClusterJudge(
            cluster,
            (self.faults or OWN).crashes_of(scenario),
            effort,
            stalls=stalls,
            screens_leaders=screens_leaders,
            rejects_above=rejects_above,
            jobs=self._jobs,
        )
        evidence = judge.measure(limit)
        lacks_pauses = times_failovers and not has_stalls
        if evidence.flaw or not lacks_pauses or _tolerates_short_pause(cluster):
            return evidence
        paused = self._measure(scenario, Effort.GLANCE, limit)
        return paused if paused.flaw else _with_pauses(evidence, paused)


def _tolerates_short_pause(cluster: Scenario) -> bool:
    _, longest_poll_ms = cluster.timeouts.poll_ms
    delay_ms = cluster.timeouts.heartbeat_ms + round_trip_ms(cluster) + longest_poll_ms
    return delay_ms < margin_ms(cluster)


def _with_pauses(evidence: Evidence, paused: Evidence) -> Evidence:
    """Add the elections that the assumed pauses have caused in another measurement."""
    rate = evidence.rate
    added = max(paused.rate.from_stalls - rate.from_stalls, 0)
    if paused.has_stopped_early:  # It could not yet tell the causes apart.
        added = max(paused.rate.value - rate.value, 0)
    rate = rate._replace(value=rate.value + added, low=rate.low + added, high=rate.high + added)
    return replace(evidence, rate=rate, expectation=rate.added_to(evidence.figures))


def _as_started(scenario: Scenario) -> Scenario:
    """Remove what describes only the trials: a built-in scenario, and the servers' first terms."""
    if any(layer.fault for layer in scenario.description.base):
        scenario = without_fault(scenario)
    if scenario.cluster.terms:
        scenario = scenario.replace(terms=[1] * scenario.cluster.nodes)
    return scenario


def stall_values(evidence: Evidence) -> list[float]:
    """Return the STALL_COLUMNS of a measurement that has timed the failovers."""
    expectation = evidence.figures
    values: list[float] = []
    for name in STALL_METRICS:
        values += [getattr(expectation, name), *expectation.interval(name)]
    return values


def stall_outcome(evidence: Evidence, effort: Effort) -> StallRecord | str:
    """Return a measurement as a results file's columns keep it, or the reason why it has failed."""
    if evidence.flaw:
        return evidence.flaw.text
    if is_stuck(evidence.figures):  # Its rate of 0 must not pass for a result.
        return "a running cluster never replaces a crashed leader"
    return StallRecord(stall_values(evidence), is_rough=effort == Effort.ROUGH)


def stored_evidence(values: Sequence[float]) -> Evidence:
    """Return the evidence that has these STALL_COLUMNS. Its time without a leader is unknown."""
    fields: dict[str, Any] = {"outage_ms_per_month": math.nan}
    by_column = dict(zip(STALL_COLUMNS, values, strict=False))
    for name in STALL_METRICS:
        low, high = by_column[f"{name}.low"], by_column[f"{name}.high"]
        fields |= interval_fields(name, by_column[name], low, high)
    expectation = Expectation(**fields)
    low, high = expectation.interval("needless_per_month")
    rate = MonthlyRate(expectation.needless_per_month, low, high)
    return Evidence(rate, expectation=expectation)
