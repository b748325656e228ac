"""`raftfast.trace`: replays one trial."""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any, Literal

from raftfast._util.arguments import naming_arguments
from raftfast._util.error_messages import Origin
from raftfast._util.type_aliases import FilePath
from raftfast.runs.api import run
from raftfast.runs.result import Result
from raftfast.scenarios.diagnostics.unused_keys import warn_of_unused_keys
from raftfast.scenarios.scenario import Scenario
from .trace import Transcript, trace as replay


@naming_arguments()
def trace(
    scenario: Scenario | Result | FilePath | Mapping[str, Any] | None = None,
    trial: int | Literal["worst"] = 0,
    seed: int | None = None,
    *,
    under: str | None = None,
    **keys: Any,
) -> Transcript:
    """Replay one trial of a run, event by event, as `raftfast trace` does.

    If the trial has several groups, the first unsafe one is replayed, or else the slowest.

    Args:
        scenario: A scenario in any form that `run` accepts, or the result of `run`.
        trial: The number of the trial, from 0, or "worst" for the slowest trial. Unless a result is
            given, finding the slowest trial runs the scenario first.
        seed: The random seed. If given, it overrides the scenario's value.
        under: A built-in scenario to apply, as for `run`.
        **keys: Keys of the scenario to change, as for `run`.

    Returns:
        The events and the outcome of the trial, which can be printed and plotted.

    Raises:
        InputError: The scenario or an argument is invalid.
        RunError: The trial has exceeded a limit of the simulator.

    Example:
        >>> result = run("paper", trials=100)
        >>> trace(result, "worst").outcome["election_ms"] == result["election_ms.max"]
        True
    """
    original = scenario.scenario if isinstance(scenario, Result) else scenario
    loaded = Scenario.of(original, under, **keys)
    if loaded is not original:
        warn_of_unused_keys({"": loaded})
    if isinstance(trial, str) and trial == "worst":
        is_unchanged = loaded is original and seed in (None, loaded.seed)
        if isinstance(scenario, Result) and is_unchanged:
            result = scenario
        else:
            result = run(loaded, seed=seed)
        return replace(replay(loaded, result.worst_trial, seed), slowest_of=result.trials)
    if not hasattr(trial, "__index__"):
        raise Origin("trial").mismatch(trial, 'a whole number or "worst"')
    return replay(loaded, int(trial), seed)
