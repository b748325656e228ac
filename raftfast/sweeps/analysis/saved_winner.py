"""The scenario file that `sweep --save` and `top --save` write."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from raftfast._util.command_lines import command_line
from raftfast._util.error_messages import Origin
from raftfast._util.toml import inline
from raftfast._util.wording import joined
from raftfast.errors import InputError
from raftfast.runs.long_run.crashes import plain_events
from raftfast.runs.long_run.events import event_tables, is_replaceable
from raftfast.runs.long_run.faults import Faults, LeaderPauses
from raftfast.runs.long_run.own_faults import choose_faults
from raftfast.runs.long_run.stalls import pause_table
from raftfast.scenarios.keys.notation import as_typed
from raftfast.scenarios.keys.short_keys import short_name
from raftfast.scenarios.loading.resolve import with_absolute_paths
from raftfast.scenarios.scenario import Scenario
from raftfast.scenarios.schema import EVENTS
from raftfast.scenarios.short_file import file_text, short_tables
from raftfast.scenarios.strategies.named_strategies import CODE_FILE, is_code, without_hash
from raftfast.scenarios.values.distributions import parse


def winner_file(
    scenario: Scenario,
    faults: Faults | None,
    condition: Mapping[str, Any],
    *,
    is_judged_running: bool,
    path: str,
) -> str:
    """Return the scenario of the winner's worst point, with the sweep's stalls and crashes.

    `is_judged_running` says that the recommendation quotes the running cluster, and not the trials.
    """
    options = []
    if faults is not None and not is_judged_running:
        # As events, the faults would also hit the trials.
        options += _stall_options(faults)
        if faults.are_crashes_given:
            options += _crash_options(faults.crashes_of(scenario))
    elif faults is not None:
        crashes_per_month = faults.crashes_of(scenario)
        scenario = _with_faults(scenario, faults)
        by_default = choose_faults([scenario])
        if not (by_default and by_default.leads):
            options += _crash_options(crashes_per_month)
    tables = short_tables(scenario, scenario.to_dict())
    strategy = scenario.timeouts.strategy or ""
    if is_code(strategy) and CODE_FILE.fullmatch(name := without_hash(strategy)):
        tables["timeouts"]["strategy"] = name  # The user may go on editing that code.
        options += ["--strategy", name]

    values = [f"{short_name(key)} = {as_typed(key, value)}" for key, value in condition.items()]
    where = f", in its worst condition: {joined(values)}" if values else ""
    command = command_line(["raftfast", "run", Path(path).name, *options])
    comment = [f"The winner of a sweep{where}.", f"`{command}` repeats its figures."]
    return file_text(tables, comment, path)


def _stall_options(faults: Faults) -> list[str]:
    """Return the options of `run` for the stalls that were given as options."""
    if faults.pauses is None or not faults.are_stalls_given:
        return []
    options = ["--stalls", f"{faults.pauses.per_day:.12g}/day"]
    if faults.has_pauses:
        options += ["--stall-ms", inline(_lengths(faults.pauses))]
    return options


def _crash_options(per_month: float) -> list[str]:
    return ["--crashes", f"{per_month:.12g}/month"]


def _lengths(pauses: LeaderPauses) -> object:
    """Return the lengths as an event states them. Raises InputError if their file is gone."""
    for_ms = with_absolute_paths(EVENTS, pauses.for_ms, Path())
    try:
        parse(for_ms, Origin("stall_ms"), Path())
    except InputError as error:
        raise InputError(f"{error}; the saved scenario needs this file, so restore it") from error
    return for_ms


def _with_faults(scenario: Scenario, faults: Faults) -> Scenario:
    """State as events the stalls and crashes that were given as options."""
    crashes_per_month = faults.crashes_of(scenario)
    if (pauses := faults.pauses) is not None:
        events = [table for table, event in event_tables(scenario) if not is_replaceable(event)]
        if pauses.per_day:
            events.append(pause_table(pauses.per_day, _lengths(pauses)))
        scenario = scenario.replace(event=events)
    if not faults.are_crashes_given:
        return scenario
    single = [table for table, event in event_tables(scenario) if not event.every_ms]
    return scenario.replace(event=single + plain_events(scenario, crashes_per_month))
