"""Gets the individual trials of a few points, from stored samples or by simulating them again."""

from collections.abc import Sequence
from functools import cache, partial

from raftfast._util.interrupts import run_interruptibly
from raftfast.errors import RaftfastError
from raftfast.runs.engine_config import engine_config
from raftfast.runs.worker import Worker
from raftfast.scenarios.strategies.named_strategies import is_code
from raftfast.statistics.columns import BLOCK, Columns, block_digest, weighted_sums
from raftfast.statistics.histograms.packing import unpack_samples
from raftfast.statistics.metric import Metric
from raftfast.statistics.paired_effects import Scores, trial_scores
from raftfast.sweeps.part import DIGEST_BYTES, Part
from raftfast.sweeps.specs.spec import Spec
from raftfast.sweeps.storage.sweep_file import SweepFile

_EVENTS_MIN, _EVENTS_MAX = 5e7, 5e8
_EVENTS_FRACTION = 0.02
"""Replays may take this fraction of the sweep's events, within these bounds. Unlike a time, a count
gives the same output on every machine. It includes the heartbeats that the engine skips."""
_GROWTH = 32
_STORED_MAX = 20 * BLOCK


class PointScores:
    """The scores (see `statistics.paired_effects`) of one metric at the points of a sweep."""

    def __init__(self, file: SweepFile, spec: Spec, metric: Metric) -> None:
        self.has_samples = file.has_samples
        self._file = file
        self._spec = spec
        self._metric = metric
        self._whole = cache(file.finished_trials)
        self._scores: dict[int, Scores | None] = {}
        self._events = 0

    def of(self, points: Sequence[int], *, may_replay: bool) -> list[Scores | None] | None:
        """Return the scores of the same trials at each point, or None if they are unavailable."""
        wholes = [whole for whole in map(self._whole, points) if whole]
        if len(wholes) < len(points) or len({whole.trials for whole in wholes}) > 1:
            return None
        if self.has_samples:
            for whole in wholes:
                if whole.point not in self._scores and (trials := self._stored(whole)):
                    self._keep(whole.point, trials)
        if missing := [whole for whole in wholes if whole.point not in self._scores]:
            in_sweep = self._spec.size * sum(whole.events for whole in wholes) / len(wholes)
            events_max = min(max(_EVENTS_FRACTION * in_sweep, _EVENTS_MIN), _EVENTS_MAX)
            needed = sum(whole.events * min(1, BLOCK / whole.trials) for whole in missing)
            if not may_replay or self._events + needed > events_max:
                return None
            for whole in missing:
                self._keep(whole.point, self._replayed(whole, events_max))
        scores = [self._scores[point] for point in points]
        sizes = {point_scores.values.size for point_scores in scores if point_scores}
        return scores if len(sizes) == 1 else None

    def _keep(self, point: int, trials: Columns | None) -> None:
        self._scores[point] = None
        if trials is not None:
            timeout_ms = self._spec.table("timeouts", point).scaled_ms[1]
            self._scores[point] = trial_scores(self._metric, trials, timeout_ms)

    def _stored(self, whole: Part) -> Columns | None:
        trials = Columns()
        wanted = min(whole.trials, _STORED_MAX)
        for first, count, packed in self._file.packed_samples(whole.point):
            is_next = first == trials.trials
            if is_next and first < wanted and count <= BLOCK:
                try:
                    trials.add(first, unpack_samples(packed, count))
                except ValueError as error:
                    problem = f"samples of point {whole.point}: {error}"
                    raise self._file.damage_error(problem) from None
        return trials if trials.trials == wanted else None

    def _replayed(self, whole: Part, events_max: float) -> Columns | None:
        """Return the first block of trials, if simulating it again gives the stored digest."""
        trials = Columns()
        wanted = min(whole.trials, BLOCK)
        try:
            scenario = self._spec.simulated(whole.point)
            if is_code(scenario.timeouts.strategy):
                return None
            worker = Worker(engine_config(scenario))
            # Run growing chunks, because the stored count of events may be too low.
            while trials.trials < wanted and self._events <= events_max:
                first = trials.trials
                count = min(wanted - first, _GROWTH * first + 1)
                run = partial(worker.run, scenario.seed, first, count)
                values, events = run_interruptibly(run, worker.stop)
                trials.add(first, values)
                self._events += events
        except RaftfastError:  # This version may reject a point that an earlier version ran.
            return None
        digest = block_digest(weighted_sums(trials.cut(0, trials.trials)))
        return trials if digest == whole.blocks[:DIGEST_BYTES] else None
