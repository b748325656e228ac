"""Finds the setting of a system that gives the shortest failover at an accepted price."""

from __future__ import annotations

import math
from bisect import bisect_left
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from itertools import count
from typing import Any

from ..clusters.cluster_data import ClusterData
from ..errors import InputError
from ..notebook import Displayed
from ..scenarios import settings
from ..scenarios.scenario import Scenario
from ..units import MONTH_DAYS
from . import places
from .choices import Choices, settings_of
from .clusters import Cluster
from .decision import Reason, decide
from .expectation import Expectation, Stalling, expect
from .stall_rates import counted_per_day

GOALS = ("failover", "availability")
Progress = Callable[[int, int], None]
"""Is called with how many settings were simulated, and about how many there will be."""

_FEW = 20
"""If a setting has at most so many values, as raft_multiplier does, the one before the recommended
value is shown, to see that it has too many needless elections. Otherwise, half of it is shown."""
_SAME = 0.2
"""Options that differ by a smaller share from the present one are not shown beside it."""
_STEP = 0.15
"""Shares by which a timeout is changed until clients keep their leases."""
_STEPS = 8
"""Settings between the shortest and the longest timeout that are tried for "availability"."""
_SURVIVED_MAX_MS = 100_000


@dataclass(frozen=True)
class Objective:
    """What is wanted.

    goal: "failover" is the shortest failover with at most `needless_per_month` changes of leader
        without a crash; "availability" is the least time without a working leader.
    """

    goal: str = "failover"
    needless_per_month: float = 1.0
    crashes_per_month: float = 1.0
    lost_leases_per_month: float = math.inf
    """Timeouts that cost a client its lease more often are ruled out, unless all do."""

    def __post_init__(self) -> None:
        if self.goal not in GOALS:
            raise InputError(f"{self.goal!r}: must be one of {', '.join(GOALS)}", key="goal")


@dataclass(frozen=True)
class Option:
    """One choice of the settings, and what to expect of it."""

    settings: Mapping[str, int]
    timeout_ms: float
    """The shortest election timeout of a server."""
    expectation: Expectation


@dataclass(frozen=True, repr=False)
class Recommendation(Displayed):
    """The recommended option, the present one, and some others with shorter and longer timeouts.

    present: None if neither the data nor an option tells the present settings.
    reason: why `best` is recommended.
    is_possible: whether any timeout keeps needless elections as rare as was asked.
    is_shortest: whether `best` has the shortest timeout that was considered.
    longest_ms: the longest timeout that was considered.
    """

    objective: Objective
    cluster: Cluster
    varied: tuple[str, ...]
    """The settings that tell the options apart."""
    best: Option
    present: Option | None
    others: tuple[Option, ...]
    reason: Reason
    is_possible: bool
    is_shortest: bool
    longest_ms: float

    def __repr__(self) -> str:
        """One line with the recommended settings and what to expect of them."""
        best = self.best.expectation
        settings = ", ".join(f"{name} {self.best.settings[name]}" for name in self.varied)
        return (
            f"<Recommendation for {self.preset!r}: {settings}, failover {best.failover_ms:.0f} ms, "
            f"{best.needless_per_month:.2g} needless elections a month>"
        )

    @property
    def preset(self) -> str:
        """The system, by the name of its preset."""
        return self.cluster.scenario.system

    @property
    def data(self) -> ClusterData | None:
        """What the logs say; None if there are none."""
        return self.cluster.data

    @property
    def stalls_per_month(self) -> float:
        """How often a leader stalls, for however short a time."""
        return MONTH_DAYS * sum(rate.per_day(0.0) for rate in self.cluster.stalls)

    @property
    def longest_stall_ms(self) -> float:
        """The longest in the logs; infinite if there are no logs."""
        logs = self.cluster.logs
        return max((stall.length_ms for stall in logs.stalls), default=0.0) if logs else math.inf

    @property
    def counted_per_month(self) -> tuple[float, float] | None:
        """95 % interval of the needless elections with `best` if only stalls in the logs count, and
        not a continuation to longer ones; None if there are no logs."""
        if self.cluster.logs is None:
            return None
        # As many stalls are longer than this as cost a leadership.
        rate = self.cluster.stalls[0]
        per_day = self.best.expectation.needless_per_month / MONTH_DAYS
        survived_ms = bisect_left(
            range(_SURVIVED_MAX_MS), True, key=lambda ms: rate.per_day(ms) <= per_day
        )
        low, high = counted_per_day(self.cluster.logs, survived_ms)
        return MONTH_DAYS * low, MONTH_DAYS * high

    @property
    def reached(self) -> bool:
        """Whether `best` keeps needless elections as rare as was asked."""
        expected = self.best.expectation.needless_per_month
        return expected <= self.objective.needless_per_month and self.reason != "unexplained"

    @property
    def is_new(self) -> bool:
        """Whether the best settings are not the present ones, as far as these are known."""
        return self.present is None or self.best.settings != self.present.settings

    @property
    def options(self) -> list[Option]:
        """All of them, each once, from short to long timeouts."""
        shown = (*self.others, *([self.present] if self.present else []), self.best)
        options = {one.timeout_ms: one for one in shown}
        return [options[timeout_ms] for timeout_ms in sorted(options)]

    def rows(self) -> list[dict[str, Any]]:
        """A flat dict for each option, as for a data frame."""
        rows = []
        for one in self.options:
            row = {**one.settings, **vars(one.expectation), "recommended": one == self.best}
            # Newer columns come last, for programs that count those of the CSV.
            row["leaseless_ms_per_month"] = row.pop("leaseless_ms_per_month")
            rows.append(row)
        return rows

    @property
    def text(self) -> dict[str, str]:
        """The recommended settings to paste, as "flags", "environment" or "configuration"; those of
        etcd also for other places that have them."""
        values = self.best.settings
        text = settings.text(self.cluster.scenario.declared_settings, values)
        return text | (places.texts(values) if places.ETCD in values else {})


def recommend(
    cluster: Cluster,
    objective: Objective,
    progress: Progress | None = None,
    shown: Sequence[Mapping[str, int]] = (),
) -> Recommendation:
    """Recommend the setting that decides the election timeout; all others stay as they are.

    shown: settings that are among the options, whatever they cost.

    Raises InputError if the system of the scenario declares no such setting.
    """
    stalls = cluster.stalls
    # Each option has its own events: to read these every time takes longer than to simulate them.
    scenario = cluster.scenario.replace(**{"scenario.event": []})
    choices = Choices(scenario, cluster.shortest_ms, cluster.changes, cluster.knows_present)
    values, present = choices.values, choices.present
    simulated = count(1)

    def report() -> None:
        if progress:
            # The search halves the range of values; then, the options are simulated again.
            done = next(simulated)
            progress(done, max(done, len(values).bit_length() + 6))

    def scenario_of(value: int) -> Scenario:
        return scenario if value == present else choices.scenario(value)

    @cache
    def stalling(value: int) -> Stalling:
        report()
        return Stalling(scenario_of(value), stalls)

    def option(choice: Scenario, stalling: Stalling) -> Option:
        report()
        expectation = expect(choice, stalling, objective.crashes_per_month)
        return Option(settings_of(choice), choice.timeouts.election_ms[0], expectation)

    @cache
    def option_of(value: int) -> Option:
        return option(scenario_of(value), stalling(value))

    accepted = objective.needless_per_month
    reason: Reason = "chosen"
    if objective.goal == "failover":
        value, reason = decide(
            values,
            lambda value: stalling(value).rough_per_month,
            lambda value, most: stalling(value).is_at_most(most),
            present,
            choices.default,
            accepted,
            cluster.evidence,
        )
    else:
        tried = {round((len(values) - 1) * (i / _STEPS) ** 3) for i in range(_STEPS + 1)}
        value = min(
            (values[i] for i in sorted(tried)),
            key=lambda value: option_of(value).expectation.outage_ms_per_month,
        )

    if objective.lost_leases_per_month < math.inf:
        kept = _with_leases(value, values, option_of, objective.lost_leases_per_month)
        if kept != value:
            value, reason = kept, "leases" if kept < value else "longer for leases"

    is_one_of_few = len(values) <= _FEW
    near = (value - values.step, value + values.step) if is_one_of_few else (value / 2,)
    same = 0.0 if is_one_of_few else _SAME
    others = {
        choices.nearest(wanted)
        for wanted in (*near, 2 * value, 4 * value)
        if values[0] <= wanted <= values[-1]
        and not math.isclose(wanted, present or math.inf, rel_tol=same)
    }
    others.discard(value)
    extra = [scenario.replace(**values) for values in shown]
    return Recommendation(
        objective=objective,
        cluster=cluster,
        varied=choices.varied,
        best=option_of(value),
        present=None if present is None else option_of(present),
        others=(
            *map(option_of, sorted(others)),
            *(option(choice, Stalling(choice, stalls)) for choice in extra),
        ),
        reason=reason,
        is_possible=stalling(values[-1]).is_at_most(accepted),
        is_shortest=value == values[0],
        longest_ms=choices.scenario(values[-1]).timeouts.election_ms[0],
    )


def _with_leases(
    value: int, values: range, option_of: Callable[[int], Option], accepted: float
) -> int:
    """Return about the nearest timeout to `value` that costs a client its lease as rarely as is
    accepted, a shorter one if possible; `value` itself if none does."""
    for direction, end in ((-1, values[0]), (1, values[-1])):
        other = value
        while (option_of(other).expectation.lost_leases_per_month or 0.0) > accepted:
            left = direction * (end - other)
            if left <= 0:
                break
            other += direction * min(left, max(1, round(_STEP * other / values.step)) * values.step)
        else:
            return other
    return value
