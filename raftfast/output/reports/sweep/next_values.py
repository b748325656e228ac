"""Suggests values for another sweep: between the swept values, or beyond them.

A configuration *qualifies* if it keeps its leader and meets the user's constraints. The *winner* is
the recommended one, or None if none qualifies. A *gap* is the range of one key between a
configuration and its neighbour in the sweep. A *refinement* sweeps gaps that all have the same key.
An *edge* is the smallest or the largest swept value of a key. It is *open* if the best
configuration lies there, and permitted values beyond it may do better.
"""

from contextlib import suppress
from functools import cached_property

from raftfast._util.arguments import spelled
from raftfast._util.wording import joined
from raftfast.scenarios.keys.short_keys import short_name
from raftfast.sweeps.analysis.decision.cells import is_time
from raftfast.sweeps.analysis.next_sweep import (
    Gap,
    Rejected,
    gap_between_failures,
    is_between_failures,
    lacks_stability,
    limiting_lease,
    open_edges,
    safer_extensions,
)
from raftfast.sweeps.analysis.recommendation import SweepRecommendation
from raftfast.sweeps.analysis.refinement import NotRefinableError, Refinement, plan_refinement
from .point_cells import text as value_text

_DIRECTIONS = {"smallest": "smaller", "largest": "larger"}
_SAVING_MIN = 0.1  # A smaller gain is not worth the reserve that a refined value gives up.


class NextValues:
    """The values that may improve on a recommendation.

    Attributes:
        rejected: A competitive configuration that does not qualify, or None. Its `gap`, if any,
            holds values beside the winner that are worth a sweep.
    """

    def __init__(self, recommendation: SweepRecommendation, rejected: Rejected | None) -> None:
        self.recommendation = recommendation
        self.rejected = rejected

    def values_outside(self) -> list[str]:
        """Suggest values outside the sweep, if nothing is stable or the winner is at an edge."""
        if not self._is_worth_another_sweep:
            return []
        if lacks_stability(self.recommendation):
            return [self._safer_values()]
        if self._gaps or self.rejected or is_between_failures(self.recommendation):
            return []
        return self._values_beyond()

    def values_between(self) -> list[str]:
        """Suggest the values between the winner and a rejected or invalid neighbour."""
        if not self._is_worth_another_sweep or lacks_stability(self.recommendation):
            return []
        if self.recommendation.origin.is_refined or not self._gaps:
            return []
        key = self._gaps[0].key
        ends = min(gap.low for gap in self._gaps), max(gap.high for gap in self._gaps)
        between = joined([value_text(end, key=key) for end in ends])
        if self.refinement:
            option = spelled("refine=True", "--refine")
            return [f"Try {short_name(key)} between {between} with {option}."]
        return [f"Try {short_name(key)} between {between}."]

    @property
    def _is_worth_another_sweep(self) -> bool:
        recommendation = self.recommendation
        if recommendation.grid.is_unfinished and recommendation.winner is None:
            return False  # The missing points may qualify.
        return recommendation.has_choice and not recommendation.is_only_for_simulations

    @cached_property
    def refinement(self) -> Refinement | None:
        """What --refine would do, if that may clearly improve this recommendation."""
        # --refine judges only by the default metric and constraints. A second refinement would
        # find values that differ only by noise.
        if self.recommendation.question.is_default and not self.recommendation.origin.is_refined:
            with suppress(NotRefinableError):
                refinement = plan_refinement(self.recommendation)
                if any(gap.likely_saving >= _SAVING_MIN for gap in refinement.gaps):
                    return refinement
        return None

    @cached_property
    def _gaps(self) -> list[Gap]:
        if self.refinement:
            return self.refinement.gaps
        if is_between_failures(self.recommendation):
            gap = gap_between_failures(self.recommendation)
            return [gap] if gap else []
        if self.recommendation.question.is_default:  # --refine has found no value that could win.
            return []
        return [self.rejected.gap] if self.rejected and self.rejected.gap else []

    @property
    def suggested_keys(self) -> list[str]:
        """The keys that the report suggests changing, whatever their effect on the metric."""
        if lacks_stability(self.recommendation):
            return [extension.key for extension in safer_extensions(self.recommendation)]
        if self._gaps:
            return [self._gaps[0].key]
        return list(open_edges(self.recommendation))

    def _values_beyond(self) -> list[str]:
        recommendation = self.recommendation
        if recommendation.unchecked:
            return []
        edges = open_edges(recommendation).items()
        values = [f"a {_DIRECTIONS[end]} {short_name(key)}" for key, end in edges]
        if not values:
            return []
        if recommendation.winner is None:
            return [f"Try {joined(values, 'or')}."]
        better = "faster" if is_time(recommendation.by) else "better"
        return [f"You could also try {joined(values, 'or')}, which may be {better}."]

    def _safer_values(self) -> str:
        """Suggest values with which the cluster would tolerate later heartbeats."""
        extensions = safer_extensions(self.recommendation)
        if lease_key := limiting_lease(self.recommendation, extensions):
            return (
                "A leader steps down when its lease ends, however long the followers wait. Try a "
                f"larger {short_name(lease_key)}, which lengthens that lease."
            )
        if not extensions:
            return "Try a longer election timeout."
        phrases = [
            f"a {_DIRECTIONS[end]} {short_name(key)}, such as {value_text(example, key=key)}"
            for key, end, example in extensions
            if example is not None
        ]
        if phrases:
            return f"Try {', or '.join(phrases)}."
        directions = [f"{_DIRECTIONS[end]} {short_name(key)}" for key, end, _ in extensions]
        return (
            f"No {joined(directions, 'or')} is within the system's limits and keeps a leader. "
            "Vary the other timers as well, or use a faster or more reliable network or disk."
        )
