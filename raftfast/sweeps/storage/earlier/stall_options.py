"""Converts the stalls and crashes that results files had before 0.22.0."""

from typing import Any

import msgspec

from raftfast.runs.long_run.faults import Faults, LeaderPauses
from raftfast.scenarios.values.distributions import Distribution

KEY = "stalls"


class StallOptions(msgspec.Struct):
    """The row KEY of the table `meta`. None stands for each point's own stalls or crashes.

    Attributes:
        lengths: The distribution as JSON, if `for_ms` names a file. The oldest files lack it.
        is_default: Whether the user gave no stalls.
        has_own_crashes: Whether the user gave no crashes. The oldest files then have one a month.
    """

    per_day: float | None
    for_ms: dict[str, Any] | None
    crashes: float | None
    lengths: str | None = None
    is_default: bool = False
    has_own_crashes: bool | None = None

    def to_faults(self) -> Faults:
        """Raises ValueError if the row is damaged."""
        has_own_crashes = self.has_own_crashes
        if has_own_crashes is None:
            has_own_crashes = self.crashes == 1
        return Faults(
            pauses=self._pauses(),
            crashes_per_month=self.crashes,
            are_stalls_given=not self.is_default,
            are_crashes_given=not has_own_crashes,
        )

    def _pauses(self) -> LeaderPauses | None:
        if not self.for_ms:
            return None
        if not self.per_day:
            return LeaderPauses(0)
        contents = msgspec.json.decode(self.lengths, type=Distribution) if self.lengths else None
        return LeaderPauses(self.per_day, self.for_ms, self.for_ms, contents)
