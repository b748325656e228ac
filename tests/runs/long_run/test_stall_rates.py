"""The arithmetic around long runs: rates of stalls, and confidence intervals."""

import numpy as np
import pytest

from raftfast import Scenario
from raftfast.runs.long_run.expectation import failover_metrics, half_width, interval_fields
from raftfast.runs.long_run.stalls import (
    StallRate,
    scenario_stall_rates,
    stall_events,
    stall_tables,
    steady,
)

# Eight stalls a day, of 0 to 800 ms.
EVEN = StallRate("isolate", lambda ms: max(0.0, 8 - ms / 100))


def test_rates_become_lengths_totals_and_events():
    assert EVEN.lengths_at(np.array([6.0, 1.0])) == pytest.approx([200, 700], rel=0.01)
    assert EVEN.total_below(300) == pytest.approx(3 * 150)
    parts = [(1, 100, 200), (2, 200, 400), (4, 400, 400)]
    mixture = [[round(count / 7, 12), {"uniform": ends}] for count, *ends in parts]
    event = {"do": "isolate", "who": "leader", "every_ms": round(864e5 / 7, 3)}
    assert EVEN.event(100, 400, 2) == {**event, "for_ms": {"mixture": mixture}}


def test_the_estimate_has_the_rates_of_the_leader_s_repeated_stalls():
    (stall,) = stall_events((4, 300))
    assert (stall["every_ms"], stall["for_ms"]) == (216e5, {"uniform": [300, 300]})
    stalls = [stall, {**stall, "do": "isolate"}, {**stall, "do": "disk-stall"}]
    once = {"do": "pause", "who": "leader", "at_ms": 5, "for_ms": 9}
    others = [{**stall, "who": 0}, {**stall, "do": "crash"}, once]
    scenario = steady(Scenario.from_dict({"scenario.writes_per_s": 7}), others + stalls, 1000)
    assert stall_tables(scenario) == [{**stall, "who": [0]}, *stalls]
    assert [(x.per_day(299), x.per_day(300)) for x in scenario_stall_rates(scenario)] == [
        (4, 0)
    ] * 3
    assert scenario.scenario.writes_per_s == 7
    without = steady(scenario, others, 1000)
    assert without.scenario.writes_per_s == 7
    assert scenario_stall_rates(without) == []


def test_an_interval_uses_student_s_t_and_never_begins_below_zero():
    assert half_width(np.array([1.0, 3, 5, 7, 9])) == pytest.approx(2.776 * 2**0.5, rel=0.003)
    assert interval_fields("x", 1, -2, 4) == {"x": 1, "x_ci95_low": 0, "x_ci95_high": 4}


def test_failovers_have_a_mean_a_slowest_tenth_and_a_percentile():
    """The trials have means of 498.5 to 502.5 ms."""
    found = failover_metrics(np.arange(1, 1001.0), np.arange(1000) % 5, trials=5)
    names = "failover_ms", "failover_tail_ms", "failover_p99_ms", "failover_ms_ci95_high"
    expected = 500.5, 950.5, 990.01, 500.5 + 2.776 * 0.5**0.5
    assert [found[name] for name in names] == pytest.approx(expected, abs=0.01)
