"""Divides the points of a sweep into batches, each of which is one task for a worker.

A task and its transaction keep the main process busy for about a millisecond, or for several on
Dask. With one quick point in each task, that process could supply only a few workers.

Points can differ widely in their running time, so a worker does not rely on the size of its
batch. It stops when its time is up, and the remaining points are divided into smaller batches.
"""

import math
import time
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from itertools import batched

from .specs.spec import Spec

_LAST_START_S = 0.5
"""A batch starts no further point after this time. Unless a single point takes longer, a batch then
ends within a second, which is all that a killed worker loses."""
_POINTS_MAX = 32  # Larger batches would save little, and would often exceed their time.
_BATCHES_PER_WORKER = 4  # With fewer batches, the workers would finish unevenly.


class PointBatches(Iterator[Sequence[int]]):
    """An iterator over the batches that wait for a worker. `hand_back` refills it, even if empty.

    Quick points share batches, and otherwise each point has its own.
    """

    def __init__(self, points: Sequence[int], workers: int, *, are_quick: bool) -> None:
        batches_wanted = _BATCHES_PER_WORKER * max(1, workers)  # Dask may have no worker just now.
        size_max = _POINTS_MAX if are_quick else 1
        size = min(math.ceil(len(points) / batches_wanted), size_max)
        self._waiting = deque(batched(points, max(1, size), strict=False))

    def __len__(self) -> int:
        return len(self._waiting)

    def __next__(self) -> Sequence[int]:
        if not self._waiting:
            raise StopIteration
        return self._waiting.popleft()

    def hand_back(self, batch: Sequence[int], finished: int) -> None:
        """Queue the points of a batch that follow the `finished` ones, before all other points."""
        # Neighbouring points tend to be equally slow, so this many will fit into a batch again.
        smaller_batches = list(batched(batch[finished:], finished, strict=False))
        self._waiting.extendleft(reversed(smaller_batches))


def run_first_points[Returned](
    work: Callable[[Spec, int], Returned], spec: Spec, batch: Sequence[int]
) -> list[Returned]:
    """Return `work(spec, point)` for as many points of a batch as time allows, and at least one."""
    last_start = time.monotonic() + _LAST_START_S
    results = [work(spec, batch[0])]
    for point in batch[1:]:
        if time.monotonic() > last_start:
            break
        try:
            results.append(work(spec, point))
        except Exception:
            # Save the earlier results. This point begins the next batch, which raises the error.
            break
    return results
