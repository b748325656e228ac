"""`raftfast.compare`: compares scenarios, runs or points of a sweep with a reference."""

from __future__ import annotations

import os
import warnings
from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING, Any, Literal

import numpy as np
from numpy.typing import NDArray

from .._util.aliases import FilePath, Progress
from .._util.error_messages import hint
from .._util.interrupts import interruptible
from ..errors import InputError, Interrupted, Notice
from ..runs.result import Result, check_memory, run
from ..scenarios.scenario import Scenario
from ..statistics.differences import ALPHA
from . import metrics as known
from .measured import Elections, compare_benchmarks, sample_of
from .metric_rows import BAND, Trials, find
from .result import DECIDED, Compared, Side, Unjudged, check_options, check_stops, judged

if TYPE_CHECKING:
    from ..sweeps.results import SweepResult
    from ..tuning.stall_rates import Stalls

MeasuredTimes = NDArray[np.float64] | list[float] | tuple[float, ...]
MAX_TRIALS = 1_000_000
"""The most trials per side of a comparison that runs until it is decided, by default."""
_TRIAL_BYTES = 190
"""Measured for each of two scenarios, which are compared trial by trial."""


def compare(
    *sides: Scenario | FilePath | dict[str, Any] | Result | SweepResult | MeasuredTimes,
    names: Sequence[str] = (),
    reference: str | None = None,
    trials: int | None = None,
    seed: int | None = None,
    jobs: int | None = None,
    band: float = BAND,
    correction: Literal["holm", "bh", "none"] = "holm",
    metrics: Sequence[str] = (),
    until: str | None = None,
    max_trials: int | None = None,
    by: str | None = None,
    stalls: Stalls | Literal["own"] | None = None,
    progress: Progress | None = None,
) -> Compared:
    """Compare scenarios, results or measured times with a reference, metric by metric.

    With equal seeds, trial k uses the same random numbers on all sides, and trials are compared in
    pairs. A result with too few trials is extended.

    Args:
        *sides: Scenarios as for `run`, or results of `run`. They can also be arrays of measured
            times in ms, with inf for an election without a leader; only `names`, `reference` and
            `band` apply to those. Or give one `SweepResult`, together with `by`.
        names: The names of the sides. By default, their presets, files or strategies name them.
        reference: The name of the side with which the others are compared; by default the first.
        trials: The number of trials for each side; by default the reference's own.
        seed: The random seed for scenarios; by default the reference's own.
        jobs: The number of workers, by default one for each core.
        band: A difference within this share of the reference counts as none; 0.01 is 1 %.
        correction: How p is corrected over all metrics of all sides: "holm", "bh" or "none".
        metrics: The metrics to compare, such as "election_ms.p99", "messages" or "rate"; by default
            all of them.
        until: "decided" doubles the trials until no shown verdict is undecided. The 5 % of false
            alarms are divided among the planned rounds, so the result holds wherever it ends.
        max_trials: The most trials that `until` may run for each side; by default a million.
        by: A key of the sweep. The points that differ only in this key are compared.
        stalls: The number of leader stalls a day and their range of lengths in ms, such as
            (1, (200, 2000)), or "own" for each scenario's stalls. The result then has `prices`.
        progress: Is called now and then with the numbers of finished and of all trials.

    Returns:
        The difference in each metric, with its interval, its p-value and a verdict.

    Raises:
        InputError: There are fewer than two sides, two have the same name, their stop rules cannot
            be compared, or an argument is invalid.
        ComparisonInterrupted: Ctrl-C was pressed. The exception has the last finished round.

    Example:
        >>> compare("etcd-3.4", "etcd-3.5", metrics=["election_ms.p99"]).rows()[0]["verdict"]
        'lower'
    """
    check_options(band, correction, until)
    if band >= 1:
        warnings.warn(f"a band of {band:g} is {100 * band:g} % of the reference", Notice, 2)
    metrics = [metrics] if isinstance(metrics, str) else metrics
    if times := [side for side in sides if isinstance(side, np.ndarray | list | tuple)]:
        if len(times) < len(sides):
            raise InputError("measured times can only be compared with each other", key="compare")
        labels = _labels([f"times {i}" for i in range(1, len(times) + 1)], names)
        reference = labels[_reference_index(labels, reference)]
        samples = {
            name: Elections(sample_of(sample, name, "compare"))
            for name, sample in zip(labels, times, strict=True)
        }
        return compare_benchmarks([samples], [reference], band)[0]
    loaded: list[Any] = [
        Scenario.of(x) if isinstance(x, str | os.PathLike | dict) else x for x in sides
    ]
    simulated = [side for side in loaded if isinstance(side, Scenario | Result)]
    if len(simulated) < len(loaded) or by is not None:
        from .sweep_points import compare_points

        if len(loaded) != 1 or by is None or isinstance(loaded[0], Scenario | Result):
            raise InputError("needs the results of exactly one sweep", key="by")
        if names or (trials, seed, jobs, until, max_trials, stalls) != (None,) * 6:
            options = "trials, seed, jobs, until, max_trials, stalls or names"
            raise InputError(f"cannot be combined with {options}", key="by")
        return compare_points(
            loaded[0], by, reference=reference, band=band, correction=correction,
            metrics=metrics, progress=progress,
        )  # fmt: skip
    own = [
        os.fspath(side) if isinstance(side, str | os.PathLike) else _scenario(run).name
        for side, run in zip(sides, simulated, strict=True)
    ]
    if len({*own}) < len(own):
        own = [_scenario(side).strategy or name for side, name in zip(simulated, own, strict=True)]
    labels = _labels(own, names)
    first = _reference_index(labels, reference)
    simulated.insert(0, simulated.pop(first))
    labels.insert(0, labels.pop(first))
    check_stops(labels, [_scenario(side) for side in simulated])
    begin = _scenario(simulated[0]).replace(**{} if trials is None else {"trials": trials}).trials
    most = max(MAX_TRIALS, begin) if max_trials is None else max_trials
    sizes = looks(begin, most) if until == DECIDED else [begin]
    check_memory(sizes[-1], len(simulated), _TRIAL_BYTES)
    seed = _scenario(simulated[0]).seed if seed is None else seed
    runs = _Runs(labels, simulated, seed, jobs, progress or (lambda done, total: None))
    compared = _run_looks(runs, sizes, band, correction, metrics)
    return compared if stalls is None else with_prices(compared, stalls, jobs)


def with_prices(
    compared: Compared,
    stalls: Stalls | Literal["own"],
    jobs: int | None = None,
    progress: Progress | None = None,
) -> Compared:
    """Return a comparison of scenarios with its `prices`; `compare` describes `stalls`.

    progress(done, sides) is called now and then. Raises InputError for a scenario without "own"
    stalls.
    """
    from .prices import prices_of  # imports all that `tune` simulates with

    scenarios = {x.name: x.result.scenario for x in compared.sides if x.result is not None}
    prices = prices_of(scenarios, None if stalls == "own" else stalls, jobs, progress)
    return replace(compared, prices=prices, stalls=stalls)


class ComparisonInterrupted(Interrupted):
    """Ctrl-C after at least one look; `compared` is the result of the last one."""

    def __init__(self, compared: Compared) -> None:
        super().__init__()
        self.compared = compared


def _run_looks(
    runs: _Runs, sizes: Sequence[int], band: float, correction: str, metrics: Sequence[str]
) -> Compared:
    """The comparison at the first of these numbers of trials that settles it, or at the last one.

    Raises InputError if none of the metrics is measured, and Interrupted on Ctrl-C after a look.
    """
    chosen = known.choose(metrics) if metrics else None
    planned = len(sizes)
    first, *others = runs.names
    compare_pair = partial(find, chosen=chosen, alpha=ALPHA / planned)
    compared: Compared | None = None
    results: list[Result] = []
    try:
        for look, size in enumerate(sizes, 1):
            more = runs.extend_to(size)
            base, *rest = map(Trials.of, more)
            comparisons = [interruptible(partial(compare_pair, base, side)) for side in rest]
            named: list[Unjudged] = [(n, {}, x) for n, x in zip(others, comparisons, strict=True)]
            pairs = judged(named, band, correction, planned)
            if not any(pair.rows for pair in pairs):
                raise known.no_metrics_error(metrics)
            tests = sum(comparison.tests for comparison in comparisons)
            settings = (band, correction, tests, look, planned, tuple(metrics))
            compared, results = Compared(first, (), pairs, *settings), more
            if compared.is_settled:
                break
    except KeyboardInterrupt:
        if compared is None:
            raise
        raise ComparisonInterrupted(_with_sides(compared, runs.names, results)) from None
    assert compared is not None
    return _with_sides(compared, runs.names, results)


def _with_sides(compared: Compared, names: Sequence[str], results: Sequence[Result]) -> Compared:
    sides = (
        Side(name, x.trials, x.seed, x.censored, x.violations, x.digest, x)
        for name, x in zip(names, results, strict=True)
    )
    return replace(compared, sides=tuple(sides))


def looks(trials: int, most: int) -> list[int]:
    """The numbers of trials of each look: doubled each time, up to `most`.

    They must be fixed in advance, as the correction of p depends on how many there are.
    """
    if most < trials:
        problem = f"{most}: must be at least {trials:,}, the trials of the first look"
        raise InputError(problem, key="max_trials")
    sizes = [trials]
    while 2 * sizes[-1] < most:
        sizes.append(2 * sizes[-1])
    return sizes if sizes[-1] == most else [*sizes, most]


@dataclass
class _Runs:
    """The runs of all sides, which are extended together."""

    names: list[str]
    sides: list[Scenario | Result]
    seed: int
    jobs: int | None
    report: Progress

    def extend_to(self, size: int) -> list[Result]:
        """The results with at least this many trials each."""
        done = sum(side.trials for side in self.sides if isinstance(side, Result))
        total = sum(max(size, _scenario(side).trials) if isinstance(side, Result) else size
                    for side in self.sides)  # fmt: skip

        def report(more: int, _: int) -> None:
            self.report(done + more, total)

        grown: list[Result] = []
        for i, side in enumerate(self.sides):
            if isinstance(side, Scenario):
                grown.append(run(side, size, self.seed, self.jobs, report))
                done += size
            elif size > side.trials:
                grown.append(side.extended(size, self.jobs, report))
                done += size - side.trials
            else:
                grown.append(side)
            self.sides[i] = grown[i]
            self.report(done, total)
        return grown


def _scenario(side: Scenario | Result) -> Scenario:
    return side.scenario if isinstance(side, Result) else side


def _labels(own: Sequence[str], names: Sequence[str]) -> list[str]:
    """Return labels for the sides: `names` if given, otherwise their own names if distinct."""
    if len(own) < 2:
        raise InputError(f"needs at least two sides, not {len(own)}", key="compare")
    labels = [*names] or [*own]
    if not names and (len({*labels}) < len(labels) or not all(labels)):
        labels = [f"side {i}" for i in range(1, len(own) + 1)]
    if len(labels) != len(own):
        raise InputError(f"{len(labels)} names for {len(own)} sides", key="names")
    for name in labels:
        if labels.count(name) > 1:
            raise InputError(f"{name} is given twice", key="compare")
    return labels


def _reference_index(labels: Sequence[str], reference: str | None) -> int:
    if reference is None:
        return 0
    if reference not in labels:
        problem = f"not among the sides; {hint(reference, labels)} they are {', '.join(labels)}"
        raise InputError(f"{reference}: {problem}", key="reference")
    return labels.index(reference)
