"""Writes a scenario that a command has chosen as a file, with only its changes to the preset."""

import os
from collections.abc import Sequence
from contextlib import suppress
from typing import Any

from raftfast._util import toml
from raftfast._util.printable import in_line
from raftfast._util.units import DAY_MS, MONTH_DAYS
from raftfast._util.wording import plural
from raftfast.errors import InputError
from .description import find_preset
from .loading import resolve
from .scenario import Scenario
from .schema import toml_sections
from .values.user_values import SETTINGS

Tables = dict[str, Any]

_UNITS_MS = {"day": DAY_MS, "month": MONTH_DAYS * DAY_MS}
_PASSES = 3


def short_tables(scenario: Scenario, wanted: Tables) -> Tables:
    """Return the preset and the changes to it, or all tables if changes cannot express them.

    `wanted` is `scenario.to_dict()`, without the values that the file need not repeat.
    """
    timeouts = wanted["timeouts"]
    if timeouts.get("scale") == 1:
        del timeouts["scale"]
    # A ranking or a sweep also has the parameters of its other strategies.
    parameters = timeouts.pop("parameters", {})
    if scenario.parameters:
        timeouts["parameters"] = {name: parameters[name] for name in scenario.parameters}

    short: Tables = {}
    if preset := find_preset(scenario.description.layers()):
        short["preset"] = preset
    if preset and scenario.given_settings:
        short[SETTINGS] = {name: round(value) for name, value in scenario.given_settings.items()}
    if scenario.timeouts.strategy:
        stated = ("strategy", "parameters")
        short["timeouts"] = {key: timeouts[key] for key in stated if key in timeouts}
    with suppress(InputError):
        # A change can move a default that depends on it, so it may take several passes.
        for _ in range(_PASSES):
            if not _add_changes(short, wanted, Scenario.from_dict(short).to_dict()):
                return short
    return wanted


def _add_changes(short: Tables, wanted: Tables, current: Tables) -> bool:
    """Return whether any value had to be added."""
    has_changes = False
    for name, value in wanted.items():
        if not isinstance(value, dict):
            if value != current.get(name):
                short[name] = value
                has_changes = True
            continue
        current_table = current.get(name, {})
        if changes := {key: new for key, new in value.items() if new != current_table.get(key)}:
            short.setdefault(name, {}).update(changes)
            has_changes = True
    return has_changes


def file_text(tables: Tables, comment: Sequence[str], path: str | None) -> str:
    """Return the TOML of some tables, whose file names become relative to the file `path`."""
    for event in tables.get("scenario", {}).get("event", ()):
        if every_ms := event.get("every_ms"):
            event["every_ms"] = _in_whole_units(every_ms)
    if path is not None:
        tables = dict(resolve.with_relative_paths(tables, os.path.dirname(path)))
    settings = tables.pop(SETTINGS, {})
    top, *others = toml_sections(tables)
    setting_lines = [[f"[{SETTINGS}]", *toml.pairs(settings)]] if settings else []
    filled = [lines for lines in others if len(lines) > 1]  # [scenario] may have only events.
    comment_lines = [f"# {in_line(sentence)}" for sentence in comment]
    return toml.file_text([comment_lines, top, *setting_lines, *filled])


def _in_whole_units(time_ms: float) -> float | str:
    for unit, unit_ms in reversed(_UNITS_MS.items()):
        if time_ms % unit_ms == 0:
            return f"{time_ms / unit_ms:.0f} {plural(unit, time_ms / unit_ms)}"
    return time_ms
