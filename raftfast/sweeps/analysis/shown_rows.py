"""Asks a search for the configurations that a report shows, and says how precise these must be.

A sentence quotes only precise figures. A table may have rough ones, which it marks.
"""

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from raftfast.runs.long_run.evidence import Effort
from raftfast.sweeps.columns import SweepColumns
from .conclusion import conclude
from .listed_rows import ROWS_MAX, ROWS_ON_TERMINAL, SimilarRows, listed_rows
from .next_sweep import explained_rejection
from .recommendation import SweepRecommendation
from .verification.questions import RowRequest
from .verification.search import Search
from .verification.setup import Setup

_TIES_NAMED = 2

# These conventions keep the wait for a report short.
_LISTED_CELLS = 32  # the budget for the qualifying rows of a table
_PRECISE_CELLS = 20  # A table of at most this size has no rough figures.
_LISTED_MIN = 3


class Shown(NamedTuple):
    """What a report shows of a recommendation.

    Attributes:
        listed: The number of best configurations to list, or None for a report's own choice.
        is_explained: Whether it says why other configurations have not won.
    """

    listed: int | None = None
    is_explained: bool = True


def with_shown_rows(result: SweepColumns, search: Search, shown: Shown) -> SweepRecommendation:
    """Decide, and measure the rows to show. Repeat that if the new figures change these rows."""
    setup = search.known.setup
    if shown.is_explained and len(setup.grid.points) == 1:  # Such a report recommends nothing.
        return conclude(result, search, search.describe_only_row(_effort(setup, [0])))
    requested: list[RowRequest] = []
    tables: dict[int, list[RowRequest]] = {}  # by the best row
    while True:
        found = conclude(result, search, search.decide(requested))
        if shown.is_explained:
            table = _table(setup, found, shown.listed)
            if shown.listed is None and table[0].effort == Effort.ROUGH:
                # Rough worst times are too high, so unmeasured rows would keep displacing measured
                # ones. Keep the first table that was chosen for each best row.
                table = tables.setdefault(int(found.decision.order[0]), table)
            wanted = [*_named_rows(found), *table]
        else:
            wanted = _best_rows(setup, found, shown.listed)
        further = [request for request in wanted if request not in requested]
        if not further:
            return found
        requested += further


def _best_rows(setup: Setup, found: SweepRecommendation, count: int | None) -> list[RowRequest]:
    decision = found.decision
    rows = decision.order[: decision.qualifies.sum()][:count].tolist()
    # Without rough points, the sweep has no column that could mark rough figures.
    effort = _effort(setup, rows) if found.result.table.flagged else Effort.PRECISE
    return [RowRequest(row, effort) for row in rows]


def _named_rows(found: SweepRecommendation) -> list[RowRequest]:
    """Return the rows that the sentences of a report name."""
    decision = found.decision
    first = int(decision.order[0])
    has_other_current = found.winner is not None and found.current not in (None, first)
    is_quoted = found.winner is None or has_other_current
    requests = [RowRequest(first, counts_rate=True, is_quoted=is_quoted)]
    if has_other_current and found.current is not None:
        requests.append(RowRequest(found.current, counts_rate=True, is_quoted=True))
    if rejected := explained_rejection(found):
        requests.append(RowRequest(rejected.row, counts_rate=True))
    others = [*decision.tied[:_TIES_NAMED], decision.best_clear_pass, found.current]
    if decision.borderline_fail:
        others.append(decision.borderline_fail.configuration)
    return requests + [RowRequest(row) for row in others if row is not None]


def _table(setup: Setup, found: SweepRecommendation, count: int | None) -> list[RowRequest]:
    """Return the rows of an HTML report, beginning with the fewer rows of a terminal."""
    if count is None:
        on_terminal, on_page = _default_rows(setup, found)
    else:
        on_page = found.decision.order[:count].tolist()
        on_terminal = on_page[:ROWS_ON_TERMINAL]
    page_effort = _effort(setup, on_page)
    terminal_effort = _effort(setup, on_terminal)
    return [
        RowRequest(row, terminal_effort if row in on_terminal else page_effort) for row in on_page
    ]


def _default_rows(setup: Setup, found: SweepRecommendation) -> tuple[list[int], list[int]]:
    """Return the rows that a terminal and an HTML report would list if all rows were measured."""
    rejected = explained_rejection(found)
    named = rejected.row if rejected else None
    within_budget = min(_LISTED_CELLS // len(setup.clusters.columns), ROWS_MAX)
    count = max(within_budget, _LISTED_MIN)
    similar = SimilarRows(found)
    everywhere = np.ones(len(found.grid.points), dtype=bool)
    rows = listed_rows(found, similar, ROWS_ON_TERMINAL, named, everywhere)
    failing = [row for row in rows if not found.decision.qualifies[row]]
    qualifying = [row for row in rows if found.decision.qualifies[row]]
    on_terminal = failing + qualifying[:count]
    further = listed_rows(found, similar, count, named, everywhere)
    return on_terminal, list(dict.fromkeys([*on_terminal, *further]))


def _effort(setup: Setup, rows: Sequence[int]) -> Effort:
    """Return the effort for a table of these rows. Code would make a precise one too slow."""
    is_small = len(rows) * len(setup.clusters.columns) <= _PRECISE_CELLS
    return (
        Effort.PRECISE if setup.forbids_rough or (is_small and not setup.has_code) else Effort.ROUGH
    )
