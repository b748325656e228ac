"""The sentences below a sweep's recommendation: what failed, what is left out, and chance."""

from __future__ import annotations

import math
from collections.abc import Iterator
from functools import cached_property

import numpy as np

from ..._util.wording import counted, joined, number, plural, time_text
from ...scenarios.faults import has_lasting_fault
from ...scenarios.short_keys import short_name
from ...statistics.metric import Metric
from ...sweeps.analysis.cells import State, is_from_stalls
from ...sweeps.analysis.close_calls import CloseCall
from ...sweeps.analysis.next_sweep import Rejected, faster_rejected, open_edges
from ...sweeps.analysis.regret import BAND, TIES_NAMED
from .point_cells import text as value_text
from .recommendation_text import RecommendationText
from .rejections import WHY_UNKNOWN, rejection
from .setting_names import condition_words, limited_figure, percent, quantity

_GAIN_MAX = 0.5
"""A larger bound on the gain of a tied configuration says only that there are too few trials."""

_WHY_LEFT_OUT = {
    State.CENSORED: "all trials reached the time limit",
    State.UNMEASURED: "the trials cannot measure the {}",
    State.UNFINISHED: "no point is finished",
    State.FAILED: "all points have failed",
}


class Caveats:
    """The sentences that follow one recommendation."""

    def __init__(self, text: RecommendationText) -> None:
        self.answer = text.answer
        self.decision = text.decision
        self.names = text.names
        self.first = text.first
        self.is_time = text.is_time
        self.subject = text.subject
        self._better = "faster" if text.is_time else "better"

    @cached_property
    def rejected(self) -> Rejected | None:
        """The faster configuration that the sentences name."""
        return faster_rejected(self.answer)

    def faster(self) -> list[str]:
        """Name a faster configuration that does not qualify, and say why."""
        if self.rejected is None:
            return []
        row, is_better, _ = self.rejected
        if is_better.all():
            comparison = self._better
        elif not is_better.any():
            comparison = "as fast" if self.is_time else "as good"
        elif is_better.sum() == 1:
            comparison = f"{self._better}{self.names.within(int(is_better.argmax()))}"
        else:
            comparison = f"{self._better} in {is_better.sum():,} of {is_better.size:,} conditions"
        return [f"{self.names.setting(row)} is {comparison}, but {rejection(self.names, row)}."]

    def next_sweep(self) -> list[str]:
        """Say where a better value can be."""
        if self.rejected is not None:
            if self.rejected.gap is None:
                return []
            key, low, high = self.rejected.gap
            return [f"Try {short_name(key)} between {value_text(low)} and {value_text(high)}."]
        # A wider sweep could not show whether its faster configurations are stable either.
        if self.answer.unchecked or self._has_spikes:
            return []
        directions = {"smallest": "smaller", "largest": "larger"}
        edges = open_edges(self.answer).items()
        values = [f"a {directions[end]} {short_name(key)}" for key, end in edges]
        if not values:
            return []
        return [f"You could also try {joined(values, 'or')}, which may be {self._better}."]

    @property
    def _has_spikes(self) -> bool:
        return self.answer.tolerance is not None and self.answer.tolerance.has_spikes

    def omissions(self) -> list[str]:
        """Return what the recommendation leaves out, whatever the number of trials is."""
        answer = self.answer
        sentences = [*self._scope(), *self._without_result(), *self._bounds(), *self._floors()]
        if self._has_spikes:
            sentences.append(
                "Rare latency spikes were not covered, and may cause needless elections. To count "
                "those, run the configuration with kind=steady and duration=24h."
            )
        if answer.has_outdated_stalls:
            sentences.append(
                "An earlier release simulated the stalls with each fault's keys, so the stall "
                "metrics come from the mildest fault. A new sweep would correct them."
            )
        elif is_from_stalls(answer.by) and any(map(has_lasting_fault, answer.spec.kinds)):
            sentences.append(f"The {quantity(answer.by)} is measured without built-in faults.")
        return sentences

    def chances(self) -> list[str]:
        """Return how chance may have decided the recommendation."""
        if not self.answer.has_choice:
            return list(self._crossed_limits())
        return [*self._without_intervals(), *self._ties(), *self._close_calls()]

    def _scope(self) -> Iterator[str]:
        """Yield the parts of the sweep that the recommendation leaves out."""
        answer = self.answer
        if answer.filters:
            wanted = " and ".join(rule.text for rule in answer.filters)
            yield f"The result covers only the points with {wanted}."
        for state, reason in _WHY_LEFT_OUT.items():
            points = [left.point for left in answer.left_out if left.state == state]
            if points:
                which = condition_words(answer.condition_of(points[0]))
                if len(points) > 1:
                    which += f" and {counted(len(points) - 1, 'other condition')}"
                yield f"The result leaves out {which}, where {reason.format(quantity(answer.by))}."
        if answer.strays:
            name = answer.spec.point(answer.strays[0]).name
            which = f'the point "{name}"' if name else f"point {answer.strays[0]}"
            if len(answer.strays) > 1:
                which = f"{len(answer.strays):,} points, such as {which}"
            yield f"The result leaves out {which}, whose condition is not in the grid."

    def _without_result(self) -> Iterator[str]:
        """Yield the reasons, other than limits and stability, why configurations do not qualify."""
        answer = self.answer
        if not answer.has_choice:
            if not answer.is_safe.all():
                yield "Some trials violated safety."
            return
        failing = {
            reason.format(quantity(answer.by)): (answer.states == state).any(axis=1)
            for state, reason in WHY_UNKNOWN.items()
        }
        failing["a trial violated safety"] = ~answer.is_safe
        for limit in answer.limits:
            is_unknown = np.isnan(limit.estimates.value) & ~np.isnan(answer.estimates.value)
            reason = f"the {quantity(limit.rule.column)} is unknown"
            failing[reason] = (is_unknown & ~limit.is_met).any(axis=1)
        for reason, fails in failing.items():
            count = int(fails.sum())
            noun = "configuration"
            if self._explained_row is not None and fails[self._explained_row]:
                count -= 1
                noun = "other configuration"
            if count:
                verb = "does" if count == 1 else "do"
                yield f"{counted(count, noun)} {verb} not qualify, because {reason}."

    @property
    def _explained_row(self) -> int | None:
        """The configuration whose failure another sentence explains."""
        if self.answer.winner is None:
            return self.first
        return None if self.rejected is None else self.rejected.row

    def _bounds(self) -> Iterator[str]:
        answer = self.answer
        is_counted = answer.is_bound & self.decision.qualifies[:, None]
        if is_counted.any():
            fraction = number(100 * answer.censored[is_counted].max())
            yield (
                f"At some points, up to {fraction} % of the trials reached the time limit, and "
                "count as if they had ended there."
            )

    def _floors(self) -> Iterator[str]:
        """Yield a sentence if a floor has changed the regret of a configuration that qualifies."""
        answer = self.answer
        if answer.winner is None:
            return
        times_ms = answer.estimates.value[self.decision.qualifies]
        matters = (times_ms.min(axis=0) < answer.floors_ms) & (np.ptp(times_ms, axis=0) > 0)
        floors_ms = set(answer.floors_ms[matters].tolist())
        tenth = "a tenth of the shortest election timeout"
        if len(floors_ms) == 1:
            floor = time_text(floors_ms.pop())
            yield f"For the comparison, times count as at least {floor}, {tenth}."
        elif floors_ms:
            yield f"For the comparison, times count as at least {tenth} in their condition."

    def _without_intervals(self) -> Iterator[str]:
        answer = self.answer
        for column in answer.columns:
            metric = Metric.of(column)
            is_estimate = metric.statistic and not metric.end
            if is_estimate and not answer.result.interval_of(column):
                yield f"The {quantity(column)} has no interval, so chance may decide the result."

    def _ties(self) -> Iterator[str]:
        decision = self.decision
        if not decision.tied:
            return
        count = len(decision.tied)
        first, *others = decision.tied[:TIES_NAMED]
        named = [self.names.brief(first), *map(self.names.label, others)]
        if count > TIES_NAMED:
            named.append(counted(count - TIES_NAMED, "other"))
        who = f"The {plural('configuration', count)} {joined(named)}"
        gain = -math.expm1(-decision.possible_gain)
        if math.isinf(decision.possible_gain):
            why = f"an interval of the {quantity(self.answer.by)} has an open end"
            yield f"{who} may be as good, because {why}."
        elif self.is_time and decision.tie_narrowing <= 1 and gain <= BAND:
            yield f"{who} {'is' if count == 1 else 'are'} about as fast."
        elif self.is_time and gain > _GAIN_MAX:
            yield f"{who} may be as good, or much better."
        elif self.is_time and gain > BAND:
            yield f"{who} may be as good, or up to {percent(gain)} better."
        else:
            yield f"{who} may be as good."

    def _crossed_limits(self) -> Iterator[str]:
        """Yield the limits that chance may have decided for a single configuration."""
        for limit in self.answer.limits:
            if count := int((limit.may_be_met & ~limit.is_surely_met).sum()):
                what = quantity(limit.rule.column)
                where = counted(count, "condition")
                yield f"The interval of the {what} crosses the limit in {where}."

    def _close_calls(self) -> Iterator[str]:
        decision = self.decision
        if decision.lucky:
            interval = self._interval(decision.lucky)
            text = f"{self.subject.capitalize()} may meet the limit only by chance ({interval})"
            if decision.safe is None:
                yield f"{text}, and no configuration meets it safely."
            else:
                safe = self.names.brief(decision.safe)
                yield f"{text}; {safe} meets it safely{self._cost_of(decision.safe)}."
        if decision.unlucky:
            setting = self.names.brief(decision.unlucky.setting)
            is_better = "" if decision.winner is None else f"is {self._better}, and "
            yield f"The configuration {setting} {is_better}may miss the limit only by chance."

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
    def concern_stalls(self) -> bool:
        """Whether a caveat is due to the uncertainty of the stall metrics."""
        return any(map(is_from_stalls, self.answer.unsettled))
