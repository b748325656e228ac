"""Answers the open questions of a search, by simulating or by applying the rules."""

import math
from collections.abc import Iterator, Sequence

import numpy as np

from raftfast.runs.long_run.evidence import Effort, Evidence, FlawReason
from raftfast.runs.long_run.limit import NEEDLESS_MAX
from raftfast.sweeps.analysis.decision.problems import ConfigurationProblems
from raftfast.sweeps.analysis.decision.regret import Preference
from raftfast.sweeps.cluster_runs import Task, measuring
from raftfast.sweeps.measurements import Measurements
from raftfast.sweeps.point_judge import PointJudge
from .confirmation import conditions_to_confirm
from .knowledge import Knowledge
from .steps import Need, NeedTopic, cell_needs

_SIMULATED = NeedTopic.CLUSTER, NeedTopic.TRIALS, NeedTopic.LEADER_LASTS


def answer(
    needs: Sequence[Need],
    known: Knowledge,
    measurements: Measurements,
    problems: ConfigurationProblems,
) -> None:
    """Add the answers to what is `known`, in an order that does not depend on the workers."""
    needs = list(dict.fromkeys(_in_all_groups(needs, known)))
    known.answers.update(need.kind for need in needs)
    for topic, row, *_ in needs:
        if topic == NeedTopic.RULES:
            _apply_rules(known, problems, row)
        elif topic == NeedTopic.MARGIN:
            known.rules.preferences[row] = _preference(known, problems, measurements.judge, row)
        elif topic == NeedTopic.HAZARDS:
            known.samples.to_settle[row] = _columns_to_settle(known, measurements.judge, row)

    simulated = [need for need in needs if need.topic in _SIMULATED]
    _measure_current_leases(simulated, known, measurements, problems)
    results = measurements.results([_task(known, need) for need in simulated])
    for need, result in zip(simulated, results, strict=True):
        cell = need.row, need.column
        if need.topic == NeedTopic.CLUSTER:
            known.record(cell, need.effort, result)
        elif need.topic == NeedTopic.TRIALS:
            assert known.hopes.bounds is not None
            known.hopes.bounds.sharpen(cell, need.effort, *result)
        else:
            known.samples.probed.add(cell)
            if result:
                known.reject(cell, Evidence.of_flaw(FlawReason.DEPOSED, result))
    known.hopes.refresh(list({need.row for need in simulated}))


def _in_all_groups(needs: Sequence[Need], known: Knowledge) -> Iterator[Need]:
    """All numbers of groups have the same needless elections, so they need the same sample."""
    for need in needs:
        yield need
        if need.topic == NeedTopic.CLUSTER and need.effort == Effort.PRECISE:
            for column in known.setup.clusters.alike.get(need.column, ()):
                yield from cell_needs(known, need.row, [column], Effort.PRECISE)


def _task(known: Knowledge, need: Need) -> Task:
    point = int(known.setup.grid.points[need.row, need.column])
    if need.topic == NeedTopic.TRIALS:
        return Task(PointJudge.further_trials, point, (known.setup.question.by, int(need.effort)))
    if need.topic == NeedTopic.LEADER_LASTS:
        return Task(PointJudge.leader_problem, point)
    longest_ms = known.setup.excused_above_ms
    if need.effort != Effort.SETTLED and longest_ms == math.inf:
        return measuring(point, need.effort)  # An export has the same task.
    is_limited = need.effort == Effort.SETTLED and known.constraints.needless_max < math.inf
    limit = known.constraints.needless_max if is_limited else NEEDLESS_MAX
    return measuring(point, need.effort, limit, longest_ms)


def _apply_rules(known: Knowledge, problems: ConfigurationProblems, row: int) -> None:
    known.rules.judged.add(row)
    if problems.is_less_safe(row):
        known.rules.less_safe.append(row)
    elif problems.disqualification(row):
        known.rules.refused.append(row)


def _preference(
    known: Knowledge, problems: ConfigurationProblems, judge: PointJudge, row: int
) -> Preference:
    # The label must not depend on the order of the swept values.
    values = judge.spec.effective_values(int(known.setup.grid.points[row].max()))
    label = [repr(values[key]) for key in sorted(known.setup.question.choices)]
    return Preference(problems.margin_ms(row), label, int(known.setup.kept[row]))


def _columns_to_settle(known: Knowledge, judge: PointJudge, row: int) -> list[int]:
    if known.setup.needs_figures:  # The winner's rates are precise anyway.
        return []
    points = known.setup.grid.points[row].tolist()
    columns = [column for column in known.required_columns if known.setup.is_usable[row, column]]
    clusters = {column: judge.cluster(points[column]) for column in columns}
    rates = dict(enumerate(np.nan_to_num(known.samples.rates[row]).tolist()))
    return conditions_to_confirm(clusters, rates)


def _measure_current_leases(
    needs: Sequence[Need],
    known: Knowledge,
    measurements: Measurements,
    problems: ConfigurationProblems,
) -> None:
    """The leases that the current configuration loses set the limit in each condition."""
    asked = dict.fromkeys(need.column for need in needs if need.topic == NeedTopic.CLUSTER)
    has_leases = known.setup.has_leases
    columns = [one for one in asked if has_leases[one] and one not in known.leases.current]
    if not columns:
        return
    points = known.setup.grid.points[:, columns].max(axis=0).tolist()
    arguments = tuple(problems.safeguards.kept_keys), known.setup.excused_above_ms
    tasks = [Task(PointJudge.current_lost_leases, point, arguments) for point in points]
    known.leases.current.update(zip(columns, measurements.results(tasks), strict=True))
