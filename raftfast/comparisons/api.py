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
from ..scenarios import preset
from ..scenarios.scenario import Scenario
from ..statistics.differences import ALPHA
from ..statistics.metric import full_metric
from . import metrics as known
from .elections import compare_benchmarks, elections_of
from .failovers import Failovers
from .metric_rows import BAND, Trials, find
from .result import DECIDED, Compared, Side, Unjudged, check_options, check_stops, judged

if TYPE_CHECKING:
    from ..runs.long_run.stalls import Stalls
    from ..sweeps.results import SweepResult

MeasuredTimes = NDArray[np.float64] | list[float] | tuple[float, ...]
_TIMES = (np.ndarray, list, tuple, range, Failovers)
MAX_TRIALS = 1_000_000
"""The default trial limit per scenario when a comparison runs until it is decided."""
_TRIAL_BYTES = 190
"""The memory per trial and scenario in bytes, as measured in a paired comparison."""


def compare(
    *sides: Scenario | FilePath | dict[str, Any] | Result | SweepResult | MeasuredTimes | Failovers,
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
    crashes_per_month: float = 1.0,
) -> Compared:
    """Compare scenarios, results or measured times with a reference, metric by metric.

    Each item being compared is called a *side*. If the seeds are equal, trial k uses the same
    random numbers on all sides, and the trials are compared in pairs. If a result has too few
    trials, more trials are simulated.

    Args:
        *sides: Scenarios in any form that `run` accepts, or results of `run`. Alternatively, pass
            results of `measure`, or arrays of measured times in ms, with inf for an election that
            produced no leader. Results of `run` can stand beside such times. Only `names`,
            `reference`, `band` and `metrics` apply then. To compare the points of a sweep, pass one
            `SweepResult` together with `by`.
        names: The names of the sides. By default, each side is named after its preset, file or
            strategy.
        reference: The name of the side that the others are compared with. The default is the first
            side.
        trials: The number of trials for each side. The default is the reference's trial count.
        seed: The random seed for the scenarios. The default is the reference's seed.
        jobs: The number of workers. The default is one for each core.
        band: The largest difference that counts as no difference, as a fraction of the reference's
            value. For example, 0.01 means 1 %.
        correction: The method that corrects the p-values for multiple comparisons, over all metrics
            and sides: "holm", "bh" (Benjamini-Hochberg) or "none".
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
            stalls. If `stalls` is given, the result includes `prices`.
        progress: A function that is called periodically with the number of finished trials and the
            total number of trials.
        crashes_per_month: The number of leader crashes per month, for `prices`.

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
    check_options(band, correction, until)
    if band >= 1:
        warnings.warn(f"a band of {band:g} is {100 * band:g} % of the reference", Notice, 2)
    metrics = [metrics] if isinstance(metrics, str) else metrics
    sides = tuple(x.to_numpy() if hasattr(x, "to_numpy") else x for x in sides)
    if any(isinstance(side, _TIMES) for side in sides):
        if not all(isinstance(side, (*_TIMES, Result)) for side in sides):
            problem = "measured times can only be compared with each other, or with results of run"
            raise InputError(problem, key="compare")
        times = [_times_of(side) if isinstance(side, Result) else side for side in sides]
        numbered = enumerate(times, 1)
        labels = _labels([getattr(x, "name", f"times {i}") for i, x in numbered], names)
        reference = labels[_reference_index(labels, reference)]
        samples = {
            name: elections_of(sample, name, "compare")
            for name, sample in zip(labels, times, strict=True)
        }
        return compare_benchmarks([samples], [reference], band, metrics)[0]
    loaded: list[Any] = [
        Scenario.of(x) if isinstance(x, str | os.PathLike | dict) else x for x in sides
    ]
    if stalls is not None and stalls != "own":
        from ..runs.long_run.stalls import stall_event

        stall_event(stalls)  # Refuse invalid stalls before the trials, not after them.
    simulated = [side for side in loaded if isinstance(side, Scenario | Result)]
    if len(simulated) < len(loaded) or by is not None:
        from .sweep_points import compare_points

        if len(loaded) != 1 or by is None or isinstance(loaded[0], Scenario | Result):
            raise InputError(
                "pass exactly one sweep result, together with the key to compare by", key="by"
            )
        if names or (trials, seed, jobs, until, max_trials, stalls) != (None,) * 6:
            options = "trials, seed, jobs, until, max_trials, stalls or names"
            raise InputError(f"cannot be combined with {options}", key="by")
        return compare_points(
            loaded[0], by, reference=reference, band=band, correction=correction,
            metrics=metrics, progress=progress,
        )  # fmt: skip
    own = [
        preset.label(os.fspath(side))
        if isinstance(side, str | os.PathLike)
        else _scenario(run).name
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
    return (
        compared if stalls is None else with_prices(compared, stalls, jobs, None, crashes_per_month)
    )


def _times_of(result: Result) -> NDArray[np.float64]:
    return np.nan_to_num(result.samples["election_ms"], nan=np.inf)


def with_prices(
    compared: Compared,
    stalls: Stalls | Literal["own"],
    jobs: int | None = None,
    progress: Progress | None = None,
    crashes_per_month: float = 1.0,
) -> Compared:
    """Return a copy of a scenario comparison with `prices` added. `compare` explains `stalls`.

    `progress(done, sides)` is called periodically. Raises InputError if `stalls` is "own" and a
    scenario has no leader stalls.
    """
    from .prices import prices_of  # Imported late, because most comparisons do not need it.

    scenarios = {x.name: x.result.scenario.replace(seed=x.seed) for x in compared.sides if x.result}
    prices = prices_of(
        scenarios, None if stalls == "own" else stalls, jobs, progress, crashes_per_month
    )
    return replace(compared, prices=prices, stalls=stalls, crashes_per_month=crashes_per_month)


class ComparisonInterrupted(Interrupted):
    """The exception that `compare` raises on Ctrl-C if at least one round of trials has finished.

    Attributes:
        compared: The result of the last finished round.
    """

    def __init__(self, compared: Compared) -> None:
        super().__init__()
        self.compared = compared


def _run_looks(
    runs: _Runs, sizes: Sequence[int], band: float, correction: str, metrics: Sequence[str]
) -> Compared:
    """Compare the sides at each number of trials in `sizes`, and stop once the result is
    settled."""
    metrics = [full_metric(name, _scenario(runs.sides[0]).stop.main_time) for name in metrics]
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
    """Return the number of trials for each round, doubling from `trials` up to `most`.

    The rounds must be planned in advance, because the correction of the p-values depends on the
    number of rounds.
    """
    if most < trials:
        problem = f"{most}: must be at least {trials:,}, the number of trials in the first round"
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
        """Extend every side to at least `size` trials, and return the results."""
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
        raise InputError(
            f"needs {len(own)} names, one for each side, not {len(labels)}", key="names"
        )
    for name in labels:
        if labels.count(name) > 1:
            raise InputError(f"{name} is given twice", key="compare")
    return labels


def _reference_index(labels: Sequence[str], reference: str | None) -> int:
    if reference is None:
        return 0
    reference = reference if reference in labels else preset.full_name(reference)
    if reference not in labels:
        problem = f"not among the sides; {hint(reference, labels)} they are {', '.join(labels)}"
        raise InputError(f"{reference}: {problem}", key="reference")
    return labels.index(reference)
