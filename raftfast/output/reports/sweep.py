"""The report on a finished sweep: the effects of its keys, and its best settings."""

from __future__ import annotations

import math
import shlex
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import chain
from typing import TYPE_CHECKING

from ..._util.printable import as_argument
from ..._util.wording import amount
from ...errors import InputError
from ...statistics.metric import Metric
from ...sweeps.analysis.best_points import ENVIRONMENT, BestPoints, PointRow, best_points, spread
from ...sweeps.analysis.bins import is_sampled
from . import importance
from .best_points import (
    BestPointsReport,
    doubts,
    every_point,
    faults,
    headline,
    regions,
    sections,
)
from .document import Document, Item, Lines, Strong, Table
from .point_cells import as_option

if TYPE_CHECKING:
    from ...sweeps.results import SweepResult
    from ..plots.heat_map import Layout

_BEST = 3
_ENVIRONMENTS_MAX = 12
_LISTED_MAX = 40
"""The size of the largest sweep whose points are all printed."""
_ON_PAGE = 100
"""The maximum number of points that an HTML report lists."""


@dataclass
class SweepReport(BestPointsReport):
    """The report of `raftfast sweep`; `path` is the file with the results, if there is one."""

    path: str | None = None
    metrics: Sequence[str] = ()

    @classmethod
    def of(
        cls,
        result: SweepResult,
        path: str | None,
        layout: Layout | None,
        metrics: Sequence[str] = (),
    ) -> SweepReport:
        count = _BEST if layout is None and result.spec.size > _LISTED_MAX else _ON_PAGE
        ranking = best_points(result, count=count, more=metrics or None)
        return cls(result, ranking, layout, path=path, metrics=metrics)

    def document(self, width: int | None = None) -> Document:
        if width is None:
            return self._page()
        ranking = self.ranking
        size = self.result.spec.size
        done = self._progress()
        parts = self._per_environment(width)
        if size <= _LISTED_MAX and ranking.rows:
            notes = [] if self._varied and not self.result.table.added else doubts(ranking)
            points = [*every_point(ranking, width), *notes]
            if not parts or self.result.table.added:
                parts.insert(0, [Strong(headline(ranking))])
            said = [item for item in chain(*parts) if isinstance(item, str)]
            parts.append([item for item in points if item not in said])
        elif not parts:
            groups = [replace(group, rows=group.rows[:_BEST]) for group in ranking.groups]
            parts = sections(replace(ranking, groups=groups), width)
        # Without intervals, no interaction is found, so opposite effects would cancel unnoticed.
        has_effects = size > _LISTED_MAX or importance.has_intervals(self.importance)
        # The effects would call a timeout the best without regard to its needless elections.
        if has_effects and len(self.importance.effects) > 1 and not self.result.table.added:
            parts.append(list(chain(*importance.sections(self.importance))))
        about = [f"{self.path}: {done}" if self.path else done, *faults(self.result.spec)]
        # The Markdown format of a sweep is an export, which lacks these tables.
        parts = [[_with_remedy(item, "widen the terminal") for item in part] for part in parts]
        return Document([*parts, self.limits_of_model(), self._next()], about)

    def _progress(self) -> str:
        status = self.result.status()
        done = f"{status['done']:,} of {status['points']:,} points"
        for state in ("left", "failed"):
            if status[state]:
                done += f", {status[state]:,} {state}"
        done += f"; {status['trials']:,} trials"
        if status["trials_per_s"]:
            done += f", {amount(status['trials_per_s'])}/s"
        return done

    def _best_rows(self) -> Sequence[PointRow]:
        """Return the best point, and the best point of each environment."""
        rows = list(self.ranking.rows[:1])
        if self._environments:
            rows += self._environments.rows
        return rows

    @cached_property
    def _varied(self) -> list[str]:
        """The keys of the environment that vary, the most important first."""
        axes = (axis for axis in self.result.spec.parts.axes if len(axis) > 1)
        varied = [key for axis in axes for key in axis.keys if key.startswith(ENVIRONMENT)]
        keys = (key for effect in self.importance.effects for key in effect.keys)
        return [key for key in dict.fromkeys((*keys, *varied)) if key in varied]

    @cached_property
    def _environments(self) -> BestPoints | None:
        """The environments, with rows for as many as a terminal shows."""
        return self._ranked_environments(_ENVIRONMENTS_MAX)

    @cached_property
    def _all_environments(self) -> BestPoints | None:
        return self._ranked_environments(None)

    def _ranked_environments(self, most: int | None) -> BestPoints | None:
        """Return the best setting for each environment, if both vary independently."""
        if not self._varied:
            return None
        axes = [axis for axis in self.result.spec.parts.axes if len(axis) > 1]
        has_sample = any(is_sampled(values) for axis in axes for values in axis.columns)
        free = (axis for axis in axes if has_sample or set(axis.keys).isdisjoint(self._varied))
        if all(key in self._varied for axis in free for key in axis.keys):
            return None
        per = self._varied[:1] if has_sample else list(self._varied)
        default_metrics = None if self.result.table.added else ()
        more = self.metrics or default_metrics
        with suppress(InputError):  # There are too many environments.
            ranking = best_points(self.result, per=per, groups_max=most, more=more)
            return ranking if ranking.total else None
        return None

    def _per_environment(self, width: float) -> list[Sequence[Item]]:
        ranking = self._all_environments if math.isinf(width) else self._environments
        if ranking is None:
            return []
        if ranking.regions:
            return regions(ranking)
        groups = ranking.groups
        most = _ON_PAGE if math.isinf(width) else _ENVIRONMENTS_MAX
        shown = replace(ranking, groups=spread(groups, most))
        items = list(chain(*sections(shown, width)))
        if len(groups) > most:
            items.append(
                f"These are {most} of {len(groups):,} environments; `raftfast top --per` shows all."
            )
        return [items]

    def answer(self) -> list[Item]:
        table = list(chain(*self._per_environment(math.inf)))
        if table and not self.result.table.added:
            return table
        return [*super().answer(), *table]

    @property
    def plotted(self) -> tuple[str, bool]:
        column = self.metrics[0] if self.metrics else self.ranking.by
        return column, Metric.of(column).is_better_if_larger

    def json(self) -> object:
        rows = {"rows": list(self.result.rows(self.columns))} if self.metrics else {}
        return {**self.result.status(), **rows}

    @property
    def columns(self) -> list[str]:
        """The columns to export if metrics were named, and otherwise an empty list."""
        if not self.metrics:
            return []
        return ["point", *self.result.table.named, *self.result.keys_swept, *self.metrics]

    def _next(self) -> list[Item]:
        """Return suggestions for the commands to run next."""
        if self.path is None:
            return ["The results were not saved. To keep them, add -o results.db."]
        axes = self.result.spec.parts.axes
        together = {key for axis in axes if len(axis.keys) > 1 for key in axis.keys}
        keys = [key for effect in self.importance.effects for key in effect.keys]
        # Points can be compared only if they differ in a single key.
        alone = [key for key in keys or self.result.keys_swept if key not in together]
        path = shlex.quote(as_argument(self.path))
        lines = [f"raftfast top {path}"]
        if self._environments:
            lines[0] += f" --per {as_option(self._environments.per)}"
        if alone:
            lines.append(f"raftfast compare {path} --by {as_option(alone[:1])}")
        return ["Next:", Lines(lines)]


def _with_remedy(item: Item, remedy: str) -> Item:
    if isinstance(item, Table):
        return item._replace(remedy=remedy)
    return item
