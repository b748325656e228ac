"""The report on a sweep's recommendation. `sweep` and `top` begin with its parts."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import TYPE_CHECKING, Any, cast

from ..._util.arguments import is_command
from ..._util.printable import as_argument, in_line
from ...scenarios.caveats import failover_notes
from ...scenarios.named_strategies import CODE_FILE
from ...statistics.metric import Metric
from ...sweeps.analysis.recommendation import SweepRecommendation
from ...sweeps.analysis.stability import missing_code
from ...sweeps.export import as_text
from ...sweeps.storage.database import MEMORY
from .document import Document, Figure, Item, Lines, Report, Strong, Topic
from .point_cells import key_names
from .recommendation_caveats import Caveats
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
    """The recommendation, its caveats and the best configurations.

    Attributes:
        layout: The keys that the user chose for the axes and panels of the plot.
        count: The number of configurations to list, if the user chose it.
        unfinished: A note on the points that are not finished.
    """

    answer: SweepRecommendation
    layout: Layout | None = None
    count: int | None = None
    unfinished: Sequence[Item] = ()

    @cached_property
    def text(self) -> RecommendationText:
        return RecommendationText(self.answer)

    @cached_property
    def caveats(self) -> Caveats:
        return Caveats(self.text)

    def document(self, width: int | None = None) -> Document:
        if width:
            parts = [*self.paragraphs(), self.table(width), faults(self.answer.spec)]
            return Document([*parts, self.unfinished])
        return self.page([])

    def page(self, others: Sequence[Sequence[Item]], progress: Sequence[str] = ()) -> Document:
        """Return an HTML or Markdown report, in which the `others` follow the configurations."""
        answer = self.answer
        first, *rest = self.text.sentences()
        _, *caveats = self.paragraphs()
        described = "; ".join([self._facts(), *progress])
        parts = [
            [Strong(first)],
            *caveats,
            [Topic("Configurations"), *self.table(None)],
            *others,
            [Topic("What was simulated"), f"{described}.", *faults(answer.spec)],
            self.repeat(),
        ]
        return Document(parts, [" ".join(rest)] if rest else [])

    def paragraphs(self) -> list[Sequence[Item]]:
        """Return the recommendation and its caveats."""
        caveats = self.caveats
        advice = [*caveats.faster(), *caveats.next_sweep(), *self._single_condition()]
        sentences = [*caveats.omissions(), *caveats.chances()]
        more_trials = self._more_trials()
        if more_trials and caveats.concern_stalls:
            sentences.append("More trials may settle this, except for the stall metrics:")
        elif more_trials:
            sentences.append("More trials may settle this:")
        elif caveats.concern_stalls:
            sentences.append("More trials will not narrow the stall metrics' intervals.")
        first = [Strong(" ".join(self.text.sentences())), *self._how_to_check()]
        second = [" ".join(advice)] if advice else []
        third = [" ".join(sentences), *more_trials] if sentences else []
        return [first, second, third, self.limits_of_model]

    @property
    def hints(self) -> int:
        """The number of other commands and options that the `paragraphs` suggest."""
        suggestions = self._how_to_check(), self._single_condition(), self._more_trials()
        return sum(map(bool, suggestions))

    def _single_condition(self) -> list[str]:
        """If no configuration suits all conditions, say how to ask about fewer conditions."""
        answer = self.answer
        conditions = self.text.names.conditions
        may_pass_somewhere = answer.decision.passes.any()
        if answer.winner is not None or not answer.has_choice:
            return []
        if not conditions or not may_pass_somewhere:
            return []
        how = "--where in `raftfast top`" if is_command() else "the argument where"
        return [f"To choose for fewer conditions, restrict {key_names(conditions)} with {how}."]

    def _how_to_check(self) -> list[Item]:
        """Return the command or the call that loads the missing code and checks stability."""
        unchecked = self.answer.unchecked
        if unchecked is None or not unchecked.missing_code:
            return []
        return ["To check it, resume the sweep with its code:", self._resumption(None)]

    def _more_trials(self) -> list[Item]:
        """Return the command or the call that adds the trials which may settle the caveats."""
        trials = self.answer.trials_to_settle
        if trials is None:
            return []
        path = self.answer.result._store.path
        if is_command() and "sweep" in self.command[:2] and (path == MEMORY or self._code_names):
            words = list(self.command)
            words[len(words) - words[::-1].index("-n")] = str(trials)
            return [Lines(shell(words))]
        if path == MEMORY:
            return [Lines([f"raftfast.sweep(..., trials={trials})"])]
        return [self._resumption(trials)]

    @cached_property
    def _code_names(self) -> list[str]:
        """The names of the strategies that a results file cannot load."""
        return missing_code(self.answer.spec)

    def _resumption(self, trials: int | None) -> Lines:
        """Return the command that resumes the sweep, or a call if that needs Python objects."""
        path = self.answer.result._store.path
        names = self._code_names
        if is_command() and all(map(CODE_FILE.fullmatch, names)):
            words = ["raftfast", "sweep", as_argument(path)]
            if trials is not None:
                words += ["-n", str(trials)]
            if names:
                words += ["--strategy", ",".join(names)]
            return Lines(shell(words))
        arguments = [repr(path)]
        if trials is not None:
            arguments.append(f"trials={trials}")
        objects = [repr(name) if CODE_FILE.fullmatch(name) else name for name in names]
        if not all(name.isidentifier() or CODE_FILE.fullmatch(name) for name in names):
            arguments.append("strategy=...")  # Only the user can name a lambda or an instance.
        elif len(objects) == 1:
            arguments.append(f"strategy={objects[0]}")
        elif objects:
            arguments.append(f"strategy=[{', '.join(objects)}]")
        call = f"raftfast.sweep({', '.join(arguments)})"
        return Lines([call if trials is not None else f"print({call})"])

    @cached_property
    def limits_of_model(self) -> list[str]:
        """Notes on what the results of the winner do not show."""
        answer = self.answer
        points = answer.points[self.text.first]
        subject = "" if answer.winner is None else self.text.subject
        notes = round_trip_notes(answer.spec, points[points >= 0].tolist(), subject)
        if answer.by.startswith("failover"):
            notes += failover_notes(answer.spec.kinds)
        return notes

    def table(self, width: int | None) -> list[Item]:
        if not self.answer.has_choice:
            return []
        rows = self._shown_rows(_ROWS if width else _ROWS_ON_PAGE)
        if self.count:
            rows = self.answer.decision.order[: self.count].tolist()
        return settings_table(self.text.names, rows, width or math.inf)

    def _shown_rows(self, most: int) -> list[int]:
        rejected = self.caveats.rejected
        return shown_rows(self.answer, most, None if rejected is None else rejected.row)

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
        """Plot the configurations beside the limits, or else a column with the winner outlined."""
        from ...sweeps.analysis.importance import importance
        from ..plots.heat_map import Layout
        from ..plots.sweep import draw_sweep

        answer = self.answer
        layout = self.layout or Layout()
        facts_text = self._caption(column, has_other_title=bool(title))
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

    def _caption(self, column: str, *, has_other_title: bool) -> str:
        """Describe what was simulated, and state what the title has no room for."""
        from ..plots.style import TITLE_MAX

        answer = self.answer
        sentences = [f"{self._facts()}."]
        if answer.has_choice and has_other_title:
            sentences.append(self.text.sentences()[0])
        elif answer.has_choice and len(self.text.title()) > TITLE_MAX:
            sentences.append(self.text.sentences()[1])
        sentences += self.caveats.faster()
        if column.startswith("failover"):
            sentences += failover_notes(answer.spec.kinds)
        if answer.decision.lucky and answer.has_choice:
            sentences.append(f"{self.text.subject.capitalize()} may meet the limit only by chance.")
        return " ".join(sentences).removesuffix(".")

    def _marks(self) -> Marks:
        from ..plots.sweep_columns import Marks

        answer = self.answer
        if answer.winner is None:
            return Marks()
        meaning = self.text.subject
        if self.text.is_compromise and self.text.is_time:
            loss = percent(answer.regret(answer.winner))
            meaning += f", which is at most {loss} slower than the best of each condition"
        points = answer.points[answer.winner].tolist()
        worst = points[answer.worst_condition(answer.winner)]
        tied_rows = [row for row in answer.decision.tied[:_TIES_MARKED] if answer.qualifies(row)]
        tied = answer.points[tied_rows].ravel().tolist()
        return Marks([worst, *points], tied, meaning)

    def _figure_of_settings(self, facts_text: str) -> Figure:
        from ..plots.settings import Labels, draw_settings

        answer = self.answer
        names = self.text.names
        rows = sorted(self._shown_rows(_ROWS_ON_PAGE))
        wanted = f"has {self.text.wanted}"
        if answer.stable is not None:
            wanted = f"is stable and {wanted}"
        facts_text += f". A configuration qualifies if it {wanted}; the others are pale"
        if len(rows) < len(answer.points):
            facts_text += f"; {len(rows)} of {len(answer.points):,} configurations"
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
        noun = "Unchecked scenario" if answer.unchecked else "Recommended scenario"
        title = f"{noun}{self.text.names.within(worst)} (point {point})"
        comment = f"# {in_line(self.text.names.setting(answer.winner))}"
        return {title: f"{comment}\n{answer.spec.scenario(point).to_toml()}"}
