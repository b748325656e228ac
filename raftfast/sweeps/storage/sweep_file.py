"""What a results file says about its sweep, apart from the rows. Analysis and reports ask here."""

from collections.abc import Mapping, Sequence
from contextlib import AbstractContextManager

from raftfast.errors import InputError
from raftfast.runs.long_run.faults import Faults
from raftfast.sweeps.part import Part
from .store import Store


class SweepFile:
    """The base class of `SweepResult` that owns the open results file."""

    def __init__(self, store: Store) -> None:
        self._store = store

    @property
    def path(self) -> str:
        """The path of the results file, or ":memory:"."""
        return self._store.path

    @property
    def fingerprint(self) -> str:
        """The hash of the sweep's definition."""
        return self._store.meta.definition()["fingerprint"]

    @property
    def failures(self) -> dict[int, str]:
        """The error message of each failed point, keyed by point number."""
        return self._store.failures()

    @property
    def has_samples(self) -> bool:
        """Whether the sweep kept the measurements of any individual trial."""
        return self._store.has_samples()

    @property
    def is_outdated(self) -> bool:
        """Whether results have been corrected since the file was written."""
        return self._store.meta.is_outdated()

    @property
    def is_refinement(self) -> bool:
        """Whether `--refine` has planned this sweep."""
        return self._store.meta.is_refinement()

    @property
    def trial_s(self) -> float:
        """The time that one trial of an average point has taken, or 0 if that is unknown."""
        return self._store.trial_s()

    @property
    def faults(self) -> Faults | None:
        """The stalls and crashes of the stall metrics, or None if the sweep has none."""
        return self._store.meta.faults()

    def has_faults(self, faults: Faults | None) -> bool:
        """Return whether these are the same stalls and crashes as the stored ones."""
        return self._store.meta.has_faults(faults)

    def keep_contenders(self, values_by_point: Mapping[int, Sequence[float]]) -> None:
        """Store the values that replace rough ones in the rows, if the file can be written."""
        meta = self._store.meta
        if not meta.has_contenders() or values_by_point != meta.precise_metrics():
            meta.keep_precise_metrics(values_by_point)

    def counted_rates(self) -> dict[int, float]:
        return self._store.meta.counted_rates()

    def keep_counted_rates(self, rates_by_point: Mapping[int, float]) -> None:
        self._store.meta.keep_counted_rates(rates_by_point)

    def measurements(self) -> str:
        """Return the measurements of running clusters that earlier queries have stored, or ""."""
        return self._store.meta.measurements()

    def keep_measurements(self, text: str) -> None:
        """Replace the `measurements`, if the file can be written."""
        self._store.meta.keep_measurements(text)

    def finished_trials(self, point: int) -> Part | None:
        """Return all trials of a point, or None if it is not finished."""
        return self._store.whole(point)

    def packed_samples(self, point: int) -> list[tuple[int, int, bytes]]:
        """Return a point's samples in order, as (first, count, compressed columns) tuples."""
        return self._store.samples(point)

    def damage_error(self, problem: str) -> InputError:
        """Return the error for stored data that cannot be decoded."""
        return self._store.file.damaged(problem)

    @property
    def is_unchanging(self) -> bool:
        """Whether this thread is within `unchanging`, where no running cluster is measured."""
        return self._store.file.in_transaction

    def unchanging(self) -> AbstractContextManager[None]:
        """Return a context in which reads do not see the points that a running sweep adds."""
        return self._store.file.long_reading()
