"""The points that a query of a sweep has chosen, in groups, with the columns to display.

A key is *sampled* if the sweep draws many values for it from a range. Such a key is grouped into
bins, and a `Span` is the range of one bin.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

import numpy as np

from raftfast._util.type_aliases import Ints
from raftfast.scenarios.keys.range_parts import PART_KEYS
from .bins import Span
from .decision.configurations import ENVIRONMENT
from .regions import Region

if TYPE_CHECKING:
    from .recommendation import SweepRecommendation

RECOMMENDED = "recommended"

PointRow = Mapping[str, Any]


def lower_bound_key(column: str) -> str:
    """Return the key under which a `BestPoints` row stores the lower bound of an unknown value."""
    return f"{column}.at_least"


@dataclass
class Group:
    """The points that have the same values for the keys in `BestPoints.per`.

    Attributes:
        values: The shared value of each key, or its bin if the key is sampled.
        points: The points that meet the filters, best first.
        rows: The result rows of the points that were chosen for display.
        alternatives: The number of other points whose interval overlaps the best point's interval.
        region: The best ranges of the keys in `BestPoints.regions`.
        recommendation: The group's own recommendation, if it has one.
        second_points: On a frontier of configurations, the point from which each of `points` takes
            its second column.
        places: The finished points that meet the filters on keys, as indices into the columns.
    """

    values: Mapping[str, Any]
    points: list[int] = field(default_factory=list)
    rows: Sequence[PointRow] = ()
    alternatives: int = 0
    region: Region | None = None
    recommendation: SweepRecommendation | None = None
    second_points: Mapping[int, int] = field(default_factory=dict)
    places: Ints = field(default_factory=lambda: np.zeros(0, np.int64), compare=False)

    def problems(self, rank: int) -> str | None:
        """Return the known problems of the configuration behind one of the `rows`."""
        if self.recommendation is None or not self.rows:
            return None
        return self.recommendation.problems.text(int(self.recommendation.decision.order[rank]))


@dataclass(frozen=True)
class BestPoints:
    """The points of a sweep, sorted by one column with the best point first.

    Attributes:
        by: The column that the points are sorted by.
        largest: Whether large values are best.
        where: The filters that the points meet.
        per: The keys by which the points are grouped.
        frontier: An optional second column. If it is set, a point is chosen only if no other point
            in its group dominates it in the two columns.
        groups: One group for each combination of values of `per`, or a single group.
        without_election: The number of points that were omitted because they had no election.
        keys: The swept keys to display.
        ranges: The range-valued keys that have a swept part, such as the lower end.
        ends: The columns that hold the confidence interval of `by`.
        more: Additional columns, most important first.
        has_limits: Whether any filter applies to a result instead of a key.
        regions: The sampled keys for which each group has ranges.
        trials_needed: The trials per point that a filter on a small rate needs, or 0 if the sweep
            has enough trials.
    """

    by: str
    largest: bool
    where: Sequence[str]
    per: Sequence[str]
    frontier: str | None
    groups: Sequence[Group]
    without_election: int
    keys: Sequence[str]
    ranges: Sequence[str]
    ends: Sequence[str]
    more: Sequence[str]
    has_limits: bool = False
    regions: Sequence[str] = ()
    trials_needed: int = 0
    filtered: Sequence[str] = ()
    """The columns that the filters name."""
    worst: bool = False
    """Whether the order is reversed, so that the worst point comes first."""
    has_configurations: bool = False
    """Whether each row stands for a configuration in its worst condition."""
    is_named: bool = False
    """Whether the user named the additional columns, for which a table may exceed its width."""

    @property
    def binned(self) -> list[str]:
        """The keys in `per` that were put into bins."""
        binned = []
        for key in self.per:
            if any(isinstance(group.values[key], Span) for group in self.groups):
                binned.append(key)
        return binned

    @property
    def shows_ranges(self) -> bool:
        """Whether reports show the ranges that meet the limits, instead of the best points."""
        return bool(self.regions and self.has_limits and self.rows)

    @property
    def rows(self) -> list[PointRow]:
        return [row for group in self.groups for row in group.rows]

    @property
    def total(self) -> int:
        """The number of points that meet the filters."""
        return sum(len(group.points) for group in self.groups)

    @property
    def settings(self) -> list[str]:
        """The keys that a reader must configure to reproduce a point.

        The keys in `per` are omitted, and a key for part of a range is replaced by the key for the
        whole range.
        """
        keys = (whole_range_key(key) for key in self.keys if key not in self.per)
        return [key for key in dict.fromkeys(keys) if key not in (self.by, *self.per)]

    @property
    def shown(self) -> list[str]:
        """The names of all displayed columns, in order."""
        names = ["point", *self.keys, *self.ranges]
        names += [self.by, *self.ends]
        if self.frontier is not None:
            names.append(self.frontier)
        names += self.more
        return list(dict.fromkeys(names))

    def records(self, names: Sequence[str]) -> list[dict[str, Any]]:
        """Return these columns of each row. A group without points has a row with only its keys."""
        binned = self.binned
        has_recommendations = any(group.recommendation for group in self.groups)
        records = []
        for group in self.groups:
            rows = group.rows
            if not rows and self.per:
                rows = [group.values]
            for rank, row in enumerate(rows):
                # A bin is not a value of its key, so it moves to a separate column.
                record = dict.fromkeys(names)
                for name in names:
                    if not isinstance(row.get(name), Span):
                        record[name] = row.get(name)
                record |= {f"{key}.bin": group.values[key] for key in binned}
                record |= self._region_cells(group.region)
                if has_recommendations:
                    record["problems"] = group.problems(rank)
                if RECOMMENDED in row:
                    record[RECOMMENDED] = row[RECOMMENDED]
                records.append(record)
        return records

    def _region_cells(self, region: Region | None) -> dict[str, Any]:
        ranges = self.ranges_of(region)
        cells = {f"{key}.range": ranges.get(key) for key in self.regions}
        if self.regions and self.has_limits:
            # With limits, a region's `outcome` is the fraction of its points that meet them.
            cells["range.qualifying_share"] = region.outcome if region and ranges else None
        return cells

    def ranges_of(self, region: Region | None) -> Mapping[str, Any]:
        """Return the ranges of a region, or none if too few of its points meet the filters."""
        if region is None or (self.has_limits and not region.is_reliable):
            return {}
        return region.values

    @property
    def differing_environment(self) -> list[str]:
        """The environment keys, including the cluster size, that differ between the rows."""
        if not self.per:
            return []
        keys = [key for key in self.settings if key.startswith((*ENVIRONMENT, "cluster.nodes"))]
        return [key for key in keys if len({str(row[key]) for row in self.rows}) > 1]


def whole_range_key(key: str) -> str:
    if key not in PART_KEYS:
        return key
    range_key, _ = PART_KEYS[key]
    return range_key
