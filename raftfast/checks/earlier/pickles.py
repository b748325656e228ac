"""Converts the state of pickled results of a check."""

from __future__ import annotations

from collections.abc import Callable
from enum import Enum
from typing import Any

REASONS_BY_MESSAGE = {
    "there is no baseline": "no_baseline",
    "the runs differ in their iterations, so the timer may hide or explain a change": (
        "timer_overhead"
    ),
}
"""Releases up to 0.9.0 stored only the message of a CheckResult."""

_FIELDS_UNTIL_0_14 = (
    "checklist baseline engine checked measured missing may_miss is_strict too_small removed "
    "may_change packages doubts doubled as_read unloaded unseen_edits"
)
"""The fields of CheckRun that release 0.14 pickled as a list. Older lists are shorter."""


def check_run_state(
    values: list[Any], kinds: type[Enum], reservation: Callable[[Any, str], object]
) -> dict[str, Any]:
    """Until 0.14, each kind of reservation had its own field."""
    state = dict(zip(_FIELDS_UNTIL_0_14.split(), values, strict=False))
    reservations = []
    for kind in kinds:
        reservations += [reservation(kind, text) for text in state.pop(kind.value, ())]
    return {**state, "reservations": reservations}
