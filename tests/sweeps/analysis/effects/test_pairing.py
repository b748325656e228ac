"""Effects use the random numbers that the points of a sweep share."""

import numpy as np
import pytest

import raftfast
from raftfast.statistics.metric import Metric
from raftfast.statistics.paired_effects import Scores, remaining_variance, scored_column
from raftfast.sweeps.analysis.effects import point_scores
from raftfast.sweeps.analysis.effects.effect_grid import EffectGrid
from validation.effects import CRASHES, TIMEOUTS

AXES = {**TIMEOUTS, "latency": [1, 50]}


def swept(axes=AXES, base=CRASHES, tables=(), **options):
    spec = {"trials": 100, "base": base, "sweep": axes, **dict(tables)}
    return raftfast.sweep(spec, executor="threads", jobs=1, **options)


def unpaired(points, metric="mean"):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(EffectGrid, "pair", lambda *_, **__: None)
        return points.importance(metric).effects


def is_unpaired(points):
    return points.importance("mean").effects == unpaired(points)


@pytest.fixture(scope="module")
def points():
    with swept() as result:
        yield result


@pytest.mark.parametrize("metric", ["mean", "availability"])
def test_a_replay_narrows_only_the_interval_of_an_undecided_effect(points, metric):
    (timeout, latency), before = points.importance(metric).effects, unpaired(points, metric)
    assert timeout == before[0] and latency.difference == before[1].difference
    assert 0 == before[1].ci95[0] < latency.ci95[0] < latency.ci95[1] < before[1].ci95[1]


def test_samples_narrow_all_effects_without_a_replay(points, monkeypatch):
    timeout, latency = points.importance().effects
    monkeypatch.delattr(point_scores, "Worker")
    with swept(samples=True) as stored:
        effects = stored.importance().effects
    assert effects[0].ci95[0] > timeout.ci95[0]
    assert effects[1] == latency and 1.04 < latency.relative.ci95[0] < 1.09


@pytest.mark.slow
def test_a_larger_grid_with_gaps_is_paired_on_some_of_its_lines():
    axes = {**TIMEOUTS, "nodes": [3, 5, 7], "latency": [1, 25, 50]}
    with swept(axes, tables={"exclude": [{"nodes": 7, "latency": 25}]}) as points:
        before, after = unpaired(points), points.importance().effects
    assert [x.relative.ci95[0] > 1 for x in before] == [True, False, False]
    assert all(x.relative.ci95[0] > 1 for x in after)


@pytest.mark.parametrize(("name", "value"), [("_EVENTS_MIN", 1e6), ("block_digest", bytes)])
def test_a_replay_needs_few_events_and_the_stored_digest(points, monkeypatch, name, value):
    monkeypatch.setattr(point_scores, name, value)
    assert is_unpaired(points)


def uniform(draw):
    return draw.uniform_ms


@pytest.mark.parametrize(
    "options",
    [
        pytest.param({"tables": {"common_random_numbers": False}}, id="independent-random-numbers"),
        pytest.param({"axes": {"seed": [1, 2]}}, id="swept-seed"),
        pytest.param(
            {"axes": {"latency": [1, 5]}, "base": {"preset": "etcd"}, "strategy": uniform},
            id="python-strategy",
        ),
    ],
)
def test_other_random_numbers_and_code_are_not_replayed(options, monkeypatch):
    monkeypatch.delattr(point_scores, "Worker")
    with swept(**options) as points:
        assert is_unpaired(points) and unpaired(points)[-1].ci95[0] == 0


def test_a_few_large_differences_leave_the_variance_as_it_is():
    common, noise = np.random.default_rng(1).normal(size=(2, 1000))

    def remaining(differences, jump=0.0):
        sides = (1.0, Scores(common, jump)), (1.0, Scores(common + differences, jump))
        return remaining_variance([sides])

    assert remaining(0.1 * noise) == pytest.approx(0.005, rel=0.1)
    assert remaining(0.1 * noise, jump=10) == pytest.approx(0.055, rel=0.1)
    assert remaining(0.1 * noise + 5 * (np.arange(1000) < 2)) == remaining(0) == 1


def test_only_statistics_that_move_smoothly_are_paired():
    paired = {
        "election_ms.mean": "election_ms",
        "election_ms.p90": "election_ms",
        "election_ms.over_2s": "election_ms",
        "messages.mean": "messages",
        "rate.multi_term": "terms",
        "rate.availability": "unavailable_ms",
    }
    for name in (*paired, "messages.p90", "election_ms.max", "election_ms.sd", "rate.won_by_0"):
        assert scored_column(Metric.of(name)) == paired.get(name), name
