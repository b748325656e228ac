"""What a search is given. It changes none of this."""

import math
from dataclasses import dataclass
from functools import cached_property

from raftfast._util.type_aliases import Bools, Ints
from raftfast.runs.long_run.evidence import Effort
from raftfast.sweeps.analysis.decision.cells import State, is_from_stalls, is_time
from raftfast.sweeps.analysis.decision.current import current_row
from raftfast.sweeps.analysis.findings import Unchecked
from raftfast.sweeps.analysis.readings import PointGrid, Question, Readings
from .clusters import Clusters
from .dominance import Dominance
from .trial_bounds import TrialBounds


@dataclass(frozen=True)
class Setup:
    """The question, the stored results, and the rules for measuring running clusters.

    Attributes:
        kept: The number of choices that each row leaves at the values that the user has today.
        may_measure: Whether running clusters may be simulated.
        has_stalls: Whether the sweep has stalls, instead of assuming a short daily pause.
        needs_figures: Whether reports show stall metrics. Otherwise, only stability matters.
        has_code: Whether a strategy is in Python, so that the sweep has measured all its points.
        has_leases: Whether the lost leases of clients limit the choice in each condition.
        forbids_rough: Whether the sweep has so many trials that its reports show no rough figures.
        bounds: The trials' bounds on the metric, if they have any.
        excused_above_ms: The faults that even this timeout cannot survive do not count.
        among: The points of the group that the search is limited to, if any.
        unchecked: The reason why stability cannot be checked, if there is one.
    """

    question: Question
    grid: PointGrid
    readings: Readings
    clusters: Clusters
    dominance: Dominance
    kept: Ints
    may_measure: bool
    has_stalls: bool
    needs_figures: bool
    has_code: bool
    has_leases: Bools
    forbids_rough: bool = False
    bounds: TrialBounds | None = None
    excused_above_ms: float = math.inf
    among: Ints | None = None
    unchecked: Unchecked | None = None

    @cached_property
    def current(self) -> int | None:
        """The row of the setting that the user has today, if any."""
        return current_row(self.kept, self.question.choices)

    @cached_property
    def is_usable(self) -> Bools:
        """Whether the trials of each cell have a usable result."""
        is_usable: Bools = self.readings.states == State.KNOWN
        return is_usable

    @cached_property
    def is_metric_measured(self) -> bool:
        """Whether the question's metric comes from running clusters, and not from the file."""
        return self.may_measure and is_from_stalls(self.question.by)

    @cached_property
    def first_effort(self) -> Effort:
        """The least effort that can decide all constraints."""
        columns = (limit.constraint.column for limit in self.readings.limits)
        limits_time = any(is_from_stalls(column) and is_time(column) for column in columns)
        needs_only_rate = not (self.has_stalls or limits_time or self.has_leases.any())
        return Effort.GLANCE if needs_only_rate else Effort.ROUGH
