"""Predicts how long further trials would take, for the advice to add them."""

from typing import NamedTuple

from .wording import duration

_SHORT_S = 20.0


class Pace(NamedTuple):
    """The speed of a run so far.

    Attributes:
        trial_s: The time to add one trial to every side or point, or 0 if it is unknown.
        is_finished: False for an unfinished sweep, which should be resumed before it is extended.
    """

    trial_s: float = 0.0
    is_finished: bool = True

    def aside(self, trials: int) -> str:
        """Return a phrase such as " (in up to 3 min 5 s)", or "" if the time is unknown."""
        seconds = trials * self.trial_s
        if not seconds:
            return ""
        if seconds < _SHORT_S:
            return " (in a few seconds)"
        # The speed includes the costs of starting, so further trials are often faster.
        return f" (in up to {duration(seconds)})"
