"""Prints the notes on a sweep's points before they run, and on what its rows leave out."""

from collections.abc import Iterator

from raftfast._util.command_lines import command_line
from raftfast._util.printable import as_argument
from raftfast._util.saving import unused_name
from raftfast.cli.messages import advise_once, print_advice
from raftfast.runs.problem_rules import Claim
from raftfast.runs.problems import assess
from raftfast.scenarios.scenario import Scenario
from raftfast.sweeps.analysis.decision.configurations import condition_keys, has_mixed_sample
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


def has_choice(spec: Spec) -> bool:
    """Return whether a sweep has configurations among which its report can recommend one."""
    return len(condition_keys(spec, None)) < len(spec.keys) and not has_mixed_sample(spec, None)


def advise_on_recommendation(spec: Spec, path: str | None, form: str) -> None:
    """Name the command with which `top` recommends in any format, if there is a choice."""
    if not has_choice(spec):
        return
    file = as_argument(path or unused_name("results.db"))
    conditions = ",".join(condition_keys(spec, None))
    command = command_line(["raftfast", "top", file, "--over", conditions, "--format", form])
    saving = "" if path else f"add -o {file}, and "
    print_advice(f"for the recommendation, {saving}run `{command}`")
