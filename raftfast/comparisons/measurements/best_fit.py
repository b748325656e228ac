"""Simulates the experiment behind measured times, and finds the scenario that fits them best."""

import warnings
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import NamedTuple

import numpy as np

from raftfast._util.arguments import add_argument_hint
from raftfast._util.toml import inline
from raftfast._util.type_aliases import Progress
from raftfast.comparisons.elections import Elections, elections
from raftfast.comparisons.pairs import PairwiseResult
from raftfast.comparisons.result import Compared, Side
from raftfast.errors import InputError, Notice
from raftfast.readers.method import Method
from raftfast.readers.times.election_times import ElectionTimes
from raftfast.runs.api import run
from raftfast.runs.capacity import require_samples
from raftfast.runs.result import Result
from raftfast.scenarios.scenario import Scenario
from raftfast.statistics.differences import Difference
from .election_rows import compare_series
from .files import join_groups
from .fit import (
    MeasuredComparison,
    compare_changes,
    compare_measured,
    experiment_keys,
    simulated_ms,
    single_times,
)
from .misfit import FITTED_TIMES_MIN, Explanation, explain

_SIMULATION = "the simulation"
_WRITE_INTERVALS = 2
"""A write is seen up to one interval late, and the client may need as long again."""
_LATENCIES = ("network.latency_ms", "network.matrix_ms", "network.matrix_rtt_ms")


class FittedScenario(NamedTuple):
    name: str
    result: Result
    comparison: MeasuredComparison


@dataclass(frozen=True)
class Fit:
    """The scenarios that were simulated for one set of measured times.

    Attributes:
        fits: The name, the run and the differences of each scenario, with the best fit first.
        explanation: A change that makes the best scenario fit, if it does not fit as it is.
        was_searched: Whether such a change was sought.
        shares: If stalls were measured, this replaces `fits`. It compares the fractions of stalls
            that caused a leader change.
        overrides: The keys that were added to each scenario to repeat the experiment.
        times: The measured times and the times of each scenario, by their names in a plot.
        write_ms: The interval between the measured write attempts, if it can explain why the
            best scenario does not fit. Otherwise 0.
        possible_causes: If several changes fit about equally well, these replace `explanation`.
        has_few_times: Whether the measured times are too few to search for a change.
    """

    path: str
    fits: Sequence[FittedScenario]
    explanation: Explanation | None = None
    was_searched: bool = False
    shares: Sequence[tuple[str, Result, Difference]] = ()
    overrides: Mapping[str, Sequence[str]] = field(default_factory=dict)
    times: Mapping[str, Elections] = field(default_factory=dict, repr=False)
    write_ms: float = 0.0
    possible_causes: Sequence[Explanation] = ()
    has_few_times: bool = False

    @property
    def column(self) -> str:
        """The name of the time that is compared."""
        commits = any(result.scenario.stop.on == "committed" for result in self.results.values())
        return "committed_ms" if commits else "election_ms"

    @property
    def results(self) -> dict[str, Result]:
        return {name: result for name, result, _ in self.fits or self.shares}


@dataclass
class Fitter:
    """Compares scenarios with measured times. Equal experiments share their runs."""

    scenarios: Mapping[str, Scenario]
    delay_ms: float
    jobs: int | None
    progress: Progress
    _results: dict[Scenario, Result] = field(default_factory=dict)

    def compare(
        self, measured: Mapping[str, Elections], band: float, metrics: Sequence[str]
    ) -> Compared:
        if len({times.are_stalls for times in measured.values()}) > 1:
            problem = "only some files have stalls; compare them separately"
            raise InputError(problem, key="--measured")
        initial_fits = [self._fit(path, times) for path, times in measured.items()]
        fits = tuple(self._explained(fit, measured[fit.path]) for fit in initial_fits)
        names = []
        pairs = []
        sides = {}
        for fit in fits:
            times = measured[fit.path]
            for name, result in fit.results.items():
                names.append(name)
                pairs.append({_SIMULATION: self._simulated(result, times.method), fit.path: times})
                sides[name, result.digest] = Side.of(name, result)

        column = fits[0].column
        metrics = [metric.replace(column, "election_ms") for metric in metrics]
        parts = compare_series(pairs, _SIMULATION, band, metrics)
        for part in parts:
            measured_side = part.sides[1]
            sides[measured_side.name, ""] = measured_side
        compared = join_groups("scenario", names, parts)
        renamed = tuple(_renamed(pair, column) for pair in compared.pairs)
        return replace(compared, pairs=renamed, sides=tuple(sides.values()), fits=fits)

    def _simulated(self, result: Result, method: Method) -> Elections:
        changes = result.samples["leader_changes"]
        values = changes if method.stall_ms else simulated_ms(result, method, self.delay_ms)
        return Elections(elections(values), method=method)

    def _fit(self, path: str, measured: Elections) -> Fit:
        times = measured.sample.by_trial
        method = measured.method
        overrides = {
            name: _overrides(name, scenario, method) for name, scenario in self.scenarios.items()
        }
        results = {name: self._run(name, keys, method) for name, keys in overrides.items()}
        plotted = {path: measured}
        for name, result in results.items():
            plotted[f"{name} (simulated)"] = self._simulated(result, method)
        fit = Fit(path, (), overrides=overrides, times=plotted)
        if method.stall_ms:
            fractions = [
                (name, result, compare_changes(times, result)) for name, result in results.items()
            ]
            return replace(fit, shares=fractions)
        fits = []
        for name, result in results.items():
            simulated = simulated_ms(result, method, self.delay_ms)
            limit_ms = result.scenario.stop.limit_ms
            comparison = compare_measured(times, simulated, limit_ms=limit_ms)
            fits.append(FittedScenario(name, result, comparison))
        fits.sort(key=lambda candidate: candidate.comparison.statistic)
        return replace(fit, fits=fits)

    def _explained(self, fit: Fit, measured: Elections) -> Fit:
        """If even the best scenario does not fit, search for a change that makes it fit."""
        if not fit.fits:
            return fit
        method = measured.method
        _, result, best = fit.fits[0]
        median = best.median
        has_medians = median.measured is not None and median.simulated is not None
        if best.is_alike or not has_medians or result.scenario.stop.on == "duration":
            return fit
        if fit.column == "committed_ms" and _is_delayed_by_polling(best, method.write_ms):
            return replace(fit, write_ms=method.write_ms)
        if np.isfinite(measured.sample.by_trial).sum() < FITTED_TIMES_MIN:
            return replace(fit, has_few_times=True)
        explanations = explain(
            measured.sample.by_trial,
            result,
            delay_ms=self.delay_ms,
            is_size_known=method.servers is not None,
            jobs=self.jobs,
            progress=self.progress,
        )
        if len(explanations) == 1:
            return replace(fit, explanation=explanations[0], was_searched=True)
        return replace(fit, possible_causes=explanations, was_searched=True)

    def _run(self, name: str, overrides: Sequence[str], method: Method) -> Result:
        scenario = self.scenarios[name].overridden(overrides)
        if method.fault != "start" and scenario.scenario.kind == "cold-start":
            _note(f"{name} is a cold start; to simulate a failover, add --scenario leader-crash")
        if scenario not in self._results:
            require_samples(scenario.trials, self.jobs)
            done = sum(result.trials for result in self._results.values())
            planned = sum(side.trials for side in self.scenarios.values())
            total = max(done + scenario.trials, planned)
            self.progress(done, total)  # A short run may end before its first report.
            self._results[scenario] = run(
                scenario, jobs=self.jobs, progress=lambda more, _: self.progress(done + more, total)
            )
        return self._results[scenario]


def _is_delayed_by_polling(fit: MeasuredComparison, write_ms: float) -> bool:
    """Return whether the interval between write attempts can explain every quantile's delay."""
    if not write_ms:
        return False
    max_delay_ms = _WRITE_INTERVALS * write_ms
    for quantile in fit.quantiles:
        low_ms, high_ms = quantile.difference_ci95
        is_too_late = (low_ms or 0.0) > max_delay_ms
        is_early = (high_ms or 0.0) < 0
        if is_too_late or is_early:
            return False
    median_delay_ms = fit.median.difference or 0.0
    return 0 < median_delay_ms <= max_delay_ms + write_ms


def _renamed(pair: PairwiseResult, column: str) -> PairwiseResult:
    """Name the rows after the compared time, which `Elections` always calls election_ms."""
    rows = (replace(row, metric=row.metric.replace("election_ms", column)) for row in pair.rows)
    return replace(pair, rows=tuple(rows))


def _overrides(name: str, scenario: Scenario, method: Method) -> list[str]:
    """Return the keys of the experiment that a file describes, except those that the user set."""
    overrides = []
    if method.servers not in (None, scenario.cluster.nodes):
        if scenario.is_given("cluster.nodes"):
            servers = scenario.cluster.nodes
            _note(f"{name} has {servers} servers, but {method.servers} were measured")
        else:
            overrides.append(f"cluster.nodes={method.servers}")
    has_explicit_fault = scenario.is_given("scenario.kind")
    keys = experiment_keys(method, commits=scenario.stop.on == "committed")
    if has_explicit_fault and "scenario.event" in keys:
        problem = f"has a scenario of its own; remove it to simulate the fault {method.fault}"
        raise InputError(f"{name} {problem}", key="--measured")
    if scenario.stop.on == "duration" and "scenario.event" not in keys:
        problem = "needs a scenario that ends with a failover, such as --scenario leader-crash"
        raise InputError(problem, key="--measured")
    if has_explicit_fault or keys.get("scenario.kind") == scenario.scenario.kind:
        keys.pop("scenario.kind", None)
    for key, value in keys.items():
        equivalent_keys = _LATENCIES if key in _LATENCIES else [key]
        explicit_key = next(filter(scenario.is_given, equivalent_keys), "")
        if explicit_key:
            _note(f"{name} sets {explicit_key}, so the measurement's value is not used")
        else:
            overrides.append(f"{key}={inline(value)}")
    return overrides


def nonempty_times(name: str, series: Mapping[str, ElectionTimes]) -> Elections:
    """Return a file's `single_times` without the empty cells, and warn if there were any."""
    times = single_times(name, "--measured", series)
    empty = np.isnan(times)
    if empty.any():
        advice = 'have no time and are left out; write "timeout" if no leader was elected'
        _note(f"{name}: {empty.sum():,} of {times.size:,} elections {advice}")
    first = next(iter(series.values()))
    return Elections(elections(times[~empty]), method=first.method)


def _note(text: str) -> None:
    warnings.warn(add_argument_hint(text), Notice, stacklevel=2)
