"""Decides whether the measurements of a run fit into memory."""

from raftfast._util import cores, memory
from raftfast.errors import InputError

_ALWAYS_ALLOWED_BYTES = 1 << 24
"""Runs may always keep this many bytes, because histograms alone would need about as many."""
_COLUMN_BYTES = 8
_TRIAL_BYTES = 60
"""The peak memory use per trial in bytes, measured on runs of a million trials or more.

The stored columns take about 20 bytes. The rest is needed to convert one column to float64 and sort
it for a statistic.
"""


def fits_memory(trials: int, jobs: int | None = None) -> bool:
    """Return whether `run` keeps the measurements of this many trials, or only their histograms."""
    return trials * _TRIAL_BYTES <= _memory_bytes(trials, jobs)


def require_samples(trials: int, jobs: int | None = None) -> None:
    """Raise InputError unless `fits_memory`. Call this before a run whose samples are needed."""
    check_memory(trials, trial_bytes=_TRIAL_BYTES, memory_bytes=_memory_bytes(trials, jobs))


def check_memory(
    trials: int, runs: int = 1, trial_bytes: int = _COLUMN_BYTES, memory_bytes: float | None = None
) -> None:
    """Raise InputError if the results of `runs` runs do not fit into memory.

    Without this check, the operating system would kill the process late in the run. `trial_bytes`
    is the memory needed per trial, and defaults to the size of a single value in a column.
    """
    # Ignore the tighter limits by default, because a comparison may end long before its last trial.
    memory_bytes = memory_bytes or memory.physical_bytes()
    needed_bytes = runs * trials * trial_bytes
    if needed_bytes > memory_bytes:
        problem = (
            f"value {trials}: must be fewer: they need {_size_text(needed_bytes)} of memory "
            f"({runs * trial_bytes} bytes per trial), and the limit is "
            f"{_size_text(memory_bytes)}"
        )
        raise InputError(problem, key="trials")


def _size_text(size_bytes: float) -> str:
    return f"{size_bytes / 1e9:,.0f} GB" if size_bytes >= 1e10 else f"{size_bytes / 1e6:,.0f} MB"


def _memory_bytes(trials: int, jobs: int | None) -> float:
    if trials * _TRIAL_BYTES <= _ALWAYS_ALLOWED_BYTES:
        return _ALWAYS_ALLOWED_BYTES  # Reading the limits would slow a short run down.
    return max(memory.usable_bytes(cores.workers(jobs)), _ALWAYS_ALLOWED_BYTES)
