"""Prepares the search for a recommendation, from what the results file holds."""

import math
from dataclasses import replace

import numpy as np

from raftfast._util.type_aliases import Bools, Ints
from raftfast.runs.long_run.faults import Faults
from raftfast.statistics.metric import FAILOVERS
from raftfast.sweeps.columns import SweepColumns, running_clusters
from raftfast.sweeps.specs.spec import Spec
from raftfast.sweeps.storage.stall_columns import allows_rough, lacks_code, missing_code
from .decision.cells import Cells, State, is_from_stalls
from .decision.current import kept_values
from .decision.problems import ConfigurationProblems
from .decision.safeguards import Safeguards
from .findings import Unchecked
from .readings import PointGrid, Question, read_grid, read_results
from .verification.clusters import distinct_clusters, has_leader_stalls
from .verification.dominance import Dominance
from .verification.excused import judged_by_stored
from .verification.search import Search
from .verification.setup import Setup
from .verification.trial_bounds import TrialBounds


def prepare_search(
    result: SweepColumns,
    question: Question,
    among: Ints | None = None,
    longest_ms: float = math.inf,
) -> Search:
    """Prepare the search among all points, or `among` those of a group.

    The faults that no timeout up to `longest_ms` survives do not count.
    """
    measurements = running_clusters(result).measurements
    spec = measurements.judge.spec
    with result.unchanging():
        setup = _read_setup(result, question, among, longest_ms)
        is_searched = setup.may_measure and len(setup.grid.points) > 1 and not setup.has_code
        if is_searched and question.by in FAILOVERS:
            points, families = setup.grid.points, setup.dominance.families
            bounds = TrialBounds(spec, Cells(result, points), points, question.by, families)
            setup = replace(setup, bounds=bounds)
    safeguards = _safeguards(spec, setup, measurements.judge.faults)
    # The real system, such as etcd, may refuse a configuration's values. Look for such problems
    # only in `with_faults`, which are the most extreme conditions under each fault.
    columns = setup.clusters.with_faults
    problems = ConfigurationProblems(spec, setup.grid.points, columns, safeguards)
    return Search(setup, measurements, problems)


def _read_setup(
    result: SweepColumns, question: Question, among: Ints | None, longest_ms: float
) -> Setup:
    judge = running_clusters(result).measurements.judge
    spec = judge.spec
    stalls = result.table.stalls
    grid = read_grid(result, question, among)
    readings = read_results(result, question, grid.points)
    if stalls.is_final and longest_ms < math.inf:
        readings = judged_by_stored(readings, grid.points, result.counted_rates())
    has_results = readings.states <= State.CENSORED
    missing = [] if stalls.is_final else _missing_code(spec, grid.points[has_results])
    needs_figures = bool(stalls.faults) or any(map(is_from_stalls, question.columns))
    # A group recommends even its only configuration, which must therefore be stable.
    recommends = len(grid.points) > 1 or among is not None
    return Setup(
        question=question,
        grid=grid,
        readings=readings,
        clusters=distinct_clusters(spec, grid.points, question.conditions),
        dominance=Dominance(spec, grid.points, question.choices),
        may_measure=not (stalls.is_final or missing) and (recommends or needs_figures),
        has_stalls=judge.has_stalls,
        needs_figures=needs_figures,
        has_code=stalls.is_stored_only,
        has_leases=_limits_leases(spec, question, grid) & recommends,
        forbids_rough=not allows_rough(spec),
        excused_above_ms=longest_ms,
        among=among,
        kept=kept_values(spec, grid.points, question.choices, question.conditions),
        unchecked=Unchecked(missing_code=missing) if missing and recommends else None,
    )


def _safeguards(spec: Spec, setup: Setup, faults: Faults | None) -> Safeguards:
    points = setup.grid.points
    # The maximum selects one point of each row or column, and avoids ABSENT.
    configurations = points.max(axis=1).tolist()
    are_given = faults is not None and faults.are_stalls_given
    knows_stalls = are_given or has_leader_stalls(
        spec, points.max(axis=0).tolist(), setup.dominance
    )
    keeps_margins = not knows_stalls and len(configurations) > 1
    return Safeguards(spec, configurations, setup.question.conditions, keeps_margins=keeps_margins)


def _limits_leases(spec: Spec, question: Question, grid: PointGrid) -> Bools:
    """Return whether each condition has clients with leases, unless the user asks about those."""
    is_asked = any("lease" in column for column in question.columns)
    tables = (spec.table("clients", point) for point in grid.points.max(axis=0).tolist())
    return np.array([not is_asked and clients.lease != "none" for clients in tables])


def _missing_code(spec: Spec, points: Ints) -> list[str]:
    """Return the names of all strategies that are not loaded, if one of these points needs one."""
    names = missing_code(spec)
    if names and any(lacks_code(spec, point) for point in points.tolist()):
        return names
    return []
