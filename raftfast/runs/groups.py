"""Reduces the elections of the groups that a crashed server led to one trial.

With k such groups, trial t consists of the independent elections t * k to t * k + k - 1. All arrays
of values have a row for each measurement, and a column for each election or trial.
"""

import numpy as np
from msgspec.structs import replace
from numpy.typing import NDArray

from raftfast._util.type_aliases import Ints
from raftfast.core import constants
from raftfast.core.config import EngineConfig


def single_elections(config: EngineConfig) -> EngineConfig:
    """Return the configuration whose trials are the elections of this one."""
    return replace(config, led_groups=1)


def slowest_of_each_trial(elections: Ints, config: EngineConfig) -> Ints:
    """Return the slowest election of each complete trial, with the violations of all of them."""
    groups = config.led_groups
    trials = elections.shape[1] // groups
    complete = elections[:, : trials * groups]
    places = _end_times(complete, config).reshape(trials, groups).argmax(axis=1)
    slowest = complete[:, groups * np.arange(trials) + places]
    violations = complete[constants.COLUMN_VIOLATIONS].reshape(trials, groups)
    slowest[constants.COLUMN_VIOLATIONS] = violations.sum(axis=1)
    return slowest


def place_to_replay(elections: Ints, config: EngineConfig) -> int:
    """Return the place of a trial's first unsafe election, or else of its slowest."""
    is_unsafe = elections[constants.COLUMN_VIOLATIONS] > 0
    if is_unsafe.any():
        return int(is_unsafe.argmax())
    return int(_end_times(elections, config).argmax())


def _end_times(elections: Ints, config: EngineConfig) -> NDArray[np.uint64]:
    """Return the times without a sign, so that the -1 of a censored election is the longest."""
    commits = config.stop_on == constants.STOP_ON_COMMITTED
    column = constants.COLUMN_COMMITTED_MS if commits else constants.COLUMN_ELECTION_MS
    times_ns: NDArray[np.uint64] = elections[column].view(np.uint64)
    return times_ns
