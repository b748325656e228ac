"""Quantiles, means and rates of samples, with their confidence intervals and differences.

Each kind of sample has one purpose:

- `columns.Columns` stores the measurements of a run, trial by trial.
- `summary.Ordered` is one sorted sample. Its summary is exact.
- `observed.Observed` adds the bounds of censored values, as `censoring.censoring` decides them.
- `censored.Tallies` are many sorted samples at once, for the same estimates in a sweep.
- `histograms.Histograms` is what sweeps and baselines store: a `BinnedSeries` for each column.
- `quantiles.Sample` keeps the order of the trials, because a difference needs their pairs.

In `comparisons/`, `Trials` (simulated) and `Elections` (measured) are the sides of a comparison,
and `SideColumn` is one measurement of a side. `metric.Metric` parses a metric's name.
"""
