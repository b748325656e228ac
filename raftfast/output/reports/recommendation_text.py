"""The sentences of a sweep's recommendation: the configuration and both sides of its trade-off."""

from __future__ import annotations

import math

import numpy as np

from ..._util.arguments import is_command
from ..._util.wording import counted, joined, plural
from ...runs.long_run.stall_tolerance import SHORTEST_MS
from ...sweeps.analysis.cells import NEEDLESS, is_from_stalls, is_time
from ...sweeps.analysis.recommendation import SweepRecommendation, Unchecked
from .rejections import rejection
from .setting_names import SettingNames, figure, limit_words, limited_figure, percent, quantity

_VISIBLE_REGRET = 0.005
"""A smaller regret is printed as 0 %."""


class RecommendationText:
    """The sentences on one recommendation."""

    def __init__(self, answer: SweepRecommendation) -> None:
        self.answer = answer
        self.decision = answer.decision
        self.names = SettingNames(answer)
        self.first = int(answer.decision.order[0])
        self.is_time = is_time(answer.by)

    def sentences(self) -> list[str]:
        """Return the recommendation. The first sentence names the configuration, if any."""
        if not self.answer.has_choice:
            return self._range()
        if self.answer.winner is None:
            return [self._no_winner(), self._closest(), *self._hopeless_conditions()]
        trade_off = [*self._regret(), *self._needless_elections(), *self._tolerance()]
        return [self.headline(), self.worst_case(), *trade_off]

    def title(self) -> str:
        """Return the first sentence, with the winner's worst case or the closest configuration."""
        return " ".join(self.sentences()[: 2 if self.answer.has_choice else 1])

    @property
    def subject(self) -> str:
        """The words by which other sentences refer to the winner."""
        if self.answer.unchecked:
            return f"the {self._best} configuration"
        return "the recommended configuration"

    @property
    def _best(self) -> str:
        return "fastest" if self.is_time else "best"

    @property
    def wanted(self) -> str:
        """The results that a configuration must have in order to qualify."""
        limits = [limit_words(limit) for limit in self.answer.limits]
        wanted = joined(limits or ["a result"])
        if not self.names.conditions:
            return wanted
        is_same_for_all = all(is_from_stalls(limit.rule.column) for limit in self.answer.limits)
        if self.names.are_faults and limits and is_same_for_all:
            return wanted
        everywhere = "under every fault" if self.names.are_faults else "in every condition"
        if self.answer.left_out:
            everywhere += " that counts"
        return f"{wanted} {everywhere}"

    def _value(self, row: int, column: int) -> str:
        value = figure(self.answer.estimates.value[row, column], self.answer.by)
        return f"at least {value}" if self.answer.is_bound[row, column] else value

    def _range(self) -> list[str]:
        """Describe the results of a single configuration."""
        answer = self.answer
        values = answer.estimates.value[0]
        what = quantity(answer.by)
        if values.size == 1:
            sentences = [f"The {what} is {self._value(0, 0)}."]
        else:
            ends = int(values.argmin()), int(values.argmax())
            low, high = (f"{self._value(0, end)}{self.names.within(end)}" for end in ends)
            sentences = [f"The {what} ranges from {low} to {high}."]
            if ends[0] == ends[1]:
                sentences = [f"The {what} is {self._value(0, 0)} in every condition."]
        for limit in answer.limits:
            met = int(limit.is_met.sum())
            where = f"{met:,} of {counted(values.size, 'condition')}"
            sentences.append(f"The cluster has {limit_words(limit)} in {where}.")
        return sentences

    @property
    def is_compromise(self) -> bool:
        """Whether another configuration beats the winner in some condition."""
        least_regret = _VISIBLE_REGRET if self.is_time else 0.0
        return self.answer.regret(self.first) > least_regret

    def headline(self) -> str:
        answer = self.answer
        setting = self.names.setting(self.first)
        noun = "configuration" if answer.stable is None else "stable configuration"
        kind = f"{self._best} {noun}"
        if self.is_compromise:
            kind = f"best compromise among the {plural(noun)}"
        if answer.limits:
            kind += f" with {self.wanted}"
        if answer.unchecked:
            why = _why_unchecked(answer.unchecked)
            return f"The {kind} is {setting}, but its stability was not checked, because {why}."
        return f"Use {setting}, the {kind}."

    def worst_case(self) -> str:
        answer = self.answer
        worst = answer.worst_condition(self.first)
        result = f"The {quantity(answer.by)} is {self._value(self.first, worst)}"
        if np.ptp(answer.estimates.value[self.first]) > 0:
            return f"{result}{self.names.within(worst)}, the worst case."
        return f"{result}."

    def _regret(self) -> list[str]:
        if not (self.is_time and self.is_compromise):
            return []
        column = int(self.decision.regrets[self.first].argmax())
        alternative = self.names.brief(int(self.decision.leaders[column]))
        loss = percent(self.answer.regret(self.first))
        return [
            f"In each condition, it is at most {loss} slower than the best configuration that "
            f"qualifies. The gap is largest{self.names.within(column)}, where {alternative} is "
            "best."
        ]

    def _needless_elections(self) -> list[str]:
        for limit in self.answer.limits:
            if limit.rule.column == NEEDLESS:
                rates = limit.estimates.value[self.first]
                count = limited_figure(rates.max(), limit)
                elections = plural("needless election", float(count))
                up_to = "up to " if rates.min() < rates.max() else ""
                return [f"With your stalls, expect {up_to}{count} {elections} a month."]
        return []

    def _tolerance(self) -> list[str]:
        tolerance = self.answer.tolerance
        if tolerance is None:
            return []
        if math.isinf(tolerance.stall_ms):
            return ["No simulated stall deposed the leader."]
        if tolerance.stall_ms < SHORTEST_MS:
            return ["The cluster tolerates no leader stalls."]
        sentences = [f"The cluster tolerates leader stalls of up to {_length(tolerance.stall_ms)}."]
        if self.answer.stalls is None:
            how = "--stalls and --stall-ms" if is_command() else "the argument stalls"
            sentences.append(f"If yours last longer, describe them to the sweep with {how}.")
        return sentences

    def _no_winner(self) -> str:
        answer = self.answer
        if not answer.is_safe.any():
            return "No configuration is safe."
        if not answer.limits:
            return "No configuration qualifies."
        if self.decision.passes.all(axis=1).any():
            return f"No stable configuration has {self.wanted}."
        return f"No configuration has {self.wanted}."

    def _closest(self) -> str:
        setting = self.names.setting(self.first)
        return f"The closest is {setting}, but {rejection(self.names, self.first)}."

    def _hopeless_conditions(self) -> list[str]:
        hopeless = np.flatnonzero(~self.decision.passes.any(axis=0))
        if not self.names.conditions or not hopeless.size:
            return []
        others = ""
        if hopeless.size > 1:
            others = f", or in {counted(hopeless.size - 1, 'other condition')}"
        return [f"No configuration qualifies{self.names.within(int(hopeless[0]))}{others}."]


def _why_unchecked(unchecked: Unchecked) -> str:
    if unchecked.missing_code:
        return "a results file never loads the code of a strategy"
    return f"the simulation failed ({unchecked.error})"


def _length(stall_ms: float) -> str:
    """Format a length with two digits, rounded down so that it claims no more than was found."""
    step_ms = 10 ** (math.floor(math.log10(stall_ms)) - 1)
    rounded_ms = math.floor(stall_ms / step_ms) * step_ms
    if rounded_ms < 1000:
        return f"{rounded_ms:g} ms"
    return f"{rounded_ms / 1000:g} s"
