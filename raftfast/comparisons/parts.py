"""What a comparison knows about its running clusters, its groups of points and its caveats.

A side's *price* is what its running cluster yields: its failover time and its needless elections.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property

from raftfast._util.pace import Pace
from raftfast.runs.long_run.faults import Faults
from raftfast.runs.long_run.limit import Excused
from raftfast.runs.long_run.stalls import Stalls
from raftfast.runs.problem_rules import Claim, Subject
from raftfast.runs.problems import Assessment, assess
from raftfast.runs.result import Result
from raftfast.scenarios.scenario import Scenario
from raftfast.scenarios.systems.problems import Severity
lazy from raftfast.runs.long_run.expectation import Expectation
from .pairs import PairwiseResult
lazy from .prices import Price


@dataclass(frozen=True)
class RunningSides:
    """The running clusters of the sides. By default, none was measured.

    Attributes:
        faults: Their stalls and crashes.
        trials_lead: Whether they only add their needless elections to the verdict of the trials.
        scenarios: The scenario of each running cluster, unless the prices are averages.
        without_stalls: The sides that have no stalls of their own, although other sides do.
        not_measured: The reason why a side has no running cluster, by name.
        unmeasurable: Those of these sides whose rate no method could establish.
        excused: The events that do not count against the limit, because no side would meet it.
        counted: The figures of each side without the excused events.
        groups: The number of groups of a sweep's points in each price, or 0 if there is only one.
        stuck_points: A point for each value that never replaces its leader in only some groups.
    """

    prices: tuple[Price, ...] = ()
    faults: Faults | None = None
    trials_lead: bool = False
    scenarios: Mapping[str, Scenario] = field(default=frozendict(), compare=False)
    without_stalls: tuple[str, ...] = ()
    not_measured: Mapping[str, str] = frozendict()
    unmeasurable: frozenset[str] = frozenset()
    excused: Excused | None = None
    counted: Mapping[str, Expectation] = frozendict()
    groups: int = 0
    stuck_points: Mapping[str, int] = frozendict()

    @property
    def stalls(self) -> Stalls | str | None:
        return self.faults.stalls if self.faults else None

    @property
    def crashes_per_month(self) -> float | None:
        return self.faults.crashes_per_month if self.faults else 1.0

    @property
    def leads(self) -> bool:
        """Whether the running clusters give the verdict."""
        return bool(self.prices) and not self.trials_lead

    @property
    def expectations(self) -> dict[str, Expectation]:
        return {price.name: price.expectation for price in self.prices}

    @property
    def judged(self) -> dict[str, Expectation]:
        """The figures of each side that count against the limit."""
        return {**self.expectations, **self.counted}

    def joined(self, other: RunningSides) -> RunningSides:
        """Add the sides of another condition."""
        return replace(
            self,
            prices=self.prices + other.prices,
            faults=self.faults if self.stalls else other.faults,
            trials_lead=not (self.leads or other.leads),
            not_measured={**self.not_measured, **other.not_measured},
            unmeasurable=self.unmeasurable | other.unmeasurable,
            counted={**self.counted, **other.counted},
        )


@dataclass(frozen=True)
class PointFindings:
    """What a report needs to know about the compared points, whose file may be closed by then.

    Attributes:
        caveats: The findings about the points, which replace those from the runs of the sides.
        with_past: The values whose failovers may depend on the cluster's past.
        leader_problems: A clause for each value whose leader does not last.
    """

    pace: Pace
    caveats: Assessment
    with_past: tuple[str, ...]
    leader_problems: Mapping[str, str]


@dataclass(frozen=True)
class PointGroups:
    """The compared groups of a sweep's points, if any. The points of a group differ in one key.

    Attributes:
        skipped: The number of groups that lack the reference or a second point.
        omitted: The number of groups that the pairs omit, because there are too many.
        averaged_pairs: The pairs to average if groups are omitted.
        has_gaps: Whether some value has no point in some groups, so that its average covers fewer.
        only_shown: Whether only the metrics of a report were compared, to save time.
    """

    skipped: int = 0
    omitted: int = 0
    averaged_pairs: tuple[PairwiseResult, ...] = ()
    has_gaps: bool = False
    only_shown: bool = False
    findings: PointFindings | None = field(default=None, compare=False)


class SideFindings:
    """The caveats about the sides, from their `runs` or else from the `points` of a sweep."""

    def __init__(
        self, runs: Mapping[str, Result], running: RunningSides, points: PointFindings | None
    ) -> None:
        self._runs = runs
        self._running = running
        self._points = points

    @cached_property
    def leader_problems(self) -> Mapping[str, str]:
        """A clause for each simulated side whose leader does not last."""
        if self._points is not None:
            return self._points.leader_problems
        found = self.assess(Severity.COLLAPSES, label=lambda name: name).leader_problems
        return {name: problem.clause for name, problem in found.items()}

    def assess(self, least: Severity, label: Callable[[str], str]) -> Assessment:
        if self._points is not None:
            return self._points.caveats
        # Which caveats apply depends on whether the report covers only the trials, or also the
        # outages of a running cluster.
        claim: Claim = "trials"
        if self._running.stalls:
            claim = "stability" if self._running.trials_lead else "outages"
        subjects = {label(name): Subject.of_run(run, claim) for name, run in self._runs.items()}
        for subject in subjects.values():
            subject.omits_stalls = self._running.stalls is None
        return assess(subjects, least)
