"""Answers the open questions of a search. This is the only part of the search that simulates."""

import math
from collections.abc import Sequence

import numpy as np

from raftfast.runs.long_run.evidence import Evidence, Reason
from raftfast.runs.long_run.limit import NEEDLESS_MAX
from raftfast.sweeps.analysis.decision.problems import ConfigurationProblems
from raftfast.sweeps.analysis.decision.regret import Preference
from raftfast.sweeps.cluster_runs import Task, measuring
from raftfast.sweeps.point_judge import PointJudge, Stage
from .confirmation import conditions_to_confirm
from .knowledge import RATE, Knowledge
from .measurements import Measurements
from .questions import Need, Topic

_SIMULATED = Topic.CLUSTER, Topic.TRIALS, Topic.LEADER


def answer(
    needs: Sequence[Need],
    known: Knowledge,
    measurements: Measurements,
    problems: ConfigurationProblems,
) -> None:
    """Add the answers to what is `known`, in an order that does not depend on the workers."""
    needs = list(dict.fromkeys(needs))
    known.answers.update(need.kind for need in needs)
    for topic, row, *_ in needs:
        if topic == Topic.RULES:
            _apply_rules(known, problems, row)
        elif topic == Topic.MARGIN:
            known.preferences[row] = _preference(known, problems, measurements.judge, row)
        elif topic == Topic.HAZARDS:
            known.confirmations[row] = _confirmation(known, measurements.judge, row)

    simulated = [need for need in needs if need.topic in _SIMULATED]
    _measure_current_leases(simulated, known, measurements, problems)
    results = measurements.results([_task(known, need) for need in simulated])
    for need, result in zip(simulated, results, strict=True):
        cell = need.row, need.column
        if need.topic == Topic.CLUSTER:
            known.record(cell, need.stage, result)
        elif need.topic == Topic.TRIALS:
            assert known.setup.bounds is not None
            known.setup.bounds.sharpen(cell, need.stage, *result)
        else:
            known.probed.add(cell)
            if result:
                known.reject(cell, Evidence.of_flaw(Reason.DEPOSED, result))
    known.refresh_costs(list({need.row for need in simulated}))


def _task(known: Knowledge, need: Need) -> Task:
    point = int(known.setup.grid.points[need.row, need.column])
    if need.topic == Topic.TRIALS:
        return Task(PointJudge.further_trials, point, (known.setup.question.by, int(need.stage)))
    if need.topic == Topic.LEADER:
        return Task(PointJudge.leader_problem, point)
    longest_ms = known.setup.longest_ms
    if need.stage != Stage.CONFIRMED and longest_ms == math.inf:
        return measuring(point, need.stage)  # An export has the same task.
    is_limited = need.stage == Stage.CONFIRMED and known.needless_max < math.inf
    limit = known.needless_max if is_limited else NEEDLESS_MAX
    return measuring(point, need.stage, limit, longest_ms)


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
    return Preference(problems.margin_ms(row), label)


def _confirmation(known: Knowledge, judge: PointJudge, row: int) -> list[int]:
    if known.setup.needs_figures:  # The winner's rates are precise anyway.
        return []
    points = known.setup.grid.points[row].tolist()
    columns = [column for column in known.required_columns if known.is_usable[row, column]]
    clusters = {column: judge.cluster(points[column]) for column in columns}
    rates = dict(enumerate(np.nan_to_num(known.values[row, :, RATE]).tolist()))
    return conditions_to_confirm(clusters, rates)


def _measure_current_leases(
    needs: Sequence[Need],
    known: Knowledge,
    measurements: Measurements,
    problems: ConfigurationProblems,
) -> None:
    """The leases that the current configuration loses set the limit in each condition."""
    asked = dict.fromkeys(need.column for need in needs if need.topic == Topic.CLUSTER)
    has_leases = known.setup.has_leases
    columns = [one for one in asked if has_leases[one] and one not in known.current_leases]
    if not columns:
        return
    points = known.setup.grid.points[:, columns].max(axis=0).tolist()
    arguments = tuple(problems.safeguards.kept_keys), known.setup.longest_ms
    tasks = [Task(PointJudge.current_lost_leases, point, arguments) for point in points]
    known.current_leases.update(zip(columns, measurements.results(tasks), strict=True))
