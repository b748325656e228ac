"""Turns the decision of a search into a `SweepRecommendation`. Nothing here simulates."""

import numpy as np

from raftfast._util.type_aliases import Ints
from raftfast.runs.long_run.evidence import Effort
from raftfast.scenarios.systems.problems import Severity
from raftfast.sweeps.columns import SweepColumns
from .decision.regret import Decision, Objection
from .recommendation import SweepRecommendation
from .verification.search import Search

_REFUSED_MAX = 64
"""Only this many faster configurations are searched for one that the real system refuses."""


def conclude(result: SweepColumns, search: Search, decision: Decision) -> SweepRecommendation:
    known = search.known
    setup = known.setup
    question, grid, readings = setup.question, setup.grid, setup.readings
    stalls = result.table.stalls
    objections = known.objections().kinds
    is_checked = setup.may_measure and len(grid.points) > 1
    has_verdict = known.has_verdict() if is_checked else np.ones(len(grid.points), dtype=bool)
    is_undecided = decision.qualifies & ~has_verdict
    stable = None
    if is_checked and not setup.has_stalls:
        is_stable = has_verdict & (objections != Objection.UNSTABLE)
        stable = frozenset(np.flatnonzero(is_stable).tolist())
    is_rough = known.samples.has_times(Effort.ROUGH) & setup.needs_figures
    is_precise = known.samples.has_times(Effort.PRECISE)
    if stalls.is_final:
        are_rough = stalls.are_rough(grid.points.ravel().tolist())
        is_rough = np.reshape(list(are_rough), grid.points.shape)
        is_precise = ~is_rough & setup.is_usable
    return SweepRecommendation(
        result=result,
        by=question.by,
        largest=question.largest,
        where=list(question.where),
        filters=question.filters,
        choices=question.choices,
        conditions=question.conditions,
        is_default=question.is_default,
        **grid._asdict(),
        states=readings.states,
        estimates=known.hopes.estimates,
        expected=known.hopes.expected(),
        figures=known.samples.figures,
        limits=known.constraints.limits,
        censored=readings.censored,
        is_bound=readings.is_bound,
        floors_ms=readings.floors_ms,
        trials=int(readings.trials[decision.order[0]].max()),
        trial_s=result.spec.size * result.trial_s,
        faults=stalls.faults,
        stall_problem=stalls.first_problem() if stalls.is_final else "",
        is_outdated=result.is_outdated,
        is_refined=result.is_refinement,
        decision=decision,
        objections=objections,
        problems=search.problems,
        stable=stable,
        unstable={row: known.stability.worst_failure(row) for row in known.stability.failures},
        lost_leases=dict(known.leases.worst),
        unchecked=setup.unchecked,
        refused=_refused(search, decision, objections),
        is_rough=is_rough,
        is_precise=is_precise,
        is_undecided=is_undecided,
        is_measured=known.is_measured() & ~is_undecided,
        current=setup.current,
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
