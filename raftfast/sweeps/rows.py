"""A row of a sweep that accepts short names."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any

from .._util.error_messages import missing_item
from ..scenarios.short_keys import key_among
from ..statistics.columns import COLUMNS
from ..statistics.metric import RATE, Metric, full_metric


class SweepRow(dict[str, Any]):
    """A dict of all columns. It has hundreds, so it prints only those that `raftfast top` shows."""

    def __init__(
        self, cells: Mapping[str, Any], shown: Sequence[str] = (), main_time: str = "election_ms"
    ) -> None:
        super().__init__(cells)
        self._shown, self._main_time = shown, main_time

    @property
    def _keys(self) -> list[str]:
        return [name for name in self._shown if Metric.of(name).column not in (*COLUMNS, RATE)]

    def __missing__(self, name: str) -> Any:
        column = key_among(str(name), self._keys) or full_metric(str(name), self._main_time)
        column = column if column in self else key_among(str(name), self._shown) or column
        if column not in self:
            raise missing_item(name, f"use a column such as {', '.join(self._shown)}")
        return self[column]

    def get(self, name: str, default: Any = None) -> Any:
        with suppress(KeyError):
            return self[name]
        return default

    def __repr__(self) -> str:
        cells = (f"{name!r}: {self[name]!r}, " for name in self._shown if name in self)
        return f"{{{''.join(cells)}...}}"
