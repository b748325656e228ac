"""Lists what must still be found out before a recommendation stands. Nothing here simulates.

knowledge.py defines the terms. A row has a *verdict* once it has passed in the extreme conditions,
and wherever another row has failed. A condition's *leader* is its best row with an exact value.
"""

from collections import Counter
from collections.abc import Hashable, Iterable, Sequence
from enum import Enum, auto
from itertools import chain
from typing import NamedTuple

import numpy as np

from raftfast._util.type_aliases import Bools, Floats
from raftfast.sweeps.analysis.decision.cells import is_time
from raftfast.sweeps.analysis.decision.regret import TIME_BAND, near_best, safest_of
from raftfast.sweeps.analysis.listed_rows import (
    ROWS_MAX,
    ROWS_ON_TERMINAL,
    SimilarRows,
    listed_rows,
)
from raftfast.sweeps.analysis.next_sweep import explained_rejection
from raftfast.sweeps.analysis.recommendation import SweepRecommendation
from raftfast.sweeps.point_judge import Stage
from .knowledge import RATE, Knowledge

_WASTE_DIVISOR = 8
"""A round also asks the runners-up, but adds at most this fraction to the answers of a kind."""
_COSTLY_WASTE_DIVISOR = 64  # One precise answer often makes several others needless.
_HARD_COLUMNS = 2  # A row is tried in this many conditions before its time is measured.
_TIES_NAMED = 2
_COUNTED_MAX = 8
"""A very high rate is counted in at most this many conditions, which covers the extremes of three
amounts, such as latency and loss. Randomly drawn conditions can have dozens of extremes."""

# These conventions keep the wait for a report short.
_LISTED_CELLS = 32  # the budget for the qualifying rows of a table
_PRECISE_CELLS = 20  # A table of at most this size has no rough figures.
_LISTED_MIN = 3
_FEW_CONDITIONS = 4  # With at most this many, the current setting is precise even in a large table.


class Topic(Enum):
    CLUSTER = auto()  # a cell's running cluster, at a stage
    TRIALS = auto()  # further trials of a cell, which raise its bound
    LEADER = auto()  # whether the leaders of a cell's trials last
    RULES = auto()  # whether a safeguard or the real system rules out a row
    MARGIN = auto()  # how late a row's heartbeats may be
    HAZARDS = auto()  # the conditions in which a row needs a confirmation


class Need(NamedTuple):
    """An open question.

    Attributes:
        is_of_rival: Whether it concerns the winner, and not the leaders.
    """

    topic: Topic
    row: int
    column: int = 0
    stage: Stage = Stage.NONE
    is_of_rival: bool = False

    @property
    def kind(self) -> Hashable:
        # Many questions about the leaders do not predict that many rivals will follow.
        return self.topic, self.stage, self.is_of_rival

    @property
    def is_costly(self) -> bool:
        return self.topic == Topic.CLUSTER and self.stage >= Stage.PRECISE


def rival_needs(known: Knowledge) -> list[Need]:
    """Ask about the rows with the best hopes: a leader for each condition, and then the winner."""
    setup = known.setup
    may_win = known.may_win()
    if len(may_win) == 1 or not may_win.any():
        return []
    if setup.bounds and not known.answers:
        pilots = setup.bounds.pilots(may_win)
        if pilots:
            return [Need(Topic.CLUSTER, row, column, Stage.ROUGH) for row, column in pilots]
    hopes = np.where(may_win[:, None], known.hope_costs, np.inf)
    is_exact = known.is_exact() & may_win[:, None]
    candidates = np.where(is_exact | ~is_exact.any(axis=0), hopes, np.inf)
    if needs := _leader_needs(known, may_win, candidates):
        return needs

    # Better leaders would only raise these regrets, so they suffice to rule out rivals.
    best = candidates.min(axis=0)
    regrets = hopes - best
    worst_regrets = regrets.max(axis=1)
    first = int(worst_regrets.argmin())
    if not (needs := _rival_needs(known, may_win, first, best)):
        near = near_best(regrets, may_win, TIME_BAND if is_time(setup.question.by) else 0.0)
        if unknown := [Need(Topic.MARGIN, row) for row in near if row not in known.preferences]:
            return unknown
        winner = safest_of(near, regrets, known.preferences)
        return _rival_needs(known, may_win, winner, best) or _regret_needs(known, winner)
    kind = needs[0].kind
    for row in _runners_up(worst_regrets, _width(known, needs[0], len(needs))):
        further = _rival_needs(known, may_win, row, best)
        if not further:
            break
        needs += [need for need in further if need.kind == kind]
    return needs


def report_needs(
    known: Knowledge, recommendation: SweepRecommendation, listed: int | None, is_explained: bool
) -> list[Need]:
    """Ask about the rows that a decision names, and then about those that its report lists.

    `listed` is the number of rows that the user wants to see, or None for a report's default.
    """
    decision = recommendation.decision
    first = int(decision.order[0])
    if is_explained and not recommendation.has_choice:  # Such a report recommends nothing.
        needs = _figure_needs(known, first, _is_affordable(known, [first]))
        needs = needs or _cells(known, first, np.flatnonzero(known.is_open[first]), Stage.PRECISE)
        if needs or not known.setup.may_measure:
            return needs
        return _confirmation_needs(known, first, known.required_columns)
    if decision.winner is not None:
        may_win = decision.qualifies
        for column, row in enumerate(decision.leaders.tolist()):
            if needs := _step(known, may_win, row, [column]):
                return needs
        if needs := _verdict_needs(known, first) or _winner_needs(known, first):
            return needs

    if not is_explained:
        best = decision.order[: decision.qualifies.sum()][:listed].tolist()
        # Without rough points, the sweep has no column that could mark rough figures.
        is_precise = _is_affordable(known, best) or not recommendation.result.table.flagged
        return [need for row in best for need in _shown_needs(known, row, is_precise)]
    rejected = explained_rejection(recommendation)
    explained = rejected.row if rejected else first
    on_terminal, on_page = _shown(known, recommendation, rejected.row if rejected else None, listed)
    named = [first, explained, *decision.tied[:_TIES_NAMED]]
    precise = next((rows for rows in (on_page, on_terminal) if _is_affordable(known, rows)), [])
    if recommendation.current is not None:
        named.append(recommendation.current)
        if len(known.stages[first]) <= _FEW_CONDITIONS:  # The headline states its difference.
            precise = [*precise, recommendation.current]
    if decision.best_clear_pass is not None:
        named.append(decision.best_clear_pass)
    if decision.borderline_fail:
        named.append(decision.borderline_fail.configuration)
    needs = []
    for row in dict.fromkeys([*named, *on_page]):
        needs += _shown_needs(known, row, is_precise=row in precise)
    return needs or _counting_needs(known, explained)


def _regret_needs(known: Knowledge, row: int) -> list[Need]:
    """Contest the leaders wherever a better one could raise a precise row's worst regret."""
    may_win = known.may_win()
    if not (known.is_metric_measured and may_win[row] and known.is_exact()[row].all()):
        return []
    hopes = np.where(may_win[:, None], known.hope_costs, np.inf)
    exact = np.where(known.is_exact(), hopes, np.inf)
    worst_regret = (hopes[row] - exact.min(axis=0)).max()
    is_contested = hopes[row] - hopes.min(axis=0) > worst_regret
    return _leader_needs(known, may_win, np.where(is_contested, hopes, exact))


def _leader_needs(known: Knowledge, may_win: Bools, costs: Floats) -> list[Need]:
    leaders = costs.argmin(axis=0).tolist()
    firsts = [_step(known, may_win, row, [column]) for column, row in enumerate(leaders)]
    needs = list(dict.fromkeys(chain.from_iterable(firsts)))
    counts = Counter(need.kind for need in needs)
    for column, first in enumerate(firsts):
        if not first:
            continue
        kind = first[0].kind
        for row in _runners_up(costs[:, column], _width(known, first[0], counts[kind])):
            further = _step(known, may_win, row, [column])
            if not further:
                break
            needs += [need for need in further[:1] if need.kind == kind]
    return needs


def _rival_needs(known: Knowledge, may_win: Bools, row: int, best: Floats) -> list[Need]:
    """One condition can rule out a rival, so begin with the most doubtful ones."""
    is_precise = known.stages[row] == Stage.PRECISE
    doubts = np.where(is_precise, -np.inf, known.expected_costs[row] - best)
    count = max(is_precise.sum(), 1)
    needs = _step(known, may_win, row, np.argsort(-doubts, kind="stable")[:count].tolist())
    return [need._replace(is_of_rival=True) for need in needs]


def _step(known: Knowledge, may_win: Bools, row: int, columns: Sequence[int]) -> list[Need]:
    """Return the cheapest questions that may end a row's hope in these conditions."""
    failure_needs = _likely_failure_needs(known, may_win, row)
    if failure_needs and not failure_needs[0].is_costly:
        return failure_needs
    time_needs = _time_needs(known, row, columns)
    cheap_needs = [need for need in time_needs if not need.is_costly]
    return cheap_needs or failure_needs or _verdict_needs(known, row) or time_needs


def _width(known: Knowledge, need: Need, count: int) -> int:
    """Return how many runners-up may follow each of `count` questions of this kind."""
    divisor = _COSTLY_WASTE_DIVISOR if need.is_costly else _WASTE_DIVISOR
    return known.answers[need.kind] // (divisor * count)


def _runners_up(costs: Floats, count: int) -> list[int]:
    """Return the `count` rows that follow the best one, apart from rows with infinite costs."""
    if not count:
        return []
    place = min(count, costs.size - 1)
    rows = np.flatnonzero((costs <= np.partition(costs, place)[place]) & (costs < np.inf))
    runners_up: list[int] = rows[costs[rows].argsort(kind="stable")][1 : count + 1].tolist()
    return runners_up


def _time_needs(known: Knowledge, row: int, columns: Sequence[int]) -> list[Need]:
    """Return the next step towards a precise value of the metric in these conditions."""
    if not known.is_metric_measured:
        return []
    bounds = known.setup.bounds
    needs = []
    for column in columns:
        stage = known.stage((row, column))
        if stage == Stage.PRECISE:
            continue
        # A higher bound rules out a row only if there is a precise value to compare it with.
        has_rival = column in known.precise_columns
        if bounds and has_rival and (trials_stage := bounds.next_stage((row, column))):
            needs.append(Need(Topic.TRIALS, row, column, trials_stage))
            continue
        # A rough time says less than a tight bound.
        is_rough_useful = stage < Stage.ROUGH and not (bounds and bounds.is_tight[row, column])
        needs += _cells(known, row, [column], Stage.ROUGH if is_rough_useful else Stage.PRECISE)
    return needs


def _likely_failure_needs(known: Knowledge, may_win: Bools, row: int) -> list[Need]:
    """Ask first what has rejected other rows. A safer row's failure would reject many at once."""
    rules = known.rules
    if (rules.less_safe or rules.refused) and row not in rules.judged:
        return [Need(Topic.RULES, row)]
    if not known.setup.may_measure:
        return []
    if not known.failed_columns:
        is_first = not known.stages.any()
        return _cells(known, row, known.required_columns[:1], known.first_stage) if is_first else []
    for column in known.required_columns[: min(len(known.failed_columns), _HARD_COLUMNS)]:
        may_pass = known.may_pass(column)
        if may_pass[row]:
            continue
        is_undecided = may_win & ~may_pass & known.is_undecided(column)
        if is_undecided[row]:
            median = known.setup.dominance.median_above(row, is_undecided)
            if known.is_open[median, column]:
                return _larger_samples(known, median, [column])
            return _cells(known, median, [column], known.first_stage)
    return _confirmation_needs(known, row, known.unconfirmed_columns)


def _verdict_needs(known: Knowledge, row: int) -> list[Need]:
    needs = _passing_needs(known, row)
    return needs or ([] if row in known.rules.judged else [Need(Topic.RULES, row)])


def _passing_needs(known: Knowledge, row: int) -> list[Need]:
    if not known.setup.may_measure:
        return []
    if needs := _cells(known, row, known.required_columns, known.first_stage):
        return needs
    open_columns = np.flatnonzero(known.is_open[row])
    if open_columns.size:
        highest_rate = open_columns[known.values[row, open_columns, RATE].argmax()]
        return _larger_samples(known, row, [int(highest_rate)])
    return _confirmation_needs(known, row, known.unconfirmed_columns)


def _winner_needs(known: Knowledge, row: int) -> list[Need]:
    setup = known.setup
    if not setup.may_measure:
        return []
    if setup.needs_figures:
        needs = _figure_needs(known, row, is_precise=True)
    else:  # Timers that count in ticks can make a latency between two stable latencies unstable.
        needs = _cells(known, row, setup.clusters.for_winner, known.first_stage)
    needs = needs or _larger_samples(known, row, np.flatnonzero(known.is_open[row]).tolist())
    if not needs and not setup.has_stalls:  # Stall metrics time a failover until its leader lasts.
        columns = (one for one in setup.clusters.with_faults if (row, one) not in known.probed)
        needs = [Need(Topic.LEADER, row, column) for column in columns]
    return needs or _confirmation_needs(known, row, known.required_columns)


def _confirmation_needs(known: Knowledge, row: int, columns: Iterable[int]) -> list[Need]:
    """Ask for a row's confirmation in those of these conditions that have a hazard."""
    wanted = set(columns)
    if not wanted:
        return []
    if row not in known.confirmations:
        return [Need(Topic.HAZARDS, row)]
    due = [one for one in known.confirmations[row] if one in wanted]
    return _cells(known, row, due, Stage.CONFIRMED)


def _shown(
    known: Knowledge, recommendation: SweepRecommendation, named: int | None, listed: int | None
) -> tuple[list[int], list[int]]:
    """Return the rows that a terminal and an HTML report would list if all rows were measured."""
    decision = recommendation.decision
    if listed is not None:
        rows = decision.order[:listed].tolist()
        return rows[:ROWS_ON_TERMINAL], rows
    within_budget = min(_LISTED_CELLS // len(known.setup.clusters.columns), ROWS_MAX)
    count = max(within_budget, _LISTED_MIN)
    similar = SimilarRows(recommendation)
    everywhere = np.ones(decision.order.size, dtype=bool)
    rows = listed_rows(recommendation, similar, ROWS_ON_TERMINAL, named, everywhere)
    rejected = [row for row in rows if not decision.qualifies[row]]
    qualifying = [row for row in rows if decision.qualifies[row]]
    on_terminal = rejected + qualifying[:count]
    further = listed_rows(recommendation, similar, count, named, everywhere)
    return on_terminal, list(dict.fromkeys([*on_terminal, *further]))


def _is_affordable(known: Knowledge, rows: Sequence[int]) -> bool:
    """Return whether these listed rows get precise figures. Code would make that too slow."""
    is_small = len(rows) * len(known.setup.clusters.columns) <= _PRECISE_CELLS
    return known.setup.is_precise or (is_small and not known.setup.has_code)


def _shown_needs(known: Knowledge, row: int, is_precise: bool) -> list[Need]:
    """Ask for a row's figures and its verdict."""
    needs = [] if row in known.rules.judged else [Need(Topic.RULES, row)]
    if not known.setup.may_measure or known.is_flawed(row):
        return needs
    if figure_needs := _figure_needs(known, row, is_precise):
        return needs + figure_needs
    if not known.has_failed(row):
        return needs + (_passing_needs(known, row) or _regret_needs(known, row))
    if row not in known.failures:
        return needs + _inherited_needs(known, row)
    if not known.worst_failure(row).has_stopped_early:  # The report names the worst condition.
        needs += _cells(known, row, known.required_columns, Stage.STABLE)
    return needs


def _inherited_needs(known: Knowledge, row: int) -> list[Need]:
    """An inherited failure is not a measurement, so a report cannot show it."""
    stages = known.inherited[row]
    columns = [int(stages.argmax())] if stages.any() else []
    if stages.max() != Stage.CONFIRMED:
        # An open cell already has the first stage.
        first_needs = _cells(known, row, columns, known.first_stage)
        return first_needs or _larger_samples(known, row, columns)
    if row not in known.confirmations:
        return [Need(Topic.HAZARDS, row)]
    return _cells(known, row, columns, Stage.CONFIRMED)


def _figure_needs(known: Knowledge, row: int, is_precise: bool) -> list[Need]:
    if not (known.setup.may_measure and known.setup.needs_figures):
        return []
    stage = Stage.PRECISE if is_precise else Stage.ROUGH
    return _cells(known, row, range(len(known.stages[row])), stage)


def _counting_needs(known: Knowledge, row: int) -> list[Need]:
    """A report prints the rate of one rejected row, so count it if the judge has stopped early."""
    if row not in known.failures or not known.worst_failure(row).has_stopped_early:
        return []
    columns = list(dict.fromkeys([*known.failures[row], *known.required_columns]))[:_COUNTED_MAX]
    stopped = [column for column, one in known.failures[row].items() if one.rate.high == np.inf]
    return _cells(known, row, columns, Stage.STABLE) or _cells(known, row, stopped, Stage.COUNTED)


def _larger_samples(known: Knowledge, row: int, columns: Sequence[int]) -> list[Need]:
    rough = _cells(known, row, columns, Stage.ROUGH)
    return rough or _cells(known, row, columns, Stage.PRECISE)


def _cells(known: Knowledge, row: int, columns: Iterable[int], stage: Stage) -> list[Need]:
    """Ask for a stage in those of these conditions that have results, and lack that stage."""
    usable = [int(column) for column in columns if known.is_usable[row, column]]
    if stage == Stage.CONFIRMED:
        due = [column for column in usable if (row, column) not in known.confirmed]
        return [Need(Topic.CLUSTER, row, column, stage) for column in due]
    due = [column for column in usable if known.stage((row, column)) < stage]
    return [Need(Topic.CLUSTER, row, column, stage) for column in due]
