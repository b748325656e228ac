"""`raftfast.compare`: compares scenarios, runs or points of a sweep with a reference.

With `by`, the sides are the points of a sweep. Otherwise, `Inputs.kind` selects the comparison.
Scenarios are compared in one or more rounds of trials, called *looks*, and then in a running
cluster if that is requested or needed. Each trial starts a new cluster, whereas a *running cluster*
goes through many faults in turn. Its *price* is its failover time and its needless elections.
"""

from __future__ import annotations

import os
import warnings
from collections.abc import Callable, Mapping, Sequence
from contextlib import nullcontext
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, Literal, NamedTuple

import numpy as np
from numpy.typing import NDArray

from raftfast._util import cores
from raftfast._util.arguments import (
    is_command,
    naming_arguments,
    reject_unused,
    spelled,
    warn_unused,
)
from raftfast._util.command_lines import quoted
from raftfast._util.error_messages import hint, reject_arguments
from raftfast._util.interrupts import run_interruptibly
from raftfast._util.type_aliases import FilePath, Progress
from raftfast.callbacks import Strategy
from raftfast.comparisons import metrics as metric_names
from raftfast.comparisons.conditions import (
    Variants,
    joined_conditions,
    references,
    split_by_condition,
)
from raftfast.comparisons.failovers import Failovers
from raftfast.comparisons.inputs import ONE_SWEEP, ComparisonKind, Inputs, to_scenario
from raftfast.comparisons.measurements.best_fit import Fitter
from raftfast.comparisons.measurements.files import compare_files, is_times_file, with_folders
from raftfast.comparisons.metric_rows import DEFAULT_BAND, find
from raftfast.comparisons.pairs import Unjudged, judge_sides
from raftfast.comparisons.result import (
    DECIDED,
    Compared,
    ComparisonInterrupted,
    Side,
    check_options,
    check_stops,
)
from raftfast.comparisons.sides import Trials
from raftfast.comparisons.simulations.sweep_points import compare_points
from raftfast.comparisons.simulations.variants import full_reference
from raftfast.errors import InputError, Notice
from raftfast.runs.api import run
from raftfast.runs.capacity import check_memory
from raftfast.runs.inapplicable_metrics import warn_of_inapplicable_metrics
from raftfast.runs.long_run.faults import Faults
from raftfast.runs.long_run.own_faults import choose_faults, require_own_stalls
from raftfast.runs.long_run.stalls import Stalls
from raftfast.runs.problem_rules import Subject
from raftfast.runs.problems import warn_after_trials
from raftfast.runs.result import Result
from raftfast.scenarios import preset
from raftfast.scenarios.scenario import Scenario
from raftfast.statistics.differences import ALPHA
from raftfast.statistics.metric import full_metric
lazy from raftfast.benchmarks.comparison import compare_benchmark_files
lazy from raftfast.comparisons.running_clusters import with_running_clusters
lazy from raftfast.sweeps.results import SweepResult

MeasuredTimes = NDArray[np.float64] | list[float] | tuple[float, ...]
MAX_TRIALS = 1_000_000
"""The default trial limit per scenario when a comparison runs until it is decided."""
_TRIAL_BYTES = 190
"""The memory per trial and scenario in bytes, as measured in a paired comparison."""
_NEEDS_FIT = "needs a scenario and measured times"


class _Criteria(NamedTuple):
    """How the sides are judged. `requested_band` may be None, as folders have their own default."""

    reference: str | None
    requested_band: float | None
    correction: str
    metrics: Sequence[str]

    @property
    def band(self) -> float:
        return DEFAULT_BAND if self.requested_band is None else self.requested_band


class _Sampling(NamedTuple):
    """Which trials are simulated. None stands for the default."""

    trials: int | None
    seed: int | None
    until: str | None
    max_trials: int | None


class _Request(NamedTuple):
    """How scenarios are compared. `has_names` says that the user has named the sides."""

    criteria: _Criteria
    sampling: _Sampling
    faults: Faults
    jobs: int | None
    has_names: bool


@naming_arguments()
def compare(
    *sides: Scenario
    | FilePath
    | dict[str, Any]
    | Result
    | SweepResult
    | MeasuredTimes
    | Failovers
    | Strategy
    | Callable[..., Any],
    names: Sequence[str] = (),
    reference: str | None = None,
    trials: int | None = None,
    seed: int | None = None,
    jobs: int | None = None,
    band: float | None = None,
    correction: Literal["holm", "bh", "none"] = "holm",
    metrics: Sequence[str] = (),
    until: str | None = None,
    max_trials: int | None = None,
    by: str | None = None,
    stalls: Stalls | Literal["own"] | None = None,
    progress: Progress | None = None,
    crashes_per_month: float | None = None,
    strategies: Sequence[object] = (),
    scenario: str | None = None,
    where: str | Sequence[str] = (),
    measured: FilePath | Sequence[FilePath] = (),
    column: str | None = None,
    unit: str | None = None,
    per: str | None = None,
    failed_if: str | Sequence[str] | None = None,
    delay_ms: float | None = None,
    vary: Mapping[str, Any] | None = None,
    **keys: Any,
) -> Compared:
    """Compare scenarios, strategies or measured times with a reference, metric by metric.

    Each item being compared is called a *side*. If the seeds are equal, trial k uses the same
    random numbers on all sides, and the trials are compared in pairs. If a result has too few
    trials, more trials are simulated.

    Args:
        *sides: Scenarios or strategies in any form that `run` accepts, results of `run`, or
            measured times. Such times are files, results of `measure`, or arrays in ms with inf for
            an election that produced no leader. Scenarios that are passed together with times
            repeat the measured experiment, and serve as the reference. To compare the points of a
            sweep, pass one `SweepResult` or results file together with `by`. A folder with one file
            for each run of a benchmark tool is a side, too. If only one file from such a tool is
            passed, its benchmarks are the sides.
        names: The names of the sides. By default, each side is named after its preset, file or
            strategy.
        reference: The name of the side that the others are compared with. The default is the first
            side.
        trials: The number of trials for each side. The default is the reference's trial count.
        seed: The random seed for the scenarios. The default is the reference's seed.
        jobs: The number of workers. The default is one for each core, or one worker with `by`.
        band: The largest difference that counts as no difference, as a fraction of the reference's
            value. For example, 0.01 means 1 %. The default is 0.01. For folders, it is 0.15, or
            more if a side has only a single value.
        correction: The method that corrects the p-values for multiple comparisons, over all metrics
            and sides: "holm", "bh" (Benjamini-Hochberg) or "none". For measured times, the metrics
            that can decide the overall verdict, such as the median, are corrected as a separate
            family.
        metrics: The metrics to compare, such as "election_ms.p99", "messages" or "rate". The
            default is all standard metrics.
        until: If set to "decided", the number of trials is doubled until no displayed verdict is
            undecided. The 5 % chance of a false alarm is divided among the planned rounds, so the
            result is valid whichever round is the last.
        max_trials: The maximum number of trials per side when `until` is set. The default is a
            million.
        by: A key of the sweep. Points that differ only in this key are compared with each other.
        stalls: The number of leader stalls per day and their lengths in ms, such as
            (1, (200, 2000)) or (1, {"lognormal": [400, 0.8]}), or "own" to use each scenario's own
            stalls. (0, 0) means no stalls. The result includes `prices` if `stalls` is given, and
            by default if the sides begin with a crash and have repeated events, slow writes,
            memory, or loss or latency spikes that may depose the leader.
        progress: A function that is called periodically with the number of finished trials and the
            total number of trials. While the cause of a poor fit is being sought, it counts search
            steps instead.
        crashes_per_month: The number of leader crashes per month, for `prices`. The default is the
            rate of each scenario's repeated crashes, or 1.
        strategies: More strategies, or "all". Several strategies are compared within each
            scenario, and within each value of a condition in `vary`. A single strategy is compared
            with a single scenario, or applied to each of several.
        scenario: A built-in scenario for all sides, such as "leader-crash". Its time unit is
            the longest election timeout among the sides.
        where: Filters that select the points of a sweep, as for `SweepResult.ranked`.
        measured: More files of measured times, such as pipes, which are not recognised as sides.
        column: The column, sheet, benchmark or group that holds the times in measured files.
        unit: The unit of measured times if their files do not specify one, such as "us".
        per: The columns by which to group the rows of measured files, or "none" to pool them. The
            groups of a single file are compared with each other.
        failed_if: The criteria that mark failed elections in measured files, as for `check`.
        delay_ms: A constant to add to simulated times before comparing them with measured times.
        vary: The values to compare for each key, as for `sweep`. Each combination is a side.
        **keys: Keys to change in every scenario, as for `run`.

    Returns:
        The difference in each metric, with its confidence interval, its p-value and a verdict.

    Raises:
        InputError: There are fewer than two sides, two sides have the same name, the sides have
            incompatible stop rules, or an argument is invalid.
        ComparisonInterrupted: Ctrl-C was pressed. The exception holds the result of the last
            finished round.

    Example:
        >>> compare("etcd-3.4", "etcd-3.5", metrics=["election_ms.p99"]).rows()[0]["verdict"]
        'lower'
    """
    check_options(DEFAULT_BAND if band is None else band, correction, until)
    # A Python caller may have meant per cent, which is the unit of the command's --band.
    if band is not None and band >= 1 and not is_command():
        warnings.warn(f"a band of {band:g} is {100 * band:g} % of the reference", Notice, 3)
    requested_metrics = [name for text in metrics for name in metric_names.split(text)]
    criteria = _Criteria(reference, band, correction, requested_metrics)
    sampling = _Sampling(trials, seed, until, max_trials)
    file_options = {"column": column, "unit": unit, "per": per, "failed_if": failed_if}

    if by is not None:  # The sides are the points of a sweep, so the file determines their trials.
        check_by(
            sides,
            by,
            names=names or None,
            **sampling._asdict(),
            stalls=stalls,
            crashes_per_month=crashes_per_month,
            strategies=strategies,
            scenario=scenario,
            measured=measured,
            **file_options,
            delay_ms=delay_ms,
            vary=vary,
            **keys,
        )
        return _compare_sweep(sides[0], by, where, criteria, jobs, progress)

    reject_unused("needs --by and the results file of a sweep", where=where)
    inputs = Inputs(
        sides=with_folders(sides),  # This keeps a folder of runs from being read as a preset.
        measured=measured,
        strategies=strategies,
        builtin=scenario,
        vary=vary or {},
        names=names,
        keys=keys,
    )
    if not inputs.paths:
        reject_unused("needs files of measured times", **file_options)
    progress = progress or _ignore_progress
    match inputs.kind:
        case ComparisonKind.FIT:
            scenarios = inputs.scenarios(trials, seed)
            problem = "cannot be combined with measured times and a scenario"
            reject_unused(problem, reference=reference, until=until, stalls=stalls)
            warn_unused(problem, crashes_per_month=crashes_per_month)
            custom_correction = None if correction == "holm" else correction
            warn_unused(problem, max_trials=max_trials, correction=custom_correction)
            if is_command():  # The report of a fit has no verdicts.
                custom_band = None if band == DEFAULT_BAND else band
                reject_unused(problem, metrics=criteria.metrics, band=custom_band)
            inputs.read(column, unit, per, failed_if)
            fitter = Fitter(scenarios, delay_ms or 0.0, jobs, progress)
            times_by_name = inputs.single_times()
            return fitter.compare(times_by_name, criteria.band, criteria.metrics)

        case ComparisonKind.TIMES:
            reject_arguments(_NEEDS_FIT, delay_ms=delay_ms)
            reject_arguments("needs a preset in addition to the measured times", scenario=scenario)
            problem = "cannot be combined with files of measured times"
            warn_unused(problem, **sampling._asdict(), stalls=stalls, jobs=jobs)
            warn_unused(problem, crashes_per_month=crashes_per_month)
            inputs.read(column, unit, per, failed_if)
            return _compare_times(inputs, criteria)

        case ComparisonKind.SCENARIOS:
            reject_arguments(_NEEDS_FIT, delay_ms=delay_ms)
            if until is None:
                warn_unused("needs --until decided", max_trials=max_trials)
            # Report a mistake now, rather than after all the trials.
            faults = Faults.given(stalls, crashes_per_month)
            require_own_stalls(map(to_scenario, inputs.simulated.values()), faults)
            request = _Request(criteria, sampling, faults, jobs, bool(names))
            return _compare_variants(inputs, request, progress)


def _ignore_progress(done: int, total: int) -> None:
    pass


def _planned_sizes(reference: Scenario, sampling: _Sampling) -> list[int]:
    """Return the number of trials per side in each round."""
    keys: dict[str, Any] = {} if sampling.trials is None else {"trials": sampling.trials}
    first_size = reference.replace(**keys).trials  # `replace` also validates the number.
    if sampling.until != DECIDED:
        return [first_size]
    if sampling.max_trials is None:
        return looks(first_size, max(MAX_TRIALS, first_size))
    return looks(first_size, sampling.max_trials)


def check_by(sides: Sequence[object], by: str, **others: object) -> None:
    """Raise InputError unless there is one sweep, and none of the other arguments was given."""
    if any(map(is_times_file, sides)):
        remedy = f"to group measured times, use --per {quoted(by)}"
        raise InputError(f"needs the results file of a sweep; {remedy}", key="--by")
    if len(sides) != 1:
        in_shell = "takes the results file of one sweep, such as results.db"
        problem = spelled(ONE_SWEEP, in_command=in_shell)
        raise InputError(f"{problem}; to choose metrics, use --metrics", key="--by")
    reject_unused("cannot be combined with --by", **others)


def _compare_sweep(
    sweep: object,
    by: str,
    where: str | Sequence[str],
    criteria: _Criteria,
    jobs: int | None,
    progress: Progress | None,
) -> Compared:
    workers = 1 if jobs is None else cores.workers(jobs)
    if not isinstance(sweep, SweepResult | str | os.PathLike):
        raise InputError(f"{ONE_SWEEP}; to group measured times, use per", key="by")
    # A result that the caller has opened must stay open.
    opened = nullcontext(sweep) if isinstance(sweep, SweepResult) else SweepResult.open(sweep)
    with opened as result:
        return compare_points(
            result,
            by,
            reference=criteria.reference,
            band=criteria.band,
            correction=criteria.correction,
            metrics=criteria.metrics,
            progress=progress,
            where=where,
            jobs=workers,
        )


def _compare_times(inputs: Inputs, criteria: _Criteria) -> Compared:
    times_by_side = inputs.series_by_side()
    reference = _find_reference(list(times_by_side), criteria.reference)
    band = criteria.requested_band
    arguments = times_by_side, reference, band, criteria.metrics, criteria.correction
    if any(times.method.tool for side in times_by_side.values() for times in side.values()):
        return compare_benchmark_files(*arguments)
    return compare_files(*arguments)


def _compare_variants(inputs: Inputs, request: _Request, progress: Progress) -> Compared:
    """Compare all scenarios with each other, or the strategies within each condition."""
    reference = _find_reference(list(inputs.simulated), request.criteria.reference)
    variants = dict(zip(inputs.simulated, inputs.variants, strict=True))
    groups = split_by_condition(variants)
    if not groups:
        return _compare_group(inputs, variants, reference, request, progress)
    finished: dict[str, Compared] = {}
    try:
        for condition, name in references(groups, reference).items():
            finished[condition] = _compare_group(inputs, groups[condition], name, request, progress)
    except KeyboardInterrupt as interrupt:
        if isinstance(interrupt, ComparisonInterrupted):
            finished[condition] = interrupt.compared
        if not finished:
            raise
        raise ComparisonInterrupted(joined_conditions(finished)) from None
    return joined_conditions(finished)


def _compare_group(
    inputs: Inputs, variants: Variants, reference: str, request: _Request, progress: Progress
) -> Compared:
    def labelled(compared: Compared) -> Compared:
        if request.has_names:
            return compared
        labels = {name: variant.label for name, variant in variants.items() if variant.label}
        return replace(compared, varied=variants[reference].varied, labels=labels)

    sides = {name: inputs.simulated[name] for name in (reference, *variants)}
    try:
        compared = _compare_scenarios(sides, request, progress)
        return labelled(_with_clusters(compared, request, progress))
    except ComparisonInterrupted as interrupt:
        raise ComparisonInterrupted(labelled(interrupt.compared)) from None


def _compare_scenarios(
    sides: Mapping[str, Scenario | Result], request: _Request, progress: Progress
) -> Compared:
    """The first side is the reference."""
    criteria, sampling, jobs = request.criteria, request.sampling, request.jobs
    scenarios = [to_scenario(side) for side in sides.values()]
    check_stops(list(sides), scenarios)
    reference = scenarios[0]
    sizes = _planned_sizes(reference, sampling)
    check_memory(sizes[-1], len(sides), _TRIAL_BYTES)
    seed = reference.seed if sampling.seed is None else sampling.seed
    runs = _Runs(
        names=list(sides), sides=list(sides.values()), seed=seed, jobs=jobs, report=progress
    )
    compared = _run_looks(runs, sizes, criteria, reference.stop.main_time)
    warn_of_inapplicable_metrics(compared.asked, [to_scenario(side) for side in runs.sides])
    warn_after_trials(
        {side.name: Subject.of_run(side.result) for side in compared.sides if side.result}
    )
    return replace(compared, until=sampling.until)


def _with_clusters(compared: Compared, request: _Request, progress: Progress) -> Compared:
    """Add the results of running clusters, if they are requested or needed."""
    scenarios = {
        side.name: side.result.scenario.replace(seed=side.result.seed)
        for side in compared.sides
        if side.result
    }
    faults = choose_faults(scenarios.values(), request.faults)
    if faults is None:
        return compared
    return with_running_clusters(compared, scenarios, faults, request.jobs, progress)


def _run_looks(runs: _Runs, sizes: Sequence[int], criteria: _Criteria, main_time: str) -> Compared:
    """Compare the sides at each trial count in `sizes`, until more trials would decide nothing."""
    metrics = [full_metric(name, main_time) for name in criteria.metrics]
    chosen = metric_names.select_metrics(metrics) if metrics else None
    planned_looks = len(sizes)
    find_differences = partial(find, chosen=chosen, alpha=ALPHA / planned_looks)
    reference_name, *other_names = runs.names

    def judge_look(look: int, results: Sequence[Result]) -> Compared:
        reference, *others = map(Trials.of, results)
        unjudged: list[Unjudged] = []
        tests = 0
        for name, other in zip(other_names, others, strict=True):
            differences = run_interruptibly(partial(find_differences, reference, other))
            shared_keys: dict[str, Any] = {}  # The sides form one group, which needs no keys.
            unjudged.append((name, shared_keys, differences))
            tests += differences.tests
        pairs = judge_sides(unjudged, criteria.band, criteria.correction, planned_looks)
        if not any(pair.rows for pair in pairs):
            raise metric_names.no_metrics_error(metrics)
        return Compared(
            reference=reference_name,
            sides=(),  # They are added after the last look.
            pairs=pairs,
            band=criteria.band,
            correction=criteria.correction,
            tests=tests,
            look=look,
            looks=planned_looks,
            asked=tuple(metrics),
            main_time=main_time,
        )

    # These describe the last finished look, which Ctrl-C keeps.
    compared: Compared | None = None
    compared_results: list[Result] = []
    try:
        for look, size in enumerate(sizes, 1):
            results = runs.extend_to(size)
            compared = judge_look(look, results)
            compared_results = results
            if compared.is_settled:
                break
    except KeyboardInterrupt:
        if compared is None:
            raise
        sides = tuple(map(Side.of, runs.names, compared_results))
        raise ComparisonInterrupted(replace(compared, sides=sides)) from None
    assert compared is not None
    return replace(compared, sides=tuple(map(Side.of, runs.names, compared_results)))


def looks(trials: int, max_trials: int) -> list[int]:
    """Return the number of trials for each round, doubling from `trials` up to `max_trials`.

    The rounds must be planned in advance, because the correction of the p-values depends on the
    number of rounds.
    """
    if max_trials < trials:
        problem = (
            f"{max_trials}: must be at least {trials:,}, the number of trials in the first round"
        )
        reject_unused(problem, max_trials=max_trials)
    sizes = [trials]
    while 2 * sizes[-1] < max_trials:
        sizes.append(2 * sizes[-1])
    if sizes[-1] != max_trials:
        sizes.append(max_trials)
    return sizes


@dataclass
class _Runs:
    """A side is a scenario until it has run."""

    names: list[str]
    sides: list[Scenario | Result]
    seed: int
    jobs: int | None
    report: Progress

    def extend_to(self, size: int) -> list[Result]:
        """Extend every side to at least `size` trials, and return the results."""
        done = sum(side.trials for side in self.sides if isinstance(side, Result))
        total = sum(
            max(size, to_scenario(side).trials) if isinstance(side, Result) else size
            for side in self.sides
        )

        def report(new_trials: int, _: int) -> None:
            self.report(done + new_trials, total)

        results: list[Result] = []
        for i, side in enumerate(self.sides):
            if isinstance(side, Scenario):
                result = run(side, size, self.seed, self.jobs, report)
                done += size
            elif size > side.trials:
                result = side.extended(size, self.jobs, report)
                done += size - side.trials
            else:
                result = side
            self.sides[i] = result
            results.append(result)
            self.report(done, total)
        return results


def _find_reference(names: Sequence[str], reference: str | None) -> str:
    if len(names) < 2:
        raise InputError(f"needs at least two sides, not {len(names)}", key="compare")
    if reference is None:
        return names[0]
    if isinstance(reference, str):  # A Python caller may pass the value of a group as a number.
        reference = full_reference(reference, names)
    if reference not in names:
        # The value alone selects a side with a name such as "version=3.5".
        with_value = [name for name in names if name.partition("=")[2] == str(reference)]
        reference = with_value[0] if len(with_value) == 1 else preset.full_name(reference)
    for name in names:
        if name == reference:
            return name
    listed = ", ".join(repr(name) if "," in name else name for name in names)
    problem = f"not among the sides; {hint(reference, names)} they are {listed}"
    raise InputError(f"{reference}: {problem}", key="reference")
