"""The methods of results for notebooks."""

from __future__ import annotations

from functools import partial
from types import ModuleType
from typing import TYPE_CHECKING, Any, ClassVar

from . import extras
from .toml import inline

if TYPE_CHECKING:
    import numpy as np
    import pandas as pd
    from matplotlib.axes import Axes
    from numpy.typing import NDArray


class Displayed:
    """The base of all results."""

    viewer: ClassVar[partial[ModuleType]]
    """Returns `output.pages.notebook`. That imports all results, so the package's `__init__` sets
    this, and no result imports what is above it."""

    def __str__(self) -> str:
        """Return the text that the command prints, or the `repr` if there is none, as for a closed
        sweep."""
        text: str | None = self.viewer().text(self)
        return text or repr(self)

    def _repr_html_(self) -> str | None:
        html: str | None = self.viewer().html(self)
        return html

    def plot(self) -> Axes | NDArray[np.object_]:
        """Draw the same plot as the command's `--plot`, and return its axes, or an array of them.

        Raises InputError if matplotlib is missing.
        """
        extras.load("matplotlib.pyplot")
        axes: Axes | NDArray[np.object_] = self.viewer().plot(self)
        return axes

    def to_pandas(self) -> pd.DataFrame:
        """A data frame with a row for each trial of a run, point of a sweep, option of a
        recommendation, or metric and scenario of a comparison.

        To group by them, lists are tuples there, such as (150, 300), and tables are text, as in a
        scenario file. Raises InputError if pandas is missing.
        """
        pandas = extras.load("pandas")
        frame: pd.DataFrame = self._frame(pandas)
        for name, column in [*frame.items()]:
            if column.dtype == object and column.notna().any():
                frame[name] = column.map(_hashable)
        return frame

    def _frame(self, pandas: Any) -> Any:
        result: Any = self
        # Only runs have no rows: their trials are columns.
        return pandas.DataFrame(result.rows() if hasattr(self, "rows") else result.samples)


def _hashable(value: object) -> object:
    if isinstance(value, list):
        return tuple(map(_hashable, value))
    return inline(value) if isinstance(value, dict) else value
