"""Prints the notes on the points of a sweep before they run."""

from collections.abc import Iterator

from raftfast.cli.messages import advise_once
from raftfast.runs.problem_rules import Claim
from raftfast.runs.problems import assess
from raftfast.scenarios.scenario import Scenario
from raftfast.sweeps.specs.spec import Spec
from raftfast.sweeps.subjects import distinct_points, point_subjects


def warn(spec: Spec, *, has_report: bool, has_stalls: bool) -> None:
    """Print the notes. A report states the doubts beside its recommendation."""
    claim: Claim = "outages" if has_stalls else "trials"
    found = assess(point_subjects(spec, [*distinct_points(spec), *spec.strategy_points()], claim))
    advise_once(found.model)
    if not has_report:
        advise_once([*found.flaws, *found.doubts])


def distinct_scenarios(spec: Spec) -> Iterator[Scenario]:
    return (spec.scenario(point) for point in distinct_points(spec))
