"""Corrects the statistics of censored points in a temporary copy of an old results file.

Releases before 0.7.0 took some values of censored trials as exact, and 0.7.0 did so for rates.
Their rows are computed again from the histograms.
"""

import re

import numpy as np

from raftfast.statistics.censoring import OPEN_RATES
from raftfast.statistics.histograms.histograms import to_block
from raftfast.statistics.rates import bounds_behind
from raftfast.sweeps.point_rows import block_rows
from raftfast.sweeps.storage.insertion import insert_results
from raftfast.sweeps.storage.sql_schema import as_stored
from raftfast.sweeps.storage.store import Store

_MIXING_RELEASES = re.compile(r"0\.(\d|1[0-8])\.")
"""Up to 0.18, a merged file has the version of the merge, but may hold rows of older releases."""
_INDICATORS = ("point", "censored", "trials", "election_ms.max", "election_ms.p99.9.low")
_RATE_ENDS = [f"rate.{name}.{end}" for name in OPEN_RATES for end in ("low", "high")]


def correct_rows(store: Store) -> None:
    """If some rows need a correction, let `store` read a corrected copy instead of its file."""
    if not _MIXING_RELEASES.match(store.meta.results_version()):
        return
    points = _points_to_correct(store)
    if not points:
        return
    spec = store.spec()
    store.file.switch_to_copy()
    with store.file.writing():
        for heads in [block.heads for block in store.blocks(points)]:
            wholes = list(store.wholes([head[0] for head in heads]))
            histograms = to_block([whole.histograms() for whole in wholes])
            scenarios = [spec.simulated(whole.point) for whole in wholes]
            rows = block_rows(histograms, [whole.blocks for whole in wholes], scenarios)
            insert_results(store.file.db, heads, as_stored(rows.statistics))


def _points_to_correct(store: Store) -> list[int]:
    columns = np.array(store.columns([*_INDICATORS, *_RATE_ENDS]), dtype=np.float64)
    points, censored, trials, max_ms, low_ms = columns[: len(_INDICATORS)]
    rate_ends = columns[len(_INDICATORS) :]
    # Such a row has a maximum or, if no trial ended, lacks the lower end of an interval.
    has_exact_times = ~np.isnan(max_ms) | np.isnan(low_ms)
    lower, upper = bounds_behind(rate_ends[::2], rate_ends[1::2], trials)
    has_exact_rates = (lower == upper).all(axis=0)
    is_wrong = (censored > 0) & (has_exact_times | has_exact_rates)
    return [int(point) for point in points[is_wrong]]
