"""The options of `raftfast top` that sort, group and filter the points of a sweep."""

from collections.abc import Sequence
from contextlib import suppress

from raftfast._util.error_messages import Origin, reject_arguments
from raftfast.runs.inapplicable_metrics import warn_of_inapplicable_metrics
from raftfast.statistics.metric import Metric
from raftfast.sweeps.columns import SweepColumns
from raftfast.sweeps.storage.point_table import DERIVED
from .decision.configurations import condition_keys, has_mixed_sample
from .needless_limit import NEEDLESS, default_constraints
from .readings import NoSettingsError, Question, default_metric
from .selection import default_sort_column, swept_key

# These limits are conventions, which keep a table small enough to read or to print.
_DEFAULT_COUNT = 10
POINT_ROWS_MAX = 10_000


class Query:
    """How the points are sorted, grouped and filtered, with the full names of the columns.

    Attributes:
        question: The question for each group's recommendation, or None to rank single points.
        given: The arguments `by` and `largest`, without their defaults.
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
        self.given = by, largest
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


def _default_count(per: Sequence[str], frontier: str | None) -> int:
    if frontier:
        return POINT_ROWS_MAX
    return 1 if per else _DEFAULT_COUNT
