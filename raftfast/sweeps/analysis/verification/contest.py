"""Picks the winner of a search, or asks about the rows that may still beat it.

A condition's *leader* is its best row with an exact value, and regrets refer to the leaders. A
*rival* is a row whose hopes (hopes.py) give it the smallest worst regret. It wins once its values
are exact, because no other row can do better than its own hopes. Nothing here simulates.
"""

from collections import Counter
from itertools import chain
from typing import NamedTuple

import numpy as np

from raftfast._util.type_aliases import Bools, Floats
from raftfast.runs.long_run.evidence import Effort
from raftfast.sweeps.analysis.decision.cells import is_time
from raftfast.sweeps.analysis.decision.regret import TIME_BAND, near_best, preferred_of
from .knowledge import Knowledge
from .steps import Need, NeedTopic, next_step

_WASTE_DIVISOR = 8
"""Questions about runners-up add at most an eighth to the answers of their kind so far."""
_COSTLY_WASTE_DIVISOR = 64  # One precise answer often makes several others needless.


class Contest(NamedTuple):
    """The open questions. If there are none, `winner` is the best row, unless no row may win."""

    needs: list[Need]
    winner: int | None = None


def contest(known: Knowledge) -> Contest:
    """Ask about the rows with the best hopes: a leader for each condition, and then the winner."""
    may_win = known.may_win()
    if len(may_win) == 1 or not may_win.any():
        return Contest([], winner=0 if may_win.any() else None)
    bounds = known.hopes.bounds
    if bounds and not known.answers and (pilots := bounds.pilots(may_win)):
        return Contest([Need(NeedTopic.CLUSTER, *cell, Effort.ROUGH) for cell in pilots])
    hopes = np.where(may_win[:, None], known.hopes.costs, np.inf)
    is_exact = known.hopes.is_exact() & may_win[:, None]
    candidates = np.where(is_exact | ~is_exact.any(axis=0), hopes, np.inf)
    if needs := _leader_needs(known, may_win, candidates):
        return Contest(needs)

    # Better leaders would only raise these regrets, so they suffice to rule out rivals.
    best = candidates.min(axis=0)
    regrets = hopes - best
    if needs := _needs_of_best_rivals(known, may_win, regrets.max(axis=1), best):
        return Contest(needs)
    near = near_best(regrets, may_win, TIME_BAND if is_time(known.setup.question.by) else 0.0)
    preferences = known.rules.preferences
    if needs := [Need(NeedTopic.MARGIN, row) for row in near if row not in preferences]:
        return Contest(needs)
    winner = preferred_of(near, regrets, preferences)
    needs = _rival_needs(known, may_win, winner, best) or regret_needs(known, winner)
    return Contest(needs, winner)


def regret_needs(known: Knowledge, row: int) -> list[Need]:
    """Contest the leaders wherever a better one could raise a precise row's worst regret."""
    is_exact = known.hopes.is_exact()
    if not (known.setup.is_metric_measured and is_exact[row].all()):
        return []
    may_win = known.may_win()
    if not may_win[row]:
        return []
    hopes = np.where(may_win[:, None], known.hopes.costs, np.inf)
    exact = np.where(is_exact, hopes, np.inf)
    worst_regret = (hopes[row] - exact.min(axis=0)).max()
    is_contested = hopes[row] - hopes.min(axis=0) > worst_regret
    return _leader_needs(known, may_win, np.where(is_contested, hopes, exact))


def _leader_needs(known: Knowledge, may_win: Bools, costs: Floats) -> list[Need]:
    """Ask about the row with the lowest cost in each condition, and about a few runners-up."""
    leaders = costs.argmin(axis=0).tolist()
    firsts = [next_step(known, may_win, row, [column]) for column, row in enumerate(leaders)]
    needs = list(dict.fromkeys(chain.from_iterable(firsts)))
    counts = Counter(need.kind for need in needs)
    for column, first in enumerate(firsts):
        if not first:
            continue
        kind = first[0].kind
        for row in _runners_up(costs[:, column], _width(known, first[0], counts[kind])):
            further = next_step(known, may_win, row, [column])
            if not further:
                break
            needs += [need for need in further[:1] if need.kind == kind]
    return needs


def _needs_of_best_rivals(
    known: Knowledge, may_win: Bools, worst_regrets: Floats, best: Floats
) -> list[Need]:
    """Ask about the row with the smallest worst regret, and about a few runners-up."""
    needs = _rival_needs(known, may_win, int(worst_regrets.argmin()), best)
    if not needs:
        return []
    kind = needs[0].kind
    for row in _runners_up(worst_regrets, _width(known, needs[0], len(needs))):
        further = _rival_needs(known, may_win, row, best)
        if not further:
            break
        needs += [need for need in further if need.kind == kind]
    return needs


def _rival_needs(known: Knowledge, may_win: Bools, row: int, best: Floats) -> list[Need]:
    """One condition can rule out a rival, so begin with the most doubtful ones."""
    is_precise = known.samples.efforts[row] == Effort.PRECISE
    doubts = np.where(is_precise, -np.inf, known.hopes.expected_costs[row] - best)
    count = max(is_precise.sum(), 1)  # Each round doubles the row's precise conditions.
    needs = next_step(known, may_win, row, np.argsort(-doubts, kind="stable")[:count].tolist())
    return [need._replace(is_of_rival=True) for need in needs]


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
