"""The [adaptive] table, which adds trials to a point until a metric is precise enough."""

import math
from dataclasses import dataclass

from raftfast._util.error_messages import Origin
from raftfast.runs.inapplicable_metrics import inapplicability
from raftfast.scenarios.schema import check_value
from raftfast.scenarios.simulated import Simulated
from raftfast.statistics.metric import single_metric
from raftfast.statistics.uncensored import WITH_INTERVAL
lazy from raftfast.statistics.histograms.rows import METRICS, STORED_RATES

_METRIC = "election_ms.mean"
_PRECISION = 0.01
_KEYS = ("metric", "precision", "max_trials")


@dataclass(frozen=True)
class Adaptive:
    """The criterion for adding trials to a point until a metric is precise enough.

    Attributes:
        metric: "rate.NAME", or a measurement followed by .mean, .p50, .p99 or .p99.9.
        precision: The target for the half-width of the 95 % interval, relative to the metric's
            value. The target is absolute, in the metric's unit, if the value is 0 (for example, the
            rate of an event that never occurred).
        max_trials: The maximum total number of trials per point.
        source: The name of the sweep file, for error messages.
    """

    metric: str
    precision: float
    max_trials: int
    source: str | None = None

    @classmethod
    def read(
        cls, table: object, trials: int, source: str | None, primary_metric: str = "election_ms"
    ) -> Adaptive:
        """Read an [adaptive] table. `trials` is the initial number of trials per point.

        Raises InputError if the table is invalid.
        """
        at = Origin("adaptive", source)
        table = at.table(table, "[adaptive]", _KEYS)
        precision = table.get("precision", _PRECISION)
        if type(precision) not in (int, float) or not 0 < precision < 1e9:
            expected = "a number above 0, a fraction of the metric's value"
            raise at.part("precision").mismatch(precision, expected)
        metric = single_metric(str(table.get("metric", _METRIC)), primary_metric)
        known_metrics = metrics()
        if metric not in known_metrics:
            expected = "COLUMN.mean, .p50, .p99, .p99.9 or rate.NAME"
            raise at.part("metric").mismatch(metric, expected, known_metrics)
        if "max_trials" not in table:
            problem = "is missing; must be a whole number from trials to 2^63-1"
            raise at.part("max_trials").error(problem)
        with at.part("max_trials").blamed():
            max_trials = check_value("trials", table["max_trials"])
        adaptive = cls(metric, float(precision), max_trials, source)
        adaptive.check_trials(trials)
        return adaptive

    def check_trials(self, trials: int) -> None:
        """Raise InputError if `max_trials` is less than the initial number of trials."""
        if self.max_trials < trials:
            at = Origin("adaptive.max_trials", self.source)
            raise at.wrong(self.max_trials, f"must be at least trials ({trials})")

    def check_scenario(self, scenario: Simulated) -> None:
        """Raise InputError if the metric has no value in a scenario."""
        inapplicable = inapplicability(self.metric, scenario)
        if inapplicable and not inapplicable.has_value:
            raise Origin("adaptive.metric", self.source).wrong(self.metric, inapplicable.reason)

    @property
    def columns(self) -> tuple[str, str, str]:
        """The columns that `is_enough` needs: the metric and both ends of its interval."""
        return self.metric, f"{self.metric}.low", f"{self.metric}.high"

    def is_enough(self, trials: int, *cells: float | None) -> bool:
        """Return whether a point needs no more trials; `cells` are the values of `columns`."""
        if trials >= self.max_trials:
            return True
        value, low, high = (math.nan if cell is None else cell for cell in cells)
        # Comparing with nan gives False: an unknown value is never precise enough.
        return (high - low) / 2 <= self.precision * (abs(value) or 1.0)


def metrics() -> list[str]:
    named = [f"{metric}.{statistic}" for metric in METRICS for statistic in WITH_INTERVAL]
    return named + [f"rate.{name}" for name in STORED_RATES]
