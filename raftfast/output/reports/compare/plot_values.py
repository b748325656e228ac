"""Takes from a comparison the values that its plots draw."""

from collections.abc import Sequence

from raftfast.comparisons.pairs import PairwiseResult
from raftfast.comparisons.result import Compared
from raftfast.output.plots.comparison import Curves, Differences


def curves_of(compared: Compared) -> Curves:
    results = {side.name: side.result for side in compared.sides if side.result is not None}
    return Curves(results, compared.main_time)


def differences_of(compared: Compared, pairs: Sequence[PairwiseResult]) -> Differences:
    return Differences(pairs, [compared.shown_rows(pair) for pair in pairs])
