"""Lists what must still be found out once the contest has a winner. Nothing here simulates.

The winner is checked more thoroughly than its rivals. A caller may also *request* other rows.
"""

import math
from typing import NamedTuple

import numpy as np

from raftfast.runs.long_run.evidence import Effort
from raftfast.runs.long_run.limit import RARE_RATE
from raftfast.sweeps.analysis.decision.regret import Decision
from raftfast.sweeps.analysis.needless_limit import NEEDLESS
from .contest import regret_needs
from .knowledge import Knowledge
from .steps import (
    Need,
    NeedTopic,
    cell_needs,
    figure_needs,
    larger_samples,
    next_step,
    passing_needs,
    rule_needs,
    settling_needs,
    verdict_needs,
)

_COUNTED_MAX = 8
"""A very high rate is counted in at most this many conditions, which covers the extremes of three
amounts, such as latency and loss. Randomly drawn conditions can have dozens of extremes."""


class RowRequest(NamedTuple):
    """A row whose verdict a caller needs, and its stall metrics if reports show these.

    Attributes:
        effort: ROUGH or PRECISE, for the stall metrics in every condition.
        counts_rate: Whether the rate must be counted even if it is far above the limit.
        is_quoted: Whether the metric and the rate must be precise in their worst conditions.
    """

    row: int
    effort: Effort = Effort.ROUGH
    counts_rate: bool = False
    is_quoted: bool = False


def winner_needs(known: Knowledge, decision: Decision) -> list[Need]:
    """Ask about the leaders to which the regrets refer, and then about the winner."""
    row = decision.winner
    if row is None:
        return []
    for column, leader in enumerate(decision.leaders.tolist()):
        if needs := next_step(known, decision.qualifies, leader, [column]):
            return needs
    setup = known.setup
    needs = verdict_needs(known, row)
    if needs or not setup.may_measure:
        return needs
    if setup.needs_figures:
        needs = figure_needs(known, row, Effort.PRECISE)
    else:  # Timers that count in ticks can make a latency between two stable latencies unstable.
        needs = cell_needs(known, row, setup.clusters.for_winner, setup.first_effort)
    needs = needs or larger_samples(known, row, _open_columns(known, row))
    if not needs and not setup.has_stalls:  # Stall metrics time a failover until its leader lasts.
        columns = [
            one for one in setup.clusters.with_faults if (row, one) not in known.samples.probed
        ]
        needs = [Need(NeedTopic.LEADER_LASTS, row, column) for column in columns]
    return needs or settling_needs(known, row, known.required_columns)


def only_row_needs(known: Knowledge, effort: Effort) -> list[Need]:
    """Ask whether the only configuration of a sweep meets the constraints in each condition."""
    row = 0
    needs = figure_needs(known, row, effort)
    needs = needs or cell_needs(known, row, _open_columns(known, row), Effort.PRECISE)
    if needs or not known.setup.may_measure:
        return needs
    return settling_needs(known, row, known.required_columns)


def requested_needs(known: Knowledge, request: RowRequest, winner: int | None) -> list[Need]:
    row = request.row
    rules = rule_needs(known, row)
    if not known.setup.may_measure or known.stability.is_flawed(row):
        return rules
    needs = figure_needs(known, row, request.effort) or _verdict_to_show(known, row)
    if not needs and request.counts_rate:
        needs = _counting_needs(known, row)
    if not needs and request.is_quoted:
        needs = _worst_value_needs(known, row, winner) or _highest_rate_needs(known, row)
    return rules + needs


def _open_columns(known: Knowledge, row: int) -> list[int]:
    columns: list[int] = np.flatnonzero(known.constraints.is_open[row]).tolist()
    return columns


def _verdict_to_show(known: Knowledge, row: int) -> list[Need]:
    """Ask until a row passes, or has a measured failure in its worst condition."""
    stability = known.stability
    if not known.has_failed(row):
        return passing_needs(known, row) or regret_needs(known, row)
    if row not in stability.failures:
        return _inherited_needs(known, row)
    if stability.worst_failure(row).evidence.has_stopped_early:
        return []  # No condition can be worse.
    return cell_needs(known, row, known.required_columns, Effort.GLANCE)


def _inherited_needs(known: Knowledge, row: int) -> list[Need]:
    """An inherited failure is not a measurement, so a report cannot show it."""
    efforts = known.stability.inherited[row]
    columns = [int(efforts.argmax())] if efforts.any() else []
    if efforts.max() != Effort.SETTLED:
        # An open cell already has the first effort.
        first_needs = cell_needs(known, row, columns, known.setup.first_effort)
        return first_needs or larger_samples(known, row, columns)
    if row not in known.samples.to_settle:
        return [Need(NeedTopic.HAZARDS, row)]
    return cell_needs(known, row, columns, Effort.SETTLED)


def _counting_needs(known: Knowledge, row: int) -> list[Need]:
    failures = known.stability.failures.get(row)
    if not (failures and known.stability.worst_failure(row).evidence.has_stopped_early):
        return []
    columns = list(dict.fromkeys([*failures, *known.required_columns]))[:_COUNTED_MAX]
    stopped = [column for column, evidence in failures.items() if evidence.has_stopped_early]
    glances = cell_needs(known, row, columns, Effort.GLANCE)
    return glances or cell_needs(known, row, stopped, Effort.COUNT)


def _worst_value_needs(known: Knowledge, row: int, winner: int | None) -> list[Need]:
    """Ask until a row's worst value is precise. The maximum of noisy values is too high."""
    if not known.setup.is_metric_measured:
        return []
    costs = np.nan_to_num(known.hopes.expected_costs[row], nan=-np.inf)
    # A rough value may also hide the worst condition, which is most often that of the winner.
    guide = row if winner is None else winner
    likely_worst = int(np.nan_to_num(known.hopes.expected_costs[guide], nan=-np.inf).argmax())
    if needs := cell_needs(known, row, [likely_worst], Effort.PRECISE):
        return needs
    return cell_needs(known, row, [int(costs.argmax())], Effort.PRECISE)


def _highest_rate_needs(known: Knowledge, row: int) -> list[Need]:
    """Ask until no rough rate of a row is clearly above all its precise rates."""
    rates, lows, highs = (numbers[row] for numbers in known.samples.figures[NEEDLESS])
    if math.inf in highs or not (rates >= RARE_RATE).any():
        return []  # A report states no figure for such a rate.
    is_precise = known.samples.efforts[row] == Effort.PRECISE
    # The conditions often have equal rates, so only a rough interval can tell them apart.
    claims = np.where(is_precise, highs, lows) if is_precise.any() else rates
    return cell_needs(known, row, [int(np.nanargmax(claims))], Effort.PRECISE)
