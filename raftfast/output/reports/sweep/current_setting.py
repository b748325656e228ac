"""Compares the winner of a sweep with the setting that the user has today."""

import math

from raftfast.comparisons.verdicts import percent, times_as
from raftfast.output.reports.rates import rate_text, rates_instead
from raftfast.runs.long_run.limit import RARE_RATE
from raftfast.statistics.metric import RATE
from raftfast.sweeps.analysis.decision.cells import is_time
from raftfast.sweeps.analysis.decision.regret import BAND
from raftfast.sweeps.analysis.recommendation import Reason, SweepRecommendation
from .configuration_names import ConfigurationNames, format_value
from .rejections import rejection


def against_current(names: ConfigurationNames) -> list[str]:
    """Say what a change to the winner gains and costs, in the worst condition of each."""
    recommendation = names.recommendation
    winner, current = recommendation.winner, recommendation.current
    if winner is None or current is None:
        return []
    name = f"current {names.label(current)}"
    if recommendation.qualifies(current) and _is_as_good(recommendation, current, winner):
        return [f"Your {name} is as good."]
    change = _change(recommendation, current, winner)
    rates = "" if recommendation.by == RATE else _rates(recommendation, current, winner)
    reason = recommendation.reason(current)
    sentence = f"That is {change} your {name}{rates}" if change else ""
    if reason is None or (sentence and rates and reason == Reason.UNSTABLE):
        return [f"{sentence}."] if sentence else []
    why = f"does not qualify, because {rejection(names, current).clause}"
    return [f"{sentence}, which {why}." if sentence and not rates else f"Your {name} {why}."]


def _is_as_good(recommendation: SweepRecommendation, current: int, winner: int) -> bool:
    is_close = is_time(recommendation.by) and (
        1 + recommendation.regret(current) <= (1 + BAND) * (1 + recommendation.regret(winner))
    )
    return is_close or current in recommendation.decision.tied


def _change(recommendation: SweepRecommendation, current: int, winner: int) -> str:
    """Return the words between "That is" and the current setting, or "" if it has no result."""
    values = recommendation.estimates.value
    old, new = (values[row, recommendation.worst_condition(row)] for row in (current, winner))
    if math.isnan(old):
        return ""
    if not (is_time(recommendation.by) and old):
        return f"a change from {format_value(old, recommendation.by)} with"
    if abs(new - old) <= BAND * old:
        return "about the same as with"
    about = "roughly " if recommendation.is_rough[current].any() else ""
    if new >= 2 * old:
        return f"{about}{times_as(new / old)} long as with"
    return f"{about}{percent(abs(new / old - 1))} {'less' if new < old else 'more'} than with"


def _rates(recommendation: SweepRecommendation, current: int, winner: int) -> str:
    old, new = (float(recommendation.highest_rates[row]) for row in (current, winner))
    failure = recommendation.unstable.get(current)
    is_known = math.isfinite(old + new) and not (failure and failure.has_stopped_early)
    if not is_known or max(old, new) < RARE_RATE:
        return ""
    if new < RARE_RATE:
        return f", which has {rate_text(old, 'needless election')}"
    return f", at {rates_instead(new, old, 'needless election')}"
