"""The measured times of a group of elections, as every reader returns them."""

import math
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from raftfast.readers.method import Method


class ElectionTimes(NamedTuple):
    """The measured times of a group of elections.

    Attributes:
        times_ms: The time of each election in ms. It is inf if no leader was elected, and nan if
            the cell was empty.
        are_means: Whether each time is the mean of several elections.
        method: How the times were measured and recorded.
        stalls_ms: The length of each stall, if the rows are stalls of the leader. `times_ms` then
            holds each row's `outcome_of_stall`.
        columns: The LATER_TIMES and INCIDENTS columns, if `raftfast measure` wrote the file.
    """

    times_ms: Sequence[float]
    are_means: bool = False
    method: Method = Method()
    stalls_ms: Sequence[float] = ()
    columns: Mapping[str, Sequence[float]] = {}

    @property
    def has_times(self) -> bool:
        """Whether at least one election has a finite time."""
        return any(map(math.isfinite, self.times_ms))
