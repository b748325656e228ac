"""The part of a comparison that weighs failover against needless elections."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

from ..._util.wording import joined, time
from ...comparisons.result import Compared
from ...scenarios.caveats import failover_notes
from ...scenarios.faults import has_lasting_fault
from .document import Aside, Item, Strong, Table
from .rates import crashes_text, often, stalls_text, without_leader

if TYPE_CHECKING:
    from ...comparisons.prices import Price
    from ...runs.long_run.expectation import Expectation

_NAME_BESIDE_PRICES = 15
"""With longer names, the table of prices needs a shorter heading to fit 80 columns."""


def price_conditions(compared: Compared) -> str:
    """Describe the crashes and stalls that the estimates assume."""
    crashes = crashes_text(compared.crashes_per_month)
    stalls = compared.stalls
    if stalls is None or isinstance(stalls, str):
        return f"{crashes}, and stalls as the scenario says"
    return f"{crashes}, with {stalls_text(*stalls)}"


def price_notes(compared: Compared) -> list[str]:
    scenarios = [side.result.scenario for side in compared.sides if side.result]
    notes = failover_notes(scenarios)
    if any(map(has_lasting_fault, scenarios)):
        notes.append("Failover and needless elections are measured without the built-in fault.")
    return notes


def _precision(figures: Sequence[Expectation]) -> str:
    """Return a sentence on the widest confidence intervals in the table of prices."""
    failover = _widest_margin(figures, "failover_ms", least=0.0)
    needless = _widest_margin(figures, "needless_per_month", least=0.1)
    rates = f"; rates above 0.1 a month, to {math.ceil(100 * needless)} %" if needless else ""
    return f"Mean failovers are accurate to {math.ceil(100 * failover)} %{rates} (95 % intervals)."


def _widest_margin(figures: Sequence[Expectation], name: str, least: float) -> float:
    """Return the largest relative margin of error among the values above `least`."""
    margins = []
    for expectation in figures:
        value = getattr(expectation, name)
        if value > least:
            margins.append(expectation.interval(name)[1] / value - 1)
    return max(margins, default=0.0)


def price_finding(prices: Sequence[Price], label: Callable[[str], str]) -> str:
    """Return a sentence that names the unbeaten scenarios, fastest first."""
    best = [price for price in prices if not price.beaten_by]
    best.sort(key=lambda price: price.expectation.failover_ms)
    if best[0].expectation.leaderless == 1:
        return "None of these scenarios replaces a crashed leader."
    names = [label(price.name) for price in best]
    if len(names) == 1:
        own = best[0].expectation
        others = [price.expectation for price in prices if price.expectation.leaderless < 1]
        is_fastest = all(own.failover_ms <= other.failover_ms for other in others)
        has_fewest = all(own.needless_per_month <= other.needless_per_month for other in others)
        failover = "the fastest failover" if is_fastest else "about the fastest failover"
        fewer = "fewer" if has_fewest else "noticeably fewer"
        return f"{names[0]} has {failover}, and no other has {fewer} needless elections."
    return f"These offer the best trade-offs, fastest failover first: {joined(names)}."


def price_section(compared: Compared, label: Callable[[str], str]) -> list[Item]:
    """Return the finding and a table of the scenarios, from the fastest failover to the slowest."""
    prices = compared.prices
    rows = []
    for price in sorted(prices, key=lambda price: price.expectation.failover_ms):
        what = price.expectation
        cells = ["never", "", "", ""]
        if what.leaderless != 1:
            cells = [time(what.failover_ms), time(what.failover_p99_ms)]
            cells += [often(what.needless_per_month), without_leader(what.outage_ms_per_month)]
        rows.append([label(price.name), *cells, "beaten" if price.beaten_by else ""])
    has_room = max(len(row[0]) for row in rows) <= _NAME_BESIDE_PRICES
    needless = "needless elections" if has_room else "needless"
    header = ["", "failover", "99 % within", needless, "no leader", ""]
    note = (
        '"Beaten" means that an unbeaten scenario is better in failover or in needless elections, '
        "and at most 3 % slower with at most 10 % more needless elections."
    )
    items: list[Item] = [
        Strong(price_finding(prices, label)),
        f"If {price_conditions(compared)}:",
        Table(header, rows, (0, -1)),
        *price_notes(compared),
        Aside(_precision([price.expectation for price in prices])),
    ]
    if any(price.beaten_by for price in prices):
        items.append(Aside(note))
    for price in prices:
        share = price.expectation.leaderless
        if 0 < share < 1:
            items.append(
                f"With {label(price.name)}, {100 * share:.3g} % of crashes leave no leader for 100 "
                "election timeouts. These failovers are counted as lasting that long."
            )
    return items
