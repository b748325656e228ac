"""The plot of `raftfast rank`: a row for each strategy, with its failover and its interval."""

from __future__ import annotations

from matplotlib.figure import Figure

from ..output.plots.many_sides import Row, draw_many_sides
from ..scenarios.named_strategies import named
from ..statistics.estimate import Estimate
from .result import Leaderboard, Standing


def draw_leaderboard(
    board: Leaderboard, reference: str, title: str, facts: str, what: str
) -> Figure:
    """Draw the strategies in their order. `what` names the figure by which they are ranked."""
    rows = [_row(one, board.by, reference) for one in board.standings]
    return draw_many_sides(rows, [board.by], title, facts, None, name_of=lambda _: f"{what} (ms)")


def _row(one: Standing, by: str, reference: str) -> Row:
    if not one.place:
        return Row(one.strategy, {}, remark="not ranked")
    value = one.figure(by)
    margin = 1.96 * one.error(by) * value
    return Row(
        f"{one.place}. {one.strategy}",
        {by: Estimate(value, value - margin, value + margin)},
        is_reference=one.strategy == reference,
        is_own=one.strategy not in named(),
        is_winner=one.place == 1,
    )
