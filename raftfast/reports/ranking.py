"""What the best points of a sweep say, and a sweep when it ends."""

from __future__ import annotations

import math
import shlex
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import accumulate
from typing import TYPE_CHECKING, Any

from ..comparisons.metrics import is_rate
from ..comparisons.selection import conditions, ranked
from ..sweeps.conditions import Condition
from ..sweeps.export import as_text
from . import importance
from .document import Code, Document, Figure, Item, Lines, Report, Strong, Table
from .metrics import listed
from .metrics import value as metric_value
from .words import amount, between, decimals, describe

if TYPE_CHECKING:
    from ..comparisons.importance import Importance
    from ..plots.heat_map import Layout
    from ..specs.spec import Spec
    from ..sweeps.results import SweepResult

_MORE = (
    "election_ms.mean", "election_ms.p99", "rate.split_first_term", "election_ms.p50",
    "election_ms.p99.9", "needless_campaigns.mean", "messages.mean",
)  # fmt: skip
_MORE_LASTING = (
    "leader_changes.mean", "needless_campaigns.mean", "rate.availability", "unavailable_ms.p99",
    "messages.mean",
)  # fmt: skip
"""The columns shown next to the ranked one if the user names none, as many as fit;
`_MORE_LASTING` is for trials with a fixed duration."""

_FEW = 2
"""How many of these are shown if a table has a column, not a line, for each point."""

_DESCRIBED = 50
"""How many points are compared to find out what they have in common."""

_NAME = "name"
_UNSURE = "~"
_UNSURE_NOTE = f"{_UNSURE} its interval overlaps that of the first: the order may be chance"
_UNKNOWN_NOTE = '"-": not known, as too many trials reached their limit (stop.limit_ms)'
_GAP = 2

Row = Mapping[str, Any]


@dataclass(frozen=True)
class Ranking:
    """Points sorted by the column `by`, best first.

    where: the conditions that they meet. total: how many points meet them. keys: the other swept
    keys. ends: the columns with the interval of `by`. more: more columns, the most important ones
    first; all are `needed` if the user has named them.
    """

    by: str
    largest: bool
    where: Sequence[str]
    total: int
    rows: Sequence[Row]
    keys: Sequence[str]
    ends: Sequence[str]
    more: Sequence[str]
    needed: bool = False

    @property
    def shown(self) -> list[str]:
        """All columns in order."""
        return ["point", *self.keys, self.by, *self.ends, *self.more]


def rank(
    result: SweepResult,
    by: str | None = None,
    count: int = 10,
    largest: bool | None = None,
    more: Sequence[str] | None = None,
    where: Sequence[str] = (),
) -> Ranking:
    """The best points by a column.

    by: unavailable_ms.mean by default if trials have a fixed duration, else election_ms.p99.
    largest: whether large values are best; by default only for availability.
    where: conditions on the points, as for `selection.ranked`.
    Raises InputError for an unknown column or an invalid condition.
    """
    lasting = result.spec.scenario(0).stop.lasting_ms is not None
    by = result.column(by or ("unavailable_ms.mean" if lasting else "election_ms.p99"))
    if largest is None:
        largest = by == "rate.availability"
    texts, _ = conditions(result, where)
    compared = [Condition.parse(text, result.column).column for text in texts]
    names = [*compared, *(_MORE_LASTING if lasting else _MORE)] if more is None else more
    points = ranked(result, by, largest=largest, where=where)
    rows = [
        {**row, _NAME: result.spec.point(row["point"]).name}
        for row in result.rows_of(points[:count])
    ]
    keys = [
        key
        for key in (_NAME, *result.keys_swept)
        if key != by and any(row[key] is not None for row in rows)
    ]
    ends = [name for name in (f"{by}.low", f"{by}.high") if name in result.columns]
    columns = dict.fromkeys(map(result.column, names))
    others = [name for name in columns if name not in ("point", by, *result.keys_swept)]
    return Ranking(
        by, largest, where, len(points), rows, keys, ends, others, needed=more is not None
    )


def headline(ranking: Ranking) -> str:
    """The best point in a sentence."""
    if not ranking.rows:
        return _nothing(ranking)
    if ranking.rows[0][ranking.by] is None:
        return f"{listed([ranking.by]).capitalize()}: not known for any point."
    first = {name: texts[0] for name, texts in _columns(ranking)}
    values = ", ".join(
        f"{key.rpartition('.')[2]} = {first[key]}" for key in ranking.keys if first[key] != "-"
    )
    order = "Largest" if ranking.largest else "Smallest"
    what = listed([ranking.by])
    if is_rate(ranking.by) and ranking.by != "rate.availability":
        what = f"share of {what}"
    unit = " ms" if "_ms." in ranking.by else ""
    place = f", with {values}" if values else ""
    others = "; others may be as good" * any(_is_unsure(ranking, row) for row in ranking.rows)
    return f"{order} {what}: {first[ranking.by]}{unit}{place}{others}."


def _nothing(ranking: Ranking) -> str:
    where = " and ".join(ranking.where)
    return f"No finished point has {where}." if where else "No point is finished."


def facts(result: SweepResult) -> str:
    """The name of the sweep, if it has one, and what was simulated."""
    spec = result.spec
    more = " or more" if spec.adaptive else ""
    trials = f"{spec.trials:,}{more} trial{'s' * (spec.trials != 1)} per point"
    if "seed" not in spec.keys:
        trials += f", seed {spec.seed}"
    what = "; ".join(filter(None, [", ".join(_common(spec)), trials]))
    return ": ".join(filter(None, [spec.name, what]))


def _common(spec: Spec) -> list[str]:
    """What all points simulate, such as the system and the fault."""
    # A key that varies in a grid differs between the first and the last point.
    points = {*range(0, spec.size, math.ceil(spec.size / _DESCRIBED)), spec.size - 1}
    first, *others = ([one.name, *describe(one)] for one in map(spec.scenario, sorted(points)))
    return [fact for fact in first if fact and all(fact in other for other in others)]


def _notes(ranking: Ranking) -> list[str]:
    """What the marks in the table mean."""
    notes = []
    if any(_is_unsure(ranking, row) for row in ranking.rows):
        notes.append(_UNSURE_NOTE)
    if "_ms." in ranking.by and any(row[ranking.by] is None for row in ranking.rows):
        notes.append(_UNKNOWN_NOTE)
    return notes


def _columns(ranking: Ranking) -> list[tuple[str, list[str]]]:
    """The name and the texts of every column."""
    rows = ranking.rows
    points = [f"{_UNSURE if _is_unsure(ranking, row) else ''}{row['point']}" for row in rows]
    columns: list[tuple[str, list[str]]] = [(Code("point"), points)]
    columns += [(Code(key), [text(row[key]) for row in rows]) for key in ranking.keys]
    if ranking.ends:
        factor, unit = (100, " %") if is_rate(ranking.by) else (1, "")
        intervals = [
            [None if row[end] is None else factor * row[end] for end in ranking.ends]
            for row in rows
        ]
        places = decimals(intervals)
        values = [None if row[ranking.by] is None else factor * row[ranking.by] for row in rows]
        texts = ["-" if value is None else f"{value:.{places}f}{unit}" for value in values]
        columns.append((Code(ranking.by), texts))
        columns.append(("95 % interval", [between(ends, places, unit) for ends in intervals]))
    others = ranking.more if ranking.ends else [ranking.by, *ranking.more]
    return columns + [(Code(name), [text(row[name], name) for row in rows]) for name in others]


def text(value: Any, column: str = "") -> str:
    """A value for people: rates in per cent, other floats with five digits, "-" for None."""
    if value is None:
        return "-"
    if is_rate(column):
        return f"{metric_value(column, value)} %"
    return f"{value:.5g}" if isinstance(value, float) else str(as_text(value))


def _is_unsure(ranking: Ranking, row: Row) -> bool:
    """Whether a point's interval overlaps that of the best one. An unknown end has no limit."""
    best = ranking.rows[0]
    if row is best or len(ranking.ends) < 2 or row[ranking.by] is None:
        return False
    (low, high), (best_low, best_high) = (
        (-math.inf if low is None else low, math.inf if high is None else high)
        for low, high in ([one[end] for end in ranking.ends] for one in (row, best))
    )
    return bool(low <= best_high and best_low <= high)


@dataclass
class RankingReport(Report):
    """The report of `raftfast top`: the best points, and on a page also which keys matter.

    layout: where the user wants which keys in the picture. unfinished: what to say of points that
    are left.
    """

    result: SweepResult
    ranking: Ranking
    layout: Layout | None = None
    unfinished: Sequence[Item] = ()

    @cached_property
    def importance(self) -> Importance:
        """How much each key matters for the column of the ranking, among the points it is of."""
        from ..comparisons.importance import importance as find

        ranking = self.ranking
        return find(self.result, ranking.by, largest=ranking.largest, where=ranking.where)

    def document(self, width: int | None = None) -> Document:
        if width:
            advice = "Use a wider terminal, or -c to choose."
            return Document([*sections(self.ranking, width, advice), self.unfinished])
        status = self.result.status()
        about = [facts(self.result), f"{status['done']:,} of {status['points']:,} points are done"]
        about += [f"{status['failed']:,} failed"] if status["failed"] else []
        parts = sections(self.ranking) if self.ranking.rows else []
        parts += importance.sections(self.importance, width, largest=self.ranking.largest)
        return Document([[Strong(headline(self.ranking))], *parts, self.repeat()], about)

    def json(self) -> object:
        return [{name: row[name] for name in self.ranking.shown} for row in self.ranking.rows]

    def csv(self) -> tuple[Sequence[str], list[list[Any]]]:
        shown = self.ranking.shown
        return shown, [[as_text(row[name]) for name in shown] for row in self.ranking.rows]

    def figure(self) -> Figure:
        """All points that the ranking is of. Keys without a chosen place have theirs by
        importance."""
        from ..plots.heat_map import Layout
        from ..plots.sweep import draw_sweep

        ranking = self.ranking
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
        best = [row["point"] for row in self.ranking.rows[:1] if row[self.ranking.by] is not None]
        scenario = self.result.spec.scenario
        return {f"Scenario of point {x}, the best": scenario(x).to_toml() for x in best}


def sections(ranking: Ranking, width: float = math.inf, advice: str = "") -> list[Sequence[Item]]:
    """What the points have in common, and a line for each if that fits, else a column.

    advice: what to add if columns of the ranking are left out.
    """
    if not ranking.rows:
        return [[_nothing(ranking)]]
    count, order = len(ranking.rows), "largest" if ranking.largest else "smallest"
    some = f"{count:,} of {ranking.total:,} points" if count < ranking.total else "points"
    title: list[Item] = [Strong(f"The {some} with the {order} {ranking.by}")]
    if ranking.where:
        title.append(f"of those with {' and '.join(ranking.where)}")
    first, *others = ranking.rows
    common = [key for key in ranking.keys if others and all(x[key] == first[key] for x in others)]
    if common:
        title.append(f"all with {', '.join(f'{key} = {text(first[key])}' for key in common)}")
    columns = [(name, texts) for name, texts in _columns(ranking) if name not in common]
    needed = len(columns) - (0 if ranking.needed else len(ranking.more))
    widths = (max(map(len, (*name.split(".", 1), *texts))) + _GAP for name, texts in columns)
    fitting = sum(end - _GAP <= width for end in accumulate(widths))
    shown = columns[: fitting if fitting >= needed else needed + _FEW]
    if fitting >= needed:
        names, cells = zip(*shown, strict=True)
        # The number of a point comes first, so that a terminal has all columns on the right.
        words = [i for i, name in enumerate(names) if isinstance(first.get(name), str)]
        table = Table(names, [*zip(*cells, strict=True)], words, _GAP)
    else:
        head, *rows = ((name, *texts) for name, texts in shown)
        table = Table(head, rows)
    left_out = ", ".join(name for name, _ in columns[len(shown) :])
    note = [f"Left out: {left_out}. {advice}"] if advice and left_out else []
    return [title, [table], note, _notes(ranking)]


_BEST = 3
_ON_PAGE = 1000
"""How many points a page lists, the best ones."""


@dataclass
class SweepReport(RankingReport):
    """The report of `raftfast sweep`; `path` is the file with the results, if there is one."""

    path: str | None = None

    @classmethod
    def of(cls, result: SweepResult, path: str | None, layout: Layout | None) -> SweepReport:
        """The report of a sweep; `layout` is None if there is no picture."""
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
        """The commands that show more of it."""
        if self.path is None:
            return ["Not saved. Use -o results.db to keep the results."]
        axes = self.result.spec.parts.axes
        together = {key for axis in axes if len(axis.keys) > 1 for key in axis.keys}
        keys = [key for effect in self.importance.effects for key in effect.keys]
        # Only points that differ in one key alone can be compared.
        alone = (key for key in keys or self.result.keys_swept if key not in together)
        path = shlex.quote(self.path)
        lines = [f"raftfast top {path}"]
        lines += [f"raftfast compare {path} --by {key}" for key in [*alone][:1]]
        return ["Next:", Lines(lines)]
