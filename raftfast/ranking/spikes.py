"""Lengthens fitted timeouts until they also meet the limit with the latency spikes.

A fit uses only the estimate of the rate, because a confirming run for each of its factors would
take too long. The elections from spikes become rare so quickly that a few coarse steps suffice.
"""

import math

from raftfast.runs.long_run.evidence import Effort
from raftfast.runs.long_run.hazards import SPIKES, missed_causes
from raftfast.runs.long_run.judge import ClusterJudge
from raftfast.scenarios.scenario import Scenario
from .bracket import Bracket
from .fit import SCALE, Fitted, highest_scale

SHARE = 1 / 4
"""The fraction of a command's budget for each confirming run. It is the same for any number of
strategies, so that a strategy's timeouts do not depend on its rivals."""
_STEP = 1.4
_RESOLUTION = 1.1


def outlast_spikes(
    scenario: Scenario, fitted: Fitted, limit: float, crashes: float, size: int
) -> Fitted:
    """Return `fitted`, unless a confirming run finds that its factor is too small."""

    def judge_at(scale: float) -> ClusterJudge:
        return ClusterJudge(scenario.replace(**{SCALE: scale}), crashes)

    if fitted.problem:
        return fitted
    first = judge_at(fitted.saved_scale)
    if SPIKES not in missed_causes(first.cluster):
        return fitted
    evidence = first.measure(Effort.SETTLED, limit, share=SHARE).required()
    if not (evidence.run and evidence.run.elections):
        return fitted._replace(open_run=evidence.open_run)

    timeouts = scenario.timeouts
    highest = highest_scale(scenario, fitted.scale, fitted.detections_ms[0])
    bracket = Bracket(timeouts.tick_ms / timeouts.election_ms[0], highest, low=fitted.saved_scale)
    passing = first
    if evidence.meets(limit):
        bracket.high = bracket.low
    while bracket.high > _RESOLUTION * bracket.low:
        scale = bracket.rounded(min(_STEP * bracket.low, math.sqrt(bracket.low * bracket.high)))
        if not bracket.low < scale < bracket.high or scale > highest:
            break
        judge = judge_at(scale)
        evidence = judge.measure(Effort.SETTLED, limit, share=SHARE).required()
        if evidence.meets(limit):
            bracket.high = scale
            passing = judge
        else:
            bracket.low = scale
    if bracket.high == math.inf:
        problem = f"has too many needless elections at any factor up to {highest:g}"
        expectation = evidence.rate.added_to(fitted.expectation)
        return fitted._replace(expectation=expectation, problem=problem)

    evidence = passing.measure(Effort.SETTLED, limit, share=SHARE)  # The judge has kept its run.
    longer = Fitted.of(bracket.high, passing, size)
    expectation = evidence.rate.added_to(longer.expectation)
    return longer._replace(expectation=expectation, open_run=evidence.open_run)
