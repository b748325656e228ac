"""`Result`: memory limits, extending a run, and the summary."""

import os
from unittest.mock import Mock

import numpy as np
import pytest

from raftfast import InputError, Scenario, run
from raftfast._util.progress import DetailedProgress
from raftfast.runs.capacity import check_memory, fits_memory
from raftfast.statistics.columns import COLUMNS
from raftfast.statistics.summary import FLAGS


@pytest.mark.parametrize("error", [AttributeError, ValueError, OSError])
def test_an_unknown_memory_size_is_no_limit(
    error: type[Exception], monkeypatch: pytest.MonkeyPatch
) -> None:
    def fail(name: str) -> int:
        raise error(name)

    monkeypatch.setattr(os, "sysconf", fail)
    assert run(Scenario.from_dict({}), trials=11).trials == 11


@pytest.mark.sampled
@pytest.mark.parametrize(("first", "then"), [(7, 23), (600, 601), (5000, 7000)])
def test_an_extended_run_equals_the_longer_run(engine: str, first: int, then: int) -> None:
    scenario = Scenario.from_dict({"cluster": {"nodes": 3}})
    if engine == "python":
        first, then = min(first, 600), min(then, 900)
    short = run(scenario, trials=first, seed=3, jobs=2, engine=engine)
    digest = short.digest
    counted = []
    longer = short.extended(then, jobs=2, progress=lambda *done: counted.append(done))
    whole = run(scenario, trials=then, seed=3, engine=engine)
    assert (longer.digest, longer.events) == (whole.digest, whole.events)
    assert longer.scenario == whole.scenario
    assert longer.elapsed_s > short.elapsed_s
    assert all(0 <= done <= total == then - first for done, total in counted)
    assert (short.digest, short.trials) == (digest, first)


def test_a_run_cannot_be_extended_to_fewer_trials() -> None:
    result = run(Scenario.from_dict({}), trials=11)
    with pytest.raises(InputError, match=r"^trials: 10: must be at least 11"):
        result.extended(10)
    assert result.extended(11).digest == result.digest


def test_with_a_fixed_duration_only_the_election_time_is_censored():
    """Half of the messages are lost, so many trials end without a leader. Their other columns are
    complete, and no time exceeds the duration."""
    scenario = Scenario.from_dict(
        {"network": {"loss": 0.5}, "stop": {"on": "duration", "duration_ms": 400}}
    )
    result = run(scenario, 500)
    metrics = result.summary()["metrics"]
    assert 0 < result.censored < 500
    for name in ("unavailable_ms", "messages", "campaigns", "detect_ms", "censored"):
        assert metrics[name]["count"] == 500
        assert metrics[name]["mean"] == pytest.approx(result.samples[name].mean())
    restricted = np.nan_to_num(result.samples["election_ms"], nan=400.0)
    assert metrics["election_ms"]["count"] == 500 - result.censored
    assert metrics["election_ms"]["mean"] is None
    assert metrics["election_ms"]["restricted_mean"] == pytest.approx(restricted.mean())


def test_every_column_is_a_metric():
    assert list(run(Scenario.from_dict({}), 10).summary()["metrics"]) == [
        *(name for name in COLUMNS if name not in (*FLAGS, "last_winner")),
        *FLAGS,
    ]


@pytest.mark.slow
def test_the_progress_of_a_long_trial_is_reported(both):
    running = {"kind": "steady"}
    stop = {"on": "duration", "duration_ms": 5e7}
    # Doubled messages are simulated one by one: this takes some tenths of a second.
    scenario = Scenario.from_dict(
        {"network": {"duplicate": 0.01}, "scenario": running, "stop": stop}
    )
    display = Mock(spec=DetailedProgress)
    run(scenario, 1, progress=display)
    parts = [done + running for (done, _, running), _ in display.call_args_list]
    assert 0 < parts[0] < 1 == parts[-1]


def test_all_runs_together_must_fit_into_memory(monkeypatch):
    monkeypatch.setattr(os, "sysconf", {"SC_PHYS_PAGES": 6 * 10**6, "SC_PAGE_SIZE": 4000}.get)
    monkeypatch.setattr("raftfast._util.memory._left_by_cgroups", list)
    assert fits_memory(4 * 10**8) and not fits_memory(4 * 10**8 + 1)
    check_memory(10**9, runs=3)
    with pytest.raises(InputError, match=r"need 32 GB of memory \(32 bytes per trial\).* 24 GB"):
        check_memory(10**9, runs=4)


def test_the_five_slowest_trials_are_listed_from_the_slowest_on():
    for trials in (3, 20):
        result = run(trials=trials)
        assert result.slowest_trials == np.argsort(-result["election_ms"])[:5].tolist()
