"""The report on how much each key of a sweep matters.

A key's *effect* is the change in the metric, `ranking.by`, from the key's best value to its worst.
`effect.best` and `effect.worst` map the key to these values. Keys that only vary together may share
one effect. A *point* is one simulated combination of values.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import asdict, dataclass
from typing import Any

from raftfast._util.wording import between, counted, decimals, joined, number, signed
from raftfast.comparisons.metrics import is_rate
from raftfast.output.reports.descriptions import WIDTH
from raftfast.output.reports.document import (
    CodeText,
    Document,
    Figure,
    Item,
    Medium,
    Report,
    Strong,
    Table,
)
from raftfast.scenarios.keys.labels import ELECTION_TIMEOUT, key_label
from raftfast.scenarios.keys.notation import as_typed
from raftfast.scenarios.keys.short_keys import short_name
from raftfast.scenarios.strategies.named_strategies import without_formula
from raftfast.statistics.metric import Metric
from raftfast.sweeps.analysis.decision.cells import is_from_stalls
from raftfast.sweeps.analysis.effects.effect_grid import Effect, Interaction, Ratio
from raftfast.sweeps.analysis.importance import Importance
from raftfast.sweeps.analysis.needless_limit import NEEDLESS
from raftfast.sweeps.export import as_text
lazy from raftfast.output.plots.effects import Bar, draw_effects
lazy from raftfast.output.plots.sweep_caption import Caption

_HAZARDS = ("network.", "node.", "scenario.writes_per_s")
_UNSURE = "~"
_DOUBLE = 2.0  # Ratios of at least this size are written as factors, not as percentages.

_HEADINGS = ("average", "95 % interval", "best", "worst")
_TEXT_COLUMNS = (0, 3, 4)  # The key, and its best and worst value.

_FIELDS = ("key", "effect", "effect.low", "effect.high", "best", "worst", "problem")
_RELATIVE_FIELDS = ("ratio", "ratio.low", "ratio.high", "ratio.max")


@dataclass
class ImportanceReport(Report):
    """The report of `raftfast top --importance`.

    Attributes:
        unfinished: A note on the points that are not finished.
        facts: What was simulated, for the footnote of the plot.
    """

    ranking: Importance
    unfinished: Sequence[Item] = ()
    notes: Sequence[str] = ()
    facts: str = ""
    plot_notes: Sequence[str] = ()

    def figure(self) -> Figure:
        ranking = self.ranking
        caption = Caption(largest_effect(ranking), self.facts, notes=self.plot_notes)
        if sentence := _stability_sentence(ranking):
            caption = caption.with_note(sentence)
        label = f"change of {ranking.by} from the best value to the worst"
        if _is_relative(ranking):
            label += " (%)"
        elif is_rate(ranking.by):
            label += " (percentage points)"
        elif Metric.of(ranking.by).is_time:
            label += " (ms)"
        bars = [_bar(ranking.by, effect) for effect in _measured(ranking)]
        return draw_effects(bars, label, caption)

    def document(self, medium: Medium = Medium.MARKUP) -> Document:
        last = self.unfinished if medium.is_terminal else self.repeat(medium)
        return Document([*sections(self.ranking), self.notes, last])

    def json(self) -> object:
        return asdict(self.ranking)

    def csv(self) -> tuple[Sequence[str], list[list[Any]]]:
        header = (*_FIELDS, *_RELATIVE_FIELDS, "negligible")
        return header, [_csv_row(effect) for effect in self.ranking.effects]


def _bar(by: str, effect: Effect) -> Bar:
    """Return an effect in the unit of the table."""
    if effect.relative:
        ratios = effect.relative.ratio, *effect.relative.ci95
        value, low, high = (None if ratio is None else 100 * (ratio - 1) for ratio in ratios)
    else:
        factor = 100 if is_rate(by) else 1
        changes = effect.difference, *effect.ci95
        value, low, high = (None if change is None else factor * change for change in changes)
    label = "+".join(map(key_label, effect.best))
    best, worst = _best_and_worst(effect)
    text = f"{label}: best {best}, worst {worst}" if worst else label
    return Bar(label, value or 0.0, low, high, text)


def _stability_sentence(ranking: Importance) -> str:
    keys = [_names(effect.best) for effect in ranking.effects if effect.decides_stability]
    if not keys:
        return ""
    verb = "changes" if len(keys) == 1 else "change"
    return f"{joined(keys)} hardly {verb} {ranking.by}, but can decide whether the leader lasts."


def _csv_row(effect: Effect) -> list[Any]:
    return [
        " ".join(effect.keys),
        effect.difference,
        *effect.ci95,
        _full_values(effect.best),
        _full_values(effect.worst),
        effect.problem,
        *_ratio_cells(effect.relative),
        as_text(effect.negligible),
    ]


def _ratio_cells(relative: Ratio | None) -> list[float | None]:
    if relative is None:
        return [None] * len(_RELATIVE_FIELDS)
    # `most` is the largest ratio among the pairs of points that clearly exceed the average.
    return [relative.ratio, *relative.ci95, relative.most]


def sections(ranking: Importance, suggested: Collection[str] = ()) -> list[Sequence[Item]]:
    """Return a sentence on the most important key, a table of all effects, and then notes.

    The notes never advise ignoring one of the `suggested` keys.
    """
    if not ranking.effects:
        # `limited` counts the finished points without a value.
        why = "no point has a value" if ranking.limited else "no finished point is in a grid"
        return [[f"Nothing can be said about {ranking.by}: {why}."]]
    return [[Strong(largest_effect(ranking))], [_table(ranking)], _notes(ranking, suggested)]


def _table(ranking: Importance) -> Table:
    header, *rows = _ratio_rows(ranking) if _is_relative(ranking) else _difference_rows(ranking)
    cells_width = sum(max(map(len, column)) for column in zip(header, *rows, strict=True))
    gaps = len(header) - 1
    gap = 2 if cells_width + 2 * gaps <= WIDTH else 1
    return Table(header, rows, left=_TEXT_COLUMNS, gap=gap)


def has_intervals(ranking: Importance) -> bool:
    return any(effect.ci95 != (None, None) for effect in ranking.effects)


def _measured(ranking: Importance) -> list[Effect]:
    """Return the effects that could be estimated, the largest first."""
    return [effect for effect in ranking.effects if effect.difference is not None]


def _clearest_effect(ranking: Importance) -> Effect | None:
    """Return the largest effect that is clearly not due to chance."""
    measured = _measured(ranking)
    if has_intervals(ranking):
        measured = [effect for effect in measured if effect.ci95[0] is not None]
    top = next((effect for effect in measured if not _may_be_chance(effect)), None)
    return top if top and top.difference else None


def largest_effect(ranking: Importance) -> str:
    """Return a sentence that names the most important key."""
    top = _clearest_effect(ranking)
    if top is None:
        return f"No key has a clear effect on {ranking.by}."
    subject = _names(top.best)
    if list(top.best) == [ELECTION_TIMEOUT]:
        subject = "The election timeout"
    if top is _measured(ranking)[0]:
        return f"{subject} has the largest effect on {ranking.by}."
    return f"{subject} has a clear effect on {ranking.by}."


def _notes(ranking: Importance, suggested: Collection[str]) -> list[str]:
    measured = _measured(ranking)
    notes = []
    top = _clearest_effect(ranking)

    def may_matter(key: str) -> bool:
        """A tail or a little loss hardly delays a failover, but can cause needless elections."""
        return key in suggested or (key.startswith(_HAZARDS) and ranking.by != NEEDLESS)

    negligible = [
        _names(effect.best)
        for effect in measured
        if effect.negligible and effect is not top and not any(map(may_matter, effect.keys))
    ]
    if top and negligible:
        notes.append(f"For {ranking.by}, you can ignore {joined(negligible)}.")
    if sentence := _stability_sentence(ranking):
        notes.append(sentence)
    if local := [_names(effect.best) for effect in measured if effect.matters_locally]:
        notes.append(
            f"The effect of {joined(local)} depends on the other keys: it is small on average, but "
            "large at some points."
        )
    interactions = ranking.relative_interactions if _is_relative(ranking) else ranking.interactions
    if interactions and not ranking.limited:  # The time limit itself looks like an interaction.
        notes.append(_interaction(ranking, interactions[0]))
    if any(map(_may_be_chance, measured)):
        notes.append(
            f"{_UNSURE} marks averages that may be due to chance, or hide opposite effects."
        )
    return [*notes, *_limitations(ranking)]


def _limitations(ranking: Importance) -> list[str]:
    notes = [
        f"{_names(effect.best)} {effect.problem}." for effect in ranking.effects if effect.problem
    ]
    if _measured(ranking) and not has_intervals(ranking):
        why = "trials reached the time limit" if ranking.limited else "there are too few trials"
        notes.append(f"Intervals are missing because {why}, so the order may be due to chance.")
    unknown = f"In {counted(ranking.limited, 'point')}, {ranking.by} is unknown, because"
    doubt = "the true effects may be larger, and other values may be the best or the worst."
    if ranking.limited and is_from_stalls(ranking.by):
        notes.append(f"{unknown} the running cluster gave no figures. So {doubt}")
    elif ranking.limited:
        notes.append(
            f"{unknown} trials reached the time limit (stop.limit_ms). Their times are capped at "
            f"that limit, so {doubt}"
        )
    if ranking.single:
        notes.append(f"This analysis omits {counted(ranking.single, 'point')} outside the grid.")
    return notes


def _is_relative(ranking: Importance) -> bool:
    """Ratios require the metric to be a time."""
    return any(effect.relative for effect in ranking.effects)


def _may_be_chance(effect: Effect) -> bool:
    """The lower end of an interval is clamped at no effect."""
    if effect.relative:
        lowest_ratio, _ = effect.relative.ci95
        return lowest_ratio == 1
    lowest_difference, _ = effect.ci95
    return lowest_difference == 0


def _best_and_worst(effect: Effect) -> list[str]:
    """Return the best and the worst value of a key, if the sweep shows one order throughout."""
    if effect.best_varies:
        return ["varies", ""]
    if not effect.difference or _may_be_chance(effect):
        return ["", ""]
    shown = effect.relative or effect
    return [_values(shown.best), _values(shown.worst)]


def _factor(ratio: float) -> str:
    places = 1 if ratio >= _DOUBLE else 2
    return f"a factor of {ratio:.{places}f}"


def _ratio(ratio: float) -> str:
    return f"{ratio:.1f} times" if ratio >= _DOUBLE else f"{signed(100 * (ratio - 1), 1)} %"


def _ratio_rows(ranking: Importance) -> list[list[str]]:
    """Return the header and rows of a table that shows effects on a time metric as ratios."""
    rows = [["", *_HEADINGS]]
    for effect in ranking.effects:
        cells = ["?", "", "", ""]
        relative = effect.relative
        if relative is not None:
            cells = [_ratio(relative.ratio), _ratio_interval(relative), *_best_and_worst(effect)]
        rows.append([_marked_name(effect), *cells])
    return rows


def _ratio_interval(relative: Ratio) -> str:
    if relative.ci95 == (None, None):
        return ""
    if relative.ratio >= _DOUBLE:
        return between(relative.ci95, 1, "")
    percentages = [None if end is None else 100 * (end - 1) for end in relative.ci95]
    return between(percentages, 1, " %")


def _interaction(ranking: Importance, interaction: Interaction) -> str:
    """Return a sentence on how the effect of one key depends on another key."""
    sizes = interaction.least, interaction.most
    if not _is_relative(ranking):
        least, most = (_number(ranking.by, size) for size in sizes)
    elif max(sizes) >= _DOUBLE:
        least, most = map(_factor, sizes)  # Give both sizes the same unit.
    else:
        least, most = map(_ratio, sizes)
    # `at_most` and `at_least` hold the other key's values at the largest and the smallest effect.
    what = _names(interaction.best)
    other = _names(interaction.at_most)
    return (
        f"The effect of {what} is {most} when {other} is {_values(interaction.at_most)}, "
        f"but {least} when it is {_values(interaction.at_least)}."
    )


def _difference_rows(ranking: Importance) -> list[list[str]]:
    """Return the header and rows of a table that shows effects as differences."""
    factor, unit = (100, " points") if is_rate(ranking.by) else (1, "")
    intervals = []
    for effect in ranking.effects:
        intervals.append([None if end is None else factor * end for end in effect.ci95])
    places = decimals(intervals, least=0)
    unit_heading = "in ms" if Metric.of(ranking.by).is_time else ""
    rows = [[unit_heading, *_HEADINGS]]
    for effect, bounds in zip(ranking.effects, intervals, strict=True):
        average = "?"
        if effect.difference is not None:
            average = f"{factor * effect.difference:.{places}f}{unit}"
        interval = "" if effect.ci95 == (None, None) else between(bounds, places, unit)
        rows.append([_marked_name(effect), average, interval, *_best_and_worst(effect)])
    return rows


def _marked_name(effect: Effect) -> str:
    mark = _UNSURE if _may_be_chance(effect) else ""
    label = "+".join(map(key_label, effect.best))
    is_key_name = label == _names(effect.best)  # A label such as "election timeout" is not.
    return CodeText(mark + label) if is_key_name else mark + label


def _names(values: Mapping[str, Any]) -> str:
    return "+".join(map(short_name, values))


def _values(values: Mapping[str, Any]) -> str:
    return "/".join(without_formula(key, as_typed(key, value)) for key, value in values.items())


def _full_values(values: Mapping[str, Any]) -> str:
    """Return values as they are written in an option, without spaces."""
    return "/".join(as_typed(key, value) for key, value in values.items())


def _number(by: str, value: float) -> str:
    if is_rate(by):
        return f"{number(100 * value)} percentage points"
    return f"{number(value)}{' ms' if Metric.of(by).is_time else ''}"
