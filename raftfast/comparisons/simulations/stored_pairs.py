"""Reads pairs of points from a results file, and finds their differences.

If the sweep kept its samples and the points have the same seed, trials are compared in pairs.
Otherwise the comparison uses the stored histograms, which are exact for counts and accurate to
0.05 % for times. Histograms do not record which trial used which random numbers, so the resulting
intervals are wider.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import groupby
from typing import Any, NamedTuple

from raftfast._util.type_aliases import Floats
from raftfast.comparisons import metrics as metric_names
from raftfast.comparisons.metric_rows import Differences, find
from raftfast.comparisons.result import Side, check_stops
from raftfast.comparisons.sides import HistogramColumns, Trials
from raftfast.errors import InputError
from raftfast.scenarios.schema import Stop
from raftfast.statistics.columns import run_digest
lazy from raftfast.sweeps.part import Part
lazy from raftfast.sweeps.results import SweepResult

_BLOCK_TRIALS = 1_000_000
_BLOCK_PAIRS = 50
"""The maximum number of pairs of points in one task for a worker.

A task also ends once it contains _BLOCK_TRIALS trials. Both sizes are conventions: a task should
outweigh the cost of sending it, and its samples must fit in memory.
"""

_TRIALS_MAX = 5_000_000
"""The maximum number of trials that a compared point may have.

The limit keeps memory use in check. Each trial needs about 90 bytes, and even a small file can
claim any number of trials.
"""


class _StoredPoint(NamedTuple):
    """The data needed to compare a point. `samples` is None unless the trials can be paired."""

    name: str
    whole: Part
    stop: Stop
    seed: int
    has_leases: bool
    samples: Mapping[str, Floats] | None


_Pair = tuple[_StoredPoint, _StoredPoint]


def pair_blocks(result: SweepResult, groups: Iterable[Mapping[str, int]]) -> Iterator[list[_Pair]]:
    """Yield blocks of pairs. Each pair is a group's first point and another point of that group."""
    has_samples = result.has_samples
    block: list[_Pair] = []
    trials = 0
    for group in groups:
        reference, *others = _read(result, group, has_samples)
        for other in others:
            block.append((reference, other))
            trials += other.whole.trials
            if len(block) >= _BLOCK_PAIRS or trials >= _BLOCK_TRIALS:
                yield block
                block = []
                trials = 0
    yield block


def stored_trials(result: SweepResult, points: Mapping[str, int]) -> list[Trials]:
    return [_unpacked(point)[1] for point in _read(result, points, result.has_samples)]


def _read(result: SweepResult, points: Mapping[str, int], has_samples: bool) -> list[_StoredPoint]:
    scenarios = [result.spec.simulated(point) for point in points.values()]
    check_stops(list(points), scenarios, is_stored=True)
    wholes = [result.whole(point) for point in points.values()]
    for whole in wholes:
        if whole.trials > _TRIALS_MAX:
            problem = f"point {whole.point} has {whole.trials:,} trials; "
            problem += f"at most {_TRIALS_MAX:,} can be compared"
            raise InputError(problem, key="by")
    can_pair = has_samples and len({scenario.seed for scenario in scenarios}) == 1
    samples = [_samples(result, point) if can_pair else None for point in points.values()]
    if any(columns is None for columns in samples):
        samples = [None] * len(points)
    stored = []
    for name, whole, scenario, columns in zip(points, wholes, scenarios, samples, strict=True):
        has_leases = scenario.clients.lease != "none"
        stored.append(_StoredPoint(name, whole, scenario.stop, scenario.seed, has_leases, columns))
    return stored


def compare_block(
    chosen: metric_names.MetricFilter | None, pairs: Sequence[_Pair]
) -> list[tuple[Side, Side, Differences]]:
    compared = []
    for _, same in groupby(pairs, key=lambda pair: pair[0].whole.point):
        references, others = zip(*same, strict=True)
        first, first_trials = _unpacked(references[0])
        for side, trials in map(_unpacked, others):
            compared.append((first, side, find(first_trials, trials, chosen=chosen)))
    return compared


def _unpacked(point: _StoredPoint) -> tuple[Side, Trials]:
    name, whole, stop, seed, has_leases, samples = point
    stored = whole.histograms()
    violations = stored.total("violations")
    digest = run_digest(whole.trials, [whole.blocks])
    side = Side(
        name=name,
        trials=whole.trials,
        seed=seed,
        censored=stored.censored,
        violations=violations,
        digest=digest,
        point=whole.point,
    )
    if samples is None:
        return side, Trials(HistogramColumns(stored), stop, None, has_leases)
    return side, Trials(samples, stop, seed, has_leases)


def _samples(result: SweepResult, point: int) -> Mapping[str, Any] | None:
    """Return the samples of a point, or None if the sweep did not keep all of them."""
    try:
        return result.samples(point)
    except InputError:
        return None
