"""The result of `raftfast.check`."""

from collections.abc import Iterator
from typing import Any

from raftfast._util.displayed import Displayed
from raftfast._util.wording import joined
from .advice import cluster_advice, upgrade_advice
from .check_run import CheckRun
from .result import CHANGED, CheckResult


class Verdict(Displayed):
    """The outcome of `check`.

    A verdict is truthy if the check passed. Printing a verdict shows why the check passed or
    failed.

    Example:
        >>> bool(check(measured=[410, 380, 450, 395], thresholds={"election_ms.mean": "<= 100"}))
        False
    """

    def __init__(self, report: CheckRun, is_saved: bool = False) -> None:
        self._report = report
        self._is_saved = is_saved

    @property
    def _parts(self) -> CheckRun:
        return self._report

    @property
    def passed(self) -> bool:
        """Whether `exit_code` is 0."""
        return not self.exit_code

    @property
    def exit_code(self) -> int:
        """The exit code: 0 (passed), 1 (safety violated), 3 (breach) or 4 (incomplete)."""
        return self._report.exit_code

    @property
    def results(self) -> list[CheckResult]:
        """The result for each threshold, with its `scenario`, `metric`, `status` and values."""
        # CHANGED marks a metric that differs from the baseline, but has no threshold.
        return [result for result in self._report.results if result.status != CHANGED]

    @property
    def breaches(self) -> list[CheckResult]:
        """The results for the breached thresholds."""
        return self._report.breaches

    @property
    def caveats(self) -> list[str]:
        """Caveats about new leaderless elections, unchecked thresholds and undersized samples."""
        report = self._report
        is_first_save = self._is_saved and not (report.baseline or report.policy.is_strict)
        # `gaps` are the reasons why a regression could have passed. The run that saves the first
        # baseline cannot be expected to detect a regression, so it omits them unless it is strict.
        gaps = [] if is_first_save else report.gaps
        return [*report.newly_leaderless, *gaps, *report.caveats]

    def assert_passed(self) -> None:
        """Fail the calling test unless the check passed.

        Raises:
            AssertionError: The check failed. The message has one line for each breached threshold.
        """
        __tracebackhide__ = True  # Make pytest report the failure at the caller's line.
        if not self.passed:
            raise AssertionError(repr(self))

    def rows(self) -> list[dict[str, Any]]:
        """Return a dict for each of the `results`, with its status and its values."""
        names = ("scenario", "metric", "status", "reference", "value")
        return [{name: getattr(result, name) for name in names} for result in self.results]

    def to_dict(self) -> dict[str, Any]:
        """Return `passed`, `exit_code`, `caveats`, and the `rows` as "results"."""
        outcome = {"passed": self.passed, "exit_code": self.exit_code, "caveats": self.caveats}
        return {**outcome, "results": self.rows()}

    _ATTRIBUTES = "passed, breaches, exit_code, rows()"  # An AttributeError suggests these.

    def __str__(self) -> str:
        return repr(self)

    def __bool__(self) -> bool:
        return self.passed

    def __repr__(self) -> str:
        lines = [*self._remarks(), *self._result_lines()]
        if self.breaches or not self.caveats:
            headline = "The check passed." if self.passed else "The check failed."
        elif self.passed:
            headline = f"The check passed, but {joined(self.caveats)}."
        else:
            headline = f"The check failed: {joined(self.caveats)}."
        return "\n  ".join([headline, *lines])

    def _remarks(self) -> Iterator[str]:
        report = self._report
        yield from report.assessment.beside_verdict
        for part in report.checked:
            if part.record.violations:
                yield f"{part.name}: safety violated: {part.broken}"
        for name in report.series.missing:
            yield f"{name}: in the baseline, but not measured"
        for name in report.not_given:
            yield f"{name}: in the baseline, but not given"
        for times in report.measured:
            if column := times.other_column:
                yield f"{times.title}: not read from column {column}, as the baseline was"
        yield from upgrade_advice(report.checked)
        yield from cluster_advice(report.limitations)
        if report.may_be_corrected:
            yield "since the baseline, raftfast corrected results that CHANGELOG.md lists"
        for part in report.checked:
            # A scenario has a `rerun` if it ran with a preset that has since been corrected. Its
            # last change is then a note that says so.
            if part.rerun:
                yield f"{part.name}: {part.changes[-1]}"

    def _result_lines(self) -> list[str]:
        shown = self.breaches
        if self.passed:  # Leave out the metrics that only the wildcard threshold "*" covers.
            shown = [result for result in self.results if result.has_own_threshold]
        lines = [f"{result.title}: {result}" for result in shown]
        return lines + self._report.remarks
