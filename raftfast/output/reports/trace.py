"""The report of one trial: its events, or a summary of each term."""

from collections.abc import Mapping, Sequence
from dataclasses import astuple, dataclass, fields
from typing import Any

from raftfast.runs.traces.events import TraceEvent
from raftfast.runs.traces.timeline import timeline
from raftfast.runs.traces.trace import Transcript
lazy from raftfast.output.plots.timeline import draw_timeline
from .document import Document, Figure, Lines, Medium, Report, Strong, Table

_TERM_FIELDS = ("term", "at_ms", "votes_needed", "leader", "leader_at_ms", "text")


@dataclass
class TraceReport(Report):
    """The report of `raftfast trace`. It has a line for each term if `has_terms` is true, and
    otherwise a line for each event."""

    transcript: Transcript
    has_terms: bool = True

    def document(self, medium: Medium = Medium.MARKUP) -> Document:
        trace = self.transcript
        if medium.is_terminal:
            lines = trace.summary_lines() if self.has_terms else trace.lines()
            return Document([[Lines(lines, indent=0)]])
        if self.has_terms:
            rows = [
                [str(term.number), f"{term.at_ms:.1f}", term.words()] for term in trace.summary()
            ]
            table = Table(["term", "ms", "what happened"], rows, left=(-1,))
        else:
            rows = [[f"{event.at_ms:.6f}", event.place(), event.words()] for event in trace.events]
            table = Table(["ms", "server", "event"], rows, left=(1, 2))
        finding = Strong(timeline(trace).finding)
        return Document([[finding], [table] if rows else [], self.repeat(medium)], [trace.heading])

    def json(self) -> object:
        if not self.has_terms:
            return self.transcript.to_dict()
        terms = [term.to_dict() for term in self.transcript.summary()]
        return {**self.transcript.to_dict(), "summary": terms}

    def csv(self) -> tuple[Sequence[str], list[list[Any]]]:
        if self.has_terms:
            terms = (term.to_dict() for term in self.transcript.summary())
            return _TERM_FIELDS, [[term[name] for name in _TERM_FIELDS] for term in terms]
        names = [field.name for field in fields(TraceEvent)]
        return names, [list(map(_cell, astuple(event))) for event in self.transcript.events]

    def figure(self) -> Figure:
        return draw_timeline(self.transcript)

    def files(self) -> Mapping[str, str]:
        return {"Scenario": self.transcript.scenario.to_toml()}


def _cell(value: Any) -> Any:
    """Convert a value for CSV. Booleans become 0 or 1, and a partition's groups are written in the
    form "0 1 | 2 3 4"."""
    if isinstance(value, tuple):
        return " | ".join(" ".join(map(str, group)) for group in value)
    return int(value) if isinstance(value, bool) else value
