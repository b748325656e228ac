"""Which configurations make the clients lose too many leases, compared with the current one."""

from raftfast.runs.long_run.limit import lost_leases_max
from raftfast.sweeps.analysis.findings import LostLeases
from .samples import Cell

_ROUGH_FACTOR = 2  # A rough count of lost leases decides only beyond this factor.


class Leases:
    """The lost leases that a search has measured.

    Attributes:
        current: The leases lost in a month with the current configuration, by column.
        worst: The worst excess of each row that has one.
        undecided: The cells whose sample is too small.
    """

    def __init__(self) -> None:
        self.current: dict[int, float] = {}
        self.worst: dict[int, LostLeases] = {}
        self.undecided: set[Cell] = set()
        self._excesses: dict[int, dict[int, LostLeases]] = {}

    def judge(self, cell: Cell, per_month: float, *, is_precise: bool) -> None:
        """Take note of a cell's lost leases."""
        row, column = cell
        current = self.current[column]
        limit = lost_leases_max(current)
        is_decided = is_precise or not limit / _ROUGH_FACTOR < per_month < limit * _ROUGH_FACTOR
        self.undecided.discard(cell)
        if not is_decided:
            self.undecided.add(cell)
        excesses = self._excesses.setdefault(row, {})
        excesses.pop(column, None)  # This was a smaller sample.
        if is_decided and per_month > limit:
            excesses[column] = LostLeases(per_month, current, column)
        self.worst.pop(row, None)
        if excesses:
            self.worst[row] = max(excesses.values())
