"""Finds the setting of a system that gives the shortest failover at an accepted price."""

from __future__ import annotations

import math
from bisect import bisect_left
from collections.abc import Mapping
from dataclasses import dataclass, replace
from itertools import count
from typing import Any

from .._util.aliases import Progress
from .._util.displayed import Displayed
from .._util.toml import inline
from .._util.units import MONTH_DAYS
from ..clusters.cluster_data import ClusterData
from ..errors import InputError
from ..scenarios import settings
from ..scenarios.scenario import Scenario
from . import places
from .choices import ELECTION, Bound, Choices, Profiles
from .decision import Decision, Reason, decide
from .expectation import Expectation, Stalling, expect
from .findings import Finding
from .inputs import TunedCluster
from .stall_rates import counted_per_day

GOALS = ("failover", "availability")

_FEW = 20
"""If a setting has at most this many values, as raft_multiplier does, the table shows the value
below the recommended one. Otherwise it shows half of the recommended value."""
_SAME = 0.2
"""An option that differs from the current one by less than this share is left out of the table."""
_STEP = 0.15
"""Shares by which a timeout is changed until clients keep their leases."""
_STEPS = 8
"""Settings between the shortest and the longest timeout that are tried for "availability"."""
_SURVIVED_MAX_MS = 100_000
_KUBERNETES_LOST_PER_MONTH = 1 / 12
_KUBERNETES_MARGIN = 1.2
"""Unless the user sets a limit, a longer timeout may cost Kubernetes one more lease a year than the
current one, plus this margin for chance."""


@dataclass(frozen=True)
class Objective:
    """The goal and the limits for a recommendation.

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
        for name in ("needless_per_month", "crashes_per_month", "lost_leases_per_month"):
            if not getattr(self, name) >= 0:
                raise InputError(f"value {getattr(self, name)}: must be 0 or more", key=name)


@dataclass(frozen=True)
class Option:
    """One choice of the settings, and what to expect of it."""

    settings: Mapping[str, Any]
    timeout_ms: float
    """The shortest election timeout of a server."""
    expectation: Expectation


@dataclass(frozen=True, repr=False)
class Recommendation(Displayed):
    """The recommended option, the current one, and some others with shorter and longer timeouts.

    varied: the settings that tell the options apart. The last one decides the election timeout.
    current: the settings that the cluster has, or is assumed to have (see `present`).
    decision: why `best` is recommended.
    wanted: the option that would be recommended if leases did not matter, if that is another one.
    lowest, highest: the bounds of the search.

    Example:
        >>> tune(demo=True).reason
        'longer'
    """

    objective: Objective
    cluster: TunedCluster
    varied: tuple[str, ...]
    best: Option
    current: Option
    others: tuple[Option, ...]
    decision: Decision
    wanted: Option | None
    lowest: Bound
    highest: Bound
    is_possible: bool
    """Whether any timeout keeps needless elections as rare as was asked."""

    def __repr__(self) -> str:
        """One line with the recommended settings and what to expect of them."""
        best = self.best.expectation
        settings = ", ".join(f"{name} {self.best.settings[name]}" for name in self.varied)
        needless = f", {best.needless_per_month:.2g} needless elections a month" * self.has_rates
        failover = f"failover {best.failover_ms:.0f} ms"
        return f"<Recommendation for {self.preset!r}: {settings}, {failover}{needless}>"

    @property
    def present(self) -> Option | None:
        """The current option if the user or the logs have told it; None if it is assumed."""
        return None if self.cluster.source == "default" else self.current

    @property
    def reason(self) -> Reason:
        """Why `best` is recommended."""
        return self.decision.reason

    @property
    def findings(self) -> tuple[Finding, ...]:
        """The causes of needless elections that the data show."""
        return self.cluster.findings

    @property
    def has_rates(self) -> bool:
        """Whether the data tell how often leaders stall. Only then do options have rates."""
        return self.cluster.evidence.tells_rate(self.objective.needless_per_month)

    @property
    def is_shortest(self) -> bool:
        """Whether `best` has the shortest timeout that was considered."""
        return self.best.timeout_ms <= self.lowest.timeout_ms

    @property
    def longest_ms(self) -> float:
        """The longest timeout that was considered."""
        return self.highest.timeout_ms

    @property
    def preset(self) -> str:
        """The system, by the name of its preset."""
        return self.cluster.scenario.system

    @property
    def data(self) -> ClusterData | None:
        """The facts from logs and metrics; None if there are none."""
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
        lengths_ms = range(_SURVIVED_MAX_MS)
        survived_ms = bisect_left(lengths_ms, True, key=lambda ms: rate.per_day(ms) <= per_day)
        low, high = counted_per_day(self.cluster.logs, survived_ms)
        return MONTH_DAYS * low, MONTH_DAYS * high

    @property
    def reached(self) -> bool:
        """Whether `best` keeps needless elections as rare as was asked."""
        is_rare = self.best.expectation.needless_per_month <= self.objective.needless_per_month
        return is_rare and self.has_rates and self.reason != "unexplained"

    @property
    def is_new(self) -> bool:
        """Whether the best settings differ from the current ones."""
        return self.best.settings != self.current.settings

    @property
    def options(self) -> list[Option]:
        """All of them, each once, from short to long timeouts."""
        options = {x.timeout_ms: x for x in (*self.others, self.current, self.best)}
        shown = [options[timeout_ms] for timeout_ms in sorted(options)]
        # Only the heartbeat interval may have changed.
        return shown if self.current in shown else [self.current, *shown]

    def rows(self) -> list[dict[str, Any]]:
        """A flat dict for each option, as for a data frame."""
        rows = []
        for option in self.options:
            row = {**option.settings, **self.expected(option), "recommended": option == self.best}
            # Newer columns come last, for programs that count those of the CSV.
            for name in ("leaseless_ms_per_month", "leaderless"):
                row[name] = row.pop(name)
            rows.append(row)
        return rows

    def expected(self, option: Option) -> dict[str, float | None]:
        """Return the expectation of an option by name; its rates are None without `has_rates`."""
        values = vars(option.expectation).items()
        return {k: x if self.has_rates or not k.endswith("_per_month") else None for k, x in values}

    @property
    def text(self) -> dict[str, str]:
        """The recommended settings to paste, as "flags", "environment" or "configuration"; those of
        etcd also for other places that have them."""
        values = self.best.settings
        if ELECTION in values:
            lines = (f"{key} = {inline(values[key])}" for key in self.varied)
            return {"configuration": "\n".join(lines)}
        text = settings.text(self.cluster.scenario.declared_settings, values)
        return text | (places.texts(values) if places.TIMEOUT in values else {})


class _Search:
    """Simulates the choices of a cluster, each once and only as exactly as needed.

    None stands for the current settings, and a number for the choice with that value.
    """

    def __init__(
        self, cluster: TunedCluster, objective: Objective, progress: Progress | None
    ) -> None:
        self.cluster, self.objective, self._progress = cluster, objective, progress
        # Each option has its own events, and reading these takes longer than simulating them.
        self._scenario = cluster.scenario.replace(**{"scenario.event": []})
        kind = Profiles if cluster.place == "openshift" else Choices
        self._round_trip_ms = cluster.round_trip_ms
        self.choices = kind(self._scenario, self._round_trip_ms)
        self._simulated = count(1)
        self._stallings: dict[int | None, Stalling] = {}
        self._options: dict[int | None, Option] = {}

    def _key(self, value: int | None) -> int | None:
        is_current = value == self.choices.current and not self.choices.must_change
        return None if is_current else value

    def _scenario_of(self, value: int | None) -> Scenario:
        return self._scenario if value is None else self.choices.scenario(value)

    def _report(self) -> None:
        if self._progress:
            # The search halves the range of values; then, the options are simulated again.
            done = next(self._simulated)
            self._progress(done, max(done, len(self.choices.values).bit_length() + 6))

    def stalling(self, value: int | None) -> Stalling:
        """Return the running cluster with a value."""
        if (key := self._key(value)) not in self._stallings:
            self._report()
            scenario, stalls = self._scenario_of(key), self.cluster.stalls
            self._stallings[key] = Stalling(scenario, stalls, round_trip_ms=self._round_trip_ms)
        return self._stallings[key]

    def option(self, value: int | None) -> Option:
        """Return what to expect of a value."""
        if (key := self._key(value)) not in self._options:
            self._report()
            scenario = self._scenario_of(key)
            expectation = expect(scenario, self.stalling(key), self.objective.crashes_per_month)
            timeout_ms = scenario.timeouts.election_ms[0]
            self._options[key] = Option(self.choices.settings_of(scenario), timeout_ms, expectation)
        return self._options[key]

    @property
    def start(self) -> int:
        """The current value; or if that must change, the nearest choice that is not shorter."""
        values, current = self.choices.values, self.choices.current
        if not self.choices.must_change:
            return current
        return values[min(bisect_left(values, current), len(values) - 1)]

    def decision(self) -> Decision:
        """Return the decision for the goal, whatever that costs clients with a lease."""
        values, evidence = self.choices.values, self.cluster.evidence
        accepted = self.objective.needless_per_month
        if self.objective.goal == "availability" and evidence.tells_rate(accepted):
            tried = {round((len(values) - 1) * (i / _STEPS) ** 3) for i in range(_STEPS + 1)}
            options = {values[i]: self.option(values[i]) for i in sorted(tried)}
            best = min(options, key=lambda value: options[value].expectation.outage_ms_per_month)
            return Decision(best, "chosen")
        if self.choices.must_change:
            evidence = replace(evidence, against_shorter="keep")
        decision = decide(
            values,
            lambda value: self.stalling(value).rough_per_month,
            lambda value, most: self.stalling(value).is_at_most(most),
            self.start,
            accepted,
            evidence,
        )
        if self.choices.must_change and decision.value == self.start:
            return Decision(self.start, self.choices.must_change)
        return decision

    def with_leases(self, decision: Decision) -> Decision:
        """Return about the nearest timeout to a decision that loses leases rarely enough.

        That is a shorter one if possible. If none does, the decision stays.
        """
        values, limit = self.choices.values, self.objective.lost_leases_per_month
        if not self.cluster.evidence.tells_rate(self.objective.needless_per_month):
            return decision
        ends = [values[0], values[-1]]
        if limit == math.inf:
            if not self.cluster.is_kubernetes or decision.value <= self.start:
                return decision
            limit = _KUBERNETES_MARGIN * self._lost(self.start) + _KUBERNETES_LOST_PER_MONTH
            ends = [self.start]
        for end in ends:
            value = decision.value
            while self._lost(value) > limit and value != end:
                value = self._towards(value, end)
            if self._lost(value) <= limit:
                reason: Reason = "leases" if value < decision.value else "longer for leases"
                return decision if value == decision.value else Decision(value, reason)
        return decision

    def _lost(self, value: int) -> float:
        return self.option(value).expectation.lost_leases_per_month or 0.0

    def _towards(self, value: int, end: int) -> int:
        """Return a choice that is one step closer to `end`, or `end` itself."""
        between = [x for x in self.choices.values if min(value, end) < x < max(value, end)]
        wanted = value * (1 + math.copysign(_STEP, end - value))
        return min([*between, end], key=lambda choice: abs(choice - wanted))

    def others(self, decision: Decision) -> set[int]:
        """Return the values to show beside the current and the recommended one."""
        choices, value = self.choices, decision.value
        values = choices.values
        if not self.cluster.evidence.tells_rate(self.objective.needless_per_month):
            return set()
        at = bisect_left(values, value)
        is_one_of_few = len(values) <= _FEW
        near = values[max(0, at - 1) : at + 2] if is_one_of_few else [value / 2]
        same = 0.0 if is_one_of_few else _SAME
        others = {
            choices.nearest(wanted)
            for wanted in (*near, 2 * value, 4 * value)
            if values[0] <= wanted <= values[-1]
            and not math.isclose(wanted, choices.current, rel_tol=same)
        }
        # The answer then names the longest timeout, so the table must show what that would give.
        if decision.reason == "stalls" or decision.shortfall == "upper bound":
            others.add(values[-1])
        return others - {value, choices.current}


def recommend(
    cluster: TunedCluster, objective: Objective, progress: Progress | None = None
) -> Recommendation:
    """Recommend the setting that decides the election timeout.

    The heartbeat interval changes only if a round trip is longer, or with a profile of OpenShift.
    """
    search = _Search(cluster, objective, progress)
    choices, unlimited = search.choices, search.decision()
    decision = search.with_leases(unlimited)
    wanted = {unlimited.value} - {decision.value}
    others = sorted((search.others(decision) | wanted) - {choices.current})
    return Recommendation(
        objective=objective,
        cluster=cluster,
        varied=choices.varied,
        best=search.option(decision.value),
        current=search.option(None),
        others=(*map(search.option, others),),
        decision=decision,
        wanted=search.option(unlimited.value) if wanted else None,
        lowest=choices.lowest,
        highest=choices.highest,
        is_possible=search.stalling(choices.values[-1]).is_at_most(objective.needless_per_month),
    )
