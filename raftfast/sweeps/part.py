"""The results of some trials of a point."""

from __future__ import annotations

from typing import NamedTuple

from ..errors import InputError
from ..statistics.columns import BLOCK
from ..statistics.histograms.histograms import Histograms

DIGEST_BYTES = 32
"""The size of a block's digest."""


class Part(NamedTuple):
    """Trials first .. first + trials - 1 of a point: their histograms and block digests."""

    point: int
    first: int
    trials: int
    record: bytes
    blocks: bytes
    elapsed_s: float
    events: int

    def histograms(self) -> Histograms:
        """Unpack the histograms. Raises InputError if they are damaged, or of other trials."""
        try:
            record = Histograms.from_bytes(self.record)
        except ValueError as error:
            problem = f"is damaged: {error}"
        else:
            digests = -(-(self.first % BLOCK + self.trials) // BLOCK)
            if record.trials == self.trials and len(self.blocks) == digests * DIGEST_BYTES:
                return record
            problem = "is damaged: it has another number of trials than its row says"
        raise InputError(problem, key=f"the distribution of point {self.point}")
