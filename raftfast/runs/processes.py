"""Uses processes for trials that need the Python interpreter, as threads would share one core."""

from __future__ import annotations

import itertools
from concurrent.futures import FIRST_COMPLETED, Future, wait

import numpy as np
from numpy.typing import NDArray

from .._util.cores import process_pool
from .._util.interrupts import end_with_parent
from ..core.config import EngineConfig
from .worker import ChunkResults, Worker

_worker: Worker | None = None


def _open_process(settings: tuple[EngineConfig, str]) -> None:
    """Initialise a worker process.

    Ctrl-C must not kill the process, because the parent would then wait for the rest of a
    half-written result.
    """
    global _worker  # noqa: PLW0603 - one engine per process
    _worker = Worker(*settings)
    end_with_parent(_worker.stop)


def _run_in_process(seed: int, first: int, count: int) -> tuple[int, NDArray[np.int64], int]:
    assert _worker is not None
    return first, *_worker.run(seed, first, count)


def run_processes(
    config: EngineConfig, engine: str, seed: int, trials: range, jobs: int
) -> ChunkResults:
    """Run trials on several processes, which end when the generator is closed."""
    size = max(1, min(1000, len(trials) // (4 * jobs)))
    starts = iter(trials[::size])
    with process_pool(jobs, _open_process, (config, engine)) as pool:
        pending: set[Future[tuple[int, NDArray[np.int64], int]]] = set()
        while True:
            for first in itertools.islice(starts, 2 * jobs - len(pending)):
                count = min(size, trials.stop - first)
                pending.add(pool.submit(_run_in_process, seed, first, count))
            if not pending:
                return
            finished, pending = wait(pending, return_when=FIRST_COMPLETED)
            for future in finished:
                yield future.result()
