"""The verdicts on pairs of sides, each of which consists of the reference and another side."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from .metric_rows import Comparison, Differences, judge


@dataclass(frozen=True)
class PairwiseResult:
    """The comparison of one side with the reference.

    Attributes:
        name: The name of the side.
        group: For points of a sweep, the values of the keys that both points share. Empty for
            scenarios.
        trials: The number of trials on the smaller side.
        paired: Whether trial k used the same random numbers on both sides.
        rows: One `Comparison` for each metric.
        have_leaders: Whether any trial elected a leader, given first for the reference and then for
            this side.
        ties: If a group has more than two points, which of them may be as good as the best in each
            shown metric. The reference comes first.
        inapplicable: For points of a sweep, the metrics that their kind of trial cannot measure,
            such as the election time of trials that begin with a leader.
    """

    name: str
    group: Mapping[str, Any]
    trials: int
    paired: bool
    rows: tuple[Comparison, ...]
    have_leaders: tuple[bool, bool] = (True, True)
    ties: Mapping[str, Sequence[bool]] | None = None
    inapplicable: frozenset[str] = frozenset()

    def to_dicts(self) -> list[dict[str, Any]]:
        """Return a dict for each metric, with the side's name, for strict JSON."""
        group = {"group": dict(self.group)} if self.group else {}
        return [{"name": self.name, **group, **row.to_dict()} for row in self.rows]


Unjudged = tuple[str, Mapping[str, Any], Differences]
"""The name of a side, its group, and its differences from the reference."""


def judge_sides(
    pairs: Sequence[Unjudged], band: float, correction: str, looks: int = 1, tested_share: float = 1
) -> tuple[PairwiseResult, ...]:
    """Give verdicts for several sides, with their p-values corrected together.

    `band` is the fraction of the reference that counts as no difference. `judge` explains `looks`
    and `tested_share`.
    """
    unjudged = [differences for *_, differences in pairs]
    rows_of_each = judge(
        unjudged, band=band, correction=correction, looks=looks, tested_share=tested_share
    )
    return tuple(
        PairwiseResult(
            name=name,
            group=group,
            trials=differences.trials,
            paired=differences.paired,
            rows=tuple(rows),
            have_leaders=differences.have_leaders,
        )
        for (name, group, differences), rows in zip(pairs, rows_of_each, strict=True)
    )


def by_metric(rows_of_each: Iterable[Sequence[Comparison]]) -> dict[str, list[Comparison | None]]:
    """Return, for each metric, one row per side, or None for a side that lacks the metric."""
    sides = [{row.metric: row for row in rows} for rows in rows_of_each]
    metrics = dict.fromkeys(metric for side in sides for metric in side)
    return {metric: [side.get(metric) for side in sides] for metric in metrics}
