"""A looser limit on needless elections never gives a worse result."""

from itertools import product

import pytest

import raftfast
from raftfast.scenarios.strategies.named_strategies import all_strategies
from tests.support.examples import some

TAIL = "failover_tail_ms"
SCALED = [name for name in all_strategies() if name != "dynatune"]  # Dynatune has no factor.


def ranked(strategy, latency, limit):
    options = {"fixed_parameters": True, "verify": False, "trials": 400, "jobs": 1}
    return raftfast.rank("paper", [strategy], latency=latency, needless_per_month=limit, **options)


def only_fit(board):
    (fit,) = board[0].fits.values()
    return fit


@pytest.mark.slow
@pytest.mark.parametrize(("strategy", "latency"), some(product(SCALED, ["20..40", "60..100"]), 3))
def test_a_looser_limit_is_never_worse(strategy, latency):
    tight, loose = (only_fit(ranked(strategy, latency, limit)) for limit in (0.3, 4))
    if not tight.problem:
        assert not loose.problem
        assert loose.expectation.interval(TAIL)[0] <= tight.expectation.interval(TAIL)[1]


@pytest.mark.slow
def test_a_strategy_that_elects_nobody_at_the_smallest_factor_gets_a_larger_one():
    board = ranked("quick-retry", "20..40", 4)
    fit = only_fit(board)
    assert fit.expectation.failover_tail_ms < 1400 and fit.expectation.needless_per_month < 1
    assert board.scenario().timeouts.scale == fit.scale > 2 * fit.smallest_scale
    low_ms, high_ms = board.timeouts_ms("quick-retry")
    assert low_ms == 150 * fit.scale and f"{low_ms:.0f}..{high_ms:.0f}" in str(board)


def test_the_smallest_factor_stays_if_elections_are_quick():
    board = ranked("uniform", 1, 1)
    assert only_fit(board).expectation.needless_per_month == 1
    assert "factor is larger" not in str(board)
