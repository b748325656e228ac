"""Rules of single stages of the long run, whose mistakes would only shift an estimate."""

import numpy as np
import pytest

from raftfast import Scenario
from raftfast._util.limits import NS_PER_MS
from raftfast.core import constants as c
from raftfast.runs.long_run import collapse, precision
from raftfast.runs.long_run.evidence import Effort
from raftfast.runs.long_run.judge import ClusterJudge
from raftfast.runs.long_run.rate import MonthlyRate
from raftfast.runs.long_run.schedule import Schedule, ScreenedStall
from raftfast.runs.long_run.stalls import scenario_stall_rates, with_stalls
from tests.conftest import HAS_COMPILED


def test_a_long_rest_gets_only_the_stalls_that_were_left_out():
    (rate,) = scenario_stall_rates(with_stalls(Scenario.preset("paper"), (2000, (1, 1000))))
    stall = ScreenedStall(rate, harmless_ms=999.999)
    schedule = Schedule([stall], 75, 1, precision.DEFAULT, rest_heartbeats=1536)
    planned, _, weights, _ = schedule.faults(1.0, [0])
    added_ms = planned[weights == 0, c.EPISODE_LENGTH] / NS_PER_MS
    assert added_ms.size > 5
    assert added_ms.max() < stall.harmless_ms


@pytest.mark.parametrize(
    ("fractions", "collapses"),
    [([0, 0, 0.4, 0.4], False), ([0.2, 0.2, 0.2, 1], False), ([0, 0.4, 0.5, 0.5], True)],
)
def test_a_collapse_needs_both_the_mean_and_two_trials(fractions, collapses, monkeypatch):
    cluster = Scenario.preset("paper")
    columns = {c.COLUMN_UNAVAILABLE_MS: np.array(fractions) * collapse._duration_ms(cluster) * 1e6}
    monkeypatch.setattr(collapse, "_run", lambda *_: columns)
    assert bool(collapse.find_collapse.__wrapped__(cluster)) == collapses


@pytest.mark.slow
@pytest.mark.skipif(not HAS_COMPILED, reason="simulates months of a cluster")
@pytest.mark.parametrize("seed", [1, 2, 3])
def test_a_few_elections_a_month_from_spikes_are_clearly_above_the_limit(seed):
    """Plain runs of this cluster have five elections a month."""
    keys = {"nodes": 3, "latency": {"p50": 10, "p99": 30.1}, "network.ordered": False}
    cluster = Scenario.of("logcabin", electionTimeoutMilliseconds=150, seed=seed, **keys)
    assert ClusterJudge(cluster, 1, Effort.SETTLED).measure().rate.low > 1


def test_a_plain_run_replaces_only_the_network_part_of_the_interval():
    estimate = MonthlyRate(5.0, 4.0, 6.0, from_stalls=4.0)
    assert estimate.with_network(30, 20, 43)[:3] == pytest.approx((34, 3.2 + 20, 4.8 + 43))
