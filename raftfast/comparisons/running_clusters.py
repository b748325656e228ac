"""Adds the running clusters of the compared scenarios to a comparison."""

import math
from collections.abc import Mapping
from contextlib import closing
from dataclasses import replace

from raftfast._util.progress import DetailedProgress
from raftfast._util.result_parts import parts_of
from raftfast._util.type_aliases import Progress
from raftfast.runs.long_run import precision as precisions
from raftfast.runs.long_run.cluster import RunningCluster
from raftfast.runs.long_run.events import (
    event_names,
    is_replaceable,
    survivable,
    unsurvivable_events,
)
from raftfast.runs.long_run.evidence import FlawReason
from raftfast.runs.long_run.faults import Faults
from raftfast.runs.long_run.limit import NEEDLESS_MAX, Excused
from raftfast.runs.long_run.own_faults import has_own_faults
from raftfast.runs.long_run.precision import EXACT, ROUGH_SIZE
from raftfast.scenarios.scenario import Scenario
from .parts import RunningSides
from .prices import measure_clusters, to_prices
from .result import Compared, ComparisonInterrupted, with_running

_NOT_FINISHED = "Some running clusters were not measured, because Ctrl-C was pressed."
_USUAL_TRIALS = 10_000
"""With this many trials, a running cluster has the same sample as in `run`."""
_FEW_TRIALS = 2000
"""Up to this many trials, a running cluster has one crash for each trial."""
_SIZE_FACTOR_MAX = 25


def sample_size(faults: Faults, trials: int) -> int:
    """Return the number of crashes of each side. A default sample grows with the trials."""
    if faults.is_requested:
        return precisions.DEFAULT.size
    crash_per_trial = min(trials, _FEW_TRIALS) / EXACT
    size_factor = min(max(crash_per_trial, trials / _USUAL_TRIALS), _SIZE_FACTOR_MAX)
    if faults.pauses is None:
        size_factor = max(size_factor, 1.0)  # Rare stalls need a whole sample.
    return max(round(size_factor * precisions.DEFAULT.size), ROUGH_SIZE)


def with_running_clusters(
    compared: Compared,
    scenarios: Mapping[str, Scenario],
    faults: Faults,
    jobs: int | None,
    progress: Progress | None,
) -> Compared:
    """Simulate each side with stalls and crashes. Ctrl-C keeps the sides that have finished."""
    if isinstance(progress, DetailedProgress):
        progress.begin("simulated crashes")
    else:
        progress = None  # A plain function counts only trials.
    finished: dict[str, RunningCluster] = {}
    measured = measure_clusters(
        scenarios, faults, sample_size(faults, compared.trials), jobs, progress
    )
    try:
        with closing(measured):
            for name, cluster in measured:
                finished[name] = cluster
    except KeyboardInterrupt:
        if finished:
            compared = with_running(compared, running_sides(scenarios, faults, finished))
        raise ComparisonInterrupted(compared) from None
    compared = with_running(compared, running_sides(scenarios, faults, finished))
    try:
        return excusing_unsurvivable(compared, scenarios, faults, jobs)
    except KeyboardInterrupt:
        raise ComparisonInterrupted(compared) from None


def excusing_unsurvivable(
    compared: Compared, scenarios: Mapping[str, Scenario], faults: Faults, jobs: int | None
) -> Compared:
    """Judge the sides without the faults that no timeout survives, if these leave none stable."""
    totals = {price.name: price.expectation.needless_per_month for price in compared.prices}
    if min(totals.values(), default=0) <= NEEDLESS_MAX:
        return compared
    longest_ms = max(scenario.timeouts.scaled_ms[1] for scenario in scenarios.values())
    events = [
        event
        for name in totals
        for event in unsurvivable_events(scenarios[name], longest_ms)
        if faults.pauses is None or not is_replaceable(event)
    ]
    if not events:
        return compared
    sides = {name: survivable(scenarios[name], longest_ms) for name in totals}
    size = sample_size(faults, compared.trials)
    clusters = dict(measure_clusters(sides, faults, size, jobs))
    counted = {price.name: price for price in to_prices({name: clusters[name] for name in sides})}
    rates = {name: price.expectation.needless_per_month for name, price in counted.items()}
    if min(rates.values(), default=math.inf) > NEEDLESS_MAX or rates.keys() != totals.keys():
        return compared
    calmest = min(rates, key=rates.__getitem__)
    prices = (replace(price, beaten_by=counted[price.name].beaten_by) for price in compared.prices)
    running = replace(
        parts_of(compared).running,
        prices=tuple(prices),
        excused=Excused(event_names(events), totals[calmest] - rates[calmest]),
        counted={name: price.expectation for name, price in counted.items()},
    )
    return with_running(compared, running)


def running_sides(
    scenarios: Mapping[str, Scenario], faults: Faults, finished: Mapping[str, RunningCluster]
) -> RunningSides:
    # The workers finish in any order, so restore the order of the sides.
    clusters = {name: finished[name] for name in scenarios if name in finished}
    reasons = {name: cluster.problem for name, cluster in clusters.items() if cluster.problem}
    reasons |= {name: _NOT_FINISHED for name in scenarios if name not in finished}
    stalling = [name for name in scenarios if has_own_faults(scenarios[name])]
    without_stalls = []
    unbeatable = []
    if faults.pauses is None and 0 < len(stalling) < len(scenarios):
        without_stalls = [name for name in scenarios if name not in stalling]
        unbeatable = stalling  # A side without stalls would beat them unfairly.
    unmeasurable = (
        name for name in clusters if clusters[name].evidence.reason == FlawReason.UNMEASURABLE
    )
    return RunningSides(
        prices=to_prices(clusters, unbeatable),
        faults=faults,
        trials_lead=not faults.leads,
        scenarios=scenarios,
        without_stalls=tuple(without_stalls),
        not_measured=reasons,
        unmeasurable=frozenset(unmeasurable),
    )
