"""Finds the best points of a sweep: overall, for each environment, or on a Pareto frontier.

A key is *sampled* if the sweep draws many values for it from a range. Such a key is grouped into
bins. `bins.index` has each point's position in `bins.values`.

`result[name]` is a column with an entry for each finished point. `result["point"]` holds the
numbers of these points in ascending order.
"""

import math
from collections.abc import Collection, Sequence
from dataclasses import replace
from itertools import chain
from typing import Any

import numpy as np

from raftfast._util.error_messages import Origin
from raftfast._util.type_aliases import Ints
from raftfast.statistics.intervals import trials_for
from raftfast.statistics.metric import Metric, full_metric
from raftfast.sweeps.columns import SweepColumns, running_clusters
from raftfast.sweeps.filters import Condition
from raftfast.sweeps.storage.meta_table import STALL_COLUMNS
from raftfast.sweeps.storage.point_table import NAME, ROUGH
from .bins import Bins, is_sampled
from .decision.configurations import ENVIRONMENT
from .ranking import RECOMMENDED, BestPoints, Group, PointRow, lower_bound_key, whole_range_key
from .ranking_query import POINT_ROWS_MAX, Query
from .readings import default_metric
from .regions import best_bins, safest
from .selection import default_sort_column, inapplicable_mask, numeric_column
lazy from .group_rankings import recommend_in_group, worst_points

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
_REGIONS_MAX = 3
_BINS_MAX = 9
_BINS_MAX_OF_SEVERAL_KEYS = 5

_RATE_BOUND_MIN = 1e-15
"""`trials_for` computes 1 - bound, which rounding spoils for a smaller bound."""


def best_points(result: SweepColumns, query: Query) -> BestPoints:
    """Rank the points of a sweep, or its configurations, as `raftfast top` does."""
    ranges = _whole_ranges([*query.per, *result.keys_swept])
    already_shown = ("point", *query.sort_columns, *query.per, *result.keys_swept, *ranges)
    extra = [name for name in _extra_columns(result, query) if name not in already_shown]
    where = query.where
    region_keys = _sampled_choices(result, query.per) if query.seeks_best_per_group else []
    points = []
    if query.question is None or region_keys:
        points = _ranked_points(result, query)
        running_clusters(result).complete(query.sort_columns)
    with result.unchanging():  # The groups have places in the columns of this snapshot.
        finished = result["point"].astype(np.int64)
        groups = _groups(result, points, query.per, query.key_filters)
        if region_keys:
            _add_regions(result, query, groups, region_keys, points)
        if query.question is None and query.seeks_best_per_group:
            _add_alternatives(result, groups, query.by)
        frontiers = _frontiers(result, query, groups) if query.frontier else None
    measured: dict[int, dict[str, Any]] = {}
    if query.question is not None:
        measured = _recommend(result, query, groups, finished)
    candidates = [group.points for group in groups] if frontiers is None else frontiers
    displayed = [best_first[: query.count] for best_first in candidates]
    rows = _rows_with_bounds(result, query, ranges, extra, list(chain.from_iterable(displayed)))
    if query.question is None:
        measured = _deciding_values(result, where, list(rows))

    for point, cells in measured.items():
        rows[point].update((name, cell) for name, cell in cells.items() if name in rows[point])
    for group, group_points in zip(groups, displayed, strict=True):
        group.rows = [rows[point] for point in group_points]
        if query.frontier is not None:
            _take_second_column(result, query.frontier, group, [rows[one] for one in group_points])
    has_regions = any(group.region for group in groups)
    return BestPoints(
        by=query.by,
        largest=query.largest,
        where=where,
        per=query.per,
        frontier=query.frontier,
        groups=groups,
        without_election=len(result.without_election(query.by)),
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


def frontier_rows(
    result: SweepColumns, ranking: BestPoints, group: Group, points: Sequence[int]
) -> list[dict[str, Any]]:
    """Return the rows of further points of a frontier's group, if both their columns are known."""
    assert ranking.frontier is not None
    rows = list(_named_rows(result, points, ranking.shown).values())
    _take_second_column(result, ranking.frontier, group, rows)
    return [row for row in rows if None not in (row[ranking.by], row[ranking.frontier])]


def _take_second_column(
    result: SweepColumns, column: str, group: Group, rows: Sequence[dict[str, Any]]
) -> None:
    """Give each configuration its worst value of the column, which another condition may have."""
    if not group.second_points:
        return
    sources = [group.second_points[row["point"]] for row in rows]
    for row, second in zip(rows, result.rows_of(sources, [column, ROUGH]), strict=True):
        row[column] = second[column]
        if ROUGH in row:
            row[ROUGH] |= second[ROUGH]


def led_by(result: SweepColumns, ranking: BestPoints, recommended: Collection[int]) -> BestPoints:
    """Move the recommended points to the top of a ranking without groups, and mark their rows."""
    (group,) = ranking.groups
    leading = set(recommended)
    points = sorted(group.points, key=lambda point: point not in leading)
    rows = _named_rows(result, points[: len(group.rows)], ranking.shown)
    marked = [{**row, RECOMMENDED: point in leading} for point, row in rows.items()]
    return replace(ranking, groups=[replace(group, points=points, rows=marked)])


def _recommend(
    result: SweepColumns, query: Query, groups: Sequence[Group], finished: Ints
) -> dict[int, dict[str, Any]]:
    """Give each group its recommendation. Return the measured stall metrics, by point."""
    assert query.question is not None
    measured: dict[int, dict[str, Any]] = {}
    done = 0

    def report(*_: int) -> None:
        if progress:
            progress(done, len(groups))

    clusters = running_clusters(result)
    with (
        clusters.progress(len(groups), "groups") as progress,
        clusters.measurements.session(report),
    ):
        for group in groups:
            found = recommend_in_group(result, query.question, finished[group.places], query.count)
            group.points = found.points
            group.recommendation = found.recommendation
            measured |= found.cells
            if group.recommendation:
                group.alternatives = len(group.recommendation.decision.tied)
            done += 1
            report()
    return measured


def _deciding_values(
    result: SweepColumns, where: Sequence[str], points: Sequence[int]
) -> dict[int, dict[str, Any]]:
    """Return the precise values that have decided a filter which a rough value left open."""
    cells: dict[int, dict[str, Any]] = {}
    for row_filter in result.conditions(where):
        if row_filter.column not in STALL_COLUMNS:
            continue
        deciding = running_clusters(result).measurements.deciding_values(row_filter, points)
        for point, precise in deciding.items():
            cells.setdefault(point, {}).update(precise)
    return cells


def _whole_ranges(keys: Sequence[str]) -> list[str]:
    """If a part of a range is swept, such as its lower end, the whole range is shown, too."""
    return [whole for whole in dict.fromkeys(map(whole_range_key, keys)) if whole not in keys]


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
    if group_count > POINT_ROWS_MAX:
        problem = f"has {group_count:,} combinations; at most {POINT_ROWS_MAX:,} can be shown"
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
