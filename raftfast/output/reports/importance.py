"""What is said of the keys of a sweep: how much each of them matters."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass
from functools import partial
from typing import TYPE_CHECKING, Any

from ..._util.printable import counted, number
from ...comparisons.metrics import is_rate
from ...comparisons.sweep_points import text_of
from ...scenarios.range_parts import short_name
from ...sweeps.export import as_text
from ..plots.style import shorten
from .document import Document, Item, Report, Strong, Table
from .words import WIDTH, between, decimals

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

    found: Importance
    largest: bool
    unfinished: Sequence[Item] = ()

    def document(self, width: int | None = None) -> Document:
        last = self.unfinished if width else self.repeat()
        return Document([*sections(self.found, width, largest=self.largest), last])

    def json(self) -> object:
        return asdict(self.found)

    def csv(self) -> tuple[Sequence[str], list[list[Any]]]:
        return (*_FIELDS, *_RELATIVE_FIELDS, "negligible"), [
            [" ".join(one.keys), one.difference, *one.ci95, _values(one.best), _values(one.worst),
             one.problem, *_ratio_cells(one.relative), as_text(one.negligible)]
            for one in self.found.effects
        ]  # fmt: skip


def _ratio_cells(relative: Ratio | None) -> list[float | None]:
    return [None] * 4 if relative is None else [relative.ratio, *relative.ci95, relative.most]


def sections(found: Importance, width: int | None, *, largest: bool) -> list[Sequence[Item]]:
    """What matters most, then the effect of each key, the largest first, then notes."""
    if not found.effects:
        why = "no point has a value" if found.limited else "no finished point is in a grid"
        return [[f"Nothing can be said about {found.by}: {why}."]]
    first, *notes = sentences(found, largest=largest)
    header, *rows = (_relative_rows if _is_relative(found) else _rows)(
        found, _KEY_MAX if width else WIDTH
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


def sentences(found: Importance, *, largest: bool) -> list[str]:
    """What matters most, what can be ignored, the strongest interaction, and what is left out."""
    known = [one for one in found.effects if one.difference is not None]
    has_intervals = any(one.ci95 != (None, None) for one in known)
    top = next(
        (
            one
            for one in known
            if not _may_be_chance(one) and (one.ci95[0] is not None or not has_intervals)
        ),
        None,
    )
    if top is None or not top.difference:
        notes = [f"No key has an effect on {found.by} that is surely more than chance."]
    else:
        how = "matters most" if top is known[0] else "surely matters"
        notes = [f"{_names(top.best)} {how} for {found.by}: {_change(found.by, top, largest)}."]
        if little := [one for one in known if one.negligible and one is not top]:
            most = _number(found.by, max(one.ci95[1] or 0.0 for one in little))
            if _is_relative(found):
                most = _ratio(max(x.relative.ci95[1] or 1.0 for x in little if x.relative))
            keys = " and ".join(_names(one.best) for one in little)
            notes.append(
                f"You can ignore {keys}: at most {most.removeprefix('+')} on average, and little "
                "among the best points."
            )
    interactions = found.relative_interactions if _is_relative(found) else found.interactions
    notes += [_interaction(found, one) for one in interactions[:1]]
    if len(known) > 1 and has_intervals and not interactions:
        notes.append("No key surely changes the effect of another one.")
    if any(map(_may_be_chance, known)):
        notes.append(
            f"{_UNSURE} may be chance, as the interval begins at 0; a larger -n would tell"
        )
    notes += [f"{_names(one.best)}: {one.problem}" for one in found.effects if one.problem]
    if known and not has_intervals:
        notes.append(f"the order may be chance: {found.by} has intervals only with a larger -n")
    if found.limited:
        notes.append(
            f"In {counted(found.limited, 'point')}, {found.by} is beyond the limit of the trials "
            "(stop.limit_ms) and counts as the limit: effects may be larger."
        )
    if found.single:
        notes.append(f"left out: {counted(found.single, 'point')} beside the grid")
    return notes


def _is_relative(found: Importance) -> bool:
    return any(effect.relative for effect in found.effects)


def _may_be_chance(effect: Effect) -> bool:
    return effect.relative.ci95[0] == 1 if effect.relative else effect.ci95[0] == 0


def _change(by: str, effect: Effect, largest: bool) -> str:
    """What the best and the worst value of a key do to a column, as a part of a sentence."""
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
    """Such as "+24 %" or "2.8 times"."""
    if ratio >= _DOUBLE:
        return f"{number(ratio, 2)} times"
    percent = round(100 * (ratio - 1), 2)
    return f"{'+' * (percent > 0)}{number(percent, 2)} %"


def _relative_rows(found: Importance, key_max: int) -> list[list[str]]:
    """A header, and the cells of each effect on a time."""
    rows = [["", "effect", "95 % interval", _MOST, "best", "worst"]]
    for effect in found.effects:
        cells = ["?", "", "", "", ""]
        if (relative := effect.relative) is not None:
            is_double = relative.ratio >= _DOUBLE
            ends = [end and (end if is_double else 100 * (end - 1)) for end in relative.ci95]
            interval = between(ends, decimals([ends], least=0), "" if is_double else " %")
            cells = [
                _ratio(relative.ratio),
                "" if relative.ci95 == (None, None) else interval,
                "" if relative.most is None else _ratio(relative.most),
                *(
                    [_values(relative.best), _values(relative.worst)]
                    if effect.difference
                    else ["", ""]
                ),
            ]
        name = shorten(_names(effect.best), key_max)
        rows.append([f"{_UNSURE * _may_be_chance(effect)}{name}", *cells])
    return rows if any(row[3] for row in rows[1:]) else [row[:3] + row[4:] for row in rows]


def _interaction(found: Importance, one: Interaction) -> str:
    """How the effect of a key depends on another."""
    size = _ratio if _is_relative(found) else partial(_number, found.by)
    least, most = size(one.least), size(one.most)
    what, other = _names(one.best), _names(one.at_most)
    return (
        f"The effect of {what} depends on {other}: {most} with {_values(one.at_most)}, "
        f"{least} with {_values(one.at_least)}."
    )


def _rows(found: Importance, key_max: int) -> list[list[str]]:
    """A header, and the cells of each effect."""
    factor, unit = (100, " %") if is_rate(found.by) else (1, "")
    ends = [[None if end is None else factor * end for end in one.ci95] for one in found.effects]
    places = decimals(ends, least=0)
    unit_of_all = "in ms" if "_ms." in found.by else ""
    rows = [
        [
            f"{_UNSURE * (one.ci95[0] == 0)}{shorten(_names(one.best), key_max)}",
            "?" if one.difference is None else f"{factor * one.difference:.{places}f}{unit}",
            "" if one.ci95 == (None, None) else between(interval, places, unit),
            *([_values(one.best), _values(one.worst)] if one.difference else ["", ""]),
        ]
        for one, interval in zip(found.effects, ends, strict=True)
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
    return value if isinstance(value, str) else text_of(value).replace(" ", "")


def _number(by: str, value: float | None) -> str:
    """A difference with its unit."""
    assert value is not None
    if is_rate(by):
        return f"{number(100 * value)} percentage points"
    return f"{number(value)}{' ms' * ('_ms.' in by)}"
