"""The reports on the best points of a sweep, and on a finished sweep."""

from __future__ import annotations

import math
import shlex
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import accumulate
from typing import TYPE_CHECKING, Any

from ..._util.wording import amount, between, counted, decimals, joined, plural
from ...comparisons.metrics import is_rate
from ...comparisons.ranking import Group, PointRow, Ranking, rank
from ...sweeps.export import as_text
from . import importance
from .document import CodeText, Document, Figure, Item, Lines, Report, Strong, Table
from .metrics import listed, value as metric_value
from .words import describe

if TYPE_CHECKING:
    from ...comparisons.importance import Importance
    from ...sweeps.results import SweepResult
    from ...sweeps.specs.spec import Spec
    from ..plots.heat_map import Layout

_FEW = 2
"""The number of extra statistics to show if the table is transposed, with a column for each
point."""

_DESCRIBED = 50
"""The number of points that are compared to find out what all points have in common."""

_UNSURE = "~"
_UNSURE_NOTE = f"{_UNSURE} marks points that may be as good as the best: their intervals overlap."
_UNKNOWN_NOTE = '"-" means unknown, because too many trials reached their limit (stop.limit_ms).'
_RIVALS = "as good"
_GAP = 2
_COLUMNS_MAX = 10  # points side by side
_EMPTY_SHOWN = 5

_ENVIRONMENT = ("network.", "node.", "scenario.", "under")
"""The prefixes of keys that describe what happens to a cluster, rather than how it is
configured."""


def headline(ranking: Ranking) -> str:
    """Return a sentence that names the best point, or describes the chosen points."""
    if not ranking.rows:
        return _nothing(ranking)
    if ranking.per or ranking.frontier:
        return f"{_title(ranking)}."
    if ranking.rows[0][ranking.by] is None:
        return f"{listed([ranking.by]).capitalize()}: not known for any point."
    first = {name: texts[0] for name, texts in _columns(ranking)}
    values = ", ".join(
        f"{key.rpartition('.')[2]} = {first[key]}" for key in ranking.settings if first[key] != "-"
    )
    order = "Largest" if ranking.largest else "Smallest"
    what = listed([ranking.by])
    if is_rate(ranking.by) and ranking.by != "rate.availability":
        what = f"share of {what}"
    unit = " ms" if "_ms." in ranking.by or ranking.by.startswith("failover") else ""
    place = f", with {values}" if values else ""
    others = "; others may be as good" * any(_unsure_rows(ranking))
    return f"{order} {what}: {first[ranking.by]}{unit}{place}{others}."


def _title(ranking: Ranking) -> str:
    count, order = len(ranking.rows), "largest" if ranking.largest else "smallest"
    each = f" for each {joined(ranking.per)}" if ranking.per else ""
    if ranking.frontier:
        points = f"The {count:,} of {counted(ranking.total, 'point')}"
        return f"{points} that no other point beats in {ranking.by} and {ranking.frontier}{each}"
    some = f"{count:,} of {ranking.total:,} points" if count < ranking.total else "points"
    if ranking.per:
        most = max(len(group.rows) for group in ranking.groups)
        some = "point" if most == 1 else f"{most:,} points"
    return f"The {some} with the {order} {ranking.by}{each}"


def _nothing(ranking: Ranking) -> str:
    if ranking.total:
        return f"No point has values of both {ranking.by} and {ranking.frontier}."
    if ranking.where:
        election = " an election and" if ranking.without_election else ""
        return f"No finished point has{election} {' and '.join(ranking.where)}."
    if ranking.without_election:
        return "No finished point has an election; try --by unavailable_ms.mean."
    return "No point is finished."


def facts(result: SweepResult) -> str:
    """Return the name of the sweep, if it has one, and a description of what was simulated."""
    spec = result.spec
    more = " or more" if spec.adaptive else ""
    trials = f"{spec.trials:,}{more} {plural('trial', spec.trials)} per point"
    if "seed" not in spec.keys:
        trials += f", seed {spec.seed}"
    what = "; ".join(filter(None, [", ".join(_common(spec)), trials]))
    return ": ".join(filter(None, [spec.name, what]))


def _common(spec: Spec) -> list[str]:
    """Describe what all points simulate, such as the system and the fault."""
    # A key that varies in a grid differs between the first and the last point.
    points = {*range(0, spec.size, math.ceil(spec.size / _DESCRIBED)), spec.size - 1}
    first, *others = (
        [scenario.name, *describe(scenario)] for scenario in map(spec.scenario, sorted(points))
    )
    return [fact for fact in first if fact and all(fact in other for other in others)]


def _notes(ranking: Ranking) -> list[str]:
    """Return notes on the marks in the table, and on the points that it leaves out."""
    notes: list[str] = []
    if empty := [_values(group) for group in ranking.groups if not group.rows]:
        more = f"; and {len(empty) - _EMPTY_SHOWN:,} more" if len(empty) > _EMPTY_SHOWN else ""
        notes.append(Strong(f"No point qualifies with {'; '.join(empty[:_EMPTY_SHOWN])}{more}."))
    if any(_unsure_rows(ranking)):
        notes.append(_UNSURE_NOTE)
    if _has_rivals(ranking):
        notes.append(
            f'"{_RIVALS}" is the number of other points that may be as good as the best, because '
            "their intervals overlap. Use -n to see them, or add trials to tell them apart."
        )
    if edges := [f"the {end} {key}" for key, end in ranking.edges.items()]:
        which = "At least one of the best points" if ranking.per else "The best point"
        notes.append(
            f"{which} has {joined(edges)} that was tried, so a wider sweep may find a better one."
        )
    if ranking.frontier:
        notes.append(
            "The values are estimates, so the order of similar points may be due to chance."
        )
    if "_ms." in ranking.by and any(row[ranking.by] is None for row in ranking.rows):
        notes.append(_UNKNOWN_NOTE)
    if ranking.without_election:
        notes.append(
            f"The table omits {counted(ranking.without_election, 'point')} without an election."
        )
    return notes


def _values(group: Group) -> str:
    return ", ".join(f"{key} = {text(value)}" for key, value in group.values.items())


def _has_rivals(ranking: Ranking) -> bool:
    """Return whether the table should count the other points of each group that may be as good."""
    groups = ranking.groups
    return any(group.rivals for group in groups) and all(len(group.rows) < 2 for group in groups)


def _columns(ranking: Ranking) -> list[tuple[str, list[str]]]:
    """Return the name and the cells of every column."""
    rows = ranking.rows
    marks = zip(_unsure_rows(ranking), rows, strict=True)
    points = [f"{_UNSURE * is_unsure}{row['point']}" for is_unsure, row in marks]
    columns: list[tuple[str, list[str]]] = [(CodeText("point"), points)]
    keys = [*ranking.per, *ranking.settings]
    columns += [(CodeText(key), [text(row[key]) for row in rows]) for key in keys]
    if ranking.ends:
        factor, unit = (100, " %") if is_rate(ranking.by) else (1, "")
        intervals = [
            [None if row[end] is None else factor * row[end] for end in ranking.ends]
            for row in rows
        ]
        places = decimals(intervals)
        values = [None if row[ranking.by] is None else factor * row[ranking.by] for row in rows]
        texts = ["-" if value is None else f"{value:.{places}f}{unit}" for value in values]
        columns.append((CodeText(ranking.by), texts))
        columns.append(("95 % interval", [between(ends, places, unit) for ends in intervals]))
    if _has_rivals(ranking):
        columns.append((_RIVALS, [f"{x.rivals:,}" for x in ranking.groups if x.rows]))
    others = [] if ranking.ends else [ranking.by]
    others += [*filter(None, [ranking.frontier]), *ranking.more]
    return columns + [(CodeText(name), [text(row[name], name) for row in rows]) for name in others]


def text(value: Any, column: str = "") -> str:
    """Format a value for a table. Rates are in per cent, other floats have five digits, and None is
    "-"."""
    if value is None:
        return "-"
    if is_rate(column):
        return f"{metric_value(column, value)} %"
    return f"{value:.5g}" if isinstance(value, float) else str(as_text(value))


def _unsure_rows(ranking: Ranking) -> list[bool]:
    """Return a flag for each row that says whether it may be as good as its group's first row."""
    return [_is_unsure(ranking, row, x.rows[0]) for x in ranking.groups for row in x.rows]


def _is_unsure(ranking: Ranking, row: PointRow, best: PointRow) -> bool:
    """Return whether a point's interval overlaps the best point's interval. An unknown end counts
    as infinite."""
    if row is best or len(ranking.ends) < 2 or row[ranking.by] is None or ranking.frontier:
        return False
    (low, high), (best_low, best_high) = (
        (-math.inf if low is None else low, math.inf if high is None else high)
        for low, high in ([point[end] for end in ranking.ends] for point in (row, best))
    )
    return bool(low <= best_high and best_low <= high)


@dataclass
class RankingReport(Report):
    """The report of `raftfast top`. It shows the best points and, in HTML, the effect of each key.

    Attributes:
        layout: The keys that the user chose for the axes and panels of the plot.
        unfinished: A note on the points that are not finished.
    """

    result: SweepResult
    ranking: Ranking
    layout: Layout | None = None
    unfinished: Sequence[Item] = ()

    @cached_property
    def importance(self) -> Importance:
        """The effect of each key on the ranked column, among the points that meet the
        conditions."""
        from ...comparisons.importance import importance as find

        ranking = self.ranking
        return find(self.result, ranking.by, largest=ranking.largest, where=ranking.where)

    def document(self, width: int | None = None) -> Document:
        if width:
            advice = "Widen the terminal, or choose columns with -c."
            return Document([*sections(self.ranking, width, advice), self.unfinished])
        status = self.result.status()
        about = [facts(self.result), f"{status['done']:,} of {status['points']:,} points are done"]
        about += [f"{status['failed']:,} failed"] if status["failed"] else []
        parts = sections(self.ranking) if self.ranking.rows else []
        parts += importance.sections(self.importance, width, largest=self.ranking.largest)
        return Document([[Strong(headline(self.ranking))], *parts, self.repeat()], about)

    def json(self) -> object:
        """Return the rows. A group with no points is represented by a row that holds only its key
        values."""
        shown, groups = self.ranking.shown, self.ranking.groups
        rows = (row for x in groups for row in x.rows or [x.values] * bool(self.ranking.per))
        return [{name: row.get(name) for name in shown} for row in rows]

    def csv(self) -> tuple[Sequence[str], list[list[Any]]]:
        rows: Any = RankingReport.json(self)
        return self.ranking.shown, [[*map(as_text, row.values())] for row in rows]

    def figure(self) -> Figure:
        """Return a plot of all ranked points. Unless the user chose the axes, they show the most
        important keys."""
        from ..plots.best_points import draw_best_per, draw_frontier
        from ..plots.heat_map import Layout
        from ..plots.sweep import draw_sweep

        ranking = self.ranking
        if ranking.frontier:
            return draw_frontier(self.result, ranking, headline(ranking), facts(self.result))
        if ranking.per:
            return draw_best_per(ranking, headline(ranking), facts(self.result))
        order = [key for effect in self.importance.effects for key in effect.keys]
        return draw_sweep(
            self.result,
            ranking.by,
            headline(ranking),
            facts(self.result),
            largest=ranking.largest,
            where=ranking.where,
            layout=replace(self.layout or Layout(), order=order),
        )

    def files(self) -> Mapping[str, str]:
        rows = [] if self.ranking.per or self.ranking.frontier else self.ranking.rows[:1]
        best = [row["point"] for row in rows if row[self.ranking.by] is not None]
        scenario = self.result.spec.scenario
        return {f"Scenario of point {x}, the best": scenario(x).to_toml() for x in best}


def sections(ranking: Ranking, width: float = math.inf, advice: str = "") -> list[Sequence[Item]]:
    """Return the values that all shown points share, and a table of the points.

    The table is transposed if its rows would not fit. If columns are left out, `advice` is appended
    to the note that says so.
    """
    if not ranking.rows:
        return [[_nothing(ranking)]]
    title: list[Item] = [Strong(_title(ranking))]
    if ranking.where:
        title.append(f"among the points with {' and '.join(ranking.where)}")
    first, *others = ranking.rows
    common = [
        key for key in ranking.settings if others and all(x[key] == first[key] for x in others)
    ]
    if common:
        title.append(f"all with {', '.join(f'{key} = {text(first[key])}' for key in common)}")
    columns = [(name, texts) for name, texts in _columns(ranking) if name not in common]
    needed = len(columns) - (0 if ranking.needed else len(ranking.more))
    widths = (max(map(len, (*name.split(".", 1), *texts))) + _GAP for name, texts in columns)
    fitting = sum(end - _GAP <= width for end in accumulate(widths))
    shown = columns[: fitting if fitting >= needed else needed + _FEW]
    if fitting >= needed or (
        len(ranking.rows) > _COLUMNS_MAX and (ranking.per or ranking.frontier)
    ):
        shown = columns[: max(fitting, needed)]
        names, cells = zip(*shown, strict=True)
        # The point number comes first, so that a terminal right-aligns every column.
        words = [i for i, name in enumerate(names) if isinstance(first.get(name), str)]
        table = Table(names, [*zip(*cells, strict=True)], words, _GAP)
    else:
        head, *rows = ((name, *texts) for name, texts in shown)
        table = Table(head, rows)
    left_out = ", ".join(name for name, _ in columns[len(shown) :])
    note = [f"These columns are not shown: {left_out}. {advice}"] if advice and left_out else []
    return [title, [table], note, _notes(ranking)]


_BEST = 3
_ON_PAGE = 1000
"""The maximum number of points that an HTML report lists."""


@dataclass
class SweepReport(RankingReport):
    """The report of `raftfast sweep`; `path` is the file with the results, if there is one."""

    path: str | None = None

    @classmethod
    def of(cls, result: SweepResult, path: str | None, layout: Layout | None) -> SweepReport:
        """Return the report of a sweep. `layout` is None if there is no plot."""
        count = _BEST if layout is None else _ON_PAGE
        return cls(result, rank(result, count=count), layout, path=path)

    def document(self, width: int | None = None) -> Document:
        if width is None:
            return super().document()
        status = self.result.status()
        text = f"{status['done']:,} of {status['points']:,} points"
        text += "".join(f", {status[x]:,} {x}" for x in ("left", "failed") if status[x])
        text += f"; {status['trials']:,} trials, {amount(status['trials_per_s'])}/s"
        best = rank(self.result, count=_BEST)
        parts = sections(best, width)
        if self.importance.effects:
            parts += importance.sections(self.importance, width, largest=best.largest)
        return Document([*parts, self._next()], [f"{self.path}: {text}" if self.path else text])

    def json(self) -> object:
        return self.result.status()

    def _next(self) -> list[Item]:
        """Return suggestions for the commands to run next."""
        if self.path is None:
            return ["The results were not saved. To keep them, add -o results.db."]
        axes = self.result.spec.parts.axes
        together = {key for axis in axes if len(axis.keys) > 1 for key in axis.keys}
        keys = [key for effect in self.importance.effects for key in effect.keys]
        # Points can be compared only if they differ in a single key.
        alone = (key for key in keys or self.result.keys_swept if key not in together)
        path = shlex.quote(self.path)
        lines = [f"raftfast top {path}"]
        swept = [key for key in self.result.keys_swept if key.startswith(_ENVIRONMENT)]
        if 0 < len(swept) < len(self.result.keys_swept) and together.isdisjoint(swept):
            # Suggest --per first, because the best point overall just has the mildest environment.
            lines.insert(0, f"raftfast top {path} --per {','.join(swept)}")
        lines += [f"raftfast compare {path} --by {key}" for key in [*alone][:1]]
        return ["Next:", Lines(lines)]
