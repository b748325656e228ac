"""Measures the running cluster of a checked scenario, with the scenario's own stalls and crashes.

A *needless* election replaces a leader that has not crashed.
"""

import math
from collections.abc import Sequence
from typing import NamedTuple

from raftfast import engine
from raftfast._util import cores
from raftfast.checks.baselines.record import ClusterRecord
from raftfast.checks.thresholds import NEEDLESS, Threshold
from raftfast.errors import NoLeaderError, RaftfastError, RunError
from raftfast.runs.long_run.evidence import Effort, Evidence
from raftfast.runs.long_run.faults import OWN
from raftfast.runs.long_run.hazards import network_may_depose
from raftfast.runs.long_run.judge import ClusterJudge
from raftfast.runs.long_run.own_faults import begins_with_crash, choose_faults
from raftfast.runs.long_run.precision import ROUGH_SIZE
from raftfast.runs.long_run.stalls import has_slow_writes
from raftfast.scenarios.diagnostics.running_cluster import has_other_candidates, has_spare_voter
from raftfast.scenarios.scenario import Scenario
from raftfast.scenarios.variations.shared_faults import has_lasting_fault
from raftfast.statistics.metric import FAILOVERS
lazy from raftfast.runs.long_run.expectation import is_stuck

OTHER_FAULTS = "a built-in scenario has no monthly rate"


class OwnCluster(NamedTuple):
    """A measurement, and what a baseline keeps of it."""

    evidence: Evidence
    record: ClusterRecord


def guarded_metrics(scenario: Scenario) -> tuple[str, ...]:
    """Return the figures that a check limits by default, which are those that `run` reports."""
    faults = choose_faults([scenario])
    if faults is None:
        return ()
    if faults.leads:
        return "failover_ms", "failover_tail_ms", NEEDLESS
    return (NEEDLESS,)


def measure_own_cluster(
    scenario: Scenario, thresholds: Sequence[Threshold], jobs: int | None, *, is_saved: bool
) -> OwnCluster | None:
    """Measure as much as these thresholds and a new baseline need. Return None if that is nothing.

    A baseline also keeps the figures that nothing guards yet, because an edit may add memory.
    """
    guarded = guarded_metrics(scenario)
    is_wanted = bool(thresholds or (is_saved and guarded))
    if not (is_wanted or (is_saved and begins_with_crash(scenario))):
        return None
    rate_limits = [one.high or 0.0 for one in thresholds if _is_absolute_rate_limit(one)]
    needs_only_verdict = not is_saved and all(map(_is_absolute_rate_limit, thresholds))
    effort = Effort.SETTLED if needs_only_verdict else Effort.CONFIRMED
    try:
        judge = own_judge(scenario, effort, jobs)
        is_sampled = not is_wanted and engine.name() == engine.PYTHON
        if is_sampled and judge.is_costly:
            return None
        size = ROUGH_SIZE if is_sampled else None
        evidence = settled_rate(judge, min(rate_limits, default=math.inf), size)
    except RaftfastError as error:
        return OwnCluster(Evidence.of_error(error), ClusterRecord({}, guarded))
    return OwnCluster(evidence, ClusterRecord(_figures(evidence), guarded))


def _is_absolute_rate_limit(threshold: Threshold) -> bool:
    return threshold.metric == NEEDLESS and not threshold.is_relative and threshold.low is None


def _figures(evidence: Evidence) -> dict[str, tuple[float, float, float]]:
    rate = evidence.rate
    figures = {NEEDLESS: (rate.value, rate.low, rate.high)}
    expectation = evidence.expectation
    if expectation and not is_stuck(expectation):
        for name in FAILOVERS:
            figures[name] = (getattr(expectation, name), *expectation.interval(name))
    return figures


def own_judge(
    scenario: Scenario, effort: Effort = Effort.SETTLED, jobs: int | None = 1
) -> ClusterJudge:
    """Return the judge of a scenario with its own stalls and crashes, or raise RunError."""
    if has_lasting_fault(scenario):
        raise RunError(OTHER_FAULTS)
    if engine.name() == engine.PYTHON and network_may_depose(scenario):
        effort = Effort.ADDED  # A whole sample would take minutes.
    cluster, crashes = OWN.cluster(scenario), OWN.crashes_of(scenario)
    return ClusterJudge(cluster, crashes, effort, screens_leaders=True, jobs=cores.workers(jobs))


def settled_rate(judge: ClusterJudge, limit: float, size: int | None = None) -> Evidence:
    """Measure the rate as precisely as a limit requires, or raise RaftfastError.

    The error is a NoLeaderError if the cluster keeps no leader, and thus has no finite rate.
    """
    evidence = judge.measure(limit, size=size).required()
    cluster = judge.cluster
    if evidence.rate.low > limit or not has_other_candidates(cluster):
        return evidence
    if not evidence.replaces_leader:
        raise NoLeaderError("the cluster often stays without a leader after a crash")
    if has_slow_writes(cluster) and not has_spare_voter(cluster):
        raise RunError("the estimate omits the followers' slow writes, so it needs a spare voter")
    return evidence
