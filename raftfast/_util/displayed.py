"""The methods that display results in a notebook or at a Python prompt."""

from __future__ import annotations

import os
from collections.abc import Mapping
from contextlib import suppress
from functools import partial
from types import ModuleType
from typing import TYPE_CHECKING, Any, ClassVar

lazy import numpy as np
lazy import pandas as pd
lazy from matplotlib.axes import Axes
lazy from numpy.typing import NDArray

from . import extras
from .arguments import converting_arguments
from .toml import inline


class Displayed:
    """The base class that lets users print, plot and tabulate any result."""

    viewer: ClassVar[partial[ModuleType]]
    """A function that imports and returns the module `output.pages.notebook`.

    That module imports the result classes. The package's `__init__` sets this attribute, so that no
    result class has to import from a higher layer. Call it on the class, because Python 3.14 would
    pass an instance as an argument.
    """

    _ATTRIBUTES: ClassVar[str] = "rows()"
    """The attributes to suggest in the error for an unknown attribute."""
    _REPORT: ClassVar[str] = ""
    """The class of the report as "module:name", unless `notebook.py` chooses it."""

    def __str__(self) -> str:
        """Return the text that the command line prints for this result.

        If there is no such text (for a closed sweep, for example), return the `repr`.
        """
        text: str | None = Displayed.viewer().text(self)
        return text or repr(self)

    def _repr_html_(self) -> str | None:
        html: str | None = Displayed.viewer().html(self)
        return html

    if not TYPE_CHECKING:  # Type checkers should still report a mistyped attribute.

        def __getattr__(self, name: str) -> Any:
            kind = type(self)
            if name.startswith("_") or not vars(self) or hasattr(kind, name):
                return object.__getattribute__(self, name)
            # The items of a mapping come from a file, which `hasattr` must not read.
            if hasattr(kind, "__getitem__") and not isinstance(self, Mapping):
                with suppress(KeyError):
                    return self[name]
            remedy = f"use {self._ATTRIBUTES}, to_dict(), to_csv(), to_pandas() or plot()"
            raise AttributeError(f"a {kind.__name__} has no attribute {name!r}; {remedy}")

    def to_dict(self) -> Any:
        """Return the data that the command prints with `--format json`.

        Returns:
            A dict, or a list of dicts for the points of a sweep.
        """
        return Displayed.viewer().data(self)

    @converting_arguments
    def to_csv(self, path: str | os.PathLike[str] | None = None) -> str | None:
        """Write the table that the command prints with `--format csv`.

        Args:
            path: The file to write.

        Returns:
            The table if there is no path, and otherwise None.

        Raises:
            InputError: The file cannot be written.
        """
        table: str | None = Displayed.viewer().write_csv(self, path)
        return table

    @converting_arguments
    def plot(
        self,
        path: str | os.PathLike[str] | None = None,
        *,
        ax: Axes | None = None,
        label: str | None = None,
        color: Any = None,
    ) -> Axes | NDArray[np.object_]:
        """Draw the same plot as the `--plot` option of the command line.

        Args:
            path: A .svg, .png or .pdf file in which to save the plot.
            ax: The matplotlib axes to draw in, if the plot has a single panel. The plot then has
                no caption, and a run has no second panel for its tail. Texts are shortened or left
                out as the panel requires. If the axes already show a curve, the new curve takes the
                next colour, and the limits cover both.
            label: The name of the curve in the legend.
            color: The matplotlib colour of the curve.

        Returns:
            The matplotlib axes, or an array of axes if the plot has several panels.

        Raises:
            InputError: matplotlib is not installed, the file cannot be written, `ax` is given for a
                plot with several panels, or `label` or `color` for a plot without a single curve.
        """
        extras.load("matplotlib.pyplot")
        viewer = Displayed.viewer()
        axes: Axes | NDArray[np.object_] = viewer.plot(viewer.report(self), path, ax, label, color)
        return axes

    def to_pandas(self, *, drop_constant: bool = False) -> pd.DataFrame:
        """Return the result as a pandas data frame.

        Lists become tuples, such as (150, 300), and TOML tables become strings in scenario-file
        syntax. This lets you group by any column.

        Args:
            drop_constant: Whether to leave out the columns that have the same value in every row.

        Returns:
            A data frame with one row for each trial of a run, each point of a sweep, each option of
            a recommendation, or each combination of metric and scenario in a comparison.

        Raises:
            InputError: pandas is not installed.
        """
        pandas = extras.load("pandas")
        frame: pd.DataFrame = self._frame(pandas)
        if "under" in frame:  # Users call the key of a built-in scenario "scenario".
            frame["scenario"] = frame["under"]
        return tidy_frame(frame, drop_constant)

    def _frame(self, pandas: Any) -> Any:
        result: Any = self
        return pandas.DataFrame(result.rows())


def report_name(result: Any) -> str:
    """Return the class of a result's report as "module:name", or "" if the result names none."""
    name: str = result._REPORT
    return name


def tidy_frame(frame: pd.DataFrame, drop_constant: bool) -> pd.DataFrame:
    """Make the values of a data frame hashable, and optionally drop its constant columns."""
    for name, column in list(frame.items()):
        if column.dtype == object and column.notna().any():
            frame[name] = column.map(_hashable)
    if drop_constant and len(frame) > 1:
        frame = frame.loc[:, frame.nunique(dropna=False) > 1]
    return frame


def _hashable(value: object) -> object:
    if isinstance(value, list):
        return tuple(map(_hashable, value))
    return inline(value) if isinstance(value, dict) else value
