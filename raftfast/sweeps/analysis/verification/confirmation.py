"""Chooses the conditions in which a configuration's rate is settled as in every other command.

A *hazard* nearly causes an election at least once a month. The hazards are latency spikes, slow
writes and series of lost heartbeats.
"""

from collections.abc import Mapping
from itertools import chain
from typing import NamedTuple

from raftfast.runs.long_run.hazards import Hazards, find_hazards, missed_causes
from raftfast.runs.long_run.stalls import has_slow_writes
from raftfast.scenarios.scenario import Scenario

_SHARING_MAX = 4
"""Up to this many confirming runs of a configuration share one budget of simulated events."""
_SHARE_AFTER_FAILURES = 4.0
"""This many budgets simulate a few weeks of etcd with spikes, and take about ten seconds."""


class Confirmation(NamedTuple):
    """The columns of some conditions, and each confirming run's share of the budget."""

    columns: list[int]
    share: float


def plan_confirmation(
    clusters: Mapping[int, Scenario], rates: Mapping[int, float], *, are_rates_precise: bool
) -> Confirmation:
    """`clusters` and the estimated `rates` are those of one configuration, by their column."""
    hazards = {column: find_hazards(cluster) for column, cluster in clusters.items()}
    spiky = [column for column in clusters if hazards[column].spikes]
    columns = list(dict.fromkeys([*harshest_conditions(hazards, rates), *spiky]))
    with_run = [column for column in columns if missed_causes(clusters[column])]
    share = 1 / min(max(len(with_run), 1), _SHARING_MAX)
    if are_rates_precise:  # They lack only what a confirming run adds.
        return Confirmation(with_run, share)
    # The smallest sample simulates too few of the many slow writes.
    writing = (column for column, cluster in clusters.items() if has_slow_writes(cluster))
    return Confirmation(list(dict.fromkeys([*columns, *writing])), share)


def longer_share(share: float, *, has_failures: bool) -> float | None:
    """Return the budget for repeating a winner's run that has ended early, or None.

    The winner gets the whole budget, as in `run`. It gets more if the condition `has_failures` of
    other configurations, which show that its spikes really cause elections.
    """
    if share < 1:
        return 1.0
    if has_failures and share < _SHARE_AFTER_FAILURES:
        return _SHARE_AFTER_FAILURES
    return None


def harshest_conditions(
    hazards: Mapping[int, Hazards], estimates: Mapping[int, float]
) -> list[int]:
    """Choose a few of the conditions in which slow writes or lost heartbeats are a hazard.

    There are three rankings: by slow writes, by loss, and by the estimated rate of needless
    elections. The worst condition of each is chosen first, then the second worst, and so on.
    """
    exposed = [column for column, found in hazards.items() if found.writes or found.loss]
    measures = (
        {column: hazards[column].writes for column in exposed},
        {column: hazards[column].loss for column in exposed},
        {column: estimates.get(column, 0.0) for column in exposed},
    )
    rankings = [
        sorted(rates, key=rates.__getitem__, reverse=True)
        for rates in measures
        if any(rates.values())
    ]
    in_turn = chain.from_iterable(zip(*rankings, strict=True))
    return list(dict.fromkeys(in_turn))[:_SHARING_MAX]
