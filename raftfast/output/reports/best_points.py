"""The report on the best points of a sweep."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import accumulate, chain
from typing import TYPE_CHECKING, Any

from ..._util.wording import at_least, between, counted, decimals, joined, plural
from ...comparisons.metrics import is_rate
from ...scenarios.caveats import failover_notes
from ...scenarios.range_parts import PART_KEYS
from ...scenarios.round_trips import explanation
from ...scenarios.short_keys import short_name
from ...statistics.metric import Metric
from ...sweeps.analysis.best_points import ENVIRONMENT, BestPoints, Group, PointRow, bound_of
from ...sweeps.analysis.bins import Span
from ...sweeps.analysis.regions import RELIABLE, Region
from ...sweeps.export import as_text
from ...sweeps.round_trips import beyond_limit, named_points
from . import importance
from .document import CodeText, Document, Figure, Item, Report, Strong, Table, Topic
from .metrics import listed
from .point_cells import as_option, cells_of, column_width, heading, key_names, key_values, text
from .rates import stalls_text
from .table_width import visible_cells
from .words import describe, fault_lines, without_stop_rule

if TYPE_CHECKING:
    from ...scenarios.scenario import Scenario
    from ...sweeps.analysis.importance import Importance
    from ...sweeps.results import SweepResult
    from ...sweeps.specs.spec import Spec
    from ..plots.heat_map import Layout

_FEW = 2
"""The number of extra statistics to show if the table is transposed, with a column for each
point."""

_DESCRIBED = 50
"""The number of points that are compared to find out what all points have in common."""

_UNSURE = "~"
_UNKNOWN_NOTE = (
    'If {} has ">", it is a lower bound, because trials reached their limit (stop.limit_ms). '
    "Such points are ranked by the worst value that they may have."
)
_RIVALS, _INTERVAL = "as good", "95 % interval"
_NEEDLESS = "needless_per_month"
_GAP = 2
_TITLE_MAX = 72
_EMPTY_SHOWN = 5
_POINTS_ADVICE = "To see the best single point of each row, add --format md, csv or json."


def headline(ranking: BestPoints) -> str:
    """Return a sentence that names the best point, or describes the chosen points."""
    if not ranking.rows:
        return _nothing(ranking)
    if ranking.regions:
        return regions_sentence(ranking)
    if ranking.per or ranking.frontier:
        return f"{_title(ranking)}."
    is_bound = bound_of(ranking.by) in ranking.rows[0]
    if ranking.rows[0][ranking.by] is None and not (is_bound and ranking.largest):
        which = "the first" if any(x[ranking.by] is not None for x in ranking.rows) else "any"
        return f"{listed([ranking.by]).capitalize()}: not known for {which} point."
    first = {name: texts[0] for name, texts in _columns(ranking)}
    best = ranking.rows[0]
    values = key_values({key: best[key] for key in ranking.settings if best[key] is not None})
    order = "Largest" if ranking.largest else "Smallest"
    what = _quantity(ranking.by)
    unit = " ms" if Metric.of(ranking.by).is_time or ranking.by.startswith("failover") else ""
    place = f", with {values}" if values else ""
    alike = "large" if ranking.largest else "small"
    is_unsure = any(_unsure_rows(ranking)) or (ranking.total > 1 and _open_ends(ranking))
    others = f"; others may be as {alike}" if is_unsure else ""
    price = ""
    if _NEEDLESS in first and ranking.by != _NEEDLESS:
        price = f" That point has {first[_NEEDLESS]} needless elections a month."
    return f"{order} {what}: {first[ranking.by]}{unit}{place}{others}.{price}"


def _quantity(column: str) -> str:
    if short_name(column) != column:
        return short_name(column)
    is_share = is_rate(column) and column != "rate.availability"
    return f"share of {listed([column])}" if is_share else listed([column])


def _title(ranking: BestPoints) -> str:
    count, order = len(ranking.rows), "largest" if ranking.largest else "smallest"
    each = f" for each {key_names(ranking.per)}" if ranking.per else ""
    if ranking.frontier:
        points = f"The {count:,} of {counted(ranking.total, 'point')}"
        return f"{points} that no other point beats in {ranking.by} and {ranking.frontier}{each}"
    some = f"{count:,} of {ranking.total:,} points" if count < ranking.total else "points"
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
        return "All points begin with a leader; try --by longest_outage_ms or unavailable_ms."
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


def facts_of_figures(result: SweepResult) -> str:
    """Like `facts`, for the figures that come from long runs with stalls instead of trials."""
    spec, stalls = result.spec, result._store.meta.stalls() or {}
    conditions = [without_stop_rule(fact) for fact in _common(spec)]
    if stalls.get("per_day") is None:
        conditions.append("stalls as the scenario says")
    else:
        lengths = stalls["for_ms"]
        conditions.append(stalls_text(stalls["per_day"], lengths.get("uniform", lengths)))
    return ": ".join(filter(None, [spec.name, ", ".join(conditions)]))


def faults(spec: Spec) -> list[str]:
    """Describe the built-in faults of a sweep."""
    return fault_lines(spec.kinds) and fault_lines([*spec.kinds, *_some_scenarios(spec)])


def _some_scenarios(spec: Spec) -> list[Scenario]:
    # A key that varies in a grid differs between the first and the last point.
    points = {*range(0, spec.size, math.ceil(spec.size / _DESCRIBED)), spec.size - 1}
    return [*map(spec.scenario, sorted(points))]


def _common(spec: Spec) -> list[str]:
    """Describe what all points simulate, such as the system and the fault."""
    first, *others = ([x.name, *describe(x)] for x in _some_scenarios(spec))
    return [fact for fact in first if fact and all(fact in other for other in others)]


def _notes(ranking: BestPoints, cells: Sequence[str]) -> list[str]:
    """Return notes on the marks in the visible cells, and on the points that are left out."""
    notes = _few_trials(ranking) + _open_ends(ranking)
    if empty := [key_values(group.values) for group in ranking.groups if not group.rows]:
        more = f"; and {len(empty) - _EMPTY_SHOWN:,} more" if len(empty) > _EMPTY_SHOWN else ""
        notes.append(Strong(f"No point qualifies with {'; '.join(empty[:_EMPTY_SHOWN])}{more}."))
    if any(_unsure_rows(ranking)) and any(_UNSURE in cell for cell in cells):
        alike = "as bad as the worst" if ranking.worst else "as good as the best"
        notes.append(f"{_UNSURE} marks points that may be {alike}: their intervals overlap.")
    if _RIVALS in cells:
        notes.append(f'"{_RIVALS}" counts the other points whose intervals overlap.')
    elif _has_rivals(ranking):
        notes.append("In some rows, other points may be as good: their intervals overlap.")
    notes += [] if ranking.worst else doubts(ranking)
    notes += _bounds_note(ranking)
    if ranking.without_election:
        notes.append(
            f"The table omits {counted(ranking.without_election, 'point')} without an election. "
            "For clusters that keep running, use --by unavailable_ms.mean in `raftfast top`."
        )
    return notes


def _bounds_note(ranking: BestPoints) -> list[str]:
    has_bounds = any(bound_of(ranking.by) in row for row in ranking.rows)
    return [_UNKNOWN_NOTE.format(ranking.by)] if has_bounds else []


def _with_bounds(column: str, texts: Sequence[str], rows: Sequence[PointRow]) -> list[str]:
    """Replace the cell of each unknown value with its lower bound, if it has one."""
    bounds, is_time = (row.get(bound_of(column)) for row in rows), Metric.of(column).is_time
    return [
        cell if least is None else at_least(text(least, column), is_time=is_time)
        for cell, least in zip(texts, bounds, strict=True)
    ]


def doubts(ranking: BestPoints) -> list[str]:
    """Return the reasons why the first points may not be the best choice."""
    if ranking.largest and Metric.of(ranking.by).is_time:
        return ["With --largest, the longest time counts as the best; --worst finds the worst."]
    notes = []
    if _NEEDLESS in ranking.more and _NEEDLESS not in ranking.filtered:
        notes.append(
            "This order ignores needless elections. To limit them, use "
            f"--where '{_NEEDLESS}<=1' in `raftfast top`."
        )
    elif edges := [f"the {end} {short_name(key)}" for key, end in ranking.edges.items()]:
        which = "At least one of the best points" if ranking.per else "The best point"
        notes.append(
            f"{which} has {joined(edges)} that was tried, so a wider sweep may find a better one."
        )
    environment = [key for key in ranking.settings if key.startswith(ENVIRONMENT)]
    if ranking.unlike and {*ranking.settings} - {*ranking.unlike, *environment}:
        keys = as_option([*ranking.per, *ranking.unlike, *environment])
        notes.append(
            f"The rows also differ in {key_names(ranking.unlike)}; to compare like with like, use "
            f"--per {keys} in `raftfast top`."
        )
    elif environment and len(environment) < len(ranking.settings) and not ranking.frontier:
        notes.append(
            f"The best points may just have the mildest {key_names(environment)}; to compare like "
            "with like, name such keys in --per."
        )
    return notes


def _few_trials(ranking: BestPoints) -> list[str]:
    text = (
        f"A share that small needs at least {ranking.trials_needed:,} trials per point, so points "
        "may qualify by chance. To add trials, repeat the sweep with a larger -n."
    )
    return [Strong(text)] if ranking.trials_needed else []


def _has_rivals(ranking: BestPoints) -> bool:
    """Return whether the table should count the other points of each group that may be as good."""
    groups = [] if _open_ends(ranking) else ranking.groups
    return any(group.rivals for group in groups) and all(len(group.rows) < 2 for group in groups)


def _columns(ranking: BestPoints) -> list[tuple[str, list[str]]]:
    rows = ranking.rows
    marks = zip(_unsure_rows(ranking), rows, strict=True)
    points = [f"{_UNSURE if is_unsure else ''}{row['point']}" for is_unsure, row in marks]
    columns: list[tuple[str, list[str]]] = [(CodeText("point"), points)]
    groups = [group for group in ranking.groups for _ in group.rows]
    columns += [(CodeText(key), cells_of([x.values[key] for x in groups])) for key in ranking.per]
    # A group without any known value has no best setting.
    known = [x.rows[0][ranking.by] is not None or ranking.worst or not ranking.per for x in groups]
    for key in ranking.settings:
        texts = cells_of([row[key] if x else None for row, x in zip(rows, known, strict=True)])
        columns.append((CodeText(key), texts))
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
        columns.append((_INTERVAL, [between(ends, places, unit) for ends in intervals]))
    if _has_rivals(ranking):
        columns.append((_RIVALS, [f"{x.rivals:,}" for x in ranking.groups if x.rows]))
    others = [] if ranking.ends else [ranking.by]
    others += filter(None, [ranking.frontier])
    shown = {*others, *ranking.keys, *(name for name, _ in columns)}
    others += (x for x in dict.fromkeys([*ranking.filtered, *ranking.more]) if x not in shown)
    columns += [(CodeText(name), cells_of([row[name] for row in rows], name)) for name in others]
    return [(name, _with_bounds(name, texts, rows)) for name, texts in columns]


def _unsure_rows(ranking: BestPoints) -> list[bool]:
    """Return a flag for each row that says whether it may be as good as its group's first row."""
    return [_is_unsure(ranking, row, x.rows[0]) for x in ranking.groups for row in x.rows]


def _is_unsure(ranking: BestPoints, row: PointRow, best: PointRow) -> bool:
    """Return whether a point's interval overlaps the first point's, if both its ends are known."""
    if row is best or len(ranking.ends) < 2 or row[ranking.by] is None or ranking.frontier:
        return False
    (low, high), (least, most) = ([x[end] for end in ranking.ends] for x in (row, best))
    if least is None or most is None:
        return False
    return (low is None or low <= most) and (high is None or least <= high)


def _open_ends(ranking: BestPoints) -> list[str]:
    """Return a note if the first point of some group has no complete interval."""
    firsts = (x.rows[0] for x in ranking.groups if x.rows and x.rows[0][ranking.by] is not None)
    note = f"The interval of {ranking.by} has an open end, so the order may be due to chance."
    note += " More trials may close it."
    return [note] if any(row[end] is None for row in firsts for end in ranking.ends) else []


@dataclass
class BestPointsReport(Report):
    """The report of `raftfast top`. It shows the best points and, in HTML, the effect of each key.

    Attributes:
        layout: The keys that the user chose for the axes and panels of the plot.
        unfinished: A note on the points that are not finished.
    """

    result: SweepResult
    ranking: BestPoints
    layout: Layout | None = None
    unfinished: Sequence[Item] = ()

    @cached_property
    def importance(self) -> Importance:
        """The effect of each key on the ranked column, among the points that meet the
        conditions."""
        from ...sweeps.analysis.importance import importance as find

        ranking = self.ranking
        return find(self.result, ranking.by, largest=ranking.largest, where=ranking.where)

    def document(self, width: int | None = None) -> Document:
        if width:
            advice = "Widen the terminal, or choose columns with -c."
            if self.ranking.regions and self.ranking.rows:
                return Document([*regions(self.ranking), [_POINTS_ADVICE], self.unfinished])
            parts = [*sections(self.ranking, width, advice), self.unfinished]
            return Document([*parts, self.limits_of_model()], faults(self.result.spec))
        return self._page()

    def limits_of_model(self) -> list[str]:
        """Return notes on what the figures of the best points do not show."""
        notes = self._round_trip_notes()
        if any(name.startswith("failover") for name in self.ranking.shown):
            notes += failover_notes(self.result.spec.kinds)
        return notes

    def _best_rows(self) -> Sequence[PointRow]:
        return self.ranking.rows

    def _round_trip_notes(self) -> list[str]:
        spec = self.result.spec
        points = list(dict.fromkeys(row["point"] for row in self._best_rows()))
        found = beyond_limit(spec, points)
        if not found:
            return []
        first = next(iter(found))
        which = named_points(list(found))
        if first == points[0] and not (self.ranking.worst or self.ranking.per):
            which += ", which is the best" if len(found) == 1 else ", including the best"
        reason = explanation(found[first], spec.scenario(first))
        return [Strong(f"The round trip is too long for the preset at {which}. {reason}")]

    def _plot_facts(self) -> str:
        """Describe the numbers that the plot draws."""
        drawn = list(filter(None, [self.plotted[0], self.ranking.frontier]))
        from_stalls = [name for name in drawn if name in self.result.table.added]
        text = facts_of_figures(self.result) if from_stalls == drawn else facts(self.result)
        if any(name.startswith("failover") for name in drawn):
            return ". ".join([text, *failover_notes(self.result.spec.kinds)])
        return text

    @property
    def plotted(self) -> tuple[str, bool]:
        """The column that the plot shows, and whether its largest value is outlined."""
        return self.ranking.by, self.ranking.largest

    def title(self) -> str:
        """Say what the plot and the HTML report show. Keys are counted if their names are long."""
        ranking, what = self.ranking, _quantity(self.plotted[0])
        axes = self.result.spec.parts.axes
        keys = ranking.per or [key for axis in axes if len(axis) > 1 for key in axis.keys]
        if ranking.frontier:
            return f"Trade-off between {what} and {_quantity(ranking.frontier)}"
        if ranking.regions:
            what = f"best range of {short_name(ranking.regions[0])}"
        elif ranking.per:
            what = f"{'largest' if ranking.largest else 'smallest'} {what}"
        title = f"{what} by {key_names(keys)}" if keys else f"{what} of each point"
        if keys and len(title) > _TITLE_MAX:
            title = f"{what} in a sweep of {counted(len(keys), 'key')}"
        return title if "_" in title.split()[0] else title[0].upper() + title[1:]

    def answer(self) -> list[Item]:
        """Return what follows the plot in an HTML report, unless that is the table of points."""
        ranking = self.ranking
        if ranking.regions and ranking.rows:
            return [*chain(*regions(ranking))]
        is_table = ranking.rows and (ranking.per or ranking.frontier)
        return [] if is_table else [Strong(headline(ranking))]

    def _page(self) -> Document:
        status = self.result.status()
        about = [facts(self.result), f"{status['done']:,} of {status['points']:,} points are done"]
        about += [f"{status['failed']:,} failed"] if status["failed"] else []
        about += faults(self.result.spec)
        points = [*sections(self.ranking), self.limits_of_model()] if self.ranking.rows else []
        parts: list[Sequence[Item]] = [[Strong(self.title())], answer := self.answer()]
        if self.ranking.worst:
            return Document([*parts, *points], about)
        among = " among the points that qualify" if self.ranking.where else ""
        effects = [
            Topic(f"Effects of the keys{among}"),
            *chain(*importance.sections(self.importance)),
        ]
        best = [Topic("Best points"), *chain(*points)]
        parts += [effects, best] if answer else [best, effects]
        return Document([*parts, self.repeat()], about)

    def json(self) -> object:
        return self.ranking.records(self.ranking.shown)

    def csv(self) -> tuple[Sequence[str], list[list[Any]]]:
        rows: Any = BestPointsReport.json(self)
        cells = [
            [as_text([*x] if isinstance(x, Span) else x) for x in row.values()] for row in rows
        ]
        return [*rows[0]] if rows else self.ranking.shown, cells

    def figure(self) -> Figure:
        """Return a plot of all ranked points. Unless the user chose the axes, they show the most
        important keys."""
        from ..plots.best_points import draw_best_per, draw_frontier
        from ..plots.heat_map import Layout
        from ..plots.sweep import draw_sweep

        ranking = self.ranking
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
        rows = [] if self.ranking.per or self.ranking.frontier else self.ranking.rows[:1]
        best = [row["point"] for row in rows if row[self.ranking.by] is not None]
        scenario = self.result.spec.scenario
        return {f"Scenario of point {x}": scenario(x).to_toml() for x in best}


def regions_sentence(ranking: BestPoints) -> str:
    """Return the range of the first sampled setting if all groups share it, or else a title."""
    key, per = ranking.regions[0], key_names(ranking.per)
    name, found = short_name(key), [x.region for x in ranking.groups if x.region]
    if not ranking.has_limits:
        if len({region.values[key] for region in found}) == 1 < len(found):
            return f"The best {name} is {text(found[0].values[key])} for every {per}."
        return f"The table shows the best range of {name} for each {per}."
    wanted, reliable = " and ".join(ranking.where), sum(x.is_reliable for x in found)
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
    medians = cells_of([x.region and x.region.outcome for x in ranking.groups], ranking.by)
    for group, median in zip(ranking.groups, medians, strict=True):
        cells = ["none" if ranking.has_limits else "-", *[""] * (len(keys) + 1)]
        if (region := group.region) and ranking.ranges_of(region):
            cells = [text(region.values.get(key, "any")) for key in keys] + [f"{region.points:,}"]
            cells.append(_share(region) if ranking.has_limits else median)
        rows.append([*map(text, group.values.values()), *cells])
    last: str = CodeText(ranking.by)
    note = "Each row has the bins with the best median, which the last column shows."
    if ranking.has_limits:
        last = "qualify"
        note = (
            f"A range is reliable if it has enough points, and at least {100 * RELIABLE:g} % of "
            "them meet the conditions. Keys that are not shown have any value. To fix a key "
            "yourself, add it to --per or --where."
        )
    header = [*(heading(CodeText(key)) for key in (*ranking.per, *keys)), "points", last]
    vital = [*range(len(ranking.per)), len(header) - 1]
    table = Table(header, rows, (), spare=[len(header) - 2], vital=vital)
    return [[Strong(regions_sentence(ranking))], [table], [*_few_trials(ranking), note]]


def every_point(ranking: BestPoints, width: float) -> list[Item]:
    """Return a table with a row for each point, in sweep order and with the swept keys first."""
    rows = sorted(ranking.rows, key=lambda row: row["point"])
    cells = dict(_columns(replace(ranking, groups=[Group({}, rows=rows)])))
    columns: dict[str, list[str]] = {
        CodeText(x): cells_of([row[x] for row in rows]) for x in ranking.keys
    }
    metrics = [name for name in cells if name not in ("point", *ranking.keys, *ranking.settings)]
    columns |= {name: cells[name] for name in metrics}
    names = [*columns]
    optional = {_INTERVAL, *(() if ranking.needed else ranking.more)}
    sizes = {x: column_width(x, columns[x]) + _GAP for x in names}
    for name in reversed(metrics):
        if name in optional and sum(map(sizes.__getitem__, names)) - _GAP > width:
            names.remove(name)
    lines = [*zip(*map(columns.__getitem__, names), strict=True)]
    table = Table([*map(heading, names)], lines, (), _GAP, vital=range(len(names)))
    return [table, *_bounds_note(ranking), *_open_ends(ranking)]


def sections(
    ranking: BestPoints, width: float = math.inf, advice: str = ""
) -> list[Sequence[Item]]:
    """Return the values that all shown points share, and a table of the points.

    The table is transposed if all points fit only in that way. If columns are left out, `advice` is
    appended to the note that says so.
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
        title.append(f"all with {key_values({key: first[key] for key in common})}")
    columns = [(name, texts) for name, texts in _columns(ranking) if name not in common]
    needed = len(columns) - (0 if ranking.needed else len({*ranking.more} - {*ranking.filtered}))
    widths = [column_width(name, texts) + _GAP for name, texts in columns]
    fitting = sum(end - _GAP <= width for end in accumulate(widths))
    shown = columns[: fitting if fitting >= needed else needed + _FEW]
    vital = (x for x, (name, _) in zip(widths[:needed], columns, strict=False) if name != _INTERVAL)
    is_many = len(ranking.rows) > _FEW + 1 and sum(vital) - _GAP <= width
    head, *rows = ((heading(name), *texts) for name, texts in shown)
    table = Table(["", *(f"point {x}" for x in head[1:])], rows)
    if fitting >= needed or is_many or not {*table.header} <= {*visible_cells(table, width)}:
        shown = columns[: max(fitting, needed)]
        names, cells = zip(*shown, strict=True)
        # The point number comes first, so that a terminal right-aligns every column.
        words = [i for i, name in enumerate(names) if isinstance(first.get(name), str)]
        spare = [i for i, x in enumerate(names) if x in (_RIVALS, _INTERVAL)][::-1]
        spare += [i for i, x in enumerate(names) if x in ranking.settings][::-1]
        asked = {ranking.by, ranking.frontier, *ranking.per, *ranking.filtered}
        asked |= {PART_KEYS[key][0] for key in ranking.filtered if key in PART_KEYS}
        asked |= {*ranking.more, *ranking.settings} if ranking.is_named else set()
        kept = [i for i, x in enumerate(names) if x in asked]
        header = [*map(heading, names)]
        table = Table(header, [*zip(*cells, strict=True)], words, _GAP, spare=spare, vital=kept)
    left_out = ", ".join(name for name, _ in columns[len(shown) :])
    note = [f"These columns are not shown: {left_out}. {advice}"] if advice and left_out else []
    return [title, [table], note, _notes(ranking, visible_cells(table, width))]
