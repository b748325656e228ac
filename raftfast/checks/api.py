"""`raftfast.check`: the check of the command line, for tests in Python."""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from typing import Any

from .._util.aliases import FilePath
from ..comparisons.measured import Elections, joined_elections, read_files, sample_of
from ..errors import InputError
from . import runner
from .baseline import Baseline
from .checklist import Checklist
from .evaluate import CHANGED, CheckResult
from .thresholds import read_measured


class Verdict:
    """The outcome of a check. It is true if the check has passed, and its text says why.

    Example:
        >>> bool(check(measured=[410, 380, 450, 395], thresholds={"election_ms.mean": "<= 100"}))
        False
    """

    def __init__(self, report: runner.CheckRun) -> None:
        self._report = report

    @property
    def passed(self) -> bool:
        """Whether no threshold is breached and Raft's safety held."""
        return not self.exit_code

    @property
    def exit_code(self) -> int:
        """The exit code of `raftfast check`: 0, 1 for a violation of safety, or 3 for a breach."""
        return self._report.exit_code

    @property
    def results(self) -> list[CheckResult]:
        """A result for each threshold, with its `scenario`, `metric`, `status` and values."""
        return [result for result in self._report.results if result.status != CHANGED]

    @property
    def breaches(self) -> list[CheckResult]:
        """The results of the breached thresholds."""
        return self._report.breaches

    def assert_passed(self) -> None:
        """Raise AssertionError, with a line for each breach, unless the check has passed."""
        __tracebackhide__ = True  # pytest then points at the caller.
        if not self.passed:
            raise AssertionError(repr(self))

    def __bool__(self) -> bool:
        return self.passed

    def __repr__(self) -> str:
        unsafe = [x for x in self._report.checked if x.record.violations]
        lines = [f"{x.name}: safety violated: {x.broken}" for x in unsafe]
        shown = [x for x in self.results if x.has_own_threshold] if self.passed else self.breaches
        lines += (f"{result.scenario}: {result}" for result in shown)
        return "\n  ".join([f"The check {'passed' if self.passed else 'failed'}.", *lines])


def check(
    checks: FilePath | None = None,
    *,
    against: FilePath | None = None,
    measured: FilePath | Sequence[float] | Mapping[str, Sequence[float]] | None = None,
    thresholds: Mapping[str, Any] | None = None,
    save: FilePath | None = None,
    allow_changed: bool = False,
    trials: int | None = None,
    jobs: int | None = None,
) -> Verdict:
    """Check scenarios, measured elections or both, as `raftfast check` does.

    Args:
        checks: A file of scenarios and thresholds.
        against: A baseline file, or one in git as "REVISION:PATH".
        measured: A file of measured elections, their times in ms, or a dict of such times by name.
            inf stands for an election without a leader.
        thresholds: The thresholds for measured elections, as in [measured.thresholds].
        save: A file to which the results are written as a new baseline.
        allow_changed: Whether to compare scenarios that differ from the baseline's scenarios.
        trials: The number of trials for every scenario, instead of its own.
        jobs: The number of workers, by default one for each core.

    Returns:
        A verdict, which is true if the check has passed.

    Raises:
        InputError: An argument or a file is invalid, or the check could never fail.
        BaselineError: The baseline is missing or cannot be compared.

    Example:
        >>> check(measured=[410, 380, 450, 395], thresholds={"election_ms.mean": "<= 800"}).passed
        True
    """
    if checks is None and measured is None:
        raise InputError("needs a file of scenarios, measured times, or both", key="check")
    checklist = Checklist("", ())
    if checks is not None:
        checklist = Checklist.load(checks, trials=trials, is_measured=measured is not None)
    if thresholds is not None:
        if measured is None:
            raise InputError("needs measured times", key="thresholds")
        checklist = Checklist(checklist.source, checklist.entries, read_measured(thresholds, None))
    if against is save is None and checklist.needs_baseline(is_measured=measured is not None):
        problem = "all thresholds are relative to a baseline; give one, or save one"
        raise InputError(problem, key="against")
    report = runner.check(
        checklist,
        None if against is None else Baseline.load(against),
        elections={} if measured is None else _elections(measured),
        allow_changed=allow_changed,
        jobs=jobs,
    )
    if save is not None:
        report.save(os.fspath(save))
    return Verdict(report)


def _elections(measured: Any) -> dict[str, Elections]:
    if isinstance(measured, str | os.PathLike):
        return joined_elections(read_files([os.fspath(measured)], "measured").values())
    named = measured if isinstance(measured, Mapping) else {"": measured}
    return {
        name: Elections(sample_of(times, name or "times", "measured"))
        for name, times in named.items()
    }
