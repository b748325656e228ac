"""Stores instruction counts as a baseline, and compares new counts with it."""

import json
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

FINE, FAILED, REGRESSION, NOT_COMPARABLE = 0, 1, 3, 4


@dataclass(frozen=True)
class Count:
    """Instructions per unit of a workload, and simulated events per unit, if any."""

    instructions: float
    events: float | None = None


@dataclass(frozen=True)
class Counts:
    """Counts by workload, and the environment in which they were measured."""

    environment: Mapping[str, str]
    workloads: Mapping[str, Count]

    def to_json(self) -> str:
        """The counts as JSON with a line for each workload, for `from_json`."""
        cells = {
            name: {"instructions": round(count.instructions), "events": count.events}
            for name, count in self.workloads.items()
        }
        return (
            f'{{\n  "environment": {_table(self.environment)},\n'
            f'  "workloads": {_table(cells)}\n}}\n'
        )

    @classmethod
    def from_json(cls, text: str) -> Counts:
        """Read the output of `to_json`. Raises ValueError, in one line, if it is invalid."""
        try:
            tables = json.loads(text)
            environment = {key: str(value) for key, value in tables["environment"].items()}
            counts = {name: Count(**cell) for name, cell in tables["workloads"].items()}
            if not all(count.instructions > 0 for count in counts.values()):
                raise ValueError("a workload without instructions")
        except (KeyError, TypeError, AttributeError, ValueError) as error:
            raise ValueError(f"not a baseline ({type(error).__name__}: {error})") from None
        return cls(environment, counts)


def _table(values: Mapping[str, Any]) -> str:
    lines = (f"    {json.dumps(key)}: {json.dumps(value)}" for key, value in values.items())
    return "{\n" + ",\n".join(lines) + "\n  }"


@dataclass(frozen=True)
class Row:
    """A workload compared with the baseline.

    why: the reason if the counts are not comparable, otherwise "".
    differs: whether that reason is a difference between the environments.
    """

    name: str
    before: Count | None
    now: Count | None
    why: str = ""
    differs: bool = False

    @property
    def events_differ(self) -> bool:
        """Whether the workload now simulates a different number of events."""
        both = self.before is not None and self.now is not None
        return both and self.before.events != self.now.events

    @property
    def percent(self) -> float:
        """The change in instructions per unit, in percent; 0 if not comparable."""
        if self.why or self.before is None or self.now is None:
            return 0.0
        return 100.0 * (self.now.instructions / self.before.instructions - 1.0)

    def verdict(self, threshold_percent: float) -> str:
        """Return "more", "fewer" or "same", or the reason why the counts are not comparable."""
        if self.why:
            return self.why
        if abs(self.percent) <= threshold_percent:
            return "same"
        return "more" if self.percent > 0 else "fewer"


def compare(before: Counts, now: Counts, depends_on: Mapping[str, Sequence[str]]) -> list[Row]:
    """Compare every workload of either side, starting with the workloads in `now`.

    `depends_on` maps each workload to the environment keys that must be equal.
    """
    rows = []
    for name, count in now.workloads.items():
        old = before.workloads.get(name)
        if old is None:
            rows.append(Row(name, None, count, "not in the baseline"))
            continue
        difference = _difference(before.environment, now.environment, depends_on[name])
        rows.append(Row(name, old, count, difference, differs=difference != ""))
    gone = [name for name in before.workloads if name not in now.workloads]
    return rows + [Row(name, before.workloads[name], None, "not counted now") for name in gone]


def _difference(before: Mapping[str, str], now: Mapping[str, str], keys: Iterable[str]) -> str:
    for key in keys:
        if before.get(key) != now.get(key):
            return f"not comparable: {key} is {now.get(key)}, was {before.get(key)}"
    return ""


def exit_code(rows: Sequence[Row], threshold_percent: float) -> int:
    """3 if a workload needs more instructions, else 4 if one is not comparable, else 0."""
    if any(row.percent > threshold_percent for row in rows):
        return REGRESSION
    return NOT_COMPARABLE if any(row.why for row in rows) else FINE
