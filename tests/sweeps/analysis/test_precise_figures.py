"""Sentences quote only precise figures, and a table claims nothing that rests on rough ones."""

import random
import re

import pytest

import raftfast
from raftfast.runs.long_run.expectation import estimate_of
from tests.conftest import HAS_COMPILED
from tests.support.examples import seeds

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(not HAS_COMPILED, reason="needs years of stalls"),
    pytest.mark.filterwarnings("ignore::raftfast.Notice"),
]

TIMEOUT = "election-timeout"
CHANGE = r"That is (?:([\d.]+) % (more|less) than|([\d.]+) times as long as|about the same as) with"
RATES = r"at ([\d.]+) needless elections? a month instead of ([\d.]*\d)"


def words(found):
    return " ".join(str(found).split())


def stated_ratio(text):
    percent, direction, factor = re.search(CHANGE, text).groups()
    if factor:
        return float(factor)
    return 1 + float(percent or 0) / (100 if direction == "more" else -100)


def worst_of_runs(found, row, stalls, seed):
    """Return the highest tail and the highest rate that `run` finds, each with its interval."""
    tails, rates = [], []
    for column in range(found.grid.points.shape[1]):
        keys = found.setting_at(row) | found.condition_at(column)
        figures = raftfast.run("etcd", trials=1, seed=seed, stalls=stalls, **keys).expectation
        tails.append(estimate_of(figures, "failover_tail_ms")[:3])
        rates.append(estimate_of(figures, "needless_per_month")[:3])
    return max(tails), max(rates)


@pytest.mark.parametrize("seed", seeds(2))
def test_the_headline_agrees_with_runs_of_both_settings(seed):
    rng = random.Random(seed)
    stalls = 1, {"lognormal": [rng.uniform(350, 550), rng.uniform(0.6, 0.8)]}
    vary = {
        TIMEOUT: range(1000, 5000, 500),
        "latency": rng.sample(range(1, 30), 3),
        "nodes": [3, 5],
    }
    with raftfast.sweep("etcd", vary=vary, stalls=stalls, trials=200, seed=seed, jobs=1) as result:
        found = result.recommend()
        text = words(found)
    (_, new_low, new_high), new_rate = worst_of_runs(found, found.winner, stalls, seed)
    (_, old_low, old_high), old_rate = worst_of_runs(found, found.current, stalls, seed)
    assert new_low / old_high <= stated_ratio(text) <= new_high / old_low
    for stated, (rate, low, high) in zip(
        re.search(RATES, text).groups(), (new_rate, old_rate), strict=True
    ):
        assert abs(float(stated) - rate) <= high - low + 0.05 * rate  # It has two digits.


def test_a_table_marks_its_rough_cells_and_claims_no_gap_or_order():
    vary = {TIMEOUT: range(1000, 4001, 500), "latency": [1, 5, 10, 25], "nodes": [3, 5]}
    stalls = 1, {"lognormal": [400, 0.8]}
    with raftfast.sweep("etcd", vary=vary, stalls=stalls, trials=200, jobs=1) as result:
        found = result.recommend()
        text = str(found)
        by_rate = words(result.recommend("needless_per_month"))
    assert stated_ratio(words(found)) == pytest.approx(1.68, abs=0.08)
    rows = [line for line in text.splitlines() if line.endswith("slower") and "~" in line]
    assert len(rows) >= 2 and not any("%" in row or "times" in row for row in rows)
    timeouts = [int(row.split()[0]) for row in rows]
    assert timeouts == sorted(timeouts)
    (winner,) = (line for line in text.splitlines() if line.endswith("recommended"))
    assert "~" not in winner and "Figures with ~ come from small samples" in words(found)
    assert "That is a change from" in by_rate and "instead of" not in by_rate


def test_the_closest_configuration_is_quoted_with_the_rate_of_a_run():
    vary = {TIMEOUT: range(1000, 1600, 100), "latency": [1, 5, 10, 25], "nodes": [3, 5]}
    stalls = 1, {"lognormal": [900, 0.8]}
    with raftfast.sweep("etcd", vary=vary, stalls=stalls, trials=200, jobs=1) as result:
        found = result.recommend()
        stated = float(re.search(r"but it causes ([\d.]+) needless", words(found))[1])
    _, (rate, _, _) = worst_of_runs(found, found.decision.order[0], stalls, seed=1)
    assert stated == pytest.approx(rate, rel=0.05)
