"""Frequent stalls do not make a running cluster behave like a newly started one."""

import numpy as np
import pytest

from raftfast import Scenario
from raftfast._util.units import MONTH_DAYS
from raftfast.core import constants as c
from raftfast.runs.long_run.player import Player
from raftfast.runs.long_run.precision import Precision
from raftfast.runs.long_run.schedule import Schedule, ScreenedStall
from raftfast.runs.long_run.stalls import StallRate, scenario_stall_rates, with_stalls
from raftfast.runs.long_run.trials import LongTrials
from raftfast.runs.worker import Worker
from raftfast.scenarios.strategies.named_strategies import all_strategies
from tests.conftest import HAS_COMPILED

pytestmark = pytest.mark.skipif(not HAS_COMPILED, reason="simulates thousands of years")


def long_trials(preset, stalls, **keys):
    stalling = with_stalls(Scenario.of(preset, nodes=3, **keys), stalls)
    return LongTrials(stalling, scenario_stall_rates(stalling))


@pytest.mark.parametrize("has_memory", [True, False])
@pytest.mark.parametrize(("crashes", "months"), [(0, 48), (0.5, 12), (1, 6), (30, 0.2)])
def test_the_stages_count_the_stalls_of_each_length_once(has_memory, crashes, months):
    rate = StallRate("pause", lambda ms: 5000 * max(1 - ms / 1000, 0))
    schedule = Schedule([ScreenedStall(rate)], 50, 1, Precision(), True, has_memory, crashes)
    planned, indexes, weights, _ = schedule.faults(crashes, [0])
    assert schedule.months(crashes) == months
    assert weights[indexes == 1].sum() == crashes * months
    assert (np.diff(planned[:, c.EPISODE_AT]) >= 0).all()
    for length_ms in 0, 500, 960, 999:
        counted = weights[planned[:, c.EPISODE_LENGTH] > length_ms * 1e6].sum()
        assert counted == pytest.approx(rate.per_day(length_ms) * MONTH_DAYS * months, rel=0.15)


@pytest.mark.parametrize(
    ("harmless_ms", "deposing_ms", "is_small"),
    [(0, 974, True), (0, 976, False), (900, 997, True), (900, 998, False)],
)
def test_the_stages_are_small_if_they_count_only_deposing_stalls(
    harmless_ms, deposing_ms, is_small
):
    rate = StallRate("pause", lambda ms: 5000 * max(1 - ms / 1000, 0))
    stall = ScreenedStall(rate, harmless_ms, deposing_ms=deposing_ms)
    planned, indexes, weights, _ = Schedule([stall], 50, 1, Precision()).faults(1, [0])
    is_early = (indexes == 0) & (weights < weights.max())
    shortest_ms = planned[is_early, c.EPISODE_LENGTH].min() / 1e6
    assert (len(planned) < 1500) == is_small
    assert (shortest_ms > deposing_ms) == is_small


@pytest.mark.slow
@pytest.mark.parametrize("strategy", all_strategies())
def test_small_stages_give_the_same_rates_with_less_work(strategy, monkeypatch):
    skipped = []

    def watched(self, simulator, *arguments, play=Player._play):
        played = play(self, simulator, *arguments)
        skipped.append(simulator.worker.ensemble.heartbeat_skipping.events)
        return played

    def grow(self, trial, grow=Worker.grow):
        skipped.append(self.ensemble.heartbeat_skipping.events)  # This attempt is repeated.
        grow(self, trial)

    def measure():
        skipped.clear()
        trials = long_trials("etcd", (5000, (100, 8000)), strategy=strategy)
        return trials.rate_far_above(1), trials._player.events - sum(skipped)

    monkeypatch.setattr(Player, "_play", watched)
    monkeypatch.setattr(Worker, "grow", grow)
    rate, events = measure()
    monkeypatch.setattr(Schedule, "relies_on_deposing_stalls", False)
    full_rate, full_events = measure()
    assert rate == pytest.approx(full_rate, rel=0.03)
    if strategy == "fixed":  # Without memory, the stages are always small.
        assert events == full_events
    else:
        assert events < full_events / 3


@pytest.mark.slow
@pytest.mark.parametrize(
    ("do", "longest_ms", "strategy"),
    [
        ("disk-stall", 3000, "uniform"),  # A leader without writes survives these stalls.
        ("pause", 3000, "uniform_ms + (1200 if term > 100 else 0)"),
        ("pause", 6e6, "uniform_ms + 5 * min(term, 1000)"),
    ],
)
def test_the_stages_are_large_if_followers_wait_longer_than_in_the_pilot(do, longest_ms, strategy):
    rate = StallRate(do, lambda ms: 50 * max(1 - ms / longest_ms, 0))
    trials = LongTrials(Scenario.of("etcd", nodes=3, strategy=strategy), [rate])
    assert trials._schedule.relies_on_deposing_stalls
    trials.rate_far_above(1)
    assert not trials._schedule.relies_on_deposing_stalls


@pytest.mark.slow
@pytest.mark.parametrize(("per_day", "is_corrected"), [(50, True), (2, False)])
def test_a_survived_stall_raises_the_deposing_length_only_with_stages(per_day, is_corrected):
    trials = long_trials("etcd", (per_day, (100, 4000)))
    (stall,) = trials._schedule.stalls
    stall.deposing_ms = 1000  # The timeouts are between 1000 and 2000 ms.
    trials.rate_far_above(1)
    assert trials.has_stages == is_corrected
    assert (1500 < stall.deposing_ms < 2400) == is_corrected


@pytest.mark.slow
def test_stalls_below_the_configured_timeouts_depose_the_leaders_of_dynatune():
    trials = long_trials("etcd", (5000, (100, 900)), strategy="dynatune", latency_ms=10)
    trials.rate_far_above(1)
    assert trials._schedule.relies_on_deposing_stalls


@pytest.mark.slow
def test_a_late_campaign_is_not_mistaken_for_learning():
    # A disk stall begins with the next write, which may come after several timeouts.
    disk = StallRate("disk-stall", lambda ms: 5 * max(1 - ms / 8000, 0))
    pauses = StallRate("pause", lambda ms: 50 * max(1 - ms / 8000, 0))
    cluster = Scenario.of("etcd", nodes=3, writes_per_s=0.5, persist_ms=1, writes_block="sending")
    trials = LongTrials(cluster, [disk, pauses])
    trials.rate_far_above(1)
    assert trials._schedule.relies_on_deposing_stalls


@pytest.mark.slow
@pytest.mark.parametrize("strategy", all_strategies())
def test_stalls_that_cause_no_campaign_leave_the_failover_within_its_margins(strategy):
    # The learning strategies have far shorter timeouts than the range says.
    longest_ms = {"dynatune": 0.01, "phi-accrual": 20}.get(strategy, 600)
    stalls = (200, (longest_ms / 2, longest_ms))
    size = 100 if strategy == "dynatune" else 4000  # Its many heartbeats are slow to simulate.
    quiet = long_trials("etcd", (0, 0), strategy=strategy).expectation(size)
    stalling = long_trials("etcd", stalls, strategy=strategy).expectation(size)
    for metric in "failover_ms", "failover_tail_ms":
        low_ms, high_ms = stalling.interval(metric)
        quiet_low_ms, quiet_high_ms = quiet.interval(metric)
        assert low_ms <= quiet_high_ms and quiet_low_ms <= high_ms


@pytest.mark.slow
def test_kept_timeouts_have_about_the_elections_of_plain_runs():
    plain_per_month = 1.26  # from 540 months with a crash a month
    estimate = long_trials("etcd", (200, (100, 1200))).rate(1000).value
    assert plain_per_month / 1.5 < estimate < 2 * plain_per_month


@pytest.mark.slow
def test_rare_long_stalls_are_found_among_very_many_short_ones():
    lengths = {"mixture": [[1 - 1e-6, 74], [1e-6, 1000]]}
    # With a processing time, no bound shows that the short stalls are harmless.
    trials = long_trials("paper", (1e5, lengths), latency_ms=0.1, process_ms=0.001)
    assert trials.has_stages
    assert trials.rate(240).value == pytest.approx(0.1 * MONTH_DAYS, rel=0.1)


@pytest.mark.slow
def test_short_stalls_precede_the_timed_crashes_if_few_stalls_depose_leaders():
    with_all_stalls_ms = 1300  # from trials that are neither thinned nor staged
    lengths = {"mixture": [[0.97, 960], [0.03, 10_000]]}
    found = long_trials("etcd", (6, lengths)).expectation()
    assert found.failover_ms == pytest.approx(with_all_stalls_ms, rel=0.025)


@pytest.mark.slow
def test_stalls_have_time_to_restore_the_preferred_leader_between_crashes():
    with_all_stalls_ms = 428  # from trials that are neither thinned nor staged
    found = long_trials("paper", (30, (80, 107)), strategy="priority").expectation()
    assert found.failover_ms == pytest.approx(with_all_stalls_ms, rel=0.04)
