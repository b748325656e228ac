"""Shares the tasks of several computations between the processor cores."""

import heapq
from collections.abc import Callable, Generator, Mapping
from concurrent.futures import FIRST_COMPLETED, Future, wait
from typing import Any

from raftfast._util import cores
from raftfast._util.processes import Behaviour, submitter
from raftfast._util.type_aliases import Progress


def run_together[Task, Returned, Found](
    work: Callable[[Task], Returned],
    computations: Mapping[int, Generator[list[Task], list[Returned], Found]],
    tasks_at_most: Mapping[int, int],
    jobs: int | None,
    progress: Progress | None,
    behaviour: Behaviour | None = None,
) -> Generator[tuple[int, Found]]:
    """Yield the number and the result of each computation, once the result is known.

    A computation yields the tasks that it needs next, and receives what `work` returns for them.
    Lower numbers go first, so that some computations are complete after an interrupt.
    """
    waiting: list[tuple[int, int, Task]] = []
    results: dict[int, Any] = dict.fromkeys(computations)
    running: dict[Future[Returned], tuple[int, int]] = {}
    left = dict(tasks_at_most)
    done = 0
    ready = list(computations)
    workers = min(cores.workers(jobs), sum(left.values()))
    with submitter(work, workers, behaviour) as (submit, running_max):
        while ready or waiting or running:
            while ready:
                i = ready.pop(0)
                try:
                    tasks = computations[i].send(results[i])
                except StopIteration as stop:
                    left[i] = 0
                    yield i, stop.value
                    continue
                results[i] = [None] * len(tasks)
                if not tasks:
                    ready.append(i)
                for k, task in enumerate(tasks):
                    heapq.heappush(waiting, (i, k, task))
            if progress:
                progress(done, done + sum(left.values()))
            while waiting and len(running) < running_max:
                i, k, task = heapq.heappop(waiting)
                running[submit(task)] = i, k
            for future in wait(running, return_when=FIRST_COMPLETED).done:
                i, k = running.pop(future)
                results[i][k] = future.result()
                done += 1
                left[i] = max(left[i] - 1, 1)
                if None not in results[i]:
                    ready.append(i)
