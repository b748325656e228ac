"""Runs the scenarios of a checklist and evaluates each against its thresholds and a baseline."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from types import MappingProxyType

import msgspec

from .. import engine as engines
from .._util.aliases import Progress
from .._util.error_messages import show
from ..comparisons.measured import Elections
from ..errors import RunError
from ..readers.elections import default_name
from ..runs.result import run
from ..statistics.quantiles import Sample
from . import evaluate
from .baseline import Baseline, Record, Reference, save
from .checklist import Checklist, ChecklistEntry
from .evaluate import CheckResult, Evaluation, MeasuredEvaluation
from .thresholds import BREACHED, THROUGHPUT, Threshold, interval_factor, part_name
from .throughput import Meter

SPEED_ATTEMPTS = 3
"""Throughput breaches its threshold only if it does so in this many measurements in a row."""


@dataclass
class CheckedPart:
    """A part of a check. results: of every threshold, and of metrics that CHANGED without one."""

    name: str
    results: list[CheckResult]

    @property
    def breaches(self) -> list[CheckResult]:
        """The results of the breached thresholds."""
        return [result for result in self.results if result.status == BREACHED]


@dataclass
class CheckedScenario(CheckedPart):
    """A scenario after its run.

    reference: the baseline's record, if any. changes: how the scenario differs from the baseline's,
    and if its digest does, what else may be why. broken: the violated invariants of Raft, in words.
    """

    entry: ChecklistEntry
    record: Record
    reference: Record | None
    changes: list[str]
    broken: str
    meter: Meter

    @property
    def same(self) -> bool:
        """Whether the results equal the baseline's: nothing changed."""
        return self.reference is not None and self.record.repeats(self.reference)

    @property
    def limits(self) -> list[Threshold]:
        """The thresholds of throughput."""
        return [threshold for threshold in self.entry.thresholds if threshold.metric == THROUGHPUT]

    @property
    def advice(self) -> list[CheckResult]:
        """The throughput if it has no threshold."""
        return [] if self.limits else [self._throughput(None)]

    def measure(self, *, afresh: bool = False) -> None:
        """Measure the throughput again."""
        speed = self.meter.measure(afresh=afresh)
        self.record = msgspec.structs.replace(self.record, throughput=speed)

    def check_throughput(self, factor: float) -> None:
        """Add the results of `limits`; `factor` is that of `interval_factor`."""
        for attempt in range(SPEED_ATTEMPTS):
            if attempt:
                self.measure(afresh=True)
            speeds = [self._throughput(threshold).settled(factor) for threshold in self.limits]
            if all(result.status != BREACHED for result in speeds):
                break
        self.results += speeds

    def _throughput(self, threshold: Threshold | None) -> CheckResult:
        """The last measured throughput against a threshold."""
        before = None if self.reference is None else self.reference.throughput
        return evaluate.throughput_result(self.name, threshold, self.record.throughput, before)


@dataclass
class CheckedElections(CheckedPart):
    """Measured elections, those of the baseline if it was compared, and their results."""

    benchmark: str
    elections: Elections
    reference: Sample | None

    @property
    def sample(self) -> Sample:
        """The times of the elections."""
        return self.elections.sample


@dataclass(frozen=True, slots=True)
class CheckRun:
    """The results of a check; `engine` is the name of the backend that ran it."""

    checklist: Checklist
    baseline: Baseline | None
    engine: str
    checked: list[CheckedScenario]
    measured: list[CheckedElections]

    @property
    def parts(self) -> list[CheckedScenario | CheckedElections]:
        """All scenarios, then the measured elections."""
        return [*self.checked, *self.measured]

    @property
    def results(self) -> list[CheckResult]:
        """The results of all scenarios, and of measured elections."""
        return [result for part in self.parts for result in part.results]

    @property
    def missing(self) -> list[str]:
        """The benchmarks that only the baseline has, if any measured elections were checked."""
        known = self.baseline.elections() if self.baseline and self.measured else {}
        names = {part.benchmark for part in self.measured}
        return [name for name in known if name not in names] if len(known) > 1 else []

    @property
    def violations(self) -> int:
        """How often Raft's safety was violated."""
        return sum(checked.record.violations for checked in self.checked)

    @property
    def breaches(self) -> list[CheckResult]:
        """The results of all breached thresholds."""
        return [result for result in self.results if result.status == BREACHED]

    @property
    def exit_code(self) -> int:
        """0 if all is well, 1 for a violation of safety, 3 for a breached threshold."""
        return 1 if self.violations else 3 if self.breaches else 0

    def save(self, path: str) -> None:
        """Write a baseline of these results. Raises InputError if that is impossible."""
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
    """Run every scenario and evaluate it, and the measured elections of each benchmark.

    allow_changed: compare a scenario even if its keys, trials or seed differ from the baseline's.
    jobs, progress: as in `raftfast.run`; the progress is that of all scenarios together.

    Raises BaselineError, before anything runs, if a scenario cannot be compared, and RunError if
    one fails while it runs.
    """
    references = [
        baseline.reference(entry.scenario, changed=allow_changed) if baseline else Reference()
        for entry in checklist.entries
    ]
    before = {}
    if baseline and elections:
        before = baseline.measured([*elections], changed=allow_changed)
    main = default_name([*elections])
    measured = []
    for benchmark, now in elections.items():
        # The main benchmark keeps its name in reports, whatever others a file has.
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
    # Half of the turns were taken after each run. A moment in which the machine is slow affects
    # only one half.
    for checked in runs:
        checked.measure()
    report = CheckRun(checklist, baseline, engines.name(), runs, measured)
    speeds = sum(len(checked.limits) for checked in runs)
    factor = interval_factor(evaluate.comparisons(report.results) + speeds)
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
