"""Adds running clusters to a comparison of a sweep's points, averaged over its groups of points."""

import math
import random
from collections.abc import Collection, Mapping, Sequence
from dataclasses import fields, replace
from statistics import fmean
from typing import Any

from msgspec.structs import replace as replace_fields

from raftfast._util.progress import DetailedProgress
from raftfast._util.result_parts import parts_of
from raftfast._util.type_aliases import Progress
from raftfast.comparisons.result import Compared, with_running
from raftfast.comparisons.running_clusters import excusing_unsurvivable, running_sides, sample_size
from raftfast.runs.long_run import precision as precisions
from raftfast.runs.long_run.cluster import RunningCluster
from raftfast.runs.long_run.evidence import LEADERLESS_MAX, Effort
from raftfast.runs.long_run.expectation import Expectation, interval_fields, is_stuck
from raftfast.runs.long_run.faults import Faults
from raftfast.runs.long_run.own_faults import choose_faults
from raftfast.scenarios.scenario import Scenario
from raftfast.statistics.metric import FAILOVERS
from raftfast.sweeps.cluster_runs import Task, measuring
from raftfast.sweeps.columns import running_clusters
from raftfast.sweeps.point_judge import PointJudge
from raftfast.sweeps.storage.stall_columns import allows_rough, lacks_code
from raftfast.sweeps.sweep_clusters import CLUSTERS
lazy from raftfast.sweeps.results import SweepResult

_POINTS_MAX = 96
"""More points are sampled, because each running cluster takes a fraction of a second."""
_NO_CODE = (
    "a results file never loads the code of a strategy, so its running cluster was not measured; "
    "`raftfast top` has the figures that the sweep has stored"
)

Points = Mapping[str, int]
"""The points of one group, by their value of the compared key."""


def sampled_groups[Group](groups: Sequence[Group], values: int, seed: int) -> list[Group]:
    count = min(max(_POINTS_MAX // values, 2), len(groups))
    return random.Random(seed).sample(groups, count)


def with_group_clusters(
    result: SweepResult,
    compared: Compared,
    groups: Sequence[Points],
    suspects: Points,
    jobs: int,
    progress: Progress | None,
) -> Compared:
    """Measure the points of these groups, with the sweep's stalls or else with their own.

    The `suspects` are points of any group that may never replace a leader, which a sample can miss.
    """
    spec = running_clusters(result).spec
    by_group = [{value: spec.scenario(point) for value, point in one.items()} for one in groups]
    faults = _faults(result, [scenario for one in by_group for scenario in one.values()])
    if faults is None:
        return compared
    is_single = len(groups) == 1 and suspects.items() <= groups[0].items()
    size = max(precisions.DEFAULT.size // len(groups), precisions.ROUGH_SIZE)
    if is_single:
        size = sample_size(faults, compared.trials)
    if isinstance(progress, DetailedProgress):
        progress.begin(CLUSTERS)
    else:
        progress = None  # A plain function counts only groups.
    with running_clusters(result).measurements.session(progress):
        stored = _stored(result, groups, faults)
        clusters = stored or _measured(result, groups, faults, size)
        (suspected,) = _measured(
            result, [{} if is_single else suspects], faults, precisions.ROUGH_SIZE
        )
    if is_single:
        compared = with_running(compared, running_sides(by_group[0], faults, clusters[0]))
        running = parts_of(excusing_unsurvivable(compared, by_group[0], faults, jobs)).running
    else:
        averaged, count = _averages(clusters, shares_seed=stored is not None)
        # A stuck cluster has a capped time and no elections, which would improve an average.
        stuck = _stuck_outside_averages(suspected, averaged)
        stuck_points = {value: suspects[value] for value in stuck}
        running = running_sides(by_group[0], faults, averaged | stuck)
        running = replace(running, groups=count, scenarios={}, stuck_points=stuck_points)
    # The usual remedy is --strategy, which a comparison of stored points does not take.
    without_code = {
        value: _NO_CODE for value, point in groups[0].items() if lacks_code(spec, point)
    }
    not_measured = {**running.not_measured, **without_code}
    return with_running(compared, replace(running, not_measured=not_measured))


def _stored(
    result: SweepResult, groups: Sequence[Points], faults: Faults
) -> list[dict[str, RunningCluster]] | None:
    """Return the sweep's own measurements of these points, if they have all figures."""
    stalls = result.table.stalls
    points = {point for group in groups for point in group.values()}
    # A sweep with many trials gets a larger sample for its comparison.
    if not (allows_rough(stalls.spec) and points <= stalls.contenders.keys()):
        return None
    clusters = _measured(result, groups, faults, size=None)
    figures = [cluster.expectation for group in clusters for cluster in group.values()]
    # The columns of a sweep can stand in for its measurements, but have fewer figures.
    lacks_outages = any(one and math.isnan(one.outage_ms_per_month) for one in figures)
    return None if lacks_outages else clusters


def _measured(
    result: SweepResult, groups: Sequence[Points], faults: Faults, size: int | None
) -> list[dict[str, RunningCluster]]:
    """Measure points with `size` crashes, or else as the sweep has. The file keeps the results."""
    own = () if result.faults else (faults,)
    tasks = []
    for number, group in enumerate(groups):
        for point in group.values():
            if size is None:
                tasks.append(measuring(point, Effort.PRECISE))
            else:  # Each group gets other random numbers, so that the errors of an average shrink.
                tasks.append(Task(PointJudge.compared_cluster, point, (number, size, *own)))
    results = iter(running_clusters(result).measurements.results(tasks))
    return [{value: RunningCluster(next(results), faults) for value in group} for group in groups]


def _averages(
    clusters: Sequence[Mapping[str, RunningCluster]], shares_seed: bool
) -> tuple[dict[str, RunningCluster], int]:
    """Return each value's average cluster, and the number of groups in the averages."""
    usable = [group for group in clusters if _is_comparable(group.values())] or clusters[:1]
    averaged = {
        value: _averaged([group[value] for group in usable], shares_seed) for value in clusters[0]
    }
    return averaged, len(usable)


def _stuck_outside_averages(
    suspects: Mapping[str, RunningCluster], averaged: Mapping[str, RunningCluster]
) -> dict[str, RunningCluster]:
    """Return the suspects that are stuck, although their value's average is not."""
    return {
        value: cluster
        for value, cluster in suspects.items()
        if value in averaged and _is_stuck(cluster) and not _is_stuck(averaged[value])
    }


def _is_stuck(cluster: RunningCluster) -> bool:
    return cluster.expectation is not None and is_stuck(cluster.expectation)


def _is_comparable(clusters: Collection[RunningCluster]) -> bool:
    """Return whether all values of a group have figures, and some value keeps its leader."""
    figures = [cluster.expectation for cluster in clusters if cluster.expectation]
    has_leader = any(expectation.leaderless <= LEADERLESS_MAX for expectation in figures)
    return has_leader and len(figures) == len(clusters)


def _faults(result: SweepResult, scenarios: Sequence[Scenario]) -> Faults | None:
    if result.faults is None:
        return choose_faults(scenarios)
    # The comparison has not asked for these clusters, so a failed one must not end it.
    return result.faults.unrequested()


def _averaged(clusters: Sequence[RunningCluster], shares_seed: bool) -> RunningCluster:
    expectations = [cluster.expectation for cluster in clusters if cluster.expectation]
    if not expectations:
        return clusters[0]
    means: dict[str, Any] = {}
    for field in fields(Expectation):
        values = [getattr(expectation, field.name) for expectation in expectations]
        means[field.name] = None if None in values else fmean(values)
    for name in (*FAILOVERS, "needless_per_month"):
        estimates = [(getattr(one, name), *one.interval(name)) for one in expectations]
        below = _error_of_mean([value - low for value, low, _ in estimates], shares_seed)
        above = _error_of_mean([high - value for value, _, high in estimates], shares_seed)
        means |= interval_fields(name, means[name], means[name] - below, means[name] + above)
    first = clusters[0]
    return first._replace(evidence=replace_fields(first.evidence, expectation=Expectation(**means)))


def _error_of_mean(errors: Sequence[float], shares_seed: bool) -> float:
    return fmean(errors) if shares_seed else math.hypot(*errors) / len(errors)
