"""Evaluates the Go packages that did not compile, failed a test or crashed."""

from collections.abc import Iterable

from raftfast.checks.baselines.baseline import Baseline
from raftfast.checks.earlier.baselines import omits_failed_packages
from raftfast.checks.evaluation.outcomes import FailedPart
from raftfast.checks.thresholds import BREACHED, Threshold, part_name
from raftfast.comparisons.elections import CENSORED
from raftfast.readers.method import Method
from .results import BenchmarkResult


def judge_packages(
    methods: Iterable[Method], baseline: Baseline | None, *, is_gated: bool, lacks_benchmarks: bool
) -> tuple[list[FailedPart], list[str]]:
    """Return a breach for each newly failing package, and a caveat for each other failing one.

    `is_gated` is False if the check only creates a baseline.
    """
    earlier = _failed(baseline.methods) if baseline else []
    is_unrecorded = baseline is not None and omits_failed_packages(baseline.raftfast.version)
    breached = []
    clauses = []
    for package in _failed(methods):
        if package in earlier:
            clauses.append(f"the package {package} failed, as it did in the baseline")
        elif not is_gated or (is_unrecorded and not lacks_benchmarks):
            clauses.append(f"the package {package} failed")
        else:
            breached.append(_breached(f"package {package}"))
    return breached, clauses


def _failed(methods: Iterable[Method]) -> list[str]:
    return sorted({package for method in methods for package in method.failed_packages})


def _breached(title: str) -> FailedPart:
    name = part_name(title)
    threshold = Threshold(CENSORED, "<= 0", of="value", high=0.0)
    message = "it did not compile, failed a test or crashed"
    breach = BenchmarkResult(name, CENSORED, threshold, BREACHED, words=message, benchmark=title)
    return FailedPart(name, [breach], "a Go package")
