"""The report on how much each key of a sweep matters."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass
from functools import partial
from typing import TYPE_CHECKING, Any

from ..._util.toml import inline
from ..._util.wording import between, counted, decimals, number
from ...comparisons.metrics import is_rate
from ...scenarios.range_parts import short_name
from ...sweeps.export import as_text
from ..plots.style import shorten
from .document import Document, Item, Report, Strong, Table
from .words import WIDTH

if TYPE_CHECKING:
    from ...comparisons.effect_grid import Effect, Interaction, Ratio
    from ...comparisons.importance import Importance

_UNSURE = "~"
_MOST = "up to"
_DOUBLE = 2.0  # From this ratio on, an effect is given in "times" instead of per cent.

_VALUE_MIN, _KEY_MAX = 7, 32
_FIELDS = ("key", "effect", "effect.low", "effect.high", "best", "worst", "problem")
_RELATIVE_FIELDS = ("ratio", "ratio.low", "ratio.high", "ratio.max")


@dataclass
class ImportanceReport(Report):
    """The report of `raftfast top --importance`.

    largest: whether large values are best. unfinished: what to say of points that are left.
    """

    ranking: Importance
    largest: bool
    unfinished: Sequence[Item] = ()

    def document(self, width: int | None = None) -> Document:
        last = self.unfinished if width else self.repeat()
        return Document([*sections(self.ranking, width, largest=self.largest), last])

    def json(self) -> object:
        return asdict(self.ranking)

    def csv(self) -> tuple[Sequence[str], list[list[Any]]]:
        return (*_FIELDS, *_RELATIVE_FIELDS, "negligible"), [
            [" ".join(effect.keys), effect.difference, *effect.ci95, _values(effect.best),
             _values(effect.worst),
             effect.problem, *_ratio_cells(effect.relative), as_text(effect.negligible)]
            for effect in self.ranking.effects
        ]  # fmt: skip


def _ratio_cells(relative: Ratio | None) -> list[float | None]:
    return [None] * 4 if relative is None else [relative.ratio, *relative.ci95, relative.most]


def sections(ranking: Importance, width: int | None, *, largest: bool) -> list[Sequence[Item]]:
    """Return a sentence on the most important key, a table of all effects, and then notes."""
    if not ranking.effects:
        why = "no point has a value" if ranking.limited else "no finished point is in a grid"
        return [[f"Nothing can be said about {ranking.by}: {why}."]]
    first, *notes = sentences(ranking, largest=largest)
    header, *rows = (_relative_rows if _is_relative(ranking) else _rows)(
        ranking, _KEY_MAX if width else WIDTH
    )
    widths = [max(map(len, column)) for column in zip(header, *rows, strict=True)]
    if width and _MOST in header and sum(widths) + 2 * (len(widths) - 1) > WIDTH:
        # The best and the worst value matter more, and the first sentence has the largest effect.
        header, *rows = (row[:-3] + row[-2:] for row in (header, *rows))
        del widths[-3]
    numbers = len(header) - 2
    if width:
        # Long values share what the numbers leave.
        space = max(2 * _VALUE_MIN, WIDTH - sum(widths[:numbers]) - 2 * (numbers + 1))
        most = max(space // 2, space - min(widths[numbers:]))
        rows = [
            [*row[:numbers], *(shorten(value, most) for value in row[numbers:])] for row in rows
        ]
    return [[Strong(first)], [Table(header, rows, (0, numbers, numbers + 1))], notes]


def sentences(ranking: Importance, *, largest: bool) -> list[str]:
    """Return sentences on the most important key, the negligible keys, the strongest interaction,
    and the points that were left out."""
    known = [effect for effect in ranking.effects if effect.difference is not None]
    has_intervals = any(effect.ci95 != (None, None) for effect in known)
    comparable = (effect for effect in known if effect.ci95[0] is not None or not has_intervals)
    top = next((effect for effect in comparable if not _may_be_chance(effect)), None)
    if top is None or not top.difference:
        notes = [f"No key has an effect on {ranking.by} that is clearly more than chance."]
    else:
        how = "matters most" if top is known[0] else "surely matters"
        notes = [f"{_names(top.best)} {how} for {ranking.by}: {_change(ranking.by, top, largest)}."]
        if little := [effect for effect in known if effect.negligible and effect is not top]:
            most = _number(ranking.by, max(effect.ci95[1] or 0.0 for effect in little))
            if _is_relative(ranking):
                most = _ratio(max(x.relative.ci95[1] or 1.0 for x in little if x.relative))
            keys = " and ".join(_names(effect.best) for effect in little)
            notes.append(
                f"You can ignore {keys}: at most {most.removeprefix('+')} on average, and little "
                "among the best points."
            )
    interactions = ranking.relative_interactions if _is_relative(ranking) else ranking.interactions
    notes += [_interaction(ranking, interaction) for interaction in interactions[:1]]
    if len(known) > 1 and has_intervals and not interactions:
        notes.append("There is no clear interaction between keys.")
    if any(map(_may_be_chance, known)):
        notes.append(
            f"{_UNSURE} may be chance, as the interval begins at 0; a larger -n would tell"
        )
    notes += [
        f"{_names(effect.best)}: {effect.problem}" for effect in ranking.effects if effect.problem
    ]
    if known and not has_intervals:
        notes.append(f"the order may be chance: {ranking.by} has intervals only with a larger -n")
    if ranking.limited:
        notes.append(
            f"In {counted(ranking.limited, 'point')}, {ranking.by} is beyond the limit "
            "of the trials "
            "(stop.limit_ms) and counts as the limit: effects may be larger."
        )
    if ranking.single:
        notes.append(f"left out: {counted(ranking.single, 'point')} beside the grid")
    return notes


def _is_relative(ranking: Importance) -> bool:
    return any(effect.relative for effect in ranking.effects)


def _may_be_chance(effect: Effect) -> bool:
    return effect.relative.ci95[0] == 1 if effect.relative else effect.ci95[0] == 0


def _change(by: str, effect: Effect, largest: bool) -> str:
    """Return a clause on how a column changes from the best to the worst value of a key."""
    if (relative := effect.relative) is None:
        gain = f"{_number(by, effect.difference)} {'more' if largest else 'less'}"
        return f"{gain} with {_values(effect.best)} than with {_values(effect.worst)}"
    longer, shorter = (
        (relative.best, relative.worst) if largest else (relative.worst, relative.best)
    )
    size = _ratio(relative.ratio).removeprefix("+")
    size, than = (
        (f"{size} as long", "as") if relative.ratio >= _DOUBLE else (f"{size} longer", "than")
    )
    most = "" if relative.most is None else f", and up to {_ratio(relative.most).removeprefix('+')}"
    return f"it is {size} with {_values(longer)} {than} with {_values(shorter)}{most}"


def _ratio(ratio: float) -> str:
    """Return a ratio in words, such as "+24 %" or "2.8 times"."""
    if ratio >= _DOUBLE:
        return f"{number(ratio, 2)} times"
    percent = round(100 * (ratio - 1), 2)
    return f"{'+' * (percent > 0)}{number(percent, 2)} %"


def _relative_rows(ranking: Importance, key_max: int) -> list[list[str]]:
    """A header, and the cells of each effect on a time."""
    rows = [["", "effect", "95 % interval", _MOST, "best", "worst"]]
    for effect in ranking.effects:
        cells = ["?", "", "", "", ""]
        if (relative := effect.relative) is not None:
            is_double = relative.ratio >= _DOUBLE
            ends = [end and (end if is_double else 100 * (end - 1)) for end in relative.ci95]
            interval = between(ends, decimals([ends], least=0), "" if is_double else " %")
            cells = [
                _ratio(relative.ratio),
                "" if relative.ci95 == (None, None) else interval,
                "" if relative.most is None else _ratio(relative.most),
                *(_values(x) if effect.difference else "" for x in (relative.best, relative.worst)),
            ]
        name = shorten(_names(effect.best), key_max)
        rows.append([f"{_UNSURE * _may_be_chance(effect)}{name}", *cells])
    return rows if any(row[3] for row in rows[1:]) else [row[:3] + row[4:] for row in rows]


def _interaction(ranking: Importance, interaction: Interaction) -> str:
    """How the effect of a key depends on another."""
    size = _ratio if _is_relative(ranking) else partial(_number, ranking.by)
    least, most = size(interaction.least), size(interaction.most)
    what, other = _names(interaction.best), _names(interaction.at_most)
    return (
        f"The effect of {what} depends on {other}: {most} with {_values(interaction.at_most)}, "
        f"{least} with {_values(interaction.at_least)}."
    )


def _rows(ranking: Importance, key_max: int) -> list[list[str]]:
    """A header, and the cells of each effect."""
    factor, unit = (100, " %") if is_rate(ranking.by) else (1, "")
    ends = [
        [None if end is None else factor * end for end in effect.ci95] for effect in ranking.effects
    ]
    places = decimals(ends, least=0)
    unit_of_all = "in ms" if "_ms." in ranking.by else ""
    rows = [
        [
            f"{_UNSURE * (effect.ci95[0] == 0)}{shorten(_names(effect.best), key_max)}",
            "?" if effect.difference is None else f"{factor * effect.difference:.{places}f}{unit}",
            "" if effect.ci95 == (None, None) else between(interval, places, unit),
            *([_values(effect.best), _values(effect.worst)] if effect.difference else ["", ""]),
        ]
        for effect, interval in zip(ranking.effects, ends, strict=True)
    ]
    return [[unit_of_all, "effect", "95 % interval", "best", "worst"], *rows]


def _names(values: Mapping[str, Any]) -> str:
    """Keys in prose; those that vary together without their tables, if there are several."""
    if len(values) == 1:
        return next(iter(values))
    return "+".join(map(short_name, values))


def _values(values: Mapping[str, Any]) -> str:
    """Values as in an option, without spaces."""
    return "/".join(map(_value, values.values()))


def _value(value: Any) -> str:
    if isinstance(value, float):
        return f"{value:.4g}"
    return value if isinstance(value, str) else inline(value).replace(" ", "")


def _number(by: str, value: float | None) -> str:
    """A difference with its unit."""
    assert value is not None
    if is_rate(by):
        return f"{number(100 * value)} percentage points"
    return f"{number(value)}{' ms' * ('_ms.' in by)}"
