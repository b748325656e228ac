"""Corrects p-values for multiple testing."""

from collections.abc import Callable, Sequence

import numpy as np

from raftfast._util.type_aliases import Floats


def holm(ps: Sequence[float]) -> list[float]:
    """Return the p-values corrected by Holm's method, in their original order.

    At a significance level of 5 %, the probability of any false alarm is then at most 5 %, even if
    the tests depend on each other. The i-th smallest of m p-values is multiplied by m - i + 1.
    Raises ValueError if a p-value is not between 0 and 1.

    Source: Holm, Scand. J. Statist. 6 (1979) 65-70. In R: p.adjust(ps, "holm").
    """

    def correct(ascending: Floats) -> Floats:
        factors = np.arange(ascending.size, 0, -1)
        return np.maximum.accumulate(ascending * factors)

    return _corrected(ps, correct)


def benjamini_hochberg(ps: Sequence[float]) -> list[float]:
    """Return the p-values corrected by the Benjamini-Hochberg method, in their original order.

    On average, at most 5 % of the differences that are significant at the 5 % level are then false
    alarms. The tests must be independent or positively dependent. The i-th smallest of m p-values
    is multiplied by m / i. Raises ValueError if a p-value is not between 0 and 1.

    Source: J. R. Statist. Soc. B 57 (1995) 289-300. In R: p.adjust(ps, "BH").

    scipy.stats.false_discovery_control gives the same results, but a comparison of simulations
    needs only scipy.special, and importing scipy.stats would slow it down noticeably.
    """

    def correct(ascending: Floats) -> Floats:
        factors = ascending.size / np.arange(1, ascending.size + 1)
        from_largest = (ascending * factors)[::-1]
        return np.minimum.accumulate(from_largest)[::-1]

    return _corrected(ps, correct)


def _corrected(ps: Sequence[float], correct: Callable[[Floats], Floats]) -> list[float]:
    """Apply `correct` to the sorted p-values, and return the results in the original order."""
    values = np.array(ps, dtype=np.float64)
    if not ((values >= 0) & (values <= 1)).all():
        raise ValueError(f"a p-value is from 0 to 1, not {ps}")
    order = np.argsort(values, kind="stable")
    values[order] = np.minimum(correct(values[order]), 1.0)
    corrected: list[float] = values.tolist()
    return corrected


CORRECTIONS: dict[str, Callable[[Sequence[float]], list[float]]] = {
    "holm": holm,
    "bh": benjamini_hochberg,
    "none": list,
}
"""The correction functions, keyed by their user-facing names."""
