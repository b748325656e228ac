"""Decides what the values of a censored trial mean. No other module makes that decision."""

from __future__ import annotations

from collections.abc import Hashable
from typing import NamedTuple, Protocol

_SERVER_IDS = ("leader", "last_winner")
_FINAL = ("censored", "split_first_term", "violations")
"""The columns that record what was seen, rather than estimate what a longer trial would show."""


class StopRule(Hashable, Protocol):
    """The parts of `scenarios.schema.Stop` on which censoring depends."""

    @property
    def on(self) -> str: ...
    @property
    def stable_ms(self) -> float: ...
    @property
    def horizon_ms(self) -> float: ...


class TimeLimit(NamedTuple):
    """A `StopRule` for callers that know only the time limit."""

    horizon_ms: float
    on: str = "leader"
    stable_ms: float = 0.0


class Censoring(NamedTuple):
    """How to read one measurement of a censored trial.

    In a trial that ended, a value is always exact, and a missing value is always absent.

    Attributes:
        source: The column that holds the value.
        is_exact: Whether that value is exact. Otherwise, it is a lower bound.
        missing_ms: The lower bound if that value is missing, or None if it is then absent.
    """

    source: str
    is_exact: bool
    missing_ms: float | None = None


def censoring(column: str, stop: StopRule) -> Censoring:
    """Return whether a measurement is exact, a lower bound or absent in a censored trial."""
    if column == "election_ms" and stop.on == "stable":
        # A leader that was elected after this time had no chance to prove stable.
        return Censoring(column, True, max(0.0, stop.horizon_ms - stop.stable_ms))
    if column == "election_ms" and stop.on not in ("leader", "duration"):
        # The trial may have had its leader for long, and waited only for the followers.
        return Censoring("unavailable_ms", False)
    if is_event(column, stop):
        return Censoring(column, True, stop.horizon_ms)
    # Counts and outages would have grown further, unless trials have a fixed duration.
    return Censoring(column, stop.on == "duration" or column in (*_SERVER_IDS, *_FINAL))


def is_event(column: str, stop: StopRule) -> bool:
    """Return whether a measurement is the time of an event for which a trial waits."""
    return column in ("election_ms", "detect_ms", f"{stop.on}_ms")


def limit_ms(column: str, stop: StopRule) -> float:
    """Return the time up to which a measurement can be observed."""
    missing_ms = censoring(column, stop).missing_ms
    return stop.horizon_ms if missing_ms is None else missing_ms
