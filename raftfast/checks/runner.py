"""Runs the scenarios of a checklist and evaluates each against its thresholds and a baseline."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from types import MappingProxyType

import msgspec

from .. import engine as engines
from .._util.aliases import Progress
from .._util.error_messages import show
from ..comparisons.elections import Elections
from ..errors import RunError
from ..runs.result import run
from ..statistics.quantiles import Sample
from . import evaluate
from .baseline import Baseline, Record, Reference, main_name, save
from .checklist import Checklist, ChecklistEntry
from .evaluate import CheckResult, Evaluation, MeasuredEvaluation
from .thresholds import BREACHED, THROUGHPUT, Threshold, interval_factor, part_name
from .throughput import Meter

SPEED_ATTEMPTS = 3
"""The number of consecutive times a throughput threshold must be breached to fail the check."""


@dataclass
class CheckedPart:
    """The results of a check for one scenario or one set of measured elections.

    `results` has an entry for every threshold, and for every changed metric that has no threshold.
    """

    name: str
    results: list[CheckResult]

    @property
    def breaches(self) -> list[CheckResult]:
        """The results for the breached thresholds."""
        return [result for result in self.results if result.status == BREACHED]


@dataclass
class CheckedScenario(CheckedPart):
    """A scenario that has been run and evaluated.

    Attributes:
        entry: The scenario and its thresholds.
        record: The results of this run.
        reference: The baseline's record of the scenario, if any.
        changes: The differences from the baseline's version of the scenario. If the digest changed,
            the list also includes other possible reasons for that change.
        broken: The names of the Raft invariants that were violated, for messages.
        meter: The meter that measures the scenario's throughput.
    """

    entry: ChecklistEntry
    record: Record
    reference: Record | None
    changes: list[str]
    broken: str
    meter: Meter

    @property
    def same(self) -> bool:
        """Whether the results equal the results in the baseline."""
        return self.reference is not None and self.record.repeats(self.reference)

    @property
    def limits(self) -> list[Threshold]:
        """The scenario's throughput thresholds."""
        return [threshold for threshold in self.entry.thresholds if threshold.metric == THROUGHPUT]

    @property
    def advice(self) -> list[CheckResult]:
        """An informational throughput result, or an empty list if throughput has a threshold."""
        return [] if self.limits else [self._throughput(None)]

    def measure(self, *, afresh: bool = False) -> None:
        """Measure the throughput again."""
        speed = self.meter.measure(afresh=afresh)
        self.record = msgspec.structs.replace(self.record, throughput=speed)

    def check_throughput(self, factor: float) -> None:
        """Add the results for throughput thresholds. `factor` comes from `interval_factor`."""
        for attempt in range(SPEED_ATTEMPTS):
            if attempt:
                self.measure(afresh=True)
            speeds = [self._throughput(threshold).settled(factor) for threshold in self.limits]
            if all(result.status != BREACHED for result in speeds):
                break
        self.results += speeds

    def _throughput(self, threshold: Threshold | None) -> CheckResult:
        """Evaluate the latest throughput measurement against a threshold."""
        before = None if self.reference is None else self.reference.throughput
        return evaluate.throughput_result(self.name, threshold, self.record.throughput, before)


@dataclass
class CheckedElections(CheckedPart):
    """Measured elections and their results. `reference` holds the baseline's elections, if any."""

    benchmark: str
    elections: Elections
    reference: Sample | None

    @property
    def sample(self) -> Sample:
        """The election times."""
        return self.elections.sample


@dataclass(frozen=True, slots=True)
class CheckRun:
    """The results of a check. `engine` is the name of the backend that ran the scenarios."""

    checklist: Checklist
    baseline: Baseline | None
    engine: str
    checked: list[CheckedScenario]
    measured: list[CheckedElections]

    @property
    def parts(self) -> list[CheckedScenario | CheckedElections]:
        """All scenarios, followed by the measured elections."""
        return [*self.checked, *self.measured]

    @property
    def results(self) -> list[CheckResult]:
        """The results for all scenarios and measured elections."""
        return [result for part in self.parts for result in part.results]

    @property
    def missing(self) -> list[str]:
        """The benchmarks in the baseline that are missing from the new measurements.

        The list is empty if no measured elections were checked, or if the baseline has only one
        benchmark.
        """
        known = self.baseline.elections() if self.baseline and self.measured else {}
        names = {part.benchmark for part in self.measured}
        return [name for name in known if name not in names] if len(known) > 1 else []

    @property
    def violations(self) -> int:
        """The total number of Raft safety violations across all scenarios."""
        return sum(checked.record.violations for checked in self.checked)

    @property
    def breaches(self) -> list[CheckResult]:
        """The results for all breached thresholds."""
        return [result for result in self.results if result.status == BREACHED]

    @property
    def exit_code(self) -> int:
        """The exit code: 0 if the check passed, 1 for a safety violation, or 3 for a breach."""
        return 1 if self.violations else 3 if self.breaches else 0

    def save(self, path: str) -> None:
        """Save these results as a baseline. Raises InputError if the file cannot be written."""
        records = {checked.name: checked.record for checked in self.checked}
        save(path, records, self.engine, {x.benchmark: x.elections for x in self.measured})


def check(
    checklist: Checklist,
    baseline: Baseline | None = None,
    *,
    elections: Mapping[str, Elections] = MappingProxyType({}),
    allow_changed: bool = False,
    jobs: int | None = None,
    progress: Progress | None = None,
) -> CheckRun:
    """Run and evaluate every scenario, and evaluate the measured elections of each benchmark.

    Args:
        checklist: The scenarios and thresholds.
        baseline: The baseline to compare with, if any.
        elections: The measured elections by benchmark name.
        allow_changed: Whether to compare a scenario even if its keys, seed or number of trials
            differ from the baseline.
        jobs: The number of workers, as in `raftfast.run`.
        progress: A callback, as in `raftfast.run`. The trial counts that it receives cover all
            scenarios.

    Raises:
        BaselineError: A scenario cannot be compared with the baseline. This is detected before any
            scenario runs.
        RunError: The simulation of a scenario failed.
    """
    references = [
        baseline.reference(entry.scenario, changed=allow_changed) if baseline else Reference()
        for entry in checklist.entries
    ]
    before = {}
    if baseline and elections:
        known, pairs = baseline.elections(), baseline.measured(elections, changed=allow_changed)
        before = {new: known[old] for new, old in pairs.items()}
    main = main_name(elections)
    measured = []
    for benchmark, now in elections.items():
        # Report the main benchmark under a fixed name, regardless of the file's other benchmarks.
        name, other = part_name("" if benchmark == main else benchmark), before.get(benchmark)
        results = [*MeasuredEvaluation(name, checklist.measured, now, other).results()]
        measured.append(CheckedElections(name, results, benchmark, now, other and other.sample))
    total = sum(entry.scenario.trials for entry in checklist.entries)
    runs: list[CheckedScenario] = []

    def of_all(done: int, _: int) -> None:
        if progress is not None:
            progress(sum(x.record.trials for x in runs) + done, total)

    for entry, reference in zip(checklist.entries, references, strict=True):
        runs.append(_run(entry, reference, jobs, of_all))
    # Measure each throughput a second time, after all runs. A brief slowdown of the machine then
    # affects only half of a scenario's measurements.
    for checked in runs:
        checked.measure()
    report = CheckRun(checklist, baseline, engines.name(), runs, measured)
    speeds = sum(len(checked.limits) for checked in runs)
    looks = max((part.method.looks for part in elections.values()), default=1)
    factor = interval_factor(looks * (evaluate.comparisons(report.results) + speeds))
    for part in report.parts:
        part.results = [result.settled(factor) for result in part.results]
    for checked in runs:
        checked.check_throughput(factor)
    return report


def _run(
    entry: ChecklistEntry, reference: Reference, jobs: int | None, progress: Progress
) -> CheckedScenario:
    """Run a scenario and collect the evidence for its thresholds."""
    before = reference.record
    try:
        result = run(entry.scenario, jobs=jobs, progress=progress)
        meter = Meter(entry.scenario, None if before is None else before.throughput.trials)
    except RunError as error:
        raise RunError(f"scenario {show(entry.name)}: {error}") from None
    record = Record.of(result, meter.measure())
    evaluation = Evaluation(entry, result, record, before)
    results = [*evaluation.results()]
    changes = [*reference.own, *(() if evaluation.same else reference.others)]
    broken = ", ".join(result.broken) or "an invariant"
    return CheckedScenario(entry.name, results, entry, record, before, changes, broken, meter)
