"""The report on the best points of a sweep."""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import chain
from statistics import median_high
from typing import TYPE_CHECKING, Any, NamedTuple

from ..._util.aliases import Progress
from ..._util.wording import at_least, between, counted, decimals, joined
from ...comparisons.metrics import is_rate
from ...scenarios.caveats import failover_notes
from ...scenarios.range_parts import PART_KEYS
from ...scenarios.short_keys import short_name
from ...statistics.metric import Metric
from ...sweeps.analysis.best_points import ENVIRONMENT, BestPoints, Group, PointRow, bound_of
from ...sweeps.analysis.bins import Span
from ...sweeps.analysis.recommendation import NoRecommendation, NoSettingsError
from ...sweeps.analysis.recommender import recommend
from ...sweeps.analysis.regions import RELIABLE, Region
from ...sweeps.analysis.settings import is_condition
from ...sweeps.export import as_text
from . import importance
from .document import (
    HINT_LINES,
    CodeText,
    Document,
    Figure,
    FoldedTopic,
    Hint,
    Item,
    Report,
    Strong,
    Table,
    Topic,
)
from .metrics import listed
from .point_cells import as_option, cells_of, heading, key_names, key_values, text
from .recommendation import RecommendationReport
from .sweep_facts import facts, facts_of_figures, faults, round_trip_notes, stalls_of
from .table_width import TableLayout

if TYPE_CHECKING:
    from ...sweeps.analysis.importance import Importance
    from ...sweeps.results import SweepResult
    from ..plots.heat_map import Layout

_FEW = 2
"""The number of extra statistics to show if the table is transposed, with a column for each
point."""

_TRANSPOSED_MAX = 3
_UNSURE = "~"
_UNKNOWN_NOTE = (
    'If {} has ">", it is a lower bound, because trials reached their limit (stop.limit_ms). '
    "Such points are ranked by the worst value that they may have."
)
_RIVALS = "as good"
_INTERVAL = "95 % interval"
_NEEDLESS = "needless_per_month"
_GAP = 2
_TITLE_MAX = 72
_EMPTY_SHOWN = 5
_IGNORES_STABILITY = "This order ignores whether a configuration keeps its leader."
_POINTS_ADVICE = Hint("To see the best single point of each row, add --format md, csv or json.")


def _quantity(column: str) -> str:
    if short_name(column) != column:
        return short_name(column)
    is_share = is_rate(column) and column != "rate.availability"
    return f"share of {listed([column])}" if is_share else listed([column])


def _title(ranking: BestPoints, noun: str = "points") -> str:
    count = len(ranking.rows)
    order = "largest" if ranking.largest else "smallest"
    each = f" for each {key_names(ranking.per)}" if ranking.per else ""
    if ranking.frontier:
        points = f"The {count:,} of {counted(ranking.total, 'point')}"
        return f"{points} that no other point beats in {ranking.by} and {ranking.frontier}{each}"
    some = f"{count:,} of {ranking.total:,} {noun}" if count < ranking.total else noun
    if ranking.per:
        most = max(len(group.rows) for group in ranking.groups)
        some = "point" if most == 1 else f"{most:,} points"
    return f"The {some} with the {order} {ranking.by}{each}"


def _nothing(ranking: BestPoints) -> str:
    if ranking.total:
        return f"No point has values of both {ranking.by} and {ranking.frontier}."
    if ranking.where:
        election = " an election and" if ranking.without_election else ""
        return f"No finished point has{election} {' and '.join(ranking.where)}."
    if ranking.without_election:
        return "All points begin with a leader, so use --by longest_outage_ms or unavailable_ms."
    return "No point is finished."


def _notes(ranking: BestPoints, *, follows_answer: bool) -> list[str]:
    """Return notes on the marks in the table, and on the points that are left out."""
    notes = _open_ends(ranking)
    if follows_answer and not all(map(is_condition, ranking.settings)):
        notes.append(_IGNORES_STABILITY)
    if not follows_answer:
        notes = _few_trials(ranking) + notes
    empty = [key_values(group.values) for group in ranking.groups if not group.rows]
    if empty:
        more = f"; and {len(empty) - _EMPTY_SHOWN:,} more" if len(empty) > _EMPTY_SHOWN else ""
        notes.append(Strong(f"No point qualifies with {'; '.join(empty[:_EMPTY_SHOWN])}{more}."))
    if any(_unsure_rows(ranking)):
        alike = "as bad as the worst" if ranking.worst else "as good as the best"
        notes.append(f"{_UNSURE} marks points that may be {alike}: their intervals overlap.")
    if _has_rivals(ranking):
        notes.append(f'"{_RIVALS}" counts the other points whose intervals overlap.')
    if not ranking.worst and not follows_answer:
        notes += doubts(ranking)
    notes += _bounds_note(ranking)
    if ranking.without_election:
        omitted = counted(ranking.without_election, "point")
        notes.append(f"The table omits {omitted} without an election.")
        notes.append(
            Hint("For clusters that keep running, use --by unavailable_ms.mean in `raftfast top`.")
        )
    return notes


def _bounds_note(ranking: BestPoints) -> list[str]:
    has_bounds = any(bound_of(ranking.by) in row for row in ranking.rows)
    return [_UNKNOWN_NOTE.format(ranking.by)] if has_bounds else []


def _with_bounds(column: str, texts: Sequence[str], rows: Sequence[PointRow]) -> list[str]:
    """Replace the cell of each unknown value with its lower bound, if it has one."""
    bounds = (row.get(bound_of(column)) for row in rows)
    is_time = Metric.of(column).is_time
    return [
        cell if least is None else at_least(text(least, column), is_time=is_time)
        for cell, least in zip(texts, bounds, strict=True)
    ]


def doubts(ranking: BestPoints) -> list[str]:
    """Return the reasons why the first points may not be the best choice, if no setting is
    recommended."""
    if ranking.largest and Metric.of(ranking.by).is_time:
        return [
            "The longest time counts as the best here.",
            Hint("--worst finds the worst points."),
        ]
    notes = []
    edges = [f"the {end} {short_name(key)}" for key, end in ranking.edges.items()]
    if _NEEDLESS in ranking.more and _NEEDLESS not in ranking.filtered:
        notes.append("This order ignores needless elections.")
        notes.append(Hint(f"To limit them, use --where '{_NEEDLESS}<=1' in `raftfast top`."))
    elif _NEEDLESS not in ranking.filtered and not all(map(is_condition, ranking.settings)):
        notes.append(_IGNORES_STABILITY)
    if edges and _NEEDLESS not in ranking.more:
        which = "At least one of the best points" if ranking.per else "The best point"
        notes.append(
            f"{which} has {joined(edges)} that was tried, so a wider sweep may find a better one."
        )
    environment = [key for key in ranking.settings if key.startswith(ENVIRONMENT)]
    other_settings = set(ranking.settings) - set(ranking.unlike) - set(environment)
    if ranking.unlike and other_settings:
        keys = as_option([*ranking.per, *ranking.unlike, *environment])
        notes.append(f"The rows also differ in {key_names(ranking.unlike)}.")
        notes.append(Hint(f"To compare like with like, use --per {keys} in `raftfast top`."))
    elif environment and len(environment) < len(ranking.settings) and not ranking.frontier:
        notes.append(f"The best points may just have the mildest {key_names(environment)}.")
        notes.append(Hint("To compare like with like, name such keys in --per."))
    return notes


def _few_trials(ranking: BestPoints) -> list[str]:
    text = (
        f"A share that small needs at least {ranking.trials_needed:,} trials per point, so points "
        "may qualify by chance."
    )
    hint = Hint("To add trials, repeat the sweep with a larger -n.")
    return [Strong(text), hint] if ranking.trials_needed else []


def _has_rivals(ranking: BestPoints) -> bool:
    """Return whether the table should count the other points of each group that may be as good."""
    if _open_ends(ranking):
        return False
    groups = ranking.groups
    return any(group.rivals for group in groups) and all(len(group.rows) < 2 for group in groups)


def _columns(ranking: BestPoints) -> list[tuple[str, list[str]]]:
    rows = ranking.rows
    marks = zip(_unsure_rows(ranking), rows, strict=True)
    points = [f"{_UNSURE if is_unsure else ''}{row['point']}" for is_unsure, row in marks]
    columns: list[tuple[str, list[str]]] = [(CodeText("point"), points)]
    groups = [group for group in ranking.groups for _ in group.rows]
    for key in ranking.per:
        columns.append((CodeText(key), cells_of([group.values[key] for group in groups])))
    known = [_has_best_setting(ranking, group) for group in groups]
    for key in ranking.settings:
        values = [row[key] if is_known else None for row, is_known in zip(rows, known, strict=True)]
        columns.append((CodeText(key), cells_of(values)))
    if ranking.ends:
        columns += _value_and_interval(ranking)
    if _has_rivals(ranking):
        columns.append((_RIVALS, [f"{group.rivals:,}" for group in ranking.groups if group.rows]))
    others = [] if ranking.ends else [ranking.by]
    if ranking.frontier:
        others.append(ranking.frontier)
    shown = {*others, *ranking.keys, *(name for name, _ in columns)}
    requested = dict.fromkeys([*ranking.filtered, *ranking.more])
    others += [name for name in requested if name not in shown]
    for name in others:
        columns.append((CodeText(name), cells_of([row[name] for row in rows], name)))
    return [(name, _with_bounds(name, texts, rows)) for name, texts in columns]


def _has_best_setting(ranking: BestPoints, group: Group) -> bool:
    """A group without any known value has no best setting."""
    if ranking.worst or not ranking.per:
        return True
    return group.rows[0][ranking.by] is not None


def _value_and_interval(ranking: BestPoints) -> list[tuple[str, list[str]]]:
    """Return the ranked column and the column of its intervals, with the same decimals."""
    rows = ranking.rows
    factor, unit = (100, " %") if is_rate(ranking.by) else (1, "")

    def scaled(value: float | None) -> float | None:
        return None if value is None else factor * value

    intervals = [[scaled(row[end]) for end in ranking.ends] for row in rows]
    # One unusually precise point must not give all rows its digits.
    places = median_high([decimals([ends], least=0) for ends in intervals])
    values = [scaled(row[ranking.by]) for row in rows]
    texts = ["-" if value is None else f"{value:.{places}f}{unit}" for value in values]
    return [
        (CodeText(ranking.by), texts),
        (_INTERVAL, [between(ends, places, unit) for ends in intervals]),
    ]


def _unsure_rows(ranking: BestPoints) -> list[bool]:
    """Return a flag for each row that says whether it may be as good as its group's first row."""
    return [
        _is_unsure(ranking, row, group.rows[0]) for group in ranking.groups for row in group.rows
    ]


def _is_unsure(ranking: BestPoints, row: PointRow, best: PointRow) -> bool:
    """Return whether a point's interval overlaps the first point's, if both its ends are known."""
    if row is best or len(ranking.ends) < 2 or row[ranking.by] is None or ranking.frontier:
        return False
    low, high = (row[end] for end in ranking.ends)
    least, most = (best[end] for end in ranking.ends)
    if least is None or most is None:
        return False
    reaches_down = low is None or low <= most
    reaches_up = high is None or least <= high
    return reaches_down and reaches_up


def _open_ends(ranking: BestPoints) -> list[str]:
    """Return a note if the first point of some group has no complete interval."""
    firsts = (group.rows[0] for group in ranking.groups if group.rows)
    known = (row for row in firsts if row[ranking.by] is not None)
    if not any(row[end] is None for row in known for end in ranking.ends):
        return []
    note = f"The interval of {ranking.by} has an open end, so the order may be due to chance."
    note += " More trials may close it."
    return [note]


class Question(NamedTuple):
    """What the user chose for the recommendation. None stands for the default.

    Attributes:
        listed: The number of configurations to list.
        reporting: A function that opens the progress display of the stability checks.
    """

    by: str | None = None
    largest: bool | None = None
    listed: int | None = None
    reporting: Callable[[], AbstractContextManager[Progress | None]] = nullcontext


@dataclass
class BestPointsReport(Report):
    """The report of `raftfast top`: the answer, the best points and, in HTML, the effects of keys.

    Attributes:
        layout: The keys that the user chose for the axes and panels of the plot.
        unfinished: A note on the points that are not finished.
        question: What to recommend a setting for, or None if the user asked only for points.
    """

    result: SweepResult
    ranking: BestPoints
    layout: Layout | None = None
    unfinished: Sequence[Item] = ()
    question: Question | None = None

    @cached_property
    def _answer(self) -> RecommendationReport | NoSettingsError | None:
        if self.question is None:
            return None
        by, largest, listed, reporting = self.question
        where = self.ranking.where
        try:
            with reporting() as progress:
                answer = recommend(
                    self.result,
                    by,
                    where=where,
                    largest=largest,
                    listed=listed or 0,
                    progress=progress,
                )
        except NoSettingsError as error:
            return error
        report = RecommendationReport(answer, self.layout, listed)
        report.command = self.command
        return report

    @property
    def recommendation(self) -> RecommendationReport | None:
        """The report on the recommended setting, if the sweep has settings to judge."""
        return self._answer if isinstance(self._answer, RecommendationReport) else None

    @property
    def _has_choice(self) -> bool:
        return self.recommendation is not None and self.recommendation.answer.has_choice

    @property
    def _lists_points(self) -> bool:
        """Whether to list points. Their order would contradict a recommendation."""
        return self.ranking.is_named or not self._has_choice

    def _why_no_answer(self) -> list[Item]:
        """Explain a missing answer, unless the user's options or an empty ranking explain it."""
        error = self._answer
        if not isinstance(error, NoSettingsError) or error.key or not self.ranking.rows:
            return []
        return [str(NoRecommendation(error.problem))]

    @cached_property
    def importance(self) -> Importance:
        """The effect of each key on the ranked column, among the points that meet the
        conditions."""
        from ...sweeps.analysis.importance import importance as find

        ranking = self.ranking
        return find(self.result, ranking.by, largest=ranking.largest, where=ranking.where)

    def document(self, width: int | None = None) -> Document:
        if not width:
            return self._page()
        if self.ranking.shows_ranges:
            return Document([*regions(self.ranking), [_POINTS_ADVICE], self.unfinished])
        recommendation = self.recommendation
        points = []
        if self._lists_points:
            points = sections(self.ranking, width, follows_answer=recommendation is not None)
        parts = [*points, self.unfinished, self.limits_of_model()]
        if recommendation is None:
            return Document([self._why_no_answer(), *parts], faults(self.result.spec))
        first = [*recommendation.paragraphs(), recommendation.table(width)]
        sections_shown = [*first, *parts, faults(self.result.spec)]
        return Document(sections_shown, hint_lines=self._room_for_hints)

    @property
    def _room_for_hints(self) -> int:
        recommendation = self.recommendation
        return HINT_LINES - (recommendation.hints if recommendation else 0)

    def limits_of_model(self) -> list[str]:
        """Return notes on what the figures of the best points do not show."""
        spec = self.result.spec
        said = self.recommendation.limits_of_model if self.recommendation else []
        notes = []
        if not any(isinstance(note, Strong) for note in said):
            notes = round_trip_notes(spec, self._listed_points())
        if any(name.startswith("failover") for name in self.ranking.shown):
            notes += failover_notes(spec.kinds)
        return [note for note in notes if note not in said]

    def _listed_points(self) -> list[int]:
        return [row["point"] for row in self.ranking.rows] if self._lists_points else []

    def _facts(self) -> str:
        return "; ".join([facts(self.result), *stalls_of(self.result._store.meta.stalls())])

    def _plot_facts(self) -> str:
        """Describe the numbers that the plot draws."""
        column, _ = self.plotted
        drawn = list(filter(None, [column, self.ranking.frontier]))
        from_stalls = [name for name in drawn if name in self.result.table.added]
        text = facts_of_figures(self.result) if from_stalls == drawn else self._facts()
        if any(name.startswith("failover") for name in drawn):
            return ". ".join([text, *failover_notes(self.result.spec.kinds)])
        return text

    @property
    def plotted(self) -> tuple[str, bool]:
        """The column that the plot shows, and whether its largest value is outlined."""
        return self.ranking.by, self.ranking.largest

    def title(self) -> str:
        """Say what the plot and the HTML report show. Keys are counted if their names are long."""
        ranking = self.ranking
        column, _ = self.plotted
        what = _quantity(column)
        varying = [axis for axis in self.result.spec.parts.axes if len(axis) > 1]
        keys = ranking.per or [key for axis in varying for key in axis.keys]
        if ranking.frontier:
            return f"Trade-off between {what} and {_quantity(ranking.frontier)}"
        if ranking.shows_ranges:
            what = f"best range of {short_name(ranking.regions[0])}"
        elif ranking.per:
            what = f"{'largest' if ranking.largest else 'smallest'} {what}"
        title = f"{what} by {key_names(keys)}" if keys else f"{what} of each point"
        if keys and len(title) > _TITLE_MAX:
            title = f"{what} in a sweep of {counted(len(keys), 'key')}"
        if "_" in title.split()[0]:
            return title  # The name of a key or a metric keeps its case.
        return title[0].upper() + title[1:]

    def _regions(self) -> list[Item]:
        """Return the table of ranges, which follows the plot in an HTML report."""
        return list(chain(*regions(self.ranking))) if self.ranking.shows_ranges else []

    def _page(self) -> Document:
        status = self.result.status()
        progress = [f"{status['done']:,} of {status['points']:,} points are done"]
        if status["failed"]:
            progress.append(f"{status['failed']:,} failed")
        recommendation = self.recommendation
        listed = sections(self.ranking, follows_answer=recommendation is not None)
        points = [*chain(*listed), *self.limits_of_model()]
        if recommendation is not None:
            others = [self._effects()]
            if self._lists_points:
                others.append([FoldedTopic("Single points"), *points])
            return recommendation.page(others, progress)
        about = [self._facts(), *progress, *faults(self.result.spec)]
        title = [Strong(self.title()), *self._why_no_answer()]
        if self.ranking.worst:
            return Document([title, points], about)
        best = [Topic("Best points"), *points]
        ranges = self._regions()
        parts = [ranges, self._effects(), best] if ranges else [best, self._effects()]
        return Document([title, *parts, self.repeat()], about)

    def _effects(self) -> list[Item]:
        among = " among the points that qualify" if self.ranking.where else ""
        effects = list(chain(*importance.sections(self.importance)))
        if self._has_choice:
            effects.append("The best value of a key is chosen without regard to stability.")
        return [Topic(f"Effects of the keys{among}"), *effects]

    def json(self) -> object:
        return self.ranking.records(self.ranking.shown)

    def csv(self) -> tuple[Sequence[str], list[list[Any]]]:
        rows: Any = BestPointsReport.json(self)
        cells = [[_csv_cell(value) for value in row.values()] for row in rows]
        header = list(rows[0]) if rows else self.ranking.shown
        return header, cells

    def figure(self) -> Figure:
        """Return a plot of all ranked points. Unless the user chose the axes, they show the most
        important keys."""
        from ..plots.best_points import draw_best_per, draw_frontier
        from ..plots.heat_map import Layout
        from ..plots.sweep import draw_sweep

        ranking = self.ranking
        if self.recommendation is not None:
            return self.recommendation.figure()
        if ranking.frontier:
            return draw_frontier(self.result, ranking, self.title(), self._plot_facts())
        if ranking.per:
            return draw_best_per(ranking, self.title(), self._plot_facts())
        order = [key for effect in self.importance.effects for key in effect.keys]
        column, largest = self.plotted
        return draw_sweep(
            self.result,
            column,
            self.title(),
            self._plot_facts(),
            largest=largest,
            where=ranking.where,
            layout=replace(self.layout or Layout(), order=order),
        )

    def files(self) -> Mapping[str, str]:
        if self.recommendation is not None:
            return self.recommendation.files()
        rows = [] if self.ranking.per or self.ranking.frontier else self.ranking.rows[:1]
        best = [row["point"] for row in rows if row[self.ranking.by] is not None]
        scenario = self.result.spec.scenario
        return {f"Scenario of point {point}": scenario(point).to_toml() for point in best}


def _csv_cell(value: Any) -> Any:
    if isinstance(value, Span):
        return as_text(list(value))
    return as_text(value)


def regions_sentence(ranking: BestPoints) -> str:
    """Return the title of the table of ranges."""
    name = short_name(ranking.regions[0])
    per = key_names(ranking.per)
    found = [group.region for group in ranking.groups if group.region]
    wanted = " and ".join(ranking.where)
    reliable = sum(region.is_reliable for region in found)
    if not reliable:
        return f"No range of {name} reliably gives {wanted}."
    others = len(ranking.groups) - reliable
    rest = f" In {counted(others, 'row')}, no range is reliable." if others else ""
    return f"For {wanted}, the table shows the best range of {name} for each {per}.{rest}"


def _share(region: Region) -> str:
    return f"{math.floor(100 * region.outcome + 1e-9)} %"


def regions(ranking: BestPoints) -> list[Sequence[Item]]:
    """Return a headline, a table of each group's ranges, and how to read the table."""
    used = {key for group in ranking.groups for key in ranking.ranges_of(group.region)}
    keys = [key for key in ranking.regions if key in used] or ranking.regions[:1]
    rows = []
    for group in ranking.groups:
        region = group.region
        if region and ranking.ranges_of(region):
            cells = [text(region.values.get(key, "any")) for key in keys]
            cells += [f"{region.points:,}", _share(region)]
        else:
            cells = ["none"] + [""] * (len(keys) + 1)
        rows.append([*map(text, group.values.values()), *cells])
    note = (
        f"A range is reliable if it has enough points, and at least {100 * RELIABLE:g} % of "
        "them meet the conditions. Keys that are not shown have any value."
    )
    hint = Hint("To fix a key yourself, add it to --per or --where.")
    header = [*(heading(CodeText(key)) for key in (*ranking.per, *keys)), "points", "qualify"]
    table = Table(header, rows, (), spare=[len(header) - 2], keys=range(len(ranking.per)))
    return [[Strong(regions_sentence(ranking))], [table], [*_few_trials(ranking), note, hint]]


def every_point(ranking: BestPoints) -> list[Item]:
    """Return a table with a row for each point, in sweep order and with the swept keys first."""
    rows = sorted(ranking.rows, key=lambda row: row["point"])
    cells = dict(_columns(replace(ranking, groups=[Group({}, rows=rows)])))
    columns: dict[str, list[str]] = {
        CodeText(key): cells_of([row[key] for row in rows]) for key in ranking.keys
    }
    metrics = [name for name in cells if name not in ("point", *ranking.keys, *ranking.settings)]
    columns |= {name: cells[name] for name in metrics}
    names = list(columns)
    lines = list(zip(*columns.values(), strict=True))
    header = [heading(name) for name in names]
    keys = range(max(1, len(ranking.keys)))
    table = Table(header, lines, (), _GAP, spare=_spare_columns(ranking, names), keys=keys)
    return [table, *_bounds_note(ranking), *_open_ends(ranking)]


def sections(
    ranking: BestPoints, width: float = math.inf, *, follows_answer: bool = False
) -> list[Sequence[Item]]:
    """Return the values that all shown points share, and a table of the points.

    A table of very few points is transposed instead of being split. If the table follows a
    recommendation, the recommendation has the doubts.
    """
    if not ranking.rows:
        return [[_nothing(ranking)]]
    title: list[Item] = [Strong(_title(ranking, "single points" if follows_answer else "points"))]
    if ranking.where:
        title.append(f"among the points with {' and '.join(ranking.where)}")
    common = _common_settings(ranking)
    if common:
        title.append(f"all with {key_values(common)}")
    columns = [(name, texts) for name, texts in _columns(ranking) if name not in common]
    table = _table_of_points(ranking, columns)
    is_split = len(TableLayout(table, width).parts) > 1
    if is_split and len(ranking.rows) <= _TRANSPOSED_MAX:
        needed = len(columns) - len(table.spare)
        table = _transposed_table(columns[: needed + _FEW])
    return [title, [table], _notes(ranking, follows_answer=follows_answer)]


def _common_settings(ranking: BestPoints) -> dict[str, Any]:
    """Return the settings that all rows share, if there are several rows."""
    first, *others = ranking.rows
    if not others:
        return {}
    keys = [key for key in ranking.settings if all(row[key] == first[key] for row in others)]
    return {key: first[key] for key in keys}


def _transposed_table(columns: Sequence[tuple[str, list[str]]]) -> Table:
    """Return a table with a column for each point."""
    (_, points), *others = columns
    header = ["", *(f"point {point}" for point in points)]
    return Table(header, [(heading(name), *texts) for name, texts in others])


def _table_of_points(ranking: BestPoints, columns: Sequence[tuple[str, list[str]]]) -> Table:
    """Return a table with a row for each point."""
    names, cells = zip(*columns, strict=True)
    first = ranking.rows[0]
    # The point number comes first, so that a terminal right-aligns every column.
    words = [i for i, name in enumerate(names) if isinstance(first.get(name), str)]
    identifying = ("point", *ranking.per, *ranking.settings)
    keys = [i for i, name in enumerate(names) if name in identifying]
    header = [heading(name) for name in names]
    rows = list(zip(*cells, strict=True))
    return Table(header, rows, words, _GAP, spare=_spare_columns(ranking, names), keys=keys)


def _spare_columns(ranking: BestPoints, names: Sequence[str]) -> list[int]:
    """Return the columns of the metrics that nobody asked for, from the right."""
    if ranking.is_named:
        return []
    asked = {ranking.by, ranking.frontier, *ranking.filtered, *ranking.keys, *ranking.settings}
    asked |= {PART_KEYS[key][0] for key in ranking.filtered if key in PART_KEYS}
    spare = set(ranking.more) - asked - {_NEEDLESS}
    return [i for i, name in enumerate(names) if name in spare][::-1]
