"""Fails a scenario whose leader does not last, which its election times cannot show."""

from raftfast.checks.baselines.record import Reference
from raftfast.checks.result import CheckResult
from raftfast.checks.thresholds import BREACHED, UNCHECKED, Threshold
from raftfast.comparisons.elections import CENSORED
from raftfast.runs.leader_problems import COLLAPSE
from raftfast.scenarios.diagnostics.lost_majority import loses_majority
from .fallback_checks import OUTAGE_METRICS
from .outcomes import CheckedScenario

_LASTING = Threshold("unavailable_ms.mean", "(for every check)", of="value")
_WORDS = 'the leader does not last, which is allowed only if this metric is "off"'


def lost_leader_breach(checked: CheckedScenario, reference: Reference) -> CheckResult | None:
    if not checked.record.leader_problem or checked.breaches:
        return None
    if _was_known(checked.record.leader_problem, reference) or _is_allowed(checked):
        return None
    if loses_majority(checked.entry.scenario):
        return None
    return CheckResult(
        checked.name, _LASTING.metric, _LASTING, BREACHED, words=_WORDS, is_stand_in=True
    )


def is_accepted(checked: CheckedScenario) -> bool:
    """Return whether the user saved the baseline although its leader did not last either.

    A different finding in the baseline suffices only if it is a collapse, or if an outage metric is
    turned off.
    """
    if checked.reference is None or not checked.reference.leader_problem:
        return False
    if checked.reference.leader_problem in (checked.record.leader_problem, COLLAPSE):
        return True
    return any(metric.startswith(OUTAGE_METRICS) for metric in checked.entry.off)


def _was_known(problem: str, reference: Reference) -> bool:
    if reference.record is None:
        return False
    if reference.record.leader_problem is not None:
        return reference.record.leader_problem in (problem, COLLAPSE)
    return not reference.has_edits


def _is_allowed(checked: CheckedScenario) -> bool:
    """Return whether the user has turned the outages off, or has set a limit that they meet."""
    record = checked.record
    allowing = list(checked.entry.off)
    for result in checked.results:
        if result.threshold is None or result.is_stand_in:
            continue
        is_absolute = not result.threshold.is_relative
        shows_outages = is_absolute and record.stop.lasting_ms is not None
        shows_failures = (
            result.metric == CENSORED and result.status != UNCHECKED and record.censored
        )
        if shows_outages or shows_failures:
            allowing.append(result.metric)
    return any(metric.startswith((*OUTAGE_METRICS, CENSORED)) for metric in allowing)
