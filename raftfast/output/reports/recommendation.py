"""The report on the recommended setting of a sweep. `sweep` and `top` begin with its parts."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import TYPE_CHECKING, Any, cast

from ..._util.arguments import is_command
from ..._util.printable import as_argument, in_line
from ...scenarios.caveats import failover_notes
from ...scenarios.named_strategies import is_code
from ...statistics.metric import Metric
from ...sweeps.analysis.recommendation import SweepRecommendation
from ...sweeps.export import as_text
from ...sweeps.storage.database import MEMORY
from .document import Document, Figure, Item, Lines, Report, Strong, Topic
from .point_cells import as_option, key_names
from .recommendation_text import RecommendationText
from .setting_names import percent, quantity
from .settings_table import settings_table, shown_rows
from .sweep_facts import facts, faults, round_trip_notes, stalls_of
from .words import shell

if TYPE_CHECKING:
    from ...sweeps.results import SweepResult
    from ..plots.heat_map import Layout
    from ..plots.sweep_columns import Marks

_ROWS, _ROWS_ON_PAGE = 6, 16
_TIES_MARKED = 1000


@dataclass
class RecommendationReport(Report):
    """The answer, its doubts and the best settings. `raftfast top --over` shows only these.

    Attributes:
        layout: The keys that the user chose for the axes and panels of the plot.
        count: The number of settings to list, if the user chose it.
        unfinished: A note on the points that are not finished.
    """

    answer: SweepRecommendation
    layout: Layout | None = None
    count: int | None = None
    unfinished: Sequence[Item] = ()

    @cached_property
    def text(self) -> RecommendationText:
        return RecommendationText(self.answer)

    def document(self, width: int | None = None) -> Document:
        if width:
            parts = [*self.paragraphs(width), self.table(width), faults(self.answer.spec)]
            return Document([*parts, self.unfinished])
        return self.page([])

    def page(self, others: Sequence[Sequence[Item]], progress: Sequence[str] = ()) -> Document:
        """Return an HTML or Markdown report, in which the `others` follow the settings."""
        answer = self.answer
        first, *rest = self.text.sentences()
        _, *doubts = self.paragraphs(None)
        described = "; ".join([self._facts(), *progress])
        parts = [
            [Strong(first)],
            *doubts,
            [Topic("Settings"), *self.table(None)],
            *others,
            [Topic("What was simulated"), f"{described}.", *faults(answer.spec)],
            self.repeat(),
        ]
        return Document(parts, [" ".join(rest)] if rest else [])

    def paragraphs(self, width: int | None) -> list[Sequence[Item]]:
        """Return the answer and its doubts."""
        doubts = [*self.text.caveats(), *self._uncounted(width), *self.text.chances()]
        if width and is_command() and self.text.has_setting_for_each:
            option = f"--per {as_option(self.text.names.conditions)}"
            doubts.insert(0, f"To list them, use {option} in `raftfast top`.")
        more_trials = self._more_trials()
        if more_trials:
            doubts.append(f"More trials may settle {self._what_trials_settle()}:")
        elif self.text.doubts_stalls:
            doubts.append("More trials do not help the figures of stalls.")
        paragraph = [" ".join(doubts), *more_trials] if doubts else []
        return [[Strong(" ".join(self.text.sentences()))], paragraph, self.limits_of_model]

    @property
    def hints(self) -> int:
        """The number of other commands and options that the `paragraphs` suggest."""
        answer = self.answer
        has_command = answer.trials_to_settle is not None
        return has_command + answer.ignores_needless_elections + self.text.has_setting_for_each

    def _uncounted(self, width: int | None) -> list[str]:
        if not self.answer.ignores_needless_elections:
            return []
        how = "add your stalls to the sweep"
        if width and is_command():
            how += ", as in --stalls 1/day --stall-ms 200..2000"
        return [f"Needless elections were not counted; to count them, {how}."]

    def _what_trials_settle(self) -> str:
        if not self.text.doubts_stalls:
            return "this"
        return "this, except for the figures of stalls"

    def _more_trials(self) -> list[Item]:
        """Return the command or the call that adds the trials which may settle the doubts."""
        answer = self.answer
        trials = answer.trials_to_settle
        if trials is None:
            return []
        path = answer.result._store.path
        if not is_command():
            start = "..." if path == MEMORY else repr(path)
            return [Lines([f"raftfast.sweep({start}, trials={trials})"])]
        spec = answer.spec
        strategies = (spec.table("timeouts", point).strategy for point in spec.strategy_points())
        has_code = any(map(is_code, strategies))
        if "sweep" in self.command[:2] and (path == MEMORY or has_code):
            words = list(self.command)
            words[len(words) - words[::-1].index("-n")] = str(trials)
            return [Lines(shell(words))]
        words = ["raftfast", "sweep", as_argument(path), "-n", str(trials)]
        if has_code:  # A results file never runs code by itself.
            words += ["--strategy", "FILE.py:NAME"]
        return [Lines(shell(words))]

    @cached_property
    def limits_of_model(self) -> list[str]:
        """Notes on what the figures of the recommended setting do not show."""
        answer = self.answer
        points = answer.points[self.text.first]
        subject = "" if answer.winner is None else "the recommended setting"
        notes = round_trip_notes(answer.spec, points[points >= 0].tolist(), subject)
        if answer.by.startswith("failover"):
            notes += failover_notes(answer.spec.kinds)
        return notes

    def table(self, width: int | None) -> list[Item]:
        if not self.answer.has_choice:
            return []
        rows = shown_rows(self.answer, _ROWS if width else _ROWS_ON_PAGE)
        if self.count:
            rows = self.answer.decision.order[: self.count].tolist()
        return settings_table(self.text.names, rows, width or math.inf)

    def json(self) -> list[dict[str, Any]]:
        return self.answer.rows(self.count)

    def csv(self) -> tuple[Sequence[str], list[list[Any]]]:
        rows = self.json()
        return list(rows[0]), [[as_text(value) for value in row.values()] for row in rows]

    def _facts(self) -> str:
        answer = self.answer
        return "; ".join([facts(answer.result), *stalls_of(answer.stalls)])

    def figure(self) -> Figure:
        return self.figure_of(self.answer.by)

    def figure_of(self, column: str, title: str = "") -> Figure:
        """Plot the settings beside the limits, or else a column with the answer outlined."""
        from ...sweeps.analysis.importance import importance
        from ..plots.heat_map import Layout
        from ..plots.style import TITLE_MAX
        from ..plots.sweep import draw_sweep

        answer = self.answer
        layout = self.layout or Layout()
        facts_text = self._facts()
        if answer.winner is not None and len(self.text.title()) > TITLE_MAX:
            # The title has no room for the price.
            price = self.text.price()[0].removeprefix("Its").removesuffix(".")
            facts_text += f". The recommended setting's{price}"
        if column.startswith("failover"):
            facts_text = ". ".join([facts_text, *failover_notes(answer.spec.kinds)])
        if answer.ignores_needless_elections:
            facts_text += "; needless elections were not counted"
        if answer.decision.lucky and answer.has_choice:
            facts_text += "; the recommended setting may meet the limit only by chance"
        if answer.limits and answer.has_choice and column == answer.by and not layout.chosen:
            return self._figure_of_settings(facts_text)
        result = cast("SweepResult", answer.result)
        where = [rule.text for rule in answer.filters]
        effects = importance(result, answer.by, largest=answer.largest, where=where).effects
        return draw_sweep(
            result,
            column,
            title or self.text.title(),
            facts_text,
            largest=Metric.of(column).is_better_if_larger,
            where=answer.where,
            layout=replace(layout, order=[key for effect in effects for key in effect.keys]),
            marks=self._marks(),
        )

    def _marks(self) -> Marks:
        from ..plots.sweep_columns import Marks

        answer = self.answer
        if answer.winner is None:
            return Marks()
        meaning = "the recommended setting"
        if self.text.names.conditions and answer.regret(answer.winner) and self.text.is_time:
            loss = percent(answer.regret(answer.winner))
            meaning += f", which is at most {loss} slower than the best of each condition"
        points = answer.points[answer.winner].tolist()
        worst = points[answer.worst_condition(answer.winner)]
        tied = answer.points[list(answer.decision.tied[:_TIES_MARKED])].ravel().tolist()
        return Marks([worst, *points], tied, meaning)

    def _figure_of_settings(self, facts_text: str) -> Figure:
        from ..plots.settings import Labels, draw_settings

        answer = self.answer
        names = self.text.names
        rows = sorted(shown_rows(answer, _ROWS_ON_PAGE))
        facts_text += f". A setting qualifies if it has {self.text.wanted}; the others are pale"
        if len(rows) < len(answer.points):
            facts_text += f"; {len(rows)} of {len(answer.points):,} settings"
        facts_text += "".join(f"; only {rule.text}" for rule in answer.filters)
        tied = set(answer.decision.tied).intersection(rows)
        if tied:
            facts_text += "; ~ may be as good"
        labels = Labels(
            names.choices,
            {row: f"~ {names.label(row)}" if row in tied else names.label(row) for row in rows},
            key_names(names.conditions) if names.conditions else "",
            names.condition_label,
            quantity,
        )
        return draw_settings(answer, labels, self.text.title(), facts_text)

    def files(self) -> Mapping[str, str]:
        answer = self.answer
        if answer.winner is None:
            return {}
        worst = answer.worst_condition(answer.winner)
        point = int(answer.points[answer.winner, worst])
        title = f"Recommended scenario{self.text.names.within(worst)} (point {point})"
        comment = f"# {in_line(self.text.names.setting(answer.winner))}"
        return {title: f"{comment}\n{answer.spec.scenario(point).to_toml()}"}
