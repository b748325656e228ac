"""The results of a range of a point's trials."""

from collections.abc import Iterable
from typing import NamedTuple

from raftfast.errors import InputError
from raftfast.statistics.columns import BLOCK
from raftfast.statistics.histograms.histograms import Histograms
from raftfast.version import VERSION

DIGEST_BYTES = 32
"""The size in bytes of the digest for one block of trials."""


class Begun(NamedTuple):
    """The first trials of a block that was interrupted.

    A `Part` cannot save them, because continuing its digest needs every trial of the block.
    """

    version: str
    first: int
    trials: int
    samples: bytes
    events: int = 0  # Older files lack this count.

    def trials_outside(self, parts: Iterable[Part]) -> int:
        """Return how many of the trials are usable and not already in a point's parts."""
        if self.version != VERSION:
            return 0
        trials = self.trials
        end = self.first + self.trials
        for part in parts:
            trials -= max(0, min(end, part.first + part.trials) - max(self.first, part.first))
        return max(0, trials)


class Part(NamedTuple):
    """The results of consecutive trials at one point in a sweep.

    Attributes:
        point: The number of the point.
        first: The number of the first trial.
        trials: The number of trials.
        record: The serialised histograms of the trials.
        blocks: The concatenated digests of the blocks that contain the trials.
        elapsed_s: The time that the simulation took.
        events: The number of events that were simulated.
    """

    point: int
    first: int
    trials: int
    record: bytes
    blocks: bytes
    elapsed_s: float
    events: int

    def histograms(self) -> Histograms:
        """Decode the histograms. Raises InputError if they are damaged or miscount the trials."""
        try:
            record = Histograms.from_bytes(self.record)
        except ValueError as error:
            problem = f"is damaged: {error}"
        else:
            digests = -(-(self.first % BLOCK + self.trials) // BLOCK)
            if record.trials == self.trials and len(self.blocks) == digests * DIGEST_BYTES:
                return record
            problem = "is damaged: its number of trials differs from the number in its row"
        raise InputError(problem, key=f"the distribution of point {self.point}")
