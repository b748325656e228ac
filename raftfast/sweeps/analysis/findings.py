"""The values that make up a `SweepRecommendation`, each with what was found on one subject.

Their 2-D arrays have a row for each configuration and a column for each condition.
"""

from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple

import numpy as np

from raftfast._util.type_aliases import Bools, Floats, Ints
from raftfast.runs.long_run.evidence import Evidence
from raftfast.runs.long_run.faults import Faults
from raftfast.runs.long_run.limit import Excused
from raftfast.sweeps.storage.meta_table import STALL_METRICS
from .decision.cells import State
from .decision.limits import Estimates
from .needless_limit import NEEDLESS


class MetricValues(NamedTuple):
    """The metric by which the configurations are judged.

    Attributes:
        by: The name of the metric.
        largest: Whether its largest value is the best.
        states: Whether each point has a usable value, or else why it has none.
        estimates: The values, with their intervals. They are nan unless measured.
        expected: The same values, with the trials' estimate wherever a point was not measured.
        censored: The fraction of each point's trials that reached the time limit.
        is_bound: Whether censored trials make each value a lower bound.
        floors_ms: The minimum time in each condition, or 0. Shorter times count as this minimum.
    """

    by: str
    largest: bool
    states: Ints
    estimates: Estimates
    expected: Floats
    censored: Floats
    is_bound: Bools
    floors_ms: Floats

    def worst_condition(self, row: int) -> int:
        """Return the condition of a configuration's worst value, or of an unknown value."""
        values = self.expected[row]
        return int(values.argmin() if self.largest else values.argmax())

    def lacks_long_run(self, row: int) -> bool:
        """Return whether a configuration's needless elections cannot be simulated."""
        return State.NO_LONG_RUN in self.states[row]


class StallFindings(NamedTuple):
    """The failovers and needless elections of the running clusters.

    Attributes:
        faults: The stalls and crashes of the sweep, or None.
        figures: The stall metrics that the search has measured, by their names.
        is_rough: Whether each point has only rough stall metrics.
        is_precise: Whether each point has precise stall metrics.
        problem: Why a point has no stall metrics, if only stored ones can be used, or "".
        excused: The faults whose elections are shown, but do not count against the limit.
        counted_rates: If faults are excused, the measured rates without them.
    """

    faults: Faults | None
    figures: Mapping[str, Estimates]
    is_rough: Bools
    is_precise: Bools
    problem: str = ""
    excused: Excused | None = None
    counted_rates: Floats | None = None

    @property
    def highest_rates(self) -> Floats:
        """Each configuration's needless elections in its worst measured condition."""
        return np.asarray(np.fmax.reduce(self.figures[NEEDLESS].value, axis=1))

    def values_at(self, row: int, column: int) -> list[float]:
        """Return a point's STALL_COLUMNS, as the search has measured them."""
        return [number for name in STALL_METRICS for number in self.figures[name].at((row, column))]


class Checked(NamedTuple):
    """The evidence on a configuration in the condition of one column."""

    evidence: Evidence
    condition: int


class LostLeases(NamedTuple):
    """The leases that clients lose in a month, and would lose with the current configuration."""

    per_month: float
    current_per_month: float
    condition: int


class Unchecked(NamedTuple):
    """Why stability was not checked: the strategies whose code is not loaded, or else an error."""

    missing_code: Sequence[str] = ()
    error: str = ""


class StabilityFindings(NamedTuple):
    """Which configurations keep their leader and their leases.

    Attributes:
        objections: The worst known `Objection` to each configuration.
        stable: The rows that are known to be stable, if the sweep has no stalls. It is None if the
            sweep has stalls, or if stability was not checked.
        unstable: The worst failure of each row that was measured and has failed.
        lost_leases: The worst condition of each row whose clients lose too many leases.
        is_undecided: Whether a configuration may qualify, but that has not been tested in full.
        is_measured: Whether all figures that a report shows for a configuration were measured.
    """

    objections: Ints
    stable: Collection[int] | None
    unstable: Mapping[int, Checked]
    lost_leases: Mapping[int, LostLeases]
    is_undecided: Bools
    is_measured: Bools


class ToleratedStalls(NamedTuple):
    """The longest harmless leader stall of the winner, and of a few rows with less margin."""

    winner_ms: float | None = None
    others_ms: Mapping[int, float] = frozendict()


class SweepOrigin(NamedTuple):
    """How the stored results came about.

    Attributes:
        trials: The largest number of trials among the points of the best-ranked configuration.
        trial_s: The time to add one trial to every point, or 0 if it is unknown.
        is_outdated: Whether the results come from a release with another RESULTS_VERSION.
        is_refined: Whether `--refine` has planned the sweep.
    """

    trials: int
    trial_s: float
    is_outdated: bool
    is_refined: bool
