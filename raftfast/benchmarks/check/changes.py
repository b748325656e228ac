"""Words a benchmark's change as `check` would judge it, for `compare` and `history`."""

from collections.abc import Sequence

from raftfast.benchmarks.run_times import FASTER, SAME, SLOWER, UNDECIDED
from raftfast.checks.evaluation.power import AlarmBudget
from raftfast.checks.thresholds import BREACHED, OK, Threshold
from raftfast.comparisons.elections import Elections
from .evaluation import check_benchmark


def checked_change(old: Elections, new: Elections, thresholds: Sequence[Threshold]) -> str:
    """Return the verdict of checking both directions against one metric's limits on a slowdown."""
    forward = _statuses(thresholds, old, new)
    if BREACHED in forward:
        return SLOWER
    backward = _statuses(thresholds, new, old)
    if BREACHED in backward:
        return FASTER
    return SAME if forward | backward == {OK} else UNDECIDED


def _statuses(thresholds: Sequence[Threshold], old: Elections, new: Elections) -> set[str]:
    results = check_benchmark("", {thresholds[0].metric: tuple(thresholds)}, [old, new])
    settled = AlarmBudget.of(results, speeds=0, looks=1).settled(results)
    return {result.status for result in settled if result.threshold in thresholds}
