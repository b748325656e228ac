"""Which points are paired, and how many events their replays may take."""

from types import SimpleNamespace

import numpy as np
import pytest

from raftfast.statistics.columns import BLOCK
from raftfast.statistics.effects import levels_in_grid
from raftfast.statistics.metric import Metric
from raftfast.sweeps.analysis.effects import pairing
from raftfast.sweeps.analysis.effects.point_scores import PointScores


def narrowed(values, errors, scores, trials=100):
    points = np.arange(values.size).reshape(values.shape)
    levels = levels_in_grid(values, errors, 0)
    return pairing.Pairing(points, trials, scores).narrowed(levels, 0, errors, may_replay=True)


@pytest.mark.parametrize(
    ("levels", "stored_trials", "sizes"),
    [
        (6, 0, [18, 6, 12, 4]),
        (7, 0, [6, 4]),
        (7, 100, [64, 4]),
        (7, 10_000, [20, 4]),
        (7, 100_000, [6, 4]),
    ],
)
def test_fewer_levels_and_then_fewer_lines_are_tried(levels, stored_trials, sizes):
    asked = []
    scores = SimpleNamespace(
        has_samples=stored_trials > 0, of=lambda points, **_: asked.append(len(points))
    )
    values = np.arange(levels * 40.0).reshape(levels, 40)
    narrowed(values, np.full(values.shape, 1000.0), scores, stored_trials or 100)
    assert asked == sizes


@pytest.mark.parametrize(
    ("last", "fractions", "paired"),
    [(6, [0.2, 0.5, 1], [0.2, 0.5]), (np.nan, [0.2, 0.5, 0.3], [0.5] * 3)],
)
def test_a_grid_with_gaps_gains_only_as_much_as_its_worst_pair(
    monkeypatch, last, fractions, paired
):
    remaining = iter(fractions)
    monkeypatch.setattr(pairing, "remaining_variance", lambda _: next(remaining))
    values = np.array([[1.0, 2], [3, 4], [5, last]])
    scores = SimpleNamespace(has_samples=False, of=lambda points, **_: points)
    assert list(narrowed(values, 10 * values, scores).paired.values()) == paired


@pytest.mark.parametrize(
    ("errors", "weighted"),
    [
        ([1, 0, 2, 9], {0: 1, 2: 2, 3: 9}),
        ([14, 1, 2, 3], {3: 1, 0: 2}),
        ([4, 5, 6, 7], {0: 1, 2: 1, 3: 1}),
    ],
)
def test_more_than_three_lines_are_drawn_in_proportion_to_their_noise(
    monkeypatch, errors, weighted
):
    found = {}

    def remaining_variance(pairs):
        found.update({point: error for (error, point), _ in pairs})
        return 0.5

    monkeypatch.setattr(pairing, "remaining_variance", remaining_variance)
    scores = SimpleNamespace(has_samples=False, of=lambda points, **_: points)
    narrowed(np.array([[1.0] * 4, [2.0] * 4]), np.array([errors, [0.0] * 4]), scores)
    assert found == pytest.approx(weighted)


def replayed(size, trials, events):
    """Return the points that are replayed if the first two of `size` points are paired."""
    wholes = {
        point: SimpleNamespace(point=point, trials=count, events=events)
        for point, count in enumerate(trials)
    }
    file = SimpleNamespace(finished_trials=wholes.get, has_samples=False)
    scores = PointScores(file, SimpleNamespace(size=size), Metric.of("election_ms.mean"))
    points = []
    scores._replayed = lambda whole, _: points.append(whole.point)
    scores.of([0, 1], may_replay=True)
    return points


@pytest.mark.parametrize(
    ("size", "trials", "events"), [(2, 10, 2.5e7), (2, 4 * BLOCK, 1e8), (1000, 10, 2.5e8)]
)
def test_the_budget_for_the_first_blocks_has_a_minimum_and_a_maximum(size, trials, events):
    assert replayed(size, [trials] * 2, events) == [0, 1]
    assert replayed(size, [trials] * 2, events + 1) == []


def test_replays_may_take_a_fiftieth_of_the_sweeps_events():
    assert replayed(100, [10, 10], 1e8) == [0, 1]
    assert replayed(99, [10, 10], 1e8) == []


@pytest.mark.parametrize("trials", [[10], [10, 20]])
def test_unfinished_and_unequal_points_are_not_replayed(trials):
    assert replayed(2, trials, 1) == []
