"""Judges the variants of a measurement against the first variant. Nothing here does I/O."""

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Any

import msgspec

from raftfast._util.displayed import Displayed
from raftfast.checks import runner
from raftfast.checks.baselines.baseline import Baseline
from raftfast.checks.check_run import CheckRun
from raftfast.checks.checklist import Checklist
from raftfast.checks.result import CheckResult
from raftfast.checks.thresholds import BREACHED, OK, UNCHECKED, UNDECIDED, ByMetric
from raftfast.comparisons.elections import CENSORED, applies_to
from raftfast.comparisons.failovers import Failover, Failovers
from raftfast.comparisons.metrics import is_rate
from raftfast.errors import RunError
from raftfast.readers.method import Method
from raftfast.statistics.intervals import Z
from .session import MeasuredVariants, WorseVariantError

EXIT_BREACHED = 3
EXIT_INCOMPLETE = 4
PARTLY_CHECKED = "partly checked"
NOT_RUN = "not run"
MEASURED = "measured"

_INTERIM_LOOKS = 200
"""A check after every row counts as this many checks, so it adds hardly any false alarms."""


@dataclass(frozen=True)
class GateRules:
    """The user's thresholds. If `stops` is true, measuring ends once a breach is certain."""

    thresholds: ByMetric = field(default_factory=dict)
    stops: bool = False
    is_strict: bool = False

    def applying_to(self, variant: Failovers) -> ByMetric:
        elections = variant.elections
        return {
            name: thresholds
            for name, thresholds in self.thresholds.items()
            if applies_to(name, elections)
        }

    def judged(self, first: Failovers, others: Sequence[Failovers]) -> CheckRun:
        """Return a check that has one measured part for each of the `others`."""
        elections = {other.name: other.elections for other in others}
        baseline = Baseline.of(dict.fromkeys(elections, first.elections), first.name)
        checklist = Checklist("", (), self.applying_to(first))
        return runner.check(checklist, baseline, elections=elections)

    def has_certain_breach(self, variants: MeasuredVariants) -> bool:
        """Return whether a rate or a maximum is too far beyond its threshold for more rows to help.

        Other statistics are left out, because the first rows to arrive favour short times.
        """
        first, *others = variants
        method = msgspec.structs.replace(first.method, looks=_INTERIM_LOOKS)
        # Add a perfect row, because a check fails if no election succeeded, and the next row
        # could still change that.
        flawless = Failover(0.0, failover_ms=0.0)
        best_cases = [
            replace(other, method=method, failovers=(*other.failovers, flawless))
            for other in others
        ]
        for breach in self.judged(first, best_cases).breaches:
            is_upper_bound = breach.threshold and breach.threshold.low is None
            if is_upper_bound and (is_rate(breach.metric) or breach.metric.endswith(".max")):
                return True
        return False


@dataclass(frozen=True)
class FaultResult:
    """The results so far for one fault of the suite.

    Attributes:
        variants: The rows of each variant.
        error: The crash, hang or safety violation that ended the fault's last round.
        omission: What this machine could not do, as a clause.
    """

    variants: MeasuredVariants
    rules: GateRules
    error: RunError | None = None
    omission: str = ""

    @property
    def method(self) -> Method:
        return self.variants[0].method

    @property
    def has_worse_variant(self) -> bool:
        return isinstance(self.error, WorseVariantError)

    @cached_property
    def _check(self) -> CheckRun | None:
        first, *others = self.variants
        if self.error or not others or not all(self.variants) or self._is_leaderless:
            return None
        return self.rules.judged(first, others)

    @property
    def _is_leaderless(self) -> bool:
        return 0 < len(self.variants[0]) == self.variants[0].elections.hits(CENSORED)

    @property
    def results(self) -> list[CheckResult]:
        """The result for each threshold. Its `scenario` is the name of the variant."""
        parts = self._check.measured if self._check else ()
        return [replace(result, scenario=part.series) for part in parts for result in part.results]

    @property
    def breaches(self) -> list[CheckResult]:
        return [result for result in self.results if result.status == BREACHED]

    @property
    def gaps(self) -> list[str]:
        """A clause for each reason why a regression could have passed this fault."""
        if self.has_worse_variant or self.breaches:
            return []
        return list(dict.fromkeys(self._gaps()))

    def _gaps(self) -> Iterator[str]:
        first = self.variants[0]
        if self.omission:
            yield self.omission
        if self.error:
            yield f"{first.name} broke down: {self.error}"
        elif self._is_leaderless:
            yield f"{first.name} never elected a leader"
        elif self.method.fault == "restart-all" and not all(map(_has_terms, self.variants)):
            yield "the terms were not checked; mark them in `leads` with (?P<term>\\d+)"
        for result in self.results:
            if result.status == UNCHECKED:
                yield f"{result.metric} was not checked: {result.words}"
        for metric in self._check.unknown_metrics if self._check else ():
            yield f"failed elections leave {metric} unknown"
        if self.is_small:
            yield "the sample is too small to detect a doubling; raise -n"

    @property
    def is_small(self) -> bool:
        """Whether the sample could have hidden a doubling."""
        check = self._check
        return bool(
            check
            and (check.limitations.too_small or check.untested_thresholds)
            and not self.breaches
        )

    @property
    def status(self) -> str:
        if self.has_worse_variant or self.breaches:
            return BREACHED
        if self._check:
            return PARTLY_CHECKED if self.gaps else OK
        if all(self.variants) and not self.error and not self._is_leaderless:
            return MEASURED
        return UNCHECKED if self.gaps else NOT_RUN

    @property
    def suspicion(self) -> float:
        """The largest excess of an undecided result over its threshold, in standard errors."""
        excesses = [0.0]
        for result in self.results:
            if result.status != UNDECIDED:
                continue
            estimate = result.evidence.estimate
            low = result.evidence.ends[0]
            limit = result.evidence.high
            if estimate is not None and low is not None and limit is not None and low < estimate:
                excesses.append(Z * (estimate - limit) / (estimate - low))
        return 0.0 if self.breaches else max(excesses)

    @property
    def options(self) -> list[str]:
        """The options of `raftfast measure` that repeat this fault."""
        method = self.method
        words = ["--fault", method.fault]
        if method.for_ms:
            words += ["--for", "{:g}ms..{:g}ms".format(*method.lengths_ms)]
        if method.latency_ms:
            words += ["--latency-ms", "{:g}..{:g}".format(*method.latency_ms)]
        for metric, thresholds in self.rules.applying_to(self.variants[0]).items():
            texts = [str(threshold) for threshold in thresholds]
            for text in texts or [f"{metric} off"]:
                words += ["--threshold", text]
        return [*words, "-n", str(max(1, *map(len, self.variants)))]


def _has_terms(variant: Failovers) -> bool:
    return all(row.terms is not None or row.election_ms == math.inf for row in variant.failovers)


class SuiteResult(Displayed):
    """The outcome of `measure` with `suite=True`. It is truthy if the suite passed.

    Attributes:
        faults: The result of each fault, by its name. Each result has a `status`, its `breaches`,
            and the failovers of all `variants`.
        unit_ms: The median failover of the first variant, to which the faults' durations are
            scaled.

    Example:
        >>> builds = {"binary": ["./old", "./new"]}
        >>> measure("raft.toml", vary=builds, suite=True).assert_passed()  # doctest: +SKIP
    """

    _REPORT = "raftfast.harness.suite_report:FaultSuiteReport"
    _ATTRIBUTES = "passed, faults, exit_code, rows()"

    def __init__(
        self, variants: MeasuredVariants, rules: GateRules, command: Sequence[str]
    ) -> None:
        self.variants = variants
        self.rules = rules
        self._command = command
        self.faults: dict[str, FaultResult] = {}
        self.unit_ms = math.nan
        self.is_interrupted = False

    def __repr__(self) -> str:
        statuses = [f"{name} {fault.status}" for name, fault in self.faults.items()]
        return f"<SuiteResult: {', '.join(statuses)}>"

    def __bool__(self) -> bool:
        return self.passed

    @property
    def passed(self) -> bool:
        """Whether the suite ran to completion, and `exit_code` is 0."""
        return not self.exit_code and not self.is_interrupted

    @property
    def breached(self) -> list[str]:
        """The faults under which a later variant is clearly worse than the first."""
        return [name for name, fault in self.faults.items() if fault.status == BREACHED]

    @property
    def caveats(self) -> list[str]:
        """A clause for everything that was left unchecked, with the names of its faults."""
        names: dict[str, list[str]] = {}
        for name, fault in self.faults.items():
            for gap in fault.gaps:
                names.setdefault(gap, []).append(name)
        if not self.breached and not self.is_interrupted:
            checked = {result.metric for fault in self.faults.values() for result in fault.results}
            for metric, thresholds in self.rules.thresholds.items():
                if thresholds and metric not in checked:
                    names[f"{metric} was not measured"] = ["all faults"]
        return [f"{', '.join(faults)}: {gap}" for gap, faults in names.items()]

    @property
    def exit_code(self) -> int:
        """0 (passed), 1 (the only variant broke down), 3 (breach) or 4 (incomplete)."""
        if self.breached:
            return EXIT_BREACHED
        if len(self.variants) == 1 and any(fault.error for fault in self.faults.values()):
            return RunError.exit_code
        is_empty = all(fault.status == UNCHECKED for fault in self.faults.values())
        if is_empty or (self.rules.is_strict and self.caveats):
            return EXIT_INCOMPLETE
        return 0

    def command(self, fault: str) -> list[str]:
        """Return the words of the command that repeats one fault alone.

        Args:
            fault: A key of `faults`.
        """
        words = [*self._command, *self.faults[fault].options]
        if len(self.variants) > 1:
            words.append("--check")
        return words

    def rows(self) -> list[dict[str, Any]]:
        """Return a dict for each threshold of each fault and variant, with its status and values.

        A fault that compared nothing has one dict, without a metric.
        """
        rows: list[tuple[Any, ...]] = []
        for name, fault in self.faults.items():
            for result in fault.results:
                values = result.reference, result.value
                rows.append((name, result.scenario, result.metric, result.status, *values))
            if not fault.results:
                variant = getattr(fault.error, "name", None)
                rows.append((name, variant, None, fault.status, None, None))
        headings = ("fault", "variant", "metric", "status", "reference", "value")
        return [dict(zip(headings, row, strict=True)) for row in rows]

    def assert_passed(self) -> None:
        """Fail the calling test unless the suite passed.

        Raises:
            AssertionError: The suite failed. The message is its report.
        """
        __tracebackhide__ = True  # Make pytest report the failure at the caller's line.
        if not self.passed:
            raise AssertionError(str(self))
