"""Sums up the episodes of a long run's trials."""

from collections.abc import Collection
from typing import NamedTuple

import numpy as np

from raftfast._util.limits import NS_PER_MS
from raftfast._util.type_aliases import Floats, Ints
from raftfast.core import constants as c
from .player import Episodes
from .schedule import MONTH_NS, PlannedFaults

TOTALS = [c.EPISODE_CHANGES, c.EPISODE_OUTAGE, c.EPISODE_LOST_LEASES, c.EPISODE_LEASELESS]
"""The fields of the episodes that are added up to monthly totals: leader changes, ns without a
working leader, leases that clients lost, and ns without a lease."""
CHANGES = TOTALS.index(c.EPISODE_CHANGES)
OUTAGE = TOTALS.index(c.EPISODE_OUTAGE)


class Crashes(NamedTuple):
    """The crashes of some trials, in the order of these trials.

    Attributes:
        failovers_ms: These are nan if no leader lasted. A trial that ends early has one more.
        detections_ms: These are nan for such an added crash.
        places: The place of each crash's trial.
    """

    failovers_ms: Floats
    detections_ms: Floats
    places: Ints

    @property
    def leaderless(self) -> float:
        return float(np.isnan(self.failovers_ms).mean())


class Sums(NamedTuple):
    """A row for each trial.

    Attributes:
        faults: The TOTALS of a month.
        gaps: The part of `faults` that gaps between heartbeats have caused.
        write_changes: The part of the changes in `faults` that slow writes have caused.
    """

    faults: Floats
    gaps: Floats
    write_changes: Floats
    rest_changes: Floats
    rest_outage_ns: Floats
    rest_months: Floats


class Outcomes(NamedTuple):
    """The results of consecutive trials."""

    sums: Sums
    crashes: Crashes

    @property
    def trials(self) -> int:
        return len(self.sums.faults)

    def first(self, trials: int) -> Outcomes:
        end = self.crashes.places.searchsorted(trials)
        return Outcomes(
            Sums._make(field[:trials] for field in self.sums),
            Crashes._make(field[:end] for field in self.crashes),
        )

    def followed_by(self, later: Outcomes) -> Outcomes:
        crashes = later.crashes._replace(places=later.crashes.places + self.trials)
        return Outcomes(
            Sums._make(map(np.concatenate, zip(self.sums, later.sums, strict=True))),
            Crashes._make(map(np.concatenate, zip(self.crashes, crashes, strict=True))),
        )


def sum_up(
    faults: PlannedFaults,
    rows: Episodes,
    played: Ints,
    months: float,
    write_index: int,
    gap_indexes: Collection[int],
) -> Outcomes:
    """`rows` has the results of the `faults`, and `played` counts those that each trial reached."""
    trials = len(played)
    places = faults.places
    planned = np.bincount(places, minlength=trials)
    # After an early end, the played faults also stand for the remaining faults.
    per_month = planned / np.maximum(played, 1) / months
    weighted = rows[:, TOTALS].T * (faults.weights * per_month[places])
    is_crash = rows[:, c.EPISODE_KIND] == c.FAULT_CRASH
    weighted[CHANGES, is_crash] = 0  # An election after a crash is not needless.

    def by_trial(values: Floats | Ints) -> Floats:
        return np.bincount(places, values, trials).astype(float, copy=False)

    gaps = np.zeros((trials, len(TOTALS)))
    if gap_indexes:
        is_gap = np.isin(faults.indexes, list(gap_indexes))
        gaps = np.transpose([by_trial(values) for values in weighted * is_gap])
    sums = Sums(
        faults=np.transpose([by_trial(values) for values in weighted]),
        gaps=gaps,
        write_changes=by_trial(weighted[CHANGES] * (faults.indexes == write_index)),
        rest_changes=by_trial(rows[:, c.EPISODE_QUIET_CHANGES]),
        rest_outage_ns=by_trial(rows[:, c.EPISODE_QUIET_OUTAGE]),
        rest_months=by_trial(rows[:, c.EPISODE_QUIET]) / MONTH_NS,
    )
    timed = np.flatnonzero(is_crash & (rows[:, c.EPISODE_DURATION] > 0))
    return Outcomes(sums, _crashes(rows[timed], places[timed], np.flatnonzero(played < planned)))


def _crashes(rows: Episodes, places: Ints, abandoned_places: Ints) -> Crashes:
    failovers_ms = rows[:, c.EPISODE_FAILOVER] / NS_PER_MS
    failovers_ms[failovers_ms < 0] = np.nan  # The simulator gives -1 for "never".
    detections_ms = np.maximum(rows[:, c.EPISODE_DETECT], 0) / NS_PER_MS
    if not abandoned_places.size:
        return Crashes(failovers_ms, detections_ms, places)
    ends = places.searchsorted(abandoned_places, side="right")
    return Crashes(
        np.insert(failovers_ms, ends, np.nan),
        np.insert(detections_ms, ends, np.nan),
        np.insert(places, ends, abandoned_places),
    )
