"""The next questions about a single configuration. Nothing here simulates.

A row has a *verdict* once it has passed in the extreme conditions, and wherever another row has
failed. Each function returns [] if it has nothing left to ask.
"""

from collections.abc import Hashable, Iterable, Sequence
from enum import Enum, auto
from typing import NamedTuple

import numpy as np

from raftfast._util.type_aliases import Bools
from raftfast.runs.long_run.evidence import Effort
from .knowledge import Knowledge

_HARD_COLUMNS = 2  # A row is tried in this many conditions before its time is measured.


class NeedTopic(Enum):
    CLUSTER = auto()  # a cell's running cluster
    TRIALS = auto()  # further trials of a cell, which raise its bound
    LEADER_LASTS = auto()  # whether the Raft leaders that end a cell's trials last
    RULES = auto()  # whether a safeguard or the real system rules out a row
    MARGIN = auto()  # how late a row's heartbeats may be
    HAZARDS = auto()  # the conditions in which a row's rate must be settled


class Need(NamedTuple):
    """An open question. `effort` applies only to the topics CLUSTER and TRIALS.

    Attributes:
        is_of_rival: Whether it was asked for a possible winner, and not for a condition's best row.
    """

    topic: NeedTopic
    row: int
    column: int = 0
    effort: Effort = Effort.GLANCE
    is_of_rival: bool = False

    @property
    def kind(self) -> Hashable:
        # Many questions about the leaders do not predict that many rivals will follow.
        return self.topic, self.effort, self.is_of_rival

    @property
    def is_costly(self) -> bool:
        return self.topic == NeedTopic.CLUSTER and self.effort >= Effort.PRECISE


def next_step(known: Knowledge, may_win: Bools, row: int, columns: Sequence[int]) -> list[Need]:
    """Return the cheapest questions that may end a row's hope in these conditions."""
    failure_needs = _likely_failure_needs(known, may_win, row)
    if failure_needs and not failure_needs[0].is_costly:
        return failure_needs
    time_needs = _time_needs(known, row, columns)
    cheap_needs = [need for need in time_needs if not need.is_costly]
    return cheap_needs or failure_needs or verdict_needs(known, row) or time_needs


def _time_needs(known: Knowledge, row: int, columns: Sequence[int]) -> list[Need]:
    """Return the next step towards a precise value of the metric in these conditions."""
    if not known.setup.is_metric_measured:
        return []
    bounds = known.hopes.bounds
    needs = []
    for column in columns:
        cell = row, column
        effort = known.samples.effort(cell)
        if effort == Effort.PRECISE:
            continue
        # A higher bound rules out a row only if there is a precise value to compare it with.
        trials_effort = bounds and bounds.next_effort(cell)
        if trials_effort and known.samples.has_precise_row(column):
            needs.append(Need(NeedTopic.TRIALS, row, column, trials_effort))
            continue
        # A rough time says less than a tight bound.
        is_rough_useful = effort < Effort.ROUGH and not (bounds and bounds.is_tight[cell])
        needs += cell_needs(
            known, row, [column], Effort.ROUGH if is_rough_useful else Effort.PRECISE
        )
    return needs


def _likely_failure_needs(known: Knowledge, may_win: Bools, row: int) -> list[Need]:
    """Ask first about what has rejected other rows: a rule, a condition, or a settled rate."""
    setup, rules = known.setup, known.rules
    if (rules.less_safe or rules.refused) and row not in rules.judged:
        return [Need(NeedTopic.RULES, row)]
    if not setup.may_measure:
        return []
    hard_count = len(known.stability.hard_columns)
    if not hard_count:
        first_columns = [] if known.samples.efforts.any() else known.required_columns[:1]
        return cell_needs(known, row, first_columns, setup.first_effort)
    hardest = known.required_columns[: min(hard_count, _HARD_COLUMNS)]
    needs = _bisection_needs(known, may_win, row, hardest)
    return needs or settling_needs(known, row, known.columns_failed_when_settled)


def _bisection_needs(known: Knowledge, may_win: Bools, row: int, columns: list[int]) -> list[Need]:
    """Ask about the median of the safer rows, whose failure would reject many rows at once."""
    for column in columns:
        may_fail = may_win & ~known.stability.is_as_safe_as_a_pass(column)
        if not may_fail[row]:
            continue
        is_undecided = may_fail & known.is_undecided(column)
        if is_undecided[row]:
            median = known.setup.dominance.median_of_safer(row, is_undecided)
            if known.constraints.is_open[median, column]:
                return larger_samples(known, median, [column])
            return cell_needs(known, median, [column], known.setup.first_effort)
    return []


def verdict_needs(known: Knowledge, row: int) -> list[Need]:
    return passing_needs(known, row) or rule_needs(known, row)


def rule_needs(known: Knowledge, row: int) -> list[Need]:
    return [] if row in known.rules.judged else [Need(NeedTopic.RULES, row)]


def passing_needs(known: Knowledge, row: int) -> list[Need]:
    """Ask whether a row is stable and meets the constraints wherever it must."""
    if not known.setup.may_measure:
        return []
    if needs := cell_needs(known, row, known.required_columns, known.setup.first_effort):
        return needs
    open_columns = np.flatnonzero(known.constraints.is_open[row])
    if open_columns.size:
        highest_rate = open_columns[known.samples.rates[row, open_columns].argmax()]
        return larger_samples(known, row, [int(highest_rate)])
    return settling_needs(known, row, known.columns_failed_when_settled)


def settling_needs(known: Knowledge, row: int, columns: Iterable[int]) -> list[Need]:
    """Ask for a row's settled rate in those of these conditions that have a hazard."""
    wanted = set(columns)
    if not wanted:
        return []
    if row not in known.samples.to_settle:
        return [Need(NeedTopic.HAZARDS, row)]
    due = [column for column in known.samples.to_settle[row] if column in wanted]
    return cell_needs(known, row, due, Effort.SETTLED)


def figure_needs(known: Knowledge, row: int, effort: Effort) -> list[Need]:
    """Ask for a row's stall metrics in every condition, if reports show them."""
    if not (known.setup.may_measure and known.setup.needs_figures):
        return []
    return cell_needs(known, row, range(len(known.setup.is_usable[row])), effort)


def larger_samples(known: Knowledge, row: int, columns: Sequence[int]) -> list[Need]:
    rough = cell_needs(known, row, columns, Effort.ROUGH)
    return rough or cell_needs(known, row, columns, Effort.PRECISE)


def cell_needs(known: Knowledge, row: int, columns: Iterable[int], effort: Effort) -> list[Need]:
    """Ask for an effort in those of these conditions that have results, and lack that effort."""
    samples = known.samples
    usable = [int(column) for column in columns if known.setup.is_usable[row, column]]
    if effort == Effort.SETTLED:
        due = [column for column in usable if (row, column) not in samples.settled]
    else:
        due = [column for column in usable if samples.effort((row, column)) < effort]
    return [Need(NeedTopic.CLUSTER, row, column, effort) for column in due]
