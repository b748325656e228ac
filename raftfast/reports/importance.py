"""What is said of the keys of a sweep: how much each of them matters."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass
from typing import TYPE_CHECKING, Any

from ..comparisons.metrics import is_rate
from ..comparisons.sweep_points import text_of
from ..plots.style import shorten
from ..printable import counted, number
from .document import Document, Item, Report, Strong, Table
from .words import WIDTH, between, decimals

if TYPE_CHECKING:
    from ..comparisons.importance import Importance, Interaction

_UNSURE = "~"
_LITTLE = 0.1
"""A key whose effect is below this share of the largest one can be ignored."""

_VALUE_MIN, _KEY_MAX = 7, 32
_FIELDS = ("key", "effect", "effect.low", "effect.high", "best", "worst", "problem")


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
        return _FIELDS, [
            [" ".join(one.keys), one.difference, *one.ci95, _values(one.best), _values(one.worst),
             one.problem]
            for one in self.found.effects
        ]  # fmt: skip


def sections(found: Importance, width: int | None, *, largest: bool) -> list[Sequence[Item]]:
    """What matters most, then the effect of each key, the largest first, then notes."""
    if not found.effects:
        why = "no point has a value" if found.limited else "no finished point is in a grid"
        return [[f"Nothing can be said about {found.by}: {why}."]]
    first, *notes = sentences(found, largest=largest)
    header, *rows = _rows(found, _KEY_MAX if width else WIDTH)
    if width:
        widths = [max(map(len, column)) for column in zip(header, *rows, strict=True)]
        # Long values share what the numbers leave.
        space = max(2 * _VALUE_MIN, WIDTH - sum(widths[:3]) - 8)
        most = max(space // 2, space - min(widths[3:]))
        rows = [[*row[:3], *(shorten(value, most) for value in row[3:])] for row in rows]
    return [[Strong(first)], [Table(header, rows, (0, 3, 4))], notes]


def sentences(found: Importance, *, largest: bool) -> list[str]:
    """What matters most, what can be ignored, the strongest interaction, and what is left out."""
    known = [one for one in found.effects if one.difference is not None]
    has_intervals = any(one.ci95 != (None, None) for one in known)
    top = next((one for one in known if one.ci95[0] or not has_intervals), None)
    if top is None or not top.difference:
        notes = [f"No key has an effect on {found.by} that is surely more than chance."]
    else:
        gain = f"{_number(found.by, top.difference)} {'more' if largest else 'less'}"
        places = f"with {_values(top.best)} than with {_values(top.worst)}"
        how = "matters most" if top is known[0] else "surely matters"
        notes = [f"{_names(top.best)} {how} for {found.by}: {gain} {places}."]
        involved = {key for one in found.interactions for key in (*one.best, *one.at_most)}
        limit = _LITTLE * top.difference
        little = [
            one
            for one in known
            if one.ci95[1] is not None and one.ci95[1] <= limit and involved.isdisjoint(one.keys)
        ]
        if little:
            most = _number(found.by, max(one.ci95[1] or 0.0 for one in little))
            keys = " and ".join(_names(one.best) for one in little)
            notes.append(f"You can ignore {keys}: at most {most}.")
    notes += [_interaction(found.by, one) for one in found.interactions[:1]]
    if len(known) > 1 and has_intervals and not found.interactions:
        notes.append("No key surely changes the effect of another one.")
    if any(one.ci95[0] == 0 for one in known):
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


def _interaction(by: str, one: Interaction) -> str:
    """How the effect of a key depends on another."""
    least, most = _number(by, one.least), _number(by, one.most)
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
    return "+".join(key.rpartition(".")[2] for key in values)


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
