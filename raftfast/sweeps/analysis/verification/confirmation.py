"""Chooses the conditions in which a configuration's rate is settled as in every other command.

A *hazard* nearly causes an election at least once a month. The hazards are latency spikes, slow
writes and series of lost heartbeats. The smallest sample simulates too few of them.
"""

from collections.abc import Mapping
from itertools import chain

from raftfast.runs.long_run.hazards import Hazards, find_hazards
from raftfast.runs.long_run.stalls import has_slow_writes
from raftfast.scenarios.scenario import Scenario

_HARSHEST_MAX = 4


def conditions_to_confirm(
    clusters: Mapping[int, Scenario], rates: Mapping[int, float]
) -> list[int]:
    """`clusters` and the estimated `rates` are those of one configuration, by their column."""
    hazards = {column: find_hazards(cluster) for column, cluster in clusters.items()}
    writing = (column for column, cluster in clusters.items() if has_slow_writes(cluster))
    return list(dict.fromkeys([*harshest_conditions(hazards, rates), *writing]))


def harshest_conditions(
    hazards: Mapping[int, Hazards], estimates: Mapping[int, float]
) -> list[int]:
    """Choose a few of the conditions that have a hazard.

    There is a ranking by each hazard, and one by the estimated rate of needless elections. The
    worst condition of each is chosen first, then the second worst, and so on.
    """
    exposed = [column for column, found in hazards.items() if any(found)]
    measures = (
        {column: hazards[column].writes for column in exposed},
        {column: hazards[column].loss for column in exposed},
        {column: hazards[column].spikes for column in exposed},
        {column: estimates.get(column, 0.0) for column in exposed},
    )
    rankings = [
        sorted(rates, key=rates.__getitem__, reverse=True)
        for rates in measures
        if any(rates.values())
    ]
    in_turn = chain.from_iterable(zip(*rankings, strict=True))
    return list(dict.fromkeys(in_turn))[:_HARSHEST_MAX]
