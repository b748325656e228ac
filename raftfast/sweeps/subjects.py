"""Chooses the points of a sweep to assess, because assessing all of them could take minutes.

A *point* is the number of one scenario of the sweep. To *assess* a scenario is to apply rules that
look for problems in it. A *subject* is the scenario with the options for these rules:

- `claim` is what the report covers: only the trials, also whether a leader lasts, or also outages.
- `depth` is whether the rules may read only the keys, read the trials too, or simulate briefly.
- `draws` is whether the rules may call the strategy to draw some timeouts.
"""

import random
from collections.abc import Callable, Collection, Iterable
from contextlib import suppress
from functools import partial

from raftfast.errors import InputError, RaftfastError
from raftfast.runs.problem_rules import Claim, Depth, Subject
from raftfast.runs.problems import warn_before_trials
from raftfast.runs.repeatable import warn_if_unrepeatable
from raftfast.scenarios.systems.caveats import tick_caveats
from raftfast.statistics.histograms.histograms import Histograms
from .part import Part
from .specs.spec import Spec

_POINTS_PER_TABLE_MAX = 20
_SAMPLE_SIZE = 50

_FinishedTrials = Callable[[int], Part | None]


def point_subject(spec: Spec, point: int, claim: Claim = "trials") -> Subject:
    # Most rules read only the tables in `spec.simulated`, so load the whole scenario on demand.
    load = partial(spec.scenario, point)
    system = spec._real_system(point)  # The system that the preset models, such as etcd.
    return Subject(
        spec.simulated(point), system, load=load, claim=claim, draws=False, is_point=True
    )


def point_subjects(
    spec: Spec,
    points: Iterable[int],
    claim: Claim = "trials",
    finished_trials: _FinishedTrials | None = None,
    depth: Depth = Depth.TRIALS,
    *,
    drawing_timeouts: Collection[int] = (),
) -> dict[str, Subject]:
    subjects = {}
    for point in sorted(set(points)):
        try:
            subject = point_subject(spec, point, claim)
        except InputError:  # An invalid point of a large sweep has no results anyway.
            continue
        subject.draws = point in drawing_timeouts
        if finished_trials is not None:
            subject.depth = depth
            subject.read_trials = partial(_stored_trials, finished_trials, point)
        subjects[f"point {point}"] = subject
    return subjects


def _stored_trials(finished_trials: _FinishedTrials, point: int) -> Histograms | None:
    with suppress(RaftfastError):  # The results file may be closed by the time a report prints.
        trials = finished_trials(point)
        return None if trials is None else trials.histograms()
    return None


def first_rounded(spec: Spec) -> list[int]:
    """Return the first point whose heartbeat interval is rounded, if any."""
    if "timeouts.heartbeat_ms" not in spec.keys:
        return []
    # Look for ticks first, because reading all timeouts would take seconds in a large sweep.
    tick_points = spec.distinct_points("timeouts.tick_ms")
    if not any(spec.table("timeouts", point).tick_ms for point in tick_points):
        return []
    for point in spec.distinct_points("timeouts"):
        if any(tick_caveats(spec.table("timeouts", point), {})):
            return [point]
    return []


def distinct_points(spec: Spec) -> list[int]:
    # If the heartbeat interval is swept, include a point at which it is rounded to ticks, if any.
    points = {0, spec.size - 1, *first_rounded(spec)}
    for table in ("cluster", "scenario", "timeouts", "protocol", "network", "node", "stop"):
        points.update(spec.distinct_points(table)[:_POINTS_PER_TABLE_MAX])
    return sorted(points)


def warn_of_points(spec: Spec) -> None:
    for point in spec.strategy_points():
        warn_if_unrepeatable(spec.scenario(point))
    random_points = random.Random(0).sample(range(spec.size), min(spec.size, _SAMPLE_SIZE))
    sample = {0, spec.size - 1, *random_points, *spec.strategy_points()[:_SAMPLE_SIZE]}
    points = sample.union(distinct_points(spec))
    warn_before_trials(point_subjects(spec, points, drawing_timeouts=sample))
