"""A metric's value and interval by its name, against the summary; and differences by name."""

import math
import os
import re
import signal
import threading
import zlib
from dataclasses import astuple
from types import SimpleNamespace

import numpy as np
import pytest

from raftfast import Scenario, run
from raftfast.checks.baselines.throughput import (
    Meter,
    Throughput,
    _reference_work,
    throughput_result,
)
from raftfast.checks.evaluation.scenarios import Evaluation
from raftfast.checks.result import change_text
from raftfast.comparisons.metrics import OPT_IN_COLUMNS
from raftfast.comparisons.sides import COUNTED_MEASUREMENTS, Trials, TwoSides
from raftfast.runs.worker import Worker
from raftfast.statistics.columns import TIMES
from raftfast.statistics.differences import UNKNOWN
from raftfast.statistics.intervals import PERCENTILES
from tests.support.command import in_subprocess, raftfast as command

SCENARIOS = {
    "complete": {},
    "cut": {"network": {"loss": 0.5}, "stop": {"limit_ms": 400}},
    "followed": {"network": {"loss": 0.2}, "stop": {"on": "followed", "limit_ms": 900}},
    "lasting": {"scenario": {"kind": "steady"}, "stop": {"on": "duration", "duration_ms": 900}},
}


def estimated(metric, result):
    """Return the estimate that a check of the same trials judges."""
    record = SimpleNamespace(metrics=result.summary()["metrics"])
    entry = SimpleNamespace(name="", thresholds=(), off=(), scenario=result.scenario)
    return Evaluation(entry, result, record, None)._reported_estimate(metric)[0]


@pytest.mark.slow
@pytest.mark.parametrize("name", SCENARIOS)
def test_estimates_and_intervals_equal_the_summary(name: str) -> None:
    result = run(Scenario.from_dict(SCENARIOS[name]), 500)
    summary = result.summary()
    assert (result.censored > 0) is (name in ("cut", "followed"))
    for rate, entry in summary["rates"].items():
        found = estimated(f"rate.{rate}", result)
        assert (found.value, list(found.ends)) == (entry["value"], entry["ci95"])
    # What is not known before the end of the trial, as other times may be, is cut with it.
    columns = ["followed_ms"] if name == "followed" else ["election_ms", "unavailable_ms"]
    columns += [] if result.censored else ["detect_ms", *COUNTED_MEASUREMENTS]
    for column in columns:
        entry = summary["metrics"][column]
        for statistic in ("count", "sd", "min", "max"):
            assert estimated(f"{column}.{statistic}", result).value == entry[statistic]
        if name == "lasting" and column in TIMES[:3]:
            continue  # a steady leader is elected at 0, and nobody detects anything
        for statistic in PERCENTILES:
            found = estimated(f"{column}.{statistic}", result)
            assert found.value == entry[statistic]
            known = entry["ci95"].get(statistic)
            if known is not None and None not in known:
                assert list(found.ends) == known
        found = estimated(f"{column}.mean", result)
        assert found.value == pytest.approx(entry["restricted_mean" if result.censored else "mean"])
        if not result.censored:
            assert list(found.ends) == (entry["ci95"]["mean"] or [None, None])


@pytest.mark.usefixtures("cold_start")
def test_a_barely_censored_restricted_mean_has_the_interval_of_a_mean() -> None:
    result = run(Scenario.from_dict({"stop": {"limit_ms": 350}}), 20_000)
    assert 0 < result.censored < 20
    found = estimated("election_ms.mean", result)
    values = np.where(np.isnan(result.samples["election_ms"]), 350, result.samples["election_ms"])
    half = 1.96 * values.std() / math.sqrt(values.size)
    assert found.value == pytest.approx(values.mean())
    low, high = found.ends
    assert low is not None and high is not None
    assert low == pytest.approx(values.mean() - half, abs=0.2 * half)
    assert high == pytest.approx(values.mean() + half, abs=0.2 * half)


def test_the_time_limit_is_the_lower_bound_of_a_censored_quantile() -> None:
    result = run(Scenario.from_dict(SCENARIOS["cut"]), 500)
    assert estimated("election_ms.p99", result).ends == (pytest.approx(400), None)
    assert estimated("election_ms.p99", result).value is None
    assert estimated("messages.mean", result).value == pytest.approx(
        result.samples["messages"].mean()
    )
    hopeless = run(Scenario.from_dict({"cluster": {"down": [0, 1, 2]}, "stop": {"limit_ms": 400}}))
    assert estimated("election_ms.p50", hopeless).ends == (pytest.approx(400), None)
    assert estimated("followed_ms.p50", hopeless).value is None


@pytest.mark.sampled
@pytest.mark.parametrize("name", SCENARIOS)
@pytest.mark.parametrize("paired", [True, False])
def test_a_difference_is_found_by_its_name(name: str, paired: bool) -> None:
    scenario = Scenario.from_dict(SCENARIOS[name])
    other = scenario.replace(**{"network.loss": 0.3})
    sides = TwoSides(*(Trials.of(run(x, 300)) for x in (scenario, other)), paired=paired)
    found = dict(sides.metrics())
    assert len(found) > 15
    for metric, difference in found.items():
        assert sides.find(metric) == difference
    tail = sides.find("messages.p90")
    assert (tail.value or tail.at_least[1]) == np.quantile(sides.both[1].samples["messages"], 0.9)
    assert sides.find("election_ms.p10").reference is not None
    assert sides.find("leader.mean") is None
    assert (sides.find("followed_ms.p50") is None) is (name != "followed")


def test_throughput_is_measured_in_turns(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("raftfast.checks.baselines.throughput.TURN_S", 1e-3)
    monkeypatch.setattr(Meter, "_run", lambda _, trials: 1e-6 * trials)
    meter = Meter(Scenario.preset("paper"), 64)
    first = meter.measure()
    assert 0 < first.low <= first.value <= first.high
    assert first.trials == 64
    assert meter.measure().trials == 64
    # As many as a turn would take seconds for are not taken over.
    assert Meter(Scenario.preset("paper"), 10**12).measure().trials < 10**7


@pytest.mark.slow
def test_one_disturbed_turn_does_not_change_the_trials_of_the_baseline(monkeypatch):
    monkeypatch.setattr("raftfast.checks.baselines.throughput.TURN_S", 0.01)
    delays_s = iter([0.006])
    monkeypatch.setattr(Meter, "_run", lambda _, trials: 1e-7 * trials + next(delays_s, 1e-5))
    assert Meter(Scenario.preset("paper"), 65_536).measure().trials == 65_536


def test_throughput_is_the_median_turn_with_an_interval_of_order_statistics(monkeypatch):
    monkeypatch.setattr("raftfast.checks.baselines.throughput._timed", lambda _: 0.5)
    monkeypatch.setattr(Meter, "_run", lambda *_: 0.01)
    meter = Meter(Scenario.preset("paper"), 2)
    turns_s = iter(1 / np.arange(1, 34))
    monkeypatch.setattr(Meter, "_run", lambda *_: next(turns_s))
    # Ranks 2 and 9 of 11 values cover the median in 96 % of samples, as do ranks 6 and 16 of 22.
    assert astuple(meter.measure()) == pytest.approx((6, 2, 9, 2))
    assert astuple(meter.measure()) == pytest.approx((11.5, 6, 16, 2))
    assert astuple(meter.measure(afresh=True)) == pytest.approx((28, 24, 31, 2))


@pytest.mark.slow
@in_subprocess
def test_an_interrupt_ends_a_measurement_in_the_midst_of_a_trial() -> None:
    stop = {"on": "duration", "duration_ms": 1e9}
    os.environ["RAFTFAST_EVERY_EVENT"] = "1"  # A shortcut would end the trial at once.
    minutes = Scenario.from_dict({"scenario": {"kind": "steady"}, "stop": stop})

    run_trials = Worker.run

    def interrupted(*arguments):
        threading.Timer(0.05, signal.raise_signal, [signal.SIGINT]).start()
        return run_trials(*arguments)

    Worker.run = interrupted
    with pytest.raises(KeyboardInterrupt):
        Meter(minutes)


def test_a_default_comparison_does_not_read_optional_columns() -> None:
    result = run(Scenario.preset("paper"), 50)
    unread = set(OPT_IN_COLUMNS) - {"lost_leases"}  # Those are shown if there are any.
    samples = {name: values for name, values in result.samples.items() if name not in unread}
    side = Trials(samples, result.scenario.stop)
    assert "messages.mean" in dict(TwoSides(side, side, paired=True).metrics())


def test_the_noise_of_either_throughput_widens_the_interval_of_the_change():
    exact, noisy = Throughput(100.0, 100.0, 100.0, 1), Throughput(100.0, 80.0, 160.0, 1)
    assert throughput_result("a", None, noisy, exact).ends == pytest.approx((-20, 60))
    assert throughput_result("a", None, exact, noisy).ends == pytest.approx((-37.5, 25))


def test_check_and_compare_print_the_same_interval(tmp_path):
    for seed in (1, 2):
        times_ms = run("etcd-3.5", 300, seed=seed).samples["election_ms"] * seed**0.1
        np.savetxt(tmp_path / f"{seed}.txt", times_ms)
    metrics = "--metrics=election_ms.mean,election_ms.p50,election_ms.p95"
    compared = command("compare", "1.txt", "2.txt", metrics, cwd=tmp_path).stdout
    command("check", "--measured", "1.txt", "--save", "b.json", cwd=tmp_path)
    checked = command(
        "check", "--measured", "2.txt", "--against", "b.json", "-v", cwd=tmp_path
    ).stdout

    def intervals(report):
        ends = re.findall(r"([-+]?[\d.]+) to ([-+]?[\d.]+) %", report)
        return [(float(low), float(high)) for low, high in ends]

    assert len(intervals(checked)) == 3
    # `check` rounds to two digits, so it may lack the decimal that `compare` has.
    for interval in intervals(checked):
        rounding = 0.5 if max(map(abs, interval)) >= 10 else 0
        assert pytest.approx(interval, abs=rounding) in intervals(compared)


def test_the_yardstick_of_stored_throughputs_stays_the_same(monkeypatch):
    calls = []
    monkeypatch.setattr(zlib, "compress", lambda text, level: calls.append((text, level)))
    _reference_work()()
    ((text, level),) = calls
    assert (len(text), zlib.crc32(text), level) == (2**16, 1501156874, 6)


@pytest.mark.parametrize(
    ("value", "ends", "text"),
    [
        (100.004, UNKNOWN, "+0.004 %"),
        (150, UNKNOWN, "+50.0 %"),
        (150, (49.99, 50.02), "+50.00 % (+49.99 to +50.02 %)"),
    ],
)
def test_a_change_has_enough_decimals_for_its_interval_or_itself(value, ends, text):
    assert change_text("election_ms.mean", 100, value, ends) == text
