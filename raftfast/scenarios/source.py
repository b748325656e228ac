"""`Source`: the arguments that describe a scenario, from a command line or from Python."""

import os
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from . import preset as presets
from .faults import builtin
lazy from .description import Description, blaming
lazy from .scenario import Scenario, to_description


@dataclass(frozen=True)
class Source:
    """The unvalidated arguments that describe a scenario.

    Attributes:
        overrides: The values of -p.
        given: Anything that `Scenario.of` accepts. It takes the place of a missing `path`.
        keys: Keyword arguments, as for `Scenario.replace`.
    """

    path: str | None = None
    preset: str | None = None
    overrides: tuple[str, ...] = ()
    builtin: str | None = None
    strategy: Any = None
    given: Any = field(default=None, kw_only=True, hash=False)
    keys: Mapping[str, Any] = field(default_factory=dict, kw_only=True, hash=False)

    def describe(self) -> Description:
        path, preset, fault = sort_argument(self.path, self.preset, self.builtin)
        if path is None:
            description = to_description(self.given, preset, fault)
        else:
            description = Description.from_file(path, preset).under(fault)
        return description.with_keys(self.overrides, self.keys, self.strategy)

    def build(self) -> Scenario:
        """Return the scenario. If no argument changes a given scenario, return that object."""
        if isinstance(self.given, Scenario) and self == Source(given=self.given):
            return self.given
        with blaming(self.strategy):
            return Scenario.described(self.describe(), self.given)


class SortedArguments(NamedTuple):
    """The names of the file, the preset and the built-in scenario."""

    path: str | None
    preset: str | None
    fault: str | None


def sort_argument(argument: str | None, preset: str | None, fault: str | None) -> SortedArguments:
    """Return the file, the preset and the built-in scenario. `argument` can be any of them."""
    if preset is None and is_preset_name(argument):
        return SortedArguments(None, argument, fault)
    if fault is None and builtin.is_builtin(argument):
        return SortedArguments(None, preset, argument)
    return SortedArguments(argument, preset, fault)


def is_preset_name(argument: str | None) -> bool:
    """Return whether an argument names a preset. A file of the same name takes precedence."""
    if argument is None or os.path.isfile(argument):  # Listing the presets would slow startup.
        return False
    return presets.full_name(argument) in presets.names()
