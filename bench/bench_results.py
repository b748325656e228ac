"""Runs with their summaries, comparisons and sweeps."""

from __future__ import annotations

import pytest

import raftfast
from bench.speed import tables
from raftfast import Scenario, Spec
from raftfast.comparisons.metric_rows import Trials, compare

TRIALS = 100_000
C0 = Scenario.from_dict({})


def bench_run(timed):
    timed(lambda: raftfast.run(C0, TRIALS, jobs=1), group="results", units=TRIALS, unit="trial")


def bench_digest_and_summary(timed):
    def summarise(result: raftfast.Result) -> None:
        result.digest  # noqa: B018 - computed at the first access
        result.summary()

    def fresh() -> None:
        summarise(raftfast.run(C0, TRIALS, jobs=1))

    timed(fresh, group="results", units=TRIALS, unit="trial")


@pytest.mark.parametrize("paired", [True, False], ids=["paired", "unpaired"])
def bench_compare(timed, paired):
    first, other = (
        Trials.of(raftfast.run(Scenario.from_dict({"network": {"loss": loss}}), TRIALS, jobs=1))
        for loss in (0.0, 0.01)
    )
    timed(lambda: compare(first, other, paired=paired), group="results", unit="comparison")


def bench_read_spec(timed):
    """Parse a spec and validate all its points."""
    points = 1000

    def read() -> None:
        Spec.from_dict(tables(points, 100)).validate()

    timed(read, group="sweeps", units=points, unit="point")


@pytest.mark.parametrize("executor", ["threads", "processes"])
@pytest.mark.parametrize("points", [10, 1000])
def bench_sweep(timed, points, executor):
    """Points of 100 trials, kept in memory. The short sweep shows the cost of start and end."""
    of = Spec.from_dict(tables(points, 100))

    def run() -> None:
        raftfast.sweep(of, jobs=1, executor=executor).close()

    timed(run, group="sweeps", units=points, unit="point")
