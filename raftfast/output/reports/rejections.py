"""Explains why a configuration of a sweep does not qualify."""

from __future__ import annotations

import math

import numpy as np

from ..._util.wording import amount, number
from ...sweeps.analysis.cells import NEEDLESS, State, is_from_stalls
from ...sweeps.analysis.limits import Limit
from ...sweeps.analysis.stability import Instability
from .configuration_names import ConfigurationNames, constrained_value_text, percent, quantity
from .plain_runs import run_phrase

WHY_UNKNOWN = {
    State.CENSORED: "too many trials reached the time limit",
    State.UNMEASURED: "the trials cannot measure the {}",
    State.UNFINISHED: "a point is not finished",
    State.FAILED: "a point has failed",
    State.EXCLUDED: "a combination is invalid or was not tried",
}


def rejection(names: ConfigurationNames, row: int) -> str:
    """Return a clause such as "it cannot keep a leader at latency_ms = 300"."""
    recommendation = names.recommendation
    if not recommendation.is_safe[row]:
        return "a trial violated safety"
    states = recommendation.states[row]
    if (states == State.CENSORED).any():
        column = int(np.where(states == State.CENSORED, recommendation.censored[row], -1).argmax())
        fraction = number(100 * recommendation.censored[row, column])
        return f"{fraction} % of its trials reach the time limit{names.within(column)}"
    if (states != State.KNOWN).any():
        column = int(states.argmax())
        why = WHY_UNKNOWN[State(states[column])].format(quantity(recommendation.by))
        return f"it has no result{names.within(column)}, because {why}"
    missed = [limit for limit in recommendation.limits if not limit.is_met[row].all()]
    if missed:
        return _missed_constraint(
            names, row, max(missed, key=lambda limit: limit.excess[row].max())
        )
    return _screening_failure(names, row)


def _screening_failure(names: ConfigurationNames, row: int) -> str:
    recommendation = names.recommendation
    if row in recommendation.unstable:
        return _instability(names, recommendation.unstable[row])
    if found := recommendation.problems.disqualification(row):
        return names.located(found, found.problem.brief or found.problem.clause)
    return f"its {quantity(recommendation.by)} is unknown"


def _missed_constraint(names: ConfigurationNames, row: int, limit: Limit) -> str:
    column = limit.worst(row)
    value = limit.estimates.value[row, column]
    name = limit.constraint.column
    is_same_for_all = names.are_faults and is_from_stalls(name)
    within = "" if is_same_for_all else names.within(column)
    if math.isnan(value):
        return f"its {quantity(name)} is unknown{within}"
    if name == NEEDLESS:
        count = amount(value) if value >= 1000 else constrained_value_text(value, limit)
        return f"it causes {count} needless elections a month{within}"
    return f"its {quantity(name)} is {constrained_value_text(value, limit)}{within}"


def _instability(names: ConfigurationNames, flaw: Instability) -> str:
    stability = flaw.stability
    within = names.within(flaw.condition)
    if stability.error:
        return f"its stability check failed{within} ({stability.error})"
    if math.isinf(stability.needless_per_month):
        return f"it cannot keep a leader{within}"
    if not stability.replaces_leader:
        return (
            f"it finds no lasting leader after {percent(stability.leaderless)} of crashes{within}"
        )
    rounded = float(f"{stability.needless_per_month:.2g}")
    count = amount(rounded)
    if rounded == 1:  # Add digits, because two would hide that the rate exceeds 1.
        count = f"{stability.needless_per_month:.3f}"
    cause = "assuming one missed heartbeat a day"
    if flaw.run:
        cause = f"{flaw.run.elections:,} in {run_phrase(flaw.run)}"
    elif stability.counts_writes:
        cause = "counting your slow disk writes and one missed heartbeat a day"
    return f"it causes about {count} needless elections a month{within} ({cause})"
