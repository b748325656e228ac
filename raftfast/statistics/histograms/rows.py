"""The names and order of the statistics in each row of a sweep's results."""

from collections.abc import Sequence

from raftfast.statistics import intervals, summary
from raftfast.statistics.uncensored import ENDS

METRICS = summary.METRICS

STORED_PERCENTILES = {**intervals.PERCENTILES, "p99.99": 0.9999}
"""The quantiles that a point reports for every metric. Unlike a run, a point also reports p99.99,
because a point may have many more trials."""

STATISTICS = ("count", "mean", "sd", "min", *STORED_PERCENTILES, "max", "restricted_mean")
"""The statistics of each metric. Each has one column in a row, such as "election_ms.p99"."""

SAMPLE_SIZES = frozenset(f"{metric}.count" for metric in METRICS)
"""The columns that count a metric's values. Unlike the other statistics, they are integers."""

RESTRICTED_MEAN = STATISTICS.index("restricted_mean")
"""The position of the restricted mean among a metric's statistics."""

STORED_RATES = (*summary.RATES, "availability")
"""The names of the rates. Each rate has three columns in a row: its value, such as
"rate.multi_term", and both ends of its interval."""

COUNTS = ("trials", "censored", "violations", "digest")
"""The columns of a row that come after the swept values and before the statistics."""


def statistics(metrics: Sequence[str] = METRICS) -> list[str]:
    suffixes = (*STATISTICS, *ENDS)
    names = [f"{metric}.{suffix}" for metric in metrics for suffix in suffixes]
    for rate in STORED_RATES:
        names += [f"rate.{rate}", f"rate.{rate}.low", f"rate.{rate}.high"]
    return names


def header(keys: Sequence[str], metrics: Sequence[str] = METRICS) -> list[str]:
    return ["point", *keys, *COUNTS, *statistics(metrics)]
