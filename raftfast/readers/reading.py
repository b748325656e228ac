"""The report of what was read from a file and what was left out."""

import os
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any, NamedTuple

from raftfast._util.error_messages import NAMES_WIDTH
from raftfast._util.wording import counted, joined

_NAMES_MAX = 10
_EXAMPLES_MAX = 4
_EXAMPLE_WIDTH = 30
_SELECTABLE = ("other column", "other metric", "benchmark", "table", "key")


class Reading(NamedTuple):
    """A report of how much of one file was used and how much was left out.

    Attributes:
        file: The name of the file.
        used: The number of items of each kind that were used, such as {"time": 300}.
        column: The column from which the values were read.
        unit: The unit of the values.
        notes: Remarks on how the values were interpreted.
        left_out: The labels of the unused parts of the file, keyed by the kind of part, such as
            "row". A label may be empty.
        is_routine: Whether the notes need no attention.
    """

    file: str
    used: Mapping[str, int]
    column: str | None = None
    unit: str | None = None
    notes: tuple[str, ...] = ()
    left_out: Mapping[str, list[str]] = {}
    is_routine: bool = False

    def __str__(self) -> str:
        # "Read 10 times" would be ambiguous.
        used = {"time value" if noun == "time" else noun: n for noun, n in self.used.items()}
        text = ", ".join(counted(count, noun) for noun, count in used.items()) or "nothing"
        text += f" from column {self.column}" if self.column else ""
        text += f", in {self.unit}" if self.unit else ""
        parts = [f"{self.file}: read {text}", *self.notes]
        for noun, labels in self.left_out.items():
            examples = f" ({', '.join(shown)})" if (shown := _examples(noun, labels)) else ""
            parts += [f"left out {counted(len(labels), noun)}{examples}"] if labels else []
        return "; ".join(parts)

    def json(self) -> dict[str, Any]:
        left_out = [
            {"what": noun, "count": len(labels), "examples": _examples(noun, labels)}
            for noun, labels in self.left_out.items()
            if labels
        ]
        fields = {**self._asdict(), "used": dict(self.used), "left_out": left_out}
        del fields["is_routine"]
        return fields


def brief_lines(read: Sequence[Reading]) -> list[str]:
    """Return one line for all files that were read in full, and a line for each other file."""
    complete = [reading for reading in read if not any(reading.left_out.values())]
    routine = [reading for reading in complete if reading.is_routine or not reading.notes]
    if len(routine) < 2:
        return [str(reading) for reading in read]
    folders = {os.path.dirname(reading.file) for reading in routine}
    folder = folders.pop() if len(folders) == 1 else ""
    names = [os.path.basename(reading.file) if folder else reading.file for reading in routine]
    if len(names) > _NAMES_MAX:
        names[_NAMES_MAX - 1 :] = [f"{len(names) - _NAMES_MAX + 1:,} more"]
    where = f" in {folder}" if folder else ""
    others = [str(reading) for reading in read if reading not in routine]
    return [f"read {len(routine):,} files{where}: {joined(names)}", *others]


def merge_readings(read: Sequence[Reading]) -> Reading:
    """Return one report for the versions of a history, which are mostly alike."""
    used: Counter[str] = Counter()
    left_out: dict[str, dict[str, None]] = defaultdict(dict)
    unlabelled: Counter[str] = Counter()
    for reading in read:
        used.update(reading.used)
        for noun, labels in reading.left_out.items():
            left_out[noun] |= dict.fromkeys(filter(None, labels))
            unlabelled[noun] += labels.count("")
    columns = dict.fromkeys(reading.column for reading in read if reading.column)
    units = dict.fromkeys(reading.unit for reading in read if reading.unit)
    return Reading(
        file=f"{read[0].file} to {read[-1].file} ({counted(len(read), 'version')})",
        used=used,
        column=joined(list(columns), "or") if columns else None,
        unit=joined(list(units), "or") if units else None,
        notes=_merged_notes(read),
        left_out={noun: [*labels, *[""] * unlabelled[noun]] for noun, labels in left_out.items()},
    )


def _merged_notes(read: Sequence[Reading]) -> tuple[str, ...]:
    """Return the notes that all files share, and then a few other notes with their files."""
    files: dict[str, list[str]] = defaultdict(list)
    for reading in read:
        for note in reading.notes:
            files[note].append(reading.file)
    shared = [note for note, sources in files.items() if len(sources) == len(read)]
    others = [
        f"in {sources[0] if len(sources) == 1 else counted(len(sources), 'version')}, {note}"
        for note, sources in files.items()
        if note not in shared
    ]
    if len(others) > _EXAMPLES_MAX:
        others[_EXAMPLES_MAX:] = [counted(len(others) - _EXAMPLES_MAX, "other note")]
    return *shared, *others


def _examples(noun: str, labels: Iterable[str]) -> list[str]:
    different = list(dict.fromkeys(filter(None, labels)))
    width = NAMES_WIDTH if noun in _SELECTABLE else _EXAMPLE_WIDTH
    shown = [label if len(label) <= width else f"{label[:width]}..." for label in different]
    return shown[:_EXAMPLES_MAX] + (["..."] if len(shown) > _EXAMPLES_MAX else [])


_collected: ContextVar[dict[str, Reading] | None] = ContextVar("readings", default=None)


@contextmanager
def collecting() -> Iterator[None]:
    """Collect the reports that are announced within this block, so that `readings` returns them."""
    with _collected.set({}):
        yield


def announce(reading: Reading) -> None:
    """Record a report if a `collecting` block is active."""
    if (collected := _collected.get()) is not None:
        # Shorten the path, because scenarios refer to their files by absolute paths.
        reading = reading._replace(file=reading.file.removeprefix(os.getcwd() + os.sep))
        collected.setdefault(str(reading), reading)


def readings() -> list[Reading]:
    """Return the distinct reports of the current `collecting` block, in order."""
    collected = _collected.get() or {}
    return list(collected.values())
