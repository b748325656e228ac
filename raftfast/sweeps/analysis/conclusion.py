"""Turns the decision of a search into a `SweepRecommendation`. Nothing here simulates."""

import numpy as np

from raftfast._util.type_aliases import Ints
from raftfast.runs.long_run.evidence import Effort
from raftfast.scenarios.systems.problems import Severity
from raftfast.sweeps.columns import SweepColumns
from raftfast.sweeps.storage.stall_columns import StallColumns
from .decision.regret import Decision, Objection
from .findings import MetricValues, StabilityFindings, StallFindings, SweepOrigin
from .recommendation import SweepRecommendation
from .verification.knowledge import Knowledge
from .verification.search import Search

_REFUSED_MAX = 64
"""Only this many faster configurations are searched for one that the real system refuses."""


def conclude(result: SweepColumns, search: Search, decision: Decision) -> SweepRecommendation:
    known = search.known
    setup = known.setup
    stability = _stability(known, decision)
    origin = SweepOrigin(
        trials=int(setup.readings.trials[decision.order[0]].max()),
        trial_s=result.spec.size * result.trial_s,
        is_outdated=result.is_outdated,
        is_refined=result.is_refinement,
    )
    return SweepRecommendation(
        result=result,
        origin=origin,
        question=setup.question,
        grid=setup.grid,
        values=_values(known),
        limits=known.constraints.limits,
        stalls=_stalls(known, result.table.stalls),
        stability=stability,
        unchecked=setup.unchecked,
        problems=search.problems,
        decision=decision,
        current=setup.current,
        refused=_refused(search, decision, stability.objections),
    )


def _values(known: Knowledge) -> MetricValues:
    readings = known.setup.readings
    return MetricValues(
        by=known.setup.question.by,
        largest=known.setup.question.largest,
        states=readings.states,
        estimates=known.hopes.estimates,
        expected=known.hopes.expected(),
        censored=readings.censored,
        is_bound=readings.is_bound,
        floors_ms=readings.floors_ms,
    )


def _stalls(known: Knowledge, stored: StallColumns) -> StallFindings:
    setup, samples = known.setup, known.samples
    if not stored.is_final:
        is_rough = samples.has_times(Effort.ROUGH) & setup.needs_figures
        is_precise = samples.has_times(Effort.PRECISE)
        return StallFindings(stored.faults, samples.figures, is_rough, is_precise)
    points = setup.grid.points
    is_rough = np.reshape(list(stored.are_rough(points.ravel().tolist())), points.shape)
    is_precise = ~is_rough & setup.is_usable
    problem = stored.first_problem()
    return StallFindings(stored.faults, samples.figures, is_rough, is_precise, problem)


def _stability(known: Knowledge, decision: Decision) -> StabilityFindings:
    setup = known.setup
    rows = len(setup.grid.points)
    objections = known.objections().kinds
    is_checked = setup.may_measure and rows > 1
    has_verdict = known.has_verdict() if is_checked else np.ones(rows, dtype=bool)
    is_undecided = decision.qualifies & ~has_verdict
    stable = None
    if is_checked and not setup.has_stalls:
        is_stable = has_verdict & (objections != Objection.UNSTABLE)
        stable = frozenset(np.flatnonzero(is_stable).tolist())
    return StabilityFindings(
        objections=objections,
        stable=stable,
        unstable={row: known.stability.worst_failure(row) for row in known.stability.failures},
        lost_leases=dict(known.leases.worst),
        is_undecided=is_undecided,
        is_measured=known.is_measured() & ~is_undecided,
    )


def _refused(search: Search, decision: Decision, objections: Ints) -> int | None:
    """Return a row that would beat the winner if the real system accepted its values."""
    if decision.winner is None:
        return None
    worst_regrets = decision.regrets.max(axis=1)
    is_faster = decision.passes.all(axis=1) & (worst_regrets < worst_regrets[decision.winner])
    rows = [row for row in search.known.rules.refused if is_faster[row]]
    rows = [row for row in rows if objections[row] == Objection.RULES]
    for row in sorted(rows, key=worst_regrets.__getitem__)[:_REFUSED_MAX]:
        found = search.problems.disqualification(row)
        if found and found.problem.severity == Severity.REFUSED:
            return row
    return None
