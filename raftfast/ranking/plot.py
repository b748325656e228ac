"""The plot of `raftfast rank`: a row for each strategy, with its failover and its interval."""

from matplotlib.figure import Figure

from raftfast.output.plots.many_sides import SideRow, draw_many_sides
from raftfast.scenarios.strategies.named_strategies import all_strategies
from raftfast.statistics.estimate import Estimate
from .result import Leaderboard, Standing


def draw_leaderboard(
    board: Leaderboard, reference: str, title: str, facts: str, metric_name: str
) -> Figure:
    """Draw the strategies in their order. `metric_name` describes the ranked metric."""
    rows = [_row(standing, board.by, reference) for standing in board.standings]
    return draw_many_sides(
        rows, [board.by], title, facts, None, name_of=lambda _: f"{metric_name} (ms)"
    )


def _row(standing: Standing, by: str, reference: str) -> SideRow:
    if not standing.place:
        return SideRow(standing.strategy, {}, remark="not ranked")
    value = standing.figure(by)
    margin = 1.96 * standing.error(by) * value
    return SideRow(
        f"{standing.place}. {standing.strategy}",
        {by: Estimate(value, value - margin, value + margin)},
        is_reference=standing.strategy == reference,
        is_custom=standing.strategy not in all_strategies(),
        is_winner=standing.place == 1,
    )
