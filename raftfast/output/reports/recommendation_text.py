"""The sentences of a sweep's recommendation: the answer, its price and its doubts."""

from __future__ import annotations

import math
from collections.abc import Iterator

import numpy as np

from ..._util.wording import counted, joined, plural
from ...scenarios.faults import has_lasting_fault
from ...scenarios.short_keys import short_name
from ...statistics.metric import Metric
from ...sweeps.analysis.cells import NEEDLESS, State, is_from_stalls, is_time
from ...sweeps.analysis.recommendation import SweepRecommendation
from ...sweeps.analysis.regret import BAND, CloseCall, Limit
from .setting_names import (
    SettingNames,
    condition_words,
    figure,
    limit_words,
    limited_figure,
    percent,
    quantity,
)

_TIES_NAMED = 3
_GAIN_MAX = 0.5
"""A larger bound on the gain of a tied setting says only that there are too few trials."""

_WHY_LEFT_OUT = {
    State.CENSORED: "too many trials of every setting reached the time limit",
    State.UNMEASURED: "the trials cannot measure the {}",
    State.UNFINISHED: "no point is finished",
    State.FAILED: "all points have failed",
}
_WHY_UNKNOWN = {
    State.CENSORED: "too many trials reached the time limit",
    State.UNMEASURED: "the trials cannot measure the {}",
    State.UNFINISHED: "a point is not finished",
    State.FAILED: "a point has failed",
    State.EXCLUDED: "a combination is invalid or was not tried",
}


class RecommendationText:
    """The sentences on one recommendation."""

    def __init__(self, answer: SweepRecommendation) -> None:
        self.answer = answer
        self.decision = answer.decision
        self.names = SettingNames(answer)
        self.first = int(answer.decision.order[0])
        self.is_time = is_time(answer.by)

    def sentences(self) -> list[str]:
        """Return the answer. The first sentence names the setting, if there is one."""
        if not self.answer.has_choice:
            return self._range()
        if self.answer.winner is None:
            return self._no_winner()
        return [*self._winner(), *self.price()]

    def title(self) -> str:
        """Return the first sentence, with the winner's worst result or the closest setting."""
        first = self.sentences()[0]
        if not self.answer.has_choice:
            return first
        if self.answer.winner is None:
            return f"{first} The closest is {self.names.setting(self.first)}."
        return f"{first} {self.price()[0]}"

    @property
    def wanted(self) -> str:
        """What a setting must have in order to qualify."""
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
        return figure(self.answer.estimates.value[row, column], self.answer.by)

    def _range(self) -> list[str]:
        """Describe the results of a single setting."""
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

    def _winner(self) -> list[str]:
        setting = self.names.setting(self.first)
        total = len(self.answer.points)
        count = int(self.decision.qualifies.sum())
        is_compromise = self.answer.regret(self.first) > 0
        best = "the fastest" if self.is_time else "the best"
        if is_compromise:
            best = "the best compromise"
        if not self.answer.limits:
            if count == 1:
                return [f"Among {total:,} settings, only {setting} has {self.wanted}."]
            return [f"Among {count:,} settings, {best} is {setting}."]
        which = f"{best} {'among' if is_compromise else 'of'} the {count:,} settings"
        if count == 1:
            which = f"the only one of {total:,} settings"
        return [f"Use {setting}.", f"It is {which} with {self.wanted}."]

    def price(self) -> list[str]:
        """Return the winner's worst result, its needless elections and its worst regret."""
        answer = self.answer
        worst = answer.worst_condition(self.first)
        what = quantity(answer.by)
        value = self._value(self.first, worst)
        sentences = [f"Its {what} is {value}."]
        if np.ptp(answer.estimates.value[self.first]) > 0:
            noun = "fault" if self.names.are_faults else "condition"
            where = self.names.condition(worst)
            sentences = [f"Its worst {noun} is {where}, where the {what} is {value}."]
        for limit in answer.limits:
            if limit.rule.column == NEEDLESS:
                values = limit.estimates.value[self.first]
                count = limited_figure(values.max(), limit)
                elections = plural("needless election", float(count))
                up_to = "up to " if values.min() < values.max() else ""
                sentences.append(f"It causes {up_to}{count} {elections} a month.")
                break
        if self.is_time and answer.regret(self.first) >= BAND:
            column = int(self.decision.regrets[self.first].argmax())
            rival = self.names.brief(int(self.decision.leaders[column]))
            loss = percent(answer.regret(self.first))
            sentences.append(
                f"In each condition, it is at most {loss} slower than the best setting. The gap is "
                f"largest{self.names.within(column)}, where {rival} is best."
            )
        return sentences

    def _no_winner(self) -> list[str]:
        answer = self.answer
        sentences = [f"None of the {len(answer.points):,} settings has {self.wanted}."]
        if not answer.is_safe.any():
            sentences = [f"None of the {len(answer.points):,} settings is safe."]
        missed = [limit for limit in answer.limits if not limit.is_met[self.first].all()]
        closest = f"The closest is {self.names.setting(self.first)}"
        if missed:
            limit = max(missed, key=lambda limit: limit.excess[self.first].max())
            closest += f", {self._miss(limit)}"
        sentences.append(f"{closest}.")
        hopeless = np.flatnonzero(~self.decision.passes.any(axis=0))
        if self.names.conditions and hopeless.size:
            others = ""
            if hopeless.size > 1:
                others = f", or in {counted(hopeless.size - 1, 'other condition')}"
            sentences.append(f"No setting qualifies{self.names.within(int(hopeless[0]))}{others}.")
        elif self.has_setting_for_each:
            sentences.append("Each condition by itself has a setting that qualifies.")
        return sentences

    @property
    def has_setting_for_each(self) -> bool:
        """Whether no setting suits all conditions, although each condition has one."""
        return self.decision.winner is None and bool(self.decision.passes.any(axis=0).all())

    def _miss(self, limit: Limit) -> str:
        """Return a clause on the closest setting's worst value for a limit."""
        column = limit.worst(self.first)
        value = limit.estimates.value[self.first, column]
        name = limit.rule.column
        within = self._within(limit, column)
        if math.isnan(value):
            return f"whose {quantity(name)} is unknown{within}"
        if name == NEEDLESS:
            return f"with {limited_figure(value, limit)} a month{within}"
        return f"whose {quantity(name)} is {limited_figure(value, limit)}{within}"

    def _within(self, limit: Limit, column: int) -> str:
        is_same_for_all = self.names.are_faults and is_from_stalls(limit.rule.column)
        return "" if is_same_for_all else self.names.within(column)

    def caveats(self) -> list[str]:
        """Return what the answer leaves out, whatever the number of trials is."""
        sentences = [*self._scope(), *self._without_result(), *self._edges()]
        if self.answer.has_outdated_stalls:
            sentences.append(
                "An earlier release simulated the stalls with each fault's keys, so the answer "
                "takes their figures from the mildest fault. A new sweep would correct them."
            )
        elif is_from_stalls(self.answer.by) and any(map(has_lasting_fault, self.answer.spec.kinds)):
            sentences.append(f"The {quantity(self.answer.by)} is measured without built-in faults.")
        return sentences

    def chances(self) -> list[str]:
        """Return how chance may have decided the answer."""
        if not self.answer.has_choice:
            return list(self._crossed_limits())
        return [*self._without_intervals(), *self._ties(), *self._close_calls()]

    def _scope(self) -> Iterator[str]:
        """Yield the parts of the sweep that the answer leaves out."""
        answer = self.answer
        if answer.filters:
            wanted = " and ".join(rule.text for rule in answer.filters)
            yield f"The answer covers only the points with {wanted}."
        for state, reason in _WHY_LEFT_OUT.items():
            points = [left.point for left in answer.left_out if left.state == state]
            if points:
                which = condition_words(answer.condition_of(points[0]))
                if len(points) > 1:
                    which += f" and {counted(len(points) - 1, 'other condition')}"
                yield f"The answer leaves out {which}, where {reason.format(quantity(answer.by))}."
        if answer.strays:
            name = answer.spec.point(answer.strays[0]).name
            which = f'the point "{name}"' if name else f"point {answer.strays[0]}"
            if len(answer.strays) > 1:
                which = f"{len(answer.strays):,} points, such as {which}"
            yield f"The answer leaves out {which}, whose condition is not in the grid."

    def _without_result(self) -> Iterator[str]:
        """Yield the reasons, other than the limits, why settings do not qualify."""
        answer = self.answer
        if not answer.has_choice:
            if not answer.is_safe.all():
                yield "Some trials violated safety."
            return
        counts = {
            reason.format(quantity(answer.by)): int((answer.states == state).any(axis=1).sum())
            for state, reason in _WHY_UNKNOWN.items()
        }
        counts["a trial violated safety"] = int((~answer.is_safe).sum())
        for limit in answer.limits:
            is_unknown = np.isnan(limit.estimates.value) & ~np.isnan(answer.estimates.value)
            reason = f"the {quantity(limit.rule.column)} is unknown"
            counts[reason] = int((is_unknown & ~limit.is_met).any(axis=1).sum())
        for reason, count in counts.items():
            if count:
                verb = "does" if count == 1 else "do"
                yield f"{counted(count, 'setting')} {verb} not qualify, because {reason}."

    def _edges(self) -> Iterator[str]:
        edges = [f"the {end} {short_name(key)}" for key, end in self.answer.edges.items()]
        if edges:
            yield (
                f"The recommended setting has {joined(edges)} that you tried, so a wider sweep "
                "may find a better one."
            )

    def _without_intervals(self) -> Iterator[str]:
        answer = self.answer
        for column in answer.columns:
            metric = Metric.of(column)
            is_estimate = metric.statistic and not metric.end
            if is_estimate and not answer.result.interval_of(column):
                yield f"The {quantity(column)} has no interval, so chance may decide the answer."

    def _ties(self) -> Iterator[str]:
        decision = self.decision
        if not decision.tied:
            return
        count = len(decision.tied)
        first, *others = decision.tied[:_TIES_NAMED]
        named = [self.names.brief(first), *map(self.names.label, others)]
        if count > _TIES_NAMED:
            named[-1] = f"{count - _TIES_NAMED + 1:,} others"
        who = f"The {plural('setting', count)} {joined(named)}"
        gain = -math.expm1(-decision.possible_gain)
        if math.isinf(decision.possible_gain):
            why = f"an interval of the {quantity(self.answer.by)} has an open end"
            yield f"{who} may be as good, because {why}."
        elif self.is_time and decision.tie_narrowing <= 1 and gain <= BAND:
            yield f"{who} {'is' if count == 1 else 'are'} about as good."
        elif self.is_time and gain > _GAIN_MAX:
            yield f"{who} may be as good, or much better."
        elif self.is_time and gain > BAND:
            yield f"{who} may be as good, or up to {percent(gain)} better."
        else:
            yield f"{who} may be as good."

    def _crossed_limits(self) -> Iterator[str]:
        """Yield the limits that chance may have decided for a single setting."""
        for limit in self.answer.limits:
            if count := int((limit.may_be_met & ~limit.is_surely_met).sum()):
                what = quantity(limit.rule.column)
                where = counted(count, "condition")
                yield f"The interval of the {what} crosses the limit in {where}."

    def _close_calls(self) -> Iterator[str]:
        decision = self.decision
        if decision.lucky:
            interval = self._interval(decision.lucky)
            text = f"The recommended setting may meet the limit only by chance ({interval})"
            if decision.safe is None:
                yield f"{text}, and no setting meets it safely."
            else:
                safe = self.names.brief(decision.safe)
                yield f"{text}; {safe} meets it safely{self._cost_of(decision.safe)}."
        if decision.unlucky:
            setting = self.names.brief(decision.unlucky.setting)
            is_better = ""
            if decision.winner is not None:
                is_better = f"is {'faster' if self.is_time else 'better'}, and "
            yield f"The setting {setting} {is_better}may miss the limit only by chance."

    def _interval(self, call: CloseCall) -> str:
        """Return the end of the winner's interval that lies beyond a limit."""
        limit = self.answer.limits[call.limit]
        ends = limit.estimates.high if limit.is_upper else limit.estimates.low
        end = ends[call.setting, call.condition]
        subject = "its interval"
        if len(self.answer.limits) > 1:
            subject = f"the interval of its {quantity(limit.rule.column)}"
        if math.isnan(end):
            return f"{subject} has an open end"
        return f"{subject} reaches {limited_figure(end, limit)}"

    def _cost_of(self, row: int) -> str:
        if not self.is_time:
            return ""
        regrets = self.decision.regrets
        loss = math.expm1((regrets[row] - regrets[self.first]).max())
        up_to = "up to " if self.names.conditions else ""
        return f", and is {up_to}{percent(loss)} slower"

    @property
    def doubts_stalls(self) -> bool:
        """Whether a doubt is due to the uncertainty in the figures of stalls."""
        return any(map(is_from_stalls, self.answer.unsettled))
