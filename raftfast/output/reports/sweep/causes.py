"""The causes of the needless elections that decide a sweep's recommendation."""

import math

from raftfast.errors import InputError
from raftfast.output.reports.causes import cause_sentence, disk_assumption
from raftfast.runs.long_run.causes import Causes, find_causes
from raftfast.runs.long_run.stalls import assumed_stalls, scenario_stall_rates
from raftfast.scenarios.scenario import Scenario
from raftfast.scenarios.values.distributions import is_unbounded
from raftfast.scenarios.variations.shared_faults import without_fault
from raftfast.sweeps.analysis.decision.problems import sampled_points
from raftfast.sweeps.analysis.needless_limit import NEEDLESS
from raftfast.sweeps.analysis.recommendation import SweepRecommendation
from raftfast.sweeps.stalling_clusters import seeded_scenario
from .configuration_names import ConfigurationNames


class SweepCauses:
    """The sentence on some `rows`, of which the last is the winner or the closest configuration."""

    def __init__(self, names: ConfigurationNames, rows: list[int]) -> None:
        recommendation = names.recommendation
        for row in rows:
            self._causes = _row_causes(recommendation, row)
            if self._causes.clause():
                break
        self._where = f" with {names.configuration(row)}" if recommendation.has_choice else ""
        self._disks = []
        if recommendation.stalls.faults is not None or recommendation.stability.stable is not None:
            # A stated max explains a rejection well enough, whereas an extrapolation does not.
            faster = _assumed_disks(recommendation, rows[0])
            self._disks = [cluster for cluster in faster if is_unbounded(cluster.node.persist_ms)]
            self._disks += _assumed_disks(recommendation, rows[-1])
        # The verdict already says why a faster configuration with the usual cause is rejected.
        is_unexplained = recommendation.winner is None or self._causes.is_quorum_check
        self._is_risk = bool(self._disks) or not recommendation.has_choice or is_unexplained

    def as_risk(self) -> list[str]:
        """Return the sentence if it belongs beside the recommendation."""
        return cause_sentence(self._causes, self._where, self._disks) if self._is_risk else []

    def as_detail(self) -> list[str]:
        """Return the sentence if it is no risk."""
        return [] if self._is_risk else cause_sentence(self._causes, self._where, [])


def _assumed_disks(recommendation: SweepRecommendation, row: int) -> list[Scenario]:
    points = sampled_points(recommendation.problems.points(row))
    clusters = (without_fault(recommendation.runnable_spec.scenario(point)) for point in points)
    return list(filter(disk_assumption, clusters))


def _row_causes(recommendation: SweepRecommendation, row: int) -> Causes:
    """Return the causes of the rate that the report shows for a configuration."""
    if recommendation.stalls.excused:  # Its own sentence names the cause.
        return Causes(names=())
    limits = [limit for limit in recommendation.limits if limit.constraint.column == NEEDLESS]
    flaw = recommendation.stability.unstable.get(row)
    if flaw and math.isfinite(flaw.evidence.rate.value):
        column = flaw.condition
        per_month = flaw.evidence.rate.value
    elif limits or recommendation.by == NEEDLESS:
        rates = (limits[0] if limits else recommendation.values).estimates.value[row]
        column = int(rates.argmax())
        per_month = rates[column]
    else:
        return Causes()
    if not per_month > 0:  # The rate is nan if the point has no result.
        return Causes()
    point = int(recommendation.grid.points[row, column])
    if recommendation.stalls.faults is None:
        cluster = without_fault(recommendation.runnable_spec.scenario(point))
        stalls = assumed_stalls(cluster)
    else:
        try:
            scenario = seeded_scenario(recommendation.runnable_spec, point)
            cluster = recommendation.stalls.faults.cluster(scenario)
        except InputError:  # Older results hold only the name of a file with the stalls' lengths.
            return Causes(names=())
        stalls = scenario_stall_rates(cluster)
    return find_causes(cluster, stalls, per_month)
