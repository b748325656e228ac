"""Warns about the keys that a user has set, but that have no effect."""

import warnings
from collections.abc import Iterable, Mapping

from raftfast._util.wording import joined
from raftfast.errors import InputError, Notice
from raftfast.scenarios.loading.keywords import KEYWORDS
from raftfast.scenarios.scenario import Scenario
from raftfast.scenarios.strategies.named_strategies import is_parameter

_NAMED_MAX = 3


def warn_of_unused_keys(sides: Mapping[str, Scenario]) -> None:
    """Warn about each key that has no effect, and name the sides if only some are affected.

    Such a key is not an error, because scripts may pass the same keys for every system. A parameter
    gets no warning if any of the strategies uses it.
    """
    unused: dict[tuple[str, str], list[str]] = {}
    for name, scenario in sides.items():
        for error in scenario.without_effect():
            text = _message(error)
            unused.setdefault((error.key or "", text), []).append(name)
    for (key, text), names in unused.items():
        if len(names) == len(sides):
            warnings.warn(text, Notice, stacklevel=4)
        elif not is_parameter(key):
            affected = (
                joined(names) if len(names) <= _NAMED_MAX else f"{len(names)} of the scenarios"
            )
            warnings.warn(f"in {affected} only: {text}", Notice, stacklevel=4)


def warn_if_never_used(points: Iterable[Scenario]) -> None:
    """Warn about each key that has no effect at any point. Usually, only one point is built."""
    unused: dict[str | None, InputError] | None = None
    for scenario in points:
        errors = {error.key: error for error in scenario.without_effect()}
        if unused is None:
            unused = errors
        else:
            unused = {key: error for key, error in unused.items() if key in errors}
        if not unused:
            return
    for error in (unused or {}).values():
        warnings.warn(_message(error), Notice, stacklevel=5)


def _message(error: InputError) -> str:
    """Return the error's message, without its source if the key was a keyword argument."""
    if error.source == KEYWORDS:
        return str(InputError(error.problem, key=error.key))
    return str(error)
