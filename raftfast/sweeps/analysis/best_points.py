"""Finds the best points of a sweep: overall, for each environment, or on a Pareto frontier.

A key is *sampled* if the sweep draws many values for it from a range. Such a key is grouped into
bins, and a `Span` is the range of one bin. `bins.index` has each point's position in `bins.values`.

`result[name]` is a column with an entry for each finished point. `result["point"]` holds the
numbers of these points in ascending order.
"""

from __future__ import annotations

import math
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from itertools import chain
from typing import TYPE_CHECKING, Any

import numpy as np

from raftfast._util.error_messages import Origin, reject_arguments
from raftfast._util.type_aliases import Ints
from raftfast.runs.inapplicable_metrics import warn_of_inapplicable_metrics
from raftfast.scenarios.keys.range_parts import PART_KEYS
from raftfast.statistics.intervals import trials_for
from raftfast.statistics.metric import Metric, full_metric
from raftfast.sweeps.columns import SweepColumns
from raftfast.sweeps.filters import Condition
from raftfast.sweeps.storage.meta_table import STALL_COLUMNS
from raftfast.sweeps.storage.point_table import DERIVED, NAME
from .bins import Bins, Span, is_sampled
from .decision.configurations import ENVIRONMENT, condition_keys, has_mixed_sample
from .needless_limit import NEEDLESS, default_constraints
from .readings import NoSettingsError, Question, default_metric
from .regions import Region, best_bins, safest
from .selection import default_sort_column, inapplicable_mask, numeric_column, swept_key
lazy from .group_rankings import recommend_in_group, worst_points

if TYPE_CHECKING:
    from .recommendation import SweepRecommendation

_EXTRA_COLUMNS = (
    "mean",
    "p99",
    "rate.split_first_term",
    "p50",
    "p99.9",
    "needless_campaigns.mean",
    "messages.mean",
)
_EXTRA_COLUMNS_FIXED_DURATION = (
    "leader_changes.mean",
    "needless_campaigns.mean",
    "rate.availability",
    "unavailable_ms.p99",
    "messages.mean",
)
"""The default extra columns for trials with a fixed duration.

A table shows as many extra columns as fit beside the ranked column.
"""

_EXTRA_COLUMNS_WITH_STALLS = ("failover_ms", "needless_per_month")

# These limits are conventions, which keep a table small enough to read or to print.
_DEFAULT_COUNT = 10
_REGIONS_MAX = 3
_ROWS_MAX = 10_000
_BINS_MAX = 9
_BINS_MAX_OF_SEVERAL_KEYS = 5

_RATE_BOUND_MIN = 1e-15
"""`trials_for` computes 1 - bound, which rounding spoils for a smaller bound."""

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
        keys = (_whole_key(key) for key in self.keys if key not in self.per)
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
        records = []
        for group in self.groups:
            rows = group.rows
            if not rows and self.per:
                rows = [group.values]
            for row in rows:
                # A bin is not a value of its key, so it moves to a separate column.
                record = dict.fromkeys(names)
                for name in names:
                    if not isinstance(row.get(name), Span):
                        record[name] = row.get(name)
                record |= {f"{key}.bin": group.values[key] for key in binned}
                record |= self._region_cells(group.region)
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


class Query:
    """How the points are sorted, grouped and filtered, with the full names of the columns.

    Attributes:
        question: The question for each group's recommendation, or None to rank single points.
        conditions: The keys over which a frontier takes each configuration's worst values.
    """

    def __init__(
        self,
        result: SweepColumns,
        by: str | None = None,
        count: int | None = None,
        largest: bool | None = None,
        more: Sequence[str] | None = None,
        where: Sequence[str] = (),
        *,
        per: Sequence[str] = (),
        frontier: str | None = None,
        worst: bool = False,
    ) -> None:
        """The arguments are those of `raftfast top`. `more` are further columns to display."""
        # DERIVED are the ranges of timeouts and their parts, which are columns even if not swept.
        self.per = list(dict.fromkeys(swept_key(result, key, "per", DERIVED) for key in per))
        self.seeks_best_per_group = bool(self.per) and frontier is None and not worst
        self.question = None
        if self.seeks_best_per_group:
            self.question = _group_question(result, by, where, largest, self.per)
        with Origin("frontier").blamed():
            self.frontier = None if frontier is None else result.sort_column(frontier)
        # A frontier of needless elections measures all running clusters, so they judge it, too.
        is_running = self.question is not None or self.frontier == NEEDLESS
        default = default_metric(result) if is_running else default_sort_column(result)
        self.by = result.sort_column(by or default)
        self.count = count or _default_count(self.per, frontier)
        self.more = more
        self.worst = worst
        self.largest = Metric.of(self.by).is_better_if_larger if largest is None else largest
        if worst:
            reject_arguments("applies only to the best points", frontier=frontier)
            self.largest = not self.largest
        if self.frontier == self.by:
            raise Origin("frontier").wrong(frontier, "must differ from the column to sort by")
        self.sort_columns = [self.by] if self.frontier is None else [self.by, self.frontier]
        self.conditions = _frontier_conditions(result, self) if self.frontier else []

        # A filter either selects points by a key, or is a constraint on their results.
        self.where = list(where)
        if self.seeks_best_per_group:  # Otherwise, the shortest timeout would nearly always win.
            named = [row_filter.column for row_filter in result.conditions(where)]
            self.where += default_constraints(result, [self.by, *named])
        filters = result.conditions(self.where)
        keys = (*result.keys_swept, *DERIVED)
        self.key_filters = [row_filter for row_filter in filters if row_filter.column in keys]
        self.has_constraints = len(self.key_filters) < len(filters)
        self.filtered_columns = [row_filter.column for row_filter in filters]
        columns = self.sort_columns + self.filtered_columns
        columns += [result.column(name) for name in more or ()]
        warn_of_inapplicable_metrics(dict.fromkeys(columns), result.spec.kinds)


def _group_question(
    result: SweepColumns, by: str | None, where: Sequence[str], largest: bool | None, per: list[str]
) -> Question | None:
    with suppress(NoSettingsError):  # The column may be a key, or the sample may be mixed.
        question = Question(result, by, where, over=None, largest=largest)
        groups_are_points = set(result.spec.keys) <= set(per)
        if question.choices and not groups_are_points:
            return question
    return None


def _frontier_conditions(result: SweepColumns, query: Query) -> list[str]:
    if has_mixed_sample(result.spec, None):
        return []
    conditions = condition_keys(result.spec, None)
    has_choices = len(conditions) < len(result.spec.keys)
    is_trade_off = not set(conditions).isdisjoint(query.sort_columns)
    vary_within_groups = not set(conditions) <= set(query.per)
    if has_choices and vary_within_groups and not is_trade_off:
        return conditions
    return []


def best_points(result: SweepColumns, query: Query) -> BestPoints:
    """Rank the points of a sweep, or its configurations, as `raftfast top` does."""
    ranges = _whole_ranges([*query.per, *result.keys_swept])
    already_shown = ("point", *query.sort_columns, *query.per, *result.keys_swept, *ranges)
    extra = [name for name in _extra_columns(result, query) if name not in already_shown]
    where = query.where
    with result.unchanging():
        region_keys = _sampled_choices(result, query.per) if query.seeks_best_per_group else []
        points = []
        if query.question is None or region_keys:
            points = _ranked_points(result, query)
        groups = _groups(result, points, query.per, query.key_filters)
        if region_keys:
            _add_regions(result, query, groups, region_keys, points)
        measured: dict[int, dict[str, Any]] = {}
        if query.question is not None:
            measured = _recommend(result, query, groups)
        elif query.seeks_best_per_group:
            _add_alternatives(result, groups, query.by)

        candidates = [group.points for group in groups]
        if query.frontier is not None:
            candidates = _frontiers(result, query, groups)
        displayed = [best_first[: query.count] for best_first in candidates]
        rows = _rows_with_bounds(result, query, ranges, extra, list(chain.from_iterable(displayed)))
        without_election = len(result.without_election(query.by))
        if query.question is None:
            measured = _deciding_values(result, where, list(rows))

    for point, cells in measured.items():
        rows[point].update((name, cell) for name, cell in cells.items() if name in rows[point])
    for group, group_points in zip(groups, displayed, strict=True):
        group.rows = [rows[point] for point in group_points]
        if query.frontier is not None and group.second_points:
            sources = [group.second_points[point] for point in group_points]
            seconds = result.rows_of(sources, [query.frontier])
            for point, second in zip(group_points, seconds, strict=True):
                rows[point][query.frontier] = second[query.frontier]
    has_regions = any(group.region for group in groups)
    return BestPoints(
        by=query.by,
        largest=query.largest,
        where=where,
        per=query.per,
        frontier=query.frontier,
        groups=groups,
        without_election=without_election,
        keys=_displayed_keys(result.keys_swept, query.per, query.by, rows.values()),
        ranges=ranges,
        ends=result.interval_of(query.by),
        more=extra,
        has_limits=query.has_constraints,
        regions=region_keys if has_regions else (),
        trials_needed=_trials_needed(result, where),
        filtered=query.filtered_columns,
        worst=query.worst,
        has_configurations=query.question is not None or bool(query.conditions),
        is_named=bool(query.more),
    )


def led_by(result: SweepColumns, ranking: BestPoints, recommended: Collection[int]) -> BestPoints:
    """Move the recommended points to the top of a ranking without groups, and mark their rows."""
    (group,) = ranking.groups
    leading = set(recommended)
    points = sorted(group.points, key=lambda point: point not in leading)
    rows = _named_rows(result, points[: len(group.rows)], ranking.shown)
    marked = [{**row, RECOMMENDED: point in leading} for point, row in rows.items()]
    return replace(ranking, groups=[replace(group, points=points, rows=marked)])


def _recommend(
    result: SweepColumns, query: Query, groups: Sequence[Group]
) -> dict[int, dict[str, Any]]:
    """Give each group its recommendation. Return the measured stall metrics, by point."""
    assert query.question is not None
    measured: dict[int, dict[str, Any]] = {}
    finished = result["point"].astype(np.int64)
    with result._progress(0) as progress, result._measurements.session(progress):
        for group in groups:
            found = recommend_in_group(result, query.question, finished[group.places], query.count)
            group.points = found.points
            group.recommendation = found.recommendation
            measured |= found.cells
            if group.recommendation:
                group.alternatives = len(group.recommendation.decision.tied)
    return measured


def _deciding_values(
    result: SweepColumns, where: Sequence[str], points: Sequence[int]
) -> dict[int, dict[str, Any]]:
    """Return the precise values that have decided a filter which a rough value left open."""
    cells: dict[int, dict[str, Any]] = {}
    for row_filter in result.conditions(where):
        if row_filter.column not in STALL_COLUMNS:
            continue
        for point, precise in result._measurements.deciding_values(row_filter, points).items():
            cells.setdefault(point, {}).update(precise)
    return cells


def _whole_key(key: str) -> str:
    if key not in PART_KEYS:
        return key
    range_key, _ = PART_KEYS[key]
    return range_key


def _whole_ranges(keys: Sequence[str]) -> list[str]:
    """If a part of a range is swept, such as its lower end, the whole range is shown, too."""
    return [whole for whole in dict.fromkeys(map(_whole_key, keys)) if whole not in keys]


def _ranked_points(result: SweepColumns, query: Query) -> list[int]:
    """Return the points that meet the filters and had an election, best first."""
    # Fill the table's cache in one pass, including the intervals that a recommendation needs.
    judged = [name for name in (query.by, *query.filtered_columns) if name not in STALL_COLUMNS]
    intervals = [end for name in judged for end in result.interval_of(name)]
    result.table.columns([*judged, *query.per], also=intervals)
    points = result.ranked(query.by, largest=query.largest, where=query.where)
    left_out = result.without_election(query.by)
    return [point for point in points if point not in left_out] if left_out else points


def _extra_columns(result: SweepColumns, query: Query) -> list[str]:
    names = query.more
    if names is None and result.table.added:
        # A recommendation judges by a failover time, but the trials' own time stays in the table.
        names = [*query.filtered_columns, *_EXTRA_COLUMNS_WITH_STALLS, default_sort_column(result)]
        names.append(default_metric(result))
    elif names is None:
        has_fixed_duration = result.main_time == "unavailable_ms"
        defaults = _EXTRA_COLUMNS_FIXED_DURATION if has_fixed_duration else _EXTRA_COLUMNS
        names = query.filtered_columns + [full_metric(name, result.main_time) for name in defaults]
    columns = list(dict.fromkeys(result.column(name) for name in names))
    shows_stalls = not set(STALL_COLUMNS).isdisjoint([*columns, *query.sort_columns])
    if result.table.stalls.are_exported or shows_stalls:
        columns += [name for name in result.table.flagged if name not in columns]
    return columns


def _default_count(per: Sequence[str], frontier: str | None) -> int:
    if frontier:
        return _ROWS_MAX
    return 1 if per else _DEFAULT_COUNT


def _rows_with_bounds(
    result: SweepColumns, query: Query, ranges: list[str], extra: list[str], points: list[int]
) -> dict[int, dict[str, Any]]:
    """Return each point's row, with its name and the lower bounds of its unknown results."""
    needed = [query.by, *result.interval_of(query.by), *query.sort_columns, *query.per]
    needed += ranges + extra + query.filtered_columns
    rows = _named_rows(result, points, needed)
    for name in query.sort_columns + extra:
        cells = [row[name] for row in rows.values()]
        for point, lower_bound in result.table.bounds(name, list(rows), cells).items():
            rows[point][lower_bound_key(name)] = lower_bound
    return rows


def _named_rows(
    result: SweepColumns, points: Sequence[int], needed: Sequence[str]
) -> dict[int, dict[str, Any]]:
    derived = [name for name in needed if name not in result.columns and name != NAME]
    return {
        row["point"]: {**row, NAME: result.spec.point(row["point"]).name}
        for row in result.rows_of(points, derived)
    }


def _displayed_keys(
    swept: Sequence[str], per: Sequence[str], by: str, rows: Collection[PointRow]
) -> list[str]:
    """Return the keys in `per`, and the other keys except `by` that have a value in some row."""
    keys = list(per)
    for key in dict.fromkeys((NAME, *swept)):
        if key in per or key == by:
            continue
        if any(row[key] is not None for row in rows):
            keys.append(key)
    return keys


def _add_regions(
    result: SweepColumns, query: Query, groups: list[Group], keys: list[str], qualified: list[int]
) -> None:
    """Give each group its best ranges of the sampled `keys`.

    With constraints, these ranges have about the largest fraction of `qualified` points. Otherwise,
    they are the bins with the best median of the ranked column, if that column is numeric.
    """
    judged = [query.by, *query.filtered_columns]
    is_meaningless = np.any([inapplicable_mask(result, name) for name in judged], axis=0)
    meaningful = [group.places[~is_meaningless[group.places]] for group in groups]
    columns = result.table.columns(keys)
    bins = dict(zip(keys, map(Bins.of, columns), strict=True))
    if query.has_constraints:
        # The first key's range comes from its values. Each other key may be restricted to one bin.
        first_key_values = np.array(columns[0], float)
        qualifies = np.isin(result["point"], qualified)
        for group, places in zip(groups, meaningful, strict=True):
            group.region = safest(bins, first_key_values, places, qualifies)
    elif (values := result.table.numbers(query.by)) is not None:
        values = np.where(result.is_leaderless(), np.nan, values)
        for group, places in zip(groups, meaningful, strict=True):
            group.region = best_bins(bins, places, values, query.largest)


def _trials_needed(result: SweepColumns, where: Sequence[str]) -> int:
    """Return the trials per point that the filters on rates need, or 0 if the sweep has enough.

    With fewer trials, even a point without a single slow trial may have an interval that exceeds
    the filter's bound.
    """
    upper_bounds = []
    for row_filter in result.conditions(where):
        is_upper_bound = row_filter.sign in ("<", "<=") and Metric.of(row_filter.column).is_share
        if is_upper_bound and 0 < row_filter.operand < 1:
            upper_bounds.append(row_filter.operand)
    if not upper_bounds or min(upper_bounds) <= _RATE_BOUND_MIN:
        return 0
    needed = trials_for(min(upper_bounds))
    return needed if needed > result.spec.trials else 0


def _groups(
    result: SweepColumns, points: list[int], per: Sequence[str], key_filters: Sequence[Condition]
) -> list[Group]:
    """Divide ranked points into groups, sorted by the groups' values.

    Every finished point belongs to a group, but `Group.points` lists only those in `points`.
    Raises InputError if there are more groups than a table can show.
    """
    meets, (_point_numbers, *columns) = result.table.meet(key_filters, names=per)
    if not per:
        return [Group({}, points, places=np.flatnonzero(meets))]
    if not meets.size:
        return []
    has_several_sampled_keys = sum(map(is_sampled, columns)) > 1
    bins_max = _BINS_MAX_OF_SEVERAL_KEYS if has_several_sampled_keys else _BINS_MAX
    bins_by_key = {key: Bins.of(values, bins_max) for key, values in zip(per, columns, strict=True)}
    group_of_place, first_places = _number_groups(list(bins_by_key.values()))
    group_count = first_places.size
    if group_count > _ROWS_MAX:
        problem = f"has {group_count:,} combinations; at most {_ROWS_MAX:,} can be shown"
        raise Origin("per").wrong(",".join(per), problem)

    def split_by_group(places: Ints) -> list[Ints]:
        """Return the places of each group, in the order in which they were given."""
        group_numbers = group_of_place[places]
        ends = np.bincount(group_numbers, minlength=group_count).cumsum()
        return np.split(places[group_numbers.argsort(kind="stable")], ends[:-1])

    finished = result["point"].astype(np.int64)
    ranked_places = split_by_group(finished.searchsorted(points))
    passing_places = split_by_group(np.flatnonzero(meets))
    groups = []
    for first, best_first, places in zip(first_places, ranked_places, passing_places, strict=True):
        shared = {key: bins.values[bins.index[first]] for key, bins in bins_by_key.items()}
        groups.append(Group(shared, finished[best_first].tolist(), places=places))
    return groups


def _number_groups(bins_of_keys: Sequence[Bins]) -> tuple[Ints, Ints]:
    """Number the combinations of bins that occur, in ascending order.

    Return the number of each place's combination, and the first place of each combination.
    """
    group_of_place = np.zeros_like(bins_of_keys[0].index)
    for bins in bins_of_keys:
        # Append this key's bin as a further digit, and then number the results without gaps.
        combined = group_of_place * len(bins.values) + bins.index
        _, first_places, group_of_place = np.unique(
            combined, return_index=True, return_inverse=True
        )
    return group_of_place, first_places


def _sampled_choices(result: SweepColumns, per: Sequence[str]) -> list[str]:
    """Return the first few configurable keys of a sample, or [] if none has sampled numbers."""
    has_sampled_numbers: dict[str, bool] = {}
    for axis in result.spec.parts.axes:
        are_sampled = [is_sampled(column) for column in axis.columns]
        if any(are_sampled):  # A sample may also draw keys with only a few values.
            has_sampled_numbers.update(zip(axis.keys, are_sampled, strict=True))
    keys = [
        key for key in has_sampled_numbers if key not in per and not key.startswith(ENVIRONMENT)
    ]
    if not any(has_sampled_numbers[key] for key in keys):
        return []
    keys.sort(key=lambda key: (not has_sampled_numbers[key], not key.startswith("timeouts.")))
    return keys[:_REGIONS_MAX]


def _add_alternatives(result: SweepColumns, groups: Sequence[Group], by: str) -> None:
    if not result.interval_of(by):
        return
    finished = result["point"]
    lows, highs = (result[end] for end in result.interval_of(by))
    # Censored trials can leave a value unknown although its interval has a lower end.
    has_value = ~np.isnan(result[by]) | ~np.isnan(lows)
    for group in groups:
        if not group.points:
            continue
        places = finished.searchsorted(group.points)
        best, others = places[0], places[1:]
        # An open end is nan, which sets no point apart.
        is_apart = (lows[others] > highs[best]) | (highs[others] < lows[best])
        group.alternatives = int((~is_apart & has_value[others]).sum())


def _frontiers(result: SweepColumns, query: Query, groups: Sequence[Group]) -> list[list[int]]:
    """Return the points of each group that are not dominated in two columns, sorted by the first.

    A point dominates another point if it is better in one column and at least as good in the other
    column. Points with a missing value, and points whose trials are all censored, are omitted. If
    conditions vary, a group's points are first reduced to the worst point of each configuration.
    """
    assert query.frontier is not None
    by, second = query.by, query.frontier
    finished = result["point"]
    # Choose the signs so that smaller is better in both coordinates.
    x_sign = -1 if query.largest else 1
    y_sign = -1 if Metric.of(second).is_better_if_larger else 1
    xs = numeric_column(result, by) * x_sign
    ys = numeric_column(result, second, "frontier") * y_sign
    # Omit the points whose value is 0 only because their trials began with a leader.
    ys[np.isin(finished, list(result.without_election(second)))] = np.nan
    ys[result.is_leaderless()] = np.nan
    frontiers = []
    for group in groups:
        points = seconds = np.array(group.points, dtype=np.int64)
        if query.conditions:
            passing_xs = np.where(np.isin(finished, points), xs, np.nan)
            points, seconds = worst_points(result, query.conditions, group.places, [passing_xs, ys])
            group.points = points.tolist()
            group.second_points = dict(zip(group.points, seconds.tolist(), strict=True))
        group_xs = xs[finished.searchsorted(points)].tolist()
        group_ys = ys[finished.searchsorted(seconds)].tolist()
        located = zip(group_xs, group_ys, points.tolist(), strict=True)
        candidates = [(x, y, point) for x, y, point in located if not math.isnan(x + y)]
        last_x = last_y = math.inf
        non_dominated = []
        for x, y, point in sorted(candidates):
            if y < last_y or (x, y) == (last_x, last_y):
                last_x, last_y = x, y
                non_dominated.append(point)
        frontiers.append(non_dominated)
    return frontiers
