"""The limit on needless elections that every answer about a sweep with stalls respects."""

from collections.abc import Iterable

from raftfast.runs.long_run.limit import NEEDLESS_MAX
from raftfast.statistics.metric import Metric
from raftfast.sweeps.columns import SweepColumns

NEEDLESS = "needless_per_month"
DEFAULT_CONSTRAINT = f"{NEEDLESS}<={NEEDLESS_MAX:g}"  # `rank` and `tune` have the same default.


def default_constraints(result: SweepColumns, named_columns: Iterable[str]) -> list[str]:
    """Return the limit, unless the sweep lacks stall metrics or the user has named that rate."""
    has_stall_metrics = bool(result.table.added)
    names_needless = any(Metric.of(name).column == NEEDLESS for name in named_columns)
    return [DEFAULT_CONSTRAINT] if has_stall_metrics and not names_needless else []
