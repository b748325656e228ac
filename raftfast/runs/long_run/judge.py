"""Measures a running cluster. Every command gets its failovers and its needless elections here.

An election is *needless* if the old leader has not crashed. Its monthly rate is the sum of:

1. the *estimate* of `LongTrials`, which simulates only the faults, and leaves out the quiet time;
2. the elections that end their own cause, once for each time that the cause returns.

The estimate is a shortcut for the stalls and crashes of the leader, and for the gaps that loss and
delays leave between heartbeats. Plain runs correct it for all that it does not know: the other
repeated events (event_run.py), and the networks that its formula does not fit (network.py).
"""

import math
from collections.abc import Sequence
from dataclasses import replace
from functools import cached_property

import numpy as np

from raftfast._util.type_aliases import Progress
from raftfast.core import constants as c
from raftfast.errors import NoLeaderError, UnmeasurableError
from raftfast.scenarios.diagnostics.running_cluster import has_other_candidates, has_spare_voter
from raftfast.scenarios.loading.consistency import has_timely_heartbeats
from raftfast.scenarios.scenario import Scenario
from . import precision as precisions
from .collapse import find_collapse, require_available
from .event_run import EventRun, require_ending_events
from .events import needs_event_run
from .evidence import LEADERLESS_MAX, Effort, Evidence
from .expectation import Expectation, is_stuck
from .last_group import last_group_metrics
from .limit import NEEDLESS_MAX
from .network import NetworkHazards
from .player import HEARTBEATS_MAX, Player, episodes
from .precision import EXACT, ROUGH_SIZE
from .rate import NO_ELECTIONS, MonthlyRate
from .self_ending import SelfEnding, find_self_ending
from .stalls import StallRate, scenario_stall_rates
from .trials import LongTrials

_ONLY_RATE = Effort.GLANCE, Effort.COUNT, Effort.SETTLED
_SETTLING = Effort.SETTLED, Effort.CONFIRMED, Effort.ADDED
_FIRST_CRASHES = 3
_CLEAR_MARGINS = 3
"""A rough rate suffices if it exceeds the limit by this many margins of error."""
_SIZE_WITH_EARLY_ELECTIONS = EXACT // 3
"""An exact sample takes several times as long if most elections come within hours of a crash."""


class ClusterJudge:
    """Measures one cluster with one effort. Several measurements share their trials.

    All repeated events of the cluster count. The estimate plays `stalls` instead of their stalls.
    With many groups, the failovers are those of the last group, and all else is for one group.

    Args:
        size: The number of crashes, instead of the effort's usual number.
        screens_leaders: Whether a cluster that keeps no leader is rejected before its trials.
        rejects_above: A rate so high that the caller needs no precise figure beyond it.
        jobs: The maximum number of threads, which does not change the result.

    Attributes:
        progress: A function to call with the crashes so far. Its total is 0, which means unknown.
    """

    progress: Progress | None = None

    def __init__(
        self,
        cluster: Scenario,
        crashes_per_month: float,
        effort: Effort = Effort.PRECISE,
        *,
        stalls: Sequence[StallRate] | None = None,
        size: int | None = None,
        screens_leaders: bool = False,
        rejects_above: float = math.inf,
        jobs: int = 1,
    ) -> None:
        self._groups = cluster.cluster.groups_per_leader
        if cluster.cluster.groups > 1:
            cluster = cluster.replace(groups=1)
        self.cluster = cluster
        self._crashes = crashes_per_month
        self._effort = effort
        self._stalls = scenario_stall_rates(cluster) if stalls is None else stalls
        precision = precisions.for_effort(effort, cluster, size)
        self._precision = precision._replace(rejected_per_month=rejects_above)
        self._screens_leaders = screens_leaders
        self._jobs = jobs

    def measure(self, limit: float = NEEDLESS_MAX, *, size: int | None = None) -> Evidence:
        """Return the cluster's figures, or the reason why it has none.

        `size` replaces the judge's number of crashes. Raises RaftfastError if a simulation fails.
        """
        return self._evidence(self._effort, limit, size)

    def rough_rate(self, size: int | None = None) -> MonthlyRate:
        """Return the rate from the first trials of the sample, or raise RaftfastError."""
        return self._evidence(Effort.COUNT, NEEDLESS_MAX, size).required().rate

    def is_far_above(self, limit: float) -> bool:
        """Return whether the first two trials of the sample already rule out a limit."""
        return self._evidence(Effort.GLANCE, limit, size=None).has_stopped_early

    def _evidence(self, effort: Effort, limit: float, size: int | None) -> Evidence:
        try:
            return self._measure(effort, limit, size or self._precision.size)
        except (NoLeaderError, UnmeasurableError) as error:
            return Evidence.of_error(error)

    def _measure(self, effort: Effort, limit: float, size: int) -> Evidence:
        require_ending_events(self.cluster)
        if self._screens_leaders:
            if not has_timely_heartbeats(self.cluster):
                raise NoLeaderError("the timeouts end before the next heartbeat")
            if not has_other_candidates(self.cluster):
                return Evidence(NO_ELECTIONS)
            self._require_lasting_leaders()
        if effort == Effort.GLANCE and (per_month := self._trials.rate_far_above(limit)):
            return Evidence(MonthlyRate(per_month, limit, math.inf))

        times_failovers = effort not in _ONLY_RATE
        if not times_failovers:
            size = min(size, ROUGH_SIZE)
        rate = self._estimate(size)
        leaderless = 0.0
        if self._screens_leaders and has_spare_voter(self.cluster):
            leaderless = self._trials.leaderless(size)
        is_whole_sample = times_failovers and size >= precisions.DEFAULT.size
        if effort in _SETTLING and leaderless <= LEADERLESS_MAX and not is_whole_sample:
            rate = self._settled(rate, size, limit)
        expectation = rate.added_to(self._last_group(size)) if times_failovers else None
        return Evidence(rate, leaderless, expectation)

    @property
    def is_costly(self) -> bool:
        """Whether a settled rate takes the compiled backend seconds, and the other one minutes."""
        if not has_other_candidates(self.cluster) or self._precision.exact_size < EXACT:
            return False
        return self._trials.has_stages

    @property
    def months(self) -> float:
        """The time for which each simulated cluster runs."""
        return self._timed_trials.months

    @property
    def detection_ms(self) -> float:
        """The median time from a crash to the first campaign, from only a few crashes."""
        return self._timed_trials.detection_ms

    def detections_ms(self, size: int) -> list[float]:
        """Return each of FAILOVERS as it would be with instant elections."""
        return self._timed_trials.detections_ms(size)

    @property
    def has_risky_writes(self) -> bool:
        return self._trials.has_risky_writes

    @property
    def has_early_elections(self) -> bool:
        return self._trials.has_early_elections

    @cached_property
    def _settled_cluster(self) -> Scenario:
        """The cluster without any cause that elections would end."""
        return self._self_ending.settled if self._self_ending else self.cluster

    @cached_property
    def _network(self) -> NetworkHazards:
        return NetworkHazards(self._settled_cluster, self._crashes, self._precision)

    @cached_property
    def _trials(self) -> LongTrials:
        """The trials for the rate."""
        player = None if self._self_ending or self._network.gaps else self._player
        trials = self._network.trials(self._all_stalls, self._precision, player, self._jobs)
        trials.progress = self.progress
        return trials

    @cached_property
    def _timed_trials(self) -> LongTrials:
        """The trials for the failovers, which loss and delays prolong."""
        if not self._network.gaps:
            return self._trials
        precision = self._precision._replace(counts_rests=False)
        player = None if self._self_ending else self._player
        cluster = self._settled_cluster
        trials = LongTrials(cluster, self._all_stalls, self._crashes, precision, player, self._jobs)
        trials.progress = self.progress
        return trials

    @property
    def _all_stalls(self) -> list[StallRate]:
        member_stalls = self._event_run.member_stalls if self._event_run else []
        return [*self._stalls, *member_stalls]

    @cached_property
    def _event_run(self) -> EventRun | None:
        if not needs_event_run(self.cluster.scenario.event):
            return None
        return EventRun(self._settled_cluster, self._crashes)

    @cached_property
    def _self_ending(self) -> SelfEnding | None:
        if not self._precision.counts_network:
            return None
        return find_self_ending(self.cluster, self._crashes)

    @cached_property
    def _player(self) -> Player:
        return Player(self.cluster, HEARTBEATS_MAX if self._screens_leaders else math.inf)

    def _require_lasting_leaders(self) -> None:
        """A cluster that loses every leader is the slowest to simulate, so look for that first."""
        player = self._player  # This refuses a cluster that would take hours.
        if collapse := find_collapse(self.cluster):
            raise NoLeaderError(collapse)
        if self._self_ending or not has_spare_voter(self.cluster):
            return
        # Episodes are played in turn, so these crashes follow each other despite their equal times.
        crashes = episodes(c.FAULT_CRASH, at_ns=np.zeros(_FIRST_CRASHES))
        outcomes, _ = player.play(self.cluster.seed, 0, crashes)
        if outcomes[:, c.EPISODE_QUIET_CHANGES].sum() >= _FIRST_CRASHES:
            raise NoLeaderError("a running cluster replaces each new leader without any fault")

    def _estimate(self, size: int) -> MonthlyRate:
        rate = self._settled_cluster_rate(size)
        return self._self_ending.added_to(rate, self._crashes) if self._self_ending else rate

    def _settled_cluster_rate(self, size: int) -> MonthlyRate:
        rate = self._network.rate(self._trials.rate(size), size)
        if self._event_run is None:
            return rate
        if self._screens_leaders:
            require_available(self._event_run.tally(size))
        return self._event_run.rate(rate, size)

    def _settled(self, rate: MonthlyRate, size: int, limit: float) -> MonthlyRate:
        """Enlarge a sample of this size until its rate is clearly on one side of the limit."""
        is_clear_breach = rate.value - limit > _CLEAR_MARGINS * (rate.value - rate.low)
        if is_clear_breach:
            return rate
        exact = self._precision.exact_size
        # The interval of a small sample can be too narrow if the trials have left out most stalls.
        if self._trials.may_hide_elections(size):
            larger = _SIZE_WITH_EARLY_ELECTIONS if self._trials.has_early_elections else EXACT
            rate = self._estimate(max(size, min(larger, exact)))
        return rate if rate.high <= limit else self._estimate(exact)

    def _last_group(self, size: int) -> Expectation:
        expectation = self._expectation(size)
        if self._groups == 1 or is_stuck(expectation):
            return expectation
        trials = self._failover_trials if self._self_ending else self._timed_trials
        return replace(expectation, **last_group_metrics(self.cluster, self._groups, trials, size))

    def _expectation(self, size: int) -> Expectation:
        expectation = self._timed_trials.expectation(size)
        if self._network.gaps:
            expectation = self._trials.with_gap_outages(expectation, size)
        event_tally = self._event_run.tally(size) if self._event_run else None
        for tally in filter(None, [self._network.tally(size), event_tally]):
            expectation = tally.raised(expectation)
        if self._self_ending is None:
            return expectation
        # The cause is back after a crash, so it does delay the failovers.
        timed = self._failover_trials.expectation(size)
        added_per_month = self._estimate(size).value - self._settled_cluster_rate(size).value
        outage_ms = expectation.outage_ms_per_month + added_per_month * timed.failover_ms
        return replace(expectation._with_failovers(timed), outage_ms_per_month=outage_ms)

    @cached_property
    def _failover_trials(self) -> LongTrials:
        return LongTrials(
            self.cluster, [], self._crashes, self._precision, self._player, self._jobs
        )
