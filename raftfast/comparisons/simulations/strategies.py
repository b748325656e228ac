"""Recognises strategies among the arguments of a comparison."""

import os
import re
from collections.abc import Iterable
from typing import Any

from raftfast import callbacks
from raftfast._util.error_messages import suggestion
from raftfast.scenarios import preset
from raftfast.scenarios.strategies.named_strategies import CODE_FILE, all_strategies

_FORMULA = re.compile(r"(?!.*\.[a-z]+$).*(?:[*+(]|_ms\b(?!=))", re.S)


def is_strategy(side: object) -> bool:
    """Return whether an argument is a strategy rather than a preset or a file.

    A misspelt strategy name counts, so that its error message suggests strategies.
    """
    if not isinstance(side, str):
        return callable(side) or callbacks.is_python(side)
    if CODE_FILE.fullmatch(side):
        return True
    if os.path.isfile(side) or side.endswith((".toml", ".csv")):
        return False
    if os.path.isdir(side):
        return side in ("all", *all_strategies())
    known_names = [*preset.names(), *preset.SHORT_NAMES, *all_strategies()]
    nearest = suggestion(side, known_names)
    return side == "all" or nearest in all_strategies() or bool(_FORMULA.match(side))


def strategies_to_run(
    strategies: Iterable[Any], *, is_alone: bool, has_strategy: bool
) -> list[Any]:
    """Return the strategies to simulate, with None for the unchanged scenario as the reference.

    A single strategy needs that reference if its scenario `is_alone`. Several strategies get it if
    the scenario has its own strategy.
    """
    distinct: list[Any] = []
    for item in strategies:
        expanded = all_strategies() if item == "all" else [item]
        for strategy in expanded:
            if strategy not in distinct:
                distinct.append(strategy)
    needs_reference = is_alone if len(distinct) == 1 else has_strategy
    return [None, *distinct] if needs_reference else distinct
