"""Counts the needless elections that end their own cause.

If one server has lossy links or a very short timeout, elections go on only until a suitable server
leads. The estimate sees their rate while the cause lasts, which can be thousands of times too high.
The cause *returns* with each election that has another reason, such as a crash. The *settled*
cluster is the cluster without the cause.
"""

from statistics import mode
from typing import NamedTuple

from raftfast._util.limits import NS_PER_MS, ns
from raftfast.scenarios.diagnostics.running_cluster import (
    felt_losses,
    has_uneven_loss,
    may_escape_loss,
    with_even_loss,
)
from raftfast.scenarios.scenario import Scenario
from raftfast.scenarios.schema import LINKS, SERVERS
from .hazards import network_may_depose
from .network import NetworkHazards
from .plain_run import SteadyOutcome, SteadyTrials, work_budget
from .precision import DEFAULT, QUICK, ROUGH_SIZE, Precision
from .rate import MonthlyRate
from .stalls import MONTH_MS, steady

_RETURNS = 40  # The number of returns that are simulated, if the budget lasts.
_RETURNS_MIN = 8
_BUDGETS = 4  # The returns together may cost this many plain runs.
_QUIET_GAPS = 30
"""The elections have ended if there is none for this many of the usual gaps between them."""
_GROWTH = 3
_DOMINANT_FACTOR = 10
_UNCERTAINTY = 2
"""The interval of these elections extends by this factor on each side."""


class SelfEnding(NamedTuple):
    """A cause that elections end.

    Attributes:
        lasting_per_month: The rate that the cause would have if no election ended it.
        per_return: The mean number of elections until the cause has ended.
    """

    settled: Scenario
    lasting_per_month: float
    per_return: float

    def added_to(self, rate: MonthlyRate, crashes_per_month: float) -> MonthlyRate:
        """Add these elections to the rate of the settled cluster."""
        by_returns = (crashes_per_month + rate.value) * self.per_return
        if not (by_returns and self.lasting_per_month):
            return rate
        # The mean time between these elections is the wait for a return, plus the wait for harm.
        added = 1 / (1 / by_returns + 1 / self.lasting_per_month)
        return rate._replace(
            value=rate.value + added,
            low=rate.low + added / _UNCERTAINTY,
            high=rate.high + added * _UNCERTAINTY,
        )


def find_self_ending(cluster: Scenario, crashes_per_month: float) -> SelfEnding | None:
    has_unequal_servers = has_uneven_loss(cluster) or cluster.timeouts.server
    if not (has_unequal_servers and network_may_depose(cluster)):
        return None
    if may_escape_loss(cluster):
        return _lossy_leaders(cluster)
    per_month = _network_rate(cluster, crashes_per_month, DEFAULT, ROUGH_SIZE).from_network
    if not per_month:
        return None
    quick = _quick_follower(cluster, crashes_per_month, per_month)
    return quick or _simulated_returns(cluster, per_month)


def _quick_follower(cluster: Scenario, crashes: float, per_month: float) -> SelfEnding | None:
    """If one server's short timeouts cause most of this rate, that server wins at its first try."""
    own_ranges_ms = {entry.id: entry.election_ms for entry in cluster.timeouts.server}
    ranges_ms = {
        server: own_ranges_ms.get(server) or cluster.timeouts.election_ms
        for server in cluster.cluster.running
    }
    quickest, second, *_ = sorted(ranges_ms, key=ranges_ms.__getitem__)
    if has_uneven_loss(cluster) or not own_ranges_ms.get(quickest):
        return None
    lasting_per_month = _follower_rate(cluster, ranges_ms[quickest])
    if lasting_per_month <= _DOMINANT_FACTOR * _follower_rate(cluster, ranges_ms[second]):
        return None  # The second server would depose the quickest one in turn.
    settled = _settled(cluster, quickest)
    if (
        per_month
        <= _UNCERTAINTY * _network_rate(settled, crashes, DEFAULT, ROUGH_SIZE).from_network
    ):
        return None  # The voters protect their leader from a single follower.
    # This server also wins the election after another leader's crash, which ends the cause early.
    return SelfEnding(settled, lasting_per_month / 2, per_return=1.0)


def _follower_rate(cluster: Scenario, range_ms: tuple[float, float]) -> float:
    """Return how often one follower with these timeouts would depose its leader."""
    entries = [{"id": server, "election_ms": list(range_ms)} for server in cluster.cluster.running]
    everywhere = cluster.replace(**{SERVERS: entries, "writes_per_s": 0})
    return _network_rate(everywhere, 1.0, QUICK, QUICK.size).value / (len(entries) - 1)


def _network_rate(
    cluster: Scenario, crashes_per_month: float, precision: Precision, size: int
) -> MonthlyRate:
    network = NetworkHazards(cluster, crashes_per_month)
    return network.rate(network.trials([], precision).rate(size), size)


def _lossy_leaders(cluster: Scenario) -> SelfEnding:
    """Only the leader's own links matter, so each election has a fair chance to end the cause."""
    settled = with_even_loss(cluster)
    losses = [loss for loss in felt_losses(cluster).values() if loss < 1]
    lossy = sum(loss > min(losses) for loss in losses)
    if not lossy:
        return SelfEnding(settled, 0.0, 0.0)
    everywhere = cluster.replace(**{LINKS: [], "network.loss": max(losses), "writes_per_s": 0})
    if not network_may_depose(everywhere):
        return SelfEnding(settled, 0.0, 0.0)
    while_leading = _network_rate(everywhere, 1.0, QUICK, QUICK.size).value
    # The former leader cannot win the election after its crash, whereas a deposed leader can.
    first_chance = lossy / (len(losses) - 1)
    later_chance = lossy / len(losses)
    return SelfEnding(settled, later_chance * while_leading, first_chance / (1 - later_chance))


def _simulated_returns(cluster: Scenario, per_month: float) -> SelfEnding | None:
    """Run new clusters until their elections end. Return None if the budget ends first."""
    keys = {"cluster.leader": None, "writes_per_s": 0}
    trials = SteadyTrials(steady(cluster, [], MONTH_MS).replace(**keys))
    usual_gap_ns = ns(MONTH_MS / max(per_month, 1))
    budget = _BUDGETS * work_budget(trials)
    if _RETURNS_MIN * 2 * _QUIET_GAPS * usual_gap_ns * trials.work_per_ns > budget / 2:
        return None
    outcomes: list[SteadyOutcome] = []
    while len(outcomes) < _RETURNS and trials.work < budget:
        outcome = _until_quiet(trials, len(outcomes), usual_gap_ns, budget / 2)
        if outcome is None:
            return None
        outcomes.append(outcome)
    elections = sum(outcome.elections for outcome in outcomes)
    if len(outcomes) < _RETURNS_MIN or not elections:
        return None
    lasted_ms = sum(outcome.last_election_ns for outcome in outcomes) / NS_PER_MS
    leader = mode(outcome.leader for outcome in outcomes)
    # A crash removes that leader, so a cluster that began with it does not stand for a return.
    returns = sum(bool(outcome.elections) or outcome.leader != leader for outcome in outcomes)
    return SelfEnding(
        settled=_settled(cluster, leader),
        lasting_per_month=elections * MONTH_MS / lasted_ms,
        per_return=elections / returns,
    )


def _until_quiet(
    trials: SteadyTrials, trial: int, usual_gap_ns: int, work_max: float
) -> SteadyOutcome | None:
    """Repeat a trial for ever longer, until its elections have ended. None means they may not."""
    duration_ns = 2 * _QUIET_GAPS * usual_gap_ns
    while duration_ns * trials.work_per_ns <= work_max:
        outcome = trials.run(trial, duration_ns)
        gap_ns = max(usual_gap_ns, outcome.last_election_ns // max(outcome.elections, 1))
        if duration_ns - outcome.last_election_ns >= _QUIET_GAPS * gap_ns:
            return outcome
        duration_ns *= _GROWTH
    return None


def _settled(cluster: Scenario, leader: int) -> Scenario:
    """Remove the uneven loss, and the timeouts of the server whose election ends the cause."""
    if has_uneven_loss(cluster):
        cluster = with_even_loss(cluster)
    if not cluster.timeouts.server:
        return cluster
    others = [entry for entry in cluster.value(SERVERS) if entry["id"] != leader]
    return cluster.replace(**{SERVERS: others})
