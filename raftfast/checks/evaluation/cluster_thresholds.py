"""Applies thresholds to the failovers and the needless elections of a running cluster.

The trials are far too short for these figures. A baseline stores only their intervals, so two
measurements are compared as independent estimates.
"""

from collections.abc import Iterator
from dataclasses import replace

from raftfast.checks.baselines.record import Reference
from raftfast.checks.checklist import ChecklistEntry
from raftfast.checks.result import CheckResult, UncheckedReason
from raftfast.checks.thresholds import (
    BREACHED,
    CLUSTER_DEFAULTS,
    CLUSTER_METRICS,
    NEEDLESS,
    OK,
    UNCHECKED,
    Threshold,
    ThresholdEvidence,
)
from raftfast.comparisons.running_rows import Figure, change_interval
from raftfast.runs.long_run import evidence as evidences
from raftfast.runs.long_run.causes import find_causes
from raftfast.runs.long_run.faults import OWN
from raftfast.runs.long_run.limit import NEEDLESS_MAX
from raftfast.runs.long_run.precision import EXACT
from raftfast.runs.long_run.stalls import scenario_stall_rates
from raftfast.scenarios.scenario import Scenario
from .own_cluster import OTHER_FAULTS, OwnCluster, guarded_metrics

_UNDECIDED = "the running cluster has its own sample, so more trials would not settle it"


def cluster_thresholds(entry: ChecklistEntry, reference: Reference) -> list[Threshold]:
    """Return the user's thresholds on the running cluster, and the defaults that apply."""
    own = [threshold for threshold in entry.thresholds if threshold.metric in CLUSTER_METRICS]
    before = reference.record and reference.record.running
    if not before:
        return own
    # An edit that removes a strategy's memory can slow the failovers, too.
    defaults = _defaults(entry, before.guarded)
    # An edit must not pass only because neither of the two rates could be measured.
    compared = {*before.figures, NEEDLESS} if reference.has_edits else before.figures
    return own + [threshold for threshold in defaults if threshold.metric in compared]


def lacks_cluster(entry: ChecklistEntry, reference: Reference) -> bool:
    """Return whether an edit cannot be judged, because the baseline has no running cluster."""
    if reference.record is None or reference.record.running is not None:
        return False
    return reference.has_edits and bool(_defaults(entry))


def _defaults(entry: ChecklistEntry, earlier: tuple[str, ...] = ()) -> list[Threshold]:
    if entry.is_guard:
        return []
    guarded = {*guarded_metrics(entry.scenario), *earlier}
    guarded -= {*entry.off, *(threshold.metric for threshold in entry.thresholds)}
    return [threshold for threshold in CLUSTER_DEFAULTS if threshold.metric in guarded]


def cluster_results(
    entry: ChecklistEntry, reference: Reference, cluster: OwnCluster
) -> Iterator[CheckResult]:
    """Yield a result for each threshold. A gate needs proof to fail, so most are settled later."""
    stored = reference.record and reference.record.running
    scenario = reference.earlier or entry.scenario
    for threshold in cluster_thresholds(entry, reference):
        result = CheckResult(
            entry.name, threshold.metric, threshold, trials=EXACT, counted="crashes"
        )
        now = cluster.record.figures.get(threshold.metric)
        before = stored.figures.get(threshold.metric) if stored else None
        is_unmeasurable = cluster.evidence.reason == evidences.FlawReason.UNMEASURABLE
        if before is None and threshold not in entry.thresholds and not is_unmeasurable:
            continue  # A default has nothing to compare with.
        if threshold.is_relative and reference.record is None:
            words = "there is no baseline"
            yield replace(result, status=UNCHECKED, words=words, reason=UncheckedReason.NO_BASELINE)
        elif now is None:
            yield _without_figure(result, cluster.evidence.flaw, is_edited=reference.has_edits)
        elif not threshold.is_relative:
            yield _with_cause(_value(result, threshold, now), scenario)
        elif before is None:
            yield replace(
                result, status=UNCHECKED, words="the baseline has no value; save it again"
            )
        else:
            yield _with_cause(_change(result, threshold, before, now, cluster.evidence), scenario)


def _without_figure(
    result: CheckResult, flaw: evidences.Flaw | None, *, is_edited: bool
) -> CheckResult:
    if flaw is None:
        words = "no other server can replace the leader"
        return replace(result, status=UNCHECKED, words=words, reason=UncheckedReason.INAPPLICABLE)
    if flaw.reason == evidences.FlawReason.NO_LEADER:
        return replace(result, status=BREACHED, words=flaw.text)
    reason = UncheckedReason.INAPPLICABLE if flaw.text == OTHER_FAULTS else None
    if is_edited and flaw.reason == evidences.FlawReason.UNMEASURABLE:
        reason = UncheckedReason.UNMEASURED_EDIT
    return replace(result, status=UNCHECKED, words=flaw.text, reason=reason)


def _value(result: CheckResult, threshold: Threshold, now: Figure) -> CheckResult:
    value, low, high = now
    evidence = ThresholdEvidence(value, (low, high), threshold.low, threshold.high)
    return replace(result, value=value, ends=(low, high), evidence=evidence, words=_UNDECIDED)


def _change(
    result: CheckResult,
    threshold: Threshold,
    before: Figure,
    now: Figure,
    measured: evidences.Evidence,
) -> CheckResult:
    reference, value = before[0], now[0]
    result = replace(result, reference=reference, value=value)
    low, high = threshold.bounds(reference)
    if now == before:  # The same seed has repeated the baseline's measurement.
        evidence = ThresholdEvidence(0.0, (0.0, 0.0), low, high, exact=True)
        return replace(result, ends=evidence.ends, evidence=evidence)

    # A bound in per cent is a multiple of the baseline's value, and so shares its uncertainty.
    weight = 1 + max(threshold.high or 0, 0) if threshold.of == "ratio" else 1
    evidence = ThresholdEvidence(value - reference, change_interval(before, now, weight), low, high)
    result = replace(result, ends=change_interval(before, now), evidence=evidence, words=_UNDECIDED)
    if threshold.harmless is None:
        return result
    if measured.rate.high <= threshold.harmless:
        return replace(result, status=OK, words="")
    beyond_harmless = ThresholdEvidence(value, now[1:], None, threshold.harmless)
    p = max(evidence.p_of_interval(), beyond_harmless.p_of_interval())
    return replace(result, evidence=replace(evidence, p=p))


def _with_cause(result: CheckResult, scenario: Scenario) -> CheckResult:
    """Name what causes the needless elections, if their rate may breach its threshold."""
    estimate, bound = result.evidence.estimate, result.evidence.high
    if result.metric != NEEDLESS or result.status or estimate is None or bound is None:
        return result
    if estimate <= bound or result.value is None:
        return result
    limit = NEEDLESS_MAX if result.reference is not None else bound
    cluster = OWN.cluster(scenario)
    causes = find_causes(cluster, scenario_stall_rates(cluster), result.value, limit)
    return replace(result, _cause=causes.clause())
