"""Compares the winner of a sweep with the setting that the user has today."""

import math

import numpy as np

from raftfast.comparisons.verdicts import percent, times_as
from raftfast.output.reports.rates import rate_text, rates_instead
from raftfast.runs.long_run.limit import RARE_RATE
from raftfast.sweeps.analysis.decision.cells import is_from_stalls, is_time
from raftfast.sweeps.analysis.decision.regret import BAND
from raftfast.sweeps.analysis.findings import MetricValues, StabilityFindings, StallFindings
from raftfast.sweeps.analysis.needless_limit import NEEDLESS
from raftfast.sweeps.analysis.recommendation import RejectionReason
from .configuration_names import ConfigurationNames, format_value
from .rejections import rejection


def against_current(names: ConfigurationNames) -> list[str]:
    """Say what a change to the winner gains and costs, in the worst condition of each."""
    recommendation = names.recommendation
    winner, current = recommendation.winner, recommendation.current
    if winner is None or current is None:
        return []
    name = f"current {names.label(current)}"
    regrets = recommendation.regret(current), recommendation.regret(winner)
    is_as_good = current in recommendation.decision.tied or _is_close(recommendation.by, *regrets)
    if recommendation.qualifies(current) and is_as_good:
        return [f"Your {name} is as good."]
    values, stalls = recommendation.values, recommendation.stalls
    change = _change(values, stalls, current, winner)
    rates = (
        "" if values.by == NEEDLESS else _rates(stalls, recommendation.stability, current, winner)
    )
    reason = recommendation.reason(current)
    sentence = f"That is {change} your {name}{rates}" if change else ""
    if reason is None or (sentence and rates and reason == RejectionReason.UNSTABLE):
        return [f"{sentence}."] if sentence else []
    why = f"does not qualify, because {rejection(names, current).clause}"
    return [f"{sentence}, which {why}." if sentence and not rates else f"Your {name} {why}."]


def _is_close(by: str, regret: float, winner_regret: float) -> bool:
    return is_time(by) and 1 + regret <= (1 + BAND) * (1 + winner_regret)


def _change(values: MetricValues, stalls: StallFindings, current: int, winner: int) -> str:
    """Return the words between "That is" and the current setting, or "" for lack of a figure."""
    cells = [(row, values.worst_condition(row)) for row in (current, winner)]
    old, new = (values.estimates.value[cell] for cell in cells)
    is_rough = is_from_stalls(values.by) and any(stalls.is_rough[cell] for cell in cells)
    if math.isnan(old) or is_rough:
        return ""
    if not (is_time(values.by) and old):
        return f"a change from {format_value(old, values.by)} with"
    if abs(new - old) <= BAND * old:
        return "about the same as with"
    if new >= 2 * old:
        return f"{times_as(new / old)} long as with"
    return f"{percent(abs(new / old - 1))} {'less' if new < old else 'more'} than with"


def _highest_rate(stalls: StallFindings, stability: StabilityFindings, row: int) -> float:
    """Return a row's highest precise rate, or nan. A small sample suffices for "hardly any"."""
    rates = stalls.figures[NEEDLESS].value[row]
    failure = stability.unstable.get(row)
    if failure and not math.isfinite(failure.evidence.rate.high):
        return math.nan
    if stalls.highest_rates[row] < RARE_RATE:
        return 0.0
    return float(np.fmax.reduce(rates, where=stalls.is_precise[row], initial=math.nan))


def _rates(stalls: StallFindings, stability: StabilityFindings, current: int, winner: int) -> str:
    old, new = (_highest_rate(stalls, stability, row) for row in (current, winner))
    if math.isnan(old + new) or max(old, new) < RARE_RATE:
        return ""
    if new < RARE_RATE:
        return f", which has {rate_text(old, 'needless election')}"
    return f", at {rates_instead(new, old, 'needless election')}"
