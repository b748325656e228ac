"""Corrections of p-values for multiple tests."""

from __future__ import annotations

from collections.abc import Callable, Sequence

import numpy as np

from .._util.array_types import Floats


def holm(ps: Sequence[float]) -> list[float]:
    """Holm's corrected p-values, in the order given: 95 % of the time there is no false alarm.

    The i-th smallest of m is multiplied by m - i + 1. The tests may depend on each other. Holm,
    Scand. J. Statist. 6 (1979) 65-70; R: p.adjust(ps, "holm"). Raises ValueError unless every p is
    from 0 to 1.
    """
    return _corrected(ps, lambda p: np.maximum.accumulate(p * np.arange(p.size, 0, -1)))


def benjamini_hochberg(ps: Sequence[float]) -> list[float]:
    """Benjamini and Hochberg's corrected p-values, in the order given: on average at most 5 % of
    the differences that are significant at 5 % are false alarms.

    The i-th smallest of m is multiplied by m / i. The tests must be independent or positively
    dependent. J. R. Statist. Soc. B 57 (1995) 289-300; R: p.adjust(ps, "BH"). Raises ValueError
    unless every p is from 0 to 1.
    """
    return _corrected(
        ps, lambda p: np.minimum.accumulate((p * (p.size / np.arange(1, p.size + 1)))[::-1])[::-1]
    )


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
"""The corrections by the names that a user gives."""
