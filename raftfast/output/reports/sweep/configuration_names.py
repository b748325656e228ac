"""Formats the configurations, the conditions and the values of a sweep's recommendation."""

import math
from collections.abc import Mapping
from functools import cached_property
from typing import Any

import numpy as np

from raftfast._util.type_aliases import Bools
from raftfast._util.wording import ROUGH_MARK, joined, number, plural, time_text
from raftfast.output.reports.metrics import listed, rate_name
from raftfast.scenarios.keys.range_parts import PART_KEYS, timeout_range
from raftfast.scenarios.keys.short_keys import short_name
from raftfast.statistics.metric import Metric
from raftfast.sweeps.analysis.decision.cells import is_time
from raftfast.sweeps.analysis.decision.configurations import is_condition
from raftfast.sweeps.analysis.decision.limits import Estimates, Limit
from raftfast.sweeps.analysis.decision.problems import WorstProblem
from raftfast.sweeps.analysis.needless_limit import NEEDLESS
from raftfast.sweeps.analysis.recommendation import SweepRecommendation
from .point_cells import text, value_texts

_TIMES = {
    "election_ms": "election time",
    "committed_ms": "time to the first commit",
    "unavailable_ms": "time without a leader",
}
_TAIL = "failover_tail_ms"
_QUANTITIES = {
    "failover_ms": "mean failover time",
    _TAIL: "mean time of the slowest 10 % of failovers",
    "failover_p99_ms": "p99 failover time",
    "rate.availability": "availability",
    NEEDLESS: "number of needless elections a month",
}
ROUGH_CELLS = f"Figures with {ROUGH_MARK} come from small samples, and can be over 25 % off."
VISIBLE_REGRET = 0.005
"""A smaller regret would be printed as 0 %."""
_CONDITIONS_COMPARED = 100
_DIGITS_MAX = 6


class ConfigurationNames:
    """The names of the rows and the columns of a recommendation."""

    def __init__(self, recommendation: SweepRecommendation) -> None:
        self.recommendation = recommendation

    @cached_property
    def choices(self) -> list[str]:
        """The keys that a reader must configure. A range replaces its parts, unless the range also
        depends on the condition."""
        recommendation = self.recommendation
        has_parts = any(key in PART_KEYS for key in recommendation.question.choices)
        if not has_parts or not all(map(is_condition, recommendation.question.conditions)):
            return list(recommendation.question.choices)
        choices = recommendation.question.choices
        if not self._has_same_ranges():
            return list(choices)
        keys = (PART_KEYS[key][0] if key in PART_KEYS else key for key in choices)
        return list(dict.fromkeys(keys))

    def _has_same_ranges(self) -> bool:
        """Return whether the swept parts give the same ranges in every preset and file."""
        recommendation = self.recommendation
        if {"preset", "file"}.isdisjoint(recommendation.question.conditions):
            return True
        keys = {PART_KEYS[key][0] for key in recommendation.question.choices if key in PART_KEYS}
        points = recommendation.grid.points[recommendation.decision.order[0]]
        tables = [
            recommendation.spec.table("timeouts", point) for point in points[points >= 0].tolist()
        ]
        return all(len({tuple(timeout_range(table, key)) for table in tables}) == 1 for key in keys)

    @cached_property
    def conditions(self) -> list[str]:
        """The keys in which the conditions differ."""
        recommendation = self.recommendation
        count = recommendation.grid.points.shape[1]
        if count > _CONDITIONS_COMPARED:
            return list(recommendation.question.conditions)
        first, *others = map(recommendation.condition_at, range(count))
        return [key for key in first if any(other[key] != first[key] for other in others)]

    @property
    def are_faults(self) -> bool:
        return self.conditions == ["under"]

    def values(self, row: int) -> dict[str, Any]:
        """Return the value of each of the `choices` in a configuration."""
        recommendation = self.recommendation
        swept = recommendation.setting_at(row)
        if all(key in swept for key in self.choices):
            return {key: swept[key] for key in self.choices}
        timeouts = recommendation.spec.table("timeouts", recommendation.point_of(row))
        for key in set(self.choices) - set(swept):
            swept[key] = [int(end) if end % 1 == 0 else end for end in timeout_range(timeouts, key)]
        return {key: swept[key] for key in self.choices}

    def configuration(self, row: int) -> str:
        """Return a phrase such as "election-timeout = 1500 and heartbeat-interval = 100"."""
        values = self.values(row)
        if self._has_shared_name and "strategy" in values:
            values["strategy"] = repr(values["strategy"])
        return assignments(values)

    @cached_property
    def _has_shared_name(self) -> bool:
        """Whether two formulas have one name, so that a sentence must quote the whole formula."""
        spec = self.recommendation.spec
        strategies = {spec.table("timeouts", point).strategy for point in spec.strategy_points()}
        return len({text(strategy, key="strategy") for strategy in strategies}) < len(strategies)

    def label(self, row: int) -> str:
        """Return a label such as "1500 / 100"."""
        return " / ".join(value_texts(self.values(row)))

    def condition_label(self, column: int) -> str:
        values = self.recommendation.condition_at(column)
        return " / ".join(text(values[key], key=key) for key in self.conditions)

    def within(self, column: int, keys: list[str] | None = None) -> str:
        """Return a phrase such as " under site-loss", or "" if there is no key to name."""
        keys = self.conditions if keys is None else keys
        if not keys:
            return ""
        values = self.recommendation.condition_at(column)
        condition = condition_text({key: values[key] for key in keys})
        return f" {'under' if keys == ['under'] else 'at'} {condition}"

    def blamed(self, column: int, is_better: Bools) -> str:
        """Like `within`, but name only the `blamed_keys`."""
        return self.within(column, self.blamed_keys(column, is_better))

    def blamed_keys(self, column: int, is_better: Bools) -> list[str]:
        """Return the keys by which other conditions are clearly better than this one."""
        condition_at = self.recommendation.condition_at
        values = condition_at(column)
        if not is_better.any():
            return []
        keys: set[str] = set()
        for other in map(condition_at, np.flatnonzero(is_better)[:_CONDITIONS_COMPARED].tolist()):
            differing = [key for key in self.conditions if other[key] != values[key]]
            keys.update(differing if len(differing) == 1 else ())
        return [key for key in self.conditions if key in keys] or self.conditions

    def checked_in(self, column: int) -> str:
        """Like `within`, but without the built-in scenario, which a running cluster leaves out."""
        return self.within(column, [key for key in self.conditions if key != "under"])

    def located(self, found: WorstProblem, text: str) -> str:
        """Name the condition of a problem before its `text`, unless it is the same in all."""
        if found.is_common or not self.conditions:
            return text
        values = self.recommendation.condition_of(found.point)
        condition = condition_text({key: values[key] for key in self.conditions})
        return f"{'under' if self.are_faults else 'at'} {condition}, {text}"


def clearly_differs(estimates: Estimates, row: int, condition: int) -> Bools:
    lows, highs = estimates.low[row], estimates.high[row]
    return np.asarray((highs < lows[condition]) | (lows > highs[condition]))


def assignments(values: Mapping[str, Any]) -> str:
    return joined(_assignment_phrases(values))


def _assignment_phrases(values: Mapping[str, Any]) -> list[str]:
    known = {key: value for key, value in values.items() if value is not None}
    phrases = [f"{short_name(key)} = {text(value, key=key)}" for key, value in known.items()]
    return phrases or ["the base scenario"]


def condition_text(values: Mapping[str, Any]) -> str:
    return joined(condition_phrases(values))


def condition_phrases(values: Mapping[str, Any]) -> list[str]:
    """Return a phrase such as "nodes = 3" for each key, or only the name of a fault."""
    if list(values) == ["under"] and values["under"]:
        return [str(values["under"])]
    return _assignment_phrases(values)


def quantity(column: str) -> str:
    """Return the name of a metric for a sentence, such as "p99 election time"."""
    if column in _QUANTITIES:
        return _QUANTITIES[column]
    metric = Metric.of(column)
    is_mean_or_quantile = metric.statistic == "mean" or metric.quantile is not None
    if metric.column in _TIMES and is_mean_or_quantile and not metric.end:
        return f"{metric.statistic} {_TIMES[metric.column]}"
    name = listed([column])
    is_identifier = "_" in name
    if metric.end or is_identifier:
        return rate_name(column)
    if metric.is_share:
        return f"fraction of {name}"
    return f"mean number of {name}" if metric.statistic == "mean" and not metric.is_time else name


def format_value(value: float, column: str, *, has_unit: bool = True) -> str:
    """Format a result. A time without its unit is in ms, and an unknown value is "?"."""
    if math.isnan(value):
        return "?"
    if Metric.of(column).is_share:
        return text(float(value), column)
    if not is_time(column):
        return number(value, 2 if Metric.of(column).column == NEEDLESS else 3)
    if not has_unit:
        return number(value)
    return time_text(value) if value else "0 ms"


def constrained_value_text(value: float, limit: Limit, *, has_unit: bool = True) -> str:
    """Like `format_value`, with enough digits to distinguish a count from its bound."""
    column = limit.constraint.column
    written = format_value(value, column, has_unit=has_unit)
    if is_time(column) or Metric.of(column).is_share or math.isnan(value):
        return written
    for digits in range(3, _DIGITS_MAX):
        if float(written) == limit.bound:
            written = number(value, digits)
    return written


def constraint_text(limit: Limit) -> str:
    """Return a phrase such as "at most 1 needless election a month" or "p99<1s"."""
    constraint = limit.constraint
    if constraint.column != NEEDLESS or constraint.sign not in ("<", "<="):
        return constraint.text
    bound = "at most" if constraint.sign == "<=" else "fewer than"
    return (
        f"{bound} {constraint.operand:g} {plural('needless election', constraint.operand)} a month"
    )


def subject_and_verb(column: str) -> str:
    """Return the subject and the verb that introduce a value, such as "The availability is"."""
    if column == _TAIL:
        return "The slowest 10 % of failovers average"
    return f"The {quantity(column)} is"


def percent(fraction: float) -> str:
    return f"{100 * fraction:.0f} %"


def slowdown_text(fraction: float) -> str:
    """Format a relative slowdown, such as "12 %", or "114 times" if the time at least doubles."""
    if fraction < 0.995:  # Anything larger would be rounded to 100 % or more.
        return percent(fraction)
    ratio = 1 + fraction
    return f"{ratio:.1f} times" if ratio < 9.95 else f"{ratio:.0f} times"
