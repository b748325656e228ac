"""The summary of a run from whole columns: slow, but plain enough to check the fast ones by."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import numpy as np

from raftfast._util.array_types import Floats
from raftfast.statistics.columns import FINAL, FINAL_IF_LASTING, TIMES, event_size
from raftfast.statistics.summary import METRICS, RATES, rate, summarise


def plain_summary(
    columns: Mapping[str, Floats], *, limit_ms: float, outage_ms: float | None = None
) -> tuple[dict[str, Any], dict[str, Any]]:
    """The "metrics" and the "rates" of `run --format json`.

    columns: all of COLUMNS, float64 by trial, nan for no value, times in milliseconds, booleans as
    0 or 1. limit_ms: when trials were censored; it applies to times only. outage_ms: None
    unless trials end after a fixed duration; then the length of an outage to assume if none was
    seen. Columns that are final (FINAL, FINAL_IF_LASTING) are not censored where they have a value.
    Rates are over all trials.
    """
    censored = columns["censored"] != 0
    final = FINAL if outage_ms is None else FINAL_IF_LASTING
    metrics = {
        name: summarise(
            columns[name],
            ~(censored & np.isnan(columns[name])) if name in final else ~censored,
            limit=limit_ms if name in TIMES else None,
            event=event_size(name, outage_ms),
        )
        for name in METRICS
    }
    if censored.any():
        # Without censored values the restricted mean is the mean.
        for entry in metrics.values():
            entry.setdefault("restricted_mean", entry["mean"])
    hits = {name: int(np.sum(columns[column] > most)) for name, (column, most) in RATES.items()}
    return metrics, {name: rate(count, censored.size) for name, count in hits.items()}
