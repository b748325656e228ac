"""The part of a comparison that weighs failover against needless elections."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

from ..._util.wording import joined, time
from ...comparisons.result import Compared
from ...scenarios.caveats import failover_notes
from .document import Aside, Item, Strong, Table
from .rates import crashes_text, often, stalls_text, without_leader

if TYPE_CHECKING:
    from ...comparisons.prices import Price
    from ...runs.long_run.expectation import Expectation

_NAME_BESIDE_PRICES = 15
"""With longer names, the table of prices needs a shorter heading to fit 80 columns."""


def price_conditions(compared: Compared) -> str:
    """Describe the crashes and stalls that the estimates assume."""
    crashes, stalls = crashes_text(compared.crashes_per_month), compared.stalls
    if stalls is None or isinstance(stalls, str):
        return f"{crashes}, and stalls as the scenario says"
    return f"{crashes}, with {stalls_text(*stalls)}"


def price_notes(compared: Compared) -> list[str]:
    return failover_notes(side.result.scenario for side in compared.sides if side.result)


def _precision(figures: Sequence[Expectation]) -> str:
    """Return a sentence on the widest confidence intervals in the table of prices."""
    failover, needless = (
        max(
            (
                x.interval(name)[1] / value - 1
                for x in figures
                if (value := getattr(x, name)) > least
            ),
            default=0.0,
        )
        for name, least in (("failover_ms", 0.0), ("needless_per_month", 0.1))
    )
    rates = f"; rates above 0.1 a month, to {math.ceil(100 * needless)} %" if needless else ""
    return f"Mean failovers are accurate to {math.ceil(100 * failover)} %{rates} (95 % intervals)."


def price_finding(prices: Sequence[Price], label: Callable[[str], str]) -> str:
    """Return a sentence that names the unbeaten scenarios, fastest first."""
    best = sorted((x for x in prices if not x.beaten_by), key=lambda x: x.expectation.failover_ms)
    if best[0].expectation.leaderless == 1:
        return "None of these scenarios replaces a crashed leader."
    names = [label(price.name) for price in best]
    if len(names) == 1:
        own, others = (
            best[0].expectation,
            [x.expectation for x in prices if x.expectation.leaderless < 1],
        )
        is_fastest = all(own.failover_ms <= x.failover_ms for x in others)
        has_fewest = all(own.needless_per_month <= x.needless_per_month for x in others)
        failover = "the fastest failover" if is_fastest else "about the fastest failover"
        fewer = "fewer" if has_fewest else "noticeably fewer"
        return f"{names[0]} has {failover}, and no other has {fewer} needless elections."
    return f"These offer the best trade-offs, fastest failover first: {joined(names)}."


def price_section(compared: Compared, label: Callable[[str], str]) -> list[Item]:
    """Return the finding and a table of the scenarios, from the fastest failover to the slowest."""
    prices, rows = compared.prices, []
    for price in sorted(prices, key=lambda price: price.expectation.failover_ms):
        what = price.expectation
        cells = ["never", "", "", ""]
        if what.leaderless != 1:
            cells = [time(what.failover_ms), time(what.failover_p99_ms)]
            cells += [often(what.needless_per_month), without_leader(what.outage_ms_per_month)]
        rows.append([label(price.name), *cells, "beaten" if price.beaten_by else ""])
    has_room = max(len(row[0]) for row in rows) <= _NAME_BESIDE_PRICES
    header = [
        "",
        "failover",
        "99 % within",
        "needless" + (" elections" if has_room else ""),
        "no leader",
        "",
    ]
    note = (
        '"Beaten" means that an unbeaten scenario is better in failover or in needless elections, '
        "and at most 3 % slower with at most 10 % more needless elections."
    )
    return [
        Strong(price_finding(prices, label)),
        f"If {price_conditions(compared)}:",
        Table(header, rows, (0, -1)),
        *price_notes(compared),
        Aside(_precision([price.expectation for price in prices])),
        *([Aside(note)] if any(price.beaten_by for price in prices) else []),
        *(
            f"With {label(price.name)}, {100 * share:.3g} % of crashes leave no leader for 100 "
            "election timeouts. These failovers are counted as lasting that long."
            for price in prices
            if 0 < (share := price.expectation.leaderless) < 1
        ),
    ]
