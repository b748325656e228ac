"""Rankings of a sweep's points, from the arguments of `raftfast top`."""

from raftfast.output.reports.sweep.best_points import BestPointsReport
from raftfast.sweeps.analysis import best_points as rankings


def best_points(result, *arguments, **keywords):
    return rankings.best_points(result, rankings.Query(result, *arguments, **keywords))


def points_report(result, *arguments, **keywords):
    """Return a report that has no recommendation."""
    return BestPointsReport(result, rankings.Query(result, *arguments, **keywords))
