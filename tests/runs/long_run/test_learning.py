"""A strategy that learns is measured, declined, or told what was assumed."""

import json
import math
import random
import re
import shlex
from pathlib import Path

import numpy as np
import pytest

import raftfast
from raftfast import Scenario
from raftfast.errors import UnmeasurableError
from raftfast.runs.engine_config import engine_config
from raftfast.runs.long_run.rests import _are_alike, check_omitted_stalls, find_rest
from raftfast.runs.long_run.stalls import scenario_stall_rates, with_stalls
from raftfast.runs.long_run.trials import LongTrials
from raftfast.runs.timeout_samples import follower_timeouts
from tests.conftest import HAS_COMPILED
from tests.support.command import raftfast as run_command

pytestmark = pytest.mark.skipif(not HAS_COMPILED, reason="probes thousands of heartbeats")

THREE = Scenario.preset("paper").replace(nodes=3)
ROWS = {}


def two_gaps_ms(rows, draw):
    last_ms, term, mean_ms = rows.get(draw.server, (math.inf, None, None))
    if draw.now_ms < last_ms:
        term, mean_ms = None, 75.0
    if term == draw.term and not draw.campaigning:
        mean_ms += 0.05 * (draw.now_ms - last_ms - mean_ms)
    rows[draw.server] = draw.now_ms, None if draw.campaigning else draw.term, mean_ms
    return draw.uniform_ms if draw.campaigning else min(2 * mean_ms, 5000) + 150 * draw.u


class InClass:
    rows = {}  # noqa: RUF012

    def timeout_ms(self, draw):
        return two_gaps_ms(self.rows, draw)


def in_global(draw):
    return two_gaps_ms(ROWS, draw)


def in_closure():
    rows = {}
    return lambda draw: two_gaps_ms(rows, draw)


class Stateless:
    def timeout_ms(self, draw):
        return draw.uniform_ms + draw.gap_ms / 10 + draw.now_ms % 7 + draw.term % 3


class Backoff:
    extra_ms = 0.0

    def timeout_ms(self, draw):
        if draw.campaigning:
            self.extra_ms = min(2 * self.extra_ms + 150, 1200)
            return draw.uniform_ms
        self.extra_ms = max(self.extra_ms - 2, 0)
        return draw.uniform_ms + self.extra_ms


class WaryOfStalls:
    last_ms = term = None
    until_ms = 0.0

    def timeout_ms(self, draw):
        if draw.term == self.term and 1500 < draw.now_ms - self.last_ms < 60_000:
            self.until_ms = draw.now_ms + 7_200_000
        self.last_ms, self.term = draw.now_ms, draw.term
        return draw.uniform_ms * (3 if draw.now_ms < self.until_ms else 1)


def words(report):
    return " ".join(str(report).split())


@pytest.mark.slow
@pytest.mark.parametrize("strategy", [InClass, in_global, in_closure()], ids=list("cgl"))
def test_state_outside_the_instance_is_found(strategy):
    compared = raftfast.compare(THREE, "uniform", strategy, names=["a", "b"], trials=200, jobs=1)
    assert compared.running["b"].failover_ms == pytest.approx(215, rel=0.15)
    assert words(compared).count("share the strategy's state") == 1
    assert follower_timeouts(THREE.with_strategy(strategy)).shortest_ms > 100


def test_a_strategy_without_state_gets_no_rest_and_no_note():
    cluster = THREE.with_strategy(Stateless)
    assert find_rest(cluster, engine_config(cluster)).memory is None
    assert "state" not in words(raftfast.run(cluster, 20, jobs=1)).replace("Stateless", "")


@pytest.mark.slow
def test_a_margin_that_builds_up_from_fault_to_fault_lengthens_the_rest():
    cluster = THREE.replace(election="300..600", heartbeat=80, latency=1).with_strategy(Backoff)
    assert LongTrials(cluster, []).expectation(240).failover_ms == pytest.approx(370, rel=0.12)


@pytest.mark.slow
@pytest.mark.parametrize(("per_day", "is_declined"), [(96, True), (0.1, False)])
def test_harmless_stalls_within_the_memory_get_no_rate(per_day, is_declined):
    slow = Scenario.from_dict({}).replace(nodes=3, election="3000..6000", heartbeat=1000)
    cluster = with_stalls(slow.with_strategy(WaryOfStalls), (per_day, {"lognormal": [1500, 0.6]}))
    if is_declined:
        with pytest.raises(UnmeasurableError, match="remembers the harmless stalls"):
            LongTrials(cluster, scenario_stall_rates(cluster))
    else:
        assert LongTrials(cluster, scenario_stall_rates(cluster)).rate(50).value < 3


@pytest.mark.slow
def test_a_memory_may_hold_a_twentieth_of_an_omitted_stall():
    """Two hours hold that many at 0.6 stalls a day."""
    slow = Scenario.from_dict({}).replace(nodes=3, election="3000..6000", heartbeat=1000)
    cluster = slow.with_strategy(WaryOfStalls)
    rest = find_rest(cluster, engine_config(cluster))
    check_omitted_stalls(cluster, rest, omitted_per_day=0.5)
    with pytest.raises(UnmeasurableError, match="remembers the harmless stalls"):
        check_omitted_stalls(cluster, rest, omitted_per_day=0.7)


@pytest.mark.parametrize(("time_ms", "is_alike"), [(96, True), (104, True), (106, False)])
def test_a_longer_rest_may_change_the_failovers_by_a_twentieth(time_ms, is_alike):
    assert _are_alike(np.full((32, 2), time_ms), np.full((32, 2), 100)) == is_alike


@pytest.mark.slow
@pytest.mark.follows("To confirm the failover, run")
@pytest.mark.parametrize("command", ["run", "compare --strategy uniform"])
def test_the_note_has_a_plain_run_that_confirms_the_failover(command, tmp_path):
    line = f"{command} default -p nodes=3 -p election=3000..6000 -p heartbeat=1000 -n 200 -j 1"
    strategy = ["--strategy", f"{Path(__file__)}:Backoff", "--stalls", "0/day", "--json"]
    found = json.loads(run_command(*line.split(), *strategy, cwd=tmp_path).stdout)
    entry = found["prices"][1] if "prices" in found else {**found, **found["expectation"]}
    assert "what it learns over longer times is not seen" in entry["strategy_note"]
    (plain,) = re.findall(r"`raftfast (.*)`", entry["strategy_note"])
    confirmed = json.loads(run_command(*shlex.split(plain), "--json", cwd=tmp_path).stdout)
    failover_ms = confirmed["metrics"]["unavailable_ms"]["mean"]
    assert failover_ms == pytest.approx(entry["failover_ms"], rel=0.2)


def test_a_plain_run_shows_a_strategy_only_the_times_of_its_trials():
    times_ms = []

    def logging(draw):
        times_ms.append(draw.now_ms)
        return draw.uniform_ms

    raftfast.run(THREE, 20, strategy=logging, jobs=1).to_dict()
    assert max(times_ms) < 60_000


class WithOwnNumbers:
    def __init__(self):
        self.rng = random.Random()

    def timeout_ms(self, draw):
        return self.rng.uniform(150, 300)


@pytest.mark.slow
def test_random_numbers_are_no_memory_of_stalls():
    cluster = with_stalls(THREE.with_strategy(WithOwnNumbers), (1, (10, 200)))
    assert LongTrials(cluster, scenario_stall_rates(cluster)).rate(50).value > 1
