"""The report of `raftfast measure --suite`."""

from collections.abc import Iterator, Sequence
from typing import Any

from raftfast._util.command_lines import command_line
from raftfast._util.wording import counted, joined
from raftfast.comparisons.elections import CENSORED, CHANGED_RATE, INCIDENT_RATES, applies_to
from raftfast.comparisons.failovers import Failovers
from raftfast.output.reports.compare.elections import defects
from raftfast.output.reports.descriptions import shell
from raftfast.output.reports.document import (
    CodeText,
    Document,
    Figure,
    Item,
    Lines,
    Medium,
    Report,
    Strong,
    Table,
)
from raftfast.version import VERSION
lazy from raftfast.output.plots.elections import draw_faults
from .report import experiment
from .verdicts import FaultResult, SuiteResult

_MEDIAN = "failover_ms.p50"
_WRITE = "committed_ms.p50"
_LABELS = {
    _MEDIAN: "median (ms)",
    _WRITE: "first write (ms)",
    CENSORED: "no leader",
    CHANGED_RATE: "leader changed",
}


class FaultSuiteReport(Report):
    def __init__(self, result: SuiteResult) -> None:
        self.result = result
        self.names = [variant.name for variant in result.variants]

    def document(self, medium: Medium = Medium.MARKUP) -> Document:
        # Number the variants, because their names are often long paths that differ in a few
        # letters.
        numbers = [f"variant {place}" for place in range(1, len(self.names) + 1)]
        rows = [row for name, fault in self.result.faults.items() for row in _rows(name, fault)]
        header = ["fault", "verdict", "result", *numbers]
        table = Table(header, rows, left=(0, 1, 2))
        first, *others = self.names
        other_labels = [f"variant {number} is {name}" for number, name in enumerate(others, 2)]
        legend = joined([f"Variant 1 is {first}", *other_labels])
        sections: list[list[Item]] = [[Strong(self._headline())], [table, f"{legend}."]]
        sections += map(self._breach, self.result.breached)
        if caveats := self.result.caveats:
            sections.append(["Left unchecked:", *(f"- {text}" for text in caveats)])
        return Document(sections, [self._about()])

    def json(self) -> object:
        result = self.result
        faults = []
        for name, fault in result.faults.items():
            breaches = [f"{breach.scenario}: {breach}" for breach in fault.breaches]
            summaries = [variant.summary() for variant in fault.variants if variant]
            faults.append(
                {
                    "fault": name,
                    "status": fault.status,
                    "error": fault.error and str(fault.error),
                    "breaches": breaches,
                    "command": command_line(result.command(name)),
                    "variants": summaries,
                }
            )
        return {
            "raftfast": {"version": VERSION},
            "passed": result.passed,
            "interrupted": result.is_interrupted,
            "unit_ms": result.unit_ms,
            "caveats": result.caveats,
            "faults": faults,
            "results": result.rows(),
        }

    def csv(self) -> tuple[Sequence[str], list[list[Any]]]:
        rows = self.result.rows()
        return list(rows[0]), [list(row.values()) for row in rows]

    def figure(self) -> Figure:
        panels = {
            f"{name}: {fault.status}": [variant.elections for variant in fault.variants]
            for name, fault in self.result.faults.items()
        }
        return draw_faults(panels, self.names, self._headline(), self._about())

    def _about(self) -> str:
        variants = self.result.variants
        systems = " and ".join(dict.fromkeys(variant.system for variant in variants))
        size = sum(
            len(variant) for fault in self.result.faults.values() for variant in fault.variants
        )
        return (
            f"{systems}: {counted(variants[0].method.servers or 0, 'server')}; "
            f"{counted(size, 'fault')}, scaled to a failover of {self.result.unit_ms:g} ms"
        )

    def _headline(self) -> str:
        result = self.result
        first = self.names[0]
        if result.breached:
            return f"The suite failed under {joined(result.breached)}."
        if result.is_interrupted:
            return "The suite was interrupted, so it has no verdict."
        broken = joined([name for name, fault in result.faults.items() if fault.error] or [""])
        if len(self.names) == 1:
            finding = f"broke down under {broken}" if broken else "did not break down"
            return f"{first} {finding}. There is no other variant to compare it with."
        outcome = "passed" if result.passed else "is incomplete"
        caveat_clause = ", but not everything could be checked" if result.caveats else ""
        if broken:
            caveat_clause = f", but that variant itself broke down under {broken}"
        return f"The suite {outcome}: no variant is clearly worse than {first}{caveat_clause}."

    def _breach(self, name: str) -> list[Item]:
        fault = self.result.faults[name]
        finding = fault.error or joined(defects(fault.breaches) or ["elections take longer"])
        items: list[Item] = [f"{name} ({experiment(fault.variants[0])}): {finding}."]
        items += (f"- {result.scenario}: {result}" for result in fault.breaches)
        notes = getattr(fault.error, "__notes__", ())
        items += (Lines(note.split("\n"), indent=0) for note in notes)
        return [*items, "To repeat this fault alone:", Lines(shell(self.result.command(name)))]


def _rows(name: str, fault: FaultResult) -> Iterator[list[str]]:
    """Yield the main result of a fault, and a further row for each kind of incident that it had."""
    start = [CodeText(name), fault.status]
    metrics = [_MEDIAN if fault.method.stall_ms is None else CHANGED_RATE]
    sides = [variant.elections for variant in fault.variants]
    if any(applies_to(_WRITE, side) for side in sides):
        metrics.append(_WRITE)
    for rate in (CENSORED, *INCIDENT_RATES):
        if any(applies_to(rate, side) and side.hits(rate) for side in sides):
            metrics.append(rate)
    for metric in metrics:
        label = _LABELS.get(metric) or CodeText(metric.removeprefix("rate."))
        cells = [_cell(metric, variant) for variant in fault.variants]
        yield [*start, label, *cells]
        start = ["", ""]


def _cell(metric: str, variant: Failovers) -> str:
    if not variant or not applies_to(metric, variant.elections):
        return "-"
    if metric not in (_MEDIAN, _WRITE):
        return f"{variant.elections.hits(metric):,} of {len(variant):,}"
    median_ms = variant.elections.sample_of(metric).quantile(0.5)
    missing = "no write" if metric == _WRITE else "no leader"
    return missing if median_ms is None else f"{median_ms:.0f}"
