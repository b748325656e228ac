"""Decides whether two sets of trials differ, in their means, distributions or winners."""

import math
from collections.abc import Iterator
from typing import NamedTuple

import numpy as np
from msgspec import Struct
from numpy.typing import NDArray

Columns = dict[str, NDArray[np.float64]]

COUNTS = ("campaigns", "pre_campaigns", "leader_changes")
TIMES = ("unavailable_ms", "longest_outage_ms")
PERCENTILES = (10, 25, 50, 75, 90)
NO_WINNER = -1

TOLERANCE = 0.03
STANDARD_ERRORS = 5.0
"""A gap is a *difference* if it exceeds both the tolerance and this many standard errors."""
EXPLAINED_ERRORS = 3.0
"""To explain a difference, a repetition must bring the gap below this stricter limit. Otherwise,
mere chance would explain half of the differences that are close to STANDARD_ERRORS."""


class Summary(Struct, frozen=True):
    """Everything that the judge needs to know about the trials of a library."""

    trials: int
    moments: dict[str, tuple[float, float]]  # the mean and the standard deviation
    percentiles: dict[str, list[float]]
    wins: dict[int, int]


class Gap(NamedTuple):
    """A metric on both sides. `errors` counts standard errors, and is 0 within the tolerance."""

    name: str
    library: float
    model: float
    errors: float

    def __str__(self) -> str:
        return f"{self.name}: library {self.library:.4g}, raftfast {self.model:.4g}"


def summarise(columns: Columns) -> Summary:
    def rounded(value: float) -> float:
        return float(f"{value:.5g}")

    def percentiles(name: str) -> list[float]:
        return [*map(rounded, np.percentile(columns[name], PERCENTILES, method="inverted_cdf"))]

    names = [name for name in columns if name != "last_winner"]
    winners, wins = np.unique(columns["last_winner"].astype(int), return_counts=True)
    return Summary(
        trials=len(columns["last_winner"]),
        moments={x: (rounded(columns[x].mean()), rounded(columns[x].std())) for x in names},
        percentiles={name: percentiles(name) for name in names if name.endswith("_ms")},
        wins=dict(zip(winners.tolist(), wins.tolist(), strict=True)),
    )


def differences(library: Summary, model: Columns, errors: float = STANDARD_ERRORS) -> list[Gap]:
    gaps = [*_means(library, model), *_distributions(library, model), *_winners(library, model)]
    return [gap for gap in gaps if gap.errors > errors]


def explains(changed: Summary, model: Columns, found: list[Gap]) -> bool:
    """Return whether a changed library has none of the differences `found`, and no new ones."""
    remaining = {gap.name for gap in differences(changed, model, EXPLAINED_ERRORS)}
    return remaining.isdisjoint(gap.name for gap in found) and not differences(changed, model)


def _means(library: Summary, model: Columns) -> Iterator[Gap]:
    for name, (mean, deviation) in library.moments.items():
        values = model[name]
        distance = abs(mean - values.mean())
        if distance > TOLERANCE * mean:
            # The library has fewer trials, which may lack a rare outcome and hence its variance.
            error = math.sqrt(
                max(deviation, values.std()) ** 2 / library.trials + values.var() / len(values)
            )
            yield Gap(f"{name}.mean", mean, values.mean(), distance / error if error else math.inf)


def _distributions(library: Summary, model: Columns) -> Iterator[Gap]:
    """Compare the fractions of trials below each of the library's percentiles, give or take 3 %."""
    for name, times_ms in library.percentiles.items():
        values = model[name]
        for percent, time_ms in zip(PERCENTILES, times_ms, strict=True):
            fewest = float(np.mean(values < time_ms * (1 - TOLERANCE)))
            most = float(np.mean(values <= time_ms * (1 + TOLERANCE)))
            nearest = min(max(percent / 100, fewest), most)
            errors = _share_errors(percent / 100, library.trials, nearest, len(values))
            yield Gap(f"{name}.p{percent}", time_ms, float(np.percentile(values, percent)), errors)


def _winners(library: Summary, model: Columns) -> Iterator[Gap]:
    winners = model["last_winner"]
    for server in sorted({*library.wins, *np.unique(winners.astype(int)).tolist()}):
        share = library.wins.get(server, 0) / library.trials
        simulated = float(np.mean(winners == server))
        if abs(share - simulated) > TOLERANCE * share:
            name = "no_winner" if server == NO_WINNER else f"won_by_{server}"
            errors = _share_errors(share, library.trials, simulated, len(winners))
            yield Gap(name, share, simulated, errors)


def _share_errors(a: float, trials_a: int, b: float, trials_b: int) -> float:
    """Return the distance of two shares in standard errors, by the likelihood ratio (G-test).

    Unlike the normal approximation, this test also holds for shares close to 0 and 1.
    """
    pooled = (a * trials_a + b * trials_b) / (trials_a + trials_b)
    log_ratio = sum(
        trials * observed * math.log(observed / expected)
        for share, trials in ((a, trials_a), (b, trials_b))
        for observed, expected in ((share, pooled), (1 - share, 1 - pooled))
        if observed > 0
    )
    return math.sqrt(max(0, 2 * log_ratio))
