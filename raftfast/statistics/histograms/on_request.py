"""Computes any metric from stored histograms, also one that no summary holds."""

from __future__ import annotations

from ..censoring import StopRule
from ..estimate import Estimate, share
from ..metric import Metric
from .histograms import Histograms


def estimate(metric: Metric, histograms: Histograms, stop: StopRule) -> Estimate:
    """Return a statistic of a measurement, or a share of wins. Large values are within 0.05 %."""
    if metric.winner is not None:
        return _share_of_wins(metric.winner, histograms)
    return histograms.observed(metric.column, stop).estimate(metric)


def _share_of_wins(server: int, histograms: Histograms) -> Estimate:
    """Return the share of the trials that a server won. The initial leader has won nothing."""

    def trials_with(column: str, value: int) -> int:
        return int(sum(x.counts[x.bins == value + 1].sum() for x in histograms.both(column)))

    trials = histograms.trials
    if trials_with("election_ms", 0) < trials:
        return share(trials_with("leader", server), trials)
    with_winner = sum(series.size for series in histograms.both("last_winner"))
    if with_winner + trials_with("leader_changes", 0) < trials:
        return Estimate(None)  # Releases before 0.6.0 did not record the winners.
    return share(trials_with("last_winner", server), trials)
