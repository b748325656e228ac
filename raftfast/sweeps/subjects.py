"""Chooses the points of a sweep to assess, because assessing all of them could take minutes."""

from __future__ import annotations

import random
from collections.abc import Iterable
from contextlib import suppress
from functools import partial

from raftfast.errors import InputError, RaftfastError
from raftfast.runs.problem_rules import Claim, Depth, Subject
from raftfast.runs.problems import warn_before_trials
from raftfast.runs.repeatable import warn_if_unrepeatable
from raftfast.statistics.histograms.histograms import Histograms
from .heartbeats import first_rounded
from .specs.spec import Spec
from .storage.store import Store

_DISTINCT_MAX = 20
_DRAWN_MAX = 50


def point_subject(spec: Spec, point: int, claim: Claim = "trials") -> Subject:
    load = partial(spec.scenario, point)
    system = spec._real_system(point)
    return Subject(spec.simulated(point), system, load, claim, draws=False, is_point=True)


def point_subjects(
    spec: Spec,
    points: Iterable[int],
    claim: Claim = "trials",
    store: Store | None = None,
    depth: Depth = Depth.TRIALS,
) -> dict[str, Subject]:
    """Return the subjects by their names, with their trials if there is a `store`."""
    subjects = {}
    for point in sorted(set(points)):
        with suppress(InputError):  # An invalid point of a large sweep has no results anyway.
            subject = subjects[f"point {point}"] = point_subject(spec, point, claim)
            if store is not None:
                subject.depth = depth
                subject.read_trials = partial(_stored_trials, store, point)
    return subjects


def _stored_trials(store: Store, point: int) -> Histograms | None:
    with suppress(RaftfastError):  # A recommendation can be printed after its file is closed.
        whole = store.whole(point)
        return None if whole is None else whole.histograms()
    return None


def distinct_points(spec: Spec) -> list[int]:
    """Return the first point, the last point, and a few points that differ in each table."""
    points = {0, spec.size - 1, *first_rounded(spec)}
    for table in ("cluster", "scenario", "timeouts", "protocol", "network", "node", "stop"):
        points.update(spec.distinct_points(table)[:_DISTINCT_MAX])
    return sorted(points)


def warn_of_points(spec: Spec) -> None:
    for point in spec.strategy_points():
        warn_if_unrepeatable(spec.scenario(point))
    sample = random.Random(0).sample(range(spec.size), min(spec.size, _DRAWN_MAX))
    drawn = {0, spec.size - 1, *sample, *spec.strategy_points()[:_DRAWN_MAX]}
    subjects = point_subjects(spec, [*drawn, *distinct_points(spec)])
    for name in subjects.keys() & {f"point {point}" for point in drawn}:
        subjects[name].draws = True
    warn_before_trials(subjects)
