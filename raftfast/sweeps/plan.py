"""Divides the points of a sweep into pieces, and joins the results of the pieces."""

from __future__ import annotations

import warnings
from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass, field
from functools import cached_property

from .._util.array_types import Floats
from ..errors import Notice
from ..statistics.columns import BLOCK
from ..statistics.histograms import rows
from ..statistics.histograms.histograms import Histograms, merge
from ..version import VERSION
from .part import DIGEST_BYTES, Part
from .points import Piece, Runner
from .specs.spec import Spec, has_enough, needed_columns
from .storage.store import Store

POINT_S = 1e-4
"""Roughly what a point costs a worker in addition to its trials; only used to size tasks."""

PIECES_MAX = 1200
"""The largest number of pieces in a task."""

_LEAST_S = 0.02
_WHOLE_S = 0.05
_ROUNDS = 2
_FIRST_RATE = 50_000.0
_RATE_WEIGHT = 0.3


def join(parts: Sequence[Part]) -> tuple[Part, Histograms]:
    """Join consecutive parts of a point into one."""
    first = parts[0]
    record = first.histograms()
    if len(parts) == 1:
        return first, record
    record = merge([record, *(part.histograms() for part in parts[1:])])
    blocks = first.blocks
    before = first.first // BLOCK
    for part in parts[1:]:
        # A part that begins within a block has the digest of that whole block.
        blocks = blocks[: (part.first // BLOCK - before) * DIGEST_BYTES] + part.blocks
    trials = parts[-1].first + parts[-1].trials - first.first
    elapsed = sum(part.elapsed_s for part in parts)
    events = sum(part.events for part in parts)
    whole = Part(first.point, first.first, trials, record.to_bytes(), blocks, elapsed, events)
    return whole, record


def insert(parts: list[Part], part: Part, since: int) -> Part:
    """Insert a part into the ordered parts of its point; return the part that now contains it.

    Neighbours are joined unless the first is more than twice as large as the second. This leaves
    some twenty of a million parts, and no trial is copied more often than that. Parts that begin
    before trial `since` are not joined.
    """
    index = sum(other.first < part.first for other in parts)
    parts.insert(index, part)
    while True:
        for left in (index - 1, index):
            if left >= 0 and _can_join(parts[left : left + 2], since):
                parts[left : left + 2] = [join(parts[left : left + 2])[0]]
                index = left
                break
        else:
            return parts[index]


def _can_join(pair: Sequence[Part], since: int) -> bool:
    if len(pair) < 2:
        return False
    first, other = pair
    follows = first.first + first.trials == other.first
    return follows and first.first >= since and first.trials <= 2 * other.trials


@dataclass
class PointProgress:
    """A point that is being run: `target` trials are wanted, `issued` are done or running.

    Its first `finished` trials are already stored as a finished point.
    """

    point: int
    target: int
    finished: int = 0
    parts: list[Part] = field(default_factory=list)
    issued: int = 0

    def add(self, part: Part) -> Part:
        """Add the result of a piece, in any order; return the part that now contains it."""
        return insert(self.parts, part, self.finished)

    @property
    def contiguous(self) -> int:
        """The number of trials before the first missing one."""
        contiguous = 0
        for part in self.parts:
            if part.first != contiguous:
                break
            contiguous += part.trials
        return contiguous


class Plan:
    """Hands out the pieces of some points of a sweep, in order.

    Trials in the store are not run again: `done` are the points that had enough trials at the
    start, `already_done` those of them that were skipped since the last commit. With [adaptive],
    the trials of a point are doubled until its interval is narrow enough; every stage is stored as
    a finished point.
    """

    def __init__(self, spec: Spec, points: Sequence[int], store: Store) -> None:
        self.spec = spec
        self.store = store
        self.rate = _FIRST_RATE
        self.open: dict[int, PointProgress] = {}
        self.already_done: list[int] = []
        self._next = iter(points)
        self._unopened = len(points)
        self.done: set[int] = set()
        self._trials: dict[int, int] = {}  # of finished points that need more
        columns = store.columns(["point", *needed_columns(spec)])
        for point, trials, *known in zip(*columns, strict=True):
            if has_enough(spec, trials, *known):
                self.done.add(point)
            else:
                self._trials[point] = trials
        self._begun = store.trials_begun()
        begun = [point for point in {*self.done, *self._trials, *self._begun} if point in points]
        self._unopened_trials = (len(points) - len(begun)) * spec.trials
        self._unopened_trials += sum(map(self._lacking, begun))
        self._reproducer = Reproducer(spec, store)
        self._waiting: deque[PointProgress] = deque()

    def take(self, seconds: float, workers: int) -> list[Piece]:
        """Return pieces that keep a worker busy for about `seconds`; none if nothing is left.

        Towards the end it returns fewer, so that all `workers` finish at about the same time.
        """
        left = self._unopened * (POINT_S + self.spec.trials / self.rate)
        left += sum(point.target - point.issued for point in self._waiting) / self.rate
        seconds = max(_LEAST_S, min(seconds, left / (_ROUNDS * workers)))
        pieces: list[Piece] = []
        while seconds > 0 and len(pieces) < PIECES_MAX:
            point = self._waiting.popleft() if self._waiting else self._open_next()
            if point is None:
                break
            piece = self._cut(point, seconds)
            pieces.append(piece)
            seconds -= POINT_S + piece.trials / self.rate
            if point.issued < point.target:
                self._waiting.appendleft(point)
        return pieces

    def _cut(self, point: PointProgress, seconds: float) -> Piece:
        """Cut the next piece off a point; it ends with a block, or with the point.

        A short rest is not cut: joining costs more than an idle worker for that time.
        """
        first = point.issued
        point.issued = point.target
        if (point.target - first) / self.rate >= _WHOLE_S:
            blocks = max(1, round(seconds * self.rate / BLOCK))
            point.issued = min((first // BLOCK + blocks) * BLOCK, point.target)
        return Piece(point.point, first, point.issued - first)

    def _open_next(self) -> PointProgress | None:
        for index in self._next:
            self._unopened -= 1
            self._unopened_trials -= self._lacking(index)
            if index in self.done:
                self.already_done.append(index)
                continue
            done = self._trials.get(index, 0)
            if not done and index not in self._begun:
                return self._opened(PointProgress(index, self.spec.trials), [])
            parts = self.store.parts(index) if index in self._begun else []
            whole = self.store.whole(index) if done else None
            parts = self._reproducer.usable(index, whole, parts)
            finished = done if parts and parts[0] is whole else 0
            return self._opened(PointProgress(index, self._target(done), finished), parts)
        return None

    def _opened(self, point: PointProgress, parts: list[Part]) -> PointProgress:
        # Parts after a gap, overlapping parts, and parts beyond the target are run again.
        for part in sorted(parts):
            if part.first == point.issued and part.first + part.trials <= point.target:
                point.parts.append(part)
                point.issued += part.trials
        self.open[point.point] = point
        return point

    def trials_left(self) -> int:
        """Return the trials that no worker has returned yet, without later [adaptive] stages."""
        open_points = self.open.values()
        lacking = sum(x.target - sum(part.trials for part in x.parts) for x in open_points)
        return self._unopened_trials + lacking

    def _lacking(self, index: int) -> int:
        """Return the trials that a point lacked at the start."""
        if index in self.done:
            return 0
        done = self._trials.get(index, 0)
        return max(0, self._target(done) - done - self._begun.get(index, 0))

    def _target(self, done: int) -> int:
        return self.spec.trials if done < self.spec.trials else self._doubled(done)

    def update_rate(self, trials: int, elapsed_s: float) -> None:
        """Update the estimate of the trials that a worker runs per second."""
        if elapsed_s > 0:
            self.rate += _RATE_WEIGHT * (trials / elapsed_s - self.rate)

    def close(self, index: int, whole: Part, statistics: Floats) -> bool:
        """Finish a point, or begin its next stage; return whether it is done."""
        del self.open[index]
        if self.spec.adaptive is None:
            return True
        by_name = dict(zip(rows.statistics(), statistics.tolist(), strict=True))
        if has_enough(self.spec, whole.trials, *map(by_name.get, needed_columns(self.spec)[1:])):
            return True
        point = PointProgress(index, self._doubled(whole.trials), whole.trials)
        self._waiting.append(self._opened(point, [whole]))
        return False

    def drop(self, index: int) -> None:
        """Hand out no more pieces of a point."""
        point = self.open.pop(index)
        if point in self._waiting:
            self._waiting.remove(point)

    def _doubled(self, trials: int) -> int:
        assert self.spec.adaptive is not None
        return min(2 * trials, self.spec.adaptive.max_trials)


class Reproducer:
    """Runs the first block of stored trials again, if another version may have run them.

    That may have corrected a result. Finished points stay as they are, but trials of both versions
    must not be mixed in one point.
    """

    def __init__(self, spec: Spec, store: Store) -> None:
        self._spec = spec
        self._store = store
        self._is_needed = any(session["version"] != VERSION for session in store.sessions())
        self._has_warned = False

    def usable(self, index: int, whole: Part | None, parts: Sequence[Part]) -> list[Part]:
        """Return the trials that a point can go on with, in order.

        whole: those of the finished point, if it is one. parts: later ones, which are deleted if
        they cannot be used.
        """
        if whole is not None and self._is_same(whole):
            return [whole, *(part for part in parts if part.first >= whole.trials)]
        if parts and self._is_same(parts[0]):
            return [*parts]
        if whole is None and not parts:
            return []
        with self._store.writing():
            self._store.drop_parts(index)
        if not self._has_warned:
            self._has_warned = True
            problem = f"raftfast {VERSION} corrects results of point {index}, which starts again"
            warnings.warn(f"{self._store.path}: {problem}", Notice, stacklevel=2)
        return []

    @cached_property
    def _runner(self) -> Runner:
        return Runner(self._spec)

    def _is_same(self, part: Part) -> bool:
        """Whether this version gives the first block of a point the same digest."""
        if not self._is_needed:
            return True
        if part.first:
            return False
        outcome = self._runner.run([Piece(part.point, 0, min(part.trials, BLOCK))])
        return any(again.blocks == part.blocks[:DIGEST_BYTES] for again in outcome.parts)
