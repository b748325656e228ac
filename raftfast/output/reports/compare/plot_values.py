"""Takes from a comparison the values that its plots draw."""

from collections.abc import Sequence

from raftfast.comparisons.pairs import PairwiseResult
from raftfast.comparisons.result import Compared
from raftfast.output.plots.comparison import Curves, ShownPairs


def curves_of(compared: Compared) -> Curves:
    results = {side.name: side.result for side in compared.sides if side.result is not None}
    return Curves(results, compared.main_time)


def shown_pairs(compared: Compared, pairs: Sequence[PairwiseResult]) -> ShownPairs:
    return ShownPairs(pairs, [compared.shown_rows(pair) for pair in pairs])
